//! The notifier's in-memory state: an `Outbox` for each receiver, and the delivery progress of each notification.
//!
//! A notification is *settled* once each of its receivers has accepted it, or it was dropped for that receiver. All of
//! this is behind the notifier's lock and does no I/O. A worker calls `State::next` to get the batches to send and
//! `State::on_outcome` with each result. A parameter `index` is a receiver's position in the configuration.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use lru::LruCache;
use rustc_hash::FxHashMap;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::ReceiverConfig;
use super::faults::Faults;
use super::metrics::ReceiverMetrics;
use super::protocol::{Alerts, Batch, Dispatcher, Protocol};
use super::queue::{CAPACITY, Queue};
use crate::clock::Clock;
use crate::model::{Flavor, Kinds, Notification, NotificationRoute, ObjectKey, Recipient};
use crate::util::bucket::Bucket;

/// How many keys of settled notifications are remembered.
const REMEMBERED_KEYS: NonZeroUsize = NonZeroUsize::new(CAPACITY + CAPACITY / 4).unwrap();

/// The minimum time between two scans of a queue for expired notifications.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);

/// Called when a receiver is done with a notification.
pub(crate) type Callback = Arc<dyn Fn() + Send + Sync>;

#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum DropReason {
    #[error("the receiver rejected it with HTTP status {0}")]
    Rejected(u16),
    #[error("it is too old")]
    TooOld,
    #[error("the queue is full")]
    QueueFull,
}

/// The result of a request.
#[derive(Clone, Copy, Debug)]
pub(super) enum DeliveryOutcome {
    Sent,
    Dropped(DropReason),
    /// The receiver rejected it with this HTTP status, but did not blame the message. A single notification stays in
    /// the queue. Of other batches, what the dispatcher does not keep is dropped.
    RejectedForNow(u16),
    /// The request should be retried. The value is the minimum delay that the receiver asked for.
    Retry(Option<Duration>),
}

/// Everything that waits to be sent to one receiver.
pub(super) struct Outbox {
    name: String,
    protocol: &'static dyn Protocol,
    metrics: ReceiverMetrics,
    /// Signals the receiver's worker.
    has_work: Arc<Notify>,
    /// Limits the rate of log lines about dropped notifications.
    drop_logs: Bucket,
    /// When the queue is next scanned for expired notifications.
    expire_at: Instant,
    faults: Faults,
    queue: Queue,
    dispatcher: Box<dyn Dispatcher>,
}

impl Outbox {
    pub(super) fn new(config: &ReceiverConfig, metrics: ReceiverMetrics, has_work: Arc<Notify>, clock: &Clock) -> Self {
        Self {
            name: config.name.clone(),
            protocol: config.kind.protocol(),
            metrics,
            has_work,
            drop_logs: Bucket::new(clock, 20, Duration::from_secs(10)),
            expire_at: clock.mono(),
            faults: Faults::default(),
            queue: Queue::default(),
            dispatcher: config.kind.protocol().new_dispatcher(),
        }
    }

    fn on_dropped(&mut self, notification: &Notification, reason: DropReason) {
        self.metrics.dropped.inc();
        if self.drop_logs.take().is_ok() {
            let slug = self.protocol.slug(notification);
            let (receiver, cronjob, id) = (&self.name, &notification.cronjob, &notification.id);
            tracing::warn!(%receiver, %cronjob, %id, slug, %reason, "dropped a notification");
        }
    }

    /// Whether a rejected `notification` is dropped for the sake of a later alert of its CronJob. Unless `status` is
    /// about the URL or the token, a firewall may have rejected this one text, which would hold up those alerts for a day.
    fn must_yield(&self, notification: &Notification, status: u16) -> bool {
        let holds_up_alert = |queued: &Notification, later: Kinds| {
            queued.key == notification.key && later.iter().any(|kind| !kind.is_routine())
        };
        let is_about_url_or_token = matches!(status, 300..=399 | 401 | 404 | 405 | 407 | 410);
        !is_about_url_or_token && !self.queue.outdated_of(notification, holds_up_alert).is_empty()
    }

    /// Updates the queue depth gauge and returns its value.
    fn update_depth(&self) -> usize {
        let depth = self.dispatcher.backlog(&self.queue);
        self.metrics.depth.set(i64::try_from(depth).unwrap_or(i64::MAX));
        depth
    }

    /// Counts the notification that a full queue has evicted, if any, and signals the worker if there is work.
    fn on_changed(&mut self, evicted: Option<&Notification>) {
        if let Some(evicted) = evicted {
            self.on_dropped(evicted, DropReason::QueueFull);
        }
        // The depth leaves out what the dispatcher holds back, but the worker has to set a timer for that.
        if self.update_depth() > 0 || self.queue.len() > 0 {
            self.has_work.notify_one();
        }
    }
}

/// A notification that at least one receiver still has queued.
struct PendingNotification {
    /// How many receivers have it in their queues.
    waiting: usize,
    /// The names of the receivers that are done with it.
    settled: Vec<Arc<str>>,
    on_progress: Callback,
}

pub(super) struct State {
    clock: Clock,
    outboxes: Vec<Outbox>,
    /// The unsettled notifications by key.
    pending: FxHashMap<Arc<str>, PendingNotification>,
    /// The keys of the most recently settled notifications.
    settled: LruCache<Arc<str>, ()>,
    /// Incremented when a leadership term ends, so that a response to a request of an earlier term is ignored.
    pub(super) term: u64,
    /// The progress callbacks to call once the lock is released.
    pub(super) callbacks: Vec<Callback>,
    pub(super) heartbeat_due: bool,
    pub(super) last_heartbeat: Option<Instant>,
}

impl State {
    pub(super) fn new(outboxes: Vec<Outbox>, clock: Clock) -> Self {
        Self {
            clock,
            outboxes,
            pending: FxHashMap::default(),
            settled: LruCache::sparse(REMEMBERED_KEYS),
            term: 0,
            callbacks: Vec::new(),
            heartbeat_due: false,
            last_heartbeat: None,
        }
    }

    pub(super) fn is_settled(&self, key: &Arc<str>) -> bool {
        self.settled.contains(key)
    }

    pub(super) fn settled_receivers(&self, key: &str) -> Vec<Arc<str>> {
        self.pending.get(key).map(|pending| pending.settled.clone()).unwrap_or_default()
    }

    /// Queues a notification for its receivers, unless its key is already known. Returns whether it is settled.
    pub(super) fn submit(
        &mut self,
        route: &NotificationRoute,
        notification: &Arc<Notification>,
        on_progress: Callback,
    ) -> bool {
        let key = &notification.key;
        if let Some(pending) = self.pending.get_mut(key) {
            pending.on_progress = on_progress;
            return false;
        }
        if self.is_settled(key) {
            return true;
        }
        let mut pending = PendingNotification { waiting: 0, settled: Vec::new(), on_progress };
        for recipient in route.of(notification.kind, notification.to.as_deref()) {
            if !notification.settled.contains(&recipient.name) && self.enqueue(recipient, notification) {
                pending.waiting += 1;
            } else {
                pending.settled.push(recipient.name.clone());
            }
        }
        if pending.waiting == 0 {
            self.settled.put(Arc::clone(key), ());
            return true;
        }
        self.pending.insert(Arc::clone(key), pending);
        false
    }

    /// Submits `skip`, a scheduled time that passed while the CronJob was suspended, to the receivers that take it.
    pub(super) fn keep_up(&mut self, route: &NotificationRoute, skip: &Notification) {
        let age = self.clock.wall() - skip.time;
        let takes_run = |name: &&Arc<str>| {
            self.outboxes.iter().any(|outbox| *outbox.name == ***name && outbox.protocol.takes_suspended_run(age))
        };
        let to = Vec::from_iter(route.0.iter().map(|recipient| &recipient.name).filter(takes_run).cloned());
        if !to.is_empty() {
            self.submit(route, &Arc::new(Notification { to: Some(to), ..skip.clone() }), Arc::new(|| ()));
        }
    }

    /// Adds the notification to one receiver's queue. Returns false if it was left out or dropped instead.
    fn enqueue(&mut self, recipient: &Recipient, notification: &Arc<Notification>) -> bool {
        let Some(index) = self.outboxes.iter().position(|outbox| outbox.name == *recipient.name) else { return false };
        let outbox = &mut self.outboxes[index];
        if !outbox.dispatcher.admit(notification, recipient, self.clock.mono()) {
            return false;
        }
        let lifetime = outbox.protocol.lifetime(notification, self.clock.wall());
        if lifetime.is_zero() {
            outbox.on_dropped(notification, DropReason::TooOld);
            return false;
        }
        let evicted = outbox.queue.push(notification, self.clock.mono() + lifetime);
        outbox.on_changed(evicted.as_deref());
        let Some(evicted) = evicted else { return true };
        self.release(index, &evicted.key);
        evicted.key != notification.key
    }

    /// Records that the receiver `index` is done with a notification, which settles it if that was its last receiver.
    fn release(&mut self, index: usize, key: &Arc<str>) {
        let Some(pending) = self.pending.get_mut(key) else { return };
        pending.waiting -= 1;
        pending.settled.push(self.outboxes[index].name.as_str().into());
        self.callbacks.push(pending.on_progress.clone());
        if pending.waiting == 0 {
            self.pending.remove(key);
            self.settled.put(Arc::clone(key), ());
        }
    }

    pub(super) fn set_alerts(&mut self, route: &NotificationRoute, alerts: &Alerts<'_>) {
        for outbox in &mut self.outboxes {
            let recipient = route.0.iter().find(|recipient| *recipient.name == outbox.name);
            let subscribed = recipient.map(|recipient| recipient.alerts).unwrap_or_default();
            if outbox.dispatcher.on_alerts(alerts, subscribed, self.clock.wall()) {
                outbox.on_changed(None);
            }
        }
    }

    pub(super) fn forget_alerts(&mut self, key: (Flavor, &ObjectKey)) {
        self.outboxes.iter_mut().for_each(|outbox| outbox.dispatcher.forget_alerts(key));
    }

    pub(super) fn faults(&mut self, index: usize) -> &mut Faults {
        &mut self.outboxes[index].faults
    }

    pub(super) fn has_rejected(&self, index: usize) -> bool {
        self.outboxes[index].dispatcher.has_rejected()
    }

    pub(super) fn retry_rejected(&mut self, index: usize) {
        self.outboxes[index].dispatcher.retry_rejected(self.clock.mono());
    }

    pub(super) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(super) fn stop_holding(&mut self) {
        for outbox in &mut self.outboxes {
            outbox.dispatcher.stop_holding();
            outbox.on_changed(None);
        }
    }

    pub(super) fn end_term(&mut self) {
        self.term += 1;
        self.pending = FxHashMap::default();
        self.heartbeat_due = false;
        for outbox in &mut self.outboxes {
            outbox.queue = Queue::default();
            outbox.dispatcher.end_term();
            outbox.faults = Faults::default();
            outbox.update_depth();
        }
    }

    /// Returns the batches to send concurrently now. If there are none, it also returns when the next retry or repeat
    /// is due.
    pub(super) fn next(&mut self, index: usize) -> (Vec<Batch>, Option<Instant>) {
        let now = self.clock.mono();
        self.expire(index, now);
        let outbox = &mut self.outboxes[index];
        let batches = outbox.dispatcher.next_batches(&mut outbox.queue, now, self.clock.wall());
        let withdrawn = outbox.queue.take_withdrawn();
        for key in &withdrawn {
            self.release(index, key);
        }
        let outbox = &self.outboxes[index];
        outbox.update_depth();
        if !batches.is_empty() {
            return (batches, None);
        }
        (batches, outbox.dispatcher.ready_at(&outbox.queue))
    }

    /// Drops the notifications whose lifetime has passed.
    fn expire(&mut self, index: usize, now: Instant) {
        let outbox = &mut self.outboxes[index];
        if now < outbox.expire_at {
            return;
        }
        outbox.expire_at = now + EXPIRY_INTERVAL;
        let expired = outbox.queue.expired(now);
        self.dequeue(index, &expired, Some(DropReason::TooOld));
    }

    /// Applies the result of the request that carried `batch`.
    pub(super) fn on_outcome(&mut self, index: usize, batch: &Batch, outcome: DeliveryOutcome) {
        let outbox = &mut self.outboxes[index];
        let dropped = match outcome {
            DeliveryOutcome::Dropped(reason) => Some(reason),
            DeliveryOutcome::RejectedForNow(status) => Some(DropReason::Rejected(status)),
            DeliveryOutcome::Sent | DeliveryOutcome::Retry(_) => None,
        };
        outbox.dispatcher.on_outcome(batch, outcome, &mut outbox.queue, self.clock.mono());
        match (batch, outcome) {
            (Batch::Single { notification, .. }, DeliveryOutcome::Retry(_)) => {
                outbox.queue.back_off(notification, self.clock.mono());
            }
            (Batch::Single { notification, .. }, DeliveryOutcome::RejectedForNow(status))
                if !outbox.must_yield(notification, status) =>
            {
                outbox.queue.back_off(notification, self.clock.mono());
            }
            (Batch::Single { notification, .. }, _) => self.dequeue(index, std::slice::from_ref(notification), dropped),
            (Batch::Digest { .. } | Batch::Alerts { .. }, DeliveryOutcome::Retry(_)) => {}
            (Batch::Digest { entries, .. }, _) => {
                for entry in entries {
                    self.dequeue(index, &entry.notifications, dropped);
                }
            }
            (Batch::Alerts { updates, .. }, _) => {
                for update in updates {
                    match dropped {
                        Some(reason) => outbox.on_dropped(&update.alert.notification, reason),
                        None => _ = outbox.metrics.sent.inc_by(update.is_change.into()),
                    }
                }
            }
        }
        self.outboxes[index].update_depth();
    }

    /// Removes notifications from a queue and counts them as sent, or as dropped if there is a reason for that.
    fn dequeue(&mut self, index: usize, notifications: &[Arc<Notification>], dropped: Option<DropReason>) {
        for notification in notifications {
            let outbox = &mut self.outboxes[index];
            if outbox.queue.remove(notification) {
                match dropped {
                    Some(reason) => outbox.on_dropped(notification, reason),
                    None => _ = outbox.metrics.sent.inc(),
                }
                self.release(index, &notification.key);
            }
        }
    }
}

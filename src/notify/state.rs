//! What waits to be sent, and which notifications are settled. Nothing here does I/O.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use rustc_hash::FxHashMap;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::alertmanager::{Alert, Alerts, Update};
use super::metrics::ReceiverMetrics;
use super::queue::{CAPACITY, Queue};
use super::slack::Skips;
use super::{ReceiverConfig, ReceiverType, healthchecks};
use crate::bucket::Bucket;
use crate::clock::Clock;
use crate::lru::Lru;
use crate::model::{Flavor, Notification, NotificationKind, ObjectKey, Route};

const MAX_AGE: Duration = Duration::from_secs(25 * 3600);
/// The monitor stamps a check-in on arrival, so a late success would be taken for that of a later run.
const MAX_CHECK_IN_AGE: TimeDelta = TimeDelta::minutes(5);
const EXPIRE_EVERY: Duration = Duration::from_secs(10);
/// Requests in flight to one receiver, each for another CronJob.
const CONCURRENCY: usize = 8;

pub(super) type Callback = Arc<dyn Fn() + Send + Sync>;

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
pub(super) enum Outcome {
    Sent,
    Dropped(DropReason),
    /// With the least time for which the receiver asked to be left alone.
    Retry(Option<Duration>),
}

/// What one request carries.
pub(super) enum Batch {
    Digest(Vec<Arc<Notification>>),
    Event(Arc<Notification>),
    CheckIn(Arc<Notification>),
    Alerts(Vec<Update>),
}

pub(super) struct Outbox {
    name: String,
    kind: ReceiverType,
    metrics: ReceiverMetrics,
    wake: Arc<Notify>,
    drop_logs: Bucket,
    expire_at: Instant,
    queue: Queue,
    skips: Skips,
    alerts: Alerts,
}

impl Outbox {
    pub(super) fn new(config: &ReceiverConfig, metrics: ReceiverMetrics, wake: Arc<Notify>, clock: &Clock) -> Self {
        Self {
            name: config.name.clone(),
            kind: config.kind,
            metrics,
            wake,
            drop_logs: Bucket::new(clock, 20, Duration::from_secs(10)),
            expire_at: clock.mono(),
            queue: Queue::default(),
            skips: Skips::new(CAPACITY),
            alerts: Alerts::default(),
        }
    }

    fn on_dropped(&mut self, notification: &Notification, reason: DropReason) {
        self.metrics.dropped.inc();
        if self.drop_logs.take().is_ok() {
            let slug = (self.kind == ReceiverType::Healthchecks).then(|| healthchecks::slug(notification));
            let (receiver, cronjob, id) = (&self.name, &notification.cronjob, &notification.id);
            tracing::warn!(%receiver, %cronjob, %id, slug, %reason, "dropped a notification");
        }
    }

    fn update_depth(&self) -> usize {
        let depth = self.queue.len() + self.alerts.due();
        self.metrics.depth.set(i64::try_from(depth).unwrap_or(i64::MAX));
        depth
    }

    fn on_changed(&mut self, evicted: Option<&Notification>) {
        if let Some(evicted) = evicted {
            self.on_dropped(evicted, DropReason::QueueFull);
        }
        if self.update_depth() > 0 {
            self.wake.notify_one();
        }
    }
}

struct Pending {
    receivers: usize,
    on_settled: Callback,
}

pub(super) struct State {
    clock: Clock,
    outboxes: Vec<Outbox>,
    pending: FxHashMap<Arc<str>, Pending>,
    settled: Lru<Arc<str>, ()>,
    /// Counts ended terms, so that a response from an earlier one is ignored.
    pub(super) term: u64,
    /// To be called once the lock is released.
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
            settled: Lru::new(CAPACITY + CAPACITY / 4),
            term: 0,
            callbacks: Vec::new(),
            heartbeat_due: false,
            last_heartbeat: None,
        }
    }

    pub(super) fn is_settled(&self, key: &Arc<str>) -> bool {
        self.settled.get(key).is_some()
    }

    pub(super) fn submit(&mut self, route: &Route, notification: &Arc<Notification>, on_settled: Callback) -> bool {
        let key = &notification.key;
        if let Some(pending) = self.pending.get_mut(key) {
            pending.on_settled = on_settled;
            return false;
        }
        if self.is_settled(key) {
            return true;
        }
        let recipients = route.of(notification.kind, notification.to.as_deref());
        let receivers = recipients.filter(|recipient| self.enqueue(&recipient.name, notification)).count();
        if receivers == 0 {
            self.settled.get_or_put(Arc::clone(key), || ());
        } else {
            self.pending.insert(Arc::clone(key), Pending { receivers, on_settled });
        }
        receivers == 0
    }

    /// Checks in for a scheduled time that a suspension leaves without an outcome.
    pub(super) fn keep_up(&mut self, route: &Route, skip: &Notification) {
        let is_check = |name: &&Arc<str>| {
            self.outboxes.iter().any(|it| *it.name == ***name && it.kind == ReceiverType::Healthchecks)
        };
        let to = Vec::from_iter(route.0.iter().map(|it| &it.name).filter(is_check).cloned());
        if !to.is_empty() && self.clock.wall() - skip.time < MAX_CHECK_IN_AGE {
            self.submit(route, &Arc::new(Notification { to: Some(to), ..skip.clone() }), Arc::new(|| ()));
        }
    }

    /// Whether the notification now waits for this receiver.
    fn enqueue(&mut self, receiver: &str, notification: &Arc<Notification>) -> bool {
        let Some(outbox) = self.outboxes.iter_mut().find(|outbox| outbox.name == receiver) else { return false };
        let is_routine = matches!(notification.kind, NotificationKind::Succeeded | NotificationKind::Skipped);
        let lifetime = match outbox.kind {
            ReceiverType::Slack if outbox.skips.repeats(notification) => return false,
            ReceiverType::Healthchecks if !notification.is_current => return false,
            ReceiverType::Healthchecks if is_routine => {
                let age = (self.clock.wall() - notification.time).max(TimeDelta::zero());
                (MAX_CHECK_IN_AGE - age).to_std().unwrap_or_default()
            }
            _ => MAX_AGE,
        };
        if lifetime.is_zero() {
            outbox.on_dropped(notification, DropReason::TooOld);
            return false;
        }
        let evicted = outbox.queue.push(notification, self.clock.mono() + lifetime);
        outbox.on_changed(evicted.as_deref());
        let Some(evicted) = evicted else { return true };
        self.release(&evicted.key);
        evicted.key != notification.key
    }

    /// One receiver no longer holds the notification.
    fn release(&mut self, key: &Arc<str>) {
        let Some(pending) = self.pending.get_mut(key) else { return };
        pending.receivers -= 1;
        if pending.receivers == 0 {
            self.callbacks.extend(self.pending.remove(key).map(|pending| pending.on_settled));
            self.settled.get_or_put(Arc::clone(key), || ());
        }
    }

    pub(super) fn set_alerts(
        &mut self,
        route: &Route,
        key: (Flavor, &ObjectKey),
        firing: &[Alert],
        inherited: &[Alert],
    ) {
        for outbox in self.outboxes.iter_mut().filter(|outbox| outbox.kind == ReceiverType::Alertmanager) {
            let wanted = route.0.iter().find(|it| *it.name == outbox.name).map(|it| it.alerts).unwrap_or_default();
            let is_wanted = |alert: &&Alert| alert.kinds.iter().any(|kind| wanted.contains(kind));
            inherited.iter().filter(is_wanted).for_each(|alert| outbox.alerts.inherit(alert));
            outbox.alerts.set(key, &Vec::from_iter(firing.iter().filter(is_wanted)), self.clock.wall());
            outbox.on_changed(None);
        }
    }

    pub(super) fn forget_alerts(&mut self, key: (Flavor, &ObjectKey)) {
        self.outboxes.iter_mut().for_each(|outbox| outbox.alerts.forget(key));
    }

    pub(super) fn end_term(&mut self) {
        self.term += 1;
        self.pending = FxHashMap::default();
        self.heartbeat_due = false;
        for outbox in &mut self.outboxes {
            outbox.queue = Queue::default();
            outbox.skips = Skips::new(CAPACITY);
            outbox.alerts = Alerts::default();
            outbox.update_depth();
        }
    }

    /// The requests to send together now, and when to ask again if there are none.
    pub(super) fn next(&mut self, index: usize) -> (Vec<Batch>, Option<Instant>) {
        let now = self.clock.mono();
        self.expire(index, now);
        let outbox = &mut self.outboxes[index];
        let batches = match outbox.kind {
            ReceiverType::Alertmanager => {
                let updates = outbox.alerts.next(now, self.clock.wall());
                Vec::from_iter((!updates.is_empty()).then_some(Batch::Alerts(updates)))
            }
            _ if outbox.queue.len() == 0 => Vec::new(),
            ReceiverType::Slack => vec![Batch::Digest(outbox.queue.all())],
            ReceiverType::CloudEvents => outbox.queue.next(CONCURRENCY, now).into_iter().map(Batch::Event).collect(),
            ReceiverType::Healthchecks => outbox.queue.next(CONCURRENCY, now).into_iter().map(Batch::CheckIn).collect(),
        };
        outbox.update_depth();
        let ask_at = batches.is_empty().then(|| outbox.alerts.repeat_at().or_else(|| outbox.queue.retry_at()));
        (batches, ask_at.flatten())
    }

    fn expire(&mut self, index: usize, now: Instant) {
        let outbox = &mut self.outboxes[index];
        if now < outbox.expire_at {
            return;
        }
        outbox.expire_at = now + EXPIRE_EVERY;
        let expired = outbox.queue.expired(now);
        self.dequeue(index, &expired, Some(DropReason::TooOld));
    }

    pub(super) fn on_outcome(&mut self, index: usize, batch: &Batch, outcome: Outcome) {
        let outbox = &mut self.outboxes[index];
        let dropped = if let Outcome::Dropped(reason) = outcome { Some(reason) } else { None };
        match (batch, outcome) {
            (Batch::Alerts(updates), Outcome::Retry(_)) => updates.iter().for_each(|one| outbox.alerts.on_failed(one)),
            (Batch::Event(one) | Batch::CheckIn(one), Outcome::Retry(_)) => {
                outbox.queue.back_off(one, self.clock.mono())
            }
            (Batch::Digest(_), Outcome::Retry(_)) => {}
            (Batch::Alerts(updates), _) => {
                for update in updates {
                    match dropped {
                        Some(reason) => outbox.on_dropped(&update.alert.notification, reason),
                        None => _ = outbox.metrics.sent.inc_by(update.is_change.into()),
                    }
                }
            }
            (Batch::Digest(notifications), _) => self.dequeue(index, notifications, dropped),
            (Batch::Event(one) | Batch::CheckIn(one), _) => self.dequeue(index, std::slice::from_ref(one), dropped),
        }
        self.outboxes[index].update_depth();
    }

    fn dequeue(&mut self, index: usize, notifications: &[Arc<Notification>], dropped: Option<DropReason>) {
        for notification in notifications {
            let outbox = &mut self.outboxes[index];
            if outbox.queue.remove(notification) {
                match dropped {
                    Some(reason) => outbox.on_dropped(notification, reason),
                    None => _ = outbox.metrics.sent.inc(),
                }
                self.release(&notification.key);
            }
        }
    }
}

//! What waits to be sent, and which notifications are settled. Nothing here does I/O.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use rustc_hash::FxHashMap;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::alertmanager::{Alerts, Update};
use super::metrics::ReceiverMetrics;
use super::queue::{CAPACITY, Queue};
use super::slack::Announced;
use super::{ReceiverConfig, ReceiverType, Route, healthchecks};
use crate::bucket::Bucket;
use crate::clock::Clock;
use crate::lru::Lru;
use crate::model::{Flavor, Notification, ObjectKey};

const MAX_AGE: Duration = Duration::from_secs(25 * 3600);
/// The monitor stamps a check-in on arrival, so a late one would be taken for a later run.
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
    announced: Announced,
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
            announced: Announced::new(CAPACITY),
            alerts: Alerts::default(),
        }
    }

    fn on_dropped(&mut self, notification: &Notification, reason: DropReason) {
        self.metrics.dropped.inc();
        self.announced.forget(notification);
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

    pub(super) fn is_settled(&self, id: &Arc<str>) -> bool {
        self.settled.get(id).is_some()
    }

    pub(super) fn submit(&mut self, route: &Route, notification: &Arc<Notification>, on_settled: Callback) -> bool {
        let id = &notification.id;
        if let Some(pending) = self.pending.get_mut(id) {
            pending.on_settled = on_settled;
            return false;
        }
        if self.is_settled(id) {
            return true;
        }
        let receivers = route.wanting(notification.kind).filter(|index| self.enqueue(*index, notification)).count();
        if receivers == 0 {
            self.settled.get_or_put(Arc::clone(id), || ());
        } else {
            self.pending.insert(Arc::clone(id), Pending { receivers, on_settled });
        }
        receivers == 0
    }

    /// Whether the notification now waits for this receiver.
    fn enqueue(&mut self, index: usize, notification: &Arc<Notification>) -> bool {
        let Some(outbox) = self.outboxes.get_mut(index) else { return false };
        let now = self.clock.mono();
        let lifetime = match outbox.kind {
            ReceiverType::Alertmanager => {
                let evicted = outbox.alerts.on_event(notification, now);
                outbox.on_changed(evicted.as_deref());
                return false;
            }
            ReceiverType::Slack if !outbox.announced.is_news(notification) => return false,
            ReceiverType::Slack | ReceiverType::CloudEvents => MAX_AGE,
            ReceiverType::Healthchecks => {
                let age = (self.clock.wall() - notification.time).max(TimeDelta::zero());
                (MAX_CHECK_IN_AGE - age).to_std().unwrap_or_default()
            }
        };
        if lifetime.is_zero() {
            outbox.on_dropped(notification, DropReason::TooOld);
            return false;
        }
        let evicted = outbox.queue.push(notification, now + lifetime);
        outbox.on_changed(evicted.as_deref());
        let Some(evicted) = evicted else { return true };
        self.release(&evicted.id);
        evicted.id != notification.id
    }

    /// One receiver no longer holds the notification.
    fn release(&mut self, id: &Arc<str>) {
        let Some(pending) = self.pending.get_mut(id) else { return };
        pending.receivers -= 1;
        if pending.receivers == 0 {
            self.callbacks.extend(self.pending.remove(id).map(|pending| pending.on_settled));
            self.settled.get_or_put(Arc::clone(id), || ());
        }
    }

    pub(super) fn set_alert(&mut self, route: &Route, key: (Flavor, &ObjectKey), problem: Option<&Arc<Notification>>) {
        let outboxes = self.outboxes.iter_mut().enumerate();
        for (index, outbox) in outboxes.filter(|(_, outbox)| outbox.kind == ReceiverType::Alertmanager) {
            let mut evicted = None;
            match problem.filter(|problem| route.wanting(problem.kind).any(|wanting| wanting == index)) {
                Some(problem) => outbox.alerts.fire(problem),
                None => evicted = outbox.alerts.resolve((key.0, key.1.clone()), self.clock.mono()),
            }
            outbox.on_changed(evicted.as_deref());
        }
    }

    pub(super) fn end_term(&mut self) {
        self.term += 1;
        self.pending = FxHashMap::default();
        self.heartbeat_due = false;
        for outbox in &mut self.outboxes {
            outbox.queue = Queue::default();
            outbox.announced = Announced::new(CAPACITY);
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
                let updates = outbox.alerts.next(now);
                Vec::from_iter((!updates.is_empty()).then_some(Batch::Alerts(updates)))
            }
            _ if outbox.queue.len() == 0 => Vec::new(),
            ReceiverType::Slack => vec![Batch::Digest(outbox.queue.all())],
            ReceiverType::CloudEvents => outbox.queue.next(CONCURRENCY).into_iter().map(Batch::Event).collect(),
            ReceiverType::Healthchecks => outbox.queue.next(CONCURRENCY).into_iter().map(Batch::CheckIn).collect(),
        };
        outbox.update_depth();
        (batches, outbox.alerts.repeat_at())
    }

    fn expire(&mut self, index: usize, now: Instant) {
        let outbox = &mut self.outboxes[index];
        if now < outbox.expire_at {
            return;
        }
        outbox.expire_at = now + EXPIRE_EVERY;
        for notification in outbox.alerts.expire(now, MAX_AGE) {
            outbox.on_dropped(&notification, DropReason::TooOld);
        }
        let expired = outbox.queue.expired(now);
        self.dequeue(index, &expired, Some(DropReason::TooOld));
    }

    pub(super) fn on_outcome(&mut self, index: usize, batch: &Batch, outcome: Outcome) {
        let outbox = &mut self.outboxes[index];
        let dropped = if let Outcome::Dropped(reason) = outcome { Some(reason) } else { None };
        match (batch, outcome) {
            (Batch::Alerts(updates), Outcome::Retry(_)) => updates.iter().for_each(|one| outbox.alerts.on_failed(one)),
            (_, Outcome::Retry(_)) => {}
            (Batch::Alerts(updates), _) => {
                for update in updates {
                    outbox.alerts.on_settled(update, self.clock.mono());
                    match dropped {
                        Some(reason) => outbox.on_dropped(&update.notification, reason),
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
                self.release(&notification.id);
            }
        }
    }
}

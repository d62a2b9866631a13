//! What waits to be sent, and which notifications are settled. Nothing here does I/O.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use rustc_hash::FxHashMap;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::alertmanager::{Alert, Alerts, Update};
use super::healthchecks::PingLimit;
use super::metrics::ReceiverMetrics;
use super::queue::{CAPACITY, Queue};
use super::slack::Skips;
use super::{ReceiverConfig, ReceiverType, healthchecks, slack};
use crate::bucket::Bucket;
use crate::clock::Clock;
use crate::lru::Lru;
use crate::model::{Flavor, Notification, ObjectKey, Recipient, Route};

const MAX_AGE: Duration = Duration::from_secs(25 * 3600);
/// The monitor stamps a check-in on arrival, so a late success would be taken for that of a later run.
const MAX_CHECK_IN_AGE: TimeDelta = TimeDelta::minutes(5);
const EXPIRE_EVERY: Duration = Duration::from_secs(10);
/// Requests in flight to one receiver, each for another CronJob.
const CONCURRENCY: usize = 8;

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
    pings: PingLimit,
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
            pings: PingLimit::new(CAPACITY),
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
    /// How many receivers have it in their queues.
    waiting: usize,
    /// The names of the others.
    settled: Vec<Arc<str>>,
    on_progress: Callback,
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

    pub(super) fn settled_receivers(&self, key: &str) -> Vec<Arc<str>> {
        self.pending.get(key).map(|pending| pending.settled.clone()).unwrap_or_default()
    }

    /// Returns whether the notification is settled.
    pub(super) fn submit(&mut self, route: &Route, notification: &Arc<Notification>, on_progress: Callback) -> bool {
        let key = &notification.key;
        if let Some(pending) = self.pending.get_mut(key) {
            pending.on_progress = on_progress;
            return false;
        }
        if self.is_settled(key) {
            return true;
        }
        let mut pending = Pending { waiting: 0, settled: Vec::new(), on_progress };
        for recipient in route.of(notification.kind, notification.to.as_deref()) {
            if !notification.settled.contains(&recipient.name) && self.enqueue(recipient, notification) {
                pending.waiting += 1;
            } else {
                pending.settled.push(recipient.name.clone());
            }
        }
        if pending.waiting == 0 {
            self.settled.get_or_put(Arc::clone(key), || ());
            return true;
        }
        self.pending.insert(Arc::clone(key), pending);
        false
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
    fn enqueue(&mut self, recipient: &Recipient, notification: &Arc<Notification>) -> bool {
        let Some(index) = self.outboxes.iter().position(|outbox| outbox.name == *recipient.name) else { return false };
        let outbox = &mut self.outboxes[index];
        let lifetime = match outbox.kind {
            ReceiverType::Slack if outbox.skips.repeats(notification) => return false,
            ReceiverType::Healthchecks if !healthchecks::is_current(notification, recipient) => return false,
            ReceiverType::Healthchecks if notification.kind.is_routine() => {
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
        self.release(index, &evicted.key);
        evicted.key != notification.key
    }

    /// The receiver `index` no longer holds the notification.
    fn release(&mut self, index: usize, key: &Arc<str>) {
        let Some(pending) = self.pending.get_mut(key) else { return };
        pending.waiting -= 1;
        pending.settled.push(self.outboxes[index].name.as_str().into());
        self.callbacks.push(pending.on_progress.clone());
        if pending.waiting == 0 {
            self.pending.remove(key);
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
            ReceiverType::Slack => vec![self.next_digest(index)],
            ReceiverType::CloudEvents => outbox.queue.next(CONCURRENCY, now).into_iter().map(Batch::Event).collect(),
            ReceiverType::Healthchecks => self.next_check_ins(index, now),
        };
        let outbox = &self.outboxes[index];
        outbox.update_depth();
        let ask_at = batches.is_empty().then(|| outbox.alerts.repeat_at().or_else(|| outbox.queue.retry_at()));
        (batches, ask_at.flatten())
    }

    fn next_digest(&mut self, index: usize) -> Batch {
        let now = self.clock.wall();
        let outdated =
            self.outboxes[index].queue.all_outdated(|old: &Notification, later| slack::is_outdated(old, later, now));
        self.withdraw(index, &outdated);
        Batch::Digest(self.outboxes[index].queue.all())
    }

    /// A check gets only its newest state, and waits while it is at its limit of pings.
    fn next_check_ins(&mut self, index: usize, now: Instant) -> Vec<Batch> {
        let mut batches = Vec::new();
        while batches.is_empty() {
            let round = self.outboxes[index].queue.next(CONCURRENCY, now);
            if round.is_empty() {
                break;
            }
            for oldest in round {
                let outdated = self.outboxes[index].queue.outdated_of(&oldest, healthchecks::is_outdated);
                self.withdraw(index, &outdated);
                if outdated.iter().any(|withdrawn| withdrawn.key == oldest.key) {
                    continue;
                }
                let outbox = &mut self.outboxes[index];
                match outbox.pings.reached_until(&oldest, now) {
                    Some(until) => outbox.queue.hold(&oldest, until),
                    None => batches.push(Batch::CheckIn(oldest)),
                }
            }
        }
        batches
    }

    /// Removes notifications that later ones have replaced. That is no loss, so it is not counted as a drop.
    fn withdraw(&mut self, index: usize, notifications: &[Arc<Notification>]) {
        for notification in notifications {
            if self.outboxes[index].queue.remove(notification) {
                self.release(index, &notification.key);
            }
        }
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
        if let (Batch::CheckIn(ping), Outcome::Sent) = (batch, outcome) {
            outbox.pings.record(ping, self.clock.mono());
        }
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
                self.release(index, &notification.key);
            }
        }
    }
}

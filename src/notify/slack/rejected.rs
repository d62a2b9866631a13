//! Keeps the notifications that Slack has rejected for a reason that a user can correct, such as a wrong URL.
//!
//! They wait outside the queue, so that they hold up no other notification. They are not settled meanwhile, so the next
//! leader sends them if this one stops. Only what describes the present state of a CronJob is kept.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use lru::LruCache;
use rustc_hash::{FxHashMap, FxHashSet};
use tokio::time::Instant;

use super::outbreak::{MemberId, id_of};
use super::replaces;
use crate::model::{Notification, WallTime};
use crate::notify::limits::REMEMBERED_CRONJOBS;
use crate::notify::protocol::{Alerts, DEFAULT_LIFETIME};
use crate::notify::queue::{CAPACITY, Queue};

const FIRST_RETRY: Duration = Duration::from_secs(60);
/// The alert rule `CronJobNotificationsFailing` needs an error every five minutes.
const LONGEST_RETRY: Duration = Duration::from_secs(240);

pub(super) struct Rejected {
    /// An empty list means that the CronJob's problem has ended while it was kept.
    by_cronjob: FxHashMap<MemberId, Vec<Arc<Notification>>>,
    /// The keys of `by_cronjob`, in the order in which they are tried again.
    order: VecDeque<MemberId>,
    /// How many notifications are in `by_cronjob`.
    count: usize,
    /// Those that need not be sent any more, and have yet to be settled.
    obsolete: Vec<Arc<Notification>>,
    /// The CronJobs for which Slack has accepted a problem, and no recovery since.
    told: LruCache<MemberId, ()>,
    retry: Option<Retry>,
    /// Whether the message in flight is a retry.
    is_retrying: bool,
}

#[derive(Clone, Copy)]
struct Retry {
    at: Instant,
    backoff: Duration,
    /// How many CronJobs it includes. That halves with each rejection, in case Slack rejects the text of one of them.
    cronjobs: usize,
}

/// Whether `notification` tells of something that needs attention, and not of its end.
fn is_open(notification: &Notification) -> bool {
    notification.kind.is_problem() || notification.outstanding.is_some()
}

impl Rejected {
    pub(super) fn new() -> Self {
        Self {
            by_cronjob: FxHashMap::default(),
            order: VecDeque::new(),
            count: 0,
            obsolete: Vec::new(),
            told: LruCache::sparse(REMEMBERED_CRONJOBS),
            retry: None,
            is_retrying: false,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.count + self.obsolete.len()
    }

    pub(super) fn retry_at(&self) -> Option<Instant> {
        self.retry.map(|retry| retry.at)
    }

    /// Makes all of them due.
    pub(super) fn retry_now(&mut self, now: Instant) {
        if let Some(retry) = &mut self.retry {
            *retry = Retry { at: now, backoff: FIRST_RETRY, cronjobs: usize::MAX };
        }
    }

    /// Takes the notifications of a rejected message out of `queue`, unless they are routine.
    pub(super) fn on_rejected(&mut self, message: &[Arc<Notification>], queue: &mut Queue, now: Instant) {
        for notification in message {
            if !notification.kind.is_routine() && self.count < CAPACITY && queue.remove(notification) {
                self.keep(notification);
            }
        }
        if self.is_retrying || self.retry.is_none() {
            let backoff = self.retry.map_or(FIRST_RETRY, |retry| (retry.backoff * 2).min(LONGEST_RETRY));
            let cronjobs = FxHashSet::from_iter(message.iter().map(|notification| &notification.uid)).len();
            self.retry = Some(Retry { at: now + backoff, backoff, cronjobs: cronjobs.div_ceil(2) });
        }
    }

    fn keep(&mut self, notification: &Arc<Notification>) {
        let id = id_of(notification);
        let was_kept = self.by_cronjob.contains_key(&id);
        let is_untold = was_kept && !self.told.contains(&id);
        let replaced = self.discard(&id, |old| replaces(notification.kind, old.kind));
        if is_untold && !is_open(notification) {
            return self.obsolete.push(notification.clone());
        }
        let mut notification = notification.clone();
        if notification.is_follow_up && replaced > 0 {
            Arc::make_mut(&mut notification).is_follow_up = false;
        }
        if !was_kept {
            self.order.push_back(id.clone());
        }
        self.by_cronjob.entry(id).or_default().push(notification);
        self.count += 1;
    }

    pub(super) fn on_accepted(&mut self, message: &[Arc<Notification>], now: Instant) {
        for notification in message {
            let id = id_of(notification);
            self.discard(&id, |old| replaces(notification.kind, old.kind));
            if is_open(notification) {
                self.told.put(id, ());
            } else if !notification.kind.is_routine() && notification.open_problems.is_empty() {
                self.told.pop(&id);
            }
        }
        if self.is_retrying {
            self.retry_now(now);
        }
    }

    /// Discards the kept problems of a CronJob whose incident has ended, and returns whether there were any.
    pub(super) fn on_alerts(&mut self, alerts: &Alerts<'_>) -> bool {
        let id = (alerts.cronjob.0, alerts.cronjob.1.clone());
        if !alerts.inherited.is_empty() {
            // The previous leader may have notified Slack. An unexpected recovery does less harm than a missing one.
            self.told.put(id.clone(), ());
        }
        !alerts.has_incident && alerts.firing.is_empty() && self.discard(&id, is_open) > 0
    }

    /// Returns how many notifications of the CronJob were obsolete.
    fn discard(&mut self, id: &MemberId, is_obsolete: impl Fn(&Notification) -> bool) -> usize {
        let Some(kept) = self.by_cronjob.get_mut(id) else { return 0 };
        let before = kept.len();
        self.obsolete.extend(kept.extract_if(.., |notification| is_obsolete(notification)));
        self.count -= before - kept.len();
        before - kept.len()
    }

    /// Puts the notifications that are due back into `queue`, and returns them. It also settles the obsolete ones.
    pub(super) fn requeue_due(&mut self, queue: &mut Queue, now: Instant, wall: WallTime) -> Vec<Arc<Notification>> {
        let mut due = Vec::new();
        if let Some(retry) = self.retry.filter(|retry| retry.at <= now) {
            if queue.len() + self.count <= CAPACITY {
                due = self.take(retry.cronjobs, queue, wall);
            }
            let has_more = !due.is_empty() || !self.order.is_empty();
            self.retry = has_more.then_some(Retry { at: now + retry.backoff, ..retry });
        }
        for notification in &due {
            queue.push(notification, now + DEFAULT_LIFETIME);
        }
        self.obsolete.drain(..).for_each(|notification| queue.settle(&notification));
        self.is_retrying = !due.is_empty();
        due
    }

    /// Removes and returns the notifications of the next `cronjobs`.
    fn take(&mut self, mut cronjobs: usize, queue: &Queue, wall: WallTime) -> Vec<Arc<Notification>> {
        let is_expired = |it: &Notification| !is_open(it) && it.time + DEFAULT_LIFETIME < wall;
        let (mut taken, mut passed_over) = (Vec::new(), Vec::new());
        while cronjobs > 0
            && let Some(id) = self.order.pop_front()
        {
            // A newer notification goes first, because it may replace these.
            if queue.has_cronjob(&id.1) {
                passed_over.push(id);
                continue;
            }
            self.discard(&id, is_expired);
            let kept = self.by_cronjob.remove(&id).unwrap_or_default();
            self.count -= kept.len();
            cronjobs -= usize::from(!kept.is_empty());
            taken.extend(kept);
        }
        self.order.extend(passed_over);
        taken
    }
}

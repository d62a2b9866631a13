//! Limits on how often a receiver is notified about one CronJob. Healthchecks has one, and Slack the other.

use std::num::NonZeroUsize;
use std::time::Duration;

use chrono::TimeDelta;
use lru::LruCache;
use tokio::time::Instant;

use super::queue::CAPACITY;
use crate::model::{Flavor, Notification, NotificationKind, ObjectKey, Uid, WallTime};

/// A skip with the same cause as the previous one is reported again only after this time.
const REPEAT_AFTER: TimeDelta = TimeDelta::hours(1);
/// Healthchecks may ignore further pings of one check within [`PING_WINDOW`].
const MAX_PINGS: usize = 5;
const PING_WINDOW: Duration = Duration::from_secs(60);
pub(super) const REMEMBERED_CRONJOBS: NonZeroUsize = NonZeroUsize::new(CAPACITY).unwrap();

/// The times of each check's pings within [`PING_WINDOW`], oldest first.
pub(super) struct PingLimit(LruCache<(Flavor, ObjectKey), Vec<Instant>>);

impl PingLimit {
    pub(super) fn new() -> Self {
        Self(LruCache::sparse(REMEMBERED_CRONJOBS))
    }

    pub(super) fn record(&mut self, ping: &Notification, now: Instant) {
        let times = self.0.get_or_insert_mut((ping.flavor, ping.cronjob.clone()), || Vec::with_capacity(1));
        times.retain(|at| now < *at + PING_WINDOW);
        times.push(now);
    }

    /// If the check of `ping` has reached its limit, returns when it may be pinged again.
    pub(super) fn reached_until(&self, ping: &Notification, now: Instant) -> Option<Instant> {
        let times = self.0.peek(&(ping.flavor, ping.cronjob.clone()))?;
        let until = times[times.len().checked_sub(MAX_PINGS)?] + PING_WINDOW;
        (until > now).then_some(until)
    }
}

/// The time and the cause of each CronJob's last reported skip.
pub(super) struct RecentSkips(LruCache<Uid, (WallTime, Option<String>)>);

impl RecentSkips {
    pub(super) fn new() -> Self {
        Self(LruCache::sparse(REMEMBERED_CRONJOBS))
    }

    /// Whether `new` is a skip that repeats a recently reported one. Any other skip is recorded, and a notification of
    /// another kind clears the record.
    pub(super) fn repeats(&mut self, new: &Notification) -> bool {
        let last = self.0.pop(&new.uid).filter(|_| new.kind == NotificationKind::Skipped);
        let last = last.filter(|(time, cause)| *cause == new.cause && (new.time - *time).abs() < REPEAT_AFTER);
        if new.kind == NotificationKind::Skipped {
            self.0.put(new.uid.clone(), last.clone().unwrap_or((new.time, new.cause.clone())));
        }
        last.is_some()
    }
}

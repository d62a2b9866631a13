//! Check-ins with the slug URLs of the Healthchecks pinging API.

use std::time::Duration;

use ring::digest::{SHA256, digest};
use tokio::time::Instant;

use super::Request;
use super::text::{self, Audience};
use crate::lru::Lru;
use crate::model::{Flavor, Kinds, Notification, ObjectKey, Recipient};

/// Healthchecks may ignore further pings of one check within [`PING_WINDOW`].
const MOST_PINGS: usize = 5;
const PING_WINDOW: Duration = Duration::from_secs(60);

/// The times of each check's pings within [`PING_WINDOW`], oldest first.
pub(super) struct PingLimit(Lru<(Flavor, ObjectKey), Vec<Instant>>);

impl PingLimit {
    pub(super) fn new(capacity: usize) -> Self {
        Self(Lru::new(capacity))
    }

    pub(super) fn record(&mut self, ping: &Notification, now: Instant) {
        let times = self.0.get_or_put((ping.flavor, ping.cronjob.clone()), || Vec::with_capacity(1));
        times.retain(|at| now < *at + PING_WINDOW);
        times.push(now);
    }

    /// When the check of `ping` takes the next one, unless it does now.
    pub(super) fn reached_until(&self, ping: &Notification, now: Instant) -> Option<Instant> {
        let times = self.0.get(&(ping.flavor, ping.cronjob.clone()))?;
        let until = times[times.len().checked_sub(MOST_PINGS)?] + PING_WINDOW;
        (until > now).then_some(until)
    }
}

/// Whether the ping agrees with the state that the check should show. Only the problems that `recipient` gets count.
pub(super) fn is_current(notification: &Notification, recipient: &Recipient) -> bool {
    let is_change = notification.to.is_some() && !notification.kind.is_routine();
    let is_down = notification.open_problems.iter().any(|kind| recipient.changes.contains(kind));
    is_change || notification.may_check_in && notification.kind.is_problem() == is_down
}

/// Whether one of the `later` kinds replaces the ping. A routine ping expires soon, so it replaces only its like.
pub(super) fn is_outdated(notification: &Notification, later: Kinds) -> bool {
    later.iter().any(|new| !new.is_routine() || notification.kind.is_routine())
}

pub(super) fn check_in(notification: &Notification, audience: Audience) -> Request {
    let signal = if notification.kind.is_problem() { "/fail" } else { "" };
    let body = body(notification, audience);
    Request::new(&audience.receiver.name, &format!("/{}{signal}", slug(notification)), text::PLAIN, body)
}

fn body(notification: &Notification, audience: Audience) -> String {
    format!("{}\n{}", text::summary(notification), text::description(notification, audience))
}

/// A log entry changes no check's state, and `create` lets it succeed with any valid ping key.
pub(super) fn test(sample: &Notification, audience: Audience) -> Request {
    let suffix = "/cronjob-controller-test/log?create=1";
    Request::new(&audience.receiver.name, suffix, text::PLAIN, body(sample, audience))
}

/// At most 50 characters. The hash keeps a tenant from choosing a name that gives another CronJob's slug.
pub(super) fn slug(notification: &Notification) -> String {
    let key = &notification.cronjob;
    let prefix = if notification.flavor == Flavor::Volcano { "volcano:" } else { "" };
    let hash = digest(&SHA256, format!("{prefix}{key}").as_bytes());
    let hash = hash.as_ref().iter().take(8).fold(0, |hash, byte| (hash << 8) | u64::from(*byte));
    let allowed = |c: char| if c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' { c } else { '_' };
    let readable: String = key.to_string().chars().map(allowed).take(33).collect();
    format!("{readable}-{hash:016x}")
}

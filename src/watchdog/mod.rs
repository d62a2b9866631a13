//! The logic of the command `watchdog`, which a CronJob of the built-in controllers runs every five minutes. It watches
//! the Lease, and tells the default receivers if the controller has no steady leader. It changes nothing.
//!
//! It judges by the renewals that it sees, and never by the age of the Lease. That is old after an outage of the API
//! server, and fresh while a replica crashes again and again. Begin with [`watch`].

#[cfg(test)]
mod tests;

use std::time::Duration;

use chrono::{SecondsFormat, TimeDelta, Timelike};
use tokio::time::{Instant, sleep};

use crate::client::LeaseState;
use crate::clock::Clock;
use crate::model::{ApiFailure, ObjectKey, WallTime};
use crate::notify::{Notice, Topic};

const READ_EVERY: Duration = Duration::from_secs(3);
/// A holder is steady once it has led for this long.
const STEADY_AFTER: TimeDelta = TimeDelta::minutes(1);
/// How long the API server must respond without a steady leader being seen.
const ALARM_AFTER: Duration = Duration::from_secs(3 * 60);
/// The most that a new holder can postpone the alarm: its minute, and time to see a renewal after that.
const LONGEST_EXTENSION: Duration = Duration::from_secs(70);
/// When to give up if the API server does not respond for long enough. It is below the Job's `activeDeadlineSeconds`.
const GIVE_UP_AFTER: Duration = Duration::from_secs(8 * 60);
/// Chat gets every alarm while the last renewal is younger than this.
const NEWS_FOR: TimeDelta = TimeDelta::minutes(10);
/// The interval of the CronJob's schedule.
const RUNS_EVERY_MINUTES: u32 = 5;

/// What a run of the watchdog has found.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    /// This holder is a steady leader.
    Leader(String),
    /// There is no steady leader. The value is the last state of the Lease, if it has ever been held.
    Down(Option<LeaseState>),
}

/// The reads since the last one that failed.
struct Streak {
    began: Instant,
    previous: Option<LeaseState>,
    /// When the current holder was first seen.
    holder_seen: Instant,
    /// The holder that was new when the alarm became due, and may complete its minute.
    newcomer: Option<String>,
}

impl Streak {
    fn new(first: Option<LeaseState>, now: Instant) -> Self {
        Self { began: now, previous: first, holder_seen: now, newcomer: None }
    }

    /// Takes the next read, and returns the finding if there is one.
    fn advance(&mut self, lease: Option<LeaseState>, now: Instant) -> Option<Finding> {
        let previous = std::mem::replace(&mut self.previous, lease.clone());
        let held = lease.as_ref().filter(|lease| !lease.holder.is_empty() && !lease.is_held_for_hand_back());
        let before = held.and_then(|held| previous.filter(|previous| previous.holder == held.holder));
        match (held, before) {
            (Some(held), Some(before)) => {
                if held.renewed != before.renewed && held.renewed - held.acquired >= STEADY_AFTER {
                    return Some(Finding::Leader(held.holder.clone()));
                }
            }
            _ => self.holder_seen = now,
        }
        if now < self.began + ALARM_AFTER {
            return None;
        }
        if let Some(held) = held
            && now < self.holder_seen + LONGEST_EXTENSION
            && *self.newcomer.get_or_insert_with(|| held.holder.clone()) == held.holder
        {
            return None;
        }
        Some(Finding::Down(lease))
    }
}

/// Reads the Lease with `read` until there is a finding. Fails with the last error if the reads keep failing.
pub(crate) async fn watch(
    clock: &Clock,
    read: impl AsyncFn() -> Result<Option<LeaseState>, ApiFailure>,
) -> Result<Finding, ApiFailure> {
    let give_up_at = clock.mono() + GIVE_UP_AFTER;
    let (mut streak, mut last_failure): (Option<Streak>, _) = (None, None);
    loop {
        let (response, now) = (read().await, clock.mono());
        match (response, &mut streak) {
            (Err(failure), _) => (streak, last_failure) = (None, Some(failure)),
            (Ok(lease), None) => streak = Some(Streak::new(lease, now)),
            (Ok(lease), Some(streak)) => {
                if let Some(finding) = streak.advance(lease, now) {
                    return Ok(finding);
                }
            }
        }
        if let Some(failure) = last_failure.take_if(|_| now >= give_up_at) {
            return Err(failure);
        }
        sleep(READ_EVERY).await;
    }
}

/// The alarm of a run that began at `started`. A run knows nothing of earlier ones, so the reminders for chat come from
/// the first run of each hour.
pub(crate) fn alarm(key: &ObjectKey, lease: Option<&LeaseState>, started: WallTime, now: WallTime) -> Notice {
    let renewal = lease.map(LeaseState::last_renewal_by_controller);
    let state = match renewal {
        Some(at) => format!("was last renewed at {}", at.to_rfc3339_opts(SecondsFormat::Secs, true)),
        None => "does not exist, or has never been held".to_owned(),
    };
    let description = format!(
        "For three minutes no replica has stayed the leader, so adopted CronJobs may not run and no failure is \
         reported. The Lease {key} {state}."
    );
    let is_old = renewal.is_some_and(|at| now - at >= NEWS_FOR);
    let is_repetition = is_old && started.minute() >= RUNS_EVERY_MINUTES;
    Notice { topic: Topic::ControllerDown, description, time: now, is_repetition }
}

//! Decides from successive reads of the Lease whether the controller has a steady leader.
//!
//! It judges by the renewals that it sees, and never by the age of the Lease. That is old after an outage of the API
//! server, and fresh while a replica crashes again and again.

use std::time::Duration;

use chrono::TimeDelta;
use tokio::time::Instant;

use crate::client::LeaseState;

pub(super) const READ_EVERY: Duration = Duration::from_secs(3);
/// A holder is steady once it has led for this long.
const STEADY_AFTER: TimeDelta = TimeDelta::minutes(1);
/// How long the API server must respond without a steady leader being seen.
const ALARM_AFTER: Duration = Duration::from_secs(3 * 60);
/// The most that a new holder can postpone the alarm: its minute, and time to see a renewal after that.
const LONGEST_EXTENSION: Duration = Duration::from_secs(70);
/// Of the time between two successful reads, at most this much counts. So failed reads pause the count.
const LONGEST_STEP: Duration = Duration::from_secs(6);
/// After this long without a successful read the count restarts, because the replicas need time to recover too.
const RESTART_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    /// This holder is a steady leader.
    Leader(String),
    /// There is no steady leader. The value is the last state of the Lease, if it has ever been held.
    Down(Option<LeaseState>),
}

#[derive(Default)]
pub(super) struct LeaseWatch {
    last_read: Option<Instant>,
    /// The Lease of that read, if a replica held it.
    held: Option<LeaseState>,
    /// The counted time without a steady leader.
    unsteady_for: Duration,
    /// The counted time since the current holder was first seen.
    held_for: Duration,
    /// The holder that was new when the alarm became due, and may complete its minute.
    newcomer: Option<String>,
}

impl LeaseWatch {
    /// Takes in a successful read, and returns the finding if there is one.
    pub(super) fn on_read(&mut self, lease: Option<LeaseState>, now: Instant) -> Option<Finding> {
        self.count_until(now);
        let held = lease.as_ref().filter(|lease| !lease.holder.is_empty() && !lease.is_held_for_hand_back());
        match (held, std::mem::replace(&mut self.held, held.cloned())) {
            (Some(held), Some(before)) if held.holder == before.holder => {
                if held.renewed != before.renewed && held.renewed - held.acquired >= STEADY_AFTER {
                    (self.unsteady_for, self.newcomer) = (Duration::ZERO, None);
                    return Some(Finding::Leader(before.holder));
                }
            }
            _ => self.held_for = Duration::ZERO,
        }
        if self.unsteady_for < ALARM_AFTER {
            return None;
        }
        if let Some(held) = held
            && self.held_for < LONGEST_EXTENSION
            && *self.newcomer.get_or_insert_with(|| held.holder.clone()) == held.holder
        {
            return None;
        }
        Some(Finding::Down(lease))
    }

    fn count_until(&mut self, now: Instant) {
        let gap = now - self.last_read.unwrap_or(now);
        if gap >= RESTART_AFTER {
            *self = Self::default();
        } else {
            self.unsteady_for += gap.min(LONGEST_STEP);
            self.held_for += gap.min(LONGEST_STEP);
        }
        self.last_read = Some(now);
    }
}

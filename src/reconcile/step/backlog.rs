//! Backpressure for a CronJob under lasting overload (rule `own-backlog-first`).
//!
//! A run goes ahead of the writes for its CronJob's earlier runs, until those have waited for [`LASTING_OVERLOAD`].
//! From then on the run waits for them. They are the Job controller's requests, the CronJob's status write, and the
//! deletion of a Job beyond the history limits.

use std::num::NonZeroU32;

use chrono::TimeDelta;

use super::{ReconcileState, TOLERATED_DELAY};
use crate::model::{Reason, WallTime};
use crate::plan::PendingRuns;
use crate::reconcile::ledger::Observation;

/// An outage that is shorter than this costs no run.
pub(super) const LASTING_OVERLOAD: TimeDelta = TimeDelta::minutes(5);

/// A run stops waiting this long before its starting deadline, so that its reconcile begins in time.
const BEFORE_DEADLINE: TimeDelta = TimeDelta::seconds(5);

/// How long a run waits for a deletion to be sent. The deletion is queued where the run's create would be.
const LONGEST_DELETION_WAIT: TimeDelta = TimeDelta::seconds(60);

/// The Job controller's unfinished reconciles for this CronJob's Jobs.
#[derive(Clone, Copy)]
pub(super) enum Backlog {
    Empty,
    /// The oldest was queued at this time.
    Since(WallTime),
    /// A run waits for those that were queued before this time.
    Awaited(WallTime),
}

impl Backlog {
    pub(super) fn awaited(self) -> Option<WallTime> {
        if let Self::Awaited(time) = self { Some(time) } else { None }
    }
}

impl ReconcileState<'_> {
    /// Returns whether the run at `at` waits for a reconcile of the Job controller that was queued for `age` when the
    /// run became due, and records that.
    pub(super) fn waits_for_backlog(&mut self, pending_runs: &PendingRuns, at: WallTime, age: TimeDelta) -> bool {
        let Backlog::Since(since) = self.backlog else { return false };
        let queued_before = shifted(pending_runs.start_time(at), -age);
        let end = end_of_wait(pending_runs, at);
        if since >= queued_before || end.is_some_and(|end| end <= self.now) {
            return false;
        }
        self.backlog = Backlog::Awaited(queued_before);
        self.requeue_by(end);
        self.observe(at, Observation::Blocked(Reason::Backlog.into()));
        true
    }

    /// Records that a write was withdrawn, and is left to a later reconcile.
    pub(super) fn fall_behind(&mut self) {
        let now_s = u32::try_from(self.time.timestamp()).ok().and_then(NonZeroU32::new);
        self.memory.behind_since_s = self.memory.behind_since_s.into_iter().chain(now_s).min();
        self.has_put_off = true;
    }

    pub(super) fn note_if_caught_up(&mut self) {
        let has_failed = self.outcome.error.is_some() || self.memory.runs.journal.retry_at().is_some();
        if !self.has_put_off && !has_failed {
            self.memory.behind_since_s = None;
        }
    }

    /// Whether the actor's own writes have made way for runs for [`LASTING_OVERLOAD`].
    pub(super) fn is_far_behind(&self) -> bool {
        let behind_s = |since_s: NonZeroU32| self.time.timestamp() - i64::from(since_s.get());
        self.memory.behind_since_s.is_some_and(|since_s| behind_s(since_s) >= LASTING_OVERLOAD.num_seconds())
    }

    /// When to withdraw the status write for the next run. The status write for that run then records both.
    pub(super) fn status_write_expiry(&self) -> Option<WallTime> {
        let pending_runs = self.valid_pending_runs().filter(|_| !self.base.spec.suspend)?;
        let next = pending_runs.next_scheduled()?;
        let end = if self.is_far_behind() { end_of_wait(&pending_runs, next)? } else { pending_runs.start_time(next) };
        Some(self.not_at_once(end))
    }

    /// Until when the run scheduled at `at` waits for the deletion of an old Job to be sent.
    pub(super) fn end_of_deletion_wait(&self, at: WallTime) -> WallTime {
        let longest = shifted(self.now, LONGEST_DELETION_WAIT);
        let end = self.pending_runs().and_then(|pending_runs| end_of_wait(&pending_runs, at));
        self.not_at_once(end.map_or(longest, |end| end.min(longest)))
    }

    /// Returns whether the next run has waited for the status write that has just succeeded, and records that.
    pub(super) fn has_delayed_next_run(&mut self) -> bool {
        if self.time - self.now <= TOLERATED_DELAY || self.base.spec.suspend || self.at_capacity().is_some() {
            return false;
        }
        let Some(pending_runs) = self.valid_pending_runs() else { return false };
        let Some(at) = pending_runs.next_scheduled() else { return false };
        let has_waited = self.time - pending_runs.start_time(at) > TOLERATED_DELAY;
        // A run that is held for another reason would not have started either.
        if !has_waited || self.history().scheduling.blocked.is_some() {
            return false;
        }
        self.observe(at, Observation::Blocked(Reason::Backlog.into()));
        true
    }
}

/// When the run scheduled at `at` stops waiting and starts, regardless of the backlog. `None` if it has no deadline.
fn end_of_wait(pending_runs: &PendingRuns, at: WallTime) -> Option<WallTime> {
    let deadline = pending_runs.deadline_of(at)?;
    Some(pending_runs.start_time(at).max(shifted(deadline, -BEFORE_DEADLINE)))
}

/// Adds `by` to `time`, or returns `time` unchanged on overflow.
pub(super) fn shifted(time: WallTime, by: TimeDelta) -> WallTime {
    time.checked_add_signed(by).unwrap_or(time)
}

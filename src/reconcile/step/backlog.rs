//! Backpressure for a CronJob under overload: a scheduled run waits for the requests that its own CronJob had queued
//! when the run became due (rule `own-backlog-first`).
//!
//! These are the Job controller's requests for earlier runs, and the requests that hold up the CronJob's own actor: its
//! status write, and the deletion of a Job beyond the history limits.

use chrono::TimeDelta;

use super::{Reconcile, TOLERATED_DELAY};
use crate::model::{Reason, WallTime};
use crate::plan::PendingRuns;
use crate::reconcile::ledger::Observation;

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

impl Reconcile<'_> {
    /// Returns whether the run at `at` waits for the Job controller, and records that.
    pub(super) fn waits_for_backlog(&mut self, pending_runs: &PendingRuns, at: WallTime) -> bool {
        let Backlog::Since(since) = self.backlog else { return false };
        // A reconcile that has only just been queued is no sign of a backlog.
        let queued_before = shifted(pending_runs.start_time(at), -TOLERATED_DELAY);
        let end = end_of_wait(pending_runs, at);
        if since >= queued_before || end.is_some_and(|end| end <= self.now) {
            return false;
        }
        self.backlog = Backlog::Awaited(queued_before);
        self.requeue_by(end);
        self.observe(at, Observation::Blocked(Reason::Backlog.into()));
        true
    }

    /// When to cancel the status write, so that the next run starts within its deadline. The status write for that run
    /// then records both runs.
    pub(super) fn status_write_expiry(&self) -> Option<WallTime> {
        let pending_runs = self.valid_pending_runs().filter(|_| !self.base.spec.suspend)?;
        let end = end_of_wait(&pending_runs, pending_runs.next_scheduled()?)?;
        Some(end.max(shifted(self.time, TOLERATED_DELAY)))
    }

    /// Until when the deletion of an old Job may stay in the client's queue. If no run is due yet, the deletion is
    /// abandoned when one becomes due, and the next reconcile sends it in the run's lane. A due run waits for the
    /// deletion, because Jobs would otherwise pile up under overload.
    pub(super) fn end_of_deletion_wait(&self) -> Option<WallTime> {
        let end = match self.pending_run() {
            None => self.first_due()?,
            Some(at) => {
                let longest = shifted(self.now, LONGEST_DELETION_WAIT);
                end_of_wait(&self.pending_runs()?, at).map_or(longest, |end| end.min(longest))
            }
        };
        Some(end.max(shifted(self.time, TOLERATED_DELAY)))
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
        if !has_waited || self.history().blocked.is_some() {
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
fn shifted(time: WallTime, by: TimeDelta) -> WallTime {
    time.checked_add_signed(by).unwrap_or(time)
}

//! Rule `own-backlog-first`: a scheduled run waits for the requests that its own CronJob had queued when it came due.
//!
//! They are the Job controller's requests for earlier runs, and those that hold up the CronJob's own actor: its status
//! write, and the deletion of a Job beyond the history limits.

use chrono::TimeDelta;

use super::{PATIENCE, Reconcile};
use crate::model::{Reason, WallTime};
use crate::plan::Agenda;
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
    pub(super) fn waits_for_backlog(&mut self, agenda: &Agenda, at: WallTime) -> bool {
        let Backlog::Since(since) = self.backlog else { return false };
        // A reconcile that has only just been queued is no sign of a backlog.
        let queued_before = shifted(agenda.start_time(at), -PATIENCE);
        let end = end_of_wait(agenda, at);
        if since >= queued_before || end.is_some_and(|end| end <= self.now) {
            return false;
        }
        self.backlog = Backlog::Awaited(queued_before);
        self.revisit(end);
        self.observe(at, Observation::Blocked(Reason::Backlog.into()));
        true
    }

    /// When to cancel the status write, so that the next run starts within its deadline. Its own write records both runs.
    pub(super) fn status_write_expiry(&self) -> Option<WallTime> {
        let agenda = self.valid_timetable().filter(|_| !self.base.spec.suspend)?;
        let end = end_of_wait(&agenda, agenda.next_scheduled()?)?;
        Some(end.max(shifted(self.time, PATIENCE)))
    }

    /// Until when the deletion of an old Job may stay queued. Before a run is due it is given up at that time, and the next
    /// reconcile sends it in the run's lane. Without that wait, Jobs would pile up under overload.
    pub(super) fn end_of_deletion_wait(&self) -> Option<WallTime> {
        let end = match self.pending_run() {
            None => self.first_due()?,
            Some(at) => {
                let longest = shifted(self.now, LONGEST_DELETION_WAIT);
                end_of_wait(&self.timetable()?, at).map_or(longest, |end| end.min(longest))
            }
        };
        Some(end.max(shifted(self.time, PATIENCE)))
    }

    /// Returns whether the next run has waited for the status write that has just succeeded, and records that.
    pub(super) fn has_delayed_next_run(&mut self) -> bool {
        if self.time - self.now <= PATIENCE || self.base.spec.suspend || self.at_capacity().is_some() {
            return false;
        }
        let Some(agenda) = self.valid_timetable() else { return false };
        let Some(at) = agenda.next_scheduled() else { return false };
        let has_waited = self.time - agenda.start_time(at) > PATIENCE;
        // A run that is held for another reason would not have started either.
        if !has_waited || self.history().blocked.is_some() {
            return false;
        }
        self.observe(at, Observation::Blocked(Reason::Backlog.into()));
        true
    }
}

/// When the run at `at` starts whatever is still queued. `None` if it has no deadline.
fn end_of_wait(agenda: &Agenda, at: WallTime) -> Option<WallTime> {
    let deadline = agenda.deadline_of(at)?;
    Some(agenda.start_time(at).max(shifted(deadline, -BEFORE_DEADLINE)))
}

/// A time at the end of the range stays as it is.
fn shifted(time: WallTime, by: TimeDelta) -> WallTime {
    time.checked_add_signed(by).unwrap_or(time)
}

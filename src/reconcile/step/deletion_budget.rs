//! Limits how many Jobs beyond the history limits one reconcile of a CronJob deletes (rule `history-in-portions`).
//!
//! A due run must not wait for thousands of deletions, nor for a few slow ones. The watch event of each deletion
//! triggers another reconcile, which continues the cleanup.
//!
//! Invariants:
//! - A reconcile may always delete one Job. It may then delete up to one batch ([`PORTION`]), but stops once a due run
//!   has waited for [`TIME_BUDGET`].
//! - It deletes more than a batch only while the caller passes in the time, no run is due and no deletion has failed,
//!   and for no longer than [`TIME_BUDGET`]. Each reconcile examines all of the CronJob's Jobs again, so with fixed
//!   batches the cost of a cleanup would be quadratic.

use chrono::TimeDelta;

use crate::model::WallTime;

/// The batch size for deleting Jobs beyond the history limits: the most that one reconcile deletes while a run is due.
pub(crate) const PORTION: usize = 50;

/// How long a reconcile may go on deleting beyond one batch, and how long a due run waits for deletions.
const TIME_BUDGET: TimeDelta = TimeDelta::seconds(1);

/// Counts the deletions of one reconcile, and decides whether it may delete another Job.
pub(super) struct DeletionBudget {
    deleted: usize,
    failed: bool,
    /// When the reconcile began.
    started_at: WallTime,
    /// When the next run is due. It may be in the past.
    due: Option<WallTime>,
    /// The latest time that the caller has passed in.
    time: Option<WallTime>,
}

impl DeletionBudget {
    /// The budget for a reconcile that begins at `now`.
    pub(super) fn new(now: WallTime) -> Self {
        Self { deleted: 0, failed: false, started_at: now, due: None, time: None }
    }

    pub(super) fn set_due(&mut self, due: Option<WallTime>) {
        self.due = due;
    }

    pub(super) fn set_time(&mut self, time: WallTime) {
        self.time = Some(time);
    }

    pub(super) fn on_failure(&mut self) {
        self.failed = true;
    }

    /// Returns whether one more Job may be deleted, and if so counts that deletion.
    pub(super) fn take_one(&mut self) -> bool {
        let is_allowed = self.deleted == 0 || !self.delays_a_run() && (self.deleted < PORTION || self.has_time_left());
        self.deleted += usize::from(is_allowed);
        is_allowed
    }

    fn delays_a_run(&self) -> bool {
        let Some((time, due)) = self.time.zip(self.due) else { return false };
        due.max(self.started_at).checked_add_signed(TIME_BUDGET).is_some_and(|until| until <= time)
    }

    /// Whether the reconcile may delete more than a batch. If the clock has gone back, the elapsed time is unknown, so
    /// it may not.
    fn has_time_left(&self) -> bool {
        let Some(time) = self.time.filter(|time| self.started_at <= *time && !self.failed) else { return false };
        time.signed_duration_since(self.started_at) < TIME_BUDGET && self.due.is_none_or(|due| time < due)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reconcile::fixtures::at;

    /// How many of 200 Jobs a reconcile deletes if it begins at `at(0)`, each deletion takes `each_ms`, and deletion
    /// number `fails_at` fails.
    fn deleted(due: Option<WallTime>, fails_at: usize, each_ms: i64) -> usize {
        let mut deletion_budget = DeletionBudget::new(at(0));
        deletion_budget.set_due(due);
        for n in 0..200 {
            deletion_budget.set_time(at(0) + TimeDelta::milliseconds(each_ms * n as i64));
            if n == fails_at {
                deletion_budget.on_failure();
            }
            if !deletion_budget.take_one() {
                return n;
            }
        }
        200
    }

    fn after(ms: i64) -> Option<WallTime> {
        Some(at(0) + TimeDelta::milliseconds(ms))
    }

    #[test]
    fn deletions_go_on_for_a_second_while_nothing_is_due_and_nothing_fails() {
        assert_eq!(deleted(None, 999, 10), 100);
        assert_eq!(deleted(after(700), 999, 10), 70);
        assert_eq!(deleted(after(0), 999, 10), PORTION, "due already");
        assert_eq!((deleted(None, 60, 10), deleted(None, 3, 10)), (60, PORTION));
    }

    #[test]
    fn a_due_run_waits_at_most_a_second_plus_the_deletion_in_flight() {
        for fails_at in [0, 999] {
            assert_eq!(deleted(after(0), fails_at, 100), 10);
            assert_eq!(deleted(after(-60_000), fails_at, 10_000), 1);
            assert_eq!(deleted(after(60_000), fails_at, 10_000), 7);
            assert_eq!(deleted(None, fails_at, 10_000), PORTION, "nothing waits");
        }
    }

    #[test]
    fn one_batch_is_deleted_without_the_time_or_if_the_clock_went_back() {
        for time in [None, Some(at(-1))] {
            let mut deletion_budget = DeletionBudget { time, ..DeletionBudget::new(at(0)) };
            assert_eq!((0..200).filter(|_| deletion_budget.take_one()).count(), PORTION);
        }
    }
}

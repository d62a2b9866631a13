//! Lists the scheduled times that have failed or were missed, for a CronJob that needs a run for each of them.
//!
//! Only the history's entries count. An entry is dropped before that of the backfill which has repaired it, whereas a
//! failed Job, `lastFailure` and the last miss remain, and would have the time run twice.

use super::analysis::Analysis;
use super::{Controller, Run};
use crate::plan::{Budget, MissedRuns, Rejection, UserTime};

impl Analysis<'_> {
    /// Whether each scheduled time has work of its own, which a later run does not do. Only our controller can backfill.
    pub(super) fn needs_every_time(&self) -> bool {
        self.snapshot.cronjob.controller == Controller::Ours
            && matches!(self.cronjob.policy().missed_runs, MissedRuns::All { .. })
    }

    /// One run for each such time, whether or not another run has made up for it.
    pub(super) fn lost_times(&self) -> Vec<Run> {
        if !self.needs_every_time() {
            return Vec::new();
        }
        let entries = self.scheduled().filter(|run| run.is_problem() && run.is_listed_in(self.history()));
        entries.flat_map(|run| self.split_range(run)).collect()
    }

    /// The runs that a backfill of `range` would start. A range that is too long for one backfill stays whole.
    fn split_range(&self, range: &Run) -> Vec<Run> {
        let (Some(last), Ok(pending_runs)) = (range.through, &self.pending_runs) else { return vec![range.clone()] };
        let bounds = (UserTime::Exact(range.scheduled_time), UserTime::Exact(last));
        match pending_runs.backfill_times(bounds, None, &mut Budget::full()) {
            Ok(times) => times.into_iter().map(|at| range.only_at(at)).collect(),
            Err(Rejection::TooLong | Rejection::TooCostly) => vec![range.clone()],
            Err(Rejection::Empty | Rejection::Future) => Vec::new(),
        }
    }
}

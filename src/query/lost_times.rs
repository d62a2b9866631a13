//! Lists the scheduled times that have failed or were missed, for a CronJob that needs a run for each of them.
//!
//! Only the history's entries count. An entry is dropped before that of a later backfill which has repaired it, whereas a
//! failed Job, `lastFailure` and the last miss remain, and would have the time run twice.

use super::analysis::Analysis;
use super::{Controller, Run, text};
use crate::plan::{Budget, MissedRuns, Rejection, UserTime};

impl Analysis<'_> {
    /// Whether each scheduled time has work of its own, which a later run does not do. Only our controller can backfill.
    pub(super) fn needs_every_time(&self) -> bool {
        self.snapshot.cronjob.controller == Controller::Ours
            && matches!(self.cronjob.policy().missed_runs, MissedRuns::All { .. })
    }

    /// A run for each such time, whether or not another run has made up for it. Failed backfills are included, because
    /// their entries push out those of the runs that they were to make up for.
    pub(super) fn lost_times(&self) -> Vec<Run> {
        if !self.needs_every_time() {
            return Vec::new();
        }
        let (history, facts) = (self.history(), self.facts(None));
        let problems = self.scheduled().filter(|run| run.is_problem() && run.is_listed_in(history));
        let mut lost: Vec<Run> = problems.flat_map(|run| self.split_range(run)).collect();
        // A backfill can succeed before the scheduled run of its time fails, and is then dropped first.
        lost.retain(|run| history.log.trimmed_ends.requested < Some(run.last_time()));
        let backfills = self.recorded.iter().filter(|run| facts.is_failed_backfill(run) && run.is_listed_in(history));
        // The scheduled run of a pending time starts by itself, as after a suspension.
        let is_pending = |run: &Run| self.pending_runs.as_ref().is_ok_and(|runs| run.scheduled_time > runs.since(None));
        lost.extend(backfills.filter(|run| !is_pending(run)).cloned());
        lost
    }

    /// A note if the lost times reach back to the oldest entry, and older entries have been dropped.
    pub(super) fn note_on_earlier_losses(&self) -> Option<String> {
        if !self.needs_every_time() || self.history().log.trimmed_through.is_none() {
            return None;
        }
        let oldest = self.scheduled().rfind(|run| run.is_listed_in(self.history()))?;
        let time = text::time(oldest.scheduled_time, self.zone);
        oldest.is_problem().then(|| {
            format!("The history lists no scheduled run before {time}, so the advice can lack earlier lost times.")
        })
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

//! Finds a failed scheduled run that only earlier successes seem to repair.
//!
//! A run can start long after its scheduled time: after a suspension or an outage, or because of jitter, a pool or an
//! upstream. A manual run or a backfill that has succeeded in between counts for that time, but says nothing about a
//! Job that was created afterwards. This affects only health; dependents and `succeed-within` accept that success.

use super::results::describe;
use super::{Facts, HealthReason, Run};
use crate::model::Health;

impl Facts<'_> {
    /// The reason `Failing`, for the newest scheduled run that has failed after all successes that count for its time.
    pub(super) fn failure_after_success(&self) -> Option<HealthReason> {
        let repaired = self.repaired()?;
        let last_success = self.unexplained_success().max(Some(repaired));
        let started_late = |run: &Run| run.scheduled_time <= repaired && last_success < Some(run.created());
        let mut failures = self.scheduled().filter(|run| run.outcome.is_failure() && started_late(run));
        let run = failures.find(|run| self.would_know_repair_of(run) && self.follows_all_successes(run))?;
        Some(HealthReason { is_after_success: true, ..HealthReason::about(Health::Failing, describe(run), run) })
    }

    /// Whether a success after `run` would be known: it would have ended the open incident about `run`, or would still
    /// have its entry in the history. `run` may not have one yet, because the write to an observed CronJob can wait.
    fn would_know_repair_of(&self, run: &Run) -> bool {
        let history = self.history();
        let problem = history.incident().problem.as_ref();
        let is_open = problem.is_some_and(|problem| problem.ended.is_none() && run.is(&problem.run));
        is_open || run.is_listed_in(history) || history.is_after_trimmed_ends(run.ended_or_created())
    }

    fn follows_all_successes(&self, run: &Run) -> bool {
        let mut for_its_time = self.successes().filter(|success| success.scheduled_time >= run.scheduled_time);
        for_its_time.all(|success| success.has_succeeded_before(run))
    }
}

//! Finds the run that an edit of the schedule has made due, in an observed CronJob.
//!
//! Its controller has no cutoff, so it starts the newest past time of the new schedule. The edit itself only sets its
//! timer, and the run starts with its next reconcile. Until then the health leaves the run out, because nothing is
//! overdue. But a command's write to the CronJob, or a Job that the command creates, causes that reconcile.

use std::sync::Arc;

use super::analysis::Analysis;
use crate::model::WallTime;
use crate::plan::{CronJobObject, Plan};
use crate::query::{AsOf, CronJobSnapshot, Evidence, RunBy, RunOutcome, text};

impl CronJobSnapshot {
    /// The scheduled time of the oldest run that is due and that nothing blocks.
    pub(crate) fn startable_run(&self, as_of: AsOf) -> Option<WallTime> {
        let evidence = Evidence::default();
        let analysis = Analysis::new(self, as_of, &evidence);
        let runs = analysis.runs();
        if let Some(run) = runs.iter().rfind(|run| run.outcome == RunOutcome::Waiting && run.reason.is_none()) {
            return Some(run.scheduled_time);
        }
        let is_blocked = self.cronjob.spec.suspend || analysis.at_capacity(as_of.now, as_of.now).is_some();
        if is_blocked { None } else { analysis.run_before_edit() }
    }
}

impl Analysis<'_> {
    /// The scheduled time of a run from before the last edit, which the other controller starts unless the CronJob is
    /// suspended or an active Job blocks it.
    pub(in crate::query) fn run_before_edit(&self) -> Option<WallTime> {
        if self.snapshot.cronjob.controller != RunBy::Other || self.snapshot.has_zero_deadline() {
            return None;
        }
        // A controller in another zone has other times, so which of them has passed is unknown.
        let edited_at = self.history().edited_at().filter(|_| !self.has_other_times())?;
        let without_history = CronJobObject::plain(self.cronjob.cronjob.clone()).resumed();
        let at = Plan::of(Arc::new(without_history), None, self.local, self.now).due_run()?;
        (at <= edited_at && !self.has_job_for(at)).then_some(at)
    }

    pub(in crate::query) fn note_on_run_before_edit(&self) -> Option<String> {
        let time = text::time(self.run_before_edit()?, self.zone);
        let start = if self.cronjob.spec.suspend {
            "once the CronJob is resumed"
        } else {
            "at the next change of the CronJob or of its Jobs, or at the next time of the former schedule"
        };
        Some(format!(
            "The run for {time} is due, although the schedule was edited after that time. The cluster's CronJob \
             controller starts it {start}."
        ))
    }
}

//! [`HistoryHandle`], the restricted view of a reconcile that the monitor (`crate::monitor`) gets. Through it the
//! monitor reads the CronJob and its run history, edits the state of the reports, and adds to the log of runs. It
//! cannot reach the phases, change the status or send a request.
//!
//! Some of what it records is read by later decisions: `after` needs the outcomes of an observed upstream, for example.
//! So the monitor must record only what has happened. The handle does not enforce that.

use std::sync::Arc;

use super::ReconcileState;
use crate::model::{
    Blocked, CreateError, CronJob, FinishedRun, History, Job, OutputLimits, ReportState, Role, SkippedRuns,
    StoredHistory, WallTime,
};
use crate::plan::{Calendar, CronJobObject};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::Notice;

pub(crate) struct HistoryHandle<'r, 'a>(&'r mut ReconcileState<'a>);

impl<'r, 'a> HistoryHandle<'r, 'a> {
    pub(super) fn new(state: &'r mut ReconcileState<'a>) -> Self {
        Self(state)
    }

    /// When the reconcile began.
    pub(crate) fn now(&self) -> WallTime {
        self.0.now
    }

    /// When the last response arrived.
    pub(crate) fn time(&self) -> WallTime {
        self.0.time
    }

    pub(crate) fn role(&self) -> Role {
        self.0.role()
    }

    /// Whether this controller runs or observes the CronJob, and the CronJob is not being deleted.
    pub(crate) fn is_followed(&self) -> bool {
        self.role() != Role::Ignores && !self.0.base.deleting
    }

    /// The CronJob as it was last seen on the API server.
    pub(crate) fn stored(&self) -> &CronJobObject {
        &self.0.base
    }

    /// The CronJob with the status and the history that the reconcile is about to write.
    pub(crate) fn current(&self) -> CronJobObject {
        let ReconcileState { status, base, memory, cached, .. } = &*self.0;
        let status = status.to_status();
        CronJobObject {
            cronjob: Arc::new(CronJob { status, ..CronJob::clone(base) }),
            history: memory.runs.journal.shared().map_or(StoredHistory::Missing, StoredHistory::Valid),
            alert_labels: cached.alert_labels.clone(),
            ..CronJobObject::clone(base)
        }
    }

    pub(crate) fn calendar(&self) -> Option<Arc<Calendar>> {
        self.0.plan.calendar().cloned()
    }

    /// When the next run is meant to start, unless the CronJob is suspended or paused.
    pub(crate) fn next_start(&mut self) -> Option<WallTime> {
        if self.0.base.spec.suspend || self.history().scheduling.paused.is_some() {
            return None;
        }
        let pending_runs = self.0.effective_pending_runs()?;
        let next = pending_runs.next_run(&mut self.0.budget)?;
        Some(pending_runs.start_time(next))
    }

    pub(crate) fn has_invalid_annotations(&self) -> bool {
        self.0.plan.errors().next().is_some()
    }

    /// The newest run whose creation got no response, so that it may have a Job.
    pub(crate) fn unconfirmed_run(&self) -> Option<WallTime> {
        self.0.memory.runs.lookups().next()
    }

    /// What the reconcile has recorded since the last call.
    pub(crate) fn take_notices(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.0.notices)
    }

    pub(crate) fn history(&self) -> &History {
        self.0.history()
    }

    pub(crate) fn can_be_stored(&self) -> bool {
        self.0.can_store_history()
    }

    /// The state of the reports, for changes that can wait for the next write.
    pub(crate) fn reports_lazily(&mut self) -> &mut ReportState {
        &mut self.0.memory.runs.journal.edit_lazily().reports
    }

    /// The state of the reports, for changes that need a write of their own.
    pub(crate) fn reports_and_flush(&mut self) -> &mut ReportState {
        &mut self.0.memory.runs.journal.edit_and_flush().reports
    }

    /// Asks for a write of the run history, with the changes so far.
    pub(crate) fn flush(&mut self) {
        self.0.memory.runs.journal.edit_and_flush();
    }

    /// Copies the cause of `run` into its entry. That can wait for the next write.
    pub(crate) fn amend(&mut self, run: &FinishedRun) {
        self.0.memory.runs.journal.edit_lazily().amend(run);
    }

    /// Sets whether the skips that cover `at` fell into an outage of the API server.
    pub(crate) fn mark_outage(&mut self, at: WallTime, is_within: impl FnOnce(&SkippedRuns) -> bool) {
        if let Some(entry) = self.0.memory.runs.journal.edit_lazily().skipped_at_mut(at) {
            entry.api_server_down = is_within(entry);
        }
    }

    /// Replaces each stored output for which `mask` returns another, and asks for a write if there is one.
    pub(crate) fn mask_output(&mut self, mask: impl Fn(&str) -> Option<String>) {
        if let Some(masked) = self.history().with_output(mask) {
            *self.0.memory.runs.journal.edit_and_flush() = masked;
        }
    }

    /// Cuts the stored output to `limits`. That can wait for the next write.
    pub(crate) fn limit_output(&mut self, limits: OutputLimits) {
        if let Some(limited) = self.history().with_output_within(limits) {
            *self.0.memory.runs.journal.edit_lazily() = limited;
        }
    }

    /// Records the end of a run that a user or another controller has started. `is_reportable` is false for a Job that
    /// ended before the run history began.
    pub(crate) fn record_end(&mut self, run: FinishedRun, job: &Job, is_reportable: bool) {
        self.0.record_unstored_start(&run, job);
        self.0.record_end(run, Some(job), is_reportable);
    }

    /// Records runs that another controller has not started. `previous` is the scheduled time before them.
    pub(crate) fn record_skips(&mut self, runs: SkippedRuns, previous: Option<WallTime>) {
        self.0.observe(runs.last, Observation::Skipped { runs, previous });
    }

    /// Records why another controller does not start the due run.
    pub(crate) fn record_obstacle(&mut self, blocked: Option<Blocked>, error: Option<CreateError>) {
        let journal = &mut self.0.memory.runs.journal;
        journal.set_blocked(blocked);
        if let Some(error) = error {
            journal.set_create_error(error.at, &error.message);
        }
    }
}

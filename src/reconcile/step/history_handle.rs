//! [`HistoryHandle`], the restricted view of a reconcile that the monitor (`crate::monitor`) gets. Through it the
//! monitor reads the CronJob and edits the run history annotation. It cannot reach the phases, the status or the
//! requests, so reporting cannot change a run.

use std::sync::Arc;

use super::ReconcileState;
use crate::model::{
    Blocked, CreateError, CronJob, FinishedRun, History, Job, Role, SkippedRuns, StoredHistory, WallTime,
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
        if self.0.base.spec.suspend || self.history().paused.is_some() {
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

    /// The run history, for changes that can wait for the next write.
    pub(crate) fn edit_lazily(&mut self) -> &mut History {
        self.0.memory.runs.journal.edit_lazily()
    }

    /// The run history, for changes that need a write of their own.
    pub(crate) fn edit_and_flush(&mut self) -> &mut History {
        self.0.memory.runs.journal.edit_and_flush()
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

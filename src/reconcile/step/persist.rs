//! The last requests of a CronJob's reconcile, which write the status and the run history annotation (rule
//! `run-history`). Where the API allows it, one status patch carries both.

use std::sync::Arc;

use chrono::TimeDelta;

use super::phase::{Flow, Next, Phase, Purpose};
use super::{ReconcileState, cronjob_of};
use crate::model::{ApiFailure, HISTORY_ANNOTATION, History, Role, StoredHistory};
use crate::plan::{CronJobObject, fingerprint};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::journal::WritePause;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// A shorter pause of the history is not worth a Warning: a few deployments in a row cause one.
const SHORTEST_REPORTED_PAUSE: TimeDelta = TimeDelta::minutes(1);

/// The last phase, in the state of its next request.
pub(super) enum Write {
    /// The status, with the run history if the API allows that.
    StatusAndHistory(Arc<History>),
    Status,
    /// What no status write has carried.
    History,
    Done,
}

impl Write {
    pub(super) fn begin(state: &mut ReconcileState<'_>) -> Self {
        state.prepare_writes();
        if !state.status.is_changed() {
            return Self::History;
        }
        let history = if state.profile.status_takes_annotations { state.history_snapshot() } else { None };
        history.map_or(Self::Status, Self::StatusAndHistory)
    }
}

impl Phase for Write {
    fn advance(&mut self, state: &mut ReconcileState<'_>) -> Flow<Next> {
        let request = match self {
            Self::StatusAndHistory(history) => Some(state.write_status(Some(history.clone()))),
            Self::Status => Some(state.write_status(None)),
            Self::History => state.write_history(),
            Self::Done => None,
        };
        Ok(request.map_or(Next::Continue, Next::Request))
    }

    fn on_response(&mut self, state: &mut ReconcileState<'_>, response: ReconcileResponse) -> Flow {
        *self = match self {
            Self::StatusAndHistory(_) => state.on_status_written(true, response),
            Self::Status => state.on_status_written(false, response),
            Self::History | Self::Done => {
                state.on_history_written(response);
                Self::Done
            }
        };
        Ok(())
    }

    fn purpose(&self) -> Purpose<'_> {
        if matches!(self, Self::History) { Purpose::WriteHistory } else { Purpose::WriteStatus }
    }
}

impl ReconcileState<'_> {
    fn prepare_writes(&mut self) {
        self.settle_queue();
        // In a burst thousands of reconciles wait here, so everything that only the decision needed is freed.
        (self.children, self.live) = (Vec::new(), None);
        // The CLI knows of a pause only from the stored history.
        let is_pause_stored =
            self.memory.runs.journal.history().scheduling.paused == self.base.history.get().scheduling.paused;
        if !self.requests_are_stored() || !is_pause_stored {
            self.memory.runs.journal.edit_and_flush();
        }
        let runs = &self.memory.runs;
        if runs.unpersisted_active().is_some_and(|at| runs.needs_lookup(at)) {
            // The reconcile failed before it looked up the run's Job. Advancing `lastScheduleTime` without an entry in
            // `status.active` would make the run look finished.
            self.status.withhold_starts(&self.base.status);
        }
    }

    /// Copies the cutoff from the last edit of the schedule into the run history.
    pub(super) fn store_cutoff(&mut self) {
        let cutoff = self.memory.schedule.cutoff().map(|cutoff| (cutoff, fingerprint(&self.base)));
        let is_valid =
            || self.base.policy().errors.is_empty() && (cutoff.is_none() || self.valid_pending_runs().is_some());
        if self.role() != Role::Runs || is_valid() {
            self.memory.runs.journal.set_cutoff(cutoff);
        }
        // This actor has seen every edit. An outdated fingerprint would make a reader of the history assume an edit
        // whose cutoff was not stored.
        let schedule = self.history().scheduling.observed_schedule.map(|_| fingerprint(&self.base));
        if schedule != self.history().scheduling.observed_schedule {
            self.memory.runs.journal.edit_and_flush().scheduling.observed_schedule = schedule;
        }
    }

    fn write_status(&self, history: Option<Arc<History>>) -> ReconcileRequest {
        let status = self.status.to_status();
        ReconcileRequest::PatchStatus { base: self.base.cronjob.clone(), status, history }
    }

    /// Returns what to write next.
    fn on_status_written(&mut self, with_history: bool, response: ReconcileResponse) -> Write {
        match cronjob_of(response) {
            Ok(cronjob) => {
                self.on_patched(cronjob, with_history);
                if self.has_delayed_next_run() { Write::Done } else { Write::History }
            }
            // The annotation may be the cause, and must never keep the status from being written.
            Err(failure) if with_history && failure.is_permanent() => Write::Status,
            Err(failure) => {
                self.on_patch_failed(&failure);
                if failure.is_conflict() {
                    self.memory.conflicted = self.cached_version();
                }
                self.memory.writes.on_unwritten_success(self.status.last_successful_time());
                if failure.is_withdrawn() {
                    self.requeue_by(Some(self.time));
                    return Write::Done;
                }
                let retry = if failure.is_conflict() { Retry::Conflict } else { Retry::Backoff };
                self.outcome.error = Some(StepError { retry, ..StepError::of(&failure) });
                Write::Done
            }
        }
    }

    /// Returns a patch for changes of the run history that no status write has carried.
    fn write_history(&mut self) -> Option<ReconcileRequest> {
        self.memory.runs.journal.trim(History::KEPT);
        if !self.memory.runs.journal.needs_write() {
            return None;
        }
        let history = self.history_snapshot()?;
        if self.role() != Role::Runs && !self.pass_write_gate() {
            return None;
        }
        Some(ReconcileRequest::PatchHistory { history, base: self.base.cronjob.clone() })
    }

    fn on_history_written(&mut self, response: ReconcileResponse) {
        match cronjob_of(response) {
            Ok(cronjob) => self.on_patched(cronjob, true),
            Err(failure) if failure.is_permanent() => self.on_history_rejected(&failure.message),
            // After a conflict, the retry waits for the watch to deliver the newer version. A GET could delay the next
            // run.
            Err(failure) => {
                self.on_patch_failed(&failure);
                self.memory.runs.journal.pause_writes(WritePause::Failed, self.time);
            }
        }
    }

    /// Returns a function that shrinks a run history to its size limit.
    fn fitter(&self) -> impl Fn(&mut History) + use<> {
        let (size, base) = (self.history_size, self.base.clone());
        move |history| {
            if let Some(size) = size {
                history.fit(|history| size(history, &base.uid));
            }
        }
    }

    fn history_snapshot(&mut self) -> Option<Arc<History>> {
        if !self.can_store_history() || self.base.deleting {
            return None;
        }
        let next = self
            .effective_pending_runs()
            .filter(|_| !self.base.spec.suspend)
            .and_then(|pending_runs| pending_runs.next_run(&mut self.budget));
        let observed_schedule = (self.role() == Role::Observes).then(|| fingerprint(&self.base));
        let (marked, fit) = (self.is_beside_built_in(), self.fitter());
        self.memory.runs.journal.snapshot(next, marked, observed_schedule, fit)
    }

    fn on_patched(&mut self, cronjob: Arc<CronJobObject>, with_history: bool) {
        let fit = self.fitter();
        if with_history && !self.memory.runs.journal.on_written(&cronjob.history, self.now, fit) {
            self.on_history_rejected("the API server or a webhook removed it");
        } else if with_history && let StoredHistory::Corrupt(error) = &self.base.history {
            self.warn(
                "HistoryReset",
                format!("Replaced the unreadable annotation {HISTORY_ANNOTATION}: {error}"),
                None,
            );
        }
        let newer = self.memory.on_written(&self.base, cronjob, self.now);
        self.replan(newer);
    }

    fn on_patch_failed(&mut self, failure: &ApiFailure) {
        if failure.is_withdrawn() {
            self.fall_behind();
        }
        if failure.is_not_found() {
            self.memory.on_gone(&self.base, self.now);
        } else if !failure.is_conflict() {
            self.memory.runs.journal.on_write_unconfirmed();
        }
    }

    /// Pauses the writes of a history that another client keeps overwriting. Some operators delete Jobs each time that
    /// they repair a CronJob, so only one that we run and that has no owner is tried again soon.
    pub(super) fn on_history_contested(&mut self) {
        let may_retry_soon = self.role() == Role::Runs && !self.base.has_owner;
        let pause = if may_retry_soon { WritePause::Contested } else { WritePause::Rejected };
        self.memory.runs.journal.pause_writes(pause, self.time);
        if self.memory.runs.journal.retry_delay() >= SHORTEST_REPORTED_PAUSE {
            self.warn_not_stored("another client, such as an operator, keeps removing or replacing it");
        }
    }

    fn on_history_rejected(&mut self, error: &str) {
        self.memory.runs.journal.pause_writes(WritePause::Rejected, self.time);
        self.warn_not_stored(error);
    }

    fn warn_not_stored(&mut self, error: &str) {
        let message =
            format!("Cannot store the annotation {HISTORY_ANNOTATION}; scheduled runs are not affected: {error}");
        self.warn("HistoryNotStored", message, None);
    }
}

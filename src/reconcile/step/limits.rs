//! Enforces two policy annotations of a CronJob: `max-duration`, which deletes Jobs that run too long, and
//! `pause-after-failures`, which stops starting runs after consecutive failures.

use std::sync::Arc;

use chrono::{SubsecRound, TimeDelta};

use super::phase::{Flow, Next, Phase, Purpose};
use super::{ReconcileState, job_of};
use crate::model::{Job, JobResult, StoredHistory, Uid, unix_minutes};
use crate::plan::PREFIX;
use crate::reconcile::call::StepError;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// The phase that deletes the Jobs which exceed `max-duration`. Each is read first, because it may have finished.
pub(super) struct EnforceLimits {
    /// The Jobs that are overdue according to the cache. The last is handled first.
    overdue: Vec<Arc<Job>>,
    /// The Job that a GET has shown to be overdue.
    confirmed: Option<Arc<Job>>,
}

impl EnforceLimits {
    pub(super) fn begin(state: &mut ReconcileState<'_>) -> Self {
        Self { overdue: state.find_overdue(), confirmed: None }
    }
}

impl Phase for EnforceLimits {
    fn advance(&mut self, _state: &mut ReconcileState<'_>) -> Flow<Next> {
        Ok(match (&self.confirmed, self.overdue.last()) {
            (Some(job), _) => Next::Request(ReconcileRequest::delete(job, true)),
            (None, Some(job)) => Next::Request(ReconcileRequest::GetJob { key: job.key.clone() }),
            (None, None) => Next::Continue,
        })
    }

    fn on_response(&mut self, state: &mut ReconcileState<'_>, response: ReconcileResponse) -> Flow {
        if let Some(job) = self.confirmed.take() {
            state.on_overdue_deleted(&job, response);
        } else if let Some(job) = self.overdue.pop() {
            self.confirmed = state.on_overdue_checked(&job.uid, response);
        }
        Ok(())
    }

    fn purpose(&self) -> Purpose<'_> {
        self.confirmed.as_deref().map_or(Purpose::Decision, Purpose::DeleteOverdue)
    }
}

impl ReconcileState<'_> {
    /// The active Jobs that exceed `max-duration`.
    fn find_overdue(&mut self) -> Vec<Arc<Job>> {
        let mut overdue = Vec::new();
        let Some(limit) = self.base.policy().max_duration else { return overdue };
        for job in self.children.clone() {
            // A run is recorded before its Job is deleted, or a crash could repeat it.
            if !self.is_active(&job.uid) || !self.base.status.active.iter().any(|entry| entry.uid == job.uid) {
                continue;
            }
            if self.is_stopping(&job) {
                continue;
            }
            let queued_until = self.queued_until.iter().find(|(uid, _)| *uid == job.uid).map(|(_, until)| *until);
            let begin = job.creation_time.max(queued_until);
            // Timestamps are rounded down to a second.
            let end = begin.and_then(|begin| begin.checked_add_signed(limit + TimeDelta::seconds(1)));
            match end.map(|end| self.job_status_stale_until().map_or(end, |until| until.max(end))) {
                Some(end) if end <= self.now => overdue.push(job),
                end => self.requeue_by(end),
            }
        }
        overdue
    }

    /// Whether `job` is being deleted and its run has an outcome. It stays active until its Pods have ended.
    fn is_stopping(&self, job: &Job) -> bool {
        let history = self.memory.runs.journal.history();
        let has_outcome = || match job.scheduled_time {
            Some(at) => {
                Some(at) <= history.log.trimmed_through
                    || history.scheduled().any(|run| unix_minutes(run.at) == unix_minutes(at))
            }
            None => self.requested_run(&job.key.name).is_none(),
        };
        job.deleting && has_outcome()
    }

    /// Handles the GET that precedes the deletion of an overdue Job, which may have finished since the cache showed it.
    /// Returns the Job if it is still to be deleted.
    fn on_overdue_checked(&mut self, uid: &Uid, response: ReconcileResponse) -> Option<Arc<Job>> {
        match job_of(response) {
            Ok(job) if job.uid == *uid && job.finish.is_none() && self.controls(&job) && !self.is_stopping(&job) => {
                return Some(job);
            }
            Err(failure) if !failure.is_not_found() => self.outcome.left_over = Some(StepError::of(&failure)),
            _ => {}
        }
        None
    }

    fn on_overdue_deleted(&mut self, job: &Arc<Job>, response: ReconcileResponse) {
        match self.report_deletion(job, response) {
            Ok(()) => {}
            Err(failure) if failure.is_withdrawn() => return self.requeue_by(Some(self.time)),
            Err(failure) => {
                self.outcome.left_over = Some(StepError::of(&failure));
                return;
            }
        }
        self.observe_deleted(job, JobResult::TimedOut);
        self.warn("RunTimedOut", format!("Deleted Job {}: it exceeded {PREFIX}max-duration", job.key.name), None);
    }

    /// Warns if the loss of the run history may have ended a pause. It is called when the actor has found no stored
    /// history and has rebuilt what it can from the Jobs.
    pub(super) fn report_lost_pause(&mut self) {
        let status = &self.base.status;
        let may_have_failed = match self.base.history {
            StoredHistory::Missing => {
                status.last_schedule_time > status.last_successful_time && status.active.is_empty()
            }
            _ => true,
        };
        if self.base.policy().pause_after_failures.is_none() || !may_have_failed {
            return;
        }
        self.update_pause();
        if self.memory.runs.journal.edit_and_flush().scheduling.paused.is_none() {
            let message = format!(
                "The run history is missing, copied or unreadable. If {PREFIX}pause-after-failures had paused this \
                 CronJob, that pause has ended. Set spec.suspend to stop its runs"
            );
            self.warn("PauseStateLost", message, None);
        }
    }

    /// Begins or ends the pause after failures.
    pub(super) fn update_pause(&mut self) {
        let (policy, journal) = (self.base.policy(), &mut self.memory.runs.journal);
        if !policy.errors.is_empty() {
            return;
        }
        if policy.resume.is_some() && policy.resume != journal.history().scheduling.resume {
            let history = journal.edit_and_flush();
            (history.scheduling.resume, history.scheduling.paused, history.scheduling.consecutive_failures) =
                (policy.resume, None, 0);
        }
        let history = journal.history();
        let paused = policy.pause_after_failures.and_then(|limit| {
            history
                .scheduling
                .paused
                .or((history.scheduling.consecutive_failures >= limit).then(|| self.now.trunc_subsecs(0)))
        });
        if paused != history.scheduling.paused {
            journal.edit_and_flush().scheduling.paused = paused;
        }
    }
}

//! Enforces two policy annotations of a CronJob: `max-duration`, which deletes Jobs that run too long, and
//! `pause-after-failures`, which stops starting runs after consecutive failures.

use std::ops::ControlFlow::Continue;
use std::sync::Arc;

use chrono::{SubsecRound, TimeDelta};

use super::drafts::Drafts;
use super::inputs::Inputs;
use super::job_of;
use super::outcomes::{observe_deleted, on_failed_deletion};
use super::outputs::Outputs;
use super::phase::{Flow, Handoff, Next, Phase, PhaseContext, Purpose};
use super::requested::requested_run;
use super::upkeep::report_deletion;
use crate::model::{Job, JobResult, StoredHistory, Uid, unix_minutes};
use crate::plan::{PREFIX, RunId};
use crate::reconcile::call::StepError;
use crate::reconcile::journal::Journal;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// The phase that deletes the Jobs which exceed `max-duration`. Each is read first, because it may have finished.
pub(super) struct EnforceLimits {
    /// The Jobs that are overdue according to the cache. The last is handled first.
    overdue: Vec<Arc<Job>>,
    /// The Job that a GET has shown to be overdue.
    confirmed: Option<Arc<Job>>,
    /// The requested runs, for the next phase.
    requested: Vec<RunId>,
}

impl EnforceLimits {
    pub(super) fn begin(cx: &mut PhaseContext<'_, '_>, requested: Vec<RunId>) -> Self {
        Self { overdue: find_overdue(cx.inputs, cx.drafts, cx.outputs), confirmed: None, requested }
    }
}

impl Phase for EnforceLimits {
    fn advance(&mut self, _: &mut PhaseContext<'_, '_>) -> Next {
        match (&self.confirmed, self.overdue.last()) {
            (Some(job), _) => Next::Request(ReconcileRequest::delete(job, true)),
            (None, Some(job)) => Next::Request(ReconcileRequest::GetJob { key: job.key.clone() }),
            (None, None) => Next::Finished(Handoff::Requested(std::mem::take(&mut self.requested))),
        }
    }

    fn on_response(&mut self, cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) -> Flow {
        if let Some(job) = self.confirmed.take() {
            on_overdue_deleted(cx, &job, response);
        } else if let Some(job) = self.overdue.pop() {
            self.confirmed =
                on_overdue_checked(cx.inputs, &cx.drafts.memory.runs.journal, cx.outputs, &job.uid, response);
        }
        Continue(())
    }

    fn purpose(&self) -> Purpose<'_> {
        self.confirmed.as_deref().map_or(Purpose::Decision, Purpose::DeleteOverdue)
    }

    fn waiting_run(&self) -> Option<&RunId> {
        self.requested.first()
    }
}

/// The active Jobs that exceed `max-duration`.
fn find_overdue(inputs: &Inputs<'_>, drafts: &Drafts<'_>, outputs: &mut Outputs) -> Vec<Arc<Job>> {
    let mut overdue = Vec::new();
    let Some(limit) = inputs.base.policy().max_duration else { return overdue };
    for job in &drafts.children {
        // A run is recorded before its Job is deleted, or a crash could repeat it.
        if !drafts.status.is_active(&job.uid) || !inputs.base.status.active.iter().any(|entry| entry.uid == job.uid) {
            continue;
        }
        if is_stopping(inputs, &drafts.memory.runs.journal, job) {
            continue;
        }
        let requested_at = inputs.first_pods_requested_at.iter().find(|(uid, _)| *uid == job.uid).map(|(_, at)| *at);
        let begin = job.creation_time.max(requested_at);
        // Timestamps are rounded down to a second.
        let end = begin.and_then(|begin| begin.checked_add_signed(limit + TimeDelta::seconds(1)));
        match end.map(|end| inputs.job_status_stale_until().map_or(end, |until| until.max(end))) {
            Some(end) if end <= inputs.now => overdue.push(job.clone()),
            end => outputs.requeue_by(end),
        }
    }
    overdue
}

/// Whether `job` is being deleted and its run has an outcome. It stays active until its Pods have ended.
fn is_stopping(inputs: &Inputs<'_>, journal: &Journal, job: &Job) -> bool {
    let history = journal.history();
    let has_outcome = || match job.scheduled_time {
        Some(at) => {
            Some(at) <= history.log.trimmed_through
                || history.scheduled().any(|run| unix_minutes(run.at) == unix_minutes(at))
        }
        None => requested_run(inputs, journal, &job.key.name).is_none(),
    };
    job.deleting && has_outcome()
}

/// Handles the GET that precedes the deletion of an overdue Job, which may have finished since the cache showed it.
/// Returns the Job if it is still to be deleted.
fn on_overdue_checked(
    inputs: &Inputs<'_>,
    journal: &Journal,
    outputs: &mut Outputs,
    uid: &Uid,
    response: ReconcileResponse,
) -> Option<Arc<Job>> {
    match job_of(response) {
        Ok(job)
            if job.uid == *uid
                && job.finish.is_none()
                && inputs.controls(&job)
                && !is_stopping(inputs, journal, &job) =>
        {
            return Some(job);
        }
        Err(failure) if !failure.is_not_found() => outputs.outcome.left_over = Some(StepError::of(&failure)),
        _ => {}
    }
    None
}

fn on_overdue_deleted(cx: &mut PhaseContext<'_, '_>, job: &Arc<Job>, response: ReconcileResponse) {
    match report_deletion(cx.inputs, cx.outputs, job, response) {
        Ok(()) => {}
        Err(failure) if failure.is_withdrawn() => return cx.outputs.requeue_by(Some(cx.inputs.time)),
        Err(failure) => {
            on_failed_deletion(cx, job, JobResult::TimedOut, &failure);
            cx.outputs.outcome.left_over = Some(StepError::of(&failure));
            return;
        }
    }
    observe_deleted(cx, job, JobResult::TimedOut);
    cx.outputs.warn("RunTimedOut", format!("Deleted Job {}: it exceeded {PREFIX}max-duration", job.key.name), None);
}

/// Warns if the loss of the run history may have ended a pause. It is called when the actor has found no stored
/// history and has rebuilt what it can from the Jobs.
pub(super) fn report_lost_pause(inputs: &Inputs<'_>, journal: &mut Journal, outputs: &mut Outputs) {
    let status = &inputs.base.status;
    let may_have_failed = match inputs.base.history {
        StoredHistory::Missing => status.last_schedule_time > status.last_successful_time && status.active.is_empty(),
        _ => true,
    };
    if inputs.base.policy().pause_after_failures.is_none() || !may_have_failed {
        return;
    }
    update_pause(inputs, journal);
    if journal.edit_and_flush().scheduling.paused.is_none() {
        let message = format!(
            "The run history is missing, copied or unreadable. If {PREFIX}pause-after-failures had paused this \
             CronJob, that pause has ended. Set spec.suspend to stop its runs"
        );
        outputs.warn("PauseStateLost", message, None);
    }
}

/// Begins or ends the pause after failures.
pub(super) fn update_pause(inputs: &Inputs<'_>, journal: &mut Journal) {
    let policy = inputs.base.policy();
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
            .or((history.scheduling.consecutive_failures >= limit).then(|| inputs.now.trunc_subsecs(0)))
    });
    if paused != history.scheduling.paused {
        journal.edit_and_flush().scheduling.paused = paused;
    }
}

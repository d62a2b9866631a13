//! Compares the Jobs that a CronJob controls (its "children") with its status, and decides which run each belongs to.

use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;

use super::inputs::Inputs;
use super::outcomes::{add_active, mark_started, observe_end, observe_gone};
use super::outputs::Outputs;
use super::phase::{Flow, PhaseContext, Stop};
use super::upkeep::{Task, emit_upkeep};
use super::{cronjob_of, job_of};
use crate::model::{EventType, Finish, Job, WallTime};
use crate::plan::CronJobObject;
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::margins::CLOCKS_DIFFER_BY;
use crate::reconcile::memory::Memory;
use crate::reconcile::request::ReconcileResponse;

/// Compares one child with the status. A finished Job is recorded at once. For an unfinished Job that `active`
/// lacks, the CronJob is read from the API server, once for all such Jobs (rule `strangers-read-once`).
pub(super) fn check_child(
    cx: &mut PhaseContext<'_, '_>,
    job: &Arc<Job>,
    finished: bool,
    unknown: bool,
    live: Option<&Arc<CronJobObject>>,
) -> Option<Task> {
    match job.finish {
        Some(finish) if finished => on_job_finished(cx, job, finish),
        // The Job of a manual run or a backfill that this controller has deleted, and that its finalizer still holds.
        None if job.deleting && job.scheduled_time.is_none() && !cx.inputs.base.policy().requests.is_empty() => {}
        None if unknown && !cx.drafts.status.is_active(&job.uid) => match live {
            Some(live) => return resolve_unlisted_child(cx, job, live),
            None if own_run(cx.inputs, cx.drafts.memory, job).is_none()
                && cx.drafts.memory.writes.was_checked(&job.uid) => {}
            None => return Some(Task::ReadCronJob(job.clone())),
        },
        _ => {}
    }
    None
}

/// Records a finished Job in the run history and in the status.
pub(super) fn on_job_finished(cx: &mut PhaseContext<'_, '_>, job: &Job, finish: Finish) {
    observe_end(cx, job);
    if cx.drafts.status.is_active(&job.uid) {
        cx.drafts.status.drop_active(&job.uid);
        let message = (cx.inputs.profile.texts.saw_completed)(job, finish);
        emit_upkeep(cx.inputs, cx.outputs, EventType::Normal, "SawCompletedJob", message);
    }
    let unrecorded = unrecorded_run(cx.inputs, cx.drafts.memory, job, cx.drafts.status.last_schedule_time());
    if let Some(at) = unrecorded.and_then(|_| own_run(cx.inputs, cx.drafts.memory, job)) {
        mark_started(cx, at);
        // That has made its time owed.
        observe_end(cx, job);
    }
    if job.succeeded {
        cx.drafts.status.record_success(job.completion_time);
    }
}

/// Handles the GET of the CronJob that was sent because `active` lacks an unfinished Job.
pub(super) fn on_live_cronjob(
    inputs: &Inputs<'_>,
    memory: &mut Memory,
    outputs: &mut Outputs,
    response: ReconcileResponse,
) -> Flow<Arc<CronJobObject>> {
    let live = match cronjob_of(response) {
        Ok(live) => live,
        Err(failure) => {
            if failure.is_not_found() {
                memory.on_gone(&inputs.base, inputs.now);
            }
            return Break(outputs.fail(StepError::of(&failure)));
        }
    };
    if live.uid != inputs.base.uid {
        memory.on_gone(&inputs.base, inputs.now);
        let text = format!("CronJob {} was deleted and created again; the cache shows the old one", live.key);
        return Break(outputs.fail(StepError::new(text, Retry::Conflict)));
    }
    if live.adoption != inputs.base.adoption {
        memory.on_live(&inputs.base, live, inputs.now);
        outputs.outcome.error = Some(StepError::new("the CronJob was adopted or released", Retry::Conflict));
        return Break(Stop::Everything);
    }
    Continue(live)
}

/// Handles an unfinished Job that `active` lacks. If the live CronJob lists it, the cached one was stale. Otherwise
/// the Job is either a run of ours that the status has lost, or an unexpected Job, which gets a Warning.
pub(super) fn resolve_unlisted_child(
    cx: &mut PhaseContext<'_, '_>,
    job: &Arc<Job>,
    live: &Arc<CronJobObject>,
) -> Option<Task> {
    if live.status.active.iter().any(|reference| reference.uid == job.uid) {
        return Some(Task::SwitchToLive(live.clone()));
    }
    if let Some(at) = own_run(cx.inputs, cx.drafts.memory, job) {
        if cx.drafts.memory.writes.was_checked(&job.uid) {
            add_active(cx, job, at);
        } else {
            return Some(Task::CheckUnlisted(job.clone()));
        }
    } else if cx.drafts.memory.writes.on_checked(&job.uid) {
        let (reason, message) = (cx.inputs.profile.texts.unknown_job)(job);
        emit_upkeep(cx.inputs, cx.outputs, EventType::Warning, reason, message);
    }
    None
}

/// Handles the GET of a run's Job that `active` lacks, and lists it again if it is still running. The GET is needed
/// because the Job cache may be stale: a Job that has finished was rightly removed, and must not block other runs.
pub(super) fn on_unlisted_run_read(cx: &mut PhaseContext<'_, '_>, job: &Arc<Job>, response: ReconcileResponse) -> Flow {
    let Some(at) = own_run(cx.inputs, cx.drafts.memory, job) else { return Continue(()) };
    let found = match job_of(response) {
        Ok(found) => Some(found).filter(|found| found.uid == job.uid),
        Err(failure) if failure.is_not_found() => None,
        // The Job exists but cannot be decoded, so use the cached copy (rule `unreadable-job-stays`).
        Err(failure) if failure.is_unreadable() => {
            cx.outputs.report_unreadable(failure);
            Some(job.clone())
        }
        Err(failure) => return Break(cx.outputs.fail(StepError::of(&failure))),
    };
    match found {
        Some(run) => match run.finish {
            Some(finish) => on_job_finished(cx, &run, finish),
            None => {
                cx.drafts.memory.writes.on_checked(&job.uid);
                add_active(cx, &run, at);
            }
        },
        None => {
            cx.drafts.memory.writes.on_deleted(&job.uid);
            if cx.drafts.status.last_schedule_time() < Some(at) {
                mark_started(cx, at);
                observe_gone(cx, at);
            }
        }
    }
    Continue(())
}

/// The scheduled time of a Job that this controller may have created (rules `own-run-readopted` and
/// `own-run-recorded`). A time further in the future than any clock skew explains is ignored, because recording it
/// would suppress all runs until then. The exception is a run that this actor itself started while its clock was ahead.
pub(super) fn own_run(inputs: &Inputs<'_>, memory: &Memory, job: &Job) -> Option<WallTime> {
    let latest = memory.started().max(inputs.now.checked_add_signed(CLOCKS_DIFFER_BY));
    run_of(inputs, memory, job).filter(|at| Some(*at) <= latest)
}

/// The scheduled time of a child, if it is a scheduled run. Its name must match that time, unless this actor has
/// tried to start the run: a webhook may have renamed the Job.
pub(super) fn run_of(inputs: &Inputs<'_>, memory: &Memory, job: &Job) -> Option<WallTime> {
    let renamed = || job.scheduled_time.filter(|at| memory.runs.may_be_unrecorded(*at));
    job.run_of(&inputs.base.key.name).or_else(renamed)
}

/// The scheduled time of a Job, if it is later than `last`, a value of `lastScheduleTime`. Unlike [`own_run`]
/// this includes future times. The Job may come from a leader whose clock was ahead, and must then survive the
/// history limits so that its name keeps the run from starting again.
pub(super) fn unrecorded_run(
    inputs: &Inputs<'_>,
    memory: &Memory,
    job: &Job,
    last: Option<WallTime>,
) -> Option<WallTime> {
    job.scheduled_time.filter(|at| last < Some(*at)).and_then(|_| run_of(inputs, memory, job))
}

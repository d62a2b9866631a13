//! Handles the lookups of runs that may have a Job which the status does not record.

use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;

use super::children::on_job_finished;
use super::inputs::Inputs;
use super::job_of;
use super::outcomes::{add_active, end_run, mark_started, observe_gone};
use super::phase::{Flow, PhaseContext};
use crate::model::{Job, Policy, WallTime};
use crate::plan::RunId;
use crate::reconcile::call::StepError;
use crate::reconcile::ledger::Observation;
use crate::reconcile::memory::Memory;
use crate::reconcile::request::ReconcileResponse;

/// Handles the GET for a run that may have a Job, for example because its create request timed out or got a 5xx. No
/// other run starts before that is known, or Forbid could overlook the Job. If the Job exists and is ours, it is
/// recorded (rule `own-run-readopted`).
pub(super) fn on_lookup(cx: &mut PhaseContext<'_, '_>, at: WallTime, response: ReconcileResponse) -> Flow {
    match job_of(response) {
        Ok(job) if cx.inputs.is_child(&job) => recover_run(cx, at, job),
        Err(failure) if failure.is_unreadable() => {
            cx.outputs.report_unreadable(failure);
            // The Job cannot be decoded, so it cannot be listed in `status.active`, where Forbid and Replace would
            // see it.
            if cx.inputs.base.spec.policy != Policy::Allow {
                return Break(cx.outputs.stop_with_timer());
            }
            mark_started(cx, at);
        }
        Err(failure) if !failure.is_not_found() => return Break(cx.outputs.fail(StepError::of(&failure))),
        Ok(_) | Err(_) => {
            cx.drafts.memory.runs.note(at, Observation::LookedUp);
            return Continue(());
        }
    }
    on_found(cx.inputs, cx.drafts.memory, at);
    Continue(())
}

pub(super) fn on_found(inputs: &Inputs<'_>, memory: &mut Memory, at: WallTime) {
    // Under `max-active` earlier runs may be active too, so their lookups remain.
    let settles_all = inputs.base.policy().max_active.is_none();
    memory.runs.note(at, if settles_all { Observation::Found } else { Observation::LookedUp });
}

/// Records a Job of this CronJob that the status lacks. It was found under the name for the scheduled time `at`.
fn recover_run(cx: &mut PhaseContext<'_, '_>, at: WallTime, job: Arc<Job>) {
    // All scheduled times in one minute share a Job name, so take the exact time from the Job's annotation.
    let at = job.run_of(&cx.inputs.base.key.name).unwrap_or(at);
    match job.finish {
        None if !cx.drafts.status.is_active(&job.uid) => {
            add_active(cx, &job, at);
            cx.drafts.memory.writes.on_created(job, cx.inputs.now);
        }
        // It may be gone before the cache shows it.
        Some(finish) => {
            if cx.drafts.status.last_schedule_time() < Some(at) {
                mark_started(cx, at);
            }
            on_job_finished(cx, &job, finish);
        }
        None => {}
    }
}

/// Handles the GET for the Job of a started run that neither the cache nor the status shows. No run waits for it, and
/// if it fails, the run stays active until a later one succeeds.
pub(super) fn on_started_lookup(cx: &mut PhaseContext<'_, '_>, run: &RunId, at: WallTime, response: ReconcileResponse) {
    let job = match job_of(response) {
        Ok(job) => Some(job).filter(|job| cx.inputs.is_child(job)),
        Err(failure) if failure.is_not_found() => None,
        Err(failure) if failure.is_unreadable() => return cx.outputs.report_unreadable(failure),
        Err(failure) => {
            cx.outputs.outcome.left_over = Some(StepError::of(&failure));
            return;
        }
    };
    match (run, job) {
        (RunId::Scheduled(_), None) => _ = observe_gone(cx, at),
        (RunId::Scheduled(_), Some(job)) if job.finish.is_none() => {}
        // A requested run is active as long as the status lists it.
        (_, Some(job)) if job.finish.is_none() && !job.deleting => {
            cx.drafts.status.push_active(cx.inputs.profile.reference_to(&job));
        }
        (_, job) => end_run(cx, run, at, job.as_deref(), None),
    }
}

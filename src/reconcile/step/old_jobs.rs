//! Chooses the finished Jobs that are beyond a CronJob's history limits, and handles the responses to their deletion.

use std::sync::Arc;

use chrono::TimeDelta;

use super::backlog::fall_behind;
use super::children::unrecorded_run;
use super::drafts::Drafts;
use super::inputs::Inputs;
use super::outputs::Outputs;
use super::phase::PhaseContext;
use super::requested::requests_are_stored;
use super::upkeep::report_deletion;
use crate::model::{Finish, Job, WallTime};
use crate::reconcile::call::StepError;
use crate::reconcile::memory::Memory;
use crate::reconcile::request::ReconcileResponse;

/// How long the built-in controller, if it is running too, gets to delete a Job beyond the history limits. When idle,
/// it does so at once, and emits a Warning if the Job is already gone. When busy, it must not be left this work,
/// because its other CronJobs would wait behind it. `completionTime` is rounded down, so this is one to two seconds.
const HEAD_START: TimeDelta = TimeDelta::seconds(2);

/// How the deletion of a Job beyond the history limits has ended.
pub(super) enum Deletion {
    Done,
    Failed,
    /// It was not sent. The remaining ones are left to a later reconcile too.
    Withdrawn,
}

/// The finished Jobs to delete for the history limits: the successful ones, then the failed ones, each oldest
/// first. Volcano Jobs in phase Terminated count as failed (rule `terminated-is-failed`).
pub(super) fn beyond_limits(inputs: &Inputs<'_>, drafts: &Drafts<'_>, outputs: &mut Outputs) -> Vec<Arc<Job>> {
    let limits = [inputs.base.spec.successful_limit, inputs.base.spec.failed_limit];
    let (mut beyond, mut grace_ends) = (Vec::new(), Vec::new());
    for (limit, successful) in limits.into_iter().zip([true, false]) {
        let Some(limit) = limit else { continue };
        let of_kind = |job: &&Arc<Job>| job.finish.is_some_and(|f| (f == Finish::Complete) == successful);
        let mut jobs: Vec<&Arc<Job>> = drafts.children.iter().filter(of_kind).collect();
        let excess = jobs.len().saturating_sub(usize::try_from(limit).unwrap_or(0));
        if excess > 0 {
            jobs.sort_by(|a, b| history_order(inputs, a).cmp(&history_order(inputs, b)));
            // A Job exceeds the limit from the moment at which the Job `limit` positions after it finished.
            let in_grace = jobs.iter().skip(jobs.len() - excess).enumerate().find_map(|(index, job)| {
                let end =
                    job.completion_time.filter(|_| inputs.is_beside_built_in())?.checked_add_signed(HEAD_START)?;
                (inputs.now < end).then_some((index, end))
            });
            grace_ends.extend(in_grace.map(|(_, end)| end));
            jobs.truncate(in_grace.map_or(excess, |(index, _)| index));
            // Rule `deleting-job-left`: a second DELETE would replace the propagation policy of the first.
            jobs.retain(|job| !job.deleting && !must_be_recorded(inputs, drafts.memory, job));
            beyond.extend(jobs.into_iter().cloned());
        }
    }
    outputs.requeue_by(grace_ends.into_iter().min());
    beyond
}

/// Whether `job` must be kept until its run is stored (rule `own-run-recorded`). If it were deleted first, a crash
/// before the write would start the run again. Only the newest scheduled run can be repeated, so a status that
/// cannot be written keeps one Job and not all of them.
fn must_be_recorded(inputs: &Inputs<'_>, memory: &Memory, job: &Job) -> bool {
    if job.scheduled_time.is_none() {
        return !requests_are_stored(inputs, &memory.runs.journal);
    }
    let newest = memory.started().filter(|at| *at <= inputs.now);
    unrecorded_run(inputs, memory, job, inputs.base.status.last_schedule_time).is_some_and(|at| newest <= Some(at))
}

/// The sort key for the history limits. Jobs without a time count as the newest, and the name breaks ties.
fn history_order<'j>(inputs: &Inputs<'_>, job: &'j Job) -> (bool, Option<WallTime>, &'j str) {
    let time = (inputs.profile.history_key)(job);
    (time.is_none(), time, &job.key.name)
}

/// Handles the response to the deletion of a Job beyond the history limits. A transient failure is retried without
/// failing the reconcile (rule `history-retried`).
pub(super) fn on_old_deleted(cx: &mut PhaseContext<'_, '_>, job: &Job, response: ReconcileResponse) -> Deletion {
    // Remember a success now: the reconcile may fail before it records it, and the Job may be gone even if the
    // response is an error.
    cx.drafts.memory.writes.on_unwritten_success(job.completion_time.filter(|_| job.succeeded));
    // Next to the built-in controller, the deletion alone must not cause a status write (rule `no-empty-status`).
    // That controller has had its head start to update the status.
    let result = report_deletion(cx.inputs, cx.outputs, job, response).inspect(|()| {
        cx.drafts.memory.writes.on_deleted(&job.uid);
        if cx.inputs.is_beside_built_in() {
            cx.drafts.status.drop_if_listed(&job.uid);
        } else {
            cx.drafts.status.drop_active(&job.uid);
        }
    });
    let Err(failure) = result else { return Deletion::Done };
    if failure.is_withdrawn() {
        fall_behind(cx.inputs, cx.drafts.memory, cx.outputs);
        cx.outputs.requeue_by(Some(cx.inputs.not_at_once(cx.inputs.time)));
        return Deletion::Withdrawn;
    }
    if failure.is_retriable() {
        cx.outputs.outcome.left_over.get_or_insert_with(|| StepError::of(&failure));
    }
    cx.drafts.memory.cleanup.on_failed_deletion();
    Deletion::Failed
}

//! The upkeep that a CronJob's reconcile does before it decides whether to start a run. It deletes finished Jobs beyond
//! the history limits, and brings the status in line with the Jobs that the CronJob controls (its "children").

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;

use super::children::{check_child, on_live_cronjob, on_unlisted_run_read, resolve_unlisted_child, run_of};
use super::deleted_of;
use super::deletion_budget::DeletionBudget;
use super::drafts::Drafts;
use super::entries::{check_reference, list_active, list_unrecorded, on_referenced_job};
use super::inputs::Inputs;
use super::limits::report_lost_pause;
use super::lookups::{on_found, on_lookup};
use super::old_jobs::{Deletion, beyond_limits, on_old_deleted};
use super::outcomes::{observe_deleted, observe_end};
use super::outputs::Outputs;
use super::outstanding::begin_to_track;
use super::phase::{Flow, Handoff, NewBase, Next, Phase, Purpose, Stop};
use super::requested::{RequestedRuns, on_requested_lookup, recover_requests};
use super::status::Additions;
use crate::model::{ApiFailure, EventType, Job, JobResult, ObjectReference, Uid, WallTime};
use crate::plan::{CronJobObject, RunId};
use crate::reconcile::ledger::Observation;
use crate::reconcile::profile::Stage;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// The phase of the upkeep. It looks up the Jobs of requested runs that may be unrecorded, goes through the stages of
/// the upstream controller, and then does the same lookups for scheduled runs.
pub(super) struct SyncStatus {
    tasks: VecDeque<Task>,
    /// The stages that follow `tasks`.
    stages: &'static [Stage],
    /// The scheduled runs to look up after those.
    unconfirmed: Vec<WallTime>,
    /// The task whose request is in flight.
    awaiting: Option<Task>,
    /// The CronJob from a GET, if this reconcile has sent one.
    live: Option<Arc<CronJobObject>>,
    deletion_budget: DeletionBudget,
    /// The next run of each open run request of `base`, for the next phases.
    requested: Vec<RunId>,
}

/// A task sends at most one request.
pub(super) enum Task {
    /// Delete a finished Job beyond the history limits.
    DeleteOld(Arc<Job>),
    /// Compare one child with the status. The flags are those of [`Stage::Children`].
    Child { job: Arc<Job>, finished: bool, unknown: bool },
    /// GET the CronJob, because `status.active` lacks this unfinished Job.
    ReadCronJob(Arc<Job>),
    /// Continue with the CronJob from a GET (rule `consistent-live-copy`).
    SwitchToLive(Arc<CronJobObject>),
    /// After that, repeat the changes that this reconcile has made to the status.
    Reapply(Box<Additions>),
    /// GET the Job of a run that `status.active` does not list, to check that it still exists and has not finished.
    CheckUnlisted(Arc<Job>),
    /// Check an entry of `status.active` that matches no child.
    Reference(Box<ObjectReference>),
    /// GET the Job of a run that may or may not have one.
    Lookup(RunId),
}

impl SyncStatus {
    /// `live` is the CronJob from a GET, if this reconcile has sent one.
    pub(super) fn begin(
        inputs: &Inputs<'_>,
        drafts: &mut Drafts<'_>,
        outputs: &mut Outputs,
        live: Option<Arc<CronJobObject>>,
    ) -> Flow<Self> {
        drafts.memory.accept_reset(inputs.base.status.last_schedule_time, inputs.now);
        if inputs.base.deleting && !inputs.profile.upkeep_while_deleting {
            return Break(Stop::Everything);
        }
        let requested = collect_jobs(inputs, drafts, outputs);
        Continue(Self {
            tasks: requested.unconfirmed.into_iter().map(Task::Lookup).collect(),
            stages: inputs.profile.stages,
            unconfirmed: drafts.memory.runs.lookups().collect(),
            awaiting: None,
            live,
            deletion_budget: DeletionBudget::new(inputs.now),
            requested: requested.next,
        })
    }

    fn next_task(&mut self, inputs: &Inputs<'_>, drafts: &mut Drafts<'_>, outputs: &mut Outputs) -> Option<Task> {
        while self.tasks.is_empty()
            && let Some((stage, later)) = self.stages.split_first()
        {
            (self.tasks, self.stages) = (tasks_of(inputs, drafts, outputs, *stage), later);
            if *stage == Stage::History && !self.tasks.is_empty() {
                self.deletion_budget.set_due(drafts.first_due(inputs));
            }
        }
        if self.tasks.is_empty() {
            self.tasks.extend(self.unconfirmed.drain(..).map(RunId::Scheduled).map(Task::Lookup));
        }
        self.tasks.pop_front()
    }

    /// Returns what `task` needs from the driver. One that needs nothing is completed here.
    fn start(
        &mut self,
        inputs: &Inputs<'_>,
        drafts: &mut Drafts<'_>,
        outputs: &mut Outputs,
        task: Task,
    ) -> Option<Next> {
        let request = match task {
            Task::DeleteOld(_) if !self.deletion_budget.take_one() => {
                outputs.has_put_off = true;
                return None;
            }
            Task::DeleteOld(ref job) => ReconcileRequest::delete(job, false),
            Task::Child { job, finished, unknown } => {
                let follow_up = check_child(inputs, drafts, outputs, &job, finished, unknown, self.live.as_ref());
                self.follow_with(follow_up);
                return None;
            }
            Task::ReadCronJob(_) => ReconcileRequest::GetCronJob { key: inputs.base.key.clone() },
            Task::SwitchToLive(live) => {
                let additions = drafts.status.additions_to(&inputs.base.status);
                self.tasks.push_front(Task::Reapply(Box::new(additions)));
                // They were found for the copy that is replaced.
                self.requested.clear();
                return Some(Next::Rebase(NewBase::Live(live)));
            }
            Task::Reapply(additions) => {
                list_active(inputs, drafts, outputs);
                drafts.status.reapply(*additions);
                return None;
            }
            Task::CheckUnlisted(ref job) => ReconcileRequest::GetJob { key: job.key.clone() },
            Task::Reference(ref reference) => check_reference(inputs, drafts, outputs, reference)?,
            // An earlier response has made the lookup unnecessary.
            Task::Lookup(RunId::Scheduled(at)) if !drafts.memory.runs.needs_lookup(at) => return None,
            // The Job is in the cache, and has already been handled as a child.
            Task::Lookup(RunId::Scheduled(at)) if cache_has_run(inputs, drafts, at) => {
                on_found(inputs, drafts.memory, at);
                return None;
            }
            Task::Lookup(ref run) => ReconcileRequest::GetJob { key: inputs.job_key(run) },
        };
        self.awaiting = Some(task);
        Some(Next::Request(request))
    }

    fn follow_with(&mut self, task: Option<Task>) {
        if let Some(task) = task {
            self.tasks.push_front(task);
        }
    }
}

impl Phase for SyncStatus {
    fn advance(&mut self, inputs: &Inputs<'_>, drafts: &mut Drafts<'_>, outputs: &mut Outputs) -> Next {
        if inputs.is_timed {
            self.deletion_budget.set_time(inputs.time);
        }
        while let Some(task) = self.next_task(inputs, drafts, outputs) {
            if let Some(next) = self.start(inputs, drafts, outputs, task) {
                return next;
            }
        }
        Next::Finished(Handoff::Requested(std::mem::take(&mut self.requested)))
    }

    fn on_response(
        &mut self,
        inputs: &Inputs<'_>,
        drafts: &mut Drafts<'_>,
        outputs: &mut Outputs,
        response: ReconcileResponse,
    ) -> Flow {
        match self.awaiting.take() {
            Some(Task::DeleteOld(job)) => match on_old_deleted(inputs, drafts, outputs, &job, response) {
                Deletion::Done => {}
                Deletion::Failed => self.deletion_budget.on_failure(),
                Deletion::Withdrawn => self.tasks.clear(),
            },
            Some(Task::ReadCronJob(job)) => {
                let live = on_live_cronjob(inputs, drafts.memory, outputs, response)?;
                self.follow_with(resolve_unlisted_child(inputs, drafts, outputs, &job, &live));
                self.live = Some(live);
            }
            Some(Task::CheckUnlisted(job)) => on_unlisted_run_read(inputs, drafts, outputs, &job, response)?,
            Some(Task::Reference(reference)) => on_referenced_job(inputs, drafts, outputs, &reference, response)?,
            Some(Task::Lookup(RunId::Scheduled(at))) => on_lookup(inputs, drafts, outputs, at, response)?,
            Some(Task::Lookup(run)) => on_requested_lookup(inputs, drafts, outputs, &run, response)?,
            Some(Task::Child { .. } | Task::SwitchToLive(_) | Task::Reapply(_)) | None => {}
        }
        Continue(())
    }

    fn purpose(&self) -> Purpose<'_> {
        match self.awaiting {
            Some(Task::DeleteOld(_)) => Purpose::DeleteOld,
            _ => Purpose::Decision,
        }
    }

    fn waiting_run(&self) -> Option<&RunId> {
        self.requested.first()
    }
}

/// Collects the CronJob's Jobs, and applies the writes that the caches do not show yet.
fn collect_jobs(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>, outputs: &mut Outputs) -> RequestedRuns {
    let lacks_history = drafts.memory.runs.journal.is_blank();
    let (children, never_cached) = drafts.memory.writes.children(inputs.cache, &inputs.base, inputs.now);
    // A CronJob without a history and without Jobs needs no memory for a history yet.
    if !lacks_history || !children.is_empty() {
        begin_to_track(inputs, &mut drafts.memory.runs.journal);
    }
    // Add what earlier reconciles could not write.
    drafts.status.raise_times(drafts.memory.started(), drafts.memory.writes.unwritten_success());
    if let Some(at) = never_cached {
        drafts.memory.runs.note(at, Observation::Unconfirmed);
    }
    drafts.children = children.into_iter().filter(|job| inputs.is_child(job)).collect();
    list_active(inputs, drafts, outputs);
    list_unrecorded(inputs, drafts, outputs);
    let requested = recover_requests(inputs, drafts, outputs);
    // Record the outcomes of finished Jobs before the history limits delete any of them.
    drafts.children.clone().iter().for_each(|job| observe_end(inputs, drafts, outputs, job));
    drop_ended_jobs(inputs, drafts, outputs);
    if lacks_history {
        report_lost_pause(inputs, &mut drafts.memory.runs.journal, outputs);
    }
    requested
}

/// The tasks of a stage. They depend on the result of the stages before it.
fn tasks_of(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>, outputs: &mut Outputs, stage: Stage) -> VecDeque<Task> {
    match stage {
        Stage::History => {
            let mut beyond = beyond_limits(inputs, drafts, outputs);
            drafts.memory.cleanup.put_failed_last(&mut beyond);
            beyond.into_iter().map(Task::DeleteOld).collect()
        }
        Stage::Children { finished, unknown } => {
            drafts.children.iter().map(|job| Task::Child { job: job.clone(), finished, unknown }).collect()
        }
        Stage::ActiveList => {
            let uids = drafts.children.iter().map(|job| &job.uid);
            let children: BTreeSet<&Uid> = uids.filter(|uid| drafts.status.is_active(uid)).collect();
            let childless = |reference: &&ObjectReference| !children.contains(&reference.uid);
            drafts.status.active().iter().filter(childless).cloned().map(Box::new).map(Task::Reference).collect()
        }
    }
}

/// Whether a child is the Job of the run scheduled at `at`, or has that Job's name.
fn cache_has_run(inputs: &Inputs<'_>, drafts: &Drafts<'_>, at: WallTime) -> bool {
    let key = inputs.job_key(&RunId::Scheduled(at));
    drafts.children.iter().any(|job| job.key == key || run_of(inputs, drafts.memory, job) == Some(at))
}

/// Rule `deleted-job-ends`: a run is over once its Pods have ended, even if a finalizer keeps its deleted Job.
fn drop_ended_jobs(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>, outputs: &mut Outputs) {
    for uid in &inputs.ended_jobs {
        let job = drafts.children.iter().find(|job| job.uid == *uid && job.finish.is_none()).cloned();
        let Some(job) = job.filter(|job| job.scheduled_time <= inputs.base.status.last_schedule_time) else {
            continue;
        };
        if drafts.status.is_active(uid) {
            observe_deleted(inputs, drafts, outputs, &job, JobResult::Unknown);
            drafts.status.drop_active(uid);
        }
        drafts.children.retain(|job| job.uid != *uid);
        drafts.memory.writes.on_deleted(uid);
    }
}

/// Emits the event for a deletion. A Job that was already gone is no error.
pub(super) fn report_deletion(
    inputs: &Inputs<'_>,
    outputs: &mut Outputs,
    job: &Job,
    response: ReconcileResponse,
) -> Result<(), ApiFailure> {
    let texts = &inputs.profile.texts;
    let by_us = match deleted_of(response) {
        Ok(()) => true,
        // A Job that is already gone counts as deleted (rule `delete-notfound-ok`).
        Err(failure) if failure.is_not_found() => false,
        // The uid precondition failed: the Job is gone, and another has its name (rule `only-own-deleted`).
        Err(failure) if failure.is_other_uid() => false,
        // Nothing has failed: a later reconcile, or the leader, decides again.
        Err(failure) if failure.is_withheld() || failure.is_withdrawn() => return Err(failure),
        Err(failure) => {
            let message = (texts.failed_delete)(&job.key.name, &failure.message);
            outputs.emit(EventType::Warning, "FailedDelete", message);
            return Err(failure);
        }
    };
    if by_us {
        outputs.emit(EventType::Normal, "SuccessfulDelete", (texts.deleted)(&job.key.name));
    }
    Ok(())
}

/// Emits an event about status upkeep, unless the built-in controller is running and emits it itself.
pub(super) fn emit_upkeep(
    inputs: &Inputs<'_>,
    outputs: &mut Outputs,
    event_type: EventType,
    reason: &'static str,
    message: String,
) {
    if !inputs.is_beside_built_in() {
        outputs.emit(event_type, reason, message);
    }
}

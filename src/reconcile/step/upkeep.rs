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
use super::gaps::account_for_gap;
use super::inputs::Inputs;
use super::limits::report_lost_pause;
use super::lookups::{on_found, on_lookup, on_started_lookup};
use super::old_jobs::{Deletion, beyond_limits, on_old_deleted};
use super::outcomes::{observe_deleted, observe_end};
use super::outputs::Outputs;
use super::owed::{begin_to_track, owe_active_jobs, report_unreadable_field, started_without_job};
use super::phase::{Flow, Handoff, NewBase, Next, Phase, PhaseContext, Purpose, Stop};
use super::requested::{RequestedRuns, end_requested, on_requested_lookup, recover_requests};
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
    /// Whether the started runs without a known Job have been looked up, which comes last.
    has_checked_started: bool,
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
    /// GET the Job of a requested or an owed run that neither the cache nor the status shows. The built-in controller
    /// removes the entry of a finished Job, and the cache may not have that Job yet.
    LookupStarted(RunId, WallTime),
}

impl SyncStatus {
    /// `live` is the CronJob from a GET, if this reconcile has sent one.
    pub(super) fn begin(cx: &mut PhaseContext<'_, '_>, live: Option<Arc<CronJobObject>>) -> Flow<Self> {
        cx.drafts.memory.accept_reset(cx.inputs.base.status.last_schedule_time, cx.inputs.now);
        if cx.inputs.base.deleting && !cx.inputs.profile.upkeep_while_deleting {
            return Break(Stop::Everything);
        }
        let requested = collect_jobs(cx);
        Continue(Self {
            tasks: requested.unconfirmed.into_iter().map(Task::Lookup).collect(),
            stages: cx.inputs.profile.stages,
            unconfirmed: cx.drafts.memory.runs.lookups().collect(),
            has_checked_started: false,
            awaiting: None,
            live,
            deletion_budget: DeletionBudget::new(cx.inputs.now),
            requested: requested.next,
        })
    }

    fn next_task(&mut self, cx: &mut PhaseContext<'_, '_>) -> Option<Task> {
        while self.tasks.is_empty()
            && let Some((stage, later)) = self.stages.split_first()
        {
            (self.tasks, self.stages) = (tasks_of(cx, *stage), later);
            if *stage == Stage::History && !self.tasks.is_empty() {
                self.deletion_budget.set_due(cx.drafts.first_due(cx.inputs));
            }
        }
        if self.tasks.is_empty() {
            self.tasks.extend(self.unconfirmed.drain(..).map(RunId::Scheduled).map(Task::Lookup));
        }
        if self.tasks.is_empty() && !std::mem::replace(&mut self.has_checked_started, true) {
            let mut runs = end_requested(cx);
            runs.extend(started_without_job(cx).into_iter().map(|at| (RunId::Scheduled(at), at)));
            self.tasks.extend(runs.into_iter().map(|(run, at)| Task::LookupStarted(run, at)));
        }
        self.tasks.pop_front()
    }

    /// Returns what `task` needs from the driver. One that needs nothing is completed here.
    fn start(&mut self, cx: &mut PhaseContext<'_, '_>, task: Task) -> Option<Next> {
        let request = match task {
            Task::DeleteOld(_) if !self.deletion_budget.take_one() => {
                cx.outputs.has_put_off = true;
                return None;
            }
            Task::DeleteOld(ref job) => ReconcileRequest::delete(job, false),
            Task::Child { job, finished, unknown } => {
                let follow_up = check_child(cx, &job, finished, unknown, self.live.as_ref());
                self.follow_with(follow_up);
                return None;
            }
            Task::ReadCronJob(_) => ReconcileRequest::GetCronJob { key: cx.inputs.base.key.clone() },
            Task::SwitchToLive(live) => {
                let additions = cx.drafts.status.additions_to(&cx.inputs.base.status);
                self.tasks.push_front(Task::Reapply(Box::new(additions)));
                // They were found for the copy that is replaced.
                self.requested.clear();
                return Some(Next::Rebase(NewBase::Live(live)));
            }
            Task::Reapply(additions) => {
                list_active(cx);
                cx.drafts.status.reapply(*additions);
                account_for_gap(cx);
                return None;
            }
            Task::CheckUnlisted(ref job) => ReconcileRequest::GetJob { key: job.key.clone() },
            Task::Reference(ref reference) => check_reference(cx, reference)?,
            // An earlier response has made the lookup unnecessary.
            Task::Lookup(RunId::Scheduled(at)) if !cx.drafts.memory.runs.needs_lookup(at) => return None,
            // The Job is in the cache, and has already been handled as a child.
            Task::Lookup(RunId::Scheduled(at)) if cache_has_run(cx.inputs, cx.drafts, at) => {
                on_found(cx.inputs, cx.drafts.memory, at);
                return None;
            }
            Task::Lookup(ref run) | Task::LookupStarted(ref run, _) => {
                ReconcileRequest::GetJob { key: cx.inputs.job_key(run) }
            }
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
    fn advance(&mut self, cx: &mut PhaseContext<'_, '_>) -> Next {
        if cx.inputs.is_timed {
            self.deletion_budget.set_time(cx.inputs.time);
        }
        while let Some(task) = self.next_task(cx) {
            if let Some(next) = self.start(cx, task) {
                return next;
            }
        }
        Next::Finished(Handoff::Requested(std::mem::take(&mut self.requested)))
    }

    fn on_response(&mut self, cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) -> Flow {
        match self.awaiting.take() {
            Some(Task::DeleteOld(job)) => match on_old_deleted(cx, &job, response) {
                Deletion::Done => {}
                Deletion::Failed => self.deletion_budget.on_failure(),
                Deletion::Withdrawn => self.tasks.clear(),
            },
            Some(Task::ReadCronJob(job)) => {
                let live = on_live_cronjob(cx.inputs, cx.drafts.memory, cx.outputs, response)?;
                self.follow_with(resolve_unlisted_child(cx, &job, &live));
                self.live = Some(live);
            }
            Some(Task::CheckUnlisted(job)) => on_unlisted_run_read(cx, &job, response)?,
            Some(Task::Reference(reference)) => on_referenced_job(cx, &reference, response)?,
            Some(Task::Lookup(RunId::Scheduled(at))) => on_lookup(cx, at, response)?,
            Some(Task::Lookup(run)) => on_requested_lookup(cx, &run, response)?,
            Some(Task::LookupStarted(run, at)) => on_started_lookup(cx, &run, at, response),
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
fn collect_jobs(cx: &mut PhaseContext<'_, '_>) -> RequestedRuns {
    let lacks_history = cx.drafts.memory.runs.journal.is_blank();
    let (children, never_cached) = cx.drafts.memory.writes.children(cx.inputs.cache, &cx.inputs.base, cx.inputs.now);
    // Any other CronJob needs no memory for a history yet.
    if !lacks_history || !children.is_empty() || cx.inputs.base.needs_every_time() {
        begin_to_track(cx);
    }
    report_unreadable_field(cx);
    // Add what earlier reconciles could not write.
    cx.drafts.status.raise_times(cx.drafts.memory.started(), cx.drafts.memory.writes.unwritten_success());
    if let Some(at) = never_cached {
        cx.drafts.memory.runs.note(at, Observation::Unconfirmed);
    }
    cx.drafts.children = children.into_iter().filter(|job| cx.inputs.is_child(job)).collect();
    list_active(cx);
    account_for_gap(cx);
    list_unrecorded(cx);
    let requested = recover_requests(cx);
    // Record the outcomes of finished Jobs before the history limits delete any of them.
    cx.drafts.children.clone().iter().for_each(|job| observe_end(cx, job));
    owe_active_jobs(cx);
    drop_ended_jobs(cx);
    if lacks_history {
        report_lost_pause(cx.inputs, &mut cx.drafts.memory.runs.journal, cx.outputs);
    }
    requested
}

/// The tasks of a stage. They depend on the result of the stages before it.
fn tasks_of(cx: &mut PhaseContext<'_, '_>, stage: Stage) -> VecDeque<Task> {
    match stage {
        Stage::History => {
            let mut beyond = beyond_limits(cx.inputs, cx.drafts, cx.outputs);
            cx.drafts.memory.cleanup.put_failed_last(&mut beyond);
            beyond.into_iter().map(Task::DeleteOld).collect()
        }
        Stage::Children { finished, unknown } => {
            cx.drafts.children.iter().map(|job| Task::Child { job: job.clone(), finished, unknown }).collect()
        }
        Stage::ActiveList => {
            let uids = cx.drafts.children.iter().map(|job| &job.uid);
            let children: BTreeSet<&Uid> = uids.filter(|uid| cx.drafts.status.is_active(uid)).collect();
            let childless = |reference: &&ObjectReference| !children.contains(&reference.uid);
            cx.drafts.status.active().iter().filter(childless).cloned().map(Box::new).map(Task::Reference).collect()
        }
    }
}

/// Whether a child is the Job of the run scheduled at `at`, or has that Job's name.
fn cache_has_run(inputs: &Inputs<'_>, drafts: &Drafts<'_>, at: WallTime) -> bool {
    let key = inputs.job_key(&RunId::Scheduled(at));
    drafts.children.iter().any(|job| job.key == key || run_of(inputs, drafts.memory, job) == Some(at))
}

/// Rule `deleted-job-ends`: a run is over once its Pods have ended, even if a finalizer keeps its deleted Job.
fn drop_ended_jobs(cx: &mut PhaseContext<'_, '_>) {
    for uid in &cx.inputs.ended_jobs {
        let job = cx.drafts.children.iter().find(|job| job.uid == *uid && job.finish.is_none()).cloned();
        let Some(job) = job.filter(|job| job.scheduled_time <= cx.inputs.base.status.last_schedule_time) else {
            continue;
        };
        if cx.drafts.status.is_active(uid) {
            observe_deleted(cx, &job, JobResult::Unknown);
            cx.drafts.status.drop_active(uid);
        }
        cx.drafts.children.retain(|job| job.uid != *uid);
        cx.drafts.memory.writes.on_deleted(uid);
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

//! The part of a CronJob's reconcile that starts a run: deleting active Jobs under Replace, creating the Job, and
//! handling the responses, including `AlreadyExists` and results that are unknown.

use std::collections::VecDeque;
use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use super::coordination::{report_creation, take_slot};
use super::entries::{observe_entry_gone, report_stale_entry};
use super::inputs::Inputs;
use super::job_of;
use super::outcomes::{add_active, observe, observe_deleted, observe_end, on_failed_deletion};
use super::outputs::Outputs;
use super::owed::on_started;
use super::phase::{Flow, Handoff, Next, PhaseContext, Purpose, Starting, Stop};
use super::priority::deadline_of;
use super::recheck::decide_again;
use super::requested::{on_requested_lookup, record_requested};
use super::status::StatusDraft;
use super::upkeep::report_deletion;
use crate::model::{
    ApiFailure, ClusterText, Environment, EventType, Job, JobResult, KeepOutput, NewJob, ObjectReference, Policy,
    Reason, RunResult, SkipCause, WallTime,
};
use crate::plan::{RequestKind, RunId, load_zone};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::{Protection, ReconcileRequest, ReconcileResponse};

/// The retry interval for a creation whose name is taken by a Job that is not in the cache.
const UNSEEN_JOB_RETRY: Duration = Duration::from_secs(10);

/// The requests that start one run, scheduled or requested. Under Replace, each active Job is read and then deleted.
/// After that, the run's Job is created.
pub(super) struct Launch {
    run: RunId,
    /// The entries of `status.active` whose Jobs are still to be replaced.
    to_replace: VecDeque<ObjectReference>,
    has_replaced: bool,
    step: LaunchStep,
}

/// The request that is in flight, or is sent next.
enum LaunchStep {
    /// GET the first Job of `to_replace`.
    ReadReplaced,
    DeleteReplaced(Arc<Job>),
    Create,
    /// GET the Job that caused `AlreadyExists`.
    ReadExisting,
    /// Delete a Job that was created without our owner reference.
    DeleteUnowned(Arc<Job>),
    Done,
}

impl Launch {
    pub(super) fn new(run: RunId, to_replace: Vec<ObjectReference>) -> Self {
        Self { run, to_replace: to_replace.into(), has_replaced: false, step: LaunchStep::ReadReplaced }
    }

    pub(super) fn advance(&mut self, cx: &mut PhaseContext<'_, '_>) -> Next {
        if matches!(self.step, LaunchStep::ReadReplaced) {
            if let Some(entry) = self.to_replace.front() {
                return Next::Request(ReconcileRequest::GetJob { key: cx.inputs.key_of(entry) });
            }
            self.step = LaunchStep::Create;
        }
        Next::Request(match &self.step {
            LaunchStep::DeleteReplaced(job) => ReconcileRequest::delete(job, cx.inputs.base.policy().pool.is_some()),
            LaunchStep::Create if !take_slot(cx, &self.run) => {
                return Next::Finished(Handoff::Nothing);
            }
            LaunchStep::Create => ReconcileRequest::CreateJob(Box::new(new_job(cx.inputs, &self.run))),
            LaunchStep::ReadExisting => ReconcileRequest::GetJob { key: cx.inputs.job_key(&self.run) },
            LaunchStep::DeleteUnowned(job) => ReconcileRequest::delete(job, false),
            LaunchStep::ReadReplaced | LaunchStep::Done => return Next::Finished(Handoff::Nothing),
        })
    }

    pub(super) fn on_response(&mut self, cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) -> Flow {
        let starting = Starting { run: &self.run, has_replaced: self.has_replaced };
        self.step = match &self.step {
            LaunchStep::ReadReplaced => {
                let Some(entry) = self.to_replace.pop_front() else { return Continue(()) };
                on_replaced_job(cx, &entry, response)?.map_or(LaunchStep::ReadReplaced, LaunchStep::DeleteReplaced)
            }
            LaunchStep::DeleteReplaced(job) => {
                on_replaced_deleted(cx, starting, job, response)?;
                self.has_replaced = true;
                LaunchStep::ReadReplaced
            }
            LaunchStep::Create => on_created(cx, starting, response)?,
            LaunchStep::ReadExisting => {
                match &self.run {
                    RunId::Scheduled(at) => on_existing(cx, *at, response)?,
                    run => on_requested_lookup(cx, run, response)?,
                }
                LaunchStep::Done
            }
            LaunchStep::DeleteUnowned(_) => return Break(on_unowned_deleted(cx.outputs)),
            LaunchStep::Done => LaunchStep::Done,
        };
        Continue(())
    }

    pub(super) fn purpose(&self) -> Purpose<'_> {
        let starting = Starting { run: &self.run, has_replaced: self.has_replaced };
        match &self.step {
            LaunchStep::ReadReplaced => Purpose::ReadReplaced(starting),
            LaunchStep::DeleteReplaced(job) => Purpose::DeleteReplaced(starting, job),
            LaunchStep::Create => Purpose::Create(starting),
            LaunchStep::ReadExisting => Purpose::ReadExisting(starting),
            LaunchStep::DeleteUnowned(_) | LaunchStep::Done => Purpose::Decision,
        }
    }
}

/// Under Replace, the entries of the Jobs that are active now (rule `snapshot-iteration`).
pub(super) fn jobs_to_replace(
    inputs: &Inputs<'_>,
    status: &StatusDraft,
    outputs: &mut Outputs,
) -> Vec<ObjectReference> {
    if inputs.base.spec.policy != Policy::Replace || status.active().is_empty() {
        return Vec::new();
    }
    if let Some((reason, message)) = inputs.profile.texts.replacing {
        outputs.emit(EventType::Warning, reason, message.to_owned());
    }
    status.active().to_vec()
}

/// Handles the GET of an active Job that the run replaces. It returns the Job only if this CronJob controls it,
/// because any client that can write the status could have listed another owner's Job (rule `only-own-deleted`).
fn on_replaced_job(
    cx: &mut PhaseContext<'_, '_>,
    reference: &ObjectReference,
    response: ReconcileResponse,
) -> Flow<Option<Arc<Job>>> {
    match job_of(response) {
        Ok(job) if !cx.inputs.controls(&job) => {
            let message = format!("Active job {} is not of this CronJob, and not replaced", job.key);
            report_stale_entry(cx.inputs, cx.outputs, message);
            observe_entry_gone(cx, reference);
            cx.drafts.status.drop_active(&reference.uid);
        }
        Ok(job) => return Continue(Some(job)),
        // The Job cannot be decoded, so its owner and state are unknown. Neither delete it nor start a run next to it.
        Err(failure) if failure.is_unreadable() => {
            cx.outputs.report_unreadable(failure);
            return Break(cx.outputs.stop_with_timer());
        }
        // A Job that is already gone counts as deleted (rule `delete-notfound-ok`).
        Err(failure) if failure.is_not_found() => {
            cx.drafts.memory.writes.on_deleted(&reference.uid);
            observe_entry_gone(cx, reference);
            cx.drafts.status.drop_active(&reference.uid);
        }
        Err(failure) => {
            cx.outputs.emit(EventType::Warning, "FailedGet", format!("Get job: {}", failure.message));
            return Break(cx.outputs.fail(StepError::of(&failure)));
        }
    }
    Continue(None)
}

fn on_replaced_deleted(
    cx: &mut PhaseContext<'_, '_>,
    starting: Starting<'_>,
    job: &Job,
    response: ReconcileResponse,
) -> Flow {
    match report_deletion(cx.inputs, cx.outputs, job, response) {
        Ok(()) => {
            cx.drafts.memory.writes.on_deleted(&job.uid);
            cx.drafts.status.drop_active(&job.uid);
            observe_deleted(cx, job, JobResult::Replaced);
            if let RunId::Scheduled(at) = starting.run
                && deadline_of(cx.inputs, cx.drafts, starting.run).is_some()
            {
                cx.drafts.memory.runs.note(*at, Observation::Replacing);
            }
            Continue(())
        }
        Err(failure) if failure.is_withdrawn() => Break(decide_again(cx, starting)),
        Err(failure) => {
            on_failed_deletion(cx, job, JobResult::Replaced, &failure);
            let text = ClusterText::own_words(format!("could not replace job {}", job.key));
            Break(cx.outputs.fail(StepError { text, ..StepError::of(&failure) }))
        }
    }
}

fn new_job(inputs: &Inputs<'_>, run: &RunId) -> NewJob {
    let (at, request) = (run.time().unwrap_or(inputs.now), inputs.request_of(run));
    // The annotation with the scheduled time uses UTC if `spec.timeZone` is unset, even if the schedule runs in
    // another zone.
    let zone = load_zone(inputs.base.spec.time_zone.as_deref(), inputs.local).ok().flatten();
    let job = NewJob {
        finalizer: inputs.protection == Protection::Finalizer,
        job_controller: inputs.base.job_controller,
        signed: inputs.is_beside_built_in(),
        exposes_time: inputs.base.policy().is_set,
        keeps_output: inputs.base.policy().keep_output == KeepOutput::Yes,
        pool: inputs.base.policy().pool.as_ref().map(|pool| pool.name.clone()),
        ..NewJob::plain(inputs.base.cronjob.clone(), at, zone.map_or(0, |zone| zone.offset_s(at)))
    };
    let Some(request) = request else { return job };
    let mut env = match request.kind {
        RequestKind::Failed => inputs.plan.started_backfills().variables(at).known,
        RequestKind::Run | RequestKind::Dismiss => Environment::new(),
    };
    env.extend(request.env.clone());
    let name = run.job_name(&inputs.base).into();
    NewJob { name, request: Some(request.id.clone()), exposes_time: true, env, ..job }
}

/// Handles the response to the create request.
fn on_created(cx: &mut PhaseContext<'_, '_>, starting: Starting<'_>, response: ReconcileResponse) -> Flow<LaunchStep> {
    let run = starting.run;
    report_creation(cx.drafts, &response);
    let failure = match (job_of(response), run) {
        (Ok(job), RunId::Scheduled(at)) => {
            return Continue(on_new_job(cx, *at, job, starting.has_replaced));
        }
        (Ok(job), RunId::Manual(id) | RunId::Backfill(id, _)) => {
            let message = format!("Created job {} for request {id}", job.key.name);
            cx.outputs.emit(EventType::Normal, "SuccessfulCreate", message);
            record_requested(cx.inputs, cx.drafts, run, &job);
            cx.drafts.children.push(job.clone());
            cx.drafts.memory.writes.on_created(job, cx.inputs.now);
            return Continue(LaunchStep::Done);
        }
        // The request was not sent, because this replica is not the leader. The run has not failed: the next leader
        // starts it.
        (Err(failure), _) if failure.is_withheld() => return Break(cx.outputs.fail(StepError::of(&failure))),
        (Err(failure), _) if failure.is_withdrawn() => return Break(decide_again(cx, starting)),
        (Err(failure), _) => failure,
    };
    // After `AlreadyExists`, the Job may be this run's own until a GET shows otherwise: an earlier create request
    // may have been applied late.
    let is_unconfirmed = failure.may_have_been_applied() || failure.is_already_exists();
    match run {
        RunId::Scheduled(at) if is_unconfirmed => cx.drafts.memory.runs.note(*at, Observation::Unconfirmed),
        _ => cx.drafts.memory.requests_confirmed &= !is_unconfirmed,
    }
    match run {
        _ if failure.is_already_exists() => {
            cx.outputs.outcome.results.extend(run.request().is_none().then_some(RunResult::AlreadyExists));
            Continue(LaunchStep::ReadExisting)
        }
        RunId::Scheduled(at) => Break(on_create_failed(cx, *at, &failure)),
        RunId::Manual(id) | RunId::Backfill(id, _) => {
            let message = format!("Cannot create the Job for request {id}: {}", failure.message);
            cx.outputs.emit(EventType::Warning, "FailedCreate", message);
            // An unreachable webhook gives a 500.
            if !failure.is_retriable() || failure.code == 500 {
                cx.drafts.memory.runs.journal.set_backfill_rejected(id, &failure.message.rejection(), cx.inputs.time);
            }
            // The scheduled runs go on, unless the requested run may have got a Job after all.
            let error = StepError::of(&failure);
            if is_unconfirmed {
                return Break(cx.outputs.fail(error));
            }
            cx.outputs.outcome.left_over = Some(error);
            Continue(LaunchStep::Done)
        }
    }
}

fn on_create_failed(cx: &mut PhaseContext<'_, '_>, at: WallTime, failure: &ApiFailure) -> Stop {
    let texts = &cx.inputs.profile.texts;
    if failure.namespace_terminating {
        if let Some(terminating) = texts.namespace_terminating {
            let (reason, message) = terminating(&cx.inputs.base.key.namespace);
            cx.outputs.emit(EventType::Warning, reason, message);
        }
        cx.outputs.count_result(RunResult::Failed);
        observe(cx, at, Observation::Blocked(Reason::CreateFailed.into()));
        cx.outputs.outcome.error = Some(StepError { retry: Retry::NextDue, ..StepError::of(failure) });
        // The CronJob is about to be deleted, and the watch event of a write would trigger another attempt.
        return Stop::DecidingAndHistory;
    }
    cx.outputs.count_result(RunResult::Failed);
    let message = (texts.failed_create)(&failure.message);
    // The first failure of each run is emitted as an event about that run, so that it is not dropped when the
    // retries have used up the CronJob's event budget.
    let is_first = observe(cx, at, Observation::Blocked(Reason::CreateFailed.into()));
    // Store permanent errors, and a repeated 500, which is what an unreachable webhook gives. Other errors are
    // transient, or would make the write of the run history fail too.
    if !failure.is_retriable() || failure.code == 500 && !is_first {
        cx.drafts.memory.runs.journal.set_create_error(at, &failure.message.rejection());
    }
    if is_first {
        cx.outputs.emit_for_run(EventType::Warning, "FailedCreate", message, at);
    } else {
        cx.outputs.emit(EventType::Warning, "FailedCreate", message);
    }
    cx.outputs.fail(StepError::of(failure))
}

fn on_new_job(cx: &mut PhaseContext<'_, '_>, at: WallTime, job: Arc<Job>, has_replaced: bool) -> LaunchStep {
    if cx.inputs.profile.checks_returned_owner && !cx.inputs.controls(&job) {
        observe(cx, at, Observation::Blocked(Reason::CreateFailed.into()));
        return LaunchStep::DeleteUnowned(job);
    }
    cx.outputs.outcome.skew_s =
        job.creation_time.map(|created| created.signed_duration_since(cx.inputs.start_time(at)).num_seconds());
    let key = &cx.inputs.base.key;
    let message = (cx.inputs.profile.texts.created)(&key.namespace, &key.name, &job.key.name);
    cx.outputs.emit(EventType::Normal, "SuccessfulCreate", message);
    cx.outputs.count_result(if has_replaced { RunResult::Replaced } else { RunResult::Created });
    record_scheduled(cx, at, job);
    LaunchStep::Done
}

/// Fails the run whose Job was created without our owner reference, whether or not that Job could be deleted. The
/// controller would never see it again.
fn on_unowned_deleted(outputs: &mut Outputs) -> Stop {
    outputs.count_result(RunResult::Failed);
    outputs.fail(StepError::new("created job missing owner reference", Retry::Backoff))
}

/// Handles the GET after `AlreadyExists`. The Job is either this CronJob's own, from an earlier start of the run
/// that was not recorded, or it belongs to another owner.
fn on_existing(cx: &mut PhaseContext<'_, '_>, at: WallTime, response: ReconcileResponse) -> Flow {
    let job = match job_of(response) {
        Ok(job) => job,
        Err(failure) if failure.is_unreadable() => {
            cx.drafts.memory.runs.note(at, Observation::LookedUp);
            cx.outputs.report_unreadable(failure);
            return Break(cx.outputs.stop_with_timer());
        }
        Err(failure) => {
            let text = (cx.inputs.profile.texts.existing_not_fetched)(failure.is_not_found(), &failure.message);
            return Break(cx.outputs.fail(StepError { text: ClusterText::own_words(text), ..StepError::of(&failure) }));
        }
    };
    cx.drafts.memory.runs.note(at, Observation::LookedUp);
    // Another owner's Job would stay in `status.active` forever, because its watch events do not enqueue this CronJob.
    if !cx.inputs.is_child(&job) {
        report_foreign(cx, at, &job);
        return Break(cx.outputs.stop_with_timer());
    }
    if cx.drafts.status.is_active(&job.uid) || (job.finish.is_some() && !cx.inputs.profile.adopts_finished) {
        if job.finish.is_some() {
            on_started(cx, at);
            // It may be gone before the cache shows it.
            observe_end(cx, &job);
            observe(cx, at, Observation::Started { running: false });
        }
        cx.outputs.upstream_requeues = true;
    } else {
        record_scheduled(cx, at, job);
    }
    Continue(())
}

/// Reports that another owner's Job has the name of the run (rule `foreign-requeues`). Normally the deletion of
/// that Job enqueues the CronJob (rule `freed-name-wakes`). If the Job is not in the cache, the watch may never
/// show its deletion, so the creation is retried periodically.
fn report_foreign(cx: &mut PhaseContext<'_, '_>, at: WallTime, job: &Job) {
    let cause = SkipCause::with_job(Reason::NameTaken, Some(job.key.name.clone()));
    if observe(cx, at, Observation::Blocked(cause)) {
        let owner = job.controller.as_ref().map_or("none", |owner| &*owner.name);
        let name = &job.key.name;
        let message = format!("Job {name} exists but is not owned by this CronJob (current owner: {owner})");
        cx.outputs.emit_for_run(EventType::Warning, "ForeignJob", message, at);
    }
    if cx.inputs.cache.get(&job.key).is_none_or(|shown| shown.uid != job.uid) {
        let text = "the cache does not show the Job that has the name";
        let unseen = StepError { retry_after: Some(UNSEEN_JOB_RETRY), ..StepError::new(text, Retry::Backoff) };
        cx.outputs.outcome.left_over.get_or_insert(unseen);
    }
}

/// Records the Job of the run scheduled at `at` in the status.
fn record_scheduled(cx: &mut PhaseContext<'_, '_>, at: WallTime, job: Arc<Job>) {
    add_active(cx, &job, at);
    cx.drafts.memory.writes.on_created(job, cx.inputs.now);
    cx.outputs.upstream_requeues = true;
}

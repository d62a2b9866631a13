//! The part of a CronJob's reconcile that starts a run: deleting active Jobs under Replace, creating the Job, and
//! handling the responses, including `AlreadyExists` and results that are unknown.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::phase::{Flow, Next, Purpose, Starting, Stop};
use super::{ReconcileState, is_child, job_of};
use crate::model::{
    ApiFailure, EventType, Job, JobResult, KeepOutput, NewJob, ObjectKey, ObjectReference, Policy, Reason, RunResult,
    SkipCause, WallTime,
};
use crate::plan::{RunId, load_zone};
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

    pub(super) fn advance(&mut self, state: &mut ReconcileState<'_>) -> Next {
        if matches!(self.step, LaunchStep::ReadReplaced) {
            if let Some(entry) = self.to_replace.front() {
                return Next::Request(ReconcileRequest::GetJob { key: state.key_of(entry) });
            }
            self.step = LaunchStep::Create;
        }
        Next::Request(match &self.step {
            LaunchStep::DeleteReplaced(job) => ReconcileRequest::delete(job, state.base.policy().pool.is_some()),
            LaunchStep::Create if !state.take_slot(&self.run) => return Next::Continue,
            LaunchStep::Create => ReconcileRequest::CreateJob(Box::new(state.new_job(&self.run))),
            LaunchStep::ReadExisting => ReconcileRequest::GetJob { key: state.job_key(&self.run) },
            LaunchStep::DeleteUnowned(job) => ReconcileRequest::delete(job, false),
            LaunchStep::ReadReplaced | LaunchStep::Done => return Next::Continue,
        })
    }

    pub(super) fn on_response(&mut self, state: &mut ReconcileState<'_>, response: ReconcileResponse) -> Flow {
        let starting = Starting { run: &self.run, has_replaced: self.has_replaced };
        self.step = match &self.step {
            LaunchStep::ReadReplaced => {
                let Some(entry) = self.to_replace.pop_front() else { return Ok(()) };
                state.on_replaced_job(&entry, response)?.map_or(LaunchStep::ReadReplaced, LaunchStep::DeleteReplaced)
            }
            LaunchStep::DeleteReplaced(job) => {
                state.on_replaced_deleted(starting, job, response)?;
                self.has_replaced = true;
                LaunchStep::ReadReplaced
            }
            LaunchStep::Create => state.on_created(starting, response)?,
            LaunchStep::ReadExisting => {
                match &self.run {
                    RunId::Scheduled(at) => return Err(state.on_existing(*at, response)),
                    run => state.on_requested_lookup(run, response)?,
                }
                LaunchStep::Done
            }
            LaunchStep::DeleteUnowned(_) => return Err(state.on_unowned_deleted()),
            LaunchStep::Done => LaunchStep::Done,
        };
        Ok(())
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

impl ReconcileState<'_> {
    /// Under Replace, the entries of the Jobs that are active now (rule `snapshot-iteration`).
    pub(super) fn jobs_to_replace(&mut self) -> Vec<ObjectReference> {
        if self.base.spec.policy != Policy::Replace || self.status.active().is_empty() {
            return Vec::new();
        }
        if let Some((reason, message)) = self.profile.texts.replacing {
            self.emit(EventType::Warning, reason, message.to_owned());
        }
        self.status.active().to_vec()
    }

    /// Handles the GET of an active Job that the run replaces. It returns the Job only if this CronJob controls it,
    /// because any client that can write the status could have listed another owner's Job (rule `only-own-deleted`).
    fn on_replaced_job(&mut self, reference: &ObjectReference, response: ReconcileResponse) -> Flow<Option<Arc<Job>>> {
        match job_of(response) {
            Ok(job) if !self.controls(&job) => {
                self.report_stale_entry(format!("Active job {} is not of this CronJob, and not replaced", job.key));
                self.observe_entry_gone(reference);
                self.status.drop_active(&reference.uid);
            }
            Ok(job) => return Ok(Some(job)),
            // The Job cannot be decoded, so its owner and state are unknown. Neither delete it nor start a run next to
            // it.
            Err(failure) if failure.is_unreadable() => {
                self.report_unreadable(failure);
                return Err(self.stop_with_timer());
            }
            // A Job that is already gone counts as deleted (rule `delete-notfound-ok`).
            Err(failure) if failure.is_not_found() => {
                self.memory.writes.on_deleted(&reference.uid);
                self.observe_entry_gone(reference);
                self.status.drop_active(&reference.uid);
            }
            Err(failure) => {
                self.emit(EventType::Warning, "FailedGet", format!("Get job: {}", failure.message));
                return Err(self.fail(StepError::of(&failure)));
            }
        }
        Ok(None)
    }

    fn on_replaced_deleted(&mut self, starting: Starting<'_>, job: &Job, response: ReconcileResponse) -> Flow {
        match self.report_deletion(job, response) {
            Ok(()) => {
                self.memory.writes.on_deleted(&job.uid);
                self.status.drop_active(&job.uid);
                self.observe_deleted(job, JobResult::Replaced);
                if let RunId::Scheduled(at) = starting.run
                    && self.deadline_of(starting.run).is_some()
                {
                    self.observe(*at, Observation::Replacing);
                }
                Ok(())
            }
            Err(failure) if failure.is_withdrawn() => Err(self.decide_again(starting)),
            Err(failure) => {
                let text = format!("could not replace job {}", job.key).into();
                Err(self.fail(StepError { text, ..StepError::of(&failure) }))
            }
        }
    }

    fn new_job(&self, run: &RunId) -> NewJob {
        let (at, request) = (run.time().unwrap_or(self.now), self.request_of(run));
        // The annotation with the scheduled time uses UTC if `spec.timeZone` is unset, even if the schedule runs in
        // another zone.
        let zone = load_zone(self.base.spec.time_zone.as_deref(), self.local).ok().flatten();
        let job = NewJob {
            finalizer: self.protection == Protection::Finalizer,
            job_controller: self.base.job_controller,
            signed: self.is_beside_built_in(),
            exposes_time: self.base.policy().is_set,
            keeps_output: self.base.policy().keep_output == KeepOutput::Yes,
            pool: self.base.policy().pool.as_ref().map(|pool| pool.name.clone()),
            ..NewJob::plain(self.base.cronjob.clone(), at, zone.map_or(0, |zone| zone.offset_s(at)))
        };
        let Some(request) = request else { return job };
        let (name, env) = (run.job_name(&self.base).into(), request.env.clone());
        NewJob { name, request: Some(request.id.clone()), exposes_time: true, env, ..job }
    }

    pub(super) fn job_key(&self, run: &RunId) -> ObjectKey {
        ObjectKey::new(self.base.key.namespace.clone(), run.job_name(&self.base))
    }

    /// Handles the response to the create request.
    fn on_created(&mut self, starting: Starting<'_>, response: ReconcileResponse) -> Flow<LaunchStep> {
        let run = starting.run;
        self.report_creation(&response);
        let failure = match (job_of(response), run) {
            (Ok(job), RunId::Scheduled(at)) => return self.on_new_job(*at, job, starting.has_replaced),
            (Ok(job), RunId::Manual(id) | RunId::Backfill(id, _)) => {
                self.emit(
                    EventType::Normal,
                    "SuccessfulCreate",
                    format!("Created job {} for request {id}", job.key.name),
                );
                self.record_requested(run, &job);
                self.memory.writes.on_created(job, self.now);
                return Ok(LaunchStep::Done);
            }
            // The request was not sent, because this replica is not the leader. The run has not failed: the next leader
            // starts it.
            (Err(failure), _) if failure.is_withheld() => return Err(self.fail(StepError::of(&failure))),
            (Err(failure), _) if failure.is_withdrawn() => return Err(self.decide_again(starting)),
            (Err(failure), _) => failure,
        };
        // After `AlreadyExists`, the Job may be this run's own until a GET shows otherwise: an earlier create request
        // may have been applied late.
        let is_unconfirmed = failure.may_have_created() || failure.is_already_exists();
        match run {
            RunId::Scheduled(at) if is_unconfirmed => _ = self.observe(*at, Observation::Unconfirmed),
            _ => self.memory.requests_confirmed &= !is_unconfirmed,
        }
        match run {
            _ if failure.is_already_exists() => {
                self.outcome.results.extend(run.request().is_none().then_some(RunResult::AlreadyExists));
                Ok(LaunchStep::ReadExisting)
            }
            RunId::Scheduled(at) => Err(self.on_create_failed(*at, &failure)),
            RunId::Manual(id) | RunId::Backfill(id, _) => {
                let message = format!("Cannot create the Job for request {id}: {}", failure.message);
                self.emit(EventType::Warning, "FailedCreate", message);
                // The scheduled runs go on, unless the requested run may have got a Job after all.
                let error = StepError::of(&failure);
                if is_unconfirmed {
                    return Err(self.fail(error));
                }
                self.outcome.left_over = Some(error);
                Ok(LaunchStep::Done)
            }
        }
    }

    fn on_create_failed(&mut self, at: WallTime, failure: &ApiFailure) -> Stop {
        let texts = &self.profile.texts;
        if failure.namespace_terminating {
            if let Some(terminating) = texts.namespace_terminating {
                let (reason, message) = terminating(&self.base.key.namespace);
                self.emit(EventType::Warning, reason, message);
            }
            self.count_result(RunResult::Failed);
            self.observe(at, Observation::Blocked(Reason::CreateFailed.into()));
            // The CronJob is about to be deleted, and the watch event of a write would trigger another attempt.
            self.writes_history = false;
            let error = StepError { retry: Retry::NextDue, ..StepError::of(failure) };
            return self.fail(error);
        }
        self.count_result(RunResult::Failed);
        let message = (texts.failed_create)(&failure.message);
        // The first failure of each run is emitted as an event about that run, so that it is not dropped when the
        // retries have used up the CronJob's event budget.
        let is_first = self.observe(at, Observation::Blocked(Reason::CreateFailed.into()));
        // Store permanent errors, and a repeated 500, which is what an unreachable webhook gives. Other errors are
        // transient, or would make the write of the run history fail too.
        if !failure.is_retriable() || failure.code == 500 && !is_first {
            self.memory.runs.journal.set_create_error(at, &failure.message);
        }
        if is_first {
            self.emit_for_run(EventType::Warning, "FailedCreate", message, at);
        } else {
            self.emit(EventType::Warning, "FailedCreate", message);
        }
        self.fail(StepError::of(failure))
    }

    fn on_new_job(&mut self, at: WallTime, job: Arc<Job>, has_replaced: bool) -> Flow<LaunchStep> {
        if self.profile.checks_returned_owner && !self.controls(&job) {
            self.observe(at, Observation::Blocked(Reason::CreateFailed.into()));
            return Ok(LaunchStep::DeleteUnowned(job));
        }
        self.outcome.skew_s =
            job.creation_time.map(|created| created.signed_duration_since(self.start_time(at)).num_seconds());
        let key = &self.base.key;
        let message = (self.profile.texts.created)(&key.namespace, &key.name, &job.key.name);
        self.emit(EventType::Normal, "SuccessfulCreate", message);
        self.count_result(if has_replaced { RunResult::Replaced } else { RunResult::Created });
        Err(self.record(at, job))
    }

    /// Fails the run whose Job was created without our owner reference, whether or not that Job could be deleted. The
    /// controller would never see it again.
    fn on_unowned_deleted(&mut self) -> Stop {
        self.count_result(RunResult::Failed);
        self.fail(StepError::new("created job missing owner reference", Retry::Backoff))
    }

    /// Handles the GET after `AlreadyExists`. The Job is either this CronJob's own, from an earlier start of the run
    /// that was not recorded, or it belongs to another owner.
    fn on_existing(&mut self, at: WallTime, response: ReconcileResponse) -> Stop {
        let job = match job_of(response) {
            Ok(job) => job,
            Err(failure) if failure.is_unreadable() => {
                self.mark_looked_up(at);
                self.report_unreadable(failure);
                return self.stop_with_timer();
            }
            Err(failure) => {
                let text = (self.profile.texts.existing_not_fetched)(failure.is_not_found(), &failure.message);
                return self.fail(StepError { text: text.into(), ..StepError::of(&failure) });
            }
        };
        self.mark_looked_up(at);
        // Another owner's Job would stay in `status.active` forever, because its watch events do not enqueue this
        // CronJob.
        if !is_child(&job, &self.base, self.profile) {
            self.report_foreign(at, &job);
            return self.stop_with_timer();
        }
        if self.is_active(&job.uid) || (job.finish.is_some() && !self.profile.adopts_finished) {
            if job.finish.is_some() {
                // It may be gone before the cache shows it.
                self.observe_end(&job);
                self.observe(at, Observation::Started { running: false });
            }
            return self.stop_with_timer();
        }
        self.record(at, job)
    }

    /// Handles the GET for a run that may have a Job, for example because its create request timed out or got a 5xx. No
    /// other run starts before that is known, or Forbid could overlook the Job. If the Job exists and is ours, it is
    /// recorded (rule `own-run-readopted`).
    pub(super) fn on_lookup(&mut self, at: WallTime, response: ReconcileResponse) -> Flow {
        match job_of(response) {
            Ok(job) if is_child(&job, &self.base, self.profile) => self.recover_run(at, job),
            Err(failure) if failure.is_unreadable() => {
                self.report_unreadable(failure);
                // The Job cannot be decoded, so it cannot be listed in `status.active`, where Forbid and Replace would
                // see it.
                if self.base.spec.policy != Policy::Allow {
                    return Err(self.stop_with_timer());
                }
                self.mark_started(at);
            }
            Err(failure) if !failure.is_not_found() => return Err(self.fail(StepError::of(&failure))),
            Ok(_) | Err(_) => {
                self.mark_looked_up(at);
                return Ok(());
            }
        }
        self.on_found(at);
        Ok(())
    }

    pub(super) fn on_found(&mut self, at: WallTime) {
        // Under `max-active` earlier runs may be active too, so their lookups remain.
        let settles_all = self.base.policy().max_active.is_none();
        self.observe(at, if settles_all { Observation::Found } else { Observation::LookedUp });
    }

    fn mark_looked_up(&mut self, at: WallTime) {
        self.observe(at, Observation::LookedUp);
    }

    /// Records a Job of this CronJob that the status lacks. It was found under the name for the scheduled time `at`.
    fn recover_run(&mut self, at: WallTime, job: Arc<Job>) {
        // All scheduled times in one minute share a Job name, so take the exact time from the Job's annotation.
        let at = job.run_of(&self.base.key.name).unwrap_or(at);
        match job.finish {
            None if !self.is_active(&job.uid) => {
                self.add_active(&job, at);
                self.memory.writes.on_created(job, self.now);
            }
            // It may be gone before the cache shows it.
            Some(finish) => {
                if self.status.last_schedule_time() < Some(at) {
                    self.mark_started(at);
                }
                self.on_job_finished(&job, finish);
            }
            None => {}
        }
    }

    /// Reports that another owner's Job has the name of the run (rule `foreign-requeues`). Normally the deletion of
    /// that Job enqueues the CronJob (rule `freed-name-wakes`). If the Job is not in the cache, the watch may never
    /// show its deletion, so the creation is retried periodically.
    fn report_foreign(&mut self, at: WallTime, job: &Job) {
        let cause = SkipCause::with_job(Reason::NameTaken, Some(job.key.name.clone()));
        if self.observe(at, Observation::Blocked(cause)) {
            let owner = job.controller.as_ref().map_or("none", |owner| &*owner.name);
            let name = &job.key.name;
            let message = format!("Job {name} exists but is not owned by this CronJob (current owner: {owner})");
            self.emit_for_run(EventType::Warning, "ForeignJob", message, at);
        }
        if self.cache.get(&job.key).is_none_or(|shown| shown.uid != job.uid) {
            let text = "the cache does not show the Job that has the name";
            let unseen = StepError { retry_after: Some(UNSEEN_JOB_RETRY), ..StepError::new(text, Retry::Backoff) };
            self.outcome.left_over.get_or_insert(unseen);
        }
    }

    /// Records the Job of the run scheduled at `at` in the status. Nothing is left to decide after that.
    fn record(&mut self, at: WallTime, job: Arc<Job>) -> Stop {
        self.add_active(&job, at);
        self.memory.writes.on_created(job, self.now);
        self.stop_with_timer()
    }
}

//! Replacing active Jobs, creating the Job of a run, and what the server may answer.

use std::sync::Arc;
use std::time::Duration;

use super::{Reconcile, Task, is_child, job_of};
use crate::model::{
    ApiFailure, Cause, EventType, Job, JobResult, KeepOutput, NewJob, ObjectKey, ObjectReference, Policy, Reason,
    RunResult, WallTime,
};
use crate::plan::{RunId, load_zone};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::{Protection, Response};

/// How often a creation is tried again whose name a Job holds that the cache does not show.
const UNSEEN_JOB_RETRY: Duration = Duration::from_secs(10);

impl Reconcile<'_> {
    /// The active Job that a run replaces was fetched: it is deleted if it is this CronJob's. Anybody may have written the entry, and
    /// named somebody else's (rule `only-own-deleted`).
    pub(super) fn on_replaced_job(&mut self, reference: &ObjectReference, response: Response) {
        match job_of(response) {
            Ok(job) if !self.controls(&job) => {
                self.report_stale_entry(format!("Active job {} is not of this CronJob, and not replaced", job.key));
                self.observe_entry_gone(reference);
                self.drop_active(&reference.uid);
            }
            Ok(job) => self.todo.push_front(Task::DeleteReplaced(job)),
            // Whose it is, and whether it runs, nobody can tell: it is neither deleted nor passed over.
            Err(failure) if failure.is_unreadable() => {
                self.report_unreadable(failure);
                self.stop_with_timer();
            }
            // Rule `delete-notfound-ok`.
            Err(failure) if failure.is_not_found() => {
                self.memory.writes.on_deleted(&reference.uid);
                self.observe_entry_gone(reference);
                self.drop_active(&reference.uid);
            }
            Err(failure) => {
                self.emit(EventType::Warning, "FailedGet", format!("Get job: {}", failure.message));
                self.fail(StepError::of(&failure));
            }
        }
    }

    pub(super) fn on_replaced_deleted(&mut self, job: &Job, response: Response) {
        match self.on_deleted(job, response) {
            Ok(()) => {
                self.has_replaced = true;
                self.observe_deleted(job, JobResult::Replaced);
            }
            Err(failure) => {
                let text = format!("could not replace job {}", job.key).into();
                self.fail(StepError { text, ..StepError::of(&failure) });
            }
        }
    }

    pub(super) fn new_job(&self, run: &RunId) -> NewJob {
        let (at, request) = (run.time().unwrap_or(self.now), self.request_of(run));
        // The annotation shows UTC where no zone is set, whatever zone the schedule runs in.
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

    pub(super) fn on_created(&mut self, run: RunId, response: Response) {
        self.report_creation(&response);
        let failure = match (job_of(response), &run) {
            (Ok(job), RunId::Scheduled(at)) => return self.on_new_job(*at, job),
            (Ok(job), RunId::Manual(id) | RunId::Backfill(id, _)) => {
                self.emit(
                    EventType::Normal,
                    "SuccessfulCreate",
                    format!("Created job {} for request {id}", job.key.name),
                );
                self.record_requested(&run, &job);
                return self.memory.writes.on_created(job, self.now);
            }
            // The run did not fail: the next leader starts it.
            (Err(failure), _) if failure.is_withheld() => return self.fail(StepError::of(&failure)),
            (Err(failure), _) => failure,
        };
        // Until a Job of that name is read, it may be the run's own: an earlier creation may have been applied late.
        let is_unconfirmed = failure.may_have_created() || failure.is_already_exists();
        match run {
            RunId::Scheduled(at) if is_unconfirmed => _ = self.observe(at, Observation::Unconfirmed),
            _ => self.memory.requests_confirmed &= !is_unconfirmed,
        }
        match &run {
            _ if failure.is_already_exists() => {
                self.outcome.results.extend(run.request().is_none().then_some(RunResult::AlreadyExists));
                self.todo.push_front(Task::GetExisting(run));
            }
            RunId::Scheduled(at) => self.on_create_failed(*at, &failure),
            RunId::Manual(id) | RunId::Backfill(id, _) => {
                let message = format!("Cannot create the Job for request {id}: {}", failure.message);
                self.emit(EventType::Warning, "FailedCreate", message);
                // Unless it may have a Job, the scheduled runs go on.
                let error = StepError::of(&failure);
                if is_unconfirmed { self.fail(error) } else { self.outcome.left_over = Some(error) }
            }
        }
    }

    fn on_create_failed(&mut self, at: WallTime, failure: &ApiFailure) {
        let words = &self.profile.words;
        if failure.namespace_terminating {
            if let Some(terminating) = words.namespace_terminating {
                let (reason, message) = terminating(&self.base.key.namespace);
                self.emit(EventType::Warning, reason, message);
            }
            self.note(RunResult::Failed);
            self.observe(at, Observation::Blocked(Reason::CreateFailed.into()));
            // The CronJob is about to be deleted, and the watch event of a write would trigger another attempt.
            self.writes_history = false;
            let error = StepError { retry: Retry::NextDue, ..StepError::of(failure) };
            return self.fail(error);
        }
        self.note(RunResult::Failed);
        let message = (words.failed_create)(&failure.message);
        // Each run has its reason told once, whatever its repetitions use up of what may be told of the CronJob.
        let is_first = self.observe(at, Observation::Blocked(Reason::CreateFailed.into()));
        // An unreachable webhook gives 500. Other failures pass, or would make the write of the history fail too.
        if !failure.is_retriable() || failure.code == 500 && !is_first {
            self.memory.runs.journal.set_create_error(at, &failure.message);
        }
        if is_first {
            self.emit_for_run(EventType::Warning, "FailedCreate", message, at);
        } else {
            self.emit(EventType::Warning, "FailedCreate", message);
        }
        self.fail(StepError::of(failure));
    }

    fn on_new_job(&mut self, at: WallTime, job: Arc<Job>) {
        if self.profile.checks_returned_owner && !self.controls(&job) {
            self.observe(at, Observation::Blocked(Reason::CreateFailed.into()));
            return self.todo.push_front(Task::Disown(job));
        }
        self.outcome.skew_s =
            job.creation_time.map(|created| created.signed_duration_since(self.start_time(at)).num_seconds());
        let key = &self.base.key;
        let message = (self.profile.words.created)(&key.namespace, &key.name, &job.key.name);
        self.emit(EventType::Normal, "SuccessfulCreate", message);
        self.note(if self.has_replaced { RunResult::Replaced } else { RunResult::Created });
        self.record(at, job);
    }

    /// A Job without our owner reference would never be seen again; whether or not its deletion succeeded, the run failed.
    pub(super) fn on_disowned(&mut self) {
        self.note(RunResult::Failed);
        self.fail(StepError::new("created job missing owner reference", Retry::Backoff));
    }

    /// The Job that has the run's name already: ours (the run was started before, and its record lost), or foreign.
    pub(super) fn on_existing(&mut self, at: WallTime, response: Response) {
        let job = match job_of(response) {
            Ok(job) => job,
            Err(failure) if failure.is_unreadable() => {
                self.rule_out(at);
                self.report_unreadable(failure);
                return self.stop_with_timer();
            }
            Err(failure) => {
                let text = (self.profile.words.existing_not_fetched)(failure.is_not_found(), &failure.message);
                return self.fail(StepError { text: text.into(), ..StepError::of(&failure) });
            }
        };
        self.rule_out(at);
        // One that is no child would be in `active` for ever: nobody hears of its end.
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
        self.record(at, job);
    }

    /// A creation that was not answered, or with 5xx, may have made its Job all the same. No other run starts before that is known,
    /// lest Forbid overlook it; the Job is taken up if it is ours (rule `own-run-readopted`).
    pub(super) fn on_lookup(&mut self, at: WallTime, response: Response) {
        match job_of(response) {
            Ok(job) if is_child(&job, &self.base, self.profile) => self.take_up(at, job),
            Ok(_) => return self.rule_out(at),
            Err(failure) if failure.is_not_found() => return self.rule_out(at),
            Err(failure) if failure.is_unreadable() => {
                self.report_unreadable(failure);
                // Without the Job no entry of `active` can hold back what must not run beside it.
                if self.base.spec.policy != Policy::Allow {
                    return self.stop_with_timer();
                }
                self.know_run(at);
            }
            Err(failure) => return self.fail(StepError::of(&failure)),
        }
        self.on_found(at);
    }

    pub(super) fn on_found(&mut self, at: WallTime) {
        // Under `max-active` earlier runs may be active too, so their lookups remain.
        let settles_all = self.base.policy().max_active.is_none();
        self.observe(at, if settles_all { Observation::Found } else { Observation::LookedUp });
    }

    fn rule_out(&mut self, at: WallTime) {
        self.observe(at, Observation::LookedUp);
    }

    /// A run of ours that was started and not recorded, asked for by the name of the run of `at`.
    fn take_up(&mut self, at: WallTime, job: Arc<Job>) {
        // Several instants of a minute share a name; the Job says which was its own.
        let at = job.run_of(&self.base.key.name).unwrap_or(at);
        match job.finish {
            None if !self.is_active(&job.uid) => {
                self.add_active(&job, at);
                self.memory.writes.on_created(job, self.now);
            }
            // It may be gone before the cache shows it.
            Some(finish) => {
                if self.status.last_schedule_time < Some(at) {
                    self.know_run(at);
                }
                self.note_finished(&job, finish);
            }
            None => {}
        }
    }

    /// Rule `foreign-requeues`: said by both controllers, and the timer is kept. Where the cache does not show that Job, it may never show its
    /// end either, which is to wake us (rule `freed-name-wakes`): then we come back by ourselves.
    fn report_foreign(&mut self, at: WallTime, job: &Job) {
        let cause = Cause::with_job(Reason::NameTaken, Some(job.key.name.clone()));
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

    /// The run has its Job: into `active`, with its instant.
    fn record(&mut self, at: WallTime, job: Arc<Job>) {
        self.add_active(&job, at);
        self.memory.writes.on_created(job, self.now);
        self.stop_with_timer();
    }
}

//! Manual runs and backfills.
//!
//! The history stores how far each request has come. Until it does, the Job's name keeps a run from starting twice, and
//! the Job is kept from deletion. So one requested run starts at a time, and only after the previous one is stored.

use std::sync::Arc;

use chrono::SubsecRound;

use super::{Reconcile, Task, cronjob_of, job_of};
use crate::model::{
    EventType, FinishedRun, Job, JobResult, NewJob, ObjectKey, Policy, Progress, StoredHistory, WallTime,
};
use crate::plan::{PREFIX, RunRequest, requested_job_name};
use crate::reconcile::call::StepError;
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::{Request, Response};

/// The runs of one backfill that may be active at once.
const MOST_ACTIVE: usize = 10;

/// The next run of a request.
#[derive(Clone, Debug)]
pub(super) struct RequestedRun {
    request: RunRequest,
    /// `None` for a manual run.
    at: Option<WallTime>,
    is_last: bool,
    pub(super) key: ObjectKey,
}

impl Reconcile<'_> {
    /// Lists the unfinished Jobs of requests as active, and plans lookups for those that may exist unrecorded.
    pub(super) fn recover_requests(&mut self) {
        for (_, _, name) in self.open_requested() {
            let job = self.children.iter().find(|job| *job.key.name == name && job.finish.is_none() && !job.deleting);
            if let Some(job) = job.filter(|job| !self.is_active(&job.uid)).cloned() {
                self.list(&job);
            }
        }
        for run in self.next_requested() {
            match self.children.iter().find(|job| job.key == run.key).cloned() {
                Some(job) => self.on_requested_job(&run, &job),
                None if !self.memory.requests_confirmed => self.todo.push_back(Task::LookupRequested(Box::new(run))),
                None => {}
            }
        }
    }

    pub(super) fn on_requested_lookup(&mut self, run: &RequestedRun, response: Response) {
        match job_of(response) {
            Ok(job) if self.controls(&job) => {
                self.on_requested_job(run, &job);
                self.children.push(job.clone());
                self.memory.writes.on_created(job, self.now);
            }
            Ok(job) => self.reject(&run.request, &format!("Job {} belongs to another owner", job.key.name)),
            Err(failure) if failure.is_not_found() => {}
            Err(failure) if failure.is_unreadable() => self.reject(&run.request, &failure.message),
            Err(failure) => self.fail(StepError::of(&failure)),
        }
    }

    fn on_requested_job(&mut self, run: &RequestedRun, job: &Job) {
        let at = run.at.or(job.creation_time).unwrap_or(self.now.trunc_subsecs(0));
        self.observe(at, Observation::RequestStarted { request: run.request.clone(), is_last: run.is_last });
        if job.finish.is_none() && !self.is_active(&job.uid) {
            self.list(job);
        }
    }

    /// The requested runs without an outcome: request id, scheduled time and Job name.
    pub(super) fn open_requested(&self) -> Vec<(Arc<str>, WallTime, String)> {
        let name = |progress: &Progress, at| {
            requested_job_name(&self.base.key.name, &progress.id, progress.is_backfill.then_some(at))
        };
        let requests = self.memory.runs.journal.history().requests.iter();
        requests
            .flat_map(|progress| progress.active.iter().map(move |at| (progress.id.clone(), *at, name(progress, *at))))
            .collect()
    }

    /// Records the requested runs whose Jobs have finished or are gone.
    pub(super) fn end_requested(&mut self) {
        for (id, at, name) in self.open_requested() {
            if self.active.iter().any(|entry| *entry.name == name) {
                continue;
            }
            let key = ObjectKey::new(self.base.key.namespace.clone(), name);
            let job = self.children.iter().find(|job| job.key == key).cloned().or_else(|| self.cache.last_state(&key));
            let unknown = FinishedRun::new(at, JobResult::Unknown, None, None);
            let run =
                FinishedRun { request: Some(id), ..job.and_then(|job| FinishedRun::of(at, &job)).unwrap_or(unknown) };
            self.observe(at, Observation::Ended { run, is_news: true });
        }
    }

    /// Whether the history on the API server has the progress of all requests.
    pub(super) fn requests_are_stored(&self) -> bool {
        let stored = self.base.history.get();
        let is_stored = |own: &Progress| stored.progress(&own.id).is_some_and(|stored| stored.through == own.through);
        self.memory.runs.journal.history().requests.iter().all(is_stored)
    }

    pub(super) fn can_store_requests(&self) -> bool {
        self.writes_history && self.base.history != StoredHistory::Newer && !self.memory.runs.journal.is_rejected()
    }

    /// Plans the start of one requested run. Manual runs go before the scheduled run, and backfills after it.
    pub(super) fn admit_requested(&mut self) {
        let runs = self.next_requested();
        // The lookups, if any, have succeeded.
        self.memory.requests_confirmed = !runs.is_empty();
        if runs.is_empty() || !self.requests_are_stored() || !self.can_store_requests() {
            return;
        }
        let (is_due, replaces) = (self.pending_run().is_some(), self.base.spec.policy == Policy::Replace);
        let history = self.memory.runs.journal.history();
        let may_start = |run: &RequestedRun| {
            let must_wait = match run.at {
                None => replaces && is_due,
                Some(_) => is_due || replaces && !self.active.is_empty(),
            };
            history.progress(&run.request.id).is_none_or(|progress| progress.active.len() < MOST_ACTIVE)
                && (run.request.force || !must_wait && self.at_capacity().is_none())
        };
        if let Some(run) = runs.into_iter().filter(may_start).min_by_key(|run| run.at) {
            self.todo.push_front(Task::ConfirmRequest(Box::new(run)));
        }
    }

    /// A stale cache could show a request as open whose Job has come and gone, so the CronJob was read first.
    pub(super) fn on_request_confirmed(&mut self, run: Box<RequestedRun>, response: Response) {
        match cronjob_of(response) {
            Ok(live) if live.resource_version == self.base.resource_version => {
                let force = run.request.force;
                self.todo.push_front(Task::CreateRequested(run));
                if !force {
                    self.replace_active();
                }
            }
            // The watch event of the newer version triggers another reconcile.
            Ok(_) => {}
            Err(failure) => self.outcome.left_over = Some(StepError::of(&failure)),
        }
    }

    pub(super) fn create_requested(&self, run: &RequestedRun) -> Request {
        let (name, request) = ((&*run.key.name).into(), Some(run.request.id.clone()));
        Request::CreateJob(Box::new(NewJob {
            name,
            request,
            exposes_time: true,
            env: run.request.env.clone(),
            ..self.new_job(run.at.unwrap_or(self.now))
        }))
    }

    pub(super) fn on_requested_created(&mut self, run: &RequestedRun, response: Response) {
        let failure = match job_of(response) {
            Ok(job) => {
                let message = format!("Created job {} for request {}", job.key.name, run.request.id);
                self.emit(EventType::Normal, "SuccessfulCreate", message);
                self.on_requested_job(run, &job);
                return self.memory.writes.on_created(job, self.now);
            }
            Err(failure) => failure,
        };
        if !failure.is_withheld() && !failure.is_already_exists() {
            let message = format!("Cannot create the Job for request {}: {}", run.request.id, failure.message);
            self.emit(EventType::Warning, "FailedCreate", message);
        }
        if failure.may_have_created() || failure.is_already_exists() {
            self.memory.requests_confirmed = false;
            return self.fail(StepError::of(&failure));
        }
        // The scheduled runs go on.
        self.outcome.left_over = Some(StepError::of(&failure));
    }

    /// The next run of each open request. Requests that cannot be carried out are closed.
    fn next_requested(&mut self) -> Vec<RequestedRun> {
        let (base, mut runs) = (self.base.clone(), Vec::new());
        let requests = &base.policy().requests;
        self.memory.runs.journal.forget_requests(|id| requests.iter().any(|request| *request.id == *id));
        if base.deleting || !self.writes_history || self.annotation_errors().next().is_some() {
            return runs;
        }
        for request in requests {
            match self.next_of(request) {
                Ok(run) => runs.extend(run),
                Err(why) => self.reject(request, &why),
            }
        }
        runs
    }

    fn next_of(&self, request: &RunRequest) -> Result<Option<RequestedRun>, String> {
        let journal = &self.memory.runs.journal;
        let progress = journal.history().progress(&request.id);
        if progress.is_some_and(|progress| progress.done) {
            return Ok(None);
        }
        if !journal.is_stored() && matches!(self.base.history, StoredHistory::Copied | StoredHistory::Corrupt(_)) {
            return Err("the history annotation was copied or is unreadable, so it may have run already".to_owned());
        }
        let run = |at, is_last| {
            let name = requested_job_name(&self.base.key.name, &request.id, at);
            Some(RequestedRun {
                request: request.clone(),
                at,
                is_last,
                key: ObjectKey::new(self.base.key.namespace.clone(), name),
            })
        };
        let Some(range) = request.range else {
            return if progress.is_none() { Ok(run(None, true)) } else { Err("it began as a backfill".to_owned()) };
        };
        let Some(agenda) = self.valid_timetable() else { return Ok(None) };
        let (first, is_last) = agenda.next_backfill(range, progress.and_then(|progress| progress.through), self.now)?;
        Ok(run(Some(first), is_last).filter(|_| first <= self.now))
    }

    fn reject(&mut self, request: &RunRequest, why: &str) {
        self.observe(self.now, Observation::RequestRejected(request.clone()));
        let message = format!("{PREFIX}run.{} is not carried out: {why}. Use a new id to request it again", request.id);
        self.warn("RequestRejected", message, None);
    }
}

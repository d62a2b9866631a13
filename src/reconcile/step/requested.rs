//! Starts the runs that a user has requested with a `run.ID` annotation on the CronJob: manual runs, and backfills of a
//! range of scheduled times. "Request" in this file means such an annotation, not an API request.
//!
//! The run history annotation stores the progress of each request. Until that is written, only the Job's name keeps a
//! run from starting twice, so the Job is protected from deletion. Therefore one requested run starts at a time, and
//! only after the previous one is stored.

use std::sync::Arc;

use chrono::SubsecRound;

use super::create::Launch;
use super::phase::{Flow, Next, Phase, Purpose};
use super::{ReconcileState, cronjob_of, job_of};
use crate::model::{FinishedRun, Job, Policy, Role, RunRequestProgress, StoredHistory, WallTime};
use crate::plan::{Budget, PREFIX, Rejection, RunId, RunRequest};
use crate::reconcile::call::StepError;
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// The runs of one backfill that may be active at once.
const MOST_ACTIVE: usize = 10;

/// The phase that starts one requested run.
pub(super) enum StartRequested {
    /// Reads the CronJob, to check that the request is still open.
    Confirm(RunId),
    Launch(Launch),
    Done,
}

impl StartRequested {
    pub(super) fn begin(state: &mut ReconcileState<'_>) -> Self {
        state.end_requested();
        state.admit_requested().map_or(Self::Done, Self::Confirm)
    }
}

impl Phase for StartRequested {
    fn advance(&mut self, state: &mut ReconcileState<'_>) -> Flow<Next> {
        match self {
            Self::Confirm(_) => Ok(Next::Request(ReconcileRequest::GetCronJob { key: state.base.key.clone() })),
            Self::Launch(launch) => Ok(launch.advance(state)),
            Self::Done => Ok(Next::Continue),
        }
    }

    fn on_response(&mut self, state: &mut ReconcileState<'_>, response: ReconcileResponse) -> Flow {
        match self {
            Self::Confirm(run) => {
                *self = if state.is_request_confirmed(response) {
                    let replaced = if state.is_forced(run) { Vec::new() } else { state.jobs_to_replace() };
                    Self::Launch(Launch::new(run.clone(), replaced))
                } else {
                    Self::Done
                };
                Ok(())
            }
            Self::Launch(launch) => launch.on_response(state, response),
            Self::Done => Ok(()),
        }
    }

    fn purpose(&self) -> Purpose<'_> {
        match self {
            Self::Confirm(run) => Purpose::Confirm(run),
            Self::Launch(launch) => launch.purpose(),
            Self::Done => Purpose::Decision,
        }
    }
}

impl ReconcileState<'_> {
    /// Lists the unfinished Jobs of requests as active. Returns the runs whose Jobs may exist unrecorded.
    pub(super) fn recover_requests(&mut self) -> Vec<RunId> {
        for (run, _) in self.open_requested() {
            let job = self.child_of(&run).filter(|job| job.finish.is_none() && !job.deleting);
            if let Some(job) = job.filter(|job| !self.is_active(&job.uid)) {
                self.push_active(&job);
            }
        }
        self.requested = self.next_requested().into();
        let mut unconfirmed = Vec::new();
        for run in self.requested.clone() {
            match self.child_of(&run) {
                Some(job) => self.record_requested(&run, &job),
                None if !self.memory.requests_confirmed => unconfirmed.push(run),
                None => {}
            }
        }
        unconfirmed
    }

    pub(super) fn on_requested_lookup(&mut self, run: &RunId, response: ReconcileResponse) -> Flow {
        match job_of(response) {
            Ok(job) if self.controls(&job) => {
                self.record_requested(run, &job);
                self.children.push(job.clone());
                self.memory.writes.on_created(job, self.now);
            }
            Ok(job) => self.reject(run, &format!("Job {} belongs to another owner", job.key.name)),
            Err(failure) if failure.is_not_found() => {}
            Err(failure) if failure.is_unreadable() => self.reject(run, &failure.message),
            Err(failure) => return Err(self.fail(StepError::of(&failure))),
        }
        Ok(())
    }

    /// Records that the requested run has a Job.
    pub(super) fn record_requested(&mut self, run: &RunId, job: &Job) {
        let Some(request) = self.request_of(run).cloned() else { return };
        let at = run.time().or(job.creation_time).unwrap_or(self.now.trunc_subsecs(0));
        let backfill = request.range.zip(self.plan.pending_runs().ok());
        let is_last = backfill.is_none_or(|(range, pending_runs)| {
            pending_runs.next_backfill(range, Some(at), &mut self.budget) == Ok(None)
        });
        self.observe(at, Observation::RequestStarted { request, is_last });
        if job.finish.is_none() && !self.is_active(&job.uid) {
            self.push_active(job);
        }
    }

    /// Records the start of a requested run if the CronJob was released to the built-in controller before the history
    /// had it. Otherwise the Job would keep its finalizer, and the request would run again after the next adoption.
    pub(super) fn record_unstored_start(&mut self, run: &FinishedRun, job: &Job) {
        let requests = &self.base.policy().requests;
        let Some(request) = requests.iter().find(|request| Some(&request.id) == run.request.as_ref()).cloned() else {
            return;
        };
        let id = match request.range {
            Some(_) => RunId::Backfill(request.id.clone(), run.at),
            None => RunId::Manual(request.id.clone()),
        };
        let is_its_job = id.names(&self.base).iter().any(|name| **name == *job.key.name);
        let is_stored = self.progress_of(&id).is_some_and(|progress| progress.done || progress.through >= Some(run.at));
        if is_its_job && !is_stored {
            let is_last = request.range.is_none();
            self.observe(run.at, Observation::RequestStarted { request, is_last });
        }
    }

    pub(super) fn request_of(&self, run: &RunId) -> Option<&RunRequest> {
        self.base.policy().requests.iter().find(|request| Some(&request.id) == run.request())
    }

    fn progress_of(&self, run: &RunId) -> Option<&RunRequestProgress> {
        self.memory.runs.journal.history().progress(run.request()?)
    }

    fn child_of(&self, run: &RunId) -> Option<Arc<Job>> {
        let names = run.names(&self.base);
        self.children.iter().find(|job| names.iter().any(|name| **name == *job.key.name)).cloned()
    }

    fn open_requested(&self) -> Vec<(RunId, WallTime)> {
        RunId::open_in(self.memory.runs.journal.history()).collect()
    }

    /// The requested run without an outcome whose Job has this name.
    pub(super) fn requested_run(&self, job: &str) -> Option<(RunId, WallTime)> {
        RunId::open_in(self.memory.runs.journal.history())
            .find(|(run, _)| run.names(&self.base).iter().any(|name| name == job))
    }

    /// Records the requested runs whose Jobs have finished or are gone.
    fn end_requested(&mut self) {
        for (run, at) in self.open_requested() {
            let names = run.names(&self.base);
            if self.status.active().iter().all(|entry| names.iter().all(|name| **name != *entry.name)) {
                let job = self.child_of(&run).or_else(|| self.cache.last_state(&self.job_key(&run)));
                self.end_run(&run, at, job.as_deref(), None);
            }
        }
    }

    /// Whether the history on the API server has the progress of all requests.
    pub(super) fn requests_are_stored(&self) -> bool {
        let stored = self.base.history.get();
        let is_stored =
            |own: &RunRequestProgress| stored.progress(&own.id).is_some_and(|stored| stored.through == own.through);
        self.memory.runs.journal.history().scheduling.requests.iter().all(is_stored)
    }

    pub(super) fn can_store_history(&self) -> bool {
        if self.base.is_left_to_owner() && self.role() != Role::Runs {
            return false;
        }
        self.writes_history && self.base.history != StoredHistory::Newer && !self.memory.runs.journal.is_rejected()
    }

    /// Chooses the requested run to start. Backfills go after the scheduled run, and manual runs before it, except
    /// under Replace.
    fn admit_requested(&mut self) -> Option<RunId> {
        let mut runs = std::mem::take(&mut self.requested).into_vec();
        // The lookups, if any, have succeeded.
        self.memory.requests_confirmed = !runs.is_empty();
        runs.retain(|run| self.progress_of(run).is_none_or(|progress| !progress.done));
        if runs.is_empty() || !self.requests_are_stored() || !self.can_store_history() {
            return None;
        }
        let is_due = self.due_run().is_some_and(|at| self.upstream_obstacle(at).is_none());
        let replaces = self.base.spec.policy == Policy::Replace;
        let may_start = |run: &RunId| {
            let must_wait = match run.time() {
                None => replaces && is_due,
                Some(_) => is_due || replaces && !self.status.active().is_empty(),
            };
            self.progress_of(run).is_none_or(|progress| progress.active.len() < MOST_ACTIVE)
                && (self.is_forced(run) || !must_wait && self.at_capacity().is_none())
        };
        let run = runs.into_iter().filter(may_start).min_by_key(RunId::time)?;
        // An edit of the schedule or the calendar can add times to a backfill under way.
        match self.check_backfill(&run, &mut Budget::full()) {
            Ok(()) if !self.is_forced(&run) && !self.has_slot(&run) => {}
            Ok(()) => return Some(run),
            Err(why) => self.reject(&run, &why.to_string()),
        }
        None
    }

    pub(super) fn is_forced(&self, run: &RunId) -> bool {
        self.request_of(run).is_some_and(|request| request.force)
    }

    fn check_backfill(&self, run: &RunId, budget: &mut Budget) -> Result<(), Rejection> {
        let backfill = self.request_of(run).and_then(|request| request.range).zip(self.plan.pending_runs().ok());
        let through = self.progress_of(run).and_then(|progress| progress.through);
        backfill.map_or(Ok(()), |(range, pending_runs)| pending_runs.backfill_times(range, through, budget).map(drop))
    }

    /// Handles the GET of the CronJob that precedes a requested run. A stale cache could show a request as open
    /// although its Job has already run and been deleted.
    fn is_request_confirmed(&mut self, response: ReconcileResponse) -> bool {
        match cronjob_of(response) {
            // The watch event of a newer version triggers another reconcile.
            Ok(live) => live.resource_version == self.base.resource_version,
            Err(failure) => {
                self.outcome.left_over = Some(StepError::of(&failure));
                false
            }
        }
    }

    /// The next run of each open request, as far as the search budget lasts. The other requests are handled once these
    /// end.
    fn next_requested(&mut self) -> Vec<RunId> {
        let (base, mut runs) = (self.base.clone(), Vec::new());
        let requests = &base.policy().requests;
        self.memory.runs.journal.forget_requests(|id| requests.iter().any(|request| *request.id == *id));
        if base.deleting || !self.writes_history || self.plan.errors().next().is_some() {
            return runs;
        }
        runs.extend(requests.iter().filter_map(|request| self.next_of(request)));
        // A new backfill is rejected at once, even if it has to wait.
        runs.retain(|run| {
            self.progress_of(run).is_some()
                || self.with_budget(run, |reconcile, budget| reconcile.check_backfill(run, budget)).is_ok()
        });
        runs.retain(|run| run.time() <= Some(self.now));
        runs
    }

    /// The next run of `request`. Closes the request if it has no further run or cannot be carried out.
    fn next_of(&mut self, request: &RunRequest) -> Option<RunId> {
        let (journal, id) = (&self.memory.runs.journal, RunId::Manual(request.id.clone()));
        let progress = journal.history().progress(&request.id);
        let is_lost =
            !journal.is_stored() && matches!(self.base.history, StoredHistory::Copied | StoredHistory::Corrupt(_));
        let why = match (request.range, progress) {
            (_, Some(RunRequestProgress { done: true, .. })) => return None,
            _ if is_lost => "the history annotation was copied or is unreadable, so it may have run already".to_owned(),
            (None, None) => return Some(id),
            (None, Some(_)) => "it began as a backfill".to_owned(),
            (Some(range), _) => {
                let (through, pending_runs) =
                    (progress.and_then(|progress| progress.through), self.plan.pending_runs().ok()?.clone());
                match self.with_budget(&id, |_, budget| pending_runs.next_backfill(range, through, budget)).ok()?? {
                    Some(at) => return Some(RunId::Backfill(request.id.clone(), at)),
                    None if through.is_none() => Rejection::Empty.to_string(),
                    None => {
                        self.observe(self.now, Observation::RequestClosed(request.clone()));
                        return None;
                    }
                }
            }
        };
        self.reject(&id, &why);
        None
    }

    /// Runs a schedule `search` on the shared budget, and rejects the request of `run` if it fails. Returns `Ok(None)`
    /// if it ran out only because other searches had used part of the budget.
    fn with_budget<T>(
        &mut self,
        run: &RunId,
        search: impl FnOnce(&Self, &mut Budget) -> Result<T, Rejection>,
    ) -> Result<Option<T>, Rejection> {
        let mut budget = self.budget.clone();
        let result = search(self, &mut budget);
        let was_full = std::mem::replace(&mut self.budget, budget) == Budget::full();
        match result {
            Err(Rejection::TooCostly) if !was_full => Ok(None),
            result => result.map(Some).inspect_err(|why| self.reject(run, &why.to_string())),
        }
    }

    fn reject(&mut self, run: &RunId, why: &str) {
        let Some(request) = self.request_of(run).cloned() else { return };
        let message = format!("{PREFIX}run.{} is not carried out: {why}. Use a new id to request it again", request.id);
        self.observe(self.now, Observation::RequestClosed(request));
        self.warn("RequestRejected", message, None);
    }
}

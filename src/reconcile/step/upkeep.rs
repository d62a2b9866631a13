//! The upkeep that a CronJob's reconcile does before it decides whether to start a run. It deletes finished Jobs beyond
//! the history limits, and brings the status in line with the Jobs that the CronJob controls (its "children").

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use chrono::TimeDelta;

use super::phase::{Flow, Next, Phase, Purpose, Stop};
use super::{ReconcileState, cronjob_of, deleted_of, is_child, job_of};
use crate::model::{ApiFailure, EventType, Finish, Job, JobResult, ObjectReference, Uid, WallTime};
use crate::plan::{CronJobObject, RunId};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::due::CLOCKS_DIFFER_BY;
use crate::reconcile::ledger::Observation;
use crate::reconcile::profile::Stage;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// How long the built-in controller, if it is running too, gets to delete a Job beyond the history limits. When idle,
/// it does so at once, and emits a Warning if the Job is already gone. When busy, it must not be left this work,
/// because its other CronJobs would wait behind it. `completionTime` is rounded down, so this is one to two seconds.
const HEAD_START: TimeDelta = TimeDelta::seconds(2);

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
}

/// A task sends at most one request.
enum Task {
    /// Delete a finished Job beyond the history limits.
    DeleteOld(Arc<Job>),
    /// Compare one child with the status. The flags are those of [`Stage::Children`].
    Child { job: Arc<Job>, finished: bool, unknown: bool },
    /// GET the CronJob, because `status.active` lacks this unfinished Job.
    ReadCronJob(Arc<Job>),
    /// GET the Job of a run that `status.active` does not list, to check that it still exists and has not finished.
    CheckUnlisted(Arc<Job>),
    /// Check an entry of `status.active` that matches no child.
    Reference(Box<ObjectReference>),
    /// GET the Job of a run that may or may not have one.
    Lookup(RunId),
}

impl SyncStatus {
    pub(super) fn begin(state: &mut ReconcileState<'_>) -> Flow<Self> {
        state.memory.accept_reset(state.base.status.last_schedule_time, state.now);
        if state.base.deleting && !state.profile.upkeep_while_deleting {
            return Err(Stop::Everything);
        }
        let tasks = state.collect_jobs().into_iter().map(Task::Lookup).collect();
        let unconfirmed = state.memory.runs.lookups().collect();
        Ok(Self { tasks, stages: state.profile.stages, unconfirmed, awaiting: None })
    }

    fn next_task(&mut self, state: &mut ReconcileState<'_>) -> Option<Task> {
        while self.tasks.is_empty()
            && let Some((stage, later)) = self.stages.split_first()
        {
            (self.tasks, self.stages) = (state.tasks_of(*stage), later);
        }
        if self.tasks.is_empty() {
            self.tasks.extend(self.unconfirmed.drain(..).map(RunId::Scheduled).map(Task::Lookup));
        }
        self.tasks.pop_front()
    }

    /// Returns the request of `task`. One that needs no request is completed here.
    fn start(&mut self, state: &mut ReconcileState<'_>, task: &Task) -> Option<ReconcileRequest> {
        match task {
            Task::DeleteOld(_) if !state.deletion_budget.take_one() => state.has_put_off = true,
            Task::DeleteOld(job) => return Some(ReconcileRequest::delete(job, false)),
            Task::Child { job, finished, unknown } => self.follow_with(state.check_child(job, *finished, *unknown)),
            Task::ReadCronJob(_) => return Some(ReconcileRequest::GetCronJob { key: state.base.key.clone() }),
            Task::CheckUnlisted(job) => return Some(ReconcileRequest::GetJob { key: job.key.clone() }),
            Task::Reference(reference) => return state.check_reference(reference),
            // An earlier response has made the lookup unnecessary.
            Task::Lookup(RunId::Scheduled(at)) if !state.memory.runs.needs_lookup(*at) => {}
            // The Job is in the cache, and has already been handled as a child.
            Task::Lookup(RunId::Scheduled(at)) if state.cache_has_run(*at) => state.on_found(*at),
            Task::Lookup(run) => return Some(ReconcileRequest::GetJob { key: state.job_key(run) }),
        }
        None
    }

    fn follow_with(&mut self, task: Option<Task>) {
        if let Some(task) = task {
            self.tasks.push_front(task);
        }
    }
}

impl Phase for SyncStatus {
    fn advance(&mut self, state: &mut ReconcileState<'_>) -> Flow<Next> {
        while let Some(task) = self.next_task(state) {
            if let Some(request) = self.start(state, &task) {
                self.awaiting = Some(task);
                return Ok(Next::Request(request));
            }
        }
        Ok(Next::Continue)
    }

    fn on_response(&mut self, state: &mut ReconcileState<'_>, response: ReconcileResponse) -> Flow {
        match self.awaiting.take() {
            Some(Task::DeleteOld(job)) => {
                if !state.on_old_deleted(&job, response) {
                    self.tasks.clear();
                }
            }
            Some(Task::ReadCronJob(job)) => self.follow_with(state.on_live_cronjob(&job, response)?),
            Some(Task::CheckUnlisted(job)) => state.on_unlisted_run_read(&job, response)?,
            Some(Task::Reference(reference)) => state.on_referenced_job(&reference, response)?,
            Some(Task::Lookup(RunId::Scheduled(at))) => state.on_lookup(at, response)?,
            Some(Task::Lookup(run)) => state.on_requested_lookup(&run, response)?,
            Some(Task::Child { .. }) | None => {}
        }
        Ok(())
    }

    fn purpose(&self) -> Purpose<'_> {
        match self.awaiting {
            Some(Task::DeleteOld(_)) => Purpose::DeleteOld { is_last: self.tasks.is_empty() },
            _ => Purpose::Decision,
        }
    }
}

impl ReconcileState<'_> {
    /// Collects the CronJob's Jobs, and applies the writes that the caches do not show yet. Returns the requested runs
    /// that may have a Job which is not recorded.
    fn collect_jobs(&mut self) -> Vec<RunId> {
        let lacks_history = self.memory.runs.journal.is_blank();
        let (children, never_cached) = self.memory.writes.children(self.cache, &self.base, self.now);
        // Add what earlier reconciles could not write.
        self.status.raise_times(self.memory.started(), self.memory.writes.unwritten_success());
        if let Some(at) = never_cached {
            self.observe(at, Observation::Unconfirmed);
        }
        self.children = children.into_iter().filter(|job| is_child(job, &self.base, self.profile)).collect();
        self.list_active();
        self.list_unrecorded();
        let unconfirmed = self.recover_requests();
        // Record the outcomes of finished Jobs before the history limits delete any of them.
        self.children.clone().iter().for_each(|job| self.observe_end(job));
        self.drop_ended_jobs();
        if lacks_history {
            self.report_lost_pause();
        }
        unconfirmed
    }

    /// The tasks of a stage. They depend on the result of the stages before it.
    fn tasks_of(&mut self, stage: Stage) -> VecDeque<Task> {
        match stage {
            Stage::History => {
                let mut beyond = self.beyond_limits();
                self.memory.cleanup.put_failed_last(&mut beyond);
                if !beyond.is_empty() {
                    self.deletion_budget.set_due(self.first_due());
                }
                beyond.into_iter().map(Task::DeleteOld).collect()
            }
            Stage::Children { finished, unknown } => {
                self.children.iter().map(|job| Task::Child { job: job.clone(), finished, unknown }).collect()
            }
            Stage::ActiveList => {
                let uids = self.children.iter().map(|job| &job.uid);
                let children: BTreeSet<&Uid> = uids.filter(|uid| self.is_active(uid)).collect();
                let childless = |reference: &&ObjectReference| !children.contains(&reference.uid);
                self.status.active().iter().filter(childless).cloned().map(Box::new).map(Task::Reference).collect()
            }
        }
    }

    /// Whether a child is the Job of the run scheduled at `at`, or has that Job's name.
    fn cache_has_run(&self, at: WallTime) -> bool {
        let key = self.job_key(&RunId::Scheduled(at));
        self.children.iter().any(|job| job.key == key || self.run_of(job) == Some(at))
    }

    /// The finished Jobs to delete for the history limits: the successful ones, then the failed ones, each oldest
    /// first. Volcano Jobs in phase Terminated count as failed (rule `terminated-is-failed`).
    fn beyond_limits(&mut self) -> Vec<Arc<Job>> {
        let limits = [self.base.spec.successful_limit, self.base.spec.failed_limit];
        let (mut beyond, mut grace_ends) = (Vec::new(), Vec::new());
        for (limit, successful) in limits.into_iter().zip([true, false]) {
            let Some(limit) = limit else { continue };
            let of_kind = |job: &&Arc<Job>| job.finish.is_some_and(|f| (f == Finish::Complete) == successful);
            let mut jobs: Vec<&Arc<Job>> = self.children.iter().filter(of_kind).collect();
            let excess = jobs.len().saturating_sub(usize::try_from(limit).unwrap_or(0));
            if excess > 0 {
                jobs.sort_by(|a, b| self.history_order(a).cmp(&self.history_order(b)));
                // A Job exceeds the limit from the moment at which the Job `limit` positions after it finished.
                let in_grace = jobs.iter().skip(jobs.len() - excess).enumerate().find_map(|(index, job)| {
                    let end =
                        job.completion_time.filter(|_| self.is_beside_built_in())?.checked_add_signed(HEAD_START)?;
                    (self.now < end).then_some((index, end))
                });
                grace_ends.extend(in_grace.map(|(_, end)| end));
                jobs.truncate(in_grace.map_or(excess, |(index, _)| index));
                // Rule `deleting-job-left`: a second DELETE would replace the propagation policy of the first.
                jobs.retain(|job| !job.deleting && !self.must_be_recorded(job));
                beyond.extend(jobs.into_iter().cloned());
            }
        }
        self.requeue_by(grace_ends.into_iter().min());
        beyond
    }

    /// Whether `job` must be kept until its run is stored (rule `own-run-recorded`). If it were deleted first, a crash
    /// before the write would start the run again. Only the newest scheduled run can be repeated, so a status that
    /// cannot be written keeps one Job and not all of them.
    fn must_be_recorded(&self, job: &Job) -> bool {
        if job.scheduled_time.is_none() {
            return !self.requests_are_stored();
        }
        let newest = self.memory.started().filter(|at| *at <= self.now);
        self.unrecorded_run(job, self.base.status.last_schedule_time).is_some_and(|at| newest <= Some(at))
    }

    /// When the next run is due, which may be in the past. `None` if the CronJob is suspended or being deleted.
    pub(super) fn first_due(&self) -> Option<WallTime> {
        if self.base.deleting || self.base.spec.suspend {
            return None;
        }
        self.pending_runs()?.first_due()
    }

    /// The sort key for the history limits. Jobs without a time count as the newest, and the name breaks ties.
    fn history_order<'j>(&self, job: &'j Job) -> (bool, Option<WallTime>, &'j str) {
        let time = (self.profile.history_key)(job);
        (time.is_none(), time, &job.key.name)
    }

    /// Handles the response to the deletion of a Job beyond the history limits. A transient failure is retried without
    /// failing the reconcile (rule `history-retried`). Returns whether further deletions may follow.
    fn on_old_deleted(&mut self, job: &Job, response: ReconcileResponse) -> bool {
        // Remember a success now: the reconcile may fail before it records it, and the Job may be gone even if the
        // response is an error.
        self.memory.writes.on_unwritten_success(job.completion_time.filter(|_| job.succeeded));
        // Next to the built-in controller, the deletion alone must not cause a status write (rule `no-empty-status`).
        // That controller has had its head start to update the status.
        let result = self.report_deletion(job, response).inspect(|()| {
            self.memory.writes.on_deleted(&job.uid);
            if self.is_beside_built_in() {
                self.status.drop_if_listed(&job.uid);
            } else {
                self.status.drop_active(&job.uid);
            }
        });
        let Err(failure) = result else { return true };
        if failure.is_withdrawn() {
            self.fall_behind();
            self.requeue_by(Some(self.not_at_once(self.time)));
            return false;
        }
        self.deletion_budget.on_failure();
        if failure.is_retriable() {
            self.outcome.left_over.get_or_insert_with(|| StepError::of(&failure));
        }
        self.memory.cleanup.on_failed_deletion();
        true
    }

    /// Rule `deleted-job-ends`: a run is over once its Pods have ended, even if a finalizer keeps its deleted Job.
    fn drop_ended_jobs(&mut self) {
        for uid in std::mem::take(&mut self.ended_jobs) {
            let job = self.children.iter().find(|job| job.uid == uid && job.finish.is_none()).cloned();
            let Some(job) = job.filter(|job| job.scheduled_time <= self.base.status.last_schedule_time) else {
                continue;
            };
            if self.is_active(&uid) {
                self.observe_deleted(&job, JobResult::Unknown);
                self.status.drop_active(&uid);
            }
            self.children.retain(|job| job.uid != uid);
            self.memory.writes.on_deleted(&uid);
        }
    }

    /// Emits the event for a deletion. A Job that was already gone is no error.
    pub(super) fn report_deletion(&mut self, job: &Job, response: ReconcileResponse) -> Result<(), ApiFailure> {
        let texts = &self.profile.texts;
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
                self.emit(EventType::Warning, "FailedDelete", message);
                return Err(failure);
            }
        };
        if by_us {
            self.emit(EventType::Normal, "SuccessfulDelete", (texts.deleted)(&job.key.name));
        }
        Ok(())
    }

    /// Compares one child with the status. A finished Job is recorded at once. For an unfinished Job that `active`
    /// lacks, the CronJob is read from the API server, once for all such Jobs (rule `strangers-read-once`).
    fn check_child(&mut self, job: &Arc<Job>, finished: bool, unknown: bool) -> Option<Task> {
        match job.finish {
            Some(finish) if finished => self.on_job_finished(job, finish),
            // The Job of a manual run or a backfill that this controller has deleted, and that its finalizer still
            // holds.
            None if job.deleting && job.scheduled_time.is_none() && !self.base.policy().requests.is_empty() => {}
            None if unknown && !self.is_active(&job.uid) => match self.live.clone() {
                Some(live) => return self.resolve_unlisted_child(job, live),
                None if self.own_run(job).is_none() && self.memory.writes.was_checked(&job.uid) => {}
                None => return Some(Task::ReadCronJob(job.clone())),
            },
            _ => {}
        }
        None
    }

    /// Records a finished Job in the run history and in the status.
    pub(super) fn on_job_finished(&mut self, job: &Job, finish: Finish) {
        self.observe_end(job);
        if self.is_active(&job.uid) {
            self.status.drop_active(&job.uid);
            self.emit_upkeep(EventType::Normal, "SawCompletedJob", (self.profile.texts.saw_completed)(job, finish));
        }
        let unrecorded = self.unrecorded_run(job, self.status.last_schedule_time());
        if let Some(at) = unrecorded.and_then(|_| self.own_run(job)) {
            self.mark_started(at);
        }
        if job.succeeded {
            self.status.record_success(job.completion_time);
        }
    }

    /// Handles the GET of the CronJob that was sent because `active` lacks the unfinished `job`.
    fn on_live_cronjob(&mut self, job: &Arc<Job>, response: ReconcileResponse) -> Flow<Option<Task>> {
        let live = match cronjob_of(response) {
            Ok(live) => live,
            Err(failure) => {
                if failure.is_not_found() {
                    self.memory.on_gone(&self.base, self.now);
                }
                return Err(self.fail(StepError::of(&failure)));
            }
        };
        if live.uid != self.base.uid {
            self.memory.on_gone(&self.base, self.now);
            let text = format!("CronJob {} was deleted and created again; the cache shows the old one", live.key);
            return Err(self.fail(StepError::new(text, Retry::Conflict)));
        }
        if live.adoption != self.base.adoption {
            self.memory.on_live(&self.base, live, self.now);
            self.outcome.error = Some(StepError::new("the CronJob was adopted or released", Retry::Conflict));
            return Err(Stop::Everything);
        }
        self.live = Some(live.clone());
        Ok(self.resolve_unlisted_child(job, live))
    }

    /// Handles an unfinished Job that `active` lacks. If the live CronJob lists it, the cached one was stale. Otherwise
    /// the Job is either a run of ours that the status has lost, or an unexpected Job, which gets a Warning.
    fn resolve_unlisted_child(&mut self, job: &Arc<Job>, live: Arc<CronJobObject>) -> Option<Task> {
        if live.status.active.iter().any(|reference| reference.uid == job.uid) {
            self.switch_to_live(live);
        } else if let Some(at) = self.own_run(job) {
            if self.memory.writes.was_checked(&job.uid) {
                self.add_active(job, at);
            } else {
                return Some(Task::CheckUnlisted(job.clone()));
            }
        } else if self.memory.writes.on_checked(&job.uid) {
            let (reason, message) = (self.profile.texts.unknown_job)(job);
            self.emit_upkeep(EventType::Warning, reason, message);
        }
        None
    }

    /// Handles the GET of a run's Job that `active` lacks, and lists it again if it is still running. The GET is needed
    /// because the Job cache may be stale: a Job that has finished was rightly removed, and must not block other runs.
    fn on_unlisted_run_read(&mut self, job: &Arc<Job>, response: ReconcileResponse) -> Flow {
        let Some(at) = self.own_run(job) else { return Ok(()) };
        let found = match job_of(response) {
            Ok(found) => Some(found).filter(|found| found.uid == job.uid),
            Err(failure) if failure.is_not_found() => None,
            // The Job exists but cannot be decoded, so use the cached copy (rule `unreadable-job-stays`).
            Err(failure) if failure.is_unreadable() => {
                self.report_unreadable(failure);
                Some(job.clone())
            }
            Err(failure) => return Err(self.fail(StepError::of(&failure))),
        };
        match found {
            Some(run) => match run.finish {
                Some(finish) => self.on_job_finished(&run, finish),
                None => {
                    self.memory.writes.on_checked(&job.uid);
                    self.add_active(&run, at);
                }
            },
            None => {
                self.memory.writes.on_deleted(&job.uid);
                if self.status.last_schedule_time() < Some(at) {
                    self.mark_started(at);
                    self.observe_gone(at);
                }
            }
        }
        Ok(())
    }

    /// The scheduled time of a Job that this controller may have created (rules `own-run-readopted` and
    /// `own-run-recorded`). A time further in the future than any clock skew explains is ignored, because recording it
    /// would suppress all runs until then. The exception is a run that this actor itself started while its clock was
    /// ahead.
    pub(super) fn own_run(&self, job: &Job) -> Option<WallTime> {
        let latest = self.memory.started().max(self.now.checked_add_signed(CLOCKS_DIFFER_BY));
        self.run_of(job).filter(|at| Some(*at) <= latest)
    }

    /// The scheduled time of a child, if it is a scheduled run. Its name must match that time, unless this actor has
    /// tried to start the run: a webhook may have renamed the Job.
    pub(super) fn run_of(&self, job: &Job) -> Option<WallTime> {
        let renamed = || job.scheduled_time.filter(|at| self.memory.runs.may_be_unrecorded(*at));
        job.run_of(&self.base.key.name).or_else(renamed)
    }

    /// The scheduled time of a Job, if it is later than `last`, a value of `lastScheduleTime`. Unlike [`Self::own_run`]
    /// this includes future times. The Job may come from a leader whose clock was ahead, and must then survive the
    /// history limits so that its name keeps the run from starting again.
    fn unrecorded_run(&self, job: &Job, last: Option<WallTime>) -> Option<WallTime> {
        job.scheduled_time.filter(|at| last < Some(*at)).and_then(|_| self.run_of(job))
    }

    /// Continues with the CronJob from a GET, and reapplies the status changes that this reconcile has made so far
    /// (rule `consistent-live-copy`).
    fn switch_to_live(&mut self, live: Arc<CronJobObject>) {
        let additions = self.status.additions_to(&self.base.status);
        self.set_base(live);
        self.list_active();
        self.status.reapply(additions);
    }
}

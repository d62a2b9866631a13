//! The upkeep that a CronJob's reconcile does before it decides whether to start a run. It deletes finished Jobs beyond
//! the history limits, and brings the status in line with the Jobs that the CronJob controls (its "children").

use std::collections::BTreeSet;
use std::sync::Arc;

use chrono::TimeDelta;

use super::{Reconcile, Task, cronjob_of, deleted_of, job_of};
use crate::model::{ApiFailure, EventType, Finish, Job, JobResult, ObjectReference, Uid, WallTime};
use crate::plan::CronJobObject;
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::due::CLOCKS_DIFFER_BY;
use crate::reconcile::profile::Stage;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// How long the built-in controller, if it is running too, gets to delete a Job beyond the history limits. When idle,
/// it does so at once, and emits a Warning if the Job is already gone. When busy, it must not be left this work,
/// because its other CronJobs would wait behind it. `completionTime` is rounded down, so this is one to two seconds.
const HEAD_START: TimeDelta = TimeDelta::seconds(2);

impl Reconcile<'_> {
    /// Queues the tasks of a stage ahead of the remaining ones.
    pub(super) fn start_stage(&mut self, stage: Stage) {
        let tasks: Vec<Task> = match stage {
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
        };
        for task in tasks.into_iter().rev() {
            self.todo.push_front(task);
        }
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
    /// failing the reconcile (rule `history-retried`).
    pub(super) fn on_old_deleted(&mut self, job: &Job, response: ReconcileResponse) {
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
        let Err(failure) = result else { return };
        if failure.is_withdrawn() {
            self.todo.retain(|task| !matches!(task, Task::DeleteOld(_)));
            self.fall_behind();
            return self.requeue_by(Some(self.not_at_once(self.time)));
        }
        self.deletion_budget.on_failure();
        if failure.is_retriable() {
            self.outcome.left_over.get_or_insert_with(|| StepError::of(&failure));
        }
        self.memory.cleanup.on_failed_deletion();
    }

    /// Rule `deleted-job-ends`: a run is over once its Pods have ended, even if a finalizer keeps its deleted Job.
    pub(super) fn drop_ended_jobs(&mut self) {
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
    pub(super) fn check_child(&mut self, job: &Arc<Job>, finished: bool, unknown: bool) -> Option<ReconcileRequest> {
        match job.finish {
            Some(finish) if finished => self.on_job_finished(job, finish),
            // The Job of a manual run or a backfill that this controller has deleted, and that its finalizer still
            // holds.
            None if job.deleting && job.scheduled_time.is_none() && !self.base.policy().requests.is_empty() => {}
            None if unknown && !self.is_active(&job.uid) => match self.live.clone() {
                Some(live) => self.resolve_unlisted_child(job, live),
                None if self.own_run(job).is_none() && self.memory.writes.was_checked(&job.uid) => {}
                None => return Some(ReconcileRequest::GetCronJob { key: self.base.key.clone() }),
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
    pub(super) fn on_live_cronjob(&mut self, job: &Arc<Job>, response: ReconcileResponse) {
        let live = match cronjob_of(response) {
            Ok(live) => live,
            Err(failure) => {
                if failure.is_not_found() {
                    self.memory.on_gone(&self.base, self.now);
                }
                return self.fail(StepError::of(&failure));
            }
        };
        if live.uid != self.base.uid {
            self.memory.on_gone(&self.base, self.now);
            let text = format!("CronJob {} was deleted and created again; the cache shows the old one", live.key);
            return self.fail(StepError::new(text, Retry::Conflict));
        }
        if live.adoption != self.base.adoption {
            self.memory.on_live(&self.base, live, self.now);
            self.outcome.error = Some(StepError::new("the CronJob was adopted or released", Retry::Conflict));
            return self.todo.clear();
        }
        self.live = Some(live.clone());
        self.resolve_unlisted_child(job, live);
    }

    /// Handles an unfinished Job that `active` lacks. If the live CronJob lists it, the cached one was stale. Otherwise
    /// the Job is either a run of ours that the status has lost, or an unexpected Job, which gets a Warning.
    fn resolve_unlisted_child(&mut self, job: &Arc<Job>, live: Arc<CronJobObject>) {
        if live.status.active.iter().any(|reference| reference.uid == job.uid) {
            self.switch_to_live(live);
        } else if let Some(at) = self.own_run(job) {
            if self.memory.writes.was_checked(&job.uid) {
                self.add_active(job, at);
            } else {
                self.todo.push_front(Task::CheckUnlisted(job.clone()));
            }
        } else if self.memory.writes.on_checked(&job.uid) {
            let (reason, message) = (self.profile.texts.unknown_job)(job);
            self.emit_upkeep(EventType::Warning, reason, message);
        }
    }

    /// Handles the GET of a run's Job that `active` lacks, and lists it again if it is still running. The GET is needed
    /// because the Job cache may be stale: a Job that has finished was rightly removed, and must not block other runs.
    pub(super) fn on_unlisted_run_read(&mut self, job: &Arc<Job>, response: ReconcileResponse) {
        let Some(at) = self.own_run(job) else { return };
        let found = match job_of(response) {
            Ok(found) => Some(found).filter(|found| found.uid == job.uid),
            Err(failure) if failure.is_not_found() => None,
            // The Job exists but cannot be decoded, so use the cached copy (rule `unreadable-job-stays`).
            Err(failure) if failure.is_unreadable() => {
                self.report_unreadable(failure);
                Some(job.clone())
            }
            Err(failure) => return self.fail(StepError::of(&failure)),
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

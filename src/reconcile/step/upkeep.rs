//! The upkeep before the decision: history and children.

use std::collections::BTreeSet;
use std::sync::Arc;

use chrono::TimeDelta;

use super::{Reconcile, Task, cronjob_of, deleted_of, job_of};
use crate::model::{ApiFailure, EventType, Finish, Job, JobResult, ObjectReference, Uid, WallTime};
use crate::plan::CronJobObject;
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::due::CLOCKS_DIFFER_BY;
use crate::reconcile::profile::Stage;
use crate::reconcile::request::{Request, Response};

/// An idle built-in controller deletes a Job beyond the history limits at once, and warns if it is already gone. A busy
/// one must not be left this work: its other CronJobs would wait behind it. `completionTime` is rounded down, so this is
/// one to two seconds.
const HEAD_START: TimeDelta = TimeDelta::seconds(2);

impl Reconcile<'_> {
    /// Puts the tasks of a stage in front of what is still to do.
    pub(super) fn start_stage(&mut self, stage: Stage) {
        let tasks: Vec<Task> = match stage {
            Stage::History => {
                let mut beyond = self.beyond_limits();
                self.memory.cleanup.put_failed_last(&mut beyond);
                if !beyond.is_empty() {
                    self.portion.heed(self.first_due());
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
                self.active.iter().filter(childless).cloned().map(Box::new).map(Task::Reference).collect()
            }
        };
        for task in tasks.into_iter().rev() {
            self.todo.push_front(task);
        }
    }

    /// Finished children beyond the history limits, oldest first, successful ones before failed ones. Volcano's Terminated ones
    /// count as failed (rule `terminated-is-failed`).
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
                // A Job exceeds the limit from when the Job `limit` places after it finished.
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
        self.revisit(grace_ends.into_iter().min());
        beyond
    }

    /// Rule `own-run-recorded`: first the status, then the deletion, lest a crash between them start the run again. That happens to
    /// the newest run alone, so that a status that cannot be written keeps one Job and not all.
    fn must_be_recorded(&self, job: &Job) -> bool {
        if job.scheduled_time.is_none() {
            return !self.requests_are_stored();
        }
        let newest = self.memory.started().filter(|at| *at <= self.now);
        self.unrecorded_run(job, self.base.status.last_schedule_time).is_some_and(|at| newest <= Some(at))
    }

    /// When this CronJob may be due, or has been since.
    pub(super) fn first_due(&self) -> Option<WallTime> {
        if self.base.deleting || self.base.spec.suspend {
            return None;
        }
        self.timetable()?.first_due()
    }

    /// Jobs without the time that orders history are the newest; ties are settled by name.
    fn history_order<'j>(&self, job: &'j Job) -> (bool, Option<WallTime>, &'j str) {
        let time = (self.profile.history_key)(job);
        (time.is_none(), time, &job.key.name)
    }

    /// A child beyond its limit was to be deleted (rule `history-retried`).
    pub(super) fn on_old_deleted(&mut self, job: &Job, response: Response) {
        // The step may fail before it notes the end, and the Job be gone whatever the answer was.
        self.memory.writes.on_unwritten_success(job.completion_time.filter(|_| job.succeeded));
        // Rule `no-empty-status`: after the head start, nothing else changes the status in this reconcile.
        let is_unchanged = self.is_beside_built_in() && !self.changed && !self.is_active(&job.uid);
        let result = self.on_deleted(job, response);
        self.changed &= !is_unchanged;
        let Err(failure) = result else { return };
        self.portion.on_failure();
        if failure.is_retriable() {
            self.outcome.left_over.get_or_insert_with(|| StepError::of(&failure));
        }
        self.memory.cleanup.on_failed_deletion();
    }

    /// Takes a Job out of `active` after a background deletion.
    pub(super) fn on_deleted(&mut self, job: &Job, response: Response) -> Result<(), ApiFailure> {
        self.report_deletion(job, response)?;
        self.memory.writes.on_deleted(&job.uid);
        self.drop_active(&job.uid);
        Ok(())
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
                self.drop_active(&uid);
            }
            self.children.retain(|job| job.uid != uid);
            self.memory.writes.on_deleted(&uid);
        }
    }

    /// Emits the event for a deletion. A Job that was already gone is no error.
    pub(super) fn report_deletion(&mut self, job: &Job, response: Response) -> Result<(), ApiFailure> {
        let words = &self.profile.words;
        let by_us = match deleted_of(response) {
            Ok(()) => true,
            // Rule `delete-notfound-ok`.
            Err(failure) if failure.is_not_found() => false,
            // The one that was meant is gone, and another has its name (rule `only-own-deleted`).
            Err(failure) if failure.is_other_uid() => false,
            // The deletion did not fail: whoever leads comes back to it.
            Err(failure) if failure.is_withheld() => return Err(failure),
            Err(failure) => {
                let message = (words.failed_delete)(&job.key.name, &failure.message);
                self.emit(EventType::Warning, "FailedDelete", message);
                return Err(failure);
            }
        };
        if by_us {
            self.emit(EventType::Normal, "SuccessfulDelete", (words.deleted)(&job.key.name));
        }
        Ok(())
    }

    /// One child: a finished one is noted at once; an unfinished one missing from `active` needs the live CronJob, which is read once for
    /// all of them (rule `strangers-read-once`).
    pub(super) fn look_at_child(&mut self, job: &Arc<Job>, finished: bool, unknown: bool) -> Option<Request> {
        match job.finish {
            Some(finish) if finished => self.note_finished(job, finish),
            // A requested run that this controller has deleted, and that its finalizer still holds.
            None if job.deleting && job.scheduled_time.is_none() && !self.base.policy().requests.is_empty() => {}
            None if unknown && !self.is_active(&job.uid) => match self.live.clone() {
                Some(live) => self.look_for_child(job, live),
                None if self.own_run(job).is_none() && self.memory.writes.was_checked(&job.uid) => {}
                None => return Some(Request::GetCronJob { key: self.base.key.clone() }),
            },
            _ => {}
        }
        None
    }

    pub(super) fn note_finished(&mut self, job: &Job, finish: Finish) {
        self.observe_end(job);
        if self.is_active(&job.uid) {
            self.drop_active(&job.uid);
            self.emit_upkeep(EventType::Normal, "SawCompletedJob", (self.profile.words.saw_completed)(job, finish));
        }
        let unrecorded = self.unrecorded_run(job, self.status.last_schedule_time);
        if let Some(at) = unrecorded.and_then(|_| self.own_run(job)) {
            self.know_run(at);
        }
        let last = self.status.last_successful_time;
        // An unset time counts as changed even if the Job brings none, as in the peers.
        if job.succeeded && (last.is_none() || job.completion_time > last) {
            self.status.last_successful_time = job.completion_time;
            self.changed = true;
        }
    }

    /// The live CronJob was read for the sake of a child.
    pub(super) fn on_live_cronjob(&mut self, job: &Arc<Job>, response: Response) {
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
        self.look_for_child(job, live);
    }

    /// The live CronJob knows the Job (then the cached copy was stale), or the Job is a run of ours that the status forgot, or it
    /// is nobody's.
    fn look_for_child(&mut self, job: &Arc<Job>, live: Arc<CronJobObject>) {
        if live.status.active.iter().any(|reference| reference.uid == job.uid) {
            self.adopt(live);
        } else if let Some(at) = self.own_run(job) {
            if self.memory.writes.was_checked(&job.uid) {
                self.add_active(job, at);
            } else {
                self.todo.push_front(Task::Forgotten(job.clone()));
            }
        } else if self.memory.writes.on_checked(&job.uid) {
            let (reason, message) = (self.profile.words.unknown_job)(job);
            self.emit_upkeep(EventType::Warning, reason, message);
        }
    }

    /// The server was asked, once, for a run that the status does not list, since the cache may be late: one that has ended was rightly
    /// taken out of `active`, and holds back no other.
    pub(super) fn on_forgotten_run(&mut self, job: &Arc<Job>, response: Response) {
        let Some(at) = self.own_run(job) else { return };
        let found = match job_of(response) {
            Ok(found) => Some(found).filter(|found| found.uid == job.uid),
            Err(failure) if failure.is_not_found() => None,
            // Rule `unreadable-job-stays`.
            Err(failure) if failure.is_unreadable() => {
                self.report_unreadable(failure);
                Some(job.clone())
            }
            Err(failure) => return self.fail(StepError::of(&failure)),
        };
        match found {
            Some(run) => match run.finish {
                Some(finish) => self.note_finished(&run, finish),
                None => {
                    self.memory.writes.on_checked(&job.uid);
                    self.add_active(&run, at);
                }
            },
            None => {
                self.memory.writes.on_deleted(&job.uid);
                if self.status.last_schedule_time < Some(at) {
                    self.know_run(at);
                    self.observe_gone(at);
                }
            }
        }
    }

    /// The due instant of a Job that we may well have created (rules `own-run-readopted`, `own-run-recorded`). An instant that
    /// no clock of a replica can have shown was never due, whatever the Job says: to record it would hold back runs. What
    /// this actor started itself under a clock that was further ahead stays its own.
    pub(super) fn own_run(&self, job: &Job) -> Option<WallTime> {
        let latest = self.memory.started().max(self.now.checked_add_signed(CLOCKS_DIFFER_BY));
        self.run_of(job).filter(|at| Some(*at) <= latest)
    }

    /// The due instant named by a child. A webhook may have given another name to the Job of a run that this actor has tried to start.
    pub(super) fn run_of(&self, job: &Job) -> Option<WallTime> {
        let renamed = || job.scheduled_time.filter(|at| self.memory.runs.may_be_unrecorded(*at));
        job.run_of(&self.base.key.name).or_else(renamed)
    }

    /// The due instant named by a Job if the status, as of `last`, does not know of it. To be kept from history: if it is a run of a
    /// leader whose clock is ahead of ours, its instant is still to come, and its Job must then hold the name.
    fn unrecorded_run(&self, job: &Job, last: Option<WallTime>) -> Option<WallTime> {
        job.scheduled_time.filter(|at| last < Some(*at)).and_then(|_| self.run_of(job))
    }

    /// Goes on with the live copy (rule `consistent-live-copy`): what this step did to the status so far is done to it too.
    fn adopt(&mut self, live: Arc<CronJobObject>) {
        let earlier = self.status.clone();
        let added = self.added();
        let before = self.base.status.last_schedule_time;
        self.set_base(live);
        self.list_active();
        for uid in &self.dropped {
            self.active.remove(uid);
        }
        self.status.last_successful_time = self.status.last_successful_time.max(earlier.last_successful_time);
        if earlier.last_schedule_time > before {
            self.status.last_schedule_time = self.status.last_schedule_time.max(earlier.last_schedule_time);
        }
        for reference in added {
            if !self.active.holds(&reference.uid) {
                self.active.push(reference);
            }
        }
    }

    /// Runs taken back into `active` in this step.
    fn added(&self) -> Vec<ObjectReference> {
        let original: BTreeSet<&Uid> = self.base.status.active.iter().map(|reference| &reference.uid).collect();
        self.active.iter().filter(|reference| !original.contains(&reference.uid)).cloned().collect()
    }
}

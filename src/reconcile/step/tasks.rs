//! The tasks that make up the reconcile of a CronJob, and the dispatch to the methods that start each task and handle
//! its response. A "child" is a Job that the CronJob controls.

use std::sync::Arc;

use super::Reconcile;
use crate::model::{History, Job, ObjectReference, WallTime};
use crate::plan::RunId;
use crate::reconcile::profile::Stage;
use crate::reconcile::request::{Failover, ReconcileRequest, ReconcileResponse};

/// A piece of remaining work. A task sends at most one request, whose response goes to [`Reconcile::on_response`].
pub(super) enum Task {
    /// After a failover, find out which runs the previous leader may have started.
    Recover(Box<Failover>),
    /// Read the CronJob again after a conflict.
    Refresh,
    /// Collect the Jobs and plan the other tasks.
    Prepare,
    /// Queue the tasks of one stage of the status upkeep.
    Stage(Stage),
    /// Delete a finished Job beyond the history limits.
    DeleteOld(Arc<Job>),
    /// Compare one child with the status. The flags are those of [`Stage::Children`].
    Child {
        job: Arc<Job>,
        finished: bool,
        unknown: bool,
    },
    /// GET the Job of a run that `status.active` does not list, to check that it still exists and has not finished.
    CheckUnlisted(Arc<Job>),
    /// Check an entry of `status.active` that matches no child.
    Reference(Box<ObjectReference>),
    /// GET the Job of a run that may or may not have one.
    Lookup(RunId),
    /// Find the active Jobs that exceed the `max-duration` annotation.
    FindOverdue,
    /// GET such a Job, to check that it has not finished in the meantime.
    CheckOverdue(Arc<Job>),
    DeleteOverdue(Arc<Job>),
    /// Decide whether a manual run or a run of a backfill starts.
    RequestedRun,
    /// GET the CronJob, to check that the request for that run is still open.
    ConfirmRequest(RunId),
    /// Decide whether a scheduled run starts.
    ScheduledRun,
    /// GET an active Job that the due run replaces.
    Replace(Box<ObjectReference>),
    /// Delete the Job that `Replace` has read.
    DeleteReplaced(Arc<Job>),
    Create(RunId),
    /// GET the Job that caused `AlreadyExists`.
    GetExisting(RunId),
    /// Delete a Job that was created without our owner reference.
    DeleteUnowned(Arc<Job>),
    /// Add a Job to the status of a CronJob that another controller runs, and that lacks the Job because of us.
    RecordLost(Arc<Job>),
    /// Return to the caller, so that its monitor can add to the run history.
    Assess,
    /// Decide what to write.
    Write,
    WriteStatus(Option<Arc<History>>),
    WriteHistory,
}

impl Reconcile<'_> {
    /// Whether a child is the Job of the run scheduled at `at`, or has that Job's name.
    fn cache_has_run(&self, at: WallTime) -> bool {
        let key = self.job_key(&RunId::Scheduled(at));
        self.children.iter().any(|job| job.key == key || self.run_of(job) == Some(at))
    }

    /// Starts a task and returns its request. A task that needs no request is completed here.
    pub(super) fn start(&mut self, task: &Task) -> Option<ReconcileRequest> {
        match task {
            Task::Recover(failover) => return self.recover(failover),
            Task::Refresh => return self.refresh(),
            Task::Prepare => self.prepare(),
            Task::Stage(stage) => self.start_stage(*stage),
            Task::Child { job, finished, unknown } => return self.check_child(job, *finished, *unknown),
            Task::CheckUnlisted(job) | Task::CheckOverdue(job) => {
                return Some(ReconcileRequest::GetJob { key: job.key.clone() });
            }
            Task::Reference(reference) => return self.check_reference(reference),
            Task::FindOverdue => self.find_overdue(),
            Task::RequestedRun => {
                self.end_requested();
                self.admit_requested();
            }
            Task::ConfirmRequest(_) => return Some(ReconcileRequest::GetCronJob { key: self.base.key.clone() }),
            Task::RecordLost(job) => return self.record_lost(job),
            Task::Assess => {
                self.store_cutoff();
                self.store_adoption();
            }
            Task::ScheduledRun => self.decide_scheduled_run(),
            Task::DeleteOld(_) if !self.deletion_budget.take_one() => self.has_put_off = true,
            Task::DeleteOld(job) | Task::DeleteReplaced(job) | Task::DeleteOverdue(job) | Task::DeleteUnowned(job) => {
                let foreground = matches!(task, Task::DeleteOverdue(_))
                    || matches!(task, Task::DeleteReplaced(_)) && self.base.policy().pool.is_some();
                return Some(ReconcileRequest::DeleteJob { key: job.key.clone(), uid: job.uid.clone(), foreground });
            }
            Task::Replace(reference) => return Some(ReconcileRequest::GetJob { key: self.key_of(reference) }),
            Task::Create(run) if !self.take_slot(run) => {}
            Task::Create(run) => return Some(ReconcileRequest::CreateJob(Box::new(self.new_job(run)))),
            // An earlier response has made the lookup unnecessary.
            Task::Lookup(RunId::Scheduled(at)) if !self.memory.runs.needs_lookup(*at) => {}
            // The Job is in the cache, and has already been handled as a child.
            Task::Lookup(RunId::Scheduled(at)) if self.cache_has_run(*at) => self.on_found(*at),
            Task::Lookup(run) | Task::GetExisting(run) => {
                return Some(ReconcileRequest::GetJob { key: self.job_key(run) });
            }
            Task::Write => self.plan_writes(),
            Task::WriteStatus(history) => return Some(self.write_status(history.clone())),
            Task::WriteHistory => return self.write_history(),
        }
        None
    }

    pub(super) fn on_response(&mut self, task: Task, response: ReconcileResponse) {
        if let ReconcileResponse::Job(Ok(job)) = &response {
            self.on_job_read(job);
        }
        match task {
            Task::Recover(failover) => {
                if self.on_refreshed(response) {
                    self.on_recovered(&failover);
                }
            }
            Task::Refresh => _ = self.on_refreshed(response),
            Task::DeleteOld(job) => self.on_old_deleted(&job, response),
            Task::Child { job, .. } => self.on_live_cronjob(&job, response),
            Task::CheckUnlisted(job) => self.on_unlisted_run_read(&job, response),
            Task::Reference(reference) => self.on_referenced_job(&reference, response),
            Task::Replace(reference) => self.on_replaced_job(&reference, response),
            Task::DeleteReplaced(job) => self.on_replaced_deleted(&job, response),
            Task::Create(run) => self.on_created(run, response),
            Task::Lookup(RunId::Scheduled(at)) => self.on_lookup(at, response),
            Task::GetExisting(RunId::Scheduled(at)) => self.on_existing(at, response),
            Task::Lookup(run) | Task::GetExisting(run) => self.on_requested_lookup(&run, response),
            Task::DeleteUnowned(_) => self.on_unowned_deleted(),
            Task::WriteStatus(history) => self.on_status_written(history.is_some(), response),
            Task::RecordLost(job) => self.on_lost_recorded(&job, response),
            Task::WriteHistory => self.on_history_written(response),
            Task::ConfirmRequest(run) => self.on_request_confirmed(run, response),
            Task::CheckOverdue(job) => self.on_overdue_checked(&job.uid, response),
            Task::DeleteOverdue(job) => self.on_overdue_deleted(&job, response),
            Task::Prepare
            | Task::FindOverdue
            | Task::RequestedRun
            | Task::Stage(_)
            | Task::ScheduledRun
            | Task::Write => {}
            Task::Assess => {}
        }
    }
}

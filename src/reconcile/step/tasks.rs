//! The tasks of a reconcile, and which method starts each and takes its response.

use std::sync::Arc;

use super::Reconcile;
use crate::model::{History, Job, ObjectReference, WallTime};
use crate::plan::RunId;
use crate::reconcile::profile::Stage;
use crate::reconcile::request::{Failover, Request, Response};

/// Something still to do. Tasks that make a call come back, with its answer, in [`Reconcile::on_response`].
pub(super) enum Task {
    /// Find out what the previous leader left.
    Recover(Box<Failover>),
    /// Read the CronJob again after a conflict.
    Refresh,
    /// Collect the Jobs and plan the other tasks.
    Prepare,
    Stage(Stage),
    /// Delete a finished child beyond its limit.
    DeleteOld(Arc<Job>),
    /// Look at one child.
    Child {
        job: Arc<Job>,
        finished: bool,
        unknown: bool,
    },
    /// Ask whether a run that the status forgot is still there and has not ended.
    Forgotten(Arc<Job>),
    /// Check an entry of `active` that is no child.
    Reference(Box<ObjectReference>),
    /// Look up the Job of an unconfirmed run.
    Lookup(RunId),
    /// Enforce `max-duration`.
    FindOverdue,
    CheckOverdue(Arc<Job>),
    DeleteOverdue(Arc<Job>),
    /// Decide whether a requested run starts.
    Requests,
    ConfirmRequest(RunId),
    /// Decide whether a scheduled run starts.
    Gates,
    /// Fetch an active Job that the due run replaces.
    Replace(Box<ObjectReference>),
    /// Delete it.
    DeleteReplaced(Arc<Job>),
    Create(RunId),
    /// Fetch the Job that has its name already.
    GetExisting(RunId),
    /// Delete the Job that came back without our owner reference.
    Disown(Arc<Job>),
    /// Record a Job that the controller of an observed CronJob has lost.
    RecordLost(Arc<Job>),
    /// Return to the caller, whose monitor may add to the history.
    Assess,
    /// Decide what to write.
    Write,
    WriteStatus(Option<Arc<History>>),
    WriteHistory,
}

impl Reconcile<'_> {
    /// Whether a child is, or has the name of, the run of `at`.
    fn shows_run(&self, at: WallTime) -> bool {
        let key = self.job_key(&RunId::Scheduled(at));
        self.children.iter().any(|job| job.key == key || self.run_of(job) == Some(at))
    }

    /// Does a task up to its call, or wholly if it makes none.
    pub(super) fn start(&mut self, task: &Task) -> Option<Request> {
        match task {
            Task::Recover(failover) => return self.recover(failover),
            Task::Refresh => return self.refresh(),
            Task::Prepare => self.prepare(),
            Task::Stage(stage) => self.start_stage(*stage),
            Task::Child { job, finished, unknown } => return self.look_at_child(job, *finished, *unknown),
            Task::Forgotten(job) | Task::CheckOverdue(job) => return Some(Request::GetJob { key: job.key.clone() }),
            Task::Reference(reference) => return self.check_reference(reference),
            Task::FindOverdue => self.find_overdue(),
            Task::Requests => {
                self.end_requested();
                self.admit_requested();
            }
            Task::ConfirmRequest(_) => return Some(Request::GetCronJob { key: self.base.key.clone() }),
            Task::RecordLost(job) => return self.record_lost(job),
            Task::Assess => self.store_cutoff(),
            Task::Gates => self.pass_gates(),
            Task::DeleteOld(_) if !self.portion.take_one() => {}
            Task::DeleteOld(job) | Task::DeleteReplaced(job) | Task::DeleteOverdue(job) | Task::Disown(job) => {
                let foreground = matches!(task, Task::DeleteOverdue(_))
                    || matches!(task, Task::DeleteReplaced(_)) && self.base.policy().pool.is_some();
                return Some(Request::DeleteJob { key: job.key.clone(), uid: job.uid.clone(), foreground });
            }
            Task::Replace(reference) => return Some(Request::GetJob { key: self.key_of(reference) }),
            Task::Create(run) if !self.take_slot(run) => {}
            Task::Create(run) => return Some(Request::CreateJob(Box::new(self.new_job(run)))),
            // An earlier answer settled it.
            Task::Lookup(RunId::Scheduled(at)) if !self.memory.runs.needs_lookup(*at) => {}
            // The cache shows it, and it was looked at as a child.
            Task::Lookup(RunId::Scheduled(at)) if self.shows_run(*at) => self.on_found(*at),
            Task::Lookup(run) | Task::GetExisting(run) => return Some(Request::GetJob { key: self.job_key(run) }),
            Task::Write => self.plan_writes(),
            Task::WriteStatus(history) => return Some(self.write_status(history.clone())),
            Task::WriteHistory => return self.write_history(),
        }
        None
    }

    pub(super) fn on_response(&mut self, task: Task, response: Response) {
        if let Response::Job(Ok(job)) = &response {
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
            Task::Forgotten(job) => self.on_forgotten_run(&job, response),
            Task::Reference(reference) => self.on_referenced_job(&reference, response),
            Task::Replace(reference) => self.on_replaced_job(&reference, response),
            Task::DeleteReplaced(job) => self.on_replaced_deleted(&job, response),
            Task::Create(run) => self.on_created(run, response),
            Task::Lookup(RunId::Scheduled(at)) => self.on_lookup(at, response),
            Task::GetExisting(RunId::Scheduled(at)) => self.on_existing(at, response),
            Task::Lookup(run) | Task::GetExisting(run) => self.on_requested_lookup(&run, response),
            Task::Disown(_) => self.on_disowned(),
            Task::WriteStatus(history) => self.on_status_written(history.is_some(), response),
            Task::RecordLost(job) => self.on_lost_recorded(&job, response),
            Task::WriteHistory => self.on_history_written(response),
            Task::ConfirmRequest(run) => self.on_request_confirmed(run, response),
            Task::CheckOverdue(job) => self.on_overdue_checked(&job.uid, response),
            Task::DeleteOverdue(job) => self.on_overdue_deleted(&job, response),
            Task::Prepare | Task::FindOverdue | Task::Requests | Task::Stage(_) | Task::Gates | Task::Write => {}
            Task::Assess => {}
        }
    }
}

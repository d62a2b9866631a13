//! The handlers for the watch events of CronJobs and Jobs. They enqueue the affected CronJobs, and the Jobs whose run
//! finalizer may have to be removed.

use std::sync::Arc;

use super::actor::{CronJobs, Message};
use super::finalizers::{Finalizers, needs_work};
use super::shared::Shared;
use crate::cluster::Change;
use crate::controllers::CronJobScope;
use crate::controllers::term::TermQueue;
use crate::engine::Wake;
use crate::model::{CronJob, FinishedRun, JobObject, ObjectKey, Role};
use crate::plan::CronJobObject;
use crate::reconcile::triggers::{
    lists_disowned, may_wait_for, named_after, needs_relist_check, started_by_another, unrecorded_run,
};
use crate::reconcile::{Edit, edit_warning, on_job_updated, on_name_freed, owner_of};

#[derive(Clone)]
pub(super) struct WatchHandler {
    pub(super) shared: Arc<Shared>,
    pub(super) queue: TermQueue<CronJobs>,
    pub(super) finalizers: TermQueue<Finalizers>,
}

impl WatchHandler {
    /// Every change is reconciled at once. That includes an edit of the schedule, whose cutoff has to be stored.
    pub(super) fn on_cronjob(&self, change: Change<CronJobObject>) {
        let Shared { settings, reporter, clock, jobs, .. } = &*self.shared;
        self.shared.table.on_cronjob(&self.shared, &change);
        // Standby replicas emit no events; the leader reports the same object.
        let is_leader = || !self.queue.is_standing_by();
        let changed = match change {
            Change::Unreadable { key, uid, error } if is_leader() => {
                return reporter.report_unreadable(&key, uid, error);
            }
            Change::Applied { old, new, initial } => {
                self.shared.calendars.prepare(&new);
                jobs.forget_recorded(&new);
                if self.shared.options.diagnose && self.shared.role(&new) != Role::Ignores {
                    self.shared.monitor_io.pods.prepare();
                }
                if self.shared.role(&new) != Role::Runs && old.as_ref().is_some_and(|old| old.status != new.status) {
                    self.shared.monitor_io.pods.queues.add_upkeep(settings.flavor, clock.wall());
                }
                let edit = old.and_then(|old| {
                    if is_leader() {
                        reporter.report_events(&new, edit_warning(*settings, &old, &new).as_slice());
                        if self.shared.role(&old) == Role::Runs {
                            reporter.report_erased_requests(&old, &new);
                        }
                    }
                    Edit::between(&old, &new, settings.local_zone, clock.wall()).map(Box::new)
                });
                self.queue.send(new.key.clone(), edit.map_or(Message::Changed(urgency(initial)), Message::Edited));
                new
            }
            Change::Deleted { last } => {
                self.queue.send_gone(last.key.clone(), Message::Changed(Wake::Now));
                last
            }
            _ => return,
        };
        jobs.store.children(&changed.uid).iter().for_each(|job| self.check_finalizer(job));
    }

    pub(super) fn on_job(&self, change: Change<JobObject>) {
        let Shared { settings, cronjobs, .. } = &*self.shared;
        self.shared.table.on_job(&self.shared, &change);
        let owners = |key: &ObjectKey| cronjobs.get(key).map(|cronjob| cronjob.uid.clone());
        if matches!(change, Change::Synced | Change::Relisted) {
            self.shared.jobs.on_listed(self.shared.clock.wall());
        }
        match change {
            Change::Relisted => self.enqueue_if(cronjobs.list(), needs_relist_check, Wake::Listed),
            Change::UnreadableGone { key } => {
                self.enqueue_if(
                    cronjobs.in_namespace(&key.namespace),
                    |cronjob| may_wait_for(cronjob, &key),
                    Wake::Now,
                );
            }
            // An unreadable Job was reported as deleted. Its name still keeps its run from starting twice.
            Change::Synced | Change::Unreadable { .. } => {}
            Change::Applied { old, new, initial } => {
                if old.as_ref().is_none_or(|old| old.start_time != new.start_time) {
                    self.shared.monitor_io.pods.queues.add_job(settings.flavor, &new);
                }
                let keys = match old {
                    None => {
                        if !initial {
                            self.check_creator(&new);
                        }
                        Vec::from_iter(owner_of(settings.flavor, &new, &owners))
                    }
                    Some(old) => on_job_updated(settings.flavor, &old, &new, &owners),
                };
                self.enqueue(keys, urgency(initial));
                self.enqueue_former_owner(&new, urgency(initial));
                self.check_finalizer(&new);
            }
            Change::Deleted { last } => {
                self.remember_deleted(&last);
                self.enqueue(on_name_freed(settings.flavor, &last, &owners), Wake::Now);
                self.enqueue(owner_of(settings.flavor, &last, &owners), Wake::Now);
                self.enqueue_former_owner(&last, Wake::Now);
            }
        }
    }

    /// Enqueues the CronJob that owns `job`, because the Job's Pods or events may have changed its diagnosis.
    pub(super) fn on_findings(&self, job: &ObjectKey) {
        let Some(job) = self.shared.jobs.store.get(job) else { return };
        if let Some(owner) = self.shared.owner(&job).filter(|owner| self.shared.role(owner) != Role::Ignores) {
            if !self.queue.is_standing_by() {
                self.shared.request_namespace(&owner, &job);
            }
            // That CronJob is healthy, so the cause of its old failure can wait for the first history.
            if job.finish.is_some() && self.shared.monitor_io.first_histories.is_sleeping(&owner.key) {
                return;
            }
            self.queue.send(owner.key.clone(), Message::Changed(Wake::Listed));
        }
    }

    /// Enqueues `job` for the removal of its run finalizer, if that may be due.
    pub(super) fn check_finalizer(&self, job: &JobObject) {
        if needs_work(&self.shared, job) && !self.finalizers.is_standing_by() {
            self.finalizers.send(job.key.clone(), ());
        }
    }

    /// Warns if another controller has created a Job for a CronJob that this controller has adopted.
    fn check_creator(&self, job: &JobObject) {
        if self.shared.options.scope == CronJobScope::Marked
            && !self.queue.is_standing_by()
            && let Some(cronjob) = self.shared.owner(job)
            && let Some(event) = started_by_another(&cronjob, job, self.shared.clock.wall())
        {
            tracing::warn!(cronjob = %cronjob.key, "{}", event.message);
            self.shared.reporter.report_events(&cronjob, &[event]);
        }
    }

    /// Keeps the last state of a deleted Job whose start or end its CronJob may not have recorded.
    fn remember_deleted(&self, job: &Arc<JobObject>) {
        let Shared { cronjobs, jobs, clock, .. } = &*self.shared;
        let owner = self.shared.owner(job);
        let is_owner =
            |cronjob: &&Arc<CronJobObject>| job.controller.as_ref().is_some_and(|owner| owner.uid == cronjob.uid);
        let is_manual = job.scheduled_time.is_none() && !job.is_ours;
        let is_foreign = |owner: &&Arc<CronJobObject>| match self.shared.role(owner) {
            Role::Runs => is_manual,
            Role::Observes | Role::Unattended => true,
            Role::Ignores => false,
        };
        // A 404 for the whole collection empties the cache, but it may have come from a proxy. Such deletions are
        // ignored here.
        if let Some(owner) = owner.as_ref().filter(is_owner).filter(is_foreign).filter(|_| jobs.store.has_synced()) {
            jobs.on_observed_deleted(job, owner, clock.wall());
        }
        let is_recorded = owner.as_ref().filter(is_owner).is_some_and(|owner| has_outcome(owner, job));
        let owner = owner.map(|owner| owner.cronjob.clone());
        let unrecorded = unrecorded_run(job, owner.as_deref(), cronjobs.has_synced(), clock.wall());
        let is_listed = owner.is_some_and(|owner| owner.status.active.iter().any(|entry| entry.uid == job.uid));
        if is_listed || unrecorded.is_some() || (job.is_ours && !is_recorded) {
            jobs.on_deleted(job, unrecorded, clock.wall());
        } else if is_recorded {
            self.shared.monitor_io.pods.forget(&job.uid);
        }
    }

    /// Enqueues the CronJob that still lists `job` in `status.active` although it no longer owns it.
    fn enqueue_former_owner(&self, job: &JobObject, wake: Wake) {
        let cronjob = named_after(&job.key).and_then(|key| self.shared.cronjobs.get(&key));
        self.enqueue_if(cronjob, |cronjob| lists_disowned(cronjob, job), wake);
    }

    fn enqueue_if(
        &self,
        cronjobs: impl IntoIterator<Item = Arc<CronJobObject>>,
        test: impl Fn(&CronJob) -> bool,
        wake: Wake,
    ) {
        for cronjob in cronjobs.into_iter().filter(|cronjob| test(cronjob)) {
            self.queue.send(cronjob.key.clone(), Message::Changed(wake));
        }
    }

    fn enqueue(&self, cronjobs: impl IntoIterator<Item = ObjectKey>, wake: Wake) {
        for key in cronjobs {
            self.queue.send(key, Message::Changed(wake));
        }
    }
}

/// Whether the stored history of `cronjob` has the final outcome of its scheduled run `job`.
fn has_outcome(cronjob: &CronJobObject, job: &JobObject) -> bool {
    let run = job.run_of(&cronjob.key.name).and_then(|at| FinishedRun::of(at, job));
    run.is_some_and(|run| !cronjob.history.get().lacks(&run))
}

/// Objects from the initial list are reconciled after those that are due or have changed.
fn urgency(initial: bool) -> Wake {
    if initial { Wake::Listed } else { Wake::Now }
}

//! The Job controller's handlers for the watch events of Jobs and Pods. They enqueue the affected Jobs, and the Pods
//! that may have lost their Job.

use std::sync::Arc;

use super::actor::{BatchJobs, Message};
use super::leftovers::COLLECTED_WITHIN;
use super::orphans::{OrphanKey, Orphans};
use super::shared::Shared;
use crate::cluster::Change;
use crate::controllers::term::TermQueue;
use crate::engine::Wake;
use crate::jobs::{
    Operation, Reaction, on_job_added, on_job_deleted, on_job_updated, on_pod_added, on_pod_deleted, on_pod_updated,
};
use crate::model::{BatchJob, JobObject, ObjectKey, Pod, RequestGroup, Uid};

/// Routes watch events to the Job queue and the orphan queue.
#[derive(Clone)]
pub(super) struct WatchHandler {
    pub(super) shared: Arc<Shared>,
    pub(super) queue: TermQueue<BatchJobs>,
    /// A standby replica sends nothing to this queue, because no worker would drain it. Instead,
    /// [`WatchHandler::enqueue_tracked_pods`] checks all Pods after a failover.
    pub(super) orphans: TermQueue<Orphans>,
}

impl WatchHandler {
    pub(super) fn on_job(&self, of_entry: &Change<JobObject>) {
        let Some(change) = self.shared.jobs.change_of_part(of_entry) else { return };
        match change {
            // A Job that was created and deleted between two lists matters only for its Pods, which have their own
            // watch events.
            Change::Synced | Change::Relisted => {}
            Change::Unreadable { key, uid, error } if !self.queue.is_standing_by() => {
                self.shared.reporter.report_unreadable(&key, uid, error);
            }
            Change::Unreadable { .. } => {}
            // The Pods of an undecodable Job are unknown, so all in the namespace are checked. That costs no request
            // for a Pod whose Job is cached.
            Change::UnreadableGone { key } => self.enqueue_tracked_pods(self.shared.pods.in_namespace(&key.namespace)),
            Change::Applied { old, new, initial } => {
                let reaction = match &old {
                    None => on_job_added(&self.shared.job_scope, &new),
                    Some(old) => on_job_updated(&self.shared.job_scope, old, &new),
                };
                self.send(reaction, initial, RequestGroup::Other);
                if new.finished() && !old.is_some_and(|old| old.finished()) {
                    self.on_job_finished(&new);
                }
            }
            Change::Deleted { last } => {
                // Only the whole entry names the Job's CronJob.
                let group = match of_entry {
                    Change::Deleted { last } => self.shared.backlogs.group_of(last),
                    _ => RequestGroup::Other,
                };
                self.on_job_gone(&last, group);
            }
        }
    }

    /// Removes the actor of a finished Job, and shrinks the cache entries of the Pods that its status has counted.
    fn on_job_finished(&self, job: &BatchJob) {
        if self.shared.job_scope.covers(job) {
            self.queue.send_gone(job.key.clone(), Wake::Listed.into());
        }
        let pods = &self.shared.pods;
        for pod in pods.children(&job.uid) {
            pods.cache.shrink(&pod.key, |cached| cached.counted(&job.uid));
        }
    }

    /// Shrinks the cache entry of a Pod that is counted or listed only after its Job has finished.
    fn shrink_pod(&self, pod: &Pod) {
        let Some(owner) = pod.controller.as_ref().filter(|_| !pod.tracked) else { return };
        let job = self.shared.jobs.get(&ObjectKey::new(pod.key.namespace.clone(), &*owner.name));
        if let Some(job) = job.filter(|job| job.finished()) {
            self.shared.pods.cache.shrink(&pod.key, |cached| cached.counted(&job.uid));
        }
    }

    /// Removes the actor of a deleted Job, and enqueues its Pods for cleanup.
    fn on_job_gone(&self, last: &BatchJob, group: RequestGroup) {
        if self.shared.job_scope.covers(last) {
            self.queue.send_gone(last.key.clone(), Wake::Now.into());
            let (job, uid, version) = (last.key.clone(), last.uid.clone(), last.resource_version.clone());
            self.enqueue_orphan(OrphanKey::Leftovers { job, uid, version }, Wake::After(COLLECTED_WITHIN), group);
        }
        self.send(on_job_deleted(last), false, group);
    }

    pub(super) fn on_pod(&self, change: Change<Pod>) {
        if let Some(scheduler_queue) = &self.shared.scheduler_queue {
            scheduler_queue.on_pod(&change);
        }
        if let Change::Applied { new, .. } = &change {
            self.shrink_pod(new);
        }
        let (reaction, initial) = match change {
            // This includes `Synced`, because Pods may have been deleted while the API server did not serve the kind.
            Change::Synced | Change::Relisted => return self.enqueue_unfinished_jobs(),
            // The reflector has already logged the Pod that cannot be decoded.
            Change::Unreadable { .. } | Change::UnreadableGone { .. } => return,
            Change::Applied { old: None, new, initial } => (on_pod_added(&new, &self.shared.jobs), initial),
            Change::Applied { old: Some(old), new, initial } => {
                (on_pod_updated(&old, &new, &self.shared.jobs), initial)
            }
            Change::Deleted { last } => (on_pod_deleted(&last, &self.shared.jobs), false),
        };
        self.send(reaction, initial, RequestGroup::Other);
    }

    /// Enqueues all unfinished Jobs after the Pods were listed again. A Pod that was created and deleted while the
    /// watch was down is in no cache and no event, but its Job may still expect it. The reconciles of the other Jobs
    /// send no request.
    fn enqueue_unfinished_jobs(&self) {
        for job in self.shared.jobs.list() {
            if !job.finished() {
                self.enqueue(job.key.clone(), Wake::Listed);
            }
        }
    }

    /// Enqueues what `reaction` asks for, and updates its metrics. A standby replica counts too, so that the additions
    /// and removals still match after it has become the leader. `group` applies to the requests for orphaned Pods.
    fn send(&self, reaction: Reaction, initial: bool, group: RequestGroup) {
        self.shared.reporter.count(&reaction);
        let urgency = if initial { Wake::Listed } else { Wake::Now };
        for operation in reaction.operations {
            match operation {
                Operation::Sync(key) => self.enqueue(key, urgency),
                Operation::SyncAfter(key, delay) => self.enqueue(key, Wake::After(delay)),
                Operation::Orphan(key) => self.enqueue_orphan(OrphanKey::Pod(key), urgency, group),
                // The initial list has thousands of finished Jobs, so those without a tracked Pod are skipped. A
                // tracked Pod that is listed later is checked on its own event.
                Operation::Sweep { uid, .. } if initial && !self.has_tracked_pod(&uid) => {}
                Operation::Sweep { namespace, uid, selector } => {
                    self.enqueue_orphan(OrphanKey::OfJob { namespace, uid, selector }, urgency, group);
                }
            }
        }
    }

    fn has_tracked_pod(&self, job: &Uid) -> bool {
        self.shared.pods.children(job).iter().any(|pod| pod.tracked)
    }

    /// Enqueues a Job, unless it has finished or another controller manages it.
    fn enqueue(&self, key: ObjectKey, wake: Wake) {
        if !self.shared.jobs.get(&key).is_some_and(|job| self.shared.job_scope.covers(&job) && !job.finished()) {
            return;
        }
        let is_queued = wake == Wake::Now && self.shared.pods.cache.has_synced() && !self.queue.is_standing_by();
        let pending = if is_queued { self.shared.add_to_backlog(&key) } else { None };
        self.queue.send(key, Message { wake, pending });
    }

    fn enqueue_orphan(&self, orphan_key: OrphanKey, wake: Wake, group: RequestGroup) {
        if !self.orphans.is_standing_by() {
            self.orphans.send(orphan_key, (wake, group));
        }
    }

    /// Enqueues those of `pods` that have the tracking finalizer, because their Job may have been deleted unnoticed.
    pub(super) fn enqueue_tracked_pods(&self, pods: Vec<Arc<Pod>>) {
        for pod in pods {
            if pod.tracked {
                self.enqueue_orphan(OrphanKey::Pod(pod.key.clone()), Wake::Listed, RequestGroup::Other);
            }
        }
    }
}

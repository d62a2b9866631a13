//! What is known of Jobs: those that exist, and runs whose Job came and went.

use std::sync::{Arc, Mutex, PoisonError};

use crate::cluster::Store;
use crate::lru::Lru;
use crate::model::{CronJob, Deletion, Job, JobObject, ObjectKey, Uid, WallTime};
use crate::reconcile::JobCache;

/// How many CronJobs with a vanished run are remembered. Each needs a status that could not be written for as long as its Job lived.
const REMEMBERED: usize = 4096;

/// The cache of Jobs, and its memory.
pub(super) struct Jobs {
    pub(super) store: Store<JobObject>,
    /// By the uid of the CronJob.
    vanished: Mutex<Lru<Uid, WallTime>>,
    /// The last state of Jobs that were deleted before their end was recorded.
    deleted: Mutex<Lru<ObjectKey, Arc<Job>>>,
}

impl Default for Jobs {
    fn default() -> Self {
        Self {
            store: Store::default(),
            vanished: Mutex::new(Lru::new(REMEMBERED)),
            deleted: Mutex::new(Lru::new(REMEMBERED)),
        }
    }
}

impl Jobs {
    /// The Jobs of `cronjob` that are being deleted and whose Pods have ended.
    pub(super) fn ended(&self, cronjob: &CronJob) -> Box<[Uid]> {
        let jobs = self.store.children(&cronjob.uid);
        jobs.iter().filter(|job| job.deletion == Some(Deletion::PodsEnded)).map(|job| job.uid.clone()).collect()
    }

    /// `unrecorded` is the scheduled time of `job` if the status of its CronJob does not cover it.
    pub(super) fn on_deleted(&self, job: &Arc<Job>, unrecorded: Option<WallTime>) {
        let mut deleted = self.deleted.lock().unwrap_or_else(PoisonError::into_inner);
        deleted.get_or_put(job.key.clone(), || job.clone()).clone_from(job);
        let Some((owner, at)) = job.controller.as_ref().zip(unrecorded) else { return };
        let mut vanished = self.vanished.lock().unwrap_or_else(PoisonError::into_inner);
        let newest = vanished.get_or_put(owner.uid.clone(), || at);
        *newest = at.max(*newest);
    }
}

impl JobCache for Jobs {
    fn children(&self, owner: &Uid) -> Vec<Arc<Job>> {
        self.store.children(owner).into_iter().map(|object| object.job.clone()).collect()
    }

    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.store.get(key).map(|object| object.job.clone())
    }

    fn version(&self) -> Option<Box<str>> {
        self.store.version()
    }

    fn knows_gone(&self, key: &ObjectKey, uid: &Uid, version: &str) -> bool {
        self.store.knows_gone(key, uid, version)
    }

    fn last_state(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.deleted.lock().unwrap_or_else(PoisonError::into_inner).get(key).cloned()
    }

    fn vanished(&self, owner: &Uid) -> Option<WallTime> {
        self.vanished.lock().unwrap_or_else(PoisonError::into_inner).get(owner).copied()
    }
}

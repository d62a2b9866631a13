//! One CronJob and its Jobs as shadow mode sees them at one moment.
//!
//! The view that an actor keeps follows the watches only. A dry run applies its simulated writes to a copy, which is
//! thrown away afterwards.

use std::sync::Arc;

use super::Jobs;
use crate::model::{CronJobStatus, Job, ObjectKey, Uid, WallTime};
use crate::plan::CronJobObject;
use crate::reconcile::JobCache;

/// A CronJob, and the Jobs whose controller reference has its uid.
#[derive(Clone, Debug)]
pub(super) struct CronJobView {
    pub(super) cronjob: Arc<CronJobObject>,
    /// Sorted by name, as in the cache.
    pub(super) jobs: Vec<Arc<Job>>,
}

impl CronJobView {
    /// A view of `cronjob` with its currently cached Jobs.
    pub(super) fn of(cronjob: Arc<CronJobObject>, jobs: &Jobs) -> Self {
        let jobs = jobs.children(&cronjob.uid);
        Self { cronjob, jobs }
    }

    /// Whether the controller reference of `job` has the CronJob's uid.
    pub(super) fn owns(&self, job: &Job) -> bool {
        job.controller.as_ref().is_some_and(|owner| owner.uid == self.cronjob.uid)
    }

    pub(super) fn job(&self, uid: &Uid) -> Option<&Arc<Job>> {
        self.jobs.iter().find(|job| job.uid == *uid)
    }

    /// Inserts `job`, replacing an older version of it.
    pub(super) fn put(&mut self, job: Arc<Job>) {
        self.remove(&job.uid);
        let index = self.jobs.partition_point(|other| other.key < job.key);
        self.jobs.insert(index, job);
    }

    pub(super) fn remove(&mut self, uid: &Uid) {
        self.jobs.retain(|job| job.uid != *uid);
    }

    pub(super) fn set_status(&mut self, status: CronJobStatus) {
        if self.cronjob.status != status {
            self.cronjob = Arc::new(self.cronjob.with_status(status));
        }
    }

    /// Undoes the start of the run at `due`: it removes the run's Job and its entry in `status.active`. If
    /// `status.lastScheduleTime` covers the run, it is reset to `last`.
    pub(super) fn undo_start(&mut self, due: WallTime, job: Option<&Uid>, last: Option<WallTime>) {
        let mut status = self.cronjob.status.clone();
        if let Some(uid) = job {
            self.remove(uid);
            status.active.retain(|reference| reference.uid != *uid);
        }
        if status.last_schedule_time >= Some(due) {
            status.last_schedule_time = last;
        }
        self.set_status(status);
    }
}

/// The Job cache that a dry run reads: the view for the CronJob's own Jobs, and the real cache for those of other
/// owners.
pub(super) struct ViewJobCache<'a> {
    pub(super) view: &'a CronJobView,
    pub(super) cache: &'a Jobs,
}

impl JobCache for ViewJobCache<'_> {
    fn children(&self, owner: &Uid) -> Vec<Arc<Job>> {
        let owned = |job: &&Arc<Job>| job.controller.as_ref().is_some_and(|controller| controller.uid == *owner);
        self.view.jobs.iter().filter(owned).cloned().collect()
    }

    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        let own = self.view.jobs.iter().find(|job| job.key == *key).cloned();
        // The cache may be ahead of the view, so the CronJob's own Jobs are never taken from it.
        own.or_else(|| self.cache.get(key).filter(|job| !self.view.owns(job)))
    }
}

//! Finds the CronJob of a Job among those that this process runs.

use std::sync::Arc;

use crate::cache::Cache;
use crate::model::{CronJobSelector, Job, RequestGroup, Role};
use crate::plan::{CronJobObject, Plan};
use crate::reconcile::finalizer::{owner_of, owns};
use crate::schedule::Zone;

/// The cached CronJobs that this process runs.
#[derive(Clone)]
pub(super) struct OwnCronJobs {
    pub(super) cronjobs: Cache<CronJobObject>,
    pub(super) selector: CronJobSelector,
    pub(super) local_zone: Zone,
}

impl OwnCronJobs {
    pub(super) fn owner_of(&self, job: &Job) -> Option<Arc<CronJobObject>> {
        let cronjob = self.cronjobs.get(&owner_of(job)?)?;
        (owns(&cronjob, job) && cronjob.role(self.selector) == Role::Runs).then_some(cronjob)
    }

    /// The group of the requests for `job` and its Pods.
    pub(super) fn group_of(&self, job: &Job) -> RequestGroup {
        // The Job of a manual run has no scheduled time.
        let (Some(cronjob), Some(time)) = (self.owner_of(job), job.scheduled_time.or(job.creation_time)) else {
            return RequestGroup::Other;
        };
        Plan::of(cronjob, None, self.local_zone, time).request_group(time)
    }
}

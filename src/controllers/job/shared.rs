//! The parts of the Job controller that live as long as the process.

use std::sync::Arc;

use super::calls::Calls;
use super::reporter::Reporter;
use crate::cache::{JobView, PodView};
use crate::clock::Clock;
use crate::controllers::backlogs::{Backlogs, PendingReconcile};
use crate::controllers::created_jobs::CreatedJobs;
use crate::controllers::scheduler_queue::SchedulerQueue;
use crate::jobs::Mandate;
use crate::model::{ObjectKey, RequestGroup};

/// The caches, clients and settings that the actors and watch handlers of the Job controller share.
pub(super) struct Shared {
    /// Which Jobs this controller manages.
    pub(super) job_scope: Mandate,
    pub(super) jobs: JobView,
    pub(super) pods: PodView,
    pub(super) calls: Calls,
    pub(super) reporter: Reporter,
    pub(super) clock: Clock,
    pub(super) created: CreatedJobs,
    pub(super) backlogs: Arc<Backlogs>,
    pub(super) scheduler_queue: Option<Arc<SchedulerQueue>>,
}

impl Shared {
    /// The group of the requests for this Job and its Pods.
    pub(super) fn group_of(&self, key: &ObjectKey) -> RequestGroup {
        self.jobs.cache.get(key).map_or(RequestGroup::Other, |job| self.backlogs.group_of(&job))
    }

    /// Adds a reconcile of this Job to the backlog of its CronJob. A finished Job is left out, because it needs no
    /// request.
    pub(super) fn add_to_backlog(&self, key: &ObjectKey) -> Option<Box<PendingReconcile>> {
        let job = self.jobs.cache.get(key).filter(|job| job.finish.is_none())?;
        self.backlogs.add(&job, self.clock.wall())
    }
}

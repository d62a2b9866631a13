//! Implements [`Scheduler`], through which the Job controller and its backlogs look up CronJobs and enqueue them.

use super::actor::{CronJobs, Message};
use super::own_cronjobs::OwnCronJobs;
use crate::controllers::backlogs::Scheduler;
use crate::controllers::term::WeakTermQueue;
use crate::engine::Wake;
use crate::model::{Job, ObjectKey, RequestGroup};

/// The backlogs own this value. It must not hold `Shared` or a strong queue handle, which would form a reference cycle.
pub(super) struct CronJobScheduler {
    pub(super) own_cronjobs: OwnCronJobs,
    pub(super) queue: WeakTermQueue<CronJobs>,
}

impl Scheduler for CronJobScheduler {
    fn cronjob_of(&self, job: &Job) -> Option<ObjectKey> {
        self.own_cronjobs.owner_of(job).map(|cronjob| cronjob.key.clone())
    }

    fn group_of(&self, job: &Job) -> RequestGroup {
        self.own_cronjobs.group_of(job)
    }

    fn enqueue(&self, cronjob: &ObjectKey) {
        self.queue.send(cronjob.clone(), Message::Changed(Wake::Now));
    }
}

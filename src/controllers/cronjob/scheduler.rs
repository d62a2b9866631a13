//! Implements [`Scheduler`], through which the Job controller and its backlogs look up CronJobs and enqueue them.

use std::sync::Arc;

use super::actor::{CronJobs, Message};
use super::coordination::Table;
use super::own_cronjobs::OwnCronJobs;
use crate::controllers::backlogs::Scheduler;
use crate::controllers::term::WeakTermQueue;
use crate::engine::Wake;
use crate::model::{Job, ObjectKey, RequestGroup, WallTime};
use crate::plan::Plan;

/// The backlogs own this value. It must not hold `Shared` or a strong queue handle, which would form a reference cycle.
pub(super) struct CronJobScheduler {
    pub(super) own_cronjobs: OwnCronJobs,
    pub(super) table: Arc<Table>,
    pub(super) queue: WeakTermQueue<CronJobs>,
}

impl Scheduler for CronJobScheduler {
    fn cronjob_of(&self, job: &Job) -> Option<ObjectKey> {
        self.own_cronjobs.owner_of(job).map(|cronjob| cronjob.key.clone())
    }

    fn group_of(&self, job: &Job) -> RequestGroup {
        self.own_cronjobs.group_of(job)
    }

    fn end_can_wait(&self, job: &Job, now: WallTime) -> bool {
        let Some(cronjob) = self.own_cronjobs.owner_of(job) else { return false };
        // A user waits for a manual run or a backfill.
        let Some(scheduled_time) = job.run_of(&cronjob.key.name) else { return false };
        if self.table.has_dependents(&cronjob.key) {
            return false;
        }
        Plan::of(cronjob, None, self.own_cronjobs.local_zone, now).end_can_wait(scheduled_time)
    }

    fn enqueue(&self, cronjob: &ObjectKey) {
        self.queue.send(cronjob.clone(), Message::Changed(Wake::Now));
    }
}

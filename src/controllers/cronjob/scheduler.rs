//! What the backlogs of the Job controller know of CronJobs.

use super::actor::{CronJobs, Message};
use crate::cache::Cache;
use crate::controllers::backlogs::Scheduler;
use crate::controllers::term::WeakTerm;
use crate::engine::Wake;
use crate::model::{CronJobSelector, Job, ObjectKey, Role, WallTime};
use crate::plan::{CronJobObject, Plan};
use crate::reconcile::finalizer::owner_of;
use crate::schedule::Zone;

/// It holds nothing that holds the backlogs, which would be a cycle.
pub(super) struct CronJobScheduler {
    pub(super) cronjobs: Cache<CronJobObject>,
    pub(super) selector: CronJobSelector,
    pub(super) local_zone: Zone,
    pub(super) term: WeakTerm<CronJobs>,
}

impl Scheduler for CronJobScheduler {
    fn cronjob_of(&self, job: &Job) -> Option<ObjectKey> {
        let cronjob = self.cronjobs.get(&owner_of(job)?)?;
        let is_owner = job.controller.as_ref().is_some_and(|owner| owner.uid == cronjob.uid);
        (is_owner && cronjob.role(self.selector) == Role::Runs).then(|| cronjob.key.clone())
    }

    fn next_run(&self, cronjob: &ObjectKey, time: WallTime) -> Option<WallTime> {
        let plan = Plan::of(self.cronjobs.get(cronjob)?, None, self.local_zone, time);
        let agenda = plan.running()?;
        let next = agenda.times_after(agenda.scheduled_by(time)).next()?;
        Some(agenda.start_time(next))
    }

    fn enqueue(&self, cronjob: &ObjectKey) {
        self.term.send(cronjob.clone(), Message::Changed(Wake::Now));
    }
}

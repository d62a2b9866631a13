//! Checks a create or a deletion again when it leaves the client's queue, which can be minutes after the decision
//! (rule `checked-when-sent`).

use std::sync::Arc;

use super::ReconcileState;
use super::phase::{Purpose, Starting, Stop};
use crate::model::{Job, Reason, WallTime};
use crate::plan::{Calendar, CronJobObject, RunId};
use crate::reconcile::ledger::Observation;

/// The state of the process at the moment when a request could be sent.
pub(crate) struct Present {
    pub(crate) time: WallTime,
    /// The cached CronJob, unless it has been deleted.
    pub(crate) cronjob: Option<Arc<CronJobObject>>,
    pub(crate) calendar: Option<Arc<Calendar>>,
    pub(crate) is_stopping: bool,
}

impl ReconcileState<'_> {
    /// Whether the decision behind a request still stands.
    pub(super) fn stands(&self, purpose: Purpose<'_>, present: &Present) -> bool {
        let may_delete = || !present.is_stopping && self.asks_for_the_same(present);
        match purpose {
            Purpose::Create(starting) => self.may_still_start(starting, present),
            Purpose::DeleteReplaced(starting, job) => {
                self.may_still_start(starting, present) && !self.has_finished_since(job)
            }
            Purpose::DeleteOverdue(job) => may_delete() && !self.has_finished_since(job),
            Purpose::DeleteOld { .. } => may_delete(),
            _ => true,
        }
    }

    fn may_still_start(&self, starting: Starting<'_>, present: &Present) -> bool {
        // A run that has replaced a Job is not left to the next leader, for which it may be too late.
        if present.is_stopping && !starting.has_replaced {
            return false;
        }
        if !self.asks_for_the_same(present) || present.calendar.as_ref() != self.plan.calendar() {
            return false;
        }
        let RunId::Scheduled(at) = starting.run else { return true };
        let is_recorded = self.changed_cronjob(present).is_some_and(|new| new.status.last_schedule_time >= Some(*at));
        let is_frozen = self.plan.pending_runs().is_ok_and(|pending_runs| pending_runs.is_frozen(present.time));
        !is_recorded && !is_frozen && !self.is_too_late(starting, present.time)
    }

    fn is_too_late(&self, starting: Starting<'_>, time: WallTime) -> bool {
        self.deadline_of_create(starting).is_some_and(|deadline| deadline <= time)
    }

    /// Whether the CronJob exists, and differs from `base` at most in what does not affect a decision, such as its
    /// status and its run history.
    fn asks_for_the_same(&self, present: &Present) -> bool {
        let Some(new) = self.changed_cronjob(present) else { return present.cronjob.is_some() };
        let old = &*self.base;
        (&new.uid, new.deleting, &new.spec) == (&old.uid, old.deleting, &old.spec)
            && (new.adoption, &new.policy, new.job_controller) == (old.adoption, &old.policy, old.job_controller)
    }

    /// The cached CronJob, if it has changed since this reconcile began. The old one may be older than `base`.
    fn changed_cronjob<'p>(&self, present: &'p Present) -> Option<&'p CronJobObject> {
        present.cronjob.as_deref().filter(|cronjob| cronjob.resource_version != self.cached.resource_version)
    }

    fn has_finished_since(&self, job: &Job) -> bool {
        job.finish.is_none() && self.cache.get(&job.key).is_some_and(|new| new.uid == job.uid && new.finish.is_some())
    }

    /// Ends the reconcile after the start of a run was withdrawn. The next one decides again, and does the writes.
    pub(super) fn decide_again(&mut self, starting: Starting<'_>) -> Stop {
        match starting.run {
            RunId::Scheduled(at) if self.is_too_late(starting, self.time) => {
                self.observe(*at, Observation::Blocked(Reason::Backlog.into()));
            }
            _ => self.memory.keeps_place = true,
        }
        self.has_put_off = true;
        self.requeue_by(Some(self.time));
        Stop::Everything
    }
}

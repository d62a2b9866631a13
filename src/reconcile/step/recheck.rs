//! Checks a create or a deletion again when it leaves the client's queue, which can be minutes after the decision
//! (rule `checked-when-sent`).

use std::sync::Arc;

use super::drafts::Drafts;
use super::inputs::Inputs;
use super::outcomes::observe;
use super::phase::{PhaseContext, Purpose, Starting, Stop};
use super::priority::deadline_of_create;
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

/// Whether the decision behind a request still stands.
pub(super) fn stands(inputs: &Inputs<'_>, drafts: &Drafts<'_>, purpose: Purpose<'_>, present: &Present) -> bool {
    let may_delete = || !present.is_stopping && asks_for_the_same(inputs, present);
    match purpose {
        Purpose::Create(starting) => may_still_start(inputs, drafts, starting, present),
        Purpose::DeleteReplaced(starting, job) => {
            may_still_start(inputs, drafts, starting, present) && !has_finished_since(inputs, job)
        }
        Purpose::DeleteOverdue(job) => may_delete() && !has_finished_since(inputs, job),
        Purpose::DeleteOld => may_delete(),
        _ => true,
    }
}

fn may_still_start(inputs: &Inputs<'_>, drafts: &Drafts<'_>, starting: Starting<'_>, present: &Present) -> bool {
    // A run that has replaced a Job is not left to the next leader, for which it may be too late.
    if present.is_stopping && !starting.has_replaced {
        return false;
    }
    if !asks_for_the_same(inputs, present) || present.calendar.as_ref() != inputs.plan.calendar() {
        return false;
    }
    let RunId::Scheduled(at) = starting.run else { return true };
    let is_recorded = changed_cronjob(inputs, present).is_some_and(|new| new.status.last_schedule_time >= Some(*at));
    let is_frozen = inputs.plan.pending_runs().is_ok_and(|pending_runs| pending_runs.is_frozen(present.time));
    !is_recorded && !is_frozen && !is_too_late(inputs, drafts, starting, present.time)
}

fn is_too_late(inputs: &Inputs<'_>, drafts: &Drafts<'_>, starting: Starting<'_>, time: WallTime) -> bool {
    deadline_of_create(inputs, drafts, starting).is_some_and(|deadline| deadline <= time)
}

/// Whether the CronJob exists, and differs from `base` at most in what does not affect a decision, such as its
/// status and its run history.
fn asks_for_the_same(inputs: &Inputs<'_>, present: &Present) -> bool {
    let Some(new) = changed_cronjob(inputs, present) else { return present.cronjob.is_some() };
    let old = &*inputs.base;
    (&new.uid, new.deleting, &new.spec) == (&old.uid, old.deleting, &old.spec)
        && (new.adoption, &new.policy, new.job_controller) == (old.adoption, &old.policy, old.job_controller)
}

/// The cached CronJob, if it has changed since this reconcile began. The old one may be older than `base`.
fn changed_cronjob<'p>(inputs: &Inputs<'_>, present: &'p Present) -> Option<&'p CronJobObject> {
    present.cronjob.as_deref().filter(|cronjob| cronjob.resource_version != inputs.cached.resource_version)
}

fn has_finished_since(inputs: &Inputs<'_>, job: &Job) -> bool {
    job.finish.is_none() && inputs.cache.get(&job.key).is_some_and(|new| new.uid == job.uid && new.finish.is_some())
}

/// Ends the reconcile after the start of a run was withdrawn. The next one decides again, and does the writes.
pub(super) fn decide_again(cx: &mut PhaseContext<'_, '_>, starting: Starting<'_>) -> Stop {
    match starting.run {
        RunId::Scheduled(at) if is_too_late(cx.inputs, cx.drafts, starting, cx.inputs.time) => {
            observe(cx, *at, Observation::Blocked(Reason::Backlog.into()));
        }
        _ => cx.drafts.memory.keeps_place = true,
    }
    cx.outputs.has_put_off = true;
    cx.outputs.requeue_by(Some(cx.inputs.time));
    Stop::Everything
}

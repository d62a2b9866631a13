//! Whether a run waits for a request of a reconcile, its position in the queue, and when it is withdrawn.

use super::backlog::{LASTING_OVERLOAD, end_of_deletion_wait, is_far_behind, shifted, status_write_expiry};
use super::drafts::Drafts;
use super::inputs::Inputs;
use super::observed::HORIZON;
use super::phase::{Purpose, Starting};
use super::status::StatusDraft;
use crate::model::{Class, RequestGroup, Role, WallTime};
use crate::plan::RunId;
use crate::reconcile::request::{Expiry, Priority, Protection};

/// What waits for a request, besides the phase that sends it.
#[derive(Clone, Copy)]
pub(super) struct Waiting<'r> {
    /// The scheduled time for which a Job may still be created.
    pub(super) scheduled_run: Option<WallTime>,
    /// A manual run or a run of a backfill that may still start.
    pub(super) requested_run: Option<&'r RunId>,
    /// When the next reconcile has work, other than at the next scheduled time.
    pub(super) requeue_at: Option<WallTime>,
}

pub(super) fn priority(
    inputs: &Inputs<'_>,
    drafts: &Drafts<'_>,
    purpose: Purpose<'_>,
    waiting: Waiting<'_>,
) -> Priority {
    let group = group_of(inputs, drafts, purpose);
    let frees_worker = frees_worker(inputs, purpose, group);
    Priority { group, frees_worker, ..within_group(inputs, drafts, purpose, waiting) }
}

/// The runs of a burst wait for their creates without a worker, so that a time-sensitive run of the same namespace gets
/// one. For time-sensitive runs the workers limit how many creates can become stale in the queue, and without a
/// finalizer they limit how many runs a crash can repeat.
fn frees_worker(inputs: &Inputs<'_>, purpose: Purpose<'_>, group: RequestGroup) -> bool {
    let waits_for_create = matches!(purpose, Purpose::Create(_) | Purpose::DeleteReplaced(..));
    waits_for_create && group == RequestGroup::Other && inputs.protection != Protection::RecordAtOnce
}

fn group_of(inputs: &Inputs<'_>, drafts: &Drafts<'_>, purpose: Purpose<'_>) -> RequestGroup {
    if inputs.role(drafts.memory) != Role::Runs {
        return RequestGroup::Other;
    }
    match purpose.run_to_create() {
        Some(RunId::Scheduled(at)) => inputs.plan.request_group(*at),
        _ => inputs.plan.request_group(inputs.now),
    }
}

fn within_group(inputs: &Inputs<'_>, drafts: &Drafts<'_>, purpose: Purpose<'_>, waiting: Waiting<'_>) -> Priority {
    match purpose {
        Purpose::Create(starting) => {
            Priority { send_by: deadline_of_create(inputs, drafts, starting), ..for_start_of(inputs, drafts, starting) }
        }
        Purpose::DeleteReplaced(starting, _) => {
            Priority { precedes_create: true, ..for_start_of(inputs, drafts, starting) }
        }
        Purpose::ReadReplaced(starting) | Purpose::ReadExisting(starting) => for_start_of(inputs, drafts, starting),
        Purpose::Confirm(run) => for_start_of(inputs, drafts, Starting::new(run)),
        // Until this is written, a crash or another controller could repeat the run.
        Purpose::RecordLost => Priority::at_once(Class::First),
        Purpose::WriteStatus
            if inputs.protection == Protection::RecordAtOnce && records_start(inputs, &drafts.status) =>
        {
            Priority::at_once(Class::First)
        }
        Purpose::WriteStatus => {
            let expiry = status_write_expiry(inputs, drafts).map(Expiry::At);
            Priority { expiry, ..Priority::default() }
        }
        Purpose::WriteHistory => for_history(inputs, drafts, waiting.requeue_at),
        Purpose::DeleteOld => for_old_job(inputs, drafts, waiting.scheduled_run),
        Purpose::Refresh => Priority { expiry: Some(Expiry::NewVersion), ..before_decision(inputs, drafts, waiting) },
        Purpose::Decision | Purpose::DeleteOverdue(_) => before_decision(inputs, drafts, waiting),
    }
}

/// When it is too late to request the Job of a run. One that has just replaced a Job starts regardless.
pub(super) fn deadline_of_create(inputs: &Inputs<'_>, drafts: &Drafts<'_>, starting: Starting<'_>) -> Option<WallTime> {
    if starting.has_replaced { None } else { deadline_of(inputs, drafts, starting.run) }
}

pub(super) fn deadline_of(inputs: &Inputs<'_>, drafts: &Drafts<'_>, run: &RunId) -> Option<WallTime> {
    let RunId::Scheduled(at) = run else { return None };
    drafts.pending_runs(inputs)?.deadline_of(*at)
}

/// The earliest deadline goes first. A run with a late deadline or none is treated as if it had one of
/// [`LASTING_OVERLOAD`], so that it is not overtaken for ever.
fn class_of(inputs: &Inputs<'_>, drafts: &Drafts<'_>, run: &RunId) -> Class {
    let due = if let RunId::Scheduled(at) = run { inputs.start_time(*at) } else { inputs.now };
    let latest = shifted(due, LASTING_OVERLOAD);
    Class::Start(deadline_of(inputs, drafts, run).map_or(latest, |deadline| deadline.min(latest)))
}

fn for_start_of(inputs: &Inputs<'_>, drafts: &Drafts<'_>, starting: Starting<'_>) -> Priority {
    let has_had_its_turn = inputs.keeps_place || starting.has_replaced;
    let class = if has_had_its_turn { Class::First } else { class_of(inputs, drafts, starting.run) };
    Priority::at_once(class)
}

/// For a request without which the reconcile cannot decide. It is needed when the next run is.
fn before_decision(inputs: &Inputs<'_>, drafts: &Drafts<'_>, waiting: Waiting<'_>) -> Priority {
    let due_run = waiting.scheduled_run.map(RunId::Scheduled);
    if let Some(run) = due_run.as_ref().or(waiting.requested_run) {
        return for_start_of(inputs, drafts, Starting::new(run));
    }
    let next_run = drafts.first_due(inputs);
    Priority { class: next_run.map(Class::Start), ..Priority::default() }
}

fn for_old_job(inputs: &Inputs<'_>, drafts: &Drafts<'_>, pending_run: Option<WallTime>) -> Priority {
    let Some(at) = pending_run else {
        let expiry = drafts.first_due(inputs).map(|due| Expiry::At(inputs.not_at_once(due)));
        return Priority { expiry, ..Priority::default() };
    };
    let priority = Priority::at_once(class_of(inputs, drafts, &RunId::Scheduled(at)));
    if is_far_behind(inputs, drafts.memory) {
        Priority { send_by: Some(end_of_deletion_wait(inputs, drafts, at)), ..priority }
    } else {
        Priority { expiry: Some(Expiry::At(inputs.not_at_once(inputs.time))), ..priority }
    }
}

/// No run ever waits for a write of the run history alone.
fn for_history(inputs: &Inputs<'_>, drafts: &Drafts<'_>, requeue_at: Option<WallTime>) -> Priority {
    if inputs.role(drafts.memory) != Role::Runs {
        // The gate's prediction holds only for a short time.
        let (send_by, expiry) = (inputs.not_at_once(inputs.time), Expiry::At(inputs.time + HORIZON));
        return Priority { send_by: Some(send_by), expiry: Some(expiry), ..Priority::default() };
    }
    let next_run = drafts.valid_pending_runs(inputs).and_then(|pending_runs| pending_runs.next_due());
    let next_reconcile = next_run.into_iter().chain(requeue_at).min();
    let expiry = Expiry::NextMessage(next_reconcile.map(|time| inputs.not_at_once(time)));
    Priority { expiry: Some(expiry), ..Priority::default() }
}

fn records_start(inputs: &Inputs<'_>, status: &StatusDraft) -> bool {
    status.last_schedule_time() > inputs.base.status.last_schedule_time
}

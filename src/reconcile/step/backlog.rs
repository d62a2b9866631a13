//! Backpressure for a CronJob under lasting overload (rule `own-backlog-first`).
//!
//! A run goes ahead of the writes for its CronJob's earlier runs, until those have waited for [`LASTING_OVERLOAD`].
//! From then on the run waits for them. They are the Job controller's requests, the CronJob's status write, and the
//! deletion of a Job beyond the history limits.

use std::num::NonZeroU32;

use chrono::TimeDelta;

use super::TOLERATED_DELAY;
use super::admission::at_capacity;
use super::drafts::Drafts;
use super::inputs::Inputs;
use super::outcomes::observe;
use super::outputs::Outputs;
use super::phase::PhaseContext;
use crate::model::{Reason, WallTime};
use crate::plan::PendingRuns;
use crate::reconcile::ledger::Observation;
use crate::reconcile::memory::Memory;

/// An outage that is shorter than this costs no run.
pub(super) const LASTING_OVERLOAD: TimeDelta = TimeDelta::minutes(5);

/// A run stops waiting this long before its starting deadline, so that its reconcile begins in time.
const BEFORE_DEADLINE: TimeDelta = TimeDelta::seconds(5);

/// How long a run waits for a deletion to be sent.
const LONGEST_DELETION_WAIT: TimeDelta = TimeDelta::seconds(60);

/// Returns whether the run at `at` waits for a reconcile of the Job controller that was queued for `age` when the
/// run became due, and records that.
pub(super) fn waits_for_backlog(
    cx: &mut PhaseContext<'_, '_>,
    pending_runs: &PendingRuns,
    at: WallTime,
    age: TimeDelta,
) -> bool {
    let Some(since) = cx.inputs.backlog_since else { return false };
    let queued_before = shifted(pending_runs.start_time(at), -age);
    let end = end_of_wait(pending_runs, at);
    if since >= queued_before || end.is_some_and(|end| end <= cx.inputs.now) {
        return false;
    }
    cx.outputs.awaits_backlog_before = Some(queued_before);
    cx.outputs.requeue_by(end);
    observe(cx, at, Observation::Blocked(Reason::Backlog.into()));
    true
}

/// Records that a write was withdrawn, and is left to a later reconcile.
pub(super) fn fall_behind(inputs: &Inputs<'_>, memory: &mut Memory, outputs: &mut Outputs) {
    let now_s = u32::try_from(inputs.time.timestamp()).ok().and_then(NonZeroU32::new);
    memory.behind_since_s = memory.behind_since_s.into_iter().chain(now_s).min();
    outputs.has_put_off = true;
}

pub(super) fn note_if_caught_up(memory: &mut Memory, outputs: &Outputs) {
    let has_failed = outputs.outcome.error.is_some() || memory.runs.journal.retry_at().is_some();
    if !outputs.has_put_off && !has_failed {
        memory.behind_since_s = None;
    }
}

/// Whether the actor's own writes have made way for runs for [`LASTING_OVERLOAD`].
pub(super) fn is_far_behind(inputs: &Inputs<'_>, memory: &Memory) -> bool {
    let behind_s = |since_s: NonZeroU32| inputs.time.timestamp() - i64::from(since_s.get());
    memory.behind_since_s.is_some_and(|since_s| behind_s(since_s) >= LASTING_OVERLOAD.num_seconds())
}

/// When to withdraw the status write for the next run. The status write for that run then records both.
pub(super) fn status_write_expiry(inputs: &Inputs<'_>, drafts: &Drafts<'_>) -> Option<WallTime> {
    let pending_runs = drafts.valid_pending_runs(inputs).filter(|_| !inputs.base.spec.suspend)?;
    let next = pending_runs.next_scheduled()?;
    let end = if is_far_behind(inputs, drafts.memory) {
        end_of_wait(&pending_runs, next)?
    } else {
        pending_runs.start_time(next)
    };
    Some(inputs.not_at_once(end))
}

/// Until when the run scheduled at `at` waits for the deletion of an old Job to be sent.
pub(super) fn end_of_deletion_wait(inputs: &Inputs<'_>, drafts: &Drafts<'_>, at: WallTime) -> WallTime {
    let longest = shifted(inputs.now, LONGEST_DELETION_WAIT);
    let end = drafts.pending_runs(inputs).and_then(|pending_runs| end_of_wait(&pending_runs, at));
    inputs.not_at_once(end.map_or(longest, |end| end.min(longest)))
}

/// Returns whether the next run has waited for the status write that has just succeeded, and records that.
pub(super) fn has_delayed_next_run(cx: &mut PhaseContext<'_, '_>) -> bool {
    if cx.inputs.time - cx.inputs.now <= TOLERATED_DELAY
        || cx.inputs.base.spec.suspend
        || at_capacity(cx.inputs, &cx.drafts.status).is_some()
    {
        return false;
    }
    let Some(pending_runs) = cx.drafts.valid_pending_runs(cx.inputs) else { return false };
    let Some(at) = pending_runs.next_scheduled() else { return false };
    let has_waited = cx.inputs.time - pending_runs.start_time(at) > TOLERATED_DELAY;
    // A run that is held for another reason would not have started either.
    if !has_waited || cx.drafts.history().scheduling.blocked.is_some() {
        return false;
    }
    observe(cx, at, Observation::Blocked(Reason::Backlog.into()));
    true
}

/// When the run scheduled at `at` stops waiting and starts, regardless of the backlog. `None` if it has no deadline.
fn end_of_wait(pending_runs: &PendingRuns, at: WallTime) -> Option<WallTime> {
    let deadline = pending_runs.deadline_of(at)?;
    Some(pending_runs.start_time(at).max(shifted(deadline, -BEFORE_DEADLINE)))
}

/// Adds `by` to `time`, or returns `time` unchanged on overflow.
pub(super) fn shifted(time: WallTime, by: TimeDelta) -> WallTime {
    time.checked_add_signed(by).unwrap_or(time)
}

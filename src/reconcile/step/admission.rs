//! Decides whether a CronJob's pending scheduled run starts now, given the policy annotations, the starting deadline
//! and the concurrency policy. A run that does not start is recorded as blocked or skipped.

use std::ops::ControlFlow::{Break, Continue};

use chrono::TimeDelta;

use super::TOLERATED_DELAY;
use super::backlog::{LASTING_OVERLOAD, waits_for_backlog};
use super::coordination::{follows_upstreams, has_slot};
use super::create::{Launch, jobs_to_replace};
use super::drafts::Drafts;
use super::inputs::Inputs;
use super::outcomes::observe;
use super::phase::{Flow, Next, Phase, PhaseContext, Purpose};
use super::preconditions::check_preconditions;
use super::skips::{policy_reason, skip_before, skip_through};
use super::status::StatusDraft;
use crate::model::{Blocked, ObjectReference, Policy, Reason, SkipCause, WallTime, job_name};
use crate::plan::{Budget, MissedRuns, PendingRuns, RunId};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::ReconcileResponse;
use crate::schedule::{Missed, MissedKind};

/// The phase that starts the scheduled run, if one is due and may start.
pub(super) struct StartScheduled(Launch);

impl StartScheduled {
    pub(super) fn begin(cx: &mut PhaseContext<'_, '_>) -> Flow<Self> {
        let (pending_runs, due) = check_preconditions(cx)?;
        let Some(at) = admit(cx, &pending_runs, due) else {
            return Break(cx.outputs.stop_with_timer());
        };
        Continue(Self(Launch::new(RunId::Scheduled(at), jobs_to_replace(cx.inputs, &cx.drafts.status, cx.outputs))))
    }
}

impl Phase for StartScheduled {
    fn advance(&mut self, cx: &mut PhaseContext<'_, '_>) -> Next {
        self.0.advance(cx)
    }

    fn on_response(&mut self, cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) -> Flow {
        self.0.on_response(cx, response)
    }

    fn purpose(&self) -> Purpose<'_> {
        self.0.purpose()
    }
}

/// What the wait after a failover leaves of a deadline, because all runs that have waited then queue at once.
const TIME_TO_START: TimeDelta = TimeDelta::seconds(30);

/// Returns the scheduled time of the run to start, and records what happens to the other pending runs.
fn admit(cx: &mut PhaseContext<'_, '_>, pending_runs: &PendingRuns, due: Missed) -> Option<WallTime> {
    let missed_runs = cx.inputs.base.policy().missed_runs;
    if cx.inputs.base.policy.is_some() && skip_by_policy(cx, pending_runs) {
        end_block(cx.inputs, cx.drafts);
        return None;
    }
    let Some(newest) = due.newest else {
        report_miss(cx, pending_runs);
        end_block(cx.inputs, cx.drafts);
        return None;
    };
    if due.kind == MissedKind::Many && missed_runs == MissedRuns::Latest {
        observe(cx, newest, Observation::ManyMissed);
    }
    let at = pending_runs.oldest_to_catch_up(&mut Budget::full()).unwrap_or(newest);
    if is_recorded(cx.inputs, &cx.drafts.status, at) || pending_runs.is_taken(at) {
        return None;
    }
    skip_before(cx, pending_runs, at);
    if let Some(end) = pending_runs.held_by_freeze_until(cx.inputs.time) {
        cx.drafts.memory.runs.journal.set_blocked(None);
        cx.outputs.requeue_by(Some(end).filter(|end| *end < WallTime::MAX_UTC));
        return None;
    }
    if !follows_upstreams(cx, pending_runs, at) {
        return None;
    }
    let blocker = at_capacity(cx.inputs, &cx.drafts.status);
    // A blocked run waits anyway, unless `missed-runs: skip` would skip it at once. In that case the Job that
    // blocks it may already have ended, with its status write still queued in the Job controller.
    let age = if blocker.is_none() { LASTING_OVERLOAD } else { TOLERATED_DELAY };
    if (blocker.is_none() || missed_runs == MissedRuns::Skip) && waits_for_backlog(cx, pending_runs, at, age) {
        return None;
    }
    if let Some(cause) = blocker {
        observe(cx, at, Observation::Blocked(cause));
        if missed_runs == MissedRuns::Skip {
            close(cx, pending_runs, at);
        }
        return None;
    }
    let replaces = cx.inputs.base.spec.policy == Policy::Replace && !cx.drafts.status.active().is_empty();
    if replaces && let Some(until) = end_of_failover_wait(cx.inputs, pending_runs, at) {
        cx.outputs.requeue_by(Some(until));
        return None;
    }
    let may_start = !matches!(missed_runs, MissedRuns::All { .. }) || may_catch_up(cx.inputs, cx.drafts, newest);
    if !may_start || !has_slot(cx, &RunId::Scheduled(at)) {
        return None;
    }
    // This check is the last, so that a run whose wait outlasts a change freeze starts, however often the CronJob
    // is reconciled meanwhile.
    if pending_runs.is_frozen(cx.inputs.time) {
        skip_for(cx, pending_runs, at, Reason::Calendar.into());
        return None;
    }
    Some(at)
}

/// Until when the run scheduled at `at` spares a Job that may have finished during an outage (rule
/// `outage-spares-jobs`). A longer deadline never leaves less time after the wait than a shorter one.
fn end_of_failover_wait(inputs: &Inputs<'_>, pending_runs: &PendingRuns, at: WallTime) -> Option<WallTime> {
    let until = inputs.job_status_stale_until()?;
    let failover = inputs.failover?;
    let Some(deadline) = pending_runs.deadline_of(at) else { return Some(until) };
    // Replacing a Job that has succeeded would report it as a failure. Its completion ends the wait.
    let time_to_start = if failover.has_uncounted_success {
        ((deadline - failover.at) / 2).max(TOLERATED_DELAY)
    } else {
        TIME_TO_START
    };
    Some(until.min(deadline - time_to_start)).filter(|end| *end > inputs.now)
}

/// Skips the run scheduled at `at` for good, for a `cause` that cannot be derived later.
pub(super) fn skip_for(cx: &mut PhaseContext<'_, '_>, pending_runs: &PendingRuns, at: WallTime, cause: SkipCause) {
    let upstream = cause.upstream().cloned();
    observe(cx, at, Observation::Blocked(cause));
    close(cx, pending_runs, at);
    // Under `missed-runs: all`, a later run may be pending. It has waited for the same upstream, behind this one.
    let has_later_run = pending_runs.newest() > Some(at);
    let wait = upstream.filter(|_| has_later_run).map(|name| SkipCause::with_job(Reason::Dependency, Some(name)));
    cx.drafts.memory.runs.journal.set_blocked(wait.map(|cause| Blocked { since: at, cause }));
    cx.outputs.requeue_by(has_later_run.then_some(cx.inputs.now));
}

/// Returns whether no run starts because a policy annotation, such as an exclusion or a pause, skips the newest.
fn skip_by_policy(cx: &mut PhaseContext<'_, '_>, pending_runs: &PendingRuns) -> bool {
    let Some(newest) = pending_runs.newest().filter(|at| !pending_runs.is_taken(*at)) else { return false };
    let Some(reason) = policy_reason(cx.inputs, cx.drafts, pending_runs, newest) else { return false };
    if matches!(reason, Reason::Calendar | Reason::NotAfter) && pending_runs.candidate(&mut Budget::full()).is_some() {
        return false;
    }
    match pending_runs.oldest_to_catch_up(&mut Budget::full()).filter(|_| reason != Reason::Failures) {
        // Skips are recorded in order, so this one has to wait for the older runs.
        Some(owed) => skip_before(cx, pending_runs, owed),
        None => close(cx, pending_runs, newest),
    }
    true
}

/// Skips the runs up to `at` for good, even if the policy is removed later.
fn close(cx: &mut PhaseContext<'_, '_>, pending_runs: &PendingRuns, at: WallTime) {
    skip_through(cx, pending_runs, at);
    cx.drafts.memory.runs.note(at, Observation::Closed);
}

/// Whether the next run may start under `missed-runs: all`. Each run is recorded in the status before the next
/// starts, so that a crash leaves at most one unrecorded. Under Replace, a Job that was created since the `newest`
/// scheduled time is not replaced; otherwise the missed runs would replace each other.
fn may_catch_up(inputs: &Inputs<'_>, drafts: &Drafts<'_>, newest: WallTime) -> bool {
    let is_recent =
        drafts.children.iter().any(|job| drafts.status.is_active(&job.uid) && job.creation_time >= Some(newest));
    drafts.status.last_schedule_time() == inputs.base.status.last_schedule_time
        && !(inputs.base.spec.policy == Policy::Replace && is_recent)
}

/// Why the active Jobs block another run (Forbid or `max-active`), if they do.
pub(super) fn at_capacity(inputs: &Inputs<'_>, status: &StatusDraft) -> Option<SkipCause> {
    inputs.plan.blocker(status.active().iter().map(|entry| &*entry.name))
}

/// Handles pending runs that are all past their deadline. The newest is reported as missed, unless active Jobs
/// blocked it (rule `miss-speaks`).
fn report_miss(cx: &mut PhaseContext<'_, '_>, pending_runs: &PendingRuns) {
    let Some(at) = pending_runs.newest().filter(|at| !pending_runs.is_taken(*at)) else { return };
    skip_through(cx, pending_runs, at);
    let recorded = cx.drafts.history().skipped_at(at).map(|runs| runs.cause.clone());
    let blocked = at_capacity(cx.inputs, &cx.drafts.status)
        .filter(|_| cx.inputs.no_leader_since(at).is_none())
        .or(recorded.filter(|cause| cause.reason.is_concurrency()));
    observe(cx, at, blocked.map_or(Observation::Expired, Observation::Blocked));
}

/// Clears the recorded reason why runs are blocked, because no run is waiting. A concurrency limit stays while it
/// is still reached. A failed creation stays too, because only the next run can show that the problem is over.
fn end_block(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>) {
    let blocked = drafts.history().scheduling.blocked.as_ref();
    let remains = |reason: Reason| {
        reason == Reason::CreateFailed || reason.is_concurrency() && at_capacity(inputs, &drafts.status).is_some()
    };
    if blocked.is_some_and(|blocked| !remains(blocked.cause.reason)) {
        drafts.memory.runs.journal.set_blocked(None);
    }
}

/// Whether the status already records this run, in `active` or in `lastScheduleTime`.
fn is_recorded(inputs: &Inputs<'_>, status: &StatusDraft, at: WallTime) -> bool {
    let name = job_name(&inputs.base.key.name, at);
    let is_its_job = |entry: &ObjectReference| *entry.name == *name && *entry.namespace == *inputs.base.key.namespace;
    status.active().iter().any(is_its_job) || status.last_schedule_time() >= Some(at)
}

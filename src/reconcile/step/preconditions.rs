//! The checks that come before a CronJob's scheduled run is considered: deletion, suspension, and an invalid schedule,
//! time zone or annotation. If all pass, `admission.rs` decides whether the due run starts.

use std::ops::ControlFlow::{Break, Continue};

use chrono::TimeDelta;

use super::inputs::Inputs;
use super::limits::update_pause;
use super::outcomes::{mark_started, observe, observe_gone, observe_unlisted};
use super::outputs::Outputs;
use super::phase::{Flow, PhaseContext, Stop};
use super::problems::report_problems;
use super::skips::{first_unsettled, skip_replaced_schedule};
use super::status::StatusDraft;
use crate::model::{EventType, InvalidReason, Reason, masked, timestamp};
use crate::plan::{InvalidSchedule, PendingRuns, RunHold};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::ledger::Observation;
use crate::reconcile::memory::Memory;
use crate::reconcile::request::CronJobValidity;
use crate::schedule::{Missed, quote};

/// `lastScheduleTime` may be this far in the future without a Warning.
const AHEAD_BY: TimeDelta = TimeDelta::minutes(1);

/// Runs the checks in order, and returns the pending runs with those that are due. The first check that fails ends
/// the reconcile, except for the final writes.
pub(super) fn check_preconditions(cx: &mut PhaseContext<'_, '_>) -> Flow<(PendingRuns, Missed)> {
    cx.outputs.validity = CronJobValidity::Valid;
    if cx.inputs.base.deleting {
        return Break(Stop::Deciding);
    }
    record_vanished_run(cx);
    observe_unlisted(cx);
    skip_replaced_schedule(cx);
    cx.drafts.memory.runs.journal.confirm_ping(cx.inputs.base.policy().ping);
    let is_unreadable = cx.inputs.plan.calendar().is_some_and(|calendar| calendar.is_unreadable());
    cx.drafts.memory.runs.journal.set_calendar_unreadable(is_unreadable);
    update_pause(cx.inputs, &mut cx.drafts.memory.runs.journal);
    report_problems(cx);
    let invalid = cx.inputs.plan.pending_runs().err();
    let bad_zone =
        invalid.filter(|error| matches!(error, InvalidSchedule::Zone { .. }) && cx.inputs.profile.zone_before_suspend);
    match bad_zone.map(RunHold::Schedule).or(cx.inputs.plan.hold()) {
        Some(RunHold::Suspended) => return Break(hold_runs(cx, Reason::Suspended)),
        Some(RunHold::PolicyProblem(_)) => return Break(hold_runs(cx, Reason::InvalidAnnotation)),
        Some(RunHold::Schedule(invalid)) => return Break(report_invalid(cx.inputs, cx.outputs, invalid.clone())),
        // `admission.rs` handles a pause after failures: it skips the runs one by one, and also knows of a pause
        // that is not stored yet.
        Some(RunHold::Deleting | RunHold::Failures) | None => {}
    }
    let Some(pending_runs) = cx.drafts.pending_runs(cx.inputs) else { return Break(Stop::Deciding) };
    report_zone_in_schedule(cx.inputs, cx.outputs);
    report_status_ahead(cx.inputs, &cx.drafts.status, cx.outputs);
    report_taken_minutes(cx.drafts.memory, cx.outputs, &pending_runs);
    match pending_runs.due() {
        Ok(due) => Continue((pending_runs, due)),
        Err(never) => {
            let error = never.to_string();
            let message = (cx.inputs.profile.texts.never_fires)(&cx.inputs.base.spec.schedule, &error);
            cx.outputs.emit(EventType::Warning, "InvalidSchedule", message);
            Break(on_bad_input(cx.inputs, cx.outputs, CronJobValidity::NeverDue, error))
        }
    }
}

/// Records a run whose Job was created and deleted without the status ever recording it. That happens if every
/// reconcile fails for as long as the Job exists.
fn record_vanished_run(cx: &mut PhaseContext<'_, '_>) {
    let vanished = cx.inputs.cache.vanished(&cx.inputs.base.uid).filter(|at| *at <= cx.inputs.now);
    if let Some(at) = vanished.filter(|at| cx.drafts.status.last_schedule_time() < Some(*at)) {
        mark_started(cx, at);
        observe_gone(cx, at);
    }
}

/// Emits the Warning for an invalid time zone or schedule (rules `bad-schedule-speaks` and `no-parser-panic`).
fn report_invalid(inputs: &Inputs<'_>, outputs: &mut Outputs, invalid: InvalidSchedule) -> Stop {
    let cause = invalid.cause();
    match invalid {
        InvalidSchedule::Zone { name, .. } => {
            let (reason, message) = (inputs.profile.texts.bad_zone)(&masked(name), &cause);
            outputs.emit(EventType::Warning, reason, message);
            on_bad_input(inputs, outputs, CronJobValidity::Invalid(InvalidReason::TimeZone), cause)
        }
        InvalidSchedule::Schedule { text, .. } => {
            report_zone_in_schedule(inputs, outputs);
            let message = format!("unparseable schedule: {} : {cause}", quote(&masked(text)));
            outputs.emit(EventType::Warning, "UnparseableSchedule", message);
            on_bad_input(inputs, outputs, CronJobValidity::Invalid(InvalidReason::Schedule), cause)
        }
    }
}

fn report_zone_in_schedule(inputs: &Inputs<'_>, outputs: &mut Outputs) {
    if inputs.base.spec.schedule.contains("TZ") {
        let message = (inputs.profile.texts.unsupported_schedule)(&masked(&inputs.base.spec.schedule));
        outputs.emit(EventType::Warning, "UnsupportedSchedule", message);
    }
}

/// Warns in each reconcile if `lastScheduleTime` is in the future (rule `ahead-speaks`). As in the upstream
/// controllers, no run starts before that time.
fn report_status_ahead(inputs: &Inputs<'_>, status: &StatusDraft, outputs: &mut Outputs) {
    let Some(last) = status.last_schedule_time() else { return };
    if last.signed_duration_since(inputs.now) > AHEAD_BY {
        let shown = timestamp(last);
        let message = format!("Nothing starts before status.lastScheduleTime, which lies ahead of the clock: {shown}");
        outputs.emit(EventType::Warning, "LastScheduleTimeAhead", message);
        outputs.validity = CronJobValidity::Invalid(InvalidReason::LastScheduleTime);
    }
}

/// Warns about an `@every` that fires more than once a minute (rule `minute-taken`). The Warning is emitted once
/// for each interval, not for each scheduled time that is lost.
fn report_taken_minutes(memory: &mut Memory, outputs: &mut Outputs, pending_runs: &PendingRuns) {
    let Some(delay_s) = pending_runs.within_a_minute_s() else { return };
    if memory.reported_interval_s.replace(delay_s) != Some(delay_s) {
        let message = format!(
            "The schedule comes every {delay_s} s, but a Job is named after its minute: one run starts in a \
             minute, the others do not"
        );
        outputs.emit(EventType::Warning, "MinuteTaken", message);
    }
}

/// Ends the reconcile for an invalid time zone or schedule. Only an edit can fix that, so there is no retry.
fn on_bad_input(inputs: &Inputs<'_>, outputs: &mut Outputs, validity: CronJobValidity, error: String) -> Stop {
    outputs.validity = validity;
    if inputs.profile.bad_input_is_error {
        outputs.fail(StepError::new(error, Retry::NextEdit))
    } else {
        Stop::Deciding
    }
}

/// Ends the reconcile without starting a run, and records since when runs are held for `reason`. When the hold
/// ends, the runs that it affected are recorded as one skipped range.
fn hold_runs(cx: &mut PhaseContext<'_, '_>, reason: Reason) -> Stop {
    let blocked = cx.drafts.history().scheduling.blocked.as_ref();
    if blocked.is_none_or(|blocked| blocked.cause.reason != reason)
        && let Some(at) = first_unsettled(cx.inputs, cx.drafts)
    {
        observe(cx, at, Observation::Blocked(reason.into()));
    }
    Stop::Deciding
}

//! The checks that come before a CronJob's scheduled run is considered: deletion, suspension, and an invalid schedule,
//! time zone or annotation. If all pass, `admission.rs` decides whether the due run starts.

use chrono::TimeDelta;

use super::ReconcileState;
use super::outcomes::RFC_3339;
use super::phase::{Flow, Stop};
use crate::model::{EventType, InvalidReason, Reason};
use crate::plan::{InvalidSchedule, PendingRuns, RunHold};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::CronJobValidity;
use crate::schedule::{Missed, quote};

/// `lastScheduleTime` may be this far in the future without a Warning.
const AHEAD_BY: TimeDelta = TimeDelta::minutes(1);

impl ReconcileState<'_> {
    /// Runs the checks in order, and returns the pending runs with those that are due. The first check that fails ends
    /// the reconcile, except for the final writes.
    pub(super) fn check_preconditions(&mut self) -> Flow<(PendingRuns, Missed)> {
        self.validity = CronJobValidity::Valid;
        if self.base.deleting {
            return Err(Stop::Deciding);
        }
        self.record_vanished_run();
        self.observe_unlisted();
        self.skip_replaced_schedule();
        self.memory.runs.journal.confirm_ping(self.base.policy().ping);
        let is_unreadable = self.plan.calendar().is_some_and(|calendar| calendar.is_unreadable());
        self.memory.runs.journal.set_calendar_unreadable(is_unreadable);
        self.update_pause();
        self.report_problems();
        let invalid = self.plan.pending_runs().err();
        let bad_zone =
            invalid.filter(|error| matches!(error, InvalidSchedule::Zone { .. }) && self.profile.zone_before_suspend);
        match bad_zone.map(RunHold::Schedule).or(self.plan.hold()) {
            Some(RunHold::Suspended) => return Err(self.hold(Reason::Suspended)),
            Some(RunHold::PolicyProblem(_)) => return Err(self.hold(Reason::InvalidAnnotation)),
            Some(RunHold::Schedule(invalid)) => return Err(self.report_invalid(invalid.clone())),
            // `admission.rs` handles a pause after failures: it skips the runs one by one, and also knows of a pause
            // that is not stored yet.
            Some(RunHold::Deleting | RunHold::Failures) | None => {}
        }
        let pending_runs = self.pending_runs().ok_or(Stop::Deciding)?;
        self.report_zone_in_schedule();
        self.report_status_ahead();
        self.report_taken_minutes(&pending_runs);
        match pending_runs.due() {
            Ok(due) => Ok((pending_runs, due)),
            Err(never) => {
                let error = never.to_string();
                let message = (self.profile.texts.never_fires)(&self.base.spec.schedule, &error);
                self.emit(EventType::Warning, "InvalidSchedule", message);
                Err(self.on_bad_input(CronJobValidity::NeverDue, error))
            }
        }
    }

    /// Records a run whose Job was created and deleted without the status ever recording it. That happens if every
    /// reconcile fails for as long as the Job exists.
    fn record_vanished_run(&mut self) {
        let vanished = self.cache.vanished(&self.base.uid).filter(|at| *at <= self.now);
        if let Some(at) = vanished.filter(|at| self.status.last_schedule_time() < Some(*at)) {
            self.mark_started(at);
            self.observe_gone(at);
        }
    }

    /// Emits the Warning for an invalid time zone or schedule (rules `bad-schedule-speaks` and `no-parser-panic`).
    fn report_invalid(&mut self, invalid: InvalidSchedule) -> Stop {
        match invalid {
            InvalidSchedule::Zone { name, source } => {
                let (reason, message) = (self.profile.texts.bad_zone)(&name, &source.to_string());
                self.emit(EventType::Warning, reason, message);
                self.on_bad_input(CronJobValidity::Invalid(InvalidReason::TimeZone), source.to_string())
            }
            InvalidSchedule::Schedule { text, source } => {
                self.report_zone_in_schedule();
                let message = format!("unparseable schedule: {} : {source}", quote(&text));
                self.emit(EventType::Warning, "UnparseableSchedule", message);
                self.on_bad_input(CronJobValidity::Invalid(InvalidReason::Schedule), source.to_string())
            }
        }
    }

    fn report_zone_in_schedule(&mut self) {
        if self.base.spec.schedule.contains("TZ") {
            let message = (self.profile.texts.unsupported_schedule)(&self.base.spec.schedule);
            self.emit(EventType::Warning, "UnsupportedSchedule", message);
        }
    }

    /// Warns in each reconcile if `lastScheduleTime` is in the future (rule `ahead-speaks`). As in the upstream
    /// controllers, no run starts before that time.
    fn report_status_ahead(&mut self) {
        let Some(last) = self.status.last_schedule_time() else { return };
        if last.signed_duration_since(self.now) > AHEAD_BY {
            let shown = last.format(RFC_3339);
            let message =
                format!("Nothing starts before status.lastScheduleTime, which lies ahead of the clock: {shown}");
            self.emit(EventType::Warning, "LastScheduleTimeAhead", message);
            self.validity = CronJobValidity::Invalid(InvalidReason::LastScheduleTime);
        }
    }

    /// Warns about an `@every` that fires more than once a minute (rule `minute-taken`). The Warning is emitted once
    /// for each interval, not for each scheduled time that is lost.
    fn report_taken_minutes(&mut self, pending_runs: &PendingRuns) {
        let Some(delay_s) = pending_runs.within_a_minute_s() else { return };
        if self.memory.reported_interval_s.replace(delay_s) != Some(delay_s) {
            let message = format!(
                "The schedule comes every {delay_s} s, but a Job is named after its minute: one run starts in a \
                 minute, the others do not"
            );
            self.emit(EventType::Warning, "MinuteTaken", message);
        }
    }

    /// Ends the reconcile for an invalid time zone or schedule. Only an edit can fix that, so there is no retry.
    fn on_bad_input(&mut self, validity: CronJobValidity, error: String) -> Stop {
        self.validity = validity;
        if self.profile.bad_input_is_error { self.fail(StepError::new(error, Retry::NextEdit)) } else { Stop::Deciding }
    }

    /// Ends the reconcile without starting a run, and records since when runs are held for `reason`. When the hold
    /// ends, the runs that it affected are recorded as one skipped range.
    fn hold(&mut self, reason: Reason) -> Stop {
        let blocked = self.memory.runs.journal.history().scheduling.blocked.as_ref();
        if blocked.is_none_or(|blocked| blocked.cause.reason != reason)
            && let Some(at) = self.first_unsettled()
        {
            self.observe(at, Observation::Blocked(reason.into()));
        }
        Stop::Deciding
    }
}

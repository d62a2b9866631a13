//! The decision: whether a run starts now, and if not, what is said about it.

use chrono::TimeDelta;

use super::Reconcile;
use super::outcomes::RFC_3339;
use crate::model::{EventType, InvalidReason, Reason};
use crate::plan::{Agenda, Hold, InvalidSchedule};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::Validity;
use crate::schedule::quote;

/// A clock that has run ahead by no more than this is nobody's concern.
const AHEAD_BY: TimeDelta = TimeDelta::minutes(1);

impl Reconcile<'_> {
    /// One gate after the other; the first that is shut ends the step but for its status.
    pub(super) fn pass_gates(&mut self) {
        self.validity = Validity::Valid;
        if self.base.deleting {
            return self.stop();
        }
        self.heed_vanished();
        self.observe_unlisted();
        self.skip_replaced_schedule();
        self.memory.runs.journal.confirm_ping(self.base.policy().ping);
        self.update_pause();
        self.report_problems();
        let invalid = self.plan.timetable().err();
        let bad_zone =
            invalid.filter(|it| matches!(it, InvalidSchedule::Zone { .. }) && self.profile.zone_before_suspend);
        match bad_zone.map(Hold::Schedule).or(self.plan.hold()) {
            Some(Hold::Suspended) => return self.hold(Reason::Suspended),
            Some(Hold::Problem(_)) => return self.hold(Reason::InvalidAnnotation),
            Some(Hold::Schedule(invalid)) => return self.report_invalid(invalid.clone()),
            // The admission skips the runs of a pause one by one, and knows of one that is not stored yet.
            Some(Hold::Deleting | Hold::Failures) | None => {}
        }
        let Some(timetable) = self.timetable() else { return };
        self.report_zone_in_schedule();
        self.report_status_ahead();
        self.report_taken_minutes(&timetable);
        match timetable.due() {
            Ok(due) => self.on_due(&timetable, due),
            Err(never) => {
                let error = never.to_string();
                let message = (self.profile.words.never_fires)(&self.base.spec.schedule, &error);
                self.emit(EventType::Warning, "InvalidSchedule", message);
                self.on_bad_input(Validity::NeverDue, error);
            }
        }
    }

    /// Steps may fail from before a Job is first seen until after it is gone: its run was started all the same.
    fn heed_vanished(&mut self) {
        let vanished = self.cache.vanished(&self.base.uid).filter(|at| *at <= self.now);
        if let Some(at) = vanished.filter(|at| self.status.last_schedule_time < Some(*at)) {
            self.know_run(at);
            self.observe_gone(at);
        }
    }

    /// Rules `bad-schedule-speaks` and `no-parser-panic`.
    fn report_invalid(&mut self, invalid: InvalidSchedule) {
        match invalid {
            InvalidSchedule::Zone { name, source } => {
                let (reason, message) = (self.profile.words.bad_zone)(&name, &source.to_string());
                self.emit(EventType::Warning, reason, message);
                self.on_bad_input(Validity::Invalid(InvalidReason::TimeZone), source.to_string());
            }
            InvalidSchedule::Schedule { text, source } => {
                self.report_zone_in_schedule();
                let message = format!("unparseable schedule: {} : {source}", quote(&text));
                self.emit(EventType::Warning, "UnparseableSchedule", message);
                self.on_bad_input(Validity::Invalid(InvalidReason::Schedule), source.to_string());
            }
        }
    }

    fn report_zone_in_schedule(&mut self) {
        if self.base.spec.schedule.contains("TZ") {
            let message = (self.profile.words.unsupported_schedule)(&self.base.spec.schedule);
            self.emit(EventType::Warning, "UnsupportedSchedule", message);
        }
    }

    /// Rule `ahead-speaks`: as in the peers nothing starts before that instant; but somebody is told, each time that it is looked at.
    fn report_status_ahead(&mut self) {
        let Some(last) = self.status.last_schedule_time else { return };
        if last.signed_duration_since(self.now) > AHEAD_BY {
            let shown = last.format(RFC_3339);
            let message =
                format!("Nothing starts before status.lastScheduleTime, which lies ahead of the clock: {shown}");
            self.emit(EventType::Warning, "LastScheduleTimeAhead", message);
            self.validity = Validity::Invalid(InvalidReason::LastScheduleTime);
        }
    }

    /// Rule `minute-taken`: told once for an `@every`, not for each instant that it costs.
    fn report_taken_minutes(&mut self, timetable: &Agenda) {
        let Some(delay_s) = timetable.within_a_minute_s() else { return };
        if self.memory.reported_interval_s.replace(delay_s) != Some(delay_s) {
            let message = format!(
                "The schedule comes every {delay_s} s, but a Job is named after its minute: one run starts in a minute, the others do not"
            );
            self.emit(EventType::Warning, "MinuteTaken", message);
        }
    }

    /// No retry mends an unusable zone or schedule; only an edit does.
    fn on_bad_input(&mut self, validity: Validity, error: String) {
        self.validity = validity;
        if self.profile.bad_input_is_error {
            self.fail(StepError::new(error, Retry::NextEdit));
        } else {
            self.stop();
        }
    }

    /// Starts nothing, and notes since when. The runs get their outcome as one range when the hold ends.
    fn hold(&mut self, reason: Reason) {
        let blocked = self.memory.runs.journal.history().blocked.as_ref();
        if blocked.is_none_or(|blocked| blocked.cause.reason != reason)
            && let Some(at) = self.first_unsettled()
        {
            self.observe(at, Observation::Blocked(reason.into()));
        }
        self.stop();
    }
}

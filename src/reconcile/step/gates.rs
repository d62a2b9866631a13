//! The decision: whether a run starts now, and if not, what is said about it.

use chrono::TimeDelta;

use super::outcomes::RFC_3339;
use super::{Reconcile, Task};
use crate::model::{Cause, EventType, InvalidReason, ObjectReference, Policy, Reason, WallTime, job_name};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::due::{Timetable, zone_of};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::Validity;
use crate::schedule::{Missed, MissedKind, quote};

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
        let zone_first = self.profile.zone_before_suspend;
        if zone_first && !self.zone_is_usable() {
            return;
        }
        if self.base.spec.suspend {
            return self.hold(Reason::Suspended);
        }
        if self.base.invalid.is_some() {
            return self.hold(Reason::InvalidAnnotation);
        }
        if !zone_first && !self.zone_is_usable() {
            return;
        }
        let Some(timetable) = self.usable_timetable() else { return };
        self.report_status_ahead();
        self.report_taken_minutes(&timetable);
        match timetable.due() {
            Ok(due) => self.on_due(&timetable, due),
            Err(never) => {
                let error = never.to_string();
                let message = (self.profile.words.never_fires)(&self.base.spec.schedule, &error);
                self.emit(EventType::Warning, "InvalidSchedule", message);
                self.on_bad_input(InvalidReason::Schedule, error);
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

    fn zone_is_usable(&mut self) -> bool {
        let Err(error) = zone_of(&self.base.spec, self.local) else { return true };
        let error = error.to_string();
        let zone = self.base.spec.time_zone.as_deref().unwrap_or_default();
        let (reason, message) = (self.profile.words.bad_zone)(zone, &error);
        self.emit(EventType::Warning, reason, message);
        self.on_bad_input(InvalidReason::TimeZone, error);
        false
    }

    /// Both controllers say what is wrong with a schedule (rule `bad-schedule-speaks`); what a parser could panic on is such an
    /// error too (rule `no-parser-panic`).
    fn usable_timetable(&mut self) -> Option<Timetable> {
        if self.base.spec.schedule.contains("TZ") {
            let message = (self.profile.words.unsupported_schedule)(&self.base.spec.schedule);
            self.emit(EventType::Warning, "UnsupportedSchedule", message);
        }
        match self.timetable() {
            Ok(timetable) => Some(timetable),
            Err(error) => {
                let error = error.to_string();
                let message = format!("unparseable schedule: {} : {error}", quote(&self.base.spec.schedule));
                self.emit(EventType::Warning, "UnparseableSchedule", message);
                self.on_bad_input(InvalidReason::Schedule, error);
                None
            }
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
    fn report_taken_minutes(&mut self, timetable: &Timetable) {
        let Some(delay_s) = timetable.within_a_minute_s() else { return };
        if self.memory.reported_interval_s.replace(delay_s) != Some(delay_s) {
            let message = format!(
                "The schedule comes every {delay_s} s, but a Job is named after its minute: one run starts in a minute, the others do not"
            );
            self.emit(EventType::Warning, "MinuteTaken", message);
        }
    }

    /// No retry mends an unusable zone or schedule; only an edit does.
    fn on_bad_input(&mut self, reason: InvalidReason, error: String) {
        self.validity = Validity::Invalid(reason);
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

    fn on_due(&mut self, timetable: &Timetable, due: Missed) {
        let Some(at) = due.newest else {
            self.report_miss(timetable);
            self.end_block();
            return self.stop_with_timer();
        };
        if due.kind == MissedKind::Many {
            self.observe(at, Observation::Backlog);
        }
        if self.is_recorded(at) || timetable.is_taken(at) {
            return self.stop_with_timer();
        }
        self.skip_before(timetable, at);
        if let Some(cause) = self.forbidden() {
            self.observe(at, Observation::Blocked(cause));
            return self.stop_with_timer();
        }
        self.todo.push_front(Task::Create(at));
        if self.base.spec.policy == Policy::Replace {
            self.replace_active();
        }
    }

    fn forbidden(&self) -> Option<Cause> {
        let entry = self.active.iter().next().filter(|_| self.base.spec.policy == Policy::Forbid)?;
        Some(Cause { reason: Reason::Forbid, job: Some((&*entry.name).into()) })
    }

    /// Rule `miss-speaks`: all pending runs are past their deadline. The newest is reported as missed, unless Forbid
    /// blocked it.
    fn report_miss(&mut self, timetable: &Timetable) {
        let Some(at) = timetable.newest().filter(|at| !timetable.is_taken(*at)) else { return };
        self.skip_through(timetable, at);
        let recorded = self.memory.runs.journal.history().skipped_at(at).map(|runs| runs.cause.clone());
        let blocked = self.forbidden().or(recorded.filter(|cause| cause.reason == Reason::Forbid));
        self.observe(at, blocked.map_or(Observation::Expired, Observation::Blocked));
    }

    /// No run is pending. A failed creation still counts as a block, because only the next run can show that it is over.
    fn end_block(&mut self) {
        let blocked = self.memory.runs.journal.history().blocked.as_ref();
        let remains = |reason| reason == Reason::CreateFailed || reason == Reason::Forbid && self.forbidden().is_some();
        if blocked.is_some_and(|blocked| !remains(blocked.cause.reason)) {
            self.memory.runs.journal.set_blocked(None);
        }
    }

    /// Whether the status holds this run already: by the name of its Job, or by its instant.
    fn is_recorded(&self, at: WallTime) -> bool {
        let name = job_name(&self.base.key.name, at);
        let is_its_own =
            |reference: &ObjectReference| *reference.name == *name && *reference.namespace == *self.base.key.namespace;
        self.active.iter().any(is_its_own) || self.status.last_schedule_time >= Some(at)
    }

    /// Every active Job is fetched and deleted first (rule `snapshot-iteration`: those that are active now).
    fn replace_active(&mut self) {
        if !self.active.is_empty()
            && let Some((reason, message)) = self.profile.words.replacing
        {
            self.emit(EventType::Warning, reason, message.to_owned());
        }
        for entry in self.active.to_vec().into_iter().rev() {
            self.todo.push_front(Task::Replace(Box::new(entry)));
        }
    }
}

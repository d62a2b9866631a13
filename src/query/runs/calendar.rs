//! Names the calendar event that skips a run, and the change freeze that is in effect.

use super::analysis::Analysis;
use crate::model::{Reason, earlier_of};
use crate::plan::{Calendar, CalendarEvent, PendingRuns};
use crate::query::{AsOf, CronJobSnapshot, Run, text};
use crate::schedule::Zone;

impl CronJobSnapshot {
    /// A sentence about the change freeze that is in effect, if the CronJob's controller applies one.
    pub(crate) fn current_freeze(&self, as_of: AsOf) -> Option<String> {
        let plan = self.plan(as_of);
        let (calendar, zone) = (plan.calendar()?, plan.pending_runs().ok()?.zone());
        let event = describe(calendar, &calendar.freeze_at(as_of.now, zone)?, zone);
        Some(format!("A change freeze is in effect: {event}"))
    }
}

impl Analysis<'_> {
    /// If the calendar skips `run`, adds to its message which calendar and event that is.
    pub(in crate::query) fn with_calendar_event(&self, mut run: Run) -> Run {
        let (Some(calendar), Ok(pending_runs)) = (self.plan.calendar(), &self.pending_runs) else { return run };
        if run.skip_reason() != Some(Reason::Calendar) {
            return run;
        }
        let at = run.last_time();
        let source = if let Some(event) = calendar.event_at(at, self.zone) {
            let time = if run.through.is_some() { "The last time" } else { "Its time" };
            format!("{time} lies in {}", describe(calendar, &event, self.zone))
        } else if let Some(event) = self.freeze_at_start(calendar, pending_runs, &run) {
            format!("A change freeze began after it was due: {}", describe(calendar, &event, self.zone))
        } else {
            format!("The calendar is ConfigMap {}", calendar.key)
        };
        run.message = text::sentences([run.message.take(), Some(source)]);
        run
    }

    /// The change freeze in which `run` would have started. The history stores neither that time nor the calendar as
    /// it was, so this is the only freeze that fits today.
    fn freeze_at_start<'c>(
        &self,
        calendar: &'c Calendar,
        pending_runs: &PendingRuns,
        run: &Run,
    ) -> Option<CalendarEvent<'c>> {
        let (at, start) = (run.last_time(), pending_runs.start_time(run.last_time()));
        if let Some(event) = calendar.freeze_at(start, self.zone) {
            return Some(event);
        }
        // A list in the calendar may have excluded the scheduled time.
        if pending_runs.exclusion(at).is_some() {
            return None;
        }
        let later_job = self.scheduled().rfind(|later| later.job_name.is_some() && later.scheduled_time > at);
        calendar.only_freeze_within(start, earlier_of(self.now, later_job.map(Run::created)), self.zone)
    }
}

fn describe(calendar: &Calendar, event: &CalendarEvent<'_>, zone: Zone) -> String {
    let name = match event.title {
        Some(title) => format!("the event {title}"),
        None => "an event without a title".to_owned(),
    };
    match event.end {
        Some(end) => format!("{name} of calendar {}, until {}", calendar.key, text::time(end, zone)),
        None => format!("{name} of calendar {}", calendar.key),
    }
}

//! Notices when another controller reads a schedule without `spec.timeZone` in another zone than we assume.

use chrono::TimeDelta;

use super::analysis::Analysis;
use super::{AsOf, Controller, Run, Subject};
use crate::model::WallTime;
use crate::plan::{source, stable_hash};

/// No two zones differ by more.
const LARGEST_DIFFERENCE: TimeDelta = TimeDelta::hours(26);

impl Subject {
    /// Whether its runs would be others in a zone that differs by whole hours.
    pub(super) fn depends_on_zone(&self, as_of: AsOf) -> bool {
        let policy = self.cronjob.policy();
        let has_local_times = policy.calendar.is_some()
            || policy.exclude != Default::default()
            || [policy.pause_until, policy.not_before, policy.not_after].iter().any(Option::is_some);
        has_local_times || self.plan(as_of).timetable().is_ok_and(|agenda| !agenda.times().repeats_hourly())
    }
}

impl Analysis<'_> {
    /// The value of [`History::wrong_zone`](crate::model::History::wrong_zone) for the current schedule and zone.
    pub(super) fn zone_mark(&self) -> u32 {
        stable_hash(source(&self.cronjob).into_iter().chain([self.zone.name()]))
    }

    /// The newest scheduled run with a Job, if the schedule does not have its time. An edit that nothing has seen looks
    /// the same.
    pub(super) fn unexpected_run(&self) -> Option<&Run> {
        let (spec, is_other) = (&self.cronjob.spec, self.subject.cronjob.controller == Controller::Other);
        let agenda = self.agenda.as_ref().ok().filter(|it| is_other && it.times().interval_s().is_none())?;
        let edited = self.history().cutoff.map(|(cutoff, _)| cutoff.at);
        let run = self.scheduled().find(|run| run.job.is_some()).filter(|run| Some(run.scheduled_time) > edited)?;
        let expected = agenda.times_after(run.scheduled_time - TimeDelta::seconds(1)).next();
        (spec.time_zone.is_none() && !spec.schedule.contains("TZ") && expected != Some(run.scheduled_time))
            .then_some(run)
    }

    /// Whether a time without a Job may never have been due. That ends once a run is overdue in every zone.
    pub(super) fn has_other_times(&self) -> bool {
        let is_marked = self.subject.is_observed() && self.history().wrong_zone == Some(self.zone_mark());
        let overdue = |last: WallTime| {
            let next = self.agenda.as_ref().ok()?.times_after(last + LARGEST_DIFFERENCE).next()?;
            Some(next + LARGEST_DIFFERENCE)
        };
        (is_marked || self.unexpected_run().is_some())
            && self.cronjob.status.last_schedule_time.and_then(overdue).is_none_or(|at| self.now < at)
    }

    pub(super) fn zone_warning(&self) -> String {
        format!(
            "Its Jobs are not created at the times that the schedule has in {}, so missed runs are not reported. If the \
             cluster's CronJob controller uses another time zone, pass that zone as --default-time-zone, or set \
             spec.timeZone",
            self.zone.name()
        )
    }
}

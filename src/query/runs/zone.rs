//! Detects that another controller interprets a schedule without `spec.timeZone` in a different time zone than this
//! program assumes. Its Jobs then appear at unexpected times, and the expected times must not be reported as missed.
//! Adopting such a CronJob would move its runs.
//!
//! With a named zone, the two may still have different data about it. That only adds a note to the explanation.

use std::ops::RangeInclusive;

use chrono::TimeDelta;

use super::analysis::Analysis;
use crate::api::rfc3339;
use crate::model::WallTime;
use crate::plan::{Times, fingerprint, source, stable_hash, times_of};
use crate::query::{AsOf, CronJobRecord, CronJobSnapshot, Run, RunBy};
use crate::schedule::{TZDB_VERSION, Zone};

/// No two time zones differ by more than this.
const LARGEST_DIFFERENCE: TimeDelta = TimeDelta::hours(26);
/// The offsets that time zones have today are multiples of a quarter of an hour in this range.
const OFFSETS_S: RangeInclusive<i32> = -12 * 3600..=14 * 3600;
const OFFSET_STEP_S: usize = 900;

/// Whether a run that was scheduled `at` that time shows that its controller has other `times` than we have. A run
/// from before the schedule was `edited` shows nothing, and the times of an `@every` schedule depend on no zone.
fn contradicts(times: &Times, local: Zone, at: WallTime, edited: Option<WallTime>) -> bool {
    times.interval_s().is_none() && Some(at) > edited && !includes(times, local, at)
}

fn includes(times: &Times, local: Zone, at: WallTime) -> bool {
    times.next(at - TimeDelta::seconds(1), local) == Some(at)
}

impl CronJobRecord {
    /// Whether it has `spec.timeZone`, or `TZ` or `CRON_TZ` in its schedule.
    pub(crate) fn names_time_zone(&self) -> bool {
        self.spec.time_zone.is_some() || self.spec.schedule.contains("TZ")
    }

    /// Why adoption would move its runs, if its last run shows that the built-in controller has another zone than
    /// `local`, which is that of our controller.
    pub(crate) fn zone_obstacle(&self, local: Zone) -> Option<String> {
        if self.names_time_zone() || self.controller == RunBy::Ours {
            return None;
        }
        let last_run = self.status.last_schedule_time?;
        if self.is_edited_since(last_run) {
            return None;
        }
        // The built-in controller ignores the annotation `schedules`, but ours may have run it before a release.
        for cronjob in [&self.without_policy(), &**self] {
            if !contradicts(&times_of(cronjob, local).ok()?, local, last_run, None) {
                return None;
            }
        }
        Some(format!(
            "it has no spec.timeZone, and its last run, at {}, is not on its schedule in {}. Set spec.timeZone to the \
             built-in controller's zone. If this controller has that zone already, pass it as --default-time-zone. If the \
             schedule was edited since that run, the next run ends this finding",
            rfc3339(last_run, 0),
            local.name()
        ))
    }

    /// The zones in which another controller may read the schedule: `local`, and if its last run contradicts that, the
    /// offsets that would explain the run. If none does, any offset is possible.
    pub(crate) fn possible_zones(&self, local: Zone) -> Vec<Zone> {
        let mut zones = vec![local];
        if self.zone_obstacle(local).is_some() {
            zones.extend(self.offsets_that_fit());
        }
        zones
    }

    /// The offsets at which the last run is on the schedule. If there is none, any offset is possible.
    pub(crate) fn offsets_that_fit(&self) -> Vec<Zone> {
        let all = Vec::from_iter(OFFSETS_S.step_by(OFFSET_STEP_S).map(Zone::fixed));
        let Some(last_run) = self.status.last_schedule_time else { return all };
        let cronjob = self.without_policy();
        let explains = |zone: &Zone| times_of(&cronjob, *zone).is_ok_and(|times| includes(&times, *zone, last_run));
        let explaining = Vec::from_iter(all.iter().copied().filter(explains));
        if explaining.is_empty() { all } else { explaining }
    }

    /// Whether the run history shows an edit of the schedule since `last_run`. The time of a field manager shows none,
    /// because it moves with each of that manager's fields.
    fn is_edited_since(&self, last_run: WallTime) -> bool {
        let history = self.history.get();
        // An observer stores an edit only when the next run of the old schedule is due.
        let has_other_schedule = history.scheduling.observed_schedule.is_some_and(|stored| stored != fingerprint(self));
        let has_unstored_edit = has_other_schedule && history.scheduling.next >= Some(last_run);
        has_unstored_edit || history.edited_at() >= Some(last_run)
    }
}

impl CronJobSnapshot {
    /// Whether it would run at other times in a time zone that differs by whole hours.
    pub(in crate::query) fn depends_on_zone(&self, as_of: AsOf) -> bool {
        let policy = self.cronjob.policy();
        let has_local_times = policy.calendar.is_some()
            || policy.exclude != Default::default()
            || [policy.pause_until, policy.not_before, policy.not_after].iter().any(Option::is_some);
        has_local_times
            || self.plan(as_of).pending_runs().is_ok_and(|pending_runs| !pending_runs.times().repeats_hourly())
    }
}

impl Analysis<'_> {
    /// The value of [`ReportState::wrong_zone`](crate::model::ReportState::wrong_zone) for the current schedule and
    /// zone.
    pub(crate) fn zone_hash(&self) -> u32 {
        stable_hash(source(&self.cronjob).into_iter().chain([self.zone.name()]))
    }

    /// The [run that is off the schedule](Self::off_schedule_run), if the CronJob leaves its zone to the controller.
    pub(crate) fn unexpected_run(&self) -> Option<&Run> {
        if self.snapshot.cronjob.names_time_zone() { None } else { self.off_schedule_run() }
    }

    /// The newest scheduled run with a Job, if another controller has started it and the schedule does not include its
    /// time. An unnoticed edit of the schedule has the same effect as a wrong zone.
    fn off_schedule_run(&self) -> Option<&Run> {
        if self.snapshot.cronjob.controller != RunBy::Other {
            return None;
        }
        let pending_runs = self.pending_runs.as_ref().ok()?;
        let run = self.scheduled().find(|run| run.job_name.is_some())?;
        contradicts(pending_runs.times(), self.zone, run.scheduled_time, self.history().edited_at()).then_some(run)
    }

    fn is_on_schedule(&self, at: WallTime) -> bool {
        self.pending_runs.as_ref().is_ok_and(|pending_runs| includes(pending_runs.times(), self.zone, at))
    }

    /// A note if another controller's newest Job is exactly an hour off a schedule with a named zone. That happens when
    /// a country changes its rules, and only one of the two programs has the new data.
    pub(in crate::query) fn zone_data_note(&self) -> Option<String> {
        // Zones such as UTC have had one offset in every version of the data.
        let has_rules = self.zone.next_change(WallTime::MIN_UTC).is_some();
        if !self.snapshot.cronjob.names_time_zone() || !has_rules {
            return None;
        }
        let run = self.off_schedule_run()?;
        let direction = if self.is_on_schedule(run.scheduled_time - TimeDelta::hours(1)) {
            "later"
        } else if self.is_on_schedule(run.scheduled_time + TimeDelta::hours(1)) {
            "earlier"
        } else {
            return None;
        };
        Some(format!(
            "Job {} was scheduled an hour {direction} than the schedule says in {}. Unless the schedule was edited \
             since, the time zone data of the cluster's CronJob controller may differ from that of cronjob-controller \
             (tzdb {TZDB_VERSION}). Update the one with the older data.",
            run.job_name.as_ref()?,
            self.zone.name()
        ))
    }

    /// Whether the controller in charge seems to use other scheduled times, so that a time without a Job may never have
    /// been due. This ends once a run is overdue in every time zone.
    pub(crate) fn has_other_times(&self) -> bool {
        let is_stored = self.snapshot.is_observed() && self.history().reports.wrong_zone == Some(self.zone_hash());
        if !is_stored && self.unexpected_run().is_none() {
            return false;
        }
        self.overdue_in_every_zone().is_none_or(|overdue| self.now < overdue)
    }

    /// The time by which the run after `status.lastScheduleTime` is due, whatever the time zone.
    fn overdue_in_every_zone(&self) -> Option<WallTime> {
        let last = self.cronjob.status.last_schedule_time?;
        let next = self.pending_runs.as_ref().ok()?.times_after(last + LARGEST_DIFFERENCE).next()?;
        Some(next + LARGEST_DIFFERENCE)
    }

    pub(crate) fn zone_warning(&self) -> String {
        format!(
            "Its Jobs are not created at the times that the schedule has in {}, so missed runs are not reported. If \
             the cluster's CronJob controller uses another time zone, pass that zone as --default-time-zone, or set \
             spec.timeZone",
            self.zone.name()
        )
    }
}

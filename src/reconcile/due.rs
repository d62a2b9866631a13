//! [`Timetable`], the public interface for finding the scheduled times of a CronJob. It wraps [`PendingRuns`] and
//! ignores this project's policy annotations.

use chrono::TimeDelta;

use crate::model::{CronJob, WallTime};
use crate::plan::{PendingRuns, Times, effective_schedule};
use crate::schedule::{Missed, NeverTwice, ParseError, Schedule, Zone};

/// Added to the delay of a requeue for a scheduled time, so that the run is due even if the timer fires slightly early.
pub const WAKE_DELAY: TimeDelta = TimeDelta::milliseconds(100);

/// The largest assumed clock skew between replicas and the API server. A Job whose scheduled time is further in the
/// future than this is not taken for a run that this controller started.
pub const CLOCKS_DIFFER_BY: TimeDelta = TimeDelta::hours(3);

/// The scheduled times of a CronJob as seen at one moment. A scheduled time is "pending" if it has passed and is later
/// than the last run.
#[derive(Clone, Copy, Debug)]
pub struct Timetable {
    schedule: Schedule,
    /// The time zone for a schedule that names none.
    local: Zone,
    last_run: Option<WallTime>,
    created: Option<WallTime>,
    deadline_s: Option<i64>,
    /// When the schedule was last edited. No run scheduled at or before this time starts (rule `edit-floor`).
    floor: Option<WallTime>,
    now: WallTime,
}

impl Timetable {
    /// Parses the schedule of `cronjob`. `last_schedule_time` is used in place of the one in its status, and `local` is
    /// the default time zone. No run scheduled at or before `floor` starts.
    pub fn new(
        cronjob: &CronJob,
        last_schedule_time: Option<WallTime>,
        local: Zone,
        floor: Option<WallTime>,
        now: WallTime,
    ) -> Result<Self, ParseError> {
        Ok(Self {
            schedule: Schedule::parse(&effective_schedule(&cronjob.spec, local))?,
            local,
            last_run: last_schedule_time,
            created: cronjob.creation_time,
            deadline_s: cronjob.spec.starting_deadline_s,
            floor,
            now,
        })
    }

    fn pending_runs(&self) -> PendingRuns {
        let pending_runs =
            PendingRuns::new(Times::Upstream(self.schedule), self.created, self.deadline_s, self.local, self.now);
        pending_runs.after_run(self.last_run).closed(self.floor)
    }

    /// The pending runs that are within their starting deadline. The newest of them is the run to start.
    ///
    /// # Errors
    /// The schedule never fires, or fires once more and then never.
    pub fn due(&self) -> Result<Missed, NeverTwice> {
        self.pending_runs().due()
    }

    /// The pending runs regardless of the starting deadline. If `since` is given, only those scheduled after it.
    ///
    /// # Errors
    /// As [`due`](Self::due).
    pub fn pending(&self, since: Option<WallTime>) -> Result<Missed, NeverTwice> {
        self.pending_runs().pending(since)
    }

    /// The runs scheduled at or before this time are past their starting deadline. `None` if there is no deadline.
    pub fn window(&self) -> Option<WallTime> {
        self.pending_runs().window()
    }

    /// The next scheduled time after the pending runs. `None` if the schedule never fires again.
    pub fn next_due(&self) -> Option<WallTime> {
        self.pending_runs().next_due()
    }

    /// Whether the Job for the scheduled time `at` would have the same name as the Job of the last run. Job names
    /// contain only the minute (rule `minute-taken`).
    pub fn is_taken(&self, at: WallTime) -> bool {
        self.pending_runs().is_taken(at)
    }

    /// The interval in seconds of an `@every` schedule that fires more than once a minute.
    pub fn within_a_minute_s(&self) -> Option<u8> {
        self.pending_runs().within_a_minute_s()
    }

    /// The first scheduled time whose run can still start, in the past or the future. `None` if the schedule never
    /// fires again.
    pub fn first_due(&self) -> Option<WallTime> {
        self.pending_runs().first_due()
    }

    /// Like [`first_due`](Self::first_due), but regardless of the starting deadline: a run that is now too late may
    /// have started in time without being recorded in the status.
    pub fn first_unrecorded(&self) -> Option<WallTime> {
        self.pending_runs().first_unrecorded()
    }

    /// The time after which the pending runs are scheduled: the latest of the last run (or the creation of the
    /// CronJob), `window`, and the last edit of the schedule.
    pub fn since(&self, window: Option<WallTime>) -> WallTime {
        self.pending_runs().since(window)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reconcile::fixtures::{at, cronjob};

    #[test]
    fn the_first_unrecorded_run_is_in_a_new_minute_and_ignores_the_deadline() {
        let mut cronjob = cronjob();
        (cronjob.spec.schedule, cronjob.spec.starting_deadline_s) = ("@every 30s".into(), Some(10));
        let now = at(2) + TimeDelta::seconds(5);
        let timetable = Timetable::new(&cronjob, Some(at(0)), Zone::UTC, None, now).unwrap();
        assert_eq!((timetable.first_unrecorded(), timetable.first_due()), (Some(at(1)), Some(at(2))));
    }
}

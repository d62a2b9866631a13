//! The public view of when a CronJob is due: an [`Agenda`] without our annotations.

use chrono::TimeDelta;

use crate::model::{CronJob, WallTime};
use crate::plan::{Agenda, Times, effective_schedule};
use crate::schedule::{Missed, NeverTwice, ParseError, Schedule, Zone};

/// Added to every wake-up for a due instant, so that a timer that fires a little early still finds it due.
pub const WAKE_DELAY: TimeDelta = TimeDelta::milliseconds(100);

/// How far the clocks of replicas and of the API server may differ, and a run that is ours lie ahead.
pub const CLOCKS_DIFFER_BY: TimeDelta = TimeDelta::hours(3);

/// A CronJob's schedule, ready to be asked.
#[derive(Clone, Copy, Debug)]
pub struct Timetable {
    schedule: Schedule,
    /// For a schedule whose text names no zone.
    local: Zone,
    last_run: Option<WallTime>,
    created: Option<WallTime>,
    deadline_s: Option<i64>,
    /// Nothing due at or before it starts (rule `edit-floor`).
    floor: Option<WallTime>,
    now: WallTime,
}

impl Timetable {
    /// The timetable of `cronjob`, whose status may differ from the object's own: `last_schedule_time` is given apart.
    ///
    /// # Errors
    /// The schedule does not parse.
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

    fn agenda(&self) -> Agenda {
        let agenda = Agenda::new(Times::Upstream(self.schedule), self.created, self.deadline_s, self.local, self.now);
        agenda.after_run(self.last_run).closed(self.floor)
    }

    /// What is pending within the deadline; its newest is the run to start.
    ///
    /// # Errors
    /// The schedule never fires, or fires once more and then never.
    pub fn due(&self) -> Result<Missed, NeverTwice> {
        self.agenda().due()
    }

    /// What is pending whatever the deadline says, and came after `since` if that is given.
    ///
    /// # Errors
    /// As [`due`](Self::due).
    pub fn pending(&self, since: Option<WallTime>) -> Result<Missed, NeverTwice> {
        self.agenda().pending(since)
    }

    /// The start of the window in which a run may still start; it is open there (due > start). `None`: never too late.
    pub fn window(&self) -> Option<WallTime> {
        self.agenda().window()
    }

    /// The next due instant after what is pending now. `None`: it never fires again.
    pub fn next_due(&self) -> Option<WallTime> {
        self.agenda().next_due()
    }

    /// Whether the Job of an instant would have the name of the last run's (rule `minute-taken`).
    pub fn is_taken(&self, at: WallTime) -> bool {
        self.agenda().is_taken(at)
    }

    /// How far apart the instants of an `@every` are that come more than once in a minute, seconds.
    pub fn within_a_minute_s(&self) -> Option<u8> {
        self.agenda().within_a_minute_s()
    }

    /// The first instant that is not settled: pending since then, or due then. `None`: it never fires again.
    pub fn first_due(&self) -> Option<WallTime> {
        self.agenda().first_due()
    }

    /// The same whatever the deadline says: its run may have started in time.
    pub fn first_unrecorded(&self) -> Option<WallTime> {
        self.agenda().first_unrecorded()
    }

    /// What is pending, within `window` if one is given, lies after this: anchor, window or floor, whichever is latest.
    pub fn since(&self, window: Option<WallTime>) -> WallTime {
        self.agenda().since(window)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reconcile::fixtures::{at, cronjob};

    #[test]
    fn a_run_without_a_record_has_a_minute_of_its_own_and_may_have_started_before_its_deadline() {
        let mut cronjob = cronjob();
        (cronjob.spec.schedule, cronjob.spec.starting_deadline_s) = ("@every 30s".into(), Some(10));
        let now = at(2) + TimeDelta::seconds(5);
        let timetable = Timetable::new(&cronjob, Some(at(0)), Zone::UTC, None, now).unwrap();
        assert_eq!((timetable.first_unrecorded(), timetable.first_due()), (Some(at(1)), Some(at(2))));
    }
}

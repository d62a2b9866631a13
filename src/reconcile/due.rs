//! When a CronJob is due: its schedule and zone, what is pending, and the next instant.

use std::borrow::Cow;

use chrono::TimeDelta;

use crate::model::{CronJob, CronJobSpec, Cutoff, WallTime, unix_minutes};
use crate::schedule::{
    GO_DURATION_MAX_S, Missed, MissedCount, NeverTwice, ParseError, Schedule, Timing, Zone, ZoneError, missed_since,
    next_start,
};

/// Added to every wake-up for a due instant, so that a timer that fires a little early still finds it due.
pub const WAKE_DELAY: TimeDelta = TimeDelta::milliseconds(100);

/// How far the clocks of replicas and of the API server may differ, and a run that is ours lie ahead.
pub const CLOCKS_DIFFER_BY: TimeDelta = TimeDelta::hours(3);

/// The zone of `spec.timeZone`, if one is set. `local` is the process's zone, for the name `Local`.
///
/// # Errors
/// There is no such zone.
pub(super) fn zone_of(spec: &CronJobSpec, local: Zone) -> Result<Option<Zone>, ZoneError> {
    spec.time_zone.as_deref().map(|name| Zone::load(name, local)).transpose()
}

/// The schedule text as it is parsed: with the zone of `spec.timeZone` in front, unless the text brings its own (then
/// `spec.timeZone` is ignored) or the zone does not exist.
pub fn effective_schedule(spec: &CronJobSpec, local: Zone) -> Cow<'_, str> {
    match &spec.time_zone {
        Some(zone) if !spec.schedule.contains("TZ") && Zone::load(zone, local).is_ok() => {
            Cow::Owned(format!("TZ={zone} {}", spec.schedule))
        }
        _ => Cow::Borrowed(&spec.schedule),
    }
}

/// Whether both are due at the same instants, however that is written. What cannot run is due like nothing else.
pub(super) fn are_due_alike(one: &CronJobSpec, other: &CronJobSpec, local: Zone) -> bool {
    let (one, other) = (schedule_of(one, local), schedule_of(other, local));
    one.zip(other).is_some_and(|(one, other)| one.is_due_like(&other, local))
}

/// The compiled schedule; `None`: it cannot run.
pub(super) fn schedule_of(spec: &CronJobSpec, local: Zone) -> Option<Schedule> {
    zone_of(spec, local).ok()?;
    Schedule::parse(&effective_schedule(spec, local)).ok()
}

/// Whether anything is due by this spec after `now`.
pub fn can_run(spec: &CronJobSpec, local: Zone, now: WallTime) -> bool {
    schedule_of(spec, local).is_some_and(|schedule| next_start(&schedule, local, now).is_some())
}

/// A CronJob's schedule, ready to be asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timetable {
    schedule: Schedule,
    /// For a schedule whose text names no zone.
    local: Zone,
    /// The minute that names the Job of the last run (rule `minute-taken`).
    taken: Option<i64>,
    /// Last run, else creation: what is pending came after it. `None` in an object that never saw a server; then nothing is pending.
    anchor: Option<WallTime>,
    deadline_s: Option<i64>,
    /// Nothing due at or before it starts (rule `edit-floor`).
    floor: Option<WallTime>,
    /// The run before `floor` that can still start (rule `edit-keeps-pending`).
    kept: Option<WallTime>,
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
        let schedule = Schedule::parse(&effective_schedule(&cronjob.spec, local))?;
        Ok(Self { floor, ..Self::of(schedule, cronjob, last_schedule_time, local, None, now) })
    }

    pub(super) fn of(
        schedule: Schedule,
        cronjob: &CronJob,
        last_run: Option<WallTime>,
        local: Zone,
        cutoff: Option<Cutoff>,
        now: WallTime,
    ) -> Self {
        let (anchor, deadline_s) = (cronjob.creation_time, cronjob.spec.starting_deadline_s);
        let timetable = Self { schedule, local, taken: None, anchor, deadline_s, floor: None, kept: None, now };
        timetable.after_run(last_run).with_cutoff(cutoff)
    }

    /// The timetable of `cronjob` as its status shows it, if it can start runs.
    pub(crate) fn runnable(cronjob: &CronJob, local: Zone, cutoff: Option<Cutoff>, now: WallTime) -> Option<Self> {
        let schedule = schedule_of(&cronjob.spec, local).filter(|_| !cronjob.spec.suspend && !cronjob.deleting)?;
        Some(Self::of(schedule, cronjob, cronjob.status.last_schedule_time, local, cutoff, now))
    }

    /// A cutoff in the future comes from a wrong clock and is ignored.
    pub(super) fn with_cutoff(self, cutoff: Option<Cutoff>) -> Self {
        let cutoff = cutoff.filter(|cutoff| cutoff.at <= self.now);
        // The cutoff may come from an annotation, which must not be able to start an unscheduled run.
        let is_scheduled = |at: &WallTime| self.as_of(*at).newest() == Some(*at);
        let kept = cutoff.and_then(|cutoff| cutoff.pending).filter(is_scheduled);
        Self { floor: cutoff.map(|cutoff| cutoff.at), kept, ..self }
    }

    pub(super) fn after_run(self, last_run: Option<WallTime>) -> Self {
        Self { taken: last_run.map(unix_minutes), anchor: last_run.or(self.anchor), ..self }
    }

    pub(super) fn as_of(self, now: WallTime) -> Self {
        Self { now, ..self }
    }

    pub(super) fn last_run(&self) -> Option<WallTime> {
        self.taken.and(self.anchor)
    }

    /// What is pending within the deadline; its newest is the run to start.
    ///
    /// # Errors
    /// The schedule never fires, or fires once more and then never.
    pub fn due(&self) -> Result<Missed, NeverTwice> {
        self.pending(self.window())
    }

    /// What is pending whatever the deadline says, and came after `since` if that is given.
    ///
    /// # Errors
    /// As [`due`](Self::due).
    pub fn pending(&self, since: Option<WallTime>) -> Result<Missed, NeverTwice> {
        let missed = missed_since(&self.schedule, self.local, self.since(since), self.now)?;
        Ok(match self.kept_after(since).filter(|_| missed.newest.is_none()) {
            Some(kept) => Missed { newest: Some(kept), count: MissedCount::Exactly(1), ..missed },
            None => missed,
        })
    }

    fn kept_after(&self, since: Option<WallTime>) -> Option<WallTime> {
        self.kept.filter(|kept| Some(*kept) > since.max(self.anchor) && *kept <= self.now)
    }

    /// The newest pending run, whatever the deadline.
    pub(crate) fn newest(&self) -> Option<WallTime> {
        self.pending(None).ok()?.newest
    }

    /// The scheduled times after `since`, the last run and the edit cutoff. The sequence continues into the future.
    pub(crate) fn pending_times(&self, since: Option<WallTime>) -> impl Iterator<Item = WallTime> {
        self.kept_after(since).into_iter().chain(self.times_after(self.since(since))).filter(|at| !self.is_taken(*at))
    }

    /// The times of the schedule after `start`.
    pub(crate) fn times_after(&self, start: WallTime) -> impl Iterator<Item = WallTime> {
        std::iter::successors(Some(start), |at| next_start(&self.schedule, self.local, *at)).skip(1)
    }

    /// The start of the window in which a run may still start; it is open there (due > start). `None`: never too late.
    pub fn window(&self) -> Option<WallTime> {
        let back_s = match self.deadline_s? {
            // Rule `deadline-zero`.
            0 => 1,
            // Rule `deadline-saturates`; a negative one lies ever further in the future, and nothing is due.
            s if s > GO_DURATION_MAX_S => return None,
            s => s.max(-GO_DURATION_MAX_S),
        };
        let start = TimeDelta::try_seconds(back_s).and_then(|back| self.now.checked_sub_signed(back));
        Some(start.unwrap_or(if back_s > 0 { WallTime::MIN_UTC } else { WallTime::MAX_UTC }))
    }

    /// The next due instant after what is pending now. `None`: it never fires again.
    pub fn next_due(&self) -> Option<WallTime> {
        let start = self.since(None);
        let base = match missed_since(&self.schedule, self.local, start, self.now) {
            Ok(missed) => missed.newest.unwrap_or(start),
            Err(NeverTwice) => self.now,
        };
        next_start(&self.schedule, self.local, base).and_then(|next| self.in_a_free_minute(next))
    }

    /// Whether the Job of an instant would have the name of the last run's (rule `minute-taken`).
    pub fn is_taken(&self, at: WallTime) -> bool {
        self.taken == Some(unix_minutes(at))
    }

    /// How far apart the instants of an `@every` are that come more than once in a minute, seconds.
    pub fn within_a_minute_s(&self) -> Option<u8> {
        match self.schedule.timing() {
            Timing::Every { delay_s } => u8::try_from(delay_s).ok().filter(|delay_s| *delay_s < 60),
            _ => None,
        }
    }

    /// `at`, or the first instant after it in a minute that is not taken.
    fn in_a_free_minute(&self, at: WallTime) -> Option<WallTime> {
        if !self.is_taken(at) {
            return Some(at);
        }
        let last_second = WallTime::from_timestamp(unix_minutes(at) * 60 + 59, 0)?;
        let base = match self.schedule.timing() {
            Timing::Every { delay_s } => on_grid(at, delay_s, last_second),
            Timing::Fields(_) => last_second,
        };
        next_start(&self.schedule, self.local, base)
    }

    /// The first instant that is not settled: pending since then, or due then. `None`: it never fires again.
    pub fn first_due(&self) -> Option<WallTime> {
        self.first_after(self.window())
    }

    /// The same whatever the deadline says: its run may have started in time.
    pub fn first_unrecorded(&self) -> Option<WallTime> {
        self.first_after(None)
    }

    fn first_after(&self, window: Option<WallTime>) -> Option<WallTime> {
        let first = self.kept_after(window).or_else(|| next_start(&self.schedule, self.local, self.since(window)));
        first.and_then(|first| self.in_a_free_minute(first))
    }

    /// What is pending, within `window` if one is given, lies after this: anchor, window or floor, whichever is latest.
    pub fn since(&self, window: Option<WallTime>) -> WallTime {
        let anchor = self.anchor.unwrap_or(self.now);
        let filter = window.max(self.floor);
        match (filter, self.schedule.timing()) {
            (Some(filter), Timing::Every { delay_s }) if filter > anchor => on_grid(anchor, delay_s, filter),
            (Some(filter), _) => anchor.max(filter),
            (None, _) => anchor,
        }
    }
}

/// The last instant at or before `at` on the grid of `@every` that `anchor` begins (rule `every-keeps-anchor`).
fn on_grid(anchor: WallTime, delay_s: i64, at: WallTime) -> WallTime {
    let delay_s = delay_s.max(1);
    let steps = at.timestamp().saturating_sub(anchor.timestamp()) / delay_s;
    let on_grid = anchor.timestamp().saturating_add(steps.saturating_mul(delay_s));
    WallTime::from_timestamp(on_grid, 0).unwrap_or(anchor)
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

//! [`Owed`]: what the run history stores about the scheduled times of a CronJob with `missed-runs: all`, besides the
//! outstanding ones.
//!
//! A time is *owed* from the moment at which it is started or passed over, until a run for it succeeds or
//! a user dismisses it. An owed time is in this structure, among the [`Outstanding`](super::Outstanding) times, or among
//! the active runs of a backfill's [`RunRequestProgress`](super::RunRequestProgress).

use std::ops::RangeInclusive;

use chrono::{SubsecRound, TimeDelta};

use super::{Remainder, TimeSet, WallTime, unix_minutes};

/// How many ranges of excluded times are kept.
pub(crate) const MAX_EXCLUDED_RANGES: usize = 50;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Owed {
    /// This controller has started, passed over, skipped or observed every scheduled time up to this one. If the status
    /// is further, the times in between are owed. `None` until it has seen the CronJob valid under `missed-runs: all`.
    pub(crate) accounted: Option<WallTime>,
    /// The first wanted time after `accounted`. It shows what an edit has dropped that no replica has seen.
    pub(crate) first_due: Option<FirstDue>,
    /// The times whose scheduled Jobs have no recorded end.
    pub(crate) started: TimeSet,
    /// The newest time that has entered `started`. A later Job was started before this was stored.
    pub(crate) started_through: Option<WallTime>,
    /// The times that the schedule has passed over, and that a backfill is running or has yet to start.
    pub(crate) passed: TimeSet,
    /// The times that have succeeded before the schedule has reached them. Passing over them makes no debt.
    pub(crate) completed: TimeSet,
    /// The newest scheduled time with a success. Manual runs do not count.
    pub(crate) succeeded_through: Option<WallTime>,
    pub(crate) excluded: ExcludedTimes,
    /// The longest distance from an owed time to its neighbours in a schedule that an edit has replaced.
    pub(crate) former_gap_s: u32,
    /// When the controller first saw the annotation `pause-until`, and its value. The times that were due before are owed.
    pub(crate) pause: Option<(WallTime, WallTime)>,
    /// The fingerprint of the schedule that all this is up to date with.
    pub(crate) schedule: u32,
}

/// A scheduled time, and the distance to the one after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FirstDue {
    pub(crate) at: WallTime,
    pub(crate) gap_s: u32,
}

impl FirstDue {
    /// This time and the later ones up to `until`, if the schedule keeps its distance.
    pub(crate) fn times_until(self, until: WallTime) -> impl Iterator<Item = WallTime> {
        let later = move |at: &WallTime| at.checked_add_signed(self.gap());
        std::iter::successors(Some(self.at), later).take_while(move |at| *at <= until)
    }

    /// The same times as a remainder, or `None` if there are none.
    pub(crate) fn remainder_until(self, until: WallTime) -> Option<Remainder> {
        let gap_s = self.gap().num_seconds();
        let later = (self.at <= until).then(|| (until - self.at).num_seconds() / gap_s)?;
        let last = self.at + TimeDelta::seconds(later * gap_s);
        Some(Remainder { first: self.at, last, count: (later + 1).try_into().unwrap_or(u32::MAX) })
    }

    fn gap(self) -> TimeDelta {
        TimeDelta::seconds(self.gap_s.max(1).into())
    }
}

/// The scheduled times that a policy has skipped, which the CronJobs that run after this one skip too.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExcludedTimes {
    /// The first and the last time of each range, oldest first.
    pub(crate) ranges: Vec<(WallTime, WallTime)>,
    /// Skips up to this time may be missing from `ranges`.
    pub(crate) unknown_through: Option<WallTime>,
}

/// The minute of `at`. A Job's name has no seconds, so all times of a minute belong to one run.
pub(crate) fn minute_of(at: WallTime) -> RangeInclusive<WallTime> {
    let start = WallTime::from_timestamp(unix_minutes(at) * 60, 0).unwrap_or(at);
    start..=start.checked_add_signed(TimeDelta::seconds(59)).unwrap_or(at)
}

impl Owed {
    /// The owed times in `range` that are not outstanding.
    pub(crate) fn times_within(&self, range: RangeInclusive<WallTime>) -> impl Iterator<Item = WallTime> {
        self.started.times_within(range.clone()).chain(self.passed.times_within(range))
    }

    /// The owed time that a scheduled Job for the minute of `at` would settle.
    pub(crate) fn time_in_minute_of(&self, at: WallTime) -> Option<WallTime> {
        self.times_within(minute_of(at)).next()
    }

    /// Whether it has been decided if the scheduled time `at` is owed. A Job for a later time has a start that is not stored.
    pub(crate) fn has_reached(&self, at: WallTime) -> bool {
        Some(at) <= self.started_through.max(self.accounted)
    }

    /// Takes in the present value of `pause-until`. A pause that is made longer or shorter keeps its start.
    pub(crate) fn on_pause(&mut self, until: Option<WallTime>, now: WallTime) {
        self.pause = match (self.pause, until) {
            (_, None) => None,
            (Some((since, known)), Some(until)) if known == until || now < known => Some((since, until)),
            (_, Some(until)) => Some((now.trunc_subsecs(0), until)),
        };
    }

    pub(crate) fn paused_since(&self) -> Option<WallTime> {
        self.pause.map(|(since, _)| since)
    }

    pub(crate) fn on_started(&mut self, at: WallTime) {
        self.remove(&minute_of(at));
        self.started.add([at]);
        self.started_through = self.started_through.max(Some(at));
    }

    /// Removes the times in `range`, which have succeeded or are outstanding now.
    pub(crate) fn remove(&mut self, range: &RangeInclusive<WallTime>) {
        self.started.remove(range);
        self.passed.remove(range);
    }

    /// Replaces what is known about the times in `range` with what `other` knows.
    pub(super) fn copy_from(&mut self, other: &Self, range: &RangeInclusive<WallTime>) {
        self.started.copy_from(&other.started, range);
        self.passed.copy_from(&other.passed, range);
        self.completed.copy_from(&other.completed, range);
    }

    /// Adds what `local`, the controller's copy in memory, knows about later times than `self` does.
    pub(super) fn merge(&mut self, local: &Self) {
        let known_through = self.started_through;
        self.started.add(local.started.times().filter(|at| Some(*at) > known_through));
        self.started_through = known_through.max(local.started_through);
        if self.accounted < local.accounted {
            (self.accounted, self.first_due) = (local.accounted, local.first_due);
        }
        self.succeeded_through = self.succeeded_through.max(local.succeeded_through);
        self.former_gap_s = self.former_gap_s.max(local.former_gap_s);
        if local.paused_since() > self.paused_since() {
            self.pause = local.pause;
        }
        if local.excluded.newest() > self.excluded.newest() {
            self.excluded.clone_from(&local.excluded);
        }
    }
}

impl ExcludedTimes {
    /// Whether a policy has skipped the time `at`, or `None` if that is not known any more.
    pub(crate) fn contains(&self, at: WallTime) -> Option<bool> {
        if self.ranges.iter().any(|&(first, last)| (first..=last).contains(&at)) {
            return Some(true);
        }
        (Some(at) > self.unknown_through).then_some(false)
    }

    /// Whether a range lies less than a day from `at`. Exclusions list days, or times of day.
    pub(crate) fn has_range_near(&self, at: WallTime) -> bool {
        let day = TimeDelta::days(1);
        self.ranges.iter().any(|&(first, last)| first - at < day && at - last < day)
    }

    /// Adds the times from `first` to `last`. `previous` is the scheduled time before them.
    pub(crate) fn add(&mut self, first: WallTime, last: WallTime, previous: Option<WallTime>) {
        match self.ranges.last_mut() {
            Some((_, end)) if Some(*end) == previous => *end = last,
            _ => self.ranges.push((first, last)),
        }
        if self.ranges.len() > MAX_EXCLUDED_RANGES {
            let (_, dropped) = self.ranges.remove(0);
            self.forget_through(dropped);
        }
    }

    pub(crate) fn forget_through(&mut self, at: WallTime) {
        self.unknown_through = self.unknown_through.max(Some(at));
    }

    fn newest(&self) -> Option<WallTime> {
        self.ranges.last().map(|(_, last)| *last).max(self.unknown_through)
    }
}

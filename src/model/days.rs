//! Daily counts of a CronJob's succeeded, failed and missed runs, for the last 30 days. A run counts for the UTC day of
//! its scheduled time.

use super::{JobResult, RunRecord, WallTime};

const DAY_S: i64 = 86_400;

/// A UTC day, as the number of days since 1970-01-01.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Day(pub(crate) i64);

impl Day {
    pub(crate) fn of(at: WallTime) -> Self {
        Self(at.timestamp().div_euclid(DAY_S))
    }

    pub(crate) fn start(self) -> WallTime {
        WallTime::from_timestamp(self.0 * DAY_S, 0).unwrap_or_default()
    }

    /// The [`Days::KEPT`] days that end with this one, oldest first.
    pub(crate) fn window(self) -> impl Iterator<Item = Self> {
        (self.0 + 1 - Days::KEPT as i64..=self.0).map(Self)
    }
}

/// The outcomes of one day. The fields are small because each cached CronJob has 30 of these, and a day has at most
/// 1,440 scheduled Jobs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DayCounts {
    pub(crate) succeeded: u16,
    /// Includes the runs that timed out or were replaced.
    pub(crate) failed: u16,
    /// The skipped runs that no user asked to skip.
    pub(crate) missed: u16,
    /// The duration of the longest run.
    pub(crate) longest_s: u32,
}

impl DayCounts {
    fn plus(self, other: Self) -> Self {
        Self {
            succeeded: self.succeeded.saturating_add(other.succeeded),
            failed: self.failed.saturating_add(other.failed),
            missed: self.missed.saturating_add(other.missed),
            longest_s: self.longest_s.max(other.longest_s),
        }
    }
}

/// The counts of up to [`Self::KEPT`] consecutive days. Those of the first and the last day are not all zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Days {
    first: Day,
    counts: Vec<DayCounts>,
}

impl Default for Days {
    fn default() -> Self {
        Self::NONE
    }
}

impl Days {
    pub(crate) const KEPT: usize = 30;
    pub(crate) const NONE: Self = Self { first: Day(0), counts: Vec::new() };

    pub(crate) fn get(&self, day: Day) -> DayCounts {
        usize::try_from(day.0 - self.first.0).ok().and_then(|index| self.counts.get(index)).copied().unwrap_or_default()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (Day, DayCounts)> {
        (self.first.0..).map(Day).zip(self.counts.iter().copied())
    }

    /// Counts an entry of the run history, unless its result is unknown or a user asked for the skip.
    pub(crate) fn count(&mut self, record: &RunRecord) {
        match record {
            RunRecord::Finished(run) if run.reported_result() != JobResult::Unknown => {
                self.count_run(run.at, run.result == JobResult::Succeeded, run.duration_s);
            }
            RunRecord::Skipped(runs) if !runs.cause.reason.by_user() => {
                self.count_misses(runs.first, runs.last, runs.count);
            }
            _ => {}
        }
    }

    pub(crate) fn count_run(&mut self, at: WallTime, has_succeeded: bool, duration_s: Option<u32>) {
        let (succeeded, failed) = (has_succeeded.into(), (!has_succeeded).into());
        self.add(Day::of(at), DayCounts { succeeded, failed, missed: 0, longest_s: duration_s.unwrap_or(0) });
    }

    /// Divides `count` missed runs among the days from `first` to `last`. The history does not store the times within
    /// such a range, so they are assumed to be evenly spaced.
    pub(crate) fn count_misses(&mut self, first: WallTime, last: WallTime, count: u32) {
        let (span_s, count) = (i128::from((last - first).num_seconds()), i128::from(count));
        // The number of missed runs before a day begins.
        let before = |day: Day| match i128::from(day.0 * DAY_S - first.timestamp()) {
            ..=0 => 0,
            offset_s if offset_s > span_s => count,
            offset_s => ((offset_s * (count - 1) + span_s - 1) / span_s).clamp(0, count),
        };
        for day in Day::of(last).window() {
            let missed = (before(Day(day.0 + 1)) - before(day)).try_into().unwrap_or(u16::MAX);
            self.add(day, DayCounts { missed, ..DayCounts::default() });
        }
    }

    fn add(&mut self, day: Day, counts: DayCounts) {
        match usize::try_from(day.0 - self.first.0).ok().and_then(|index| self.counts.get_mut(index)) {
            Some(old) => *old = old.plus(counts),
            None if counts == DayCounts::default() => {}
            None => *self = self.iter().chain([(day, counts)]).collect(),
        }
    }

    /// Returns a copy without the days after `last`, or `None` if there are none. Such days were counted while the
    /// clock was ahead, and would push the present day out of the 30-day window.
    pub(crate) fn until(&self, last: Day) -> Option<Self> {
        let is_ahead = self.iter().last().is_some_and(|(day, _)| day > last);
        is_ahead.then(|| self.iter().filter(|(day, _)| *day <= last).collect())
    }
}

/// Keeps the 30 days that end with the newest day that has a count.
impl FromIterator<(Day, DayCounts)> for Days {
    fn from_iter<I: IntoIterator<Item = (Day, DayCounts)>>(days: I) -> Self {
        let mut days = Vec::from_iter(days.into_iter().filter(|(_, counts)| *counts != DayCounts::default()));
        let Some(last) = days.iter().map(|(day, _)| *day).max() else { return Self::NONE };
        days.retain(|(day, _)| last.0 - day.0 < Self::KEPT as i64);
        let first = days.iter().map(|(day, _)| *day).fold(last, Day::min);
        let mut this = Self { first, counts: vec![DayCounts::default(); (last.0 - first.0) as usize + 1] };
        days.into_iter().for_each(|(day, counts)| this.add(day, counts));
        this
    }
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;

    fn at(hours: i64) -> WallTime {
        Day(20_000).start() + TimeDelta::hours(hours)
    }

    #[test]
    fn a_range_of_misses_is_divided_among_its_days() {
        let missed = |first, last, count| {
            let mut days = Days::NONE;
            days.count_misses(at(first), at(last), count);
            Vec::from_iter(days.iter().map(|(_, counts)| counts.missed))
        };
        assert_eq!(missed(0, 0, 1), [1]);
        assert_eq!(missed(22, 48, 27), [2, 24, 1]);
        assert_eq!(missed(2, 50, 2), [1, 0, 1]);
        assert_eq!(missed(0, 24 * 99, 100), [1; 30]);
    }

    #[test]
    fn only_thirty_days_are_kept_in_less_than_half_a_kibibyte() {
        let mut days = Days::NONE;
        (0..24 * 100).for_each(|hour| days.count_run(at(hour), hour % 24 > 0, Some(hour as u32 % 24)));
        days.count_run(at(0), true, None);
        let day = DayCounts { succeeded: 23, failed: 1, missed: 0, longest_s: 23 };
        assert_eq!(Vec::from_iter(days.iter()), Vec::from_iter(Day(20_099).window().map(|date| (date, day))));
        assert!(size_of::<Days>() + days.counts.capacity() * size_of::<DayCounts>() < 512);
    }

    #[test]
    fn counting_continues_after_a_clock_was_ahead() {
        let mut days = Days::NONE;
        days.count_run(at(24 * 365), true, None);
        let mut days = days.until(Day::of(at(0))).unwrap();
        days.count_run(at(0), true, None);
        assert_eq!((days.get(Day::of(at(0))).succeeded, days.until(Day::of(at(0)))), (1, None));
    }
}

//! [`TimeSet`], an exact set of scheduled times that needs no schedule to be read.
//!
//! It holds series of evenly spaced times, so a lookup costs as much as there are series, not times.

use std::ops::RangeInclusive;

use chrono::{SubsecRound, TimeDelta};

use super::WallTime;

/// How many series a stored set has at most. Any two times form a series, so any 1,000 times fit.
pub(crate) const MAX_SERIES: usize = 500;
/// How many times a stored set has at most.
pub(crate) const MAX_LISTED: usize = 10_000;
pub(crate) const ALL_TIME: RangeInclusive<WallTime> = WallTime::MIN_UTC..=WallTime::MAX_UTC;

/// `count` times at equal distances, from `first` to `last`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Series {
    pub(crate) first: WallTime,
    pub(crate) last: WallTime,
    pub(crate) count: u32,
}

/// The series are in order and do not overlap. All times are whole seconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TimeSet(Vec<Series>);

impl Series {
    fn one(at: WallTime) -> Self {
        Self { first: at, last: at, count: 1 }
    }

    pub(crate) fn step_s(self) -> i64 {
        let steps = i64::from(self.count) - 1;
        if steps == 0 { 1 } else { (self.last - self.first).num_seconds() / steps }
    }

    fn is_valid(self) -> bool {
        let is_on_a_second = self.first == self.first.trunc_subsecs(0);
        if self.count == 0 || !is_on_a_second || self.step_s() <= 0 {
            return false;
        }
        self.time(i64::from(self.count) - 1) == self.last
    }

    fn time(self, index: i64) -> WallTime {
        self.first + TimeDelta::seconds(index * self.step_s())
    }

    fn times_within(self, range: RangeInclusive<WallTime>) -> impl Iterator<Item = WallTime> {
        let skipped = (self.first.max(*range.start()) - self.first).num_seconds() / self.step_s();
        let times = (skipped..i64::from(self.count)).map(move |index| self.time(index));
        let (from, to) = range.into_inner();
        times.skip_while(move |at| *at < from).take_while(move |at| *at <= to)
    }

    /// Whether the earlier time `at` can become the first of the series.
    fn is_preceded_by(self, at: WallTime) -> bool {
        self.count == 1 || (self.first - at).num_seconds() == self.step_s()
    }
}

impl FromIterator<WallTime> for TimeSet {
    /// Joins the times into series from the newest one back, so that dropping the oldest changes no other series.
    fn from_iter<I: IntoIterator<Item = WallTime>>(times: I) -> Self {
        let mut times = Vec::from_iter(times.into_iter().map(|at| at.trunc_subsecs(0)));
        times.sort_unstable();
        times.dedup();
        let mut series: Vec<Series> = Vec::new();
        for at in times.into_iter().rev() {
            match series.last_mut() {
                Some(oldest) if oldest.is_preceded_by(at) => (oldest.first, oldest.count) = (at, oldest.count + 1),
                _ => series.push(Series::one(at)),
            }
        }
        series.reverse();
        series.shrink_to_fit();
        Self(series)
    }
}

impl TimeSet {
    pub(crate) const EMPTY: Self = Self(Vec::new());

    pub(crate) fn empty() -> &'static Self {
        static EMPTY: TimeSet = TimeSet::EMPTY;
        &EMPTY
    }

    /// The set with these stored series, or `None` if they are inconsistent or exceed the limits.
    pub(crate) fn from_series(series: Vec<Series>) -> Option<Self> {
        let count: u64 = series.iter().map(|series| u64::from(series.count)).sum();
        let is_within_limits = series.len() <= MAX_SERIES && count <= MAX_LISTED as u64;
        let is_in_order = series.windows(2).all(|pair| pair[0].last < pair[1].first);
        let is_valid = series.iter().all(|series| series.is_valid());
        (is_within_limits && is_in_order && is_valid).then_some(Self(series))
    }

    /// Oldest first.
    pub(crate) fn series(&self) -> &[Series] {
        &self.0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.iter().map(|series| series.count as usize).sum()
    }

    /// Oldest first.
    pub(crate) fn times(&self) -> impl Iterator<Item = WallTime> {
        self.times_within(ALL_TIME)
    }

    /// Oldest first.
    pub(crate) fn times_within(&self, range: RangeInclusive<WallTime>) -> impl Iterator<Item = WallTime> {
        let (from, to) = (*range.start(), *range.end());
        let first = self.0.partition_point(|series| series.last < from);
        let overlapping = self.0[first..].iter().take_while(move |series| series.first <= to);
        overlapping.flat_map(move |series| series.times_within(from..=to))
    }

    pub(crate) fn newest(&self) -> Option<WallTime> {
        self.0.last().map(|series| series.last)
    }

    pub(crate) fn contains(&self, at: WallTime) -> bool {
        self.times_within(at..=at).next().is_some()
    }

    pub(crate) fn add(&mut self, times: impl IntoIterator<Item = WallTime>) {
        let added = Vec::from_iter(times);
        match (self.0.last_mut(), &added[..]) {
            (_, []) => {}
            // Each run of a schedule adds its next time, which must not cost as much as there are times.
            (Some(newest), &[at]) if newest.count > 1 && newest.time(newest.count.into()) == at => {
                (newest.last, newest.count) = (at, newest.count + 1);
            }
            _ => *self = self.times().chain(added).collect(),
        }
    }

    /// Removes the times of `other`.
    pub(crate) fn subtract(&mut self, other: &Self) {
        if !self.is_empty() && other.times().any(|at| self.contains(at)) {
            *self = self.times().filter(|at| !other.contains(*at)).collect();
        }
    }

    pub(crate) fn remove(&mut self, range: &RangeInclusive<WallTime>) {
        if self.times_within(range.clone()).next().is_some() {
            *self = self.times().filter(|at| !range.contains(at)).collect();
        }
    }

    /// Replaces the times in `range` with those of `other`.
    pub(crate) fn copy_from(&mut self, other: &Self, range: &RangeInclusive<WallTime>) {
        if !self.times_within(range.clone()).eq(other.times_within(range.clone())) {
            self.remove(range);
            self.add(other.times_within(range.clone()));
        }
    }

    /// Removes and returns the oldest times, until at most `most_series` series and [`MAX_LISTED`] times are left.
    pub(crate) fn take_excess(&mut self, most_series: usize) -> Vec<WallTime> {
        let excess_series = &self.0[..self.0.len().saturating_sub(most_series)];
        let in_excess_series: usize = excess_series.iter().map(|series| series.count as usize).sum();
        let count = in_excess_series.max(self.len().saturating_sub(MAX_LISTED));
        let excess = Vec::from_iter(self.times().take(count));
        let Some(&last) = excess.last() else { return excess };
        self.0.retain(|series| series.last > last);
        if let Some(oldest) = self.0.first_mut().filter(|series| series.first <= last) {
            let dropped = (last - oldest.first).num_seconds() / oldest.step_s() + 1;
            (oldest.first, oldest.count) = (oldest.time(dropped), oldest.count - dropped as u32);
        }
        excess
    }
}

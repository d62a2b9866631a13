//! [`PastTimes`]: what became of the wanted times of a CronJob, long after their entries have left the run history.
//!
//! Only reports read it. It decides no run, so its oldest times can be forgotten at any moment.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::{TimeSet, WallTime};

/// How many series each set keeps. A year of weekdays with 50 gaps has up to 153.
const MOST_SERIES: usize = 200;

/// A time is in at most one of the sets, which shows the last thing that was seen to happen to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PastTimes {
    pub(crate) succeeded: TimeSet,
    pub(crate) dismissed: TimeSet,
    /// The times that have got no Job because of an upstream, by its name. None of these sets is empty.
    pub(crate) without_input: BTreeMap<Arc<str>, TimeSet>,
}

impl PastTimes {
    pub(crate) fn empty() -> &'static Self {
        static EMPTY: PastTimes =
            PastTimes { succeeded: TimeSet::EMPTY, dismissed: TimeSet::EMPTY, without_input: BTreeMap::new() };
        &EMPTY
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.series_count() == 0
    }

    /// It determines the stored size.
    pub(crate) fn series_count(&self) -> usize {
        self.sets().map(|set| set.series().len()).sum()
    }

    fn sets(&self) -> impl Iterator<Item = &TimeSet> {
        [&self.succeeded, &self.dismissed].into_iter().chain(self.without_input.values())
    }

    fn edit_sets(&mut self, change: impl FnMut(&mut TimeSet)) {
        [&mut self.succeeded, &mut self.dismissed].into_iter().chain(self.without_input.values_mut()).for_each(change);
        self.without_input.retain(|_, times| !times.is_empty());
    }

    /// The times of all sets in `range`, in no order.
    pub(crate) fn times_within(&self, range: &RangeInclusive<WallTime>) -> impl Iterator<Item = WallTime> {
        self.sets().flat_map(|set| set.times_within(range.clone()))
    }

    /// The upstream because of which the time `at` has got no Job.
    pub(crate) fn lacking_upstream(&self, at: WallTime) -> Option<&Arc<str>> {
        self.without_input.iter().find(|(_, times)| times.contains(at)).map(|(name, _)| name)
    }

    pub(crate) fn forget(&mut self, times: &TimeSet) {
        self.edit_sets(|set| set.subtract(times));
    }

    /// Takes in that `outstanding` times are owed, whatever has settled them before.
    pub(crate) fn on_outstanding(&mut self, outstanding: &TimeSet) {
        self.succeeded.subtract(outstanding);
        self.dismissed.subtract(outstanding);
    }

    pub(crate) fn on_succeeded(&mut self, at: WallTime) {
        self.move_to(TimeSet::from_iter([at]), |past| &mut past.succeeded);
    }

    pub(crate) fn on_dismissed(&mut self, times: TimeSet) {
        self.move_to(times, |past| &mut past.dismissed);
    }

    pub(crate) fn on_lost_input(&mut self, upstream: &Arc<str>, times: TimeSet) {
        self.move_to(times, |past| past.without_input.entry(upstream.clone()).or_default());
    }

    fn move_to(&mut self, times: TimeSet, set: impl FnOnce(&mut Self) -> &mut TimeSet) {
        self.forget(&times);
        set(self).add(times.times());
        self.edit_sets(|set| _ = set.take_excess(MOST_SERIES));
    }

    /// Forgets the older half of each set.
    pub(crate) fn halve(&mut self) {
        self.edit_sets(|set| _ = set.take_excess(set.series().len() / 2));
    }

    /// Adds the times of which only `other` knows.
    pub(super) fn merge(&mut self, other: &Self) {
        let mut other = other.clone();
        self.sets().for_each(|known| other.forget(known));
        self.succeeded.add(other.succeeded.times());
        self.on_dismissed(other.dismissed);
        for (upstream, times) in other.without_input {
            self.on_lost_input(&upstream, times);
        }
    }
}

#[cfg(test)]
mod tests {
    use chrono::{Datelike, TimeDelta};

    use super::*;

    fn day(index: i64) -> WallTime {
        "2026-01-01T02:00:00Z".parse::<WallTime>().unwrap() + TimeDelta::days(index)
    }

    #[test]
    fn a_year_with_fifty_gaps_fits() {
        let daily = Vec::from_iter((0..365).map(day));
        let hourly = Vec::from_iter((0..365 * 24).map(|hour| day(0) + TimeDelta::hours(hour)));
        let weekdays = Vec::from_iter(daily.iter().copied().filter(|at| at.weekday().number_from_monday() <= 5));
        for times in [daily, hourly, weekdays] {
            for offset in 0..5 {
                let mut past = PastTimes::default();
                let is_gap = |index: usize| index % (times.len() / 50) == offset && index / (times.len() / 50) < 50;
                let succeeded =
                    Vec::from_iter((0..times.len()).filter(|index| !is_gap(*index)).map(|index| times[index]));
                succeeded.iter().for_each(|at| past.on_succeeded(*at));
                assert_eq!(succeeded.len(), times.len() - 50);
                assert_eq!(past.succeeded, TimeSet::from_iter(succeeded));
            }
        }
    }

    #[test]
    fn the_oldest_times_are_forgotten_first() {
        let mut past = PastTimes::default();
        let times = Vec::from_iter((0..1000).map(|index| day(index * index)));
        times.iter().for_each(|at| past.on_succeeded(*at));
        let kept = Vec::from_iter(past.succeeded.times());
        assert!(past.series_count() == MOST_SERIES && times.ends_with(&kept));
        while !past.is_empty() {
            past.halve();
            assert!(times.ends_with(&Vec::from_iter(past.succeeded.times())));
        }
    }

    #[test]
    fn a_time_is_only_in_the_set_of_what_has_happened_last() {
        let (mut past, one) = (PastTimes::default(), || TimeSet::from_iter([day(0)]));
        past.on_succeeded(day(0));
        past.on_lost_input(&"etl".into(), one());
        assert!(past.succeeded.is_empty() && past.lacking_upstream(day(0)).is_some());
        past.on_dismissed(one());
        assert_eq!(past, PastTimes { dismissed: one(), ..PastTimes::default() });

        let mut older = PastTimes::default();
        [day(0), day(1)].into_iter().for_each(|at| older.on_succeeded(at));
        past.merge(&older);
        assert_eq!((&past.dismissed, &past.succeeded), (&one(), &TimeSet::from_iter([day(1)])));
    }
}

//! [`CronPattern`]: finds the times at which the local clock matches a cron expression, for the annotations `schedules`
//! and `dst`.
//!
//! Unlike [`Schedule::next`], which reproduces upstream's search, this finds the earliest match however far away it is,
//! and its result does not depend on where it starts. A *reading* is what the local clock shows, in seconds since 1970
//! as if it were UTC. A *day number* counts days since 1970.

use std::ops::RangeInclusive;

use chrono::{DateTime, Utc};

use super::civil::{DAY_S, Date, HOUR_S, MINUTE_S, date_of, day_number, days_in_month, weekday};
use super::field::STAR;
use super::{Compiled, Fields, Schedule, Zone};

/// The years in which a pattern can match.
pub(crate) const YEARS: RangeInclusive<i64> = 1970..=2199;
/// More than the difference between any two UTC offsets, so a clock change has no effect beyond this distance.
const REACH_S: i64 = 2 * DAY_S;

/// The minutes that one cron expression matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CronPattern {
    /// Minutes, hours and months. The day fields are empty.
    fields: Fields,
    /// The matching days as bits 1-31, by the length of the month and the weekday of its first day.
    days: [[u32; 7]; 4],
    /// The years that have a match, as bits counted from the first of [`YEARS`]. The search skips the others.
    years: [u64; 4],
    is_frequent: bool,
}

impl CronPattern {
    /// `days` replaces the two day fields of `fields`. Given the weekday of the first day of a month and the month's
    /// length, it returns the matching days as bits 1 to 31. `has_year` returns whether a year is allowed.
    pub(crate) fn new(
        fields: Fields,
        is_frequent: bool,
        days: impl Fn(u32, u32) -> u64,
        has_year: impl Fn(i64) -> bool,
    ) -> Self {
        let [minute, hour, month] = [fields.minute, fields.hour, fields.month].map(|set| set & !STAR);
        let days = |first, length| (days(first, length) & ((2 << length) - 2)) as u32;
        let mut pattern = Self {
            fields: Fields { minute, hour, month, day_of_month: 0, day_of_week: 0 },
            days: [28, 29, 30, 31].map(|length| std::array::from_fn(|first| days(first as u32, length))),
            years: [0; 4],
            is_frequent: is_frequent || hour.count_ones() == 24,
        };
        // Years that start on the same weekday and have the same length match the same days, so each kind is checked
        // once.
        let mut known = [[None; 7]; 2];
        for (index, year) in YEARS.enumerate().filter(|(_, year)| minute != 0 && hour != 0 && has_year(*year)) {
            let kind = &mut known[days_in_month(year, 2) as usize - 28][weekday(day_number(year, 1, 1)) as usize];
            let has_day = |month| pattern.fields.has_month(month) && pattern.days_in(year, month).1 != 0;
            if *kind.get_or_insert_with(|| (1..=12).any(has_day)) {
                pattern.years[index / 64] |= 1 << (index % 64);
            }
        }
        pattern
    }

    /// The pattern with the fields of `schedule`, or `None` for an `@every`.
    pub(crate) fn of(schedule: &Schedule) -> Option<Self> {
        let Compiled::Fields { fields, is_frequent } = schedule.compiled else { return None };
        // Day number 3 was a Sunday, so `first + 3` is a day number that falls on the weekday `first`.
        let days = |first, length| fields.days_of(i64::from(first) + 3, length);
        Some(Self::new(fields, is_frequent, days, |_| true))
    }

    pub(crate) fn never_matches(&self) -> bool {
        self.years == [0; 4]
    }

    /// Whether it means an interval, such as every 5 minutes, and not fixed times of the day.
    pub(crate) fn is_frequent(&self) -> bool {
        self.is_frequent
    }

    pub(crate) fn matches_every_hour(&self) -> bool {
        let mut months = (28..).zip(&self.days);
        let has_every_day = months.all(|(length, days)| days.iter().all(|days| days.count_ones() == length));
        has_every_day && self.fields.hour.count_ones() == 24 && self.fields.month.count_ones() == 12
    }

    /// Whether it matches an hour that `zone` repeats under the latest daylight saving rule of that zone.
    pub(crate) fn has_repeated_hour(&self, zone: Zone) -> bool {
        let table = zone.table();
        let one = table.period_at(day_number(*YEARS.end(), 1, 1) * DAY_S);
        let two = table.period_at(one.end);
        [(one, two), (two, table.period_at(two.end))].into_iter().any(|(before, after)| {
            let repeated = || (before.end + after.offset..before.end + before.offset).step_by(MINUTE_S as usize);
            before.offset > after.offset && repeated().any(|at| self.fields.hour & 1 << (at % DAY_S / HOUR_S) != 0)
        })
    }

    /// The first time after `after` at which the clock of `zone` matches one of `patterns`, or `None` if that is not
    /// before `limit`. With `once`, a local time that a clock change skips matches at the end of the gap, and one that
    /// it repeats matches only the first time.
    pub(crate) fn next<'a>(
        patterns: impl Iterator<Item = &'a Self> + Clone,
        zone: Zone,
        once: bool,
        after: DateTime<Utc>,
        limit: Option<DateTime<Utc>>,
    ) -> Option<DateTime<Utc>> {
        // Caches the last search as its start and its result. The result is also valid for every start between the two.
        let mut known = (i64::MAX, None);
        let mut first_reading = |from: i64| {
            if from < known.0 || known.1.is_some_and(|reading| reading < from) {
                let minute = (from + MINUTE_S - 1).div_euclid(MINUTE_S);
                let (date, minute) = (date_of(minute.div_euclid(1440)), minute.rem_euclid(1440) as u32);
                known = (from, patterns.clone().filter_map(|pattern| pattern.first_reading(date, minute)).min());
            }
            known.1
        };
        let (table, limit) = (zone.table(), limit.map_or(i64::MAX, |limit| limit.timestamp()));
        let mut from = after.timestamp().max(0) + 1;
        while from < limit {
            let period = table.period_at(from);
            let mut earliest = from + period.offset;
            if once && period.start > from - REACH_S {
                let last_before = period.start + table.period_at(period.start - 1).offset;
                if from == period.start && first_reading(last_before)? < earliest {
                    return DateTime::from_timestamp(from, 0);
                }
                earliest = earliest.max(last_before);
            }
            from = match first_reading(earliest).map(|reading| reading - period.offset) {
                Some(at) if at < period.end => return DateTime::from_timestamp(at, 0).filter(|_| at < limit),
                // A clock change is near, and may set the clock back to a reading that has already passed.
                _ if period.end <= from + REACH_S => period.end,
                at => period.end.max(at? - REACH_S),
            };
        }
        None
    }

    /// The first matching reading at or after the given minute of the day `date`.
    fn first_reading(&self, date: Date, minute: u32) -> Option<i64> {
        let reading = |day: i64, minute: u32| Some(day * DAY_S + i64::from(minute) * MINUTE_S);
        let mut year = self.year_from(date.year)?;
        loop {
            let mut months = self.fields.month & u64::MAX << if year == date.year { date.month } else { 1 };
            while months != 0 {
                let month = months.trailing_zeros();
                let (first, mut days) = self.days_in(year, month);
                if (year, month) == (date.year, date.month) {
                    if let Some(minute) = self.fields.time_from(minute).filter(|_| days & 1 << date.day != 0) {
                        return reading(first + i64::from(date.day) - 1, minute);
                    }
                    days &= u32::MAX << date.day << 1;
                }
                if days != 0 {
                    return reading(first + i64::from(days.trailing_zeros()) - 1, self.fields.first_time());
                }
                months &= months - 1;
            }
            year = self.year_from(year + 1)?;
        }
    }

    /// The day number of the first day of a month, and its matching days.
    fn days_in(&self, year: i64, month: u32) -> (i64, u32) {
        let first = day_number(year, month, 1);
        (first, self.days[days_in_month(year, month) as usize - 28][weekday(first) as usize])
    }

    /// The first year from `year` on that has a match.
    fn year_from(&self, year: i64) -> Option<i64> {
        let start = usize::try_from(year - YEARS.start()).unwrap_or(0);
        (start / 64..self.years.len()).find_map(|word| {
            let years = self.years[word] & u64::MAX << start.saturating_sub(word * 64);
            (years != 0).then(|| YEARS.start() + word as i64 * 64 + i64::from(years.trailing_zeros()))
        })
    }
}

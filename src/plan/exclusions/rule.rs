//! [`Rule`]: one exclusion as it was parsed, before it is merged with the others.
//!
//! Times are counted in seconds since 1970, and days in days since 1970.

use chrono::{Datelike, NaiveDate, NaiveTime, Weekday};

pub(super) const DAY_S: i64 = 86_400;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::plan) enum Rule {
    /// A period in UTC. Its end is not included.
    Exact(i64, i64),
    /// A period in the time zone of the CronJob. Its end is not included.
    Local(i64, i64),
    /// The same part of each of several days, in the time zone of the CronJob.
    Recurring(Days, Part),
}

/// A range of days, with both ends included. Yearly and weekly ranges may wrap around.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::plan) enum Days {
    Dates(NaiveDate, NaiveDate),
    /// Only month and day matter.
    Yearly(NaiveDate, NaiveDate),
    Weekly(Weekday, Weekday),
}

/// What a recurring rule excludes of each of its days.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::plan) enum Part {
    /// The whole day, but only from the day `since` on.
    Whole { since: i64 },
    /// The start and the end in seconds from midnight; the end is not included. The window starts within the day or at
    /// 24:00, and may end on the following day.
    Window(i64, i64),
}

impl Rule {
    /// A rule that excludes `days` entirely, from the date `since` on.
    pub(in crate::plan) fn whole(days: Days, since: NaiveDate) -> Self {
        match days {
            Days::Dates(first, last) => Self::Local(midnight_s(first.max(since)), midnight_s(last) + DAY_S),
            _ => Self::Recurring(days, Part::Whole { since: day_of(midnight_s(since)) }),
        }
    }

    /// A rule that excludes a window, in seconds from midnight, on each of `days`.
    pub(super) fn window(days: Days, (from, to): (i64, i64)) -> Self {
        match days {
            Days::Dates(first, last) if first == last => Self::Local(midnight_s(first) + from, midnight_s(first) + to),
            _ => Self::Recurring(days, Part::Window(from, to)),
        }
    }
}

pub(in crate::plan) fn midnight_s(date: NaiveDate) -> i64 {
    date.and_time(NaiveTime::MIN).and_utc().timestamp()
}

pub(super) fn day_of(time_s: i64) -> i64 {
    time_s.div_euclid(DAY_S)
}

pub(super) fn date_of(day: i64) -> Option<NaiveDate> {
    NaiveDate::from_epoch_days(day.try_into().ok()?)
}

/// The position of `date` in the year, from 0 to 365. Every year is counted like a leap year, so that a month and day
/// always have the same position.
pub(super) fn day_of_year(date: NaiveDate) -> i64 {
    i64::from(date.ordinal0() + u32::from(!date.leap_year() && date.month() > 2))
}

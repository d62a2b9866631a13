//! One exclusion, before it is merged. Times are seconds, and days are days, since 1970.

use chrono::{Datelike, NaiveDate, NaiveTime, Weekday};

pub(super) const DAY_S: i64 = 86_400;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::plan) enum Rule {
    /// A period in UTC, without its end.
    Exact(i64, i64),
    /// A period in the time zone of the CronJob, without its end.
    Local(i64, i64),
    Recurring(Days, Part),
}

/// Both ends are included. Yearly and weekly ranges may wrap around.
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
    /// All of it, from this day on.
    Whole { since: i64 },
    /// Seconds from midnight, without the end. It starts on the day or at its end, and may end on the following day.
    Window(i64, i64),
}

impl Rule {
    pub(in crate::plan) fn whole(days: Days, since: NaiveDate) -> Self {
        match days {
            Days::Dates(first, last) => Self::Local(midnight_s(first.max(since)), midnight_s(last) + DAY_S),
            _ => Self::Recurring(days, Part::Whole { since: day_of(midnight_s(since)) }),
        }
    }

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

/// From 0 to 365, as in a leap year.
pub(super) fn day_of_year(date: NaiveDate) -> i64 {
    i64::from(date.ordinal0() + u32::from(!date.leap_year() && date.month() > 2))
}

//! A fast path that computes the next scheduled time by calendar arithmetic, where that is certain to give the same
//! result as upstream's step-by-step search (the *walk*, in the module `walk`).
//!
//! The walk differs from calendar arithmetic only at a clock change. While it advances by months and days, it goes from
//! midnight to midnight and does not notice a change in between, provided that no local midnight on the way is skipped.
//! So the fast path applies under these conditions:
//! - If the first day matches, there is no clock change in the hours that the walk examines on it.
//! - There is no clock change on the last day between midnight and the result.
//! - No midnight on the way is skipped by a clock change.
//!
//! Otherwise the result is [`Shortcut::Unsure`], and the caller runs the walk.

use super::Fields;
use super::civil::{DAY_S, HOUR_S, MINUTE_S, date_of, day_number, days_in_month};
use super::zone::{OffsetPeriod, Table};

/// The distance to keep from a clock change. It is more than any change moves the clock, plus an hour because the walk
/// rounds its start down to a whole hour.
const CLEAR_S: i64 = DAY_S + 2 * HOUR_S;
/// The walk rounds its start down, at most to the first of the month, so it can go back this many days.
const CUT_DAYS: i64 = 31;
const MINUTES_OF_DAY: i64 = 1_440;

/// The result of the fast path.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Shortcut {
    /// The walk would find this time, in Unix seconds.
    Found(i64),
    /// The walk would find nothing.
    Never,
    /// A clock change may affect the result, so the walk has to be run.
    Unsure,
}

/// The next scheduled time after `from`, which is in Unix seconds.
pub(super) fn shortcut(fields: &Fields, zone: &Table, from: i64) -> Shortcut {
    if fields.never_matches() {
        return Shortcut::Never;
    }
    let start = from + 1;
    let here = zone.period_at(start);
    if here.offset % MINUTE_S != 0 {
        return Shortcut::Unsure;
    }
    let wall = start + here.offset;
    let minute = (wall + MINUTE_S - 1).div_euclid(MINUTE_S);
    let (day, minute_of_day) = (minute.div_euclid(MINUTES_OF_DAY), minute.rem_euclid(MINUTES_OF_DAY));
    if minute_of_day == 0 && wall % MINUTE_S != 0 {
        // Rounding up to a whole minute passed midnight, so the walk would begin on the day before `day`.
        return Shortcut::Unsure;
    }
    let date = date_of(day);
    let first_of_month = day - i64::from(date.day) + 1;
    let days = if fields.has_month(date.month) {
        fields.days_of(first_of_month, days_in_month(date.year, date.month))
    } else {
        0
    };

    if days & 1 << date.day != 0 {
        // The cast is safe, because a minute of the day is below 1,440.
        let time = fields.time_from(minute_of_day as u32);
        let seen_until = day * DAY_S - here.offset + time.map_or(DAY_S, |time| i64::from(time) * MINUTE_S);
        if !is_clear(here, start, seen_until) {
            return Shortcut::Unsure;
        }
        if time.is_some() {
            return Shortcut::Found(seen_until);
        }
    }
    let last_year = date.year + 5;
    let later = days & (u64::MAX << date.day << 1);
    let found = if later == 0 {
        fields.date_in_later_month(date, last_year)
    } else {
        Some(first_of_month + i64::from(later.trailing_zeros()) - 1)
    };
    let seen_until = found.unwrap_or_else(|| day_number(last_year + 1, 1, 1));
    if zone.has_irregular(day - CUT_DAYS, seen_until) {
        return Shortcut::Unsure;
    }
    match found {
        Some(day) => first_time_of(day, fields, zone),
        None => Shortcut::Never,
    }
}

/// The first matching time on the matching `day`. The walk advances from that day's midnight by elapsed time, so the
/// result is certain only if no clock change comes before it.
fn first_time_of(day: i64, fields: &Fields, zone: &Table) -> Shortcut {
    let (midnight, period) = zone.resolve_with_period(day * DAY_S);
    let at = midnight + i64::from(fields.first_time()) * MINUTE_S;
    if at < period.end { Shortcut::Found(at) } else { Shortcut::Unsure }
}

/// Whether the times from `first` to `last` are inside `period`, and at least [`CLEAR_S`] from both its ends.
fn is_clear(period: &OffsetPeriod, first: i64, last: i64) -> bool {
    first.saturating_sub(CLEAR_S) >= period.start && last.saturating_add(CLEAR_S) < period.end
}

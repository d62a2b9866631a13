//! The search for the next scheduled time as the upstream controllers do it (`SpecSchedule.Next` of robfig/cron), which
//! this crate calls the *walk*.
//!
//! The walk advances the month until it matches, then the day, the hour, the minute and the second, and starts over
//! whenever a unit wraps around. Near a clock change its result depends on the times that it passes, so this port takes
//! the same path. It combines several steps into one only where that cannot change the result: within a period of
//! constant UTC offset, or from midnight to midnight within a month.
//!
//! `wall` is a local time, counted in seconds as if it were UTC.

use super::Fields;
use super::civil::{DAY_S, Date, HOUR_S, MINUTE_S, date_of, day_number, days_in_month};
use super::field::STAR;
use super::zone::{OffsetPeriod, Table};

/// The next scheduled time after `from`, in Unix seconds. `None` if there is none within five years, or if upstream's
/// search would never end.
pub(super) fn walk(fields: &Fields, zone: &Table, from: i64) -> Option<i64> {
    if fields.never_matches() {
        return None;
    }
    let mut walk = Walk { fields, zone, at: from + 1, period: *zone.period_at(from + 1), touched: false };
    let year_limit = walk.date().year + 5;
    while walk.date().year <= year_limit {
        if walk.seek_month() && walk.seek_day()? && walk.seek_hour() && walk.seek_minute() && walk.seek_second() {
            return Some(walk.at);
        }
    }
    None
}

struct Walk<'a> {
    fields: &'a Fields,
    zone: &'a Table,
    /// The current position, in Unix seconds.
    at: i64,
    /// The period of constant offset that contains `at`. Every move keeps it up to date.
    period: OffsetPeriod,
    /// Whether the position has been rounded down. Only the first `seek_*` method that has to move does that, by
    /// setting the smaller units to their lowest value.
    touched: bool,
}

/// Each `seek_*` method advances until its field matches and returns true. It returns false if its unit wrapped around,
/// and the walk then starts over with the month.
impl Walk<'_> {
    fn seek_month(&mut self) -> bool {
        while !self.fields.has_month(self.date().month) {
            let Date { year, month, .. } = self.date();
            if self.touch() {
                self.go_to_wall(day_number(year, month, 1) * DAY_S);
            }
            let Date { year, month, day } = self.date();
            self.go_to_wall(day_number(year, month + 1, day) * DAY_S + self.second_of_day());
            if self.date().month == 1 {
                return false;
            }
        }
        true
    }

    /// Returns `None` where upstream's search loops forever, which happens at a day that the zone skipped.
    fn seek_day(&mut self) -> Option<bool> {
        loop {
            let date = self.date();
            let first = self.day() - i64::from(date.day) + 1;
            let length = days_in_month(date.year, date.month);
            let days = self.fields.days_of(first, length);
            if days & 1 << date.day != 0 {
                return Some(true);
            }
            if self.touch() {
                self.go_to_wall(self.wall() - self.second_of_day());
            }
            // The next matching day, or the first of the next month.
            let stop = (days | 2 << length) & (u64::MAX << date.day << 1);
            if !self.hop_to_midnight(first + i64::from(stop.trailing_zeros()) - 1) {
                self.step_a_day()?;
            }
            if self.date().day == 1 {
                return Some(false);
            }
        }
    }

    /// Jumps to the midnight of the day number `day`, if the position is a midnight and no clock change skips a
    /// midnight on the way. Returns whether it did.
    fn hop_to_midnight(&mut self, day: i64) -> bool {
        let here = self.day();
        let can = self.second_of_day() == 0 && here < day && !self.zone.has_irregular(here, day);
        if can {
            self.go_to_wall(day * DAY_S);
        }
        can
    }

    /// Advances the local date by one day. If a clock change leaves the position at another hour than 0, it moves by
    /// whole hours towards the nearest midnight, as upstream does. Returns `None` if the position ends up unchanged.
    fn step_a_day(&mut self) -> Option<()> {
        let before = self.at;
        self.go_to_wall(self.wall() + DAY_S);
        match self.hour() {
            0 => {}
            hour @ 13.. => self.go_to(self.at + (24 - hour) * HOUR_S),
            hour => self.go_to(self.at - hour * HOUR_S),
        }
        (self.at != before).then_some(())
    }

    fn seek_hour(&mut self) -> bool {
        while self.fields.hour & 1 << self.hour() == 0 {
            if self.touch() {
                self.go_to_wall(self.wall() - self.second_of_day() % HOUR_S);
            }
            self.stride(HOUR_S, steps_to(self.fields.hour, self.hour(), 24));
            if self.hour() == 0 {
                return false;
            }
        }
        true
    }

    fn seek_minute(&mut self) -> bool {
        while self.fields.minute & 1 << self.minute() == 0 {
            if self.touch() {
                // Upstream rounds down to a whole minute of UTC, not of local time.
                self.go_to(self.at - self.at.rem_euclid(MINUTE_S));
            }
            self.stride(MINUTE_S, steps_to(self.fields.minute, self.minute(), 60));
            if self.minute() == 0 {
                return false;
            }
        }
        true
    }

    fn seek_second(&mut self) -> bool {
        let start = self.at;
        while self.wall().rem_euclid(MINUTE_S) != 0 {
            self.touch();
            self.stride(1, MINUTE_S - self.wall().rem_euclid(MINUTE_S));
        }
        self.at == start
    }

    /// Takes up to `count` steps of `step_s` seconds, and stops after the first step that passes a clock change.
    fn stride(&mut self, step_s: i64, count: i64) {
        let remaining_s = self.period.end.saturating_sub(self.at);
        // This is at least 1, because `at` is before the end of the period.
        let leaving = remaining_s / step_s + i64::from(remaining_s % step_s != 0);
        self.go_to(self.at + step_s * count.min(leaving));
    }

    fn go_to(&mut self, at: i64) {
        self.at = at;
        if !self.period.contains(at) {
            self.period = *self.zone.period_at(at);
        }
    }

    fn go_to_wall(&mut self, wall: i64) {
        let (at, period) = self.zone.resolve_with_period(wall);
        (self.at, self.period) = (at, *period);
    }

    /// Returns true on the first call only, when the caller has to round the position down.
    fn touch(&mut self) -> bool {
        !std::mem::replace(&mut self.touched, true)
    }

    fn wall(&self) -> i64 {
        self.at + self.period.offset
    }

    fn day(&self) -> i64 {
        self.wall().div_euclid(DAY_S)
    }

    fn date(&self) -> Date {
        date_of(self.day())
    }

    fn second_of_day(&self) -> i64 {
        self.wall().rem_euclid(DAY_S)
    }

    fn hour(&self) -> i64 {
        self.second_of_day() / HOUR_S
    }

    fn minute(&self) -> i64 {
        self.second_of_day() / MINUTE_S % 60
    }
}

/// The distance from `value` to the next larger member of `set`. Without one, it is the distance to `size`, where the
/// unit wraps around to 0.
fn steps_to(set: u64, value: i64, size: i64) -> i64 {
    let above = set & !STAR & u64::MAX << value << 1;
    i64::from(above.trailing_zeros()).min(size) - value
}

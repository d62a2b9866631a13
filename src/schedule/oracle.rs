//! A literal port of upstream's search for the next scheduled time (`SpecSchedule.Next` of robfig/cron), which takes
//! one step at a time. Only tests use it, as the reference for the optimized searches in `walk` and `shortcut`.
//!
//! `wall` is a local time, counted in seconds as if it were UTC.

use super::Fields;
use super::civil::{DAY_S, Date, HOUR_S, MINUTE_S, date_of, day_number, weekday};
use super::zone::Table;

/// The next scheduled time after `from`, in Unix seconds. `None` if there is none within five years, or if upstream's
/// search would never end.
pub(super) fn next_s(fields: &Fields, zone: &Table, from: i64) -> Option<i64> {
    if fields.never_matches() {
        return None;
    }
    let mut walk = Walk { fields, zone, at: from + 1, touched: false };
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
    /// Whether the position has been rounded down. Only the first `seek_*` method that has to move does that, by
    /// setting the smaller units to their lowest value.
    touched: bool,
}

/// Each `seek_*` method advances until its field matches and returns true. It returns false if its unit wrapped around,
/// and the search then starts over with the month.
impl Walk<'_> {
    fn seek_month(&mut self) -> bool {
        while self.fields.month & 1 << self.date().month == 0 {
            let Date { year, month, .. } = self.date();
            if self.touch() {
                self.at = self.zone.resolve(day_number(year, month, 1) * DAY_S);
            }
            let Date { year, month, day } = self.date();
            self.at = self.zone.resolve(day_number(year, month + 1, day) * DAY_S + self.second_of_day());
            if self.date().month == 1 {
                return false;
            }
        }
        true
    }

    /// Returns `None` where upstream's search loops forever, which happens at a day that the zone skipped.
    fn seek_day(&mut self) -> Option<bool> {
        while !self.day_matches() {
            if self.touch() {
                self.at = self.zone.resolve(self.wall() - self.second_of_day());
            }
            let before = self.at;
            self.at = self.zone.resolve(self.wall() + DAY_S);
            match self.hour() {
                0 => {}
                hour @ 13.. => self.at += (24 - hour) * HOUR_S,
                hour => self.at -= hour * HOUR_S,
            }
            if self.at == before {
                return None;
            }
            if self.date().day == 1 {
                return Some(false);
            }
        }
        Some(true)
    }

    fn seek_hour(&mut self) -> bool {
        while self.fields.hour & 1 << self.hour() == 0 {
            if self.touch() {
                self.at = self.zone.resolve(self.wall() - self.second_of_day() % HOUR_S);
            }
            self.at += HOUR_S;
            if self.hour() == 0 {
                return false;
            }
        }
        true
    }

    fn seek_minute(&mut self) -> bool {
        while self.fields.minute & 1 << self.minute() == 0 {
            if self.touch() {
                self.at -= self.at.rem_euclid(MINUTE_S);
            }
            self.at += MINUTE_S;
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
            self.at += 1;
        }
        self.at == start
    }

    /// Returns true on the first call only, when the caller has to round the position down.
    fn touch(&mut self) -> bool {
        !std::mem::replace(&mut self.touched, true)
    }

    fn day_matches(&self) -> bool {
        let wall_day = self.wall().div_euclid(DAY_S);
        let in_month = self.fields.day_of_month & 1 << date_of(wall_day).day != 0;
        let in_week = self.fields.day_of_week & 1 << weekday(wall_day) != 0;
        if (self.fields.day_of_month | self.fields.day_of_week) >> 63 == 1 {
            in_month && in_week
        } else {
            in_month || in_week
        }
    }

    fn wall(&self) -> i64 {
        self.at + self.zone.period_at(self.at).offset
    }

    fn date(&self) -> Date {
        date_of(self.wall().div_euclid(DAY_S))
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

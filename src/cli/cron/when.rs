//! Parses the times that users type for `--at`, `--from`, `--to` and `--until`, such as `monday`, `yesterday 02:00`,
//! `3h` or `2026-12-24 18:00`.
//!
//! Parsing yields a [`When`]. [`When::period`] resolves it later, once the current time and the CronJob's time zone are
//! known.

use std::str::FromStr;

use chrono::{Datelike, NaiveDate, NaiveTime, SubsecRound, TimeDelta, Weekday};

use crate::model::WallTime;
use crate::plan::user_time::{time_of_day, unquoted};
use crate::plan::{UserTime, duration};
use crate::schedule::Zone;

const FORMS: &str = "write a day (2026-12-24, monday, yesterday), a time (02:00, 2am), both, a duration (3h, 2d) or \
RFC 3339";

/// A parsed time that is not yet resolved against the current time and a time zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum When {
    /// An absolute period, given by its first and its last second.
    Exact(WallTime, WallTime),
    /// A duration from now. It has a direction of its own if the text has `ago` or `in`.
    Relative(TimeDelta, Option<Direction>),
    /// A time of day in the time zone, or without one the whole day.
    Local(Day, Option<NaiveTime>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Day {
    Date(NaiveDate),
    /// This many days after today: -1 is yesterday.
    FromToday(i64),
    /// The nearest day in the command's [`Direction`], restricted to this weekday if one is given.
    Nearest(Option<Weekday>),
}

/// Whether a time without a date, such as `monday` or `3h`, refers to the past or the future.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Past = -1,
    Future = 1,
}

impl FromStr for When {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let date_error = match UserTime::parse(text).and_then(|first| Ok((first, UserTime::parse_end(text)?))) {
            Ok((first, last)) => {
                return with_date(first, last).ok_or_else(|| "write a year from 1971 to 9000".to_owned());
            }
            Err(date_error) => date_error,
        };
        let words = unquoted(text).to_ascii_lowercase();
        parse_day_and_time(&words).or_else(|| parse_relative(&words)).ok_or_else(|| {
            let has_year = words.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() == 4);
            let fix = duration::parse(&words).err().and_then(|error| error.fix()).filter(|_| !words.contains(':'));
            fix.or(has_year.then(|| date_error.to_string())).unwrap_or_else(|| FORMS.to_owned())
        })
    }
}

/// Converts a time with an explicit date, given by its first and last moment. Returns `None` if the year is out of
/// range.
fn with_date(first: UserTime, last: UserTime) -> Option<When> {
    let when = match (first, last) {
        (UserTime::Local(at), _) => When::Local(Day::Date(at.date()), (first == last).then_some(at.time())),
        (UserTime::Exact(at), _) => When::Exact(at, last.resolve(Zone::UTC)),
    };
    // A command may write the time into an annotation with another UTC offset, so the year is checked with a margin of
    // one day.
    let year = |at: WallTime, days| (at + TimeDelta::days(days)).year();
    let at = first.resolve(Zone::UTC);
    (year(at, 1) >= 1971 && year(at, -1) <= 9000).then_some(when)
}

/// Parses `now` or a duration, such as `3h`, `2d ago` or `in 90m`.
fn parse_relative(text: &str) -> Option<When> {
    let (span, direction) = match (text.strip_suffix(" ago"), text.strip_prefix("in ")) {
        (Some(span), _) => (span, Some(Direction::Past)),
        (_, Some(span)) => (span, Some(Direction::Future)),
        // Without `ago` or `in`, a text with a colon is a mistyped time of day, not a duration.
        _ if text.contains(':') => return None,
        _ => (if text == "now" { "0" } else { text }, None),
    };
    let span = TimeDelta::from_std(duration::parse(span).ok()?).ok().filter(|span| span.num_days() < 50 * 365)?;
    Some(When::Relative(span, direction))
}

/// Parses a time of day, a day that is named by a word such as `monday` or `yesterday`, or both.
fn parse_day_and_time(text: &str) -> Option<When> {
    if let Some(time) = time_of_day(text) {
        return Some(When::Local(Day::Nearest(None), Some(time)));
    }
    let (word, time) = text.split_once(' ').unwrap_or((text, ""));
    let day = match word {
        "yesterday" => Day::FromToday(-1),
        "today" => Day::FromToday(0),
        "tomorrow" => Day::FromToday(1),
        weekday => Day::Nearest(Some(weekday.parse().ok()?)),
    };
    Some(When::Local(day, if time.is_empty() { None } else { Some(time_of_day(time)?) }))
}

impl When {
    /// Resolves the time to its first and its last second. They are equal unless it denotes a longer period, such as a
    /// whole day.
    pub(super) fn period(self, now: WallTime, zone: Zone, direction: Direction) -> (WallTime, WallTime) {
        let single_second = |at: WallTime| (at.trunc_subsecs(0), at.trunc_subsecs(0));
        let (day, time) = match self {
            Self::Exact(first, last) => return (first.trunc_subsecs(0), last.trunc_subsecs(0)),
            Self::Relative(span, own) => return single_second(now + span * own.unwrap_or(direction) as i32),
            Self::Local(day, time) => (day, time),
        };
        let start = |date: NaiveDate| UserTime::Local(date.and_time(time.unwrap_or(NaiveTime::MIN))).resolve(zone);
        let today = (now + TimeDelta::seconds(zone.offset_s(now).into())).date_naive();
        let date = match day {
            Day::Date(date) => date,
            Day::FromToday(days) => today + TimeDelta::days(days),
            Day::Nearest(weekday) => (0..=7)
                .map(|days| today + TimeDelta::days(days * direction as i64))
                .filter(|date| weekday.is_none_or(|weekday| date.weekday() == weekday))
                .find(|date| (start(*date) > now) == (direction == Direction::Future))
                .unwrap_or(today),
        };
        match time {
            Some(_) => single_second(start(date)),
            None => (start(date), start(date + TimeDelta::days(1)) - TimeDelta::seconds(1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Direction::{Future, Past};
    use super::*;
    use crate::query::text;

    /// Resolves `text` in Berlin on a Friday, two days before the clocks go forward.
    fn period(text: &str, direction: Direction) -> [String; 2] {
        let (now, zone) = ("2026-03-27T09:00:00Z".parse().unwrap(), Zone::load("Europe/Berlin", Zone::UTC).unwrap());
        let period = text.parse::<When>().expect(text).period(now, zone, direction);
        <[_; 2]>::from(period).map(|at| text::time(at, zone))
    }

    #[test]
    fn times_are_read_in_the_zone_and_direction_and_printed_times_read_back() {
        for (text, direction, expected) in [
            ("Monday", Future, "Mon 2026-03-30 00:00 +02:00"),
            ("mon 9am", Past, "Mon 2026-03-23 09:00 +01:00"),
            ("friday", Future, "Fri 2026-04-03 00:00 +02:00"),
            ("friday", Past, "Fri 2026-03-27 00:00 +01:00"),
            ("23:30", Past, "Thu 2026-03-26 23:30 +01:00"),
            ("2:15 PM", Future, "Fri 2026-03-27 14:15 +01:00"),
            ("yesterday 02:00", Future, "Thu 2026-03-26 02:00 +01:00"),
            ("90s", Future, "Fri 2026-03-27 10:01:30 +01:00"),
            ("1w", Past, "Fri 2026-03-20 10:00 +01:00"),
            ("in 2 Days", Past, "Sun 2026-03-29 11:00 +02:00"),
            ("2026/03/01 2am", Past, "Sun 2026-03-01 02:00 +01:00"),
            ("1d ago", Future, "Thu 2026-03-26 10:00 +01:00"),
            ("2026-03-01T02:00", Past, "Sun 2026-03-01 02:00 +01:00"),
            ("2026-03-01 02:00 UTC", Past, "Sun 2026-03-01 03:00 +01:00"),
            ("2026-03-01T02:00:00.5-05:00", Past, "Sun 2026-03-01 08:00 +01:00"),
        ] {
            assert_eq!(period(text, direction)[0], expected, "{text}");
            assert_eq!(period(expected, direction), [expected; 2]);
        }
        assert_eq!(period("sunday", Future), ["Sun 2026-03-29 00:00 +01:00", "Sun 2026-03-29 23:59:59 +02:00"]);
    }

    #[test]
    fn ambiguous_and_impossible_times_are_rejected() {
        for text in ["", "26-03-01", "25:00", "25:00:00", "next monday", "9999999d"] {
            assert_eq!(text.parse::<When>().unwrap_err(), FORMS, "{text}");
        }
        for (text, fix) in [
            ("5", "5s or 5m"),
            ("2 months", "30d"),
            ("01/02/2026", "2026-01-02 or 2026-02-01"),
            ("2026-03-01 02:00 CST", "an offset"),
            ("2026-02-30", "write 2026-12-24"),
            ("Tue 2026-03-01", "write 2026-12-24"),
            ("1900-01-01", "1971"),
        ] {
            assert!(text.parse::<When>().unwrap_err().contains(fix), "{text}");
        }
    }
}

//! Times as users type them: `monday`, `yesterday 02:00`, `3h`, `2026-12-24 18:00`.

use std::str::FromStr;

use chrono::{DateTime, Datelike, NaiveDate, NaiveTime, SubsecRound, TimeDelta, Weekday};

use crate::cli::values::parse_duration;
use crate::model::WallTime;
use crate::plan::Moment;
use crate::schedule::Zone;

const FORMS: &str = "write a day (2026-12-24, monday, yesterday), a time (02:00, 2am), both, a duration (3h, 2d) or \
RFC 3339";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum When {
    Exact(WallTime),
    /// The direction, if the text has `ago` or `in`.
    Away(TimeDelta, Option<Direction>),
    Local(Day, Option<NaiveTime>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Day {
    Date(NaiveDate),
    FromToday(i64),
    /// The nearest day that fits, on this weekday if there is one.
    Nearest(Option<Weekday>),
}

/// Where a time without a date is looked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Past = -1,
    Future = 1,
}

impl FromStr for When {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim().to_ascii_lowercase();
        exact(&text).or_else(|| away(&text)).or_else(|| local(&text)).ok_or(FORMS)
    }
}

/// RFC 3339, or a time as the commands print it.
fn exact(text: &str) -> Option<When> {
    let text = text.replace("utc", "z");
    let forms = ["%Ft%T%.f%#z", "%Ft%R%#z", "%F %T %#z", "%F %R %#z", "%a %F %T %#z", "%a %F %R %#z"];
    let at = forms.into_iter().find_map(|form| DateTime::parse_from_str(&text, form).ok())?;
    is_in_range(&at.date_naive()).then(|| When::Exact(at.to_utc()))
}

fn is_in_range(date: &NaiveDate) -> bool {
    (1971..=9000).contains(&date.year())
}

fn away(text: &str) -> Option<When> {
    let (span, direction) = match (text.strip_suffix(" ago"), text.strip_prefix("in ")) {
        (Some(span), _) => (span, Some(Direction::Past)),
        (_, Some(span)) => (span, Some(Direction::Future)),
        _ => (if text == "now" { "0" } else { text }, None),
    };
    let weeks = span.strip_suffix('w').and_then(|weeks| weeks.parse::<u8>().ok());
    let span = weeks.map_or_else(|| span.to_owned(), |weeks| format!("{}d", 7 * u32::from(weeks)));
    let span = TimeDelta::from_std(parse_duration(&span).ok()?).ok().filter(|span| span.num_days() < 50 * 365)?;
    Some(When::Away(span, direction))
}

fn local(text: &str) -> Option<When> {
    if let Some(time) = time_of_day(text) {
        return Some(When::Local(Day::Nearest(None), Some(time)));
    }
    let (day, time) =
        match NaiveDate::parse_and_remainder(text, "%F").or_else(|_| NaiveDate::parse_and_remainder(text, "%a %F")) {
            Ok((date, rest)) => (Day::Date(Some(date).filter(is_in_range)?), rest.trim_start_matches('t')),
            Err(_) => match text.split_once(' ').unwrap_or((text, "")) {
                ("yesterday", time) => (Day::FromToday(-1), time),
                ("today", time) => (Day::FromToday(0), time),
                ("tomorrow", time) => (Day::FromToday(1), time),
                (weekday, time) => (Day::Nearest(Some(weekday.parse().ok()?)), time),
            },
        };
    Some(When::Local(day, if time.is_empty() { None } else { Some(time_of_day(time)?) }))
}

fn time_of_day(text: &str) -> Option<NaiveTime> {
    // chrono needs the minutes.
    let forms = [(text, "%R"), (text, "%T"), (text, "%I:%M %p"), (&format!("{text} 0"), "%I %p %M")];
    forms.into_iter().find_map(|(text, form)| NaiveTime::parse_from_str(text.trim(), form).ok())
}

impl When {
    /// Its first and its last second. They differ for a whole day.
    pub(super) fn period(self, now: WallTime, zone: Zone, direction: Direction) -> (WallTime, WallTime) {
        let instant = |at: WallTime| (at.trunc_subsecs(0), at.trunc_subsecs(0));
        let (day, time) = match self {
            Self::Exact(at) => return instant(at),
            Self::Away(span, own) => return instant(now + span * own.unwrap_or(direction) as i32),
            Self::Local(day, time) => (day, time),
        };
        let start = |date: NaiveDate| Moment::Local(date.and_time(time.unwrap_or(NaiveTime::MIN))).resolve(zone);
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
            Some(_) => instant(start(date)),
            None => (start(date), start(date + TimeDelta::days(1)) - TimeDelta::seconds(1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Direction::{Future, Past};
    use super::*;
    use crate::query::text;

    /// As of a Friday in Berlin, two days before the clocks go forward.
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
    fn ambiguous_and_impossible_times_are_refused() {
        for text in
            ["", "5", "01/02/2026", "26-03-01", "2026-02-30", "25:00", "next monday", "Tue 2026-03-01", "9999999d"]
        {
            assert_eq!(text.parse::<When>(), Err(FORMS), "{text}");
        }
    }
}

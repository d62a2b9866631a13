//! The scheduled times of a CronJob: from `spec.schedule`, or from the annotations `schedules` and `dst`.

use std::sync::Arc;

use chrono::{Datelike, NaiveDate, NaiveTime, SubsecRound, TimeDelta};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};

use super::{entries, offset, quoted};
use crate::model::WallTime;
use crate::schedule::{
    COUNTED, Missed, MissedCount, MissedKind, NeverTwice, Schedule, Timing, Zone, missed_since, next_start,
};

const MOST_EXPRESSIONS: usize = 20;
const LAST_YEAR: i32 = 2199;
const SECOND: TimeDelta = TimeDelta::seconds(1);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Times {
    /// Exactly as upstream computes them.
    Upstream(Schedule),
    /// Whenever the clock in `zone` matches an expression.
    Matching { expressions: Expressions, zone: Zone, dst_once: bool },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Expressions(Arc<(Vec<Expression>, Box<str>)>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Expression {
    /// The whole expression, or only minute and hour if there are `days`.
    schedule: Schedule,
    /// Day fields with `L`, `W`, `#` or a year.
    days: Option<Box<Cron>>,
}

impl Times {
    /// `schedule` with `dst: once`. That has no effect on `@every`.
    pub(crate) fn once(schedule: Schedule, local: Zone) -> Self {
        if matches!(schedule.timing(), Timing::Every { .. }) {
            return Self::Upstream(schedule);
        }
        let expressions =
            Expressions(Arc::new((vec![Expression { schedule: schedule.without_zone(), days: None }], "".into())));
        Self::Matching { expressions, zone: schedule.zone().unwrap_or(local), dst_once: true }
    }

    pub(crate) fn zone(&self, local: Zone) -> Zone {
        match self {
            Self::Upstream(schedule) => schedule.zone().unwrap_or(local),
            Self::Matching { zone, .. } => *zone,
        }
    }

    /// The number of expressions that [`Self::next`] evaluates.
    pub(crate) fn cost(&self) -> u32 {
        if let Self::Matching { expressions, .. } = self { expressions.0.0.len() as u32 } else { 1 }
    }

    /// The interval of an `@every`.
    pub(crate) fn interval_s(&self) -> Option<i64> {
        let Self::Upstream(schedule) = self else { return None };
        if let Timing::Every { delay_s } = schedule.timing() { Some(delay_s) } else { None }
    }

    pub(crate) fn is_like(&self, other: &Self, local: Zone) -> bool {
        self == other
            || matches!((self, other), (Self::Upstream(one), Self::Upstream(other)) if one.is_due_like(other, local))
    }

    pub(crate) fn next(&self, after: WallTime, local: Zone) -> Option<WallTime> {
        match self {
            Self::Upstream(schedule) => next_start(schedule, local, after),
            Self::Matching { expressions, zone, dst_once } => expressions.next(after, *zone, *dst_once),
        }
    }

    pub(crate) fn after(&self, start: WallTime, local: Zone) -> impl Iterator<Item = WallTime> {
        let mut last = Some(start);
        std::iter::from_fn(move || {
            last = self.next(last?, local);
            last
        })
    }

    /// The times after `start` up to `now`. Unlike `spec.schedule`, expressions may come to an end.
    pub(crate) fn missed(&self, start: WallTime, now: WallTime, local: Zone) -> Result<Missed, NeverTwice> {
        if let Self::Upstream(schedule) = self {
            return missed_since(schedule, local, start, now);
        }
        let passed = (1..=COUNTED + 1).zip(self.after(start, local).take_while(|at| *at <= now)).last();
        Ok(match passed {
            None => Missed { newest: None, kind: MissedKind::None, count: MissedCount::Exactly(0) },
            Some((count @ ..=COUNTED, at)) => {
                Missed { newest: Some(at), kind: MissedKind::Few, count: MissedCount::Exactly(count) }
            }
            Some((_, mut newest)) => {
                // Bisection: nothing is scheduled after `end` up to `now`.
                let mut end = now;
                while end - newest >= SECOND {
                    let middle = newest + (end - newest) / 2;
                    match self.next(middle, local).filter(|at| *at <= now) {
                        Some(at) => newest = at,
                        None => end = middle,
                    }
                }
                Missed { newest: Some(newest), kind: MissedKind::Many, count: MissedCount::More }
            }
        })
    }
}

impl Expressions {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let texts: Vec<&str> = entries(text).collect();
        if !(1..=MOST_EXPRESSIONS).contains(&texts.len()) {
            return Err(format!(
                "write 1 to {MOST_EXPRESSIONS} cron expressions, separated by semicolons or line breaks"
            ));
        }
        let parse =
            |text: &&str| Expression::parse(text).map_err(|error| format!("{} is not valid; {error}", quoted(text)));
        Ok(Self(Arc::new((texts.iter().map(parse).collect::<Result<_, _>>()?, texts.join("; ").into()))))
    }

    pub(crate) fn text(&self) -> &str {
        &self.0.1
    }

    /// Searches one period of constant UTC offset after the other.
    fn next(&self, after: WallTime, zone: Zone, dst_once: bool) -> Option<WallTime> {
        let mut after = after.trunc_subsecs(0).max(WallTime::UNIX_EPOCH);
        while after.year() <= LAST_YEAR {
            let current = offset(zone, after + SECOND);
            let change =
                zone.next_change(after - TimeDelta::days(1)).filter(|change| dst_once && *change <= after + SECOND);
            if let Some(change) = change {
                let before = offset(zone, change - SECOND);
                // A time in the gap runs at its end, and the repeated times are passed over.
                if after < change && self.next_reading(after + before)? < change + current {
                    return Some(change);
                }
                after = after.max(change + (before - current) - SECOND);
            }
            let next = self.next_reading(after + current).map(|reading| reading - current);
            // Without a later match, only a clock that goes back soon can produce one.
            match zone
                .next_change(after + SECOND)
                .filter(|change| *change <= next.unwrap_or(after + TimeDelta::days(1)))
            {
                Some(change) => after = change - SECOND,
                None => return next,
            }
        }
        None
    }

    /// The next matching clock reading. Readings are written as if they were UTC.
    fn next_reading(&self, after: WallTime) -> Option<WallTime> {
        self.0.0.iter().filter_map(|expression| expression.next_reading(after)).min()
    }
}

impl Expression {
    fn parse(text: &str) -> Result<Self, String> {
        if text.contains("TZ=") || text.starts_with("@every") {
            return Err("use spec.timeZone for the time zone, and spec.schedule for @every".to_owned());
        }
        let expression =
            Schedule::parse(text).map(|schedule| Self { schedule, days: None }).or_else(|_| Self::extended(text))?;
        expression.next_reading(WallTime::UNIX_EPOCH).ok_or("it matches no date")?;
        Ok(expression)
    }

    fn extended(text: &str) -> Result<Self, String> {
        let fields: Vec<&str> = text.split_whitespace().collect();
        // A year must have digits, so that an expression with seconds in front is not misread.
        let is_year = |field: &str| field.get(..4).is_some_and(|digits| digits.parse::<u16>().is_ok());
        let (time, days) = match &fields[..] {
            [_, _, _, _, _] => fields.split_at(2),
            [_, _, _, _, _, year] if is_year(year) => fields.split_at(2),
            _ => {
                return Err(
                    "write minute, hour, day of month, month, day of week and optionally a year such as 2027".into()
                );
            }
        };
        let schedule = Schedule::parse(&format!("{} * * *", time.join(" "))).map_err(|error| error.to_string())?;
        let parser = CronParser::builder().seconds(Seconds::Required).year(Year::Optional).sloppy_ranges(true).build();
        let days = Some(days.join(" ")).filter(|days| days.is_ascii()).ok_or("use ASCII characters")?;
        let days = parser.parse(&format!("0 0 0 {days}")).map_err(|error| error.to_string())?;
        Ok(Self { schedule, days: Some(Box::new(days)) })
    }

    fn next_reading(&self, after: WallTime) -> Option<WallTime> {
        let next = self.schedule.next(after, Zone::UTC)?;
        let Some(days) = &self.days else { return Some(next) };
        let first = next.date_naive();
        let years = (first.year()..=LAST_YEAR).filter(|year| days.pattern.year_match(*year).unwrap_or(false));
        let months = years.flat_map(|year| (1..=12).map(move |month| (year, month)));
        let months = months.filter(|(year, month)| {
            (*year, *month) >= (first.year(), first.month()) && days.pattern.month_match(*month).unwrap_or(false)
        });
        let dates =
            months.flat_map(|(year, month)| (1..=31).filter_map(move |day| NaiveDate::from_ymd_opt(year, month, day)));
        let mut midnights = dates.filter(|date| *date >= first).map(|date| date.and_time(NaiveTime::MIN).and_utc());
        let midnight = midnights.find(|midnight| days.is_time_matching(midnight).unwrap_or(false))?;
        self.schedule.next(after.max(midnight - SECOND), Zone::UTC)
    }
}

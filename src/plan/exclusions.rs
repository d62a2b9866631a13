//! Dates, ranges and recurring windows in which runs are skipped. All are in the time zone of the CronJob.

use chrono::{Datelike, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta, Weekday};

use super::annotations::{date, local_time};
use super::{Mistake, entries, offset};
use crate::model::WallTime;
use crate::schedule::Zone;

pub(super) const MOST_RULES: usize = 2000;
const WHOLE_DAY: (TimeDelta, TimeDelta) = (TimeDelta::zero(), TimeDelta::days(1));

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Exclusions(pub(super) Vec<Rule>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    /// The end is not included.
    Span(NaiveDateTime, NaiveDateTime),
    /// A window on each of some days, counted from midnight. It may end on the following day.
    Window(Days, (TimeDelta, TimeDelta)),
}

/// Both ends are included. Recurring ranges may wrap around.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Days {
    Dates(NaiveDate, NaiveDate),
    /// The same days of every year, from the first date on.
    Yearly(NaiveDate, NaiveDate),
    Weekly(Weekday, Weekday),
}

impl Exclusions {
    /// The exclusions, and warnings about entries that may not mean what their author meant.
    pub(crate) fn parse(text: &str) -> Result<(Self, Vec<Mistake>), Mistake> {
        let mut rules = Vec::new();
        for entry in entries(text) {
            rules.extend(parse_entry(entry).ok_or_else(|| {
                Mistake::expected(entry, "entries such as 2026-12-25; 12-24..01-02; Sat,Sun; Mon..Fri 22:00..06:00")
            })?);
        }
        Ok((Self(rules), Vec::new()))
    }

    /// If `at` is excluded, a later time before which everything is excluded too.
    pub(crate) fn excluded_until(&self, at: WallTime, zone: Zone) -> Option<WallTime> {
        let local = at.checked_add_signed(offset(zone, at))?.naive_utc();
        let end = self.0.iter().find_map(|rule| rule.end_after(local))?;
        zone.next_change(at).into_iter().chain(at.checked_add_signed(end - local)).min()
    }
}

impl Rule {
    pub(super) fn whole(days: Days) -> Self {
        Self::Window(days, WHOLE_DAY)
    }

    /// The end of the interval that contains `local`.
    fn end_after(self, local: NaiveDateTime) -> Option<NaiveDateTime> {
        match self {
            Self::Span(from, to) => (from..to).contains(&local).then_some(to),
            Self::Window(days, (from, to)) => {
                let midnight = local.checked_sub_signed(from)?.date().and_time(NaiveTime::MIN);
                midnight.checked_add_signed(to).filter(|end| local < *end && days.contains(midnight.date()))
            }
        }
    }
}

impl Days {
    fn contains(self, day: NaiveDate) -> bool {
        match self {
            Self::Dates(from, to) => (from..=to).contains(&day),
            Self::Weekly(from, to) => day.weekday().days_since(from) <= to.days_since(from),
            Self::Yearly(first, _) if day < first => false,
            Self::Yearly(from, to) => {
                let [from, day, to] = [from, day, to].map(|date| (date.month(), date.day()));
                if from <= to { from <= day && day <= to } else { from <= day || day <= to }
            }
        }
    }
}

/// `DAYS[,DAYS...] [WINDOW]`, `WINDOW` or `TIME..TIME`.
fn parse_entry(entry: &str) -> Option<Vec<Rule>> {
    if let Some((from, to)) = range(entry, local_time) {
        return (from < to).then(|| vec![Rule::Span(from, to)]);
    }
    if let Some(window) = parse_window(entry) {
        return Some(vec![Rule::Window(Days::Weekly(Weekday::Mon, Weekday::Sun), window)]);
    }
    let mut splits = entry.match_indices(char::is_whitespace).map(|(index, _)| entry.split_at(index));
    let (days, window) =
        splits.find_map(|(days, rest)| Some((days, parse_window(rest)?))).unwrap_or((entry, WHOLE_DAY));
    days.split(',').map(|days| Some(Rule::Window(parse_days(days)?, window))).collect()
}

fn parse_days(text: &str) -> Option<Days> {
    if let Some((from, to)) = range(text, date) {
        return (from <= to).then_some(Days::Dates(from, to));
    }
    // 1972 was a leap year. Two digits each, so that a range of days such as 1-5 is not read as 5 January.
    let yearly = range(text, |text| date(&format!("1972-{text}")).filter(|_| text.len() == 5));
    let weekly = || range(&text.replace('-', ".."), |text| text.parse().ok());
    yearly.map(|(from, to)| Days::Yearly(from, to)).or_else(|| weekly().map(|(from, to)| Days::Weekly(from, to)))
}

fn parse_window(text: &str) -> Option<(TimeDelta, TimeDelta)> {
    let time = |text: &str| match text {
        "24:00" => Some(WHOLE_DAY.1),
        _ => Some(text.parse::<NaiveTime>().ok()? - NaiveTime::MIN),
    };
    let (from, to) =
        range(&text.get(..text.len().min(40))?.replace('-', ".."), time).filter(|(from, to)| from != to)?;
    Some((from, if to < from { to + WHOLE_DAY.1 } else { to }))
}

/// `FROM..TO`, or one value for both.
fn range<T>(text: &str, parse: impl Fn(&str) -> Option<T>) -> Option<(T, T)> {
    let (from, to) = text.split_once("..").unwrap_or((text, text));
    Some((parse(from.trim())?, parse(to.trim())?))
}

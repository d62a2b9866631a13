//! A calendar: a ConfigMap whose values are lists of exclusions or iCalendar files.

use std::sync::Arc;

use chrono::{Datelike, NaiveDate};
use icalendar::parser::{Component, read_calendar, unfold};

use super::exclusions::{Days, MOST_RULES, Rule};
use super::problem::CalendarField;
use super::{Exclusions, Mistake, PREFIX, Problem, ProblemKind, quoted};
use crate::model::{ObjectKey, Uid};

/// Only ConfigMaps with this label set to `true` are watched.
pub(crate) const CALENDAR_LABEL: &str = "cronjob-controller.dev/calendar";
/// The iCalendar parser recurses into nested components.
const DEEPEST: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Calendar {
    pub(crate) key: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) resource_version: Box<str>,
    pub(crate) exclusions: Result<Arc<Exclusions>, Problem>,
    pub(crate) warnings: Vec<Problem>,
}

impl Calendar {
    /// A calendar that cannot be used; see [`CalendarField::path`].
    pub(crate) fn unusable(key: ObjectKey, path: Option<String>, mistake: Mistake) -> Self {
        let kind = ProblemKind::InvalidCalendar(CalendarField { config_map: key.clone(), path });
        let exclusions = Err(mistake.of(&format!("{PREFIX}calendar"), kind));
        Self { key, uid: Uid::default(), resource_version: Box::default(), exclusions, warnings: Vec::new() }
    }

    pub(crate) fn missing(key: ObjectKey) -> Self {
        Self::unusable(
            key,
            None,
            Mistake::new(format!("does not exist or lacks the label {CALENDAR_LABEL}=true"), "create or label it"),
        )
    }

    pub(crate) fn parse<'a>(key: ObjectKey, data: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let mut rules = Vec::new();
        for (name, text) in data {
            let text = text.trim_start_matches('\u{feff}').trim();
            let is_icalendar = text.get(..15).is_some_and(|start| start.eq_ignore_ascii_case("BEGIN:VCALENDAR"));
            match if is_icalendar {
                parse_icalendar(text)
            } else {
                Exclusions::parse(text).map(|(list, _)| list).map_err(|mistake| mistake.to_string())
            } {
                Ok(exclusions) => rules.extend(exclusions.0),
                Err(error) => {
                    return Self::unusable(
                        key,
                        Some(format!("data.{name}")),
                        Mistake::new(error, "correct or remove the entry"),
                    );
                }
            }
        }
        if rules.len() > MOST_RULES {
            return Self::unusable(
                key,
                None,
                Mistake::new(format!("has more than {MOST_RULES} entries"), "remove those in the past"),
            );
        }
        let exclusions = Ok(Arc::new(Exclusions(rules)));
        Self { key, uid: Uid::default(), resource_version: Box::default(), exclusions, warnings: Vec::new() }
    }
}

fn parse_icalendar(text: &str) -> Result<Exclusions, String> {
    let invalid = || "the iCalendar file is malformed or incomplete; export it again".to_owned();
    let text = nested_lines(&unfold(text)).ok_or_else(invalid)?;
    let calendar = read_calendar(&text).map_err(|_| invalid())?;
    let events: Vec<_> = calendar.components.iter().filter(|component| component.name.as_str() == "VEVENT").collect();
    let all_day: Vec<_> =
        events.iter().filter(|event| value(event, "DTSTART").is_none_or(|start| !start.contains('T'))).collect();
    if all_day.is_empty() && !events.is_empty() {
        return Err(
            "no event is an all-day event; write times as ranges such as 2026-12-24T18:00..2026-12-25T06:00".into()
        );
    }
    let rule = |event: &&Component<'_>| {
        days_of(event)
            .map(Rule::whole)
            .map_err(|error| format!("the event of {} {error}", quoted(value(event, "DTSTART").unwrap_or_default())))
    };
    let confirmed = all_day.into_iter().filter(|event| value(event, "STATUS") != Some("CANCELLED"));
    confirmed.map(rule).collect::<Result<_, _>>().map(Exclusions)
}

/// The lines that matter here, in upper case, if the components are properly nested within one calendar.
fn nested_lines(text: &str) -> Option<String> {
    const READ: [&str; 9] =
        ["DTSTART", "DTEND", "DURATION", "RRULE", "RDATE", "EXDATE", "RECURRENCE-ID", "STATUS", "VERSION"];
    let (mut open, mut kept) = (Vec::new(), String::new());
    let text = text.to_ascii_uppercase();
    for line in text.lines().map(str::trim) {
        match line.split_once([':', ';']) {
            Some(("BEGIN", name))
                if open.len() < DEEPEST && !name.contains(':') && open.is_empty() == kept.is_empty() =>
            {
                open.push(name)
            }
            Some(("END", name)) if open.pop() == Some(name) => {}
            Some(("BEGIN" | "END", _)) => return None,
            Some((name, _)) if READ.contains(&name) => {}
            _ => continue,
        }
        kept.extend([line, "\r\n"]);
    }
    open.is_empty().then_some(kept)
}

fn value<'a>(event: &'a Component<'_>, name: &str) -> Option<&'a str> {
    event.find_prop(name).map(|property| property.val.as_str())
}

fn days_of(event: &Component<'_>) -> Result<Days, &'static str> {
    let date = |text| NaiveDate::parse_from_str(text, "%Y%m%d").ok();
    let first = value(event, "DTSTART").and_then(date).ok_or("has no valid DTSTART")?;
    // The end of an event is the day after it.
    let end = match (value(event, "DTEND"), value(event, "DURATION")) {
        (Some(end), _) => date(end),
        (None, duration) => days_in(duration.unwrap_or("P1D")).and_then(|days| first.checked_add_days(days)),
    };
    let last = end
        .filter(|end| *end >= first)
        .and_then(|end| end.pred_opt())
        .ok_or("has no valid DTEND or DURATION")?
        .max(first);
    let has_exceptions = ["RDATE", "EXDATE", "RECURRENCE-ID"].iter().any(|name| value(event, name).is_some());
    match value(event, "RRULE") {
        None if !has_exceptions => Ok(Days::Dates(first, last)),
        Some(rule) if !has_exceptions && is_anniversary(rule, first) => Ok(Days::Yearly(first, last)),
        _ => Err("recurs in a way other than yearly on the same date; list its dates instead"),
    }
}

fn days_in(duration: &str) -> Option<chrono::Days> {
    let count = |unit| duration.strip_prefix('P')?.strip_suffix(unit)?.parse::<u16>().ok().map(u64::from);
    count('D').or(count('W').map(|weeks| weeks * 7)).map(chrono::Days::new)
}

fn is_anniversary(rule: &str, first: NaiveDate) -> bool {
    rule.split(';').all(|part| match part.split_once('=') {
        Some(("FREQ", "YEARLY") | ("INTERVAL", "1") | ("WKST", _)) => true,
        Some(("BYMONTH", month)) => month.parse() == Ok(first.month()),
        Some(("BYMONTHDAY", day)) => day.parse() == Ok(first.day()) && rule.contains("BYMONTH="),
        _ => false,
    })
}

#[cfg(test)]
mod tests;

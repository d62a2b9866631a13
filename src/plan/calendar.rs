//! A calendar: a ConfigMap whose values are lists of exclusions or iCalendar files.

mod event;
mod extent;
#[cfg(any(test, fuzzing))]
pub(crate) mod fuzz;
mod icalendar;
mod omission;
mod property;
mod recurrence;
mod series;
mod stamp;
mod working_day;

use std::sync::Arc;

use self::extent::Extent;
use self::omission::{Omission, Omissions};
use super::exclusions::{ListReader, MOST_WARNINGS};
use super::problem::CalendarField;
use super::{Exclusions, Mistake, PREFIX, Problem, ProblemKind, offset};
use crate::model::{ObjectKey, Uid, WallTime};
use crate::schedule::Zone;

/// Only ConfigMaps with this label set to `true` are watched.
pub(crate) const CALENDAR_LABEL: &str = "cronjob-controller.dev/calendar";
const NOTICE_DAYS: i64 = 30;
/// Other calendars than feeds whose dates lie closer together are taken to be one-off freezes, which need no extension.
const SHORTEST_SERIES_DAYS: i64 = 180;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Calendar {
    pub(crate) key: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) resource_version: Box<str>,
    pub(crate) exclusions: Result<Arc<Exclusions>, Problem>,
    pub(crate) warnings: Vec<Problem>,
    /// Whether it has all-day events, as a holiday feed does.
    pub(crate) is_feed: bool,
}

impl Calendar {
    fn new(key: ObjectKey, exclusions: Result<Arc<Exclusions>, Problem>) -> Self {
        let (uid, resource_version) = Default::default();
        Self { key, uid, resource_version, exclusions, warnings: Vec::new(), is_feed: false }
    }

    /// A calendar that cannot be used; see [`CalendarField::path`].
    pub(crate) fn unusable(key: ObjectKey, path: Option<String>, mistake: Mistake) -> Self {
        let problem = problem(&key, path, ProblemKind::InvalidCalendar, mistake);
        Self::new(key, Err(problem))
    }

    pub(crate) fn missing(key: ObjectKey) -> Self {
        Self::unusable(
            key,
            None,
            Mistake::new(format!("does not exist or lacks the label {CALENDAR_LABEL}=true"), "create or label it"),
        )
    }

    /// `data` has the names and values of the field `data`.
    #[cfg(any(test, fuzzing))]
    pub(crate) fn parse<'a>(key: ObjectKey, data: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        Self::parse_fields(key, data.map(|(name, text)| (format!("data.{name}"), text)))
    }

    /// `fields` has the path and the text of each value.
    pub(crate) fn parse_fields<'a>(key: ObjectKey, fields: impl Iterator<Item = (String, &'a str)>) -> Self {
        let (mut lists, mut files, mut warnings) = (ListReader::default(), Vec::new(), Vec::new());
        let mut warn = |path: &str, kind: fn(CalendarField) -> ProblemKind, mistake| {
            if warnings.len() < 2 * MOST_WARNINGS {
                warnings.push(problem(&key, Some(path.to_owned()), kind, mistake));
            }
        };
        let (incomplete, mut paths) = (ProblemKind::IncompleteCalendar, Vec::new());
        for (path, text) in fields {
            let result = if icalendar::is_icalendar(text) {
                paths.push(path.clone());
                let mut omissions = Omissions::default();
                icalendar::read(text, &mut omissions).map(|events| files.push((events, omissions)))
            } else if text.trim_start_matches('\u{feff}').trim_start().starts_with('<') {
                Err(Mistake::new("it is a web page, not a calendar", "download the .ics file itself, after signing in"))
            } else if path.ends_with(".ics") && text.trim().is_empty() {
                warn(&path, incomplete, Mistake::new("the file is empty", "export or download it again"));
                Ok(())
            } else {
                lists
                    .read(text)
                    .map(|mistakes| mistakes.into_iter().for_each(|mistake| warn(&path, incomplete, mistake)))
            };
            if let Err(mistake) = result {
                return Self::unusable(key, Some(path), mistake);
            }
        }
        let mut rules = lists.rules;
        recurrence::expand(&mut files, &mut rules);
        for (path, (_, omissions)) in paths.iter().zip(&files) {
            for (omission, mistake) in omissions.mistakes() {
                let is_working_day = omission == Omission::WorkingDay;
                warn(path, if is_working_day { ProblemKind::WorkingDay } else { incomplete }, mistake);
            }
        }
        let exclusions = Ok(Arc::new(Exclusions::merge(rules)));
        let is_feed = files.iter().flat_map(|(events, _)| events).any(|event| matches!(event.extent, Extent::Days(_)));
        Self { warnings, is_feed, ..Self::new(key, exclusions) }
    }

    /// A warning if no excluded day is left, or if the last one is near and the calendar looks as if more should follow.
    /// Its text does not change from day to day.
    pub(crate) fn ending(&self, now: WallTime, zone: Zone) -> Option<Problem> {
        let exclusions = self.exclusions.as_ref().ok().filter(|exclusions| !exclusions.is_endless())?;
        let today = now.checked_add_signed(offset(zone, now))?.date_naive();
        let add = if self.is_feed { "load a newer iCalendar file" } else { "add the coming dates" };
        let add_or_remove = format!("{add}, or remove the annotation if no more runs need to be skipped");
        let mistake = match exclusions.dates(zone).map(|dates| dates.into_inner()) {
            None => Mistake::new("excludes no day", add_or_remove),
            Some((_, last)) if last < today => {
                Mistake::new(format!("has no day left: the last one that it excluded was {last}"), add_or_remove)
            }
            Some((first, last)) => {
                let is_series = self.is_feed || (last - first).num_days() >= SHORTEST_SERIES_DAYS;
                let is_near = is_series && (last - today).num_days() <= NOTICE_DAYS;
                is_near.then(|| Mistake::new(format!("excludes no day after {last}"), add))?
            }
        };
        Some(problem(&self.key, None, ProblemKind::EndingCalendar, mistake))
    }
}

fn problem(key: &ObjectKey, path: Option<String>, kind: fn(CalendarField) -> ProblemKind, mistake: Mistake) -> Problem {
    mistake.of(&format!("{PREFIX}calendar"), kind(CalendarField { config_map: key.clone(), path }))
}

#[cfg(test)]
mod tests;

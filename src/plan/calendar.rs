//! Parses a calendar: a ConfigMap that lists the times at which the CronJobs that name it skip their runs. Each of its
//! values is either a list in the syntax of the annotation `exclude`, or an iCalendar file (RFC 5545).
//!
//! Begin with [`Calendar::parse_fields`]. An iCalendar file passes through these submodules: `icalendar` splits it into
//! components, `series` resolves revised and moved events, `event` reads each event, and `recurrence` expands its
//! `RRULE`s. `zone` finds the time zones, and `omission` collects the warnings.
//!
//! An event that does not consist of whole days is a *change freeze*. It also stops a run that was due before it.

mod entry;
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
mod zone;

use std::sync::Arc;

pub(crate) use self::entry::CalendarEvent;
use self::entry::Entry;
use self::icalendar::FileZones;
use self::omission::{Omission, Omissions};
use self::zone::MAX_ZONE_RULES;
use super::exclusions::{ListReader, MAX_WARNINGS};
use super::problem::CalendarField;
use super::{Exclusions, Mistake, PREFIX, PolicyProblem, ProblemKind, offset};
use crate::model::{ObjectKey, Uid, WallTime};
use crate::schedule::Zone;

/// Only ConfigMaps with this label set to `true` are watched.
pub(crate) const CALENDAR_LABEL: &str = "cronjob-controller.dev/calendar";
/// How many days before the last excluded day the warning about the end of a calendar begins.
const NOTICE_DAYS: i64 = 30;
/// A calendar whose dates span fewer days than this is assumed to be a one-off freeze, unless it is a holiday feed. It
/// gets no warning before it ends.
const SHORTEST_SERIES_DAYS: i64 = 180;

/// A parsed calendar ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Calendar {
    pub(crate) key: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) resource_version: Box<str>,
    /// An error keeps all runs of the CronJobs that use the calendar from starting.
    pub(crate) exclusions: Result<Arc<Exclusions>, PolicyProblem>,
    pub(crate) warnings: Vec<PolicyProblem>,
    /// Its iCalendar events.
    entries: Vec<Entry>,
}

impl Calendar {
    fn new(key: ObjectKey, exclusions: Result<Arc<Exclusions>, PolicyProblem>) -> Self {
        let (uid, resource_version) = Default::default();
        Self { key, uid, resource_version, exclusions, warnings: Vec::new(), entries: Vec::new() }
    }

    /// A calendar with an error in the field `path`. See [`CalendarField::path`] for the meaning of `None`.
    pub(crate) fn unusable(key: ObjectKey, path: Option<String>, mistake: Mistake) -> Self {
        let problem = problem(&key, path, ProblemKind::InvalidCalendar, mistake);
        Self::new(key, Err(problem))
    }

    /// The calendar for a ConfigMap that was not found.
    pub(crate) fn missing(key: ObjectKey) -> Self {
        Self::unusable(
            key,
            None,
            Mistake::new(format!("does not exist or lacks the label {CALENDAR_LABEL}=true"), "create or label it"),
        )
    }

    /// The calendar for a ConfigMap that the controller cannot list.
    pub(crate) fn unreadable(key: ObjectKey) -> Self {
        let fix = "give it list and watch on configmaps (chart value rbac.calendars)";
        let mistake = Mistake::new("cannot be read by the controller", fix);
        let problem = problem(&key, None, ProblemKind::UnreadableCalendar, mistake);
        Self::new(key, Err(problem))
    }

    pub(crate) fn is_unreadable(&self) -> bool {
        self.exclusions.as_ref().is_err_and(|problem| matches!(problem.kind, ProblemKind::UnreadableCalendar(_)))
    }

    /// Whether it has all-day iCalendar events, as a holiday feed does.
    fn is_feed(&self) -> bool {
        self.entries.iter().any(|entry| !entry.is_freeze)
    }

    /// Parses the keys and values of the ConfigMap's `data`.
    #[cfg(any(test, fuzzing))]
    pub(crate) fn parse<'a>(key: ObjectKey, data: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        Self::parse_fields(key, data.map(|(name, text)| (format!("data.{name}"), text)))
    }

    /// Parses the values of a ConfigMap. `fields` has the path of each, such as `data.holidays`, and its text.
    pub(crate) fn parse_fields<'a>(key: ObjectKey, fields: impl Iterator<Item = (String, &'a str)>) -> Self {
        let (mut lists, mut files, mut warnings) = (ListReader::default(), Vec::new(), Vec::new());
        let mut warn = |path: &str, kind: fn(CalendarField) -> ProblemKind, mistake| {
            if warnings.len() < 2 * MAX_WARNINGS {
                warnings.push(problem(&key, Some(path.to_owned()), kind, mistake));
            }
        };
        let (incomplete, mut paths) = (ProblemKind::IncompleteCalendar, Vec::new());
        let fields: Vec<_> = fields.map(|(path, text)| (path, text, FileZones::default())).collect();
        let mut zone_rules_left = MAX_ZONE_RULES;
        for (path, text, zones) in &fields {
            let result = if icalendar::is_icalendar(text) {
                paths.push(path.clone());
                let mut omissions = Omissions::default();
                let events = icalendar::read(text, zones, &mut zone_rules_left, &mut omissions);
                events.map(|events| files.push((events, omissions)))
            } else if text.trim_start_matches('\u{feff}').trim_start().starts_with('<') {
                Err(Mistake::new("it is a web page, not a calendar", "download the .ics file itself, after signing in"))
            } else if path.ends_with(".ics") && text.trim().is_empty() {
                warn(path, incomplete, Mistake::new("the file is empty", "export or download it again"));
                Ok(())
            } else {
                lists
                    .read(text)
                    .map(|mistakes| mistakes.into_iter().for_each(|mistake| warn(path, incomplete, mistake)))
            };
            if let Err(mistake) = result {
                return Self::unusable(key, Some(path.clone()), mistake);
            }
        }
        recurrence::expand(&mut files);
        for (path, (_, omissions)) in paths.iter().zip(&files) {
            for (omission, mistake) in omissions.mistakes() {
                let is_working_day = omission == Omission::WorkingDay;
                warn(path, if is_working_day { ProblemKind::WorkingDay } else { incomplete }, mistake);
            }
        }
        let (mut rules, mut freezes, mut entries) = (lists.rules, Vec::new(), Vec::new());
        for event in files.iter().flat_map(|(events, _)| events) {
            let entry = Entry::of(event);
            rules.extend(&event.occurrences);
            if entry.is_freeze {
                freezes.extend(&event.occurrences);
            }
            entries.push(entry);
        }
        let exclusions = Exclusions::with_freezes(&rules, Exclusions::merge(&freezes));
        Self { warnings, entries, ..Self::new(key, Ok(Arc::new(exclusions))) }
    }

    /// A warning if the calendar excludes no day in the future, or if its last day is near and it looks as if more
    /// should follow. The text of the warning does not change from day to day.
    pub(crate) fn ending(&self, now: WallTime, zone: Zone) -> Option<PolicyProblem> {
        let exclusions = self.exclusions.as_ref().ok().filter(|exclusions| !exclusions.is_endless())?;
        let today = now.checked_add_signed(offset(zone, now))?.date_naive();
        let add = if self.is_feed() { "load a newer iCalendar file" } else { "add the coming dates" };
        let add_or_remove = format!("{add}, or remove the annotation if no more runs need to be skipped");
        let mistake = match exclusions.dates(zone).map(|dates| dates.into_inner()) {
            None => Mistake::new("excludes no day", add_or_remove),
            Some((_, last)) if last < today => {
                Mistake::new(format!("has no day left: the last one that it excluded was {last}"), add_or_remove)
            }
            Some((first, last)) => {
                let is_series = self.is_feed() || (last - first).num_days() >= SHORTEST_SERIES_DAYS;
                let is_near = is_series && (last - today).num_days() <= NOTICE_DAYS;
                is_near.then(|| Mistake::new(format!("excludes no day after {last}"), add))?
            }
        };
        Some(problem(&self.key, None, ProblemKind::EndingCalendar, mistake))
    }
}

/// Attributes a `mistake` in the ConfigMap `key` to the annotation `calendar`.
fn problem(
    key: &ObjectKey,
    path: Option<String>,
    kind: fn(CalendarField) -> ProblemKind,
    mistake: Mistake,
) -> PolicyProblem {
    mistake.of(&format!("{PREFIX}calendar"), kind(CalendarField { config_map: key.clone(), path }))
}

#[cfg(test)]
mod tests;

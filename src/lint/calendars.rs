//! Rules for calendar ConfigMaps and the references to them.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::finding::{Check, annotation_field};
use super::{Finding, Rule};
use crate::manifest::Object;
use crate::model::ObjectKey;
use crate::plan::{CALENDAR_LABEL, Calendar, CronJobObject, Mistake, PREFIX};

/// Why a ConfigMap could not be fetched from the cluster.
pub(crate) enum Unavailable {
    NotFound,
    Failed(String),
}

/// The ConfigMap that `cronjob` names as its calendar.
pub(crate) fn calendar_of(cronjob: &Object) -> Option<ObjectKey> {
    cronjob.value["metadata"]["annotations"].get(format!("{PREFIX}calendar"))?;
    cronjob.cronjob().ok()??.cronjob.calendar()
}

enum State {
    Unlabelled,
    Invalid,
    Valid(Arc<Calendar>),
}

pub(super) struct Calendars<'a> {
    found: BTreeMap<ObjectKey, State>,
    unavailable: &'a BTreeMap<ObjectKey, Unavailable>,
}

impl<'a> Calendars<'a> {
    pub(super) fn new(unavailable: &'a BTreeMap<ObjectKey, Unavailable>) -> Self {
        Self { found: BTreeMap::new(), unavailable }
    }

    /// Adds a ConfigMap. Returns its findings if it is a calendar.
    pub(super) fn add<'o>(&mut self, object: &'o Object) -> Option<Check<'o>> {
        let key = ObjectKey::new(object.namespace(), object.name().unwrap_or_default());
        if object.value["metadata"]["labels"][CALENDAR_LABEL] != "true" {
            self.found.entry(key).or_insert(State::Unlabelled);
            return None;
        }
        let mut check = Check::of(object);
        super::structure::check_duplicates(&mut check);
        let calendar = object.calendar().unwrap_or_else(|| {
            Calendar::unusable(key.clone(), None, Mistake::new("a value is not a string", "put it in quotes"))
        });
        for problem in calendar.exclusions.as_ref().err().into_iter().chain(&calendar.warnings) {
            check.add(problem.calendar_path().unwrap_or("data"), Finding::of(problem));
        }
        self.found
            .insert(key, if calendar.exclusions.is_ok() { State::Valid(calendar.into()) } else { State::Invalid });
        Some(check)
    }

    /// The calendar that `cronjob` names, if it is usable.
    pub(super) fn resolve(&self, check: &mut Check<'_>, cronjob: &CronJobObject) -> Option<Arc<Calendar>> {
        let key = cronjob.calendar()?;
        let label = format!("the label {CALENDAR_LABEL}: \"true\"");
        let holds = |problem, fix| {
            Finding::new(Rule::InvalidCalendar, format!("ConfigMap {key} {problem}; this holds all runs"), fix)
        };
        let finding = match (self.found.get(&key), self.unavailable.get(&key)) {
            (Some(State::Valid(calendar)), _) => return Some(calendar.clone()),
            // Reported once, on the ConfigMap.
            (Some(State::Invalid), _) => return None,
            (Some(State::Unlabelled), _) => holds("is not labelled as a calendar", format!("give it {label}")),
            (None, Some(Unavailable::NotFound)) => holds("does not exist", format!("create it with {label}")),
            (None, Some(Unavailable::Failed(error))) => Finding::new(
                Rule::NotChecked,
                format!("cannot read ConfigMap {key}: {error}"),
                "run again with permission to get it",
            ),
            (None, None) => Finding::new(
                Rule::NotChecked,
                format!("ConfigMap {key} is not in the input"),
                "add its file to the command",
            ),
        };
        check.add(&annotation_field(&format!("{PREFIX}calendar")), finding);
        None
    }
}

//! Rules for calendar ConfigMaps and the references to them.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::finding::{Check, annotation_field};
use super::{Finding, Input, Options, Rule};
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

pub(super) struct Calendars<'a> {
    /// `None` for an invalid calendar.
    found: BTreeMap<ObjectKey, Option<Arc<Calendar>>>,
    input: &'a Input,
}

impl<'a> Calendars<'a> {
    pub(super) fn new(input: &'a Input) -> Self {
        Self { found: BTreeMap::new(), input }
    }

    /// Adds a calendar and returns its findings.
    pub(super) fn add<'o>(&mut self, object: &'o Object, options: &Options) -> Check<'o> {
        let key = object.key();
        let mut check = Check::of(object);
        super::structure::check_duplicates(&mut check);
        let calendar = object.calendar().unwrap_or_else(|| {
            Calendar::unusable(key.clone(), None, Mistake::new("a value is not a string", "put it in quotes"))
        });
        for problem in calendar.exclusions.as_ref().err().into_iter().chain(&calendar.warnings) {
            check.add(problem.calendar_path().unwrap_or("data"), Finding::of(problem));
        }
        if let Some(ending) = calendar.ending(options.now, options.zone) {
            let finding = Finding::of(&ending);
            check.add("data", Finding { message: format!("the calendar {}", finding.message), ..finding });
        }
        self.found.insert(key, calendar.exclusions.is_ok().then(|| calendar.into()));
        check
    }

    /// The calendar that `cronjob` names, if it is usable.
    pub(super) fn resolve(&self, check: &mut Check<'_>, cronjob: &CronJobObject) -> Option<Arc<Calendar>> {
        let key = cronjob.calendar()?;
        let label = format!("the label {CALENDAR_LABEL}: \"true\"");
        let holds = |problem, fix| {
            Finding::new(Rule::InvalidCalendar, format!("ConfigMap {key} {problem}; this holds all runs"), fix)
        };
        let finding = match (self.found.get(&key), self.input.unavailable_calendars.get(&key)) {
            // An invalid calendar is reported once, on the ConfigMap.
            (Some(calendar), _) => return calendar.clone(),
            _ if self.input.found.other_config_maps.contains(&key) => {
                holds("is not labelled as a calendar", format!("give it {label}"))
            }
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

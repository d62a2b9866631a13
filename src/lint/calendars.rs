//! Lint rules for calendar ConfigMaps, and for the annotation `calendar` by which a CronJob refers to one.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::finding::{Check, annotation_field};
use super::{Input, LintFinding, LintOptions, LintRule};
use crate::manifest::ManifestObject;
use crate::model::ObjectKey;
use crate::plan::{CALENDAR_LABEL, Calendar, CronJobObject, Mistake, PREFIX};

/// Why a ConfigMap could not be fetched from the cluster.
pub(crate) enum Unavailable {
    NotFound,
    Failed(String),
}

/// The ConfigMap that `cronjob` names as its calendar.
pub(crate) fn calendar_of(cronjob: &ManifestObject) -> Option<ObjectKey> {
    cronjob.value["metadata"]["annotations"].get(format!("{PREFIX}calendar"))?;
    cronjob.cronjob().ok()??.cronjob.calendar()
}

/// The calendars of the input. All are added before the first CronJob is checked.
pub(super) struct Calendars<'a> {
    /// The calendars by namespace and name. An invalid one is `None`.
    found: BTreeMap<ObjectKey, Option<Arc<Calendar>>>,
    input: &'a Input,
}

impl<'a> Calendars<'a> {
    pub(super) fn new(input: &'a Input) -> Self {
        Self { found: BTreeMap::new(), input }
    }

    /// Adds a calendar and returns its findings.
    pub(super) fn add<'o>(&mut self, object: &'o ManifestObject, options: &LintOptions) -> Check<'o> {
        let key = object.key();
        let mut check = Check::of(object);
        super::structure::check_duplicates(&mut check);
        super::pod::check_annotation_size(&mut check, "metadata.annotations", "the API server rejects the ConfigMap");
        let calendar = object.calendar().unwrap_or_else(|| {
            Calendar::unusable(key.clone(), None, Mistake::new("a value is not a string", "put it in quotes"))
        });
        for problem in calendar.exclusions.as_ref().err().into_iter().chain(&calendar.warnings) {
            check.add(problem.calendar_path().unwrap_or("data"), LintFinding::of(problem));
        }
        if let Some(ending) = calendar.ending(options.now, options.zone) {
            let finding = LintFinding::of(&ending);
            check.add("data", LintFinding { message: format!("the calendar {}", finding.message), ..finding });
        }
        self.found.insert(key, calendar.exclusions.is_ok().then(|| calendar.into()));
        check
    }

    /// Returns the calendar that `cronjob` names, if it is usable. Reports one that is missing, unreadable or
    /// unlabelled.
    pub(super) fn resolve(&self, check: &mut Check<'_>, cronjob: &CronJobObject) -> Option<Arc<Calendar>> {
        let key = cronjob.calendar()?;
        let label = format!("the label {CALENDAR_LABEL}: \"true\"");
        let blocks_runs = |problem, fix| {
            LintFinding::new(LintRule::InvalidCalendar, format!("ConfigMap {key} {problem}; this holds all runs"), fix)
        };
        let finding = match (self.found.get(&key), self.input.unavailable_calendars.get(&key)) {
            // An invalid calendar is reported once, on the ConfigMap.
            (Some(calendar), _) => return calendar.clone(),
            _ if self.input.found.other_config_maps.contains(&key) => {
                blocks_runs("is not labelled as a calendar", format!("give it {label}"))
            }
            (None, Some(Unavailable::NotFound)) => blocks_runs("does not exist", format!("create it with {label}")),
            (None, Some(Unavailable::Failed(error))) => LintFinding::new(
                LintRule::NotChecked,
                format!("cannot read ConfigMap {key}: {error}"),
                "run again with permission to get it",
            ),
            (None, None) => LintFinding::new(
                LintRule::NotChecked,
                format!("ConfigMap {key} is not in the input"),
                "add its file to the command",
            ),
        };
        check.add(&annotation_field(&format!("{PREFIX}calendar")), finding);
        None
    }
}

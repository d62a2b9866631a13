//! Finds the policy errors that would hold a CronJob's runs.

use std::collections::{BTreeMap, BTreeSet};

use super::objects::CronJobEntry;
use super::{Client, Report};
use crate::client::read_calendar;
use crate::model::ObjectKey;
use crate::plan::{Calendar, Problem};

/// The calendars that some CronJobs name, except those that the user may not read.
pub(super) struct Calendars(BTreeMap<ObjectKey, Calendar>);

impl Calendars {
    pub(super) async fn read(client: &Client, entries: &[CronJobEntry], report: &dyn Report) -> Self {
        let mut calendars = BTreeMap::new();
        for key in entries.iter().filter_map(|entry| entry.cronjob.calendar()).collect::<BTreeSet<_>>() {
            match read_calendar(client, &key).await {
                Ok(calendar) => drop(calendars.insert(key, calendar)),
                Err(error) => report.warning(format!("cannot check the calendar {key}: {error}")),
            }
        }
        Self(calendars)
    }

    /// The errors in the annotations and the calendar of `entry`.
    pub(super) fn errors_of<'a>(&'a self, entry: &'a CronJobEntry) -> impl Iterator<Item = &'a Problem> {
        let calendar = entry.cronjob.calendar().and_then(|key| self.0.get(&key)?.exclusions.as_ref().err());
        entry.cronjob.policy().errors.iter().chain(calendar)
    }
}

//! Finds the policy errors that would hold a CronJob's runs.

use std::collections::{BTreeMap, BTreeSet};

use super::objects::CronJobEntry;
use super::{Client, Report};
use crate::api::decode_calendar;
use crate::model::ObjectKey;
use crate::policy::{CALENDAR_LABEL, Calendar};

/// The calendars that some CronJobs name, except those that the user may not read.
pub(super) struct Calendars(BTreeMap<ObjectKey, Calendar>);

impl Calendars {
    pub(super) async fn read(client: &Client, entries: &[CronJobEntry], report: &dyn Report) -> Self {
        let mut calendars = BTreeMap::new();
        for key in entries.iter().filter_map(|entry| entry.cronjob.calendar()).collect::<BTreeSet<_>>() {
            match read_one(client, &key).await {
                Ok(calendar) => drop(calendars.insert(key, calendar)),
                Err(error) => report.warning(format!("cannot check the calendar {key}: {error}")),
            }
        }
        Self(calendars)
    }

    /// The errors in the annotations and the calendar of `entry`.
    pub(super) fn errors_of<'a>(&'a self, entry: &'a CronJobEntry) -> impl Iterator<Item = &'a String> {
        let calendar = entry.cronjob.calendar().and_then(|key| self.0.get(&key)?.exclusions.as_ref().err());
        entry.cronjob.policy().errors.iter().chain(calendar)
    }
}

async fn read_one(client: &Client, key: &ObjectKey) -> anyhow::Result<Calendar> {
    let object = client.find(&format!("/api/v1/namespaces/{}/configmaps/{}", key.namespace, key.name)).await?;
    Ok(match object.filter(|object| object["metadata"]["labels"][CALENDAR_LABEL] == "true") {
        Some(object) => decode_calendar(&object.to_string())?,
        None => Calendar::missing(key.clone()),
    })
}

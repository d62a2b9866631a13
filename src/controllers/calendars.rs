//! The cache of calendar ConfigMaps, which CronJobs refer to by an annotation. The RBAC permission is optional, so the
//! watch starts only when a CronJob first names a calendar.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout_at;

use crate::cache::Cache;
use crate::cluster::{Change, Store};
use crate::model::ObjectKey;
use crate::plan::{Calendar, CronJobObject};

/// How long reconciles wait for the first list before they report the calendar as unavailable.
const FIRST_LIST: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub(super) struct Calendars(pub(super) Cache<Calendar>);

impl Calendars {
    /// Starts the watch if `cronjob` has a calendar.
    pub(super) fn prepare(&self, cronjob: &CronJobObject) {
        if cronjob.policy().calendar.is_some() {
            self.0.demand();
        }
    }

    /// The calendar that `cronjob` names, if any. If its ConfigMap is missing or cannot be listed, the result is a
    /// placeholder that carries the error.
    pub(super) async fn of(&self, cronjob: &CronJobObject) -> Option<Arc<Calendar>> {
        cronjob.calendar()?;
        self.prepare(cronjob);
        if let Some(until) = self.0.expected_until(FIRST_LIST) {
            _ = Box::pin(timeout_at(until, self.0.status().settled())).await;
        }
        self.cached(cronjob)
    }

    /// Like [`Self::of`], but does not wait for the first list.
    pub(super) fn cached(&self, cronjob: &CronJobObject) -> Option<Arc<Calendar>> {
        let key = cronjob.calendar()?;
        self.0.get(&key).or_else(|| {
            Some(Arc::new(if self.0.has_synced() { Calendar::missing(key) } else { Calendar::unreadable(key) }))
        })
    }

    /// Passes each CronJob whose calendar has changed to `enqueue`.
    pub(super) fn subscribe(
        &self,
        controller: &str,
        cronjobs: Store<CronJobObject>,
        enqueue: impl Fn(&ObjectKey) + Send + Sync + 'static,
    ) {
        self.0.subscribe(format!("calendars of {controller}"), move |change| {
            let (candidates, name) = match change {
                Change::Applied { new: calendar, initial: false, .. } | Change::Deleted { last: calendar } => {
                    (cronjobs.in_namespace(&calendar.key.namespace), Some(calendar.key.name.clone()))
                }
                Change::Synced => (cronjobs.list(), None),
                _ => return,
            };
            for cronjob in candidates {
                let used = &cronjob.policy().calendar;
                if used.is_some() && (name.is_none() || name == *used) {
                    enqueue(&cronjob.key);
                }
            }
        });
    }
}

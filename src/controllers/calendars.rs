//! The cache of calendar ConfigMaps. The permission is optional, so the watch starts when a CronJob first names one.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::reflectors::Source;
use crate::cluster::{Cached, Change, Store};
use crate::model::{ObjectKey, Uid};
use crate::plan::{Calendar, CronJobObject, Mistake};

/// How long reconciles wait for the first list before they report the calendar as unavailable.
const FIRST_LIST: Duration = Duration::from_secs(3);

#[derive(Clone, Default)]
pub(super) struct Calendars {
    store: Store<Calendar>,
    needed: CancellationToken,
    settled: CancellationToken,
}

impl Calendars {
    /// Starts the watch if `cronjob` has a calendar.
    pub(super) fn prepare(&self, cronjob: &CronJobObject) {
        if cronjob.policy().calendar.is_some() {
            self.needed.cancel();
        }
    }

    pub(super) async fn of(&self, cronjob: &CronJobObject) -> Option<Arc<Calendar>> {
        let key = cronjob.calendar()?;
        self.prepare(cronjob);
        self.settled.cancelled().await;
        let fix = "give the controller list and watch on configmaps (chart value rbac.calendars)";
        self.store.get(&key).or_else(|| {
            Some(Arc::new(if self.store.has_synced() {
                Calendar::missing(key)
            } else {
                Calendar::unusable(key, None, Mistake::new("cannot be read", fix))
            }))
        })
    }

    /// Runs the watch until `stop`, and passes each CronJob whose calendar has changed to `enqueue`.
    pub(super) fn watch<F: Fn(&ObjectKey) + Send + Sync + 'static>(
        &self,
        source: &Source<'_>,
        controller: &str,
        cronjobs: Store<CronJobObject>,
        enqueue: F,
        stop: CancellationToken,
    ) -> impl Future<Output = ()> + use<F> {
        let reflector = source.calendars(controller, &self.store, move |change: Change<Calendar>| {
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
        let Self { store, needed, settled } = self.clone();
        async move {
            let settled = settled.drop_guard();
            if stop.run_until_cancelled(needed.cancelled()).await.is_some() {
                let first_list = async {
                    let _settled = settled;
                    stop.run_until_cancelled(tokio::time::timeout(FIRST_LIST, store.synced())).await
                };
                futures::future::join(reflector.run(stop.clone()), first_list).await;
            }
        }
    }
}

impl Cached for Calendar {
    fn key(&self) -> &ObjectKey {
        &self.key
    }
    fn uid(&self) -> &Uid {
        &self.uid
    }
    fn resource_version(&self) -> &str {
        &self.resource_version
    }
    fn owner(&self) -> Option<&Uid> {
        None
    }
}

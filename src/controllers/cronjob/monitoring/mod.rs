//! Connects the [`Monitor`] of each CronJob to the caches, the notifier, the log and the metrics.

mod admission;
mod notifications;
mod pods;
mod sources;

use std::num::NonZeroU32;
use std::sync::OnceLock;

use self::pods::Pods;
use super::shared::Shared;
use crate::cache::Caches;
use crate::model::{CronJob, Flavor, ObjectKey};
use crate::monitor::{Effect, Monitor, MonitorState, Summary};
use crate::plan::{CronJobObject, PREFIX};
use crate::reconcile::HistoryHandle;

type Enqueue = Box<dyn Fn(&ObjectKey) + Send + Sync>;

/// What only reports need. No decision reads it.
pub(super) struct Monitoring {
    pub(super) pods: Pods,
    /// Enqueues a CronJob in the current term.
    enqueue: OnceLock<Enqueue>,
}

impl Monitoring {
    pub(super) fn new(caches: &Caches, flavor: Flavor) -> Self {
        Self { pods: Pods::new(caches, flavor), enqueue: OnceLock::new() }
    }

    pub(super) fn connect(&self, enqueue: impl Fn(&ObjectKey) + Send + Sync + 'static) {
        self.enqueue.get_or_init(|| Box::new(enqueue));
    }

    fn enqueue(&self, key: &ObjectKey) {
        if let Some(enqueue) = self.enqueue.get() {
            enqueue(key);
        }
    }
}

/// What an actor keeps for its reports.
#[derive(Default)]
pub(super) struct Reported {
    pub(super) monitor: MonitorState,
    /// Identifies what the notifier was last told.
    pub(super) notified: Option<NonZeroU32>,
}

impl Shared {
    /// What is wrong with the receivers that `cronjob` names.
    pub(super) fn unknown_receivers(&self, cronjob: &CronJobObject) -> Box<[String]> {
        let unknown = self.options.notifier.directory().unknown(&cronjob.key.namespace, cronjob.subscription());
        unknown.iter().map(|error| format!("{PREFIX}notify: {error}; the default receivers stand in for it")).collect()
    }

    pub(super) fn apply(&self, cronjob: &CronJob, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Event(event) => self.reporter.report_events(cronjob, &[event]),
                Effect::Outcome { record, counted_before } => {
                    self.reporter.report_outcome(cronjob, &record, counted_before);
                }
                Effect::Confirm(_) => {}
            }
        }
    }

    /// Exports the gauges of a finished reconcile. Those of the last one stay while the health is unknown.
    pub(super) fn export(&self, monitor: &Monitor<'_>, handle: &mut HistoryHandle<'_, '_>) -> Summary {
        let mut summary = monitor.summary(handle);
        let cronjob = handle.stored();
        if !handle.is_followed() || !self.options.metrics.selects(cronjob.metrics) {
            self.reporter.set_health(&cronjob.key, None);
        } else if let Some(gauges) = summary.gauges.take() {
            self.reporter.set_health(&cronjob.key, Some(gauges));
        }
        summary
    }
}

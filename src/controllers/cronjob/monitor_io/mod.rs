//! Connects the [`Monitor`] of each CronJob, which does no I/O, to the caches, the notifier, the log and the metrics.
//!
//! [`MonitorIo`] holds the shared state. `sources` supplies the monitor's inputs, [`Shared::apply`] carries out its
//! effects, and `notifications` passes its results to the notifier. API requests that only reports need run on the
//! separate queue in `reads`.

mod admission;
mod first_histories;
mod first_lists;
mod holds;
mod lapses;
mod logs;
mod namespaces;
mod notifications;
mod outages;
mod pods;
mod reads;
mod sources;

use std::sync::{Arc, OnceLock};

use dashmap::DashMap;
use futures::future::join;
use parking_lot::Mutex;
use tokio::time::Instant;

use self::first_histories::FirstHistories;
pub(in crate::controllers) use self::first_histories::HistoryPace;
pub(super) use self::first_histories::HistoryPermit;
use self::first_lists::FirstListsWait;
use self::lapses::KnownLapse;
pub(in crate::controllers) use self::logs::LogRate;
use self::namespaces::Namespaces;
pub(super) use self::notifications::Notified;
use self::pods::Pods;
use self::reads::Read;
pub(super) use self::reads::Reads;
use super::shared::Shared;
use crate::controllers::Deps;
use crate::controllers::held_alerts::HeldAlerts;
use crate::controllers::term::WeakTermQueue;
use crate::model::{CronJob, Flavor, ObjectKey};
use crate::monitor::{Effect, Monitor, MonitorState, MonitorSummary};
use crate::plan::{CronJobObject, PREFIX};
use crate::reconcile::HistoryHandle;

/// The state that only reporting needs. No scheduling decision reads it.
pub(super) struct MonitorIo {
    pub(super) pods: Pods,
    first_lists: Arc<FirstListsWait>,
    pub(super) first_histories: FirstHistories,
    held_alerts: Arc<HeldAlerts>,
    log_rate: LogRate,
    namespaces: Namespaces,
    /// The CronJobs for which the events of PodGroups are being read, and until when their notifications wait for that.
    awaited_admissions: DashMap<ObjectKey, Instant>,
    /// They outlast the term, which an uninstall may end before it stops the process.
    lapses: DashMap<ObjectKey, KnownLapse>,
    /// When this replica last became the leader after a long time in which there was no leader.
    slow_failover: Mutex<Option<Instant>>,
    queues: OnceLock<Queues>,
}

/// Handles to the CronJob queue and the read queue. They are set after construction, because the queues own this state.
struct Queues {
    enqueue_cronjob: Box<dyn Fn(&ObjectKey) + Send + Sync>,
    reads: WeakTermQueue<Reads>,
}

impl MonitorIo {
    pub(super) fn new(deps: &Deps, flavor: Flavor) -> Self {
        let pods = Pods::new(&deps.caches, flavor, deps.queues.clone());
        let first_lists = Arc::new(FirstListsWait::new(pods.clone(), deps.clock.clone()));
        Self {
            pods,
            first_histories: FirstHistories::new(deps.history_pace.clone(), first_lists.clone()),
            first_lists,
            held_alerts: deps.held_alerts.clone(),
            log_rate: deps.log_rate.clone(),
            namespaces: Namespaces::new(),
            awaited_admissions: DashMap::new(),
            lapses: DashMap::new(),
            slow_failover: Mutex::default(),
            queues: OnceLock::new(),
        }
    }

    pub(super) fn connect(
        &self,
        enqueue_cronjob: impl Fn(&ObjectKey) + Send + Sync + 'static,
        reads: WeakTermQueue<Reads>,
    ) {
        self.queues.get_or_init(|| Queues { enqueue_cronjob: Box::new(enqueue_cronjob), reads });
    }

    /// Enqueues the CronJobs that wait for the first lists, or to write their first history. Never returns.
    pub(super) async fn lead(&self) {
        let enqueue = |cronjob: &ObjectKey| self.enqueue(cronjob);
        join(self.first_lists.run(enqueue), self.first_histories.run(enqueue)).await;
    }

    /// The queued reads are dropped with the term, so nothing may wait for them any longer.
    pub(super) fn end_term(&self) {
        self.awaited_admissions.clear();
        self.first_lists.end_term();
        self.first_histories.end_term();
        self.held_alerts.end_term();
    }

    fn enqueue(&self, cronjob: &ObjectKey) {
        if let Some(queues) = self.queues.get() {
            (queues.enqueue_cronjob)(cronjob);
        }
    }

    fn read(&self, cronjob: &ObjectKey, read: Read) {
        if let Some(queues) = self.queues.get() {
            queues.reads.send(cronjob.clone(), read);
        }
    }
}

/// The reporting state that the actor of a CronJob keeps between reconciles.
#[derive(Default)]
pub(super) struct Reported {
    pub(super) monitor: MonitorState,
    pub(super) notified: Notified,
}

impl Shared {
    /// An error message for each receiver that `cronjob` names but that is unknown in its namespace.
    pub(super) fn unknown_receivers(&self, cronjob: &CronJobObject) -> Box<[String]> {
        let unknown = self.options.notifier.directory().unknown(&cronjob.key.namespace, cronjob.subscription());
        unknown.iter().map(|error| format!("{PREFIX}notify: {error}; the default receivers stand in for it")).collect()
    }

    /// Carries out the effects that the monitor has returned: it emits events, logs outcomes and queues reads.
    pub(super) fn apply(&self, cronjob: &CronJob, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Event(event) => self.reporter.report_events(cronjob, &[event]),
                Effect::Outcome { record, counted_before } => {
                    self.reporter.report_outcome(cronjob, &record, counted_before);
                }
                Effect::Confirm(confirmation) => {
                    self.monitor_io.read(&cronjob.key, Read::Confirmation(Arc::downgrade(&confirmation)));
                }
                Effect::ReadLog(read) => self.monitor_io.read(&cronjob.key, Read::Log(Arc::downgrade(&read))),
            }
        }
    }

    /// Exports the CronJob's gauges after a reconcile. If its health is unknown, the previous values stay.
    pub(super) fn export(&self, monitor: &Monitor<'_>, handle: &mut HistoryHandle<'_, '_>) -> MonitorSummary {
        let mut summary = monitor.summary(handle);
        self.track_summary(handle, &summary);
        let cronjob = handle.stored();
        self.monitor_io.first_lists.enqueue_after(&cronjob.key, summary.enqueue_after);
        if !handle.is_followed() || !self.options.metrics.selects(cronjob.metrics) {
            self.reporter.set_health(&cronjob.key, None);
        } else if let Some(gauges) = summary.gauges.take() {
            self.reporter.set_health(&cronjob.key, Some(gauges));
        }
        summary
    }
}

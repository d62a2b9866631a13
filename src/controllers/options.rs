//! The settings of the controllers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::jobs::Mandate;
use crate::jobs::names::MANAGED_BY_US;
use crate::model::role::{CronJobScope, CronJobSelector, Observe};
use crate::notify::Notifier;
use crate::schedule::Zone;
use crate::workqueue::RateLimiterConfig;

/// How the controllers work, and how they start, record and report runs.
#[derive(Clone, Debug)]
pub struct Options {
    /// The number of concurrent reconciles in each CronJob controller (`--concurrent-cron-job-syncs`).
    pub concurrent_syncs: usize,
    /// The number of shards into which each controller's work queue is split.
    pub shards: usize,
    /// The backoff between retries of a key.
    pub rate_limiter: RateLimiterConfig,
    /// The time zone of schedules that specify none (`--default-time-zone`).
    pub local_zone: Zone,
    /// How long reconciles in flight may continue after shutdown has been requested.
    pub shutdown_budget: Duration,
    /// `spec.managedBy` of the `batch/v1` Jobs that the CronJob controller creates (`--job-managed-by`).
    pub job_managed_by: Option<Arc<str>>,
    /// Which Jobs the Job controller manages (`--job-controller`, `--job-controller-name`).
    pub mandate: Mandate,
    /// The number of concurrent reconciles in the Job controller, and in the TTL controller (`--concurrent-job-syncs`).
    pub concurrent_job_syncs: usize,
    /// Which CronJobs are reconciled (`--cronjob-controller`).
    pub scope: CronJobScope,
    /// The namespaces that every controller watches (`--namespaces`); empty for all.
    pub namespaces: BTreeSet<Arc<str>>,
    /// Whether the run history annotation is read and written (`--run-history`).
    pub history: bool,
    /// Jobs with a shorter `ttlSecondsAfterFinished` get a finalizer (`--hold-jobs-below-ttl`).
    pub hold_jobs_below_ttl: Duration,
    /// Which CronJobs have metrics of their own (`--per-cronjob-metrics`).
    pub metrics: MetricsSelection,
    /// The maximum number of CronJobs that have metrics of their own (`--per-cronjob-metrics-limit`).
    pub metrics_limit: usize,
    /// Which CronJobs of another controller get a run history and metrics (`--observe`).
    pub observe: Observe,
    /// Whether Pods and Warning events are watched for the causes of failures, if that is permitted (`--diagnose`).
    pub diagnose: bool,
    /// Whether the history stores the termination messages of containers (`--store-termination-messages`).
    pub termination_messages: bool,
    /// Whether the end of a failed container's log is read, and sent to every receiver (`--read-logs`).
    pub read_logs: bool,
    /// Whether the Job controller creates Pods only as fast as their scheduler takes them (`--wait-for-scheduler`).
    pub wait_for_scheduler: bool,
    /// Sends notifications and the heartbeat. The default has no receivers.
    pub notifier: Notifier,
    /// The namespace of the controller's Pod. Deleting it stops the controller, so objects there get no finalizer.
    pub own_namespace: Option<Arc<str>>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            concurrent_syncs: 256,
            shards: 4,
            rate_limiter: RateLimiterConfig::default(),
            local_zone: Zone::UTC,
            shutdown_budget: Duration::from_secs(25),
            job_managed_by: None,
            mandate: Mandate::marked(MANAGED_BY_US),
            concurrent_job_syncs: 128,
            scope: CronJobScope::All,
            namespaces: BTreeSet::new(),
            history: true,
            hold_jobs_below_ttl: Duration::from_secs(3600),
            metrics: MetricsSelection::All,
            metrics_limit: 1000,
            observe: Observe::Labelled,
            diagnose: true,
            termination_messages: false,
            read_logs: false,
            wait_for_scheduler: true,
            notifier: Notifier::default(),
            own_namespace: None,
        }
    }
}

/// Selects CronJobs by the label `cronjob-controller.dev/metrics`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricsSelection {
    /// All, except where the label is `false`.
    All,
    /// Only where the label is `true`.
    Labelled,
    /// No CronJob.
    None,
}

impl Options {
    pub(super) fn selector(&self) -> CronJobSelector {
        CronJobSelector { scope: self.scope, observe: self.observe }
    }
}

impl MetricsSelection {
    pub(super) fn selects(self, label: Option<bool>) -> bool {
        self != Self::None && label.unwrap_or(self == Self::All)
    }
}

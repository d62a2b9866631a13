//! The counters of final run outcomes and failure causes, and the gauges that have a series for each CronJob.
//!
//! The number of per-CronJob series is bounded by `--per-cronjob-metrics-limit`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use crate::clock::Clock;
use crate::model::{CronJobGauges, FailureKind, GaugePriority, JobResult, ObjectKey, Reason, RunRecord};

/// The name of a CronJob controller, which is the value of the label `controller`.
type ControllerName = &'static str;
type GaugesByCronJob = BTreeMap<(ControllerName, ObjectKey), CronJobGauges>;
/// Returns the value of one gauge for a CronJob, or `None` if the CronJob has no series in that gauge.
type GaugeValue = fn(&CronJobGauges) -> Option<i64>;

const UNHEALTHY: &str = "cron_unhealthy";
const BLOCKED_SINCE: &str = "cron_blocked_since_timestamp_seconds";
/// The name, the help text and the value of each per-CronJob gauge.
const GAUGES: [(&str, &str, GaugeValue); 9] = [
    (UNHEALTHY, "1 for a CronJob that is unhealthy, with its health", |gauges| gauges.unhealthy.map(|_| 1)),
    ("cron_has_policy", "1 for a CronJob with a policy annotation", |gauges| gauges.has_policy.then_some(1)),
    ("cron_invalid_annotations", "1 for a CronJob that an invalid annotation or a missing calendar holds", |gauges| {
        gauges.invalid_annotations.then_some(1)
    }),
    ("cron_next_run_timestamp_seconds", "Next scheduled time of a CronJob", |gauges| {
        Some(gauges.next_run?.timestamp())
    }),
    ("cron_last_success_timestamp_seconds", "When a Job of a CronJob last succeeded", |gauges| {
        Some(gauges.last_success?.timestamp())
    }),
    ("cron_success_expected_timestamp_seconds", "When succeed-within or the schedule expects a success", |gauges| {
        Some(gauges.success_expected?.timestamp())
    }),
    ("cron_consecutive_failures", "Failed scheduled runs of a CronJob since the last successful one", |gauges| {
        Some(gauges.consecutive_failures.into())
    }),
    ("cron_outstanding_times", "Scheduled times of a CronJob that are wanted and have had no success", |gauges| {
        (gauges.outstanding_times > 0).then_some(gauges.outstanding_times.into())
    }),
    (BLOCKED_SINCE, "First scheduled time that a blocked CronJob could not start", |gauges| {
        Some(gauges.blocked.as_ref()?.0.timestamp())
    }),
];

/// The run metrics of all CronJob controllers. Cheap to clone; clones share the metrics.
#[derive(Clone, Debug)]
pub(crate) struct RunMetrics {
    outcomes: Family<[(&'static str, &'static str); 3], Counter>,
    failures: Family<[(&'static str, &'static str); 2], Counter>,
    gauges: Arc<Mutex<GaugesByCronJob>>,
    limit: usize,
    clock: Clock,
}

impl RunMetrics {
    /// Registers the metrics. At most `limit` CronJobs get gauges, and [`GaugePriority`] says which.
    pub(crate) fn register(registry: &mut Registry, clock: Clock, limit: usize) -> Self {
        let metrics =
            Self { outcomes: Family::default(), failures: Family::default(), gauges: Arc::default(), limit, clock };
        registry.register(
            "cron_run_outcomes",
            "Runs by final outcome; each counts once, but a crash can repeat a count",
            metrics.outcomes.clone(),
        );
        registry.register(
            "cron_run_failures",
            "Runs that failed, timed out or were replaced, by cause",
            metrics.failures.clone(),
        );
        registry.register_collector(Box::new(metrics.clone()));
        metrics
    }

    /// Creates the counters at zero, so that `increase()` sees the first outcome.
    pub(crate) fn add_controller(&self, controller: ControllerName) {
        FailureKind::ALL.iter().for_each(|kind| self.add_failure(controller, *kind, 0));
        JobResult::ALL.iter().for_each(|result| self.add_outcome(controller, result.as_str(), "", 0));
        Reason::ALL.iter().for_each(|reason| self.add_outcome(controller, "skipped", reason.as_str(), 0));
    }

    /// Counts the outcome of a finished run or of skipped runs, and the cause if the run failed.
    pub(crate) fn count(&self, controller: ControllerName, record: &RunRecord) {
        if let RunRecord::Finished(run) = record
            && !matches!(run.result, JobResult::Succeeded | JobResult::Unknown)
        {
            // A run without a diagnosed cause was deleted only because it took too long.
            self.add_failure(controller, run.cause.as_ref().map_or(FailureKind::Deadline, |cause| cause.kind), 1);
        }
        match record {
            RunRecord::Finished(run) => self.add_outcome(controller, run.result.as_str(), "", 1),
            RunRecord::Skipped(runs) => self.add_outcome(controller, "skipped", runs.cause.reason.as_str(), runs.count),
        }
    }

    fn add_failure(&self, controller: ControllerName, kind: FailureKind, count: u64) {
        self.failures.get_or_create(&[("controller", controller), ("cause", kind.as_str())]).inc_by(count);
    }

    fn add_outcome(&self, controller: ControllerName, outcome: &'static str, reason: &'static str, count: u32) {
        let labels = [("controller", controller), ("outcome", outcome), ("reason", reason)];
        self.outcomes.get_or_create(&labels).inc_by(count.into());
    }

    /// Sets the gauges of a CronJob, or removes them if `health` is `None`.
    pub(crate) fn set_health(&self, controller: ControllerName, key: &ObjectKey, health: Option<CronJobGauges>) {
        match health {
            Some(health) => self.lock().insert((controller, key.clone()), health),
            None => self.lock().remove(&(controller, key.clone())),
        };
    }

    /// Removes the gauges of all CronJobs of `controller`.
    pub(crate) fn clear_health(&self, controller: ControllerName) {
        self.lock().retain(|(owner, _), _| *owner != controller);
    }

    fn lock(&self) -> MutexGuard<'_, GaugesByCronJob> {
        self.gauges.lock()
    }

    /// Returns the CronJobs to export, and the number of those that exceed the limit.
    fn exported(&self) -> (GaugesByCronJob, usize) {
        let (all, now) = (self.lock(), self.clock.wall());
        let with_priority = |priority| all.iter().filter(move |(_, gauges)| gauges.priority(now) == priority);
        let chosen = GaugePriority::IN_ORDER.into_iter().flat_map(with_priority).take(self.limit);
        (chosen.map(|(key, health)| (key.clone(), health.clone())).collect(), all.len().saturating_sub(self.limit))
    }
}

impl Collector for RunMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (exported, omitted) = self.exported();
        for (name, help, value) in GAUGES {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for ((controller, key), health) in &exported {
                let Some(value) = value(health) else { continue };
                // Prometheus uses `namespace` for the namespace of the scraped Pod.
                let mut labels =
                    vec![("controller", *controller), ("cronjob_namespace", &key.namespace), ("cronjob", &key.name)];
                labels.extend(health.unhealthy.filter(|_| name == UNHEALTHY).map(|state| ("health", state.as_str())));
                let blocked = health.blocked.as_ref().filter(|_| name == BLOCKED_SINCE);
                labels.extend(blocked.map(|(_, reason)| ("reason", reason.as_str())));
                labels.extend(blocked.and(health.waits_for.as_deref()).map(|name| ("waits_for", name)));
                ConstGauge::new(value).encode(family.encode_family(&labels)?)?;
            }
        }
        let help = "Selected CronJobs that exceed --per-cronjob-metrics-limit";
        ConstGauge::new(omitted).encode(encoder.encode_descriptor(
            "cron_metrics_omitted",
            help,
            None,
            MetricType::Gauge,
        )?)
    }
}

//! The counter of final run outcomes, and the per-CronJob metrics.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use crate::clock::Clock;
use crate::model::{CronJobGauges, FailureKind, JobResult, ObjectKey, Reason, RunRecord};

type Controller = &'static str;
type Healths = BTreeMap<(Controller, ObjectKey), CronJobGauges>;
type Value = fn(&CronJobGauges) -> Option<i64>;

const UNHEALTHY: &str = "cron_unhealthy";
const BLOCKED_SINCE: &str = "cron_blocked_since_timestamp_seconds";
const GAUGES: [(&str, &str, Value); 8] = [
    (UNHEALTHY, "1 for a CronJob that is unhealthy, with its health", |it| it.unhealthy.map(|_| 1)),
    ("cron_has_policy", "1 for a CronJob with a policy annotation", |it| it.has_policy.then_some(1)),
    ("cron_invalid_annotations", "1 for a CronJob that an invalid annotation or a missing calendar holds", |it| {
        it.invalid_annotations.then_some(1)
    }),
    ("cron_next_run_timestamp_seconds", "Next scheduled time of a CronJob", |it| Some(it.next_run?.timestamp())),
    ("cron_last_success_timestamp_seconds", "When a Job of a CronJob last succeeded", |it| {
        Some(it.last_success?.timestamp())
    }),
    ("cron_success_expected_timestamp_seconds", "When succeed-within or the schedule expects a success", |it| {
        Some(it.success_expected?.timestamp())
    }),
    ("cron_consecutive_failures", "Failed scheduled runs of a CronJob since the last successful one", |it| {
        Some(it.consecutive_failures.into())
    }),
    (BLOCKED_SINCE, "First scheduled time that a blocked CronJob could not start", |it| {
        Some(it.blocked.as_ref()?.0.timestamp())
    }),
];

/// Clones share the metrics.
#[derive(Clone, Debug)]
pub(crate) struct RunMetrics {
    outcomes: Family<[(&'static str, &'static str); 3], Counter>,
    failures: Family<[(&'static str, &'static str); 2], Counter>,
    healths: Arc<Mutex<Healths>>,
    limit: usize,
    clock: Clock,
}

impl RunMetrics {
    /// At most `limit` CronJobs are exported, unhealthy ones first.
    pub(crate) fn register(registry: &mut Registry, clock: Clock, limit: usize) -> Self {
        let metrics =
            Self { outcomes: Family::default(), failures: Family::default(), healths: Arc::default(), limit, clock };
        registry.register("cron_run_outcomes", "Runs by final outcome; each counts once", metrics.outcomes.clone());
        registry.register(
            "cron_run_failures",
            "Runs that failed, timed out or were replaced, by cause",
            metrics.failures.clone(),
        );
        registry.register_collector(Box::new(metrics.clone()));
        metrics
    }

    /// Creates the counters at zero, so that `increase()` sees the first outcome.
    pub(crate) fn add_controller(&self, controller: Controller) {
        FailureKind::ALL.iter().for_each(|kind| self.add_failure(controller, *kind, 0));
        JobResult::ALL.iter().for_each(|result| self.add(controller, result.as_str(), "", 0));
        Reason::ALL.iter().for_each(|reason| self.add(controller, "skipped", reason.as_str(), 0));
    }

    pub(crate) fn count(&self, controller: Controller, record: &RunRecord) {
        if let RunRecord::Finished(run) = record
            && !matches!(run.result, JobResult::Succeeded | JobResult::Unknown)
        {
            // A Job that was deleted with nothing wrong had only taken too long.
            self.add_failure(controller, run.cause.as_ref().map_or(FailureKind::Deadline, |cause| cause.kind), 1);
        }
        match record {
            RunRecord::Finished(run) => self.add(controller, run.result.as_str(), "", 1),
            RunRecord::Skipped(runs) => self.add(controller, "skipped", runs.cause.reason.as_str(), runs.count),
        }
    }

    fn add_failure(&self, controller: Controller, kind: FailureKind, count: u64) {
        self.failures.get_or_create(&[("controller", controller), ("cause", kind.as_str())]).inc_by(count);
    }

    fn add(&self, controller: Controller, outcome: &'static str, reason: &'static str, count: u32) {
        let labels = [("controller", controller), ("outcome", outcome), ("reason", reason)];
        self.outcomes.get_or_create(&labels).inc_by(count.into());
    }

    pub(crate) fn set_health(&self, controller: Controller, key: &ObjectKey, health: Option<CronJobGauges>) {
        match health {
            Some(health) => self.lock().insert((controller, key.clone()), health),
            None => self.lock().remove(&(controller, key.clone())),
        };
    }

    pub(crate) fn clear_health(&self, controller: Controller) {
        self.lock().retain(|(owner, _), _| *owner != controller);
    }

    fn lock(&self) -> MutexGuard<'_, Healths> {
        self.healths.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The CronJobs within the limit, and the number of the others.
    fn exported(&self) -> (Healths, usize) {
        let (all, now) = (self.lock(), self.clock.wall());
        let with = |urgent: bool| all.iter().filter(move |(_, gauges)| gauges.are_urgent(now) == urgent);
        let chosen = with(true).chain(with(false)).take(self.limit);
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
                labels.extend(health.unhealthy.filter(|_| name == UNHEALTHY).map(|it| ("health", it.as_str())));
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

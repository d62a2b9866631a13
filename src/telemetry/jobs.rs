//! The metrics about `batch/v1` Jobs and their Pods. `job_controller_*` and `ttl_after_finished_controller_*` have the
//! names, labels and buckets of the upstream controllers.
//!
//! Invariants
//! - Label values come from fixed sets, and user-supplied values are mapped into them, so the number of series does not
//!   grow with the cluster. The exception is `spec.managedBy`, of which up to [`MAX_MANAGERS`] values get a series.
//! - Metrics with few label combinations are exported as zero from the start.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry as PrometheusRegistry;

/// How many values of `spec.managedBy` get a series of their own. Further values are counted as `other`.
const MAX_MANAGERS: usize = 16;

/// The label value for anything outside a label's fixed set.
const OTHER: &str = "other";

/// The values of the label `reason` of `job_controller_jobs_finished_total`: the condition reasons that the Job
/// controller sets.
const REASONS: [&str; 7] = [
    "CompletionsReached",
    "SuccessPolicy",
    "PodFailurePolicy",
    "BackoffLimitExceeded",
    "DeadlineExceeded",
    "MaxFailedIndexesExceeded",
    "FailedIndexes",
];

type Labels<const N: usize> = [(&'static str, &'static str); N];
type Counters<const N: usize> = Family<Labels<N>, Counter>;

/// The metrics of the Job controller and the TTL-after-finished controller. Cheap to clone.
#[derive(Clone, Debug)]
pub struct JobMetrics {
    syncs: Counters<3>,
    sync_duration: Family<Labels<3>, Histogram, fn() -> Histogram>,
    finished: Counters<3>,
    pods_finished: Counters<2>,
    failures_by_policy: Counters<1>,
    tracking: Counters<1>,
    held_pods: Gauge,
    waiting_for_scheduler: Gauge,
    finished_indexes: Counters<2>,
    pods_creation: Counters<2>,
    external: Family<[(&'static str, String); 1], Counter>,
    /// The values of `spec.managedBy` that have a series in `external`.
    managers: Arc<Mutex<BTreeSet<String>>>,
    expiry: Histogram,
}

impl Default for JobMetrics {
    fn default() -> Self {
        Self::new()
    }
}

impl JobMetrics {
    /// Creates the metrics. They are exported only after [`Self::register`].
    pub fn new() -> Self {
        let sync_buckets: fn() -> Histogram = || Histogram::new(exponential_buckets(0.004, 2.0, 15));
        Self {
            syncs: Family::default(),
            sync_duration: Family::new_with_constructor(sync_buckets),
            finished: Family::default(),
            pods_finished: Family::default(),
            failures_by_policy: Family::default(),
            tracking: Family::default(),
            held_pods: Gauge::default(),
            waiting_for_scheduler: Gauge::default(),
            finished_indexes: Family::default(),
            pods_creation: Family::default(),
            external: Family::default(),
            managers: Arc::default(),
            expiry: Histogram::new(exponential_buckets(0.1, 2.0, 14)),
        }
    }

    /// Registers the metrics. Call it only if a controller that reports to them is enabled.
    pub fn register(&self, to: &mut PrometheusRegistry) {
        self.create_zero_series();
        let metrics = self.clone();
        to.register("job_controller_job_syncs", "Job reconciles, by completion mode, result and action", metrics.syncs);
        to.register(
            "job_controller_job_sync_duration_seconds",
            "Duration of Job reconciles, by completion mode, result and action",
            metrics.sync_duration,
        );
        to.register(
            "job_controller_jobs_finished",
            "Finished Jobs, by completion mode, result and reason",
            metrics.finished,
        );
        to.register(
            "job_controller_job_pods_finished",
            "Finished Pods that were counted, by completion mode and result",
            metrics.pods_finished,
        );
        to.register(
            "job_controller_pod_failures_handled_by_failure_policy",
            "Failed Pods that a rule of a podFailurePolicy matched, by action",
            metrics.failures_by_policy,
        );
        to.register(
            "job_controller_terminated_pods_tracking_finalizer",
            "Terminated Pods seen with the tracking finalizer (add), and after its removal (delete)",
            metrics.tracking,
        );
        to.register(
            "cronjob_controller_held_pods",
            "Pods that ended at least two minutes ago and still have the tracking finalizer",
            metrics.held_pods,
        );
        to.register(
            "cronjob_controller_jobs_waiting_for_scheduler",
            "Jobs whose next Pods are not created until their scheduler has room",
            metrics.waiting_for_scheduler,
        );
        to.register(
            "job_controller_job_finished_indexes",
            "Finished indexes, by status and kind of backoffLimit",
            metrics.finished_indexes,
        );
        to.register("job_controller_job_pods_creation", "Pod creations, by reason and status", metrics.pods_creation);
        to.register(
            "job_controller_jobs_by_external_controller",
            "Jobs managed by another controller",
            metrics.external,
        );
        to.register(
            "ttl_after_finished_controller_job_deletion_duration_seconds",
            "Time from the expiry of ttlSecondsAfterFinished until the Job was deleted",
            metrics.expiry,
        );
    }

    /// Creates series with the value zero: all label combinations of the small metrics, and the most common ones of the
    /// others.
    fn create_zero_series(&self) {
        for event in ["add", "delete"] {
            drop(self.tracking.get_or_create(&[("event", event)]));
        }
        for action in ["FailJob", "FailIndex", "Ignore", "Count"] {
            drop(self.failures_by_policy.get_or_create(&[("action", action)]));
        }
        for mode in ["Indexed", "NonIndexed"] {
            for result in ["succeeded", "failed"] {
                drop(self.pods_finished.get_or_create(&[("completion_mode", mode), ("result", result)]));
            }
            for result in ["success", "error"] {
                let labels = [("completion_mode", mode), ("result", result), ("action", "reconciling")];
                drop((self.syncs.get_or_create(&labels), self.sync_duration.get_or_create(&labels)));
            }
            for (result, reason) in [("succeeded", REASONS[0]), ("failed", REASONS[3])] {
                drop(self.finished.get_or_create(&[("completion_mode", mode), ("result", result), ("reason", reason)]));
            }
        }
        for status in ["succeeded", "failed"] {
            drop(self.finished_indexes.get_or_create(&[("status", status), ("backoffLimit", "global")]));
            drop(self.pods_creation.get_or_create(&[("reason", "new"), ("status", status)]));
        }
    }

    /// Updates the gauge of ended Pods that still have the tracking finalizer, when the count of one instance of the
    /// Job controller changes from `before` to `now`.
    pub(crate) fn recount_held_pods(&self, before: usize, now: usize) {
        let [before, now] = [before, now].map(|count| i64::try_from(count).unwrap_or(i64::MAX));
        self.held_pods.inc_by(now - before);
    }

    pub(crate) fn set_jobs_waiting_for_scheduler(&self, jobs: usize) {
        self.waiting_for_scheduler.set(i64::try_from(jobs).unwrap_or(i64::MAX));
    }

    /// Records one reconcile: the Job's completion mode, whether it succeeded (`well`), its action and its duration.
    pub fn synced(&self, mode: &'static str, well: bool, action: &'static str, took: Duration) {
        let result = if well { "success" } else { "error" };
        let labels = [("completion_mode", mode), ("result", result), ("action", action)];
        self.syncs.get_or_create(&labels).inc();
        self.sync_duration.get_or_create(&labels).observe(took.as_secs_f64());
    }

    /// Counts a finished Job. `complete` is true if it succeeded, and `reason` is the reason of its terminal condition.
    pub fn finished(&self, mode: &'static str, complete: bool, reason: &str) {
        let reason = REASONS.into_iter().find(|known| *known == reason).unwrap_or(OTHER);
        let result = if complete { "succeeded" } else { "failed" };
        self.finished.get_or_create(&[("completion_mode", mode), ("result", result), ("reason", reason)]).inc();
    }

    /// Counts finished Pods that were added to the counters in a Job's status.
    pub fn pods_finished(&self, mode: &'static str, succeeded: u64, failed: u64) {
        for (result, number) in [("succeeded", succeeded), ("failed", failed)] {
            self.pods_finished.get_or_create(&[("completion_mode", mode), ("result", result)]).inc_by(number);
        }
    }

    /// Counts failed Pods that matched a rule of a `podFailurePolicy` with this action.
    pub fn failures_by_policy(&self, action: &'static str, number: u64) {
        self.failures_by_policy.get_or_create(&[("action", action)]).inc_by(number);
    }

    /// Counts finished indexes of an Indexed Job. `limit` is the kind of backoff limit: `perIndex` or `global`.
    pub fn finished_indexes(&self, limit: &'static str, succeeded: u64, failed: u64) {
        for (status, number) in [("succeeded", succeeded), ("failed", failed)] {
            if number > 0 {
                self.finished_indexes.get_or_create(&[("status", status), ("backoffLimit", limit)]).inc_by(number);
            }
        }
    }

    /// Counts Pod creations that succeeded and that failed.
    pub fn pods_created(&self, reason: &'static str, succeeded: u64, failed: u64) {
        for (status, number) in [("succeeded", succeeded), ("failed", failed)] {
            if number > 0 {
                self.pods_creation.get_or_create(&[("reason", reason), ("status", status)]).inc_by(number);
            }
        }
    }

    /// Counts that a terminated Pod was first seen with the tracking finalizer (`begins`), or that it has lost the
    /// finalizer.
    pub fn tracking(&self, begins: bool) {
        self.tracking.get_or_create(&[("event", if begins { "add" } else { "delete" })]).inc();
    }

    /// Counts a Job that another controller, `manager`, is responsible for.
    pub fn external(&self, manager: &str) {
        let mut managers = self.managers.lock();
        if !managers.contains(manager) && managers.len() < MAX_MANAGERS {
            managers.insert(manager.to_owned());
        }
        let name = if managers.contains(manager) { manager } else { OTHER };
        self.external.get_or_create(&[("controller_name", name.to_owned())]).inc();
    }

    /// Records the time from the expiry of a Job's `ttlSecondsAfterFinished` until its deletion.
    pub fn expired(&self, late: Duration) {
        self.expiry.observe(late.as_secs_f64());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::{Exposition, Registry};

    #[test]
    fn metrics_have_the_upstream_names_and_labels() {
        let registry = Registry::new();
        let metrics = JobMetrics::new();
        registry.register(|to| metrics.register(to));
        metrics.synced("Indexed", false, "tracking", Duration::from_millis(5));
        metrics.finished("NonIndexed", true, "CompletionsReached");
        metrics.finished("NonIndexed", false, "written by a user");
        metrics.pods_finished("Indexed", 2, 1);
        metrics.finished_indexes("perIndex", 2, 0);
        metrics.pods_created("new", 3, 1);
        metrics.tracking(true);
        metrics.failures_by_policy("Ignore", 2);
        metrics.expired(Duration::from_millis(300));
        (0..20).for_each(|number| metrics.external(&format!("a.io/{number}")));
        let text = registry.encode(Exposition::PrometheusText).unwrap();
        for line in [
            "job_controller_job_syncs_total{completion_mode=\"Indexed\",result=\"error\",action=\"tracking\"} 1\n",
            "job_controller_job_sync_duration_seconds_bucket{completion_mode=\"Indexed\",result=\"error\",action=\"tracking\",le=\"0.008\"} 1\n",
            "job_controller_jobs_finished_total{completion_mode=\"NonIndexed\",result=\"succeeded\",reason=\"CompletionsReached\"} 1\n",
            "job_controller_jobs_finished_total{completion_mode=\"NonIndexed\",result=\"failed\",reason=\"other\"} 1\n",
            "job_controller_job_pods_finished_total{completion_mode=\"Indexed\",result=\"succeeded\"} 2\n",
            "job_controller_job_pods_finished_total{completion_mode=\"NonIndexed\",result=\"failed\"} 0\n",
            "job_controller_job_finished_indexes_total{status=\"succeeded\",backoffLimit=\"perIndex\"} 2\n",
            "job_controller_job_pods_creation_total{reason=\"new\",status=\"failed\"} 1\n",
            "job_controller_terminated_pods_tracking_finalizer_total{event=\"delete\"} 0\n",
            "job_controller_pod_failures_handled_by_failure_policy_total{action=\"Ignore\"} 2\n",
            "job_controller_jobs_by_external_controller_total{controller_name=\"other\"} 4\n",
            "ttl_after_finished_controller_job_deletion_duration_seconds_count 1\n",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }
}

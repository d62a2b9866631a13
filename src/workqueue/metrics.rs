//! The `workqueue_*` metrics, with the same names, `name` label and meaning as in Kubernetes' component-base.
//!
//! Several queues, such as the shards of one controller, may share a name. Their counters, histograms and depths then
//! add up. `unfinished_work_seconds` is the sum over all of them, and `longest_running_processor_seconds` is the
//! maximum.
//!
//! The *age* of a key is the time since a worker took it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    name: String,
}

type Seconds = Gauge<f64, AtomicU64>;
type Histograms = Family<Labels, Histogram, fn() -> Histogram>;

/// The metric families that all queues of a process share.
#[derive(Clone, Debug)]
pub struct Metrics {
    depth: Family<Labels, Gauge>,
    adds: Family<Labels, Counter>,
    retries: Family<Labels, Counter>,
    queue_duration: Histograms,
    work_duration: Histograms,
    unfinished: Family<Labels, Seconds>,
    longest: Family<Labels, Seconds>,
    /// For each queue name, the ages that its queues last reported.
    ages: Arc<Mutex<BTreeMap<String, Ages>>>,
}

/// For each queue id, the sum and the maximum of the ages of its keys in flight.
type ByQueue = BTreeMap<u64, (Duration, Duration)>;

/// The ages reported by the queues that share one name.
#[derive(Debug, Default)]
struct Ages {
    last_id: u64,
    by_queue: ByQueue,
}

impl Metrics {
    /// Registers the families under `registry`, which must have no prefix.
    pub fn register(registry: &mut Registry) -> Self {
        let ten_buckets: fn() -> Histogram = || Histogram::new(exponential_buckets(1e-8, 10.0, 10));
        let metrics = Self {
            depth: Family::default(),
            adds: Family::default(),
            retries: Family::default(),
            queue_duration: Family::new_with_constructor(ten_buckets),
            work_duration: Family::new_with_constructor(ten_buckets),
            unfinished: Family::default(),
            longest: Family::default(),
            ages: Arc::default(),
        };
        registry.register(
            "workqueue_depth",
            "Keys that wait for a worker, those in flight and dirty included",
            metrics.depth.clone(),
        );
        // The encoder appends `_total` to the names of counters.
        registry.register(
            "workqueue_adds",
            "Keys added, repeated adds of a waiting key counted once",
            metrics.adds.clone(),
        );
        registry.register("workqueue_retries", "Keys added with a delay", metrics.retries.clone());
        registry.register(
            "workqueue_queue_duration_seconds",
            "How long keys waited for a worker",
            metrics.queue_duration.clone(),
        );
        registry.register(
            "workqueue_work_duration_seconds",
            "How long workers took for a key",
            metrics.work_duration.clone(),
        );
        registry.register(
            "workqueue_unfinished_work_seconds",
            "Sum of the ages of all keys in flight",
            metrics.unfinished.clone(),
        );
        registry.register(
            "workqueue_longest_running_processor_seconds",
            "Age of the oldest key in flight",
            metrics.longest.clone(),
        );
        metrics
    }

    /// Creates the metrics for a new queue. Other queues may have the same `name`.
    pub fn queue(&self, name: &str) -> QueueMetrics {
        let labels = Labels { name: name.to_owned() };
        let id = self.with_ages(name, |ages| {
            ages.last_id += 1;
            ages.last_id
        });
        QueueMetrics {
            depth: self.depth.get_or_create_owned(&labels),
            adds: self.adds.get_or_create_owned(&labels),
            retries: self.retries.get_or_create_owned(&labels),
            queue_duration: self.queue_duration.get_or_create_owned(&labels),
            work_duration: self.work_duration.get_or_create_owned(&labels),
            unfinished: self.unfinished.get_or_create_owned(&labels),
            longest: self.longest.get_or_create_owned(&labels),
            name: labels.name,
            id,
            families: self.clone(),
        }
    }

    fn with_ages<R>(&self, name: &str, change: impl FnOnce(&mut Ages) -> R) -> R {
        let mut ages = self.ages.lock();
        change(ages.entry(name.to_owned()).or_default())
    }
}

/// The metrics of one queue.
#[derive(Debug)]
pub struct QueueMetrics {
    depth: Gauge,
    adds: Counter,
    retries: Counter,
    queue_duration: Histogram,
    work_duration: Histogram,
    unfinished: Seconds,
    longest: Seconds,
    name: String,
    /// Distinguishes the queues that share a name.
    id: u64,
    families: Metrics,
}

impl QueueMetrics {
    /// Records that a key was added that was not queued yet.
    pub(super) fn on_add(&self) {
        self.adds.inc();
        self.depth.inc();
    }

    /// Records that a worker took a key that was added `waited` ago.
    pub(super) fn on_get(&self, waited: Duration) {
        self.depth.dec();
        self.queue_duration.observe(waited.as_secs_f64());
    }

    /// Records that a worker finished a key after `worked`.
    pub(super) fn on_done(&self, worked: Duration) {
        self.work_duration.observe(worked.as_secs_f64());
    }

    /// Records an add with a delay, even a zero one.
    pub(super) fn on_add_after(&self) {
        self.retries.inc();
    }

    /// Reports the sum and the maximum of the ages of this queue's keys in flight.
    pub(super) fn set_ages(&self, sum: Duration, longest: Duration) {
        self.change_ages(|by_queue| by_queue.insert(self.id, (sum, longest)));
    }

    /// Removes the share of a dropped queue from the gauges. `left` is the number of keys that it still had to process.
    pub(super) fn on_drop(&self, left: usize) {
        self.depth.dec_by(i64::try_from(left).unwrap_or(i64::MAX));
        self.change_ages(|by_queue| by_queue.remove(&self.id));
    }

    /// Applies `change`, and recomputes the gauges over all queues with this name.
    fn change_ages<R>(&self, change: impl FnOnce(&mut ByQueue) -> R) {
        self.families.with_ages(&self.name, |ages| {
            change(&mut ages.by_queue);
            self.unfinished.set(ages.by_queue.values().map(|(sum, _)| sum.as_secs_f64()).sum());
            let longest = ages.by_queue.values().map(|(_, longest)| *longest).max().unwrap_or_default();
            self.longest.set(longest.as_secs_f64());
        });
    }
}

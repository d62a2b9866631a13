//! The `engine_*` Prometheus metrics: the number of actors, reconciles by result, panics and clock jumps.

use std::sync::Arc;

use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::reconciler::{Outcome, Retry};
use super::stalls::Stalls;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    name: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ReconcileLabels {
    name: String,
    result: ReconcileResult,
}

/// How a reconcile ended, as the value of the label `result`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
#[expect(non_camel_case_types, reason = "the names are the label's values")]
pub(super) enum ReconcileResult {
    done,
    failed,
    conflict,
    gone,
    panicked,
    cancelled,
}

impl ReconcileResult {
    const ALL: [Self; 6] = [Self::done, Self::failed, Self::conflict, Self::gone, Self::panicked, Self::cancelled];
}

impl From<Outcome> for ReconcileResult {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Done => Self::done,
            Outcome::Failed(Retry::Conflict) => Self::conflict,
            Outcome::Failed(_) => Self::failed,
            Outcome::Gone => Self::gone,
        }
    }
}

/// The metric families that all supervisors of a process share.
#[derive(Clone, Debug)]
pub struct Metrics {
    actors: Family<Labels, Gauge>,
    reconciles: Family<ReconcileLabels, Counter>,
    panicked_folds: Family<Labels, Counter>,
    clock_jumps: Family<Labels, Counter>,
    overlaps: Family<Labels, Counter>,
    stalls: Stalls,
}

impl Metrics {
    /// Registers the families under `registry`.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            actors: Family::default(),
            reconciles: Family::default(),
            panicked_folds: Family::default(),
            clock_jumps: Family::default(),
            overlaps: Family::default(),
            stalls: Stalls::default(),
        };
        registry.register_collector(Box::new(metrics.stalls.clone()));
        registry.register("engine_actors", "Actors, one per object", metrics.actors.clone());
        registry.register("engine_steps", "Reconciles, by result", metrics.reconciles.clone());
        registry.register("engine_panicked_messages", "Messages that caused a panic", metrics.panicked_folds.clone());
        registry.register("engine_clock_steps", "Wall clock jumps that reset the timers", metrics.clock_jumps.clone());
        registry.register(
            "engine_overlapping_steps",
            "Concurrent reconciles of one object; each is a bug",
            metrics.overlaps.clone(),
        );
        metrics
    }

    /// Creates the metrics of the supervisor called `name`. Its counters are exported as zero at once, because
    /// `increase()` misses the first increment of a series that did not exist, and an alert must fire on the first
    /// panic.
    pub fn supervisor(&self, name: &str) -> EngineMetrics {
        let metrics = EngineMetrics { families: self.clone(), name: Arc::from(name) };
        for result in ReconcileResult::ALL {
            drop(self.reconciles.get_or_create(&metrics.reconcile_labels(result)));
        }
        drop(self.panicked_folds.get_or_create(&metrics.labels()));
        drop(self.clock_jumps.get_or_create(&metrics.labels()));
        drop(self.overlaps.get_or_create(&metrics.labels()));
        // Reset the gauge, which an earlier supervisor with this name may have set.
        metrics.set_actors(0);
        metrics
    }
}

/// The metrics of one supervisor.
#[derive(Clone, Debug)]
pub struct EngineMetrics {
    families: Metrics,
    name: Arc<str>,
}

impl EngineMetrics {
    pub(super) fn stalls(&self) -> &Stalls {
        &self.families.stalls
    }

    pub(super) fn set_actors(&self, actors: usize) {
        self.families.actors.get_or_create(&self.labels()).set(i64::try_from(actors).unwrap_or(i64::MAX));
    }

    pub(super) fn on_reconcile(&self, result: ReconcileResult) {
        self.families.reconciles.get_or_create(&self.reconcile_labels(result)).inc();
    }

    pub(super) fn on_panicked_fold(&self) {
        self.families.panicked_folds.get_or_create(&self.labels()).inc();
    }

    pub(super) fn on_clock_jump(&self) {
        self.families.clock_jumps.get_or_create(&self.labels()).inc();
    }

    pub(super) fn on_overlap(&self) {
        self.families.overlaps.get_or_create(&self.labels()).inc();
    }

    fn labels(&self) -> Labels {
        Labels { name: self.name.to_string() }
    }

    fn reconcile_labels(&self, result: ReconcileResult) -> ReconcileLabels {
        ReconcileLabels { name: self.name.to_string(), result }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_supervisors_counters_exist_at_zero_before_anything_happens() {
        let mut registry = Registry::default();
        Metrics::register(&mut registry).supervisor("cronjob");
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        for line in [
            "engine_steps_total{name=\"cronjob\",result=\"panicked\"} 0\n",
            "engine_panicked_messages_total{name=\"cronjob\"} 0\n",
            "engine_clock_steps_total{name=\"cronjob\"} 0\n",
            "engine_actors{name=\"cronjob\"} 0\n",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }
}

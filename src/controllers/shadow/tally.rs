//! Counts the records of shadow mode for the metrics and the summary, and passes them on to the [`Report`].

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

use super::record::{API_VERSION, Difference, Record, Report, Summary, UNEXPLAINED, time};
use crate::model::WallTime;
use crate::reconcile::Rule;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct InstantLabels {
    controller: &'static str,
    difference: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RuleLabels {
    controller: &'static str,
    rule: &'static str,
}

/// The shadow mode counters of a process.
#[derive(Clone, Debug, Default)]
pub(super) struct ShadowMetrics {
    instants: Family<InstantLabels, Counter>,
    differences: Family<RuleLabels, Counter>,
}

impl ShadowMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let help = "Scheduled times compared in shadow mode, by how the active controller differed";
        registry.register("cron_shadow_instants", help, metrics.instants.clone());
        let help = "Scheduled times that the active controller handled differently, by the rule that explains it";
        registry.register("cron_shadow_differences", help, metrics.differences.clone());
        metrics
    }

    /// Creates every series of `controller`, so that it is exported as zero before its first record.
    fn begin(&self, controller: &'static str) {
        for difference in Difference::ALL {
            drop(self.instants.get_or_create(&InstantLabels { controller, difference: difference.as_str() }));
        }
        for rule in Rule::ALL.iter().map(|rule| rule.name()).chain([UNEXPLAINED]) {
            drop(self.differences.get_or_create(&RuleLabels { controller, rule }));
        }
    }
}

/// Counts and forwards records. It is cheap to clone, and clones share their counts.
#[derive(Clone)]
pub(super) struct Tally {
    metrics: ShadowMetrics,
    report: Arc<dyn Report>,
    counts: Arc<Mutex<Totals>>,
    from: WallTime,
}

#[derive(Default)]
struct Totals {
    records: u64,
    differences: BTreeMap<&'static str, u64>,
    rules: BTreeMap<&'static str, u64>,
}

impl Tally {
    pub(super) fn new(
        metrics: ShadowMetrics,
        report: Arc<dyn Report>,
        controllers: impl IntoIterator<Item = &'static str>,
        from: WallTime,
    ) -> Self {
        controllers.into_iter().for_each(|controller| metrics.begin(controller));
        Self { metrics, report, counts: Arc::default(), from }
    }

    pub(super) fn record(&self, record: &Record) {
        let (controller, difference) = (record.controller, record.difference.as_str());
        self.metrics.instants.get_or_create(&InstantLabels { controller, difference }).inc();
        if let Some(rule) = record.rule {
            self.metrics.differences.get_or_create(&RuleLabels { controller, rule }).inc();
        }
        let mut counts = self.counts.lock();
        counts.records += 1;
        *counts.differences.entry(difference).or_default() += 1;
        if let Some(rule) = record.rule {
            *counts.rules.entry(rule).or_default() += 1;
        }
        drop(counts);
        self.report.on_record(record);
    }

    /// Reports the summary for the period that ends at `to`, with `open` comparisons left unfinished.
    pub(super) fn end(&self, to: WallTime, open: usize) {
        let counts = self.counts.lock();
        let summary = Summary {
            api_version: API_VERSION,
            kind: "Summary",
            from: time(self.from),
            to: time(to),
            records: counts.records,
            differences: counts.differences.clone(),
            rules: counts.rules.clone(),
            open,
        };
        drop(counts);
        self.report.on_summary(&summary);
    }
}

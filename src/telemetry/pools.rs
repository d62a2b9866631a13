//! The gauges `cron_pool_*`. A pool limits how many Jobs the CronJobs that name it in their `pool` annotation run at
//! once.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use crate::model::ObjectKey;

/// The name and the help text of each gauge.
const GAUGES: [(&str, &str); 3] = [
    ("cron_pool_limit", "Jobs that a pool allows at once"),
    ("cron_pool_holders", "Jobs that hold a slot of a pool"),
    ("cron_pool_waiters", "CronJobs that wait for a slot of a pool"),
];

/// The values of [`GAUGES`] for each pool.
type Usage = Vec<(ObjectKey, [usize; 3])>;

/// A collector that reads the usage of the pools at each scrape.
pub(crate) struct PoolMetrics {
    usage: Box<dyn Fn() -> Usage + Send + Sync>,
    limit: usize,
}

impl PoolMetrics {
    /// Registers the collector. It exports at most `limit` pools, and prefers those with the most waiters.
    pub(crate) fn register(registry: &mut Registry, limit: usize, usage: impl Fn() -> Usage + Send + Sync + 'static) {
        registry.register_collector(Box::new(Self { usage: Box::new(usage), limit }));
    }
}

impl Collector for PoolMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut pools = (self.usage)();
        pools.sort_by_key(|(_, [.., waiters])| std::cmp::Reverse(*waiters));
        pools.truncate(self.limit);
        for (index, (name, help)) in GAUGES.into_iter().enumerate() {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (pool, values) in &pools {
                let labels = [("cronjob_namespace", &*pool.namespace), ("pool", &*pool.name)];
                ConstGauge::new(values[index]).encode(family.encode_family(&labels)?)?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for PoolMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PoolMetrics").finish_non_exhaustive()
    }
}

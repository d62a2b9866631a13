//! The gauge `engine_longest_stall_seconds`, which tells a reconcile that hangs from one whose request is queued.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::clock::Clock;
use crate::waits::Progress;

/// The running reconciles by the name of their work queue. They are examined at each scrape.
#[derive(Clone, Debug, Default)]
pub(super) struct Stalls(Arc<Mutex<BTreeMap<String, Arc<Running>>>>);

impl Stalls {
    pub(super) fn of_queue(&self, name: &str, clock: &Clock) -> Arc<Running> {
        self.0.lock().entry(name.to_owned()).or_insert_with(|| Running::new(clock)).clone()
    }
}

impl Collector for Stalls {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Longest time for which a running reconcile has made no progress and had no request queued";
        let mut family = encoder.encode_descriptor("engine_longest_stall_seconds", help, None, MetricType::Gauge)?;
        for (name, running) in self.0.lock().iter() {
            let labels = [("name", name.as_str())];
            ConstGauge::new(running.longest_stall().as_secs_f64()).encode(family.encode_family(&labels)?)?;
        }
        Ok(())
    }
}

/// The running reconciles of one work queue.
#[derive(Debug)]
pub(super) struct Running {
    clock: Clock,
    next_id: AtomicU64,
    reconciles: Mutex<BTreeMap<u64, Arc<Progress>>>,
}

impl Running {
    pub(super) fn new(clock: &Clock) -> Arc<Self> {
        Arc::new(Self { clock: clock.clone(), next_id: AtomicU64::new(0), reconciles: Mutex::default() })
    }

    /// Lists a reconcile until the result is dropped.
    pub(super) fn add(&self, progress: Arc<Progress>) -> Listed<'_> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        self.reconciles.lock().insert(id, progress);
        Listed { running: self, id }
    }

    fn longest_stall(&self) -> Duration {
        let now = self.clock.mono();
        self.reconciles.lock().values().map(|progress| progress.stalled_for(now)).max().unwrap_or_default()
    }
}

pub(super) struct Listed<'a> {
    running: &'a Running,
    id: u64,
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        self.running.reconciles.lock().remove(&self.id);
    }
}

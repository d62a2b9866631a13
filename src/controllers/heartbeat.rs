//! Lets the notifier ping the heartbeat URL only while this replica leads and reconciles.

use std::sync::Arc;
use std::time::Duration;

use super::controller::Instances;
use super::readiness::Readiness;
use crate::notify::Notifier;

const PROBE_EVERY: Duration = Duration::from_secs(10);

/// Periodically probes the work queues, and pings if their workers respond and the caches are current. Never returns.
pub(super) async fn run(notifier: Notifier, controllers: Vec<Arc<Instances>>, caches: Vec<Readiness>) {
    loop {
        tokio::time::sleep(PROBE_EVERY).await;
        let probes: Vec<_> =
            controllers.iter().flat_map(|controller| &controller.all).filter_map(|instance| instance.probe()).collect();
        if !probes.is_empty() && !probes.contains(&false) && caches.iter().all(Readiness::is_current) {
            notifier.beat();
        }
    }
}

//! Lets the notifier ping the heartbeat URL only while this replica leads and reconciles.

use std::sync::Arc;
use std::time::Duration;

use super::controller::Controller;
use super::readiness::Readiness;
use crate::notify::Notifier;

const PROBE_EVERY: Duration = Duration::from_secs(10);

/// Never returns.
pub(super) async fn run(notifier: Notifier, controllers: Vec<Arc<dyn Controller>>, caches: Vec<Readiness>) {
    loop {
        tokio::time::sleep(PROBE_EVERY).await;
        let probes: Vec<_> = controllers.iter().flat_map(|controller| controller.probe()).collect();
        if !probes.is_empty() && !probes.contains(&false) && caches.iter().all(Readiness::is_current) {
            notifier.beat();
        }
    }
}

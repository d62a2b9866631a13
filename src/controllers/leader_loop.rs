//! The main loop under leader election: the process waits on standby, leads for one term, and returns to standby
//! without restarting.
//!
//! Invariants
//! - No reconcile runs outside a term, and no actor outlives its term. When leadership is lost, the client's write gate
//!   has already stopped all writes. The reconciles are then aborted, and finally their actors are dropped.
//! - At shutdown the reconciles in flight finish and their events are written before the Lease is released.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::controller::Instances;
use super::manager::EventWriter;
use super::readiness::Readiness;
use crate::cluster::{ConnectionCheck, Elector};

/// How often a starting process checks whether its caches have synced.
const POLL_EVERY: Duration = Duration::from_millis(20);

/// Runs the controllers of a process whenever it holds the Lease.
pub(super) struct LeaderLoop {
    pub(super) elector: Elector,
    /// Runs during each term. `None` if the clients cannot reconnect.
    pub(super) connection_check: ConnectionCheck,
    pub(super) controllers: Vec<Arc<Instances>>,
    /// One for each controller.
    pub(super) readiness: Vec<Readiness>,
    /// How long reconciles in flight may continue at shutdown.
    pub(super) budget: Duration,
    /// How long to wait for the caches of all controllers. After that, the process runs for election as soon as those
    /// of one controller have synced, so that a cache that cannot be filled does not block the other controllers.
    pub(super) sync_timeout: Duration,
}

impl LeaderLoop {
    /// Acquires the Lease and leads, repeatedly, until `stop`. If this replica leads at that point, its events are
    /// flushed before it releases the Lease.
    pub(super) async fn run(mut self, stop: CancellationToken, event_writer: &EventWriter) -> Elector {
        self.elector.announce();
        let prepare = async {
            self.elector.look().await;
            self.wait_for_caches().await;
        };
        stop.run_until_cancelled(prepare).await;
        while stop.run_until_cancelled(self.elector.acquire()).await.is_some() {
            if self.lead(&stop, event_writer).await {
                break;
            }
            self.controllers.iter().for_each(|controller| controller.end_term());
        }
        self.elector.release().await;
        self.elector
    }

    /// Leads for one term. Returns `true` after a graceful shutdown, and `false` if leadership was lost.
    async fn lead(&mut self, stop: &CancellationToken, event_writer: &EventWriter) -> bool {
        let abort = CancellationToken::new();
        let working = self.controllers.iter().map(|controller| controller.work(stop, self.budget, &abort));
        let leadership = self.elector.leadership();
        let ending = async {
            if abort.run_until_cancelled(stop.cancelled()).await.is_some() {
                leadership.on_ending();
            }
        };
        let work = async {
            // `ending` keeps the term open even if no controller is enabled.
            tokio::join!(join_all(working), ending);
            if !abort.is_cancelled() {
                event_writer.end().await;
            }
        };
        let mut work = pin!(work);
        tokio::select! {
            biased;
            lost = self.elector.hold() => {
                let next = if stop.is_cancelled() { "exit" } else { "standby" };
                tracing::warn!(%lost, next, "lost leadership");
            }
            never = self.connection_check.run() => match never {},
            () = &mut work => return true,
        }
        abort.cancel();
        work.await;
        false
    }

    /// Waits for the caches before running for election. A leader without synced caches could not reconcile, and would
    /// keep the Lease from replicas that can.
    async fn wait_for_caches(&self) {
        let all = || self.readiness.iter().all(|readiness| readiness.check().is_ok());
        _ = timeout(self.sync_timeout, wait_until(|| all() || !self.readiness.iter().any(Readiness::is_syncing))).await;
        wait_until(|| all() || self.readiness.iter().any(Readiness::has_synced)).await;
    }
}

async fn wait_until(condition: impl Fn() -> bool) {
    while !condition() {
        sleep(POLL_EVERY).await;
    }
}

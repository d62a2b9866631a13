//! Exposes the state of leader election: to operators as metrics and a liveness check, and to the rest of the process
//! as [`Leadership`].

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tokio::time::Instant;

use crate::clock::Clock;
use crate::model::WallTime;
use crate::telemetry::{Probes, Scope};

/// How long after the lease duration the liveness check fails, as in kube-controller-manager.
const TOLERANCE: Duration = Duration::from_secs(20);

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    name: String,
}

/// The leader election metrics, named as in client-go. `default()` does not register them. Clones share their values.
#[derive(Clone, Debug, Default)]
pub struct LeaderMetrics {
    master: Family<Labels, Gauge>,
    slow_path: Family<Labels, Counter>,
}

impl LeaderMetrics {
    /// Creates the metrics and adds them to `registry`.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "leader_election_master_status",
            "1 if this process holds the named Lease, otherwise 0",
            metrics.master.clone(),
        );
        registry.register(
            "leader_election_slowpath",
            "Renewals that had to read the Lease first, by Lease name",
            metrics.slow_path.clone(),
        );
        metrics
    }

    /// The metrics for the Lease `name`. This creates their series at zero.
    pub(super) fn for_lease(&self, name: &str) -> LeaseMetrics {
        let labels = Labels { name: name.to_owned() };
        LeaseMetrics {
            master: self.master.get_or_create_owned(&labels),
            slow_path: self.slow_path.get_or_create_owned(&labels),
        }
    }
}

/// The metrics of one election.
#[derive(Clone, Debug)]
pub(super) struct LeaseMetrics {
    pub(super) master: Gauge,
    pub(super) slow_path: Counter,
}

/// The current leader, as far as this process knows. Cheap to clone; clones share the state. `Display` gives a
/// description for operators.
#[derive(Clone, Debug)]
pub struct Leadership {
    identity: Arc<str>,
    clock: Clock,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// The `holderIdentity` of the last Lease seen.
    holder: String,
    /// When the last successful renewal was sent. `None` unless this process acts as the leader.
    renewed: Option<Instant>,
    /// The `renewTime` of the Lease before this process acquired it.
    previous_renewal: Option<WallTime>,
    /// When this process began to shut down and stopped starting new work.
    shutdown_at: Option<WallTime>,
}

impl Leadership {
    /// The initial state of the candidate `identity`, with no known leader.
    pub(super) fn new(identity: &str, clock: Clock) -> Self {
        Self { identity: identity.into(), clock, state: Arc::default() }
    }

    /// Whether this process acts as the leader.
    pub fn is_ours(&self) -> bool {
        self.lock().renewed.is_some()
    }

    /// Identity of the holder that was seen last; empty when there is none.
    #[cfg(feature = "sandbox")]
    pub fn holder(&self) -> String {
        self.lock().holder.clone()
    }

    /// Adds the liveness check `leaderElection`. It fails if this process acts as the leader but has not renewed the
    /// Lease for the lease duration plus 20 s.
    pub fn check(&self, health: &Probes, lease_duration: Duration) {
        let this = self.clone();
        health.check("leaderElection", Scope::Live, move || {
            let Some(renewed) = this.lock().renewed else { return Ok(()) };
            let age = this.clock.mono().saturating_duration_since(renewed);
            if age <= lease_duration + TOLERANCE {
                return Ok(());
            }
            Err(format!("still acting as leader, but last renewed the Lease {} s ago", age.as_secs()))
        });
    }

    /// When the previous leader last renewed the Lease or began to shut down, by that leader's clock.
    pub fn previous_renewal(&self) -> Option<WallTime> {
        self.lock().previous_renewal
    }

    /// Records that this process is shutting down and starts no new work. The next leader reports the runs that are
    /// missed from this time on.
    pub fn on_ending(&self) {
        self.lock().shutdown_at = Some(self.clock.wall());
    }

    /// When this process began to shut down, or the current time if it has not.
    pub(super) fn worked_until(&self) -> WallTime {
        self.lock().shutdown_at.unwrap_or_else(|| self.clock.wall())
    }

    /// Records a renewal, and returns whether it began a term. `previous_renewal` is the `renewTime` that it replaced.
    pub(super) fn on_renewed(&self, at: Instant, previous_renewal: Option<WallTime>) -> bool {
        let mut state = self.lock();
        let begins = state.renewed.replace(at).is_none();
        if begins {
            state.previous_renewal = previous_renewal;
        }
        begins
    }

    /// Records that this process is not the leader, and returns whether it was.
    pub(super) fn on_ended(&self) -> bool {
        self.lock().renewed.take().is_some()
    }

    /// Records the holder, and returns whether it has changed.
    pub(super) fn on_holder(&self, holder: &str) -> bool {
        let mut state = self.lock();
        let has_changed = state.holder != holder;
        if has_changed {
            holder.clone_into(&mut state.holder);
        }
        has_changed
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl fmt::Display for Leadership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let State { holder, renewed, .. } = &*self.lock();
        match holder.as_str() {
            _ if renewed.is_some() => write!(f, "this process, {}", self.identity),
            "" => f.write_str("nobody"),
            holder if holder == &*self.identity => {
                write!(f, "unknown; this process, {holder}, was the leader and is on standby")
            }
            holder => write!(f, "{holder}, this process is on standby"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_former_leader_does_not_report_itself_as_the_leader() {
        let clock = Clock::system();
        let leadership = Leadership::new("me", clock.clone());
        assert_eq!(leadership.to_string(), "nobody");
        leadership.on_holder("me");
        leadership.on_renewed(clock.mono(), None);
        assert_eq!(leadership.to_string(), "this process, me");
        leadership.on_ended();
        assert_eq!(leadership.to_string(), "unknown; this process, me, was the leader and is on standby");
        leadership.on_holder("other");
        assert_eq!(leadership.to_string(), "other, this process is on standby");
    }
}

//! What others may know of an election: operators by metrics and the health check, the process by [`Leadership`].

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tokio::time::Instant;

use crate::clock::Clock;
use crate::model::WallTime;
use crate::telemetry::{Health, Scope};

/// Beyond the lease duration, as in kube-controller-manager.
const TOLERANCE: Duration = Duration::from_secs(20);

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    name: String,
}

/// Metrics of elections, with the peers' names; the default is registered nowhere. Clones share their values.
#[derive(Clone, Debug, Default)]
pub struct LeaderMetrics {
    master: Family<Labels, Gauge>,
    slow_path: Family<Labels, Counter>,
}

impl LeaderMetrics {
    /// Metrics that `registry` shows.
    pub fn register(registry: &mut Registry) -> Self {
        let it = Self::default();
        registry.register(
            "leader_election_master_status",
            "1 if this process holds the named Lease, otherwise 0",
            it.master.clone(),
        );
        registry.register(
            "leader_election_slowpath",
            "Renewals that had to read the Lease first, by Lease name",
            it.slow_path.clone(),
        );
        it
    }

    /// Those of the election on the Lease `name`, which exist from now on.
    pub(super) fn of(&self, name: &str) -> OwnMetrics {
        let labels = Labels { name: name.to_owned() };
        OwnMetrics {
            master: self.master.get_or_create_owned(&labels),
            slow_path: self.slow_path.get_or_create_owned(&labels),
        }
    }
}

/// The metrics of one election.
#[derive(Clone, Debug)]
pub(super) struct OwnMetrics {
    pub(super) master: Gauge,
    pub(super) slow_path: Counter,
}

/// Who leads, as far as this process knows. Cheap to clone; clones show the same. Its `Display` is for people.
#[derive(Clone, Debug)]
pub struct Leadership {
    identity: Arc<str>,
    clock: Clock,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// Holder in the record seen last.
    holder: String,
    /// When we sent the last renewal that succeeded, while we believe to lead.
    renewed: Option<Instant>,
    /// When the Lease had been renewed last before we took it.
    before: Option<WallTime>,
    /// Since when this process begins nothing more, if it is about to end.
    ending: Option<WallTime>,
}

impl Leadership {
    /// Nothing is known yet to the candidate `identity`.
    pub(super) fn of(identity: &str, clock: Clock) -> Self {
        Self { identity: identity.into(), clock, state: Arc::default() }
    }

    /// Whether this process believes to lead.
    pub fn is_ours(&self) -> bool {
        self.lock().renewed.is_some()
    }

    /// Identity of the holder that was seen last; empty when there is none.
    pub fn holder(&self) -> String {
        self.lock().holder.clone()
    }

    /// Adds the check `leaderElection`: it fails when we believe to lead and have not renewed for the lease duration and 20 s.
    pub fn check(&self, health: &Health, lease_duration: Duration) {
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

    /// Until when another worked before this process took the Lease, by its clock: when it renewed the Lease last, or began to end.
    pub fn previous_renewal(&self) -> Option<WallTime> {
        self.lock().before
    }

    /// Notes that this process is about to end and begins nothing more: what is lost from now on, the next leader has to tell.
    pub fn on_ending(&self) {
        self.lock().ending = Some(self.clock.wall());
    }

    /// Until when this process has worked.
    pub(super) fn worked_until(&self) -> WallTime {
        self.lock().ending.unwrap_or_else(|| self.clock.wall())
    }

    /// Notes a renewal; whether leadership began with it. `before` is when the Lease had been renewed last.
    pub(super) fn on_renewed(&self, at: Instant, before: Option<WallTime>) -> bool {
        let mut state = self.lock();
        let begins = state.renewed.replace(at).is_none();
        if begins {
            state.before = before;
        }
        begins
    }

    /// Notes that we lead no more; whether we did.
    pub(super) fn on_ended(&self) -> bool {
        self.lock().renewed.take().is_some()
    }

    /// Notes who holds it; whether that is another than before.
    pub(super) fn on_holder(&self, holder: &str) -> bool {
        let mut state = self.lock();
        let another = state.holder != holder;
        if another {
            holder.clone_into(&mut state.holder);
        }
        another
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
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
    async fn who_lost_the_lease_does_not_name_itself_as_the_leader() {
        let clock = Clock::system();
        let leadership = Leadership::of("me", clock.clone());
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

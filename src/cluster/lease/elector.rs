//! One candidate in a leader election: acquires the Lease, renews it and releases it.
//!
//! The loop that waits for the Lease, [`Elector::acquire`], is in `standby.rs`.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout};

use super::observed::Observed;
use super::record::Lease;
use super::report::{Leadership, LeaseMetrics};
use super::requests::LeaseApi;
use super::{Election, ElectorSetup, JITTER, Timing};
use crate::cluster::events::EventRecorder;
use crate::cluster::validity::{DualClockTime, Validity};
use crate::latest::Latest;
use crate::model::{ApiFailure, EventContent, EventType, WallTime};

/// `source.component` of the events about the Lease.
const COMPONENT: &str = "cronjob-controller";

/// If the wall clock gains more than this on the monotonic clock, it has jumped. A smaller difference can come from the
/// time between the two readings.
const JUMP: Duration = Duration::from_millis(100);

/// A candidate in a leader election. Call [`Elector::acquire`], then [`Elector::hold`] while leading, then
/// [`Elector::release`]. All three are cancel safe.
pub struct Elector {
    pub(super) api: LeaseApi,
    pub(super) election: Election,
    validity: Validity,
    recorder: EventRecorder,
    leadership: Leadership,
    metrics: LeaseMetrics,
    rng: StdRng,
    pub(super) observed: Option<Observed>,
    /// Whether the Lease may name this process as its holder. Set before each write of the identity, and cleared once
    /// the Lease is seen with another holder or is released.
    may_hold: bool,
    /// The time just before the last successful renewal was sent.
    renewed: DualClockTime,
    /// `leaseTransitions` at the last successful renewal.
    transitions: i64,
    /// The last successful renewal, for the check of the other connections.
    pub(super) last_renewal: Latest<Option<Renewal>>,
}

/// A write of the Lease that has succeeded.
#[derive(Clone, Copy, Debug)]
pub(super) struct Renewal {
    pub(super) sent: Instant,
    pub(super) latency: Duration,
}

/// Why this process has lost the leadership.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Lost {
    /// The replica with this identity holds the Lease.
    #[error("{0} holds the Lease")]
    To(String),
    /// Another replica acquired and released the Lease while this process was suspended.
    #[error("another replica held the Lease in the meantime")]
    InBetween,
    /// The Lease could not be renewed in time.
    #[error("the Lease was not renewed in time")]
    Unrenewed,
}

/// The result of one attempt to acquire or renew the Lease.
#[derive(Debug)]
pub(super) enum Attempt {
    /// This process holds the Lease and has just renewed it.
    Won,
    /// Another replica holds the Lease, or the write got a 409. `changed` is true if a read showed a spec other than
    /// the last one seen.
    Held { changed: bool },
    /// A request failed, so the state of the Lease is unknown.
    Failed(ApiFailure),
}

impl Elector {
    /// Creates a candidate. It sends no request yet.
    pub fn new(setup: ElectorSetup) -> Self {
        let ElectorSetup { client, host, clock, seed, election, validity, recorder, requests, metrics } = setup;
        let renewed = validity.read_clocks();
        let (namespace, name) = (election.namespace.clone(), election.name.clone());
        let leadership = Leadership::new(&election.identity, clock.clone());
        Self {
            metrics: metrics.for_lease(&name),
            api: LeaseApi { client, clock, host, metrics: requests, namespace, name },
            leadership,
            election,
            validity,
            recorder,
            rng: StdRng::seed_from_u64(seed),
            observed: None,
            may_hold: false,
            renewed,
            transitions: 0,
            last_renewal: Latest::new(None),
        }
    }

    /// A handle that shows the current leader, as far as this process knows.
    pub fn leadership(&self) -> Leadership {
        self.leadership.clone()
    }

    /// Logs this process's identity and the configuration of the election.
    pub fn announce(&self) {
        let Election { namespace, name, identity, timing } = &self.election;
        let Timing { lease_duration, renew_deadline, retry_period } = timing;
        tracing::info!(
            identity,
            namespace,
            lease = name,
            lease_duration_s = lease_duration.as_secs_f64(),
            renew_deadline_s = renew_deadline.as_secs_f64(),
            retry_period_s = retry_period.as_secs_f64(),
            "starting leader election"
        );
    }

    /// Reads the Lease without trying to acquire it. This starts the expiry timer early, so that the first attempt need
    /// not wait a whole lease duration for a dead holder.
    pub async fn look(&mut self) {
        match self.api.get(self.election.timing.request_deadline()).await {
            Ok(lease) => _ = self.observe(lease),
            Err(failure) => tracing::debug!(error = %failure, "cannot read the Lease yet"),
        }
    }

    /// Reads the Lease, and claims it if it is missing, free, expired or already held by this process.
    pub(super) async fn attempt(&mut self) -> Attempt {
        let deadline = self.election.timing.request_deadline();
        let lease = match self.api.get(deadline).await {
            Ok(lease) => lease,
            Err(failure) if failure.is_not_found() => {
                self.observed = None;
                let lease = Lease::new(&self.api.namespace, &self.api.name);
                return self.claim(&lease, deadline).await;
            }
            Err(failure) => return Attempt::Failed(failure),
        };
        let changed = self.observe(lease);
        let now = self.api.clock.mono();
        match &self.observed {
            Some(observed) if observed.can_be_claimed_by(&self.election.identity, now) => {
                let lease = observed.lease.clone();
                self.claim(&lease, deadline).await
            }
            _ => Attempt::Held { changed },
        }
    }

    /// Creates or updates `lease` with this process's identity and the current `renewTime`.
    async fn claim(&mut self, lease: &Lease, deadline: Duration) -> Attempt {
        let Election { identity, timing, .. } = &self.election;
        let claimed = lease.claimed(identity, timing.lease_duration, self.api.clock.wall());
        let sent = self.validity.read_clocks();
        self.may_hold = true;
        let result = if lease.is_new() {
            self.api.create(&claimed, deadline).await
        } else {
            self.api.update(&claimed, deadline).await
        };
        match result {
            Ok(stored) => {
                self.transitions = stored.transitions();
                self.observe(stored);
                self.on_renewed(sent, lease.renewed_at());
                Attempt::Won
            }
            Err(failure) if failure.is_conflict() || failure.is_already_exists() => Attempt::Held { changed: false },
            Err(failure) => Attempt::Failed(failure),
        }
    }

    /// Extends the write gate after a successful write. `previous_renewal` is the `renewTime` that the write replaced.
    fn on_renewed(&mut self, sent: DualClockTime, previous_renewal: Option<WallTime>) {
        self.validity.extend(sent, self.election.timing.validity());
        self.renewed = sent;
        let latency = self.api.clock.mono().saturating_duration_since(sent.mono);
        self.last_renewal.set(Some(Renewal { sent: sent.mono, latency }));
        if self.leadership.on_renewed(sent.mono, previous_renewal) {
            self.metrics.master.set(1);
            self.report_leadership("became leader");
        }
    }

    /// Renews the Lease until the leadership is lost. The write gate is closed when this returns.
    pub async fn hold(&mut self) -> Lost {
        let lost = self.renew_until_lost().await;
        self.end_leading();
        lost
    }

    async fn renew_until_lost(&mut self) -> Lost {
        let timing = self.election.timing;
        loop {
            let give_up = self.renewed.mono + timing.patience();
            self.wait_for_renewal(give_up).await;
            loop {
                let left = give_up.saturating_duration_since(self.api.clock.mono());
                if left.is_zero() {
                    return Lost::Unrenewed;
                }
                match self.renew(timing.request_deadline().min(left)).await {
                    Attempt::Won => break,
                    Attempt::Held { .. } => match self.ended_by_another() {
                        Some(lost) => return lost,
                        None => tracing::debug!("the Lease was modified by another client"),
                    },
                    Attempt::Failed(failure) => tracing::warn!(error = %failure, "the Lease was not renewed"),
                }
                sleep_until(give_up.min(self.api.clock.mono() + timing.retry_period)).await;
            }
        }
    }

    /// Waits until the next renewal is due, or until the wall clock jumps forward. A jump may have closed the write
    /// gate, and only a renewal shows whether this process is still the leader.
    async fn wait_for_renewal(&self, give_up: Instant) {
        let clock = &self.api.clock;
        let jumped = Notify::new();
        let compare = || {
            if self.validity.wall_clock_jump_since(self.renewed) > JUMP {
                jumped.notify_one();
            }
        };
        tokio::select! {
            biased;
            () = jumped.notified() => {}
            () = clock.watch_steps(compare) => {}
            () = sleep_until(give_up.min(clock.mono() + self.election.timing.retry_period)) => {}
        }
    }

    /// Whether the last Lease seen shows that another replica has ended this process's term. If a user merely cleared
    /// `holderIdentity`, the term continues.
    fn ended_by_another(&self) -> Option<Lost> {
        let observed = self.observed.as_ref()?;
        let lease = &observed.lease;
        if observed.is_held_by_another(&self.election.identity) {
            return Some(Lost::To(lease.holder().to_owned()));
        }
        (lease.holder().is_empty() && lease.transitions() > self.transitions).then_some(Lost::InBetween)
    }

    /// Renews the Lease with a PUT of the last copy seen. If that copy is stale, reads the Lease and tries again.
    async fn renew(&mut self, deadline: Duration) -> Attempt {
        let until = self.api.clock.mono() + deadline;
        if let Some(lease) = self.observed.as_ref().map(|observed| observed.lease.clone()) {
            match self.claim(&lease, deadline).await {
                Attempt::Won => return Attempt::Won,
                Attempt::Failed(failure) if !may_be_stale(&failure) => return Attempt::Failed(failure),
                Attempt::Failed(_) | Attempt::Held { .. } => {}
            }
        }
        self.metrics.slow_path.inc();
        let left = until.saturating_duration_since(self.api.clock.mono());
        match timeout(left, self.reread_and_claim(left)).await {
            Ok(attempt) => attempt,
            Err(_elapsed) => Attempt::Failed(crate::cluster::failure::timeout_failure(deadline)),
        }
    }

    async fn reread_and_claim(&mut self, deadline: Duration) -> Attempt {
        let lease = match self.api.get(deadline).await {
            Ok(lease) => lease,
            Err(failure) if failure.is_not_found() => {
                let lease = Lease::new(&self.api.namespace, &self.api.name);
                return self.claim(&lease, deadline).await;
            }
            Err(failure) => return Attempt::Failed(failure),
        };
        let changed = self.observe(lease.clone());
        if self.ended_by_another().is_some() {
            return Attempt::Held { changed };
        }
        self.claim(&lease, deadline).await
    }

    /// Closes the write gate, and then releases the Lease if this process holds it, so that a standby can acquire it at
    /// once.
    pub async fn release(&mut self) {
        self.end_leading();
        if !self.may_hold {
            return;
        }
        // The process is shutting down, and its grace period is limited.
        let limit = self.election.timing.request_deadline();
        match timeout(limit, self.try_release()).await {
            Ok(Ok(())) => self.may_hold = false,
            Ok(Err(failure)) => tracing::warn!(error = %failure, "the Lease was not released; it will expire"),
            Err(_elapsed) => tracing::warn!("the Lease was not released in time; it will expire"),
        }
    }

    /// Whether the Lease can be read, and another process holds it.
    pub(crate) async fn has_successor(&self) -> bool {
        let Ok(lease) = self.api.get(self.election.timing.request_deadline()).await else { return false };
        !lease.holder().is_empty() && lease.holder() != self.election.identity
    }

    /// Whether the service account or its Role is gone, as after an uninstall.
    pub(crate) async fn has_lost_access(&self, within: Duration) -> bool {
        self.api.get(within).await.is_err_and(|failure| matches!(failure.code, 401 | 403))
    }

    async fn try_release(&self) -> Result<(), ApiFailure> {
        match self.release_once().await {
            // A cancelled renewal may have been applied after the read. Then this process still holds the Lease.
            Err(failure) if failure.is_conflict() => self.release_once().await,
            result => result,
        }
    }

    async fn release_once(&self) -> Result<(), ApiFailure> {
        let deadline = self.election.timing.request_deadline();
        // Read again, because a successor may hold the Lease by now. If one acquires it after this read, the update
        // fails on its `resourceVersion`.
        let lease = match self.api.get(deadline).await {
            Err(failure) if failure.is_not_found() => return Ok(()),
            lease => lease?,
        };
        if lease.holder() != self.election.identity {
            return Ok(());
        }
        self.api.update(&lease.released(self.leadership.worked_until()), deadline).await.map(drop)
    }

    fn end_leading(&mut self) {
        self.validity.revoke();
        if self.leadership.on_ended() {
            self.metrics.master.set(0);
            self.report_leadership("stopped leading");
        }
    }

    /// Records a Lease from the API server, and returns whether its spec has changed.
    pub(super) fn observe(&mut self, lease: Lease) -> bool {
        if self.leadership.on_holder(lease.holder()) {
            tracing::info!(holder = lease.holder(), lease = %self.api.name, "the holder of the Lease changed");
        }
        self.may_hold &= lease.holder() == self.election.identity;
        Observed::update(&mut self.observed, lease, self.api.clock.mono())
    }

    /// Logs a change of leadership, and records it as an Event on the Lease.
    fn report_leadership(&self, change: &str) {
        let identity = &self.election.identity;
        tracing::info!(identity, "{change}");
        let Some(observed) = &self.observed else { return };
        let event = EventContent {
            event_type: EventType::Normal,
            reason: "LeaderElection",
            message: format!("{identity} {change}"),
            due_minutes: None,
        };
        self.recorder.record(COMPONENT, observed.lease.reference(), event);
    }

    /// The delay between two attempts: the retry period, plus a random jitter of up to 1.2 retry periods.
    pub(super) fn retry_delay(&mut self) -> Duration {
        let retry = self.election.timing.retry_period;
        retry + retry.mul_f64(JITTER * self.rng.random::<f64>())
    }

    /// A random duration below `longest`.
    pub(super) fn random_delay(&mut self, longest: Duration) -> Duration {
        longest.mul_f64(self.rng.random::<f64>())
    }
}

/// Whether a failed renewal suggests that the Lease was changed or deleted, which is any 4xx except 429. After a
/// timeout or an overload the stored Lease is unknown, and the same write is retried.
fn may_be_stale(failure: &ApiFailure) -> bool {
    (400..500).contains(&failure.code) && failure.code != 429
}

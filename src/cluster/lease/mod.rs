//! Leader election on a `coordination.k8s.io` Lease, with the same fields, default durations and expiry rules as
//! client-go.
//!
//! An [`Elector`] acquires, renews and releases the Lease that an [`Election`] names; start reading there.
//! [`Leadership`] shows the result to the rest of the process.
//!
//! Invariants
//! - Every update carries the `resourceVersion` that was read. So only one of several candidates succeeds, and a late
//!   write overwrites nothing.
//! - A Lease expires `leaseDurationSeconds` after this process first saw its current spec, on the local monotonic
//!   clock. The timestamps in the Lease are never compared with a clock.
//! - This process acts as the leader only while its [`Validity`] lasts, which ends a safety margin before another
//!   replica may acquire the Lease.
//! - A leader stops writing before it releases the Lease, and releases it only while `holderIdentity` is still its own.
//!
//! `docs/adr/0029-own-election.md` explains the differences from client-go.

mod connection_check;
mod elector;
mod observed;
mod record;
mod report;
mod requests;
mod standby;
#[cfg(test)]
mod tests;

use std::time::Duration;

use kube::Client;
use thiserror::Error;

pub(crate) use self::connection_check::{ConnectionCheck, ReconnectMetrics};
pub use self::elector::{Elector, Lost};
pub use self::report::{LeaderMetrics, Leadership};
use super::events::EventRecorder;
use super::metrics::RequestMetrics;
use super::validity::Validity;
use crate::clock::Clock;

/// The configuration of a leader election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Election {
    /// Namespace of the Lease.
    pub namespace: String,
    /// Name of the Lease.
    pub name: String,
    /// This process's `holderIdentity`. No two processes may ever use the same one.
    pub identity: String,
    /// The lease duration, the renew deadline and the retry period.
    pub timing: Timing,
}

/// The durations of an election. The defaults are kube-controller-manager's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How long a standby waits after the last renewal that it saw before it acquires the Lease.
    pub lease_duration: Duration,
    /// How long a leader keeps trying to renew the Lease before it gives up.
    pub renew_deadline: Duration,
    /// The interval between renewals, and between attempts to acquire the Lease.
    pub retry_period: Duration,
}

/// Why the configuration of an election is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ElectionError {
    /// The lease duration does not fit `leaseDurationSeconds`, a positive 32-bit number of whole seconds.
    #[error("the lease duration must be a whole number of seconds, at least 1 and at most 2147483647")]
    LeaseDuration,
    /// The renew deadline is too long: a leader must give up before a standby can acquire the Lease.
    #[error("the lease duration must be greater than the renew deadline")]
    RenewDeadline,
    /// The retry period is too long to allow a second attempt within the renew deadline.
    #[error("the renew deadline must be greater than the retry period times 1.2")]
    RetryPeriod,
    /// The retry period is zero, which would be a busy loop.
    #[error("the retry period must be greater than 0")]
    NoRetryPeriod,
    /// The identity is empty, which client-go rejects too.
    #[error("the identity must not be empty")]
    Identity,
    /// The name or the namespace is empty or has invalid characters, which could change the request path.
    #[error("name and namespace of the Lease must consist of lower case letters, digits, '-' and '.'")]
    Name,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            lease_duration: Duration::from_secs(15),
            renew_deadline: Duration::from_secs(10),
            retry_period: Duration::from_secs(2),
        }
    }
}

/// client-go's `JitterFactor`. The wait between attempts to acquire the Lease is extended by up to this many retry
/// periods.
const JITTER: f64 = 1.2;

impl Timing {
    /// Checks the durations against each other.
    ///
    /// # Errors
    /// The first rule that is violated.
    pub fn check(&self) -> Result<(), ElectionError> {
        let Self { lease_duration, renew_deadline, retry_period } = *self;
        let fits_lease_field =
            i32::try_from(lease_duration.as_secs()).is_ok_and(|s| s > 0) && lease_duration.subsec_nanos() == 0;
        if !fits_lease_field {
            Err(ElectionError::LeaseDuration)
        } else if lease_duration <= renew_deadline {
            Err(ElectionError::RenewDeadline)
        } else if retry_period.is_zero() {
            Err(ElectionError::NoRetryPeriod)
        } else if renew_deadline.as_secs_f64() <= retry_period.as_secs_f64() * JITTER {
            Err(ElectionError::RetryPeriod)
        } else {
            Ok(())
        }
    }

    /// How long a leader may write after it sent its last successful renewal: 90 % of the lease duration. The margin
    /// covers clocks that run at different rates, and requests that are still in flight at the end.
    pub fn validity(&self) -> Duration {
        self.lease_duration * 9 / 10
    }

    /// How long a leader keeps trying to renew after it sent its last successful renewal. As in client-go, this is one
    /// retry period plus the renew deadline, but here it is capped at [`Self::validity`].
    pub fn patience(&self) -> Duration {
        self.retry_period.saturating_add(self.renew_deadline).min(self.validity())
    }

    /// The timeout of one request for the Lease.
    pub fn request_deadline(&self) -> Duration {
        (self.renew_deadline / 2).max(Duration::from_secs(1))
    }
}

impl Election {
    /// Validates the identity, the Lease's name and the durations.
    ///
    /// # Errors
    /// The first rule that is violated.
    pub fn check(&self) -> Result<(), ElectionError> {
        let is_allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-' || c == b'.';
        let is_name = |name: &str| !name.is_empty() && name.bytes().all(is_allowed);
        if self.identity.is_empty() {
            Err(ElectionError::Identity)
        } else if !is_name(&self.namespace) || !is_name(&self.name) {
            Err(ElectionError::Name)
        } else {
            self.timing.check()
        }
    }
}

/// The arguments of [`Elector::new`].
pub struct ElectorSetup {
    /// A client with its own connections, so that other requests cannot delay a renewal.
    pub client: Client,
    /// The server's host and port, for the `host` label in metrics.
    pub host: String,
    /// The wall clock and the monotonic clock.
    pub clock: Clock,
    /// Seed of the jitter.
    pub seed: u64,
    /// The Lease, this process's identity and the durations.
    pub election: Election,
    /// The write gate, which the elector extends with each renewal.
    pub validity: Validity,
    /// Records the `LeaderElection` Events on the Lease.
    pub recorder: EventRecorder,
    /// The metrics that count the elector's requests.
    pub requests: RequestMetrics,
    /// The `leader_election_*` metrics.
    pub metrics: LeaderMetrics,
}

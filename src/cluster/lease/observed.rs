//! The last leader election Lease that this process saw, and when it expires on the local monotonic clock.

use std::time::Duration;

use tokio::time::Instant;

use super::record::Lease;

/// A Lease, and the time when its current spec was first seen.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub(super) lease: Lease,
    since: Instant,
}

impl Observed {
    /// Stores a Lease that was seen at `now`, and returns whether its spec has changed. Only a changed spec restarts
    /// the expiry timer.
    pub(super) fn update(this: &mut Option<Self>, lease: Lease, now: Instant) -> bool {
        match this {
            Some(known) if !lease.differs_from(&known.lease) => {
                known.lease = lease;
                false
            }
            _ => {
                *this = Some(Self { lease, since: now });
                true
            }
        }
    }

    /// Whether the Lease has a holder other than `identity`.
    pub(super) fn is_held_by_another(&self, identity: &str) -> bool {
        let holder = self.lease.holder();
        !holder.is_empty() && holder != identity
    }

    /// When the Lease expires unless it is renewed. The duration is capped at a year.
    pub(super) fn expires_at(&self) -> Instant {
        const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);
        self.since + self.lease.duration().min(YEAR)
    }

    /// Whether the Lease is free, held by `identity`, or expired at `now`.
    pub(super) fn can_be_claimed_by(&self, identity: &str, now: Instant) -> bool {
        !self.is_held_by_another(identity) || self.expires_at() <= now
    }
}

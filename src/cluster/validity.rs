//! The write gate: how much longer this process can be certain that it holds the leader Lease, and so may write.
//!
//! The elector extends the [`Validity`] after each renewal, and the API client checks it before each write.
//!
//! Invariants
//! - It is measured on local clocks only, from just before the last successful renewal was sent.
//! - A forward jump of the wall clock counts as elapsed time. While a machine is suspended its monotonic clock stops,
//!   but those of the other replicas do not. If the wall clock was merely set forward, writes pause until the next
//!   renewal.
//! - Once it has expired or was revoked, only another successful renewal extends it.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::clock::Clock;

/// The period in which this process may write as the leader. Cheap to clone; clones share the state.
#[derive(Clone, Debug)]
pub struct Validity {
    clock: Clock,
    /// Set by the elector and read before each write. `None` while this process is not the leader.
    grant: Arc<Mutex<Option<Grant>>>,
}

/// The monotonic time, and how far the wall clock had jumped relative to it by then.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DualClockTime {
    pub(crate) mono: Instant,
    drift: TimeDelta,
}

#[derive(Clone, Copy, Debug)]
struct Grant {
    since: DualClockTime,
    lasts: Duration,
}

impl Validity {
    /// Creates a validity that allows no writes yet.
    pub fn new(clock: Clock) -> Self {
        Self { clock, grant: Arc::default() }
    }

    /// How much longer writes are allowed, or `None` if they are not.
    pub fn remaining(&self) -> Option<Duration> {
        let Grant { since, lasts } = (*self.grant.lock())?;
        let passed = self.clock.mono().saturating_duration_since(since.mono);
        let passed = passed.saturating_add(self.wall_clock_jump_since(since));
        lasts.checked_sub(passed).filter(|left| !left.is_zero())
    }

    /// Reads both clocks. Call this before sending a renewal.
    pub(crate) fn read_clocks(&self) -> DualClockTime {
        DualClockTime { mono: self.clock.mono(), drift: self.clock.drift() }
    }

    /// How far the wall clock has jumped forward since `since`, for example because the machine was suspended.
    pub(crate) fn wall_clock_jump_since(&self, since: DualClockTime) -> Duration {
        (self.clock.drift() - since.drift).to_std().unwrap_or_default()
    }

    /// Allows writes until `lasts` after `since`.
    pub(crate) fn extend(&self, since: DualClockTime, lasts: Duration) {
        self.set(Some(Grant { since, lasts }));
    }

    /// Blocks writes immediately.
    pub(crate) fn revoke(&self) {
        self.set(None);
    }

    fn set(&self, grant: Option<Grant>) {
        *self.grant.lock() = grant;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chrono::TimeZone;

    const LASTS: Duration = Duration::from_secs(10);

    fn validity() -> (Clock, Validity) {
        let clock = Clock::starting_at(chrono::Utc.with_ymd_and_hms(2026, 3, 8, 12, 0, 0).unwrap());
        let validity = Validity::new(clock.clone());
        validity.extend(validity.read_clocks(), LASTS);
        (clock, validity)
    }

    #[tokio::test(start_paused = true)]
    async fn validity_ends_on_expiry_and_when_revoked() {
        let (_clock, validity) = validity();
        tokio::time::advance(Duration::from_secs(4)).await;
        assert_eq!(validity.remaining(), Some(Duration::from_secs(6)));
        validity.revoke();
        assert_eq!(validity.remaining(), None);
        validity.extend(validity.read_clocks(), LASTS);
        tokio::time::advance(LASTS).await;
        assert_eq!(validity.remaining(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn time_spent_suspended_counts_as_elapsed() {
        let (clock, validity) = validity();
        // The wall clock went on by 4 s while the monotonic one stood still.
        clock.step(TimeDelta::seconds(4));
        assert_eq!(validity.remaining(), Some(Duration::from_secs(6)));
        clock.step(TimeDelta::seconds(3600));
        assert_eq!(validity.remaining(), None);
        validity.extend(validity.read_clocks(), LASTS);
        assert_eq!(validity.remaining(), Some(LASTS));
    }

    #[tokio::test(start_paused = true)]
    async fn setting_the_wall_clock_back_does_not_extend_validity() {
        let (clock, validity) = validity();
        clock.step(TimeDelta::hours(-1));
        assert_eq!(validity.remaining(), Some(LASTS));
    }

    #[tokio::test(start_paused = true)]
    async fn validity_counts_from_when_the_renewal_was_sent() {
        let (_clock, validity) = validity();
        let sent = validity.read_clocks();
        tokio::time::advance(Duration::from_secs(3)).await;
        validity.extend(sent, LASTS);
        assert_eq!(validity.remaining(), Some(Duration::from_secs(7)));
    }
}

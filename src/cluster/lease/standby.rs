//! The standby's side of leader election: when to try to acquire the Lease.
//!
//! A standby watches the Lease, and tries when it is released, deleted or expired. Without a watch it polls.
//!
//! Invariants
//! - A free Lease is tried at once. An expired one is tried up to half a second after its expiry, so that the standbys
//!   do not all write at the same time.
//! - There are never more than two attempts in a row without a delay.
//! - A watch that missed renewals by the holder is replaced. Losing the race for an expired Lease is not a fault of the
//!   watch.
//! - A watch that is rejected or ends immediately is reopened after a lease duration. Until then the Lease is read
//!   every retry period, with jitter.

use std::cmp::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::elector::{Attempt, Elector};
use super::observed::Observed;
use super::record::Lease;
use super::requests::LeaseWatch;
use crate::model::compare_versions;

/// The standbys spread their attempts over this time after the expiry.
const SPREAD: Duration = Duration::from_millis(500);

/// A watch that ends sooner than this counts as failed.
const MIN_WATCH_DURATION: Duration = Duration::from_secs(1);

/// Why the standby tries to acquire the Lease now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RetryReason {
    /// No other replica holds the Lease.
    Free,
    /// No renewal was seen within the lease duration.
    Expired,
    /// There is no watch, so the standby polls.
    Poll,
}

/// The state of a standby's watch and of its retries.
struct StandbyState {
    watch: Option<LeaseWatch>,
    opened: Instant,
    /// The earliest time to open another watch.
    reopen_at: Instant,
    /// Whether the last attempt followed the previous one without a delay.
    retried_immediately: bool,
}

impl Elector {
    /// Waits until this process has acquired the Lease.
    pub async fn acquire(&mut self) {
        let now = self.api.clock.mono();
        let mut standby = StandbyState { watch: None, opened: now, reopen_at: now, retried_immediately: false };
        let mut reason = RetryReason::Poll;
        loop {
            let holder_before = self.holder_seen();
            match self.attempt().await {
                Attempt::Won => return,
                Attempt::Failed(failure) => {
                    tracing::warn!(error = %failure, "cannot acquire the Lease");
                    let again_at = self.api.clock.mono() + self.retry_delay();
                    sleep_until(again_at).await;
                }
                Attempt::Held { changed } => {
                    if changed && reason == RetryReason::Expired && holder_before == self.holder_seen() {
                        standby.drop_stalled_watch(self.api.clock.mono());
                    }
                    reason = self.stand_by(&mut standby).await;
                }
            }
        }
    }

    /// Waits until the next attempt is due.
    async fn stand_by(&mut self, standby: &mut StandbyState) -> RetryReason {
        if let Some(reason) = self.immediate_retry_reason() {
            // Most likely another replica won the race, which the next read will show. If this happens twice in a row,
            // something else is wrong, so back off.
            if standby.retried_immediately {
                let again_at = self.api.clock.mono() + self.retry_delay();
                sleep_until(again_at).await;
            }
            standby.retried_immediately = !standby.retried_immediately;
            return reason;
        }
        standby.retried_immediately = false;
        if standby.watch.is_none() && standby.reopen_at <= self.api.clock.mono() {
            self.open_watch(standby).await;
        }
        let poll_at = self.api.clock.mono() + self.retry_delay();
        let spread = self.random_delay(SPREAD);
        loop {
            let Some(held) = self.held_by_another() else { return RetryReason::Free };
            let try_at = held.expires_at() + spread;
            let Some(watch) = &mut standby.watch else {
                sleep_until(try_at.min(poll_at)).await;
                return RetryReason::Poll;
            };
            let event = tokio::select! {
                biased;
                event = watch.next() => event,
                () = sleep_until(try_at) => return RetryReason::Expired,
            };
            match event {
                Ok(Some(lease)) if self.is_stale(&lease) => {}
                Ok(Some(lease)) => {
                    self.observe(lease);
                }
                Ok(None) => return RetryReason::Free,
                Err(why) => standby.on_end(&why, self.api.clock.mono()),
            }
        }
    }

    /// The reason to try again immediately, if the Lease is free or has expired.
    fn immediate_retry_reason(&self) -> Option<RetryReason> {
        let Some(held) = self.held_by_another() else { return Some(RetryReason::Free) };
        (held.expires_at() <= self.api.clock.mono()).then_some(RetryReason::Expired)
    }

    /// The last Lease seen, if another replica holds it. If it names this process, a renewal from its previous term was
    /// applied late, and there is no leader.
    fn held_by_another(&self) -> Option<&Observed> {
        self.observed.as_ref().filter(|observed| observed.is_held_by_another(&self.election.identity))
    }

    fn holder_seen(&self) -> Option<String> {
        self.observed.as_ref().map(|observed| observed.lease.holder().to_owned())
    }

    /// Whether a read has already returned a newer version than this one from the watch.
    fn is_stale(&self, lease: &Lease) -> bool {
        let known = self.observed.as_ref().map(|observed| observed.lease.version());
        known.and_then(|known| compare_versions(lease.version(), known)) == Some(Ordering::Less)
    }

    async fn open_watch(&mut self, standby: &mut StandbyState) {
        let Some(held) = &self.observed else { return };
        standby.opened = self.api.clock.mono();
        standby.reopen_at = standby.opened + self.election.timing.lease_duration;
        // Opening the watch must not delay the attempt at the expiry.
        let left = held.expires_at() - standby.opened;
        match self.api.watch(held.lease.version(), self.election.timing.request_deadline().min(left)).await {
            Ok(watch) => standby.watch = Some(watch),
            Err(failure) => {
                tracing::info!(error = %failure, "cannot watch the Lease; polling instead")
            }
        }
    }
}

impl StandbyState {
    /// Handles the end of the watch. It may be reopened at once unless it ended immediately.
    fn on_end(&mut self, why: &str, now: Instant) {
        tracing::debug!(why, "the watch of the Lease ended");
        self.watch = None;
        if now.saturating_duration_since(self.opened) >= MIN_WATCH_DURATION {
            self.reopen_at = now;
        }
    }

    /// Drops a watch that has missed a renewal, so that a new one is opened.
    fn drop_stalled_watch(&mut self, now: Instant) {
        if self.watch.take().is_some() {
            tracing::info!("the Lease watch is idle; reconnecting");
            self.reopen_at = now;
        }
    }
}

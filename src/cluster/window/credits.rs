//! Credits: permits for concurrent writes that timely responses have earned.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::time::Duration;

use tokio::time::Instant;

/// The first responses that earn one shared credit.
const RESPONSES_PER_CREDIT: usize = 8;
/// A first request has fallen behind once it has taken this many times as long as any recent one.
const BEHIND_FACTOR: u32 = 3;

#[derive(Default)]
pub(super) struct Credits {
    expiries: BinaryHeap<Reverse<Instant>>,
    pub(super) used: usize,
}

impl Credits {
    pub(super) fn add(&mut self, expiry: Instant) {
        self.expiries.push(Reverse(expiry));
    }

    pub(super) fn cancel(&mut self) {
        self.expiries.clear();
    }

    pub(super) fn has_spare(&mut self, now: Instant) -> bool {
        while self.expiries.peek().is_some_and(|Reverse(expiry)| *expiry <= now) {
            self.expiries.pop();
        }
        self.used < self.expiries.len()
    }

    /// The requests in flight whose credit has expired or was cancelled.
    pub(super) fn overdrawn(&self) -> usize {
        self.used.saturating_sub(self.expiries.len())
    }
}

/// When the request was sent, and its ticket.
pub(super) type FirstRequest = (Instant, u64);

/// The credits of one kind of write, for flows that have none of their own.
#[derive(Default)]
pub(super) struct SharedCredits {
    pub(super) earned: Credits,
    /// The requests in flight of flows that have had no response.
    in_flight: BTreeSet<FirstRequest>,
    /// The requests sent before this time have fallen behind.
    behind_before: Option<Instant>,
    /// The latencies of the last first responses that had not fallen behind.
    latencies: [Duration; RESPONSES_PER_CREDIT],
    /// The first responses towards the next credit.
    responses: usize,
}

impl SharedCredits {
    pub(super) fn on_sent(&mut self, now: Instant, ticket: u64) -> FirstRequest {
        self.in_flight.insert((now, ticket));
        (now, ticket)
    }

    /// Returns whether the request had fallen behind.
    pub(super) fn on_returned(&mut self, request: FirstRequest) -> bool {
        self.in_flight.remove(&request);
        self.is_behind(&request)
    }

    fn is_behind(&self, (sent, _): &FirstRequest) -> bool {
        Some(*sent) < self.behind_before
    }

    /// A first request that falls behind shows that some namespaces have a slower webhook.
    pub(super) fn on_first_response(&mut self, latency: Duration, now: Instant, expiry: Instant) {
        self.latencies.rotate_left(1);
        self.latencies[0] = latency;
        let highest = self.latencies.into_iter().max().unwrap_or(latency);
        self.behind_before = self.behind_before.max(now.checked_sub(highest * BEHIND_FACTOR));
        if self.in_flight.first().is_some_and(|oldest| self.is_behind(oldest)) {
            self.responses = 0;
            return self.earned.cancel();
        }
        self.responses = (self.responses + 1) % RESPONSES_PER_CREDIT;
        if self.responses == 0 {
            self.earned.add(expiry);
        }
    }
}

//! The credits of the write window. A timely response earns a credit, which allows one more concurrent write until it
//! expires.
//!
//! A *flow*, which is one kind of write in one namespace, has its own [`Credits`]. A flow that has no request in flight
//! can also use the [`SharedCredits`] of its kind of write. Those are earned by *first requests*: the requests of flows
//! that have had no response yet.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::time::Duration;

use tokio::time::Instant;

/// How many responses to first requests earn one shared credit.
const RESPONSES_PER_CREDIT: usize = 8;
/// A first request has fallen behind once it has taken this many times as long as any recent one.
const BEHIND_FACTOR: u32 = 3;

/// A set of credits, each with its own expiry.
#[derive(Default)]
pub(super) struct Credits {
    expiries: BinaryHeap<Reverse<Instant>>,
    /// The number of requests in flight that were charged to these credits.
    pub(super) used: usize,
}

impl Credits {
    pub(super) fn add(&mut self, expiry: Instant) {
        self.expiries.push(Reverse(expiry));
    }

    pub(super) fn cancel(&mut self) {
        self.expiries.clear();
    }

    /// Removes the expired credits, and returns whether one of the others is unused.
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

/// Identifies a first request by the time when it was sent and a sequence number.
pub(super) type FirstRequest = (Instant, u64);

/// The credits of one kind of write, for flows that have none of their own.
#[derive(Default)]
pub(super) struct SharedCredits {
    pub(super) earned: Credits,
    /// The first requests in flight, oldest first.
    in_flight: BTreeSet<FirstRequest>,
    /// The requests sent before this time have fallen behind.
    behind_before: Option<Instant>,
    /// The latencies of the most recent first requests that had not fallen behind.
    latencies: [Duration; RESPONSES_PER_CREDIT],
    /// The responses counted towards the next credit.
    responses: usize,
}

impl SharedCredits {
    pub(super) fn on_sent(&mut self, now: Instant, sequence: u64) -> FirstRequest {
        self.in_flight.insert((now, sequence));
        (now, sequence)
    }

    /// Removes a finished or cancelled request, and returns whether it had fallen behind.
    pub(super) fn on_returned(&mut self, request: FirstRequest) -> bool {
        self.in_flight.remove(&request);
        self.is_behind(&request)
    }

    fn is_behind(&self, (sent, _): &FirstRequest) -> bool {
        Some(*sent) < self.behind_before
    }

    /// Counts a timely response towards the next credit. If another first request has fallen behind, some namespaces
    /// have a slower webhook, and all shared credits are cancelled instead.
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

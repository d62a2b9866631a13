//! [`Flow`]: the requests of one kind in one namespace, and what their responses have shown about its webhooks.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::Permit;
use super::table::{Row, Source};
use crate::model::{ByGroup, Class, RequestGroup};

/// How long requests may queue at a webhook.
const QUEUE_DELAY: Duration = Duration::from_millis(500);
/// A response this late does not show that a webhook can take more.
const LATE: Duration = Duration::from_secs(2);
/// The lowest `timeoutSeconds` that a webhook can have. A faster failure is not a timeout.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(1);
/// A response this slow counts as a timeout, because with `failurePolicy: Ignore` a timeout looks like a success.
const SLOW: Duration = Duration::from_secs(5);
/// A flow keeps no more earned permits, because no row has that many.
const MOST_EARNED: usize = 64;

/// The order within a list: class, then arrival.
pub(super) type Rank = (Class, u64);

/// The order of the lists that wait for the same permits. The lowest goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    /// For the reserve, the number of the namespace's waiting requests of all kinds. Otherwise 0.
    backlog: usize,
    pub(super) in_flight: usize,
    /// False if its next request is of [`Class::First`].
    pub(super) can_wait: bool,
    last_served: u64,
    next: Rank,
}

/// Both groups pass the same webhooks, so what the responses to one have shown also holds for the other.
#[derive(Default)]
pub(super) struct Flow {
    lists: ByGroup<List>,
    earned_in_flight: usize,
    /// When each earned permit expires.
    earned: Vec<Instant>,
    /// The lowest latency of a good response in the current burst.
    fastest: Option<Duration>,
    /// Whether the last response timed out, or nearly did.
    pub(super) is_slow: bool,
    last_released: Option<Instant>,
}

/// The requests of one group in a flow. It has its own place in the order, or a namespace's frequent runs would keep its
/// daily ones at the back.
#[derive(Default)]
struct List {
    waiting: BTreeMap<Rank, oneshot::Sender<Permit>>,
    /// The requests that were sent in its turns.
    in_flight: usize,
    /// The sequence number of its first request.
    arrived: Option<u64>,
    /// That of its last permit.
    last_served: Option<u64>,
}

impl Flow {
    pub(super) fn push(&mut self, group: RequestGroup, rank: Rank, sender: oneshot::Sender<Permit>, now: Instant) {
        // A webhook may have become slower since the last burst.
        if self.is_idle_for(SLOW, now) {
            self.fastest = None;
        }
        let (list, (_, sequence)) = (&mut self.lists[group], rank);
        list.arrived.get_or_insert(sequence);
        list.waiting.insert(rank, sender);
    }

    pub(super) fn remove(&mut self, group: RequestGroup, rank: Rank) -> Option<oneshot::Sender<Permit>> {
        self.lists[group].waiting.remove(&rank)
    }

    /// Starts a request in the turn of `group`, unless the earned permit that it has waited for has expired.
    pub(super) fn take(
        &mut self,
        group: RequestGroup,
        source: Source,
        sequence: u64,
        now: Instant,
    ) -> Option<oneshot::Sender<Permit>> {
        self.earned.retain(|expiry| now < *expiry);
        if !self.may_take(source) {
            return None;
        }
        let served = self.list_to_serve(group);
        let (_, sender) = self.lists[served].waiting.pop_first()?;
        let list = &mut self.lists[group];
        list.in_flight += 1;
        list.last_served = Some(sequence);
        self.earned_in_flight += usize::from(source.is_earned());
        Some(sender)
    }

    /// Within a flow the earliest deadline goes first, also in the turn of the other group. A namespace's runs that can
    /// wait would otherwise take half of the permits from those that are about to be missed.
    fn list_to_serve(&self, turn: RequestGroup) -> RequestGroup {
        let next_class = |group| self.lists[group].waiting.first_key_value().map(|((class, _), _)| *class);
        match (next_class(RequestGroup::TimeSensitive), next_class(turn)) {
            (Some(time_sensitive), Some(own)) if time_sensitive < own => RequestGroup::TimeSensitive,
            _ => turn,
        }
    }

    pub(super) fn release(&mut self, permit: &Permit, now: Instant) {
        self.lists[permit.group].in_flight -= 1;
        self.earned_in_flight -= usize::from(permit.source.is_earned());
        self.last_released = Some(now);
        if let Some((code, latency)) = permit.response {
            self.on_response(permit.kind.row(), code, latency, now);
        }
    }

    pub(super) fn waiting(&self) -> usize {
        self.lists.values().map(|list| list.waiting.len()).sum()
    }

    /// Where the list of `group` waits for the permits of `source`, if it does. `backlog` counts the waiting requests of
    /// the namespace.
    pub(super) fn position(&self, group: RequestGroup, source: Source, backlog: usize) -> Option<Position> {
        let list = &self.lists[group];
        let (&next, _) = list.waiting.first_key_value()?;
        if !self.may_take(source) {
            return None;
        }
        // New flows go first for the reserve, by their deadlines. For the other permits new lists join at the back, so
        // that a stream of them starves no other.
        let (backlog, last_served) = match source {
            Source::Reserved => (backlog, self.lists.values().filter_map(|list| list.last_served).max()),
            _ => (0, list.last_served.or(list.arrived)),
        };
        let (can_wait, last_served) = (next.0 != Class::First, last_served.unwrap_or(0));
        Some(Position { backlog, in_flight: list.in_flight, can_wait, last_served, next })
    }

    pub(super) fn is_idle_for(&self, length: Duration, now: Instant) -> bool {
        self.in_flight() == 0 && self.waiting() == 0 && self.last_released.is_none_or(|at| at + length <= now)
    }

    fn in_flight(&self) -> usize {
        self.lists.values().map(|list| list.in_flight).sum()
    }

    fn may_take(&self, source: Source) -> bool {
        match source {
            Source::Earned => self.earned_in_flight < self.earned.len(),
            Source::EarnedSlowly => self.may_take(Source::Earned) && self.fastest >= Some(SHORTEST_TIMEOUT),
            Source::Shared => true,
            Source::Reserved => self.in_flight() == 0 && !self.is_slow,
        }
    }

    fn on_response(&mut self, row: Row, code: u16, latency: Duration, now: Instant) {
        let has_failed = matches!(code, 0 | 500..);
        self.is_slow = latency >= if has_failed { SHORTEST_TIMEOUT } else { SLOW };
        if self.is_slow || has_failed || code == 429 {
            return;
        }
        let earned_for = self.earned_for(row, latency);
        self.fastest = Some(latency.min(self.fastest.unwrap_or(latency)));
        let Some(earned_for) = earned_for else { return };
        if self.earned.len() == MOST_EARNED {
            self.earned.remove(0);
        }
        self.earned.push(now + earned_for);
    }

    /// For how long a response earns a permit, if it does.
    fn earned_for(&self, row: Row, latency: Duration) -> Option<Duration> {
        // Such a webhook is slow without queueing.
        let is_steady = self.fastest.is_some_and(|fastest| fastest >= QUEUE_DELAY && latency <= fastest + QUEUE_DELAY);
        if is_steady {
            // A permit for Pods outlasts the pause between two batches of a wide Job.
            return Some(if matches!(row, Row::CreatePod | Row::ChangePod) { SLOW } else { LATE });
        }
        let fastest = latency.min(self.fastest.unwrap_or(latency));
        (latency < LATE).then(|| LATE.min(2 * fastest + QUEUE_DELAY))
    }
}

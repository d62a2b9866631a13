//! The queue in which each request waits for a [`Permit`] of its kind. Start reading at [`Permits::acquire`].
//!
//! A *flow* is one kind of request in one namespace, because that is how webhooks select requests. An overloaded webhook
//! sends no 429, so there are few permits, and a flow earns more only while responses keep arriving.
//!
//! 1. Each row of `table` has its own permits. A request takes an earned one, else a shared one, else a reserved one.
//! 2. A flow has one waiting *list* for each [`RequestGroup`]. The lists of a group take turns, in the order of their
//!    [`Position`], and [`PermitPool::next`] chooses between the groups.
//! 3. The reserve is for flows that have nothing in flight and are not slow. The smallest namespace goes first.
//! 4. Each good response earns its flow one more permit for a short time.
//!
//! A waiter can be dropped at any time. Choosing the next request does not scan the namespaces.

mod flow;
mod table;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use self::flow::{Flow, Position, Rank};
pub(crate) use self::table::RequestKind;
use self::table::{Row, Source};
use super::metrics::LaneMetrics;
use super::ticket::Ticket;
use crate::clock::Clock;
use crate::model::{ByGroup, RequestGroup};

const FORGET_AFTER: Duration = Duration::from_secs(10 * 60);
const SWEEP_EVERY: Duration = Duration::from_secs(60);

pub(super) struct Permits {
    clock: Clock,
    state: Mutex<State>,
    metrics: LaneMetrics,
}

#[derive(Default)]
struct State {
    namespaces: BTreeMap<Arc<str>, Flows>,
    pools: BTreeMap<(Row, Source), PermitPool>,
    /// Numbers the arrivals and the grants.
    sequence: u64,
    next_sweep: Option<Instant>,
}

/// The flows of one namespace.
type Flows = BTreeMap<RequestKind, Flow>;

/// The permits of one row and source.
#[derive(Default)]
struct PermitPool {
    in_use: ByGroup<usize>,
    /// The lists that may take one. An earned permit may have expired since.
    waiting: ByGroup<BTreeMap<Position, ListKey>>,
    /// The group that got the last one.
    last_served: RequestGroup,
}

/// Identifies a waiting list.
#[derive(Clone)]
struct ListKey {
    namespace: Arc<str>,
    kind: RequestKind,
    group: RequestGroup,
}

/// Allows one request. Dropping it releases the permit.
pub(super) struct Permit {
    permits: Arc<Permits>,
    namespace: Arc<str>,
    pub(super) kind: RequestKind,
    /// The group in whose turn it was granted.
    group: RequestGroup,
    source: Source,
    response: Option<(u16, Duration)>,
}

impl Permits {
    pub(super) fn new(clock: Clock, metrics: LaneMetrics) -> Arc<Self> {
        Arc::new(Self { clock, state: Mutex::default(), metrics })
    }

    /// Waits for a permit. Cancel safe.
    pub(super) async fn acquire(self: &Arc<Self>, ticket: &Ticket<'_>) -> Permit {
        loop {
            let (sender, mut receiver) = oneshot::channel();
            let rank = self.state.lock().enqueue(ticket, sender, self.clock.mono());
            self.metrics.queued(ticket.lane).inc();
            let _waiter = Waiter { permits: self, ticket, rank };
            self.grant(ticket.kind().row());
            // The sender stays in the queue until it sends. If this failed, queueing again would be correct.
            if let Ok(permit) = (&mut receiver).await {
                return permit;
            }
        }
    }

    /// Whether the last request of this kind in this namespace timed out, or nearly did.
    pub(super) fn is_slow(&self, kind: RequestKind, namespace: &str) -> bool {
        let state = self.state.lock();
        let flow = state.namespaces.get(namespace).and_then(|flows| flows.get(&kind));
        flow.is_some_and(|flow| flow.is_slow)
    }

    /// Hands out the free permits of `row`.
    fn grant(self: &Arc<Self>, row: Row) {
        loop {
            let mut state = self.state.lock();
            let Some((list, source)) = state.next(row) else { return };
            let Some(sender) = state.take(&list, source, self.clock.mono()) else { continue };
            // Unlock first: if the waiter is gone, the permit is dropped below, which takes the lock again.
            drop(state);
            let ListKey { namespace, kind, group } = list;
            drop(sender.send(Permit { permits: self.clone(), namespace, kind, group, source, response: None }));
        }
    }
}

impl State {
    fn enqueue(&mut self, ticket: &Ticket<'_>, sender: oneshot::Sender<Permit>, now: Instant) -> Rank {
        self.sweep(now);
        self.sequence += 1;
        let rank = (ticket.class, self.sequence);
        self.update(&ticket.namespace, ticket.kind(), |flow| flow.push(ticket.group, rank, sender, now));
        rank
    }

    /// Forgets idle flows.
    fn sweep(&mut self, now: Instant) {
        if self.next_sweep > Some(now) {
            return;
        }
        self.next_sweep = Some(now + SWEEP_EVERY);
        self.namespaces.retain(|_, flows| {
            flows.retain(|_, flow| !flow.is_idle_for(FORGET_AFTER, now));
            !flows.is_empty()
        });
    }

    /// The list of `row` that is next for a free permit.
    fn next(&self, row: Row) -> Option<(ListKey, Source)> {
        Source::ALL.into_iter().find_map(|source| {
            let pool = self.pools.get(&(row, source))?;
            if pool.in_use.values().sum::<usize>() >= row.permits(source) {
                return None;
            }
            Some((pool.next(source)?.clone(), source))
        })
    }

    /// Starts the next request of a list. If its earned permit has expired, it only leaves the queue for those.
    fn take(&mut self, list: &ListKey, source: Source, now: Instant) -> Option<oneshot::Sender<Permit>> {
        self.sequence += 1;
        let sequence = self.sequence;
        let sender = self.update(&list.namespace, list.kind, |flow| flow.take(list.group, source, sequence, now))?;
        let pool = self.pools.entry((list.kind.row(), source)).or_default();
        pool.in_use[list.group] += 1;
        pool.last_served = list.group;
        Some(sender)
    }

    fn release(&mut self, permit: &Permit, now: Instant) {
        self.pools.entry((permit.kind.row(), permit.source)).or_default().in_use[permit.group] -= 1;
        self.update(&permit.namespace, permit.kind, |flow| flow.release(permit, now));
    }

    /// Changes a flow, and keeps the positions of its namespace's lists current.
    fn update<T>(&mut self, namespace: &Arc<str>, kind: RequestKind, change: impl FnOnce(&mut Flow) -> T) -> T {
        let flows = self.namespaces.entry(namespace.clone()).or_default();
        for_each_position(flows, |kind, group, source, position| {
            self.pools.entry((kind.row(), source)).or_default().waiting[group].remove(&position);
        });
        let result = change(flows.entry(kind).or_default());
        for_each_position(flows, |kind, group, source, position| {
            let list = ListKey { namespace: namespace.clone(), kind, group };
            self.pools.entry((kind.row(), source)).or_default().waiting[group].insert(position, list);
        });
        result
    }
}

/// Visits each list that has a waiting request, once for each source that it may use.
fn for_each_position(flows: &Flows, mut visit: impl FnMut(RequestKind, RequestGroup, Source, Position)) {
    let backlog = flows.values().map(Flow::waiting).sum();
    for (kind, flow) in flows {
        for group in RequestGroup::ALL {
            for source in Source::ALL {
                if let Some(position) = flow.position(group, source, backlog) {
                    visit(*kind, group, source, position);
                }
            }
        }
    }
}

impl PermitPool {
    /// Chooses between the first lists of the two groups.
    fn next(&self, source: Source) -> Option<&ListKey> {
        let firsts = self.waiting.values().filter_map(BTreeMap::first_key_value);
        // The group that holds fewer goes first, and equal groups alternate.
        let share = |list: &ListKey| (self.in_use[list.group], list.group == self.last_served);
        let next = match source {
            Source::Reserved => firsts.min_by_key(|(position, _)| **position),
            // The requests in flight count first, so that a namespace that hangs cannot hold its group's half.
            Source::Shared => {
                firsts.min_by_key(|(position, list)| (position.in_flight, position.can_wait, share(list)))
            }
            Source::Earned | Source::EarnedSlowly => {
                firsts.min_by_key(|(position, list)| (position.can_wait, share(list)))
            }
        };
        next.map(|(_, list)| list)
    }
}

impl Permit {
    /// Releases the permit, and records the HTTP status of the request (0 without a response) and its latency.
    pub(super) fn finish(mut self, code: u16, latency: Duration) {
        self.response = Some((code, latency));
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.permits.state.lock().release(self, self.permits.clock.mono());
        self.permits.grant(self.kind.row());
    }
}

/// Removes a request from its flow's queue when dropped.
struct Waiter<'a> {
    permits: &'a Permits,
    ticket: &'a Ticket<'a>,
    rank: Rank,
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let Self { permits, ticket, rank } = self;
        permits.metrics.queued(ticket.lane).dec();
        permits.state.lock().update(&ticket.namespace, ticket.kind(), |flow| flow.remove(ticket.group, *rank));
    }
}

#[cfg(test)]
mod tests;

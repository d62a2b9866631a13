//! The queue in which each request waits for a [`Permit`] of its kind. Start reading at [`Permits::acquire`].
//!
//! A *flow* is one kind of request in one namespace, because that is how webhooks select requests. An overloaded webhook
//! sends no 429, so there are few permits, and a flow earns more only while responses keep arriving.
//!
//! 1. Each row of `table` has its own permits. A request takes an earned one, else a shared one, else a reserved one.
//! 2. A flow has one waiting *list* for each [`Line`]. The lists of a [`RequestGroup`] take turns, in the order of their
//!    [`Position`], and [`PermitPool::next`] chooses between the groups.
//! 3. The reserve is for flows that have nothing in flight and are not slow. The smallest namespace goes first.
//! 4. Each good response earns its flow one more permit for a short time.
//! 5. While a [`Burst`] advances, the bookkeeping of its namespaces *yields* if the API server is busy: all of it together
//!    gets one permit.
//!
//! A waiter can be dropped at any time. Choosing the next request does not scan the namespaces.

mod burst;
mod flow;
mod table;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use self::burst::{Burst, Start};
use self::flow::{Flow, Line, Position, Rank};
pub(crate) use self::table::RequestKind;
use self::table::{Row, Source};
use super::metrics::LaneMetrics;
use super::ticket::Ticket;
use crate::clock::Clock;
use crate::model::{ByGroup, RequestGroup};

const FORGET_AFTER: Duration = Duration::from_secs(10 * 60);
const SWEEP_EVERY: Duration = Duration::from_secs(60);
/// No request yields for longer. An overload need not end, and after five minutes a Job without a status counts as stuck.
pub(super) const LONGEST_YIELD: Duration = Duration::from_secs(3 * 60);
/// How often a request that yields asks whether it still may.
pub(super) const CHECK_YIELD_EVERY: Duration = Duration::from_secs(1);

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
    burst: Burst,
    /// The permits in use that were granted to lists that yield.
    yielding_in_flight: usize,
    /// The lowest latency of a good response in each row, which stands for that of an idle API server.
    idle_latencies: BTreeMap<Row, Duration>,
}

/// The flows of one namespace.
type Flows = BTreeMap<RequestKind, Flow>;

/// The permits of one row and source.
#[derive(Default)]
struct PermitPool {
    in_use: ByGroup<usize>,
    /// The lists that may take one. An earned permit may have expired since.
    waiting: ByGroup<BTreeMap<Position, ListKey>>,
    /// The same for the lists that yield while a burst advances. They are in the group [`RequestGroup::Other`].
    yielding: BTreeMap<Position, ListKey>,
    /// The group that got the last one.
    last_served: RequestGroup,
}

/// Identifies a waiting list.
#[derive(Clone)]
struct ListKey {
    namespace: Arc<str>,
    kind: RequestKind,
    line: Line,
    yields: bool,
}

/// Allows one request. Dropping it releases the permit.
pub(super) struct Permit {
    permits: Arc<Permits>,
    namespace: Arc<str>,
    pub(super) kind: RequestKind,
    /// In whose turn it was granted.
    line: Line,
    has_yielded: bool,
    source: Source,
    response: Option<(u16, Duration)>,
}

/// A create of a Job or a Pod that waits, here or for the scheduler. It counts until it is dropped.
pub(crate) struct WaitingStart {
    permits: Arc<Permits>,
    start: Start,
}

impl Permits {
    pub(super) fn new(clock: Clock, metrics: LaneMetrics) -> Arc<Self> {
        Arc::new(Self { clock, state: Mutex::default(), metrics })
    }

    /// Waits for a permit. Cancel safe.
    pub(super) async fn acquire(self: &Arc<Self>, ticket: &Ticket<'_>) -> Permit {
        loop {
            let (sender, mut receiver) = oneshot::channel();
            let line = self.line_of(ticket);
            let rank = self.state.lock().enqueue(ticket, line, sender, self.clock.mono());
            self.metrics.queued(ticket.lane).inc();
            let waiter = Waiter { permits: self, ticket, rank };
            self.grant(ticket.kind().row());
            let start = if receiver.is_empty() { Start::of(ticket) } else { None };
            let _start = start.map(|start| self.add_start(start));
            // Boxed, so that the timer does not enlarge the future of every request.
            if line == Line::Bookkeeping
                && let Some(permit) = Box::pin(waiter.yield_to_burst(&mut receiver)).await
            {
                return permit;
            }
            // The sender stays in the queue until it sends. If this failed, queueing again would be correct.
            if let Ok(permit) = (&mut receiver).await {
                return permit;
            }
        }
    }

    fn line_of(&self, ticket: &Ticket<'_>) -> Line {
        let (RequestGroup::Other, Some(is_bookkeeping)) = (ticket.group, ticket.is_bookkeeping) else {
            return Line::of(ticket.group);
        };
        let is_in_burst = self.state.lock().burst.includes(&ticket.namespace);
        if is_in_burst && is_bookkeeping() { Line::Bookkeeping } else { Line::of(ticket.group) }
    }

    pub(super) fn add_waiting_run(self: &Arc<Self>, namespace: &Arc<str>) -> WaitingStart {
        self.add_start(Start::Run(namespace.clone()))
    }

    fn add_start(self: &Arc<Self>, start: Start) -> WaitingStart {
        self.state.lock().burst.add(&start);
        WaitingStart { permits: self.clone(), start }
    }

    /// Whether the bookkeeping of `namespace` yields now. Its statuses tell whether the API server is busy.
    pub(super) fn is_yielding(&self, namespace: &str) -> bool {
        let state = self.state.lock();
        if !state.burst.includes(namespace) || !state.is_yielding(self.clock.mono()) {
            return false;
        }
        let mut flows = state.namespaces.get(namespace).into_iter().flatten();
        flows.any(|(kind, flow)| matches!(kind.row(), Row::CronJobStatus | Row::JobStatus) && flow.is_server_busy())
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
            let now = self.clock.mono();
            let Some((list, source)) = state.next(row, now) else { return };
            let Some(sender) = state.take(&list, source, now) else { continue };
            // Unlock first: if the waiter is gone, the permit is dropped below, which takes the lock again.
            drop(state);
            let ListKey { namespace, kind, line, yields: has_yielded } = list;
            let permit = Permit { permits: self.clone(), namespace, kind, line, has_yielded, source, response: None };
            drop(sender.send(permit));
        }
    }
}

impl State {
    fn enqueue(&mut self, ticket: &Ticket<'_>, line: Line, sender: oneshot::Sender<Permit>, now: Instant) -> Rank {
        self.sweep(now);
        self.sequence += 1;
        let rank = (ticket.class, self.sequence);
        self.update(&ticket.namespace, ticket.kind(), |flow| flow.push(line, rank, sender, now));
        rank
    }

    /// Whether bookkeeping yields now, in the namespaces of the burst that find the API server busy. While time-sensitive
    /// statuses wait, they would take its permits, and the starts would gain nothing.
    fn is_yielding(&self, now: Instant) -> bool {
        let statuses = self.pools.get(&(Row::JobStatus, Source::Shared));
        let has_time_sensitive = statuses.is_some_and(|pool| !pool.waiting[RequestGroup::TimeSensitive].is_empty());
        !has_time_sensitive && self.burst.is_advancing(now)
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
    fn next(&self, row: Row, now: Instant) -> Option<(ListKey, Source)> {
        let serves_yielding = self.yielding_in_flight == 0 || !self.is_yielding(now);
        Source::ALL.into_iter().find_map(|source| {
            let pool = self.pools.get(&(row, source))?;
            if pool.in_use.values().sum::<usize>() >= row.permits(source) {
                return None;
            }
            Some((pool.next(source, serves_yielding)?.clone(), source))
        })
    }

    /// Starts the next request of a list. If its earned permit has expired, it only leaves the queue for those.
    fn take(&mut self, list: &ListKey, source: Source, now: Instant) -> Option<oneshot::Sender<Permit>> {
        self.sequence += 1;
        let sequence = self.sequence;
        let sender = self.update(&list.namespace, list.kind, |flow| flow.take(list.line, source, sequence, now))?;
        let pool = self.pools.entry((list.kind.row(), source)).or_default();
        pool.in_use[list.line.group()] += 1;
        pool.last_served = list.line.group();
        self.yielding_in_flight += usize::from(list.yields);
        Some(sender)
    }

    fn release(&mut self, permit: &Permit, now: Instant) {
        let row = permit.kind.row();
        self.pools.entry((row, permit.source)).or_default().in_use[permit.line.group()] -= 1;
        self.yielding_in_flight -= usize::from(permit.has_yielded);
        if let Some((200..300, latency)) = permit.response {
            let lowest = self.idle_latencies.entry(row).or_insert(latency);
            *lowest = latency.min(*lowest);
        }
        match (row, permit.response) {
            (Row::CreateJob | Row::CreatePod, Some((200..300, _))) => self.burst.on_created(now),
            (Row::CreateJob | Row::CreatePod, Some((403, _))) => self.burst.on_rejected(&permit.namespace),
            _ => {}
        }
        let idle_latency = self.idle_latencies.get(&row).copied().unwrap_or_default();
        self.update(&permit.namespace, permit.kind, |flow| flow.release(permit, idle_latency, now));
    }

    /// Changes a flow, and keeps the positions of its namespace's lists current.
    fn update<T>(&mut self, namespace: &Arc<str>, kind: RequestKind, change: impl FnOnce(&mut Flow) -> T) -> T {
        let flows = self.namespaces.entry(namespace.clone()).or_default();
        for_each_position(namespace, flows, |list, source, position| {
            self.pools.entry((list.kind.row(), source)).or_default().lists_like(&list).remove(&position);
        });
        let result = change(flows.entry(kind).or_default());
        for_each_position(namespace, flows, |list, source, position| {
            self.pools.entry((list.kind.row(), source)).or_default().lists_like(&list).insert(position, list);
        });
        result
    }
}

/// Visits each list that has a waiting request, once for each source that it may use.
fn for_each_position(namespace: &Arc<str>, flows: &Flows, mut visit: impl FnMut(ListKey, Source, Position)) {
    let backlog = flows.values().map(Flow::waiting).sum();
    for (&kind, flow) in flows {
        for line in Line::ALL {
            for source in Source::ALL {
                if let Some(position) = flow.position(line, source, backlog) {
                    let list = ListKey { namespace: namespace.clone(), kind, line, yields: flow.yields(line) };
                    visit(list, source, position);
                }
            }
        }
    }
}

impl PermitPool {
    /// The lists among which `list` waits.
    fn lists_like(&mut self, list: &ListKey) -> &mut BTreeMap<Position, ListKey> {
        if list.yields { &mut self.yielding } else { &mut self.waiting[list.line.group()] }
    }

    /// Chooses between the first lists of the two groups.
    fn next(&self, source: Source, serves_yielding: bool) -> Option<&ListKey> {
        let first_of = |group| self.waiting[group].first_key_value();
        let first_yielding = if serves_yielding { self.yielding.first_key_value() } else { None };
        let others = first_of(RequestGroup::Other).into_iter().chain(first_yielding);
        let first_other = others.min_by_key(|(position, _)| **position);
        let firsts = first_of(RequestGroup::TimeSensitive).into_iter().chain(first_other);
        // The group that holds fewer goes first, and equal groups alternate.
        let share = |list: &ListKey| (self.in_use[list.line.group()], list.line.group() == self.last_served);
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

impl Drop for WaitingStart {
    fn drop(&mut self) {
        self.permits.state.lock().burst.remove(&self.start);
    }
}

/// Removes a request from its flow's queue when dropped.
struct Waiter<'a> {
    permits: &'a Arc<Permits>,
    ticket: &'a Ticket<'a>,
    rank: Rank,
}

impl Waiter<'_> {
    /// Waits for the permit as bookkeeping. Returns `None` if the request may yield no longer. It then waits on as an
    /// ordinary one, with the rank that it has had.
    async fn yield_to_burst(&self, receiver: &mut oneshot::Receiver<Permit>) -> Option<Permit> {
        let Self { permits, ticket, rank } = self;
        let end = permits.clock.mono() + LONGEST_YIELD;
        loop {
            if let Ok(Ok(permit)) = timeout(CHECK_YIELD_EVERY, &mut *receiver).await {
                return Some(permit);
            }
            let now = permits.clock.mono();
            let has_rejected_create = permits.state.lock().burst.has_rejected_create(&ticket.namespace);
            let may_yield = now < end && !has_rejected_create && ticket.is_bookkeeping.is_some_and(|holds| holds());
            if !may_yield {
                permits.state.lock().update(&ticket.namespace, ticket.kind(), |flow| flow.stop_yielding(*rank, now));
            }
            // The burst may also have ended or stalled while the one request in flight hangs.
            permits.grant(ticket.kind().row());
            if !may_yield {
                return None;
            }
        }
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let Self { permits, ticket, rank } = self;
        permits.metrics.queued(ticket.lane).dec();
        permits.state.lock().update(&ticket.namespace, ticket.kind(), |flow| flow.remove(*rank));
    }
}

#[cfg(test)]
mod tests;

//! A limit on requests of all kinds together, which is fair among namespaces. Start reading at [`Slots::enter`].
//!
//! The client uses it for the overall limit and for the rate limit, and the event recorder for its writes.
//!
//! Invariants
//! - By default an eighth of the slots is *reserved*, and the rest is *shared*. The requests in flight never exceed the
//!   current [`Limit`], except just after it was lowered: those already in flight finish, and the reserved slots stay
//!   available.
//! - A shared slot goes to the namespace with the fewest requests in flight, then to the earliest arrival.
//! - A reserved slot goes to the namespace with the fewest [open requests](OpenRequest), then in the same order. That
//!   namespace must have fewer requests in flight than there are free reserved slots, so one that hangs blocks no other.
//! - Choosing the next request skips only namespaces that have requests in flight, however many are waiting.
//! - A waiter can be dropped at any time without leaking a queue entry or a slot.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::limit::Limit;
use super::metrics::LaneMetrics;
use super::ticket::{Lane, Ticket};

/// The order of one namespace's requests: when each counts as having arrived, and a number that makes it unique.
type Rank = (Option<Instant>, u64);

/// The order of namespaces: the number of requests in flight, and the rank of the first that waits.
type QueueKey = (usize, Rank);

/// The slots, and the queue of requests that wait for one.
#[derive(Debug)]
pub(crate) struct Slots {
    state: Mutex<State>,
    metrics: LaneMetrics,
}

#[derive(Debug)]
struct State {
    limit: Limit,
    /// The number of shared slots in use.
    shared: usize,
    /// The number of reserved slots in use.
    reserved: usize,
    /// Exactly the namespaces that have an open request, in flight or waiting.
    tenants: BTreeMap<Arc<str>, Tenant>,
    /// The namespaces that wait, in the order in which they get a shared slot.
    queue: BTreeMap<QueueKey, Arc<str>>,
    /// The same, first by their number of open requests.
    reserve_queue: BTreeMap<(usize, QueueKey), Arc<str>>,
    /// The arrival number of the last request.
    arrivals: u64,
}

#[derive(Debug, Default)]
struct Tenant {
    in_flight: usize,
    /// The number of its [`OpenRequest`] values.
    open_requests: usize,
    waiting: BTreeMap<Rank, (Lane, oneshot::Sender<Slot>)>,
}

/// Stands for one request of a namespace, wherever it waits, until it has its response.
pub(super) struct OpenRequest {
    slots: Arc<Slots>,
    tenant: Arc<str>,
}

/// Allows one request in flight. Dropping it releases the slot.
#[derive(Debug)]
pub(crate) struct Slot {
    slots: Arc<Slots>,
    lane: Lane,
    tenant: Arc<str>,
    /// Whether this is a reserved slot.
    reserved: bool,
    /// The [`Limit::epoch`] when the slot was granted. Any number of overload responses from one epoch lower the limit
    /// only once.
    epoch: u64,
    signal: LoadSignal,
}

/// What the response to a request shows about the API server's load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LoadSignal {
    /// The API server responded in time.
    Fine,
    /// The API server rejected the request because it is overloaded (429 or 503).
    Congested,
    /// The request timed out or was cancelled, or the connection failed.
    Unknown,
}

impl Slots {
    pub(crate) fn new(limit: Limit, metrics: LaneMetrics) -> Arc<Self> {
        metrics.limit.set(limit.current().try_into().unwrap_or(i64::MAX));
        let (tenants, queue, reserve_queue) = Default::default();
        let state = State { limit, shared: 0, reserved: 0, tenants, queue, reserve_queue, arrivals: 0 };
        Arc::new(Self { state: Mutex::new(state), metrics })
    }

    /// Waits for a slot, in the order of the calls. Cancel safe.
    pub(crate) fn enter(self: &Arc<Self>, ticket: &Ticket<'_>) -> impl Future<Output = Slot> {
        self.enter_as_of(ticket, None)
    }

    /// Like [`Self::enter`], for a request that counts as having `arrived` at that time.
    pub(super) async fn enter_as_of(self: &Arc<Self>, ticket: &Ticket<'_>, arrived: Option<Instant>) -> Slot {
        loop {
            let (granted, grant) = oneshot::channel();
            let rank = self.state.lock().enqueue(ticket, arrived, granted);
            self.metrics.queued(ticket.lane).inc();
            let _entry = QueueEntry { slots: self, ticket, rank };
            self.grant();
            // The sender stays in the queue until it sends. If this failed, queueing again would be correct.
            if let Ok(slot) = grant.await {
                return slot;
            }
        }
    }

    pub(super) fn open_request(self: &Arc<Self>, tenant: &Arc<str>) -> OpenRequest {
        self.state.lock().update_tenant(tenant, |tenant| tenant.open_requests += 1);
        OpenRequest { slots: self.clone(), tenant: tenant.clone() }
    }

    /// Sets a namespace's number of open requests, for a caller that counts them without [`OpenRequest`].
    pub(super) fn set_open_requests(&self, tenant: &Arc<str>, open_requests: usize) {
        self.state.lock().update_tenant(tenant, |tenant| tenant.open_requests = open_requests);
    }

    /// Grants the free slots to the next waiters.
    fn grant(self: &Arc<Self>) {
        while let Some((granted, slot)) = self.take_next() {
            // This runs outside the lock: if the waiter is gone, the slot is dropped here, which calls `release`.
            drop(granted.send(slot));
        }
    }

    fn take_next(self: &Arc<Self>) -> Option<(oneshot::Sender<Slot>, Slot)> {
        let mut state = self.state.lock();
        let (tenant, reserved) = state.next()?;
        let (lane, granted) = state.update_tenant(&tenant, Tenant::start_first)?;
        *state.in_use(reserved) += 1;
        self.metrics.in_flight(lane).inc();
        let epoch = state.limit.epoch();
        Some((granted, Slot { slots: self.clone(), lane, tenant, reserved, epoch, signal: LoadSignal::Unknown }))
    }

    fn release(self: &Arc<Self>, slot: &Slot) {
        {
            let mut state = self.state.lock();
            let has_waiters = !state.queue.is_empty();
            match slot.signal {
                LoadSignal::Fine => state.limit.on_response(has_waiters),
                LoadSignal::Congested => state.limit.on_congestion(slot.epoch),
                LoadSignal::Unknown => {}
            }
            *state.in_use(slot.reserved) -= 1;
            state.update_tenant(&slot.tenant, |tenant| tenant.in_flight -= 1);
            self.metrics.in_flight(slot.lane).dec();
            self.metrics.limit.set(state.limit.current().try_into().unwrap_or(i64::MAX));
        }
        self.grant();
    }
}

impl State {
    fn enqueue(&mut self, ticket: &Ticket<'_>, arrived: Option<Instant>, granted: oneshot::Sender<Slot>) -> Rank {
        self.arrivals += 1;
        let rank = (arrived, self.arrivals);
        self.update_tenant(&ticket.namespace, |tenant| tenant.waiting.insert(rank, (ticket.lane, granted)));
        rank
    }

    /// The next namespace that can get a slot, and whether that slot is a reserved one.
    fn next(&self) -> Option<(Arc<str>, bool)> {
        if self.shared < self.limit.shared() {
            let (_, tenant) = self.queue.first_key_value()?;
            return Some((tenant.clone(), false));
        }
        let left = self.limit.reserved().saturating_sub(self.reserved);
        if left == 0 {
            return None;
        }
        let (_, tenant) = self.reserve_queue.iter().find(|((_, (in_flight, _)), _)| *in_flight < left)?;
        Some((tenant.clone(), true))
    }

    fn in_use(&mut self, reserved: bool) -> &mut usize {
        if reserved { &mut self.reserved } else { &mut self.shared }
    }

    /// Applies `change` to a tenant, updates its positions in the queues, and removes the tenant if it is idle.
    fn update_tenant<T>(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Tenant) -> T) -> T {
        let tenant = self.tenants.entry(name.clone()).or_default();
        if let Some(key) = tenant.queue_key() {
            self.queue.remove(&key);
            self.reserve_queue.remove(&(tenant.open_requests, key));
        }
        let result = change(tenant);
        if let Some(key) = tenant.queue_key() {
            self.queue.insert(key, name.clone());
            self.reserve_queue.insert((tenant.open_requests, key), name.clone());
        }
        if tenant.is_idle() {
            self.tenants.remove(name);
        }
        result
    }
}

impl Tenant {
    fn queue_key(&self) -> Option<QueueKey> {
        let (rank, _) = self.waiting.first_key_value()?;
        Some((self.in_flight, *rank))
    }

    fn is_idle(&self) -> bool {
        self.in_flight == 0 && self.open_requests == 0 && self.waiting.is_empty()
    }

    /// Removes the first waiting request and counts it as in flight.
    fn start_first(&mut self) -> Option<(Lane, oneshot::Sender<Slot>)> {
        let (_, request) = self.waiting.pop_first()?;
        self.in_flight += 1;
        Some(request)
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.slots.state.lock().update_tenant(&self.tenant, |tenant| tenant.open_requests -= 1);
    }
}

impl Slot {
    /// Releases the slot, and adjusts the limit according to `signal`.
    pub(super) fn finish(mut self, signal: LoadSignal) {
        self.signal = signal;
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.slots.release(self);
    }
}

/// Removes a request from the queue when dropped.
struct QueueEntry<'a> {
    slots: &'a Slots,
    ticket: &'a Ticket<'a>,
    rank: Rank,
}

impl Drop for QueueEntry<'_> {
    fn drop(&mut self) {
        let Self { slots, ticket, rank } = self;
        slots.metrics.queued(ticket.lane).dec();
        slots.state.lock().update_tenant(&ticket.namespace, |tenant| tenant.waiting.remove(rank));
    }
}

#[cfg(test)]
mod tests;

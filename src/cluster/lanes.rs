//! A priority queue that limits the number of API requests in flight.
//!
//! A request needs a [`Slot`] before it is sent. Its priority is its [`Lane`], and the slots are shared fairly among
//! tenants, which are namespaces. Start reading at [`Lanes::enter`].
//!
//! Invariants
//! - By default an eighth of the slots is *reserved*, and the rest is *shared*. The requests in flight never exceed the
//!   current [`Limit`], except just after it was lowered: those already in flight finish, and the reserved slots stay
//!   available.
//! - A shared slot goes to the most urgent lane, then to the namespace with the fewest requests in flight, then to the
//!   lowest [`Class`], then to the earliest arrival.
//! - A reserved slot goes to the namespace with the fewest [`Outstanding`] requests, then in the same order. That
//!   namespace must have fewer requests in flight than there are free reserved slots. So neither hanging requests in
//!   one namespace nor a burst in hundreds block the requests of a namespace that has fewer outstanding. Only through
//!   these slots can a status write overtake a burst of creates.
//! - While a namespace has an outstanding create of a Job or Pod, at most [`UPKEEP_BESIDE_CREATES`] of its requests
//!   that no run waits for are in flight.
//! - Choosing the next request skips only tenants that have requests in flight, however many are waiting.
//! - A waiter can be dropped at any time without leaking a queue entry or a slot.

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard};

use tokio::sync::oneshot;

use super::limit::Limit;
use super::metrics::LaneMetrics;
use super::ticket::{Lane, Ticket};
use crate::model::Class;
use crate::util::lock::Mutex;

/// Creates also wait outside the lanes, for the write window and the scheduler. If status writes took all the slots
/// meanwhile, the API server would become so slow that the window closes.
const UPKEEP_BESIDE_CREATES: usize = 8;

/// The order of one tenant's requests: lane, class, arrival number. No two are equal.
type Rank = (Lane, Class, u64);

/// Whether a request of this rank goes after all creates.
fn is_upkeep(&(lane, class, _): &Rank) -> bool {
    (lane, class) >= (Lane::Create, Class::Cleanup)
}

/// The order of tenants: the lane of the tenant's first request, its number of requests in flight, and the rest of that
/// request's [`Rank`].
type QueueKey = (Lane, usize, Class, u64);

/// The slots, and the queue of requests that wait for one.
#[derive(Debug)]
pub(crate) struct Lanes {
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
    /// Exactly the tenants that have a request outstanding, in flight or waiting.
    tenants: BTreeMap<Arc<str>, Tenant>,
    /// The tenants that have a request that may start, in the order in which they get a shared slot.
    queue: BTreeMap<QueueKey, Arc<str>>,
    /// The same tenants, first by their number of outstanding requests.
    reserve_queue: BTreeMap<(usize, QueueKey), Arc<str>>,
    /// The arrival number of the last request.
    arrivals: u64,
}

#[derive(Debug, Default)]
struct Tenant {
    in_flight: usize,
    upkeep_in_flight: usize,
    /// The number of its [`Outstanding`] values.
    outstanding: usize,
    /// How many of those stand for a create.
    creates: usize,
    waiting: BTreeMap<Rank, oneshot::Sender<Slot>>,
}

/// Stands for one request of a namespace, wherever it waits, until it has its response.
pub(super) struct Outstanding {
    lanes: Arc<Lanes>,
    tenant: Arc<str>,
    is_create: bool,
    /// How many others the namespace had when this one began.
    pub(super) earlier: usize,
}

/// A permit to have one request in flight. Dropping it releases the slot.
#[derive(Debug)]
pub(crate) struct Slot {
    lanes: Arc<Lanes>,
    lane: Lane,
    tenant: Arc<str>,
    /// Whether this is a reserved slot.
    reserved: bool,
    is_upkeep: bool,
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

impl Lanes {
    pub(crate) fn new(limit: Limit, metrics: LaneMetrics) -> Arc<Self> {
        metrics.limit.set(limit.current().try_into().unwrap_or(i64::MAX));
        let (tenants, queue, reserve_queue) = Default::default();
        let state = State { limit, shared: 0, reserved: 0, tenants, queue, reserve_queue, arrivals: 0 };
        Arc::new(Self { state: Mutex::new(state), metrics })
    }

    /// Waits for a slot. Cancel safe.
    pub(crate) async fn enter(self: &Arc<Self>, ticket: &Ticket<'_>) -> Slot {
        loop {
            let (granted, grant) = oneshot::channel();
            let entry = self.enqueue(ticket, granted);
            self.grant();
            // The sender stays in the queue until it sends, so this cannot fail while `entry` exists. If it did,
            // queueing again would be correct.
            if let Ok(slot) = grant.await {
                return slot;
            }
            drop(entry);
        }
    }

    pub(super) fn add_outstanding(self: &Arc<Self>, tenant: &Arc<str>, is_create: bool) -> Outstanding {
        let earlier = self.lock().update_tenant(tenant, |tenant| {
            tenant.outstanding += 1;
            tenant.creates += usize::from(is_create);
            tenant.outstanding - 1
        });
        Outstanding { lanes: self.clone(), tenant: tenant.clone(), is_create, earlier }
    }

    fn enqueue<'a>(&'a self, ticket: &'a Ticket<'a>, granted: oneshot::Sender<Slot>) -> QueueEntry<'a> {
        let mut state = self.lock();
        state.arrivals += 1;
        let rank = (ticket.lane, ticket.class, state.arrivals);
        state.update_tenant(&ticket.namespace, |tenant| tenant.waiting.insert(rank, granted));
        self.metrics.queued(ticket.lane).inc();
        QueueEntry { lanes: self, tenant: &ticket.namespace, rank }
    }

    /// Grants the free slots to the next waiters.
    fn grant(self: &Arc<Self>) {
        while let Some((granted, slot)) = self.take_next() {
            // This runs outside the lock: if the waiter is gone, the slot is dropped here, which calls `release`.
            drop(granted.send(slot));
        }
    }

    fn take_next(self: &Arc<Self>) -> Option<(oneshot::Sender<Slot>, Slot)> {
        let mut state = self.lock();
        let (lane, tenant, reserved) = state.next()?;
        let (granted, is_upkeep) = state.update_tenant(&tenant, Tenant::start_first)?;
        *state.in_use(reserved) += 1;
        self.metrics.queued(lane).dec();
        self.metrics.in_flight(lane).inc();
        let epoch = state.limit.epoch();
        Some((
            granted,
            Slot { lanes: self.clone(), lane, tenant, reserved, is_upkeep, epoch, signal: LoadSignal::Unknown },
        ))
    }

    fn release(self: &Arc<Self>, slot: &Slot) {
        {
            let mut state = self.lock();
            let has_waiters = !state.queue.is_empty();
            match slot.signal {
                LoadSignal::Fine => state.limit.on_response(has_waiters),
                LoadSignal::Congested => state.limit.on_congestion(slot.epoch),
                LoadSignal::Unknown => {}
            }
            let in_use = state.in_use(slot.reserved);
            *in_use = in_use.saturating_sub(1);
            state.update_tenant(&slot.tenant, |tenant| {
                tenant.in_flight = tenant.in_flight.saturating_sub(1);
                tenant.upkeep_in_flight -= usize::from(slot.is_upkeep);
            });
            self.metrics.in_flight(slot.lane).dec();
            self.metrics.limit.set(state.limit.current().try_into().unwrap_or(i64::MAX));
        }
        self.grant();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    /// The lane and tenant of the next request that can get a slot, and whether that slot is a reserved one.
    fn next(&self) -> Option<(Lane, Arc<str>, bool)> {
        let reserved = self.shared >= self.limit.shared();
        let first = if reserved { self.next_for_reserved_slot() } else { self.queue.first_key_value() };
        first.map(|(&(lane, ..), tenant)| (lane, tenant.clone(), reserved))
    }

    /// The first waiting tenant that has fewer requests in flight than there are free reserved slots.
    fn next_for_reserved_slot(&self) -> Option<(&QueueKey, &Arc<str>)> {
        let left = self.limit.reserved().saturating_sub(self.reserved);
        if left == 0 {
            return None;
        }
        let mut waiting = self.reserve_queue.iter().map(|((_, key), tenant)| (key, tenant));
        waiting.find(|((_, in_flight, ..), _)| *in_flight < left)
    }

    /// The counter of the reserved or of the shared slots in use.
    fn in_use(&mut self, reserved: bool) -> &mut usize {
        if reserved { &mut self.reserved } else { &mut self.shared }
    }

    /// Applies `change` to a tenant, updates its position in both queues, and removes the tenant if it is idle.
    fn update_tenant<T>(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Tenant) -> T) -> T {
        let tenant = self.tenants.entry(name.clone()).or_default();
        if let Some(key) = tenant.queue_key() {
            self.queue.remove(&key);
            self.reserve_queue.remove(&(tenant.outstanding, key));
        }
        let result = change(tenant);
        if let Some(key) = tenant.queue_key() {
            self.queue.insert(key, name.clone());
            self.reserve_queue.insert((tenant.outstanding, key), name.clone());
        } else if tenant.in_flight == 0 && tenant.outstanding == 0 {
            self.tenants.remove(name);
        }
        result
    }
}

impl Tenant {
    /// The tenant's key in `State::queue`, or `None` if it has no request that may start.
    fn queue_key(&self) -> Option<QueueKey> {
        let (rank @ &(lane, class, arrival), _) = self.waiting.first_key_value()?;
        let is_held_back = is_upkeep(rank) && self.creates > 0 && self.upkeep_in_flight >= UPKEEP_BESIDE_CREATES;
        (!is_held_back).then_some((lane, self.in_flight, class, arrival))
    }

    /// Removes the first waiting request and counts it as in flight. Also returns whether it is upkeep.
    fn start_first(&mut self) -> Option<(oneshot::Sender<Slot>, bool)> {
        let (rank, granted) = self.waiting.pop_first()?;
        self.in_flight += 1;
        self.upkeep_in_flight += usize::from(is_upkeep(&rank));
        Some((granted, is_upkeep(&rank)))
    }
}

impl Drop for Outstanding {
    fn drop(&mut self) {
        self.lanes.lock().update_tenant(&self.tenant, |tenant| {
            tenant.outstanding -= 1;
            tenant.creates -= usize::from(self.is_create);
        });
        self.lanes.grant();
    }
}

impl Slot {
    /// Releases the slot, and adjusts the limit according to `signal`.
    pub(crate) fn finish(mut self, signal: LoadSignal) {
        self.signal = signal;
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let lanes = self.lanes.clone();
        lanes.release(self);
    }
}

/// Removes a request from the queue when dropped.
struct QueueEntry<'a> {
    lanes: &'a Lanes,
    tenant: &'a Arc<str>,
    rank: Rank,
}

impl Drop for QueueEntry<'_> {
    fn drop(&mut self) {
        // The waiter is dropped after the lock is released.
        let waiter = self.lanes.lock().update_tenant(self.tenant, |tenant| tenant.waiting.remove(&self.rank));
        if waiter.is_some() {
            self.lanes.metrics.queued(self.rank.0).dec();
        }
    }
}

#[cfg(test)]
mod tests;

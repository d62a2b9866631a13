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
//! - Beside a [`Crowd`] on a slow API server, each [`Share`] gets only a ration of the shared slots, and fewer slots are
//!   reserved. A request whose ration is used up lets later ones of other shares pass.
//! - Choosing the next request skips only tenants that have requests in flight, however many are waiting.
//! - A waiter can be dropped at any time without leaking a queue entry or a slot.

mod crowd;

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use tokio::sync::oneshot;

use self::crowd::Crowd;
pub(super) use self::crowd::Share;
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

/// One value for each [`Share`], indexed by it.
type ByShare<T> = [T; Share::ALL.len()];

/// The slots, and the queue of requests that wait for one.
#[derive(Debug)]
pub(crate) struct Lanes {
    state: Mutex<State>,
    metrics: LaneMetrics,
}

#[derive(Debug)]
struct State {
    limit: Limit,
    crowd: Crowd,
    /// The number of shared slots in use.
    shared: ByShare<usize>,
    /// The number of reserved slots in use.
    reserved: usize,
    /// Exactly the tenants that have a request outstanding, in flight or waiting.
    tenants: BTreeMap<Arc<str>, Tenant>,
    /// The tenants that have a request that may start, in the order in which they get a shared slot.
    queues: ByShare<BTreeMap<QueueKey, Arc<str>>>,
    /// The entries of all those queues, first by their tenant's number of outstanding requests.
    reserve_queue: BTreeMap<(usize, QueueKey), (Arc<str>, Share)>,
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
    waiting: ByShare<BTreeMap<Rank, oneshot::Sender<Slot>>>,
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
    share: Share,
    tenant: Arc<str>,
    /// Whether this is a reserved slot.
    reserved: bool,
    is_upkeep: bool,
    /// The [`Limit::epoch`] when the slot was granted. Any number of overload responses from one epoch lower the limit
    /// only once.
    epoch: u64,
    signal: LoadSignal,
    server_latency: Option<Duration>,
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
        let state = State {
            limit,
            crowd: Crowd::default(),
            shared: ByShare::default(),
            reserved: 0,
            tenants: BTreeMap::new(),
            queues: ByShare::default(),
            reserve_queue: BTreeMap::new(),
            arrivals: 0,
        };
        Arc::new(Self { state: Mutex::new(state), metrics })
    }

    /// Waits for a slot that is never rationed. Cancel safe.
    pub(crate) fn enter(self: &Arc<Self>, ticket: &Ticket<'_>) -> impl Future<Output = Slot> {
        self.enter_as(ticket, Share::Pressing)
    }

    /// Waits for a slot from the ration of `share`. Cancel safe.
    pub(super) async fn enter_as(self: &Arc<Self>, ticket: &Ticket<'_>, share: Share) -> Slot {
        loop {
            let (granted, grant) = oneshot::channel();
            let entry = self.enqueue(ticket, share, granted);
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

    /// Sets a tenant's number of outstanding requests, for lanes whose user counts them without [`Outstanding`].
    pub(super) fn set_outstanding(&self, tenant: &Arc<str>, outstanding: usize) {
        self.lock().update_tenant(tenant, |tenant| tenant.outstanding = outstanding);
    }

    fn enqueue<'a>(&'a self, ticket: &'a Ticket<'a>, share: Share, granted: oneshot::Sender<Slot>) -> QueueEntry<'a> {
        let mut state = self.lock();
        state.arrivals += 1;
        let rank = (ticket.lane, ticket.class, state.arrivals);
        state.update_tenant(&ticket.namespace, |tenant| tenant.waiting[share as usize].insert(rank, granted));
        self.metrics.queued(ticket.lane).inc();
        QueueEntry { lanes: self, tenant: &ticket.namespace, share, rank }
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
        let Next { tenant, share, reserved } = state.next()?;
        let (rank @ (lane, ..), granted) = state.update_tenant(&tenant, |tenant| tenant.start_first(share))?;
        *state.in_use(share, reserved) += 1;
        self.metrics.queued(lane).dec();
        self.metrics.in_flight(lane).inc();
        let slot = Slot {
            lanes: self.clone(),
            lane,
            share,
            tenant,
            reserved,
            is_upkeep: is_upkeep(&rank),
            epoch: state.limit.epoch(),
            signal: LoadSignal::Unknown,
            server_latency: None,
        };
        Some((granted, slot))
    }

    fn release(self: &Arc<Self>, slot: &Slot) {
        {
            let mut state = self.lock();
            let has_waiters = !state.reserve_queue.is_empty();
            match slot.signal {
                LoadSignal::Fine => state.limit.on_response(has_waiters),
                LoadSignal::Congested => state.limit.on_congestion(slot.epoch),
                LoadSignal::Unknown => {}
            }
            if let Some(latency) = slot.server_latency {
                state.crowd.on_response(latency);
            }
            let in_use = state.in_use(slot.share, slot.reserved);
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

/// The request that gets a slot next: the first one of this share and tenant.
struct Next {
    tenant: Arc<str>,
    share: Share,
    /// Whether the slot is a reserved one.
    reserved: bool,
}

impl State {
    fn next(&self) -> Option<Next> {
        self.next_for_shared_slot().or_else(|| self.next_for_reserved_slot())
    }

    /// The first waiting request whose ration is not used up.
    fn next_for_shared_slot(&self) -> Option<Next> {
        if self.shared.iter().sum::<usize>() >= self.limit.shared() {
            return None;
        }
        let has_ration = |share: &Share| self.shared[*share as usize] < self.crowd.shared_slots(*share);
        let first_of = |share: Share| Some((self.queues[share as usize].first_key_value()?, share));
        let heads = Share::ALL.into_iter().filter(has_ration).filter_map(first_of);
        let ((_, tenant), share) = heads.min_by_key(|((key, _), _)| *key)?;
        Some(Next { tenant: tenant.clone(), share, reserved: false })
    }

    /// The first waiting tenant that has fewer requests in flight than there are free reserved slots.
    fn next_for_reserved_slot(&self) -> Option<Next> {
        let left = self.limit.reserved().min(self.crowd.reserved_slots()).saturating_sub(self.reserved);
        if left == 0 {
            return None;
        }
        let (_, (tenant, share)) = self.reserve_queue.iter().find(|((_, (_, in_flight, ..)), _)| *in_flight < left)?;
        Some(Next { tenant: tenant.clone(), share: *share, reserved: true })
    }

    /// The counter of the reserved slots in use, or of the shared ones that `share` uses.
    fn in_use(&mut self, share: Share, reserved: bool) -> &mut usize {
        if reserved { &mut self.reserved } else { &mut self.shared[share as usize] }
    }

    /// Applies `change` to a tenant, updates its positions in the queues, and removes the tenant if it is idle.
    fn update_tenant<T>(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Tenant) -> T) -> T {
        let tenant = self.tenants.entry(name.clone()).or_default();
        for (share, key) in tenant.queue_keys() {
            self.queues[share as usize].remove(&key);
            self.reserve_queue.remove(&(tenant.outstanding, key));
        }
        self.crowd.creating_tenants -= usize::from(tenant.creates > 0);

        let result = change(tenant);

        self.crowd.creating_tenants += usize::from(tenant.creates > 0);
        for (share, key) in tenant.queue_keys() {
            self.queues[share as usize].insert(key, name.clone());
            self.reserve_queue.insert((tenant.outstanding, key), (name.clone(), share));
        }
        if tenant.is_idle() {
            self.tenants.remove(name);
        }
        result
    }
}

impl Tenant {
    /// The tenant's key in the queue of each share of which it has a request that may start.
    fn queue_keys(&self) -> impl Iterator<Item = (Share, QueueKey)> {
        Share::ALL.into_iter().filter_map(|share| {
            let (rank @ &(lane, class, arrival), _) = self.waiting[share as usize].first_key_value()?;
            let is_held_back = is_upkeep(rank) && self.creates > 0 && self.upkeep_in_flight >= UPKEEP_BESIDE_CREATES;
            (!is_held_back).then_some((share, (lane, self.in_flight, class, arrival)))
        })
    }

    fn is_idle(&self) -> bool {
        self.in_flight == 0 && self.outstanding == 0 && self.waiting.iter().all(BTreeMap::is_empty)
    }

    /// Removes the first waiting request of `share` and counts it as in flight.
    fn start_first(&mut self, share: Share) -> Option<(Rank, oneshot::Sender<Slot>)> {
        let (rank, granted) = self.waiting[share as usize].pop_first()?;
        self.in_flight += 1;
        self.upkeep_in_flight += usize::from(is_upkeep(&rank));
        Some((rank, granted))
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
    /// Releases the slot. It adjusts the limit according to `signal`, and the rations according to `server_latency`.
    pub(crate) fn finish(mut self, signal: LoadSignal, server_latency: Option<Duration>) {
        self.signal = signal;
        self.server_latency = server_latency;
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
    share: Share,
    rank: Rank,
}

impl Drop for QueueEntry<'_> {
    fn drop(&mut self) {
        // The waiter is dropped after the lock is released.
        let remove = |tenant: &mut Tenant| tenant.waiting[self.share as usize].remove(&self.rank);
        let waiter = self.lanes.lock().update_tenant(self.tenant, remove);
        if waiter.is_some() {
            self.lanes.metrics.queued(self.rank.0).dec();
        }
    }
}

#[cfg(test)]
mod tests;

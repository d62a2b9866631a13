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
//! - Beside a [`Crowd`] on a slow API server, a [`Share`] can get only a ration of the shared slots. Beside a large
//!   one, or while the watch of Pods is behind, fewer slots are reserved too. A request whose ration is used up lets
//!   later ones of other shares pass. A tenant is rationed only from a response that was not prompt, until the next
//!   prompt one or until it is idle.
//! - Choosing the next request skips only tenants that have requests in flight, however many are waiting.
//! - A waiter can be dropped at any time without leaking a queue entry or a slot.

mod crowd;

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard};

use tokio::sync::oneshot;

use self::crowd::Crowd;
pub(super) use self::crowd::{Latency, Share};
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
    /// The number of shared slots in use, by the ration that they count against.
    shared: ByShare<usize>,
    /// The number of reserved slots in use.
    reserved: usize,
    /// Exactly the tenants that have a request outstanding, in flight or waiting.
    tenants: BTreeMap<Arc<str>, Tenant>,
    /// The requests that may start, by their ration and in the order in which they get a shared slot.
    queues: ByShare<BTreeMap<QueueKey, Head>>,
    /// The entries of all those queues, first by their tenant's number of outstanding requests.
    reserve_queue: BTreeMap<(usize, QueueKey), Head>,
    /// The arrival number of the last request.
    arrivals: u64,
}

/// The first waiting request of one share of one tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Head {
    tenant: Arc<str>,
    share: Share,
    /// What it counts against: its share, or [`Share::Pressing`] if its tenant is not slowed.
    ration: Share,
}

#[derive(Debug, Default)]
struct Tenant {
    /// Whether its latest response was not prompt.
    is_slowed: bool,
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
    ration: Share,
    tenant: Arc<str>,
    /// Whether this is a reserved slot.
    reserved: bool,
    is_upkeep: bool,
    /// The [`Limit::epoch`] when the slot was granted. Any number of overload responses from one epoch lower the limit
    /// only once.
    epoch: u64,
    signal: LoadSignal,
    latency: Option<Latency>,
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

    pub(super) fn set_pod_watch_behind(self: &Arc<Self>, is_behind: bool) {
        self.lock().crowd.is_pod_watch_behind = is_behind;
        self.grant();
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
        let (Head { tenant, share, ration }, reserved) = state.next()?;
        let (rank @ (lane, ..), granted) = state.update_tenant(&tenant, |tenant| tenant.start_first(share))?;
        *state.in_use(ration, reserved) += 1;
        self.metrics.queued(lane).dec();
        self.metrics.in_flight(lane).inc();
        let slot = Slot {
            lanes: self.clone(),
            lane,
            ration,
            tenant,
            reserved,
            is_upkeep: is_upkeep(&rank),
            epoch: state.limit.epoch(),
            signal: LoadSignal::Unknown,
            latency: None,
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
            if let Some(latency) = slot.latency {
                state.crowd.on_response(latency);
            }
            let is_slowed = slot.latency.map(|latency| !state.crowd.is_prompt(latency));
            let in_use = state.in_use(slot.ration, slot.reserved);
            *in_use = in_use.saturating_sub(1);
            state.update_tenant(&slot.tenant, |tenant| {
                tenant.is_slowed = is_slowed.unwrap_or(tenant.is_slowed);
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
    /// The next request that can get a slot, and whether that slot is a reserved one.
    fn next(&self) -> Option<(Head, bool)> {
        match self.next_for_shared_slot() {
            Some(head) => Some((head.clone(), false)),
            None => self.next_for_reserved_slot().map(|head| (head.clone(), true)),
        }
    }

    /// The first waiting request whose ration is not used up.
    fn next_for_shared_slot(&self) -> Option<&Head> {
        if self.shared.iter().sum::<usize>() >= self.limit.shared() {
            return None;
        }
        let has_room = |ration: &Share| self.shared[*ration as usize] < self.crowd.shared_slots(*ration);
        let open_queues = Share::ALL.into_iter().filter(has_room).map(|ration| &self.queues[ration as usize]);
        let (_, head) = open_queues.filter_map(BTreeMap::first_key_value).min_by_key(|(key, _)| *key)?;
        Some(head)
    }

    /// The first waiting request whose tenant has fewer in flight than there are free reserved slots.
    fn next_for_reserved_slot(&self) -> Option<&Head> {
        let left = self.limit.reserved().min(self.crowd.reserved_slots()).saturating_sub(self.reserved);
        if left == 0 {
            return None;
        }
        let (_, head) = self.reserve_queue.iter().find(|((_, (_, in_flight, ..)), _)| *in_flight < left)?;
        Some(head)
    }

    /// The counter of the reserved slots in use, or of the shared ones that count against `ration`.
    fn in_use(&mut self, ration: Share, reserved: bool) -> &mut usize {
        if reserved { &mut self.reserved } else { &mut self.shared[ration as usize] }
    }

    /// Applies `change` to a tenant, updates its positions in the queues, and removes the tenant if it is idle.
    fn update_tenant<T>(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Tenant) -> T) -> T {
        let tenant = self.tenants.entry(name.clone()).or_default();
        for (share, key) in tenant.queue_keys() {
            self.queues[tenant.ration_of(share) as usize].remove(&key);
            self.reserve_queue.remove(&(tenant.outstanding, key));
        }
        self.crowd.creating_tenants -= usize::from(tenant.creates > 0);

        let result = change(tenant);

        self.crowd.creating_tenants += usize::from(tenant.creates > 0);
        for (share, key) in tenant.queue_keys() {
            let head = Head { tenant: name.clone(), share, ration: tenant.ration_of(share) };
            self.reserve_queue.insert((tenant.outstanding, key), head.clone());
            self.queues[head.ration as usize].insert(key, head);
        }
        if tenant.is_idle() {
            self.tenants.remove(name);
        }
        result
    }
}

impl Tenant {
    /// The key of the first request of each share, if that request may start.
    fn queue_keys(&self) -> impl Iterator<Item = (Share, QueueKey)> {
        Share::ALL.into_iter().filter_map(|share| {
            let (rank @ &(lane, class, arrival), _) = self.waiting[share as usize].first_key_value()?;
            let is_held_back = is_upkeep(rank) && self.creates > 0 && self.upkeep_in_flight >= UPKEEP_BESIDE_CREATES;
            (!is_held_back).then_some((share, (lane, self.in_flight, class, arrival)))
        })
    }

    fn ration_of(&self, share: Share) -> Share {
        if self.is_slowed { share } else { Share::Pressing }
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
    /// Releases the slot. It adjusts the limit according to `signal`, and the rations according to `latency`.
    pub(super) fn finish(mut self, signal: LoadSignal, latency: Latency) {
        self.signal = signal;
        self.latency = Some(latency);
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

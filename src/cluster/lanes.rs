//! Who may send next: a bounded number of requests in flight, given out by priority.
//!
//! Invariants
//! - An eighth of the slots is kept, the others are open. In flight never exceeds the limit of the moment, except for what was in flight
//!   when it was cut, and the kept slots beside that.
//! - An open slot goes by the lane first, then to the namespace with the fewest in flight, then by the due instant (none is last), then
//!   to who came first.
//! - A kept slot goes in the same order, but only to a namespace with fewer in flight than kept slots are left: what a herd sends, or what
//!   hangs, in one namespace never holds up another's run or the record of it; and records pass the runs of a herd in these slots alone.
//! - Whoever is next is found without a look at those who wait: each tenant stands in line with its first request only.
//! - A waiter that is dropped, at any moment, leaves no trace: neither a place in the queue nor a slot.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::oneshot;

use super::limit::Limit;
use super::metrics::LaneMetrics;
use crate::model::WallTime;

/// What a request is for, most urgent first. A request travels in the lane of the most urgent request that its step is still
/// to send: a read or deletion that a creation waits for goes as [`Lane::Create`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Lane {
    /// Creation of a Job or Pod, and what it waits for.
    Create,
    /// Status writes and patches of Pods.
    Status,
    /// Deletions of Jobs and Pods.
    Delete,
    /// Reads that nobody waits for with something more urgent.
    Read,
    /// Events.
    Event,
}

impl Lane {
    const ALL: [Self; 5] = [Self::Create, Self::Status, Self::Delete, Self::Read, Self::Event];

    /// The value of the metrics' label `lane`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Status => "status",
            Self::Delete => "delete",
            Self::Read => "read",
            Self::Event => "event",
        }
    }
}

/// How urgent a request is, and for whom.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Urgency {
    /// Decides first.
    pub lane: Lane,
    /// The due instant that the request serves; inside a lane of one namespace earlier ones go first, `None` last.
    pub due: Option<WallTime>,
    /// The namespace: slots are shared out among them, so that none waits for a herd in another.
    pub tenant: Arc<str>,
}

/// Values of [`Urgency::due`] for requests that serve no particular run. They order a lane: [`due::FIRST`], the runs by
/// their scheduled time, [`due::PODS`], [`due::CLEANUP`], [`due::CRONJOB_STATUS`], and then the requests without a value.
pub(crate) mod due {
    use crate::model::WallTime;

    pub(crate) const FIRST: WallTime = WallTime::UNIX_EPOCH;
    /// The creation of a Pod, and the reads that it waits for. Only a Job can miss a starting deadline.
    pub(crate) const PODS: WallTime = after_all_runs(0);
    /// A deletion or a finalizer patch that has waited long. It holds one of a few permits of the write window, so behind
    /// the statuses, which need none, it would fall ever further behind.
    pub(crate) const CLEANUP: WallTime = after_all_runs(1);
    /// It goes before the statuses of Jobs, each of which causes another.
    pub(crate) const CRONJOB_STATUS: WallTime = after_all_runs(2);

    const fn after_all_runs(rank: i64) -> WallTime {
        const YEAR_100_000: i64 = 3_093_527_980_800;
        match WallTime::from_timestamp(YEAR_100_000 + rank, 0) {
            Some(time) => time,
            None => WallTime::MAX_UTC,
        }
    }
}

/// Place among the requests of a tenant: lane, due instant, order of arrival. No two are equal.
type Rank = (Lane, WallTime, u64);

/// Place of a tenant in the line: the lane of its first request, how many it has in flight, the rest of that request's rank.
type LineKey = (Lane, usize, WallTime, u64);

/// The slots and the queue for them.
#[derive(Debug)]
pub(crate) struct Lanes {
    state: Mutex<State>,
    metrics: LaneMetrics,
}

#[derive(Debug)]
struct State {
    limit: Limit,
    /// How many open slots are taken.
    open: usize,
    /// How many kept ones.
    kept: usize,
    /// Those with a request in flight or waiting, and no others.
    tenants: BTreeMap<Arc<str>, Tenant>,
    /// The tenants that wait, each by its first request.
    line: BTreeMap<LineKey, Arc<str>>,
    arrivals: u64,
}

#[derive(Debug, Default)]
struct Tenant {
    in_flight: usize,
    waiting: BTreeMap<Rank, oneshot::Sender<Slot>>,
}

/// The right to have one request in flight; given back when dropped.
#[derive(Debug)]
pub(crate) struct Slot {
    lanes: Arc<Lanes>,
    lane: Lane,
    tenant: Arc<str>,
    /// Whether it is one of those that are kept.
    kept: bool,
    /// The limit's epoch when the slot was granted: a burst of refusals of one epoch cuts the limit once.
    epoch: u64,
    verdict: Verdict,
}

/// What the answer to a request says about the server's load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It answered in time.
    Fine,
    /// It refused for load.
    Congested,
    /// Nothing is known: no answer came in time, the request was given up, or the connection failed.
    Unknown,
}

impl Lanes {
    pub(crate) fn new(limit: Limit, metrics: LaneMetrics) -> Arc<Self> {
        metrics.limit.set(limit.current().try_into().unwrap_or(i64::MAX));
        let (tenants, line) = (BTreeMap::new(), BTreeMap::new());
        let state = State { limit, open: 0, kept: 0, tenants, line, arrivals: 0 };
        Arc::new(Self { state: Mutex::new(state), metrics })
    }

    /// Waits for a slot. May be dropped at any time.
    pub(crate) async fn enter(self: &Arc<Self>, urgency: &Urgency) -> Slot {
        loop {
            let (granted, grant) = oneshot::channel();
            let place = self.queue(urgency, granted);
            self.grant();
            // The sender lives in the queue until it sends, so an error cannot happen while the place is held; asking anew is
            // right all the same.
            if let Ok(slot) = grant.await {
                return slot;
            }
            drop(place);
        }
    }

    fn queue<'a>(&'a self, urgency: &'a Urgency, granted: oneshot::Sender<Slot>) -> Place<'a> {
        let mut state = self.lock();
        state.arrivals += 1;
        let rank = (urgency.lane, urgency.due.unwrap_or(WallTime::MAX_UTC), state.arrivals);
        state.change(&urgency.tenant, |tenant| tenant.waiting.insert(rank, granted));
        self.metrics.queued(urgency.lane).inc();
        Place { lanes: self, tenant: &urgency.tenant, rank }
    }

    /// Hands free slots to whoever is next.
    fn grant(self: &Arc<Self>) {
        while let Some((granted, slot)) = self.take_next() {
            // Outside the lock: a slot that nobody takes any more is dropped here and comes back through `release`.
            drop(granted.send(slot));
        }
    }

    fn take_next(self: &Arc<Self>) -> Option<(oneshot::Sender<Slot>, Slot)> {
        let mut state = self.lock();
        let (lane, tenant, kept) = state.next()?;
        let granted = state.change(&tenant, Tenant::send_first)?;
        *state.taken(kept) += 1;
        self.metrics.queued(lane).dec();
        self.metrics.in_flight(lane).inc();
        let epoch = state.limit.epoch();
        Some((granted, Slot { lanes: self.clone(), lane, tenant, kept, epoch, verdict: Verdict::Unknown }))
    }

    fn release(self: &Arc<Self>, slot: &Slot) {
        {
            let mut state = self.lock();
            let somebody_waits = !state.line.is_empty();
            match slot.verdict {
                Verdict::Fine => state.limit.on_answer(somebody_waits),
                Verdict::Congested => state.limit.on_congestion(slot.epoch),
                Verdict::Unknown => {}
            }
            let taken = state.taken(slot.kept);
            *taken = taken.saturating_sub(1);
            state.change(&slot.tenant, |tenant| tenant.in_flight = tenant.in_flight.saturating_sub(1));
            self.metrics.in_flight(slot.lane).dec();
            self.metrics.limit.set(state.limit.current().try_into().unwrap_or(i64::MAX));
        }
        self.grant();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Whose turn it is, if a slot is free for them, and whether that is a kept one.
    fn next(&self) -> Option<(Lane, Arc<str>, bool)> {
        let kept = self.open >= self.limit.open();
        let first = if kept { self.first_with_few() } else { self.line.first_key_value() };
        first.map(|(&(lane, ..), tenant)| (lane, tenant.clone(), kept))
    }

    /// The first in line with fewer in flight than kept slots are left.
    fn first_with_few(&self) -> Option<(&LineKey, &Arc<str>)> {
        let left = self.limit.kept().saturating_sub(self.kept);
        let turn = |lane: Lane, in_flight: usize| -> LineKey { (lane, in_flight, WallTime::MIN_UTC, 0) };
        Lane::ALL.into_iter().find_map(|lane| self.line.range(turn(lane, 0)..turn(lane, left)).next())
    }

    /// How many slots are taken, of those kept or of the open ones.
    fn taken(&mut self, kept: bool) -> &mut usize {
        if kept { &mut self.kept } else { &mut self.open }
    }

    /// Changes what is known of a tenant, and its place in the line accordingly.
    fn change<T>(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Tenant) -> T) -> T {
        let tenant = self.tenants.entry(name.clone()).or_default();
        if let Some(turn) = tenant.turn() {
            self.line.remove(&turn);
        }
        let result = change(tenant);
        if let Some(turn) = tenant.turn() {
            self.line.insert(turn, name.clone());
        } else if tenant.in_flight == 0 {
            self.tenants.remove(name);
        }
        result
    }
}

impl Tenant {
    /// Its place in the line, if anything of it waits.
    fn turn(&self) -> Option<LineKey> {
        self.waiting.first_key_value().map(|(&(lane, due, arrival), _)| (lane, self.in_flight, due, arrival))
    }

    /// Its first request goes from those that wait to those in flight.
    fn send_first(&mut self) -> Option<oneshot::Sender<Slot>> {
        let (_, granted) = self.waiting.pop_first()?;
        self.in_flight += 1;
        Some(granted)
    }
}

impl Slot {
    /// Gives the slot back and says what was learned.
    pub(crate) fn finish(mut self, verdict: Verdict) {
        self.verdict = verdict;
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let lanes = self.lanes.clone();
        lanes.release(self);
    }
}

/// A place in the queue, left when dropped.
struct Place<'a> {
    lanes: &'a Lanes,
    tenant: &'a Arc<str>,
    rank: Rank,
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        // The waiter is dropped after the lock is released.
        let waiter = self.lanes.lock().change(self.tenant, |tenant| tenant.waiting.remove(&self.rank));
        if waiter.is_some() {
            self.lanes.metrics.queued(self.rank.0).dec();
        }
    }
}

#[cfg(test)]
mod tests;

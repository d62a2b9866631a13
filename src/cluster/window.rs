//! The write window: limits concurrent writes that pass admission webhooks to what the webhooks have recently handled.
//!
//! A webhook sends no 429. It queues requests until they time out, so the limit has to come from latency.
//!
//! - A *flow* is one kind of write in one namespace, which is how webhooks are usually selected.
//! - Each timely response earns a *credit*: one more concurrent request, for twice the flow's lowest latency plus
//!   [`QUEUE_DELAY`]. Concurrency doubles with each round trip until requests queue, and is gone after an idle period.
//! - The first response of a flow credits its kind of write instead. Idle flows use those credits, so that a burst
//!   with one CronJob in each namespace speeds up too.
//! - A request without a credit needs one of [`PROBES`] permits that all flows share. [`RESERVED`] more are for idle
//!   flows that are not known to be slow, so that a webhook that hangs for one namespace delays no other.
//! - A timeout or a very slow response cancels the credits.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::lanes::{Lane, Urgency};
use super::metrics::LaneMetrics;
use crate::clock::Clock;
use crate::model::{Flavor, WallTime};

/// With [`RESERVED`] and [`LONGEST_CREDIT`], this keeps a serial webhook of 1 s below the default timeout of 10 s.
const PROBES: usize = 4;
const RESERVED: usize = 2;
const QUEUE_DELAY: Duration = Duration::from_millis(500);
const LONGEST_CREDIT: Duration = Duration::from_secs(2);
/// The lowest `timeoutSeconds` of a webhook. A faster failure is no timeout.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(1);
/// With `failurePolicy: Ignore` a timeout looks like a success, and only its latency shows it.
const SLOW: Duration = Duration::from_secs(5);
/// How long an idle flow stays known as slow.
const SLOW_FOR: Duration = Duration::from_secs(600);

/// A kind of write, as the rules of a webhook select it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WriteKind {
    CreateJob(Flavor),
    PatchJob(Flavor),
    DeleteJob(Flavor),
    PatchCronJob(Flavor),
    CreatePod,
    PatchPod,
    DeletePod,
}

/// Order within a flow: lane, scheduled time, arrival.
type Rank = (Lane, WallTime, u64);

/// Order among flows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    in_flight: usize,
    slow: bool,
    lane: Lane,
    /// Renewed with each permit, so that flows take turns.
    ticket: u64,
}

pub(super) struct Window {
    clock: Clock,
    state: Mutex<State>,
    metrics: LaneMetrics,
}

#[derive(Default)]
struct State {
    kinds: BTreeMap<WriteKind, Flows>,
    probes: usize,
    tickets: u64,
    next_sweep: Option<Instant>,
}

/// The flows of one kind of write, by namespace.
#[derive(Default)]
struct Flows {
    flows: BTreeMap<Arc<str>, Flow>,
    waiting: BTreeMap<Position, Arc<str>>,
    credits: Credits,
}

#[derive(Default)]
struct Flow {
    waiting: BTreeMap<Rank, oneshot::Sender<Permit>>,
    in_flight: usize,
    credits: Credits,
    lowest_latency: Option<Duration>,
    slow: bool,
    ticket: u64,
    keep_until: Option<Instant>,
}

#[derive(Default)]
struct Credits {
    expiries: BinaryHeap<Reverse<Instant>>,
    used: usize,
}

#[derive(Clone, Copy)]
enum Source {
    Flow,
    Kind,
    Probe,
}

/// Allows one write. Returned when dropped.
pub(super) struct Permit {
    window: Arc<Window>,
    kind: WriteKind,
    namespace: Arc<str>,
    source: Source,
    response: Option<(u16, Duration)>,
}

impl Window {
    pub(super) fn new(clock: Clock, metrics: LaneMetrics) -> Arc<Self> {
        Arc::new(Self { clock, state: Mutex::default(), metrics })
    }

    /// Waits for a permit. Cancel safe.
    pub(super) async fn enter(self: &Arc<Self>, kind: WriteKind, urgency: &Urgency) -> Permit {
        loop {
            let (sender, receiver) = oneshot::channel();
            let rank = self.lock().enqueue(kind, urgency, sender, self.clock.mono());
            self.metrics.queued(urgency.lane).inc();
            let _waiter = Waiter { window: self, kind, urgency, rank };
            self.grant(kind, &urgency.tenant);
            if let Ok(permit) = receiver.await {
                return permit;
            }
        }
    }

    /// Hands out the permits that are available after a change to one flow.
    fn grant(self: &Arc<Self>, kind: WriteKind, namespace: &Arc<str>) {
        loop {
            let mut state = self.lock();
            let Some((kind, namespace, source)) = state.next(kind, namespace, self.clock.mono()) else { return };
            let Some(sender) = state.take(kind, &namespace, source) else { return };
            // An unclaimed permit is dropped here, which takes the lock again.
            drop(state);
            drop(sender.send(Permit { window: self.clone(), kind, namespace, source, response: None }));
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn enqueue(&mut self, kind: WriteKind, urgency: &Urgency, sender: oneshot::Sender<Permit>, now: Instant) -> Rank {
        self.sweep(now);
        self.tickets += 1;
        let ticket = self.tickets;
        let rank = (urgency.lane, urgency.due.unwrap_or(WallTime::MAX_UTC), ticket);
        self.kinds.entry(kind).or_default().update(&urgency.tenant, |flow, _| {
            if flow.waiting.is_empty() {
                flow.ticket = ticket;
            }
            flow.waiting.insert(rank, sender);
        });
        rank
    }

    /// Forgets idle flows.
    fn sweep(&mut self, now: Instant) {
        if self.next_sweep <= Some(now) {
            self.next_sweep = Some(now + LONGEST_CREDIT);
            for Flows { flows, .. } in self.kinds.values_mut() {
                flows.retain(|_, flow| flow.in_flight > 0 || !flow.waiting.is_empty() || flow.keep_until > Some(now));
            }
        }
    }

    /// The flow that may send next. Only the given flow and its kind can have gained credits.
    fn next(&mut self, kind: WriteKind, namespace: &Arc<str>, now: Instant) -> Option<(WriteKind, Arc<str>, Source)> {
        let Flows { flows, waiting, credits } = self.kinds.get_mut(&kind)?;
        if flows.get_mut(namespace).is_some_and(|flow| flow.credits.has_spare(now) && !flow.waiting.is_empty()) {
            return Some((kind, namespace.clone(), Source::Flow));
        }
        if credits.has_spare(now)
            && let Some((_, idle)) = waiting.first_key_value().filter(|(position, _)| position.is_idle())
        {
            return Some((kind, idle.clone(), Source::Kind));
        }
        let heads = self.kinds.iter().filter_map(|(kind, flows)| Some((flows.waiting.first_key_value()?, kind)));
        let ((position, namespace), kind) = heads.min()?;
        let allowed = if position.is_idle() { PROBES + RESERVED } else { PROBES };
        (self.probes < allowed).then(|| (*kind, namespace.clone(), Source::Probe))
    }

    fn take(&mut self, kind: WriteKind, namespace: &Arc<str>, source: Source) -> Option<oneshot::Sender<Permit>> {
        self.tickets += 1;
        self.kinds.get_mut(&kind)?.update(namespace, |flow, shared| {
            let (_, sender) = flow.waiting.pop_first()?;
            flow.in_flight += 1;
            flow.ticket = self.tickets;
            *source.counter(flow, shared, &mut self.probes) += 1;
            Some(sender)
        })
    }

    fn release(&mut self, permit: &Permit, now: Instant) {
        self.kinds.entry(permit.kind).or_default().update(&permit.namespace, |flow, shared| {
            flow.in_flight -= 1;
            *permit.source.counter(flow, shared, &mut self.probes) -= 1;
            if let Some((code, latency)) = permit.response {
                flow.on_response(shared, code, latency, now);
            }
        });
    }
}

impl Flows {
    /// Changes a flow and keeps its position among the waiting flows current.
    fn update<T>(&mut self, namespace: &Arc<str>, change: impl FnOnce(&mut Flow, &mut Credits) -> T) -> T {
        let flow = self.flows.entry(namespace.clone()).or_default();
        if let Some(position) = flow.position() {
            self.waiting.remove(&position);
        }
        let result = change(flow, &mut self.credits);
        if let Some(position) = flow.position() {
            self.waiting.insert(position, namespace.clone());
        }
        result
    }
}

impl Flow {
    fn position(&self) -> Option<Position> {
        let (&(lane, ..), _) = self.waiting.first_key_value()?;
        Some(Position { in_flight: self.in_flight, slow: self.slow, lane, ticket: self.ticket })
    }

    fn on_response(&mut self, shared: &mut Credits, code: u16, latency: Duration, now: Instant) {
        let timed_out = matches!(code, 0 | 500..) && latency >= SHORTEST_TIMEOUT;
        self.slow = timed_out || latency >= SLOW;
        self.keep_until = Some(now + if self.slow { SLOW_FOR } else { LONGEST_CREDIT });
        // A late response is timely only if the flow is known to be that slow. Otherwise it may have queued.
        let is_timely =
            latency < LONGEST_CREDIT || self.lowest_latency.is_some_and(|lowest| latency <= lowest + QUEUE_DELAY);
        let credits = if self.lowest_latency.is_none() { shared } else { &mut self.credits };
        let lowest = self.lowest_latency.map_or(latency, |lowest| lowest.min(latency));
        self.lowest_latency = Some(lowest);
        if self.slow {
            credits.expiries.clear();
        } else if is_timely {
            credits.expiries.push(Reverse(now + (2 * lowest + QUEUE_DELAY).min(LONGEST_CREDIT)));
        }
    }
}

impl Position {
    fn is_idle(&self) -> bool {
        self.in_flight == 0 && !self.slow
    }
}

impl Credits {
    fn has_spare(&mut self, now: Instant) -> bool {
        while self.expiries.peek().is_some_and(|Reverse(expiry)| *expiry <= now) {
            self.expiries.pop();
        }
        self.used < self.expiries.len()
    }
}

impl Source {
    fn counter<'a>(self, flow: &'a mut Flow, shared: &'a mut Credits, probes: &'a mut usize) -> &'a mut usize {
        match self {
            Self::Flow => &mut flow.credits.used,
            Self::Kind => &mut shared.used,
            Self::Probe => probes,
        }
    }
}

impl Permit {
    /// Returns the permit with the HTTP status of the write (0 without a response) and its latency.
    pub(super) fn finish(mut self, code: u16, latency: Duration) {
        self.response = Some((code, latency));
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.window.lock().release(self, self.window.clock.mono());
        self.window.grant(self.kind, &self.namespace);
    }
}

/// Removes a request from its flow's queue when dropped.
struct Waiter<'a> {
    window: &'a Window,
    kind: WriteKind,
    urgency: &'a Urgency,
    rank: Rank,
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.window.metrics.queued(self.urgency.lane).dec();
        if let Some(flows) = self.window.lock().kinds.get_mut(&self.kind) {
            flows.update(&self.urgency.tenant, |flow, _| flow.waiting.remove(&self.rank));
        }
    }
}

#[cfg(test)]
mod tests;

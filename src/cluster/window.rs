//! The write window, which limits concurrent writes that pass admission webhooks to what the webhooks have recently
//! handled.
//!
//! An overloaded webhook does not cause a 429. It queues requests until they time out, so the limit has to be derived
//! from latency. A write gets its [`Permit`] from [`Window::enter`]; start reading there.
//!
//! - A *flow* is one kind of write in one namespace, because that is how webhooks usually select requests.
//! - Each timely response earns its flow a *credit*, which allows one more concurrent request. A credit expires after
//!   twice the flow's lowest latency plus [`QUEUE_DELAY`]. So concurrency doubles with each round trip until requests
//!   queue, and starts low again after an idle period.
//! - The first response of a flow instead earns part of a *shared credit* for its kind of write. Flows with no request
//!   in flight use those, so that a burst with one CronJob in each namespace speeds up too. The latency of one
//!   namespace is a poor predictor for the next. Therefore shared credits grow slowly, new flows start in shuffled
//!   order, and a first request that takes much longer than the others cancels the shared credits.
//! - A request without a credit is a *probe*, and needs one of [`PROBES`] permits that all flows share. [`RESERVED`]
//!   more are for idle flows that are not known to be slow, so that a webhook that hangs for one namespace delays no
//!   other.
//! - However many probes the writes to Pods hold, the writes to Jobs and CronJobs get one, or [`RESERVED`] for idle
//!   flows, and the other way round. A webhook on Pods thus holds up no Job.
//! - A flow that has a run with a starting deadline, and no response faster than [`SLOW`], gets *extra* probes, until
//!   the writes to Jobs and CronJobs hold [`DEADLINE_PROBES`]. Only busy or slow flows of Pods give up probes for them.
//! - The flows of one namespace can hold all of those. An idle flow of another namespace then gets one more.
//! - Every second probe goes to the idle flow whose namespace has the smallest backlog, so that a single run does not
//!   wait for hundreds of busy namespaces. Every fourth goes to the one with the largest, which would otherwise wait for
//!   the first responses of all the others. The rest go round, so that none starves.
//! - Idle flows can take all probes for as long as they keep coming. So one slow flow at a time gets a probe like an idle
//!   one, once it has waited for [`OVERDUE_AFTER`].
//! - A timeout or a very slow response cancels the credits.

mod credits;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use self::credits::{Credits, FirstRequest, SharedCredits};
use super::metrics::LaneMetrics;
use super::ticket::{Lane, Ticket, WriteKind};
use crate::clock::Clock;
use crate::model::Class;
use crate::util::lock::Mutex;

/// The number of concurrent writes without a credit. Together with the other probes and [`LONGEST_CREDIT`], this
/// keeps a webhook that handles one request at a time, in 1 s each, below the default timeout of 10 s.
const PROBES: usize = 4;
/// Additional probes, only for flows that have no request in flight and are not known to be slow.
const RESERVED: usize = 2;
/// The built-in CronJob controller has this many workers. With fewer, a slow webhook would cost runs that it starts.
const DEADLINE_PROBES: usize = 5;
/// How long a write waits at least before it asks for an extra probe. By then a serial webhook that can take [`PROBES`]
/// requests within its timeout has responded.
const EXTRA_AFTER: Duration = Duration::from_millis(2500);
/// The limit for all probes together.
const MOST_PROBES: usize = PROBES + 2 * RESERVED;
/// How far a response may exceed its flow's lowest latency before it is assumed to have been queued.
const QUEUE_DELAY: Duration = Duration::from_millis(500);
/// The longest lifetime of a credit.
const LONGEST_CREDIT: Duration = Duration::from_secs(2);
/// The lowest `timeoutSeconds` that a webhook can have. A faster failure is not a timeout.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(1);
/// A response this slow is treated as a timeout, because with `failurePolicy: Ignore` a webhook timeout looks like a
/// success.
const SLOW: Duration = Duration::from_secs(5);
/// How long an idle flow is remembered as slow.
const SLOW_FOR: Duration = Duration::from_secs(600);
/// How long an idle flow is remembered as slower than the others. It covers a daily schedule.
const LAGGING_FOR: Duration = Duration::from_secs(25 * 3600);
/// How long a slow flow yields to idle ones.
const OVERDUE_AFTER: Duration = Duration::from_secs(10);
/// New flows that arrive within this time start in shuffled order, because namespaces with similar names tend to share
/// webhooks.
const ROUND: Duration = Duration::from_secs(1);

/// Order within a flow: lane, class, arrival.
type Rank = (Lane, Class, u64);

/// Order of the idle flows: lane, the backlog of the namespace, position.
type BacklogRank = (Lane, usize, Position);

/// The order in which waiting flows get a permit. The lowest goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    in_flight: usize,
    slow: bool,
    lane: Lane,
    turn: FlowTurn,
}

/// A flow's position in the round robin. It is renewed with each permit, which moves the flow to the back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct FlowTurn {
    /// When its [`ROUND`] began.
    round: Option<Instant>,
    /// A hash of the namespace for a new flow, otherwise 0.
    shuffle: u64,
    sequence: u64,
}

/// Grants the permits for writes that pass admission webhooks.
pub(super) struct Window {
    clock: Clock,
    state: Mutex<State>,
    metrics: LaneMetrics,
}

#[derive(Default)]
struct State {
    kinds: BTreeMap<WriteKind, Flows>,
    /// The number of probes in flight, for each namespace that has any.
    probes_by_namespace: BTreeMap<Arc<str>, usize>,
    last_turn: FlowTurn,
    /// Counts the probes modulo four, to vary the order in which flows get them.
    probe_in_cycle: u8,
    next_sweep: Option<Instant>,
}

/// The flows of one kind of write, by namespace.
#[derive(Default)]
struct Flows {
    flows: BTreeMap<Arc<str>, Flow>,
    /// The namespaces that have a waiting write, in the order in which they are served.
    waiting: BTreeMap<Position, Arc<str>>,
    /// Those of them that want an extra probe.
    with_deadline: BTreeMap<Position, Arc<str>>,
    /// Those of them that are idle, by lane and the backlog of their namespace.
    idle_by_backlog: BTreeMap<BacklogRank, Arc<str>>,
    credits: SharedCredits,
    /// The number of probes in flight, without the extra ones.
    probes: usize,
    extra_probes: usize,
}

/// One kind of write in one namespace.
#[derive(Default)]
struct Flow {
    waiting: BTreeMap<Rank, oneshot::Sender<Permit>>,
    with_deadline: BTreeSet<Rank>,
    in_flight: usize,
    credits: Credits,
    lowest_latency: Option<Duration>,
    slow: bool,
    /// The flow's first request took much longer than those of other flows, and none has been fast since.
    lagging: bool,
    turn: FlowTurn,
    /// The highest [`Ticket::namespace_backlog`] since the flow last had no waiting write.
    backlog: usize,
    /// Until when the flow is remembered once it is idle.
    keep_until: Option<Instant>,
}

/// What a permit is charged to: a credit of the flow, a shared credit of its kind of write, or a probe.
#[derive(Clone, Copy)]
enum Source {
    Flow,
    Kind,
    Probe,
    ExtraProbe,
}

/// Allows one write. Dropping it releases the permit.
pub(super) struct Permit {
    window: Arc<Window>,
    kind: WriteKind,
    namespace: Arc<str>,
    source: Source,
    is_scarce: bool,
    /// Set if the flow has had no response yet. Identifies the request among the first requests of its kind of write.
    first: Option<FirstRequest>,
    response: Option<(u16, Duration)>,
}

impl Window {
    pub(super) fn new(clock: Clock, metrics: LaneMetrics) -> Arc<Self> {
        Arc::new(Self { clock, state: Mutex::default(), metrics })
    }

    /// Waits for a permit. Cancel safe.
    pub(super) async fn enter(self: &Arc<Self>, kind: WriteKind, ticket: &Ticket<'_>) -> Permit {
        loop {
            let (sender, mut receiver) = oneshot::channel();
            let rank = self.lock().enqueue(kind, ticket, sender, self.clock.mono());
            self.metrics.queued(ticket.lane).inc();
            let _waiter = Waiter { window: self, kind, ticket, rank };
            self.grant(kind, &ticket.namespace);
            if let Some(until_near) = ticket.until_near_deadline(&self.clock) {
                let patience = until_near.max(EXTRA_AFTER);
                // Boxed, so that the timer does not enlarge the futures of other writes.
                match Box::pin(timeout(patience, &mut receiver)).await {
                    Ok(Ok(permit)) => return permit,
                    Ok(Err(_closed)) => continue,
                    Err(_elapsed) => self.ask_for_extra_probe(kind, &ticket.namespace, rank),
                }
            }
            if let Ok(permit) = receiver.await {
                return permit;
            }
        }
    }

    fn ask_for_extra_probe(self: &Arc<Self>, kind: WriteKind, namespace: &Arc<str>, rank: Rank) {
        self.lock().kinds.entry(kind).or_default().update(namespace, |flow, _| {
            if flow.waiting.contains_key(&rank) {
                flow.with_deadline.insert(rank);
            }
        });
        self.grant(kind, namespace);
    }

    /// Whether the last write of this kind in this namespace timed out, or nearly did.
    pub(super) fn is_slow(&self, kind: WriteKind, namespace: &str) -> bool {
        let state = self.lock();
        let flow = state.kinds.get(&kind).and_then(|flows| flows.flows.get(namespace));
        flow.is_some_and(|flow| flow.slow)
    }

    /// Hands out the permits that are available after a change to one flow.
    fn grant(self: &Arc<Self>, kind: WriteKind, namespace: &Arc<str>) {
        loop {
            let mut state = self.lock();
            let now = self.clock.mono();
            let Some((kind, namespace, source)) = state.next(kind, namespace, now) else { return };
            let is_scarce = match source {
                Source::Flow => false,
                Source::Kind | Source::ExtraProbe => true,
                Source::Probe => state.probes_in_use(|_| true) >= PROBES,
            };
            let Some((sender, first)) = state.take(kind, &namespace, source, now) else { return };
            // Unlock first: if the waiter is gone, the permit is dropped below, which takes the lock again.
            drop(state);
            let window = self.clone();
            drop(sender.send(Permit { window, kind, namespace, source, is_scarce, first, response: None }));
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    fn enqueue(&mut self, kind: WriteKind, ticket: &Ticket<'_>, sender: oneshot::Sender<Permit>, now: Instant) -> Rank {
        self.sweep(now);
        let turn = self.next_turn(now);
        let rank = (ticket.lane, ticket.class, turn.sequence);
        self.kinds.entry(kind).or_default().update(&ticket.namespace, |flow, _| {
            if flow.waiting.is_empty() {
                flow.turn = turn;
                flow.backlog = 0;
            }
            flow.backlog = flow.backlog.max(ticket.namespace_backlog);
            flow.waiting.insert(rank, sender);
        });
        rank
    }

    fn next_turn(&mut self, now: Instant) -> FlowTurn {
        let round = self.last_turn.round.filter(|began| now < *began + ROUND).or(Some(now));
        self.last_turn = FlowTurn { round, shuffle: 0, sequence: self.last_turn.sequence + 1 };
        self.last_turn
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
        let Flows { flows, waiting, credits, .. } = self.kinds.get_mut(&kind)?;
        if flows.get_mut(namespace).is_some_and(|flow| flow.credits.has_spare(now) && !flow.waiting.is_empty()) {
            return Some((kind, namespace.clone(), Source::Flow));
        }
        if credits.earned.has_spare(now)
            && let Some((_, idle)) = waiting.first_key_value().filter(|(position, _)| position.is_idle())
        {
            return Some((kind, idle.clone(), Source::Kind));
        }
        if let Some((kind, namespace)) = self.overdue_prober(now).or_else(|| self.next_prober()) {
            return Some((kind, namespace, Source::Probe));
        }
        let heads = self.kinds.iter().filter_map(|(kind, flows)| Some((flows.with_deadline.first_key_value()?, kind)));
        let ((_, namespace), kind) = heads.filter(|(_, kind)| self.leaves_reserve(**kind)).min()?;
        Some((*kind, namespace.clone(), Source::ExtraProbe))
    }

    /// The slow flow that is first in turn among those that are overdue, if no slow flow holds a probe and one is free.
    fn overdue_prober(&self, now: Instant) -> Option<(WriteKind, Arc<str>)> {
        let is_slow_and_sending = |namespace: &Arc<str>| {
            let mut flows = self.kinds.values().filter_map(|flows| flows.flows.get(namespace));
            flows.any(|flow| flow.yields_to_idle() && flow.in_flight > 0)
        };
        if self.probes_by_namespace.keys().any(is_slow_and_sending) {
            return None;
        }
        let heads = self.kinds.iter().filter_map(|(kind, flows)| Some((flows.first_overdue(now)?, kind)));
        let may_probe = |kind, position: &Position| self.may_probe(kind, &Position { slow: false, ..*position });
        let ((_, namespace), kind) = heads.filter(|((position, _), kind)| may_probe(**kind, position)).min()?;
        Some((*kind, namespace.clone()))
    }

    /// The flow that gets a probe, if one is free. Only probes follow the backlog. Shared credits keep the shuffled
    /// order, because all namespaces behind one slow webhook may have the smallest.
    fn next_prober(&mut self) -> Option<(WriteKind, Arc<str>)> {
        let heads = self.kinds.iter().filter_map(|(kind, flows)| Some((flows.waiting.first_key_value()?, kind)));
        let next = heads.filter(|((position, _), kind)| self.may_probe(**kind, position)).min();
        let ((_, namespace), kind) = next.or_else(|| self.next_beside_sole_prober())?;
        let in_turn = (*kind, namespace.clone());

        self.probe_in_cycle = (self.probe_in_cycle + 1) % 4;
        let preferred = match self.probe_in_cycle {
            1 | 3 => self.smallest_prober(),
            0 => self.largest_prober(),
            _ => None,
        };
        preferred.or(Some(in_turn))
    }

    /// The idle flow of any kind whose namespace has the smallest backlog, among those for which a probe is free.
    fn smallest_prober(&self) -> Option<(WriteKind, Arc<str>)> {
        let heads =
            self.kinds.iter().filter_map(|(kind, flows)| Some((flows.idle_by_backlog.first_key_value()?, kind)));
        let ((_, namespace), kind) =
            heads.filter(|(((.., position), _), kind)| self.may_probe(**kind, position)).min()?;
        Some((*kind, namespace.clone()))
    }

    /// Like [`Self::smallest_prober`], with the largest backlog. The most urgent lane still goes first.
    fn largest_prober(&self) -> Option<(WriteKind, Arc<str>)> {
        let heads = self.kinds.iter().filter_map(|(kind, flows)| Some((flows.largest_idle()?, kind)));
        let allowed = heads.filter(|(((.., position), _), kind)| self.may_probe(**kind, position));
        let ((_, namespace), kind) = allowed.min_by_key(|(((lane, backlog, _), _), _)| (*lane, Reverse(*backlog)))?;
        Some((*kind, namespace.clone()))
    }

    /// If one namespace holds all probes, the first idle flow of any other.
    fn next_beside_sole_prober(&self) -> Option<((&Position, &Arc<str>), &WriteKind)> {
        let (sole, probes) = self.probes_by_namespace.first_key_value()?;
        if *probes < self.probes_in_use(|_| true) {
            return None;
        }
        let first_of_others = self.kinds.iter().filter_map(|(kind, flows)| {
            let (position, namespace) = flows.waiting.iter().find(|(_, namespace)| *namespace != sole)?;
            position.is_idle().then_some(((position, namespace), kind))
        });
        first_of_others.min()
    }

    fn may_probe(&self, kind: WriteKind, position: &Position) -> bool {
        let (all, alike) = (self.probes_in_use(|_| true), self.probes_like(kind));
        let extra: usize = self.kinds.values().map(|flows| flows.extra_probes).sum();
        let regular = all - extra;
        if position.is_idle() {
            alike < RESERVED || regular < PROBES + RESERVED && all < MOST_PROBES
        } else if kind.is_for_pods() {
            alike == 0 || all < PROBES
        } else {
            let has_regular_probe = alike == extra || regular < PROBES;
            alike == 0 || has_regular_probe && self.leaves_reserve(kind)
        }
    }

    /// Whether an idle flow can still get a probe after one more for this `kind` of write.
    fn leaves_reserve(&self, kind: WriteKind) -> bool {
        self.probes_like(kind) < DEADLINE_PROBES && self.probes_in_use(|_| true) + 1 < MOST_PROBES
    }

    /// The number of probes in flight for Pods if `kind` is a write to Pods, and otherwise for Jobs and CronJobs.
    fn probes_like(&self, kind: WriteKind) -> usize {
        self.probes_in_use(|other| other.is_for_pods() == kind.is_for_pods())
    }

    /// The number of probes in flight for the `selected` kinds of write. Requests whose shared credit has expired or
    /// was cancelled count too, because they are just as likely to overload a webhook.
    fn probes_in_use(&self, selected: impl Fn(WriteKind) -> bool) -> usize {
        let kinds = self.kinds.iter().filter(|(kind, _)| selected(**kind));
        kinds.map(|(_, flows)| flows.probes + flows.extra_probes + flows.credits.earned.overdrawn()).sum()
    }

    /// Starts the first waiting write of a flow, and charges it to `source`.
    fn take(
        &mut self,
        kind: WriteKind,
        namespace: &Arc<str>,
        source: Source,
        now: Instant,
    ) -> Option<(oneshot::Sender<Permit>, Option<FirstRequest>)> {
        let turn = self.next_turn(now);
        let flows = self.kinds.get_mut(&kind)?;
        let started = flows.update(namespace, |flow, shared| {
            let (&first, _) = flow.waiting.first_key_value()?;
            let sender = flow.remove(&first)?;
            flow.in_flight += 1;
            flow.turn = turn;
            Some((sender, flow.lowest_latency.is_none().then(|| shared.on_sent(now, turn.sequence))))
        })?;
        *flows.counter(source, namespace) += 1;
        if matches!(source, Source::Probe | Source::ExtraProbe) {
            *self.probes_by_namespace.entry(namespace.clone()).or_default() += 1;
        }
        Some(started)
    }

    fn release(&mut self, permit: &Permit, now: Instant) {
        if let (Source::Probe | Source::ExtraProbe, Some(probes)) =
            (permit.source, self.probes_by_namespace.get_mut(&permit.namespace))
        {
            *probes -= 1;
            self.probes_by_namespace.retain(|_, probes| *probes > 0);
        }
        let flows = self.kinds.entry(permit.kind).or_default();
        *flows.counter(permit.source, &permit.namespace) -= 1;
        flows.update(&permit.namespace, |flow, shared| {
            flow.in_flight -= 1;
            let fell_behind = permit.first.is_some_and(|first| shared.on_returned(first));
            if let Some((code, latency)) = permit.response {
                flow.lagging = (flow.lagging || fell_behind) && latency >= QUEUE_DELAY;
                flow.on_response(shared, code, latency, now);
            }
        });
        // Unused shared credits would let the next namespaces, which may all be slow, start at once.
        if flows.idle_by_backlog.is_empty() {
            flows.credits.earned.cancel();
        }
    }
}

impl Flows {
    /// Changes a flow and keeps its position among the waiting flows current.
    fn update<T>(&mut self, namespace: &Arc<str>, change: impl FnOnce(&mut Flow, &mut SharedCredits) -> T) -> T {
        let flow = self.flows.entry(namespace.clone()).or_default();
        if let Some(position) = flow.position(namespace) {
            self.waiting.remove(&position);
            self.with_deadline.remove(&position);
            self.idle_by_backlog.remove(&(position.lane, flow.backlog, position));
        }
        let result = change(flow, &mut self.credits);
        if let Some(position) = flow.position(namespace) {
            self.waiting.insert(position, namespace.clone());
            if flow.wants_extra_probe() {
                self.with_deadline.insert(position, namespace.clone());
            }
            if position.is_idle() {
                self.idle_by_backlog.insert((position.lane, flow.backlog, position), namespace.clone());
            }
        }
        result
    }

    /// Among the idle flows of the most urgent lane that have the largest backlog, the first in turn.
    fn largest_idle(&self) -> Option<(&BacklogRank, &Arc<str>)> {
        let (&(lane, ..), _) = self.idle_by_backlog.first_key_value()?;
        let first = Position { in_flight: 0, slow: false, lane, turn: FlowTurn::default() };
        let (&(_, largest, _), _) = self.idle_by_backlog.range(..(lane, usize::MAX, first)).next_back()?;
        self.idle_by_backlog.range((lane, largest, first)..).next()
    }

    /// The first slow flow without a request in flight, if it has waited for [`OVERDUE_AFTER`].
    fn first_overdue(&self, now: Instant) -> Option<(&Position, &Arc<str>)> {
        let before_slow = Position { in_flight: 0, slow: true, lane: Lane::Create, turn: FlowTurn::default() };
        let (position, namespace) = self.waiting.range(before_slow..).next()?;
        let is_overdue = position.turn.round.is_some_and(|began| began + OVERDUE_AFTER <= now);
        (position.in_flight == 0 && is_overdue).then_some((position, namespace))
    }

    /// The number of requests in flight that are charged to `source`.
    fn counter(&mut self, source: Source, namespace: &Arc<str>) -> &mut usize {
        match source {
            Source::Flow => &mut self.flows.entry(namespace.clone()).or_default().credits.used,
            Source::Kind => &mut self.credits.earned.used,
            Source::Probe => &mut self.probes,
            Source::ExtraProbe => &mut self.extra_probes,
        }
    }
}

impl Flow {
    /// Whether it goes after the idle flows.
    fn yields_to_idle(&self) -> bool {
        self.slow || self.lagging
    }

    fn wants_extra_probe(&self) -> bool {
        let is_hanging = match self.lowest_latency {
            // After a faster response it gets credits instead, unless its requests queue at the webhook.
            Some(lowest) => lowest >= SLOW,
            // With fewer, its requests may only be queued behind those of other flows.
            None => self.in_flight >= PROBES,
        };
        is_hanging && !self.with_deadline.is_empty()
    }

    fn remove(&mut self, rank: &Rank) -> Option<oneshot::Sender<Permit>> {
        self.with_deadline.remove(rank);
        self.waiting.remove(rank)
    }

    fn position(&self, namespace: &str) -> Option<Position> {
        let (&(lane, ..), _) = self.waiting.first_key_value()?;
        let shuffle = if self.lowest_latency.is_none() {
            BuildHasherDefault::<DefaultHasher>::new().hash_one(namespace)
        } else {
            0
        };
        Some(Position {
            in_flight: self.in_flight,
            slow: self.yields_to_idle(),
            lane,
            turn: FlowTurn { shuffle, ..self.turn },
        })
    }

    /// Updates what is known of the flow's latency, and adds or cancels credits.
    fn on_response(&mut self, shared: &mut SharedCredits, code: u16, latency: Duration, now: Instant) {
        let timed_out = matches!(code, 0 | 500..) && latency >= SHORTEST_TIMEOUT;
        self.slow = timed_out || latency >= SLOW;
        let kept_for = if self.slow { SLOW_FOR } else { LONGEST_CREDIT };
        self.keep_until = Some(now + if self.lagging { LAGGING_FOR } else { kept_for });
        // A late response is timely only if the flow is known to be that slow. Otherwise it may have queued.
        let is_timely =
            latency < LONGEST_CREDIT || self.lowest_latency.is_some_and(|lowest| latency <= lowest + QUEUE_DELAY);
        let is_first = self.lowest_latency.is_none();
        let lowest = self.lowest_latency.map_or(latency, |lowest| lowest.min(latency));
        self.lowest_latency = Some(lowest);
        let expiry = now + (2 * lowest + QUEUE_DELAY).min(LONGEST_CREDIT);
        match (is_first, self.slow) {
            (true, true) => shared.earned.cancel(),
            (false, true) => self.credits.cancel(),
            (true, false) if is_timely && !self.lagging => shared.on_first_response(latency, now, expiry),
            (false, false) if is_timely => self.credits.add(expiry),
            _ => {}
        }
    }
}

impl Position {
    fn is_idle(&self) -> bool {
        self.in_flight == 0 && !self.slow
    }
}

impl Permit {
    pub(super) fn kind(&self) -> WriteKind {
        self.kind
    }

    /// Whether this permit counts against the [`RESERVED`] permits, or will if its shared credit expires.
    pub(super) fn is_scarce(&self) -> bool {
        self.is_scarce
    }

    /// Releases the permit, and records the HTTP status of the write (0 without a response) and its latency.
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
    ticket: &'a Ticket<'a>,
    rank: Rank,
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.window.metrics.queued(self.ticket.lane).dec();
        if let Some(flows) = self.window.lock().kinds.get_mut(&self.kind) {
            flows.update(&self.ticket.namespace, |flow, _| flow.remove(&self.rank));
        }
    }
}

#[cfg(test)]
mod tests;

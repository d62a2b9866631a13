//! The logic of the work queue, without locking or waiting. The caller passes in the time.
//!
//! # Invariants
//!
//! - As in client-go, `dirty` holds the keys that need processing. `running` holds those that a worker has (*in
//!   flight*).
//! - A key is in `ready` if and only if it is dirty and not running. Its `Dirty` record has its class and sequence
//!   number there.
//! - No key is added after shutdown, but workers still get the keys that were dirty by then.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasher, Hash};
use std::time::Duration;

use rustc_hash::FxBuildHasher;

use super::delays::Delays;
use super::limiter::RateLimiter;
use super::metrics::QueueMetrics;
use super::ready::ReadyKeys;
use super::{Class, Counts, Options, QueueKey};

/// The content of a queue. Times are nanoseconds since the queue was created.
pub(super) struct State<K: QueueKey> {
    ready: ReadyKeys<K>,
    dirty: HashMap<K, Dirty, FxBuildHasher>,
    /// The keys in flight, each with the time at which a worker took it.
    running: HashMap<K, u64, FxBuildHasher>,
    delays: Delays<K>,
    limiter: Box<dyn RateLimiter<K>>,
    /// The speed of the wall clock, on which the rate limiter runs, relative to the queue's monotonic time.
    limiter_speed: u32,
    metrics: Option<QueueMetrics>,
    phase: Phase,
    signals: Signals,
}

/// The record of a key that needs processing.
struct Dirty {
    class: Class,
    /// The key's sequence number in `ready`. It has no meaning while `in_flight` is set.
    seq: u64,
    in_flight: bool,
    /// When the key became dirty.
    since_ns: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Open,
    /// Shut down: adds are ignored, and workers still get the queued keys.
    Closed,
    /// Like `Closed`, and `shut_down_with_drain` is waiting for the queue to become empty.
    Draining,
}

/// The notifications to send once the lock is released.
#[derive(Default)]
pub(super) struct Signals {
    /// How many keys became ready.
    pub(super) ready: usize,
    /// The earliest deadline has become earlier.
    pub(super) earlier_deadline: bool,
    /// The queue was shut down, or a drain is complete.
    pub(super) phase_changed: bool,
}

impl<K: QueueKey> State<K> {
    pub(super) fn new(options: Options<K>) -> Self {
        Self {
            ready: ReadyKeys::new(options.tenant_of),
            dirty: HashMap::default(),
            running: HashMap::default(),
            delays: Delays::new(),
            limiter: options.limiter,
            limiter_speed: options.clock.speed(),
            metrics: options.metrics,
            phase: Phase::Open,
            signals: Signals::default(),
        }
    }

    /// Adds the keys whose delay has expired, in the order of their deadlines.
    pub(super) fn enqueue_expired_delays(&mut self, now_ns: u64) {
        while let Some((key, at_ns)) = self.delays.pop_due(now_ns) {
            // The key's time in the queue counts from its deadline, even if the queue was not used since then.
            self.mark_dirty(key, Class::Due, at_ns);
        }
    }

    pub(super) fn add(&mut self, key: K, class: Class, now_ns: u64) {
        if self.phase == Phase::Open {
            self.mark_dirty(key, class, now_ns);
        }
    }

    /// Marks `key` as dirty, or raises its class if it is dirty already.
    fn mark_dirty(&mut self, key: K, class: Class, now_ns: u64) {
        match self.dirty.entry(key) {
            Entry::Occupied(mut slot) if class < slot.get().class => {
                let Dirty { class: old, seq, in_flight, .. } = *slot.get();
                slot.get_mut().class = class;
                if !in_flight && let Some(key) = self.ready.remove(slot.key(), old, seq) {
                    slot.get_mut().seq = self.ready.push(key, class);
                }
            }
            Entry::Occupied(_) => {}
            Entry::Vacant(slot) => {
                let in_flight = self.running.contains_key(slot.key());
                let seq = if in_flight { 0 } else { self.ready.push(slot.key().clone(), class) };
                self.signals.ready += usize::from(!in_flight);
                slot.insert(Dirty { class, seq, in_flight, since_ns: now_ns });
                self.observe(QueueMetrics::on_add);
            }
        }
    }

    /// Takes the next key whose tenant `admit` accepts, and marks it as in flight.
    pub(super) fn take(&mut self, now_ns: u64, admit: impl Fn(u64) -> bool) -> Option<K> {
        let key = self.ready.pop(admit)?;
        if let Some((owned_key, dirty)) = self.dirty.remove_entry(&key) {
            shrink_if_sparse(&mut self.dirty);
            self.running.insert(owned_key, now_ns);
            self.observe(|metrics| metrics.on_get(elapsed(dirty.since_ns, now_ns)));
        }
        Some(key)
    }

    /// Marks `key` as done, and queues it again if it was added while in flight.
    pub(super) fn done(&mut self, key: &K, now_ns: u64) {
        if let Some(since_ns) = self.running.remove(key) {
            self.observe(|metrics| metrics.on_done(elapsed(since_ns, now_ns)));
        }
        if let Some(dirty) = self.dirty.get_mut(key) {
            dirty.seq = self.ready.push(key.clone(), dirty.class);
            dirty.in_flight = false;
            self.signals.ready += 1;
        }
        self.signals.phase_changed |= self.phase == Phase::Draining && self.is_empty();
    }

    pub(super) fn add_after(&mut self, key: K, delay: Duration, now_ns: u64) {
        if self.phase != Phase::Open {
            return;
        }
        self.observe(QueueMetrics::on_add_after);
        if delay.is_zero() {
            return self.mark_dirty(key, Class::Due, now_ns);
        }
        let at_ns = now_ns.saturating_add(u64::try_from(delay.as_nanos()).unwrap_or(u64::MAX));
        self.signals.earlier_deadline |= self.delays.insert(key, at_ns);
    }

    pub(super) fn add_rate_limited(&mut self, key: K, now_ns: u64) {
        if self.phase == Phase::Open {
            let now = Duration::from_nanos(now_ns).saturating_mul(self.limiter_speed);
            let delay = self.limiter.when(&key, now) / self.limiter_speed;
            self.add_after(key, delay, now_ns);
        }
    }

    pub(super) fn forget(&mut self, key: &K) {
        self.limiter.forget(key);
    }

    pub(super) fn num_requeues(&self, key: &K) -> u32 {
        self.limiter.num_requeues(key)
    }

    pub(super) fn cancel(&mut self, key: &K) {
        self.delays.remove(key);
        self.limiter.forget(key);
    }

    /// Ignores all further adds and discards the delayed keys. `drain` is set if the caller waits until the queue is
    /// empty.
    pub(super) fn shut_down(&mut self, drain: bool) {
        self.phase = if drain { Phase::Draining } else { Phase::Closed };
        self.delays.clear();
        self.signals.phase_changed = true;
    }

    pub(super) fn is_shut_down(&self) -> bool {
        self.phase != Phase::Open
    }

    /// Whether a drain is over: no key is queued or in flight, or a plain shutdown has ended it.
    pub(super) fn is_drained(&self) -> bool {
        self.phase == Phase::Closed || self.is_empty()
    }

    fn is_empty(&self) -> bool {
        self.dirty.is_empty() && self.running.is_empty()
    }

    /// The deadline of the earliest delay.
    pub(super) fn first_due_ns(&self) -> Option<u64> {
        self.delays.first_ns()
    }

    pub(super) fn len(&self) -> usize {
        self.ready.len()
    }

    pub(super) fn counts(&self) -> Counts {
        Counts {
            queued: self.ready.len(),
            in_flight: self.running.len(),
            delayed: self.delays.len(),
            limiter_records: self.limiter.records(),
        }
    }

    /// Updates the gauges of unfinished work, and returns whether any key is in flight. Returns `None` after shutdown
    /// or if the queue has no metrics.
    pub(super) fn refresh_gauges(&self, now_ns: u64) -> Option<bool> {
        let metrics = self.metrics.as_ref().filter(|_| !self.is_shut_down())?;
        let ages = self.running.values().map(|since_ns| now_ns.saturating_sub(*since_ns));
        let (sum, longest) = ages.fold((0, 0), |(sum, longest): (u64, u64), age| (sum + age, longest.max(age)));
        metrics.set_ages(Duration::from_nanos(sum), Duration::from_nanos(longest));
        Some(!self.running.is_empty())
    }

    pub(super) fn take_signals(&mut self) -> Signals {
        std::mem::take(&mut self.signals)
    }

    fn observe(&self, observation: impl FnOnce(&QueueMetrics)) {
        if let Some(metrics) = &self.metrics {
            observation(metrics);
        }
    }
}

impl<K: QueueKey> Drop for State<K> {
    fn drop(&mut self) {
        let left = self.dirty.len();
        self.observe(|metrics| metrics.on_drop(left));
    }
}

fn elapsed(since_ns: u64, now_ns: u64) -> Duration {
    Duration::from_nanos(now_ns.saturating_sub(since_ns))
}

/// Frees memory after a burst by shrinking a map that is mostly empty. The cost is amortized over the removals before
/// it.
pub(super) fn shrink_if_sparse<K: Eq + Hash, V, S: BuildHasher>(map: &mut HashMap<K, V, S>) {
    const MIN_CAPACITY: usize = 1024;
    if map.capacity() > MIN_CAPACITY && map.len() < map.capacity() / 8 {
        map.shrink_to(map.len() * 2);
    }
}

//! `Queue`, the handle that producers and workers share, and `Guard`, which marks a key as done when it is dropped.
//!
//! This file has the locking and the waiting. The logic of the queue is in `state.rs`.

use std::fmt;
use std::hash::Hash;
use std::ops::{Add, Deref};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, Notify};
use tokio::time::{Instant, sleep};

use super::Class;
use super::limiter::{RateLimiter, RateLimiterConfig};
use super::metrics::QueueMetrics;
use super::state::{Signals, State};
use crate::clock::Clock;

/// How often the gauges of unfinished work are updated, as in Kubernetes' component-base.
const GAUGE_INTERVAL: Duration = Duration::from_millis(500);

/// The limit for a single sleep. Delays can be longer than the two years that tokio's timer wheel covers exactly.
const MAX_SLEEP: Duration = Duration::from_secs(24 * 3600);

/// The traits that the key of a queue needs.
pub trait QueueKey: Clone + Eq + Hash {}

impl<K: Clone + Eq + Hash> QueueKey for K {}

/// The settings of a queue. Start from [`Options::new`].
pub struct Options<K> {
    /// Delays run on its monotonic time. The rate limiter's delays are wall time, so a scaled clock shortens them.
    pub clock: Clock,
    /// Decides the delays of [`Queue::add_rate_limited`].
    pub limiter: Box<dyn RateLimiter<K>>,
    /// Returns the tenant of a key, for example a hash of its namespace. Tenants are served round-robin. It must be a
    /// pure function.
    pub tenant_of: fn(&K) -> u64,
    /// The metrics to update. Several queues, such as the shards of one controller, may share one name.
    pub metrics: Option<QueueMetrics>,
}

impl<K: QueueKey + Send + 'static> Options<K> {
    /// A single tenant, the default rate limiter with seed 0, and no metrics.
    pub fn new(clock: Clock) -> Self {
        Self { clock, limiter: RateLimiterConfig::default().build(0), tenant_of: |_| 0, metrics: None }
    }
}

/// How many keys a queue holds in each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Keys that wait for a worker.
    pub queued: usize,
    /// Keys that a worker has.
    pub in_flight: usize,
    /// Keys whose delay has not expired yet.
    pub delayed: usize,
    /// Keys for which the rate limiter has recorded failures.
    pub limiter_records: usize,
}

impl Add for Counts {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            queued: self.queued + other.queued,
            in_flight: self.in_flight + other.in_flight,
            delayed: self.delayed + other.delayed,
            limiter_records: self.limiter_records + other.limiter_records,
        }
    }
}

/// A rate-limited delaying work queue. Clones share it.
pub struct Queue<K: QueueKey> {
    shared: Arc<Shared<K>>,
}

struct Shared<K: QueueKey> {
    state: Mutex<State<K>>,
    clock: Clock,
    /// When the queue was created. `State` measures time in nanoseconds since then.
    origin: Instant,
    /// Notifies one waiting `get` for each key that becomes ready, and all of them on shutdown.
    ready: Notify,
    /// Notifies the holder of `timer_lock` when the earliest deadline has become earlier.
    earlier_deadline: Notify,
    /// Notified on shutdown, and when a drain is complete.
    phase_changed: Notify,
    /// Notifies `keep_gauges` when a worker takes a key.
    work_started: Notify,
    /// Held by the one waiting `get` that sleeps until the earliest deadline. The lock is fair, and dropping that `get`
    /// releases it.
    timer_lock: AsyncMutex<()>,
}

impl<K: QueueKey> Clone for Queue<K> {
    fn clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared) }
    }
}

impl<K: QueueKey> fmt::Debug for Queue<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.counts().fmt(f)
    }
}

impl<K: QueueKey> Queue<K> {
    /// Creates an empty queue. It spawns no task; a queue with metrics needs one for [`Queue::keep_gauges`].
    pub fn new(options: Options<K>) -> Self {
        let clock = options.clock.clone();
        Self {
            shared: Arc::new(Shared {
                origin: clock.mono(),
                clock,
                state: Mutex::new(State::new(options)),
                ready: Notify::new(),
                earlier_deadline: Notify::new(),
                phase_changed: Notify::new(),
                work_started: Notify::new(),
                timer_lock: AsyncMutex::new(()),
            }),
        }
    }

    /// Adds `key` with the priority [`Class::Due`]; see [`Queue::add_in`].
    pub fn add(&self, key: K) {
        self.add_in(key, Class::Due);
    }

    /// Adds `key` with the priority `class`. A key that is already queued keeps its position, unless `class` is higher:
    /// then it moves to the back of that class. A key in flight is queued again when its guard is dropped. Ignored
    /// after shutdown.
    pub fn add_in(&self, key: K, class: Class) {
        self.with(|state, now_ns| state.add(key, class, now_ns));
    }

    /// Adds `key` after `delay`, or at once if that is zero. The earliest deadline of a key wins, keys with equal
    /// deadlines keep their order, and there is no maximum delay. Ignored after shutdown.
    pub fn add_after(&self, key: K, delay: Duration) {
        self.with(|state, now_ns| state.add_after(key, delay, now_ns));
    }

    /// Counts one failure of `key`, and adds it after the delay that the rate limiter returns.
    pub fn add_rate_limited(&self, key: K) {
        self.with(|state, now_ns| state.add_rate_limited(key, now_ns));
    }

    /// Makes the limiter forget the failures of `key`. Does not touch its delay.
    pub fn forget(&self, key: &K) {
        self.with(|state, _| state.forget(key));
    }

    /// How often `key` was added by [`Queue::add_rate_limited`] since it was last forgotten.
    pub fn num_requeues(&self, key: &K) -> u32 {
        self.with(|state, _| state.num_requeues(key))
    }

    /// Removes the delay and the failures of `key`, for example because its object was deleted. A key that is queued or
    /// in flight stays so.
    pub fn cancel(&self, key: &K) {
        self.with(|state, _| state.cancel(key));
    }

    /// How many keys wait for a worker, without those in flight (even if dirty) and those delayed.
    pub fn len(&self) -> usize {
        self.with(|state, _| state.len())
    }

    /// Whether no key waits for a worker.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many keys the queue holds in each state.
    pub fn counts(&self) -> Counts {
        self.with(|state, _| state.counts())
    }

    /// Waits for the next key. Returns `None` once the queue is shut down and no key is queued. This is cancel safe:
    /// dropping the future loses neither a key nor a notification.
    pub async fn get(&self) -> Option<Guard<K>> {
        self.get_of(|_| true).await
    }

    /// Like [`Queue::get`], but only for keys whose tenant `admit` accepts. `admit` is called under the queue's lock.
    ///
    /// Use it only on a queue with a single consumer, because a new key notifies one consumer, which may not accept it.
    /// Call it again when `admit` would accept other tenants than before.
    pub async fn get_of(&self, admit: impl Fn(u64) -> bool) -> Option<Guard<K>> {
        loop {
            if let Poll::Ready(result) = self.try_get(&admit) {
                return result;
            }
            // Register before the second check, so that a key that is added in between is not missed.
            let mut notified = pin!(self.shared.ready.notified());
            notified.as_mut().enable();
            if let Poll::Ready(result) = self.try_get(&admit) {
                return result;
            }
            tokio::select! {
                biased;
                () = notified => {}
                () = self.next_due() => {}
            }
        }
    }

    fn try_get(&self, admit: impl Fn(u64) -> bool) -> Poll<Option<Guard<K>>> {
        let (key, closed) = self.with(|state, now_ns| (state.take(now_ns, admit), state.is_shut_down()));
        match key {
            Some(key) => {
                self.shared.work_started.notify_one();
                Poll::Ready(Some(Guard { key, queue: self.clone() }))
            }
            None if closed => Poll::Ready(None),
            None => Poll::Pending,
        }
    }

    /// Returns when the earliest delay has expired. Only one caller sleeps on the timer; the others wait for
    /// `timer_lock`.
    async fn next_due(&self) {
        let _timer_guard = self.shared.timer_lock.lock().await;
        loop {
            let earlier_deadline = self.shared.earlier_deadline.notified();
            let Some(due_ns) = self.with(|state, _| state.first_due_ns()) else {
                earlier_deadline.await;
                continue;
            };
            let wait = Duration::from_nanos(due_ns.saturating_sub(self.shared.now_ns()));
            if wait.is_zero() {
                return;
            }
            tokio::select! {
                biased;
                () = earlier_deadline => {}
                () = sleep(wait.min(MAX_SLEEP)) => {}
            }
        }
    }

    /// Ignores all further adds and discards the delayed keys. Workers still get the keys that are queued. A pending
    /// [`Queue::shut_down_with_drain`] returns.
    pub fn shut_down(&self) {
        self.with(|state, _| state.shut_down(false));
    }

    /// Shuts the queue down, and waits until no key is queued or in flight. A later [`Queue::shut_down`] ends the wait.
    pub async fn shut_down_with_drain(&self) {
        self.with(|state, _| state.shut_down(true));
        loop {
            let phase_changed = self.shared.phase_changed.notified();
            if self.with(|state, _| state.is_drained()) {
                return;
            }
            phase_changed.await;
        }
    }

    /// Updates the gauges of unfinished work every 500 ms while a key is in flight, until shutdown. Run it in a task if
    /// the queue has metrics. Otherwise it returns at once.
    pub async fn keep_gauges(&self) {
        loop {
            let phase_changed = self.shared.phase_changed.notified();
            let Some(is_busy) = self.with(|state, now_ns| state.refresh_gauges(now_ns)) else { return };
            tokio::select! {
                biased;
                () = phase_changed => {}
                () = self.shared.work_started.notified(), if !is_busy => {}
                () = sleep(GAUGE_INTERVAL), if is_busy => {}
            }
        }
    }

    /// Takes the lock, queues the keys whose delay has expired, and runs `operation`. Waiting tasks are notified after
    /// the lock is released.
    fn with<R>(&self, operation: impl FnOnce(&mut State<K>, u64) -> R) -> R {
        let shared = &*self.shared;
        let mut state = shared.state.lock();
        let now_ns = shared.now_ns();
        state.enqueue_expired_delays(now_ns);
        let result = operation(&mut state, now_ns);
        let signals = state.take_signals();
        drop(state);
        shared.notify(&signals);
        result
    }
}

impl<K: QueueKey> Shared<K> {
    fn now_ns(&self) -> u64 {
        let age = self.clock.mono().saturating_duration_since(self.origin);
        u64::try_from(age.as_nanos()).unwrap_or(u64::MAX)
    }

    fn notify(&self, signals: &Signals) {
        for _ in 0..signals.ready {
            self.ready.notify_one();
        }
        if signals.earlier_deadline {
            self.earlier_deadline.notify_one();
        }
        if signals.phase_changed {
            self.ready.notify_waiters();
            self.phase_changed.notify_waiters();
        }
    }
}

/// A key in flight. Dropping the guard is client-go's `Done`, so that also happens on a panic or when the task is
/// cancelled.
pub struct Guard<K: QueueKey> {
    key: K,
    queue: Queue<K>,
}

impl<K: QueueKey> Deref for Guard<K> {
    type Target = K;

    fn deref(&self) -> &K {
        &self.key
    }
}

impl<K: QueueKey> Drop for Guard<K> {
    fn drop(&mut self) {
        self.queue.with(|state, now_ns| state.done(&self.key, now_ns));
    }
}

impl<K: QueueKey + fmt::Debug> fmt::Debug for Guard<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.key.fmt(f)
    }
}

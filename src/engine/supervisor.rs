//! The `Supervisor`, which delivers messages to actors, runs their reconciles and shuts them down.
//!
//! Keys are spread over shards. Each shard has a work queue, a set of permits that limits concurrency, and one worker
//! that spawns a task for each reconcile. In the public names, a *step* is one reconcile.

use std::ops::Add;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use chrono::TimeDelta;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::actors::{Actors, SharedKey};
use super::metrics::EngineMetrics;
use super::permits::{Permit, Permits};
use super::reconciler::{Outcome, Reconciler, Retry, Wake};
use super::stable_hash;
use super::stalls::Running;
use crate::clock::Clock;
use crate::latest::Latest;
use crate::workqueue::{self, Class, Guard, Queue, QueueMetrics, RateLimiterConfig};

/// How often a reconcile that conflicts is repeated during a shutdown.
const RETRIES_AT_SHUTDOWN: usize = 5;

/// How many reconciles may continue in the background after `StepContext::give_way`, over all shards. Each needs about
/// five kilobytes. Beyond this number, they keep their foreground permits until others have ended.
const MAX_BACKGROUND_RECONCILES: usize = 32_768;

/// The settings of a supervisor.
pub struct Options {
    /// The source of wall time and monotonic time.
    pub clock: Clock,
    /// How many queues the keys are spread over; 0 counts as 1.
    pub shards: usize,
    /// How many reconciles may run concurrently over all shards, and at least one per shard. Those that have [given
    /// way](super::StepContext::give_way) do not count. An additional eighth is reserved for tenants that have few
    /// reconciles running.
    pub concurrent_steps: usize,
    /// Decides the backoff after a failed reconcile.
    pub rate_limiter: RateLimiterConfig,
    /// The seed for the jitter of the rate limiters.
    pub seed: u64,
    /// The `workqueue_*` metrics and the name that all shards share.
    pub queue_metrics: Option<(workqueue::Metrics, String)>,
    /// The metrics of the actors.
    pub metrics: Option<EngineMetrics>,
}

impl Options {
    /// Four shards, 256 concurrent reconciles, the default rate limiter, seed 0 and no metrics.
    pub fn new(clock: Clock) -> Self {
        Self {
            clock,
            shards: 4,
            concurrent_steps: 256,
            rate_limiter: RateLimiterConfig::default(),
            seed: 0,
            queue_metrics: None,
            metrics: None,
        }
    }
}

/// How many actors and queued keys a supervisor holds. All are zero once every object is deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The number of actors.
    pub cells: usize,
    /// Sums over the queues of all shards.
    pub queues: workqueue::Counts,
}

impl Add for Counts {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { cells: self.cells + other.cells, queues: self.queues + other.queues }
    }
}

/// Holds and runs the actors of one controller. Clones share them.
pub struct Supervisor<K: Reconciler> {
    pub(super) engine: Arc<Engine<K>>,
}

/// What the clones of a supervisor and its tasks share.
pub(super) struct Engine<K: Reconciler> {
    pub(super) reconciler: K,
    /// The name of the work queues, which is empty without their metrics.
    pub(super) name: String,
    pub(super) running: Arc<Running>,
    pub(super) clock: Clock,
    pub(super) actors: Actors<K>,
    /// One per shard.
    queues: Box<[Queue<SharedKey<K>>]>,
    /// One per shard.
    permits: Box<[Permits]>,
    pub(super) metrics: Option<EngineMetrics>,
    /// Whether keys are enqueued and reconciles may run.
    pub(super) phase: Latest<Phase>,
    /// The value of [`Clock::drift`] before the first timer was set.
    pub(super) drift_at_start: Latest<TimeDelta>,
    /// The number of reconciles that were aborted, because the shutdown timeout expired or leadership was lost.
    aborted: AtomicUsize,
}

/// The two stages of a shutdown: no key is dequeued after `stop`, and `abort` drops the reconciles that still run.
#[derive(Clone)]
struct Shutdown {
    stop: CancellationToken,
    abort: CancellationToken,
}

/// The phase of a supervisor. It starts in `Syncing`. With leader election it goes through all three in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Messages are only merged into mailboxes. No key is enqueued, and no timer is set.
    StandingBy,
    /// Keys are enqueued, but no reconcile starts yet.
    Syncing,
    /// Reconciles run.
    Open,
}

impl<K: Reconciler> Clone for Supervisor<K> {
    fn clone(&self) -> Self {
        Self { engine: Arc::clone(&self.engine) }
    }
}

impl<K: Reconciler> Supervisor<K> {
    /// Creates a supervisor without actors. It accepts messages at once, but reconciles only when it is
    /// [running](Self::run) and has been [opened](Self::open).
    pub fn new(reconciler: K, options: Options) -> Self {
        let Options { clock, shards, concurrent_steps, rate_limiter, seed, queue_metrics, metrics } = options;
        let shards = shards.max(1);
        let queue = |shard: usize| {
            Queue::new(workqueue::Options {
                clock: clock.clone(),
                limiter: rate_limiter.build(seed.wrapping_add(shard as u64)),
                tenant_of: |name: &SharedKey<K>| K::tenant(name),
                metrics: queue_metrics.as_ref().map(|(metrics, name)| -> QueueMetrics { metrics.queue(name) }),
            })
        };
        let name = queue_metrics.as_ref().map(|(_, name)| name.clone()).unwrap_or_default();
        let running = match &metrics {
            Some(metrics) => metrics.stalls().of_queue(&name, &clock),
            None => Running::new(&clock),
        };
        let engine = Engine {
            name,
            running,
            reconciler,
            actors: Actors::new(metrics.clone()),
            queues: (0..shards).map(queue).collect(),
            permits: (0..shards)
                .map(|_| Permits::for_one_of(shards, concurrent_steps, MAX_BACKGROUND_RECONCILES))
                .collect(),
            metrics,
            phase: Latest::new(Phase::Syncing),
            drift_at_start: Latest::new(clock.drift()),
            aborted: AtomicUsize::new(0),
            clock,
        };
        Self { engine: Arc::new(engine) }
    }

    /// The reconciler that was given to [`Supervisor::new`].
    pub fn reconciler(&self) -> &K {
        &self.engine.reconciler
    }

    /// Merges a message into the mailbox of `key`, and enqueues the key as [`Reconciler::fold`] requests. The actor is
    /// created if it does not exist.
    pub fn send(&self, key: K::Key, message: K::Message) {
        let engine = &*self.engine;
        let now = engine.clock.wall();
        engine.actors.fold(&engine.reconciler, key, message, now, |key, wake| engine.enqueue(key, wake));
    }

    /// Lets reconciles start. Call it once the caches have synced. The keys that were enqueued before have low
    /// priority: they keep their order, behind all keys that are due.
    pub fn open(&self) {
        self.engine.phase.set(Phase::Open);
    }

    /// How many actors and queued keys there are.
    pub fn counts(&self) -> Counts {
        let queues = self.engine.queues.iter().map(Queue::counts).fold(workqueue::Counts::default(), Add::add);
        Counts { cells: self.engine.actors.len(), queues }
    }

    /// Runs the actors until `stop` is cancelled. Running reconciles then have `budget` to finish. One that ends with
    /// [`Retry::Conflict`] is repeated up to five times, and no other starts. Returns the number of reconciles that had
    /// to be aborted. Dropping this future aborts them all at once. Call it only once.
    pub async fn run(&self, stop: CancellationToken, budget: Duration) -> usize {
        self.run_until_cut(stop, budget, CancellationToken::new()).await
    }

    /// Like [`Supervisor::run`], but cancelling `cut` aborts all reconciles at once, for example when leadership is
    /// lost. Their futures have been dropped when this returns.
    pub async fn run_until_cut(&self, stop: CancellationToken, budget: Duration, cut: CancellationToken) -> usize {
        let tasks = TaskTracker::new();
        let cut = cut.child_token();
        let _abort_on_drop = cut.clone().drop_guard();
        let stop = stop.child_token();
        let _stop_on_drop = stop.clone().drop_guard();
        for (queue, permits) in self.engine.queues.iter().zip(self.engine.permits.iter()) {
            let shutdown = Shutdown { stop: stop.clone(), abort: cut.clone() };
            tasks.spawn(Arc::clone(&self.engine).run_worker(queue.clone(), permits.clone(), tasks.clone(), shutdown));
            let (queue, stop) = (queue.clone(), stop.clone());
            tasks.spawn(async move { stop.run_until_cancelled(queue.keep_gauges()).await });
        }
        let (engine, watch_stop) = (Arc::clone(&self.engine), stop.clone());
        tasks.spawn(async move { engine.watch_clock(&watch_stop).await });
        tasks.close();

        cut.run_until_cancelled(stop.cancelled()).await;
        stop.cancel();
        self.engine.queues.iter().for_each(Queue::shut_down);
        cut.run_until_cancelled(tokio::time::timeout(budget, tasks.wait())).await;
        cut.cancel();
        tasks.wait().await;
        self.engine.aborted.load(Ordering::Relaxed)
    }
}

impl<K: Reconciler> Engine<K> {
    /// The queue of the shard of `key`.
    pub(super) fn queue_of(&self, key: &K::Key) -> &Queue<SharedKey<K>> {
        &self.queues[shard_of(key, self.queues.len())]
    }

    /// Enqueues `key` as a message has requested. This runs under the actor's lock.
    fn enqueue(&self, key: &SharedKey<K>, wake: Wake) {
        let (queue, phase) = (self.queue_of(key), self.phase.get());
        match wake {
            _ if phase == Phase::StandingBy => {}
            Wake::Now if phase == Phase::Open => queue.add(key.clone()),
            Wake::Now | Wake::Listed => queue.add_in(key.clone(), Class::Listed),
            Wake::After(delay) => queue.add_after(key.clone(), self.clock.lasting(delay)),
        }
    }

    /// The worker of one shard. Until shutdown, it spawns a reconcile whenever there is a key and a permit for it.
    async fn run_worker(
        self: Arc<Self>,
        queue: Queue<SharedKey<K>>,
        permits: Permits,
        tasks: TaskTracker,
        shutdown: Shutdown,
    ) {
        shutdown.stop.run_until_cancelled(self.phase.wait_for(|phase| *phase == Phase::Open)).await;
        loop {
            // A queue that is never empty must not keep the other tasks of this thread from running.
            tokio::task::coop::consume_budget().await;
            let next = shutdown.stop.run_until_cancelled(next_key::<K>(&queue, &permits)).await;
            let Some(Some((permit, key))) = next else { return };
            let (engine, shutdown) = (Arc::clone(&self), shutdown.clone());
            tasks.spawn(async move { engine.run_reconcile(key, permit, &shutdown).await });
        }
    }

    /// Runs one reconcile unless it is aborted, and then marks the key as done in its queue.
    async fn run_reconcile(&self, key: Guard<SharedKey<K>>, permit: Permit, shutdown: &Shutdown) {
        tokio::select! {
            biased;
            () = shutdown.abort.cancelled() => {
                self.aborted.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(key = %*key, "reconcile cancelled");
            }
            () = self.reconcile_despite_stop(&key, permit, &shutdown.stop) => {}
        }
    }

    /// Reconciles `key`. After `stop` the queue retries nothing, so a conflict is retried here: the write may record
    /// something that only this actor knows, such as why it has deleted a Job.
    async fn reconcile_despite_stop(&self, key: &SharedKey<K>, mut permit: Permit, stop: &CancellationToken) {
        for _ in 0..=RETRIES_AT_SHUTDOWN {
            let outcome = self.reconcile_key(key, permit).await;
            if outcome != Outcome::Failed(Retry::Conflict) || !stop.is_cancelled() {
                return;
            }
            permit = self.permits[shard_of(&**key, self.permits.len())].acquire(K::tenant(key));
        }
    }
}

/// Waits for a key whose tenant can get a permit, and returns both. Returns `None` once the queue is shut down.
async fn next_key<K: Reconciler>(
    queue: &Queue<SharedKey<K>>,
    permits: &Permits,
) -> Option<(Permit, Guard<SharedKey<K>>)> {
    loop {
        tokio::select! {
            biased;
            key = queue.get_of(|tenant| permits.admits(tenant)), if !permits.are_full() => {
                let key = key?;
                return Some((permits.acquire(K::tenant(&key)), key));
            }
            () = permits.freed() => {}
        }
    }
}

/// The shard of a key, which depends only on the key and the number of shards. It uses bits of the hash that hash
/// tables use neither for the bucket nor for comparison, so that the tables within a shard stay evenly filled.
pub(super) fn shard_of<T: std::hash::Hash>(key: &T, shards: usize) -> usize {
    let shards = shards.max(1) as u64;
    ((stable_hash(key) >> 20) % shards) as usize
}

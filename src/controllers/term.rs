//! Work queues whose actors last for one leadership term.
//!
//! Actors remember what this replica has read and written as the leader, which is stale once another replica has led.
//! So when a term ends, a [`TermQueue`] replaces its supervisor (the engine's queue, workers and actors) with a new one
//! that is filled from the caches.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::{RwLock, RwLockReadGuard};
use tokio_util::sync::CancellationToken;

use super::{Deps, Registration};
use crate::cache::qualified;
use crate::clock::Clock;
use crate::engine::{self, Reconciler, Supervisor};
use crate::workqueue::{self, RateLimiterConfig};

/// A reconciler that is replaced when its leadership term ends.
pub(super) trait TermReconciler: Reconciler + Sized {
    /// A reconciler with the same dependencies, but without the state gathered during this term.
    fn for_next_term(&self) -> Self;

    /// Sends the cached objects to `next`, the new supervisor on standby. `last` is the supervisor that it replaces.
    fn refill(&self, _last: &Supervisor<Self>, _next: &Supervisor<Self>) {}

    /// Called when this replica becomes the leader, before the first reconcile.
    fn on_failover(&self) {}
}

/// The settings from which a queue builds the supervisor of each term.
#[derive(Clone)]
pub(super) struct EngineSetup {
    /// The name of the queue in metrics and logs.
    pub(super) name: &'static str,
    namespace: Option<Arc<str>>,
    pub(super) rate_limiter: RateLimiterConfig,
    pub(super) concurrency: usize,
    shards: usize,
    seed: u64,
    clock: Clock,
    engine_metrics: engine::Metrics,
    queue_metrics: workqueue::Metrics,
}

impl EngineSetup {
    pub(super) fn new(registration: &Registration, deps: &Deps) -> Self {
        Self {
            name: registration.name,
            namespace: deps.namespace.clone(),
            rate_limiter: deps.options.rate_limiter,
            concurrency: deps.options.concurrent_syncs,
            shards: deps.options.shards,
            seed: deps.seed,
            clock: deps.clock.clone(),
            engine_metrics: deps.metrics.engine.clone(),
            queue_metrics: deps.metrics.queues.clone(),
        }
    }

    fn options(&self) -> engine::Options {
        engine::Options {
            shards: self.shards,
            concurrent_steps: self.concurrency,
            rate_limiter: self.rate_limiter,
            seed: self.seed,
            queue_metrics: Some((self.queue_metrics.clone(), self.name.to_owned())),
            metrics: Some(self.engine_metrics.supervisor(&qualified(self.name, self.namespace.as_deref()))),
            ..engine::Options::new(self.clock.clone())
        }
    }
}

/// A work queue that forwards messages to the supervisor of the current term. Clones refer to the same queue.
pub(super) struct TermQueue<R: TermReconciler> {
    engine: EngineSetup,
    /// Senders take the read lock. The write lock is taken only to replace the supervisor when a term ends.
    current: Arc<RwLock<Supervisor<R>>>,
}

impl<R: TermReconciler> Clone for TermQueue<R> {
    fn clone(&self) -> Self {
        Self { engine: self.engine.clone(), current: self.current.clone() }
    }
}

/// A handle for components that the supervisor itself owns, where a [`TermQueue`] would form a reference cycle.
pub(super) struct WeakTermQueue<R: TermReconciler>(Weak<RwLock<Supervisor<R>>>);

impl<R: TermReconciler> WeakTermQueue<R> {
    pub(super) fn send(&self, key: R::Key, message: R::Message) {
        if let Some(current) = self.0.upgrade() {
            current.read().send(key, message);
        }
    }
}

impl<R: TermReconciler> TermQueue<R> {
    pub(super) fn downgrade(&self) -> WeakTermQueue<R> {
        WeakTermQueue(Arc::downgrade(&self.current))
    }

    pub(super) fn new(reconciler: R, engine: EngineSetup) -> Self {
        Self { current: Arc::new(RwLock::new(Supervisor::new(reconciler, engine.options()))), engine }
    }

    /// The supervisor of the current term.
    pub(super) fn supervisor(&self) -> Supervisor<R> {
        self.read().clone()
    }

    /// The supervisor cannot be replaced while this guard is held. A message sent through it therefore arrives before
    /// the next supervisor is refilled, and is not lost.
    fn read(&self) -> RwLockReadGuard<'_, Supervisor<R>> {
        self.current.read()
    }

    /// Whether this replica is waiting to become the leader.
    pub(super) fn is_standing_by(&self) -> bool {
        self.supervisor().is_standing_by()
    }

    /// Sends a message to the actor of `key`.
    pub(super) fn send(&self, key: R::Key, message: R::Message) {
        self.read().send(key, message);
    }

    /// Sends the actor of `key` a message which reports that its object is gone.
    pub(super) fn send_gone(&self, key: R::Key, message: R::Message) {
        self.read().send_gone(key, message);
    }
}

/// A [`TermQueue`] with its reconciler type erased, so that a controller can list all of its queues.
pub(super) trait Queue: Send + Sync {
    /// Makes the queue wait until this replica becomes the leader.
    fn stand_by(&self);

    /// Lets reconciles start. Call it once the caches that they read have synced.
    fn begin(&self);

    /// Runs the workers until `stop`, gives reconciles in flight `budget` to finish, and returns how many were aborted.
    /// Cancelling `abort` ends them at once.
    fn run(&self, stop: CancellationToken, budget: Duration, abort: CancellationToken) -> BoxFuture<'static, usize>;

    /// Drops the actors of the term that has ended, and builds those of the next term on standby.
    fn replace(&self);
}

impl<R: TermReconciler> Queue for TermQueue<R> {
    fn stand_by(&self) {
        self.supervisor().stand_by();
    }

    fn run(&self, stop: CancellationToken, budget: Duration, abort: CancellationToken) -> BoxFuture<'static, usize> {
        let supervisor = self.supervisor();
        async move { supervisor.run_until_cut(stop, budget, abort).await }.boxed()
    }

    fn begin(&self) {
        let supervisor = self.supervisor();
        if supervisor.is_standing_by() {
            supervisor.reconciler().on_failover();
            supervisor.take_over();
        } else {
            supervisor.open();
        }
    }

    fn replace(&self) {
        let next = Supervisor::new(self.supervisor().reconciler().for_next_term(), self.engine.options());
        next.stand_by();
        let last = {
            let mut current = self.current.write();
            std::mem::replace(&mut *current, next.clone())
        };
        next.reconciler().refill(&last, &next);
    }
}

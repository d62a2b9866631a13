//! The supervisor of the present term. Its actors hold what one leader knew and did; with the next term come others, built
//! from the caches.

use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, Weak};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use super::{Deps, Options, Registration};
use crate::cache::qualified;
use crate::clock::Clock;
use crate::engine::{self, Reconciler, Supervisor};
use crate::workqueue::{self, RateLimiterConfig};

/// A reconciler that is replaced when its term ends.
pub(super) trait Renewable: Reconciler + Sized {
    /// The same without what it has learnt in its term.
    fn renewed(&self) -> Self;

    /// Tells `next`, which stands by, of every object in the caches; `last` is what it replaces.
    fn refill(&self, _last: &Supervisor<Self>, _next: &Supervisor<Self>) {}

    /// Its actors take over from another leader from now on.
    fn on_take_over(&self) {}
}

/// How the supervisors of one controller run.
#[derive(Clone)]
pub(super) struct EngineSetup {
    /// Of the queue.
    pub(super) name: &'static str,
    namespace: Option<Arc<str>>,
    pub(super) rate_limiter: RateLimiterConfig,
    pub(super) concurrent_steps: usize,
    shards: usize,
    seed: u64,
    clock: Clock,
    engine_metrics: engine::Metrics,
    queue_metrics: workqueue::Metrics,
}

impl EngineSetup {
    pub(super) fn new(registration: &Registration, deps: &Deps, options: &Options) -> Self {
        Self {
            name: registration.name,
            namespace: deps.namespace.clone(),
            rate_limiter: options.rate_limiter,
            concurrent_steps: options.concurrent_syncs,
            shards: options.shards,
            seed: deps.seed,
            clock: deps.clock.clone(),
            engine_metrics: deps.metrics.engine.clone(),
            queue_metrics: deps.metrics.queues.clone(),
        }
    }

    fn options(&self) -> engine::Options {
        engine::Options {
            shards: self.shards,
            concurrent_steps: self.concurrent_steps,
            rate_limiter: self.rate_limiter,
            seed: self.seed,
            queue_metrics: Some((self.queue_metrics.clone(), self.name.to_owned())),
            metrics: Some(self.engine_metrics.supervisor(&qualified(self.name, self.namespace.as_deref()))),
            ..engine::Options::new(self.clock.clone())
        }
    }
}

/// The term of the moment. Clones share it.
pub(super) struct Term<R: Renewable> {
    engine: EngineSetup,
    /// Replaced when a term ends; read by whoever sends.
    present: Arc<RwLock<Supervisor<R>>>,
}

impl<R: Renewable> Clone for Term<R> {
    fn clone(&self) -> Self {
        Self { engine: self.engine.clone(), present: self.present.clone() }
    }
}

/// For parts that the supervisor itself owns.
pub(super) struct WeakTerm<R: Renewable>(Weak<RwLock<Supervisor<R>>>);

impl<R: Renewable> WeakTerm<R> {
    pub(super) fn send(&self, key: R::Key, message: R::Message) {
        if let Some(present) = self.0.upgrade() {
            present.read().unwrap_or_else(PoisonError::into_inner).send(key, message);
        }
    }
}

impl<R: Renewable> Term<R> {
    pub(super) fn downgrade(&self) -> WeakTerm<R> {
        WeakTerm(Arc::downgrade(&self.present))
    }

    pub(super) fn new(reconciler: R, engine: EngineSetup) -> Self {
        Self { present: Arc::new(RwLock::new(Supervisor::new(reconciler, engine.options()))), engine }
    }

    /// Its supervisor.
    pub(super) fn supervisor(&self) -> Supervisor<R> {
        self.read().clone()
    }

    /// The same. No other takes its place while this is held, so the next one learns of all that was sent to it.
    fn read(&self) -> RwLockReadGuard<'_, Supervisor<R>> {
        self.present.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether another process leads.
    pub(super) fn is_standing_by(&self) -> bool {
        self.supervisor().is_standing_by()
    }

    /// Hands news to the actor of `key`.
    pub(super) fn send(&self, key: R::Key, news: R::Message) {
        self.read().send(key, news);
    }

    /// Hands news to the actor of `key` that its object is gone.
    pub(super) fn send_gone(&self, key: R::Key, news: R::Message) {
        self.read().send_gone(key, news);
    }
}

/// A [`Term`] of any kind of actor.
pub(super) trait Queue: Send + Sync {
    fn stand_by(&self);

    /// Lets steps run: all that they look at has synced.
    fn begin(&self);

    /// Returns how many reconciles were cut off.
    fn run(&self, stop: CancellationToken, budget: Duration, cut: CancellationToken) -> BoxFuture<'static, usize>;

    /// Drops what the actors of the term know and builds those of the next, which stand by.
    fn replace(&self);
}

impl<R: Renewable> Queue for Term<R> {
    fn stand_by(&self) {
        self.supervisor().stand_by();
    }

    fn run(&self, stop: CancellationToken, budget: Duration, cut: CancellationToken) -> BoxFuture<'static, usize> {
        let supervisor = self.supervisor();
        async move { supervisor.run_until_cut(stop, budget, cut).await }.boxed()
    }

    fn begin(&self) {
        let supervisor = self.supervisor();
        if supervisor.is_standing_by() {
            supervisor.reconciler().on_take_over();
            supervisor.take_over();
        } else {
            supervisor.open();
        }
    }

    fn replace(&self) {
        let next = Supervisor::new(self.supervisor().reconciler().renewed(), self.engine.options());
        next.stand_by();
        let last = {
            let mut present = self.present.write().unwrap_or_else(PoisonError::into_inner);
            std::mem::replace(&mut *present, next.clone())
        };
        next.reconciler().refill(&last, &next);
    }
}

//! The [`Controller`] trait, and the instances of a controller: one for each entry of `--namespaces`, or one for the
//! whole cluster.
//!
//! An instance has its own queues, and the caches of its namespace. A cache's resourceVersion therefore always comes
//! from a single watch, and a namespace that cannot be listed blocks no other. The API client and leader election are
//! shared.

use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use tokio_util::sync::CancellationToken;

use super::cronjob::CronJobController;
use super::expiry::ExpiryController;
use super::job::JobController;
use super::term::Queue;
use super::{Counts, Deps, Registration, Serves};
use crate::cache::CacheStatus;

/// One instance of a controller. It lives as long as the process, but its actors last for one leadership term.
pub(super) trait Controller: Send + Sync {
    /// Registers the instance's watch event handlers. It is called before the caches run.
    fn subscribe(&self);

    /// The caches that must have synced before the instance reconciles. Their reflectors start with the process.
    fn required(&self) -> Vec<&CacheStatus>;

    fn queues(&self) -> Vec<&dyn Queue>;

    /// The instance's background work during a leadership term. The returned future must await `begin`, which waits for
    /// the caches and then starts the workers.
    fn lead<'a>(&'a self, begin: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        begin
    }

    /// Clears the state outside the actors that was valid only for the term that has ended.
    fn end_term(&self) {}

    /// Sends a probe key through the work queue, and returns whether a worker has taken the previous one. Returns
    /// `None` if the instance takes no part in the heartbeat.
    fn probe(&self) -> Option<bool> {
        None
    }

    /// Whether the instance only observes, and knows of an adoption that has lapsed.
    fn has_lapses(&self) -> bool {
        false
    }

    /// Announces those lapses without waiting for them to last, because the process is about to exit.
    fn announce_lapses(&self) {}

    /// How many other CronJobs the built-in controllers cannot take over if the installation is removed.
    fn dependent_cronjobs(&self) -> usize {
        0
    }

    /// The numbers of actors, queued keys and cached objects.
    fn counts(&self) -> Counts;
}

/// Polls `begin` alongside `reconciles` until `reconciles` completes, and returns its result: the number of reconciles
/// that were aborted. `begin` is what starts the workers once the caches have synced.
pub(super) async fn run_once_begun(reconciles: impl Future<Output = usize>, begin: impl Future<Output = ()>) -> usize {
    let begin = async {
        begin.await;
        std::future::pending::<usize>().await
    };
    tokio::select! {
        biased;
        cut_off = reconciles => cut_off,
        never = begin => never,
    }
}

/// All instances of one controller.
pub(super) struct Instances {
    pub(super) name: &'static str,
    pub(super) all: Vec<Box<dyn Controller>>,
}

impl Instances {
    /// Builds one instance for each namespace scope, without starting it.
    pub(super) fn new(registration: &Registration, scopes: &[Deps]) -> Self {
        let new = |deps| match registration.serves {
            Serves::CronJobs(flavor) => Box::new(CronJobController::new(registration, flavor, deps)) as _,
            Serves::Jobs => Box::new(JobController::new(registration, deps)) as _,
            Serves::ExpiredJobs => Box::new(ExpiryController::new(registration, deps)) as _,
        };
        Self { name: registration.name, all: scopes.iter().map(new).collect() }
    }

    /// Puts all queues on standby until this replica becomes the leader. Call it before the caches run.
    pub(super) fn stand_by(&self) {
        self.all.iter().flat_map(|instance| instance.queues()).for_each(Queue::stand_by);
    }

    /// Drops the actors of the term that has ended, and replaces them with new ones on standby.
    pub(super) fn end_term(&self) {
        for instance in &self.all {
            instance.end_term();
            instance.queues().into_iter().for_each(Queue::replace);
        }
    }

    /// Waits for the caches to sync, then reconciles until `stop` is cancelled. Reconciles in flight then get `budget`
    /// to finish. Cancelling `abort` ends them at once.
    pub(super) async fn work(&self, stop: &CancellationToken, budget: Duration, abort: &CancellationToken) {
        let work = async |instance: &dyn Controller| {
            let begin = async {
                for cache in instance.required() {
                    cache.synced.wait_for(|synced| *synced).await;
                }
                let Counts { cronjobs, jobs, pods, .. } = instance.counts();
                tracing::info!(controller = self.name, cronjobs, jobs, pods, "caches have synced; starting workers");
                instance.queues().into_iter().for_each(Queue::begin);
            };
            let runs = instance.queues().into_iter().map(|queue| queue.run(stop.clone(), budget, abort.clone()));
            let reconciles = join_all(runs).map(|cut_off| cut_off.into_iter().sum());
            let cut_off = run_once_begun(reconciles, instance.lead(begin.boxed())).await;
            tracing::info!(controller = self.name, cut_off, "stopped");
        };
        join_all(self.all.iter().map(|instance| work(&**instance).boxed()).collect::<Vec<_>>()).await;
    }

    pub(super) fn counts(&self) -> Counts {
        self.all.iter().map(|instance| instance.counts()).fold(Counts::default(), |sum, counts| Counts {
            engine: sum.engine + counts.engine,
            cronjobs: sum.cronjobs + counts.cronjobs,
            jobs: sum.jobs + counts.jobs,
            pods: sum.pods + counts.pods,
            owners: sum.owners + counts.owners,
        })
    }
}

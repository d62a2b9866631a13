//! A controller, and its instances: one for each entry of `--namespaces`, or one for the cluster.
//!
//! An instance has its own queues, and the caches of its namespace. A cache's resourceVersion therefore always comes from
//! a single watch, and a namespace that cannot be listed blocks no other. The API client and the election are shared.

use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use tokio_util::sync::CancellationToken;

use super::cronjob::CronJobController;
use super::expiry::ExpiryController;
use super::job::JobController;
use super::term::Queue;
use super::{Counts, Deps, Options, Registration, Serves};
use crate::cache::Status;

/// One instance. It lives as long as the process, and its actors as long as a term of leadership.
pub(super) trait Controller: Send + Sync {
    /// Subscribes to the caches, before they run.
    fn subscribe(&self);

    /// The caches that its reconciles wait for. They start at once.
    fn required(&self) -> Vec<&Status>;

    fn queues(&self) -> Vec<&dyn Queue>;

    /// What it does in a term beside its reconciles. These start when `begin` has completed.
    fn lead<'a>(&'a self, begin: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        begin
    }

    /// Forgets what only the term that has ended knew, besides its actors.
    fn end_term(&self) {}

    /// Sends a key through the work queue, and returns whether a worker has taken the previous one.
    fn probe(&self) -> Option<bool> {
        None
    }

    /// What is held in memory.
    fn counts(&self) -> Counts;
}

/// Runs steps to their end, and returns how many were cut off; `begin` lets them run once the caches have synced.
pub(super) async fn run_once_begun(steps: impl Future<Output = usize>, begin: impl Future<Output = ()>) -> usize {
    let begin = async {
        begin.await;
        std::future::pending::<usize>().await
    };
    tokio::select! {
        biased;
        cut_off = steps => cut_off,
        never = begin => never,
    }
}

/// All instances of one controller.
pub(super) struct Instances {
    pub(super) name: &'static str,
    pub(super) all: Vec<Box<dyn Controller>>,
}

impl Instances {
    /// Nothing runs yet.
    pub(super) fn new(registration: &Registration, scopes: &[Deps], options: &Options) -> Self {
        let new = |deps| match registration.serves {
            Serves::CronJobs(flavor) => Box::new(CronJobController::new(registration, flavor, deps, options)) as _,
            Serves::Jobs => Box::new(JobController::new(registration, deps, options)) as _,
            Serves::ExpiredJobs => Box::new(ExpiryController::new(registration, deps, options)) as _,
        };
        Self { name: registration.name, all: scopes.iter().map(new).collect() }
    }

    /// Lets the actors of the first term stand by. Call it before the caches run.
    pub(super) fn stand_by(&self) {
        self.all.iter().flat_map(|it| it.queues()).for_each(Queue::stand_by);
    }

    /// Drops the term that has ended; its successor stands by.
    pub(super) fn end_term(&self) {
        for instance in &self.all {
            instance.end_term();
            instance.queues().into_iter().for_each(Queue::replace);
        }
    }

    /// Reconciles once the caches have synced, until `stop`; then gives the reconciles in flight `budget`. `cut` ends
    /// everything at once.
    pub(super) async fn work(&self, stop: &CancellationToken, budget: Duration, cut: &CancellationToken) {
        let work = async |instance: &dyn Controller| {
            let begin = async {
                for cache in instance.required() {
                    cache.synced.wait_for(|synced| *synced).await;
                }
                let Counts { cronjobs, jobs, pods, .. } = instance.counts();
                tracing::info!(controller = self.name, cronjobs, jobs, pods, "caches have synced; starting workers");
                instance.queues().into_iter().for_each(Queue::begin);
            };
            let runs = instance.queues().into_iter().map(|queue| queue.run(stop.clone(), budget, cut.clone()));
            let reconciles = join_all(runs).map(|cut_off| cut_off.into_iter().sum());
            let cut_off = run_once_begun(reconciles, instance.lead(begin.boxed())).await;
            tracing::info!(controller = self.name, cut_off, "stopped");
        };
        join_all(self.all.iter().map(|it| work(&**it).boxed()).collect::<Vec<_>>()).await;
    }

    pub(super) fn counts(&self) -> Counts {
        self.all.iter().map(|it| it.counts()).fold(Counts::default(), |sum, it| Counts {
            engine: sum.engine + it.engine,
            cronjobs: sum.cronjobs + it.cronjobs,
            jobs: sum.jobs + it.jobs,
            pods: sum.pods + it.pods,
            owners: sum.owners + it.owners,
        })
    }
}

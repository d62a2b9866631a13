//! The controller of `batch/v1` Jobs.
//!
//! [`JobController`] wires the parts together. Watch events arrive in `handlers`, which feeds two queues. Start reading
//! in `actor`, which reconciles a Job. `orphans` removes the tracking finalizer from Pods that have lost their Job.
//!
//! Invariants
//! - No reconcile runs before the Job and Pod caches have synced.
//! - The `jobs` module decides what a watch event means and what a reconcile does. This module only connects it to the
//!   caches and the API server.
//! - Only unfinished Jobs that this controller manages have an actor, and each reconcile checks that again.

mod actor;
mod calls;
mod handlers;
mod held;
mod leftovers;
mod orphans;
mod reporter;
mod shared;
mod status;

use std::sync::{Arc, OnceLock};

use futures::FutureExt;
use futures::future::{BoxFuture, OptionFuture};

use self::actor::BatchJobs;
pub(super) use self::calls::Calls;
use self::handlers::WatchHandler;
use self::orphans::{DeletedJobs, Orphans};
use self::reporter::Reporter;
use self::shared::Shared;
use super::controller::Controller;
use super::term::{EngineSetup, Queue, TermQueue};
use super::{Counts, Deps, Registration};
use crate::cache::CacheStatus;
use crate::engine::Wake;
use crate::workqueue::RateLimiterConfig;

/// The name of the orphan queue in metrics. Upstream calls its queue `job_orphan_pod`.
const ORPHANS: &str = "kubernetes-job-orphan-pod";

/// The Job controller in one namespace scope.
pub(super) struct JobController {
    name: &'static str,
    handler: WatchHandler,
}

impl JobController {
    /// Builds the controller and its two queues without starting them.
    pub(super) fn new(registration: &Registration, deps: &Deps) -> Self {
        let name = registration.name;
        let shared = Arc::new(Shared {
            job_scope: deps.options.mandate.clone(),
            jobs: deps.caches.batch_jobs(),
            pods: deps.caches.pods(),
            calls: Calls::new(deps.api.clone()),
            reporter: Reporter::new(name, deps),
            clock: deps.clock.clone(),
            created: deps.created_jobs.clone(),
            backlogs: deps.backlogs.clone(),
            scheduler_queue: deps.scheduler_queue.clone(),
        });
        let mut engine = EngineSetup::new(registration, deps);
        (engine.rate_limiter, engine.concurrency) = (RateLimiterConfig::Job, deps.options.concurrent_job_syncs);
        let queue = TermQueue::new(BatchJobs { shared: shared.clone(), failover_at: OnceLock::new() }, engine.clone());
        if let Some(scheduler_queue) = &shared.scheduler_queue {
            let queue = queue.downgrade();
            scheduler_queue.connect(deps.namespace.clone(), move |key| queue.send(key, Wake::Now.into()));
        }
        engine.name = ORPHANS;
        let orphans = TermQueue::new(Orphans { shared: shared.clone(), deleted_jobs: DeletedJobs::default() }, engine);
        Self { name, handler: WatchHandler { shared, queue, orphans } }
    }
}

impl Controller for JobController {
    fn subscribe(&self) {
        let (Shared { jobs, pods, .. }, handler) = (&*self.handler.shared, self.handler.clone());
        jobs.cache.subscribe(format!("{} of {}", jobs.cache.demand().resource, self.name), move |change| {
            handler.on_job(&change)
        });
        let handler = self.handler.clone();
        pods.subscribe(pods.cache.demand().resource.to_string(), move |change| handler.on_pod(change));
    }

    fn required(&self) -> Vec<&CacheStatus> {
        vec![self.handler.shared.jobs.cache.status(), self.handler.shared.pods.cache.status()]
    }

    fn queues(&self) -> Vec<&dyn Queue> {
        vec![&self.handler.queue, &self.handler.orphans]
    }

    fn lead<'a>(&'a self, begin: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        let is_failover = self.handler.orphans.is_standing_by();
        let lead = async move {
            begin.await;
            if is_failover {
                self.handler.enqueue_tracked_pods(self.handler.shared.pods.list());
            }
            let shared = &self.handler.shared;
            let turns = OptionFuture::from(shared.scheduler_queue.as_ref().map(|queue| queue.run()));
            tokio::join!(shared.export_held_pods(), turns);
        };
        lead.boxed()
    }

    fn end_term(&self) {
        if let Some(scheduler_queue) = &self.handler.shared.scheduler_queue {
            scheduler_queue.end_term();
        }
    }

    fn counts(&self) -> Counts {
        let (WatchHandler { shared, queue, orphans }, pods) = (&self.handler, &self.handler.shared.pods.cache);
        let engine = queue.supervisor().counts() + orphans.supervisor().counts();
        Counts { engine, cronjobs: 0, jobs: shared.jobs.cache.len(), pods: pods.len(), owners: pods.owners() }
    }
}

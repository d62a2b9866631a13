//! The controller of `batch/v1` Jobs: the caches of Jobs and Pods feed a supervisor whose actors step through `jobs`, and a
//! second one that frees Pods which lost their Job.
//!
//! Invariants
//! - No step runs before both caches have synced.
//! - What a watch event means is decided in `jobs::watch`, what a step does in `jobs::step`; here is only the wiring.
//! - Only Jobs that the mandate covers have an actor, and the step looks once more.

mod actor;
mod caches;
mod calls;
mod leftovers;
mod orphans;
mod reporter;
mod term;

use futures::FutureExt;
use futures::future::BoxFuture;

use self::caches::Feed;
pub(super) use self::calls::Calls;
use self::reporter::Reporter;
use self::term::{JobBlueprint, OrphanBlueprint, Parts};
use super::controller::Controller;
use super::term::{EngineSetup, Queue, Term};
use super::{Counts, Deps, Options, Registration};
use crate::cache::Status;
use crate::workqueue::RateLimiterConfig;

/// Name of the second queue; the peer's is `job_orphan_pod`.
const ORPHANS: &str = "kubernetes-job-orphan-pod";

/// The Job controller.
pub(super) struct JobController {
    name: &'static str,
    feed: Feed,
}

impl JobController {
    /// Builds the controller. Nothing runs yet.
    pub(super) fn new(registration: &Registration, deps: &Deps, options: &Options) -> Self {
        let name = registration.name;
        let engine = EngineSetup::new(registration, deps, options)
            .limited_by(RateLimiterConfig::Job)
            .stepping(options.concurrent_job_syncs);
        let parts = Parts {
            mandate: options.mandate.clone(),
            jobs: deps.caches.batch_jobs(),
            pods: deps.caches.pods(),
            calls: Calls(deps.api.clone()),
            reporter: Reporter::new(name, deps),
            clock: deps.clock.clone(),
            engine,
            created: deps.created_jobs.clone(),
        };
        let of_orphans = Parts { engine: parts.engine.clone().named(ORPHANS), ..parts.clone() };
        let Parts { mandate, jobs, pods, reporter, .. } = parts.clone();
        let (term, orphans) = (Term::new(JobBlueprint(parts)), Term::new(OrphanBlueprint(of_orphans)));
        Self { name, feed: Feed { mandate, term, orphans, reporter, jobs, pods } }
    }
}

impl Controller for JobController {
    fn subscribe(&self) {
        let (Feed { jobs, pods, .. }, feed) = (&self.feed, self.feed.clone());
        jobs.subscribe(format!("{} of {}", jobs.cache.demand().resource, self.name), move |change| feed.on_job(change));
        let feed = self.feed.clone();
        pods.subscribe(pods.cache.demand().resource.to_string(), move |change| feed.on_pod(change));
    }

    fn required(&self) -> Vec<&Status> {
        vec![self.feed.jobs.cache.status(), self.feed.pods.cache.status()]
    }

    fn queues(&self) -> Vec<&dyn Queue> {
        vec![&self.feed.term, &self.feed.orphans]
    }

    fn lead<'a>(&'a self, begin: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        let takes_over = self.feed.orphans.is_standing_by();
        begin.map(move |()| _ = takes_over.then(|| self.feed.suspect_pods(self.feed.pods.list()))).boxed()
    }

    fn counts(&self) -> Counts {
        let orphans = self.feed.orphans.supervisor().counts();
        Counts {
            engine: self.feed.term.supervisor().counts() + orphans,
            cronjobs: 0,
            jobs: self.feed.jobs.cache.len(),
            pods: self.feed.pods.cache.len(),
            owners: self.feed.pods.cache.owners(),
        }
    }
}

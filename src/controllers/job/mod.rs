//! The controller of `batch/v1` Jobs: the caches of Jobs and Pods feed a supervisor whose actors step through `jobs`, and a
//! second one that frees Pods which lost their Job.
//!
//! Invariants
//! - No step runs before both caches have synced.
//! - What a watch event means is decided in `jobs::watch`, what a step does in `jobs::step`; here is only the wiring.
//! - Only unfinished Jobs that the mandate covers have an actor, and the step looks once more.

mod actor;
mod caches;
mod calls;
mod held;
mod leftovers;
mod orphans;
mod reporter;
mod shared;

use std::sync::{Arc, OnceLock};

use futures::FutureExt;
use futures::future::BoxFuture;

use self::actor::BatchJobs;
use self::caches::Feed;
pub(super) use self::calls::Calls;
use self::orphans::{Gone, Orphans};
use self::reporter::Reporter;
use self::shared::Shared;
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
        let shared = Arc::new(Shared {
            mandate: options.mandate.clone(),
            jobs: deps.caches.batch_jobs(),
            pods: deps.caches.pods(),
            calls: Calls::new(deps.api.clone()),
            reporter: Reporter::new(name, deps),
            clock: deps.clock.clone(),
            created: deps.created_jobs.clone(),
            backlogs: deps.backlogs.clone(),
        });
        let mut engine = EngineSetup::new(registration, deps, options);
        (engine.rate_limiter, engine.concurrent_steps) = (RateLimiterConfig::Job, options.concurrent_job_syncs);
        let term = Term::new(BatchJobs { shared: shared.clone(), taken_over: OnceLock::new() }, engine.clone());
        engine.name = ORPHANS;
        let orphans = Term::new(Orphans { shared: shared.clone(), gone: Gone::default() }, engine);
        Self { name, feed: Feed { shared, term, orphans } }
    }
}

impl Controller for JobController {
    fn subscribe(&self) {
        let (Shared { jobs, pods, .. }, feed) = (&*self.feed.shared, self.feed.clone());
        jobs.subscribe(format!("{} of {}", jobs.cache.demand().resource, self.name), move |change| feed.on_job(change));
        let feed = self.feed.clone();
        pods.subscribe(pods.cache.demand().resource.to_string(), move |change| feed.on_pod(change));
    }

    fn required(&self) -> Vec<&Status> {
        vec![self.feed.shared.jobs.cache.status(), self.feed.shared.pods.cache.status()]
    }

    fn queues(&self) -> Vec<&dyn Queue> {
        vec![&self.feed.term, &self.feed.orphans]
    }

    fn lead<'a>(&'a self, begin: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        let takes_over = self.feed.orphans.is_standing_by();
        let lead = async move {
            begin.await;
            if takes_over {
                self.feed.suspect_pods(self.feed.shared.pods.list());
            }
            self.feed.shared.export_held_pods().await;
        };
        lead.boxed()
    }

    fn counts(&self) -> Counts {
        let (Feed { shared, term, orphans }, pods) = (&self.feed, &self.feed.shared.pods.cache);
        let engine = term.supervisor().counts() + orphans.supervisor().counts();
        Counts { engine, cronjobs: 0, jobs: shared.jobs.cache.len(), pods: pods.len(), owners: pods.owners() }
    }
}

//! Shadow mode: it watches and decides as the CronJob controllers do, writes nothing, and reports where the active
//! controller, usually the built-in one, acted differently.
//!
//! [`Shadow`] runs it and passes a [`Record`] for each scheduled time to a [`Report`]. Start reading in `actor`. It
//! gets watch events from `events`, dry-runs the reconcile in `plan`, and keeps its open comparisons in `state`.
//! `comparator` turns them into records, and `explain` attributes differences to known deviations.
//!
//! Invariants
//! - Only lists, watches and GETs are sent. There is no event recorder and no leader election, and the writes of a
//!   reconcile are simulated.
//! - There is no second implementation of the decisions. Plans come from the same state machine as
//!   [`crate::reconcile::Step`].
//! - A plan leaves out what the active controller did for the same scheduled time. Later plans build on what really
//!   happened.
//! - Each scheduled time of each CronJob gets one [`Record`], and a further one if something about it is observed
//!   later. Times that come due while a watch is broken get none.

mod actor;
mod comparator;
mod comparison;
mod events;
mod explain;
mod plan;
mod record;
mod state;
mod tally;
mod view;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::FutureExt;
use futures::future::join_all;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use self::record::{API_VERSION, Difference, Planned, Record, Report, Seen, Summary, UNEXPLAINED};

use self::actor::ShadowReconciler;
use self::comparator::Comparator;
use self::events::{WatchEvent, WatchHandler};
use self::plan::Planner;
use self::tally::{ShadowMetrics, Tally};
use super::calendars::Calendars;
use super::controller::run_once_begun;
use super::cronjob::{Calls, ManagedBy};
use super::manager::{LOOP_TIMEOUT, beat};
use super::namespaces::{instances, warn_of_missing};
use super::readiness::Readiness;
use super::{Options, Registration, Serves, Setup};
use crate::cache::{Cache, CacheSource, CacheStatus, CacheView, Caches, Needs, qualified};
use crate::clock::Clock;
use crate::cluster::{ApiClient, ApiClientOptions, ReflectorMetrics, RequestMetrics};
use crate::engine::{self, Supervisor};
use crate::model::{Job, JobObject, ObjectKey};
use crate::plan::CronJobObject;
use crate::reconcile::Settings;
use crate::telemetry::{Probes, Scope};
use crate::workqueue;

type Jobs = CacheView<JobObject, Job>;

/// Runs shadow mode for all enabled CronJob controllers of a process.
pub struct Shadow {
    shared: Shared,
    options: Options,
    controllers: Vec<ShadowController>,
    tally: Tally,
    /// The number of open comparisons.
    open: Arc<AtomicUsize>,
}

/// What the shadows of all controllers share.
#[derive(Clone)]
struct Shared {
    watches: kube::Client,
    clock: Clock,
    namespaces: BTreeSet<Arc<str>>,
    health: Probes,
    /// One for each namespace scope.
    caches: Vec<Caches>,
}

/// The shadow of one CronJob controller in one namespace scope.
#[derive(Clone)]
struct ShadowController {
    name: &'static str,
    handler: WatchHandler,
    cronjobs: Cache<CronJobObject>,
    jobs: Jobs,
}

impl Shadow {
    /// Builds a shadow for each CronJob controller among `controllers`, without starting it. The observer in `setup` is
    /// not used, because shadow mode emits no events.
    pub fn new(setup: Setup, options: Options, controllers: &[&Registration], report: Arc<dyn Report>) -> Self {
        let Setup { clients, client_options, clock, seed, registry, health, .. } = setup;
        let client_options = ApiClientOptions { host: clients.host, ..client_options };
        let requests = registry.register(RequestMetrics::register);
        let reflectors =
            registry.register(ReflectorMetrics::register).with_request_metrics(&requests, &client_options.host);
        let api = ApiClient::new(clients.requests, clock.clone(), client_options, requests);
        let (metrics, queues) =
            (registry.register(engine::Metrics::register), registry.register(workqueue::Metrics::register));
        let shadow_metrics = registry.register(ShadowMetrics::register);
        let names = controllers.iter().map(|registration| registration.name);
        let tally = Tally::new(shadow_metrics, report, names, clock.wall());
        let open = Arc::new(AtomicUsize::new(0));
        let (watches, namespaces) = (clients.watches, options.namespaces.clone());
        let scope = |(index, (namespace, seed))| CacheSource {
            client: watches.of_scope(index).client.clone(),
            connection: watches.of_scope(index).connection.clone(),
            clock: clock.clone(),
            seed,
            metrics: reflectors.clone(),
            namespace,
        };
        let sources: Vec<_> = instances(&namespaces, seed).into_iter().enumerate().map(scope).collect();
        let caches = sources.iter().map(|source| Caches::new(source.clone(), Needs::default())).collect();
        let shared = Shared { watches: watches.first().clone(), clock, namespaces, health, caches };
        let initialize = |(registration, (source, caches)): (&&Registration, (&CacheSource, &Caches))| {
            let Serves::CronJobs(flavor) = registration.serves else { return None };
            let engine_options = engine::Options {
                shards: options.shards,
                concurrent_steps: options.concurrent_syncs,
                rate_limiter: options.rate_limiter,
                seed: source.seed,
                queue_metrics: Some((queues.clone(), registration.name.to_owned())),
                metrics: Some(metrics.supervisor(&qualified(registration.name, source.namespace.as_deref()))),
                ..engine::Options::new(shared.clock.clone())
            };
            let settings = Settings { flavor, local_zone: options.local_zone };
            let calls = Calls::new(api.clone(), flavor, ManagedBy::default());
            let comparator = Comparator { controller: registration.name, tally: tally.clone(), open: open.clone() };
            Some(ShadowController::new(settings, calls, comparator, engine_options, caches))
        };
        let per_namespace = |registration| std::iter::repeat(registration).zip(sources.iter().zip(&shared.caches));
        let controllers = controllers.iter().flat_map(per_namespace).filter_map(initialize).collect();
        Self { shared, options, controllers, tally, open }
    }

    /// Watches and compares until `stop` is cancelled, then reports the summary.
    pub async fn run(self, stop: CancellationToken) {
        let Self { shared, options, controllers, tally, open } = self;
        let (tasks, stop) = (TaskTracker::new(), stop.child_token());
        // Dropping this future stops the spawned tasks too.
        let _stops = stop.clone().drop_guard();
        for instances in controllers.chunk_by(|one, next| one.name == next.name) {
            let readiness = Readiness::new(&shared.clock, instances.iter().map(ShadowController::subscribe));
            shared.health.check(instances[0].name, Scope::Ready, move || readiness.check());
        }
        let watching = CancellationToken::new();
        shared.caches.iter().for_each(|caches| caches.run(&tasks, &watching));
        let run = |controller: &ShadowController| {
            let (controller, stop) = (controller.clone(), stop.clone());
            async move {
                run_once_begun(
                    controller.handler.supervisor.run(stop, options.shutdown_budget),
                    controller.open_when_synced(),
                )
                .await
            }
        };
        let shadows = join_all(controllers.iter().map(run));
        tasks.spawn(shadows.map(move |_| watching.cancel()));
        tasks.spawn(stop.clone().run_until_cancelled_owned(warn_of_missing(shared.watches, shared.namespaces)));
        tasks.spawn(beat(shared.health.heartbeat("loop", Scope::Live, &shared.clock, LOOP_TIMEOUT), stop.clone()));
        tasks.close();
        stop.cancelled().await;
        tasks.wait().await;
        tally.end(shared.clock.wall(), open.load(Ordering::Relaxed));
    }
}

impl ShadowController {
    fn new(settings: Settings, calls: Calls, comparator: Comparator, engine: engine::Options, caches: &Caches) -> Self {
        let (name, index) = (comparator.controller, settings.flavor as usize);
        let (cronjobs, jobs) =
            (caches.cronjobs[index].clone(), CacheView::new(&caches.jobs[index], |object| Some(&object.job)));
        let planner = Planner { settings, jobs: jobs.clone(), calendars: Calendars(caches.calendars.clone()), calls };
        let watches = [cronjobs.status(), jobs.cache.status()].map(|status| status.health.clone());
        let reconciler = ShadowReconciler { planner, comparator, cronjobs: (*cronjobs).clone(), watches };
        let handler = WatchHandler { supervisor: Supervisor::new(reconciler, engine), cronjobs: (*cronjobs).clone() };
        Self { name, handler, cronjobs, jobs }
    }

    /// Registers the watch event handlers, and returns the caches that must sync first.
    fn subscribe(&self) -> Vec<&CacheStatus> {
        let (handler, cronjobs, jobs) = (self.handler.clone(), self.cronjobs.demand(), self.jobs.cache.demand());
        self.cronjobs.subscribe(cronjobs.resource.to_string(), move |change| handler.on_cronjob(change));
        let (handler, supervisor) = (self.handler.clone(), self.handler.supervisor.clone());
        self.jobs.subscribe(jobs.resource.to_string(), move |change| handler.on_job(change));
        let enqueue = move |key: &ObjectKey| supervisor.send(key.clone(), WatchEvent::Listed);
        self.handler.supervisor.reconciler().planner.calendars.subscribe(
            self.name,
            self.handler.cronjobs.clone(),
            enqueue,
        );
        vec![cronjobs, jobs]
    }

    /// Starts the workers once the caches have synced.
    async fn open_when_synced(&self) {
        self.handler.cronjobs.synced().await;
        self.jobs.cache.synced().await;
        let (cronjobs, jobs) = (self.handler.cronjobs.len(), self.jobs.cache.len());
        tracing::info!(controller = self.name, cronjobs, jobs, "caches have synced; observing the active controller");
        self.handler.supervisor.open();
    }
}

//! Shadow mode: watches and decides as the controllers do, writes nothing, and reports where the controller in charge did otherwise.
//!
//! Invariants
//! - Nothing but lists, watches and GETs leaves here: there is neither an event recorder nor an election, and what a step asks
//!   to be written is answered in [`plan`].
//! - There is no second decision: what would be done is what [`crate::reconcile::Step`] says.
//! - A plan is made without what the controller in charge did for the same instant; after it was judged, reality counts.
//! - One [`Record`] for each due instant of each CronJob; a further one where something is told about it later. None for what comes
//!   due while a watch is broken.

mod actor;
mod case;
mod explain;
mod feed;
mod judge;
mod ledger;
mod plan;
mod record;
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

use self::actor::Shadows;
use self::feed::Feed;
use self::feed::News;
use self::judge::Judge;
use self::plan::Planner;
use self::tally::{ShadowMetrics, Tally};
use super::calendars::Calendars;
use super::controller::run_once_begun;
use super::cronjob::{Calls, ManagedBy};
use super::manager::{LOOP_TIMEOUT, beat};
use super::namespaces::{instances, warn_of_missing};
use super::readiness::Readiness;
use super::{Options, Registration, RunOptions, Serves, Setup};
use crate::cache::{Cache, Caches, Needs, Source, Status, View, qualified};
use crate::clock::Clock;
use crate::cluster::{ApiClient, ApiClientOptions, ReflectorMetrics, RequestMetrics};
use crate::engine::{self, Supervisor};
use crate::model::{Job, JobObject, ObjectKey};
use crate::plan::CronJobObject;
use crate::reconcile::Settings;
use crate::telemetry::{Health, Scope};
use crate::workqueue;

type Jobs = View<JobObject, Job>;

/// The shadows of one process, one for each controller that is compared with.
pub struct Shadow {
    shared: Shared,
    options: Options,
    controllers: Vec<Controller>,
    tally: Tally,
    open: Arc<AtomicUsize>,
}

/// What every shadow needs.
#[derive(Clone)]
struct Shared {
    watches: kube::Client,
    clock: Clock,
    namespaces: BTreeSet<Arc<str>>,
    health: Health,
    /// One for each namespace scope.
    caches: Vec<Caches>,
}

/// The shadow of one controller.
#[derive(Clone)]
struct Controller {
    name: &'static str,
    /// `None` for the whole cluster.
    feed: Feed,
    cronjobs: Cache<CronJobObject>,
    jobs: Jobs,
}

impl Shadow {
    /// Builds the shadows of those of `controllers` that serve CronJobs; nothing runs yet. Of `setup` the observer is not used: nothing is said to users.
    pub fn new(setup: Setup, options: Options, controllers: &[&Registration], report: Arc<dyn Report>) -> Self {
        Self::with_run_options(setup, options, RunOptions::default(), controllers, report)
    }

    /// Like [`Self::new`], limited to [`RunOptions::namespaces`].
    pub(crate) fn with_run_options(
        setup: Setup,
        options: Options,
        run_options: RunOptions,
        controllers: &[&Registration],
        report: Arc<dyn Report>,
    ) -> Self {
        let Setup { clients, client_options, clock, seed, registry, health, .. } = setup;
        let client_options = ApiClientOptions { host: clients.host, ..client_options };
        let requests = registry.register(RequestMetrics::register);
        let reflectors = registry.register(ReflectorMetrics::register).among(&requests, &client_options.host);
        let api = ApiClient::new(clients.requests, clock.clone(), client_options, requests);
        let (metrics, queues) =
            (registry.register(engine::Metrics::register), registry.register(workqueue::Metrics::register));
        let shadow_metrics = registry.register(ShadowMetrics::register);
        let names = controllers.iter().map(|registration| registration.name);
        let tally = Tally::new(shadow_metrics, report, names, clock.wall());
        let open = Arc::new(AtomicUsize::new(0));
        let (watches, namespaces) = (clients.watches, run_options.namespaces);
        let scope = |(namespace, seed)| Source {
            client: watches.clone(),
            clock: clock.clone(),
            seed,
            metrics: reflectors.clone(),
            namespace,
        };
        let sources: Vec<_> = instances(&namespaces, seed).into_iter().map(scope).collect();
        let caches = sources.iter().map(|source| Caches::new(source.clone(), Needs::default())).collect();
        let shared = Shared { watches, clock, namespaces, health, caches };
        let initialize = |(registration, (source, caches)): (&&Registration, (&Source, &Caches))| {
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
            let calls = Calls::new(api.clone(), shared.clock.clone(), flavor, ManagedBy::default());
            let judge = Judge { controller: registration.name, tally: tally.clone(), open: open.clone() };
            Some(Controller::new(settings, calls, judge, engine_options, caches))
        };
        let per_namespace = |registration| std::iter::repeat(registration).zip(sources.iter().zip(&shared.caches));
        let controllers = controllers.iter().flat_map(per_namespace).filter_map(initialize).collect();
        Self { shared, options, controllers, tally, open }
    }

    /// Watches until `stop`, then reports the summary.
    pub async fn run(self, stop: CancellationToken) {
        let Self { shared, options, controllers, tally, open } = self;
        let (tasks, stop) = (TaskTracker::new(), stop.child_token());
        // Dropping this future ends what it started.
        let _stops = stop.clone().drop_guard();
        for instances in controllers.chunk_by(|one, next| one.name == next.name) {
            let readiness = Readiness::new(&shared.clock, instances.iter().map(Controller::subscribe));
            shared.health.check(instances[0].name, Scope::Ready, move || readiness.check());
        }
        let watching = CancellationToken::new();
        shared.caches.iter().for_each(|caches| caches.run(&tasks, &watching));
        let run = |it: &Controller| {
            let (it, stop) = (it.clone(), stop.clone());
            async move { run_once_begun(it.feed.supervisor.run(stop, options.shutdown_budget), it.open_when_synced()).await }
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

impl Controller {
    fn new(settings: Settings, calls: Calls, judge: Judge, engine: engine::Options, caches: &Caches) -> Self {
        let (name, index) = (judge.controller, settings.flavor as usize);
        let (cronjobs, jobs) = (caches.cronjobs[index].clone(), View::new(&caches.jobs[index], |it| Some(&it.job)));
        let planner = Planner { settings, jobs: jobs.clone(), calendars: Calendars(caches.calendars.clone()), calls };
        let watches = [cronjobs.status(), jobs.cache.status()].map(|it| it.health.clone());
        let kind = Shadows { planner, judge, cronjobs: (*cronjobs).clone(), watches };
        let feed = Feed { supervisor: Supervisor::new(kind, engine), cronjobs: (*cronjobs).clone() };
        Self { name, feed, cronjobs, jobs }
    }

    /// Returns the caches that it waits for.
    fn subscribe(&self) -> Vec<&Status> {
        let (feed, cronjobs, jobs) = (self.feed.clone(), self.cronjobs.demand(), self.jobs.cache.demand());
        self.cronjobs.subscribe(cronjobs.resource.to_string(), move |change| feed.on_cronjob(change));
        let (feed, supervisor) = (self.feed.clone(), self.feed.supervisor.clone());
        self.jobs.subscribe(jobs.resource.to_string(), move |change| feed.on_job(change));
        let enqueue = move |key: &ObjectKey| supervisor.send(key.clone(), News::Listed);
        self.feed.supervisor.reconciler().planner.calendars.subscribe(self.name, self.feed.cronjobs.clone(), enqueue);
        vec![cronjobs, jobs]
    }

    /// Lets the shadows look once the caches have synced.
    async fn open_when_synced(&self) {
        self.feed.cronjobs.synced().await;
        self.jobs.cache.synced().await;
        let (cronjobs, jobs) = (self.feed.cronjobs.len(), self.jobs.cache.len());
        tracing::info!(controller = self.name, cronjobs, jobs, "caches have synced; observing the active controller");
        self.feed.supervisor.open();
    }
}

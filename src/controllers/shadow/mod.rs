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
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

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
use super::namespaces::{instances, qualified, warn_of_missing};
use super::readiness::Readiness;
use super::reflectors::Source;
use super::{Options, Registration, RunOptions, Serves, Setup};
use crate::api::decode_job;
use crate::clock::Clock;
use crate::cluster::{ApiClient, ApiClientOptions, ReflectorMetrics, RequestMetrics, Store};
use crate::engine::{self, Supervisor};
use crate::model::{Job, ObjectKey};
use crate::plan::CronJobObject;
use crate::reconcile::Settings;
use crate::telemetry::{Health, Scope};
use crate::workqueue;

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
    reflectors: ReflectorMetrics,
}

/// The shadow of one controller.
#[derive(Clone)]
struct Controller {
    name: &'static str,
    /// `None` for the whole cluster.
    namespace: Option<Arc<str>>,
    seed: u64,
    feed: Feed,
    jobs: Store<Job>,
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
        let shared = Shared { watches: clients.watches, clock, namespaces: run_options.namespaces, health, reflectors };
        let initialize = |(registration, (namespace, seed)): (&&Registration, (Option<Arc<str>>, u64))| {
            let Serves::CronJobs(flavor) = registration.serves else { return None };
            let engine_options = engine::Options {
                shards: options.shards,
                concurrent_steps: options.concurrent_syncs,
                rate_limiter: options.rate_limiter,
                seed,
                queue_metrics: Some((queues.clone(), registration.name.to_owned())),
                metrics: Some(metrics.supervisor(&qualified(registration.name, namespace.as_deref()))),
                ..engine::Options::new(shared.clock.clone())
            };
            let settings = Settings { flavor, local_zone: options.local_zone };
            let calls = Calls::new(api.clone(), shared.clock.clone(), flavor, ManagedBy::default());
            let judge = Judge { controller: registration.name, tally: tally.clone(), open: open.clone() };
            Some(Controller::new(settings, calls, judge, engine_options, namespace))
        };
        let per_namespace = |registration| std::iter::repeat(registration).zip(instances(&shared.namespaces, seed));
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
            let started =
                instances.iter().map(|it| it.clone().start(&shared, &tasks, options.shutdown_budget, stop.clone()));
            let readiness = Readiness::of_instances(&shared.clock, started);
            shared.health.check(instances[0].name, Scope::Ready, move || readiness.check());
        }
        tasks.spawn(stop.clone().run_until_cancelled_owned(warn_of_missing(shared.watches, shared.namespaces)));
        tasks.spawn(beat(shared.health.heartbeat("loop", Scope::Live, &shared.clock, LOOP_TIMEOUT), stop.clone()));
        tasks.close();
        stop.cancelled().await;
        tasks.wait().await;
        tally.end(shared.clock.wall(), open.load(Ordering::Relaxed));
    }
}

impl Controller {
    fn new(
        settings: Settings,
        calls: Calls,
        judge: Judge,
        engine: engine::Options,
        namespace: Option<Arc<str>>,
    ) -> Self {
        let (name, seed) = (judge.controller, engine.seed);
        let (cronjobs, jobs): (Store<CronJobObject>, Store<Job>) = Default::default();
        let planner = Planner { settings, jobs: jobs.clone(), calendars: Calendars::default(), calls };
        let kind = Shadows { planner, judge, cronjobs: cronjobs.clone(), watches: OnceLock::new() };
        let supervisor = Supervisor::new(kind, engine);
        Self { name, namespace, seed, feed: Feed { settings, supervisor, cronjobs }, jobs }
    }

    /// Spawns the watches and the supervisor, which run until `stop`.
    fn start(self, shared: &Shared, tasks: &TaskTracker, budget: Duration, stop: CancellationToken) -> Readiness {
        let Shared { watches, clock, reflectors, .. } = shared;
        let (flavor, namespace) = (self.feed.settings.flavor, self.namespace.as_deref());
        let source = Source { watches, clock, seed: self.seed, metrics: reflectors, namespace };
        let told = self.feed.clone();
        let cronjobs = source.cronjobs(flavor, Vec::new(), &self.feed.cronjobs, move |change| told.on_cronjob(change));
        let told = self.feed.clone();
        let jobs = source.jobs(flavor, decode_job, &self.jobs, move |change| told.on_job(change));
        let watching = [cronjobs.health(), jobs.health()];
        // Set once: an instance is started once.
        drop(self.feed.supervisor.reconciler().watches.set(watching));
        let readiness = Readiness::new(clock).and("CronJobs", &cronjobs).and("Jobs", &jobs);
        let watched = CancellationToken::new();
        tasks.spawn(cronjobs.run(watched.clone()));
        tasks.spawn(jobs.run(watched.clone()));
        let (supervisor, calendars) =
            (self.feed.supervisor.clone(), &self.feed.supervisor.reconciler().planner.calendars);
        let enqueue = move |key: &ObjectKey| supervisor.send(key.clone(), News::Listed);
        tasks.spawn(calendars.watch(&source, self.name, self.feed.cronjobs.clone(), enqueue, watched.clone()));
        tasks.spawn(async move {
            run_once_begun(self.feed.supervisor.run(stop, budget), self.open_when_synced()).await;
            watched.cancel();
        });
        readiness
    }

    /// Lets the shadows look once the caches have synced.
    async fn open_when_synced(&self) {
        self.feed.cronjobs.synced().await;
        self.jobs.synced().await;
        let (cronjobs, jobs) = (self.feed.cronjobs.len(), self.jobs.len());
        tracing::info!(controller = self.name, cronjobs, jobs, "caches have synced; observing the active controller");
        self.feed.supervisor.open();
    }
}

//! The CronJob controller of one API: two reflectors feed a supervisor, whose actors step through `reconcile`.
//!
//! Invariants
//! - The reflectors live as long as the process, a supervisor as long as a term of leadership.
//! - No step runs before both caches have synced; a kind that the server does not know is waited for, and found when it appears.
//! - `reconcile` makes the decisions. This module supplies its inputs and sends its requests.
//! - Everything said about a CronJob goes through [`reporter::Reporter`], everything sent through [`calls::Calls`].

mod actor;
mod caches;
mod calls;
mod checks;
mod coordination;
mod failover;
mod finalizers;
mod jobs;
mod managed_by;
mod notifications;
mod permissions;
mod pods;
mod reporter;
mod shared;
mod term;
mod witness;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, join};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::actor::Message;
use self::caches::Feed;
pub(super) use self::calls::Calls;
pub(super) use self::coordination::Tables;
use self::jobs::Jobs;
pub(super) use self::managed_by::ManagedBy;
use self::permissions::Permissions;
use self::pods::Pods;
use self::reporter::Reporter;
use self::shared::Shared;
use self::term::{CronJobBlueprint, FinalizerBlueprint};
use super::calendars::Calendars;
use super::controller::{Controller, run_once_begun};
use super::readiness::Readiness;
use super::reflectors::Source;
use super::term::{EngineSetup, Term};
use super::{Counts, Deps, Options, Registration};
use crate::api::decode_job_object;
use crate::cluster::Store;
use crate::engine::Wake;
use crate::model::{Flavor, ObjectKey};
use crate::reconcile::Settings;

/// One CronJob controller.
pub(super) struct CronJobController {
    name: &'static str,
    feed: Feed,
}

impl CronJobController {
    /// Builds the controller. Nothing runs yet.
    pub(super) fn initialize(registration: &Registration, flavor: Flavor, deps: &Deps, options: &Options) -> Self {
        let shared = Arc::new(Shared {
            settings: Settings { flavor, local_zone: options.local_zone },
            options: deps.run_options.clone(),
            namespace: deps.namespace.clone(),
            cronjobs: Store::default(),
            jobs: Jobs::default(),
            pods: Pods::default(),
            created_jobs: deps.created_jobs.clone(),
            enqueue: OnceLock::new(),
            probed: AtomicBool::new(false),
            calls: Calls::new(
                deps.api.clone(),
                deps.clock.clone(),
                flavor,
                ManagedBy::new(flavor, options, &deps.run_options),
            ),
            permissions: Permissions::new(deps.api.clone(), deps.clock.clone(), flavor, deps.namespace.clone()),
            reporter: Reporter::new(registration, flavor, deps),
            clock: deps.clock.clone(),
            calendars: Calendars::default(),
            table: deps.tables.of(&deps.namespace),
            leadership: deps.leadership.clone(),
        });
        shared.table.add_api(&shared);
        let engine = EngineSetup::new(registration, deps, options);
        let term = Term::new(CronJobBlueprint(shared.clone(), engine.clone()));
        let weak = term.downgrade();
        shared.enqueue.get_or_init(|| Box::new(move |key| weak.send(key.clone(), Message::Changed(Wake::Listed))));
        let queue = match flavor {
            Flavor::Kubernetes => "kubernetes-cronjob-finalizers",
            Flavor::Volcano => "volcano-cronjob-finalizers",
        };
        let finalizers = Term::new(FinalizerBlueprint(shared.clone(), engine.named(queue)));
        Self { name: registration.name, feed: Feed { shared, term, finalizers } }
    }

    /// Lets the steps of the term run once the caches have synced, and finds out meanwhile what the caches must reach to show all that
    /// the leader before did.
    async fn begin_when_synced(&self) {
        let Feed { shared, term, finalizers } = &self.feed;
        let (cronjobs, jobs) = (&shared.cronjobs, &shared.jobs.store);
        cronjobs.synced().await;
        jobs.synced().await;
        let (cronjobs, jobs) = (cronjobs.len(), jobs.len());
        tracing::info!(controller = self.name, cronjobs, jobs, "caches have synced; starting workers");
        term.begin();
        finalizers.begin();
        shared.jobs.store.list().iter().for_each(|job| self.feed.check_finalizer(job));
        term.supervisor().reconciler().failover.fetch_version(shared).await;
    }
}

impl Controller for CronJobController {
    fn name(&self) -> &'static str {
        self.name
    }

    fn watch(&self, deps: &Deps, tasks: &TaskTracker, stop: &CancellationToken) -> Readiness {
        let (Shared { settings, cronjobs, jobs, calendars, .. }, source) = (&*self.feed.shared, Source::of(deps));
        let term = self.feed.term.clone();
        let enqueue = move |key: &ObjectKey| term.send(key.clone(), Message::Changed(Wake::Now));
        tasks.spawn(calendars.watch(&source, self.name, cronjobs.clone(), enqueue, stop.clone()));
        if deps.run_options.diagnose {
            let feed = self.feed.clone();
            let enqueue = move |job: &ObjectKey| feed.on_findings(job);
            tasks.spawn(self.feed.shared.pods.watch(&source, settings.flavor, enqueue, stop.clone()));
        }
        let feed = self.feed.clone();
        let labels = deps.run_options.notifier.labels();
        let cronjobs = source.cronjobs(settings.flavor, labels, cronjobs, move |change| feed.on_cronjob(change));
        let feed = self.feed.clone();
        let jobs = source.jobs(settings.flavor, decode_job_object, &jobs.store, move |change| feed.on_job(change));
        let readiness = Readiness::new(&deps.clock).and("CronJobs", &cronjobs).and("Jobs", &jobs);
        tasks.spawn(cronjobs.run(stop.clone()));
        tasks.spawn(jobs.run(stop.clone()));
        readiness
    }

    fn stand_by(&self) {
        self.feed.term.supervisor().stand_by();
        self.feed.finalizers.supervisor().stand_by();
    }

    fn end_term(&self) {
        self.feed.shared.table.end_term();
        self.feed.shared.options.notifier.end_term();
        self.feed.shared.created_jobs.end_term();
        self.feed.term.replace();
        self.feed.finalizers.replace();
    }

    fn work(&self, stop: CancellationToken, budget: Duration, cut: CancellationToken) -> BoxFuture<'_, ()> {
        let (cronjobs, finalizers) = (self.feed.term.supervisor(), self.feed.finalizers.supervisor());
        async move {
            let cronjobs = cronjobs.run_until_cut(stop.clone(), budget, cut.clone());
            let steps = join(cronjobs, finalizers.run_until_cut(stop, budget, cut)).map(|(one, other)| one + other);
            let enqueue = |key| self.feed.term.send(key, Message::Changed(Wake::Now));
            let beside = join(self.begin_when_synced(), coordination::lead(&self.feed.shared, enqueue));
            let cut_off = run_once_begun(steps, beside.map(drop)).await;
            tracing::info!(controller = self.name, cut_off, "stopped");
        }
        .boxed()
    }

    fn probe(&self) -> Vec<bool> {
        let Feed { shared, term, .. } = &self.feed;
        if !shared.cronjobs.has_synced() {
            return Vec::new();
        }
        let was_taken = shared.probed.swap(false, Ordering::Relaxed);
        // No CronJob has an empty name.
        term.send(ObjectKey::new("", ""), Message::Changed(Wake::Now));
        vec![was_taken && !term.is_standing_by()]
    }

    fn counts(&self) -> Counts {
        Counts {
            engine: self.feed.term.supervisor().counts(),
            cronjobs: self.feed.shared.cronjobs.len(),
            jobs: self.feed.shared.jobs.store.len(),
            pods: 0,
            owners: self.feed.shared.jobs.store.owners(),
        }
    }
}

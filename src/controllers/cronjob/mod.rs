//! The CronJob controller. There is one for Kubernetes' API and one for Volcano's.
//!
//! [`CronJobController`] wires the parts together. Watch events arrive in `handlers`, which enqueues CronJobs. Start
//! reading in `actor`, which runs one reconcile with the process-wide state in [`Shared`]. Two further queues remove
//! Job finalizers (`finalizers`) and read what only reports need (`monitor_io`).
//!
//! Invariants
//! - No reconcile runs before the CronJob and Job caches have synced. If the API server does not serve a kind, the
//!   controller waits and starts when it appears.
//! - `reconcile` makes the decisions. This module supplies its inputs and sends its requests.
//! - Events and metrics about a CronJob go through [`reporter::Reporter`], and the requests of a reconcile through
//!   [`calls::Calls`].

mod actor;
mod calls;
mod checks;
mod coordination;
mod failover;
mod finalizers;
mod handlers;
mod jobs;
mod managed_by;
mod monitor_io;
mod own_cronjobs;
mod permissions;
mod reporter;
mod scheduler;
mod sending;
mod shared;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use dashmap::DashSet;
use futures::FutureExt;
use futures::future::{BoxFuture, join4};

use self::actor::{CronJobs, Message};
pub(super) use self::calls::Calls;
pub(super) use self::coordination::Tables;
use self::failover::FailoverState;
use self::finalizers::Finalizers;
use self::handlers::WatchHandler;
use self::jobs::Jobs;
pub(super) use self::managed_by::ManagedBy;
pub(super) use self::monitor_io::{HistoryPace, LogRate};
use self::monitor_io::{MonitorIo, Reads};
use self::own_cronjobs::OwnCronJobs;
use self::permissions::Permissions;
use self::reporter::Reporter;
use self::scheduler::CronJobScheduler;
use self::shared::Shared;
use super::calendars::Calendars;
use super::controller::Controller;
use super::term::{EngineSetup, Queue, TermQueue};
use super::{Counts, Deps, Registration};
use crate::cache::CacheStatus;
use crate::engine::Wake;
use crate::model::{Flavor, ObjectKey};
use crate::reconcile::Settings;

/// The CronJob controller of one API in one namespace scope.
pub(super) struct CronJobController {
    name: &'static str,
    handler: WatchHandler,
    reads: TermQueue<Reads>,
}

impl CronJobController {
    /// Builds the controller and its three queues without starting them.
    pub(super) fn new(registration: &Registration, flavor: Flavor, deps: &Deps) -> Self {
        let cronjobs = &deps.caches.cronjobs[flavor as usize];
        let (selector, local_zone) = (deps.options.selector(), deps.options.local_zone);
        let shared = Arc::new(Shared {
            settings: Settings { flavor, local_zone },
            options: deps.options.clone(),
            namespace: deps.namespace.clone(),
            cronjobs: cronjobs.clone(),
            own_cronjobs: OwnCronJobs { cronjobs: cronjobs.clone(), selector, local_zone },
            jobs: Jobs::new(deps.caches.jobs[flavor as usize].clone()),
            monitor_io: MonitorIo::new(deps, flavor),
            created_jobs: deps.created_jobs.clone(),
            backlogs: (flavor == Flavor::Kubernetes).then(|| deps.backlogs.clone()),
            probed: AtomicBool::new(false),
            calls: Calls::new(deps.api.clone(), flavor, ManagedBy::new(flavor, &deps.options)),
            permissions: Permissions::new(deps.api.clone(), deps.clock.clone(), flavor, deps.namespace.clone()),
            reporter: Reporter::new(registration, flavor, deps),
            clock: deps.clock.clone(),
            calendars: Calendars(deps.caches.calendars.clone()),
            table: deps.tables.of(&deps.namespace),
            leadership: deps.leadership.clone(),
            job_scope: deps.caches.job_scope().cloned(),
            without_history: DashSet::new(),
        });
        shared.table.add_api(&shared);
        let mut engine = EngineSetup::new(registration, deps);
        let queue =
            TermQueue::new(CronJobs { shared: shared.clone(), failover: FailoverState::default() }, engine.clone());
        engine.name = match flavor {
            Flavor::Kubernetes => "kubernetes-cronjob-finalizers",
            Flavor::Volcano => "volcano-cronjob-finalizers",
        };
        let finalizers = TermQueue::new(Finalizers(shared.clone()), engine.clone());
        engine.name = match flavor {
            Flavor::Kubernetes => "kubernetes-cronjob-reads",
            Flavor::Volcano => "volcano-cronjob-reads",
        };
        engine.concurrency = Reads::CONCURRENCY;
        let reads = TermQueue::new(Reads(shared.clone()), engine);
        if let Some(backlogs) = &shared.backlogs {
            backlogs.connect(CronJobScheduler { own_cronjobs: shared.own_cronjobs.clone(), queue: queue.downgrade() });
        }
        let weak = queue.downgrade();
        shared.monitor_io.connect(move |key| weak.send(key.clone(), Message::Changed(Wake::Listed)), reads.downgrade());
        Self { name: registration.name, handler: WatchHandler { shared, queue, finalizers }, reads }
    }
}

impl Controller for CronJobController {
    fn subscribe(&self) {
        let Shared { settings, options, cronjobs, jobs, monitor_io, calendars, clock, .. } = &*self.handler.shared;
        let handler = self.handler.clone();
        cronjobs.subscribe(cronjobs.demand().resource.to_string(), move |change| handler.on_cronjob(change));
        let handler = self.handler.clone();
        jobs.store.subscribe(jobs.store.demand().resource.to_string(), move |change| handler.on_job(change));
        let (handler, queue) = (self.handler.clone(), self.handler.queue.clone());
        let enqueue = move |key: &ObjectKey| queue.send(key.clone(), Message::Changed(Wake::Now));
        calendars.subscribe(self.name, (**cronjobs).clone(), enqueue);
        if options.diagnose {
            monitor_io.pods.subscribe(settings.flavor, clock.clone(), move |job| handler.on_findings(job));
        }
    }

    fn required(&self) -> Vec<&CacheStatus> {
        vec![self.handler.shared.cronjobs.status(), self.handler.shared.jobs.store.status()]
    }

    fn queues(&self) -> Vec<&dyn Queue> {
        vec![&self.handler.queue, &self.handler.finalizers, &self.reads]
    }

    fn lead<'a>(&'a self, begin: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        let WatchHandler { shared, queue, .. } = &self.handler;
        let catch_up = async move {
            begin.await;
            queue.supervisor().reconciler().failover.on_workers_started(shared);
            shared.jobs.store.list().iter().for_each(|job| self.handler.check_finalizer(job));
            queue.supervisor().reconciler().failover.fetch_version(shared).await;
        };
        let enqueue = |key| queue.send(key, Message::Changed(Wake::Now));
        let late_runs = shared.reporter.late_runs.summarize();
        join4(catch_up, coordination::lead(shared, enqueue), late_runs, shared.monitor_io.lead()).map(drop).boxed()
    }

    fn end_term(&self) {
        self.handler.shared.table.end_term();
        self.handler.shared.monitor_io.end_term();
        self.handler.shared.options.notifier.end_term();
        self.handler.shared.created_jobs.end_term();
    }

    fn probe(&self) -> Option<bool> {
        let WatchHandler { shared, queue, .. } = &self.handler;
        shared.cronjobs.has_synced().then(|| {
            let was_taken = shared.probed.swap(false, Ordering::Relaxed);
            // No CronJob has an empty name, so the actor recognizes this key as the probe.
            queue.send(ObjectKey::new("", ""), Message::Changed(Wake::Now));
            was_taken && !queue.is_standing_by()
        })
    }

    fn has_lapses(&self) -> bool {
        self.handler.shared.has_lapses()
    }

    fn dependent_cronjobs(&self) -> usize {
        self.handler.shared.dependent_cronjobs()
    }

    fn announce_lapses(&self) {
        self.handler.shared.announce_lapses();
    }

    fn counts(&self) -> Counts {
        let mut engine = self.handler.queue.supervisor().counts() + self.reads.supervisor().counts();
        engine.queues.queued += self.handler.shared.table.keys_to_enqueue(self.handler.shared.settings.flavor);
        Counts {
            engine,
            cronjobs: self.handler.shared.cronjobs.len(),
            jobs: self.handler.shared.jobs.store.len(),
            pods: 0,
            owners: self.handler.shared.jobs.store.owners(),
        }
    }
}

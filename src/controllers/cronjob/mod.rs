//! The CronJob controller of one API: the caches feed a supervisor, whose actors step through `reconcile`.
//!
//! Invariants
//! - No step runs before both caches have synced; a kind that the server does not know is waited for, and found when it appears.
//! - `reconcile` makes the decisions. This module supplies its inputs and sends its requests.
//! - Everything said about a CronJob goes through [`reporter::Reporter`], everything sent through [`calls::Calls`].

mod actor;
mod caches;
mod calls;
mod checks;
mod coordination;
mod expiry;
mod failover;
mod finalizers;
mod jobs;
mod managed_by;
mod monitoring;
mod permissions;
mod reporter;
mod scheduler;
mod shared;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt;
use futures::future::{BoxFuture, join};

use self::actor::{CronJobs, Message};
use self::caches::Feed;
pub(super) use self::calls::Calls;
pub(super) use self::coordination::Tables;
use self::failover::FailoverState;
use self::finalizers::Finalizers;
use self::jobs::Jobs;
pub(super) use self::managed_by::ManagedBy;
pub(super) use self::monitoring::{LogRate, ReadPermits};
use self::monitoring::{Monitoring, Reads};
use self::permissions::Permissions;
use self::reporter::Reporter;
use self::scheduler::CronJobScheduler;
use self::shared::Shared;
use super::calendars::Calendars;
use super::controller::Controller;
use super::term::{EngineSetup, Queue, Term};
use super::{Counts, Deps, Options, Registration};
use crate::cache::Status;
use crate::engine::Wake;
use crate::model::{Flavor, ObjectKey};
use crate::reconcile::Settings;

/// One CronJob controller.
pub(super) struct CronJobController {
    name: &'static str,
    feed: Feed,
    reads: Term<Reads>,
}

impl CronJobController {
    /// Builds the controller. Nothing runs yet.
    pub(super) fn new(registration: &Registration, flavor: Flavor, deps: &Deps, options: &Options) -> Self {
        let shared = Arc::new(Shared {
            settings: Settings { flavor, local_zone: options.local_zone },
            options: deps.run_options.clone(),
            namespace: deps.namespace.clone(),
            cronjobs: deps.caches.cronjobs[flavor as usize].clone(),
            jobs: Jobs::new(deps.caches.jobs[flavor as usize].clone()),
            monitoring: Monitoring::new(deps, flavor),
            created_jobs: deps.created_jobs.clone(),
            backlogs: (flavor == Flavor::Kubernetes).then(|| deps.backlogs.clone()),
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
            calendars: Calendars(deps.caches.calendars.clone()),
            table: deps.tables.of(&deps.namespace),
            leadership: deps.leadership.clone(),
        });
        shared.table.add_api(&shared);
        let mut engine = EngineSetup::new(registration, deps, options);
        let term = Term::new(CronJobs { shared: shared.clone(), failover: FailoverState::default() }, engine.clone());
        engine.name = match flavor {
            Flavor::Kubernetes => "kubernetes-cronjob-finalizers",
            Flavor::Volcano => "volcano-cronjob-finalizers",
        };
        let finalizers = Term::new(Finalizers(shared.clone()), engine.clone());
        engine.name = match flavor {
            Flavor::Kubernetes => "kubernetes-cronjob-reads",
            Flavor::Volcano => "volcano-cronjob-reads",
        };
        engine.concurrent_steps = Reads::CONCURRENCY;
        let reads = Term::new(Reads(shared.clone()), engine);
        if let Some(backlogs) = &shared.backlogs {
            backlogs.connect(CronJobScheduler {
                cronjobs: shared.cronjobs.clone(),
                selector: shared.options.selector(),
                local_zone: options.local_zone,
                term: term.downgrade(),
            });
        }
        let weak = term.downgrade();
        shared.monitoring.connect(move |key| weak.send(key.clone(), Message::Changed(Wake::Listed)), reads.downgrade());
        Self { name: registration.name, feed: Feed { shared, term, finalizers }, reads }
    }
}

impl Controller for CronJobController {
    fn subscribe(&self) {
        let Shared { settings, options, cronjobs, jobs, monitoring, calendars, clock, .. } = &*self.feed.shared;
        let feed = self.feed.clone();
        cronjobs.subscribe(cronjobs.demand().resource.to_string(), move |change| feed.on_cronjob(change));
        let feed = self.feed.clone();
        jobs.store.subscribe(jobs.store.demand().resource.to_string(), move |change| feed.on_job(change));
        let (feed, term) = (self.feed.clone(), self.feed.term.clone());
        let enqueue = move |key: &ObjectKey| term.send(key.clone(), Message::Changed(Wake::Now));
        calendars.subscribe(self.name, (**cronjobs).clone(), enqueue);
        if options.diagnose {
            monitoring.pods.subscribe(settings.flavor, clock.clone(), move |job| feed.on_findings(job));
        }
    }

    fn required(&self) -> Vec<&Status> {
        vec![self.feed.shared.cronjobs.status(), self.feed.shared.jobs.store.status()]
    }

    fn queues(&self) -> Vec<&dyn Queue> {
        vec![&self.feed.term, &self.feed.finalizers, &self.reads]
    }

    fn lead<'a>(&'a self, begin: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        let Feed { shared, term, .. } = &self.feed;
        let catch_up = async move {
            begin.await;
            shared.jobs.store.list().iter().for_each(|job| self.feed.check_finalizer(job));
            term.supervisor().reconciler().failover.fetch_version(shared).await;
        };
        let enqueue = |key| term.send(key, Message::Changed(Wake::Now));
        join(catch_up, coordination::lead(shared, enqueue)).map(drop).boxed()
    }

    fn end_term(&self) {
        self.feed.shared.table.end_term();
        self.feed.shared.monitoring.end_term();
        self.feed.shared.options.notifier.end_term();
        self.feed.shared.created_jobs.end_term();
    }

    fn probe(&self) -> Option<bool> {
        let Feed { shared, term, .. } = &self.feed;
        shared.cronjobs.has_synced().then(|| {
            let was_taken = shared.probed.swap(false, Ordering::Relaxed);
            // No CronJob has an empty name.
            term.send(ObjectKey::new("", ""), Message::Changed(Wake::Now));
            was_taken && !term.is_standing_by()
        })
    }

    fn counts(&self) -> Counts {
        let mut engine = self.feed.term.supervisor().counts() + self.reads.supervisor().counts();
        engine.queues.queued += self.feed.shared.table.wakeups(self.feed.shared.settings.flavor);
        Counts {
            engine,
            cronjobs: self.feed.shared.cronjobs.len(),
            jobs: self.feed.shared.jobs.store.len(),
            pods: 0,
            owners: self.feed.shared.jobs.store.owners(),
        }
    }
}

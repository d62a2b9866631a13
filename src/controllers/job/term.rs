//! What the supervisors of the Job controller are made of: one steps Jobs, one frees Pods that lost theirs.

use std::sync::OnceLock;

use super::actor::BatchJobs;
use super::calls::Calls;
use super::orphans::{Gone, Orphans};
use super::reporter::Reporter;
use crate::cache::{JobView, PodView};
use crate::clock::Clock;
use crate::controllers::created_jobs::CreatedJobs;
use crate::controllers::term::{Blueprint, EngineSetup};
use crate::engine::{Supervisor, Wake};
use crate::jobs::Mandate;

/// What both have in common.
#[derive(Clone)]
pub(super) struct Parts {
    pub(super) mandate: Mandate,
    pub(super) jobs: JobView,
    pub(super) pods: PodView,
    pub(super) calls: Calls,
    pub(super) reporter: Reporter,
    pub(super) clock: Clock,
    pub(super) engine: EngineSetup,
    pub(super) created: CreatedJobs,
}

/// For the supervisor of Jobs.
pub(super) struct JobBlueprint(pub(super) Parts);

impl Blueprint for JobBlueprint {
    type Reconciler = BatchJobs;

    fn supervisor(&self) -> Supervisor<BatchJobs> {
        let Parts { mandate, jobs, pods, calls, reporter, clock, engine, created, .. } = self.0.clone();
        let options = engine.options();
        Supervisor::new(
            BatchJobs { mandate, jobs, pods, calls, reporter, clock, taken_over: OnceLock::new(), created },
            options,
        )
    }

    fn refill(&self, _last: &Supervisor<BatchJobs>, next: &Supervisor<BatchJobs>) {
        for job in self.0.jobs.list().into_iter().filter(|job| self.0.mandate.covers(job)) {
            next.send_existing(job.key.clone(), Wake::Listed, |key| self.0.jobs.get(key).is_some());
        }
    }

    fn on_take_over(&self, supervisor: &Supervisor<BatchJobs>) {
        let now = self.0.clock.wall();
        // If our clock is behind the server's, its newest Job tells that it is later. Only the first call counts: a term begins once.
        let newest = self.0.jobs.list().iter().filter_map(|job| job.creation_time).max();
        let _known = supervisor.reconciler().taken_over.set(newest.map_or(now, |newest| newest.max(now)));
    }
}

/// For the supervisor of Pods that may have lost their Job.
pub(super) struct OrphanBlueprint(pub(super) Parts);

impl Blueprint for OrphanBlueprint {
    type Reconciler = Orphans;

    fn supervisor(&self) -> Supervisor<Orphans> {
        let Parts { mandate, jobs, pods, calls, reporter, engine, .. } = self.0.clone();
        let options = engine.options();
        Supervisor::new(Orphans { mandate, jobs, pods, calls, reporter, gone: Gone::default() }, options)
    }

    /// Nobody is suspected while standing by; see [`super::caches::Feed::suspect_pods`].
    fn refill(&self, _last: &Supervisor<Orphans>, _next: &Supervisor<Orphans>) {}
}

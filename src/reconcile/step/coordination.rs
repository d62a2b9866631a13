//! The policies `after` and `pool`. A run waits for its upstreams first, so that a waiter never holds a slot.

use chrono::SubsecRound;

use super::outcomes::RFC_3339;
use super::{Reconcile, Response};
use crate::model::{Cause, EventType, Policy, Reason, WallTime};
use crate::plan::{Agenda, PREFIX, Place, RunId};
use crate::reconcile::coordinator::{Creation, Full};
use crate::reconcile::ledger::Observation;

impl Reconcile<'_> {
    /// Makes a missing upstream or a cycle an error of the plan.
    pub(super) fn check_chain(&mut self) {
        if let Some(broken) = self.coordinator.as_ref().and_then(|it| it.broken_chain(&self.base)) {
            self.plan.set_broken(&broken);
        }
    }

    /// A GET can show the annotations before the watch does, and so before the table knows them. The watch event
    /// triggers another reconcile.
    fn is_ahead_of_table(&self) -> bool {
        self.base.is_coordinated() && !self.cached.is_coordinated()
    }

    pub(super) fn upstream_obstacle(&self, at: WallTime) -> Option<Cause> {
        self.coordinator.as_ref()?.upstream_obstacle(&self.base, at)
    }

    /// Whether the upstreams let the run start. If not, it waits or is skipped like theirs.
    pub(super) fn follows_upstreams(&mut self, agenda: &Agenda, at: WallTime) -> bool {
        let Some(cause) = self.upstream_obstacle(at) else { return true };
        let is_skipped = cause.reason == Reason::UpstreamSkipped;
        self.observe(at, Observation::Blocked(cause));
        if is_skipped {
            self.close(agenda, at);
            self.memory.runs.journal.set_blocked(None);
            // Under `missed-runs: all`, a later run may be pending.
            self.revisit(Some(self.now).filter(|_| agenda.newest() > Some(at)));
        }
        false
    }

    /// Whether the run can go on to replace Jobs and create its own. If not, it is in the queue of its pool.
    pub(super) fn has_slot(&mut self, run: &RunId) -> bool {
        let Some(pool) = self.base.policy().pool.clone() else { return !self.is_ahead_of_table() };
        let replaces = self.base.spec.policy == Policy::Replace && !self.active.is_empty();
        let (job, place) = (self.job_key(run), if replaces { Place::Inherited } else { self.place() });
        match self.coordinator.as_mut().map(|it| it.wait(&pool, &job, place)) {
            None => !self.is_ahead_of_table(),
            Some(Err(full)) if !replaces => self.wait_for_slot(run, full),
            Some(_) => true,
        }
    }

    /// Takes the slot for the Job that is created next. A replaced Job keeps its slot until its Pods have ended.
    pub(super) fn take_slot(&mut self, run: &RunId) -> bool {
        let Some(pool) = self.base.policy().pool.clone() else { return true };
        let (job, place) = (self.job_key(run), (!self.is_forced(run)).then(|| self.place()));
        if let Some(Err(full)) = self.coordinator.as_mut().map(|it| it.reserve(&pool, &job, place)) {
            self.requeue = true;
            return self.wait_for_slot(run, full);
        }
        if place.is_some() {
            self.memory.runs.journal.set_queued(None);
        }
        true
    }

    fn place(&self) -> Place {
        let queued = self.memory.runs.journal.history().queued;
        Place::Since(queued.filter(|since| *since <= self.now).unwrap_or(self.now.trunc_subsecs(0)))
    }

    /// Records the wait. Returns false.
    fn wait_for_slot(&mut self, run: &RunId, full: Full) -> bool {
        if let Place::Since(since) = self.place() {
            self.memory.runs.journal.set_queued(Some(since));
        }
        if let RunId::Scheduled(at) = *run {
            // The first holder stays in the record. Otherwise each Job that ends would make every waiter write.
            let known = self.memory.runs.blocked_by(at).filter(|cause| cause.reason == Reason::Pool);
            let holder = known.and_then(|cause| cause.job.clone()).or(full.holder);
            self.observe(at, Observation::Blocked(Cause::with_job(Reason::Pool, holder)));
        }
        false
    }

    pub(super) fn report_creation(&mut self, response: &Response) {
        let Some(coordinator) = &mut self.coordinator else { return };
        coordinator.on_created(match response {
            Response::Job(Ok(job)) => Creation::Created(job),
            Response::Job(Err(failure)) if !failure.may_have_created() && !failure.is_already_exists() => {
                Creation::Rejected
            }
            _ => Creation::Unknown,
        });
    }

    /// Leaves the queue unless a run still waits. A CronJob keeps its place while a newer run waits for its upstreams.
    pub(super) fn settle_queue(&mut self) {
        let journal = &mut self.memory.runs.journal;
        let is_waiting = self.coordinator.as_ref().is_some_and(|it| it.is_waiting())
            || journal.history().blocked.as_ref().is_some_and(|blocked| blocked.cause.reason == Reason::Dependency);
        if !is_waiting && self.outcome.error.is_none() {
            journal.set_queued(None);
        }
        if let Some(coordinator) = &mut self.coordinator {
            coordinator.on_decided(self.outcome.error.is_some() || self.outcome.left_over.is_some());
        }
    }

    pub(super) fn report_wait(&mut self, at: WallTime) {
        let Some(cause) = self.memory.runs.blocked_by(at) else { return };
        let message = format!("The run scheduled at {} waits for {}", at.format(RFC_3339), self.awaited(cause));
        let reason = if cause.reason == Reason::Pool { "WaitingForPool" } else { "WaitingForUpstream" };
        self.emit_for_run(EventType::Normal, reason, message, at);
    }

    /// What a run with this cause waits for.
    pub(super) fn awaited(&self, cause: &Cause) -> String {
        if let Some(upstream) = cause.upstream() {
            return format!("CronJob {upstream} to succeed");
        }
        let pool = self.base.policy().pool.as_ref().map_or("its pool".to_owned(), |pool| format!("pool {}", pool.name));
        let holder = cause.job.as_ref().map(|job| format!(", where Job {job} had one")).unwrap_or_default();
        format!("a slot in {pool}{holder}")
    }

    /// Why a request has not started, if the pool is the reason.
    pub(super) fn request_obstacle(&self) -> Option<String> {
        let is_waiting = self.coordinator.as_ref()?.is_waiting();
        is_waiting.then(|| format!("it waits for {}", self.awaited(&Reason::Pool.into())))
    }

    pub(super) fn limit_conflict(&self) -> Option<(&'static str, String)> {
        let (limit, strictest) = self.coordinator.as_ref()?.strictest()?;
        let mistake = self.base.pool()?.conflict(&strictest, limit)?;
        Some(("PoolLimitConflict", format!("{PREFIX}pool: {mistake}")))
    }
}

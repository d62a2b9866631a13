//! The parts of a reconcile that depend on other CronJobs.
//!
//! With the annotation `after`, a run waits for the CronJobs that it names (its "upstreams"). With `pool`, it waits for
//! one of a limited number of slots. Both are tracked in a table that all actors share, behind `Coordinator`. A run
//! waits for its upstreams first, so that it never holds a slot while it waits.

use chrono::SubsecRound;

use super::outcomes::RFC_3339;
use super::{ReconcileResponse, ReconcileState};
use crate::model::{EventType, Policy, Reason, SkipCause, WallTime};
use crate::plan::{PREFIX, PendingRuns, QueuePosition, RunId};
use crate::reconcile::coordinator::{Creation, PoolFull};
use crate::reconcile::ledger::Observation;

impl ReconcileState<'_> {
    /// Makes a missing upstream or a cycle an error of the plan.
    pub(super) fn check_chain(&mut self) {
        if let Some(broken) = self.coordinator.as_ref().and_then(|coordinator| coordinator.broken_chain(&self.base)) {
            self.plan.set_broken_chain(&broken);
        }
    }

    /// Whether a GET has shown `after` or `pool` before the watch did, so that the shared table does not know of them
    /// yet. The watch event will trigger another reconcile.
    fn is_ahead_of_table(&self) -> bool {
        self.base.is_coordinated() && !self.cached.is_coordinated()
    }

    pub(super) fn upstream_obstacle(&self, at: WallTime) -> Option<SkipCause> {
        self.coordinator.as_ref()?.upstream_obstacle(&self.base, at)
    }

    /// Whether the upstream CronJobs let the run start. If not, the run waits, or is skipped if an upstream's run was
    /// skipped.
    pub(super) fn follows_upstreams(&mut self, pending_runs: &PendingRuns, at: WallTime) -> bool {
        let Some(cause) = self.upstream_obstacle(at) else { return true };
        if cause.reason == Reason::UpstreamSkipped {
            self.skip_for(pending_runs, at, cause);
        } else {
            self.observe(at, Observation::Blocked(cause));
        }
        false
    }

    /// Whether the run can go on to replace Jobs and create its own. If not, it waits in the queue of its pool.
    pub(super) fn has_slot(&mut self, run: &RunId) -> bool {
        let Some(pool) = self.base.policy().pool.clone() else { return !self.is_ahead_of_table() };
        let replaces = self.base.spec.policy == Policy::Replace && !self.status.active().is_empty();
        let (job, place) = (self.job_key(run), if replaces { QueuePosition::Inherited } else { self.place() });
        match self.coordinator.as_mut().map(|coordinator| coordinator.wait(&pool, &job, place)) {
            None => !self.is_ahead_of_table(),
            Some(Err(full)) if !replaces => self.wait_for_slot(run, full),
            Some(_) => true,
        }
    }

    /// Takes the pool slot for the Job that is created next, and returns whether that succeeded. A replaced Job keeps
    /// its slot until its Pods have ended.
    pub(super) fn take_slot(&mut self, run: &RunId) -> bool {
        let Some(pool) = self.base.policy().pool.clone() else { return true };
        let (job, place) = (self.job_key(run), (!self.is_forced(run)).then(|| self.place()));
        if let Some(Err(full)) = self.coordinator.as_mut().map(|coordinator| coordinator.reserve(&pool, &job, place)) {
            self.upstream_requeues = true;
            return self.wait_for_slot(run, full);
        }
        if place.is_some() {
            self.memory.runs.journal.set_queued(None);
        }
        true
    }

    /// The CronJob's position in the queue of its pool, which is ordered by when the wait began.
    fn place(&self) -> QueuePosition {
        let queued = self.memory.runs.journal.history().scheduling.queued;
        QueuePosition::Since(queued.filter(|since| *since <= self.now).unwrap_or(self.now.trunc_subsecs(0)))
    }

    /// Records that the run waits for a slot. Always returns false, for the caller to return.
    fn wait_for_slot(&mut self, run: &RunId, full: PoolFull) -> bool {
        if let QueuePosition::Since(since) = self.place() {
            self.memory.runs.journal.set_queued(Some(since));
        }
        if let RunId::Scheduled(at) = *run {
            // Keep naming the same slot holder in the history. Otherwise each Job that ends would cause a write for
            // every waiting CronJob.
            let known = self.memory.runs.blocked_by(at).filter(|cause| cause.reason == Reason::Pool);
            let holder = known.and_then(|cause| cause.job.clone()).or(full.holder);
            self.observe(at, Observation::Blocked(SkipCause::with_job(Reason::Pool, holder)));
        }
        false
    }

    /// Passes the result of a create request to the shared table.
    pub(super) fn report_creation(&mut self, response: &ReconcileResponse) {
        let Some(coordinator) = &mut self.coordinator else { return };
        coordinator.on_created(match response {
            ReconcileResponse::Job(Ok(job)) => Creation::Created(job),
            ReconcileResponse::Job(Err(failure)) if !failure.may_have_created() && !failure.is_already_exists() => {
                Creation::Rejected
            }
            _ => Creation::Unknown,
        });
    }

    /// Leaves the pool's queue unless a run still waits. A CronJob keeps its position while a newer run waits for its
    /// upstreams.
    pub(super) fn settle_queue(&mut self) {
        let journal = &mut self.memory.runs.journal;
        let is_waiting = self.coordinator.as_ref().is_some_and(|coordinator| coordinator.is_waiting())
            || journal
                .history()
                .scheduling
                .blocked
                .as_ref()
                .is_some_and(|blocked| blocked.cause.reason == Reason::Dependency);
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

    /// Describes what a run with this cause waits for, for an event message.
    pub(super) fn awaited(&self, cause: &SkipCause) -> String {
        if let Some(upstream) = cause.upstream() {
            return format!("CronJob {upstream} to succeed");
        }
        let pool = self.base.policy().pool.as_ref().map_or("its pool".to_owned(), |pool| format!("pool {}", pool.name));
        let holder = cause.job.as_ref().map(|job| format!(", where Job {job} had one")).unwrap_or_default();
        format!("a slot in {pool}{holder}")
    }

    /// Why a manual run or a backfill has not started, if the pool is the reason.
    pub(super) fn request_obstacle(&self) -> Option<String> {
        let is_waiting = self.coordinator.as_ref()?.is_waiting();
        is_waiting.then(|| format!("it waits for {}", self.awaited(&Reason::Pool.into())))
    }

    /// The reason and message of a Warning if another member of the pool declares a lower limit.
    pub(super) fn limit_conflict(&self) -> Option<(&'static str, String)> {
        let (limit, strictest) = self.coordinator.as_ref()?.strictest()?;
        let mistake = self.base.pool()?.conflict(&strictest, limit)?;
        Some(("PoolLimitConflict", format!("{PREFIX}pool: {mistake}")))
    }
}

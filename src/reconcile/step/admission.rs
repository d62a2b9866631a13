//! Decides whether a CronJob's pending scheduled run starts now, given the policy annotations, the starting deadline
//! and the concurrency policy. A run that does not start is recorded as blocked or skipped.

use chrono::TimeDelta;

use super::backlog::LASTING_OVERLOAD;
use super::create::Launch;
use super::phase::{Flow, Next, Phase, Purpose};
use super::{ReconcileState, TOLERATED_DELAY};
use crate::model::{ObjectReference, Policy, Reason, SkipCause, WallTime, job_name};
use crate::plan::{Budget, MissedRuns, PendingRuns, RunId};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::ReconcileResponse;
use crate::schedule::{Missed, MissedKind};

/// The phase that starts the scheduled run, if one is due and may start.
pub(super) struct StartScheduled(Launch);

impl StartScheduled {
    pub(super) fn begin(state: &mut ReconcileState<'_>) -> Flow<Self> {
        let (pending_runs, due) = state.check_preconditions()?;
        let Some(at) = state.admit(&pending_runs, due) else { return Err(state.stop_with_timer()) };
        Ok(Self(Launch::new(RunId::Scheduled(at), state.jobs_to_replace())))
    }
}

impl Phase for StartScheduled {
    fn advance(&mut self, state: &mut ReconcileState<'_>) -> Flow<Next> {
        Ok(self.0.advance(state))
    }

    fn on_response(&mut self, state: &mut ReconcileState<'_>, response: ReconcileResponse) -> Flow {
        self.0.on_response(state, response)
    }

    fn purpose(&self) -> Purpose<'_> {
        self.0.purpose()
    }
}

/// What the wait after a failover leaves of a deadline, because all runs that have waited then queue at once.
const TIME_TO_START: TimeDelta = TimeDelta::seconds(30);

impl ReconcileState<'_> {
    /// Returns the scheduled time of the run to start, and records what happens to the other pending runs.
    fn admit(&mut self, pending_runs: &PendingRuns, due: Missed) -> Option<WallTime> {
        let missed_runs = self.base.policy().missed_runs;
        if self.base.policy.is_some() && self.skip_by_policy(pending_runs) {
            self.end_block();
            return None;
        }
        let Some(newest) = due.newest else {
            self.report_miss(pending_runs);
            self.end_block();
            return None;
        };
        if due.kind == MissedKind::Many && missed_runs == MissedRuns::Latest {
            self.observe(newest, Observation::ManyMissed);
        }
        let at = pending_runs.oldest_to_catch_up(&mut Budget::full()).unwrap_or(newest);
        if self.is_recorded(at) || pending_runs.is_taken(at) {
            return None;
        }
        self.skip_before(pending_runs, at);
        if !self.follows_upstreams(pending_runs, at) {
            return None;
        }
        let blocker = self.at_capacity();
        // A blocked run waits anyway, unless `missed-runs: skip` would skip it at once. In that case the Job that
        // blocks it may already have ended, with its status write still queued in the Job controller.
        let age = if blocker.is_none() { LASTING_OVERLOAD } else { TOLERATED_DELAY };
        if (blocker.is_none() || missed_runs == MissedRuns::Skip) && self.waits_for_backlog(pending_runs, at, age) {
            return None;
        }
        if let Some(cause) = blocker {
            self.observe(at, Observation::Blocked(cause));
            if missed_runs == MissedRuns::Skip {
                self.close(pending_runs, at);
            }
            return None;
        }
        let replaces = self.base.spec.policy == Policy::Replace && !self.status.active().is_empty();
        if replaces && let Some(until) = self.end_of_failover_wait(pending_runs, at) {
            self.requeue_by(Some(until));
            return None;
        }
        let may_start = !matches!(missed_runs, MissedRuns::All { .. }) || self.may_catch_up(newest);
        if !may_start || !self.has_slot(&RunId::Scheduled(at)) {
            return None;
        }
        // This check is the last, so that a run whose wait outlasts a change freeze starts, however often the CronJob
        // is reconciled meanwhile.
        if pending_runs.is_frozen(self.time) {
            self.skip_for(pending_runs, at, Reason::Calendar.into());
            return None;
        }
        Some(at)
    }

    /// Until when the run scheduled at `at` spares a Job that may have finished during an outage (rule
    /// `outage-spares-jobs`). A longer deadline never leaves less time after the wait than a shorter one.
    fn end_of_failover_wait(&self, pending_runs: &PendingRuns, at: WallTime) -> Option<WallTime> {
        let until = self.job_status_stale_until()?;
        let failover = self.failover?;
        let Some(deadline) = pending_runs.deadline_of(at) else { return Some(until) };
        // Replacing a Job that has succeeded would report it as a failure. Its completion ends the wait.
        let time_to_start = if failover.has_uncounted_success {
            ((deadline - failover.at) / 2).max(TOLERATED_DELAY)
        } else {
            TIME_TO_START
        };
        Some(until.min(deadline - time_to_start)).filter(|end| *end > self.now)
    }

    /// Skips the run scheduled at `at` for good, for a `cause` that cannot be derived later.
    pub(super) fn skip_for(&mut self, pending_runs: &PendingRuns, at: WallTime, cause: SkipCause) {
        self.observe(at, Observation::Blocked(cause));
        self.close(pending_runs, at);
        self.memory.runs.journal.set_blocked(None);
        // Under `missed-runs: all`, a later run may be pending.
        self.requeue_by(Some(self.now).filter(|_| pending_runs.newest() > Some(at)));
    }

    /// Returns whether no run starts because a policy annotation, such as an exclusion or a pause, skips the newest.
    fn skip_by_policy(&mut self, pending_runs: &PendingRuns) -> bool {
        let Some(newest) = pending_runs.newest().filter(|at| !pending_runs.is_taken(*at)) else { return false };
        let Some(reason) = self.policy_reason(pending_runs, newest) else { return false };
        if reason == Reason::Calendar && pending_runs.candidate(&mut Budget::full()).is_some() {
            return false;
        }
        match pending_runs.oldest_to_catch_up(&mut Budget::full()).filter(|_| reason != Reason::Failures) {
            // Skips are recorded in order, so this one has to wait for the older runs.
            Some(owed) => self.skip_before(pending_runs, owed),
            None => self.close(pending_runs, newest),
        }
        true
    }

    /// Skips the runs up to `at` for good, even if the policy is removed later.
    fn close(&mut self, pending_runs: &PendingRuns, at: WallTime) {
        self.skip_through(pending_runs, at);
        self.observe(at, Observation::Closed);
    }

    /// Whether the next run may start under `missed-runs: all`. Each run is recorded in the status before the next
    /// starts, so that a crash leaves at most one unrecorded. Under Replace, a Job that was created since the `newest`
    /// scheduled time is not replaced; otherwise the missed runs would replace each other.
    fn may_catch_up(&self, newest: WallTime) -> bool {
        let is_recent = self.children.iter().any(|job| self.is_active(&job.uid) && job.creation_time >= Some(newest));
        self.status.last_schedule_time() == self.base.status.last_schedule_time
            && !(self.base.spec.policy == Policy::Replace && is_recent)
    }

    /// Why the active Jobs block another run (Forbid or `max-active`), if they do.
    pub(super) fn at_capacity(&self) -> Option<SkipCause> {
        self.plan.blocker(self.status.active().iter().map(|entry| &*entry.name))
    }

    /// Handles pending runs that are all past their deadline. The newest is reported as missed, unless active Jobs
    /// blocked it (rule `miss-speaks`).
    fn report_miss(&mut self, pending_runs: &PendingRuns) {
        let Some(at) = pending_runs.newest().filter(|at| !pending_runs.is_taken(*at)) else { return };
        self.skip_through(pending_runs, at);
        let recorded = self.memory.runs.journal.history().skipped_at(at).map(|runs| runs.cause.clone());
        let blocked = self
            .at_capacity()
            .filter(|_| self.no_leader_since(at).is_none())
            .or(recorded.filter(|cause| cause.reason.is_concurrency()));
        self.observe(at, blocked.map_or(Observation::Expired, Observation::Blocked));
    }

    /// Clears the recorded reason why runs are blocked, because no run is waiting. A concurrency limit stays while it
    /// is still reached. A failed creation stays too, because only the next run can show that the problem is over.
    fn end_block(&mut self) {
        let blocked = self.memory.runs.journal.history().scheduling.blocked.as_ref();
        let remains =
            |reason: Reason| reason == Reason::CreateFailed || reason.is_concurrency() && self.at_capacity().is_some();
        if blocked.is_some_and(|blocked| !remains(blocked.cause.reason)) {
            self.memory.runs.journal.set_blocked(None);
        }
    }

    /// Whether the status already records this run, in `active` or in `lastScheduleTime`.
    fn is_recorded(&self, at: WallTime) -> bool {
        let name = job_name(&self.base.key.name, at);
        let is_its_job = |entry: &ObjectReference| *entry.name == *name && *entry.namespace == *self.base.key.namespace;
        self.status.active().iter().any(is_its_job) || self.status.last_schedule_time() >= Some(at)
    }
}

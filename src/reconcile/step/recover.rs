//! Makes sure that a reconcile starts from a copy of the CronJob that is new enough, after a leader failover and after
//! a 409 Conflict.

use std::num::NonZeroU32;
use std::sync::Arc;

use chrono::TimeDelta;

use super::phase::{Flow, Next, Phase, Purpose, Stop};
use super::{ReconcileState, cronjob_of};
use crate::model::{Policy, Reason, Role, WallTime, earlier_of, unix_minutes};
use crate::plan::{Budget, CronJobObject, PendingRuns, stable_hash};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::{Failover, ReconcileRequest, ReconcileResponse};
use crate::reconcile::writes::BELIEVED_FOR;

/// Number of recent scheduled times whose Jobs a new leader looks up.
const RECENT_LOOKUPS: usize = 3;

/// A CronJob with pending runs that is first reconciled later than this after a failover was resumed or created since.
const RECOVERED_WITHIN: TimeDelta = TimeDelta::minutes(1);

/// The first phase. It reads the CronJob from the API server if the cached copy may be too old.
pub(super) enum Recover {
    /// Finds out which runs the previous leader may have started.
    AfterFailover(Failover),
    AfterConflict,
    Done,
}

impl Recover {
    pub(super) fn begin(state: &ReconcileState<'_>) -> Self {
        state.failover.filter(|_| !state.memory.recovered).map_or(Self::AfterConflict, Self::AfterFailover)
    }
}

impl Phase for Recover {
    fn advance(&mut self, state: &mut ReconcileState<'_>) -> Flow<Next> {
        if let Self::AfterFailover(failover) = self {
            if let Some(request) = state.recover(failover) {
                return Ok(Next::Request(request));
            }
            *self = Self::AfterConflict;
        }
        let request = if matches!(self, Self::AfterConflict) { state.refresh() } else { None };
        Ok(request.map_or(Next::Continue, Next::Request))
    }

    fn on_response(&mut self, state: &mut ReconcileState<'_>, response: ReconcileResponse) -> Flow {
        state.on_refreshed(response)?;
        *self = match self {
            Self::AfterFailover(failover) => {
                state.on_recovered(failover);
                Self::AfterConflict
            }
            Self::AfterConflict | Self::Done => Self::Done,
        };
        Ok(())
    }

    fn purpose(&self) -> Purpose<'_> {
        if matches!(self, Self::AfterConflict) { Purpose::Refresh } else { Purpose::Decision }
    }
}

impl ReconcileState<'_> {
    /// Returns a GET of the CronJob if the previous leader may have started and recorded a run that the cache still
    /// shows as pending. This is checked once for each CronJob, as soon as it has such a run.
    fn recover(&mut self, failover: &Failover) -> Option<ReconcileRequest> {
        // If its clock was ahead, the previous leader may also have started runs that are due after the failover.
        let latest = failover.at.checked_add_signed(BELIEVED_FOR).unwrap_or(failover.at);
        self.first_unrecorded(self.now.clamp(failover.at, latest))?;
        if !failover.cache_is_current {
            return Some(ReconcileRequest::GetCronJob { key: self.base.key.clone() });
        }
        self.on_recovered(failover);
        None
    }

    /// Records which missed runs the previous leader has already counted, and which runs need a lookup of their Job.
    fn on_recovered(&mut self, failover: &Failover) {
        self.memory.recovered = true;
        let deadline = self.base.spec.starting_deadline_s.and_then(TimeDelta::try_seconds);
        let expired = failover.previous_renewal.zip(deadline).and_then(|(until, back)| until.checked_sub_signed(back));
        // The previous leader reports no missed run of a CronJob that it last saw suspended.
        let blocked = self.base.history.get().scheduling.blocked.as_ref();
        let expired = expired.filter(|_| blocked.is_none_or(|blocked| blocked.cause.reason != Reason::Suspended));
        if let Some(at) = expired.filter(|_| self.now.signed_duration_since(failover.at) <= RECOVERED_WITHIN) {
            // A run that has replaced a Job may have been within its longer deadline.
            let replacing = self.history().scheduling.replacing.filter(|run| Some(*run) > self.skipped_through());
            let before_replacing = replacing.and_then(|run| run.checked_sub_signed(TimeDelta::minutes(1)));
            self.memory.runs.on_failover(earlier_of(at, before_replacing));
        }
        for at in self.possibly_started(failover.at) {
            self.observe(at, Observation::Unconfirmed);
        }
    }

    /// The runs that the previous leader most likely started without recording them: the last few, and the first, which
    /// under Forbid may have blocked all others. They matter if runs must not overlap or can be reported as missed.
    fn possibly_started(&self, until: WallTime) -> Vec<WallTime> {
        let (first, spec) = (self.first_unrecorded(until), &self.base.spec);
        if first.is_none()
            || spec.policy == Policy::Allow && self.base.policy.is_none() && spec.starting_deadline_s.is_none()
        {
            return Vec::new();
        }
        let newest = |until| self.pending_runs_until(until)?.newest();
        let minute_before = |at: &WallTime| WallTime::from_timestamp(unix_minutes(*at).saturating_mul(60) - 1, 0);
        let recent = std::iter::successors(newest(until), |at| newest(minute_before(at)?)).take(RECENT_LOOKUPS);
        recent
            .chain(first)
            .chain(
                self.pending_runs_until(until)
                    .and_then(|pending_runs| pending_runs.oldest_to_catch_up(&mut Budget::full())),
            )
            .collect()
    }

    fn first_unrecorded(&self, until: WallTime) -> Option<WallTime> {
        self.pending_runs_until(until)?.first_unrecorded().filter(|at| *at <= until)
    }

    fn pending_runs_until(&self, until: WallTime) -> Option<PendingRuns> {
        Some(self.valid_pending_runs().filter(|_| !self.base.spec.suspend)?.until(until))
    }

    /// Rule `outage-spares-jobs`: until this time, no Job is deleted for being unfinished.
    pub(super) fn job_status_stale_until(&self) -> Option<WallTime> {
        self.failover?.job_status_stale_until().filter(|until| *until > self.now)
    }

    /// Returns a GET of the CronJob if the cache still has the version that caused a conflict. Reconciling that version
    /// would repeat all requests and conflict again.
    fn refresh(&mut self) -> Option<ReconcileRequest> {
        self.memory.conflicted = self.memory.conflicted.filter(|version| Some(*version) == self.cached_version());
        self.memory.conflicted.is_some().then(|| ReconcileRequest::GetCronJob { key: self.base.key.clone() })
    }

    /// A hash of the cached CronJob's `resourceVersion`.
    pub(super) fn cached_version(&self) -> Option<NonZeroU32> {
        NonZeroU32::new(stable_hash([&*self.cached.resource_version]))
    }

    /// Continues with the CronJob from the API server. The reconcile ends if that is not possible.
    fn on_refreshed(&mut self, response: ReconcileResponse) -> Flow {
        match cronjob_of(response) {
            Ok(live) if live.uid == self.base.uid => {
                self.memory.conflicted = None;
                let live = self.memory.on_live(&self.cached, live, self.now);
                self.live = Some(live.clone());
                self.set_base(live);
                return Ok(());
            }
            Err(failure) if failure.is_conflict() => {
                self.outcome.error = Some(StepError::new(failure.message, Retry::Conflict));
            }
            Err(failure) if !failure.is_not_found() => self.outcome.error = Some(StepError::of(&failure)),
            _ => self.memory.on_gone(&self.base, self.now),
        }
        Err(Stop::Everything)
    }

    pub(super) fn set_base(&mut self, base: Arc<CronJobObject>) {
        self.replan(base);
        self.load_base();
    }

    /// Loads the status times, the stored run history and the schedule of `base`.
    pub(super) fn load_base(&mut self) {
        let base = self.base.clone();
        if self.memory.runs.journal.is_contested(&base.history, self.now) {
            self.on_history_contested();
        }
        if self.memory.schedule.is_new()
            && self.role() == Role::Observes
            && let Some(cutoff) = base.unstored_edit(self.now)
        {
            self.memory.set_cutoff(Some(cutoff));
        }
        let (runs, schedule) = (&mut self.memory.runs, &mut self.memory.schedule);
        if self.reads_history && runs.journal.load(&base.history) {
            schedule.restore(&base, runs.journal.history().scheduling.cutoff, self.local);
        }
        runs.forget_future(self.now, base.status.last_schedule_time);
        if schedule.is_new() && !Arc::ptr_eq(&self.cached, &base) {
            schedule.follow(&self.cached, self.edit.as_deref(), self.local, self.now);
        }
        schedule.follow(&base, self.edit.as_deref(), self.local, self.now);
        self.status.load_times(&base.status);
        self.keep_jitter();
    }
}

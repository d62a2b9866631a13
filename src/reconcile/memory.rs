//! The state that the actor of one CronJob keeps between reconciles.

use std::num::NonZeroU32;
use std::sync::Arc;

use super::cleanup::CleanupState;
use super::edits::ScheduleState;
use super::ledger::{Observation, RunLedger};
use super::step::GateState;
use super::writes::{Freshness, PendingWrites};
use crate::model::{CronJob, Cutoff, Uid, WallTime};
use crate::plan::CronJobObject;

/// Kept by the actor of one CronJob and passed to each of its reconciles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Memory {
    /// The CronJob that everything here belongs to, except the edit cutoff.
    uid: Uid,
    pub(super) writes: PendingWrites,
    pub(super) runs: RunLedger,
    pub(super) schedule: ScheduleState,
    pub(super) cleanup: CleanupState,
    /// Only of an observed CronJob.
    pub(super) gate: Option<Box<GateState>>,
    /// A hash of the cached `resourceVersion` at the last conflict. Triggers a GET unless the cache has moved on.
    pub(super) conflicted: Option<NonZeroU32>,
    /// The state that the previous leader left is known.
    pub(super) recovered: bool,
    /// No open request has a Job that this actor does not know of.
    pub(super) requests_confirmed: bool,
    /// Identifies the configuration problems that were last reported, and the hour of that report.
    pub(super) reported_problems: u16,
    /// The interval of the `@every` for which `MinuteTaken` was emitted.
    pub(super) reported_interval_s: Option<u8>,
}

impl Memory {
    /// The schedule or time zone was edited at `at`: no scheduled time up to then starts (rule `edit-floor`).
    pub fn set_floor(&mut self, at: WallTime) {
        self.set_cutoff(Some(Cutoff { at, pending: None }));
    }

    pub(crate) fn set_cutoff(&mut self, cutoff: Option<Cutoff>) {
        self.schedule = ScheduleState::with_cutoff(cutoff);
    }

    /// The run scheduled at `at` may have an unrecorded Job. It is looked up before another run starts.
    pub fn doubt(&mut self, at: WallTime) {
        self.runs.apply(at, Observation::Unconfirmed);
    }

    /// The newest run that is known to have started. It is in the future if the clock has gone back since.
    pub fn started(&self) -> Option<WallTime> {
        self.runs.last_started()
    }

    /// The API server no longer has the CronJob.
    pub fn on_gone(&mut self, known: &CronJob, now: WallTime) {
        self.ensure_uid(&known.uid);
        self.writes.on_cronjob_deleted(known, now);
    }

    /// Forgets the state of an earlier CronJob of the same name.
    pub fn ensure_uid(&mut self, uid: &Uid) {
        if self.uid != *uid {
            let schedule = ScheduleState::with_cutoff(self.schedule.cutoff());
            *self = Self { uid: uid.clone(), schedule, ..Self::default() };
        }
    }

    /// The API server returned `live` while the cache shows `cached`.
    pub fn on_read(&mut self, cached: &Arc<CronJob>, live: Arc<CronJob>, now: WallTime) {
        self.ensure_uid(&cached.uid);
        self.on_live(cached, Arc::new(CronJobObject::plain(live)), now);
    }

    /// The deadline of the runs up to `at` passed under the previous leader, which has counted them.
    pub fn on_counted_before(&mut self, at: WallTime) {
        self.runs.on_failover(at);
    }

    /// A GET returned `live`. That its last run has started stays known, however late the cache is.
    pub(super) fn on_live(&mut self, cached: &CronJob, live: Arc<CronJobObject>, now: WallTime) -> Arc<CronJobObject> {
        if let Some(at) = live.status.last_schedule_time {
            self.runs.apply(at, Observation::Started { running: false });
        }
        self.on_written(cached, live, now)
    }

    /// A request based on `base` returned `newer`.
    pub(super) fn on_written(
        &mut self,
        base: &CronJob,
        newer: Arc<CronJobObject>,
        now: WallTime,
    ) -> Arc<CronJobObject> {
        if newer.uid != self.uid {
            return newer;
        }
        if let Some(at) = newer.status.last_schedule_time {
            self.runs.apply(at, Observation::Persisted);
        }
        self.writes.on_cronjob(base, newer, now)
    }

    /// The newer of `cached` and the last response of the API server; `None` if the CronJob is deleted.
    pub(super) fn newest(&mut self, cached: &Arc<CronJobObject>, now: WallTime) -> Option<Arc<CronJobObject>> {
        self.ensure_uid(&cached.uid);
        match self.writes.freshness(cached, now) {
            Freshness::Deleted => return None,
            Freshness::Overridden(newer) => return Some(newer),
            Freshness::Expired => _ = self.started().map(|at| self.runs.apply(at, Observation::Unpersisted)),
            Freshness::Current => {}
        }
        Some(cached.clone())
    }

    /// Accepts a user's reset of a `lastScheduleTime` that was written under a clock that was ahead.
    pub(super) fn accept_reset(&mut self, last: Option<WallTime>, now: WallTime) {
        if let Some(at) = self.runs.last_persisted().filter(|at| *at > now && last < Some(*at)) {
            self.runs.apply(at, Observation::Revoked);
            self.runs.forget_future(now, last);
        }
    }
}

#[cfg(test)]
mod tests;

//! [`Memory`], the state that the actor of one CronJob keeps between reconciles: its writes that the caches may not
//! show yet, the state of its runs, and edits of the schedule.

use std::num::NonZeroU32;
use std::sync::Arc;

use super::cleanup::CleanupState;
use super::edits::ScheduleState;
use super::ledger::{Observation, RunLedger};
use super::step::{Attendance, GateState};
use super::writes::{Freshness, PendingWrites};
use crate::model::{CronJob, Cutoff, History, Uid, WallTime};
use crate::plan::CronJobObject;

/// Kept by the actor of one CronJob and passed to each of its reconciles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Memory {
    /// The uid of the CronJob that this state belongs to. Only the cutoff of a schedule edit survives a change of uid.
    uid: Uid,
    pub(super) writes: PendingWrites,
    pub(super) runs: RunLedger,
    pub(super) schedule: ScheduleState,
    pub(super) cleanup: CleanupState,
    /// Set only for an observed CronJob, which another controller runs.
    pub(super) gate: Option<Box<GateState>>,
    pub(super) attendance: Attendance,
    /// A hash of the cached `resourceVersion` at the last 409 Conflict. If the cache still has that version, the next
    /// reconcile begins with a GET.
    pub(super) conflicted: Option<NonZeroU32>,
    /// Since when writes of this actor have made way for runs without catching up, in seconds of Unix time.
    pub(super) behind_since_s: Option<NonZeroU32>,
    /// The last reconcile's run was withdrawn when its turn came, so it does not queue again.
    pub(super) keeps_place: bool,
    /// True once this actor has checked what the previous leader left behind.
    pub(super) recovered: bool,
    /// True if no open run request (a manual run or backfill) can have a Job that this actor does not know of.
    pub(super) requests_confirmed: bool,
    /// A hash of the backfills for which the cache is known to have the requests of the upstreams.
    pub(super) upstreams_read_for: u32,
    /// A hash of the configuration problems that were last reported, and of the period in which that happened.
    pub(super) reported_problems: u16,
    /// The interval of the `@every` for which `MinuteTaken` was emitted.
    pub(super) reported_interval_s: Option<u8>,
}

impl Memory {
    pub(crate) fn set_cutoff(&mut self, cutoff: Option<Cutoff>) {
        self.schedule = ScheduleState::with_cutoff(cutoff);
    }

    /// The newest run that is known to have started. It is in the future if the clock has gone back since.
    pub fn started(&self) -> Option<WallTime> {
        self.runs.last_started()
    }

    /// The run history with this actor's edits.
    pub(super) fn history(&self) -> &History {
        self.runs.journal.history()
    }

    /// The history, if the CronJob's dependents and its successor need it in case that the stored one is lost.
    pub(crate) fn history_with_debts(&self) -> Option<Arc<History>> {
        let (journal, is_heir) = (&self.runs.journal, self.history().log.inherited_since.is_some());
        let is_needed = if journal.is_stored() { self.history().may_have_debts() || is_heir } else { is_heir };
        journal.shared().filter(|_| is_needed)
    }

    /// Records that the CronJob `known` no longer exists on the API server.
    pub(super) fn on_gone(&mut self, known: &CronJob, now: WallTime) {
        self.ensure_uid(&known.uid);
        self.writes.on_cronjob_deleted(known, now);
    }

    /// Resets the state if it belongs to an earlier CronJob with the same name and another uid.
    pub(super) fn ensure_uid(&mut self, uid: &Uid) {
        if self.uid != *uid {
            let schedule = ScheduleState::with_cutoff(self.schedule.cutoff());
            *self = Self { uid: uid.clone(), schedule, ..Self::default() };
        }
    }

    /// Records that a GET returned `live`. Its last run is remembered as started, however stale the cache is.
    pub(super) fn on_live(&mut self, cached: &CronJob, live: Arc<CronJobObject>, now: WallTime) -> Arc<CronJobObject> {
        if let Some(at) = live.status.last_schedule_time {
            self.runs.apply(at, Observation::Started { running: false });
        }
        self.on_written(cached, live, now)
    }

    /// Records that a request based on `base` returned `newer`, and returns the copy to continue with.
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

    /// Lets a user reset a `lastScheduleTime` that was written by a clock that was ahead: forgets the last started run
    /// if it is in the future and the status, which once covered it, now has the earlier time `last`.
    pub(super) fn accept_reset(&mut self, last: Option<WallTime>, now: WallTime) {
        if let Some(at) = self.runs.last_persisted().filter(|at| *at > now && last < Some(*at)) {
            self.runs.apply(at, Observation::Revoked);
            self.runs.forget_future(now, last);
        }
    }
}

#[cfg(test)]
mod tests;

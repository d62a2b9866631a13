//! Decides whether a backfill has a failed run that nothing has repaired.
//!
//! A later time than that of a backfill has nearly always succeeded, so its failure counts from the end of its Job. A
//! run that was due since then repairs it. So does a success for its own time that did not precede the Job's creation.
//!
//! Only the history's entries can raise such a failure. A failed Job and `lastFailure` outlive the entry of the repair,
//! and would raise it again. Once its entry is dropped, only the open incident keeps the failure.

use chrono::SecondsFormat;

use super::results::describe;
use super::{Facts, HealthReason, Run, RunOutcome, RunSource};
use crate::model::{Health, IncidentCondition, NotificationKind, RunKey, WallTime, later_of};
use crate::plan::RunId;

/// The times of a backfill's run that decide which successes repair it.
#[derive(Clone, Copy)]
pub(super) struct BackfillTimes {
    /// The scheduled time.
    pub(super) at: WallTime,
    pub(super) created: WallTime,
    /// The same as `created` if the Job has no known end.
    pub(super) ended: WallTime,
}

impl BackfillTimes {
    fn of(run: &Run) -> Self {
        Self { at: run.scheduled_time, created: run.created(), ended: run.ended_or_created() }
    }
}

impl Facts<'_> {
    pub(super) fn is_backfill(&self, key: &RunKey) -> bool {
        RunId::is_backfill(self.cronjob, key)
    }

    /// Whether `run` is part of a backfill, and failed only because its Job was deleted. That is how users stop one.
    pub(super) fn is_called_off(&self, run: &Run) -> bool {
        run.was_deleted_unfinished() && self.is_backfill(&run.key())
    }

    pub(crate) fn is_failed_backfill(&self, run: &Run) -> bool {
        run.outcome.is_failure() && self.is_backfill(&run.key()) && !self.is_called_off(run)
    }

    /// The reason `Failing`, for the newest failed run of a backfill that has not been repaired.
    pub(super) fn failed_backfill(&self) -> Option<HealthReason> {
        let mut reason = self.listed_backfill_failure().or_else(|| self.stored_backfill_failure())?;
        reason.message += &format!(" (backfill of {})", reason.run.at.to_rfc3339_opts(SecondsFormat::Secs, true));
        Some(reason)
    }

    fn listed_backfill_failure(&self) -> Option<HealthReason> {
        let failures = self.runs.iter().filter(|run| self.is_failed_backfill(run));
        let open = failures.filter(|run| run.is_listed_in(self.history()) && !self.is_repaired(BackfillTimes::of(run)));
        let newest = open.max_by_key(|run| (run.created(), run.scheduled_time))?;
        Some(failure_of(newest, newest.created()))
    }

    fn stored_backfill_failure(&self) -> Option<HealthReason> {
        let stored = self.history().incident().problem.as_ref()?;
        if stored.ended.is_some() || !self.is_backfill(&stored.run) {
            return None;
        }
        let backfill = self.stored_backfill(stored);
        if self.is_repaired(backfill) {
            return None;
        }
        if let Some(run) = self.runs.iter().find(|run| run.is(&stored.run)) {
            return self.is_failed_backfill(run).then(|| failure_of(run, backfill.created));
        }
        if !stored.kinds.contains(NotificationKind::Failed) {
            return None;
        }
        let forgotten = Run {
            request: stored.run.request.clone(),
            job: stored.run.job.clone(),
            message: Some("The Job failed; the run history no longer stores why".to_owned()),
            ..Run::new(stored.run.at, RunOutcome::Failed, RunSource::Inferred)
        };
        Some(HealthReason { began: stored.notified_at, ..failure_of(&forgotten, backfill.created) })
    }

    /// The times of the backfill in `stored`. If no record of it is left, they are the latest possible ones, so that an
    /// earlier success is not taken for its repair.
    pub(super) fn stored_backfill(&self, stored: &IncidentCondition) -> BackfillTimes {
        if let Some(run) = self.runs.iter().find(|run| run.is(&stored.run)) {
            return BackfillTimes::of(run);
        }
        let latest = later_of(stored.since, self.history().log.trimmed_ends.requested);
        BackfillTimes { at: stored.run.at, created: latest, ended: latest }
    }

    fn is_repaired(&self, backfill: BackfillTimes) -> bool {
        Some(backfill.ended) <= self.repaired() || self.repair_of_backfill(backfill).is_some()
    }

    fn repair_of_backfill(&self, backfill: BackfillTimes) -> Option<&Run> {
        let BackfillTimes { at, created, ended } = backfill;
        self.successes().find(|run| run.scheduled_time >= ended || run.has_done_since(at, created))
    }

    /// Whether `reason` would open an incident, if `stored` were not already open for a backfill.
    pub(super) fn is_first_beside_backfill(&self, reason: &HealthReason, stored: &IncidentCondition) -> bool {
        if stored.ended.is_some() || !self.is_backfill(&stored.run) || self.is_backfill(&reason.notified_run()) {
            return false;
        }
        let kind = reason.health.kind();
        if kind != NotificationKind::Failed {
            return !stored.kinds.contains(kind);
        }
        stored.notified_at < reason.began && self.history().scheduling.consecutive_failures <= 1
    }

    /// The newest success that repairs the run which the `stored` condition is about.
    pub(super) fn repair_of(&self, stored: &IncidentCondition) -> Option<&Run> {
        if self.is_backfill(&stored.run) {
            return self.repair_of_backfill(self.stored_backfill(stored));
        }
        let for_its_time = self.successes().filter(|run| run.scheduled_time >= stored.run.at);
        for_its_time.max_by_key(|run| (run.created(), run.scheduled_time))
    }
}

fn failure_of(run: &Run, created: WallTime) -> HealthReason {
    HealthReason { backfilled_at: Some(created), ..HealthReason::about(Health::Failing, describe(run), run) }
}

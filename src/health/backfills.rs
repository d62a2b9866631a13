//! Decides whether a backfill has a failed run that nothing has repaired.
//!
//! A later time than that of a backfill has nearly always succeeded, so its failure counts from the creation of its
//! Job, as that of a manual run does. A run that was due since then repairs it, and so does a later success for its own
//! time.
//!
//! Only the history's entries can raise such a failure. A failed Job and `lastFailure` outlive the entry of the repair,
//! and would raise it again. Once its entry is dropped, only the open incident keeps the failure.

use chrono::SecondsFormat;

use super::results::describe;
use super::{Facts, HealthReason, Run, RunOutcome, RunSource};
use crate::model::{Health, IncidentCondition, NotificationKind, RunKey, WallTime, later_of};
use crate::plan::RunId;

impl Facts<'_> {
    pub(super) fn is_backfill(&self, key: &RunKey) -> bool {
        RunId::is_backfill(self.cronjob, key)
    }

    /// The reason `Failing`, for the newest failed run of a backfill that has not been repaired.
    pub(super) fn failed_backfill(&self) -> Option<HealthReason> {
        let mut reason = self.listed_backfill_failure().or_else(|| self.stored_backfill_failure())?;
        reason.message += &format!(" (backfill of {})", reason.run.at.to_rfc3339_opts(SecondsFormat::Secs, true));
        Some(reason)
    }

    fn listed_backfill_failure(&self) -> Option<HealthReason> {
        let is_listed = |run: &Run| self.history().finished().any(|entry| run.is(&entry.key()));
        let failures = self.runs.iter().filter(|run| run.outcome.is_failure() && self.is_backfill(&run.key()));
        let open = failures.filter(|run| is_listed(run) && !self.is_repaired(run.scheduled_time, run.created()));
        let newest = open.max_by_key(|run| (run.created(), run.scheduled_time))?;
        Some(failure_of(newest, newest.created()))
    }

    fn stored_backfill_failure(&self) -> Option<HealthReason> {
        let stored = self.history().incident().problem.as_ref()?;
        if stored.ended.is_some() || !self.is_backfill(&stored.run) {
            return None;
        }
        let created = self.creation_of_backfill(stored);
        if self.is_repaired(stored.run.at, created) {
            return None;
        }
        if let Some(run) = self.runs.iter().find(|run| run.is(&stored.run)) {
            return run.outcome.is_failure().then(|| failure_of(run, created));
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
        Some(HealthReason { began: stored.notified_at, ..failure_of(&forgotten, created) })
    }

    /// When the Job of the backfill in `stored` was created. If no record of it is left, this is the latest possible
    /// time, so that an earlier success is not taken for its repair.
    pub(super) fn creation_of_backfill(&self, stored: &IncidentCondition) -> WallTime {
        match self.runs.iter().find(|run| run.is(&stored.run)) {
            Some(run) => run.created(),
            None => later_of(stored.since, self.history().log.trimmed_ends.requested),
        }
    }

    /// Whether the backfill of the time `at`, whose Job was `created` then, has been repaired.
    fn is_repaired(&self, at: WallTime, created: WallTime) -> bool {
        Some(created) <= self.repaired() || self.repair_of_backfill(at, created).is_some()
    }

    fn repair_of_backfill(&self, at: WallTime, created: WallTime) -> Option<&Run> {
        self.successes().find(|run| run.scheduled_time >= created || run.has_done_since(at, created))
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
            return self.repair_of_backfill(stored.run.at, self.creation_of_backfill(stored));
        }
        self.successes().next().filter(|run| run.scheduled_time >= stored.run.at)
    }
}

fn failure_of(run: &Run, created: WallTime) -> HealthReason {
    HealthReason { backfilled_at: Some(created), ..HealthReason::about(Health::Failing, describe(run), run) }
}

//! The health `Incomplete`: the schedule works, but some scheduled times are outstanding.
//!
//! A failed backfill says nothing about the schedule, so it shows only here. A stuck one is a problem like any other
//! stuck run.

use std::sync::Arc;

use super::results::describe;
use super::{Facts, HealthReason, Run, RunOutcome, RunsStopped, text};
use crate::model::{Health, IncidentCondition, Loss, NotificationKind, RunKey};
use crate::plan::RunId;

/// What is reported about the outstanding times.
#[derive(Clone, Debug)]
pub(crate) struct Incompleteness {
    /// It is about the last run that has lost a time which is still outstanding.
    pub(crate) reason: HealthReason,
    /// The problem of that run alone, if it is known.
    pub(crate) of_run: Option<HealthReason>,
    /// `Failed` or `Missed`, as that run was.
    pub(crate) kind: NotificationKind,
    pub(crate) count: u32,
    /// The run of [`Outstanding::last_loss`](crate::model::Outstanding::last_loss).
    pub(crate) last_loss: RunKey,
    /// The ids of the requests that have active runs, or runs left to start.
    pub(super) unfinished_requests: Vec<Arc<str>>,
}

impl Facts<'_> {
    pub(super) fn is_backfill(&self, key: &RunKey) -> bool {
        let progress = key.request.as_ref().and_then(|id| self.history().progress(id));
        let is_unstarted_run = key.job_name.is_none() && progress.is_some_and(|progress| progress.is_backfill);
        is_unstarted_run || RunId::is_backfill(self.cronjob, key)
    }

    /// `None` if no time is outstanding. Only this controller can repair them, so they count only while it is in charge.
    pub(super) fn incompleteness(&self, stop: &RunsStopped) -> Option<Incompleteness> {
        let last_loss = self.outstanding.last_loss().filter(|_| self.is_ours)?;
        let times = text::outstanding(self.outstanding, self.zone);
        let run = self.passed_over.as_ref().or_else(|| self.run_with_outstanding_time(last_loss));
        let (mut reason, was_missed) = match run {
            Some(run) => {
                let message = format!("{times}. {}", describe(run));
                (HealthReason::about(Health::Incomplete, message, run), run.outcome == RunOutcome::Skipped)
            }
            None => {
                let newest = self.outstanding.newest()?;
                let mut reason = HealthReason::new(Health::Incomplete, times, newest);
                if self.outstanding.may_contain(last_loss.run.at) {
                    reason.run = last_loss.run.clone();
                }
                (reason, last_loss.was_missed)
            }
        };
        // A suspension acknowledges only the times that were lost before it.
        reason.began = last_loss.time;
        reason.is_acknowledged = stop.acknowledges(&reason);
        let health = if was_missed { Health::Missed } else { Health::Failing };
        Some(Incompleteness {
            of_run: run
                .map(|run| HealthReason { began: last_loss.time, ..HealthReason::about(health, describe(run), run) }),
            reason,
            kind: if was_missed { NotificationKind::Missed } else { NotificationKind::Failed },
            count: self.outstanding.count(),
            last_loss: last_loss.run.clone(),
            unfinished_requests: self.unfinished_requests(),
        })
    }

    /// The run of `last_loss` if its time is still outstanding, or else the last one of which that is true.
    fn run_with_outstanding_time(&self, last_loss: &Loss) -> Option<&Run> {
        let has_lost = |run: &Run| !matches!(run.outcome, RunOutcome::Running | RunOutcome::Succeeded);
        if self.outstanding.may_contain(last_loss.run.at)
            && let Some(run) = self.runs.iter().find(|run| run.is(&last_loss.run) && has_lost(run))
        {
            return Some(run);
        }
        let is_for_its_time = |run: &Run| run.request.is_none() || self.is_backfill(&run.key());
        let lost = self.runs.iter().filter(|run| run.is_problem() && is_for_its_time(run));
        lost.filter(|run| self.outstanding.contains(run.last_time())).max_by_key(|run| run.ended_or_created())
    }

    fn unfinished_requests(&self) -> Vec<Arc<str>> {
        let with_active_run = self.history().scheduling.requests.iter().filter(|progress| !progress.active.is_empty());
        let open = self.cronjob.open_requests().map(|request| request.id.clone());
        open.chain(with_active_run.map(|progress| progress.id.clone())).collect()
    }

    /// Whether `reason` would open an incident, if `stored` were not already open for a stuck backfill.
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

    /// Whether the `stored` condition is about a run of a backfill that has ended, and has left its time outstanding.
    pub(super) fn is_about_lost_backfill(&self, stored: &IncidentCondition) -> bool {
        let is_active = self.active.iter().any(|active| active.run.is(&stored.run));
        !is_active && self.outstanding.may_contain(stored.run.at) && self.is_backfill(&stored.run)
    }
}

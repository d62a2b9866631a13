//! Decides which CronJobs `trigger --failed` runs again.

use std::sync::Arc;

use super::analysis::Analysis;
use super::waiting::waits_for_slot;
use crate::health::{Assessment, Facts, HealthReason, assess};
use crate::model::{Reason, WallTime};
use crate::query::{AsOf, CronJobSnapshot, Evidence, Health, Problem, Run, RunOutcome};

/// A failed or missed run that no later success has repaired.
pub(crate) struct Unrepaired {
    /// When the newest such run failed or was due.
    pub(crate) at: WallTime,
    pub(crate) problem: Problem,
    pub(crate) hindrance: Option<Hindrance>,
    /// The newest failure, which may be that of a manual retry. It is what `list` shows.
    newest: Option<Problem>,
}

impl Unrepaired {
    /// Prepares `problem` for `--like`. If a failed retry has displaced its Job, the retry stands in for it.
    pub(crate) fn fall_back_to_retry(&mut self) {
        let is_known = self.problem.job.is_some() || self.problem.cause().is_some();
        if !is_known && let Some(retry) = self.newest.take() {
            self.problem = retry;
        }
    }
}

/// Why a CronJob should get no manual run now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Hindrance {
    /// No scheduled run needs repeating. The manual one may have had other parameters, as a trial does.
    OnlyManual,
    /// It has outstanding times, whose work a manual run would not do.
    Outstanding,
    /// With `missed-runs: all`, a manual run does the work of no scheduled time, and would only end the alert.
    NeedsEveryTime,
    /// Only a sidecar kept the run from succeeding.
    MayBeDone,
    Suspended,
    Paused,
    Frozen,
    Excluded,
    Running,
    /// The manual run with this request id has yet to start.
    Requested(Arc<str>),
    /// A scheduled run waits for a slot in the pool, and will do the work.
    Queued,
    /// An edit of the schedule has made a run due, which another controller will start.
    DueAfterEdit,
    /// The CronJob of this name has not succeeded for the run.
    Upstream(Arc<str>),
    /// A manual run or a backfill had succeeded before the run started, and may have done its work.
    RequestCameFirst,
}

/// The newest failure or miss. One whose work an earlier success may have done does not displace another.
fn newest_failure<'a>(reasons: impl Iterator<Item = &'a HealthReason>) -> Option<&'a HealthReason> {
    let reasons = reasons.filter(|reason| !reason.is_over && matches!(reason.health, Health::Failing | Health::Missed));
    reasons.max_by_key(|reason| (!reason.is_after_success, reason.began))
}

impl CronJobSnapshot {
    pub(crate) fn unrepaired(&self, as_of: AsOf, evidence: &Evidence) -> Option<Unrepaired> {
        let analysis = Analysis::new(self, as_of, evidence);
        let all = analysis.assess();
        let unrepaired = |reason: &HealthReason, hindrance| Unrepaired {
            at: reason.began,
            problem: analysis.problem(reason),
            hindrance,
            newest: newest_failure(all.reasons()).map(|newest| analysis.problem(newest)),
        };
        let scheduled = analysis.assess_without_manual_failures();
        if let Some(reason) = newest_failure(scheduled.reasons()) {
            return Some(unrepaired(reason, analysis.hindrance(&scheduled, reason)));
        }
        let manual = newest_failure(all.reasons());
        // By default one failed Job is kept, so a failed retry displaces that of the scheduled run.
        if manual.is_some()
            && let Some(reason) = analysis.facts(None).run_without_success()
        {
            return Some(unrepaired(&reason, analysis.hindrance(&scheduled, &reason)));
        }
        if let Some(incomplete) = &all.incomplete {
            return Some(unrepaired(
                incomplete.of_run.as_ref().unwrap_or(&incomplete.reason),
                Some(Hindrance::Outstanding),
            ));
        }
        Some(unrepaired(manual?, Some(Hindrance::OnlyManual)))
    }

    /// What speaks against running its outstanding times now.
    pub(crate) fn hindrance_of_times(&self, as_of: AsOf) -> Option<Hindrance> {
        let evidence = Evidence::default();
        let analysis = Analysis::new(self, as_of, &evidence);
        analysis.hold(&analysis.assess())
    }

    /// What `--like` compares with: the unrepaired problem, or else the last one, since a user may try one CronJob first.
    pub(crate) fn last_problem(&self, as_of: AsOf, evidence: &Evidence) -> Option<Problem> {
        if let Some(mut unrepaired) = self.unrepaired(as_of, evidence) {
            unrepaired.fall_back_to_retry();
            return Some(unrepaired.problem);
        }
        let analysis = Analysis::new(self, as_of, evidence);
        let run = analysis.scheduled().find(|run| run.is_problem())?;
        let health = if run.outcome == RunOutcome::Skipped { Health::Missed } else { Health::Failing };
        Some(analysis.problem(&HealthReason::about(health, run.message.clone()?, run)))
    }
}

impl Analysis<'_> {
    fn assess_without_manual_failures(&self) -> Assessment {
        let mut runs = self.recorded.clone();
        runs.retain(|run| run.request.is_none() || !run.outcome.is_failure());
        let unrecorded = self.newest_unrecorded();
        assess(&Facts { runs: &runs, ..self.facts(unrecorded.as_ref()) })
    }

    /// What speaks against repeating the run of `reason`.
    fn hindrance(&self, assessment: &Assessment, reason: &HealthReason) -> Option<Hindrance> {
        if self.needs_every_time() {
            let has_times = self.reported_outstanding().is_some();
            return Some(if has_times { Hindrance::Outstanding } else { Hindrance::NeedsEveryTime });
        }
        // A backfill of that very time has failed too, and its repetition does the work of the manual run.
        if self.reported_outstanding().is_some_and(|set| set.contains(reason.run.at)) {
            return Some(Hindrance::Outstanding);
        }
        // A request starts even during a pause, so it comes before the reasons that advise a run later.
        if let Some(request) = self.cronjob.open_manual_requests().next() {
            Some(Hindrance::Requested(request.id.clone()))
        } else if reason.culprit.as_deref().is_some_and(Run::may_have_done_work) {
            Some(Hindrance::MayBeDone)
        } else if let Some(hold) = self.hold(assessment) {
            Some(hold)
        } else if self.running().next().is_some() {
            Some(Hindrance::Running)
        } else if self.newest_unrecorded().as_ref().is_some_and(waits_for_slot) {
            Some(Hindrance::Queued)
        } else if self.run_before_edit().is_some() {
            Some(Hindrance::DueAfterEdit)
        } else if let Some(name) = self.unsatisfied_upstream(reason.run.at) {
            Some(Hindrance::Upstream(name))
        } else {
            reason.is_after_success.then_some(Hindrance::RequestCameFirst)
        }
    }

    /// Why a user wants no run of any kind now.
    fn hold(&self, assessment: &Assessment) -> Option<Hindrance> {
        let stop = assessment.stop.as_ref().map(|stop| stop.health);
        if stop == Some(Health::Suspended) {
            Some(Hindrance::Suspended)
        } else if stop.is_some() || self.cronjob.is_paused_after_failures() {
            Some(Hindrance::Paused)
        } else if self.snapshot.current_freeze(self.as_of()).is_some() {
            Some(Hindrance::Frozen)
        } else if self.pending_runs.as_ref().is_ok_and(|runs| runs.exclusion(self.now) == Some(Reason::Excluded)) {
            Some(Hindrance::Excluded)
        } else {
            None
        }
    }

    /// An upstream that is not known to have succeeded for the scheduled run `at`.
    fn unsatisfied_upstream(&self, at: WallTime) -> Option<Arc<str>> {
        match self.snapshot.neighbours.as_deref() {
            Some(neighbours) => self.upstream_obstacle(neighbours, at, None)?.cause.job_name,
            None => self.snapshot.after().first().cloned(),
        }
    }
}

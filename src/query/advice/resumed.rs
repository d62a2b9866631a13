//! Finds the scheduled runs that the command `resume` starts, and those for which it comes too late.

use std::sync::Arc;

use chrono::TimeDelta;

use super::Advisor;
use super::steps::Steps;
use crate::model::{Remainder, WallTime, minute_of};
use crate::plan::{Budget, Prospect, RequestKind};
use crate::query::{Analysis, AsOf, CronJobRecord, CronJobSnapshot, Evidence, RunBy, RunOutcome};

/// The scheduled runs that are due. There are several only under `missed-runs: all`.
pub(crate) struct DueRuns {
    pub(crate) first: WallTime,
    pub(crate) last: WallTime,
    pub(crate) count: usize,
    /// Whether an active Job, a pool or an upstream keeps them waiting.
    pub(crate) is_held: bool,
}

/// Scheduled times that are beyond `missed-runs-limit` or the starting deadline.
pub(crate) struct TooOld {
    pub(crate) first: WallTime,
    pub(crate) last: WallTime,
    pub(crate) count: u32,
    pub(crate) is_estimate: bool,
}

impl CronJobSnapshot {
    /// The CronJob once every kind of pause has ended. It may be paused still, as in a dry run.
    fn resumed(&self) -> Self {
        let cronjob = CronJobRecord::of(self.cronjob.flavor, self.cronjob.resumed(), self.cronjob.controller);
        Self { cronjob: Arc::new(cronjob), ..self.clone() }
    }

    /// The pending times that are too old to start once every kind of pause has ended, and that become outstanding.
    pub(crate) fn too_old_after_resume(&self, as_of: AsOf) -> Option<TooOld> {
        let plan = self.resumed().plan(as_of);
        if self.cronjob.controller != RunBy::Ours || !plan.cronjob().needs_every_time() {
            return None;
        }
        let (history, pending_runs) = (plan.cronjob().history.get(), plan.pending_runs_unless_held()?);
        let first_to_start = pending_runs.oldest_to_catch_up(&mut Budget::full());
        let until = first_to_start.map_or(as_of.now, |at| *minute_of(at).start() - TimeDelta::seconds(1));
        let mut times = pending_runs.passed_times(None, until, None);
        let (owed, prospects) = (plan.owed_in(history)?, plan.prospects(history));
        times.listed.retain(|at| !owed.completed.contains(*at) && !prospects.is_backfilled(*at));
        if let Some(neighbours) = self.neighbours.as_deref() {
            let find = |flavor, name: &Arc<str>| self.find_upstream(neighbours, flavor, name, as_of);
            let passed_on = plan.excluded_by_upstreams(self.cronjob.flavor, &times.listed, None, &find);
            times.listed.retain(|at| !passed_on.contains(at));
        }
        let Remainder { first, last, count } = Remainder::joined(times.unlisted, Remainder::of(&times.listed))?;
        Some(TooOld { first, last, count, is_estimate: times.unlisted.is_some() })
    }

    /// Those of `times` that have a run which is active or will start, also once the CronJob is resumed.
    pub(crate) fn times_with_other_run(&self, as_of: AsOf, times: &[WallTime]) -> Vec<(WallTime, Prospect)> {
        let plan = self.plan(as_of);
        let (prospects, outstanding) = (plan.prospects(plan.cronjob().history.get()), plan.outstanding());
        let due = self.due_after_resume(as_of);
        let other_run = |at: WallTime| match prospects.of(at) {
            Some(Prospect::Active) => Some(Prospect::Active),
            _ if due.as_ref().is_some_and(|due| (due.first..=due.last).contains(&at)) => Some(Prospect::Scheduled),
            // Such a time is too old for the schedule.
            Some(Prospect::Scheduled) => prospects.request_for(at, RequestKind::Run).map(Prospect::Backfill),
            Some(Prospect::Repetition(_)) if !outstanding.contains(at) => None,
            prospect => prospect,
        };
        times.iter().filter_map(|&at| Some((at, other_run(at)?))).collect()
    }

    /// The runs that are due once every kind of pause has ended.
    pub(crate) fn due_after_resume(&self, as_of: AsOf) -> Option<DueRuns> {
        let (resumed, evidence) = (self.resumed(), Evidence::default());
        let analysis = Analysis::new(&resumed, as_of, &evidence);
        let first = Advisor { analysis: &analysis }.due_run(&Steps::default())?;
        let pending_runs = analysis.pending_runs.as_ref().ok()?;
        let later =
            Vec::from_iter(pending_runs.clone().after_run(Some(first)).runs_between(first, pending_runs.passed()));
        let run = analysis.infer(pending_runs, first);
        let is_waiting = run.outcome == RunOutcome::Waiting && run.reason.is_some();
        let is_held = is_waiting || analysis.at_capacity(as_of.now, as_of.now).is_some();
        Some(DueRuns { first, last: later.last().copied().unwrap_or(first), count: 1 + later.len(), is_held })
    }
}

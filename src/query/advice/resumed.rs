//! Finds the scheduled runs that the command `resume` starts.

use std::sync::Arc;

use super::Advisor;
use super::steps::Steps;
use crate::model::WallTime;
use crate::query::{Analysis, AsOf, CronJobRecord, CronJobSnapshot, Evidence, RunOutcome};

/// The scheduled runs that are due. There are several only under `missed-runs: all`.
pub(crate) struct DueRuns {
    pub(crate) first: WallTime,
    pub(crate) last: WallTime,
    pub(crate) count: usize,
    /// Whether an active Job, a pool or an upstream keeps them waiting.
    pub(crate) is_held: bool,
}

impl CronJobSnapshot {
    /// The runs that are due once every kind of pause has ended. The CronJob may be paused still, as in a dry run.
    pub(crate) fn due_after_resume(&self, as_of: AsOf) -> Option<DueRuns> {
        let cronjob = CronJobRecord::of(self.cronjob.flavor, self.cronjob.resumed(), self.cronjob.controller);
        let (resumed, evidence) = (Self { cronjob: Arc::new(cronjob), ..self.clone() }, Evidence::default());
        let analysis = Analysis::new(&resumed, as_of, &evidence);
        let first = Advisor { analysis: &analysis }.due_run(&Steps::default())?;
        let pending_runs = analysis.pending_runs.as_ref().ok()?;
        let later =
            Vec::from_iter(pending_runs.clone().after_run(Some(first)).runs_between(first, pending_runs.passed()));
        let run = analysis.infer(pending_runs, first);
        let is_held = run.outcome == RunOutcome::Waiting && run.reason.is_some();
        Some(DueRuns { first, last: later.last().copied().unwrap_or(first), count: 1 + later.len(), is_held })
    }
}

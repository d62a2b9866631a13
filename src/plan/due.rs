//! Predicts from the stored objects whether the controller starts a scheduled run without a user's request.

use std::sync::Arc;

use super::{Budget, CronJobObject, MissedRuns, Plan};
use crate::model::WallTime;
use crate::schedule::Zone;

impl Plan {
    /// The scheduled time of the run that starts as soon as no Job, pool or upstream keeps it waiting.
    pub(crate) fn due_run(&self) -> Option<WallTime> {
        let pending_runs = self.pending_runs_unless_held()?;
        let at = pending_runs.candidate(&mut Budget::full())?;
        let is_skipped = pending_runs.is_taken(at) || pending_runs.is_frozen(pending_runs.now());
        (!is_skipped).then_some(at)
    }

    /// Like [`Self::due_run`], once the command `resume` has ended every kind of pause.
    pub(crate) fn due_run_after_resume(&self, local: Zone) -> Option<WallTime> {
        // Only a suspension keeps a run pending. The other pauses skip each run for good when it becomes due.
        let keeps_runs = self.cronjob.spec.suspend && self.cronjob.policy().missed_runs != MissedRuns::Skip;
        if !keeps_runs {
            return None;
        }
        let now = self.pending_runs().ok()?.now();
        let plan = Self::of(Arc::new(self.cronjob.resumed()), self.calendar.clone(), local, now);
        Self { broken_chain: self.broken_chain.clone(), ..plan }.due_run()
    }
}

impl CronJobObject {
    /// A copy in which every kind of pause has ended.
    pub(crate) fn resumed(&self) -> Self {
        let mut resumed = self.clone();
        Arc::make_mut(&mut resumed.cronjob).spec.suspend = false;
        if let Some(policy) = &mut resumed.policy {
            let policy = Arc::make_mut(policy);
            policy.pause_until = None;
            policy.pause_after_failures = None;
        }
        resumed
    }
}

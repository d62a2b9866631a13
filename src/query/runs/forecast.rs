//! The future start times of CronJobs. Whether an active Job will block a run cannot be known, and is not considered.

use crate::model::{Lapse, WallTime};
use crate::plan::{self, PendingRuns};
use crate::query::{AsOf, CronJobSnapshot};

impl CronJobSnapshot {
    /// The start times after now, with jitter.
    pub(crate) fn starts(&self, as_of: AsOf) -> impl Iterator<Item = WallTime> + use<> {
        let starts = |pending_runs: PendingRuns| {
            pending_runs.runs_after(pending_runs.passed()).map(move |at| pending_runs.start_time(at))
        };
        self.runs_unless_held(as_of).into_iter().flat_map(starts)
    }

    /// Returns `None` if the CronJob starts no runs, for example because it is suspended or invalid.
    fn runs_unless_held(&self, as_of: AsOf) -> Option<PendingRuns> {
        if self.has_zero_deadline() || self.lapse() == Some(Lapse::OnlyObserved) {
            return None;
        }
        self.plan(as_of).pending_runs_unless_held()
    }
}

/// The number of starts in each minute. Index 0 is the rest of the current minute.
pub(crate) fn starts_per_minute(snapshots: &[CronJobSnapshot], as_of: AsOf, minutes: usize) -> Vec<u32> {
    let schedules: Vec<_> = snapshots.iter().filter_map(|snapshot| snapshot.runs_unless_held(as_of)).collect();
    plan::starts_per_minute(schedules.iter().map(|runs| (runs, runs.passed())), as_of.now, minutes)
}

//! Finds the inputs of a dependent's backfill that may never have been produced.

use std::collections::BTreeSet;

use super::states::TimeState;
use crate::model::{MAX_LISTED, WallTime};
use crate::plan::RequestKind;
use crate::query::{AsOf, CronJobSnapshot};

/// How many inputs from one upstream are examined, from the newest back.
const MAX_INPUTS: usize = 10 * MAX_LISTED;

impl CronJobSnapshot {
    /// The inputs from `upstream` that a backfill of `times` does not wait for, although they have no recorded success.
    /// Those that the upstream excludes are not among them.
    pub(crate) fn inputs_without_success(&self, as_of: AsOf, upstream: &Self, times: &[WallTime]) -> Vec<WallTime> {
        let obstacles = self.backfill_obstacles(as_of, RequestKind::Run, times);
        let left_out = BTreeSet::from_iter(obstacles.iter().filter(|(_, it)| it.is_final).map(|(at, _)| *at));
        let (plan, supplier) = (self.plan(as_of), upstream.as_upstream(as_of));
        let runs = times.iter().rev().filter(|at| !left_out.contains(at));
        let needs = Vec::from_iter(runs.map(|at| plan.need(*at, Some(RequestKind::Run))));
        let inputs = BTreeSet::from_iter(needs.iter().flat_map(|need| supplier.input_times(need)).take(MAX_INPUTS));
        upstream.with_states(as_of, |states| {
            let lacks_success = |at: &WallTime| match states.of(*at) {
                TimeState::Succeeded | TimeState::Running | TimeState::Waiting | TimeState::Outstanding => false,
                TimeState::Skipped | TimeState::Unknown | TimeState::Dismissed | TimeState::Failed => {
                    !states.is_listed(*at)
                }
            };
            inputs.into_iter().filter(lacks_success).collect()
        })
    }
}

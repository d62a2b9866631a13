//! Finds the environment variables with which a scheduled time last ran, so that `backfill --failed` can repeat it with
//! them. They are stored only in the annotation that requested the run.

use std::ops::RangeInclusive;

use super::{PendingRuns, Plan, RequestKind, RunRequest};
use crate::model::{Environment, WallTime};
use crate::schedule::Zone;

/// The backfills whose annotations still exist, in the order in which they began. Each has the part of its range that
/// it has started.
#[derive(Clone)]
pub(crate) struct StartedBackfills<'a>(Vec<(&'a RunRequest, RangeInclusive<WallTime>)>);

impl StartedBackfills<'_> {
    /// The variables of the last run for the scheduled time `at`.
    pub(crate) fn variables(&self, at: WallTime) -> Environment {
        let mut variables = Environment::new();
        for (request, _) in self.0.iter().filter(|(_, started)| started.contains(&at)) {
            // Only a repetition inherits variables.
            if request.kind != RequestKind::Failed {
                variables.clear();
            }
            variables.extend(request.env.clone());
        }
        variables
    }

    pub(crate) fn includes(&self, at: WallTime) -> bool {
        self.0.iter().any(|(_, started)| started.contains(&at))
    }
}

impl Plan {
    pub(crate) fn started_backfills(&self) -> StartedBackfills<'_> {
        // The commands write their ranges with an offset, so those need no zone.
        let zone = self.pending_runs().map_or(Zone::UTC, PendingRuns::zone);
        let mut backfills = Vec::new();
        for progress in &self.cronjob.history.get().scheduling.requests {
            if let Some(request) = self.cronjob.policy().requests.iter().find(|request| request.id == progress.id)
                && let Some(range) = request.resolved_range(zone)
                && let Some(through) = progress.through
            {
                backfills.push((request, *range.start()..=through));
            }
        }
        StartedBackfills(backfills)
    }

    /// Those of `requests` that must stay, because a time that is outstanding or active would be repeated with other
    /// variables without them. All others can be removed together.
    pub(crate) fn needed_for_variables<'a>(&self, requests: &[&'a RunRequest]) -> Vec<&'a RunRequest> {
        let all = self.started_backfills();
        let progress = &self.cronjob.history.get().scheduling.requests;
        let mut times = Vec::from_iter(self.outstanding().times());
        times.extend(progress.iter().flat_map(|progress| &progress.active));

        let (mut kept, mut needed) = (all.clone(), Vec::new());
        for (backfill, started) in &all.0 {
            let Some(request) = requests.iter().find(|request| request.id == backfill.id) else { continue };
            let mut without = kept.clone();
            without.0.retain(|(other, _)| other.id != request.id);
            let mut affected = times.iter().filter(|at| started.contains(at));
            if affected.all(|at| without.variables(*at) == kept.variables(*at)) {
                kept = without;
            } else {
                needed.push(*request);
            }
        }
        needed
    }
}

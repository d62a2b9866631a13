//! Which outstanding times of a CronJob belong to one outage, for `trigger --failed --since` and `--like`.

use std::ops::RangeInclusive;

use super::analysis::Analysis;
use crate::health::HealthReason;
use crate::model::{CauseKey, WallTime};
use crate::query::{AsOf, CronJobSnapshot, Evidence, Health, Problem, Run};

impl CronJobSnapshot {
    /// The oldest scheduled time that can have been lost at or after `since`. A run may have failed long after its time.
    pub(crate) fn first_time_lost_since(&self, as_of: AsOf, since: WallTime) -> WallTime {
        let evidence = Evidence::default();
        let analysis = Analysis::new(self, as_of, &evidence);
        let runs = || analysis.recorded.iter().filter(|run| !analysis.is_manual(run));
        let lost = runs().filter(|run| run.outstanding > Some(0) && run.ended() >= Some(since));
        let Some(mut first) = lost.map(|run| run.scheduled_time).min().filter(|at| *at < since) else { return since };
        // A long backfill or catch-up has pushed the entries of its first failures out of the history.
        let earlier = Vec::from_iter(analysis.outstanding.times().take_while(|at| *at < first));
        for at in earlier.into_iter().rev() {
            if !analysis.are_consecutive(at, first) || runs().any(|run| run.covers(at)) {
                break;
            }
            first = at;
        }
        first
    }

    /// The range of the outstanding times that were lost together with the run of `problem`. It reaches in both directions
    /// up to a time that is not outstanding, or that is known to have failed for another cause.
    pub(crate) fn times_lost_with(&self, as_of: AsOf, problem: &Problem) -> Option<RangeInclusive<WallTime>> {
        let evidence = Evidence::default();
        let analysis = Analysis::new(self, as_of, &evidence);
        let times = Vec::from_iter(analysis.outstanding.times());
        let index = times.binary_search(&problem.at).ok()?;
        let (wanted, mut first, mut last) = (problem.cause(), index, index);
        let has_same_cause = |at: WallTime| !analysis.has_other_cause(at, problem, wanted.as_ref());
        while first > 0 && analysis.are_consecutive(times[first - 1], times[first]) && has_same_cause(times[first - 1])
        {
            first -= 1;
        }
        while let Some(&next) = times.get(last + 1)
            && analysis.are_consecutive(times[last], next)
            && has_same_cause(next)
        {
            last += 1;
        }
        Some(times[first]..=times[last])
    }
}

impl Analysis<'_> {
    /// Whether the schedule has no time between the two that a backfill would run.
    fn are_consecutive(&self, earlier: WallTime, later: WallTime) -> bool {
        let Ok(pending_runs) = &self.pending_runs else { return false };
        pending_runs.times_after(earlier).take_while(|at| *at < later).all(|at| pending_runs.is_listed(at))
    }

    /// Whether the last failure of the time `at` is known to differ from `problem`, whose cause is `wanted`.
    fn has_other_cause(&self, at: WallTime, problem: &Problem, wanted: Option<&CauseKey>) -> bool {
        let is_its_failure = |run: &&Run| run.covers(at) && run.outcome.is_failure() && !self.is_manual(run);
        let Some(run) = self.recorded.iter().find(is_its_failure) else { return false };
        let own = self.problem(&HealthReason::about(Health::Failing, run.message.clone().unwrap_or_default(), run));
        let has_other_word = own.word.is_some() && own.word != problem.word;
        has_other_word || own.output.is_some() && own.cause().is_some_and(|cause| Some(&cause) != wanted)
    }
}

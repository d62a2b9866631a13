//! Which exclusions an upstream passes on to the runs that need each of their inputs (see `periods.rs`).
//!
//! A run is skipped if a policy excludes the upstream's newest time up to it, or the time that this one needs further up
//! the chain. For a backfill only `exclude` and calendars count, as they do for its own times.

use std::collections::BTreeSet;

use super::{FindUpstream, MAX_VISITED, Upstream};
use crate::model::{Flavor, Reason, WallTime};
use crate::plan::{Exclusions, Plan};

impl Plan {
    /// Those of the scheduled `times` of this CronJob, which has `missed-runs: all`, that it would skip for an upstream.
    pub(crate) fn excluded_by_upstreams(
        &self,
        flavor: Flavor,
        times: &[WallTime],
        find: FindUpstream<'_>,
    ) -> BTreeSet<WallTime> {
        let mut excluded = BTreeSet::new();
        for upstream in self.cronjob.policy().after.iter().filter_map(|name| find(flavor, name)) {
            if upstream.has_exclusions_in_chain(find) {
                let is_excluded = |needed| upstream.is_excluded(needed, false, find);
                excluded.extend(times.iter().filter(|at| upstream.plan.newest_time(**at).is_some_and(is_excluded)));
            }
        }
        excluded
    }
}

impl Upstream {
    /// Whether a run that needs the time `at` of this upstream is skipped.
    pub(super) fn is_excluded(&self, at: WallTime, is_backfill: bool, find: FindUpstream<'_>) -> bool {
        if let Some(is_excluded) = self.excludes(at, is_backfill) {
            return is_excluded;
        }
        let (mut open, mut visited) = (vec![(self.clone(), at)], BTreeSet::new());
        while let Some((dependent, at)) = open.pop() {
            for name in &dependent.plan.cronjob().policy().after {
                if visited.len() < MAX_VISITED
                    && visited.insert((name.clone(), at))
                    && let Some(upstream) = find(dependent.flavor, name)
                    && let Some(needed) = upstream.plan.newest_time(at)
                {
                    match upstream.excludes(needed, is_backfill) {
                        Some(true) => return true,
                        Some(false) => {}
                        None => open.push((upstream, needed)),
                    }
                }
            }
        }
        false
    }

    /// Whether its time `at` is excluded, or `None` if that depends on its own upstreams.
    fn excludes(&self, at: WallTime, is_backfill: bool) -> Option<bool> {
        let pending_runs = self.plan.stored_pending_runs().ok()?;
        if !is_backfill {
            let Some(owed) = self.plan.owed_in(self.plan.cronjob().history.get()) else { return Some(false) };
            if pending_runs.first_unrecorded().is_some_and(|first| first <= at) {
                // A pause leaves the times owed that were due before it, so its record has to be awaited.
                return pending_runs.exclusion(at).filter(|reason| *reason != Reason::Paused).map(|_| true);
            }
            // The record comes first, because the policies may have changed since. But it has the times of the schedule
            // that applied then, so after an edit `at` may lie just beside a range.
            let is_uncertain = self.plan.edit_after(Some(at)).is_some() && owed.excluded.has_range_near(at);
            match owed.excluded.contains(at) {
                Some(false) if is_uncertain => {}
                Some(was_excluded) => return Some(was_excluded),
                None => {}
            }
        }
        pending_runs.is_listed(at).then_some(true)
    }

    /// Whether any of its times can be excluded. Otherwise they need not be examined one by one.
    fn has_exclusions_in_chain(&self, find: FindUpstream<'_>) -> bool {
        let (mut open, mut visited) = (vec![self.clone()], BTreeSet::new());
        while let Some(upstream) = open.pop() {
            let (policy, history) = (upstream.plan.cronjob().policy(), upstream.plan.cronjob().history.get());
            let has_lists = policy.exclude != Exclusions::default() || policy.calendar.is_some();
            let has_bounds = [policy.pause_until, policy.not_before, policy.not_after].iter().any(Option::is_some);
            let has_skipped = upstream.plan.owed_in(history).is_some_and(|owed| !owed.excluded.ranges.is_empty());
            if has_lists || has_bounds || has_skipped {
                return true;
            }
            let unvisited =
                policy.after.iter().filter(|name| visited.len() < MAX_VISITED && visited.insert((*name).clone()));
            open.extend(unvisited.filter_map(|name| find(upstream.flavor, name)));
        }
        false
    }
}

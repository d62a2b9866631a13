//! Which exclusions an upstream passes on to the runs that need each of their inputs (see `periods.rs`).
//!
//! A run is skipped if all its inputs from one upstream are. An input is skipped if a policy excludes it, if a clock change
//! removes it, or if its own run is skipped for an upstream further up the chain. For a backfill, the policies that count
//! are `exclude` and calendars, as for its own times.

use std::collections::BTreeSet;

use super::{FindUpstream, MAX_VISITED, Need, Upstream};
use crate::model::{Flavor, Reason, WallTime};
use crate::plan::{Exclusions, Plan, RequestKind};

/// How many times one search examines. It takes any further one for not skipped.
const MAX_EXAMINED: usize = 50_000;
/// How many links with several inputs a search follows up the chain. Each is one level of recursion.
const MAX_ROLLUPS: usize = 10;

impl Plan {
    /// Those of `times` that this CronJob would skip for an upstream. `request` is the kind of their request, unless they
    /// are scheduled under `missed-runs: all`.
    pub(crate) fn excluded_by_upstreams(
        &self,
        flavor: Flavor,
        times: &[WallTime],
        request: Option<RequestKind>,
        find: FindUpstream<'_>,
    ) -> BTreeSet<WallTime> {
        let mut excluded = BTreeSet::new();
        for upstream in self.cronjob.policy().after.iter().filter_map(|name| find(flavor, name)) {
            if upstream.has_exclusions_in_chain(find) {
                let is_skipped =
                    |at: &&WallTime| upstream.newest_unskipped_input(&self.need(**at, request), find).is_none();
                excluded.extend(times.iter().filter(is_skipped));
            }
        }
        excluded
    }
}

/// One search for skipped times along a chain.
struct Search<'a> {
    find: FindUpstream<'a>,
    /// `None` for a scheduled run.
    request: Option<RequestKind>,
    examined: usize,
}

impl Search<'_> {
    /// See [`Upstream::newest_unskipped_input`]. `depth` is the level of the recursion.
    fn newest_unskipped(&mut self, upstream: &Upstream, need: &Need, depth: usize) -> Option<WallTime> {
        if upstream.plan.newest_time(need.at).is_none() {
            return Some(need.at);
        }
        upstream.input_times(need).find(|at| !self.is_skipped(upstream, *at, depth))
    }

    /// Whether the time `at` of `first` is skipped.
    fn is_skipped(&mut self, first: &Upstream, at: WallTime, depth: usize) -> bool {
        let (mut open, mut visited) = (vec![(first.clone(), at)], BTreeSet::new());
        while let Some((cronjob, at)) = open.pop() {
            self.examined += 1;
            if self.examined > MAX_EXAMINED {
                return false;
            }
            match cronjob.excludes(at, self.request.is_some()) {
                Some(true) => return true,
                Some(false) => continue,
                None => {}
            }
            for name in &cronjob.plan.cronjob().policy().after {
                if visited.len() >= MAX_VISITED || !visited.insert((name.clone(), at)) {
                    continue;
                }
                let Some(upstream) = (self.find)(cronjob.flavor, name) else { continue };
                let need = cronjob.plan.need(at, self.request);
                let newest_inputs = Vec::from_iter(upstream.input_times(&need).take(2));
                if let [only] = newest_inputs[..] {
                    open.push((upstream, only));
                } else if depth < MAX_ROLLUPS && self.newest_unskipped(&upstream, &need, depth + 1).is_none() {
                    return true;
                }
            }
        }
        false
    }
}

impl Upstream {
    /// The newest input of the run of `need` that is not skipped, or `None` if all are. It is the run's own time if the
    /// upstream's schedule has none.
    pub(super) fn newest_unskipped_input(&self, need: &Need, find: FindUpstream<'_>) -> Option<WallTime> {
        let request = need.request.map(|_| RequestKind::Run);
        Search { find, request, examined: 0 }.newest_unskipped(self, need, 0)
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

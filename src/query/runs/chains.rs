//! What a command that changes one CronJob of a chain means for those that follow it through `after`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::analysis::Analysis;
use crate::model::{Uid, WallTime};
use crate::plan::{RequestKind, RunRequest, UpstreamState};
use crate::query::{AsOf, CronJobSnapshot, Evidence};

/// `snapshots`, followed by all their direct and indirect dependents. Each CronJob occurs once.
pub(crate) fn with_descendants(mut snapshots: Vec<CronJobSnapshot>) -> Vec<CronJobSnapshot> {
    let mut known = BTreeSet::from_iter(snapshots.iter().map(|snapshot| snapshot.cronjob.uid.clone()));
    let mut next = 0;
    while let Some(upstream) = snapshots.get(next) {
        let dependents = upstream.dependents().into_iter();
        snapshots.extend(dependents.filter(|dependent| known.insert(dependent.cronjob.uid.clone())));
        next += 1;
    }
    snapshots
}

/// Divides `snapshots` so that each is in a later level than its upstreams. A cycle is in the last level.
pub(crate) fn levels(snapshots: Vec<CronJobSnapshot>) -> Vec<Vec<CronJobSnapshot>> {
    let members = BTreeSet::from_iter(snapshots.iter().map(|snapshot| snapshot.cronjob.uid.clone()));
    let mut dependents: BTreeMap<Uid, Vec<Uid>> = BTreeMap::new();
    // Each with the number of its upstreams that have no level yet.
    let mut waiting: BTreeMap<Uid, (CronJobSnapshot, usize)> = BTreeMap::new();
    let mut level = Vec::new();
    for snapshot in snapshots {
        let mut upstreams = snapshot.upstreams();
        upstreams.retain(|upstream| members.contains(&upstream.cronjob.uid));
        for upstream in &upstreams {
            dependents.entry(upstream.cronjob.uid.clone()).or_default().push(snapshot.cronjob.uid.clone());
        }
        if upstreams.is_empty() {
            level.push(snapshot);
        } else {
            waiting.insert(snapshot.cronjob.uid.clone(), (snapshot, upstreams.len()));
        }
    }
    let mut levels = Vec::new();
    while !level.is_empty() {
        let mut next = Vec::new();
        for uid in level.iter().filter_map(|upstream| dependents.get(&upstream.cronjob.uid)).flatten() {
            let Some((_, upstreams)) = waiting.get_mut(uid) else { continue };
            *upstreams -= 1;
            if *upstreams == 0 {
                next.extend(waiting.remove(uid).map(|(snapshot, _)| snapshot));
            }
        }
        levels.push(std::mem::replace(&mut level, next));
    }
    if !waiting.is_empty() {
        levels.push(waiting.into_values().map(|(snapshot, _)| snapshot).collect());
    }
    levels
}

/// Whether any of `times`, which are in order, lies in `range`.
fn any_within(times: &[WallTime], range: &RangeInclusive<WallTime>) -> bool {
    times.get(times.partition_point(|at| at < range.start())).is_some_and(|at| at <= range.end())
}

impl CronJobSnapshot {
    /// From the first to the last past time of this dependent whose window holds one of an upstream's `inputs`.
    pub(crate) fn range_following(&self, as_of: AsOf, inputs: &[WallTime]) -> Option<RangeInclusive<WallTime>> {
        let plan = self.plan(as_of);
        let pending_runs = plan.pending_runs().ok()?;
        let times = inputs.iter().filter_map(|input| pending_runs.first_time_from(*input));
        let past = Vec::from_iter(times.filter(|at| *at <= as_of.now));
        Some(*past.iter().min()?..=*past.iter().max()?)
    }

    /// The backfills that have runs left to start.
    pub(crate) fn open_backfills(&self) -> Vec<RunRequest> {
        let ranges = self.cronjob.open_requests().filter(|request| request.range.is_some());
        ranges.filter(|request| request.kind != RequestKind::Dismiss).cloned().collect()
    }

    /// The times that the backfill `request` has not started. Its annotation may be gone.
    pub(crate) fn times_left(&self, as_of: AsOf, request: &RunRequest) -> Vec<WallTime> {
        Analysis::new(self, as_of, &Evidence::default()).times_left(request)
    }

    /// Whether the backfill `request` has yet to start a time that needs one of the `inputs` of `upstream`.
    pub(crate) fn backfill_needs(
        &self,
        as_of: AsOf,
        request: &RunRequest,
        upstream: &Self,
        inputs: &[WallTime],
    ) -> bool {
        let times = self.times_left(as_of, request).into_iter().map(|at| (at, Some(request.kind)));
        !self.those_needing(as_of, times, upstream, inputs).is_empty()
    }

    /// The times of this dependent that need one of the `inputs` of `upstream`, and have not run or are outstanding.
    pub(crate) fn times_needing(&self, as_of: AsOf, upstream: &Self, inputs: &[WallTime]) -> Vec<WallTime> {
        let evidence = Evidence::default();
        let analysis = Analysis::new(self, as_of, &evidence);
        let mut times = analysis.times_without_success();
        if let Ok(pending_runs) = &analysis.pending_runs {
            times.extend(pending_runs.next_scheduled().map(|at| (at, None)));
        }
        self.those_needing(as_of, times.into_iter(), upstream, inputs)
    }

    fn those_needing(
        &self,
        as_of: AsOf,
        times: impl Iterator<Item = (WallTime, Option<RequestKind>)>,
        upstream: &Self,
        inputs: &[WallTime],
    ) -> Vec<WallTime> {
        let (plan, upstream) = (self.plan(as_of), upstream.as_upstream(as_of));
        let needs_input = |&(at, kind): &(WallTime, Option<RequestKind>)| {
            upstream.inputs_of(&plan.need(at, kind)).is_some_and(|needed| any_within(inputs, &needed))
        };
        times.filter(needs_input).map(|(at, _)| at).collect()
    }

    /// The time of `upstream` for which the next run of the backfill `request` waits, if it does.
    pub(crate) fn awaited_input(&self, as_of: AsOf, request: &RunRequest, upstream: &Self) -> Option<WallTime> {
        let neighbours = self.neighbours.as_deref()?;
        let need = self.plan(as_of).need(*self.times_left(as_of, request).first()?, Some(request.kind));
        let find = |flavor, name: &Arc<str>| self.find_upstream(neighbours, flavor, name, as_of);
        let upstream = upstream.as_upstream(as_of);
        upstream.awaited_time(&need).filter(|_| upstream.state(&need, &find) == UpstreamState::Awaited)
    }
}

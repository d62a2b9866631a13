//! What a command that changes one CronJob of a chain means for those that follow it through `after`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use chrono::TimeDelta;

use super::analysis::Analysis;
use crate::model::{MAX_LISTED, Uid, WallTime, later_of};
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

/// The runs of a dependent that lose inputs because a CronJob up its chain skips some times.
pub(crate) struct SkipEffect {
    pub(crate) dependent: CronJobSnapshot,
    pub(crate) skipped: BTreeSet<WallTime>,
    pub(crate) with_fewer_inputs: BTreeSet<WallTime>,
}

impl SkipEffect {
    /// Takes in that `upstream` skips `times`.
    fn add(&mut self, as_of: AsOf, upstream: &CronJobSnapshot, times: &[WallTime]) {
        let (plan, supplier) = (self.dependent.plan(as_of), upstream.as_upstream(as_of));
        let (Ok(own), Ok(upstream_runs)) = (plan.pending_runs(), supplier.plan.pending_runs()) else { return };
        let Some(range) = self.dependent.range_following(as_of, upstream, times) else { return };
        let is_skipped = |at: WallTime| times.binary_search(&at).is_ok();
        for at in own.runs_between(*range.start() - TimeDelta::seconds(1), *range.end()).take(MAX_LISTED) {
            let inputs = Vec::from_iter(supplier.input_times(&plan.need(at, None)).take(MAX_LISTED));
            if !inputs.iter().any(|input| is_skipped(*input)) {
                continue;
            }
            if inputs.iter().all(|input| is_skipped(*input) || upstream_runs.is_listed(*input)) {
                self.skipped.insert(at);
            } else {
                self.with_fewer_inputs.insert(at);
            }
        }
    }
}

impl CronJobSnapshot {
    /// The range of this dependent's times that have one of the `times` of `upstream` among their inputs. It may reach into
    /// the future.
    pub(crate) fn range_following(
        &self,
        as_of: AsOf,
        upstream: &Self,
        times: &[WallTime],
    ) -> Option<RangeInclusive<WallTime>> {
        let plan = self.plan(as_of);
        let pending_runs = plan.pending_runs().ok()?;
        let first = pending_runs.first_time_from(*times.first()?)?;
        // The last of `times` is an input of the run whose window holds it, and of all runs before its successor.
        let successor = upstream.plan(as_of).time_after(*times.last()?).unwrap_or(WallTime::MAX_UTC);
        let last = later_of(successor - TimeDelta::seconds(1), pending_runs.first_time_from(*times.last()?));
        Some(first..=last)
    }

    /// What it means for the direct and indirect dependents if this CronJob skips `times`, which are in order.
    pub(crate) fn effects_of_skipping(&self, as_of: AsOf, times: Vec<WallTime>) -> Vec<SkipEffect> {
        let mut skipped = BTreeMap::from([(self.cronjob.uid.clone(), times)]);
        let mut effects = Vec::new();
        for dependent in levels(with_descendants(vec![self.clone()])).into_iter().flatten() {
            let mut effect = SkipEffect { dependent, skipped: BTreeSet::new(), with_fewer_inputs: BTreeSet::new() };
            for upstream in effect.dependent.upstreams() {
                if let Some(times) = skipped.get(&upstream.cronjob.uid) {
                    effect.add(as_of, &upstream, times);
                }
            }
            effect.with_fewer_inputs.retain(|at| !effect.skipped.contains(at));
            skipped.entry(effect.dependent.cronjob.uid.clone()).or_insert(effect.skipped.iter().copied().collect());
            effects.push(effect);
        }
        effects
    }

    /// The backfills that `--cancel` withdraws: the open ones, and those whose runs are active.
    pub(crate) fn unfinished_backfills(&self) -> Vec<RunRequest> {
        let history = self.cronjob.history.get();
        let is_unfinished = |request: &&RunRequest| {
            history
                .progress(&request.id)
                .is_none_or(|progress| !progress.done || progress.owed_times().next().is_some())
        };
        let ranges =
            self.cronjob.policy().requests.iter().filter(|request| request.range.is_some() && !request.is_cancelled);
        ranges.filter(|request| request.kind != RequestKind::Dismiss).filter(is_unfinished).cloned().collect()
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

    /// The time of `upstream` for which the run for `at` waits, if it does. `request` is the kind of its request, unless it
    /// is a scheduled run.
    pub(crate) fn awaited_input(
        &self,
        as_of: AsOf,
        at: WallTime,
        request: Option<RequestKind>,
        upstream: &Self,
    ) -> Option<WallTime> {
        let neighbours = self.neighbours.as_deref()?;
        let need = self.plan(as_of).need(at, request);
        let find = |flavor, name: &Arc<str>| self.find_upstream(neighbours, flavor, name, as_of);
        let upstream = upstream.as_upstream(as_of);
        upstream.awaited_time(&need).filter(|_| upstream.state(&need, &find) == UpstreamState::Awaited)
    }
}

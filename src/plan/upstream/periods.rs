//! What `after` means where each scheduled time has work of its own: for every backfill, and for scheduled runs if both
//! CronJobs have `missed-runs: all`.
//!
//! The *window* of a run begins after the previous time of the dependent's schedule, and ends with the run's own time.
//! Its *inputs* are the upstream's times in that window, and the upstream's newest time up to the run's. The run starts
//! only when no input is owed or still to start.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use chrono::TimeDelta;

use super::{FindUpstream, Need, SECOND, Upstream, UpstreamState};
use crate::model::{JobObject, WallTime, earlier_of, unix_minutes};
use crate::plan::{Budget, Plan, Prospect, RequestKind, RunId, UserTime};

impl Upstream {
    /// Whether this controller keeps track of each of its scheduled times. That goes on after a release.
    pub(super) fn owes_every_time(&self) -> bool {
        let cronjob = self.plan.cronjob();
        cronjob.needs_every_time() || cronjob.history.get().log.owed.is_some()
    }

    pub(super) fn state_of_period(&self, need: &Need, find: FindUpstream<'_>) -> UpstreamState {
        let (inputs, succeeded) = (self.plan.inputs(need), self.succeeded_through());
        if self.oldest_lost(need, &inputs).is_some_and(|lost| succeeded > Some(lost)) {
            return UpstreamState::Lost;
        }
        // Even a time that is excluded now may have a run.
        if self.oldest_missing(inputs).is_some() {
            return UpstreamState::Awaited;
        }
        // A repetition is for a time that is owed, whatever the policies say today.
        let is_repetition = need.request == Some(RequestKind::Failed);
        let newest = if is_repetition { Some(need.at) } else { self.newest_unskipped_input(need, find) };
        let Some(newest) = newest else { return UpstreamState::Skipped };
        if self.is_younger_than(need) && !self.has_succeeded_for_all_inputs(need) {
            return UpstreamState::Lost;
        }
        let lacks_success = need.request.is_none() && (succeeded.is_none() || succeeded < self.plan.needed_for(newest));
        if lacks_success { UpstreamState::Awaited } else { UpstreamState::Succeeded }
    }

    /// Whether its record begins after the run of `need` became wanted, as after a renaming.
    fn is_younger_than(&self, need: &Need) -> bool {
        let cronjob = self.plan.cronjob();
        let began = cronjob.history.get().log.inherited_since.or(cronjob.creation_time);
        need.wanted_since.is_some() && need.wanted_since < began
    }

    /// Whether its entries and its Jobs show a success for each input of the run of `need`.
    fn has_succeeded_for_all_inputs(&self, need: &Need) -> bool {
        let listed = self.plan.listed_successes(self.plan.cronjob().history.get()).map(|run| run.at);
        let succeeded = BTreeSet::from_iter(listed.chain(self.succeeded_jobs().filter_map(|run| run.time())));
        self.input_times(need).all(|at| succeeded.contains(&at))
    }

    /// Its scheduled times that the run of `need` needs, newest first. Those that a policy skips are included.
    pub(crate) fn input_times(&self, need: &Need) -> impl Iterator<Item = WallTime> {
        let newest = self.plan.newest_time(need.at);
        let first = if self.plan.lost_to_clock_change(need.at).is_some() {
            need.window_start
        } else if self.counts_periods(need) {
            earlier_of(*self.plan.inputs(need).start(), newest)
        } else {
            newest.unwrap_or(need.at)
        };
        std::iter::successors(newest, |at| self.plan.newest_time(*at - SECOND)).take_while(move |at| *at >= first)
    }

    /// The time of this upstream that keeps the run of `need` from starting.
    pub(crate) fn awaited_time(&self, need: &Need) -> Option<WallTime> {
        if !self.counts_periods(need) {
            return self.plan.needed_for(need.at);
        }
        let inputs = self.plan.inputs(need);
        self.oldest_outstanding(&inputs)
            .or_else(|| self.oldest_missing(inputs))
            .or_else(|| self.plan.needed_for(need.at))
    }

    /// Whether an input of the run of `need` is outstanding.
    pub(crate) fn has_outstanding_input(&self, need: &Need) -> bool {
        self.counts_periods(need) && self.oldest_outstanding(&self.plan.inputs(need)).is_some()
    }

    /// The range of its times of which the run of `need` needs each. `None` if any later success will do.
    pub(crate) fn inputs_of(&self, need: &Need) -> Option<RangeInclusive<WallTime>> {
        self.counts_periods(need).then(|| self.plan.inputs(need))
    }

    /// The newest scheduled time with a success. Manual runs do not count.
    fn succeeded_through(&self) -> Option<WallTime> {
        let history = self.plan.cronjob().history.get();
        let recorded = match self.plan.owed_in(history) {
            Some(owed) => owed.succeeded_through,
            None => self.plan.listed_successes(history).map(|run| run.at).max(),
        };
        self.succeeded_jobs().filter_map(|run| run.time()).max().max(recorded)
    }

    /// The scheduled runs and backfills whose Jobs show a success. The history may not have it yet.
    fn succeeded_jobs(&self) -> impl Iterator<Item = RunId> {
        let run_of = |job: &Arc<JobObject>| {
            let Some((id, at)) = job.request.as_deref() else { return job.scheduled_time.map(RunId::Scheduled) };
            let run = RunId::Backfill(id.clone(), *at);
            run.names(self.plan.cronjob()).iter().any(|name| **name == *job.key.name).then_some(run)
        };
        self.jobs.iter().filter(|job| job.succeeded).filter_map(run_of)
    }

    fn oldest_outstanding(&self, range: &RangeInclusive<WallTime>) -> Option<WallTime> {
        let set = self.plan.outstanding();
        let unlisted = set.remainder().filter(|remainder| remainder.overlaps(range));
        let unlisted = unlisted.map(|remainder| remainder.first.max(*range.start()));
        unlisted.into_iter().chain(set.times_within(range.clone()).next()).min()
    }

    /// The oldest of the `inputs` that the run of `need` does not wait for, once a later time has succeeded.
    fn oldest_lost(&self, need: &Need, inputs: &RangeInclusive<WallTime>) -> Option<WallTime> {
        let oldest = self.oldest_outstanding(inputs)?;
        if need.request == Some(RequestKind::Failed) {
            return None;
        }
        let history = self.plan.cronjob().history.get();
        let (set, prospects) = (self.plan.outstanding(), self.plan.prospects(history));
        // The later runs must not wait behind a repair that is stuck.
        let stuck = history.incident().stuck.as_ref().filter(|stuck| stuck.request.is_some());
        let is_being_repaired = |at: WallTime| match prospects.of(at) {
            None => false,
            Some(Prospect::Scheduled) => true,
            Some(Prospect::Active) => stuck.is_none_or(|stuck| stuck.at != at),
            Some(Prospect::Backfill(id) | Prospect::Repetition(id)) => {
                stuck.is_none_or(|stuck| stuck.request != Some(id))
            }
        };
        std::iter::once(oldest).chain(set.times_within(inputs.clone())).find(|at| !is_being_repaired(*at))
    }

    /// The oldest time in `range` that is owed or still to start.
    fn oldest_missing(&self, range: RangeInclusive<WallTime>) -> Option<WallTime> {
        let candidates = [
            self.oldest_outstanding(&range),
            self.oldest_active(&range),
            self.oldest_unaccounted(&range),
            self.oldest_pending(&range),
            self.oldest_to_backfill(&range),
        ];
        candidates.into_iter().flatten().min()
    }

    /// The oldest time in `range` that is owed without being outstanding.
    fn oldest_active(&self, range: &RangeInclusive<WallTime>) -> Option<WallTime> {
        let (cronjob, history) = (self.plan.cronjob(), self.plan.cronjob().history.get());
        let mut runs = Vec::new();
        if let Some(owed) = &history.log.owed {
            runs.extend(owed.times_within(range.clone()).map(RunId::Scheduled));
        }
        if self.owes_every_time() {
            // The status of a Volcano CronJob is written before its history.
            let stored_through = history.log.owed.as_ref().and_then(|owed| owed.started_through);
            let listed = cronjob.status.active.iter().filter_map(|job| RunId::minute_in(cronjob, &job.name));
            runs.extend(listed.filter(|at| Some(*at) > stored_through).map(RunId::Scheduled));
        }
        for progress in &history.scheduling.requests {
            runs.extend(progress.owed_times().map(|at| RunId::Backfill(progress.id.clone(), at)));
        }
        let by_minute = |run: &RunId| (run.request().cloned(), run.time().map(unix_minutes));
        let succeeded = BTreeSet::from_iter(self.succeeded_jobs().map(|run| by_minute(&run)));
        let open = runs.iter().filter(|run| !succeeded.contains(&by_minute(run)));
        open.filter_map(RunId::time).filter(|at| range.contains(at)).min()
    }

    /// The oldest time in `range` that the status has passed, and of which neither the history nor a Job has a success.
    fn oldest_unaccounted(&self, range: &RangeInclusive<WallTime>) -> Option<WallTime> {
        let (cronjob, history) = (self.plan.cronjob(), self.plan.cronjob().history.get());
        let (owed, last_run) = (history.log.owed.as_deref()?, cronjob.status.last_schedule_time?);
        let until = last_run.min(*range.end());
        if until <= owed.accounted? {
            return None;
        }
        let succeeded = BTreeSet::from_iter(self.succeeded_jobs().filter_map(|run| run.time()));
        let unaccounted = self.plan.unaccounted(owed, self.plan.cutoff_in(history), until).listed;
        unaccounted
            .into_iter()
            .find(|at| range.contains(at) && !succeeded.contains(at) && !owed.completed.contains(*at))
    }

    /// The oldest time in `range` that the schedule has yet to start or pass over, unless a backfill has completed it.
    fn oldest_pending(&self, range: &RangeInclusive<WallTime>) -> Option<WallTime> {
        if !self.owes_every_time() {
            return None;
        }
        let pending_runs = self.plan.stored_pending_runs().ok()?;
        let first = pending_runs.first_unrecorded()?;
        let owed = self.plan.owed_in(self.plan.cronjob().history.get())?;
        let later = pending_runs.runs_between(pending_runs.since(Some(*range.start() - SECOND)), *range.end());
        let first = Some(first).filter(|at| range.contains(at) && pending_runs.exclusion(*at).is_none());
        first.into_iter().chain(later).find(|at| !owed.completed.contains(*at))
    }

    /// The oldest time in `range` that an open backfill has yet to start.
    fn oldest_to_backfill(&self, range: &RangeInclusive<WallTime>) -> Option<WallTime> {
        let (cronjob, pending_runs) = (self.plan.cronjob(), self.plan.pending_runs().ok()?);
        let mut times = Vec::new();
        let erased = cronjob.erased_backfills(cronjob.history.get());
        for request in cronjob.open_requests().filter(|request| request.kind == RequestKind::Run).chain(&erased) {
            let Some(requested) = request.resolved_range(pending_runs.zone()) else { continue };
            let through = cronjob.history.get().progress(&request.id).and_then(|progress| progress.through);
            let (from, to) = (*requested.start().max(range.start()), *requested.end().min(range.end()));
            let overlap = (UserTime::Exact(from), UserTime::Exact(to));
            times.extend(pending_runs.next_backfill(overlap, through, &mut Budget::full()).unwrap_or(Some(from)));
        }
        times.into_iter().min()
    }
}

impl Plan {
    /// The range of this upstream's times that are inputs of the run of `need`.
    fn inputs(&self, need: &Need) -> RangeInclusive<WallTime> {
        // Its newest time is the one that the clock change has removed.
        if self.lost_to_clock_change(need.at).is_some() {
            return need.window_start..=need.at;
        }
        let history = self.cronjob.history.get();
        let newest = self.newest_time(need.at);
        let first = match self.edit_after(newest) {
            // The schedule that applied then is gone. An owed time is the newest one if its successor came later.
            Some(edited) => {
                let gap_s = history.log.owed.as_ref().map_or(0, |owed| owed.former_gap_s);
                Some(edited.min(need.at) - TimeDelta::seconds(gap_s.into()) + SECOND)
            }
            None => newest,
        };
        first.map_or(need.window_start, |first| first.min(need.window_start))..=need.at
    }
}

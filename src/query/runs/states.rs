//! The state of each scheduled time of a CronJob. Begin with [`TimeStates::of`], which all reports share.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use chrono::{NaiveDate, NaiveTime, TimeDelta};
use serde::Serialize;

use super::analysis::Analysis;
use crate::health::display_as_serialized;
use crate::model::{Reason, WallTime};
use crate::plan::{Prospect, Prospects, RequestKind, UserTime};
use crate::query::{AsOf, CronJobSnapshot, Evidence, Run, RunOutcome, RunSource};
use crate::schedule::Zone;

const SECOND: TimeDelta = TimeDelta::seconds(1);
/// How many times [`CronJobSnapshot::state_ranges`] examines. A year of every minute fits.
const MAX_EXAMINED: usize = 600_000;

/// What has become of a scheduled time. Worse states are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) enum TimeState {
    /// It has got no Job, and is not owed.
    Skipped,
    Succeeded,
    /// Nothing about it is recorded.
    Unknown,
    Dismissed,
    Running,
    /// The schedule or a backfill has yet to start it.
    Waiting,
    /// Its run has failed, and the time is not owed, because a later run does its work.
    Failed,
    Outstanding,
}

display_as_serialized!(TimeState);

/// Consecutive times with one state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct StateRange {
    pub(crate) from: WallTime,
    pub(crate) to: WallTime,
    pub(crate) count: u32,
    pub(crate) state: TimeState,
}

impl StateRange {
    /// Adds the time `at`, which follows all those of `ranges`.
    pub(crate) fn append(ranges: &mut Vec<Self>, at: WallTime, state: TimeState) {
        match ranges.last_mut() {
            Some(last) if last.state == state => (last.to, last.count) = (at, last.count + 1),
            _ => ranges.push(Self { from: at, to: at, count: 1, state }),
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the range has more than {MAX_EXAMINED} scheduled times; choose a shorter one with --from and --to")]
pub(crate) struct TooManyTimes;

/// The date that `at` has in `zone`.
pub(crate) fn local_date(at: WallTime, zone: Zone) -> NaiveDate {
    (at + TimeDelta::seconds(zone.offset_s(at).into())).date_naive()
}

/// The first and the last second of `date` in `zone`.
pub(crate) fn local_day(date: NaiveDate, zone: Zone) -> RangeInclusive<WallTime> {
    let start = |date: NaiveDate| UserTime::Local(date.and_time(NaiveTime::MIN)).resolve(zone);
    start(date)..=start(date + TimeDelta::days(1)) - SECOND
}

impl CronJobSnapshot {
    /// Whether its history keeps the state of each scheduled time.
    pub(crate) fn tracks_every_time(&self) -> bool {
        self.cronjob.needs_every_time() && self.cronjob.history.get().log.owed.is_some()
    }

    /// Calls `read` with the states of its times.
    pub(crate) fn with_states<T>(&self, as_of: AsOf, read: impl FnOnce(&TimeStates<'_>) -> T) -> T {
        let evidence = Evidence::default();
        read(&Analysis::new(self, as_of, &evidence).states())
    }

    /// The states of its past times in `range`, oldest first.
    pub(crate) fn state_ranges(
        &self,
        as_of: AsOf,
        range: &RangeInclusive<WallTime>,
    ) -> Result<Vec<StateRange>, TooManyTimes> {
        let zone = self.zone(as_of);
        self.with_states(as_of, |states| {
            let (mut ranges, mut examined) = (Vec::new(), 0);
            let last_date = local_date(*range.end(), zone);
            for date in local_date(*range.start(), zone).iter_days().take_while(|date| *date <= last_date) {
                let times = states.times_on(&local_day(date, zone), MAX_EXAMINED);
                examined += times.len();
                if examined > MAX_EXAMINED {
                    return Err(TooManyTimes);
                }
                for at in times.into_iter().filter(|at| range.contains(at)) {
                    StateRange::append(&mut ranges, at, states.of(at));
                }
            }
            Ok(ranges)
        })
    }
}

/// Gives the state of any time of one CronJob.
pub(crate) struct TimeStates<'a> {
    analysis: &'a Analysis<'a>,
    prospects: Prospects<'a>,
    /// The recorded scheduled runs and backfills, newest first.
    runs: Vec<&'a Run>,
}

impl<'a> Analysis<'a> {
    pub(in crate::query) fn states(&'a self) -> TimeStates<'a> {
        let runs = self.recorded.iter().filter(|run| !self.is_manual(run)).collect();
        TimeStates { analysis: self, prospects: self.plan.prospects(self.history()), runs }
    }
}

impl TimeStates<'_> {
    /// The state of the scheduled time `at`. A debt comes before any record of a success.
    pub(crate) fn of(&self, at: WallTime) -> TimeState {
        let runs = || self.runs.iter().copied().filter(|run| run.covers(at));
        if runs().any(|run| run.outcome == RunOutcome::Running) {
            return TimeState::Running;
        }
        if self.analysis.outstanding.contains(at) {
            return TimeState::Outstanding;
        }
        if self.analysis.is_ours() && self.prospects.request_for(at, RequestKind::Run).is_some() && !self.is_listed(at)
        {
            return TimeState::Waiting;
        }
        let newest = runs().find(|run| run.source != RunSource::Inferred);
        if self.analysis.is_still_owed(at) {
            // Its Job has ended or is gone, and the controller has yet to record that.
            let has_succeeded =
                newest.is_some_and(|run| run.outcome == RunOutcome::Succeeded && run.source == RunSource::Job);
            return if has_succeeded { TimeState::Succeeded } else { TimeState::Outstanding };
        }
        let past = self.analysis.history().past();
        if past.dismissed.contains(at) {
            return TimeState::Dismissed;
        }
        if past.succeeded.contains(at) || newest.is_some_and(|run| run.outcome == RunOutcome::Succeeded) {
            return TimeState::Succeeded;
        }
        self.without_success(at, newest)
    }

    /// The state of a time that is neither known to be owed nor settled. `run` is its newest recorded one.
    fn without_success(&self, at: WallTime, run: Option<&Run>) -> TimeState {
        let history = self.analysis.history();
        let was_excluded = history.log.owed.as_ref().is_some_and(|owed| owed.excluded.contains(at) == Some(true));
        if was_excluded || run.and_then(Run::skip_reason).is_some_and(Reason::is_exclusion) {
            return TimeState::Skipped;
        }
        if self.analysis.outstanding.may_contain(at) {
            return TimeState::Outstanding;
        }
        match run {
            // It was owed, and is not any more, but it is not recorded what has settled it.
            Some(run) if run.outstanding.is_some() => TimeState::Unknown,
            Some(run) if run.outcome.is_failure() => TimeState::Failed,
            Some(run) if run.outcome == RunOutcome::Skipped => TimeState::Skipped,
            Some(_) => TimeState::Unknown,
            None => self.without_record(at),
        }
    }

    fn without_record(&self, at: WallTime) -> TimeState {
        let Analysis { pending_runs: Ok(pending_runs), candidate, now, .. } = self.analysis else {
            return TimeState::Unknown;
        };
        if *candidate == Some(at) {
            return TimeState::Waiting;
        }
        if at <= pending_runs.since(None) {
            return TimeState::Unknown;
        }
        // A pause leaves the times owed that were due before it, so its record has to be awaited.
        if pending_runs.exclusion(at).is_some_and(|reason| reason != Reason::Paused) {
            return TimeState::Skipped;
        }
        let is_wanted = self.analysis.needs_every_time() && self.prospects.of(at) == Some(Prospect::Scheduled);
        if is_wanted || pending_runs.start_time(at) > *now { TimeState::Waiting } else { TimeState::Unknown }
    }

    /// Whether `exclude` or a calendar lists the time `at` today, so that no backfill runs it.
    pub(crate) fn is_listed(&self, at: WallTime) -> bool {
        self.analysis.pending_runs.as_ref().is_ok_and(|pending_runs| pending_runs.is_listed(at))
    }

    /// The past times of one `day`, in order: those with a record, and the first `most` of the present schedule.
    ///
    /// If a record has a time that the present schedule lacks, the day had another schedule. The times of the present one
    /// then count only from its start on.
    pub(crate) fn times_on(&self, day: &RangeInclusive<WallTime>, most: usize) -> BTreeSet<WallTime> {
        let Analysis { pending_runs, now, cronjob, .. } = self.analysis;
        let day = *day.start()..=*day.end().min(now);
        let mut times = self.recorded_times(&day);
        let Ok(pending_runs) = pending_runs else { return times };
        let later = pending_runs.times_after(pending_runs.align(*day.start() - SECOND));
        let mut scheduled = BTreeSet::from_iter(later.take_while(|at| at <= day.end()).take(most));
        if !times.is_subset(&scheduled) {
            let since = self.analysis.history().edited_at().max(cronjob.creation_time);
            // The times of an `@every` move with its last run.
            let is_aligned = pending_runs.times().interval_s().is_none();
            scheduled.retain(|at| if is_aligned { Some(*at) > since } else { *at > pending_runs.since(None) });
        }
        times.append(&mut scheduled);
        times
    }

    fn recorded_times(&self, range: &RangeInclusive<WallTime>) -> BTreeSet<WallTime> {
        let history = self.analysis.history();
        let mut times = BTreeSet::from_iter(history.past().times_within(range));
        times.extend(self.analysis.outstanding.times_within(range.clone()));
        times.extend(history.log.owed.iter().flat_map(|owed| owed.times_within(range.clone())));
        let ends = self.runs.iter().flat_map(|run| [run.scheduled_time, run.last_time()]);
        times.extend(ends.filter(|at| range.contains(at)));
        times
    }
}

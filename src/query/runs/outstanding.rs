//! What the commands show of the outstanding times.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use super::analysis::Analysis;
use crate::model::{MAX_LISTED, Outstanding, StoredHistory, WallTime};
use crate::plan::{RequestKind, RunRequest, Upstream};
use crate::query::{AsOf, CronJobSnapshot, Evidence, Run, RunBy, RunOutcome, text};

/// The outstanding times of a CronJob, as `-o json` prints them.
#[derive(Clone, Debug)]
pub(crate) struct OutstandingTimes(pub(crate) Outstanding);

#[derive(Serialize)]
struct UnlistedTimes {
    from: WallTime,
    to: WallTime,
    count: u32,
}

impl Serialize for OutstandingTimes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry("count", &self.0.count())?;
        fields.serialize_entry("times", &Vec::from_iter(self.0.times()))?;
        if let Some(rest) = self.0.remainder() {
            fields
                .serialize_entry("unlisted", &UnlistedTimes { from: rest.first, to: rest.last, count: rest.count })?;
        }
        fields.end()
    }
}

impl CronJobSnapshot {
    /// The outstanding times. They are not reported while another controller is in charge.
    pub(crate) fn outstanding(&self, as_of: AsOf) -> Outstanding {
        if self.cronjob.controller == RunBy::Ours { self.plan(as_of).outstanding() } else { Outstanding::default() }
    }

    /// A warning if `backfill --failed` for `range` would repeat work that may be done.
    pub(crate) fn warning_of_done_work(&self, as_of: AsOf, range: RangeInclusive<WallTime>) -> Option<String> {
        let evidence = Evidence::default();
        let analysis = Analysis::new(self, as_of, &evidence);
        analysis.time_that_may_be_done(range).map(|at| analysis.describe_doubt(at))
    }

    /// All times in `range` of which [`Self::warning_of_done_work`] would warn.
    pub(crate) fn times_that_may_be_done(&self, as_of: AsOf, range: RangeInclusive<WallTime>) -> BTreeSet<WallTime> {
        Analysis::new(self, as_of, &Evidence::default()).times_that_may_be_done(range)
    }

    /// Those of `times` whose scheduled run is known to have failed, or to have been missed although its time is wanted.
    pub(crate) fn times_with_failed_scheduled_run(&self, as_of: AsOf, times: &[WallTime]) -> Vec<WallTime> {
        let evidence = Evidence::default();
        let analysis = Analysis::new(self, as_of, &evidence);
        let has_failed = |run: &&Run| run.outcome.is_failure() || run.is_problem() && analysis.needs_every_time();
        let failed = Vec::from_iter(analysis.scheduled().filter(has_failed));
        times.iter().copied().filter(|at| failed.iter().any(|run| run.covers(*at))).collect()
    }
}

impl Analysis<'_> {
    pub(in crate::query) fn is_ours(&self) -> bool {
        self.snapshot.cronjob.controller == RunBy::Ours
    }

    /// Whether each scheduled time has work of its own, which a later run does not do. Only our controller can backfill.
    pub(in crate::query) fn needs_every_time(&self) -> bool {
        self.is_ours() && self.cronjob.needs_every_time()
    }

    /// The outstanding times, if there are any. They are not reported while another controller is in charge.
    pub(crate) fn reported_outstanding(&self) -> Option<&Outstanding> {
        (self.is_ours() && !self.outstanding.is_empty()).then_some(&self.outstanding)
    }

    /// Whether only a success for the scheduled time of `run` does its work.
    pub(in crate::query) fn is_time_wanted(&self, run: &Run) -> bool {
        if run.request.is_some() { !self.is_manual(run) } else { self.needs_every_time() }
    }

    /// The value of [`Run::outstanding`] for `run`.
    pub(in crate::query) fn outstanding_of(&self, run: &Run) -> Option<u32> {
        let has_no_success =
            run.outcome.is_failure() || matches!(run.outcome, RunOutcome::Skipped | RunOutcome::Unknown);
        if !has_no_success || !self.is_ours() || self.is_manual(run) {
            return None;
        }
        let times = run.scheduled_time..=run.last_time();
        let unlisted = self.outstanding.remainder().filter(|remainder| remainder.overlaps(&times));
        let unlisted = unlisted.map_or(0, |remainder| remainder.count.min(run.count));
        let count = unlisted + self.outstanding.times_within(times).count() as u32;
        // Without a history, as under `--run-history=false`, nothing shows that a time is settled.
        let is_tracked = matches!(self.cronjob.history, StoredHistory::Valid(_)) && self.is_time_wanted(run);
        let is_settled = || is_tracked && run.is_problem() && !self.is_still_owed(run.last_time());
        (count > 0 || is_settled()).then_some(count)
    }

    /// Whether the time `at` is owed without being outstanding: it has another run, or the controller has yet to record
    /// the end of its Job.
    pub(in crate::query) fn is_still_owed(&self, at: WallTime) -> bool {
        let is_stored = self.history().log.owed.as_ref().is_some_and(|owed| owed.time_in_minute_of(at).is_some());
        let mut backfills = self.history().scheduling.requests.iter().flat_map(|progress| progress.owed_times());
        !self.outstanding.may_contain(at) && (is_stored || backfills.any(|time| time == at))
    }

    /// `run`, which need not be a recorded one, with its value of [`Run::outstanding`].
    pub(in crate::query) fn with_outstanding(&self, run: Run) -> Run {
        Run { outstanding: self.outstanding_of(&run), ..run }
    }

    /// The times of the open backfill `request` that it has yet to start.
    pub(in crate::query) fn times_left(&self, request: &RunRequest) -> Vec<WallTime> {
        let through = self.history().progress(&request.id).and_then(|progress| progress.through);
        match (request.kind, request.resolved_range(self.zone)) {
            (RequestKind::Run, _) => self.plan.rest_of(request, self.history()),
            (RequestKind::Failed, Some(range)) => {
                self.outstanding.times_within(range).filter(|at| Some(*at) > through).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The oldest time in `range` that `backfill --failed` would run again, although a failed run may have done its work.
    pub(in crate::query) fn time_that_may_be_done(&self, range: RangeInclusive<WallTime>) -> Option<WallTime> {
        self.times_that_may_be_done(range).pop_first()
    }

    fn times_that_may_be_done(&self, range: RangeInclusive<WallTime>) -> BTreeSet<WallTime> {
        let prospects = self.plan.prospects(self.history());
        let doubtful_runs = self.recorded.iter().filter(|run| run.may_have_done_work() && !self.is_manual(run));
        let mut times = Vec::from_iter(doubtful_runs.map(|run| run.scheduled_time));
        times.extend(self.times_with_unknown_result());
        if let Some(&(first, last)) = self.history().log.may_be_done.as_deref() {
            times.extend(self.outstanding.times_within(first..=last));
        }
        let would_run_again =
            |at: &WallTime| range.contains(at) && self.outstanding.contains(*at) && prospects.of(*at).is_none();
        times.into_iter().filter(would_run_again).collect()
    }

    fn times_with_unknown_result(&self) -> impl Iterator<Item = WallTime> {
        let unknown = self.history().finished().filter(|run| run.has_unseen_end());
        unknown.filter(|run| self.cronjob.is_for_its_time(run, self.history())).map(|run| run.at)
    }

    /// Says why the run for `at` is doubtful. Once its entry is dropped, that is no longer known.
    pub(in crate::query) fn describe_doubt(&self, at: WallTime) -> String {
        const EITHER: &str = "the result was not seen, or the main container had finished";
        let time = |at| text::time(at, self.zone);
        if self.times_with_unknown_result().any(|time| time == at) {
            return format!(
                "The Job for {} was deleted before its result was seen, so it may have done its work",
                time(at)
            );
        }
        if self.recorded.iter().any(|run| run.scheduled_time == at && run.may_have_done_work()) {
            return format!(
                "The main container of the run for {} had finished, so it may have done its work",
                time(at)
            );
        }
        match self.history().log.may_be_done.as_deref() {
            Some(&(first, last)) if first < last => {
                format!(
                    "Some runs for the times from {} to {} may have done their work: {EITHER}",
                    time(first),
                    time(last)
                )
            }
            _ => format!("The run for {} may have done its work: {EITHER}", time(at)),
        }
    }

    /// The times that are outstanding or have yet to start, each with the kind of the request that would run it.
    pub(in crate::query) fn times_without_success(&self) -> BTreeMap<WallTime, Option<RequestKind>> {
        let mut times = BTreeMap::from_iter(self.outstanding.times().map(|at| (at, Some(RequestKind::Failed))));
        for request in self.cronjob.open_requests() {
            times.extend(self.times_left(request).into_iter().map(|at| (at, Some(request.kind))));
        }
        if let Ok(pending_runs) = &self.pending_runs
            && let Some(first) = pending_runs.first_unrecorded()
        {
            let pending = std::iter::once(first).chain(pending_runs.times_after(first));
            times.extend(pending.take_while(|at| *at <= self.now).take(MAX_LISTED).map(|at| (at, None)));
        }
        times
    }

    /// Whether one of this CronJob's `times` needs an outstanding time of `upstream`.
    pub(in crate::query) fn lacks_input(
        &self,
        times: &BTreeMap<WallTime, Option<RequestKind>>,
        upstream: &Upstream,
    ) -> bool {
        let set = upstream.plan.outstanding();
        let lost = set.times().chain(set.remainder().map(|remainder| remainder.first));
        let next_runs = BTreeSet::from_iter(lost.filter_map(|at| times.range(at..).next()).map(|(at, _)| *at));
        next_runs.into_iter().any(|at| upstream.has_outstanding_input(&self.plan.need(at, times[&at])))
    }
}

//! What the commands show of the outstanding times.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use super::analysis::Analysis;
use crate::model::{ALL_TIME, MAX_OUTSTANDING, Outstanding, WallTime};
use crate::query::{AsOf, CronJobSnapshot, Evidence, Run, RunBy, RunOutcome, RunSource, text};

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
    /// A warning if `backfill --failed` for `range` would repeat work that may be done.
    pub(crate) fn warning_of_done_work(&self, as_of: AsOf, range: RangeInclusive<WallTime>) -> Option<String> {
        let evidence = Evidence::default();
        let analysis = Analysis::new(self, as_of, &evidence);
        analysis.time_that_may_be_done(range).map(|at| analysis.describe_doubt(at))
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

    /// The arguments of the command that runs the outstanding times.
    pub(in crate::query) fn backfill_failed(&self) -> String {
        self.command("backfill") + " --failed"
    }

    /// The command that a notification names for the outstanding times. If repeating them needs thought, `explain`
    /// says why.
    pub(crate) fn next_for_outstanding(&self) -> String {
        let can_be_repeated = !self.outstanding.series().is_empty() && self.time_that_may_be_done(ALL_TIME).is_none();
        if can_be_repeated { self.backfill_failed() } else { self.command("explain") }
    }

    /// The run of the newest outstanding time from `from` to `to`. Use it if that time has no recorded run.
    pub(in crate::query) fn unrecorded_loss(&self, from: WallTime, to: WallTime) -> Option<Run> {
        let at = self.reported_outstanding()?.times_within(from..=to).last()?;
        Some(Run {
            reason: Some(Run::OUTSTANDING.to_owned()),
            message: Some("Its run failed or was missed; the run history no longer stores why".to_owned()),
            ..Run::new(at, RunOutcome::Unknown, RunSource::History)
        })
    }

    /// The oldest time in `range` that `backfill --failed` would run again, although a failed run may have done its work.
    pub(in crate::query) fn time_that_may_be_done(&self, range: RangeInclusive<WallTime>) -> Option<WallTime> {
        let prospects = self.plan.prospects(self.history());
        let doubtful_runs = self.recorded.iter().filter(|run| run.may_have_done_work() && !self.is_manual(run));
        let mut times = Vec::from_iter(doubtful_runs.map(|run| run.scheduled_time));
        if let Some(&(first, last)) = self.history().log.dropped_doubtful.as_deref() {
            times.extend(self.outstanding.times_within(first..=last));
        }
        let would_run_again =
            |at: &WallTime| range.contains(at) && self.outstanding.contains(*at) && prospects.of(*at).is_none();
        times.into_iter().filter(would_run_again).min()
    }

    /// Says why the run for `at` is doubtful. Between the dropped entries of two such runs, the cause is unknown.
    pub(in crate::query) fn describe_doubt(&self, at: WallTime) -> String {
        let time = |at| text::time(at, self.zone);
        match self.history().log.dropped_doubtful.as_deref() {
            Some(&(first, last)) if first < last && (first..=last).contains(&at) => format!(
                "Some runs for the times from {} to {} may have done their work, because their main containers had finished",
                time(first),
                time(last)
            ),
            _ => format!("The main container of the run for {} had finished, so it may have done its work", time(at)),
        }
    }

    /// The outstanding times, and those that are due and have not started.
    pub(in crate::query) fn times_without_success(&self) -> BTreeSet<WallTime> {
        let mut times = BTreeSet::from_iter(self.outstanding.times());
        if let Ok(pending_runs) = &self.pending_runs
            && let Some(first) = pending_runs.first_unrecorded()
        {
            let pending = std::iter::once(first).chain(pending_runs.times_after(first));
            times.extend(pending.take_while(|at| *at <= self.now).take(MAX_OUTSTANDING));
        }
        times
    }

    /// Whether one of a dependent's `times` needs an outstanding time of this CronJob.
    pub(in crate::query) fn lacks_time_for(&self, times: &BTreeSet<WallTime>) -> bool {
        let Ok(pending_runs) = &self.pending_runs else { return false };
        self.outstanding.times().any(|own| {
            let Some(&dependent) = times.range(own..).next() else { return false };
            pending_runs.times_after(own).next().is_none_or(|next| dependent < next)
        })
    }
}

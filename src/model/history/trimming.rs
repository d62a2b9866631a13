//! Drops the oldest entries of a run history. The Jobs of those entries may still exist, so the history keeps enough to
//! recognize them and does not record them again.

use super::History;
use crate::model::{FinishedRun, RunRecord, WallTime};

/// The latest end times among the dropped entries. Scheduled and requested runs are each recorded in the order in which
/// they end. They need separate times because, after an outage, the scheduled runs can be recorded and dropped before
/// the requested ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TrimmedEnds {
    pub(crate) scheduled: Option<WallTime>,
    pub(crate) requested: Option<WallTime>,
}

impl TrimmedEnds {
    pub(crate) const NONE: Self = Self { scheduled: None, requested: None };

    fn add(&mut self, record: &RunRecord) {
        match record {
            RunRecord::Finished(run) if run.request.is_some() => self.requested = self.requested.max(Some(end_of(run))),
            RunRecord::Finished(run) => self.scheduled = self.scheduled.max(Some(end_of(run))),
            RunRecord::Skipped(runs) => self.scheduled = self.scheduled.max(Some(runs.last)),
        }
    }

    /// Caps both times at `latest`. A later time was set while the clock was ahead.
    pub(crate) fn until(self, latest: WallTime) -> Self {
        Self { scheduled: self.scheduled.min(Some(latest)), requested: self.requested.min(Some(latest)) }
    }
}

fn end_of(run: &FinishedRun) -> WallTime {
    run.end().unwrap_or(run.at)
}

impl History {
    /// Drops the oldest entries beyond `kept`.
    pub(crate) fn trim(&mut self, kept: usize) {
        let succeeded = self.succeeded_through();
        let dropped = self.log.runs.len().saturating_sub(kept);
        self.remember_doubtful(dropped);
        for record in self.log.runs.drain(..dropped) {
            self.log.trimmed_through = self.log.trimmed_through.max(record.last());
            self.log.trimmed_ends.add(&record);
            self.log.days.count(&record);
            if let RunRecord::Skipped(runs) = record
                && !runs.cause.reason.by_policy()
            {
                self.log.last_miss = Some(Box::new(runs));
            }
        }
        // `succeeded_through` includes `dropped_success`, so clear that to see what the remaining entries show.
        self.log.dropped_success = None;
        if self.succeeded_through() < succeeded {
            self.log.dropped_success = succeeded;
        }
        self.log.runs.shrink_to_fit();
    }

    /// Updates `may_be_done` for the oldest entries, of which this many are about to be `dropped`.
    fn remember_doubtful(&mut self, dropped: usize) {
        let Some(outstanding) = &self.log.outstanding else { return };
        let mut times = Vec::new();
        if let Some(&(first, last)) = self.log.may_be_done.as_deref() {
            times.extend(outstanding.times_within(first..=last));
        }
        for record in &self.log.runs[..dropped] {
            if let RunRecord::Finished(run) = record
                && run.may_have_done_work()
                && outstanding.contains(run.at)
            {
                times.push(run.at);
            }
        }
        self.log.may_be_done = None;
        self.mark_as_maybe_done(times);
    }

    /// Returns false if `run` may have had an entry that was dropped.
    pub(crate) fn was_never_trimmed(&self, run: &FinishedRun) -> bool {
        let ends = self.log.trimmed_ends;
        match run.request {
            Some(_) => Some(end_of(run)) > ends.requested && !self.has_dropped_backfill(run),
            None => Some(run.at) > self.log.trimmed_through || Some(end_of(run)) > ends.scheduled,
        }
    }

    /// Whether the progress of its backfill shows that `run` was recorded, although it has no entry. Unlike the end times,
    /// that does not depend on a clock.
    fn has_dropped_backfill(&self, run: &FinishedRun) -> bool {
        let Some(progress) = run.request.as_ref().and_then(|id| self.progress(id)) else { return false };
        let was_recorded =
            progress.is_backfill && progress.through >= Some(run.at) && !progress.active.contains(&run.at);
        was_recorded && !self.finished().any(|entry| entry.is_same(run))
    }

    /// Whether `time` is later than the end of every entry that was dropped.
    pub(crate) fn is_after_trimmed_ends(&self, time: WallTime) -> bool {
        let ends = self.log.trimmed_ends;
        Some(time) > ends.scheduled.max(ends.requested)
    }
}

//! Drops the oldest entries of a run history. Their Jobs may still exist, and must not be recorded again.

use super::History;
use crate::model::{Days, FinishedRun, RunRecord, WallTime};

/// The latest ends among the dropped entries. Each kind of run is recorded in the order of the ends, but after an outage
/// the scheduled runs can be recorded, and dropped, before the others.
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

    /// The same without the times that a clock that was ahead has set.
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
        self.trimmed_ends = self.known_trimmed_ends();
        for record in self.runs.drain(..self.runs.len().saturating_sub(kept)) {
            self.trimmed_through = self.trimmed_through.max(record.last());
            self.trimmed_ends.add(&record);
            self.days.count(&record);
            if let RunRecord::Skipped(runs) = record
                && !runs.cause.reason.is_deliberate()
            {
                self.last_miss = Some(Box::new(runs));
            }
        }
        self.dropped_success = None;
        self.dropped_success = succeeded.filter(|_| self.succeeded_through() < succeeded);
        self.runs.shrink_to_fit();
    }

    /// False if `run` may have had an entry that was dropped.
    pub(crate) fn was_never_trimmed(&self, run: &FinishedRun) -> bool {
        let ends = self.known_trimmed_ends();
        match run.request {
            Some(_) => Some(end_of(run)) > ends.requested,
            None => Some(run.at) > self.trimmed_through || Some(end_of(run)) > ends.scheduled,
        }
    }

    /// Releases up to 0.4.0 do not store them. What those dropped had ended before the oldest entry that is left.
    fn known_trimmed_ends(&self) -> TrimmedEnds {
        let was_trimmed = self.trimmed_through.is_some() || self.days != Days::NONE;
        if self.trimmed_ends != TrimmedEnds::NONE || !was_trimmed {
            return self.trimmed_ends;
        }
        // A skip can be recorded long after its time, as at the end of a suspension.
        let oldest = match self.finished().next() {
            Some(run) => Some(end_of(run)),
            None => self.skipped().map(|runs| runs.last).max(),
        };
        TrimmedEnds { scheduled: oldest.max(self.trimmed_through), requested: oldest }
    }
}

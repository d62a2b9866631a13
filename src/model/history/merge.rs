//! Combines a run history that has changed on the API server with the controller's copy in memory, which may have
//! changes that are not written yet.

use std::ops::RangeInclusive;
use std::sync::Arc;

use chrono::TimeDelta;

use super::{History, RunRequestProgress};
use crate::model::{FinishedRun, Outstanding, RunRecord, SkippedRuns, WallTime, later_of};

const SECOND: TimeDelta = TimeDelta::seconds(1);

impl History {
    /// Adds what only `local`, the controller's copy in memory, has. Where the outcomes differ, those of `self` win.
    pub(crate) fn merge(&mut self, local: &Self) {
        self.merge_runs(local);
        self.merge_accounted(local);
        self.log.inherited_since = self.log.inherited_since.or(local.log.inherited_since);
        if self.log.outstanding.is_none() {
            self.log.outstanding = local.log.outstanding.clone().filter(|set| *set != Outstanding::default());
        }
        match (&mut self.log.owed, &local.log.owed) {
            (Some(own), Some(local)) => Arc::make_mut(own).merge(local),
            (None, local) => self.log.owed.clone_from(local),
            (Some(_), None) => {}
        }
        if local.log.past.is_some() && local.log.past != self.log.past {
            self.edit_past(|past| past.merge(local.past()));
        }
        self.scheduling.closed_through = self.scheduling.closed_through.max(local.scheduling.closed_through);
        self.log.dropped_success = self.log.dropped_success.max(local.log.dropped_success);
        self.scheduling.adopted = self.scheduling.adopted.max(local.scheduling.adopted);
        self.scheduling.lapsed = self.scheduling.lapsed.or(local.scheduling.lapsed);
        self.scheduling.replacing = self.scheduling.replacing.max(local.scheduling.replacing);
        self.merge_findings(local);
        // An outdated copy of the history must not end a pause.
        if local.scheduling.paused.is_some() && self.scheduling.paused.is_none() {
            self.scheduling.paused = local.scheduling.paused;
            self.scheduling.resume = local.scheduling.resume;
        }
        if let Some(local_error) = &local.scheduling.create_error
            && self.scheduling.create_error.as_ref().is_none_or(|error| error.at < local_error.at)
        {
            self.scheduling.create_error = Some(local_error.clone());
        }
        for local_progress in &local.scheduling.requests {
            self.merge_progress(local, local_progress);
        }
    }

    /// Takes the debts of the scheduled times that only `local` has accounted for. Not all of them have an entry.
    fn merge_accounted(&mut self, local: &Self) {
        let [own, others] = [&*self, local].map(|history| history.log.owed.as_ref()?.accounted);
        if let (Some(own), Some(others)) = (own, others)
            && own < others
        {
            self.merge_debts(local, own + SECOND..=others);
            self.mark_as_maybe_done(local.log.may_be_done.iter().flat_map(|bounds| [bounds.0, bounds.1]));
        }
    }

    fn merge_progress(&mut self, local: &Self, local_progress: &RunRequestProgress) {
        let progress = self.progress_mut(&local_progress.id);
        progress.left_out = progress.left_out.max(local_progress.left_out);
        let stage = |progress: &RunRequestProgress| (progress.through, progress.done, progress.open.is_some());
        if stage(progress) >= stage(local_progress) {
            progress.settle(|at| local_progress.settled.contains(&at));
            return;
        }
        let first_unrecorded = progress.through.map_or(WallTime::MIN_UTC, |at| at + SECOND);
        progress.clone_from(local_progress);
        // The backfill may have passed over some of these times.
        if let Some(through) = local_progress.through.filter(|_| local_progress.left_out > 0) {
            self.merge_debts(local, first_unrecorded..=through);
        }
    }

    fn merge_runs(&mut self, local: &Self) {
        let recorded_through = self.log.runs.iter().filter_map(RunRecord::last).max().max(self.log.trimmed_through);
        for record in &local.log.runs {
            match record {
                RunRecord::Finished(run) if self.awaits(run) && self.lacks(run) => {
                    self.add_finished(run.clone());
                    self.merge_debts(local, run.at..=run.at);
                }
                RunRecord::Finished(_) => {}
                RunRecord::Skipped(runs) => {
                    self.merge_skipped(runs, recorded_through);
                    let first_unrecorded = recorded_through.map(|at| at + SECOND);
                    self.merge_debts(local, later_of(runs.first, first_unrecorded)..=runs.last);
                }
            }
        }
    }

    /// Takes from `local` which times in `range` are owed, because only it has their outcomes.
    fn merge_debts(&mut self, local: &Self, range: RangeInclusive<WallTime>) {
        if let (Some(own), Some(local)) = (&mut self.log.outstanding, &local.log.outstanding) {
            own.copy_from(local, &range);
        }
        if let (Some(own), Some(local)) = (&mut self.log.owed, &local.log.owed) {
            Arc::make_mut(own).copy_from(local, &range);
        }
    }

    /// Adds `runs` if they all lie after `recorded_through`, or if they extend the range that ends there.
    fn merge_skipped(&mut self, runs: &SkippedRuns, recorded_through: Option<WallTime>) {
        if Some(runs.first) > recorded_through {
            self.push(RunRecord::Skipped(runs.clone()));
            return;
        }
        let extends_last_range = Some(runs.last) > recorded_through
            && self.skipped().any(|old| old.first == runs.first && Some(old.last) == recorded_through);
        if extends_last_range {
            self.split_skipped(runs.first, vec![runs.clone()]);
        }
    }

    /// Whether the outcome of `run` is still expected. It is not if it may have been added and dropped already.
    fn awaits(&self, run: &FinishedRun) -> bool {
        match run.request.as_ref().and_then(|id| self.progress(id)) {
            Some(progress) => progress.through < Some(run.at) || progress.active.contains(&run.at),
            None => self.was_never_trimmed(run),
        }
    }
}

//! The causes, the incident and the notifications in a run history, and the size limit that they have to keep.

use std::sync::Arc;

use super::History;
use crate::model::{
    Announcement, Days, Diagnosis, FinishedRun, Incident, JobResult, KeepOutput, OutputLimits, RunRecord, SkippedRuns,
    Stuck, WallTime,
};

/// Without the days and the output that `keep-output` adds.
const LONGEST_BYTES: usize = 2048;
/// The entries that remain even if the record is too long.
const FEWEST_RUNS: usize = 5;
/// More notifications are held only in memory.
const MOST_UNSENT: usize = 10;

impl History {
    /// Whether the entry of `run` is a failure with no more than the Job's own reason.
    pub(crate) fn lacks_cause(&self, run: &FinishedRun) -> bool {
        let is_vague = |old: &FinishedRun| old.cause.as_ref().is_none_or(|cause| !cause.is_specific());
        self.finished().any(|old| old.is_same(run) && old.result == JobResult::Failed && is_vague(old))
    }

    /// Gives the entry of `run` its cause.
    pub(crate) fn amend(&mut self, run: &FinishedRun) {
        for old in self.finished_mut().filter(|old| old.is_same(run)) {
            (old.cause, old.start_s) = (run.cause.clone(), old.start_s.or(run.start_s));
            old.was_stuck |= run.was_stuck && old.result == JobResult::Unknown;
        }
    }

    /// The range of skips that covers `at`.
    pub(crate) fn skipped_at_mut(&mut self, at: WallTime) -> Option<&mut SkippedRuns> {
        self.runs.iter_mut().find_map(|record| match record {
            RunRecord::Skipped(runs) if runs.covers(at) => Some(runs),
            _ => None,
        })
    }

    /// With the last failure.
    fn finished_mut(&mut self) -> impl Iterator<Item = &mut FinishedRun> {
        let entries =
            self.runs.iter_mut().filter_map(|it| if let RunRecord::Finished(run) = it { Some(run) } else { None });
        entries.chain(&mut self.last_failure)
    }

    /// The run that was the last to fail with a termination message.
    fn last_output(&self) -> Option<&FinishedRun> {
        let has_output = |run: &&FinishedRun| run.cause.as_ref().is_some_and(|cause| cause.output_bytes() > 0);
        self.finished()
            .rev()
            .chain(&self.last_failure)
            .filter(has_output)
            .find(|run| run.result != JobResult::Succeeded)
    }

    /// A copy whose termination messages are within `limits`, unless they are already.
    pub(crate) fn with_output_within(&self, limits: OutputLimits) -> Option<Self> {
        let last = self.last_output();
        let reduced = |run: &FinishedRun| {
            let bytes = if last.is_some_and(|last| last.is_same(run)) { limits.last } else { limits.others };
            run.cause.as_ref().filter(|it| it.output_bytes() > bytes).map(|it| Arc::new(it.with_output_within(bytes)))
        };
        let stuck_cause = self.incident().stuck.as_ref().and_then(|stuck| stuck.cause.as_ref());
        let long_stuck_cause = stuck_cause.filter(|cause| cause.output_bytes() > limits.last);
        if long_stuck_cause.is_none() {
            self.finished().chain(&self.last_failure).find_map(reduced)?;
        }
        let mut copy = self.clone();
        copy.finished_mut().for_each(|run| run.cause = reduced(run).or(run.cause.take()));
        if let Some(cause) = long_stuck_cause
            && let Some(stuck) = copy.incident.as_mut().and_then(|incident| incident.stuck.as_mut())
        {
            stuck.cause = Some(Arc::new(cause.with_output_within(limits.last)));
        }
        Some(copy)
    }

    pub(crate) fn incident(&self) -> &Incident {
        self.incident.as_deref().unwrap_or(const { &Incident::NONE })
    }

    /// The stored state of `job`, if it is stuck.
    pub(crate) fn stuck(&self, job: &str) -> Option<&Stuck> {
        self.incident().stuck.as_ref().filter(|stuck| stuck.job.as_deref() == Some(job))
    }

    /// Keeps what only `local` knows. A notification may so be sent again, but is not lost.
    pub(super) fn merge_findings(&mut self, local: &Self) {
        for run in local.finished().filter(|run| run.cause.as_ref().is_some_and(|cause| cause.is_specific())) {
            if self.lacks_cause(run) {
                self.amend(run);
            }
        }
        for announcement in &local.unsent {
            match self.unsent.iter_mut().find(|known| known.is_same(announcement)) {
                Some(known) => known.add_settled(&announcement.settled),
                None => self.unsent.push(announcement.clone()),
            }
        }
        if local.incident().changed() >= self.incident().changed() {
            self.incident.clone_from(&local.incident);
        }
        self.suspension =
            self.suspension.into_iter().chain(local.suspension).max_by_key(|it| it.until.unwrap_or(it.since));
        self.success_clock = local.success_clock.clone().or(self.success_clock.take());
        self.wrong_zone = local.wrong_zone.or(self.wrong_zone);
        self.observed = self.observed.or(local.observed);
    }

    /// Whether [`Self::fit`] keeps every unsent notification.
    pub(crate) fn has_room_for_unsent(&self) -> bool {
        self.unsent.len() <= MOST_UNSENT
    }

    pub(crate) fn may_need_fitting(&self) -> bool {
        self.incident.is_some()
            || !self.unsent.is_empty()
            || self.finished().chain(&self.last_failure).any(|run| run.cause.is_some())
    }

    /// What [`LONGEST_BYTES`] applies to.
    fn limited_part(&self) -> Self {
        let short = OutputLimits::new(KeepOutput::Unset, true);
        let part = self.with_output_within(short).unwrap_or_else(|| self.clone());
        Self { days: Days::NONE, ..part }
    }

    /// Drops detail until `size` is within the limit: the messages of older causes, then all but their kinds, then the
    /// oldest entries.
    pub(crate) fn fit(&mut self, size: impl Fn(&Self) -> usize) {
        let without_messages = |it: &Diagnosis| Diagnosis { message: None, termination_message: None, ..it.clone() };
        let reductions: [&dyn Fn(&Diagnosis) -> Diagnosis; 2] = [&without_messages, &|it| it.kind.into()];
        // Successes matter least, and the newest changes of the incident most.
        while self.unsent.len() > MOST_UNSENT {
            let weight = |it: &Announcement| (it.to.is_some(), it.to.is_some() || it.kind.is_problem());
            self.unsent.remove((0..self.unsent.len()).min_by_key(|index| weight(&self.unsent[*index])).unwrap_or(0));
        }
        let newest = [self.last_failure.as_ref(), self.last_output()].map(|run| run?.cause.clone());
        let longest_bytes = LONGEST_BYTES + size(self).saturating_sub(size(&self.limited_part()));
        for reduce in reductions {
            for index in 0..self.runs.len() {
                if size(self) <= longest_bytes {
                    return;
                }
                if let RunRecord::Finished(run) = &mut self.runs[index]
                    && !newest.contains(&run.cause)
                {
                    run.cause = run.cause.as_deref().map(reduce).map(Arc::new);
                }
            }
        }
        while size(self) > longest_bytes && self.runs.len() > FEWEST_RUNS {
            self.trim(self.runs.len() - 1);
        }
    }
}

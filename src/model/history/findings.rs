//! The causes and the notifications in a run history, and the size limit that they have to keep.

use std::sync::Arc;

use super::History;
use crate::model::{Announcement, Diagnosis, FinishedRun, JobResult, Kinds, NotificationKind, RunRecord, Stuck};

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

    /// False if `run` may have been added and trimmed already. One that ended after the oldest entry would still be there.
    pub(crate) fn cannot_have_dropped(&self, run: &FinishedRun) -> bool {
        let oldest = self.runs.first().and_then(|record| match record {
            RunRecord::Finished(run) => run.end().or(Some(run.at)),
            RunRecord::Skipped(runs) => Some(runs.last),
        });
        match run.request {
            None if Some(run.at) > self.trimmed_through => true,
            None => self.finished().filter_map(FinishedRun::end).min().is_some_and(|oldest| run.end() > Some(oldest)),
            Some(_) => self.runs.len() < FEWEST_RUNS || run.end() > oldest,
        }
    }

    /// Gives the entry of `run` its cause.
    pub(crate) fn amend(&mut self, run: &FinishedRun) {
        let entries =
            self.runs.iter_mut().filter_map(|it| if let RunRecord::Finished(run) = it { Some(run) } else { None });
        for old in entries.chain(&mut self.last_failure).filter(|old| old.is_same(run)) {
            (old.cause, old.start_s) = (run.cause.clone(), old.start_s.or(run.start_s));
        }
    }

    /// Announces an outcome that was just added. While a Job `is_stuck`, the success of another is no recovery.
    pub(crate) fn announce_outcome(&mut self, record: &RunRecord, wanted: Kinds, is_stuck: bool) {
        let (kind, at, request) = match record {
            RunRecord::Skipped(runs) if runs.cause.reason.is_wanted() => (NotificationKind::Skipped, runs.last, None),
            RunRecord::Skipped(runs) => (NotificationKind::Missed, runs.last, None),
            RunRecord::Finished(run) => {
                let kind = match run.result {
                    JobResult::Unknown => return,
                    JobResult::Succeeded if !is_stuck && self.alarm.take().is_some() => NotificationKind::Recovered,
                    JobResult::Succeeded => NotificationKind::Succeeded,
                    JobResult::Failed | JobResult::TimedOut | JobResult::Replaced => NotificationKind::Failed,
                };
                (kind, run.at, run.request.clone())
            }
        };
        self.announce(Announcement { kind, at, request, failures_in_a_row: self.consecutive_failures }, wanted);
    }

    /// Whether `stuck` differs in more than its wording, which changes with each retry of the kubelet.
    pub(crate) fn is_other_stuck(&self, stuck: Option<&Stuck>) -> bool {
        let gist = |it: &Stuck| (it.job.clone(), it.cause.as_ref().map(|cause| cause.kind));
        self.stuck.as_deref().map(gist) != stuck.map(gist)
    }

    pub(crate) fn set_stuck(&mut self, stuck: Option<Stuck>, wanted: Kinds) {
        let begun = stuck.as_ref().filter(|_| self.stuck.is_none()).map(|stuck| stuck.at);
        self.stuck = stuck.map(Box::new);
        if let Some(at) = begun {
            let (kind, failures_in_a_row) = (NotificationKind::Stuck, self.consecutive_failures);
            self.announce(Announcement { kind, at, request: None, failures_in_a_row }, wanted);
        }
    }

    fn announce(&mut self, announcement: Announcement, wanted: Kinds) {
        if !wanted.contains(announcement.kind) {
            return;
        }
        // Runs that are missed because one is stuck are no new problem.
        let is_effect = announcement.kind == NotificationKind::Missed && self.stuck.is_some() && self.alarm.is_some();
        if announcement.kind.is_problem() && !is_effect {
            self.alarm = Some(Box::new(announcement.clone()));
        }
        if !self.unsent.contains(&announcement) {
            self.unsent.push(announcement);
        }
    }

    /// Keeps what only `local` knows. A notification may so be sent again, but is not lost.
    pub(super) fn merge_findings(&mut self, local: &Self) {
        for run in local.finished().filter(|run| run.cause.as_ref().is_some_and(|cause| cause.is_specific())) {
            if self.lacks_cause(run) {
                self.amend(run);
            }
        }
        let missing: Vec<_> = local.unsent.iter().filter(|it| !self.unsent.contains(it)).cloned().collect();
        if !missing.is_empty() {
            (self.alarm, self.stuck) = (local.alarm.clone(), local.stuck.clone());
            self.unsent.extend(missing);
        }
        self.observed = self.observed.or(local.observed);
    }

    pub(crate) fn may_need_fitting(&self) -> bool {
        self.stuck.is_some()
            || !self.unsent.is_empty()
            || self.finished().chain(&self.last_failure).any(|run| run.cause.is_some())
    }

    /// Drops detail until `size` is within the limit: the messages of older causes, then all but their kinds, then the
    /// oldest entries.
    pub(crate) fn fit(&mut self, size: impl Fn(&Self) -> usize) {
        let without_messages = |it: &Diagnosis| Diagnosis { message: None, termination_message: None, ..it.clone() };
        let reductions: [&dyn Fn(&Diagnosis) -> Diagnosis; 2] = [&without_messages, &|it| it.kind.into()];
        // Successes matter least.
        while self.unsent.len() > MOST_UNSENT {
            let is_routine =
                |it: &Announcement| matches!(it.kind, NotificationKind::Succeeded | NotificationKind::Skipped);
            self.unsent.remove(self.unsent.iter().position(is_routine).unwrap_or(0));
        }
        let newest = self.last_failure.as_ref().and_then(|run| run.cause.clone());
        for reduce in reductions {
            for index in 0..self.runs.len() {
                if size(self) <= LONGEST_BYTES {
                    return;
                }
                if let RunRecord::Finished(run) = &mut self.runs[index]
                    && run.cause != newest
                {
                    run.cause = run.cause.as_deref().map(reduce).map(Arc::new);
                }
            }
        }
        while size(self) > LONGEST_BYTES && self.runs.len() > FEWEST_RUNS {
            self.trim(self.runs.len() - 1);
        }
    }
}

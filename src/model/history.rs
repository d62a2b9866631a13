//! The run history of one CronJob, as stored in its annotation.

mod findings;
mod trimming;

use std::sync::Arc;

pub(crate) use self::trimming::TrimmedEnds;
use super::{
    Announcement, Cause, Days, FinishedRun, Incident, JobObject, JobResult, RunRecord, SkippedRuns, SuccessClock,
    Suspension, WallTime,
};

/// What the history annotation of a CronJob holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum StoredHistory {
    #[default]
    Missing,
    /// Belongs to a CronJob with another uid.
    Copied,
    Valid(Arc<History>),
    /// Cannot be parsed; the text says why.
    Corrupt(Box<str>),
    /// Written by a newer release. It is neither read nor overwritten.
    Newer,
}

impl StoredHistory {
    /// An empty history unless it is valid.
    pub(crate) fn get(&self) -> &History {
        if let Self::Valid(history) = self { history } else { History::empty() }
    }
}

/// How far a manual run or a backfill has come.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    pub(crate) id: Arc<str>,
    /// The hash of the value that was last acted on.
    pub(crate) hash: u32,
    pub(crate) is_backfill: bool,
    /// The scheduled time of the last run that started.
    pub(crate) through: Option<WallTime>,
    /// No further run starts.
    pub(crate) done: bool,
    /// The scheduled times of the started runs without an outcome.
    pub(crate) active: Vec<WallTime>,
}

/// Scheduled times up to an edit of the schedule do not start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cutoff {
    /// When the edit was seen.
    pub(crate) at: WallTime,
    /// The exception: a run that was pending at the edit and that the new schedule includes too.
    pub(crate) pending: Option<WallTime>,
}

/// Why runs are not starting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Blocked {
    /// The first scheduled time that was affected.
    pub(crate) since: WallTime,
    pub(crate) cause: Cause,
}

/// The API server's response to the last scheduled Job that it rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CreateError {
    /// The scheduled time.
    pub(crate) at: WallTime,
    pub(crate) message: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct History {
    /// In the order in which the outcomes became final.
    pub(crate) runs: Vec<RunRecord>,
    /// The latest scheduled time among the entries that were dropped from `runs`.
    pub(crate) trimmed_through: Option<WallTime>,
    pub(crate) trimmed_ends: TrimmedEnds,
    /// The outcomes that were dropped from `runs`. Until then an entry can still be corrected, or merged with a copy.
    pub(crate) days: Days,
    pub(crate) last_failure: Option<FinishedRun>,
    /// The newest dropped entry of skips that no policy asked for.
    pub(crate) last_miss: Option<Box<SkippedRuns>>,
    /// Of scheduled runs, in scheduled order.
    pub(crate) consecutive_failures: u32,
    pub(crate) blocked: Option<Blocked>,
    /// Since when the CronJob waits for a slot in its pool.
    pub(crate) queued: Option<WallTime>,
    /// The time of the latest successful run, if its entry was dropped.
    pub(crate) dropped_success: Option<WallTime>,
    pub(crate) create_error: Option<Box<CreateError>>,
    pub(crate) next: Option<WallTime>,
    /// The cutoff, and the fingerprint of the schedule that it belongs to.
    pub(crate) cutoff: Option<(Cutoff, u32)>,
    /// A policy has skipped this run, and neither it nor an earlier one starts.
    pub(crate) closed_through: Option<WallTime>,
    /// Since when `pause-after-failures` is in effect.
    pub(crate) paused: Option<WallTime>,
    /// The hash of the last `resume` annotation that took effect.
    pub(crate) resume: Option<u32>,
    /// The hash of the last `ping` annotation.
    pub(crate) ping: Option<u32>,
    /// Written in marked mode, so the built-in controller runs the CronJob once it loses its marks.
    pub(crate) marked: bool,
    pub(crate) requests: Vec<Progress>,
    /// Since when the runs of another controller are recorded.
    pub(crate) observed: Option<WallTime>,
    /// The fingerprint of the schedule that an observed CronJob had when this was written.
    pub(crate) observed_schedule: Option<u32>,
    /// Identifies the schedule and the assumed time zone that the Jobs of another controller have contradicted.
    pub(crate) wrong_zone: Option<u32>,
    pub(crate) suspension: Option<Suspension>,
    /// Only with `succeed-within`.
    pub(crate) success_clock: Option<Box<SuccessClock>>,
    pub(crate) incident: Option<Box<Incident>>,
    /// The notifications that some receiver has not accepted yet, oldest first.
    pub(crate) unsent: Vec<Announcement>,
}

impl History {
    /// The number of entries that are stored.
    pub(crate) const KEPT: usize = 10;

    pub(crate) fn empty() -> &'static Self {
        static EMPTY: History = History {
            runs: Vec::new(),
            trimmed_through: None,
            trimmed_ends: TrimmedEnds::NONE,
            days: Days::NONE,
            last_failure: None,
            last_miss: None,
            consecutive_failures: 0,
            blocked: None,
            queued: None,
            dropped_success: None,
            create_error: None,
            next: None,
            cutoff: None,
            closed_through: None,
            paused: None,
            resume: None,
            ping: None,
            marked: false,
            requests: Vec::new(),
            observed: None,
            observed_schedule: None,
            wrong_zone: None,
            suspension: None,
            success_clock: None,
            incident: None,
            unsent: Vec::new(),
        };
        &EMPTY
    }

    pub(crate) fn finished(&self) -> impl DoubleEndedIterator<Item = &FinishedRun> {
        self.runs.iter().filter_map(|record| if let RunRecord::Finished(run) = record { Some(run) } else { None })
    }

    pub(crate) fn skipped(&self) -> impl DoubleEndedIterator<Item = &SkippedRuns> {
        self.runs.iter().filter_map(|record| if let RunRecord::Skipped(runs) = record { Some(runs) } else { None })
    }

    /// The finished runs without the requested ones.
    pub(crate) fn scheduled(&self) -> impl Iterator<Item = &FinishedRun> {
        self.finished().filter(|run| run.request.is_none())
    }

    pub(crate) fn progress(&self, id: &str) -> Option<&Progress> {
        self.requests.iter().find(|progress| *progress.id == *id)
    }

    pub(crate) fn progress_mut(&mut self, id: &Arc<str>) -> &mut Progress {
        let index = self.requests.iter().position(|progress| progress.id == *id).unwrap_or_else(|| {
            self.requests.push(Progress { id: id.clone(), ..Progress::default() });
            self.requests.len() - 1
        });
        &mut self.requests[index]
    }

    /// Skips up to this scheduled time are recorded.
    pub(crate) fn skipped_through(&self, now: WallTime) -> Option<WallTime> {
        self.skipped().map(|runs| runs.last).max().max(self.trimmed_through.filter(|at| *at <= now))
    }

    /// The latest time that a run has succeeded for, requested runs included.
    pub(crate) fn succeeded_through(&self) -> Option<WallTime> {
        let successes = self.finished().filter(|run| run.result == JobResult::Succeeded);
        successes.map(|run| run.at).max().max(self.dropped_success)
    }

    /// The same with the `jobs` of the CronJob. No scheduled time up to then is owed, to a dependent or to `succeed-within`.
    pub(crate) fn succeeded_with<'a>(&self, jobs: impl IntoIterator<Item = &'a JobObject>) -> Option<WallTime> {
        jobs.into_iter().filter_map(JobObject::succeeded_for).chain(self.succeeded_through()).max()
    }

    pub(crate) fn skipped_at(&self, at: WallTime) -> Option<&SkippedRuns> {
        self.skipped().find(|runs| runs.covers(at))
    }

    /// Whether `run` adds anything. A known result is final; an unknown one can still be corrected.
    pub(crate) fn lacks(&self, run: &FinishedRun) -> bool {
        self.finished()
            .find(|old| old.is_same(run))
            .is_none_or(|old| old.result == JobResult::Unknown && run.result != old.result)
    }

    /// Adds a run that the history [lacks](Self::lacks), and removes what contradicts it.
    pub(crate) fn add_finished(&mut self, run: FinishedRun) {
        self.runs.retain(|record| match record {
            RunRecord::Finished(old) => !old.is_same(&run),
            RunRecord::Skipped(runs) => run.request.is_some() || !runs.covers(run.at),
        });
        if let Some(progress) = self.requests.iter_mut().find(|progress| Some(&progress.id) == run.request.as_ref()) {
            progress.active.retain(|at| *at != run.at);
        }
        let has_failed = |run: &FinishedRun| matches!(run.result, JobResult::Failed | JobResult::TimedOut);
        if has_failed(&run) && self.last_failure.as_ref().is_none_or(|last| last.at <= run.at) {
            self.last_failure = Some(run.clone());
        }
        let newer = || self.scheduled().filter(|other| other.at > run.at);
        if run.request.is_none() && !newer().any(|other| other.result == JobResult::Succeeded) {
            self.consecutive_failures = match run.result {
                JobResult::Succeeded => {
                    self.consecutive_failures.min(newer().filter(|it| has_failed(it)).count() as u32)
                }
                _ => self.consecutive_failures.saturating_add(has_failed(&run).into()),
            };
        }
        self.push(RunRecord::Finished(run));
    }

    /// Adds skipped runs. `previous` is the scheduled time before them: a range that ends there is extended.
    pub(crate) fn add_skipped(&mut self, runs: SkippedRuns, previous: Option<WallTime>) {
        for record in &mut self.runs {
            if let RunRecord::Skipped(old) = record
                && Some(old.last) == previous
                && old.cause == runs.cause
            {
                return old.extend(&runs);
            }
        }
        self.push(RunRecord::Skipped(runs));
    }

    fn push(&mut self, record: RunRecord) {
        self.runs.reserve_exact(1);
        self.runs.push(record);
    }

    /// Replaces the range that covers `at` by `rest`.
    pub(crate) fn split_skipped(&mut self, at: WallTime, rest: Vec<SkippedRuns>) {
        let covers = |record: &RunRecord| matches!(record, RunRecord::Skipped(runs) if runs.covers(at));
        if let Some(index) = self.runs.iter().position(covers) {
            self.runs.splice(index..=index, rest.into_iter().map(RunRecord::Skipped));
        }
    }

    /// Adds the outcomes that only `local` has. Where the two disagree, this one wins.
    pub(crate) fn merge(&mut self, local: &Self) {
        let through = self.runs.iter().filter_map(RunRecord::last).max().max(self.trimmed_through);
        for record in &local.runs {
            match record {
                RunRecord::Finished(run) if self.awaits(run) && self.lacks(run) => {
                    self.add_finished(run.clone());
                }
                RunRecord::Skipped(runs) if Some(runs.first) > through => self.push(record.clone()),
                RunRecord::Skipped(runs)
                    if Some(runs.last) > through
                        && self.skipped().any(|old| old.first == runs.first && Some(old.last) == through) =>
                {
                    self.split_skipped(runs.first, vec![runs.clone()]);
                }
                _ => {}
            }
        }
        self.closed_through = self.closed_through.max(local.closed_through);
        self.dropped_success = self.dropped_success.max(local.dropped_success);
        self.merge_findings(local);
        // An older copy of the record must not end a pause.
        if local.paused.is_some() && self.paused.is_none() {
            (self.paused, self.resume) = (local.paused, local.resume);
        }
        let errors = self.create_error.take().into_iter().chain(local.create_error.clone());
        self.create_error = errors.rev().max_by_key(|error| error.at);
        for newer in &local.requests {
            let progress = self.progress_mut(&newer.id);
            if (progress.through, progress.done) < (newer.through, newer.done) {
                progress.clone_from(newer);
            }
        }
    }

    /// False if the outcome of `run` may have been added and trimmed already.
    fn awaits(&self, run: &FinishedRun) -> bool {
        match run.request.as_ref().and_then(|id| self.progress(id)) {
            Some(progress) => progress.through < Some(run.at) || progress.active.contains(&run.at),
            None => self.was_never_trimmed(run),
        }
    }
}

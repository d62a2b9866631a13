//! Derives the first state of the owed times from the entries of a run history that stores none: one of an earlier
//! release, or one from before the CronJob was adopted or got `missed-runs: all`. Once that state is stored, no decision
//! about a scheduled time reads the entries.

use chrono::TimeDelta;

use crate::model::{
    FinishedRun, History, JobResult, Loss, MAX_LISTED, NotificationKind, Outstanding, Owed, Reason, Remainder, Removal,
    RunKey, RunRecord, SkippedRuns, WallTime, unix_minutes,
};
use crate::plan::{Plan, RunId, fingerprint};

impl Plan {
    /// Has no started time. Those are taken from the Jobs.
    pub(super) fn first_owed(&self, history: &History) -> Owed {
        let successes = Vec::from_iter(self.listed_successes(history).map(|run| run.at));
        let last_run = self.cronjob.status.last_schedule_time;
        let mut owed = Owed {
            completed: successes.iter().copied().filter(|at| Some(*at) > last_run).collect(),
            succeeded_through: successes.iter().copied().max().max(history.log.dropped_success),
            schedule: fingerprint(&self.cronjob),
            pause: self.pause_until().map(|until| (self.cronjob.creation_time.unwrap_or_default(), until)),
            ..Owed::default()
        };
        owed.excluded.unknown_through = history.log.trimmed_through.max(self.cronjob.creation_time);
        for runs in history.skipped().filter(|runs| runs.cause.reason.is_exclusion()) {
            owed.excluded.add(runs.first, runs.last, None);
        }
        owed
    }

    /// The failures and misses that the entries and the incident show as not repaired.
    pub(super) fn first_outstanding(&self, history: &History) -> Outstanding {
        let mut set = Outstanding::default();
        self.add_backfill_of_incident(&mut set, history);
        for record in &history.log.runs {
            match record {
                RunRecord::Finished(run) if self.is_unrepaired_failure(run, history) => {
                    set.add([run.at], Loss::failed(run.key(), run.end().unwrap_or(run.at)));
                }
                RunRecord::Skipped(runs) if self.cronjob.needs_every_time() => {
                    let reason = runs.cause.reason;
                    if !reason.by_user() || reason == Reason::Failures {
                        self.add_listed_skips(&mut set, runs, history);
                    }
                }
                RunRecord::Finished(_) | RunRecord::Skipped(_) => {}
            }
        }
        set
    }

    /// The successes of scheduled runs and backfills.
    pub(in crate::plan) fn listed_successes<'h>(&self, history: &'h History) -> impl Iterator<Item = &'h FinishedRun> {
        let successes = history.finished().filter(|run| run.result == JobResult::Succeeded);
        successes.filter(move |run| self.cronjob.is_for_its_time(run, history))
    }

    fn is_unrepaired_failure(&self, run: &FinishedRun, history: &History) -> bool {
        let has_failed = !matches!(run.result, JobResult::Succeeded | JobResult::Unknown);
        let needs_run = match run.request {
            None => {
                let was_deleted = run.removal != Removal::Unseen;
                self.cronjob.needs_every_time() && (has_failed || was_deleted) && is_known_to_be_lost(run.at, history)
            }
            Some(_) => self.cronjob.is_for_its_time(run, history) && (has_failed || run.removal == Removal::Stuck),
        };
        let created = run.at + TimeDelta::seconds(run.delay_s.unwrap_or(0).into());
        needs_run && !self.is_repaired_after(run.at, created, history)
    }

    fn is_repaired_after(&self, at: WallTime, time: WallTime, history: &History) -> bool {
        self.listed_successes(history).any(|run| run.at == at && run.end() > Some(time))
    }

    /// Adds the failed run of a backfill that the open incident is about, if its entry has been dropped.
    fn add_backfill_of_incident(&self, set: &mut Outstanding, history: &History) {
        let Some(problem) = history.incident().problem.as_ref() else { return };
        let run = &problem.run;
        let has_failed = problem.ended.is_none() && problem.kinds.contains(NotificationKind::Failed);
        if !has_failed || !RunId::is_backfill(&self.cronjob, run) {
            return;
        }
        let is_listed = history.finished().any(|entry| entry.key().is_same(run));
        let is_active = RunId::open_in(history).any(|(id, at)| id.request() == run.request.as_ref() && at == run.at);
        if !is_listed && !is_active && !self.is_repaired_after(run.at, problem.since, history) {
            set.add([run.at], Loss::failed(run.clone(), problem.notified_at));
        }
    }

    fn add_listed_skips(&self, set: &mut Outstanding, runs: &SkippedRuns, history: &History) {
        let loss = |at| Loss::missed(RunKey::scheduled(at), runs.last);
        let mut times = vec![runs.first];
        if let Ok(pending_runs) = self.pending_runs() {
            times.extend(pending_runs.times_after(runs.first).take_while(|at| *at <= runs.last).take(MAX_LISTED));
        }
        // The schedule may have been edited since, or the range may be too long to list.
        let is_whole = times.last() == Some(&runs.last) && (runs.at_least || times.len() == runs.count as usize);
        if is_whole {
            let succeeded = Vec::from_iter(self.listed_successes(history).map(|run| run.at));
            times.dedup_by_key(|at| unix_minutes(*at));
            times.retain(|at| is_known_to_be_lost(*at, history) && !succeeded.contains(at));
            if let Some(&last) = times.last() {
                set.add(times, loss(last));
            }
        } else if is_known_to_be_lost(runs.last, history) {
            set.add_unlisted(
                Remainder { first: runs.first, last: runs.last, count: runs.count.max(1) },
                loss(runs.last),
            );
        }
    }
}

/// Whether the failure or the miss that `history` lists for the scheduled time `at` shows that it still needs a run.
/// It does not if another controller was in charge, or if a backfill that has been dropped may have done the work.
fn is_known_to_be_lost(at: WallTime, history: &History) -> bool {
    history.scheduling.observed.is_none() && history.log.trimmed_ends.requested < Some(at)
}

//! Infers what happened at the scheduled times of which there is no record: no history entry, no Job and no mention in
//! the status. It uses the current spec, the neighbouring runs and the CronJob's events. Begin with
//! [`Analysis::infer`].

use std::cmp::Reverse;

use chrono::{DateTime, TimeDelta};

use super::analysis::Analysis;
use super::job_queue;
use crate::model::{LONGEST_ADMISSION, Reason, SkipCause, WallTime, earlier_of, later_of};
use crate::plan::{PendingRuns, RunHold};
use crate::query::{AsOf, CronJobSnapshot, Evidence, Run, RunBy, RunOutcome, RunSource, text};

/// How many scheduled times are examined between two recorded runs.
pub(crate) const LONGEST_GAP: usize = 1500;
const SECOND: TimeDelta = TimeDelta::seconds(1);

/// Why a run has not started, and how that is known.
struct NoStart {
    cause: SkipCause,
    detail: Option<String>,
    source: RunSource,
}

impl NoStart {
    fn new(cause: impl Into<SkipCause>, detail: Option<&String>, source: RunSource) -> Self {
        Self { cause: cause.into(), detail: detail.cloned(), source }
    }

    fn into_run(self, at: WallTime, outcome: RunOutcome) -> Run {
        let Self { cause, detail, source } = self;
        let is_skipped = outcome == RunOutcome::Skipped;
        let mut message = text::cause(&cause, !is_skipped);
        if let Some(detail) = detail {
            message = format!("{message}: {detail}");
        }
        // During an outage, the reason is the one that a skip would get, so it applies only to a skipped run.
        let has_reason = is_skipped || cause.no_leader_since.is_none();
        Run {
            reason: has_reason.then(|| cause.reason.as_str().to_owned()),
            message: Some(message),
            blocked_by: cause.blocking_job().cloned(),
            waits_for: cause.upstream().cloned().into_iter().collect(),
            no_leader_since: cause.no_leader_since,
            ..Run::new(at, outcome, source)
        }
    }
}

impl CronJobSnapshot {
    /// All runs from the oldest recorded one up to now, newest first.
    pub(crate) fn runs(&self, as_of: AsOf, evidence: &Evidence) -> Vec<Run> {
        Analysis::new(self, as_of, evidence).runs()
    }

    /// The known runs of the manual run or backfill `id`, newest first.
    pub(crate) fn runs_of_request(&self, id: &str, as_of: AsOf, evidence: &Evidence) -> Vec<Run> {
        let analysis = Analysis::new(self, as_of, evidence);
        let mut runs = analysis.recorded.clone();
        runs.retain(|run| run.request.as_deref() == Some(id));
        runs
    }
}

impl Analysis<'_> {
    pub(in crate::query) fn runs(&self) -> Vec<Run> {
        let mut runs = self.recorded.clone();
        let Ok(pending_runs) = &self.pending_runs else { return runs };
        if self.has_other_times() {
            return runs;
        }
        for (newer, older) in self.scheduled().zip(self.scheduled().skip(1)) {
            let after = later_of(older.last_time(), self.history().edited_at());
            runs.extend(self.between(pending_runs, after, newer.scheduled_time));
        }
        if let Some(newest) = self.newest_unrecorded() {
            runs.extend(self.between(pending_runs, pending_runs.since(None), newest.scheduled_time));
            runs.push(newest);
        }
        // A remembered run is the last thing that has happened to its time, so it comes before the others of that time.
        runs.splice(..0, self.remembered_beside(&runs));
        runs.sort_by_key(|run| Reverse(run.scheduled_time));
        runs.into_iter().map(|run| self.with_outstanding(self.with_root_cause(run))).collect()
    }

    /// The run of the newest scheduled time that has passed, if there is no record of it.
    pub(crate) fn newest_unrecorded(&self) -> Option<Run> {
        self.unrecorded.get_or_init(|| self.infer_newest()).clone()
    }

    fn infer_newest(&self) -> Option<Run> {
        let pending_runs = self.pending_runs.as_ref().ok()?;
        let at = pending_runs.newest()?;
        if self.is_recorded(at) {
            return None;
        }
        let run = self.with_root_cause(self.infer(pending_runs, at));
        // These two reasons hold even if another controller reads the schedule in another time zone.
        let is_certain = matches!(run.skip_reason(), Some(Reason::CreateFailed | Reason::Suspended));
        (is_certain || !self.has_other_times()).then_some(run)
    }

    pub(crate) fn is_recorded(&self, at: WallTime) -> bool {
        self.scheduled().any(|run| run.covers(at))
    }

    /// Infers the unrecorded runs strictly between two times. Consecutive runs with the same outcome and message become
    /// one range.
    fn between(&self, pending_runs: &PendingRuns, after: WallTime, before: WallTime) -> Vec<Run> {
        let mut times = pending_runs.times_after(after).take_while(|at| *at < before);
        let mut ranges: Vec<Run> = Vec::new();
        for at in times.by_ref().take(LONGEST_GAP) {
            if self.is_recorded(at) {
                continue;
            }
            let run = self.infer(pending_runs, at);
            match ranges.last_mut() {
                Some(last) if last.outcome == run.outcome && last.message == run.message => {
                    last.through = Some(at);
                    last.count += 1;
                }
                _ => ranges.push(run),
            }
        }
        // The times beyond the limit are added to the last range without being examined or counted.
        if let Some(next) = times.next()
            && let Some(last) = ranges.last_mut()
        {
            let rest = pending_runs.times().missed(next, before - SECOND, self.zone).ok();
            last.through = Some(rest.and_then(|missed| missed.newest).unwrap_or(next));
            last.count_is_lower_bound = true;
        }
        ranges
    }

    /// Infers the run of the scheduled time `at`, of which there is no record.
    pub(crate) fn infer(&self, pending_runs: &PendingRuns, at: WallTime) -> Run {
        let has_later_job = self.scheduled().any(|run| run.job_name.is_some() && run.scheduled_time > at);
        if (has_later_job || self.has_left_history(at))
            && at <= pending_runs.since(None)
            && let Some(remembered) = self.remembered_run(at)
        {
            return remembered;
        }
        let (outcome, no_start) = if pending_runs.start_time(at) > self.now {
            (RunOutcome::Upcoming, self.configured(pending_runs, at))
        } else if has_later_job || self.has_left_history(at) {
            let no_start = self.past_no_start(pending_runs, at);
            // Without a known reason, the run may have had a Job that is deleted by now.
            let is_unknown = has_later_job && no_start.is_none();
            (if is_unknown { RunOutcome::Unknown } else { RunOutcome::Skipped }, no_start)
        } else {
            let can_start = self.can_still_start(pending_runs, at);
            let no_start = self.recent_no_start(pending_runs, at, can_start);
            if !can_start && no_start.is_none() && self.may_be_in_admission(pending_runs, at) {
                (RunOutcome::Waiting, None)
            } else if !can_start {
                (RunOutcome::Skipped, no_start)
            } else if no_start.is_none() && pending_runs.held_by_freeze_until(self.now).is_some() {
                let message = Some(text::WAITS_FOR_FREEZE.to_owned());
                return Run { message, ..Run::new(at, RunOutcome::Waiting, RunSource::Inferred) };
            } else if no_start.is_none() && pending_runs.is_frozen(self.now) {
                (RunOutcome::Skipped, Some(NoStart::new(Reason::Calendar, None, RunSource::Inferred)))
            } else {
                (RunOutcome::Waiting, no_start)
            }
        };
        match no_start {
            Some(no_start) => no_start.into_run(at, outcome),
            None => {
                let message = self.message_without_reason(at, outcome).map(str::to_owned);
                let run = Run { message, ..Run::new(at, outcome, RunSource::Inferred) };
                if self.is_queued(&run) { Run { message: Some(job_queue::FOR_JOB.to_owned()), ..run } } else { run }
            }
        }
    }

    /// Whether the run history has dropped its entries up to the time `at`.
    fn has_left_history(&self, at: WallTime) -> bool {
        Some(at) <= self.history().log.trimmed_through
    }

    /// Whether the deadline has only just passed, so that a create which another controller sent in time may still
    /// succeed.
    fn may_be_in_admission(&self, pending_runs: &PendingRuns, at: WallTime) -> bool {
        let since_deadline = pending_runs.deadline_of(at).map(|deadline| self.now - deadline);
        self.snapshot.cronjob.controller != RunBy::Ours
            && pending_runs.newest() == Some(at)
            && since_deadline.is_some_and(|time| (TimeDelta::zero()..LONGEST_ADMISSION).contains(&time))
    }

    fn can_still_start(&self, pending_runs: &PendingRuns, at: WallTime) -> bool {
        self.candidate.is_some_and(|oldest| oldest <= at)
            && pending_runs.exclusion(at).is_none()
            && !self.cronjob.is_paused_after_failures()
    }

    /// Why a run did not start that later runs have followed. The current spec and annotations are not consulted,
    /// because they may have changed since.
    fn past_no_start(&self, pending_runs: &PendingRuns, at: WallTime) -> Option<NoStart> {
        self.suspended(pending_runs, at)
            .or_else(|| self.concurrent(pending_runs, at))
            .or_else(|| self.reported_miss(at))
    }

    /// Why a run has not started that is newer than every Job. The checks are in the order of precedence.
    fn recent_no_start(&self, pending_runs: &PendingRuns, at: WallTime, can_start: bool) -> Option<NoStart> {
        if let Some(configured) = self.configured(pending_runs, at) {
            return Some(configured);
        }
        if !can_start && let Some(suspended) = self.suspended(pending_runs, at) {
            return Some(suspended);
        }
        if let Some(outage) = self.outage(pending_runs, at, can_start) {
            return Some(outage);
        }
        if let Some(wait) = self.stored_wait(at) {
            return Some(NoStart::new(wait, None, RunSource::History));
        }
        if let Some(concurrent) = self.concurrent(pending_runs, at) {
            return Some(concurrent);
        }
        if let Some(rejected) = self.rejected(pending_runs, at) {
            return Some(rejected);
        }
        if can_start && let Some(wait) = self.implied_wait(at) {
            return Some(NoStart::new(wait, None, RunSource::Inferred));
        }
        self.reported_miss(at)
    }

    /// The message of a run for which no reason was found.
    fn message_without_reason(&self, at: WallTime, outcome: RunOutcome) -> Option<&'static str> {
        match outcome {
            RunOutcome::Upcoming => None,
            RunOutcome::Unknown if self.has_left_history(at) => {
                Some("It has left the run history, which keeps the last 10 entries and the last failure")
            }
            RunOutcome::Unknown => Some("No record remains; it may have run and its Job been deleted"),
            RunOutcome::Waiting if self.snapshot.cronjob.controller == RunBy::Ours => Some(
                "No Job has been created yet. No policy holds the run, so the request may be queued or waiting for \
                 the API server",
            ),
            RunOutcome::Waiting => Some("No Job has been created yet, and nothing visible prevents it"),
            _ => Some("No Job was created in time, and no record says why"),
        }
    }

    /// What in the current spec and annotations keeps `at` from starting.
    fn configured(&self, pending_runs: &PendingRuns, at: WallTime) -> Option<NoStart> {
        let (reason, detail) = match self.plan.hold() {
            Some(RunHold::Suspended) => (Reason::Suspended, None),
            Some(RunHold::PolicyProblem(error)) => (Reason::InvalidAnnotation, Some(error.to_string())),
            _ if self.snapshot.has_zero_deadline() => {
                (Reason::Deadline, Some("spec.startingDeadlineSeconds is 0".to_owned()))
            }
            Some(RunHold::Failures) => (Reason::Failures, None),
            _ => (pending_runs.exclusion(at)?, None),
        };
        let stored = self.history().scheduling.blocked.as_ref();
        let is_stored = stored.is_some_and(|blocked| blocked.cause.reason == reason && blocked.since <= at);
        Some(NoStart::new(reason, detail.as_ref(), if is_stored { RunSource::History } else { RunSource::Inferred }))
    }

    /// A stored suspension of an observed CronJob, if it overlaps the period in which the run could have started.
    fn suspended(&self, pending_runs: &PendingRuns, at: WallTime) -> Option<NoStart> {
        let suspension = self.history().reports.suspension.filter(|_| self.snapshot.is_observed())?;
        let overlaps =
            at <= suspension.until.unwrap_or(self.now) && suspension.since <= self.last_chance(pending_runs, at);
        overlaps.then(|| NoStart::new(Reason::Suspended, None, RunSource::History))
    }

    /// The controller's current outage, if it began before `at` or the run is still waiting. The reason is the one that
    /// the next leader will record if the run cannot start any more.
    fn outage(&self, pending_runs: &PendingRuns, at: WallTime, can_start: bool) -> Option<NoStart> {
        let since = self.snapshot.no_leader_since().filter(|since| can_start || *since < at)?;
        let reason = if Some(at) <= pending_runs.window() { Reason::Deadline } else { Reason::Superseded };
        Some(NoStart::new(SkipCause { no_leader_since: Some(since), ..reason.into() }, None, RunSource::Inferred))
    }

    /// The time up to which the run could have started.
    fn last_chance(&self, pending_runs: &PendingRuns, at: WallTime) -> WallTime {
        earlier_of(self.now, self.closes_at(pending_runs, at))
    }

    /// When it is too late to start the run: at the start of the next run or at the starting deadline, whichever is
    /// first.
    pub(crate) fn closes_at(&self, pending_runs: &PendingRuns, at: WallTime) -> Option<WallTime> {
        let deadline = pending_runs.deadline_of(at);
        match pending_runs.times_after(at).next() {
            Some(next) => Some(earlier_of(pending_runs.start_time(next), deadline)),
            None => deadline,
        }
    }

    /// `concurrencyPolicy: Forbid` or `max-active`, if other Jobs were active for as long as the run could have
    /// started.
    fn concurrent(&self, pending_runs: &PendingRuns, at: WallTime) -> Option<NoStart> {
        let cause = self.at_capacity(pending_runs.start_time(at), self.last_chance(pending_runs, at))?;
        Some(NoStart::new(cause, None, RunSource::Inferred))
    }

    /// The concurrency limit as a cause, if the same Jobs exhausted it all the time from `from` to `to`.
    pub(in crate::query) fn at_capacity(&self, from: WallTime, to: WallTime) -> Option<SkipCause> {
        let active = self.recorded.iter().rev().filter(|run| self.was_active_throughout(run, from, to));
        self.plan.blocker(active.filter_map(|run| run.job_name.as_deref()))
    }

    /// Whether `run` counted against the concurrency limit all the time from `from` to `to`.
    fn was_active_throughout(&self, run: &Run, from: WallTime, to: WallTime) -> bool {
        let is_listed = || self.cronjob.status.active.iter().any(|job| Some(&*job.name) == run.job_name.as_deref());
        match run.outcome {
            // A Job that timed out stays in `status.active` until its Pods have ended.
            RunOutcome::Running | RunOutcome::TimedOut if is_listed() => run.created() <= from || to == self.now,
            // A Job that `status.active` does not list blocks nothing.
            RunOutcome::Running => false,
            _ => {
                let Some(duration_s) = run.duration_seconds else { return false };
                let end = run.created() + TimeDelta::seconds(duration_s.into());
                // A manual Job counts only if the history tracks its request, which excludes `kubectl create job`.
                let is_counted = run.request.as_ref().is_none_or(|id| self.history().progress(id).is_some());
                is_counted && run.created() <= from && end >= to
            }
        }
    }

    /// A failed attempt to create the Job.
    fn rejected(&self, pending_runs: &PendingRuns, at: WallTime) -> Option<NoStart> {
        let history = self.history();
        if let Some(error) = history.scheduling.create_error.as_ref().filter(|error| error.at == at) {
            return Some(NoStart::new(Reason::CreateFailed, Some(&error.message), RunSource::History));
        }
        let name = crate::model::job_name(&self.cronjob.key.name, at);
        if let Some(blocked) = &history.scheduling.blocked
            && blocked.cause.reason == Reason::NameTaken
            && blocked.cause.job_name.as_deref() == Some(name.as_str())
        {
            return Some(NoStart::new(blocked.cause.clone(), None, RunSource::History));
        }
        let end = self.last_chance(pending_runs, at);
        let event = self.evidence.events(&self.cronjob.uid, "FailedCreate").find(|event| event.overlaps(at, end))?;
        Some(NoStart::new(Reason::CreateFailed, Some(&event.message.rejection()), RunSource::Event))
    }

    /// A missed starting deadline, if a `MissSchedule` event names the time `at`.
    fn reported_miss(&self, at: WallTime) -> Option<NoStart> {
        let mut events = self.evidence.events(&self.cronjob.uid, "MissSchedule");
        let is_reported = events.any(|event| missed_time(event.message.unmasked()) == Some(at));
        is_reported.then(|| NoStart::new(Reason::Deadline, None, RunSource::Event))
    }
}

/// The scheduled time at the end of the message of a `MissSchedule` event.
fn missed_time(message: &str) -> Option<WallTime> {
    let time = message.rsplit(": ").next()?;
    Some(DateTime::parse_from_rfc2822(time).ok()?.to_utc())
}

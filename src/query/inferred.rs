//! Conclusions about the scheduled times that have left no trace.

use std::cmp::Reverse;

use chrono::{DateTime, TimeDelta};

use super::analysis::Analysis;
use super::{AsOf, Controller, Evidence, Outcome, Run, Source, Subject, text};
use crate::model::{Cause, Reason, WallTime};
use crate::plan::{Agenda, Hold};

/// The scheduled times that are examined between two recorded runs.
pub(super) const LONGEST_GAP: usize = 1500;
const SECOND: TimeDelta = TimeDelta::seconds(1);

struct Obstacle {
    cause: Cause,
    detail: Option<String>,
    source: Source,
}

impl Obstacle {
    fn new(cause: impl Into<Cause>, detail: Option<&String>, source: Source) -> Self {
        Self { cause: cause.into(), detail: detail.cloned(), source }
    }
}

impl Subject {
    /// All runs from the oldest one with a trace up to now, newest first.
    pub(crate) fn runs(&self, as_of: AsOf, evidence: &Evidence) -> Vec<Run> {
        Analysis::new(self, as_of, evidence).runs()
    }
}

impl Analysis<'_> {
    pub(super) fn runs(&self) -> Vec<Run> {
        let mut runs = self.recorded.clone();
        let Some(agenda) = self.agenda.as_ref().ok().filter(|_| !self.has_other_times()) else { return runs };
        let edited = self.history().cutoff.map(|(cutoff, _)| cutoff.at);
        for (newer, older) in self.scheduled().zip(self.scheduled().skip(1)) {
            let after = edited.into_iter().fold(older.last_time(), WallTime::max);
            runs.extend(self.between(agenda, after, newer.scheduled_time));
        }
        if let Some(newest) = self.newest_unrecorded() {
            runs.extend(self.between(agenda, agenda.since(None), newest.scheduled_time));
            runs.push(newest);
        }
        runs.sort_by_key(|run| Reverse(run.scheduled_time));
        runs.into_iter().map(|run| self.with_root_cause(run)).collect()
    }

    /// The newest scheduled time, if it has passed without a trace.
    pub(super) fn newest_unrecorded(&self) -> Option<Run> {
        let agenda = self.agenda.as_ref().ok()?;
        let at = agenda.newest().filter(|at| !self.scheduled().any(|run| run.covers(*at)))?;
        let run = self.with_root_cause(self.infer(agenda, at));
        let is_certain = matches!(run.skip_reason(), Some(Reason::CreateFailed | Reason::Suspended));
        (is_certain || !self.has_other_times()).then_some(run)
    }

    /// Both ends are excluded. Neighbours with the same conclusion become one range.
    fn between(&self, agenda: &Agenda, after: WallTime, before: WallTime) -> Vec<Run> {
        let mut times = agenda.times_after(after).take_while(|at| *at < before);
        let mut ranges: Vec<Run> = Vec::new();
        for at in times.by_ref().take(LONGEST_GAP).filter(|at| !self.scheduled().any(|run| run.covers(*at))) {
            let run = self.infer(agenda, at);
            match ranges.last_mut().filter(|last| (last.outcome, &last.message) == (run.outcome, &run.message)) {
                Some(last) => (last.through, last.count) = (Some(at), last.count + 1),
                None => ranges.push(run),
            }
        }
        if let Some((next, last)) = times.next().zip(ranges.last_mut()) {
            let rest = agenda.times().missed(next, before - SECOND, self.zone).ok().and_then(|it| it.newest);
            (last.through, last.count_is_lower_bound) = (rest.or(Some(next)), true);
        }
        ranges
    }

    /// What can be said about the scheduled time `at`, which has no trace.
    pub(super) fn infer(&self, agenda: &Agenda, at: WallTime) -> Run {
        let started_later = self.scheduled().any(|run| run.job.is_some() && run.scheduled_time > at);
        let (outcome, obstacle) = if agenda.start_time(at) > self.now {
            (Outcome::Upcoming, self.configured(agenda, at))
        } else if started_later || Some(at) <= self.history().trimmed_through {
            // Today's configuration says nothing about that time.
            let obstacle = self.suspended(agenda, at).or_else(|| self.concurrent(agenda, at));
            let obstacle = obstacle.or_else(|| self.reported_miss(at));
            (if obstacle.is_some() || !started_later { Outcome::Skipped } else { Outcome::Unknown }, obstacle)
        } else {
            let can_start = self.candidate.is_some_and(|oldest| oldest <= at)
                && agenda.exclusion(at).is_none()
                && !self.cronjob.is_paused_after_failures();
            let obstacle = (self.configured(agenda, at))
                .or_else(|| self.suspended(agenda, at).filter(|_| !can_start))
                .or_else(|| self.outage(agenda, at, can_start))
                .or_else(|| Some(Obstacle::new(self.stored_wait(at)?, None, Source::History)))
                .or_else(|| self.concurrent(agenda, at))
                .or_else(|| self.rejected(agenda, at))
                .or_else(|| Some(Obstacle::new(can_start.then(|| self.implied_wait(at))??, None, Source::Inferred)))
                .or_else(|| self.reported_miss(at));
            (if can_start { Outcome::Waiting } else { Outcome::Skipped }, obstacle)
        };
        let Some(Obstacle { cause, detail, source }) = obstacle else {
            let message = match outcome {
                Outcome::Upcoming => None,
                Outcome::Unknown if Some(at) <= self.history().trimmed_through => {
                    Some("It has left the run history, which keeps the last 10 entries and the last failure")
                }
                Outcome::Unknown => Some("No record remains; it may have run and its Job been deleted"),
                Outcome::Waiting if self.subject.cronjob.controller == Controller::Ours => Some(
                    "No Job has been created yet. No policy holds the run, so the request may be queued or waiting for \
                     the API server",
                ),
                Outcome::Waiting => Some("No Job has been created yet, and nothing visible prevents it"),
                _ => Some("No Job was created in time, and no record says why"),
            };
            return Run { message: message.map(str::to_owned), ..Run::new(at, outcome, Source::Inferred) };
        };
        let message = text::cause(&cause, outcome != Outcome::Skipped);
        Run {
            reason: Some(cause.reason.as_str().to_owned())
                .filter(|_| outcome == Outcome::Skipped || cause.no_leader_since.is_none()),
            message: Some(detail.into_iter().fold(message, |message, detail| format!("{message}: {detail}"))),
            blocked_by: cause.blocking_job().cloned(),
            waits_for: cause.upstream().cloned().into_iter().collect(),
            no_leader_since: cause.no_leader_since,
            ..Run::new(at, outcome, source)
        }
    }

    /// What in the current spec and annotations keeps `at` from starting.
    fn configured(&self, agenda: &Agenda, at: WallTime) -> Option<Obstacle> {
        let (reason, detail) = match self.plan.hold() {
            Some(Hold::Suspended) => (Reason::Suspended, None),
            Some(Hold::Problem(error)) => (Reason::InvalidAnnotation, Some(error.to_string())),
            _ if self.subject.has_zero_deadline() => {
                (Reason::Deadline, Some("spec.startingDeadlineSeconds is 0".to_owned()))
            }
            Some(Hold::Failures) => (Reason::Failures, None),
            _ => (agenda.exclusion(at)?, None),
        };
        let is_stored = self.history().blocked.as_ref().is_some_and(|it| it.cause.reason == reason && it.since <= at);
        Some(Obstacle::new(reason, detail.as_ref(), if is_stored { Source::History } else { Source::Inferred }))
    }

    /// A suspension of an observed CronJob that has ended, and during which the run could have started.
    fn suspended(&self, agenda: &Agenda, at: WallTime) -> Option<Obstacle> {
        let suspension = self.history().suspension.filter(|_| self.subject.is_observed())?;
        let overlaps = at <= suspension.until.unwrap_or(self.now) && suspension.since <= self.last_chance(agenda, at);
        overlaps.then(|| Obstacle::new(Reason::Suspended, None, Source::History))
    }

    /// The current outage, if it began before `at` or the run is still waiting. The reason is the one that the next leader
    /// records if the run cannot start.
    fn outage(&self, agenda: &Agenda, at: WallTime, can_start: bool) -> Option<Obstacle> {
        let since = self.subject.no_leader_since().filter(|since| can_start || *since < at)?;
        let reason = if Some(at) <= agenda.window() { Reason::Deadline } else { Reason::Superseded };
        Some(Obstacle::new(Cause { no_leader_since: Some(since), ..reason.into() }, None, Source::Inferred))
    }

    /// The time up to which the run could have started.
    fn last_chance(&self, agenda: &Agenda, at: WallTime) -> WallTime {
        self.closes_at(agenda, at).into_iter().fold(self.now, WallTime::min)
    }

    /// The start of the next run, or the starting deadline.
    pub(super) fn closes_at(&self, agenda: &Agenda, at: WallTime) -> Option<WallTime> {
        agenda.times_after(at).take(1).map(|next| agenda.start_time(next)).chain(agenda.deadline_of(at)).min()
    }

    fn concurrent(&self, agenda: &Agenda, at: WallTime) -> Option<Obstacle> {
        let cause = self.at_capacity(agenda.start_time(at), self.last_chance(agenda, at))?;
        Some(Obstacle::new(cause, None, Source::Inferred))
    }

    /// The concurrency limit, if the same Jobs exhausted it all the time from `from` to `to`.
    pub(super) fn at_capacity(&self, from: WallTime, to: WallTime) -> Option<Cause> {
        let is_listed = |run: &Run| self.cronjob.status.active.iter().any(|job| Some(&*job.name) == run.job.as_deref());
        let blocks = |run: &&Run| match run.outcome {
            // A Job that timed out stays listed until its Pods have ended.
            Outcome::Running | Outcome::TimedOut if is_listed(run) => run.created() <= from || to == self.now,
            // A Job that the status does not list blocks nothing.
            Outcome::Running => false,
            _ => {
                let counted = run.request.as_ref().is_none_or(|id| self.history().progress(id).is_some());
                let end = run.duration_seconds.map(|seconds| run.created() + TimeDelta::seconds(seconds.into()));
                counted && run.created() <= from && end >= Some(to)
            }
        };
        self.plan.blocker(self.recorded.iter().rev().filter(blocks).filter_map(|run| run.job.as_deref()))
    }

    /// A failed attempt to create the Job.
    fn rejected(&self, agenda: &Agenda, at: WallTime) -> Option<Obstacle> {
        let history = self.history();
        if let Some(error) = history.create_error.as_ref().filter(|error| error.at == at) {
            return Some(Obstacle::new(Reason::CreateFailed, Some(&error.message), Source::History));
        }
        let name = crate::model::job_name(&self.cronjob.key.name, at);
        let is_taken = |cause: &&Cause| cause.reason == Reason::NameTaken && cause.job.as_deref() == Some(&name);
        if let Some(cause) = history.blocked.as_ref().map(|blocked| &blocked.cause).filter(is_taken) {
            return Some(Obstacle::new(cause.clone(), None, Source::History));
        }
        let end = self.last_chance(agenda, at);
        let event = self.evidence.events(&self.cronjob.uid, "FailedCreate").find(|it| it.overlaps(at, end))?;
        Some(Obstacle::new(Reason::CreateFailed, Some(&event.message), Source::Event))
    }

    fn reported_miss(&self, at: WallTime) -> Option<Obstacle> {
        let time_in = |message: &str| Some(DateTime::parse_from_rfc2822(message.rsplit(": ").next()?).ok()?.to_utc());
        let mut events = self.evidence.events(&self.cronjob.uid, "MissSchedule");
        events.any(|it| time_in(&it.message) == Some(at)).then(|| Obstacle::new(Reason::Deadline, None, Source::Event))
    }
}

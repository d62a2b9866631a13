//! The summary of a CronJob, and whether it needs attention.

use chrono::TimeDelta;

use super::analysis::Analysis;
use super::record::NOT_READY;
use super::{AsOf, Controller, Evidence, Health, Outcome, Run, Source, Subject, Summary, text};
use crate::api::wire;
use crate::model::{Policy, Reason, WallTime};
use crate::plan::Times;

/// How late a run may be before it is overdue. It covers a failover and a small clock skew.
pub(super) const GRACE: TimeDelta = TimeDelta::minutes(1);

/// How long a Job may be without a ready Pod. It covers a new node and an image pull.
const STARTUP: TimeDelta = TimeDelta::minutes(5);

/// Objects may be read well after `now` was taken.
const AHEAD: TimeDelta = TimeDelta::minutes(30);

impl Subject {
    pub(crate) fn summary(&self, as_of: AsOf) -> Summary {
        Analysis::new(self, as_of, &Evidence::default()).summary(self.starts(as_of).next())
    }
}

impl Analysis<'_> {
    pub(super) fn summary(&self, next_run: Option<WallTime>) -> Summary {
        let (cronjob, unrecorded) = (&self.cronjob, self.newest_unrecorded());
        let (health, message) = self.health(unrecorded.as_ref()).unzip();
        // A pause does not hide the last result.
        let runs = || unrecorded.iter().chain(&self.recorded);
        let last_run = runs().filter(|run| !run.is_deliberate()).rev().max_by_key(|run| run.last_time());
        Summary {
            api_version: wire(self.subject.cronjob.flavor).api_version,
            namespace: cronjob.key.namespace.clone(),
            name: cronjob.key.name.clone(),
            schedule: cronjob.schedule_text().to_owned(),
            time_zone: cronjob
                .spec
                .time_zone
                .as_deref()
                .filter(|_| self.agenda.is_err())
                .unwrap_or(self.zone.name())
                .to_owned(),
            controller: self.subject.cronjob.controller,
            health: health.unwrap_or(Health::Healthy),
            message,
            no_leader_since: self.subject.no_leader_since(),
            active: self.recorded.iter().filter(|run| run.outcome == Outcome::Running).count(),
            last_run: last_run.cloned(),
            last_successful_time: cronjob.status.last_successful_time,
            next_run,
            open_requests: cronjob.open_requests().map(|request| request.id.clone()).collect(),
        }
    }

    /// `None` if it is healthy.
    fn health(&self, unrecorded: Option<&Run>) -> Option<(Health, String)> {
        self.stopped()
            .or_else(|| self.invalid().map(|message| (Health::Invalid, message)))
            .or_else(|| self.paused())
            .or_else(|| Some((Health::Blocked, text::no_leader(self.subject.no_leader_since()?, self.now, self.zone))))
            .or_else(|| self.not_starting(unrecorded))
            .or_else(|| self.not_ready(STARTUP).map(|message| (Health::Blocked, message)))
            .or_else(|| self.always_replaced())
            .or_else(|| self.last_result())
            .or_else(|| self.not_ready(GRACE).map(|message| (Health::Unknown, message)))
    }

    fn stopped(&self) -> Option<(Health, String)> {
        let message = match &self.subject.cronjob.suspended_by {
            _ if self.cronjob.deleting => "It is being deleted".to_owned(),
            Some(manager) => format!("spec.suspend was set by {manager}"),
            None => self.cronjob.spec.suspend.then(|| "spec.suspend is true".to_owned())?,
        };
        Some((Health::Suspended, message))
    }

    fn invalid(&self) -> Option<String> {
        let agenda = match &self.agenda {
            Ok(agenda) => agenda,
            Err(error) => return Some(error.in_field()),
        };
        if matches!(agenda.times(), Times::Upstream(_)) && agenda.times_after(self.now).next().is_none() {
            return Some("spec.schedule matches no date".to_owned());
        }
        if self.subject.has_zero_deadline() {
            return Some("spec.startingDeadlineSeconds is 0, so the built-in controller starts no run".to_owned());
        }
        if self.cronjob.status.last_schedule_time > Some(self.now + AHEAD) {
            return Some("status.lastScheduleTime is in the future; no run starts before it".to_owned());
        }
        self.plan.errors().next().map(ToString::to_string)
    }

    fn paused(&self) -> Option<(Health, String)> {
        if self.cronjob.is_paused_after_failures() {
            return Some((Health::Failing, text::cause(&Reason::Failures.into(), true)));
        }
        let message = match self.agenda.as_ref().ok()?.bound(self.now)? {
            (Reason::NotAfter, _) => "The time in the annotation not-after has passed".to_owned(),
            (_, until) => format!("No run before {}", text::time(until, self.zone)),
        };
        Some((Health::Paused, message))
    }

    fn not_starting(&self, unrecorded: Option<&Run>) -> Option<(Health, String)> {
        let agenda = self.agenda.as_ref().ok()?;
        let newest = unrecorded.or(self.scheduled().next())?;
        let blocker_runs =
            || self.recorded.iter().any(|it| it.outcome == Outcome::Running && it.job == newest.blocked_by);
        if newest.cause().is_some() && (newest.outcome == Outcome::Waiting || blocker_runs()) {
            return Some((Health::Blocked, newest.message.clone()?));
        }
        let first = agenda.runs_after(agenda.since(None)).next().map(|at| agenda.start_time(at));
        let first = first.filter(|first| unrecorded.is_some() && *first + GRACE < self.now)?;
        // Our controller would have recorded a skip.
        if newest.outcome == Outcome::Waiting || self.subject.cronjob.controller == Controller::Ours {
            return Some((
                Health::Overdue,
                format!("A run was due {}, and none has started", text::relative(first, self.now)),
            ));
        }
        Some((Health::Missed, newest.message.clone()?))
    }

    /// The oldest Job without a ready Pod, if it is older than `age`.
    fn not_ready(&self, age: TimeDelta) -> Option<String> {
        let mut runs = self.recorded.iter().filter(|run| run.reason.as_deref() == Some(NOT_READY));
        let run = runs.rfind(|run| run.created() + age < self.now)?;
        Some(format!(
            "Job {} was created {}. {}",
            run.job.as_ref()?,
            text::relative(run.created(), self.now),
            run.message.as_ref()?
        ))
    }

    /// Another controller leaves no trace of the Jobs that it replaces.
    fn always_replaced(&self) -> Option<(Health, String)> {
        if self.cronjob.spec.policy != Policy::Replace || self.subject.cronjob.controller == Controller::Ours {
            return None;
        }
        let mut runs = self.scheduled();
        let running = runs.next().filter(|run| run.outcome == Outcome::Running)?;
        let known = runs
            .next()
            .map(Run::last_time)
            .max(self.cronjob.status.last_successful_time)
            .max(self.cronjob.creation_time)?;
        self.agenda.as_ref().ok()?.times_after(known).nth(1).filter(|second| *second < running.scheduled_time)?;
        Some((
            Health::Failing,
            "Its previous runs show no result; concurrencyPolicy Replace may be deleting them unfinished".to_owned(),
        ))
    }

    fn last_result(&self) -> Option<(Health, String)> {
        let newest = self.recorded.iter().filter(|run| !run.is_deliberate()).rev().max_by_key(|run| run.last_time())?;
        if newest.outcome == Outcome::Skipped {
            return Some((Health::Missed, newest.message.clone()?));
        }
        let last = self.recorded.iter().find(|run| run.job.is_some() && run.outcome != Outcome::Running)?;
        // A failed Job may outlive the successful ones after it.
        let ended = last.created() + TimeDelta::seconds(last.duration_seconds.unwrap_or(0).into());
        let is_outdated =
            last != newest && last.source != Source::Inferred && self.cronjob.status.last_successful_time > Some(ended);
        let health = match last.outcome {
            _ if is_outdated => return None,
            Outcome::Unknown => Health::Unknown,
            outcome => outcome.is_failure().then_some(Health::Failing)?,
        };
        let message = last.message.as_deref().unwrap_or("The last Job failed");
        Some(match self.history().consecutive_failures {
            count @ 2.. if health == Health::Failing => (health, format!("{count} failures in a row. {message}")),
            _ => (health, message.to_owned()),
        })
    }
}

//! The summary of a CronJob, and whether it needs attention.

use chrono::TimeDelta;

use super::analysis::Analysis;
use super::{AsOf, Controller, Evidence, Health, Outcome, Run, Source, Subject, Summary, text};
use crate::api::wire;
use crate::model::{Policy, Reason, WallTime};
use crate::plan::Times;

/// How late a run may be before it is overdue. It covers a failover and a small clock skew.
pub(super) const GRACE: TimeDelta = TimeDelta::minutes(1);

/// How long an obstacle may hold up a Job. Many pass by themselves within seconds.
pub(crate) const STUCK_AFTER: TimeDelta = TimeDelta::seconds(45);

/// Objects may be read well after `now` was taken.
const AHEAD: TimeDelta = TimeDelta::minutes(30);

/// Why a CronJob is not healthy.
pub(super) struct Concern<'a> {
    pub(super) health: Health,
    pub(super) message: String,
    /// The run with a Job that it is about.
    pub(super) run: Option<&'a Run>,
}

impl From<(Health, String)> for Concern<'_> {
    fn from((health, message): (Health, String)) -> Self {
        Self { health, message, run: None }
    }
}

impl Subject {
    pub(crate) fn summary(&self, as_of: AsOf, evidence: &Evidence) -> Summary {
        Analysis::new(self, as_of, evidence).summary(self.starts(as_of).next())
    }
}

impl Analysis<'_> {
    pub(super) fn summary(&self, next_run: Option<WallTime>) -> Summary {
        let (cronjob, unrecorded) = (&self.cronjob, self.newest_unrecorded());
        let concern = self.concern(unrecorded.as_ref());
        let cause = concern.as_ref().and_then(|concern| concern.run?.cause_kind()).map(str::to_owned);
        let is_explained = |run: &&Run| concern.as_ref().is_some_and(|it| run.message.as_ref() == Some(&it.message));
        let cause = cause.or_else(|| unrecorded.iter().chain(&self.recorded).find(is_explained)?.root_cause.clone());
        let (health, message) = concern.map(|concern| (concern.health, concern.message)).unzip();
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
            observed: self.subject.is_observed(),
            cause,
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
    pub(super) fn concern(&self, unrecorded: Option<&Run>) -> Option<Concern<'_>> {
        self.stopped()
            .or_else(|| self.invalid().map(|message| (Health::Invalid, message)))
            .or_else(|| self.paused())
            .or_else(|| Some((Health::Blocked, text::no_leader(self.subject.no_leader_since()?, self.now, self.zone))))
            .map(Concern::from)
            .or_else(|| self.held_up())
            .or_else(|| self.not_starting(unrecorded))
            .or_else(|| self.piling_up())
            .or_else(|| self.always_replaced().map(Concern::from))
            .or_else(|| self.last_result())
            .or_else(|| self.waiting(unrecorded))
            .or_else(|| self.unseen())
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

    fn not_starting(&self, unrecorded: Option<&Run>) -> Option<Concern<'_>> {
        let agenda = self.agenda.as_ref().ok()?;
        let newest = unrecorded.or(self.scheduled().next()).filter(|run| !run.is_routine_wait())?;
        let blocker = self.recorded.iter().find(|it| it.outcome == Outcome::Running && it.job == newest.blocked_by);
        if newest.skip_reason().is_some() && (newest.outcome == Outcome::Waiting || blocker.is_some()) {
            let cause = blocker.and_then(|run| run.cause.as_ref()).map(|cause| format!(". {cause}"));
            let message = newest.message.clone()? + &cause.unwrap_or_default();
            return Some(Concern { health: Health::Blocked, message, run: blocker });
        }
        let first = agenda.runs_after(agenda.since(None)).next().map(|at| agenda.start_time(at));
        let first = first.filter(|first| unrecorded.is_some() && *first + GRACE < self.now)?;
        // Our controller would have recorded a skip.
        if newest.outcome == Outcome::Waiting || self.subject.cronjob.controller == Controller::Ours {
            let message = format!("A run was due {}, and none has started", text::relative(first, self.now));
            return Some((Health::Overdue, message).into());
        }
        Some((Health::Missed, newest.message.clone()?).into())
    }

    /// Another controller leaves no trace of the Jobs that it replaces.
    fn always_replaced(&self) -> Option<(Health, String)> {
        if self.cronjob.spec.policy != Policy::Replace
            || self.subject.cronjob.controller == Controller::Ours
            || self.subject.is_observed()
        {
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

    fn last_result(&self) -> Option<Concern<'_>> {
        let newest = self.recorded.iter().filter(|run| !run.is_deliberate()).rev().max_by_key(|run| run.last_time())?;
        if newest.outcome == Outcome::Skipped {
            return Some((Health::Missed, newest.message.clone()?).into());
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
        let message = match self.history().consecutive_failures {
            count @ 2.. if health == Health::Failing => format!("{count} failures in a row. {message}"),
            _ => message.to_owned(),
        };
        Some(Concern { health, message, run: Some(last) })
    }
}

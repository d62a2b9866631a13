//! A run as the commands show it and the assessment reads it. Its serialized form is part of `-o json` and `-o yaml`.

use std::sync::Arc;

use chrono::TimeDelta;
use serde::Serialize;

use crate::api::WireDiagnosis;
use crate::model::{Diagnosis, Reason, RunKey, WallTime, unix_minutes};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum Outcome {
    /// Its start time has not come.
    Upcoming,
    /// It is due and can still start.
    Waiting,
    Running,
    Succeeded,
    Failed,
    TimedOut,
    Replaced,
    Skipped,
    Unknown,
}

/// What a statement about a run rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Source {
    History,
    Job,
    Event,
    /// Concluded from the current spec and status.
    Inferred,
}

/// One run, or consecutive scheduled times with the same outcome.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Run {
    pub(crate) scheduled_time: WallTime,
    /// The last scheduled time of a range.
    pub(crate) through: Option<WallTime>,
    pub(crate) count: u32,
    pub(crate) count_is_lower_bound: bool,
    pub(crate) outcome: Outcome,
    /// One word, such as `Forbid` or `BackoffLimitExceeded`.
    pub(crate) reason: Option<String>,
    /// The reason as a sentence.
    pub(crate) message: Option<String>,
    pub(crate) job: Option<Arc<str>>,
    pub(crate) blocked_by: Option<Arc<str>>,
    /// The upstream that it waits or waited for, then the one that this waits for, and so on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) waits_for: Vec<Arc<str>>,
    /// In one word, what is wrong with the last of them or with the holders of its pool.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) root_cause: Option<String>,
    /// When the outage began that keeps or kept it from starting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) no_leader_since: Option<WallTime>,
    /// The id of a manual run or a backfill.
    pub(crate) request: Option<Arc<str>>,
    pub(crate) delay_seconds: Option<u32>,
    /// Until now, if it is running.
    pub(crate) duration_seconds: Option<u32>,
    /// From the creation of the Job to the start of its first container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) start_seconds: Option<u32>,
    /// Why it failed. If it is running: what holds it up, or why its last attempt failed.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "serialize_cause")]
    pub(crate) cause: Option<Diagnosis>,
    pub(crate) source: Source,
    /// Its outcome is `Running`, but no container has started.
    #[serde(skip)]
    pub(crate) is_pending: bool,
}

fn serialize_cause<S: serde::Serializer>(cause: &Option<Diagnosis>, serializer: S) -> Result<S::Ok, S::Error> {
    cause.as_ref().map(WireDiagnosis::of).serialize(serializer)
}

impl Run {
    /// The reason of a run whose Job was stuck, and was deleted.
    pub(crate) const DELETED_STUCK: &str = "DeletedWhileStuck";

    pub(crate) fn new(scheduled_time: WallTime, outcome: Outcome, source: Source) -> Self {
        let (through, reason, message, job, blocked_by, request, delay_seconds, duration_seconds) = Default::default();
        Self {
            scheduled_time,
            through,
            count: 1,
            count_is_lower_bound: false,
            outcome,
            reason,
            message,
            job,
            blocked_by,
            waits_for: Vec::new(),
            root_cause: None,
            no_leader_since: None,
            request,
            delay_seconds,
            duration_seconds,
            start_seconds: None,
            cause: None,
            source,
            is_pending: false,
        }
    }

    /// Its outcome for people. JSON keeps `Running` for a Job whose Pods have not started.
    pub(crate) fn outcome_text(&self) -> String {
        if self.is_pending { "Pending".to_owned() } else { self.outcome.to_string() }
    }

    pub(crate) fn last_time(&self) -> WallTime {
        self.through.unwrap_or(self.scheduled_time)
    }

    /// Scheduled times in the same minute are the same run.
    pub(crate) fn covers(&self, at: WallTime) -> bool {
        (unix_minutes(self.scheduled_time)..=unix_minutes(self.last_time())).contains(&unix_minutes(at))
    }

    /// For a range, that of its last time.
    pub(crate) fn key(&self) -> RunKey {
        let job = self.request.as_ref().and(self.job.clone());
        RunKey { at: self.last_time(), request: self.request.clone(), job }
    }

    /// Whether it is the run with this `key`, or a range that has it.
    pub(crate) fn is(&self, key: &RunKey) -> bool {
        if self.through.is_some() { key.request.is_none() && self.covers(key.at) } else { self.key().is_same(key) }
    }

    pub(crate) fn was_deleted_stuck(&self) -> bool {
        self.reason.as_deref() == Some(Self::DELETED_STUCK)
    }

    /// When its Job was created; the scheduled time if that is unknown.
    pub(crate) fn created(&self) -> WallTime {
        self.scheduled_time + TimeDelta::seconds(self.delay_seconds.unwrap_or(0).into())
    }

    /// When its Job ended, if that is known.
    pub(crate) fn ended(&self) -> Option<WallTime> {
        let duration_s = self.duration_seconds.filter(|_| self.outcome != Outcome::Running)?;
        Some(self.created() + TimeDelta::seconds(duration_s.into()))
    }

    /// The kind of its cause, if that says more than the Job does.
    pub(crate) fn cause_kind(&self) -> Option<&'static str> {
        self.cause.as_ref().filter(|cause| cause.is_specific()).map(|cause| cause.kind.as_str())
    }

    /// The termination message of its failure, or an excerpt of the log. It may hold secrets.
    pub(crate) fn output(&self) -> Option<&str> {
        self.cause.as_ref()?.termination_message.as_deref()
    }

    /// The cause, or else the reason, in one word.
    pub(crate) fn label(&self) -> Option<&str> {
        self.cause_kind().or(self.reason.as_deref())
    }

    /// Why it has no Job, if it has none.
    pub(crate) fn skip_reason(&self) -> Option<Reason> {
        self.reason.as_deref().filter(|_| self.job.is_none()).and_then(Reason::parse)
    }

    /// Whether it waits for other CronJobs, and nothing is known to be wrong with them.
    pub(crate) fn is_routine_wait(&self) -> bool {
        self.is_waiting_for_others() && self.root_cause.is_none()
    }

    pub(crate) fn is_waiting_for_others(&self) -> bool {
        self.outcome == Outcome::Waiting && self.skip_reason().is_some_and(Reason::is_coordination)
    }

    /// Whether a user asked for it not to start.
    pub(crate) fn is_deliberate(&self) -> bool {
        self.skip_reason().is_some_and(Reason::is_wanted)
    }

    pub(crate) fn is_problem(&self) -> bool {
        self.outcome.is_failure() || self.outcome == Outcome::Skipped && !self.is_deliberate()
    }
}

impl Outcome {
    pub(crate) fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::TimedOut | Self::Replaced)
    }
}

macro_rules! display_as_serialized {
    ($($name:ty),*) => {$(
        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                self.serialize(f)
            }
        }
    )*};
}

pub(crate) use display_as_serialized;

display_as_serialized!(Outcome, Source);

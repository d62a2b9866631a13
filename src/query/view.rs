//! The results of queries. Their serialized form is the output of `-o json` and `-o yaml`.

use std::sync::Arc;

use chrono::TimeDelta;
use serde::Serialize;

use crate::api::WireDiagnosis;
use crate::client::Controller;
use crate::model::{Diagnosis, Reason, WallTime, unix_minutes};

/// In the order of urgency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) enum Health {
    /// Its schedule, deadline or annotations let no run start.
    Invalid,
    /// A run is due, and nothing visible keeps it from starting.
    Overdue,
    Blocked,
    Failing,
    /// Its newest run was skipped, and no policy asked for that.
    Missed,
    Suspended,
    Paused,
    /// A run waits for its pool or an upstream, and those make progress.
    Waiting,
    /// The result of its newest run cannot be seen.
    Unknown,
    Healthy,
}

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
}

fn serialize_cause<S: serde::Serializer>(cause: &Option<Diagnosis>, serializer: S) -> Result<S::Ok, S::Error> {
    cause.as_ref().map(WireDiagnosis::of).serialize(serializer)
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Summary {
    pub(crate) api_version: &'static str,
    pub(crate) namespace: Arc<str>,
    pub(crate) name: Arc<str>,
    pub(crate) schedule: String,
    pub(crate) time_zone: String,
    pub(crate) controller: Controller,
    /// Another controller runs it, and ours has recorded its runs.
    pub(crate) observed: bool,
    pub(crate) health: Health,
    /// The diagnosis behind `message` in one word, such as `OOMKilled`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cause: Option<String>,
    /// Why it is not healthy.
    pub(crate) message: Option<String>,
    /// Set while our controller is in charge and its Lease shows no leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) no_leader_since: Option<WallTime>,
    pub(crate) active: usize,
    /// The newest run that is due, active or over.
    pub(crate) last_run: Option<Run>,
    pub(crate) last_successful_time: Option<WallTime>,
    /// The next start time, with jitter.
    pub(crate) next_run: Option<WallTime>,
    /// The ids of manual runs and backfills that have runs left to start.
    pub(crate) open_requests: Vec<Arc<str>>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Explanation {
    pub(crate) cron_job: Summary,
    pub(crate) run: Option<Run>,
    /// The newest other run that failed or was missed, unless a time was asked for.
    pub(crate) last_problem: Option<Run>,
    /// What to do.
    pub(crate) advice: Vec<Advice>,
    /// What is assumed or unknown.
    pub(crate) notes: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Advice {
    pub(crate) text: String,
    /// It contains only names that the API server has validated, so it is safe to paste.
    pub(crate) command: Option<String>,
    /// Whether `command` is one of this program, or else of kubectl. [`Explanation::with_invocation`] adds the program.
    #[serde(skip)]
    pub(super) is_own: bool,
}

impl Run {
    pub(super) fn new(scheduled_time: WallTime, outcome: Outcome, source: Source) -> Self {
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
        }
    }

    pub(crate) fn last_time(&self) -> WallTime {
        self.through.unwrap_or(self.scheduled_time)
    }

    /// Scheduled times in the same minute are the same run.
    pub(super) fn covers(&self, at: WallTime) -> bool {
        (unix_minutes(self.scheduled_time)..=unix_minutes(self.last_time())).contains(&unix_minutes(at))
    }

    /// When its Job was created; the scheduled time if that is unknown.
    pub(crate) fn created(&self) -> WallTime {
        self.scheduled_time + TimeDelta::seconds(self.delay_seconds.unwrap_or(0).into())
    }

    /// The kind of its cause, if that says more than the Job does.
    pub(crate) fn cause_kind(&self) -> Option<&'static str> {
        self.cause.as_ref().filter(|cause| cause.is_specific()).map(|cause| cause.kind.as_str())
    }

    /// The cause, or else the reason, in one word.
    pub(crate) fn label(&self) -> Option<&str> {
        self.cause_kind().or(self.reason.as_deref())
    }

    /// Why it has no Job, if it has none.
    pub(super) fn skip_reason(&self) -> Option<Reason> {
        self.reason.as_deref().filter(|_| self.job.is_none()).and_then(Reason::parse)
    }

    /// Whether it waits for other CronJobs, and nothing is known to be wrong with them.
    pub(super) fn is_routine_wait(&self) -> bool {
        self.is_waiting_for_others() && self.root_cause.is_none()
    }

    pub(crate) fn is_waiting_for_others(&self) -> bool {
        self.outcome == Outcome::Waiting && self.skip_reason().is_some_and(Reason::is_wait)
    }

    /// Whether a user asked for it not to start.
    pub(super) fn is_deliberate(&self) -> bool {
        self.skip_reason().is_some_and(Reason::is_wanted)
    }

    pub(super) fn is_problem(&self) -> bool {
        self.outcome.is_failure() || self.outcome == Outcome::Skipped && !self.is_deliberate()
    }
}

impl Outcome {
    pub(crate) fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::TimedOut | Self::Replaced)
    }
}

impl Health {
    pub(crate) fn is_unhealthy(self) -> bool {
        self <= Self::Missed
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

display_as_serialized!(Health, Outcome, Source, Controller);

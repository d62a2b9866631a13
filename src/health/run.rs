//! [`Run`]: one run of a CronJob, as the commands show it and the health assessment reads it. Its serialized form is
//! part of the output of `-o json` and `-o yaml`.

use std::sync::Arc;

use chrono::TimeDelta;
use serde::Serialize;

use crate::api::WireDiagnosis;
use crate::model::{Diagnosis, History, Reason, RunKey, WallTime, unix_minutes};

/// The current state of a run, or its final result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum RunOutcome {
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

/// Where the information about a run comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum RunSource {
    History,
    Job,
    Event,
    /// It was inferred from the current spec and status.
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
    /// Whether the range was too long to count all its scheduled times.
    pub(crate) count_is_lower_bound: bool,
    pub(crate) outcome: RunOutcome,
    /// One word, such as `Forbid` or `BackoffLimitExceeded`.
    pub(crate) reason: Option<String>,
    /// The reason as a sentence.
    pub(crate) message: Option<String>,
    #[serde(rename = "job")]
    pub(crate) job_name: Option<Arc<str>>,
    /// The Job that keeps or kept the run from starting.
    pub(crate) blocked_by: Option<Arc<str>>,
    /// The upstream CronJob (annotation `after`) that the run waits or waited for, then the one that this upstream
    /// waits for, and so on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) waits_for: Vec<Arc<str>>,
    /// In one word, what is wrong with the last of those upstreams, or with the Jobs that fill the run's pool.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) root_cause: Option<String>,
    /// Without a `root_cause`: when the wait for the upstream has lasted too long.
    #[serde(skip)]
    pub(crate) routine_until: Option<WallTime>,
    /// When the controller outage began that keeps or kept the run from starting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) no_leader_since: Option<WallTime>,
    /// The id of a manual run or a backfill.
    pub(crate) request: Option<Arc<str>>,
    /// From the scheduled time to the creation of the Job.
    pub(crate) delay_seconds: Option<u32>,
    /// From the creation of the Job to its end, or until now if it is running.
    pub(crate) duration_seconds: Option<u32>,
    /// From the creation of the Job to the start of its first container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) start_seconds: Option<u32>,
    /// Why the run failed. For a running one, what keeps it from making progress, or why its last attempt failed.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "serialize_cause")]
    pub(crate) cause: Option<Diagnosis>,
    /// How many of its scheduled times are outstanding now. It is 0 if the run failed or was missed, and its time needs
    /// a run of its own but is not owed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) outstanding: Option<u32>,
    pub(crate) source: RunSource,
    /// Whether the outcome is `Running` although no container has started.
    #[serde(skip)]
    pub(crate) is_pending: bool,
}

fn serialize_cause<S: serde::Serializer>(cause: &Option<Diagnosis>, serializer: S) -> Result<S::Ok, S::Error> {
    cause.as_ref().map(WireDiagnosis::of).serialize(serializer)
}

impl Run {
    /// The reason of a run whose Job was stuck, and was deleted.
    pub(crate) const DELETED_STUCK: &str = "DeletedWhileStuck";
    /// The `reason` of another run that counts as failed because its Job was deleted before it finished.
    pub(crate) const DELETED_UNFINISHED: &str = "DeletedUnfinished";
    /// The `reason` of a run of which only the outstanding time is known.
    pub(crate) const OUTSTANDING: &str = "Outstanding";
    /// The `reason` of a run of which only the dismissal of its time is known.
    pub(crate) const DISMISSED: &str = "Dismissed";
    /// The `reason` of a time that may never have been scheduled, and has had no backfill that is known.
    pub(crate) const UNRECORDED: &str = "Unrecorded";

    pub(crate) fn new(scheduled_time: WallTime, outcome: RunOutcome, source: RunSource) -> Self {
        Self {
            scheduled_time,
            through: None,
            count: 1,
            count_is_lower_bound: false,
            outcome,
            reason: None,
            message: None,
            job_name: None,
            blocked_by: None,
            waits_for: Vec::new(),
            root_cause: None,
            routine_until: None,
            no_leader_since: None,
            request: None,
            delay_seconds: None,
            duration_seconds: None,
            start_seconds: None,
            cause: None,
            outstanding: None,
            source,
            is_pending: false,
        }
    }

    /// The outcome as users see it. For a Job whose Pods have not started this is `Pending`, while JSON keeps
    /// `Running`.
    pub(crate) fn outcome_text(&self) -> String {
        if self.is_pending { "Pending".to_owned() } else { self.outcome.to_string() }
    }

    pub(crate) fn last_time(&self) -> WallTime {
        self.through.unwrap_or(self.scheduled_time)
    }

    /// Whether `at` is this run's time or lies in this range. Scheduled times in the same minute are the same run.
    pub(crate) fn covers(&self, at: WallTime) -> bool {
        (unix_minutes(self.scheduled_time)..=unix_minutes(self.last_time())).contains(&unix_minutes(at))
    }

    /// The run of the time `at` within this range.
    pub(crate) fn only_at(&self, at: WallTime) -> Self {
        Self { scheduled_time: at, through: None, count: 1, count_is_lower_bound: false, ..self.clone() }
    }

    /// The key of the run. A range has the key of its last run.
    pub(crate) fn key(&self) -> RunKey {
        let job = if self.request.is_some() { self.job_name.clone() } else { None };
        RunKey { at: self.last_time(), request: self.request.clone(), job_name: job }
    }

    /// Whether this is the run with this `key`, or a range that contains it.
    pub(crate) fn is(&self, key: &RunKey) -> bool {
        if self.through.is_some() { key.request.is_none() && self.covers(key.at) } else { self.key().is_same(key) }
    }

    /// Whether `history` has an entry for it. A Job, `lastFailure` and the last miss outlive that entry.
    pub(crate) fn is_listed_in(&self, history: &History) -> bool {
        if self.outcome == RunOutcome::Skipped {
            return history.skipped_at(self.scheduled_time).is_some();
        }
        history.finished().any(|entry| self.is(&entry.key()))
    }

    pub(crate) fn was_deleted_unfinished(&self) -> bool {
        self.reason.as_deref() == Some(Self::DELETED_UNFINISHED)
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
        if self.outcome == RunOutcome::Running {
            return None;
        }
        Some(self.created() + TimeDelta::seconds(self.duration_seconds?.into()))
    }

    /// When its Job ended; its creation if that is unknown.
    pub(crate) fn ended_or_created(&self) -> WallTime {
        self.ended().unwrap_or(self.created())
    }

    /// Whether this is a success whose Job was created before that of `other`, and did not end after that one.
    pub(crate) fn has_succeeded_before(&self, other: &Self) -> bool {
        let is_first = self.created() < other.created() && self.ended_or_created() <= other.ended_or_created();
        self.outcome == RunOutcome::Succeeded && is_first
    }

    /// Whether this is a success for the scheduled time `at` that did not precede a Job which was `created` then.
    pub(crate) fn has_done_since(&self, at: WallTime, created: WallTime) -> bool {
        let is_since = self.created() >= created || self.ended() > Some(created);
        self.outcome == RunOutcome::Succeeded && self.scheduled_time == at && is_since
    }

    /// See [`Diagnosis::may_have_done_work`].
    pub(crate) fn may_have_done_work(&self) -> bool {
        self.cause.as_ref().is_some_and(Diagnosis::may_have_done_work)
    }

    /// The kind of its cause, if that gives more information than the Job's own status.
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
        if self.job_name.is_some() {
            return None;
        }
        Reason::parse(self.reason.as_deref()?)
    }

    /// Whether it waits for other CronJobs, and nothing is known to be wrong with them.
    pub(crate) fn is_routine_wait(&self) -> bool {
        self.is_waiting_for_others() && self.root_cause.is_none()
    }

    pub(crate) fn is_waiting_for_others(&self) -> bool {
        self.outcome == RunOutcome::Waiting && self.skip_reason().is_some_and(Reason::is_coordination)
    }

    /// Whether a user asked for it not to start: with a policy annotation, a suspension or an edit of the schedule.
    pub(crate) fn is_skipped_by_user(&self) -> bool {
        self.skip_reason().is_some_and(Reason::by_user)
    }

    /// Whether it failed or was missed.
    pub(crate) fn is_problem(&self) -> bool {
        self.outcome.is_failure() || (self.outcome == RunOutcome::Skipped && !self.is_skipped_by_user())
    }
}

impl RunOutcome {
    pub(crate) fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::TimedOut | Self::Replaced)
    }
}

/// Implements `Display` for enums without fields, so that they print as they serialize.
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

display_as_serialized!(RunOutcome, RunSource);

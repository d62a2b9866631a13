//! What the queries return to the commands and the dashboard. The serialized form of these types is the output of `-o
//! json` and `-o yaml`.

use std::sync::Arc;

use serde::Serialize;

use crate::client::RunBy;
use crate::diagnosis::Retry;
use crate::health::{Run, display_as_serialized};
use crate::model::{Health, WallTime};
use crate::query::{CurrentPause, Link, OutstandingTimes, PastDays, Problem, TimeState};

/// One CronJob with its health, as a row of a list shows it.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct CronJobSummary {
    pub(crate) api_version: &'static str,
    pub(crate) namespace: Arc<str>,
    pub(crate) name: Arc<str>,
    pub(crate) schedule: String,
    pub(crate) time_zone: String,
    pub(crate) controller: RunBy,
    /// Whether another controller runs it, and this one has recorded its runs.
    pub(crate) observed: bool,
    /// The names of its upstreams.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) after: Vec<Arc<str>>,
    #[serde(serialize_with = "serialize_health")]
    pub(crate) health: Health,
    /// The diagnosis behind `message` in one word, such as `OOMKilled`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cause: Option<String>,
    /// Why the last attempt of an active Job has failed, in one word, and what follows.
    #[serde(skip)]
    pub(in crate::query) failed_attempt: Option<(&'static str, Retry)>,
    /// Why it is not healthy.
    pub(crate) message: Option<String>,
    /// If it is unhealthy, the line of the stored output that most likely names the cause.
    #[serde(skip)]
    pub(in crate::query) stored_line: Option<String>,
    #[serde(skip)]
    pub(crate) problem: Option<Problem>,
    /// Set while our controller is in charge and its Lease shows no leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) no_leader_since: Option<WallTime>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) pause: Option<CurrentPause>,
    /// The number of runs whose Jobs have not ended.
    pub(crate) active: usize,
    /// The newest run that is due, active or over.
    pub(crate) last_run: Option<Run>,
    pub(crate) last_successful_time: Option<WallTime>,
    /// The next start time, with jitter.
    pub(crate) next_run: Option<WallTime>,
    /// The ids of manual runs and backfills that have runs left to start.
    pub(crate) open_requests: Vec<Arc<str>>,
    /// The scheduled times that are wanted and have had no success.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) outstanding: Option<OutstandingTimes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) last_30_days: Option<PastDays>,
}

/// The output of `kubectl cron explain`: one run, why it went as it did, and what to do.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Explanation {
    pub(crate) cron_job: CronJobSummary,
    pub(crate) run: Option<Run>,
    /// The present state of the scheduled time of `run`, if a past time was asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) state: Option<TimeState>,
    /// The newest other run that failed or was missed, unless a time was asked for.
    pub(crate) last_problem: Option<Run>,
    /// What to do.
    pub(crate) advice: Vec<Advice>,
    /// Whether the advice and the links belong to `last_problem`, because `run` is still running without a problem or
    /// was skipped on purpose.
    #[serde(skip)]
    pub(crate) is_about_last_problem: bool,
    /// Another run, whose Job blocks `run` or is stuck. The links lead to it.
    #[serde(skip)]
    pub(crate) active: Option<Run>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) links: Vec<Link>,
    /// What is assumed or unknown.
    pub(crate) notes: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Advice {
    pub(crate) text: String,
    /// A command to run. It contains only names that the API server has validated, so it is safe to paste.
    pub(crate) command: Option<String>,
    /// Whether `command` has arguments for this program, rather than for kubectl. [`Explanation::with_invocation`]
    /// prepends the program.
    #[serde(skip)]
    pub(in crate::query) is_own: bool,
}

impl CronJobSummary {
    /// What the user who has paused it has given as the reason.
    pub(crate) fn pause_reason(&self) -> Option<&str> {
        self.pause.as_ref()?.origin.reason.as_deref()
    }

    /// The line that most likely names the cause, of the log if that was read.
    pub(crate) fn error_line(&self) -> Option<String> {
        self.problem.as_ref().and_then(Problem::error_line).or_else(|| self.stored_line.clone())
    }
}

impl Explanation {
    /// The run that the advice is about.
    pub(crate) fn advised_run(&self) -> Option<&Run> {
        if self.is_about_last_problem { self.last_problem.as_ref() } else { self.run.as_ref() }
    }
}

fn serialize_health<S: serde::Serializer>(health: &Health, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(health.as_str())
}

display_as_serialized!(RunBy);

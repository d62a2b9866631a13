//! Builds merge patches with the statuses that the real `batch/v1` and Volcano Job controllers would write.

use serde_json::{Value, json};

use super::view::JobView;
use crate::model::{WallTime, timestamp};

/// Why a batch/v1 Job fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// Its Pods failed too often.
    Backoff,
    /// It ran longer than `activeDeadlineSeconds`.
    Deadline,
}

impl Failure {
    fn reason_and_message(self) -> (&'static str, &'static str) {
        match self {
            Self::Backoff => ("BackoffLimitExceeded", "Job has reached the specified backoff limit"),
            Self::Deadline => ("DeadlineExceeded", "Job was active longer than specified deadline"),
        }
    }
}

/// Returns `conditions` with the condition of type `kind` replaced or appended. `why` is its reason and message.
fn with_condition(conditions: &[Value], kind: &str, status: bool, why: (&str, &str), now: &str) -> Vec<Value> {
    let condition = json!({
        "type": kind,
        "status": if status { "True" } else { "False" },
        "reason": why.0,
        "message": why.1,
        "lastProbeTime": now,
        "lastTransitionTime": now,
    });
    let mut conditions = conditions.to_vec();
    match conditions.iter_mut().find(|other| other.get("type") == condition.get("type")) {
        Some(other) => *other = condition,
        None => conditions.push(condition),
    }
    conditions
}

/// The status of a `batch/v1` Job that has started `active` Pods. Once set, `startTime` stays until the Job is
/// suspended.
pub(super) fn started(job: &JobView, active: i64, now: WallTime) -> Value {
    let now = timestamp(now);
    let mut status = json!({
        "startTime": job.status.start_time.as_ref().unwrap_or(&now),
        "active": active,
        "ready": active,
        "terminating": 0,
        "uncountedTerminatedPods": {},
    });
    if job.has_condition("Suspended") {
        let resumed = ("JobResumed", "Job resumed");
        status["conditions"] = with_condition(&job.status.conditions, "Suspended", false, resumed, &now).into();
    }
    json!({ "status": status })
}

/// The status of a suspended `batch/v1` Job.
pub(super) fn suspended(job: &JobView, now: WallTime) -> Value {
    let why = ("JobSuspended", "Job suspended");
    let conditions = with_condition(&job.status.conditions, "Suspended", true, why, &timestamp(now));
    json!({ "status": { "startTime": null, "active": null, "ready": 0, "conditions": conditions } })
}

/// The two status writes that finish a `batch/v1` Job. The first has the Pod counts and `SuccessCriteriaMet` or
/// `FailureTarget`; the second adds `Complete` or `Failed`.
pub(super) fn ended(job: &JobView, active: i64, failure: Option<Failure>, now: WallTime) -> [Value; 2] {
    let now = timestamp(now);
    let (interim_type, end, why) = match failure {
        None => ("SuccessCriteriaMet", "Complete", ("CompletionsReached", "Reached expected number of succeeded pods")),
        Some(failure) => ("FailureTarget", "Failed", failure.reason_and_message()),
    };
    let counts = match failure {
        None => ("succeeded", job.spec.completions.unwrap_or(active)),
        Some(_) => ("failed", active.max(1)),
    };
    let first = with_condition(&job.status.conditions, interim_type, true, why, &now);
    let second = with_condition(&first, end, true, why, &now);
    let mut interim = json!({ "active": null, "ready": 0, "terminating": 0, "conditions": first });
    interim[counts.0] = counts.1.into();
    let mut terminal = json!({ "conditions": second });
    if failure.is_none() {
        // The API server rejects a `completionTime` before `startTime`, which a backward clock jump could produce.
        terminal["completionTime"] = Some(now).max(job.status.start_time.clone()).into();
    }
    [json!({ "status": interim }), json!({ "status": terminal })]
}

/// The phases of a Volcano Job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Pending,
    Running,
    Completed,
    Failed,
}

impl Phase {
    fn name(self) -> &'static str {
        match self {
            Self::Pending => "Pending",
            Self::Running => "Running",
            Self::Completed => "Completed",
            Self::Failed => "Failed",
        }
    }
}

/// The status of a Volcano Job that enters `phase`. All its Pods are in the same state.
pub(super) fn phase(job: &JobView, phase: Phase, pods: i64, now: WallTime) -> Value {
    let now = timestamp(now);
    let mut conditions = job.status.conditions.clone();
    conditions.push(json!({ "status": phase.name(), "lastTransitionTime": now }));
    let count = |of: Phase| if of == phase && pods > 0 { Value::from(pods) } else { Value::Null };
    json!({ "status": {
        "state": { "phase": phase.name(), "lastTransitionTime": now },
        "minAvailable": job.spec.min_available,
        "pending": count(Phase::Pending),
        "running": count(Phase::Running),
        "succeeded": count(Phase::Completed),
        "failed": count(Phase::Failed),
        "conditions": conditions,
    } })
}

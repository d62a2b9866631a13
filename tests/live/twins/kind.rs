//! The objects of the two CronJob APIs.

use serde_json::{Value, json};

use crate::support::installed::pod_template;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Kubernetes,
    Volcano,
}

impl Kind {
    pub(super) fn api_version(self) -> &'static str {
        match self {
            Self::Kubernetes => "batch/v1",
            Self::Volcano => "batch.volcano.sh/v1alpha1",
        }
    }

    pub(super) fn job_spec(self, ttl_s: Option<u32>) -> Value {
        let template = pod_template("run");
        match self {
            Self::Kubernetes => json!({"ttlSecondsAfterFinished": ttl_s, "template": template}),
            Self::Volcano => {
                let task = json!({"name": "main", "replicas": 1, "template": template});
                json!({"ttlSecondsAfterFinished": ttl_s, "minAvailable": 1, "tasks": [task]})
            }
        }
    }

    pub(super) fn has_finished(self, job: &Value) -> bool {
        match self {
            Self::Kubernetes => job["status"]["conditions"].is_array(),
            Self::Volcano => job["status"]["state"]["phase"].is_string(),
        }
    }

    /// The status of a `job` that finishes at `now`. No Job controller runs.
    pub(super) fn final_status(self, job: &Value, has_succeeded: bool, now: &str) -> Value {
        let started = &job["metadata"]["creationTimestamp"];
        let condition = |name: &str| json!({"type": name, "status": "True", "lastTransitionTime": now});
        match (self, has_succeeded) {
            (Self::Kubernetes, true) => {
                let conditions = [condition("SuccessCriteriaMet"), condition("Complete")];
                json!({"startTime": started, "completionTime": now, "succeeded": 1, "conditions": conditions})
            }
            (Self::Kubernetes, false) => {
                let conditions = [condition("FailureTarget"), condition("Failed")];
                json!({"startTime": started, "failed": 1, "conditions": conditions})
            }
            (Self::Volcano, true) => json!({"state": {"phase": "Completed", "lastTransitionTime": now}}),
            (Self::Volcano, false) => json!({"state": {"phase": "Failed", "lastTransitionTime": now}}),
        }
    }
}

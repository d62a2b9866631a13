//! The fields of a `batch/v1` or Volcano Job that the simulated Job controllers read.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

/// The API that a Job belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Flavor {
    /// batch/v1.
    Kubernetes,
    /// batch.volcano.sh/v1alpha1.
    Volcano,
}

impl Flavor {
    pub(super) fn group(self) -> &'static str {
        match self {
            Self::Kubernetes => "batch",
            Self::Volcano => "batch.volcano.sh",
        }
    }

    pub(super) fn version(self) -> &'static str {
        match self {
            Self::Kubernetes => "v1",
            Self::Volcano => "v1alpha1",
        }
    }
}

/// The state that a Job's spec currently asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DesiredState {
    Run,
    /// batch/v1: `parallelism` is 0, so the Job makes no progress.
    Wait,
    /// batch/v1: `suspend` is set.
    Suspend,
}

/// A Job, reduced to the fields that the simulation needs.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct JobView {
    pub(super) metadata: Metadata,
    pub(super) spec: Spec,
    pub(super) status: Status,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Metadata {
    pub(super) annotations: BTreeMap<String, String>,
    pub(super) deletion_timestamp: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Spec {
    pub(super) suspend: bool,
    pub(super) managed_by: Option<String>,
    pub(super) parallelism: Option<i64>,
    pub(super) completions: Option<i64>,
    pub(super) active_deadline_seconds: Option<u64>,
    pub(super) ttl_seconds_after_finished: Option<u64>,
    /// batch/v1: the Pod template. It is decoded only if Pods are simulated ([`JobView::template`]).
    template: Box<RawValue>,
    /// Volcano only.
    pub(super) tasks: Vec<Task>,
    pub(super) min_available: i64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Task {
    pub(super) replicas: i64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Status {
    pub(super) start_time: Option<String>,
    pub(super) completion_time: Option<String>,
    /// Kept as raw JSON, because the two APIs have different condition types.
    pub(super) conditions: Vec<Value>,
    pub(super) state: State,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct State {
    pub(super) phase: String,
}

impl JobView {
    /// Whether the Job has reached a terminal state.
    pub(super) fn finished(&self, flavor: Flavor) -> bool {
        match flavor {
            Flavor::Kubernetes => self.has_condition("Complete") || self.has_condition("Failed"),
            Flavor::Volcano => matches!(self.status.state.phase.as_str(), "Completed" | "Failed" | "Terminated"),
        }
    }

    /// Whether this is an aborted Volcano Job, which stays stopped until it is resumed.
    pub(super) fn aborted(&self) -> bool {
        self.status.state.phase == "Aborted"
    }

    pub(super) fn desired_state(&self, flavor: Flavor) -> DesiredState {
        match flavor {
            Flavor::Kubernetes if self.spec.suspend => DesiredState::Suspend,
            // A Job with zero completions can complete without any Pods.
            Flavor::Kubernetes if self.spec.parallelism == Some(0) && self.spec.completions != Some(0) => {
                DesiredState::Wait
            }
            Flavor::Kubernetes | Flavor::Volcano => DesiredState::Run,
        }
    }

    /// Whether `spec.managedBy` names a controller other than the built-in one.
    pub(super) fn managed_elsewhere(&self) -> bool {
        self.spec.managed_by.as_deref().is_some_and(|by| by != "kubernetes.io/job-controller")
    }

    /// Whether a batch/v1 condition is `True`.
    pub(super) fn has_condition(&self, kind: &str) -> bool {
        self.status
            .conditions
            .iter()
            .any(|c| c.get("type") == Some(&kind.into()) && c.get("status") == Some(&"True".into()))
    }

    /// The Pod template of a batch/v1 Job.
    pub(super) fn template(&self) -> Value {
        serde_json::from_str(self.spec.template.get()).unwrap_or_default()
    }

    /// Returns how many Pods run at the same time.
    pub(super) fn active(&self, flavor: Flavor) -> i64 {
        match flavor {
            Flavor::Kubernetes => {
                let parallelism = self.spec.parallelism.unwrap_or(1);
                self.spec.completions.map_or(parallelism, |completions| parallelism.min(completions))
            }
            Flavor::Volcano => self.spec.tasks.iter().map(|task| task.replicas).sum(),
        }
    }
}

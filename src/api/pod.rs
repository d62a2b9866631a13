//! Decodes Pods and Pod lists.
//!
//! [`WirePod`] and its parts mirror the `core/v1` types, with only the fields that this crate reads. The Job controller
//! converts it to a [`Pod`], and `crate::diagnosis` reads it directly to find out why a Pod failed.

use std::borrow::Cow;

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

use super::Meta;
use super::decode::{DecodeError, decode, decode_field, or_default};
use super::job_policy::condition_status;
use crate::model::{
    self, COMPLETION_INDEX, ClusterText, INDEX_FAILURE_COUNT, INDEX_IGNORED_FAILURE_COUNT, Pod, PodCondition, PodPhase,
    TRACKING_FINALIZER, Termination, WallTime,
};

/// Decodes one Pod from its JSON text.
///
/// # Errors
/// The text is not JSON, or a field that is read has the wrong type.
pub(crate) fn decode_pod(text: &str) -> Result<Pod, DecodeError> {
    WirePod::decode(text)?.into_model()
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct WirePod {
    #[serde(deserialize_with = "or_default")]
    pub(crate) metadata: Meta,
    #[serde(deserialize_with = "or_default")]
    pub(crate) spec: Spec,
    #[serde(deserialize_with = "or_default")]
    pub(crate) status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Spec {
    pub(crate) node_name: Option<Box<str>>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) restart_policy: Box<str>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) init_containers: Vec<Container>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) containers: Vec<Container>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) resources: Resources,
    pub(crate) termination_grace_period_seconds: Option<i64>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Container {
    pub(crate) name: Box<str>,
    pub(crate) image: Option<Box<str>>,
    pub(crate) restart_policy: Option<Box<str>>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) resources: Resources,
    pub(crate) liveness_probe: Option<Probe>,
    pub(crate) startup_probe: Option<Probe>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) lifecycle: Lifecycle,
    /// The names of the variables in `env` that have a `secretKeyRef`.
    #[serde(rename = "env", deserialize_with = "secret_variables")]
    secret_variables: Vec<Box<str>>,
}

fn secret_variables<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Box<str>>, D::Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Variable<'a> {
        #[serde(borrow, default)]
        name: Cow<'a, str>,
        value_from: Option<Source>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Source {
        secret_key_ref: Option<IgnoredAny>,
    }
    let is_secret =
        |variable: &Variable<'_>| variable.value_from.as_ref().is_some_and(|source| source.secret_key_ref.is_some());
    let variables = Option::<Vec<Variable<'de>>>::deserialize(deserializer)?.unwrap_or_default();
    Ok(variables.into_iter().filter(is_secret).map(|variable| variable.name.into()).collect())
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Lifecycle {
    /// A lifecycle hook has the same kinds of handler as a probe, so it is decoded as one.
    pub(crate) post_start: Option<Probe>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Probe {
    pub(crate) exec: Option<IgnoredAny>,
    pub(crate) failure_threshold: Option<i32>,
    pub(crate) termination_grace_period_seconds: Option<i64>,
}

#[derive(Default, Deserialize)]
pub(crate) struct Resources {
    pub(crate) limits: Option<Limits>,
}

#[derive(Deserialize)]
pub(crate) struct Limits {
    /// A quantity can be a JSON string or a number.
    pub(crate) memory: Option<serde_json::Value>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Status {
    #[serde(deserialize_with = "or_default")]
    pub(crate) phase: Box<str>,
    pub(crate) reason: Box<str>,
    pub(crate) message: ClusterText,
    #[serde(deserialize_with = "or_default")]
    pub(crate) conditions: Vec<Condition>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) init_container_statuses: Vec<ContainerStatus>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) container_statuses: Vec<ContainerStatus>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Condition {
    pub(crate) r#type: Box<str>,
    pub(crate) status: Box<str>,
    pub(crate) reason: Box<str>,
    pub(crate) message: ClusterText,
    pub(crate) last_transition_time: Option<WallTime>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ContainerStatus {
    pub(crate) name: Box<str>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) restart_count: i32,
    #[serde(deserialize_with = "or_default")]
    pub(crate) state: State,
    #[serde(deserialize_with = "or_default")]
    pub(crate) last_state: State,
}

/// A `ContainerState`.
#[derive(Default, Deserialize)]
pub(crate) struct State {
    pub(crate) waiting: Option<Detail>,
    pub(crate) running: Option<Detail>,
    pub(crate) terminated: Option<Detail>,
}

/// The fields of `ContainerStateWaiting`, `ContainerStateRunning` and `ContainerStateTerminated` in one type.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Detail {
    pub(crate) reason: Box<str>,
    pub(crate) message: ClusterText,
    #[serde(deserialize_with = "or_default")]
    pub(crate) exit_code: i32,
    pub(crate) started_at: Option<WallTime>,
    pub(crate) finished_at: Option<WallTime>,
}

impl WirePod {
    pub(crate) fn decode(text: &str) -> Result<Self, DecodeError> {
        decode("Pod", text)
    }

    /// Whether `status` belongs to a sidecar, which is an init container with `restartPolicy: Always`.
    pub(crate) fn is_sidecar(&self, status: &ContainerStatus) -> bool {
        let is_sidecar = |container: &Container| {
            container.name == status.name && container.restart_policy.as_deref() == Some("Always")
        };
        self.spec.init_containers.iter().any(is_sidecar)
    }

    /// The names of the environment variables that any of its containers gets from a Secret.
    pub(crate) fn secret_variables(&self) -> Box<[Box<str>]> {
        let containers = self.spec.init_containers.iter().chain(&self.spec.containers);
        containers.flat_map(|container| container.secret_variables.iter().cloned()).collect()
    }

    pub(crate) fn into_model(mut self) -> Result<Pod, DecodeError> {
        let labels = self.metadata.labels.take();
        let Self { metadata, spec, status } = &self;
        let key = metadata.key();
        let annotation = |name| metadata.annotation(name).map(Into::into);
        let condition = |condition: &Condition| PodCondition {
            condition_type: condition.r#type.clone(),
            status: condition_status(&condition.status),
            last_transition_time: condition.last_transition_time,
        };
        let termination = |state: &Detail| Termination { exit_code: state.exit_code, finished_at: state.finished_at };
        let container = |status: &ContainerStatus| model::ContainerStatus {
            name: status.name.clone(),
            restart_count: status.restart_count,
            sidecar: self.is_sidecar(status),
            terminated: status.state.terminated.as_ref().map(termination),
        };
        Ok(Pod {
            labels: decode_field("Pod", &key, "metadata.labels", labels)?.unwrap_or_default(),
            key,
            uid: metadata.uid(),
            resource_version: metadata.resource_version(),
            creation_time: metadata.creation_time(),
            deletion_time: metadata.deletion_time(),
            deletion_grace_s: metadata.deletion_grace_s(),
            controller: metadata.controller(),
            tracked: metadata.finalizer_index(TRACKING_FINALIZER).is_some(),
            completion_index: annotation(COMPLETION_INDEX),
            failure_count: annotation(INDEX_FAILURE_COUNT),
            ignored_failure_count: annotation(INDEX_IGNORED_FAILURE_COUNT),
            ends: &*spec.restart_policy != "Always",
            scheduled: spec.node_name.as_ref().is_some_and(|node| !node.is_empty()),
            phase: match &*status.phase {
                "Running" => PodPhase::Running,
                "Succeeded" => PodPhase::Succeeded,
                "Failed" => PodPhase::Failed,
                "Unknown" => PodPhase::Unknown,
                _ => PodPhase::Pending,
            },
            conditions: status.conditions.iter().map(condition).collect(),
            containers: status.container_statuses.iter().map(container).collect(),
            init_containers: status.init_container_statuses.iter().map(container).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::ConditionStatus;
    use serde_json::json;

    #[test]
    fn all_fields_that_the_job_controller_reads_are_decoded() {
        let text = json!({
            "metadata": {"name": "n", "namespace": "s", "uid": "u", "resourceVersion": "7",
                "creationTimestamp": "2025-01-15T10:30:00Z", "deletionTimestamp": "2025-01-15T10:31:00Z",
                "deletionGracePeriodSeconds": 30, "labels": {"a": "b"}, "finalizers": ["x/y", TRACKING_FINALIZER],
                "annotations": {COMPLETION_INDEX: "3", INDEX_FAILURE_COUNT: "1", INDEX_IGNORED_FAILURE_COUNT: "2", "odd": 5},
                "ownerReferences": [{"kind": "X", "uid": "x"},
                    {"apiVersion": "batch/v1", "kind": "Job", "name": "j", "uid": "ju", "controller": true}]},
            "spec": {"nodeName": "node", "initContainers": [{"name": "i"}, {"name": "car", "restartPolicy": "Always"}]},
            "status": {"phase": "Failed",
                "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": "2025-01-15T10:30:00Z"}],
                "initContainerStatuses": [{"name": "i"}, {"name": "car", "restartCount": 4}],
                "containerStatuses": [{"name": "c", "restartCount": 2,
                    "state": {"terminated": {"exitCode": 42, "finishedAt": "2025-01-15T10:30:30Z"}}}]},
        });
        let pod = decode_pod(&text.to_string()).unwrap();
        assert_eq!((pod.key.to_string().as_str(), pod.uid.as_str(), &*pod.resource_version), ("s/n", "u", "7"));
        assert!(pod.deleting() && pod.tracked && pod.scheduled);
        let indexes = [&pod.completion_index, &pod.failure_count, &pod.ignored_failure_count];
        assert_eq!(indexes.map(|text| text.as_deref().unwrap()), ["3", "1", "2"]);
        assert_eq!(pod.controller.as_ref().map(|owner| owner.uid.as_str()), Some("ju"));
        assert_eq!((pod.phase, pod.deletion_grace_s, pod.labels.len()), (PodPhase::Failed, 30, 1));
        assert_eq!(pod.condition("Ready").map(|ready| ready.status), Some(ConditionStatus::False));
        let terminated = pod.containers[0].terminated.unwrap();
        assert_eq!((terminated.exit_code, terminated.finished_at.is_some()), (42, true));
        let init: Vec<_> = pod.init_containers.iter().map(|status| (status.sidecar, status.restart_count)).collect();
        assert_eq!(init, [(false, 0), (true, 4)]);
    }

    #[test]
    fn a_minimal_pod_is_pending_and_untracked_and_a_wrong_type_is_an_error() {
        let pod = decode_pod(r#"{"metadata":{"name":"n","annotations":null,"labels":null},"status":{}}"#).unwrap();
        assert!(!pod.tracked && !pod.scheduled && pod.phase == PodPhase::Pending);
        let error = decode_pod(r#"{"metadata":{"name":"n","namespace":"s"},"status":{"phase":3}}"#).unwrap_err().told();
        assert!(error.starts_with("Pod s/n: field status.phase: invalid type"), "{error}");
    }
}

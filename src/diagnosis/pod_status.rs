//! The fields of a Pod that a diagnosis reads.

use serde::Deserialize;

use crate::model::WallTime;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Pod {
    pub(super) metadata: Metadata,
    pub(super) spec: Spec,
    pub(super) status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Metadata {
    pub(super) namespace: Box<str>,
    pub(super) name: Box<str>,
    pub(super) uid: Box<str>,
    pub(super) resource_version: Box<str>,
    pub(super) creation_timestamp: Option<WallTime>,
    pub(super) deletion_timestamp: Option<WallTime>,
    pub(super) deletion_grace_period_seconds: Option<u32>,
    pub(super) owner_references: Vec<Owner>,
    pub(super) annotations: Annotations,
}

#[derive(Default, Deserialize)]
pub(super) struct Annotations {
    #[serde(rename = "kubectl.kubernetes.io/default-container")]
    pub(super) default_container: Option<Box<str>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Owner {
    pub(super) name: Box<str>,
    pub(super) uid: Box<str>,
    pub(super) controller: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Spec {
    pub(super) restart_policy: Box<str>,
    pub(super) init_containers: Vec<Container>,
    pub(super) containers: Vec<Container>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Container {
    pub(super) name: Box<str>,
    pub(super) image: Option<Box<str>>,
    pub(super) restart_policy: Option<Box<str>>,
    pub(super) resources: Resources,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Resources {
    pub(super) limits: Limits,
}

#[derive(Default, Deserialize)]
pub(super) struct Limits {
    /// A quantity may be a number.
    pub(super) memory: Option<serde_json::Value>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Status {
    pub(super) phase: Box<str>,
    pub(super) reason: Box<str>,
    pub(super) message: Box<str>,
    pub(super) conditions: Vec<Condition>,
    pub(super) init_container_statuses: Vec<ContainerStatus>,
    pub(super) container_statuses: Vec<ContainerStatus>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Condition {
    pub(super) r#type: Box<str>,
    pub(super) status: Box<str>,
    pub(super) reason: Box<str>,
    pub(super) message: Box<str>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ContainerStatus {
    pub(super) name: Box<str>,
    pub(super) restart_count: u32,
    pub(super) state: State,
    pub(super) last_state: State,
}

#[derive(Default, Deserialize)]
pub(super) struct State {
    pub(super) waiting: Option<Detail>,
    pub(super) running: Option<Detail>,
    pub(super) terminated: Option<Detail>,
}

/// The fields of all three states.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Detail {
    pub(super) reason: Box<str>,
    pub(super) message: Box<str>,
    pub(super) exit_code: i32,
    pub(super) started_at: Option<WallTime>,
    pub(super) finished_at: Option<WallTime>,
}

//! A Pod as stored, read again from its JSON for the oracle alone.

use std::rc::Rc;

use chrono::{DateTime, FixedOffset};
use cronjob_controller::sandbox::store::Object;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::job_simulation::engine::Wall;
use crate::job_simulation::{CONTROLLER_UID, TRACKING};

pub(super) type Time = DateTime<FixedOffset>;

pub(super) fn wall(at: Option<Time>) -> Option<Wall> {
    at.map(|at| at.timestamp_millis())
}

/// Of a Job, of a Pod, or a pattern for one.
#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Condition {
    pub(super) r#type: String,
    pub(super) status: String,
    pub(super) reason: String,
    pub(super) last_transition_time: Option<Time>,
}

/// What every object has.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Meta {
    pub(super) uid: String,
    creation_timestamp: Option<Time>,
    pub(super) deletion_timestamp: Option<Time>,
    #[serde(default)]
    labels: Value,
    #[serde(default)]
    annotations: Value,
    #[serde(default)]
    finalizers: Vec<String>,
    #[serde(default)]
    owner_references: Vec<Owner>,
}

/// Who controls a Pod.
#[derive(Clone, Debug, Deserialize, PartialEq)]
#[serde(rename_all = "camelCase")]
pub(super) struct Owner {
    api_version: String,
    kind: String,
    pub(super) uid: String,
    #[serde(default)]
    controller: bool,
}

impl Owner {
    pub(super) fn is_job(&self) -> bool {
        self.api_version == "batch/v1" && self.kind == "Job"
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(super) enum Phase {
    Pending,
    Running,
    Succeeded,
    Failed,
}

/// A version of a Pod.
#[derive(Clone, Debug)]
pub(super) struct Pod {
    pub(super) uid: String,
    pub(super) owner: Option<Owner>,
    /// Whether it has the finalizer.
    pub(super) tracked: bool,
    pub(super) deleting: bool,
    pub(super) phase: Phase,
    pub(super) index: Option<usize>,
    /// The uid of the Job of which its labels make it one.
    pub(super) label: Option<String>,
    pub(super) exit_codes: Vec<i64>,
    pub(super) restarts: usize,
    conditions: Vec<Condition>,
    /// When it ended, at the latest.
    pub(super) finish: Wall,
    spec: Rc<str>,
}

#[derive(Deserialize)]
struct WirePod {
    metadata: Meta,
    spec: Box<RawValue>,
    status: PodStatus,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PodStatus {
    phase: Phase,
    #[serde(default)]
    conditions: Vec<Condition>,
    #[serde(default)]
    container_statuses: Vec<Value>,
}

impl Pod {
    pub(super) fn read(object: &Object) -> Self {
        let WirePod { metadata, spec, status } = serde_json::from_slice(&object.bytes).unwrap();
        let ended = |container: &Value| container["state"]["terminated"].clone();
        let finished = status.container_statuses.iter().map(|it| ended(it)["finishedAt"].as_str().map(str::to_owned));
        let finished = finished.flatten().filter_map(|at| DateTime::parse_from_rfc3339(&at).ok()).max();
        let unready =
            status.conditions.iter().find(|condition| condition.r#type == "Ready" && condition.status == "False");
        let unready = unready.and_then(|condition| condition.last_transition_time);
        let finish = finished.or(unready.max(metadata.deletion_timestamp)).or(metadata.creation_timestamp);
        let text = |value: &Value| value.as_str().map(str::to_owned);
        Self {
            uid: metadata.uid,
            owner: metadata.owner_references.into_iter().find(|owner| owner.controller),
            tracked: metadata.finalizers.iter().any(|finalizer| finalizer == TRACKING),
            deleting: metadata.deletion_timestamp.is_some(),
            phase: status.phase,
            index: text(&metadata.annotations["batch.kubernetes.io/job-completion-index"])
                .and_then(|it| it.parse().ok()),
            label: text(&metadata.labels[CONTROLLER_UID]),
            exit_codes: status.container_statuses.iter().filter_map(|it| ended(it)["exitCode"].as_i64()).collect(),
            restarts: status.container_statuses.iter().filter_map(|it| it["restartCount"].as_u64()).sum::<u64>()
                as usize,
            conditions: status.conditions,
            finish: wall(finish).unwrap(),
            spec: spec.get().into(),
        }
    }

    pub(super) fn has(&self, condition: &str, status: &str) -> bool {
        self.conditions.iter().any(|it| it.r#type == condition && it.status == status)
    }

    pub(super) fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Succeeded | Phase::Failed)
    }

    pub(super) fn is_active(&self) -> bool {
        !self.has_ended() && !self.deleting
    }

    pub(super) fn has_spec_of(&self, other: &Self) -> bool {
        self.spec == other.spec
    }

    /// The uid of the Job that controls it.
    pub(super) fn job(&self) -> Option<&str> {
        self.owner.as_ref().filter(|owner| owner.is_job()).map(|owner| &*owner.uid)
    }
}

/// What a trace shows of a Pod.
pub(crate) fn pod_facts(value: &Value) -> String {
    let metadata = &value["metadata"];
    let owner = metadata["ownerReferences"][0]["uid"].as_str().and_then(|uid| uid.get(..6)).unwrap_or("nobody");
    let tracked = metadata["finalizers"].as_array().is_some_and(|all| all.contains(&json!(TRACKING)));
    let tracked = if tracked { " tracked" } else { "" };
    let going = if metadata["deletionTimestamp"].is_null() { "" } else { " going" };
    let index = metadata["annotations"]["batch.kubernetes.io/job-completion-index"].as_str();
    let index = index.map(|index| format!(" #{index}")).unwrap_or_default();
    format!("of {owner}{index} {}{tracked}{going}", value["status"]["phase"].as_str().unwrap_or_default())
}

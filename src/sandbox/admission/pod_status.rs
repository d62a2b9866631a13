//! Defaulting and validation of writes to a Pod's `/status`.

use std::collections::HashSet;

use serde_json::{Map, Value, json};

use super::{Causes, at, items, items_mut, set_default, text};
use crate::schema::names;

/// The built-in condition types, whose names are not validated.
const SYSTEM_CONDITIONS: [&str; 3] = ["PodScheduled", "Ready", "Initialized"];

/// Adds the fields that every condition is serialized with even if they are unset: both timestamps and `type`.
pub(super) fn default_conditions(object: &mut Value) {
    let conditions = object.pointer_mut("/status/conditions").and_then(Value::as_array_mut);
    for condition in conditions.into_iter().flatten().filter_map(Value::as_object_mut) {
        for time in ["lastProbeTime", "lastTransitionTime"] {
            condition.entry(time).or_insert(Value::Null);
        }
        condition.entry("type").or_insert_with(|| "".into());
    }
}

/// Adds the fields that a Pod's status is always serialized with.
pub(super) fn default(pod: &mut Value) {
    default_conditions(pod);
    let Some(status) = pod.get_mut("status") else { return };
    for list in ["containerStatuses", "initContainerStatuses"] {
        items_mut(status, list).for_each(default_container);
    }
    let address = text(status, &["podIP"]).to_owned();
    if !address.is_empty() {
        set_default(status, "podIPs", json!([{ "ip": address }]));
    }
}

fn default_container(container: &mut Value) {
    for state in ["lastState", "state"] {
        set_default(container, state, Map::new());
        for (kind, times) in [("running", &["startedAt"][..]), ("terminated", &["startedAt", "finishedAt"])] {
            let of = container.get_mut(state).and_then(|state| state.get_mut(kind)).and_then(Value::as_object_mut);
            if let Some(fields) = of {
                times.iter().for_each(|time| {
                    fields.entry(*time).or_insert(Value::Null);
                });
            }
        }
    }
}

/// Restores what a status write does not change: the owner references, which old kubelets corrupted, and an omitted
/// `qosClass`.
pub(super) fn restore_preserved_fields(pod: &mut Value, old: Option<&Value>) {
    let Some(old) = old else { return };
    if let Some(metadata) = pod.get_mut("metadata").and_then(Value::as_object_mut) {
        match old.pointer("/metadata/ownerReferences") {
            Some(owners) => metadata.insert("ownerReferences".to_owned(), owners.clone()),
            None => metadata.remove("ownerReferences"),
        };
    }
    let class = at(old, &["status", "qosClass"]).clone();
    if let Some(status) = pod.get_mut("status").filter(|_| !class.is_null()) {
        set_default(status, "qosClass", class);
    }
}

/// Validates a status update.
pub(super) fn validate(pod: &Value, old: Option<&Value>, causes: &mut Causes) {
    let status = at(pod, &["status"]);
    for (index, condition) in items(status, "conditions").iter().enumerate() {
        let kind = text(condition, &["type"]);
        if !SYSTEM_CONDITIONS.contains(&kind) {
            let field = format!("status.conditions[{index}].Type");
            names::qualified_name(kind).iter().for_each(|why| causes.invalid(&*field, &kind.into(), why));
        }
    }
    let Some(old) = old else { return };
    let class = at(status, &["qosClass"]);
    if class != at(old, &["status", "qosClass"]) {
        causes.invalid("status.qosClass", class, "field is immutable");
    }
    if text(old, &["spec", "restartPolicy"]) != "Always" {
        validate_terminated_containers(status, old, "containerStatuses", causes);
    }
}

/// Rejects an update in which a terminated container runs again although the `restartPolicy` does not allow it.
fn validate_terminated_containers(status: &Value, old: &Value, list: &str, causes: &mut Causes) {
    let restarts = text(old, &["spec", "restartPolicy"]) == "OnFailure";
    let running = items(status, list).iter().filter(|now| at(now, &["state", "terminated"]).is_null());
    let running: HashSet<&Value> = running.map(|now| at(now, &["name"])).collect();
    for (index, was) in items(at(old, &["status"]), list).iter().enumerate() {
        let end = at(was, &["state", "terminated"]);
        if end.is_null() || (restarts && at(end, &["exitCode"]) != 0) {
            continue;
        }
        if running.contains(at(was, &["name"])) {
            let field = format!("status.{list}[{index}].state");
            causes.forbidden(field, "may not be transitioned to non-terminated state");
        }
    }
}

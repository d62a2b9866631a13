//! Pods: what a status always has, what a write of it leaves alone, and what it may not say.

use std::collections::HashSet;

use serde_json::{Map, Value, json};

use super::{Causes, at, items, items_mut, set_default, text};
use crate::schema::names;

/// Conditions that need no look at their name.
const SYSTEM_CONDITIONS: [&str; 3] = ["PodScheduled", "Ready", "Initialized"];

/// Conditions carry their two times even if nobody set them.
pub(super) fn default_conditions(object: &mut Value) {
    let conditions = object.pointer_mut("/status/conditions").and_then(Value::as_array_mut);
    for condition in conditions.into_iter().flatten().filter_map(Value::as_object_mut) {
        for time in ["lastProbeTime", "lastTransitionTime"] {
            condition.entry(time).or_insert(Value::Null);
        }
        condition.entry("type").or_insert_with(|| "".into());
    }
}

/// What a Pod's status has in any case.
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

/// What a write of the status leaves as it is: the owners, since old kubelets spoilt them, and the class.
pub(super) fn keep(pod: &mut Value, old: Option<&Value>) {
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

/// The rules for a change of the status.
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
        validate_ends(status, old, "containerStatuses", causes);
    }
}

/// What has ended for good does not run again.
fn validate_ends(status: &Value, old: &Value, list: &str, causes: &mut Causes) {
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

//! Validation of updates to a `batch/v1` Job: which fields of the spec are immutable, and which may change only while
//! the Job is suspended.

use serde_json::{Map, Value};

use super::{Causes, at, child, items, job_policies, text};

const IMMUTABLE: &str = "field is immutable";
/// The fields of a Pod spec that control scheduling, apart from `affinity`.
const SCHEDULING: [&str; 3] = ["nodeSelector", "tolerations", "schedulingGates"];

/// Validates the change from the Job `old` to the new `spec`.
pub(super) fn validate(spec: &Value, old: &Value, causes: &mut Causes) {
    let old_spec = at(old, &["spec"]);
    let changed = |field: &str| at(spec, &[field]) != at(old_spec, &[field]);
    validate_completions(spec, changed("completions"), causes);
    if changed("selector") {
        causes.invalid("spec.selector", at(spec, &["selector"]), IMMUTABLE);
    }
    validate_template(at(spec, &["template"]), old, causes);
    for field in ["completionMode", "podFailurePolicy", "backoffLimitPerIndex", "managedBy", "successPolicy"] {
        let value = at(spec, &[field]);
        match field {
            _ if !changed(field) => {}
            "podFailurePolicy" => {
                causes.invalid_text("spec.podFailurePolicy", &job_policies::go_failure(value), IMMUTABLE)
            }
            "successPolicy" => causes.invalid_text("spec.successPolicy", &job_policies::go_success(value), IMMUTABLE),
            _ => causes.invalid(format!("spec.{field}"), value, IMMUTABLE),
        }
    }
}

/// Allows `completions` to change only in an Indexed Job, and only if it then equals `parallelism`.
fn validate_completions(spec: &Value, changed: bool, causes: &mut Causes) {
    let completions = at(spec, &["completions"]);
    if !changed {
        return;
    }
    if text(spec, &["completionMode"]) != "Indexed" {
        causes.invalid("spec.completions", completions, IMMUTABLE);
    } else if !completions.is_null() && completions != at(spec, &["parallelism"]) {
        causes.invalid("spec.completions", completions, "can only be modified in tandem with spec.parallelism");
    }
}

/// The template is immutable, except that its scheduling fields and resources may change while the Job is suspended and
/// has no active Pods. In that case only the Pod spec is compared, so changes to the template's metadata pass, as they
/// do in kube-apiserver.
fn validate_template(template: &Value, old: &Value, causes: &mut Causes) {
    let old_template = at(old, &["spec", "template"]);
    if !is_suspended_and_idle(old) {
        if template != old_template {
            causes.invalid("spec.template", template, IMMUTABLE);
        }
        return;
    }
    let (mut allowed, new) = (at(old_template, &["spec"]).clone(), at(template, &["spec"]));
    SCHEDULING.iter().for_each(|field| copy_field(&mut allowed, new, field));
    copy_node_affinity(&mut allowed, new);
    copy_resources(&mut allowed, new, "containers");
    copy_resources(&mut allowed, new, "initContainers");
    if &allowed != new {
        causes.invalid("spec.template.spec", new, IMMUTABLE);
    }
}

/// Whether the Job is suspended and has no active Pods, and either never started or has the `Suspended` condition.
fn is_suspended_and_idle(old: &Value) -> bool {
    let mut conditions = items(at(old, &["status"]), "conditions").iter();
    let suspended = conditions.any(|c| text(c, &["type"]) == "Suspended" && text(c, &["status"]) == "True");
    at(old, &["spec", "suspend"]) == &Value::Bool(true)
        && (at(old, &["status", "startTime"]).is_null() || suspended)
        && at(old, &["status", "active"]).as_i64().unwrap_or_default() == 0
}

/// Copies `field` from `from` to `to`, or removes it from `to` if `from` lacks it.
fn copy_field(to: &mut Value, from: &Value, field: &str) {
    let Some(fields) = to.as_object_mut() else { return };
    match from.get(field) {
        Some(value) => drop(fields.insert(field.to_owned(), value.clone())),
        None => drop(fields.remove(field)),
    }
}

/// Copies `affinity.nodeAffinity`. The `affinity` object may be added or removed if it contains nothing else.
fn copy_node_affinity(to: &mut Value, from: &Value) {
    let new = from.get("affinity");
    if new.is_none() && to.get("affinity").is_none() {
        return;
    }
    let Some(affinity) = child(to, "affinity") else { return };
    copy_field(affinity, new.unwrap_or(&Value::Null), "nodeAffinity");
    let empty = affinity.as_object().is_none_or(Map::is_empty);
    if empty && new.is_none() {
        copy_field(to, &Value::Null, "affinity");
    }
}

/// Copies each container's `resources`, provided that the lists have the same length and the names match by position.
fn copy_resources(to: &mut Value, from: &Value, list: &str) {
    let new = items(from, list);
    let Some(old) = to.get_mut(list).and_then(Value::as_array_mut).filter(|old| old.len() == new.len()) else { return };
    for (old, new) in old.iter_mut().zip(new) {
        if at(old, &["name"]) == at(new, &["name"]) {
            copy_field(old, new, "resources");
        }
    }
}

//! Defaulting of `batch/v1` Jobs, including the generated selector and labels, and the warnings about them.

use serde_json::Value;

use super::{Operation, at, child, items_mut, metadata, pod, set_default, text};

/// Each generated label has two keys: the current one, and the legacy one without a prefix.
pub(super) const UID_LABELS: [&str; 2] = ["batch.kubernetes.io/controller-uid", "controller-uid"];
pub(super) const NAME_LABELS: [&str; 2] = ["batch.kubernetes.io/job-name", "job-name"];

/// Runs before validation: sets the defaults and, on create, generates the selector.
pub(super) fn prepare(operation: Operation, object: &mut Value) {
    match operation {
        Operation::Create => {
            default(object);
            // In kube-apiserver, a Job without labels shares its template's label map instead of copying it, so the
            // generated labels are added to both and validated in both. If the template had no labels either, the Job
            // gets the generated ones only after validation.
            let shared = at(object, &["spec", "template", "metadata", "labels"]).is_object();
            let own = at(object, &["metadata", "labels"]).is_object();
            generate_selector(object);
            if shared && !own {
                default_labels(object);
            }
        }
        Operation::Update => {
            default(object);
            default_labels(object);
        }
        Operation::UpdateStatus => default_labels(object),
    }
}

/// Defaults of the spec and of its Pod template.
fn default(object: &mut Value) {
    let Some(spec) = child(object, "spec") else { return };
    // A Job with only `parallelism` is a work queue Job, and its `completions` stays unset.
    if at(spec, &["completions"]).is_null() && at(spec, &["parallelism"]).is_null() {
        set_default(spec, "completions", 1);
    }
    set_default(spec, "parallelism", 1);
    let per_index = !at(spec, &["backoffLimitPerIndex"]).is_null();
    set_default(spec, "backoffLimit", if per_index { i32::MAX } else { 6 });
    set_default(spec, "completionMode", "NonIndexed");
    set_default(spec, "suspend", false);
    set_default(spec, "manualSelector", false);
    let only_failed = !at(spec, &["podFailurePolicy"]).is_null();
    set_default(spec, "podReplacementPolicy", if only_failed { "Failed" } else { "TerminatingOrFailed" });
    default_policies(spec);
    if let Some(template) = child(spec, "template") {
        pod::default_template(template);
    }
}

/// Sets the defaults of `podFailurePolicy`: the `status` of a Pod condition pattern defaults to `True`.
pub(super) fn default_policies(spec: &mut Value) {
    if let Some(policy) = spec.get_mut("podFailurePolicy").and_then(Value::as_object_mut) {
        // `rules` is always serialized, even if it is unset.
        policy.entry("rules").or_insert(Value::Null);
    }
    let rules = spec.pointer_mut("/podFailurePolicy/rules").and_then(Value::as_array_mut);
    for rule in rules.into_iter().flatten() {
        items_mut(rule, "onPodConditions").for_each(|pattern| set_default(pattern, "status", "True"));
    }
}

/// Adds the labels that tie Pods to this Job, and the selector, unless the user manages them.
fn generate_selector(object: &mut Value) {
    if at(object, &["spec", "manualSelector"]) == &Value::Bool(true) {
        return;
    }
    let uid = text(object, &["metadata", "uid"]).to_owned();
    let name = text(object, &["metadata", "name"]).to_owned();
    let Some(spec) = child(object, "spec") else { return };
    let labels = child(spec, "template").and_then(|template| child(template, "metadata"));
    if let Some(labels) = labels.and_then(|metadata| child(metadata, "labels")) {
        UID_LABELS.iter().for_each(|label| set_default(labels, label, uid.as_str()));
        NAME_LABELS.iter().for_each(|label| set_default(labels, label, name.as_str()));
    }
    if let Some(labels) = child(spec, "selector").and_then(|selector| child(selector, "matchLabels")) {
        set_default(labels, UID_LABELS[0], uid.as_str());
    }
}

/// A Job without labels carries those of its Pod template, the generated ones included.
pub(super) fn default_labels(object: &mut Value) {
    let template = at(object, &["spec", "template", "metadata", "labels"]).clone();
    let Some(metadata) = child(object, "metadata") else { return };
    let none = at(metadata, &["labels"]).as_object().is_none_or(serde_json::Map::is_empty);
    if none && template.is_object() {
        metadata["labels"] = template;
    }
}

pub(super) fn warn(object: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
    if old.is_none() {
        metadata::warn_pod_name(text(object, &["metadata", "name"]), warnings);
    }
    // An update that leaves the spec unchanged causes no warnings.
    if old.is_some_and(|old| at(old, &["spec"]) == at(object, &["spec"])) {
        return;
    }
    let number = |field| at(object, &["spec", field]).as_i64().unwrap_or_default();
    let indexed = text(object, &["spec", "completionMode"]) == "Indexed";
    if indexed && number("completions") > 100_000 && number("parallelism") > 10_000 {
        warnings.push(
            "spec: In Indexed Jobs with a number of completions higher than 10^5 and a parallelism higher than 10^4, Kubernetes might not be able to track completedIndexes when a big number of indexes fail"
                .to_owned(),
        );
    }
}

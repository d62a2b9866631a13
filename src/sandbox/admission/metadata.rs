//! The rules for `metadata` that hold for every kind.

use serde_json::Value;

use super::{Causes, at, text};
use crate::sandbox::resources::Resource;
use crate::schema::names::{dns_label, dns_subdomain, label_value, qualified_name};

/// Upstream's limit on the sum of all annotation keys and values.
const MAX_ANNOTATIONS: usize = 256 * 1024;

/// Kinds whose own rules for a change begin with all of the metadata.
const WHOLE_ON_UPDATE: [&str; 3] = ["jobs", "pods", "configmaps"];

/// Finalizers that need no domain before them.
const STANDARD_FINALIZERS: [&str; 3] = ["kubernetes", "orphan", "foregroundDeletion"];

/// Name, labels, annotations, owners, finalizers, and what of them never changes.
pub(super) fn validate(resource: &Resource, object: &Value, old: Option<&Value>, causes: &mut Causes) {
    validate_whole(resource, object, causes);
    let Some(old) = old else { return };
    validate_change(object, old, causes);
    if causes.is_empty() {
        return;
    }
    // The real server asks several times: for every kind, and then for this one, where some ask for all once more.
    if WHOLE_ON_UPDATE.contains(&resource.plural) && !resource.custom {
        validate_whole(resource, object, causes);
    }
    validate_change(object, old, causes);
}

fn validate_whole(resource: &Resource, object: &Value, causes: &mut Causes) {
    let metadata = at(object, &["metadata"]);
    let name = at(metadata, &["name"]);
    match name.as_str().unwrap_or_default() {
        "" => causes.required("metadata.name", "name or generateName is required"),
        // Namespaces are DNS labels; every other kind served here is named by a DNS subdomain.
        text if resource.plural == "namespaces" => {
            dns_label(text).iter().for_each(|why| causes.invalid("metadata.name", name, why));
        }
        text => dns_subdomain(text).iter().for_each(|why| causes.invalid("metadata.name", name, why)),
    }
    validate_changeable(metadata, causes);
    validate_finalizers(resource, at(metadata, &["finalizers"]), causes);
}

fn validate_change(object: &Value, old: &Value, causes: &mut Causes) {
    immutable(object, old, causes);
    validate_changeable(at(object, &["metadata"]), causes);
}

/// Labels, annotations and owners.
fn validate_changeable(metadata: &Value, causes: &mut Causes) {
    validate_labels(metadata, "metadata.labels", causes);
    let mut size = 0;
    for (key, value) in entries(metadata, "annotations") {
        size += key.len() + value.as_str().unwrap_or_default().len();
        // Upstream lets annotation keys be upper case by testing the lower-cased key.
        qualified_name(&key.to_lowercase())
            .iter()
            .for_each(|why| causes.invalid("metadata.annotations", &Value::from(key), why));
    }
    if size > MAX_ANNOTATIONS {
        causes.too_long("metadata.annotations", MAX_ANNOTATIONS);
    }
    validate_owners(at(metadata, &["ownerReferences"]), causes);
}

/// How many surplus controllers of one object are told of.
const MAX_CONTROLLERS_TOLD: usize = 8;

/// Each owner is named in full, none is an Event, and at most one is the controller.
fn validate_owners(references: &Value, causes: &mut Causes) {
    let field = "metadata.ownerReferences";
    let (mut controller, mut told): (Option<&Value>, usize) = (None, 0);
    for (index, reference) in references.as_array().into_iter().flatten().enumerate() {
        let (version, entry) = (text(reference, &["apiVersion"]), format!("{field}[{index}]"));
        if version.split('/').count() > 2 || version.ends_with('/') {
            causes.invalid(format!("{entry}.apiVersion"), &version.into(), "must be <group>/<version> or <version>");
        }
        for name in ["apiVersion", "kind", "name", "uid"] {
            if text(reference, &[name]).is_empty() {
                causes.required(format!("{entry}.{name}"), "must not be empty");
            }
        }
        if (version, text(reference, &["kind"])) == ("v1", "Event") {
            causes.invalid_text(entry, &reference_text(reference), "/v1, Kind=Event is disallowed from being an owner");
        }
        if at(reference, &["controller"]) != &Value::Bool(true) {
            continue;
        }
        // Each cause holds all references.
        if let Some(first) = controller.filter(|_| told < MAX_CONTROLLERS_TOLD) {
            told += 1;
            let called = |reference| format!("{}/{}", text(reference, &["kind"]), text(reference, &["name"]));
            let why = format!(
                "Only one reference can have Controller set to true. Found \"true\" in references for {} and {}",
                called(first),
                called(reference)
            );
            let all: Vec<String> = references.as_array().into_iter().flatten().map(reference_text).collect();
            causes.invalid_text(field, &format!("[{}]", all.join(",")), &why);
        }
        controller = Some(reference);
    }
}

/// An owner reference as the server prints it: in the order of its fields there.
fn reference_text(reference: &Value) -> String {
    let mut members = Vec::new();
    for name in ["apiVersion", "kind", "name", "uid", "controller", "blockOwnerDeletion"] {
        let value = at(reference, &[name]);
        if !value.is_null() {
            members.push(format!("\"{name}\":{value}"));
        }
    }
    format!("{{{}}}", members.join(","))
}

fn validate_finalizers(resource: &Resource, finalizers: &Value, causes: &mut Causes) {
    let all = || finalizers.as_array().into_iter().flatten();
    for finalizer in all() {
        let text = finalizer.as_str().unwrap_or_default();
        qualified_name(text).iter().for_each(|why| causes.invalid("metadata.finalizers", finalizer, why));
    }
    for (index, finalizer) in all().enumerate().filter(|_| !resource.custom) {
        let text = finalizer.as_str().unwrap_or_default();
        if !text.contains('/') && !STANDARD_FINALIZERS.contains(&text) {
            let why = "name is neither a standard finalizer name nor is it fully qualified";
            causes.invalid(format!("metadata.finalizers[{index}]"), finalizer, why);
        }
    }
}

/// Keys and values of the labels in `metadata`; `field` is how the labels are called.
pub(super) fn validate_labels(metadata: &Value, field: &str, causes: &mut Causes) {
    for (key, value) in entries(metadata, "labels") {
        qualified_name(key).iter().for_each(|why| causes.invalid(field, &Value::from(key), why));
        let text = value.as_str().unwrap_or_default();
        label_value(text).iter().for_each(|why| causes.invalid(field, value, why));
    }
}

/// Name and uid of a stored object never change; an empty uid in the new object means "whatever it is".
fn immutable(object: &Value, old: &Value, causes: &mut Causes) {
    for field in ["name", "uid"] {
        let (new, old) = (at(object, &["metadata", field]), at(old, &["metadata", field]));
        if !new.is_null() && new != "" && new != old {
            causes.invalid(format!("metadata.{field}"), new, "field is immutable");
        }
    }
}

/// The warning of batch/v1 kinds whose name ends up in Pod names; a new object's only.
pub(super) fn warn_pod_name(name: &str, warnings: &mut Vec<String>) {
    let why = dns_label(name);
    if !why.is_empty() {
        warnings.push(format!(
            "metadata.name: this is used in Pod names and hostnames, which can result in surprising behavior; a DNS label is recommended: [{}]",
            why.join(" ")
        ));
    }
}

fn entries<'a>(metadata: &'a Value, field: &str) -> impl Iterator<Item = (&'a str, &'a Value)> {
    at(metadata, &[field]).as_object().into_iter().flatten().map(|(key, value)| (key.as_str(), value))
}

//! Validation of `metadata`, which applies to every kind.

use serde_json::Value;

use super::{Causes, at, text};
use crate::sandbox::resources::Resource;
use crate::schema::names::{dns_label, dns_subdomain, label_value, qualified_name};

/// Upstream's limit on the sum of all annotation keys and values.
const MAX_ANNOTATIONS: usize = 256 * 1024;

/// The resources whose own update validation checks the whole `metadata` again.
const WHOLE_ON_UPDATE: [&str; 3] = ["jobs", "pods", "configmaps"];

/// The finalizers that need no domain prefix.
const STANDARD_FINALIZERS: [&str; 3] = ["kubernetes", "orphan", "foregroundDeletion"];

/// Validates the name, labels, annotations, owner references and finalizers, and on update the immutable fields.
pub(super) fn validate(resource: &Resource, object: &Value, old: Option<&Value>, causes: &mut Causes) {
    validate_whole(resource, object, causes);
    let Some(old) = old else { return };
    validate_change(object, old, causes);
    if causes.is_empty() {
        return;
    }
    // kube-apiserver validates metadata in its generic code and again for the specific kind, where some kinds repeat
    // all checks.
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

/// Validates the labels, annotations and owner references.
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

/// The maximum number of errors reported for additional controller references of one object.
const MAX_CONTROLLER_ERRORS: usize = 8;

/// Checks that each owner reference is complete, that none refers to an Event, and that at most one is the controller.
fn validate_owners(references: &Value, causes: &mut Causes) {
    let field = "metadata.ownerReferences";
    let (mut controller, mut reported): (Option<&Value>, usize) = (None, 0);
    for (index, reference) in references.as_array().into_iter().flatten().enumerate() {
        let (version, entry) = (text(reference, &["apiVersion"]), format!("{field}[{index}]"));
        if version.split('/').count() > 2 || version.ends_with('/') {
            causes.invalid(format!("{entry}.apiVersion"), &version.into(), "must be <group>/<version> or <version>");
        }
        for name in ["apiVersion", "kind", "name", "uid"] {
            if text(reference, &[name]).is_empty() {
                causes.required(format!("{entry}.{name}"), "");
            }
        }
        if (version, text(reference, &["kind"])) == ("v1", "Event") {
            causes.invalid_text(entry, &reference_text(reference), "/v1, Kind=Event is disallowed from being an owner");
        }
        if at(reference, &["controller"]) != &Value::Bool(true) {
            continue;
        }
        // The number of these errors is limited because each one quotes all references.
        if let Some(first) = controller.filter(|_| reported < MAX_CONTROLLER_ERRORS) {
            reported += 1;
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

/// Formats an owner reference as kube-apiserver prints it, in the field order of the Go type.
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

/// Validates the keys and values of the labels in `metadata`. `field` is their path in error messages.
pub(super) fn validate_labels(metadata: &Value, field: &str, causes: &mut Causes) {
    for (key, value) in entries(metadata, "labels") {
        qualified_name(key).iter().for_each(|why| causes.invalid(field, &Value::from(key), why));
        let text = value.as_str().unwrap_or_default();
        label_value(text).iter().for_each(|why| causes.invalid(field, value, why));
    }
}

/// Rejects a change of the name or uid. A missing or empty value in the new object is not a change.
fn immutable(object: &Value, old: &Value, causes: &mut Causes) {
    for field in ["name", "uid"] {
        let (new, old) = (at(object, &["metadata", field]), at(old, &["metadata", field]));
        if !new.is_null() && new != "" && new != old {
            // kube-apiserver does not quote the uid.
            let quoted = if field == "uid" { &Value::Null } else { new };
            causes.invalid(format!("metadata.{field}"), quoted, "field is immutable");
        }
    }
}

/// Warns if the name of a new CronJob or Job is not a DNS label, because it becomes part of Pod names.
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

//! Maintains the fields that the API server owns, such as the uid, the timestamps and the generation, and decides which
//! parts of an object a write may change.

use serde_json::{Map, Value, json};

use super::object::{child_mut, metadata_mut};
use crate::model::{WallTime, timestamp};
use crate::sandbox::call::Subresource;
use crate::sandbox::resources::Resource;

/// Fields of `metadata` that only the server sets; a write cannot change them.
const SERVER_FIELDS: [&str; 5] =
    ["uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "generation"];

/// Fields of `metadata` that are dropped from every write. The sandbox has no field management, and it adds the
/// resource version when it encodes the object.
const DROPPED_FIELDS: [&str; 3] = ["managedFields", "selfLink", "resourceVersion"];

/// Sets the name, uid and other server-owned fields of a new object, and drops what a create may not set.
pub(super) fn on_create(
    resource: &Resource,
    value: &mut Value,
    namespace: &str,
    name: &str,
    uid: String,
    now: WallTime,
) {
    let metadata = metadata_mut(value);
    drop_fields(metadata, &SERVER_FIELDS);
    drop_fields(metadata, &DROPPED_FIELDS);
    metadata.insert("name".to_owned(), name.into());
    set_namespace(metadata, namespace);
    metadata.insert("uid".to_owned(), uid.into());
    metadata.insert("creationTimestamp".to_owned(), timestamp(now).into());
    if has_generation(resource) {
        metadata.insert("generation".to_owned(), 1.into());
    }
    if resource.plural == "namespaces" {
        child_mut(value, "spec").insert("finalizers".to_owned(), json!(["kubernetes"]));
        let metadata = metadata_mut(value);
        let labels = metadata.entry("labels").or_insert_with(|| json!({}));
        if let Some(labels) = labels.as_object_mut() {
            labels.insert("kubernetes.io/metadata.name".to_owned(), name.into());
        }
    }
    if resource.status
        && let Some(fields) = value.as_object_mut()
    {
        fields.remove("status");
        if !resource.custom {
            fields.insert("status".to_owned(), initial_status(resource));
        }
    }
}

fn initial_status(resource: &Resource) -> Value {
    match resource.plural {
        "namespaces" => json!({ "phase": "Active" }),
        "pods" => json!({ "phase": "Pending", "qosClass": "BestEffort" }),
        _ => json!({}),
    }
}

/// Prepares a write to the main resource: the server-owned metadata and the status keep their stored values.
pub(super) fn on_update(resource: &Resource, old: &Value, new: &mut Value) {
    keep_identity(old, new);
    if resource.status {
        keep_member("status", old, new);
    }
    if resource.plural == "namespaces" {
        keep_member("spec", old, new);
    }
}

/// Drops the fields that a write to `/status` ignores, so that they are not decoded.
pub(super) fn keep_status_parts(subresource: Subresource, new: &mut Value) {
    if let Some(fields) = new.as_object_mut().filter(|_| subresource == Subresource::Status) {
        fields.retain(|field, _| matches!(field.as_str(), "kind" | "apiVersion" | "metadata" | "status"));
    }
}

/// Prepares a write to `/status`. For built-in kinds it may change the status and `metadata` (labels, annotations,
/// finalizers); for custom resources, only the status.
pub(super) fn on_status_update(resource: &Resource, old: &Value, new: &mut Value) {
    if resource.custom {
        let metadata = old["metadata"].clone();
        metadata_mut(new).clone_from(metadata.as_object().unwrap_or(&Map::new()));
    }
    keep_identity(old, new);
    let is_writable = |field: &str| matches!(field, "metadata" | "status");
    let Some(fields) = new.as_object_mut() else { return };
    fields.retain(|field, _| is_writable(field));
    let kept = old.as_object().into_iter().flatten().filter(|(field, _)| !is_writable(field));
    fields.extend(kept.map(|(field, content)| (field.clone(), content.clone())));
}

/// Increments `metadata.generation` if the desired state has changed. That is `spec` for built-in kinds, and everything
/// except the metadata and the status for custom resources.
pub(super) fn raise_generation(resource: &Resource, old: &Value, new: &mut Value) {
    if has_generation(resource) && desired_state(resource, old) != desired_state(resource, new) {
        bump_generation(new);
    }
}

/// Increments `metadata.generation`, if the object has one.
pub(super) fn bump_generation(value: &mut Value) {
    if let Some(generation) = value["metadata"]["generation"].as_i64() {
        metadata_mut(value).insert("generation".to_owned(), (generation + 1).into());
    }
}

fn desired_state<'a>(resource: &Resource, value: &'a Value) -> Vec<(&'a str, &'a Value)> {
    let counts = |field: &str| match resource.custom {
        true => !matches!(field, "metadata" | "status" | "kind" | "apiVersion"),
        false => field == "spec",
    };
    let fields = value.as_object().into_iter().flatten();
    fields.map(|(field, content)| (field.as_str(), content)).filter(|(field, _)| counts(field)).collect()
}

fn has_generation(resource: &Resource) -> bool {
    resource.custom || matches!((resource.group, resource.plural), ("batch", _) | ("", "pods"))
}

fn keep_identity(old: &Value, new: &mut Value) {
    let was = &old["metadata"];
    let metadata = metadata_mut(new);
    drop_fields(metadata, &DROPPED_FIELDS);
    // A different uid is left as it is, so that validation rejects it.
    let other_uid = metadata.get("uid").is_some_and(|uid| uid != "");
    let kept = SERVER_FIELDS.iter().chain(&["name", "namespace"]).filter(|field| **field != "uid" || !other_uid);
    for field in kept {
        match was.get(field) {
            Some(value) => metadata.insert((*field).to_owned(), value.clone()),
            None => metadata.remove(*field),
        };
    }
}

fn keep_member(field: &str, old: &Value, new: &mut Value) {
    let Some(fields) = new.as_object_mut() else { return };
    match old.get(field) {
        Some(value) => fields.insert(field.to_owned(), value.clone()),
        None => fields.remove(field),
    };
}

fn set_namespace(metadata: &mut Map<String, Value>, namespace: &str) {
    if namespace.is_empty() {
        metadata.remove("namespace");
    } else {
        metadata.insert("namespace".to_owned(), namespace.into());
    }
}

fn drop_fields(metadata: &mut Map<String, Value>, fields: &[&str]) {
    for field in fields {
        metadata.remove(*field);
    }
}

/// Returns `metadata.finalizers`.
pub(super) fn finalizers(value: &Value) -> Vec<&str> {
    let list = value["metadata"]["finalizers"].as_array().map(Vec::as_slice).unwrap_or_default();
    list.iter().filter_map(Value::as_str).collect()
}

/// Replaces `metadata.finalizers`, or removes the field if the list is empty.
pub(super) fn set_finalizers(value: &mut Value, finalizers: Vec<String>) {
    let metadata = metadata_mut(value);
    if finalizers.is_empty() {
        metadata.remove("finalizers");
    } else {
        metadata.insert("finalizers".to_owned(), finalizers.into());
    }
}

/// Whether no finalizer blocks the object's removal. For a Namespace this includes `spec.finalizers`, which stays until
/// the namespace is empty.
pub(super) fn has_no_finalizers(resource: &Resource, value: &Value) -> bool {
    let content = resource.plural == "namespaces"
        && value["spec"]["finalizers"].as_array().is_some_and(|finalizers| !finalizers.is_empty());
    finalizers(value).is_empty() && !content
}

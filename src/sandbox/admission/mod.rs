//! What the API server does to an object before it stores it: dropping unknown fields, defaulting, validation and
//! warnings.
//!
//! Begin with [`admit`], which dispatches to the submodule for each kind. Validation collects field errors in
//! [`Causes`], and a rejected write is an [`Invalid`].
//!
//! Invariants
//! - The result depends only on the new and the old object. There is no clock, store access or randomness.
//! - The caller runs [`decode`] first (unknown fields) and then [`admit`] (defaults, then validation), also for a dry
//!   run.
//! - The messages are those of kube-apiserver 1.38 and of Volcano's webhooks, because users read them in kubectl.

mod cronjob;
mod duplicates;
mod event;
mod fields;
mod index_set;
mod invalid;
mod job;
mod job_change;
mod job_policies;
mod job_rules;
mod job_status;
mod label_selector;
mod metadata;
mod pod;
mod pod_change;
mod pod_status;
mod rest;
mod schema;
mod time_zone;
mod volcano;

#[cfg(test)]
mod job_tests;
#[cfg(test)]
mod tests;

use serde_json::Value;

pub use duplicates::duplicate_fields;
pub use fields::{FieldValidation, Undecodable, decode};
pub use invalid::{Causes, Invalid};

use super::resources::{Resource, stored_as};
pub(super) use crate::schema::names::{label_value, qualified_name};

/// The kind of write that is being admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// A POST, or a PUT of a Lease or an Event that does not exist yet.
    Create,
    /// A PUT or PATCH of the main resource.
    Update,
    /// A PUT or PATCH of `/status`.
    UpdateStatus,
}

/// Fills in the defaults of `object` and validates it. Returns the warnings for the `Warning` header.
///
/// The caller must have set `metadata.namespace`, `metadata.name` (also when it is generated) and, on create,
/// `metadata.uid`, which a Job's generated labels contain. An Event is passed in its stored core/v1 form, while
/// `resource` is that of the request. `old` is the stored object, or `None` on create.
///
/// # Errors
/// [`Invalid`], ready to be sent as a `Status`.
pub fn admit(
    resource: &'static Resource,
    operation: Operation,
    object: &mut Value,
    old: Option<&Value>,
) -> Result<Vec<String>, Invalid> {
    let mut causes = Causes::default();
    let mut warnings = Vec::new();
    if (resource.group, resource.plural) == ("batch", "jobs") {
        job::prepare(operation, object);
    }
    metadata::validate(resource, object, old, &mut causes);
    match (resource.group, resource.plural, operation) {
        ("batch", "cronjobs", Operation::Create | Operation::Update) => {
            cronjob::default(object);
            cronjob::validate(object, old, &mut causes);
            cronjob::warn(object, old, &mut warnings);
        }
        ("batch", "jobs", Operation::Create | Operation::Update) => {
            job_rules::validate(object, old, &mut causes);
            job::default_labels(object);
            job::warn(object, old, &mut warnings);
        }
        ("batch", "jobs", Operation::UpdateStatus) => {
            pod_status::default_conditions(object);
            job_status::default(object);
            job_status::validate(object, old, &mut causes);
        }
        ("", "pods", Operation::Create) => {
            pod::default_pod(object);
            pod::validate_spec(at(object, &["spec"]), "spec", &mut causes);
            pod::warn(object, &mut warnings);
        }
        ("", "pods", Operation::Update) => pod_change::validate(object, old, &mut causes),
        ("", "pods", Operation::UpdateStatus) => {
            pod_status::default(object);
            pod_status::restore_preserved_fields(object, old);
            pod_status::validate(object, old, &mut causes);
        }
        ("", "configmaps", _) => rest::validate_config_map(object, old, &mut causes),
        ("", "resourcequotas", _) => rest::validate_quota(object, &mut causes),
        ("coordination.k8s.io", "leases", _) => {
            set_default(object, "spec", serde_json::Map::new());
            rest::validate_lease(object, &mut causes);
        }
        ("", "events", _) => {
            event::default(object);
            event::validate(object, &mut causes);
        }
        ("events.k8s.io", "events", _) => {
            event::default(object);
            event::validate_events_v1(object, old, &mut causes);
        }
        ("batch.volcano.sh", _, _) => {
            // The CRD's schema also validates writes to `/status`, but the webhooks do not receive them.
            volcano::default_and_validate(resource, operation, object, &mut causes);
            causes.reject_if_any(resource, object)?;
            if operation != Operation::UpdateStatus {
                volcano::webhook(resource, object, old)?;
            }
            return Ok(warnings);
        }
        _ => {}
    }
    causes.reject_if_any(stored_as(resource), object)?;
    Ok(warnings)
}

/// The value at a path of object keys; `Null` when any is missing.
fn at<'a>(object: &'a Value, path: &[&str]) -> &'a Value {
    path.iter().fold(object, |value, key| value.get(key).unwrap_or(&Value::Null))
}

/// The text at a path of object keys; empty when missing.
fn text<'a>(object: &'a Value, path: &[&str]) -> &'a str {
    at(object, path).as_str().unwrap_or_default()
}

/// The list at `name`; empty when missing.
fn items<'a>(object: &'a Value, name: &str) -> &'a [Value] {
    at(object, &[name]).as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Iterates mutably over the items of the list in the field `name`.
fn items_mut<'a>(object: &'a mut Value, name: &str) -> impl Iterator<Item = &'a mut Value> {
    object.get_mut(name).and_then(Value::as_array_mut).into_iter().flatten()
}

/// Sets `key` of a JSON object unless it has a value already.
fn set_default(object: &mut Value, key: &str, value: impl Into<Value>) {
    if let Some(fields) = object.as_object_mut() {
        let slot = fields.entry(key).or_insert(Value::Null);
        // The Go types of built-in kinds use the empty string to mean unset.
        if slot.is_null() || slot == "" {
            *slot = value.into();
        }
    }
}

/// Returns the JSON object at `key`, and creates it if it is missing. Returns `None` if the value has another type.
fn child<'a>(object: &'a mut Value, key: &str) -> Option<&'a mut Value> {
    set_default(object, key, serde_json::Map::new());
    object.get_mut(key).filter(|value| value.is_object())
}

//! Defaulting and validation of Events. `events.k8s.io/v1` has stricter rules than core/v1, but both are checked in the
//! stored core/v1 form.

use serde_json::Value;

use super::{Causes, at, text};
use crate::schema::names;

/// Longest `reportingInstance`, `action` and `reason`, in bytes.
const MAX_WORD: usize = 128;
/// Longest `message`, in bytes.
const MAX_MESSAGE: usize = 1024;

/// The immutable fields of an `events.k8s.io/v1` Event, in the order in which kube-apiserver checks them. It checks
/// `reason` twice.
const IMMUTABLE_FIELDS: [&str; 14] = [
    "involvedObject",
    "reason",
    "message",
    "source",
    "firstTimestamp",
    "lastTimestamp",
    "count",
    "reason",
    "type",
    "eventTime",
    "reportingController",
    "reportingInstance",
    "action",
    "related",
];

/// Adds the fields that are serialized even if they are unset: timestamps as `null`, and the others as empty values.
pub(super) fn default(object: &mut Value) {
    let Some(fields) = object.as_object_mut() else { return };
    for time in ["eventTime", "firstTimestamp", "lastTimestamp"] {
        fields.entry(time).or_insert(Value::Null);
    }
    for name in ["reportingComponent", "reportingInstance"] {
        fields.entry(name).or_insert_with(|| "".into());
    }
    fields.entry("source").or_insert_with(|| serde_json::json!({}));
}

/// Validates the rules that apply to both Event APIs.
pub(super) fn validate(object: &Value, causes: &mut Causes) {
    let namespace = text(object, &["metadata", "namespace"]);
    if at(object, &["eventTime"]).is_null() {
        // An Event must be in the namespace of its involved object, or in `default` if that object is cluster-scoped.
        let about = text(object, &["involvedObject", "namespace"]);
        if namespace != if about.is_empty() { "default" } else { about } {
            causes.invalid("involvedObject.namespace", &about.into(), "does not match event.namespace");
        }
        return;
    }
    let controller = at(object, &["reportingComponent"]);
    match controller.as_str().unwrap_or_default() {
        "" => causes.required("reportingController", ""),
        text => {
            names::qualified_name(text).iter().for_each(|why| causes.invalid("reportingController", controller, why));
        }
    }
    for word in ["reportingInstance", "action", "reason"] {
        match text(object, &[word]).len() {
            0 => causes.required(word, ""),
            length if length > MAX_WORD => causes.invalid(word, &"".into(), "can have at most 128 characters"),
            _ => {}
        }
    }
    if text(object, &["message"]).len() > MAX_MESSAGE {
        causes.invalid("message", &"".into(), "can have at most 1024 characters");
    }
}

/// Validates an Event written through `events.k8s.io/v1`.
pub(super) fn validate_events_v1(object: &Value, old: Option<&Value>, causes: &mut Causes) {
    validate(object, causes);
    let series = at(object, &["series"]);
    if !series.is_null() && at(series, &["count"]).as_i64().unwrap_or_default() < 2 {
        causes.invalid("series.count", &"".into(), "should be at least 2");
    }
    let Some(old) = old else {
        if at(object, &["eventTime"]).is_null() {
            causes.required("eventTime", "");
        }
        let kind = text(object, &["type"]);
        if !matches!(kind, "Normal" | "Warning") {
            causes.invalid("type", &"".into(), &format!("has invalid value: {kind}"));
        }
        return;
    };
    for field in IMMUTABLE_FIELDS {
        let stored = if field == "reportingController" { "reportingComponent" } else { field };
        let new = at(object, &[stored]);
        if new != at(old, &[stored]) {
            causes.invalid(field, new, "field is immutable");
        }
    }
}

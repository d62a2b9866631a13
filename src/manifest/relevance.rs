//! Decides which objects of a manifest are CronJobs or hold one, and which are irrelevant to the commands that read
//! CronJobs, so that they need not be kept in memory.

use serde_json::{Value, json};

use super::lines::Lines;
use super::{ManifestObject, resembles_object};
use crate::plan::CALENDAR_LABEL;

/// Whether `object` is clearly of another kind. Anything that may be a CronJob (even a misspelled one) or a calendar,
/// or that contains one, counts as related.
pub(super) fn is_unrelated(object: &Value) -> bool {
    let has_other_api = object["apiVersion"].as_str().is_some_and(|api| !api.trim_start().starts_with("batch"));
    (has_other_api && object["kind"].is_string() || object["kind"] == "Job") && !has_related_field(object)
}

fn has_related_field(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_related_field),
        Value::Object(fields) => {
            value["kind"].as_str().is_some_and(|kind| kind.to_ascii_lowercase().starts_with("cronjob"))
                || ["jobTemplate", "schedule", CALENDAR_LABEL].iter().any(|key| fields.contains_key(*key))
                || fields.values().any(has_related_field)
        }
        _ => false,
    }
}

/// Whether `object` is meant to be a CronJob, judging by its kind or by the fields of its spec.
pub(super) fn is_cronjob(object: &ManifestObject) -> bool {
    let group = object.api_version().split('/').next().unwrap_or_default();
    let is_custom = group.contains('.') && group != "batch.volcano.sh";
    let has_fields = ["jobTemplate", "schedule"].iter().any(|field| object.value["spec"].get(field).is_some());
    let has_kind = object.kind().eq_ignore_ascii_case("CronJob");
    resembles_object(&object.value) && (has_kind || has_fields && !is_custom)
}

/// Whether a CronJob is nested in `value`, as in an OpenShift Template, an Ansible task or a chart's extra objects.
pub(super) fn embeds_cronjob(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(embeds_cronjob),
        Value::Object(fields) => {
            value["kind"] == "CronJob" && value["spec"].is_object() || fields.values().any(embeds_cronjob)
        }
        _ => false,
    }
}

/// Reduces an unrelated item of a list to its type and name.
pub(super) fn abridge(item: &mut Value, lines: &mut Lines) {
    if is_unrelated(item) && !lines.children.iter().any(|field| field.is_duplicate) {
        let metadata = json!({"name": item["metadata"]["name"], "namespace": item["metadata"]["namespace"]});
        *item = json!({"apiVersion": item["apiVersion"], "kind": item["kind"], "metadata": metadata});
        lines.children = Vec::new();
    }
}

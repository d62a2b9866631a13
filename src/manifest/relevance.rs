//! Decides which objects of a manifest are irrelevant to the commands that read CronJobs, so that they need not be kept
//! in memory.

use serde_json::{Value, json};

use super::lines::Lines;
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

/// Reduces an unrelated item of a list to its type and name.
pub(super) fn abridge(item: &mut Value, lines: &mut Lines) {
    if is_unrelated(item) && !lines.children.iter().any(|field| field.is_duplicate) {
        let metadata = json!({"name": item["metadata"]["name"], "namespace": item["metadata"]["namespace"]});
        *item = json!({"apiVersion": item["apiVersion"], "kind": item["kind"], "metadata": metadata});
        lines.children = Vec::new();
    }
}

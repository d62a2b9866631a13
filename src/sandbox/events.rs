//! Converts between the two Event APIs. An `events.k8s.io/v1` Event is a core/v1 Event with other field names. The
//! store keeps the core/v1 form, and `events.k8s.io/v1` is a view of it.

use serde_json::Value;

use super::resources::{Resource, stored_as};

/// The fields that are named differently, as (`events.k8s.io/v1` name, core/v1 name).
const NAMES: [(&str, &str); 7] = [
    ("regarding", "involvedObject"),
    ("note", "message"),
    ("reportingController", "reportingComponent"),
    ("deprecatedSource", "source"),
    ("deprecatedFirstTimestamp", "firstTimestamp"),
    ("deprecatedLastTimestamp", "lastTimestamp"),
    ("deprecatedCount", "count"),
];

/// Converts a stored object to the form in which `resource` serves it.
pub fn to_view(resource: &Resource, stored: Value) -> Value {
    if !is_view(resource) {
        return stored;
    }
    let mut shown = renamed(resource, stored, |(view, core)| (core, view));
    if let Some(fields) = shown.as_object_mut() {
        // core/v1 includes these fields even when they are empty, but `events.k8s.io/v1` omits them.
        fields.retain(|name, value| !(matches!(&**name, "reportingController" | "reportingInstance") && value == ""));
    }
    shown
}

/// Converts an object from the form in which `resource` serves it to the stored form.
pub fn to_stored(resource: &Resource, shown: Value) -> Value {
    if is_view(resource) { renamed(stored_as(resource), shown, |names| names) } else { shown }
}

/// Whether `resource` serves objects in a form other than the stored one.
pub fn is_view(resource: &Resource) -> bool {
    !std::ptr::eq(resource, stored_as(resource))
}

type Names = (&'static str, &'static str);

fn renamed(target: &Resource, value: Value, direction: impl Fn(Names) -> Names) -> Value {
    let Value::Object(mut fields) = value else { return value };
    for (from, to) in NAMES.map(direction) {
        if let Some(content) = fields.remove(from) {
            fields.insert(to.to_owned(), content);
        }
    }
    fields.insert("kind".to_owned(), target.kind.into());
    fields.insert("apiVersion".to_owned(), target.api_version().into());
    Value::Object(fields)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::resources::find;
    use serde_json::json;

    #[test]
    fn an_event_round_trips_between_the_two_apis() {
        let view = find("events.k8s.io", "v1", "events").unwrap();
        let shown = json!({
            "kind": "Event", "apiVersion": "events.k8s.io/v1", "metadata": {"name": "x"}, "note": "hello", "reason": "R",
            "regarding": {"kind": "CronJob"}, "reportingController": "c", "deprecatedCount": 2,
        });
        let stored = to_stored(view, shown.clone());
        assert_eq!(
            stored,
            json!({
                "kind": "Event", "apiVersion": "v1", "metadata": {"name": "x"}, "message": "hello", "reason": "R",
                "involvedObject": {"kind": "CronJob"}, "reportingComponent": "c", "count": 2,
            })
        );
        assert_eq!(to_view(view, stored), shown);
    }
}

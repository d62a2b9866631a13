//! The wire format of a core/v1 Event: its name, and the requests that create and patch it.

use http::Method;
use serde_json::json;

use crate::cluster::ApiRequest;
use crate::model::{EventType, ObjectReference, WallTime, timestamp};

/// The limit for a combined message. It is the API server's limit for `note` in events.k8s.io.
pub(crate) const MAX_MESSAGE_BYTES: usize = 1024;
/// Longest name of an object.
const MAX_NAME_BYTES: usize = 253;
/// The namespace of Events about cluster-scoped objects.
const NO_NAMESPACE: &str = "default";

/// One Event, ready to be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OutgoingEvent {
    /// `metadata.name`.
    pub(crate) name: String,
    /// `source.component` and `reportingComponent`.
    pub(crate) component: &'static str,
    /// `involvedObject`.
    pub(crate) about: ObjectReference,
    /// `type`.
    pub(crate) event_type: EventType,
    /// `reason`.
    pub(crate) reason: &'static str,
    /// `message`, already truncated.
    pub(crate) message: String,
    /// `count`.
    pub(crate) count: u32,
    /// Whether this is a repetition of an earlier Event, which is patched instead of created.
    pub(crate) is_repeated: bool,
    /// `firstTimestamp`.
    pub(crate) first: WallTime,
    /// `lastTimestamp`.
    pub(crate) last: WallTime,
}

impl OutgoingEvent {
    /// `metadata.namespace`.
    pub(crate) fn namespace(&self) -> &str {
        if self.about.namespace.is_empty() { NO_NAMESPACE } else { &self.about.namespace }
    }

    /// The request that creates the Event.
    pub(crate) fn post(&self) -> Result<ApiRequest, http::Error> {
        let about = &self.about;
        let mut object = json!({
            "apiVersion": about.api_version,
            "kind": about.kind,
            "name": about.name,
            "uid": about.uid.as_str(),
        });
        let optional = [
            ("namespace", &about.namespace),
            ("resourceVersion", &about.resource_version),
            ("fieldPath", &about.field_path),
        ];
        for (field, text) in optional.into_iter().filter(|(_, text)| !text.is_empty()) {
            object[field] = json!(text);
        }
        let body = json!({
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": { "name": self.name, "namespace": self.namespace() },
            "involvedObject": object,
            "type": self.event_type.as_str(),
            "reason": self.reason,
            "message": self.message,
            "count": self.count,
            "firstTimestamp": timestamp(self.first),
            "lastTimestamp": timestamp(self.last),
            "source": { "component": self.component },
            "reportingComponent": self.component,
            "reportingInstance": "",
        });
        let uri = format!("/api/v1/namespaces/{}/events", self.namespace());
        ApiRequest::new(Method::POST, uri, "application/json", body.to_string().into_bytes())
    }

    /// The request that updates `count`, `lastTimestamp` and `message` of an existing Event.
    pub(crate) fn patch(&self) -> Result<ApiRequest, http::Error> {
        let body = json!({ "count": self.count, "lastTimestamp": timestamp(self.last), "message": self.message });
        let uri = format!("/api/v1/namespaces/{}/events/{}", self.namespace(), self.name);
        ApiRequest::new(Method::PATCH, uri, "application/merge-patch+json", body.to_string().into_bytes())
    }
}

/// The name of an Event that is emitted once per scheduled time: `<object>.<reason>.<unix minutes>`, in lower case. For
/// a custom resource the API group is appended, because a Kubernetes CronJob and a Volcano CronJob may have the same
/// name.
pub(crate) fn name_for_scheduled_time(about: &ObjectReference, reason: &str, minutes: i64) -> String {
    let group = about.api_version.split_once('/').map_or("", |(group, _)| group);
    let group = if group.contains('.') { format!(".{group}") } else { String::new() };
    name(&about.name, &format!("{}.{}{group}", reason.to_ascii_lowercase(), minutes.unsigned_abs()))
}

/// The name of any other Event: `<object>.<hex nanoseconds>`, as in client-go.
pub(crate) fn name_for_timestamp(object: &str, nanoseconds: i64) -> String {
    name(object, &format!("{nanoseconds:x}"))
}

/// Joins `object` and `suffix`, replacing characters and truncating `object` to give a DNS subdomain name.
fn name(object: &str, suffix: &str) -> String {
    let longest = MAX_NAME_BYTES.saturating_sub(suffix.len() + 1);
    let sanitize = |c: char| if c.is_ascii_alphanumeric() || c == '.' { c.to_ascii_lowercase() } else { '-' };
    let stem: String = object.chars().map(sanitize).take(longest).collect();
    match stem.trim_matches(['-', '.']) {
        "" => format!("event.{suffix}"),
        stem => format!("{stem}.{suffix}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_valid_and_contain_the_scheduled_time_or_the_timestamp() {
        let about = |name: &str, api_version: &str| {
            let (name, api_version) = (name.into(), api_version.into());
            ObjectReference { name, api_version, ..ObjectReference::default() }
        };
        let scheduled =
            |api_version| name_for_scheduled_time(&about("train", api_version), "JobAlreadyActive", 28_948_950);
        assert_eq!(scheduled("batch/v1"), "train.jobalreadyactive.28948950");
        assert_eq!(scheduled("batch.volcano.sh/v1alpha1"), "train.jobalreadyactive.28948950.batch.volcano.sh");
        assert_eq!(name_for_timestamp("train", 0x18ab), "train.18ab");
        assert_eq!(name_for_timestamp("My_Object:", 1), "my-object.1");
        assert_eq!(name_for_timestamp("::", 1), "event.1");
        assert_eq!(name_for_scheduled_time(&about(&"x".repeat(300), "batch/v1"), "R", 7).len(), 253);
    }
}

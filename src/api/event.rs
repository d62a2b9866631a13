//! Decodes a `core/v1` Event, which helps to explain why a Job or a Pod failed or does not start.

use serde::Deserialize;

use super::Meta;
use super::decode::{DecodeError, decode};
use crate::mask::Mask;
use crate::model::{ClusterText, Job, StoredEvent, WallTime};

const MAX_MESSAGE_BYTES: usize = 600;

/// An Event has its times and its count either in `firstTimestamp`, `lastTimestamp` and `count`, or in `eventTime` and
/// `series`, depending on the API that created it.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Wire {
    metadata: Meta,
    involved_object: Object,
    r#type: Option<String>,
    reason: Option<String>,
    message: Option<String>,
    count: Option<u32>,
    first_timestamp: Option<WallTime>,
    last_timestamp: Option<WallTime>,
    event_time: Option<WallTime>,
    series: Option<Series>,
}

/// The `involvedObject` of an Event.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Object {
    kind: Box<str>,
    name: Box<str>,
    uid: Box<str>,
    /// Such as `spec.containers{main}`.
    field_path: Box<str>,
}

impl Object {
    /// The uid of the involved object or, for a PodGroup, that of its Job. Volcano names a PodGroup `JOBNAME-JOBUID`.
    fn related_uid(&self) -> &str {
        const UID_BYTES: usize = 36;
        let start = self.name.len().checked_sub(UID_BYTES).filter(|_| &*self.kind == "PodGroup");
        start.and_then(|start| self.name.get(start..)).unwrap_or(&self.uid)
    }

    fn container(&self) -> Option<&str> {
        self.field_path.split_once('{')?.1.strip_suffix('}')
    }
}

/// Extracts the API server's message from an event in which Volcano has printed a `StatusError` as a Go struct.
fn status_message(message: &str) -> Option<String> {
    let (_, quoted) = message.split_once("StatusError{")?.1.split_once(" Message:")?;
    serde_json::Deserializer::from_str(quoted).into_iter().next()?.ok()
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Series {
    count: Option<u32>,
    last_observed_time: Option<WallTime>,
}

impl StoredEvent {
    /// The field selector for the Normal events about the PodGroup of a Volcano Job.
    pub(crate) fn about_pod_group_of(job: &Job) -> String {
        format!("involvedObject.kind=PodGroup,involvedObject.name={}-{},type=Normal", job.key.name, job.uid)
    }

    pub(crate) fn decode(text: &str, mask: &Mask) -> Result<Self, DecodeError> {
        let wire: Wire = decode("Event", text)?;
        let (metadata, series) = (wire.metadata, wire.series.unwrap_or_default());
        let first = wire.first_timestamp.or(wire.event_time).or(metadata.creation_time()).unwrap_or_default();
        let message = wire.message.unwrap_or_default();
        let message = message.trim_start_matches("(combined from similar events): ");
        let message = status_message(message).unwrap_or_else(|| message.to_owned());
        let mut message = ClusterText::received(&message, MAX_MESSAGE_BYTES);
        message.set_mask(mask);
        Ok(Self {
            key: metadata.key(),
            uid: metadata.uid(),
            resource_version: metadata.resource_version(),
            object: wire.involved_object.related_uid().into(),
            container: wire.involved_object.container().map(Into::into),
            object_kind: wire.involved_object.kind,
            object_name: wire.involved_object.name,
            is_warning: wire.r#type.as_deref() == Some("Warning"),
            reason: wire.reason.unwrap_or_default(),
            message,
            count: series.count.or(wire.count).unwrap_or(1),
            first,
            last: series.last_observed_time.or(wire.last_timestamp).unwrap_or(first),
        })
    }
}

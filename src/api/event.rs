//! A core/v1 Event.

use serde::Deserialize;

use super::Meta;
use super::decode::{DecodeError, decode};
use crate::model::{Event, WallTime, shortened};

const LONGEST_MESSAGE_BYTES: usize = 600;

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

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Object {
    kind: Box<str>,
    name: Box<str>,
    uid: Box<str>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Series {
    count: Option<u32>,
    last_observed_time: Option<WallTime>,
}

impl Event {
    pub(crate) fn decode(text: &str) -> Result<Self, DecodeError> {
        let wire: Wire = decode("Event", text)?;
        let (metadata, series) = (wire.metadata, wire.series.unwrap_or_default());
        let first = wire.first_timestamp.or(wire.event_time).or(metadata.creation_time()).unwrap_or_default();
        let message = wire.message.unwrap_or_default();
        let message = message.trim_start_matches("(combined from similar events): ");
        Ok(Self {
            key: metadata.key(),
            uid: metadata.uid(),
            resource_version: metadata.resource_version(),
            object: wire.involved_object.uid.into(),
            object_kind: wire.involved_object.kind,
            object_name: wire.involved_object.name,
            is_warning: wire.r#type.as_deref() == Some("Warning"),
            reason: wire.reason.unwrap_or_default(),
            message: shortened(message.to_owned(), LONGEST_MESSAGE_BYTES),
            count: series.count.or(wire.count).unwrap_or(1),
            first,
            last: series.last_observed_time.or(wire.last_timestamp).unwrap_or(first),
        })
    }
}

//! Events, and the causes that only they show.

use std::sync::Arc;

use serde::Deserialize;

use super::text;
use crate::model::{Diagnosis, FailureKind, ObjectKey, Uid, WallTime, shortened};

const LONGEST_MESSAGE_BYTES: usize = 600;
const SETUP_REASONS: [&str; 4] = ["FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedCreatePodSandBox"];

#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) key: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) resource_version: Box<str>,
    /// The object that it is about.
    pub(crate) object: Uid,
    pub(crate) object_kind: Box<str>,
    pub(crate) object_name: Box<str>,
    pub(crate) is_warning: bool,
    pub(crate) reason: String,
    pub(crate) message: String,
    pub(crate) count: u32,
    pub(crate) first: WallTime,
    pub(crate) last: WallTime,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Wire {
    metadata: Object,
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
    namespace: Box<str>,
    name: Box<str>,
    uid: Box<str>,
    resource_version: Box<str>,
    creation_timestamp: Option<WallTime>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Series {
    count: Option<u32>,
    last_observed_time: Option<WallTime>,
}

impl Event {
    /// Reads a core/v1 Event.
    pub(crate) fn decode(text: &str) -> serde_json::Result<Self> {
        let wire: Wire = serde_json::from_str(text)?;
        let (metadata, series) = (wire.metadata, wire.series.unwrap_or_default());
        let first = wire.first_timestamp.or(wire.event_time).or(metadata.creation_timestamp).unwrap_or_default();
        let message = wire.message.unwrap_or_default();
        let message = message.trim_start_matches("(combined from similar events): ");
        Ok(Self {
            key: ObjectKey::new(metadata.namespace, metadata.name),
            uid: metadata.uid.into(),
            resource_version: metadata.resource_version,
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

    pub(crate) fn overlaps(&self, from: WallTime, before: WallTime) -> bool {
        self.first < before && from <= self.last
    }

    /// Whether a diagnosis, or the inference of a skipped run, can rest on it.
    pub(crate) fn can_explain(&self) -> bool {
        match &*self.object_kind {
            "Pod" => SETUP_REASONS.contains(&&*self.reason),
            "Job" | "CronJob" => matches!(&*self.reason, "FailedCreate" | "MissSchedule"),
            _ => false,
        }
    }

    /// Why the kubelet cannot set up `pod`. A single failure is common and passes, unless an object is missing.
    pub(super) fn setup_failure(pod: &Uid, events: &[Arc<Self>]) -> Option<Diagnosis> {
        let failures = || events.iter().filter(|it| it.object == *pod && SETUP_REASONS.contains(&&*it.reason));
        failures().find_map(|it| text::missing_object(&it.message)).or_else(|| {
            let newest = failures().next().filter(|it| it.count > 1 || failures().nth(1).is_some())?;
            Some(Diagnosis { message: Some(text::tail(&newest.message)), ..FailureKind::PodSetup.into() })
        })
    }

    /// Why the Job controller cannot create a Pod.
    pub(super) fn rejection(&self) -> Option<Diagnosis> {
        let message = (self.reason == "FailedCreate").then_some(&self.message)?;
        let why = message.split_once(" is forbidden: ").map_or(&**message, |(_, why)| why);
        let other = || Diagnosis { message: Some(text::head(why)), ..FailureKind::PodRejected.into() };
        Some(text::missing_object(message).unwrap_or_else(other))
    }
}

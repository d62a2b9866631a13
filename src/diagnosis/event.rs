//! Events, and the causes that only they show.

use std::sync::Arc;

use super::text;
use crate::model::{Diagnosis, Event, FailureKind, Uid, WallTime};

const SETUP_REASONS: [&str; 4] = ["FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedCreatePodSandBox"];

impl Event {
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

//! Events, and the causes that only they show.

use std::sync::Arc;

use chrono::TimeDelta;

use super::probe::Probe;
use super::{Attempt, text};
use crate::model::{Circumstance, Diagnosis, Event, FailureKind, WallTime};

pub(super) const SCHEDULING_REASONS: [&str; 1] = ["FailedScheduling"];
/// The kubelet cannot pull the image of a container, or cannot create the container.
pub(super) const CONTAINER_REASONS: [&str; 3] = ["Failed", "InspectFailed", "ErrImageNeverPull"];
pub(super) const SETUP_REASONS: [&str; 7] = [
    "FailedMount",
    "FailedAttachVolume",
    "FailedMapVolume",
    "FailedCreatePodSandBox",
    "FailedCreatePodContainer",
    "FailedPrepareDynamicResources",
    "NetworkNotReady",
];
/// The bounds of how long a Warning counts without being repeated.
const SHORTEST_LIFE: TimeDelta = TimeDelta::seconds(30);
const LONGEST_LIFE: TimeDelta = TimeDelta::minutes(11);
/// After 25 events about an object, a client writes only one in five minutes.
const NEARLY_THROTTLED: u32 = 20;

impl Event {
    pub(crate) fn overlaps(&self, from: WallTime, before: WallTime) -> bool {
        self.first < before && from <= self.last
    }

    /// Whether a diagnosis, or the inference of a skipped run, can rest on this Warning.
    pub(crate) fn can_explain(&self) -> bool {
        match &*self.object_kind {
            "Pod" => SETUP_REASONS.contains(&&*self.reason) || Probe::is_reported_by(self),
            "Job" | "CronJob" => matches!(&*self.reason, "FailedCreate" | "MissSchedule" | "PVCError"),
            _ => false,
        }
    }

    /// No Warning is withdrawn. Its source doubles the delay between attempts, from when the object was `created`, so one
    /// that is not repeated in time has passed. `count` is that of all such Warnings.
    pub(super) fn expiry(&self, created: Option<WallTime>, count: u32) -> WallTime {
        let lasted = (self.last - created.unwrap_or(self.first)).clamp(SHORTEST_LIFE / 2, LONGEST_LIFE / 2);
        let life = if count < NEARLY_THROTTLED { lasted * 2 } else { LONGEST_LIFE };
        self.last.checked_add_signed(life).unwrap_or(self.last)
    }

    /// Why the kubelet cannot set up `pod`. A single failure is common and passes, unless an object is missing.
    pub(super) fn setup_failure(pod: &Attempt, events: &[Arc<Self>], now: WallTime) -> Option<Diagnosis> {
        let all = || events.iter().filter(|it| it.object == pod.uid && SETUP_REASONS.contains(&&*it.reason));
        let count = all().map(|it| it.count).fold(0, u32::saturating_add);
        let mut current = all().filter(|it| now < it.expiry(pod.created, count));
        current.clone().find_map(|it| text::missing_object(&it.message)).or_else(|| {
            let newest = current.next().filter(|_| count > 1)?;
            Some(Diagnosis { message: Some(text::tail(&newest.message)), ..FailureKind::PodSetup.into() })
        })
    }

    /// Why the Job's controller cannot create a Pod.
    pub(super) fn rejection(&self) -> Option<Diagnosis> {
        let message = matches!(&*self.reason, "FailedCreate" | "PVCError").then_some(&self.message)?;
        let why = message.split_once(" is forbidden: ").map_or(&**message, |(_, why)| why);
        let other = || Diagnosis { message: Some(text::head(why)), ..FailureKind::PodRejected.into() };
        Some(text::missing_object(message).unwrap_or_else(other))
    }

    /// Why Volcano's scheduler does not admit a PodGroup. Its Warnings say only that the group is not ready.
    pub(crate) fn refusal(&self) -> Option<Diagnosis> {
        (&*self.object_kind == "PodGroup" && !self.is_warning && self.reason != "Scheduled").then(|| Diagnosis {
            circumstance: Some(Circumstance::NotAdmitted),
            message: Some(text::head(&self.message)),
            ..FailureKind::Unschedulable.into()
        })
    }
}

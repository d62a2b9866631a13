//! Events, and the causes that only they show.

use std::sync::Arc;

use chrono::TimeDelta;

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
const JOB_STATE_REASONS: [&str; 6] = [
    "BackoffLimitExceeded",
    "DeadlineExceeded",
    "PodFailurePolicy",
    "FailedIndexes",
    "MaxFailedIndexesExceeded",
    "ExecuteAction",
];
const CONTAINER_OUTPUT_REASONS: [&str; 4] = ["Unhealthy", "ProbeWarning", "FailedPostStartHook", "FailedPreStopHook"];
/// The attach-detach controller reports a volume that is attached to another node only once.
const ATTACH_REASON: &str = "FailedAttachVolume";
/// An older kubelet adds this to whatever keeps a volume from being ready.
const MOUNT_TIMEOUT: &str = "Unable to attach or mount volumes";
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
            "Pod" | "Job" => !self.repeats_job_state(),
            "CronJob" => matches!(&*self.reason, "FailedCreate" | "MissSchedule"),
            _ => false,
        }
    }

    /// Whether it only says that its Job has failed, or what the Job's controller does about that.
    pub(super) fn repeats_job_state(&self) -> bool {
        &*self.object_kind == "Job" && JOB_STATE_REASONS.contains(&&*self.reason)
    }

    /// A sentence without its full stop. The output of an exec probe or a hook is the container's, and may hold secrets.
    pub(super) fn quoted(&self) -> Box<str> {
        let reason = text::head(&self.reason);
        if CONTAINER_OUTPUT_REASONS.contains(&&*self.reason) {
            return format!("Last Warning: {reason}").into();
        }
        format!("Last Warning: {reason}: {}", text::head(&self.message)).into()
    }

    pub(super) fn is_failed_pull_of(&self, image: &str) -> bool {
        self.reason == "Failed" && self.message.starts_with("Failed to pull image ") && self.message.contains(image)
    }

    /// No Warning is withdrawn. Its source doubles the delay between attempts, from when the object was `created`, so one
    /// that is not repeated in time has passed. `count` is that of all such Warnings.
    pub(super) fn expiry(&self, created: Option<WallTime>, count: u32) -> WallTime {
        let lasted = (self.last - created.unwrap_or(self.first)).clamp(SHORTEST_LIFE / 2, LONGEST_LIFE / 2);
        let life = if count < NEARLY_THROTTLED { lasted * 2 } else { LONGEST_LIFE };
        self.last.checked_add_signed(life).unwrap_or(self.last)
    }

    /// Why the kubelet cannot set up `pod`. A single failure of the kubelet is common and passes, unless an object is
    /// missing.
    pub(super) fn setup_failure(pod: &Attempt, events: &[Arc<Self>], now: WallTime) -> Option<Diagnosis> {
        let mut warnings: Vec<&Self> = events.iter().map(|event| &**event).collect();
        warnings.retain(|event| event.object == pod.uid && SETUP_REASONS.contains(&&*event.reason));
        let count = warnings.iter().map(|event| event.count).fold(0, u32::saturating_add);
        warnings.retain(|event| event.is_never_repeated() || now < event.expiry(pod.created, count));
        if let Some(missing) = warnings.iter().find_map(|event| text::missing_object(&event.message)) {
            return Some(missing);
        }
        let specific = warnings.iter().find(|event| !event.message.starts_with(MOUNT_TIMEOUT));
        let newest = specific.or(warnings.first())?;
        if count == 1 && !newest.is_never_repeated() {
            return None;
        }
        Some(Diagnosis { message: Some(text::tail(&newest.message)), ..FailureKind::PodSetup.into() })
    }

    fn is_never_repeated(&self) -> bool {
        self.reason == ATTACH_REASON && self.message.starts_with("Multi-Attach error")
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

//! Interprets the Kubernetes Events about a Job and its Pods. Some causes appear nowhere else: a volume that cannot be
//! mounted, a Pod that the API server rejects, or a Volcano queue that does not admit the Job.

use std::sync::Arc;

use chrono::TimeDelta;

use super::{PodAttempt, text};
use crate::model::{CauseDetail, Diagnosis, FailureKind, StoredEvent, WallTime, webhook_denial, without_rule_name};

/// The scheduler finds no node for the Pod.
pub(super) const SCHEDULING_REASONS: [&str; 1] = ["FailedScheduling"];
/// The kubelet cannot pull the image of a container, or cannot create the container.
pub(super) const CONTAINER_REASONS: [&str; 3] = ["Failed", "InspectFailed", "ErrImageNeverPull"];
/// The volumes, the devices or the network of the Pod cannot be set up.
pub(super) const SETUP_REASONS: [&str; 7] = [
    "FailedMount",
    "FailedAttachVolume",
    "FailedMapVolume",
    "FailedCreatePodSandBox",
    "FailedCreatePodContainer",
    "FailedPrepareDynamicResources",
    "NetworkNotReady",
];
/// These only repeat what the Job's status shows.
const JOB_STATE_REASONS: [&str; 6] = [
    "BackoffLimitExceeded",
    "DeadlineExceeded",
    "PodFailurePolicy",
    "FailedIndexes",
    "MaxFailedIndexesExceeded",
    "ExecuteAction",
];
/// The messages of these can contain the output of a container.
const CONTAINER_OUTPUT_REASONS: [&str; 4] = ["Unhealthy", "ProbeWarning", "FailedPostStartHook", "FailedPreStopHook"];
/// The attach-detach controller reports a volume that is attached to another node only once.
const ATTACH_REASON: &str = "FailedAttachVolume";
/// An older kubelet emits this generic message in addition to the one that says why a volume is not ready.
const MOUNT_TIMEOUT: &str = "Unable to attach or mount volumes";
/// The bounds of how long a Warning stays valid if it is not repeated.
const SHORTEST_LIFE: TimeDelta = TimeDelta::seconds(30);
const LONGEST_LIFE: TimeDelta = TimeDelta::minutes(11);
/// After 25 events about an object, client-go's event recorder writes only one in five minutes.
const NEARLY_THROTTLED: u32 = 20;

impl StoredEvent {
    pub(crate) fn overlaps(&self, from: WallTime, before: WallTime) -> bool {
        self.first < before && from <= self.last
    }

    /// Whether this Warning can be of use in diagnosing a Job or in explaining a skipped run.
    pub(crate) fn can_explain(&self) -> bool {
        match &*self.object_kind {
            "Pod" | "Job" => !self.repeats_job_state(),
            "CronJob" => matches!(&*self.reason, "FailedCreate" | "MissSchedule"),
            _ => false,
        }
    }

    /// Whether it only reports that its Job has failed, or what the Job's controller does about that.
    pub(super) fn repeats_job_state(&self) -> bool {
        &*self.object_kind == "Job" && JOB_STATE_REASONS.contains(&without_rule_name(&self.reason))
    }

    /// The Warning as a sentence without its full stop. The message of a probe or a hook is left out, because it can
    /// contain the container's output and so may hold secrets.
    pub(super) fn quoted(&self) -> Box<str> {
        let reason = text::head(&self.reason);
        if CONTAINER_OUTPUT_REASONS.contains(&&*self.reason) {
            return format!("Last Warning: {reason}").into();
        }
        format!("Last Warning: {reason}: {}", text::head(&self.message)).into()
    }

    /// `image` is masked.
    pub(super) fn is_failed_pull_of(&self, image: &str) -> bool {
        let message = self.message.unmasked();
        let has_parts = image.split("***").all(|part| message.contains(part));
        self.reason == "Failed" && message.starts_with("Failed to pull image ") && has_parts
    }

    /// When this Warning stops being valid. Kubernetes never withdraws one, but repeats it while the problem lasts,
    /// with a delay that doubles from the time when the object was `created`. So a problem whose Warning is not
    /// repeated in time has passed. `count` is the total count of such Warnings about the object.
    pub(super) fn expiry(&self, created: Option<WallTime>, count: u32) -> WallTime {
        let lasted = (self.last - created.unwrap_or(self.first)).clamp(SHORTEST_LIFE / 2, LONGEST_LIFE / 2);
        let life = if count < NEARLY_THROTTLED { lasted * 2 } else { LONGEST_LIFE };
        self.last.checked_add_signed(life).unwrap_or(self.last)
    }

    /// Why the kubelet cannot set up `pod`. A single failure is common and usually transient, so it counts only if an
    /// object is missing or the Warning is never repeated.
    pub(super) fn setup_failure(pod: &PodAttempt, events: &[Arc<Self>], now: WallTime) -> Option<Diagnosis> {
        let mut warnings: Vec<&Self> = events.iter().map(|event| &**event).collect();
        warnings.retain(|event| event.object == pod.uid && SETUP_REASONS.contains(&&*event.reason));
        let count = warnings.iter().map(|event| event.count).fold(0, u32::saturating_add);
        warnings.retain(|event| event.is_never_repeated() || now < event.expiry(pod.created, count));
        if let Some(missing) = warnings.iter().find_map(|event| text::missing_object(&event.message)) {
            return Some(missing);
        }
        let specific = warnings.iter().find(|event| !event.message.unmasked().starts_with(MOUNT_TIMEOUT));
        let newest = specific.or(warnings.first())?;
        if count == 1 && !newest.is_never_repeated() {
            return None;
        }
        Some(Diagnosis { message: Some(text::tail(&newest.message)), ..FailureKind::PodSetup.into() })
    }

    fn is_never_repeated(&self) -> bool {
        self.reason == ATTACH_REASON && self.message.unmasked().starts_with("Multi-Attach error")
    }

    /// Why the Job's controller cannot create a Pod, if this event reports that.
    pub(super) fn rejection(&self) -> Option<Diagnosis> {
        if !matches!(&*self.reason, "FailedCreate" | "PVCError") {
            return None;
        }
        if let Some(missing) = text::missing_object(&self.message) {
            return Some(missing);
        }
        let why = match self.message.split_once(" is forbidden: ") {
            Some((_, why)) => why,
            None => &self.message,
        };
        let message = text::head(webhook_denial(&self.message).as_deref().unwrap_or(why));
        Some(Diagnosis { message: Some(message), ..FailureKind::PodRejected.into() })
    }

    /// Why Volcano's scheduler does not admit a PodGroup, if this event reports that. The reason is in a `Normal`
    /// event, while the Warnings say only that the group is not ready.
    pub(crate) fn admission_failure(&self) -> Option<Diagnosis> {
        if &*self.object_kind != "PodGroup" || self.is_warning || self.reason == "Scheduled" {
            return None;
        }
        Some(Diagnosis {
            detail: Some(CauseDetail::NotAdmitted),
            message: Some(text::head(&self.message)),
            ..FailureKind::Unschedulable.into()
        })
    }
}

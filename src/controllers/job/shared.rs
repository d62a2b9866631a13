//! The parts of the Job controller that live as long as the process.

use super::calls::Calls;
use super::reporter::Reporter;
use crate::api::untrack_ended_patch;
use crate::cache::{JobView, PodView};
use crate::clock::Clock;
use crate::controllers::created_jobs::CreatedJobs;
use crate::jobs::{Answer, Call, Mandate, PodPatch};
use crate::model::PodPhase;

pub(super) struct Shared {
    pub(super) mandate: Mandate,
    pub(super) jobs: JobView,
    pub(super) pods: PodView,
    pub(super) calls: Calls,
    pub(super) reporter: Reporter,
    pub(super) clock: Clock,
    pub(super) created: CreatedJobs,
}

impl Shared {
    /// Sends one call. Nothing is applied to a Pod that has ended, so it loses its `managedFields` with its finalizer. That
    /// halves the API server's work for this write (rule `managed-fields-reset`).
    pub(super) async fn perform(&self, call: &Call) -> Answer {
        let has_ended =
            |key| self.pods.get(key).is_some_and(|pod| matches!(pod.phase, PodPhase::Succeeded | PodPhase::Failed));
        match call {
            Call::PatchPod { key, patch: PodPatch::Untrack { uid, version } } if has_ended(key) => {
                self.calls.patch_pod(key, || untrack_ended_patch(uid.as_str(), version.as_deref())).await
            }
            _ => self.calls.perform(call).await,
        }
    }
}

//! [`Retry`]: what follows the failed attempt of an unfinished Job.

use std::sync::Arc;

use super::culprit::RECOVERED_AFTER;
use super::status::PodView;
use super::{JobFindings, PodAttempt, PodStage};
use crate::model::{JobObject, WallTime};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retry {
    /// The container restarts or a new Pod will come, or that has just happened.
    Expected,
    /// Nothing tries again for now. For example, another container keeps the Pod running.
    NotExpected,
    /// A later attempt has succeeded, or has been running for a while.
    Recovered,
}

impl JobFindings {
    /// What follows the failure that was found among the `pods` of `job`. Returns `None` if the cause is no failure of
    /// a Pod, or if the Job has given up.
    pub(crate) fn retry(&self, job: &JobObject, pods: &[Arc<PodAttempt>], now: WallTime) -> Option<Retry> {
        if self.cause.as_ref()?.kind.is_obstacle() || job.has_given_up() {
            return None;
        }
        let (failed, progress) = (self.pod.as_deref()?, job.progress.as_deref()?);
        let mut later_attempts: Vec<&PodAttempt> =
            pods.iter().map(|pod| &**pod).filter(|pod| pod.replaces(failed)).collect();
        if failed.restarts_failed_container {
            later_attempts.push(failed);
        }
        if later_attempts.iter().any(|pod| has_recovered(pod, now)) {
            return Some(Retry::Recovered);
        }
        let is_replaced = failed.is_deleting()
            || failed.stage == PodStage::Failed && progress.replaces_failed_pod(failed.member.index);
        Some(if is_replaced || !later_attempts.is_empty() { Retry::Expected } else { Retry::NotExpected })
    }
}

fn has_recovered(pod: &PodAttempt, now: WallTime) -> bool {
    pod.has_succeeded() || pod.working_since().is_some_and(|since| now - since >= RECOVERED_AFTER)
}

impl PodView<'_> {
    /// Whether the kubelet starts the failed container `name` again, or has done so.
    pub(super) fn is_restarted(&self, name: &str) -> bool {
        let has_new_attempt = self.statuses().any(|status| *status.name == *name && status.state.terminated.is_none());
        let own_policy = self.container(name).and_then(|container| container.restart_policy.as_deref());
        has_new_attempt || matches!(own_policy.unwrap_or(&self.pod.spec.restart_policy), "OnFailure" | "Always")
    }
}

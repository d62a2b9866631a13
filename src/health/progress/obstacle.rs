//! Decides whether the problem for which a Job is stored as stuck is over.
//!
//! A Pod's status shows an obstacle only while the kubelet is trying to get past it. Between two retries it shows the
//! last crash, and a new Pod shows nothing until its init containers are done. So only a start ends an obstacle.

use super::Active;
use crate::diagnosis::{PodAttempt, PodStage};
use crate::model::{Diagnosis, FailureKind, JobState, Stuck};

impl Active<'_> {
    /// Whether the Job was `stuck` before a container could start, and that container has not started since.
    pub(super) fn has_yet_to_start(&self, stuck: &Stuck) -> bool {
        let is_running = self.state() == Some(JobState::Running)
            || self.pods().any(|pod| pod.stage == PodStage::Started && !pod.is_deleting());
        let was_starting = match stuck.kind() {
            // The Job may have been stuck for a Pod that did not end, whose replacement has long been running.
            None | Some(FailureKind::PodDeleted) => !is_running,
            Some(kind) => kind.is_obstacle(),
        };
        was_starting && self.state() != Some(JobState::Held) && !self.pods().any(|pod| has_got_past(pod, stuck))
    }

    /// The obstacle that `stuck` stores, if it is not over and the run shows nothing that takes its place.
    pub(super) fn hidden_obstacle<'s>(&self, stuck: &'s Stuck) -> Option<&'s Diagnosis> {
        let stored = stuck.cause.as_deref().filter(|cause| cause.kind.is_obstacle())?;
        // The abort of a Volcano Job is a problem of its own, and resuming the Job ends it.
        let is_about_abort = stored.is_aborted() || self.state() == Some(JobState::Aborted);
        if is_about_abort || self.pods.is_none() || !self.has_yet_to_start(stuck) {
            return None;
        }
        let Some(current) = self.run.cause.as_ref().filter(|cause| cause.kind.is_obstacle()) else {
            return Some(stored);
        };
        // A new Pod may first wait for a node. The end of that wait says nothing about the held container.
        let is_elsewhere = stored.held_container().is_some_and(|held| current.held_container() != Some(held));
        is_elsewhere.then_some(stored)
    }
}

/// Whether `pod` has ended since the `stuck` problem began, or has started what that problem held.
fn has_got_past(pod: &PodAttempt, stuck: &Stuck) -> bool {
    if pod.is_deleting() {
        return false;
    }
    if pod.stage >= PodStage::Succeeded {
        return pod.ended.is_none() || pod.ended >= stuck.since;
    }
    if let Some(cause) = stuck.cause.as_deref()
        && let Some(container) = cause.held_container()
    {
        return pod.member == cause.member && pod.has_started_after(Some(container), stuck.since);
    }
    pod.has_started_after(None, stuck.since)
}

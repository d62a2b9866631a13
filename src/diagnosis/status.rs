//! Interprets the status of one version of a Pod: how far the Pod has come, and which of its containers have failed.
//! `problem.rs` turns that into a cause.
//!
//! A container was *stopped* if it terminated because its Pod was deleted. Its exit code then does not count as a
//! failure.

use chrono::TimeDelta;

use super::attempt::{PodProblem, PodStage};
use crate::api::pod::{Condition, Container, ContainerStatus, Detail, WirePod};
use crate::mask::Mask;
use crate::model::WallTime;

/// The exit codes after SIGKILL and SIGTERM.
pub(super) const SIGNALLED: [i32; 2] = [137, 143];
/// How much earlier than the deletion of its Pod a stopped container may seem to have ended. The node has another
/// clock, and the watch may have missed the first DELETE.
pub(super) const SKEW: TimeDelta = TimeDelta::seconds(5);
/// The kubelet has stopped a container because of another container's restart rule.
const RESTARTING_ALL: &str = "RestartingAllContainers";
/// The kubelet cannot find the container any more.
pub(super) const NOT_FOUND: &str = "ContainerStatusUnknown";
pub(super) const OOM_KILLED: &str = "OOMKilled";

/// One version of a Pod.
pub(super) struct PodView<'a> {
    pub(super) pod: &'a WirePod,
    /// When the Pod's deletion was requested. A container that ends from then on was stopped.
    pub(super) deleted: Option<WallTime>,
    pub(super) mask: &'a Mask,
}

impl<'a> PodView<'a> {
    /// `deleted` is the time of the deletion request, if an earlier version of the Pod has shown it.
    pub(super) fn new(pod: &'a WirePod, deleted: Option<WallTime>, mask: &'a Mask) -> Self {
        Self { pod, deleted: deleted.or_else(|| deletion_request_time(pod)), mask }
    }

    pub(super) fn stage(&self) -> PodStage {
        match &*self.pod.status.phase {
            "Succeeded" => PodStage::Succeeded,
            "Failed" => PodStage::Failed,
            phase if phase == "Running" || self.started().is_some() => PodStage::Started,
            _ if self.unscheduled().is_some_and(is_gated) => PodStage::Queued,
            _ => PodStage::Starting,
        }
    }

    pub(super) fn awaits_scheduler(&self) -> bool {
        let is_bound = self.pod.spec.node_name.is_some() || self.condition("PodScheduled", "True").is_some();
        self.stage() == PodStage::Starting && !is_bound && self.unscheduled().is_none()
    }

    pub(super) fn is_set_up(&self) -> bool {
        self.condition("PodReadyToStartContainers", "True").is_some()
    }

    /// When the first container started. A container that never ran has the Unix epoch as its start time.
    pub(super) fn started(&self) -> Option<WallTime> {
        self.states().filter_map(|state| state.started_at).filter(|at| at.timestamp() > 0).min()
    }

    /// When a container last terminated.
    pub(super) fn last_end(&self) -> Option<WallTime> {
        self.states().filter_map(|state| state.finished_at).max()
    }

    /// When the Pod was created, was bound to a node or got its sandbox, or when a container ended.
    pub(super) fn last_progress(&self) -> Option<WallTime> {
        let reached = |kind| self.condition(kind, "True")?.last_transition_time;
        let times = [self.pod.metadata.creation_time(), reached("PodScheduled"), reached("PodReadyToStartContainers")];
        times.into_iter().flatten().max().max(self.last_end())
    }

    /// The first container that is running, or was until the Pod was deleted, and when it started.
    pub(super) fn running(&self) -> Option<(Box<str>, Option<WallTime>)> {
        for status in self.workers() {
            let stopped = status.state.terminated.as_ref().filter(|end| self.was_stopped(end));
            if let Some(state) = status.state.running.as_ref().or(stopped) {
                return Some((status.name.clone(), state.started_at));
            }
        }
        None
    }

    pub(super) fn newest_start(&self) -> Option<WallTime> {
        self.workers().filter_map(|status| status.state.running.as_ref()?.started_at).max()
    }

    /// Each container's name and last start. A start that failed counts too, with the time of its end.
    pub(super) fn last_starts(&self) -> Box<[(Box<str>, Option<WallTime>)]> {
        let start_of = |state: &Detail| state.started_at.filter(|at| at.timestamp() > 0).or(state.finished_at);
        let mut starts = Vec::new();
        for status in self.statuses() {
            let attempts = [&status.state.running, &status.state.terminated, &status.last_state.terminated];
            starts.push((status.name.clone(), attempts.into_iter().flatten().filter_map(start_of).max()));
        }
        starts.into()
    }

    pub(super) fn restarts(&self) -> u32 {
        self.workers().map(|status| status.restart_count.unsigned_abs()).fold(0, u32::saturating_add)
    }

    /// How often the Pod has failed: once for each restart after a failure, and once more if it is in a failed state.
    pub(super) fn failures(&self) -> u32 {
        let restarts = self.workers().map(restarts_after_failure).fold(0, u32::saturating_add);
        let is_failed_now = self.workers().any(|status| self.is_failed_now(status)) || self.disruption().is_some();
        restarts.saturating_add(u32::from(is_failed_now))
    }

    /// Whether the container has failed and has not been restarted yet.
    fn is_failed_now(&self, status: &ContainerStatus) -> bool {
        if let Some(end) = &status.state.terminated {
            return self.is_failure(end) && !self.was_stopped(end);
        }
        status.state.waiting.is_some() && status.last_state.terminated.as_ref().is_some_and(|end| self.is_failure(end))
    }

    /// Whether the status has lost an earlier `failure`: its container has been restarted and has not ended since, but
    /// has no `lastState`. The kubelet takes that from the dead container, which may have been removed.
    pub(super) fn has_forgotten(&self, failure: &PodProblem) -> bool {
        let Some(name) = &failure.diagnosis.container else { return false };
        let Some(status) = self.workers().find(|status| status.name == *name) else { return false };
        failure.is_failure
            && status.restart_count > 0
            && status.state.terminated.is_none()
            && status.last_state.terminated.is_none()
    }

    /// Whether the deletion of the Pod caused `end`, which is the current state of one of its containers.
    pub(super) fn was_stopped(&self, end: &Detail) -> bool {
        let (Some(ended), Some(deleted)) = (end.finished_at, self.deleted) else { return false };
        let tolerance = if SIGNALLED.contains(&end.exit_code) { SKEW } else { TimeDelta::zero() };
        &*end.reason != OOM_KILLED && deleted - ended <= tolerance
    }

    /// Whether a container's terminated state `end` is a failure of that container.
    fn is_failure(&self, end: &Detail) -> bool {
        match &*end.reason {
            RESTARTING_ALL => false,
            // The kubelet reports every container of a deleted Pod as not found once it has removed them.
            NOT_FOUND => self.deleted.is_none(),
            OOM_KILLED => end.exit_code != 0,
            _ => {
                let is_after_deletion = self.deleted.is_some() && end.finished_at >= self.deleted;
                end.exit_code != 0 && !is_after_deletion
            }
        }
    }

    /// The statuses of all containers, those of the init containers first.
    pub(super) fn statuses(&self) -> impl Iterator<Item = &'a ContainerStatus> + use<'a> {
        self.pod.status.init_container_statuses.iter().chain(&self.pod.status.container_statuses)
    }

    fn states(&self) -> impl Iterator<Item = &Detail> {
        self.statuses()
            .flat_map(|status| [&status.state.running, &status.state.terminated, &status.last_state.terminated])
            .flatten()
    }

    /// All containers except the native sidecars, which the kubelet kills when the others have ended.
    pub(super) fn workers(&self) -> impl Iterator<Item = &ContainerStatus> {
        self.statuses().filter(|status| !self.pod.is_sidecar(status))
    }

    pub(super) fn container(&self, name: &str) -> Option<&Container> {
        self.pod.spec.init_containers.iter().chain(&self.pod.spec.containers).find(|container| *container.name == *name)
    }

    pub(super) fn condition(&self, kind: &str, status: &str) -> Option<&Condition> {
        self.pod.status.conditions.iter().find(|condition| *condition.r#type == *kind && *condition.status == *status)
    }

    pub(super) fn unscheduled(&self) -> Option<&Condition> {
        self.condition("PodScheduled", "False")
    }

    /// The state in which the container last failed, unless it has succeeded since.
    pub(super) fn last_failure<'b>(&self, status: &'b ContainerStatus) -> Option<&'b Detail> {
        if let Some(end) = &status.state.terminated
            && !self.was_stopped(end)
        {
            if end.exit_code == 0 {
                return None;
            }
            if self.is_failure(end) {
                return Some(end);
            }
        }
        status.last_state.terminated.as_ref().filter(|end| self.is_failure(end))
    }

    /// The init containers including the native sidecars, as long as all main containers are waiting.
    pub(super) fn awaited_init_containers(&self) -> impl Iterator<Item = &ContainerStatus> {
        let status = &self.pod.status;
        let are_awaited = status.container_statuses.iter().all(|main| main.state.waiting.is_some());
        status.init_container_statuses.iter().filter(move |_| are_awaited)
    }
}

/// When the deletion of `pod` was requested. Its `deletionTimestamp` is that time plus the grace period.
fn deletion_request_time(pod: &WirePod) -> Option<WallTime> {
    let deletion_time = pod.metadata.deletion_time()?;
    // A Pod that has already ended gets no grace period. The request is then placed a second later, so that a container
    // that ended in the same second does not count as stopped.
    let grace_s = pod.metadata.deletion_grace_s();
    let offset_s = if grace_s > 0 { grace_s } else { -1 };
    let requested = TimeDelta::try_seconds(offset_s).and_then(|offset| deletion_time.checked_sub_signed(offset));
    Some(requested.unwrap_or(deletion_time))
}

/// Whether the condition `PodScheduled` is false only because the Pod has a scheduling gate.
pub(super) fn is_gated(unscheduled: &Condition) -> bool {
    &*unscheduled.reason == "SchedulingGated"
}

fn restarts_after_failure(status: &ContainerStatus) -> u32 {
    let restarts = status.restart_count.unsigned_abs();
    let Some(last_end) = &status.last_state.terminated else { return restarts };
    match &*last_end.reason {
        RESTARTING_ALL => 0,
        // The kubelet has already counted a restart that may never happen.
        NOT_FOUND if status.state.running.is_none() => restarts.saturating_sub(1),
        _ => restarts,
    }
}

//! Builds merge patches with the Pod statuses that a kubelet would write. All containers of a simulated Pod are always
//! in the same state.

use serde_json::{Value, json};

use super::view::{Container, PodView};
use crate::model::{WallTime, timestamp};

/// The conditions that the kubelet owns, in the order in which it writes them.
const KUBELET_CONDITIONS: [&str; 4] = ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady"];

/// The state of a Pod's containers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Containers {
    /// They are waiting with the reason `ContainerCreating`.
    Creating,
    /// They are running. `crash` is set if they have just been restarted; otherwise the stored `lastState` is kept.
    Running { since: WallTime, restarts: u32, crash: Option<Exit> },
    /// They have exited, and wait in `CrashLoopBackOff` for a restart.
    Crashed { exit: Exit, restarts: u32, wait_s: u64 },
    /// They have terminated.
    Ended { exit: Exit, restarts: u32 },
    /// They were not running when the Pod was terminated.
    NotRunning { restarts: u32 },
}

/// The exit code and the times of one run of the containers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Exit {
    pub(super) code: i32,
    pub(super) started: WallTime,
    pub(super) ended: WallTime,
}

impl Exit {
    fn state(self) -> Value {
        json!({ "terminated": {
            "exitCode": self.code,
            "reason": if self.code == 0 { "Completed" } else { "Error" },
            "startedAt": timestamp(self.started),
            "finishedAt": timestamp(self.ended),
        } })
    }
}

/// Builds the status of a Pod in `phase`. `why` becomes `status.reason` and `status.message`.
pub(super) fn status(
    pod: &PodView,
    phase: &str,
    containers: Containers,
    why: Option<(&str, &str)>,
    now: WallTime,
) -> Value {
    let mut status = json!({
        "phase": phase,
        "startTime": timestamp(pod.status.start_time.unwrap_or(now)),
        "conditions": conditions(pod, phase, containers, now),
        "containerStatuses": pod.spec.containers.iter().map(|c| container_status(pod, c, containers)).collect::<Vec<_>>(),
    });
    if !pod.spec.init_containers.is_empty() {
        let initialized = pod.spec.init_containers.iter().map(|c| init_status(c, containers, now));
        status["initContainerStatuses"] = initialized.collect();
    }
    if let Some((reason, message)) = why {
        status["reason"] = reason.into();
        status["message"] = message.into();
    }
    json!({ "status": status })
}

/// Builds the final status of a deleted Pod that was never scheduled.
pub(super) fn unscheduled() -> Value {
    json!({ "status": { "phase": "Failed" } })
}

fn container_status(pod: &PodView, container: &Container, containers: Containers) -> Value {
    let (ready, restarts, state, before) = match containers {
        Containers::Creating => (false, 0, json!({ "waiting": { "reason": "ContainerCreating" } }), None),
        Containers::Running { since, restarts, crash } => {
            (true, restarts, json!({ "running": { "startedAt": timestamp(since) } }), crash)
        }
        Containers::Crashed { exit, restarts, wait_s } => {
            let message = format!("back-off {wait_s}s restarting failed container={}", container.name);
            (false, restarts, json!({ "waiting": { "reason": "CrashLoopBackOff", "message": message } }), Some(exit))
        }
        Containers::Ended { exit, restarts } => (false, restarts, exit.state(), None),
        Containers::NotRunning { restarts } => {
            let message = "The container could not be located when the pod was terminated";
            let state =
                json!({ "terminated": { "exitCode": 137, "reason": "ContainerStatusUnknown", "message": message } });
            (false, restarts, state, None)
        }
    };
    json!({
        "name": container.name, "image": container.image, "imageID": "", "ready": ready, "started": ready,
        "restartCount": restarts, "state": state, "lastState": before.map_or_else(|| pod.last_state(), Exit::state),
    })
}

/// Builds the status of an init container. Init containers take no time and always succeed.
fn init_status(container: &Container, containers: Containers, now: WallTime) -> Value {
    let begun = match containers {
        Containers::Creating | Containers::NotRunning { .. } => None,
        Containers::Running { since, .. } => Some(since),
        Containers::Crashed { exit, .. } | Containers::Ended { exit, .. } => Some(exit.started),
    };
    let state = match begun {
        None => json!({ "waiting": { "reason": "PodInitializing" } }),
        Some(at) => Exit { code: 0, started: at.min(now), ended: at.min(now) }.state(),
    };
    json!({
        "name": container.name, "image": container.image, "imageID": "", "ready": begun.is_some(), "started": false,
        "restartCount": 0, "state": state, "lastState": {},
    })
}

/// Returns the conditions of other writers unchanged, followed by the kubelet's own. A condition whose status has not
/// changed keeps its `lastTransitionTime`.
fn conditions(pod: &PodView, phase: &str, containers: Containers, now: WallTime) -> Vec<Value> {
    let old = &pod.status.conditions;
    let mut conditions: Vec<Value> = old
        .iter()
        .filter(|condition| !KUBELET_CONDITIONS.iter().any(|own| condition["type"] == **own))
        .cloned()
        .collect();
    let unready = match phase {
        "Succeeded" => Some("PodCompleted"),
        "Failed" => Some("PodFailed"),
        _ if matches!(containers, Containers::Running { .. }) => None,
        _ => Some("ContainersNotReady"),
    };
    for kind in KUBELET_CONDITIONS {
        let (holds, reason) = match kind {
            "PodReadyToStartContainers" => {
                (matches!(containers, Containers::Running { .. } | Containers::Crashed { .. }), None)
            }
            "Initialized" => (true, (phase == "Succeeded").then_some("PodCompleted")),
            _ => (unready.is_none(), unready),
        };
        let value = if holds { "True" } else { "False" };
        let since = old.iter().find(|condition| condition["type"] == kind && condition["status"] == value);
        let since = since.map_or_else(|| timestamp(now).into(), |condition| condition["lastTransitionTime"].clone());
        let mut condition =
            json!({ "type": kind, "status": value, "lastProbeTime": null, "lastTransitionTime": since });
        if let Some(reason) = reason {
            condition["reason"] = reason.into();
        }
        conditions.push(condition);
    }
    conditions
}

//! What happens to a Job, step by step. Each step first waits for the object that it changes.

use chrono::SecondsFormat;
use cronjob_controller::model::WallTime;
use serde_json::{Value, json};

/// One step.
pub(crate) enum Step {
    /// A POST of the Job, with this spec.
    Create(Value),
    /// A merge patch of the Job.
    Patch(Value),
    /// A merge patch of its status.
    PatchStatus(Value),
    /// The Job goes, with this propagation.
    Delete(&'static str),
    /// A POST of a Pod with this metadata and spec, and then a PATCH of its status. `<uid>` is that of the Job.
    Beside(Value),
    /// Until the controller's cache has every Pod that exists now. The watches of Jobs and Pods are independent, so a
    /// controller that sees a Job before its Pod creates another.
    PodsCached,
    /// Something happens to Pods, once they are there.
    Pods(Which, Deed),
    /// Until this condition holds.
    Holds(&'static str),
    /// Until the status has these fields.
    Has(Value),
    /// Until neither the Job exists nor any Pod that it owns.
    Gone,
    /// Seconds in which nothing more is to happen.
    Rest(u64),
}

/// Which Pods of the Job. Those live that have neither ended nor are to go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Which {
    /// So many of those that live, by index and age.
    Living(usize),
    /// The one of this index that lives.
    Index(usize),
    /// All that are to go, at least one.
    Going,
}

/// What happens to a Pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deed {
    /// It runs and is ready, after so many restarts.
    Run(u32),
    Succeed,
    /// It fails with this exit code.
    Fail(i32),
    /// It fails because its node is wanted for something else.
    Disrupt,
    /// Somebody deletes it.
    Delete,
    /// Its node lets it go after it was told to.
    Leave,
    /// Somebody takes it out of the selector.
    Relabel,
}

impl Deed {
    /// The merge patch of the Pod's status, where a kubelet would write one.
    pub(crate) fn status(self, now: WallTime) -> Option<Value> {
        match self {
            Self::Run(restarts) => {
                Some(status(now, "Running", restarts, &json!({ "running": { "startedAt": time(now) } })))
            }
            Self::Succeed => Some(ended(now, "Succeeded", 0)),
            Self::Fail(code) => Some(ended(now, "Failed", code)),
            Self::Leave => Some(ended(now, "Failed", 143)),
            Self::Disrupt => {
                let mut status = ended(now, "Failed", 137);
                let why = json!({ "type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler", "lastTransitionTime": time(now) });
                status["status"]["conditions"].as_array_mut().unwrap().push(why);
                Some(status)
            }
            Self::Delete | Self::Relabel => None,
        }
    }
}

/// The status of a Pod whose container has ended.
pub(crate) fn ended(now: WallTime, phase: &str, code: i32) -> Value {
    let end = json!({ "terminated": { "exitCode": code, "startedAt": time(now), "finishedAt": time(now) } });
    status(now, phase, 0, &end)
}

fn status(now: WallTime, phase: &str, restarts: u32, state: &Value) -> Value {
    let ready = phase == "Running";
    let (told, time) = (if ready { "True" } else { "False" }, time(now));
    json!({ "status": {
        "phase": phase,
        "conditions": [{ "type": "Ready", "status": told, "lastTransitionTime": time }],
        "containerStatuses": [{
            "name": "c", "image": "i", "imageID": "", "ready": ready, "restartCount": restarts, "state": state, "lastState": {},
        }],
    } })
}

fn time(at: WallTime) -> String {
    at.to_rfc3339_opts(SecondsFormat::Secs, true)
}

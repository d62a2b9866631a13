//! The state machine of the simulated kubelet: it decides when each Pod is bound, starts, exits and is removed. It does
//! no I/O. Changes of Pods and the time go in, and writes come out.
//!
//! Invariants
//! - A Pod's next transition depends only on its newest version, so missing the versions before a relist does no harm.
//! - A Pod has at most one timer, on the monotonic clock. `activeDeadlineSeconds` and the grace period count from the
//!   timestamps in the Pod.
//! - Random choices depend only on the seed, the Pod's key and its restart count.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::StdRng;
use serde_json::Value;
use tokio::time::Instant;

use super::status::{self, Containers, Exit};
use super::view::PodView;
use crate::model::WallTime;
use crate::sandbox::runner::plan::{RunAnnotations, RunPlan, hash_of};
use crate::sandbox::runner::timers::Timers;
use crate::sandbox::runner::{Outcome, RunnerOptions};
use crate::sandbox::store::Object;

/// How long containers take to exit after SIGTERM. One that hangs uses the whole grace period instead.
const STOP_AFTER: Duration = Duration::from_secs(1);
/// How long the Pod garbage collector takes to notice a terminating Pod that was never scheduled.
const COLLECT_AFTER: Duration = Duration::from_secs(20);
/// The backoff before the second restart. It doubles with each further restart.
const FIRST_BACK_OFF_S: u64 = 10;
const LONGEST_BACK_OFF_S: u64 = 300;

const SIGTERM_EXIT_CODE: i32 = 143;
const SIGKILL_EXIT_CODE: i32 = 137;
const DEADLINE: (&str, &str) = ("DeadlineExceeded", "Pod was active on the node longer than the specified deadline");

/// A write that the caller applies to a Pod.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Write {
    /// Binds the Pod to the node.
    Bind,
    /// Applies a merge patch to the Pod's `/status`.
    Status(Value),
    /// Sets the logs of the Pod's containers.
    Log,
    /// Deletes the Pod with a grace period of zero.
    Delete,
}

/// The state change that a Pod undergoes when its timer fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Transition {
    Bind,
    /// The kubelet admits the Pod and sets its `startTime`.
    Admit,
    /// The containers start or restart.
    Start,
    /// The containers exit by themselves.
    Exit,
    /// The Pod has exceeded its `activeDeadlineSeconds`.
    Expire,
    /// The containers are stopped because the Pod is being deleted.
    Stop,
    /// The terminating Pod has stopped, so the kubelet completes its deletion.
    ConfirmDeletion,
    /// The Pod garbage collector fails a terminating Pod that was never scheduled.
    Collect,
}

#[derive(Debug)]
struct Tracked {
    /// The newest version seen.
    object: Arc<Object>,
    annotations: RunAnnotations,
}

/// The state of all simulated Pods that are unfinished or being deleted.
#[derive(Debug)]
pub(super) struct Nodes {
    options: RunnerOptions,
    seed: u64,
    pods: BTreeMap<Arc<str>, Tracked>,
    timers: Timers<Arc<str>, Transition>,
}

impl Nodes {
    pub(super) fn new(options: RunnerOptions, seed: u64, speed: u32) -> Self {
        Self { options, seed, pods: BTreeMap::new(), timers: Timers::new(speed) }
    }

    pub(super) fn next_due(&self) -> Option<Instant> {
        self.timers.next_due()
    }

    /// Handles a created or updated Pod. `annotations` is called only when the Pod is first seen.
    pub(super) fn on_pod(
        &mut self,
        object: &Arc<Object>,
        annotations: impl FnOnce() -> RunAnnotations,
        mono: Instant,
        wall: WallTime,
    ) {
        let Some(pod) = view(object) else { return };
        let key = &object.key;
        if self.pods.get(key).is_some_and(|tracked| tracked.object.uid != object.uid) {
            self.forget(key);
        }
        if pod.finished() && !object.deleting {
            return self.forget(key);
        }
        match self.pods.get_mut(key) {
            Some(tracked) => tracked.object = object.clone(),
            None => drop(self.pods.insert(key.clone(), Tracked { object: object.clone(), annotations: annotations() })),
        }
        let Some((transition, after)) = self.next_transition(key, &pod, wall) else { return self.timers.disarm(key) };
        // An unrelated update of the Pod must not postpone the pending transition.
        let sooner = |(armed, left): (Transition, Duration)| armed == transition && left <= after;
        if !self.timers.armed(key, mono).is_some_and(sooner) {
            self.timers.arm(key.clone(), transition, mono, after);
        }
    }

    /// Handles a deleted Pod.
    pub(super) fn on_gone(&mut self, object: &Object) {
        if self.pods.get(&object.key).is_some_and(|tracked| tracked.object.uid == object.uid) {
            self.forget(&object.key);
        }
    }

    /// After a relist, drops the Pods whose keys no longer exist.
    pub(super) fn keep_only(&mut self, exists: impl Fn(&str) -> bool) {
        let gone: Vec<Arc<str>> = self.pods.keys().filter(|key| !exists(key)).cloned().collect();
        gone.iter().for_each(|key| self.forget(key));
    }

    /// Fires at most `limit` of the timers that are due, and returns their writes, each with its Pod.
    pub(super) fn take_due(&mut self, mono: Instant, wall: WallTime, limit: usize) -> Vec<(Arc<Object>, Write)> {
        let mut writes = Vec::new();
        for _ in 0..limit {
            let Some((key, transition)) = self.timers.take(mono) else { break };
            let Some(tracked) = self.pods.get(&key) else { continue };
            let Some(pod) = view(&tracked.object) else { continue };
            let object = &tracked.object;
            writes
                .extend(self.writes(tracked, &pod, transition, wall).into_iter().map(|write| (object.clone(), write)));
        }
        writes
    }

    fn forget(&mut self, key: &Arc<str>) {
        self.pods.remove(key);
        self.timers.disarm(key);
    }

    /// Returns a Pod's next transition and the wall time until it is due, or `None` if nothing will happen by itself.
    fn next_transition(&self, key: &Arc<str>, pod: &PodView, wall: WallTime) -> Option<(Transition, Duration)> {
        let tracked = self.pods.get(key)?;
        let at_once = |transition| Some((transition, Duration::ZERO));
        if tracked.object.deleting {
            let scheduled = !pod.spec.node_name.is_empty();
            return match (pod.finished(), scheduled) {
                // The grace period is already zero, so only finalizers keep the Pod.
                (true, _) if pod.metadata.deletion_grace_period_seconds == 0 => None,
                (true, _) => at_once(Transition::ConfirmDeletion),
                (false, false) => Some((Transition::Collect, COLLECT_AFTER)),
                (false, true) => Some((Transition::Stop, self.time_to_stop(tracked, pod, wall))),
            };
        }
        if pod.spec.node_name.is_empty() {
            return if pod.spec.scheduling_gates.is_empty() { at_once(Transition::Bind) } else { None };
        }
        let Some(started) = pod.status.start_time else { return at_once(Transition::Admit) };
        let plan = self.plan_for(tracked, pod.restarts());
        let next = if pod.running() {
            (plan.outcome != Outcome::Hang).then_some((Transition::Exit, plan.duration))
        } else if pod.status.phase == "Pending" {
            Some((Transition::Start, self.options.start_after))
        } else {
            Some((Transition::Start, Duration::from_secs(back_off_s(pod.restarts() + 1))))
        };
        let left = pod
            .spec
            .active_deadline_seconds
            .map(|seconds| Duration::from_secs(seconds).saturating_sub((wall - started).to_std().unwrap_or_default()));
        match (next, left) {
            (Some((_, after)), Some(left)) if left <= after => Some((Transition::Expire, left)),
            (None, Some(left)) => Some((Transition::Expire, left)),
            (next, _) => next,
        }
    }

    fn time_to_stop(&self, tracked: &Tracked, pod: &PodView, wall: WallTime) -> Duration {
        let left = pod.metadata.deletion_timestamp.map(|due| (due - wall).to_std().unwrap_or_default());
        let left = left.unwrap_or_default();
        match self.plan_for(tracked, pod.restarts()).outcome {
            _ if !pod.running() => Duration::ZERO,
            Outcome::Hang => left,
            Outcome::Complete | Outcome::Fail => STOP_AFTER.min(left),
        }
    }

    fn writes(&self, tracked: &Tracked, pod: &PodView, transition: Transition, wall: WallTime) -> Vec<Write> {
        let restarts = pod.restarts();
        let plan = self.plan_for(tracked, restarts);
        let started = pod.running_since().unwrap_or(wall);
        let exit = |code| Exit { code, started, ended: wall };
        let stopped = |why| {
            let code = if plan.outcome == Outcome::Hang { SIGKILL_EXIT_CODE } else { SIGTERM_EXIT_CODE };
            let containers = if pod.running() {
                Containers::Ended { exit: exit(code), restarts }
            } else {
                Containers::NotRunning { restarts }
            };
            Write::Status(status::status(pod, "Failed", containers, why, wall))
        };
        match transition {
            Transition::Bind => vec![Write::Bind],
            Transition::Admit => vec![Write::Status(status::status(pod, "Pending", Containers::Creating, None, wall))],
            Transition::Start => {
                let first = pod.status.phase == "Pending";
                let restarts = if first { 0 } else { restarts + 1 };
                let running = Containers::Running { since: wall, restarts, crash: None };
                let status = Write::Status(status::status(pod, "Running", running, None, wall));
                if first { vec![status, Write::Log] } else { vec![status] }
            }
            Transition::Exit => {
                let code =
                    if plan.outcome == Outcome::Complete { 0 } else { tracked.annotations.exit_code.unwrap_or(1) };
                vec![Write::Status(after_exit(pod, exit(code), wall))]
            }
            Transition::Expire => vec![stopped(Some(DEADLINE))],
            // `ConfirmDeletion` follows once the API server has stored this status.
            Transition::Stop => vec![stopped(None)],
            Transition::ConfirmDeletion => vec![Write::Delete],
            Transition::Collect => vec![Write::Status(status::unscheduled())],
        }
    }

    fn plan_for(&self, tracked: &Tracked, attempt: u32) -> RunPlan {
        let bytes = tracked.object.key.bytes().chain(attempt.to_le_bytes());
        RunPlan::draw(&mut StdRng::seed_from_u64(self.seed ^ hash_of(bytes)), &self.options, &tracked.annotations)
    }
}

/// Returns the status after the containers have exited by themselves. Depending on `restartPolicy`, the Pod finishes,
/// restarts at once, or enters `CrashLoopBackOff`.
fn after_exit(pod: &PodView, exit: Exit, wall: WallTime) -> Value {
    let restarts = pod.restarts();
    let again = match pod.spec.restart_policy.as_str() {
        "Never" => false,
        "OnFailure" => exit.code != 0,
        _ => true,
    };
    let ended = Containers::Ended { exit, restarts };
    match (again, back_off_s(restarts + 1)) {
        (false, _) => {
            let phase = if exit.code == 0 { "Succeeded" } else { "Failed" };
            status::status(pod, phase, ended, None, wall)
        }
        (true, 0) => {
            let running = Containers::Running { since: wall, restarts: restarts + 1, crash: Some(exit) };
            status::status(pod, "Running", running, None, wall)
        }
        (true, wait_s) => status::status(pod, "Running", Containers::Crashed { exit, restarts, wait_s }, None, wall),
    }
}

/// Returns the backoff in seconds before a restart. Restarts are numbered from 1.
fn back_off_s(restart: u32) -> u64 {
    match restart {
        0 | 1 => 0,
        more => FIRST_BACK_OFF_S.saturating_mul(1 << (more - 2).min(10)).min(LONGEST_BACK_OFF_S),
    }
}

fn view(object: &Object) -> Option<PodView> {
    serde_json::from_slice(&object.bytes)
        .map_err(|error| tracing::warn!(pod = &*object.key, %error, "the stand-in cannot read this Pod"))
        .ok()
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;

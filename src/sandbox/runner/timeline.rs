//! The state machine of the simulated Job controllers: it decides when each Job starts, finishes and is deleted. It
//! does no I/O. Changes of Jobs and the time go in, and writes come out.
//!
//! Invariants
//! - A Job has at most one timer. Its record is dropped when it is deleted or finishes; with `ttlSecondsAfterFinished`,
//!   only when it is deleted.
//! - Timers use the monotonic clock, so jumps of the wall clock do not change how long a Job runs.
//! - Timers with the same deadline fire in the order in which they were set.
//! - `activeDeadlineSeconds` counts from the Job's start and `ttlSecondsAfterFinished` from its end, even if they are
//!   edited later.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;
use tokio::time::Instant;

use super::plan::{RunAnnotations, RunPlan, hash_of};
use super::pods::{self, LogText};
use super::status::{self, Failure, Phase};
use super::timers::Timers;
use super::view::{DesiredState, Flavor, JobView};
use super::{Outcome, RunnerOptions};
use crate::model::WallTime;
use crate::sandbox::ids::SUFFIX_ALPHABET;
use crate::sandbox::store::Object;

/// One request for the API server.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Write {
    /// Merge patch of a Job's `/status`.
    Status { flavor: Flavor, namespace: String, name: String, body: Value },
    /// Creation of a Pod, with the logs of its containers.
    CreatePod { namespace: String, body: Value, log: Vec<LogText> },
    /// Merge patch of a Pod's `/status`.
    PodStatus { namespace: String, name: String, body: Value },
    /// Deletion of the Pod of a Job that is suspended.
    DeletePod { namespace: String, name: String },
    /// Deletion of a Job whose `ttlSecondsAfterFinished` has expired.
    Delete { flavor: Flavor, namespace: String, name: String },
}

/// The state change that a Job undergoes when its timer fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Transition {
    /// Volcano: becomes Pending.
    Queue,
    Start,
    /// batch/v1: `suspend` was set.
    Suspend,
    End(Option<Failure>),
    /// The Job's `ttlSecondsAfterFinished` has expired.
    Remove,
}

/// The simulation's record of one Job.
#[derive(Debug)]
struct Tracked {
    /// The newest version seen.
    object: Arc<Object>,
    plan: RunPlan,
    pod_suffix: [u8; 5],
    /// The state that the spec of that version asks for.
    desired: DesiredState,
    /// When its Pod was created.
    pod_since: Option<WallTime>,
    /// When it started, if it is running.
    running: Option<Instant>,
    /// When it was first seen as finished.
    ended: Option<Instant>,
}

type Key = (Flavor, Arc<str>);

/// The state of all simulated Jobs that are unfinished or wait for their TTL.
#[derive(Debug)]
pub(super) struct Timeline {
    options: RunnerOptions,
    seed: u64,
    jobs: BTreeMap<Key, Tracked>,
    timers: Timers<Key, Transition>,
}

impl Timeline {
    pub(super) fn new(options: RunnerOptions, seed: u64, speed: u32) -> Self {
        Self { options, seed, jobs: BTreeMap::new(), timers: Timers::new(speed) }
    }

    /// Returns the earliest time at which a timer is due for [`take_due`](Self::take_due).
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.timers.next_due()
    }

    /// Handles a created or updated Job.
    pub(super) fn on_job(&mut self, flavor: Flavor, object: &Arc<Object>, now: Instant) {
        let key = (flavor, object.key.clone());
        let view = match serde_json::from_slice::<JobView>(&object.bytes) {
            Ok(view) => view,
            Err(error) => {
                tracing::warn!(job = &*object.key, %error, "the stand-in cannot read this Job");
                return;
            }
        };
        if object.deleting || view.managed_elsewhere() || view.aborted() {
            return self.forget(&key);
        }
        if self.jobs.get(&key).is_some_and(|tracked| tracked.object.uid != object.uid) {
            self.forget(&key);
        }
        if view.finished(flavor) {
            return self.on_finished(key, object, &view, now);
        }
        let Some(tracked) = self.jobs.get_mut(&key) else {
            return self.on_new(key, object, &view, now);
        };
        tracked.object = object.clone();
        let desired = view.desired_state(flavor);
        if tracked.desired == desired {
            return self.arm_end(key, &view);
        }
        (tracked.desired, tracked.running) = (desired, None);
        self.arm_for_state(key, desired, now);
    }

    /// Handles a deleted Job.
    pub(super) fn on_gone(&mut self, flavor: Flavor, key: &Arc<str>, uid: &str) {
        let key = (flavor, key.clone());
        if self.jobs.get(&key).is_some_and(|tracked| &*tracked.object.uid == uid) {
            self.forget(&key);
        }
    }

    /// After a relist, drops the Jobs of this flavor whose keys no longer exist.
    pub(super) fn keep_only(&mut self, flavor: Flavor, exists: impl Fn(&str) -> bool) {
        let gone: Vec<Key> = self.jobs.keys().filter(|key| key.0 == flavor && !exists(&key.1)).cloned().collect();
        gone.iter().for_each(|key| self.forget(key));
    }

    /// Fires at most `limit` of the timers that are due, and returns their writes.
    pub(super) fn take_due(&mut self, now: Instant, wall: WallTime, limit: usize) -> Vec<Write> {
        let mut writes = Vec::new();
        for _ in 0..limit {
            let Some((key, transition)) = self.timers.take(now) else { break };
            self.fire(&key, transition, now, wall, &mut writes);
        }
        writes
    }

    fn on_new(&mut self, key: Key, object: &Arc<Object>, view: &JobView, now: Instant) {
        let mut tracked = self.track(&key, object, view);
        let desired = tracked.desired;
        // The Job had already started when it was first seen.
        let runs = key.0 == Flavor::Kubernetes && desired != DesiredState::Suspend && view.status.start_time.is_some();
        tracked.running = runs.then_some(now);
        self.jobs.insert(key.clone(), tracked);
        match key.0 {
            Flavor::Kubernetes if runs => self.arm_end(key, view),
            Flavor::Kubernetes => self.arm_for_state(key, desired, now),
            Flavor::Volcano => self.timers.arm(key, Transition::Queue, now, Duration::ZERO),
        }
    }

    fn on_finished(&mut self, key: Key, object: &Arc<Object>, view: &JobView, now: Instant) {
        let Some(ttl_s) = view.spec.ttl_seconds_after_finished else { return self.forget(&key) };
        let fresh = self.track(&key, object, view);
        let tracked = self.jobs.entry(key.clone()).or_insert(fresh);
        tracked.object = object.clone();
        let ended = *tracked.ended.get_or_insert(now);
        self.timers.arm(key, Transition::Remove, ended, Duration::from_secs(ttl_s));
    }

    fn forget(&mut self, key: &Key) {
        self.jobs.remove(key);
        self.timers.disarm(key);
    }

    /// Sets the timer that moves a `batch/v1` Job to a new desired state.
    fn arm_for_state(&mut self, key: Key, desired: DesiredState, now: Instant) {
        match desired {
            DesiredState::Run | DesiredState::Wait => {
                self.timers.arm(key, Transition::Start, now, self.options.start_after)
            }
            DesiredState::Suspend => self.timers.arm(key, Transition::Suspend, now, Duration::ZERO),
        }
    }

    /// Sets the timer for the end of a running Job: after its planned duration, or at `activeDeadlineSeconds` if that
    /// is not later.
    fn arm_end(&mut self, key: Key, view: &JobView) {
        let Some(tracked) = self.jobs.get(&key) else { return };
        let Some(since) = tracked.running else { return };
        let RunPlan { duration, outcome } = tracked.plan;
        let work = match outcome {
            _ if tracked.desired == DesiredState::Wait => None,
            Outcome::Complete => Some((duration, None)),
            Outcome::Fail => Some((duration, Some(Failure::Backoff))),
            Outcome::Hang => None,
        };
        let deadline = view.spec.active_deadline_seconds.map(|s| (Duration::from_secs(s), Some(Failure::Deadline)));
        match deadline.into_iter().chain(work).min_by_key(|(after, _)| *after) {
            Some((after, failure)) => self.timers.arm(key, Transition::End(failure), since, after),
            None => self.timers.disarm(&key),
        }
    }

    fn fire(&mut self, key: &Key, transition: Transition, now: Instant, wall: WallTime, writes: &mut Vec<Write>) {
        let Some(tracked) = self.jobs.get_mut(key) else { return };
        let Ok(view) = serde_json::from_slice::<JobView>(&tracked.object.bytes) else { return };
        let flavor = key.0;
        let (namespace, name) = (tracked.object.namespace().to_owned(), tracked.object.name().to_owned());
        let active = view.active(flavor);
        let pod = Pod { job: &name, uid: &tracked.object.uid, namespace: &namespace, suffix: tracked.pod_suffix };
        let pods = self.options.pods && flavor == Flavor::Kubernetes;
        let mut bodies = Vec::new();
        // Delete the existing Pod if the Job is suspended, or restarts because its desired state has changed.
        if matches!(transition, Transition::Suspend | Transition::Start) && tracked.pod_since.take().is_some() {
            writes.push(Write::DeletePod { namespace: namespace.clone(), name: pod.name() });
        }
        match transition {
            Transition::Queue => bodies.push(status::phase(&view, Phase::Pending, active, wall)),
            Transition::Suspend => bodies.push(status::suspended(&view, wall)),
            Transition::Start => {
                tracked.running = Some(now);
                bodies.push(match flavor {
                    Flavor::Kubernetes => status::started(&view, active, wall),
                    Flavor::Volcano => status::phase(&view, Phase::Running, active, wall),
                });
                if pods && active > 0 {
                    tracked.pod_since = Some(wall);
                    writes.extend(pod.start(&view.template(), wall));
                }
            }
            Transition::End(failure) => {
                tracked.running = None;
                if let Some(started) = tracked.pod_since {
                    writes.push(pod.end(&view.template(), started, failure.is_none(), wall));
                }
                match flavor {
                    Flavor::Kubernetes => bodies.extend(status::ended(&view, active, failure, wall)),
                    Flavor::Volcano => {
                        let phase = if failure.is_none() { Phase::Completed } else { Phase::Failed };
                        bodies.push(status::phase(&view, phase, active, wall));
                    }
                }
            }
            Transition::Remove => {
                writes.push(Write::Delete { flavor, namespace: namespace.clone(), name: name.clone() });
            }
        }
        let status = |body| Write::Status { flavor, namespace: namespace.clone(), name: name.clone(), body };
        writes.extend(bodies.into_iter().map(status));
        match transition {
            Transition::Queue => self.timers.arm(key.clone(), Transition::Start, now, self.options.start_after),
            Transition::Start => self.arm_end(key.clone(), &view),
            Transition::Suspend | Transition::End(_) | Transition::Remove => {}
        }
    }

    /// Creates the record of a Job, and chooses its duration, its outcome and the suffix of its Pod's name.
    fn track(&self, key: &Key, object: &Arc<Object>, view: &JobView) -> Tracked {
        let flavor = u8::from(key.0 == Flavor::Volcano);
        let mut rng = StdRng::seed_from_u64(self.seed ^ hash_of(key.1.bytes().chain([flavor])));
        let annotations = RunAnnotations::read(&key.1, |annotation| view.metadata.annotations.get(annotation).cloned());
        let plan = RunPlan::draw(&mut rng, &self.options, &annotations);
        let pod_suffix = std::array::from_fn(|_| SUFFIX_ALPHABET[rng.random_range(0..SUFFIX_ALPHABET.len())]);
        let (object, desired) = (object.clone(), view.desired_state(key.0));
        Tracked { object, plan, pod_suffix, desired, pod_since: None, running: None, ended: None }
    }
}

/// The one Pod of a batch/v1 Job.
struct Pod<'a> {
    job: &'a str,
    uid: &'a str,
    namespace: &'a str,
    suffix: [u8; 5],
}

impl Pod<'_> {
    fn name(&self) -> String {
        format!("{}-{}", self.job, String::from_utf8_lossy(&self.suffix))
    }

    fn start(&self, template: &Value, wall: WallTime) -> [Write; 2] {
        let (name, namespace) = (self.name(), self.namespace.to_owned());
        let body = pods::pod(self.job, self.uid, &name, template);
        let log = pods::logs(&namespace, &name, template, wall);
        let status = pods::status(template, wall, None);
        [
            Write::CreatePod { namespace: namespace.clone(), body, log },
            Write::PodStatus { namespace, name, body: status },
        ]
    }

    fn end(&self, template: &Value, started: WallTime, success: bool, wall: WallTime) -> Write {
        let body = pods::status(template, started, Some((success, wall)));
        Write::PodStatus { namespace: self.namespace.to_owned(), name: self.name(), body }
    }
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;

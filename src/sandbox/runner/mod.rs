//! Simulates the `batch/v1` and Volcano Job controllers. It starts every Job and lets it complete, fail or hang by
//! writing its status. No containers run.
//!
//! Two annotations on a Job override the defaults in [`RunnerOptions`]. A CronJob sets them in
//! `spec.jobTemplate.metadata.annotations`.
//! - `sandbox.cronjob-controller.dev/duration`: how long the Job runs, such as `90s` or `1h30m`.
//! - `sandbox.cronjob-controller.dev/outcome`: `complete`, `fail` or `hang`.
//!
//! Begin with `run`. It passes changes of Jobs to the `Timeline`, a state machine without I/O, and applies the writes
//! that it returns.
//!
//! Invariants
//! - There is one task and one map of timers for all Jobs. No state is kept for a finished Job, unless it has a TTL.
//! - Injected faults do not affect it and its writes are not counted, because it represents other programs with their
//!   own connections.
//! - Random choices depend only on the seed and the Job's key, not on the order of events.

pub(super) mod plan;
pub(super) mod pods;
mod status;
mod timeline;
pub(super) mod timers;
mod view;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use super::call::{Call, Form, Subresource, Verb};
use super::feed::{Feed, FeedUpdate};
use super::options::Options;
use super::resources::{self, Resource};
use super::shared::Shared;
use timeline::{Timeline, Write};
use timers::sleep_until;
use view::Flavor;

/// The maximum number of timers handled before yielding to other tasks.
const BATCH: usize = 256;

/// How a Job ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Outcome {
    /// The Job succeeds.
    #[default]
    Complete,
    /// The Job fails.
    Fail,
    /// The Job never finishes by itself.
    Hang,
}

impl Outcome {
    /// Parses the value of the outcome annotation or command-line flag.
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "complete" => Some(Self::Complete),
            "fail" => Some(Self::Fail),
            "hang" => Some(Self::Hang),
            _ => None,
        }
    }
}

/// The behavior of Jobs that have no annotations of their own. All durations are wall time, so an accelerated clock
/// shortens them.
#[derive(Clone, Copy, Debug)]
pub struct RunnerOptions {
    /// The delay between a Job's creation and its start.
    pub start_after: Duration,
    /// How long a Job runs.
    pub duration: Duration,
    /// A random addition to `duration`, from zero up to this.
    pub spread: Duration,
    /// How a Job ends.
    pub outcome: Outcome,
    /// The percentage of Jobs that fail although `outcome` is `Complete`.
    pub failure_percent: u8,
    /// Whether a batch/v1 Job also gets a Pod, with a text for `kubectl logs`.
    pub pods: bool,
    /// Whether a real Job controller manages `batch/v1` Jobs. If so, they are not simulated, and these options apply to
    /// their Pods, which [`super::kubelet`] simulates.
    pub job_controller: bool,
}

impl Default for RunnerOptions {
    fn default() -> Self {
        Self {
            start_after: Duration::from_secs(1),
            duration: Duration::from_secs(30),
            spread: Duration::ZERO,
            outcome: Outcome::Complete,
            failure_percent: 0,
            pods: false,
            job_controller: false,
        }
    }
}

/// Simulates Jobs until `cancel` is cancelled.
pub(super) async fn run(shared: Arc<Shared>, options: RunnerOptions, seed: u64, cancel: CancellationToken) {
    let mut timeline = Timeline::new(options, seed, shared.clock.speed());
    let feed = |flavor: Flavor| {
        let resource = resources::find(flavor.group(), flavor.version(), "jobs");
        resource.map(|resource| Feed::new(&shared, resource))
    };
    let kubernetes = if options.job_controller { None } else { feed(Flavor::Kubernetes) };
    let (mut kubernetes, mut volcano) = (kubernetes, feed(Flavor::Volcano));
    while !cancel.is_cancelled() {
        let mut seen = read_changes(&shared, Flavor::Kubernetes, kubernetes.as_mut(), &mut timeline);
        seen |= read_changes(&shared, Flavor::Volcano, volcano.as_mut(), &mut timeline);
        let writes = timeline.take_due(shared.clock.mono(), shared.clock.wall(), BATCH);
        if seen || !writes.is_empty() {
            apply_writes(&shared, writes);
            tokio::task::yield_now().await;
            continue;
        }
        let due = timeline.next_due();
        tokio::select! {
            biased;
            () = cancel.cancelled() => return,
            () = changed(kubernetes.as_mut()) => {}
            () = changed(volcano.as_mut()) => {}
            () = sleep_until(due) => {}
        }
    }
}

async fn changed(feed: Option<&mut Feed>) {
    match feed {
        Some(feed) => feed.changed().await,
        None => std::future::pending().await,
    }
}

/// Passes the next batch of changes from `feed` to the timeline. Returns whether there were any.
fn read_changes(shared: &Shared, flavor: Flavor, feed: Option<&mut Feed>, timeline: &mut Timeline) -> bool {
    let Some(update) = feed.and_then(|feed| shared.read(|store| feed.take(store))) else { return false };
    let mono = shared.clock.mono();
    match update {
        FeedUpdate::Changes(changes) => {
            for (exists, object) in changes {
                if exists {
                    timeline.on_job(flavor, &object, mono);
                } else {
                    timeline.on_gone(flavor, &object.key, &object.uid);
                }
            }
        }
        FeedUpdate::Relist(objects) => {
            timeline.keep_only(flavor, |key| objects.binary_search_by(|object| (*object.key).cmp(key)).is_ok());
            objects.iter().for_each(|object| timeline.on_job(flavor, object, mono));
        }
    }
    true
}

fn apply_writes(shared: &Shared, writes: Vec<Write>) {
    for write in writes {
        let (call, log) = match write {
            Write::Status { flavor, namespace, name, body } => (status_call(flavor, namespace, name, &body), None),
            Write::PodStatus { namespace, name, body } => (pod_status_call(namespace, name, &body), None),
            Write::Delete { flavor, namespace, name } => (delete_call(flavor, namespace, name), None),
            Write::DeletePod { namespace, name } => (delete_pod_call(namespace, name), None),
            Write::CreatePod { namespace, body, log } => (create_pod_call(namespace, &body), Some(log)),
        };
        let Some(call) = call else { continue };
        shared.write(|store, moment| {
            // A 404 only means that the object was deleted meanwhile. Any other error is logged, because it points to a
            // bug in this module.
            if let Err(refusal) = store.apply(&call, moment) {
                if refusal.code != 404 {
                    tracing::warn!(namespace = call.namespace, name = call.name, %refusal, "the stand-in could not write");
                }
                return;
            }
            for line in log.into_iter().flatten() {
                store.set_log(&line.namespace, &line.pod, &line.container, &line.text);
            }
        });
    }
}

fn status_call(flavor: Flavor, namespace: String, name: String, body: &Value) -> Option<Call> {
    let resource = resources::find(flavor.group(), flavor.version(), "jobs")?;
    Some(Call { subresource: Subresource::Status, ..call(Verb::Patch, resource, namespace, name, body) })
}

/// Builds a merge patch request for a Pod's `/status`.
pub(super) fn pod_status_call(namespace: String, name: String, body: &Value) -> Option<Call> {
    let resource = resources::find("", "v1", "pods")?;
    Some(Call { subresource: Subresource::Status, ..call(Verb::Patch, resource, namespace, name, body) })
}

fn create_pod_call(namespace: String, body: &Value) -> Option<Call> {
    let resource = resources::find("", "v1", "pods")?;
    Some(call(Verb::Create, resource, namespace, String::new(), body))
}

/// Builds a request that deletes a Pod without a grace period, because no kubelet would complete the deletion.
fn delete_pod_call(namespace: String, name: String) -> Option<Call> {
    let resource = resources::find("", "v1", "pods")?;
    let options = Options { grace_period_s: Some(0), ..Options::default() };
    Some(Call { options, body: Bytes::new(), ..call(Verb::Delete, resource, namespace, name, &Value::Null) })
}

fn delete_call(flavor: Flavor, namespace: String, name: String) -> Option<Call> {
    let resource = resources::find(flavor.group(), flavor.version(), "jobs")?;
    let options = Options { propagation_policy: "Background".to_owned(), ..Options::default() };
    Some(Call { options, body: Bytes::new(), ..call(Verb::Delete, resource, namespace, name, &Value::Null) })
}

/// Builds a request for the simulated Job controllers or kubelet. A patch is sent as a JSON merge patch.
pub(super) fn call(verb: Verb, resource: &'static Resource, namespace: String, name: String, body: &Value) -> Call {
    let content_type = if verb == Verb::Patch { "application/merge-patch+json" } else { "application/json" };
    Call {
        verb,
        resource,
        namespace,
        name,
        subresource: Subresource::Main,
        options: Options::default(),
        form: Form::Object,
        content_type: content_type.to_owned(),
        body: body.to_string().into(),
    }
}

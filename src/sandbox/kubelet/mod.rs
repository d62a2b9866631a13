//! Simulates the scheduler, the kubelet, and the garbage collector for unscheduled Pods. It binds Pods to a node,
//! writes their statuses as they start and finish, and completes their deletion. No containers run.
//!
//! A Pod's duration and outcome come from its annotations, else from those of its Job, else from the options described
//! in [`super::runner`].
//!
//! Begin with `run`. It passes changes of Pods to `Nodes`, a state machine without I/O, and applies the writes that it
//! returns.
//!
//! Invariants
//! - There is one task and one map of timers for all Pods. No state is kept for a finished Pod, unless it is being
//!   deleted.
//! - Injected faults do not affect it and its writes are not counted, because it represents other programs with their
//!   own connections.
//! - It fires no timer while there are changes of Pods that it has not read.

mod node;
mod status;
mod view;

use std::sync::Arc;

use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::call::{Call, Verb};
use super::feed::{Feed, FeedUpdate};
use super::resources::{self, Resource};
use super::runner::plan::RunAnnotations;
use super::runner::timers::sleep_until;
use super::runner::{RunnerOptions, call, pod_status_call, pods};
use super::shared::Shared;
use super::store::{Moment, Object, Store};
use node::{Nodes, Write};

/// The maximum number of timers handled before yielding to other tasks.
const BATCH: usize = 256;

/// The name of the only node.
const NODE: &str = "sandbox";

/// Simulates Pods until `cancel` is cancelled.
pub(super) async fn run(shared: Arc<Shared>, options: RunnerOptions, seed: u64, cancel: CancellationToken) {
    let Some(pods) = resources::find("", "v1", "pods") else { return };
    let mut nodes = Nodes::new(options, seed, shared.clock.speed());
    let mut feed = Feed::new(&shared, pods);
    while !cancel.is_cancelled() {
        if read_changes(&shared, &mut feed, &mut nodes) {
            tokio::task::yield_now().await;
            continue;
        }
        let writes = nodes.take_due(shared.clock.mono(), shared.clock.wall(), BATCH);
        if !writes.is_empty() {
            apply_writes(&shared, pods, writes);
            tokio::task::yield_now().await;
            continue;
        }
        let due = nodes.next_due();
        tokio::select! {
            biased;
            () = cancel.cancelled() => return,
            () = feed.changed() => {}
            () = sleep_until(due) => {}
        }
    }
}

/// Passes the next batch of changes from `feed` to `nodes`. Returns whether there were any.
fn read_changes(shared: &Shared, feed: &mut Feed, nodes: &mut Nodes) -> bool {
    let (mono, wall) = (shared.clock.mono(), shared.clock.wall());
    shared.read(|store| {
        let Some(update) = feed.take(store) else { return false };
        match update {
            FeedUpdate::Changes(changes) => {
                for (exists, object) in changes {
                    if exists {
                        nodes.on_pod(&object, || read_annotations(store, &object), mono, wall);
                    } else {
                        nodes.on_gone(&object);
                    }
                }
            }
            FeedUpdate::Relist(objects) => {
                nodes.keep_only(|key| objects.binary_search_by(|object| (*object.key).cmp(key)).is_ok());
                objects.iter().for_each(|object| nodes.on_pod(object, || read_annotations(store, object), mono, wall));
            }
        }
        true
    })
}

/// Reads a Pod's sandbox annotations. Each one that is missing is taken from the Job that controls the Pod.
fn read_annotations(store: &Store, pod: &Object) -> RunAnnotations {
    let value = pod.value();
    let owners = value.pointer("/metadata/ownerReferences").and_then(Value::as_array);
    let controller = owners.into_iter().flatten().find(|owner| owner["controller"] == true && owner["kind"] == "Job");
    let job = controller.and_then(|owner| {
        let jobs = resources::find("batch", "v1", "jobs")?;
        let job = store.get(jobs, pod.namespace(), owner["name"].as_str()?)?;
        (job["metadata"]["uid"] == owner["uid"]).then_some(job)
    });
    let annotation = |of: &'_ Value, name: &str| of["metadata"]["annotations"][name].as_str().map(str::to_owned);
    let found = |name: &str| annotation(&value, name).or_else(|| annotation(job.as_ref()?, name));
    RunAnnotations::read(&pod.key, found)
}

fn apply_writes(shared: &Shared, pods: &'static Resource, writes: Vec<(Arc<Object>, Write)>) {
    for (pod, write) in writes {
        shared.write(|store, moment| {
            // The Pod may have been replaced by another one of the same name.
            let current = store.collection(pods).and_then(|pods| pods.get(&pod.key));
            if current.is_some_and(|current| current.uid == pod.uid) {
                apply(store, moment, pods, &pod, write);
            }
        });
    }
}

fn apply(store: &mut Store, moment: &mut Moment<'_>, resource: &'static Resource, pod: &Object, write: Write) {
    let (namespace, name) = (pod.namespace().to_owned(), pod.name().to_owned());
    let request: Option<Call> = match write {
        Write::Bind => {
            store.bind(&pod.key, &pod.uid, NODE, moment.now);
            None
        }
        Write::Log => {
            for line in pods::logs(&namespace, &name, &pod.value(), moment.now) {
                store.set_log(&line.namespace, &line.pod, &line.container, &line.text);
            }
            None
        }
        Write::Status(body) => pod_status_call(namespace, name, &body),
        Write::Delete => Some(call(Verb::Delete, resource, namespace, name, &json!({ "gracePeriodSeconds": 0 }))),
    };
    if let Some(request) = request
        && let Err(refusal) = store.apply(&request, moment)
    {
        tracing::warn!(pod = &*pod.key, %refusal, "the stand-in could not write");
    }
}

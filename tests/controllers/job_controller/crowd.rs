//! The fixture for thousands of runs: an API server of limited speed, adopted CronJobs, and a scheduler with kubelets
//! that records what becomes of each run.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use chrono::{SecondsFormat, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::CronJobScope;
use cronjob_controller::model::WallTime;
use futures::channel::mpsc::unbounded;
use futures::future::join3;
use futures::{Stream, StreamExt};
use http::{Method, Request};
use kube::client::Body;
use kube::core::WatchEvent;
use serde_json::{Value, json};
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use super::backlog::restart_with_all_controllers;
use crate::job_controller::world::*;
use crate::request::request;

pub(super) const POD_SECONDS: i64 = 15;
/// The world begins shortly after 10:00.
pub(super) const MIDNIGHT: &str = "1 10 * * *";
pub(super) const AFTER_MIDNIGHT: &str = "2 10 * * *";
pub(super) const EVERY_MINUTE: &str = "* * * * *";

/// The images whose Pods do not succeed.
pub(super) const FAILS: &str = "fails";
pub(super) const HANGS: &str = "hangs";
pub(super) const LACKS_SECRET: &str = "lacks-secret";

/// The API server takes `service_ms` for each of the controller's writes, one at a time, and is `latency_ms` away.
pub(super) async fn world_with_server(service_ms: u64, latency_ms: u64) -> World {
    let mut world = World::new();
    let (server, processor) = (world.client.clone(), Arc::new(tokio::sync::Mutex::new(())));
    let service = tower::service_fn(move |request: Request<Body>| {
        let (server, processor) = (server.clone(), processor.clone());
        async move {
            sleep(Duration::from_millis(latency_ms)).await;
            if request.method() != Method::GET {
                let _busy = processor.lock().await;
                sleep(Duration::from_millis(service_ms)).await;
            }
            server.send(request).await
        }
    });
    world.client = kube::Client::new(service, "default");
    world.options.scope = CronJobScope::Marked;
    restart_with_all_controllers(&mut world).await;
    world
}

/// Equal adopted CronJobs with `Forbid`, whose Jobs are all kept.
#[derive(Clone)]
pub(super) struct CronJobs {
    /// They are named `NAME0` and so on.
    pub(super) name: &'static str,
    /// Their namespaces are named `HOME-0` and so on.
    pub(super) home: &'static str,
    pub(super) namespaces: usize,
    pub(super) each: usize,
    manifest: Value,
}

impl CronJobs {
    pub(super) fn new(home: &'static str, namespaces: usize, each: usize, schedule: &str) -> Self {
        let pod = json!({"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}});
        let spec = json!({"schedule": schedule, "concurrencyPolicy": "Forbid", "startingDeadlineSeconds": 0,
            "successfulJobsHistoryLimit": 10, "jobTemplate": {"spec": {"template": pod}}});
        let metadata = json!({"labels": {"cronjob-controller.dev/managed": "true"}});
        let manifest = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata, "spec": spec});
        Self { name: "c", home, namespaces, each, manifest }
    }

    pub(super) fn named(self, name: &'static str) -> Self {
        Self { name, ..self }
    }

    pub(super) fn with_spec(mut self, spec: Value) -> Self {
        json_patch::merge(&mut self.manifest["spec"], &spec);
        self
    }

    pub(super) fn with_job_spec(self, spec: Value) -> Self {
        self.with_spec(json!({"jobTemplate": {"spec": spec}}))
    }

    pub(super) fn with_image(self, image: &str) -> Self {
        self.with_job_spec(json!({"template": {"spec": {"containers": [{"name": "c", "image": image}]}}}))
    }

    pub(super) fn with_annotation(mut self, name: &str, value: &str) -> Self {
        self.manifest["metadata"]["annotations"][format!("cronjob-controller.dev/{name}")] = value.into();
        self
    }

    pub(super) fn with_deadline(self, deadline_s: u32) -> Self {
        self.with_annotation("starting-deadline-seconds", &deadline_s.to_string())
    }

    pub(super) fn schedule(&self) -> &str {
        self.manifest["spec"]["schedule"].as_str().unwrap()
    }

    pub(super) fn namespace_names(&self) -> impl Iterator<Item = String> {
        (0..self.namespaces).map(|number| format!("{}-{number}", self.home))
    }

    /// Also creates the namespaces that are missing.
    pub(super) async fn create(&self, world: &World) {
        for namespace in self.namespace_names() {
            let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
            if let Err(status) = world.request(Method::POST, "/api/v1/namespaces", &object).await {
                assert_eq!(status["reason"], "AlreadyExists");
            }
            for number in 0..self.each {
                let mut cronjob = self.manifest.clone();
                cronjob["metadata"]["name"] = format!("{}{number}", self.name).into();
                let path = format!("/apis/batch/v1/namespaces/{namespace}/cronjobs");
                world.request(Method::POST, &path, &cronjob).await.unwrap();
            }
        }
    }

    pub(super) async fn edit(&self, world: &World, spec: &Value) {
        for namespace in self.namespace_names() {
            for number in 0..self.each {
                let path = format!("/apis/batch/v1/namespaces/{namespace}/cronjobs/{}{number}", self.name);
                world.request(Method::PATCH, &path, &json!({"spec": spec})).await.unwrap();
            }
        }
    }
}

/// What has become of one scheduled time of one CronJob. All times count from the scheduled time.
#[derive(Clone, Debug, Default)]
pub(super) struct Run {
    pub(super) scheduled: WallTime,
    /// When each Job of this name was created.
    pub(super) created: Vec<TimeDelta>,
    /// When each of their Pods had a node.
    pub(super) bound: Vec<TimeDelta>,
    pub(super) completed: Option<TimeDelta>,
    pub(super) has_failed: bool,
}

/// By the namespace and the name of the Job.
type Runs = BTreeMap<(String, String), Run>;

/// Plays a scheduler that binds 50 Pods a second, and the kubelets, until it is dropped.
pub(super) struct Nodes {
    ledger: Arc<Ledger>,
    _stop: DropGuard,
}

struct Ledger {
    clock: Clock,
    runs: Mutex<Runs>,
}

impl Nodes {
    pub(super) async fn start(world: &World) -> Self {
        let client = kube::Client::new(world.sandbox.service_without_faults("user"), "default");
        let ledger = Arc::new(Ledger { clock: world.clock.clone(), runs: Mutex::default() });
        let (pods, jobs) = (watch(&client, "/api/v1/pods").await, watch(&client, "/apis/batch/v1/jobs").await);
        let (stop, shared) = (CancellationToken::new(), ledger.clone());
        let work = async move {
            let (unbound, queue) = unbounded();
            let watch_pods = pods.for_each(|event| {
                if let WatchEvent::Added(pod) = event {
                    unbound.unbounded_send(pod).unwrap();
                }
                ready(())
            });
            let bound = queue.then(|pod| bind(shared.clone(), pod));
            let run_pods = bound.for_each_concurrent(None, |pod| run_pod(client.clone(), shared.clock.clone(), pod));
            let watch_jobs = jobs.for_each(|event| {
                shared.on_job(&event);
                ready(())
            });
            join3(watch_pods, run_pods, watch_jobs).await;
        };
        TaskTracker::new().spawn(stop.clone().run_until_cancelled_owned(work));
        Self { ledger, _stop: stop.drop_guard() }
    }

    /// The runs that have a Job, of the CronJobs `name` in the namespaces `home`.
    pub(super) fn runs(&self, home: &str, name: &str) -> Vec<Run> {
        let is_selected = |(namespace, job): &(String, String)| {
            let cronjob = job.split('-').next().unwrap();
            namespace.split('-').next() == Some(home) && cronjob.trim_end_matches(char::is_numeric) == name
        };
        let runs = self.ledger.runs.lock().unwrap();
        runs.iter().filter(|(key, _)| is_selected(key)).map(|(_, run)| run.clone()).collect()
    }
}

impl Ledger {
    /// Passes `change` the run of a Job, and the time since its scheduled time.
    fn update(&self, namespace: &str, job: &str, change: impl FnOnce(&mut Run, TimeDelta)) {
        let minute: i64 = job.rsplit('-').next().unwrap().parse().unwrap();
        let scheduled = WallTime::from_timestamp(minute * 60, 0).unwrap();
        let mut runs = self.runs.lock().unwrap();
        let run = runs.entry((namespace.to_owned(), job.to_owned())).or_insert(Run { scheduled, ..Run::default() });
        change(run, self.clock.wall() - scheduled);
    }

    fn on_job(&self, event: &WatchEvent<Value>) {
        let (WatchEvent::Added(job) | WatchEvent::Modified(job)) = event else { return };
        let has_condition = |wanted: &str| {
            job["status"]["conditions"].as_array().into_iter().flatten().any(|condition| condition["type"] == wanted)
        };
        self.update(namespace_of(job), name_of(job), |run, delay| {
            if matches!(event, WatchEvent::Added(_)) {
                run.created.push(delay);
            }
            if has_condition("Complete") {
                run.completed.get_or_insert(delay);
            }
            run.has_failed |= has_condition("FailureTarget");
        });
    }
}

async fn bind(ledger: Arc<Ledger>, pod: Value) -> Value {
    sleep(Duration::from_millis(20)).await;
    let job = pod["metadata"]["ownerReferences"][0]["name"].as_str().unwrap();
    ledger.update(namespace_of(&pod), job, |run, delay| run.bound.push(delay));
    pod
}

async fn run_pod(client: kube::Client, clock: Clock, pod: Value) {
    let path = format!("/api/v1/namespaces/{}/pods/{}/status", namespace_of(&pod), name_of(&pod));
    let write = async |status: Value| {
        // The Pod is gone if its Job has been replaced.
        if let Err(failure) = request(&client, Method::PATCH, &path, &json!({"status": status})).await {
            assert_eq!(failure["reason"], "NotFound");
        }
    };
    let scheduled = json!([{"type": "PodScheduled", "status": "True"}]);
    let image = pod["spec"]["containers"][0]["image"].as_str().unwrap();
    if image == LACKS_SECRET {
        let waiting = json!({"reason": "CreateContainerConfigError", "message": "secret \"db\" not found"});
        let container = container_status(image, &json!({"waiting": waiting}));
        return write(json!({"conditions": scheduled, "containerStatuses": [container]})).await;
    }
    write(json!({"phase": "Running", "conditions": scheduled})).await;
    sleep(seconds(POD_SECONDS.unsigned_abs())).await;
    match image {
        HANGS => {}
        FAILS => {
            // The backoff before a retry counts from this time.
            let end = clock.wall().to_rfc3339_opts(SecondsFormat::Secs, true);
            let state = json!({"terminated": {"exitCode": 1, "finishedAt": end}});
            write(json!({"phase": "Failed", "containerStatuses": [container_status(image, &state)]})).await;
        }
        _ => write(json!({"phase": "Succeeded"})).await,
    }
}

fn container_status(image: &str, state: &Value) -> Value {
    json!({"name": "c", "image": image, "imageID": "", "ready": false, "restartCount": 0, "state": state})
}

async fn watch(client: &kube::Client, path: &str) -> impl Stream<Item = WatchEvent<Value>> + use<> {
    let request = Request::get(format!("{path}?watch=true&timeoutSeconds=86400")).body(Vec::new()).unwrap();
    client.request_events::<Value>(request).await.unwrap().map(|event| event.unwrap())
}

fn namespace_of(object: &Value) -> &str {
    object["metadata"]["namespace"].as_str().unwrap()
}

//! One control plane with a controller under comparison, and the events of its watches.

use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http::Request;
use kube::Client;
use serde_json::{Value, json};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use crate::side_by_side::case::Case;
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::turns::{self, Load};
pub(crate) use crate::support::watch::Seen;
use crate::support::watch::follow;

pub(crate) const NAMESPACE: &str = "side-by-side";

/// Instances of their controllers are slowed by their own limits, which are no matter of these comparisons.
const THEIR_FLAGS: [&str; 4] =
    ["--kube-api-qps=200", "--kube-api-burst=400", "--concurrent-cron-job-syncs=20", "--concurrent-job-syncs=20"];
const FOLLOWED_MINOR: u32 = 37;
const COLLECTOR: &str = "garbage-collector-controller";

/// Longer than a controller takes to write what it has to say.
const QUIET: Duration = Duration::from_secs(6);

/// What is compared.
pub(crate) struct Compared {
    /// Their controllers, by the names of kube-controller-manager.
    pub(crate) theirs: &'static str,
    /// Flags that let ours do the same.
    pub(crate) ours: &'static [&'static str],
}

pub(crate) struct Plane {
    /// End before the server does.
    watches: Vec<AbortOnDropHandle<()>>,
    plane: ControlPlane,
    client: Client,
}

impl Plane {
    /// Two fresh ones at work, the first with their controllers, the second with ours.
    pub(crate) async fn pair(compared: &Compared) -> [Self; 2] {
        turns::take(Load::Timed);
        let mut theirs = Self::start().await;
        let mut ours = Self::start().await;
        theirs.start_built_in(compared);
        ours.plane.start_controller_manager(COLLECTOR, &THEIR_FLAGS);
        let mut command = Command::new(env!("CARGO_BIN_EXE_cronjob-controller"));
        command.arg("run").arg(format!("--kubeconfig={}", ours.plane.admin_kubeconfig().display()));
        command.args(["--leader-elect=false", "--metrics-bind-address=0", "--health-probe-bind-address=0"]);
        ours.plane.spawn("ours", command.args(compared.ours));
        [theirs, ours]
    }

    /// Another control plane like the first of [`Self::pair`].
    pub(crate) async fn built_in(compared: &Compared) -> Self {
        let mut plane = Self::start().await;
        plane.start_built_in(compared);
        plane
    }

    fn start_built_in(&mut self, compared: &Compared) {
        self.plane.start_controller_manager(&format!("{},{COLLECTOR}", compared.theirs), &THEIR_FLAGS);
    }

    async fn start() -> Self {
        let plane = ControlPlane::start(Options::without_accounts()).await;
        let client = plane.client().await;
        let this = Self { plane, client, watches: Vec::new() };
        this.send("POST", "/api/v1/namespaces", &json!({ "metadata": { "name": NAMESPACE } })).await.unwrap();
        this
    }

    /// Leaves out the cases that are named in `changed`, if this Kubernetes is older than the one that we follow.
    pub(crate) async fn comparable<S>(&self, mut cases: Vec<Case<S>>, changed: &[&str]) -> Vec<Case<S>> {
        let version = self.client.apiserver_version().await.unwrap();
        if version.minor.trim_end_matches('+').parse::<u32>().unwrap() < FOLLOWED_MINOR {
            println!("not compared on {}: {changed:?}", version.git_version);
            cases.retain(|case| !changed.contains(&case.name));
        }
        cases
    }

    /// The end of what our controller has logged.
    pub(crate) fn log_tail(&self) -> String {
        let log = std::fs::read_to_string(self.plane.log("ours")).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }

    /// Begins to watch `plural` in the namespace.
    pub(crate) fn watch(&mut self, plural: &str) -> Arc<Mutex<Seen>> {
        let seen = Arc::<Mutex<Seen>>::default();
        let watching = follow(self.client.clone(), path(plural), seen.clone());
        self.watches.push(AbortOnDropHandle::new(TaskTracker::new().spawn(watching)));
        seen
    }

    pub(crate) async fn list(&self, plural: &str) -> Vec<Value> {
        let mut list = self.send("GET", &path(plural), &Value::Null).await.unwrap();
        list["items"].as_array_mut().map(std::mem::take).unwrap_or_default()
    }

    /// All events of the namespace, once no more come for a while. What is told last of a change is its event.
    pub(crate) async fn last_events(&self) -> Vec<Value> {
        let mut before = Vec::new();
        loop {
            let events = self.list("events").await;
            if events == before {
                return events;
            }
            before = events;
            tokio::time::sleep(QUIET).await;
        }
    }

    pub(crate) async fn uid(&self, path: &str) -> String {
        self.send("GET", path, &Value::Null).await.unwrap()["metadata"]["uid"].as_str().unwrap().to_owned()
    }

    /// Sends one request; a patch is a merge patch.
    pub(crate) async fn send(&self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        let kind = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
        let request = Request::builder().method(method).uri(path).header("content-type", kind).body(body).unwrap();
        self.client.request::<Value>(request).await.map_err(|error| error.to_string())
    }
}

/// Where objects of the namespace are.
pub(crate) fn path(plural: &str) -> String {
    let root = if ["configmaps", "events", "pods"].contains(&plural) { "/api/v1" } else { "/apis/batch/v1" };
    format!("{root}/namespaces/{NAMESPACE}/{plural}")
}

/// `object` without what differs from one server to the next: uids, versions, times, and its status.
pub(crate) fn without_identity(object: &Value) -> Value {
    let mut object = object.clone();
    object.as_object_mut().unwrap().remove("status");
    let metadata = object["metadata"].as_object_mut().unwrap();
    let own = metadata.remove("uid").unwrap_or_default();
    for field in [
        "resourceVersion",
        "creationTimestamp",
        "managedFields",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "generation",
    ] {
        metadata.remove(field);
    }
    let owners = metadata.get("ownerReferences").and_then(Value::as_array).into_iter().flatten();
    let owners: Vec<Value> = owners.map(|owner| owner["uid"].clone()).collect();
    let uids = owners.iter().map(|uid| (uid, "<owner>")).chain([(&own, "<own>")]);
    let uids = uids.filter_map(|(uid, stands)| Some((uid.as_str()?, stands)));
    serde_json::from_str(&uids.fold(object.to_string(), |text, (uid, stands)| text.replace(uid, stands))).unwrap()
}

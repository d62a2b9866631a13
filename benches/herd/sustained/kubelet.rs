//! A fake kubelet that writes a Pod's status as kubelet 1.34 does: when it accepts the Pod, when the container runs, when
//! that has ended after 15 s, and when the sandbox is gone. A Pod that is deleted meanwhile fails and is removed.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cronjob_controller::api::rfc3339;
use cronjob_controller::clock::Clock;
use http::{Method, StatusCode};
use kube::Client;
use kube::client::Body;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::super::counts::Counts;
use super::super::world::JSON;

const RUNTIME: Duration = Duration::from_secs(15);
const STARTUP: Duration = Duration::from_secs(2);
const TEARDOWN: Duration = Duration::from_millis(1500);
const IN_FLIGHT: usize = 64;
const STRATEGIC: &str = "application/strategic-merge-patch+json";

pub(super) struct Kubelet {
    client: Client,
    slots: Semaphore,
    sent: Mutex<Counts>,
}

impl Kubelet {
    pub(super) fn new(client: Client) -> Arc<Self> {
        Arc::new(Self { client, slots: Semaphore::new(IN_FLIGHT), sent: Mutex::default() })
    }

    /// Its requests so far, named as the API server counts them.
    pub(super) fn sent(&self) -> Counts {
        self.sent.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Runs the Pod at `path` to its end.
    pub(super) async fn run(&self, path: &str, deleted: CancellationToken) -> anyhow::Result<()> {
        let now = || rfc3339(Clock::system().wall(), 0);
        let condition = |kind: &str, holds: bool| json!({"type": kind, "status": if holds { "True" } else { "False" }, "lastTransitionTime": now()});
        let (sandbox, ready) = (|holds| condition("PodReadyToStartContainers", holds), ["Ready", "ContainersReady"]);
        let ready = |holds| ready.map(|kind| condition(kind, holds));
        let creating = json!({"waiting": {"reason": "ContainerCreating"}});
        let accepted = [sandbox(false), condition("Initialized", true), condition("PodScheduled", true)];
        let status = json!({"startTime": now(), "hostIP": "10.0.0.1", "hostIPs": [{"ip": "10.0.0.1"}],
            "conditions": ([&accepted[..], &ready(false)].concat()), "containerStatuses": [container(&creating)]});
        self.report(path, status).await?;

        tokio::time::sleep(STARTUP).await;
        let started = now();
        let status = json!({"phase": "Running", "podIP": "10.1.0.2", "podIPs": [{"ip": "10.1.0.2"}],
            "conditions": ([&[sandbox(true)][..], &ready(true)].concat()),
            "containerStatuses": [container(&json!({"running": {"startedAt": started}}))]});
        self.report(path, status).await?;

        let killed = deleted.run_until_cancelled(tokio::time::sleep(RUNTIME)).await.is_none();
        let (phase, code, reason) = if killed { ("Failed", 143, "Error") } else { ("Succeeded", 0, "Completed") };
        let end =
            json!({"terminated": {"exitCode": code, "reason": reason, "startedAt": started, "finishedAt": now()}});
        self.report(path, json!({"conditions": ready(false), "containerStatuses": [container(&end)]})).await?;

        tokio::time::sleep(TEARDOWN).await;
        self.report(path, json!({"phase": phase, "conditions": [sandbox(false)]})).await
    }

    /// Confirms a graceful deletion. The API server waits for this only if the Pod was bound and had not ended.
    pub(super) async fn remove(&self, path: &str) -> anyhow::Result<()> {
        self.send(Method::DELETE, "pods", path, JSON, json!({"gracePeriodSeconds": 0})).await
    }

    async fn report(&self, path: &str, status: Value) -> anyhow::Result<()> {
        self.send(Method::PATCH, "pods/status", &format!("{path}/status"), STRATEGIC, json!({"status": status})).await
    }

    async fn send(&self, verb: Method, resource: &str, path: &str, content: &str, body: Value) -> anyhow::Result<()> {
        let _slot = self.slots.acquire().await?;
        let request = http::Request::builder().method(&verb).uri(path).header("content-type", content);
        // The answer is not read, and Protobuf costs the server least.
        let request = request.header("accept", "application/vnd.kubernetes.protobuf");
        let response = self.client.send(request.body(Body::from(body.to_string().into_bytes()))?).await?;
        let code = response.status();
        let answer = response.into_body().collect_bytes().await?;
        let row = format!("{verb} {resource} {}", code.as_u16());
        *self.sent.lock().unwrap_or_else(PoisonError::into_inner).0.entry(row).or_default() += 1;
        let is_expected = code.is_success() || code == StatusCode::NOT_FOUND;
        anyhow::ensure!(is_expected, "{verb} {path}: {code}: {}", String::from_utf8_lossy(&answer));
        Ok(())
    }
}

fn container(state: &Value) -> Value {
    let (is_running, id) = (state["running"].is_object(), "0123456789abcdef".repeat(4));
    let resources = json!({"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"memory": "256Mi"}});
    json!({
        "name": "work", "state": state, "ready": is_running, "started": is_running, "restartCount": 0,
        "image": "registry.example/team/nightly-report:1.4.2", "imageID": format!("sha256:{id}"),
        "containerID": format!("containerd://{id}"), "allocatedResources": resources["requests"], "resources": resources,
        "volumeMounts": [{"name": "config", "mountPath": "/etc/report"}, {"name": "tmp", "mountPath": "/tmp"}],
    })
}

//! A fake kubelet for all Pods of a real API server. It writes their status, and executes nothing.
//!
//! It takes a Pod through one of two lifecycles:
//!
//! - Tests use [`run`]. A Pod is `Running` as soon as the kubelet sees it, and ends when its [`OUTCOME`] annotation says so.
//!   Each of the two writes sets only the phase.
//! - Benchmarks use [`Kubelet::run_timed`]. It makes the four full writes of kubelet 1.34, so that the API server has a
//!   realistic load. The caller supplies the Pods, because a second watch would add to that load.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use cronjob_controller::api::rfc3339;
use cronjob_controller::clock::Clock;
use futures::TryStreamExt;
use http::{Method, Request, StatusCode};
use kube::Client;
use kube::client::Body;
use kube::core::WatchEvent;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// The annotation that ends a Pod: `complete` or `fail`. With any other value, or without it, the Pod keeps running. It may
/// be set at any time. The sandbox reads the same annotation, so a template means the same on both servers.
pub(crate) const OUTCOME: &str = "sandbox.cronjob-controller.dev/outcome";

/// In the timed lifecycle: the time until the container starts, and the time until the Pod's phase is final.
const STARTUP: Duration = Duration::from_secs(2);
const TEARDOWN: Duration = Duration::from_millis(1500);

const IN_FLIGHT: usize = 64;
const PODS: &str = "/api/v1/pods";

/// Runs all Pods by their [`OUTCOME`] annotation, until the future is dropped.
pub(crate) async fn run(client: Client) {
    let kubelet = Kubelet::new(client);
    loop {
        if let Err(error) = kubelet.list_and_watch().await {
            eprintln!("the fake kubelet lists the Pods again: {error}");
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Sends the writes of both lifecycles, and counts them.
pub(crate) struct Kubelet {
    client: Client,
    permits: Semaphore,
    sent: Mutex<BTreeMap<String, u64>>,
}

impl Kubelet {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, permits: Semaphore::new(IN_FLIGHT), sent: Mutex::default() }
    }

    /// Its writes so far, named as the API server counts them, such as `PATCH pods/status 200`.
    pub(crate) fn sent(&self) -> BTreeMap<String, u64> {
        self.sent.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Syncs the existing Pods and then each Pod that changes, until the watch ends.
    async fn list_and_watch(&self) -> anyhow::Result<()> {
        let list: Value = self.client.request(Request::get(PODS).body(Vec::new())?).await?;
        for pod in list["items"].as_array().into_iter().flatten() {
            self.sync_phase(pod).await?;
        }
        let version = list["metadata"]["resourceVersion"].as_str().unwrap_or_default();
        let watch = Request::get(format!("{PODS}?watch=true&resourceVersion={version}")).body(Vec::new())?;
        let mut events = std::pin::pin!(self.client.request_events::<Value>(watch).await?);
        while let Some(event) = events.try_next().await? {
            if let WatchEvent::Added(pod) | WatchEvent::Modified(pod) = event {
                self.sync_phase(&pod).await?;
            }
        }
        Ok(())
    }

    /// Moves `pod` to its next phase, if it has one. A rejected write is no error: if the Pod has changed, a watch event follows.
    async fn sync_phase(&self, pod: &Value) -> anyhow::Result<()> {
        let metadata = &pod["metadata"];
        let phase = match (pod["status"]["phase"].as_str(), metadata["annotations"][OUTCOME].as_str()) {
            _ if !metadata["deletionTimestamp"].is_null() => return Ok(()),
            (Some("Pending"), _) => "Running",
            (Some("Running"), Some("complete")) => "Succeeded",
            (Some("Running"), Some("fail")) => "Failed",
            _ => return Ok(()),
        };
        let name = |field: &str| metadata[field].as_str().unwrap_or_default();
        let path = format!("/api/v1/namespaces/{}/pods/{}", name("namespace"), name("name"));
        // A test may write the status of its own Pods. The `resourceVersion` keeps this patch from overwriting that.
        let patch = json!({"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": {"phase": phase}});
        self.patch_status(&path, patch).await.map(drop)
    }

    /// Writes the status of the Pod at `path` when the kubelet accepts it, when its container runs, when that has ended, and
    /// when its sandbox is gone. The container exits after `runtime`, unless `deleted` is cancelled while it runs: then it fails and is removed.
    pub(crate) async fn run_timed(
        &self,
        path: &str,
        runtime: Duration,
        exit_code: u8,
        deleted: CancellationToken,
    ) -> anyhow::Result<()> {
        let now = || rfc3339(Clock::system().wall(), 0);
        let condition = |kind: &str, holds: bool| json!({"type": kind, "status": if holds { "True" } else { "False" }, "lastTransitionTime": now()});
        let (sandbox, ready) = (|holds| condition("PodReadyToStartContainers", holds), ["Ready", "ContainersReady"]);
        let ready = |holds| ready.map(|kind| condition(kind, holds));
        let creating = json!({"waiting": {"reason": "ContainerCreating"}});
        let accepted = [sandbox(false), condition("Initialized", true), condition("PodScheduled", true)];
        let status = json!({"startTime": now(), "hostIP": "10.0.0.1", "hostIPs": [{"ip": "10.0.0.1"}],
            "conditions": ([&accepted[..], &ready(false)].concat()), "containerStatuses": [container(&creating)]});
        self.write_status(path, status).await?;

        tokio::time::sleep(STARTUP).await;
        let started = now();
        let status = json!({"phase": "Running", "podIP": "10.1.0.2", "podIPs": [{"ip": "10.1.0.2"}],
            "conditions": ([&[sandbox(true)][..], &ready(true)].concat()),
            "containerStatuses": [container(&json!({"running": {"startedAt": started}}))]});
        self.write_status(path, status).await?;

        let killed = deleted.run_until_cancelled(tokio::time::sleep(runtime)).await.is_none();
        let code = if killed { 143 } else { exit_code };
        let (phase, reason) = if code == 0 { ("Succeeded", "Completed") } else { ("Failed", "Error") };
        let end =
            json!({"terminated": {"exitCode": code, "reason": reason, "startedAt": started, "finishedAt": now()}});
        self.write_status(path, json!({"conditions": ready(false), "containerStatuses": [container(&end)]})).await?;

        tokio::time::sleep(TEARDOWN).await;
        self.write_status(path, json!({"phase": phase, "conditions": [sandbox(false)]})).await?;

        // The API server waits for this confirmation of a graceful deletion only if the Pod was bound and had not ended.
        if deleted.is_cancelled() {
            let options = json!({"gracePeriodSeconds": 0});
            let response = self.send(Method::DELETE, "pods", path, "application/json", options).await?;
            ensure_written_or_gone(path, response)?;
        }
        Ok(())
    }

    async fn write_status(&self, path: &str, status: Value) -> anyhow::Result<()> {
        let response = self.patch_status(path, json!({"status": status})).await?;
        ensure_written_or_gone(path, response)
    }

    async fn patch_status(&self, path: &str, patch: Value) -> anyhow::Result<(StatusCode, Bytes)> {
        let path = format!("{path}/status");
        self.send(Method::PATCH, "pods/status", &path, "application/strategic-merge-patch+json", patch).await
    }

    /// Returns the status code and the body of the response.
    async fn send(
        &self,
        verb: Method,
        resource: &str,
        path: &str,
        content_type: &str,
        body: Value,
    ) -> anyhow::Result<(StatusCode, Bytes)> {
        let _permit = self.permits.acquire().await?;
        let request = Request::builder().method(&verb).uri(path).header("content-type", content_type);
        // The response is not decoded, and Protobuf costs the server least.
        let request = request.header("accept", "application/vnd.kubernetes.protobuf");
        let response = self.client.send(request.body(Body::from(body.to_string().into_bytes()))?).await?;
        let code = response.status();
        let bytes = response.into_body().collect_bytes().await?;
        let row = format!("{verb} {resource} {}", code.as_u16());
        *self.sent.lock().unwrap_or_else(PoisonError::into_inner).entry(row).or_default() += 1;
        Ok((code, bytes))
    }
}

fn ensure_written_or_gone(path: &str, (code, body): (StatusCode, Bytes)) -> anyhow::Result<()> {
    let is_expected = code.is_success() || code == StatusCode::NOT_FOUND;
    anyhow::ensure!(is_expected, "{path}: {code}: {}", String::from_utf8_lossy(&body));
    Ok(())
}

/// The status of the one container of the benchmarks' Pod template.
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

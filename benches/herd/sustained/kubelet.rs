//! A fake kubelet: a Pod is ready at once and succeeds after 15 s. One that is deleted meanwhile fails and is removed.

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
        let clock = Clock::system();
        let started = rfc3339(clock.wall(), 0);
        self.report(path, "Running", &started, json!({"running": {"startedAt": started}})).await?;
        let killed = deleted.run_until_cancelled(tokio::time::sleep(RUNTIME)).await.is_none();
        let (phase, code, reason) = if killed { ("Failed", 143, "Error") } else { ("Succeeded", 0, "Completed") };
        let end =
            json!({"exitCode": code, "reason": reason, "startedAt": started, "finishedAt": rfc3339(clock.wall(), 0)});
        self.report(path, phase, &started, json!({"terminated": end})).await
    }

    /// Confirms a graceful deletion. The API server waits for this only if the Pod was bound and had not ended.
    pub(super) async fn remove(&self, path: &str) -> anyhow::Result<()> {
        self.send(Method::DELETE, "pods", path, JSON, json!({"gracePeriodSeconds": 0})).await
    }

    async fn report(&self, path: &str, phase: &str, started: &str, state: Value) -> anyhow::Result<()> {
        let ready = phase == "Running";
        let status = json!({"status": {
            "phase": phase, "startTime": started,
            "conditions": [{"type": "Ready", "status": if ready { "True" } else { "False" }}],
            "containerStatuses": [{"name": "work", "image": "work", "imageID": "", "ready": ready, "restartCount": 0, "state": state}],
        }});
        self.send(Method::PATCH, "pods/status", &format!("{path}/status"), STRATEGIC, status).await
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

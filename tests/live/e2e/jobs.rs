//! Helpers for scenarios of our Job controller: they run and end Pods as a kubelet would, and read what users see.

use std::sync::Mutex;

use anyhow::ensure;
use cronjob_controller::jobs::names::MANAGED_BY_US;
use cronjob_controller::model::{COMPLETION_INDEX, TRACKING_FINALIZER};
use http::Method;
use serde_json::{Value, json};

use crate::e2e::objects::{laid_over, rfc3339};
use crate::e2e::picture::JobPicture;
use crate::e2e::stage::{Stage, has_ended, text};

/// A Pod template with these fields of its spec.
pub(crate) fn template(spec: &Value) -> Value {
    let container = json!([{"name": "c", "image": "registry.example.com/c:1"}]);
    json!({"spec": laid_over(json!({"restartPolicy": "Never", "containers": container}), spec)})
}

/// A template whose Pods are on a node: when they are deleted they have their grace, and stay until the node says that they ended.
pub(crate) fn on_a_node() -> Value {
    template(&json!({"nodeName": "e2e"}))
}

/// A Job for our controller; `spec` is laid over a minimal one.
pub(crate) fn our_job(name: &str, spec: &Value) -> Value {
    let spec = laid_over(json!({"managedBy": MANAGED_BY_US, "template": template(&json!({}))}), spec);
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec})
}

impl Stage {
    /// Creates [`our_job`].
    pub(crate) async fn run_job(&self, name: &str, spec: Value) -> anyhow::Result<Value> {
        self.create_job(&our_job(name, &spec)).await
    }

    pub(crate) async fn patch_job(&self, name: &str, spec: Value) -> anyhow::Result<Value> {
        self.patch(&self.job_path(name), &json!({ "spec": spec })).await
    }

    /// The Pods whose controller is the Job of this name, in the order of their indexes and names.
    pub(crate) async fn pods_controlled_by(&self, job: &str) -> anyhow::Result<Vec<Value>> {
        let list = self.get(&self.core("pods")).await?;
        let mut pods = list["items"].as_array().cloned().unwrap_or_default();
        pods.retain(|pod| pod["metadata"]["ownerReferences"][0]["name"] == job);
        pods.sort_by_key(|pod| (index_of(pod), text(&pod["metadata"]["name"])));
        Ok(pods)
    }

    /// Those that neither ended nor are being deleted, once there are so many.
    pub(crate) async fn active_pods(&self, job: &str, number: usize) -> anyhow::Result<Vec<Value>> {
        let found = Mutex::new(Vec::new());
        self.until_true(&format!("{job} has {number} active Pods"), async || {
            let mut pods = self.pods_controlled_by(job).await?;
            pods.retain(is_active);
            let holds = pods.len() == number;
            *found.lock().unwrap() = pods;
            Ok(holds)
        })
        .await?;
        Ok(found.into_inner().unwrap())
    }

    pub(crate) fn pod_path(&self, pod: &Value) -> String {
        format!("{}/{}", self.core("pods"), text(&pod["metadata"]["name"]))
    }

    pub(crate) async fn patch_pod(&self, pod: &Value, patch: Value) -> anyhow::Result<Value> {
        self.patch(&self.pod_path(pod), &patch).await
    }

    pub(crate) async fn set_pod_status(&self, pod: &Value, status: Value) -> anyhow::Result<Value> {
        self.patch(&format!("{}/status", self.pod_path(pod)), &json!({ "status": status })).await
    }

    /// The Pod runs and is ready; its container was restarted so often.
    pub(crate) async fn let_run(&self, pod: &Value, restarts: i64) -> anyhow::Result<Value> {
        let ready = json!([{"type": "Ready", "status": "True", "lastTransitionTime": rfc3339(self.now())}]);
        let state = json!({"running": {"startedAt": rfc3339(self.now())}});
        let containers = container_status(true, restarts, &state);
        self.set_pod_status(pod, json!({"phase": "Running", "conditions": ready, "containerStatuses": containers}))
            .await
    }

    /// The Pod's container ends with this code, and so does the Pod.
    pub(crate) async fn let_end(&self, pod: &Value, exit_code: i64) -> anyhow::Result<Value> {
        let now = rfc3339(self.now());
        let state = json!({"terminated": {"exitCode": exit_code, "startedAt": now, "finishedAt": now}});
        let phase = if exit_code == 0 { "Succeeded" } else { "Failed" };
        let ready = json!([{"type": "Ready", "status": "False", "lastTransitionTime": now}]);
        let containers = container_status(false, 0, &state);
        self.set_pod_status(pod, json!({"phase": phase, "conditions": ready, "containerStatuses": containers})).await
    }

    /// The node says of a deleted Pod that it ended, and lets go of it.
    pub(crate) async fn let_go(&self, pod: &Value) -> anyhow::Result<()> {
        self.let_end(pod, 143).await?;
        let options = json!({"apiVersion": "v1", "kind": "DeleteOptions", "gracePeriodSeconds": 0});
        // Nothing may have held it any more.
        match self.send(Method::DELETE, &self.pod_path(pod), &options).await {
            Err(status) if status["code"] != 404 => anyhow::bail!("{status}"),
            _ => Ok(()),
        }
    }

    /// Lets all Pods of a Job end with the codes that their indexes have, as they come, until the Job has ended.
    pub(crate) async fn let_all_end(&self, job: &str, exit_code: impl Fn(i64) -> i64) -> anyhow::Result<()> {
        self.until_true(&format!("{job} ends"), async || {
            for pod in self.pods_controlled_by(job).await?.iter().filter(|pod| is_active(pod)) {
                // One that was deleted meanwhile ends no more.
                let _gone = self.let_end(pod, exit_code(index_of(pod))).await;
            }
            Ok(has_ended(&self.get(&self.job_path(job)).await?))
        })
        .await
    }

    /// What users see of a Job.
    pub(crate) async fn job_picture(&self, name: &str) -> anyhow::Result<JobPicture> {
        let job = self.get(&self.job_path(name)).await?;
        let status = &job["status"];
        let number = |field: &str| status[field].as_i64().unwrap_or(0);
        let conditions = status["conditions"].as_array().cloned().unwrap_or_default();
        ensure!(
            conditions.iter().all(|one| !one["lastTransitionTime"].is_null()),
            "a condition without its time: {job}"
        );
        let holding = conditions.iter().filter(|condition| condition["status"] == "True");
        Ok(JobPicture {
            active: number("active"),
            ready: number("ready"),
            terminating: number("terminating"),
            succeeded: number("succeeded"),
            failed: number("failed"),
            completed_indexes: text(&status["completedIndexes"]),
            failed_indexes: status["failedIndexes"].as_str().map(str::to_owned),
            conditions: holding.map(|condition| (text(&condition["type"]), text(&condition["reason"]))).collect(),
            events: self.events(&job).await?.into_iter().map(|((_, reason, _), _count)| reason).collect(),
            disorder: self.pods_controlled_by(name).await?.iter().filter_map(disorder).collect(),
        })
    }
}

fn container_status(ready: bool, restarts: i64, state: &Value) -> Value {
    json!([{"name": "c", "image": "registry.example.com/c:1", "imageID": "", "ready": ready, "restartCount": restarts, "state": state}])
}

/// The index of an Indexed Job's Pod; -1 of any other.
pub(crate) fn index_of(pod: &Value) -> i64 {
    pod["metadata"]["annotations"][COMPLETION_INDEX].as_str().and_then(|text| text.parse().ok()).unwrap_or(-1)
}

pub(crate) fn is_tracked(pod: &Value) -> bool {
    pod["metadata"]["finalizers"].as_array().is_some_and(|all| all.contains(&json!(TRACKING_FINALIZER)))
}

fn ended(pod: &Value) -> bool {
    pod["status"]["phase"] == "Succeeded" || pod["status"]["phase"] == "Failed"
}

fn is_active(pod: &Value) -> bool {
    !ended(pod) && pod["metadata"]["deletionTimestamp"].is_null()
}

fn disorder(pod: &Value) -> Option<String> {
    let what = match (ended(pod), is_active(pod), is_tracked(pod)) {
        (true, _, true) => "ended and is not counted",
        (_, true, false) => "runs and will not be counted",
        _ => return None,
    };
    Some(format!("{} {what}", text(&pod["metadata"]["name"])))
}

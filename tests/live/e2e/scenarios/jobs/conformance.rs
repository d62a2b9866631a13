//! The fourteen Job cases of the Kubernetes conformance suite, with its Jobs: `[sig-apps] Job ... [Conformance]` in
//! 1.36.

use anyhow::ensure;
use cronjob_controller::jobs::names::COMPLETION_INDEX_VARIABLE;
use cronjob_controller::model::COMPLETION_INDEX;
use futures::TryStreamExt;
use http::{Method, Request};
use kube::core::WatchEvent;
use serde_json::{Value, json};

use crate::e2e::jobs::{index_of, is_tracked, on_a_node, our_job, template};
use crate::e2e::objects::{laid_over, rfc3339};
use crate::e2e::picture::JobPicture;
use crate::e2e::stage::{Stage, text};

fn indexed(completions: i64, parallelism: i64, more: &Value) -> Value {
    let base = json!({"completionMode": "Indexed", "completions": completions, "parallelism": parallelism});
    laid_over(base, more)
}

/// Pods of odd indexes fail, those of even ones succeed.
fn odd_fail(index: i64) -> i64 {
    index % 2
}

fn on_exit_code_one(action: &str) -> Value {
    json!({"rules": [{"action": action, "onExitCodes": {"operator": "In", "values": [1]}}]})
}

/// A rule FailJob ends it with the first failure, far from the limit. The Pod that runs is stopped, and counts.
pub(crate) async fn fail_job(stage: &Stage) -> anyhow::Result<()> {
    let spec = json!({"parallelism": 2, "completions": 4, "podFailurePolicy": on_exit_code_one("FailJob")});
    stage.run_job("j", spec).await?;
    stage.let_end(&stage.active_pods("j", 2).await?[0], 1).await?;
    stage.expect("j", JobPicture::failed("PodFailurePolicy", 2).said(["SuccessfulDelete"])).await
}

/// As many Pods are evicted as would end it, if that counted.
pub(crate) async fn ignore_disruption(stage: &Stage) -> anyhow::Result<()> {
    let rule = json!({"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]});
    let more = json!({"backoffLimit": 1, "podFailurePolicy": {"rules": [rule]}, "template": on_a_node()});
    stage.run_job("j", indexed(2, 2, &more)).await?;
    for pod in stage.active_pods("j", 2).await? {
        stage.let_run(&pod, 0).await?;
        // What an eviction does.
        let at = rfc3339(stage.now());
        let evicted = json!([{"type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI", "lastTransitionTime": at}]);
        stage.set_pod_status(&pod, json!({"conditions": evicted})).await?;
        stage.delete(&stage.pod_path(&pod), "Background").await?;
        stage.set_pod_status(&pod, json!({"phase": "Failed"})).await?;
    }
    stage.let_all_end("j", |_| 0).await?;
    stage.expect("j", JobPicture::complete("CompletionsReached", 2).indexes("0,1", None)).await
}

/// Each index has its Pod, which knows it by annotation, label, host name and variable.
pub(crate) async fn indexes(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("j", indexed(4, 2, &json!({}))).await?;
    for expected in [[0, 1], [2, 3]] {
        let pods = stage.active_pods("j", 2).await?;
        for (pod, index) in pods.iter().zip(expected) {
            let (text, variable) = (index.to_string(), &pod["spec"]["containers"][0]["env"][0]);
            ensure!(index_of(pod) == index && pod["metadata"]["labels"][COMPLETION_INDEX] == text.as_str(), "{pod}");
            ensure!(pod["spec"]["hostname"] == format!("j-{index}"), "{pod}");
            ensure!(variable["name"] == COMPLETION_INDEX_VARIABLE, "{pod}");
            stage.let_end(pod, 0).await?;
        }
        stage
            .until_true("they are counted", async || Ok(stage.job_picture("j").await?.succeeded == expected[1] + 1))
            .await?;
    }
    stage.expect("j", JobPicture::complete("CompletionsReached", 4).indexes("0-3", None)).await
}

/// The policy tells why it is complete, also where all indexes are.
pub(crate) async fn success_of_all(stage: &Stage) -> anyhow::Result<()> {
    let policy = json!({"successPolicy": {"rules": [{"succeededCount": 2}]}});
    stage.run_job("j", indexed(2, 2, &policy)).await?;
    for pod in stage.active_pods("j", 2).await? {
        stage.let_end(&pod, 0).await?;
    }
    stage.expect("j", JobPicture::complete("SuccessPolicy", 2).indexes("0,1", None)).await
}

/// The index that matters succeeded; those that run are stopped, and are no failures.
pub(crate) async fn success_of_one(stage: &Stage) -> anyhow::Result<()> {
    enough(stage, json!({"succeededIndexes": "0"})).await
}

pub(crate) async fn success_of_some(stage: &Stage) -> anyhow::Result<()> {
    enough(stage, json!({"succeededCount": 1})).await
}

async fn enough(stage: &Stage, rule: Value) -> anyhow::Result<()> {
    stage.run_job("j", indexed(5, 2, &json!({"successPolicy": {"rules": [rule]}}))).await?;
    stage.let_end(&stage.active_pods("j", 2).await?[0], 0).await?;
    let complete = JobPicture::complete("SuccessPolicy", 1).indexes("0", None);
    stage.expect("j", complete.said(["SuccessfulDelete"])).await
}

/// Every index is run, though some fail for good, each after one more try.
pub(crate) async fn limit_per_index(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("j", indexed(4, 2, &json!({"backoffLimitPerIndex": 1}))).await?;
    stage.let_all_end("j", odd_fail).await?;
    let failed = JobPicture { succeeded: 2, ..JobPicture::failed("FailedIndexes", 4) };
    stage.expect("j", failed.indexes("0,2", Some("1,3"))).await
}

/// One failed index more than is allowed ends it, and later ones never start.
pub(crate) async fn too_many_failed_indexes(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("j", indexed(4, 1, &json!({"backoffLimitPerIndex": 0, "maxFailedIndexes": 0}))).await?;
    stage.let_end(&stage.active_pods("j", 1).await?[0], 1).await?;
    stage.expect("j", JobPicture::failed("MaxFailedIndexesExceeded", 1).indexes("", Some("0"))).await?;
    ensure!(stage.pods_controlled_by("j").await?.len() == 1);
    Ok(())
}

/// A rule FailIndex fails the index at once, though it had one more try.
pub(crate) async fn fail_index(stage: &Stage) -> anyhow::Result<()> {
    let more = json!({"backoffLimitPerIndex": 1, "podFailurePolicy": on_exit_code_one("FailIndex")});
    stage.run_job("j", indexed(2, 2, &more)).await?;
    stage.let_all_end("j", odd_fail).await?;
    let failed = JobPicture { succeeded: 1, ..JobPicture::failed("FailedIndexes", 1) };
    stage.expect("j", failed.indexes("0", Some("1"))).await
}

/// Containers that fail once and are restarted in place, by the node, are no failures of the Job.
pub(crate) async fn restarts_in_place(stage: &Stage) -> anyhow::Result<()> {
    let restarting = template(&json!({"restartPolicy": "OnFailure"}));
    stage.run_job("j", json!({"parallelism": 2, "completions": 4, "template": restarting})).await?;
    for succeeded in [2, 4] {
        for pod in stage.active_pods("j", 2).await? {
            stage.let_run(&pod, 1).await?;
            stage.let_end(&pod, 0).await?;
        }
        stage.until_true("they are counted", async || Ok(stage.job_picture("j").await?.succeeded == succeeded)).await?;
    }
    stage.expect("j", JobPicture::complete("CompletionsReached", 4)).await
}

/// However a Job is deleted, its Pods lose the finalizer: they go with it, or stay for somebody else.
pub(crate) async fn deleted(stage: &Stage) -> anyhow::Result<()> {
    let ways = ["Foreground", "Background", "Orphan"];
    let mut pods = Vec::new();
    for way in ways {
        let name = way.to_lowercase();
        stage.run_job(&name, json!({"parallelism": 2, "completions": 4, "template": on_a_node()})).await?;
        pods.push(stage.active_pods(&name, 2).await?);
        stage.delete(&stage.job_path(&name), way).await?;
    }
    for pod in pods[..2].iter().flatten() {
        let deleted = async || Ok(!stage.get(&stage.pod_path(pod)).await?["metadata"]["deletionTimestamp"].is_null());
        stage.until_true("the Pods are deleted", deleted).await?;
        stage.let_go(pod).await?;
        stage.until_true("the Pod goes", async || Ok(!stage.exists(&stage.pod_path(pod)).await?)).await?;
    }
    for way in ways {
        let path = stage.job_path(&way.to_lowercase());
        stage.until_true("the Job goes", async || Ok(!stage.exists(&path).await?)).await?;
    }
    for pod in &pods[2] {
        stage
            .until_true("what stays is free", async || {
                let left = stage.get(&stage.pod_path(pod)).await?;
                ensure!(left["metadata"]["deletionTimestamp"].is_null(), "{left}");
                Ok(!is_tracked(&left) && left["metadata"]["ownerReferences"].is_null())
            })
            .await?;
    }
    Ok(())
}

/// A Pod that lost its owner is taken back, and one that lost its labels is let go and replaced.
pub(crate) async fn adopts_and_releases(stage: &Stage) -> anyhow::Result<()> {
    let job = stage.run_job("j", json!({"parallelism": 2, "completions": 4})).await?;
    let pod = stage.active_pods("j", 2).await?.remove(0);
    stage.patch_pod(&pod, json!({"metadata": {"ownerReferences": null}})).await?;
    let owner = async || -> anyhow::Result<Value> {
        Ok(stage.get(&stage.pod_path(&pod)).await?["metadata"]["ownerReferences"][0]["uid"].clone())
    };
    stage.until_true("it is adopted", async || Ok(owner().await? == job["metadata"]["uid"])).await?;
    stage.patch_pod(&pod, json!({"metadata": {"labels": null}})).await?;
    stage.until_true("it is released", async || Ok(owner().await?.is_null())).await?;
    ensure!(!is_tracked(&stage.get(&stage.pod_path(&pod)).await?), "nobody will take the finalizer off");
    stage.active_pods("j", 2).await?;
    stage.expect("j", JobPicture::active(2)).await
}

/// What others write into its status stays there, and is in nobody's way.
pub(crate) async fn status_of_others(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("j", json!({"parallelism": 2, "completions": 2})).await?;
    let pods = stage.active_pods("j", 2).await?;
    stage.expect("j", JobPicture::active(2)).await?;
    let path = format!("{}/status", stage.job_path("j"));
    let condition =
        json!({"type": "CustomConditionType", "status": "True", "lastTransitionTime": rfc3339(stage.now())});
    let patch = json!({"metadata": {"annotations": {"patchedstatus": "true"}}, "status": {"conditions": [condition]}});
    ensure!(stage.patch(&path, &patch).await?["metadata"]["annotations"]["patchedstatus"] == "true");
    stage
        .until_true("the status is replaced", async || {
            let mut read = stage.get(&path).await?;
            ensure!(read["status"]["conditions"][0]["type"] == "CustomConditionType", "{read}");
            read["status"]["conditions"][0]["reason"] = "Replaced".into();
            // The controller may write in between.
            match stage.send(Method::PUT, &path, &read).await {
                Err(status) if status["code"] != 409 => anyhow::bail!("{status}"),
                answer => Ok(answer.is_ok()),
            }
        })
        .await?;
    for pod in &pods {
        stage.let_end(pod, 0).await?;
    }
    let mut complete = JobPicture::complete("CompletionsReached", 2);
    complete.conditions.insert(0, ("CustomConditionType".into(), "Replaced".into()));
    stage.expect("j", complete).await
}

/// Created suspended, patched, replaced, listed, completed, deleted with all of its label; and whoever watches sees each.
pub(crate) async fn lifecycle(stage: &Stage) -> anyhow::Result<()> {
    let jobs = stage.api.jobs(&stage.namespace);
    let selected = "labelSelector=e2e-job-label%3Dj";
    let before = text(&stage.get(&format!("{jobs}?{selected}")).await?["metadata"]["resourceVersion"]);
    let mut job = our_job("j", &json!({"suspend": true, "parallelism": 2, "completions": 4}));
    job["metadata"]["labels"] = json!({"e2e-job-label": "j"});
    stage.create_job(&job).await?;
    stage.patch(&stage.job_path("j"), &json!({"metadata": {"labels": {"j": "patched"}}})).await?;
    stage
        .until_true("the Job is replaced", async || {
            let mut job = stage.get(&stage.job_path("j")).await?;
            job["spec"]["suspend"] = false.into();
            job["metadata"]["annotations"]["updated"] = "true".into();
            Ok(stage.send(Method::PUT, &stage.job_path("j"), &job).await.is_ok())
        })
        .await?;
    let everywhere = format!("/apis/batch/v1/jobs?{selected}");
    let found = stage.get(&everywhere).await?;
    ensure!(found["items"].as_array().is_some_and(|all| all.len() == 1), "{found}");
    stage.let_all_end("j", |_| 0).await?;
    stage.delete(&format!("{jobs}?{selected}"), "Background").await?;
    stage.until_true("it goes", async || Ok(stage.get(&everywhere).await?["items"] == json!([]))).await?;

    let watch = format!("{jobs}?watch=true&resourceVersion={before}&{selected}");
    let events = stage.cluster.client().request_events::<Value>(Request::get(watch).body(Vec::new())?).await?;
    let (mut events, mut patched, mut updated) = (std::pin::pin!(events), false, false);
    while let Some(event) = events.try_next().await? {
        match event {
            WatchEvent::Modified(job) => {
                patched |= job["metadata"]["labels"]["j"] == "patched";
                updated |= job["metadata"]["annotations"]["updated"] == "true";
            }
            WatchEvent::Deleted(job) => {
                ensure!(patched && updated && job["status"]["succeeded"] == 4, "{job}");
                return Ok(());
            }
            _ => {}
        }
    }
    anyhow::bail!("the watch ended before the Job was deleted")
}

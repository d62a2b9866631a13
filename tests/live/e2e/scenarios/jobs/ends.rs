//! How a Job ends if its Pods stop slowly, or if another client has edited it.

use anyhow::ensure;
use serde_json::json;

use crate::e2e::jobs::{on_a_node, template};
use crate::e2e::objects::rfc3339;
use crate::e2e::picture::JobPicture;
use crate::e2e::stage::Stage;

/// The deadline stops the Pods; the Job has failed once their node says that they ended, and not before.
pub(crate) async fn deadline(stage: &Stage) -> anyhow::Result<()> {
    let spec = json!({"parallelism": 2, "completions": 4, "activeDeadlineSeconds": 3, "template": on_a_node()});
    stage.run_job("j", spec).await?;
    // On a busy machine the deadline has passed before anybody looks: they need not be active any more.
    stage.until_true("it has its Pods", async || Ok(stage.pods_controlled_by("j").await?.len() == 2)).await?;
    let pods = stage.pods_controlled_by("j").await?;
    for pod in &pods {
        stage.let_run(pod, 0).await?;
    }
    let doomed = JobPicture { terminating: 2, failed: 2, ..JobPicture::holding(["FailureTarget"], "DeadlineExceeded") };
    stage.expect("j", doomed.said(["SuccessfulCreate", "SuccessfulDelete"])).await?;
    for pod in &pods {
        stage.let_go(pod).await?;
    }
    stage.expect("j", JobPicture::failed("DeadlineExceeded", 2).said(["SuccessfulDelete"])).await
}

/// Enough has succeeded; the Job is complete once the Pod that somebody's finalizer holds is gone.
pub(crate) async fn held_back(stage: &Stage) -> anyhow::Result<()> {
    let mut held = template(&json!({}));
    held["metadata"]["finalizers"] = json!(["e2e.example.com/hold"]);
    let policy = json!({"rules": [{"succeededIndexes": "0"}]});
    let spec = json!({"completionMode": "Indexed", "completions": 2, "parallelism": 2, "successPolicy": policy, "template": held});
    stage.run_job("j", spec).await?;
    let pods = stage.active_pods("j", 2).await?;
    stage.let_end(&pods[0], 0).await?;
    let met =
        JobPicture { succeeded: 1, terminating: 1, ..JobPicture::holding(["SuccessCriteriaMet"], "SuccessPolicy") };
    let met = met.indexes("0", None).said(["SuccessfulCreate", "SuccessfulDelete"]);
    stage.expect("j", met).await?;
    for pod in &pods {
        stage.patch_pod(pod, json!({"metadata": {"finalizers": null}})).await?;
    }
    let complete = JobPicture::complete("SuccessPolicy", 1).indexes("0", None);
    stage.expect("j", complete.said(["SuccessfulDelete"])).await
}

/// Somebody has put a condition there that the controller will need: there is one of each type all the same.
pub(crate) async fn condition_of_others(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("j", json!({"backoffLimit": 0})).await?;
    let pod = stage.active_pods("j", 1).await?.remove(0);
    stage.expect("j", JobPicture::active(1)).await?;
    let theirs = json!([{"type": "FailureTarget", "status": "False", "lastTransitionTime": rfc3339(stage.now())}]);
    let path = format!("{}/status", stage.job_path("j"));
    stage.patch(&path, &json!({"status": {"conditions": theirs}})).await?;
    stage.let_end(&pod, 1).await?;
    stage.expect("j", JobPicture::failed("BackoffLimitExceeded", 1)).await?;
    let conditions = &stage.get(&path).await?["status"]["conditions"];
    ensure!(conditions.as_array().is_some_and(|all| all.len() == 2), "{conditions}");
    Ok(())
}

/// A suspended Job that is cut down to what it has done has reached its end, and is there once it is resumed: before, it has no start time. One
/// with nothing to do ends as it is.
pub(crate) async fn while_suspended(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("empty", json!({"completions": 0, "suspend": true})).await?;
    let at_once = JobPicture::holding(["SuccessCriteriaMet", "Complete"], "CompletionsReached");
    stage.expect("empty", at_once.said(["Completed"])).await?;

    stage.run_job("j", json!({"completionMode": "Indexed", "completions": 2, "parallelism": 2})).await?;
    stage.let_end(&stage.active_pods("j", 2).await?[0], 0).await?;
    stage.expect("j", JobPicture { succeeded: 1, ..JobPicture::active(1) }.indexes("0", None)).await?;
    stage.patch_job("j", json!({"suspend": true})).await?;
    let rests = JobPicture { succeeded: 1, ..JobPicture::holding(["Suspended"], "JobSuspended") }.indexes("0", None);
    let mut job = rests.said(["SuccessfulCreate", "SuccessfulDelete", "Suspended"]);
    stage.expect("j", job.clone()).await?;
    stage.patch_job("j", json!({"completions": 1, "parallelism": 1})).await?;
    job.conditions.push(("SuccessCriteriaMet".into(), "CompletionsReached".into()));
    stage.expect("j", job.clone()).await?;
    stage.pass(3).await;
    stage.expect("j", job.clone()).await?;
    stage.patch_job("j", json!({"suspend": false})).await?;
    job.conditions.push(("Complete".into(), "CompletionsReached".into()));
    stage.expect("j", job.said(["Completed"])).await
}

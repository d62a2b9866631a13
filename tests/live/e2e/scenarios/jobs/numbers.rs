//! The Pod counts in the status while Pods run, fail and terminate. The API server rejects counts that contradict each
//! other.

use anyhow::ensure;
use serde_json::{Value, json};

use crate::e2e::jobs::on_a_node;
use crate::e2e::objects::laid_over;
use crate::e2e::picture::JobPicture;
use crate::e2e::stage::Stage;

/// While the replacement of a failed Pod waits, the other is ready, and the status says so.
async fn ready_in_back_off(stage: &Stage, more: &Value, indexes: [Option<&str>; 2]) -> anyhow::Result<()> {
    stage.run_job("j", laid_over(json!({"parallelism": 2, "completions": 2}), more)).await?;
    let pods = stage.active_pods("j", 2).await?;
    stage.let_run(&pods[1], 0).await?;
    stage.let_end(&pods[0], 1).await?;
    // The wait is 10 seconds long: no look takes more than one request.
    stage
        .until_true("one is active and ready", async || {
            let status = &stage.get(&stage.job_path("j")).await?["status"];
            Ok((&status["active"], &status["ready"]) == (&json!(1), &json!(1)))
        })
        .await?;
    stage.let_all_end("j", |_| 0).await?;
    let complete = JobPicture { failed: 1, ..JobPicture::complete("CompletionsReached", 2) };
    stage.expect("j", complete.indexes(indexes[0].unwrap_or_default(), indexes[1])).await
}

pub(crate) async fn back_off(stage: &Stage) -> anyhow::Result<()> {
    ready_in_back_off(stage, &json!({}), [None, None]).await
}

pub(crate) async fn back_off_per_index(stage: &Stage) -> anyhow::Result<()> {
    let per_index = json!({"completionMode": "Indexed", "backoffLimitPerIndex": 2});
    ready_in_back_off(stage, &per_index, [Some("0,1"), Some("")]).await
}

/// A Pod that is being deleted is replaced at once, and has failed however it ends.
pub(crate) async fn replaced_at_once(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("j", json!({"template": on_a_node()})).await?;
    let pod = stage.active_pods("j", 1).await?.remove(0);
    stage.delete(&stage.pod_path(&pod), "Background").await?;
    let both = JobPicture { terminating: 1, failed: 1, ..JobPicture::active(1) };
    stage.expect("j", both).await?;
    stage.let_end(&pod, 0).await?;
    stage.expect("j", JobPicture { failed: 1, ..JobPicture::active(1) }).await
}

/// With podReplacementPolicy Failed it keeps its place until it has ended, and counts by how.
pub(crate) async fn replaced_when_it_ended(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("j", json!({"podReplacementPolicy": "Failed", "template": on_a_node()})).await?;
    let pod = stage.active_pods("j", 1).await?.remove(0);
    stage.delete(&stage.pod_path(&pod), "Background").await?;
    let waits = JobPicture { terminating: 1, ..JobPicture::active(0) };
    stage.expect("j", waits.clone()).await?;
    stage.pass(3).await;
    stage.expect("j", waits).await?;
    stage.let_go(&pod).await?;
    stage.expect("j", JobPicture { failed: 1, ..JobPicture::active(1) }).await
}

/// Workers of a queue are replaced until one succeeds; then the others end, and the Job with the last.
pub(crate) async fn work_queue(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("j", json!({"parallelism": 3})).await?;
    let pods = stage.active_pods("j", 3).await?;
    stage.let_end(&pods[0], 0).await?;
    stage.expect("j", JobPicture { succeeded: 1, ..JobPicture::active(2) }).await?;
    stage.let_end(&pods[1], 1).await?;
    stage.expect("j", JobPicture { succeeded: 1, failed: 1, ..JobPicture::active(1) }).await?;
    stage.let_end(&pods[2], 0).await?;
    stage.expect("j", JobPicture { failed: 1, ..JobPicture::complete("CompletionsReached", 2) }).await
}

/// Jobs of other managers are theirs: nobody here touches their status or their Pods.
pub(crate) async fn managed_by_others(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("theirs", json!({"managedBy": "e2e.example.com/theirs"})).await?;
    stage.run_job("ours", json!({})).await?;
    stage.expect("ours", JobPicture::active(1)).await?;
    stage.expect("theirs", JobPicture::default()).await?;
    ensure!(stage.get(&stage.job_path("theirs")).await?["status"] == json!({}), "somebody wrote a status");
    Ok(())
}

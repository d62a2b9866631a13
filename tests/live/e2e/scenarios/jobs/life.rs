//! Jobs that are suspended, resized, recreated, deleted after their TTL, and started by a CronJob.

use anyhow::ensure;
use cronjob_controller::jobs::names::MANAGED_BY_US;
use serde_json::{Value, json};

use crate::e2e::jobs::{index_of, template};
use crate::e2e::objects::{cronjob, daily, job_name, minutes};
use crate::e2e::picture::{JobPicture, Picture};
use crate::e2e::stage::{Stage, has_ended};

fn suspended() -> JobPicture {
    JobPicture::holding(["Suspended"], "JobSuspended").said(["Suspended"])
}

/// Suspended from its creation, aimed elsewhere and resumed in one edit, suspended while it runs, resumed, completed. It starts anew each time.
pub(crate) async fn suspend_resume(stage: &Stage) -> anyhow::Result<()> {
    let start_time = async || anyhow::Ok(stage.get(&stage.job_path("j")).await?["status"]["startTime"].clone());
    stage.run_job("j", json!({"parallelism": 2, "completions": 2, "suspend": true})).await?;
    stage.expect("j", suspended()).await?;
    ensure!(start_time().await?.is_null());

    let aimed = |zone: &str| json!({"spec": {"nodeSelector": {"zone": zone}}});
    stage.patch_job("j", json!({"suspend": false, "template": aimed("a")})).await?;
    for pod in stage.active_pods("j", 2).await? {
        ensure!(pod["spec"]["nodeSelector"]["zone"] == "a", "{pod}");
        stage.let_run(&pod, 0).await?;
    }
    let running = JobPicture { ready: 2, ..JobPicture::active(2) }.said(["Suspended", "Resumed"]);
    stage.expect("j", running.clone()).await?;
    ensure!(start_time().await?.is_string());
    ensure!(stage.patch_job("j", json!({"template": aimed("b")})).await.is_err(), "its Pods run already");

    stage.patch_job("j", json!({"suspend": true})).await?;
    let rests = JobPicture { events: running.events, ..suspended() }.said(["SuccessfulDelete"]);
    stage.expect("j", rests.clone()).await?;
    ensure!(start_time().await?.is_null() && stage.pods_controlled_by("j").await?.is_empty());

    stage.patch_job("j", json!({"suspend": false})).await?;
    stage.let_all_end("j", |_| 0).await?;
    let complete = JobPicture::complete("CompletionsReached", 2);
    stage.expect("j", JobPicture { events: &complete.events | &rests.events, ..complete }).await
}

/// Completions and parallelism go down and up together: an index that was cut off is run again, a failure stays counted.
pub(crate) async fn elastic(stage: &Stage) -> anyhow::Result<()> {
    let sized = |size: i64| json!({"completions": size, "parallelism": size});
    stage.run_job("j", json!({"completionMode": "Indexed", "completions": 3, "parallelism": 3})).await?;
    let pods = stage.active_pods("j", 3).await?;
    stage.let_end(&pods[1], 1).await?;
    stage.let_end(&pods[2], 0).await?;
    let one_done = JobPicture { succeeded: 1, failed: 1, ..JobPicture::active(2) }.indexes("2", None);
    stage.expect("j", one_done).await?;
    stage.patch_job("j", sized(2)).await?;
    stage.expect("j", JobPicture { failed: 1, ..JobPicture::active(2) }).await?;
    stage.patch_job("j", sized(4)).await?;
    let indexes: Vec<i64> = stage.active_pods("j", 4).await?.iter().map(index_of).collect();
    ensure!(indexes == [0, 1, 2, 3], "{indexes:?}");
    stage.expect("j", JobPicture { failed: 1, ..JobPicture::active(4) }).await?;
    stage.patch_job("j", sized(0)).await?;
    let complete = JobPicture { failed: 1, ..JobPicture::complete("CompletionsReached", 0) };
    stage.expect("j", complete.said(["SuccessfulDelete"])).await
}

/// A Job takes nothing over from the one before that had its name: four failures would hold it up for 80 seconds, longer than anybody waits here.
pub(crate) async fn created_anew(stage: &Stage) -> anyhow::Result<()> {
    for _ in 0..3 {
        let job = stage.run_job("j", json!({"parallelism": 4, "completions": 4})).await?;
        let mine = async || -> anyhow::Result<Vec<Value>> {
            let mut pods = stage.pods_controlled_by("j").await?;
            pods.retain(|pod| pod["metadata"]["ownerReferences"][0]["uid"] == job["metadata"]["uid"]);
            Ok(pods)
        };
        stage.until_true("it has its Pods", async || Ok(mine().await?.len() == 4)).await?;
        for pod in mine().await? {
            stage.let_end(&pod, 1).await?;
        }
        stage.until_true("they are counted", async || Ok(stage.job_picture("j").await?.failed == 4)).await?;
        stage.delete(&stage.job_path("j"), "Background").await?;
        stage.until_true("it goes", async || Ok(!stage.exists(&stage.job_path("j")).await?)).await?;
    }
    Ok(())
}

/// Deleted with its Pods so many seconds after its end.
pub(crate) async fn ttl(stage: &Stage) -> anyhow::Result<()> {
    stage.run_job("j", json!({"ttlSecondsAfterFinished": 3})).await?;
    stage.let_end(&stage.active_pods("j", 1).await?[0], 0).await?;
    stage.until_true("the Job goes", async || Ok(!stage.exists(&stage.job_path("j")).await?)).await?;
    ensure!(stage.pods_controlled_by("j").await?.is_empty(), "the Job goes after its Pods");
    Ok(())
}

/// Both halves: a CronJob whose Jobs are ours from their first to their last second.
pub(crate) async fn of_a_cronjob(stage: &Stage) -> anyhow::Result<()> {
    let at = stage.this_minute();
    let spec = json!({"managedBy": MANAGED_BY_US, "template": template(&json!({}))});
    let object = cronjob(stage.api, "c", &daily(at), &json!({"jobTemplate": {"spec": spec}}));
    stage.create_overdue(object, at - minutes(1440)).await?;
    let job = job_name("c", at);
    let created = stage.api.created(&stage.namespace, "c", &job);
    stage.expect("c", Picture::last(at).running([&job]).said([created.clone()])).await?;
    stage.let_end(&stage.active_pods(&job, 1).await?[0], 0).await?;
    let said = [created, stage.api.completed(&job, "Complete")];
    stage.expect("c", Picture::last(at).jobs([&job]).succeeded().said(said)).await?;
    let ended: Value = stage.get(&stage.job_path(&job)).await?;
    ensure!(has_ended(&ended) && ended["status"]["succeeded"] == 1, "{ended}");
    Ok(())
}

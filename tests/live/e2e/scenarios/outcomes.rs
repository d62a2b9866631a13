//! Each run gets its outcome in the history.

use anyhow::ensure;
use chrono::{DateTime, Utc};
use serde_json::{Value, json};

use crate::e2e::cluster::Ending;
use crate::e2e::objects::{cronjob, daily, hourly, job_name, minutes, own_run, rfc3339};
use crate::e2e::picture::Picture;
use crate::e2e::stage::Stage;

/// The run history of the CronJob `c`.
pub(crate) async fn history(stage: &Stage) -> anyhow::Result<Value> {
    let object = stage.get(&stage.cronjob_path("c")).await?;
    Ok(serde_json::from_str(
        object["metadata"]["annotations"]["cronjob-controller.dev/history"].as_str().unwrap_or("null"),
    )?)
}

/// Waits for an entry with this result or skip reason.
pub(crate) async fn expect_outcome(stage: &Stage, at: DateTime<Utc>, outcome: &str) -> anyhow::Result<()> {
    let matches = |run: &Value| run["at"] == rfc3339(at) && (run["result"] == outcome || run["reason"] == outcome);
    let is_stored = async || Ok(history(stage).await?["runs"].as_array().is_some_and(|runs| runs.iter().any(matches)));
    stage.until_true(outcome, is_stored).await
}

pub(crate) async fn expect_job(stage: &Stage, name: &str) -> anyhow::Result<Value> {
    stage.until_true(name, async || stage.exists(&stage.job_path(name)).await).await?;
    stage.get(&stage.job_path(name)).await
}

/// Starts a run whose Job has the finalizer, and returns its scheduled time.
async fn held_run(stage: &Stage) -> anyhow::Result<DateTime<Utc>> {
    let at = stage.this_minute();
    let mut object = cronjob(stage.api, "c", &daily(at), &json!({}));
    object["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = json!(1800);
    stage.create_overdue(object, at - minutes(1440)).await?;
    let job = expect_job(stage, &job_name("c", at)).await?;
    ensure!(job["metadata"]["finalizers"] == json!(["cronjob-controller.dev/record-run"]), "the Job has no finalizer");
    Ok(at)
}

/// Needs no Job controller.
pub(crate) async fn job_is_held(stage: &Stage) -> anyhow::Result<()> {
    held_run(stage).await.map(drop)
}

pub(crate) async fn short_ttl(stage: &Stage) -> anyhow::Result<()> {
    let at = held_run(stage).await?;
    let name = job_name("c", at);
    let finalizers = async || anyhow::Ok(expect_job(stage, &name).await?["metadata"]["finalizers"].take());
    stage.end_job(&name, Ending::Complete).await?;
    expect_outcome(stage, at, "succeeded").await?;
    stage.until_true("the finalizer is removed", async || Ok(finalizers().await?.get(0).is_none())).await
}

/// Returns the scheduled times of an active run and of the run that it blocks.
async fn blocked(stage: &Stage) -> anyhow::Result<[DateTime<Utc>; 2]> {
    let due = [stage.this_minute() - minutes(5), stage.this_minute()];
    let object = cronjob(stage.api, "c", &hourly(&due), &json!({"concurrencyPolicy": "Forbid"}));
    let created = stage.create_suspended(object, due[0] - minutes(1)).await?;
    stage.create_job(&own_run(stage.api, &created, due[0])).await?;
    let active = || Picture::last(due[0]).running([job_name("c", due[0])]);
    stage.expect("c", active()).await?;
    stage.resume("c").await?;
    stage.expect("c", active().said([stage.api.forbidden()])).await?;
    stage.forget("c");
    Ok(due)
}

async fn unblock(stage: &Stage, [active, pending]: [DateTime<Utc>; 2]) -> anyhow::Result<()> {
    stage.end_job(&job_name("c", active), Ending::Complete).await?;
    expect_job(stage, &job_name("c", pending)).await?;
    expect_outcome(stage, active, "succeeded").await
}

pub(crate) async fn edit_keeps_pending(stage: &Stage) -> anyhow::Result<()> {
    let due = blocked(stage).await?;
    stage.patch_cronjob("c", &json!({"schedule": daily(due[1])})).await?;
    stage.until_true("the cutoff is stored", async || Ok(history(stage).await?["cutoff"].is_object())).await?;
    unblock(stage, due).await
}

pub(crate) async fn disowned_job(stage: &Stage) -> anyhow::Result<()> {
    let due = blocked(stage).await?;
    stage.patch(&stage.job_path(&job_name("c", due[0])), &json!({"metadata": {"ownerReferences": null}})).await?;
    unblock(stage, due).await
}

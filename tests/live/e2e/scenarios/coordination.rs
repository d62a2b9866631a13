//! The annotations `pool` and `after`. The CronJobs are marked, so they run in both modes.

use anyhow::ensure;
use chrono::{DateTime, Utc};
use serde_json::{Value, json};

use crate::e2e::cluster::Ending;
use crate::e2e::objects::{cronjob, daily, job_name, minutes};
use crate::e2e::stage::Stage;

/// Creates a CronJob whose run at `at` is pending.
async fn overdue(stage: &Stage, name: &str, at: DateTime<Utc>, key: &str, value: &str) -> anyhow::Result<()> {
    let mut object = cronjob(stage.api, name, &daily(at), &json!({"startingDeadlineSeconds": 0}));
    object["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": "true"});
    object["metadata"]["annotations"] = json!({format!("cronjob-controller.dev/{key}"): value});
    stage.create_overdue(object, at - minutes(1440)).await.map(drop)
}

async fn expect_wait(stage: &Stage, name: &str, reason: &str) -> anyhow::Result<()> {
    let waits = async || {
        let object = stage.get(&stage.cronjob_path(name)).await?;
        let history = object["metadata"]["annotations"]["cronjob-controller.dev/history"].as_str().unwrap_or("null");
        Ok(serde_json::from_str::<Value>(history)?["blocked"]["reason"] == reason)
    };
    stage.until_true(&format!("{name} waits: {reason}"), waits).await
}

async fn expect_job(stage: &Stage, job: &str) -> anyhow::Result<()> {
    stage.until_true(&format!("Job {job}"), async || stage.exists(&stage.job_path(job)).await).await
}

/// One slot passes from a Job that ends, and then from one that is deleted, to the waiters in their order.
pub(crate) async fn pool(stage: &Stage) -> anyhow::Result<()> {
    let at = stage.this_minute();
    let [first, second, third] = ["z", "y", "x"].map(|name| job_name(name, at));
    overdue(stage, "z", at, "pool", "db").await?;
    expect_job(stage, &first).await?;
    for name in ["y", "x"] {
        overdue(stage, name, at, "pool", "db").await?;
        expect_wait(stage, name, "Pool").await?;
    }
    stage.end_job(&first, Ending::Complete).await?;
    expect_job(stage, &second).await?;
    stage.job_started(&second).await?;
    ensure!(!stage.exists(&stage.job_path(&third)).await?, "{third} started beside {second}");
    stage.delete(&stage.job_path(&second), "Background").await?;
    expect_job(stage, &third).await
}

/// The upstream fails, and a manual run repairs it.
pub(crate) async fn after(stage: &Stage) -> anyhow::Result<()> {
    let at = stage.this_minute();
    let [extract, load] = ["extract", "load"].map(|name| job_name(name, at));
    overdue(stage, "load", at, "after", "extract").await?;
    expect_wait(stage, "load", "InvalidAnnotation").await?;
    overdue(stage, "extract", at, "max-duration", "1h").await?;
    expect_wait(stage, "load", "Dependency").await?;
    expect_job(stage, &extract).await?;
    stage.end_job(&extract, Ending::Fail).await?;
    let repair = json!({"metadata": {"annotations": {"cronjob-controller.dev/run.repair": "now"}}});
    stage.patch(&stage.cronjob_path("extract"), &repair).await?;
    let manual = async || {
        let names =
            stage.jobs().await?.into_iter().filter_map(|job| job["metadata"]["name"].as_str().map(str::to_owned));
        anyhow::Ok(names.into_iter().find(|name| name.starts_with("extract-m")))
    };
    stage.until_true("the repair starts", async || Ok(manual().await?.is_some())).await?;
    ensure!(!stage.exists(&stage.job_path(&load)).await?, "{load} started before its upstream had succeeded");
    stage.end_job(&manual().await?.unwrap_or_default(), Ending::Complete).await?;
    expect_job(stage, &load).await
}

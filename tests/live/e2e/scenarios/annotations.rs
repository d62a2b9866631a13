//! One scenario for each policy annotation. The CronJobs are marked, so they run in both modes.

use anyhow::ensure;
use chrono::{DateTime, Utc};
use serde_json::{Value, json};

use super::outcomes::{expect_job, expect_outcome, history};
use crate::e2e::cluster::Ending;
use crate::e2e::objects::{cronjob, daily, hourly, job_name, minutes, rfc3339};
use crate::e2e::stage::Stage;

fn annotations(policy: &Value) -> Value {
    policy
        .as_object()
        .unwrap()
        .iter()
        .map(|(key, value)| (format!("cronjob-controller.dev/{key}"), value.clone()))
        .collect()
}

/// Creates the CronJob `c` with three pending runs, and returns their scheduled times.
async fn overdue(stage: &Stage, spec: Value, policy: Value) -> anyhow::Result<[DateTime<Utc>; 3]> {
    let due = suspended(stage, spec, policy).await?;
    stage.resume("c").await?;
    Ok(due)
}

/// The same, while it is still suspended.
async fn suspended(stage: &Stage, spec: Value, policy: Value) -> anyhow::Result<[DateTime<Utc>; 3]> {
    let now = stage.this_minute();
    let due = [9, 6, 3].map(|back| now - minutes(back));
    let mut object = cronjob(stage.api, "c", &hourly(&due), &spec);
    object["spec"]["startingDeadlineSeconds"] = json!(0);
    object["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": "true"});
    object["metadata"]["annotations"] = annotations(&policy);
    stage.create_suspended(object, now - minutes(10)).await?;
    Ok(due)
}

async fn expect_event(stage: &Stage, reason: &str) -> anyhow::Result<()> {
    let path = format!("{}?fieldSelector=reason%3D{reason}", stage.core("events"));
    stage.until_true(reason, async || Ok(stage.get(&path).await?["items"][0].is_object())).await
}

async fn expect_jobs(stage: &Stage, count: usize) -> anyhow::Result<Vec<Value>> {
    stage.until_true(&format!("{count} Jobs"), async || Ok(stage.jobs().await?.len() == count)).await?;
    stage.jobs().await
}

async fn all_skipped(stage: &Stage, policy: Value, reason: &str) -> anyhow::Result<()> {
    let due = overdue(stage, json!({}), policy).await?;
    expect_outcome(stage, due[0], reason).await?;
    ensure!(history(stage).await?["runs"][0]["count"] == 3 && stage.jobs().await?.is_empty());
    Ok(())
}

pub(crate) async fn pause_until(stage: &Stage) -> anyhow::Result<()> {
    all_skipped(stage, json!({"pause-until": "2099-01-01"}), "Paused").await
}

pub(crate) async fn not_before(stage: &Stage) -> anyhow::Result<()> {
    all_skipped(stage, json!({"not-before": rfc3339(stage.now())}), "NotBefore").await
}

pub(crate) async fn not_after(stage: &Stage) -> anyhow::Result<()> {
    all_skipped(stage, json!({"not-after": "2020-01-01"}), "NotAfter").await
}

pub(crate) async fn exclude(stage: &Stage) -> anyhow::Result<()> {
    let window = [-20, 5].map(|offset| (stage.now() + minutes(offset)).format("%H:%M").to_string());
    all_skipped(stage, json!({"exclude": window.join("..")}), "Excluded").await
}

pub(crate) async fn missed_runs_skip(stage: &Stage) -> anyhow::Result<()> {
    let due = suspended(stage, json!({}), json!({"missed-runs": "skip"})).await?;
    // A suspension that the controller has not seen would leave the runs missed.
    let is_held = async || Ok(history(stage).await?["blocked"]["at"] == rfc3339(due[0]));
    stage.until_true("the suspension is recorded", is_held).await?;
    stage.resume("c").await?;
    expect_outcome(stage, due[0], "NoCatchUp").await?;
    ensure!(history(stage).await?["runs"][0]["count"] == 3 && stage.jobs().await?.is_empty());
    Ok(())
}

pub(crate) async fn calendar(stage: &Stage) -> anyhow::Result<()> {
    let due = overdue(stage, json!({}), json!({"calendar": "holidays"})).await?;
    expect_event(stage, "InvalidAnnotation").await?;
    let event = format!("BEGIN:VEVENT\nDTSTART;VALUE=DATE:{}\nDURATION:P2D\nEND:VEVENT", due[0].format("%Y%m%d"));
    let metadata = json!({"name": "holidays", "labels": {"cronjob-controller.dev/calendar": "true"}});
    let data = json!({"holidays.ics": format!("BEGIN:VCALENDAR\n{event}\nEND:VCALENDAR\n")});
    stage
        .post(
            &stage.core("configmaps"),
            &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}),
        )
        .await?;
    expect_outcome(stage, due[0], "Calendar").await
}

pub(crate) async fn jitter(stage: &Stage) -> anyhow::Result<()> {
    let at = stage.coming_minute(5);
    overdue(stage, json!({"schedule": daily(at)}), json!({"jitter": "13s"})).await?;
    stage.until(at).await;
    let job = expect_job(stage, &job_name("c", at)).await?;
    // The offsets of both namespaces are at least this long.
    ensure!(
        job["metadata"]["creationTimestamp"].as_str() >= Some(&rfc3339(at + chrono::TimeDelta::seconds(4))),
        "{job}"
    );
    Ok(())
}

pub(crate) async fn schedules(stage: &Stage) -> anyhow::Result<()> {
    let at = stage.this_minute() - minutes(5);
    overdue(stage, json!({}), json!({"schedules": format!("0 0 L 2 * 2099; {}", at.format("%-M %-H %-d %-m * %Y"))}))
        .await?;
    expect_job(stage, &job_name("c", at)).await.map(drop)
}

pub(crate) async fn catch_up_with_max_active(stage: &Stage) -> anyhow::Result<()> {
    let due = overdue(stage, json!({}), json!({"missed-runs": "all", "max-active": "2"})).await?;
    expect_event(stage, "MaxActiveReached").await?;
    expect_jobs(stage, 2).await?;
    stage.end_job(&job_name("c", due[0]), Ending::Complete).await?;
    expect_job(stage, &job_name("c", due[2])).await.map(drop)
}

pub(crate) async fn max_duration(stage: &Stage) -> anyhow::Result<()> {
    let due = overdue(stage, json!({}), json!({"max-duration": "3s"})).await?;
    expect_outcome(stage, due[2], "timedOut").await?;
    expect_jobs(stage, 0).await.map(drop)
}

pub(crate) async fn pause_after_failures(stage: &Stage) -> anyhow::Result<()> {
    let due = overdue(
        stage,
        json!({"concurrencyPolicy": "Forbid"}),
        json!({"missed-runs": "all", "pause-after-failures": "1"}),
    )
    .await?;
    expect_jobs(stage, 1).await?;
    stage.end_job(&job_name("c", due[0]), Ending::Fail).await?;
    expect_outcome(stage, due[1], "Failures").await?;
    expect_event(stage, "PausedAfterFailures").await?;
    stage
        .patch(&stage.cronjob_path("c"), &json!({"metadata": {"annotations": annotations(&json!({"resume": "1"}))}}))
        .await?;
    stage.until_true("resumed", async || Ok(history(stage).await?["paused"].is_null())).await
}

pub(crate) async fn manual_run(stage: &Stage) -> anyhow::Result<()> {
    let due = overdue(stage, json!({}), json!({"schedules": "0 0 1 1 * 2099", "run.once": "now"})).await?;
    let name = expect_jobs(stage, 1).await?[0]["metadata"]["name"].clone();
    let status = async || anyhow::Ok(stage.get(&stage.cronjob_path("c")).await?["status"].take());
    stage.until_true("active", async || Ok(status().await?["active"][0]["name"] == name)).await?;
    stage.end_job(name.as_str().unwrap(), Ending::Complete).await?;
    stage.until_true("recorded", async || Ok(history(stage).await?["runs"][0]["result"] == "succeeded")).await?;
    ensure!(status().await?["lastScheduleTime"] == rfc3339(due[0] - minutes(1)));
    Ok(())
}

/// A backfill reaches the clock changes of a past year.
pub(crate) async fn backfill_with_dst_once(stage: &Stage) -> anyhow::Result<()> {
    let policy = json!({"dst": "once", "schedules": "30 2 * 3,10 0L 2025", "run.year": "2025-01-01..2025-12-31"});
    overdue(stage, json!({"timeZone": "Europe/Berlin"}), policy).await?;
    stage.until_true("done", async || Ok(history(stage).await?["requests"][0]["done"] == true)).await?;
    let specs: String = expect_jobs(stage, 2).await?.iter().map(|job| job["spec"].to_string()).collect();
    ensure!(specs.contains("2025-03-30T03:00:00+02:00") && specs.contains("2025-10-26T02:30:00+02:00"), "{specs}");
    Ok(())
}

//! Pausing and resuming. Active Jobs are left alone.

use anyhow::ensure;
use serde_json::{Value, json};

use super::target::{Target, annotation};
use crate::api::rfc3339;
use crate::model::WallTime;
use crate::policy::PREFIX;
use crate::query::{Evidence, Outcome, text};

pub(crate) async fn suspend(target: &mut Target<'_>) -> anyhow::Result<()> {
    if target.subject.cronjob.spec.suspend {
        target.announce("is already suspended");
        return Ok(());
    }
    target.patch(json!({"spec": {"suspend": true}})).await?;
    target.announce("suspended until you resume it");
    warn_of_active_jobs(target);
    Ok(())
}

pub(crate) async fn pause_until(target: &mut Target<'_>, until: WallTime) -> anyhow::Result<()> {
    let zone = target.subject.zone(target.as_of);
    let shown = text::time(until, zone);
    ensure!(until > target.as_of.now, "--until: {shown} has passed");
    target.require_controller("Without --until, pause works with any controller").await?;
    target.patch(annotation("pause-until", Some(&rfc3339(until, zone.offset_s(until))))).await?;
    target.announce(&format!("paused until {shown}{}", next_run(target)));
    if target.subject.cronjob.spec.suspend {
        target.warn("it is also suspended, which does not end at that time; resume it and pause it again");
    }
    warn_of_active_jobs(target);
    Ok(())
}

/// Ends a suspension, a `pause-until` and a pause after failures.
pub(crate) async fn resume(target: &mut Target<'_>) -> anyhow::Result<()> {
    // The parsed policy would not show an invalid value.
    let (object, until) = (target.refresh().await?, format!("{PREFIX}pause-until"));
    let (cronjob, mut patch) = (target.cronjob(), Value::Null);
    if cronjob.is_paused_after_failures() {
        patch = annotation("resume", Some(target.token));
    }
    if object["metadata"]["annotations"][&until].is_string() {
        patch["metadata"]["annotations"][&until] = Value::Null;
    }
    if cronjob.spec.suspend {
        patch["spec"]["suspend"] = false.into();
    }
    if patch.is_null() {
        target.announce(&format!("is not paused{}", next_run(target)));
        return Ok(());
    }
    target.patch(patch).await?;
    target.announce(&format!("resumed{}", next_run(target)));
    let runs = target.subject.runs(target.as_of, &Evidence::default());
    if let Some(run) = runs.iter().rfind(|run| run.outcome == Outcome::Waiting) {
        let at = text::time(run.scheduled_time, target.subject.zone(target.as_of));
        target.warn(&format!("the run scheduled for {at} is still due and starts as soon as it can"));
    }
    Ok(())
}

fn next_run(target: &Target<'_>) -> String {
    let next = target.subject.starts(target.as_of).next().filter(|_| !target.is_dry_run());
    next.map(|at| format!("; next run {}", text::time(at, target.subject.zone(target.as_of)))).unwrap_or_default()
}

fn warn_of_active_jobs(target: &Target<'_>) {
    let names: Vec<_> = target.subject.cronjob.status.active.iter().map(|job| &*job.name).collect();
    if !names.is_empty() {
        target.warn(&format!("active Jobs keep running: {}", names.join(", ")));
    }
}

//! Pausing and resuming. Active Jobs are left alone.

use anyhow::ensure;
use serde_json::{Value, json};

use super::target::{Target, annotation};
use crate::api::rfc3339;
use crate::client::{Field, Owners, is_readopted};
use crate::model::{Adoption, StoredHistory, WallTime};
use crate::plan::PREFIX;
use crate::query::text;

const PAUSE_UNTIL: Field = Field(&["metadata", "annotations", "cronjob-controller.dev/pause-until"]);
const RESUME: Field = Field(&["metadata", "annotations", "cronjob-controller.dev/resume"]);

pub(crate) async fn suspend(target: &mut Target<'_>) -> anyhow::Result<()> {
    if target.subject.cronjob.spec.suspend {
        target.announce("is already suspended");
        return Ok(());
    }
    let object = target.refresh().await?;
    change(target, object, &json!({"spec": {"suspend": true}}), "ends the pause").await?;
    target.announce("suspended until you resume it");
    warn_of_remaining_runs(target);
    Ok(())
}

/// `is_named`: the user chose this very CronJob, so the pause replaces its suspension or its longer pause.
pub(crate) async fn pause_until(target: &mut Target<'_>, until: WallTime, is_named: bool) -> anyhow::Result<()> {
    let zone = target.subject.zone(target.as_of);
    let shown = text::time(until, zone);
    ensure!(until > target.as_of.now, "--until: {shown} has passed");
    let cronjob = target.cronjob();
    let longer = cronjob.policy().pause_until.map(|old| old.resolve(zone)).filter(|old| *old > until);
    let longer = longer.map(|old| format!("paused until {}", text::time(old, zone)));
    let before = cronjob.spec.suspend.then(|| "suspended".to_owned()).or(longer);
    target.require_controller("Without --until, pause works with any controller").await?;
    if let Some(before) = before.as_ref().filter(|_| !is_named) {
        target.announce(&format!("stays {before}; name it to change that"));
        return Ok(());
    }
    let mut patch = annotation("pause-until", Some(&rfc3339(until, zone.offset_s(until))));
    if cronjob.spec.suspend {
        // In the same patch, so that no missed run starts in between.
        patch["spec"]["suspend"] = false.into();
    }
    let object = target.refresh().await?;
    warn_of_release(target, &object).await;
    change(target, object, &patch, "changes the pause").await?;
    if cronjob.spec.suspend {
        target.give_back(&[Field::SUSPEND]).await?;
    }
    let before = before.map(|before| format!(" (was {before})")).unwrap_or_default();
    target.announce(&format!("paused until {shown}{before}{}", next_run(target)));
    warn_of_remaining_runs(target);
    Ok(())
}

/// Ends a suspension, a `pause-until` and a pause after failures.
pub(crate) async fn resume(target: &mut Target<'_>) -> anyhow::Result<()> {
    // The parsed policy would not show an invalid value.
    let (object, until) = (target.refresh().await?, format!("{PREFIX}pause-until"));
    let (cronjob, mut patch) = (target.cronjob(), Value::Null);
    // Without a readable history, the leader may know of a pause that the CronJob does not show.
    let has_history = matches!(cronjob.history, StoredHistory::Valid(_));
    if cronjob.is_paused_after_failures() || cronjob.policy().pause_after_failures.is_some() && !has_history {
        patch = annotation("resume", Some(target.token));
    }
    if object["metadata"]["annotations"][&until].is_string() {
        patch["metadata"]["annotations"][&until] = Value::Null;
    }
    if cronjob.spec.suspend {
        patch["spec"]["suspend"] = false.into();
    }
    let fields = [Field::SUSPEND, PAUSE_UNTIL, RESUME];
    if patch.is_null() {
        // An earlier command may have been interrupted, or the pause ended in another way.
        target.give_back(&fields).await?;
        target.announce(&format!("is not paused{}", next_run(target)));
        return Ok(());
    }
    change(target, object, &patch, "pauses it again").await?;
    target.give_back(&fields).await?;
    target.announce(&format!("resumed{}", next_run(target)));
    if let Some(at) = target.startable_run() {
        target.warn(&format!("the run scheduled for {at} is still due and starts now"));
    }
    Ok(())
}

/// Warns of the clients that would undo `patch`, sends it, and notes whose fields it takes.
async fn change(target: &mut Target<'_>, object: Value, patch: &Value, effect: &str) -> anyhow::Result<()> {
    let is_set = |field: &Field| !field.of(patch).is_null();
    let fields: Vec<_> = [Field::SUSPEND, PAUSE_UNTIL].into_iter().filter(is_set).collect();
    for &field in &fields {
        Owners(&object).rivals(field, field.of(patch)).iter().for_each(|it| target.warn(&it.describe(field, effect)));
    }
    target.update(|live| Owners(&live.json()).remember(&fields, patch.clone())).await
}

/// The built-in controller ignores `pause-until`, so the pause lasts only as long as the adoption.
async fn warn_of_release(target: &Target<'_>, object: &Value) {
    let cronjob = target.cronjob();
    let rivals = Owners(object).rivals(Field::DEADLINE, &0.into());
    if cronjob.adoption == Adoption::Marked && !rivals.is_empty() && !is_readopted(target.client, &cronjob.path()).await
    {
        let effect = "returns the CronJob to the built-in controller, which ignores the pause";
        rivals.iter().for_each(|rival| target.warn(&rival.describe(Field::DEADLINE, effect)));
    }
}

fn next_run(target: &Target<'_>) -> String {
    let next = target.subject.starts(target.as_of).next().filter(|_| !target.is_dry_run());
    next.map(|at| format!("; next run {}", text::time(at, target.subject.zone(target.as_of)))).unwrap_or_default()
}

fn warn_of_remaining_runs(target: &Target<'_>) {
    for request in target.subject.cronjob.open_requests() {
        target.warn(&format!("a request goes on starting runs. To stop it: {}", target.stop_command(&request.id)));
    }
    let names: Vec<_> = target.subject.cronjob.status.active.iter().map(|job| &*job.name).collect();
    if !names.is_empty() {
        target.warn(&format!("active Jobs keep running: {}", names.join(", ")));
    }
}

//! Pauses and resumes a CronJob. Jobs that are already active keep running.
//!
//! A CronJob can be paused in three ways: by `spec.suspend`, by the `pause-until` annotation, and by this project's
//! controller after repeated failures. Only the first works with the built-in controller.

use std::sync::Arc;

use anyhow::ensure;
use chrono::TimeDelta;
use serde_json::{Value, json};

use super::managers::ChangedCronJob;
use super::target::{Target, annotation};
use crate::api::{decode_pause_until, encode_pause_note, wire};
use crate::client::{CommandScope, FieldOwners, FieldPath, Suspect, find_leader, is_created_by_built_in, is_readopted};
use crate::model::{
    Adoption, LengthenedPause, PAUSE_UNTIL_NOTE_ANNOTATION, Pause, SUSPEND_NOTE_ANNOTATION, StoredHistory, WallTime,
};
use crate::plan::{PREFIX, PassedTimes, UserTime};
use crate::query::{CronJobRecord, CurrentPause, DueRuns, SkipEffect, TooOld, text};

const PAUSE_UNTIL: FieldPath = FieldPath(&["metadata", "annotations", "cronjob-controller.dev/pause-until"]);
const RESUME: FieldPath = FieldPath(&["metadata", "annotations", "cronjob-controller.dev/resume"]);
/// The fields that [`resume`] changes.
const RESUMED_FIELDS: [FieldPath; 3] = [FieldPath::SUSPEND, PAUSE_UNTIL, RESUME];

/// The flags of `pause`.
pub(crate) struct PauseOptions {
    /// Whether the user gave this CronJob's name, rather than a selector or `--all`. Only then does the command change
    /// an existing suspension or a longer pause.
    pub(crate) is_named: bool,
    pub(crate) reason: Option<Arc<str>>,
}

impl PauseOptions {
    /// A pause that this command begins.
    fn new_pause(&self, target: &Target<'_>) -> Pause {
        let (since, by) = (Some(target.as_of.now), Some((*target.client.field_manager).into()));
        Pause { since, by, reason: self.reason.clone(), is_by_selector: !self.is_named, lengthened: None }
    }
}

/// Adds the note about `pause` to a merge `patch`, or the removal of that note.
fn set_note(patch: &mut Value, key: &str, pause: Option<&Pause>) {
    patch["metadata"]["annotations"][key] = pause.map(encode_pause_note).into();
}

fn end_suspension(patch: &mut Value) {
    patch["spec"]["suspend"] = false.into();
    set_note(patch, SUSPEND_NOTE_ANNOTATION, None);
}

fn remove_pause_until(patch: &mut Value) {
    patch["metadata"]["annotations"][format!("{PREFIX}pause-until")] = Value::Null;
    set_note(patch, PAUSE_UNTIL_NOTE_ANNOTATION, None);
}

/// Sets `spec.suspend` to true.
pub(crate) async fn suspend(target: &mut Target<'_>, options: &PauseOptions) -> anyhow::Result<()> {
    if !target.snapshot.cronjob.spec.suspend {
        target.refresh().await?;
    }
    if target.snapshot.cronjob.spec.suspend {
        return amend_suspension(target, options).await;
    }
    let pause = options.new_pause(target);
    let (object, mut patch) = (target.cronjob().json(), json!({"spec": {"suspend": true}}));
    set_note(&mut patch, SUSPEND_NOTE_ANNOTATION, Some(&pause));
    patch_pause_fields(target, object, &patch, "ends the pause").await?;
    target.announce("suspended until you resume it");
    warn_of_remaining_runs(target);
    Ok(())
}

/// Naming a suspended CronJob sets its reason, and makes the suspension outlast `resume --all`.
async fn amend_suspension(target: &mut Target<'_>, options: &PauseOptions) -> anyhow::Result<()> {
    let old = target.cronjob().pause.as_deref().cloned().unwrap_or_default();
    let new = Pause { reason: options.reason.clone().or(old.reason.clone()), is_by_selector: false, ..old.clone() };
    if !options.is_named || new == old {
        target.announce("is already suspended");
        return Ok(());
    }
    let mut patch = Value::Null;
    set_note(&mut patch, SUSPEND_NOTE_ANNOTATION, Some(&new));
    target.patch(patch).await?;
    let change = if old.is_by_selector { "now only a resume by name ends that" } else { "the reason is changed" };
    target.announce(&format!("is already suspended; {change}"));
    Ok(())
}

/// Sets the `pause-until` annotation, which makes the controller skip the runs before `until`.
pub(crate) async fn pause_until(
    target: &mut Target<'_>,
    until: WallTime,
    options: &PauseOptions,
) -> anyhow::Result<()> {
    let zone = target.snapshot.zone(target.as_of);
    let shown = text::time(until, zone);
    ensure!(until > target.as_of.now, "--until: {shown} has passed");
    let cronjob = target.cronjob();
    let longer = cronjob.policy().pause_until.map(|old| old.resolve(zone)).filter(|old| *old > until);
    let longer = longer.map(|old| format!("paused until {}", text::time(old, zone)));
    let before = cronjob.spec.suspend.then(|| "suspended".to_owned()).or(longer);
    target.require_controller("Without --until, pause works with any controller").await?;
    if let Some(before) = before.as_ref().filter(|_| !options.is_named) {
        target.announce(&format!("stays {before}; name it to change that"));
        return Ok(());
    }
    let object = target.refresh().await?;
    let mut patch = annotation("pause-until", Some(&text::timestamp(until, zone)));
    let mut pause = options.new_pause(target);
    if pause.is_by_selector {
        pause.lengthened = pause_to_restore(target, &object);
    }
    if let Some(CurrentPause { origin, .. }) = target.snapshot.current_pause(target.as_of) {
        (pause.since, pause.reason) = (origin.since.or(pause.since), pause.reason.or(origin.reason));
    }
    set_note(&mut patch, PAUSE_UNTIL_NOTE_ANNOTATION, Some(&pause));
    if cronjob.spec.suspend {
        // The suspension ends in the same patch that begins the pause, so that no missed run can start in between.
        end_suspension(&mut patch);
    }
    warn_of_release(target, &object).await;
    patch_pause_fields(target, object, &patch, "changes the pause").await?;
    if cronjob.spec.suspend {
        target.restore_managers(&[FieldPath::SUSPEND]).await?;
    }
    let before = before.map(|before| format!(" (was {before})")).unwrap_or_default();
    target.announce(&format!("paused until {shown}{before}{}", next_run(target)));
    warn_of_skipped_times(target, until);
    warn_of_second_controller(target).await;
    warn_of_remaining_runs(target);
    Ok(())
}

/// Under `missed-runs: all`, says which times a pause `until` then gives up, and what that means for the dependents.
fn warn_of_skipped_times(target: &Target<'_>, until: WallTime) {
    let plan = target.snapshot.plan(target.as_of);
    let Some(pending_runs) = plan.pending_runs().ok().filter(|_| plan.cronjob().needs_every_time()) else { return };
    let last = until - TimeDelta::seconds(1);
    let PassedTimes { listed, unlisted } =
        pending_runs.until(last).passed_times(Some(target.as_of.now), last, Some(until));
    if listed.is_empty() {
        return;
    }
    let times = match unlisted {
        None => target.describe_times(&listed, "time"),
        Some(older) => format!("about {} times", older.count as usize + listed.len()),
    };
    target.warn(&format!(
        "the pause skips {times}, for good. They do not become outstanding. To run them later, pause without --until"
    ));
    let at_least = if unlisted.is_some() { "at least " } else { "" };
    let runs = |count: usize| format!("{at_least}{count} run{}", if count == 1 { "" } else { "s" });
    for SkipEffect { dependent, skipped, with_fewer_inputs } in
        target.snapshot.effects_of_skipping(target.as_of, listed)
    {
        let mut effects = Vec::new();
        if !skipped.is_empty() {
            effects.push(format!("skips {}", runs(skipped.len())));
        }
        if !with_fewer_inputs.is_empty() {
            effects.push(format!("starts {} with fewer inputs", runs(with_fewer_inputs.len())));
        }
        if !effects.is_empty() {
            target.report.warning(format!("{} then {}", dependent.cronjob, effects.join(", and ")));
        }
    }
}

/// The `pause-until` that must come back when a selector's pause, which is about to replace it, is ended.
fn pause_to_restore(target: &Target<'_>, object: &Value) -> Option<Box<LengthenedPause>> {
    target.snapshot.paused_until(target.as_of)?;
    let origin = decode_pause_until(object);
    if origin.is_by_selector {
        return origin.lengthened;
    }
    let until = PAUSE_UNTIL.of(object).as_str()?.into();
    let has_note = origin.by.as_deref() == Some(&target.client.field_manager) || origin.reason.is_some();
    let note = has_note.then(|| encode_pause_note(&Pause { lengthened: None, ..origin }).into());
    Some(Box::new(LengthenedPause { until, note }))
}

/// Ends every kind of pause: `spec.suspend`, the `pause-until` annotation and a pause after failures.
///
/// The caller must restore the field managers afterwards, even if the CronJob was not paused: an earlier
/// `resume` may have left them, or the pause may have ended in another way.
pub(crate) async fn resume(target: &mut Target<'_>) -> anyhow::Result<Resumption> {
    // The annotation is looked up in the raw object, because the parsed policy omits an invalid value.
    let object = target.refresh().await?;
    let (cronjob, mut patch) = (target.cronjob(), Value::Null);
    // Without a readable history annotation, the controller may have paused the CronJob in memory only.
    let has_history = matches!(cronjob.history, StoredHistory::Valid(_));
    if cronjob.is_paused_after_failures() || cronjob.policy().pause_after_failures.is_some() && !has_history {
        patch = annotation("resume", Some(target.token));
    }
    if PAUSE_UNTIL.of(&object).is_string() {
        remove_pause_until(&mut patch);
        warn_of_restored_pause(target, &object);
    }
    if cronjob.spec.suspend {
        end_suspension(&mut patch);
    }
    if patch.is_null() {
        target.announce(&format!("is not paused{}", next_run(target)));
    } else {
        patch_pause_fields(target, object, &patch, "pauses it again").await?;
        announce_resumption(target);
    }
    Ok(Resumption { changed: changed(target, RESUMED_FIELDS.into()), is_still_paused: false })
}

/// What `resume` has done to one CronJob.
pub(crate) struct Resumption {
    /// The caller must restore its field managers.
    pub(crate) changed: ChangedCronJob,
    pub(crate) is_still_paused: bool,
}

/// Ends the pauses that `pause --all` or `pause -l` has made, and no other. A `pause-until` that they have lengthened
/// gets its former value.
pub(crate) async fn resume_selected(target: &mut Target<'_>) -> anyhow::Result<Resumption> {
    let (object, cronjob) = (target.refresh().await?, target.cronjob());
    let (mut patch, mut fields) = (Value::Null, Vec::new());
    let mut is_suspended = cronjob.spec.suspend;
    if is_suspended && cronjob.pause.as_ref().is_some_and(|pause| pause.is_by_selector) {
        end_suspension(&mut patch);
        fields.push(FieldPath::SUSPEND);
        is_suspended = false;
    }

    let mut has_pause_until = target.snapshot.paused_until(target.as_of).is_some();
    let origin = decode_pause_until(&object);
    if has_pause_until && origin.is_by_selector {
        match origin.lengthened.filter(|former| is_in_future(target, &former.until)) {
            Some(former) => {
                let annotations = &mut patch["metadata"]["annotations"];
                annotations[format!("{PREFIX}pause-until")] = (*former.until).into();
                annotations[PAUSE_UNTIL_NOTE_ANNOTATION] = former.note.as_deref().into();
                // A pause with a note is the command's own, and counts as that only while it owns the annotation.
                fields.extend(former.note.is_none().then_some(PAUSE_UNTIL));
            }
            None => {
                remove_pause_until(&mut patch);
                fields.push(PAUSE_UNTIL);
                has_pause_until = false;
            }
        }
    }

    let is_still_paused = is_suspended || has_pause_until || cronjob.is_paused_after_failures();
    if !patch.is_null() {
        patch_pause_fields(target, object, &patch, "pauses it again").await?;
    }
    match (patch.is_null(), is_still_paused) {
        (true, true) => {}
        (true, false) => target.announce(&format!("is not paused{}", next_run(target))),
        (false, true) => announce_remaining_pause(target),
        (false, false) => announce_resumption(target),
    }
    let fields = if is_still_paused { fields } else { RESUMED_FIELDS.into() };
    Ok(Resumption { changed: changed(target, fields), is_still_paused })
}

fn announce_remaining_pause(target: &Target<'_>) {
    let remaining = match target.snapshot.current_pause(target.as_of) {
        Some(CurrentPause { until: Some(until), .. }) => format!("paused until {}", target.time(until)),
        _ => "paused".to_owned(),
    };
    target.announce(&format!("no longer has the pause of --all or -l, but is still {remaining}"));
}

/// Whether `until`, a value of the annotation `pause-until`, has yet to pass.
fn is_in_future(target: &Target<'_>, until: &str) -> bool {
    UserTime::parse(until).is_ok_and(|until| until.resolve(target.snapshot.zone(target.as_of)) > target.as_of.now)
}

/// Call it right after the patch. In any later version, a controller may already have started the run.
fn announce_resumption(target: &Target<'_>) {
    target.announce(&format!("resumed{}", next_run(target)));
    if let Some(due_runs) = target.snapshot.due_after_resume(target.as_of) {
        warn_of_due_runs(target, &due_runs);
    }
    if let Some(times) = target.snapshot.too_old_after_resume(target.as_of) {
        warn_of_old_times(target, &times);
    }
}

fn changed(target: &Target<'_>, fields: Vec<FieldPath>) -> ChangedCronJob {
    let jobs = target.snapshot.jobs.iter().flatten().map(|job| job.job.clone()).collect();
    ChangedCronJob { cronjob: CronJobRecord::clone(&target.snapshot.cronjob), jobs, fields }
}

fn warn_of_due_runs(target: &Target<'_>, due: &DueRuns) {
    let [first, last] = [due.first, due.last].map(|at| text::time(at, target.snapshot.zone(target.as_of)));
    let starts = if target.is_dry_run() { "would start" } else { "starts" };
    let when = if due.is_held { "once nothing holds it back" } else { "now" };
    target.warn(&match due.count {
        1 => format!("the run scheduled for {first} is still due and {starts} {when}"),
        count => format!(
            "{count} runs, scheduled for {first} to {last}, are still due. The first {starts} {when}, and the others follow"
        ),
    });
}

fn warn_of_old_times(target: &Target<'_>, times: &TooOld) {
    let [first, last] = [times.first, times.last].map(|at| text::time(at, target.snapshot.zone(target.as_of)));
    let about = if times.is_estimate { "about " } else { "" };
    let (subject, them) = match times.count {
        1 => (format!("1 scheduled time, {first}, is"), "it"),
        count => (format!("{about}{count} scheduled times, {first} to {last}, are"), "them"),
    };
    let will = if target.is_dry_run() { "would" } else { "will" };
    let command = target.command("backfill", "--failed");
    target.warn(&format!("{subject} too old to start, and {will} be outstanding. To run {them}: {command}"));
}

/// Sends `patch`, and records the previous managers of the pause fields that it sets.
///
/// It first warns about each client that would revert one of those fields. `effect` completes that warning with the
/// consequence, such as "ends the pause".
async fn patch_pause_fields(target: &mut Target<'_>, object: Value, patch: &Value, effect: &str) -> anyhow::Result<()> {
    let is_set = |field: &FieldPath| !field.of(patch).is_null();
    let fields: Vec<_> = [FieldPath::SUSPEND, PAUSE_UNTIL].into_iter().filter(is_set).collect();
    for &field in &fields {
        FieldOwners(&object)
            .conflicting_owners(field, field.of(patch))
            .iter()
            .for_each(|owner| target.warn(&owner.describe(field, effect)));
    }
    target.update(|live| FieldOwners(&live.json()).record_previous_managers(&fields, patch.clone())).await
}

/// Warns about each client that has set `pause-until` and would restore it, unless that time has passed.
fn warn_of_restored_pause(target: &Target<'_>, object: &Value) {
    if let Some(until) = target.cronjob().policy().pause_until
        && until.resolve(target.snapshot.zone(target.as_of)) <= target.as_of.now
    {
        return;
    }
    for owner in FieldOwners(object).owners_against_removal(&target.client.field_manager, PAUSE_UNTIL) {
        target.warn(&owner.describe(PAUSE_UNTIL, "pauses it again"));
    }
}

/// Warns about each client that would revert the adoption of the CronJob. The built-in controller ignores
/// `pause-until`, so the pause lasts only as long as the adoption.
async fn warn_of_release(target: &Target<'_>, object: &Value) {
    let cronjob = target.cronjob();
    let conflicting_owners = FieldOwners(object).conflicting_owners(FieldPath::DEADLINE, &0.into());
    if cronjob.adoption == Adoption::Marked
        && !conflicting_owners.is_empty()
        && !is_readopted(target.client, &cronjob.path()).await
    {
        let effect = "returns the CronJob to the built-in controller, which ignores the pause";
        conflicting_owners.iter().for_each(|owner| target.warn(&owner.describe(FieldPath::DEADLINE, effect)));
    }
}

/// Warns if the built-in controller runs the CronJob too, because that goes on during the pause.
async fn warn_of_second_controller(target: &Target<'_>) {
    let (client, cronjob) = (target.client, target.cronjob());
    if cronjob.adoption == Adoption::Marked {
        return;
    }
    let scope = CommandScope { api: None, namespaces: vec![Some(cronjob.key.namespace.to_string())] };
    let find = async || find_leader(client, &scope, None, target.as_of.now).await.ok();
    let Some(leader) = target.leader.get_or_init(find).await else { return };
    let jobs = target.snapshot.jobs.iter().flatten().map(|job| &*job.job);
    let Some(suspect) = Suspect::of(&cronjob, jobs, leader) else { return };
    let path = wire(cronjob.flavor).job_path(&cronjob.key.namespace, &suspect.job.key.name);
    if client.get(&path).await.is_ok_and(|job| is_created_by_built_in(&job)) {
        target.warn(&suspect.warning(client));
    }
}

/// The suffix `; next run TIME` for a message. It is empty in a dry run, and if no run is scheduled.
fn next_run(target: &Target<'_>) -> String {
    let next = target.snapshot.starts(target.as_of).next().filter(|_| !target.is_dry_run());
    next.map(|at| format!("; next run {}", text::time(at, target.snapshot.zone(target.as_of)))).unwrap_or_default()
}

/// Warns about what a pause does not stop: open run requests and active Jobs.
fn warn_of_remaining_runs(target: &Target<'_>) {
    for request in target.snapshot.cronjob.open_requests() {
        let stop = if request.range.is_some() {
            target.stop_backfill_command(&request.id)
        } else {
            target.stop_command(&request.id)
        };
        target.warn(&format!("a request goes on starting runs. To stop it: {stop}"));
    }
    let names: Vec<_> = target.snapshot.cronjob.status.active.iter().map(|job| &*job.name).collect();
    if !names.is_empty() {
        target.warn(&format!("active Jobs keep running: {}", names.join(", ")));
    }
}

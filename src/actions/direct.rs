//! Creates the Job of a manual run directly, with the user's credentials. `trigger` does this with `--direct`, and when
//! this project's controller does not reconcile the CronJob.

use anyhow::{bail, ensure};
use serde_json::Value;

use super::request::RunParameters;
use super::target::Target;
use crate::api::{new_job_body, wire};
use crate::client::{Client, DryRun};
use crate::model::{KeepOutput, NewJob, Policy, REQUEST_ANNOTATIONS};
use crate::plan::RunId;

/// The minimum `ttlSecondsAfterFinished` of a directly created Job. The Job is the only record of the run, so a shorter
/// TTL in the template is raised to this.
const MIN_TTL_S: u32 = 3600;
const ZONE_HINT: &str = ". If the controller uses another time zone, pass that as --default-time-zone";

/// Creates the Job and returns its name.
pub(super) async fn create(target: &Target<'_>, parameters: &RunParameters) -> anyhow::Result<String> {
    let (cronjob, id) = (target.cronjob(), target.request_id());
    let is_exclusive = cronjob.spec.policy != Policy::Allow && !parameters.force;
    // The new Job triggers a reconcile in the built-in controller, which may then start a run that is still due.
    if let Some(at) = target.startable_run() {
        let due = format!("the run scheduled for {at} is still due, and the controller may start it too");
        let zone_hint = if cronjob.names_time_zone() { "" } else { ZONE_HINT };
        ensure!(!is_exclusive, "{due}; --force accepts the overlap{zone_hint}");
        target.warn(&due);
    }
    // If runs must not overlap, the Job's name is derived from the existing Jobs and the status. Concurrent commands
    // that see the same state then choose the same name, and the API server accepts only one of them.
    let observed_state = target.snapshot.jobs.as_ref().filter(|_| is_exclusive).map(|jobs| {
        let (uids, status) = (jobs.iter().map(|job| job.uid.as_str()).collect::<String>(), &cronjob.status);
        format!("{uids} {:?} {:?}", status.last_schedule_time, status.last_successful_time)
    });
    let name = RunId::Manual(observed_state.as_deref().unwrap_or(&id).into()).job_name(&cronjob);
    let (api, namespace) = (wire(cronjob.flavor), &*cronjob.key.namespace);
    match target.client.create(&api.jobs_path(Some(namespace)), body(target, &name, parameters)?).await {
        Err(failure) if failure.is_already_exists() => {
            // If the client retried the POST, the existing Job is the one that this command created.
            let existing = target.client.get(&api.job_path(namespace, &name)).await?;
            if existing["metadata"]["annotations"][REQUEST_ANNOTATIONS[0]] != id {
                bail!("another command has just created Job {name}; --force starts a second run");
            }
        }
        response => drop(response?),
    }
    target.warn("the Job is created directly, without cronjob-controller, so a scheduled run can overlap it");
    Ok(name)
}

/// Creates the Job in a server-side dry run, to find out whether the API server would reject it.
pub(super) async fn dry_run(target: &Target<'_>, parameters: &RunParameters) -> anyhow::Result<()> {
    let (client, cronjob) = (Client { dry_run: DryRun::Server, ..target.client.clone() }, target.cronjob());
    let body = body(target, &RunId::Manual(target.request_id().into()).job_name(&cronjob), parameters)?;
    client.create(&wire(cronjob.flavor).jobs_path(Some(&cronjob.key.namespace)), body).await?;
    Ok(())
}

/// Builds the manifest of the Job from the CronJob's template.
fn body(target: &Target<'_>, name: &str, parameters: &RunParameters) -> anyhow::Result<Vec<u8>> {
    let (cronjob, at) = (target.cronjob(), target.as_of.now);
    let job = NewJob {
        name: name.into(),
        request: Some(target.request_id().into()),
        exposes_time: true,
        env: parameters.env.clone(),
        keeps_output: cronjob.policy().keep_output == KeepOutput::Yes,
        ..NewJob::plain(cronjob.cronjob.clone(), at, target.snapshot.zone(target.as_of).offset_s(at))
    };
    let mut body: Value = serde_json::from_slice(&new_job_body(cronjob.flavor, &job, None))?;
    // With the OwnerReferencesPermissionEnforcement admission plugin, `blockOwnerDeletion: true` needs a permission on
    // `cronjobs/finalizers`, which users lack.
    body["metadata"]["ownerReferences"][0]["blockOwnerDeletion"] = false.into();
    if let Some(ttl_s) = cronjob.job_ttl_s {
        body["spec"]["ttlSecondsAfterFinished"] = ttl_s.max(MIN_TTL_S).into();
    }
    Ok(body.to_string().into_bytes())
}

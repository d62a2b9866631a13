//! Creates the Job of a manual run without our controller.

use anyhow::{bail, ensure};
use serde_json::Value;

use super::request::Requested;
use super::target::Target;
use crate::api::{new_job_body, wire};
use crate::client::{Client, DryRun};
use crate::model::{KeepOutput, NewJob, Policy, REQUEST_ANNOTATIONS};
use crate::plan::RunId;

/// The Job is the only record of the run, so a shorter TTL is raised to this.
const LEAST_TTL_S: u32 = 3600;

/// Returns the name of the Job.
pub(super) async fn create(target: &Target<'_>, requested: &Requested) -> anyhow::Result<String> {
    let (cronjob, id) = (target.cronjob(), target.request_id());
    let is_exclusive = cronjob.spec.policy != Policy::Allow && !requested.force;
    // The new Job makes the built-in controller reconcile.
    if let Some(at) = target.startable_run() {
        let due = format!("the run scheduled for {at} is still due, and the controller may start it too");
        ensure!(!is_exclusive, "{due}; --force accepts the overlap");
        target.warn(&due);
    }
    // Commands that see the same state choose the same name, so only one of them succeeds.
    let seen = target.subject.jobs.as_ref().filter(|_| is_exclusive).map(|jobs| {
        let (uids, status) = (jobs.iter().map(|job| job.uid.as_str()).collect::<String>(), &cronjob.status);
        format!("{uids} {:?} {:?}", status.last_schedule_time, status.last_successful_time)
    });
    let name = RunId::Manual(seen.as_deref().unwrap_or(&id).into()).job_name(&cronjob);
    let (api, namespace) = (wire(cronjob.flavor), &*cronjob.key.namespace);
    match target.client.create(&api.jobs_path(Some(namespace)), body(target, &name, requested)?).await {
        Err(failure) if failure.is_already_exists() => {
            // It is this command's own Job if the request was retried.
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

pub(super) async fn dry_run(target: &Target<'_>, requested: &Requested) -> anyhow::Result<()> {
    let (client, cronjob) = (Client { dry_run: DryRun::Server, ..target.client.clone() }, target.cronjob());
    let body = body(target, &RunId::Manual(target.request_id().into()).job_name(&cronjob), requested)?;
    client.create(&wire(cronjob.flavor).jobs_path(Some(&cronjob.key.namespace)), body).await?;
    Ok(())
}

fn body(target: &Target<'_>, name: &str, requested: &Requested) -> anyhow::Result<Vec<u8>> {
    let (cronjob, at) = (target.cronjob(), target.as_of.now);
    let job = NewJob {
        name: name.into(),
        request: Some(target.request_id().into()),
        exposes_time: true,
        env: requested.env.clone(),
        keeps_output: cronjob.policy().keep_output == KeepOutput::Yes,
        ..NewJob::plain(cronjob.cronjob.clone(), at, target.subject.zone(target.as_of).offset_s(at))
    };
    let mut body: Value = serde_json::from_slice(&new_job_body(cronjob.flavor, &job, None))?;
    // Some clusters require a permission on cronjobs/finalizers for it, which users lack.
    body["metadata"]["ownerReferences"][0]["blockOwnerDeletion"] = false.into();
    if let Some(ttl_s) = cronjob.job_ttl_s {
        body["spec"]["ttlSecondsAfterFinished"] = ttl_s.max(LEAST_TTL_S).into();
    }
    Ok(body.to_string().into_bytes())
}

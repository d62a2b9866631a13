//! `trigger`: starts one run of a CronJob now.
//!
//! If this project's controller reconciles the CronJob, the command asks it to start the run, with a request annotation
//! (`request.rs`). Otherwise the command creates the Job itself (`direct.rs`).

use std::sync::Arc;

use anyhow::bail;

use super::direct;
use super::ping::RESPONSE_TIMEOUT;
use super::request::RunParameters;
use super::target::{POLL, Target};
use crate::api::wire;
use crate::model::Policy;
use crate::plan::RunId;
use crate::query::{Controller, CronJobRecord, CronJobSnapshot, Evidence};

/// Starts the run, and returns the name of its Job once the Job exists. `direct` is the flag `--direct`.
pub(crate) async fn trigger(
    target: &mut Target<'_>,
    parameters: &RunParameters,
    direct: bool,
) -> anyhow::Result<String> {
    let (cronjob, value) = (target.cronjob(), parameters.value("now")?);
    let is_direct = match cronjob.controller {
        _ if direct => true,
        // A user who may create Jobs may lack the permission to patch the CronJob.
        Controller::Other | Controller::Unknown => !target.ping().await.unwrap_or(false),
        Controller::Ours => target.require_controller("--direct creates the Job without it").await.map(|()| false)?,
    };
    if target.snapshot.jobs.is_some() && !direct {
        // The ping may have taken seconds, so the list of Jobs may be stale.
        target.snapshot.reread_jobs(target.client).await?;
    }
    if let Some(job) = blocker(target, is_direct).filter(|_| !parameters.force) {
        bail!("Job {job} is still active, and the concurrency limit allows no further run; --force starts one anyway");
    }
    target.warn_of_freeze();
    let name = if is_direct {
        direct::create(target, parameters).await?
    } else {
        for job in cronjob.status.active.iter().filter(|_| cronjob.spec.policy == Policy::Replace && !parameters.force)
        {
            target.warn(&format!("concurrencyPolicy Replace deletes the active Job {}", job.name));
        }
        run_through_controller(target, parameters, &value).await?;
        RunId::Manual(target.request_id().into()).job_name(&cronjob)
    };
    target.report.info(format!("job.{}/{name} created{}", wire(cronjob.flavor).group, target.client.suffix()));
    Ok(name)
}

/// The name of an active Job that prevents a new run under the CronJob's concurrency limit, if there is one.
///
/// `keeps_jobs` is true if the new run will not delete active Jobs. Then an active Job also blocks it under
/// `concurrencyPolicy: Replace`.
pub(super) fn blocker(Target { snapshot, as_of, .. }: &Target<'_>, keeps_jobs: bool) -> Option<Arc<str>> {
    let active: Vec<_> = match &snapshot.jobs {
        Some(jobs) => jobs.iter().filter(|job| job.may_have_pods()).map(|job| &*job.key.name).collect(),
        None => snapshot.cronjob.status.active.iter().map(|job| &*job.name).collect(),
    };
    if keeps_jobs && snapshot.cronjob.spec.policy == Policy::Replace {
        return active.first().map(|job| (*job).into());
    }
    snapshot.plan(*as_of).blocker(active.into_iter())?.job
}

/// Submits the run request, and waits until the controller has recorded a Job for it or has emitted an event that
/// explains why it has not.
///
/// The request annotation is removed in either case, so that a failed command does not start a run later.
async fn run_through_controller(
    target: &mut Target<'_>,
    parameters: &RunParameters,
    value: &str,
) -> anyhow::Result<()> {
    target.submit(value).await?;
    if target.is_dry_run() {
        return Ok(());
    }
    let (id, uid, mut rejection) = (target.request_id(), target.cronjob().uid.clone(), None);
    let has_started =
        |live: &CronJobRecord| live.history.get().progress(&id).is_some_and(|progress| progress.through.is_some());
    for _ in 0..RESPONSE_TIMEOUT.as_secs() {
        if rejection.is_some() || target.poll(POLL, has_started).await.unwrap_or(false) {
            break;
        }
        let evidence = Evidence::read(target.client, &CronJobSnapshot { jobs: None, ..target.snapshot.clone() }).await;
        let reasons = ["FailedCreate", "RequestRejected", "RequestWaiting"].into_iter();
        let mut events = reasons.flat_map(|reason| evidence.events(&uid, reason));
        rejection = events.find(|event| event.message.unmasked().contains(&id)).map(|event| event.message.to_string());
    }
    let removal = target.remove_request().await;
    if let Err(error) = &removal {
        target.warn(&format!("cannot remove the request run.{id}: {error}"));
    }
    match rejection {
        _ if has_started(&target.snapshot.cronjob) => Ok(()),
        Some(message) => bail!("{message}"),
        // A missing event proves nothing, because the events of a CronJob that fails often are rate limited. A dry run
        // of the Job may reveal the error instead.
        None => bail!(
            "the controller has recorded no Job, and the request is {}. Check `history` before you repeat it{}",
            if removal.is_ok() { "withdrawn" } else { "still open" },
            direct::dry_run(target, parameters)
                .await
                .err()
                .map(|error| format!(". A dry run of the Job, as you, gives: {error}"))
                .unwrap_or_default()
        ),
    }
}

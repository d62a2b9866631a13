//! Starts one run now: through our controller, or else by creating its Job.

use std::sync::Arc;

use anyhow::bail;

use super::direct;
use super::ping::PATIENCE;
use super::request::Requested;
use super::target::{POLL, Target};
use crate::api::wire;
use crate::model::Policy;
use crate::plan::RunId;
use crate::query::{Controller, CronJobRecord, Evidence, Subject};

/// Returns the name of the Job once it exists.
pub(crate) async fn trigger(target: &mut Target<'_>, requested: &Requested, direct: bool) -> anyhow::Result<String> {
    let (cronjob, value) = (target.cronjob(), requested.value("now")?);
    let is_direct = match cronjob.controller {
        _ if direct => true,
        // A user who may create Jobs may lack the permission to patch the CronJob.
        Controller::Other | Controller::Unknown => !target.ping().await.unwrap_or(false),
        Controller::Ours => target.require_controller("--direct creates the Job without it").await.map(|()| false)?,
    };
    if target.subject.jobs.is_some() && !direct {
        // The ping may have taken seconds.
        target.subject.reread_jobs(target.client).await?;
    }
    if let Some(job) = blocker(target, is_direct).filter(|_| !requested.force) {
        bail!("Job {job} is still active, and the concurrency limit allows no further run; --force starts one anyway");
    }
    let name = if is_direct {
        direct::create(target, requested).await?
    } else {
        for job in cronjob.status.active.iter().filter(|_| cronjob.spec.policy == Policy::Replace && !requested.force) {
            target.warn(&format!("concurrencyPolicy Replace deletes the active Job {}", job.name));
        }
        request(target, requested, &value).await?;
        RunId::Manual(target.request_id().into()).job_name(&cronjob)
    };
    target.report.info(format!("job.{}/{name} created{}", wire(cronjob.flavor).group, target.client.suffix()));
    Ok(name)
}

/// An active Job that a new run must not overlap. `keeps_jobs`: the run does not replace any.
pub(super) fn blocker(Target { subject, as_of, .. }: &Target<'_>, keeps_jobs: bool) -> Option<Arc<str>> {
    let active: Vec<_> = match &subject.jobs {
        Some(jobs) => jobs.iter().filter(|job| job.may_have_pods()).map(|job| &*job.key.name).collect(),
        None => subject.cronjob.status.active.iter().map(|job| &*job.name).collect(),
    };
    if keeps_jobs && subject.cronjob.spec.policy == Policy::Replace {
        return active.first().map(|job| (*job).into());
    }
    subject.plan(*as_of).blocker(active.into_iter())?.job
}

/// The request is removed in any case, so that a command that has failed starts no run later.
async fn request(target: &mut Target<'_>, requested: &Requested, value: &str) -> anyhow::Result<()> {
    target.submit(value).await?;
    if target.is_dry_run() {
        return Ok(());
    }
    let (id, uid, mut refusal) = (target.request_id(), target.cronjob().uid.clone(), None);
    let has_started = |live: &CronJobRecord| live.history.get().progress(&id).is_some_and(|it| it.through.is_some());
    for _ in 0..PATIENCE.as_secs() {
        if refusal.is_some() || target.poll(POLL, has_started).await.unwrap_or(false) {
            break;
        }
        let evidence = Evidence::read(target.client, &Subject { jobs: None, ..target.subject.clone() }).await;
        let reasons = ["FailedCreate", "RequestRejected", "RequestWaiting"].into_iter();
        let mut events = reasons.flat_map(|reason| evidence.events(&uid, reason));
        refusal = events.find(|event| event.message.contains(&id)).map(|event| event.message.clone());
    }
    let removal = target.remove_request().await;
    if let Err(error) = &removal {
        target.warn(&format!("cannot remove the request run.{id}: {error}"));
    }
    match refusal {
        _ if has_started(&target.subject.cronjob) => Ok(()),
        Some(message) => bail!("{message}"),
        // The events of a CronJob that fails often are rate limited.
        None => bail!(
            "the controller has recorded no Job, and the request is {}. Check `history` before you repeat it{}",
            if removal.is_ok() { "withdrawn" } else { "still open" },
            direct::dry_run(target, requested)
                .await
                .err()
                .map(|it| format!(". A dry run of the Job, as you, gives: {it}"))
                .unwrap_or_default()
        ),
    }
}

//! `trigger`: starts one run of a CronJob now.
//!
//! If this project's controller reconciles the CronJob, the command asks it to start the run, with a request annotation
//! (`request.rs`), and follows that request (`start.rs`). Otherwise the command creates the Job itself (`direct.rs`).

use std::sync::Arc;

use anyhow::bail;

use super::direct;
use super::start::{self, TriggerOptions, Triggered};
use super::target::Target;
use crate::model::Policy;
use crate::query::{CronJobRecord, RunBy, text};

/// Starts the run. Returns once its Job exists, or with `--failed` once it waits in the queue of its pool.
pub(crate) async fn trigger(target: &mut Target<'_>, options: &TriggerOptions) -> anyhow::Result<Triggered> {
    let TriggerOptions { parameters, direct, is_rerun, .. } = options;
    let (cronjob, value) = (target.cronjob(), parameters.value("now")?);
    let is_direct = match cronjob.controller {
        _ if *direct => true,
        // A user who may create Jobs may lack the permission to patch the CronJob.
        RunBy::Other | RunBy::Unknown => !target.ping().await.unwrap_or(false),
        RunBy::Ours => target.require_controller("--direct creates the Job without it").await.map(|()| false)?,
    };
    if target.snapshot.jobs.is_some() && !direct {
        // The ping may have taken seconds, so the list of Jobs may be stale.
        target.snapshot.reread_jobs(target.client).await?;
    }
    if let Some(job) = blocker(target, is_direct).filter(|_| !parameters.force) {
        bail!("Job {job} is still active, and the concurrency limit allows no further run; --force starts one anyway");
    }
    target.warn_of_freeze();
    if !is_rerun {
        warn_of_outstanding(target);
    }
    if is_direct {
        let job = direct::create(target, parameters).await?;
        target.announce_job(&job);
        return Ok(Triggered::Job(job));
    }

    let own_id = target.request_id();
    let is_needed = |live: &CronJobRecord| !is_rerun || !has_other_run(&cronjob, live, &own_id);
    if !target.submit_if(&value, is_needed).await? {
        target.announce("is left out: another run has started or been requested since it was listed");
        return Ok(Triggered::LeftOut);
    }
    let replaces = cronjob.spec.policy == Policy::Replace && !parameters.force;
    for job in cronjob.status.active.iter().filter(|_| replaces) {
        target.warn(&format!("concurrencyPolicy Replace deletes the active Job {}", job.name));
    }
    start::follow_request(target, options, replaces && !cronjob.status.active.is_empty()).await
}

/// Warns that the run does the work of no outstanding time.
fn warn_of_outstanding(target: &Target<'_>) {
    let set = target.snapshot.outstanding(target.as_of);
    if set.is_empty() {
        return;
    }
    let next = match target.snapshot.repair(target.as_of) {
        Some(repair) => {
            let command = target.client.invocation.own(&repair.arguments(&target.snapshot.cronjob.key.namespace));
            format!("This command does: {command}")
        }
        None => {
            let explain = target.client.invocation.own(&format!("explain {}", target.snapshot.cronjob.arguments()));
            format!("See what they need with: {explain}")
        }
    };
    let times = text::outstanding(&set, target.snapshot.zone(target.as_of));
    target.warn(&format!("{times}. trigger runs no outstanding time. {next}"));
}

/// Whether `live` has a scheduled or a manual run that the earlier version `listed` lacks, other than that of the
/// request `own_id`. A second command may be running, and with `--wait` the list may be hours old.
fn has_other_run(listed: &CronJobRecord, live: &CronJobRecord, own_id: &str) -> bool {
    let is_new = |id: &str| id != own_id && listed.history.get().progress(id).is_none();
    let mut requests = live.history.get().scheduling.requests.iter();
    live.status.last_schedule_time > listed.status.last_schedule_time
        || live.open_manual_requests().any(|request| is_new(&request.id))
        || requests.any(|progress| !progress.is_backfill && is_new(&progress.id))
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
    snapshot.plan(*as_of).blocker(active.into_iter())?.job_name
}

//! Follows the request of `trigger` until the controller has created its Job.
//!
//! A request that does not start at once is withdrawn, so that a failed command starts no run later. The exception is
//! that of `trigger --failed` behind a full pool, which stays on the CronJob as that of a backfill does. Under
//! `concurrencyPolicy: Replace` it does not, because it could delete a scheduled run hours later.

use std::sync::Arc;

use anyhow::{bail, ensure};

use super::direct;
use super::ping::RESPONSE_TIMEOUT;
use super::request::RunParameters;
use super::target::{POLL, Target};
use crate::client::FieldOwners;
use crate::model::Policy;
use crate::plan::RunId;
use crate::query::follow::is_transient;
use crate::query::{CronJobRecord, CronJobSnapshot, Evidence, RunBy};

/// The reasons of the events that say that the controller cannot create the Job of a request.
const FAILURE_REASONS: [&str; 2] = ["FailedCreate", "RequestRejected"];

/// How `trigger` starts the run of one CronJob.
pub(crate) struct TriggerOptions {
    pub(crate) parameters: RunParameters,
    /// `--direct`.
    pub(crate) direct: bool,
    /// `--failed`: the CronJob needs one run, which may wait for a slot in its pool.
    pub(crate) is_rerun: bool,
    /// How many members of its pool the command starts before it. Only a dry run needs to be told.
    pub(crate) members_ahead: usize,
}

/// What `trigger` has achieved.
pub(crate) enum Triggered {
    /// The Job of this name exists.
    Job(String),
    /// The request waits for a slot in the CronJob's pool.
    Queued,
    /// Another run has made this one unnecessary.
    LeftOut,
}

/// What the controller has made of a request.
enum Response {
    Started,
    /// The CronJob is in the queue of the pool with this name.
    Queued(Arc<str>),
    /// The message of an event that says what else the request waits for.
    Waiting(String),
    /// The message of an event that says why the Job was not created.
    Failed(String),
    None,
}

/// Follows the request that was just submitted. `replaces_job` says that it deletes an active Job and gets its slot.
pub(super) async fn follow_request(
    target: &mut Target<'_>,
    options: &TriggerOptions,
    replaces_job: bool,
) -> anyhow::Result<Triggered> {
    let response = if target.is_dry_run() {
        predict_response(target, options, replaces_job)
    } else {
        await_response(target, options.parameters.force, replaces_job).await
    };
    let may_wait = options.is_rerun && target.cronjob().spec.policy != Policy::Replace;
    let (obstacle, may_be_starting) = match response {
        Response::Started => return Ok(Triggered::Job(accept_start(target).await)),
        Response::Queued(pool) if may_wait => {
            announce_queue(target, &pool);
            return Ok(Triggered::Queued);
        }
        Response::Queued(pool) if target.is_dry_run() => {
            bail!("{}. Nothing would start{}", describe_full_pool(&pool, options), target.client.suffix())
        }
        Response::Queued(pool) => (describe_full_pool(&pool, options), true),
        Response::Waiting(message) => (message, true),
        Response::Failed(message) => (message, false),
        Response::None => (describe_silence(target, options).await, false),
    };

    let removal = target.remove_request().await;
    let is_settled = removal.is_ok() && may_be_starting && has_controller_caught_up(target).await;
    if has_started(&target.snapshot.cronjob, &target.request_id()) {
        return Ok(Triggered::Job(announce_start(target)));
    }
    if let Err(error) = removal {
        let stop = target.stop_command(&target.request_id());
        bail!("{obstacle}. The request is still open and may start later ({error}). To withdraw it: {stop}");
    }
    ensure!(is_settled, "{obstacle}. The request is withdrawn. Check `history` before you repeat it");
    bail!("{obstacle}. The request is withdrawn, so nothing will start for this command")
}

/// Waits until the queued request has a Job, and returns the Job's name.
pub(crate) async fn await_slot(target: &mut Target<'_>) -> anyhow::Result<String> {
    let (id, mut reported) = (target.request_id(), None);
    loop {
        tokio::time::sleep(POLL).await;
        target.as_of.now += POLL;
        match target.refresh().await {
            Err(error) if is_transient(&error) => {
                target.warn(&format!("still waiting: {error}"));
                tokio::time::sleep(4 * POLL).await;
                continue;
            }
            result => drop(result?),
        }
        let cronjob = target.cronjob();
        if has_started(&cronjob, &id) {
            return Ok(accept_start(target).await);
        }
        ensure!(
            cronjob.controller != RunBy::Other,
            "cronjob-controller no longer runs it, so the request starts only after the next adoption. To withdraw it: {}",
            target.stop_command(&id)
        );
        if !cronjob.open_requests().any(|request| *request.id == id) {
            has_controller_caught_up(target).await;
            ensure!(
                has_started(&target.snapshot.cronjob, &id),
                "the request was withdrawn or rejected, and has no Job"
            );
            return Ok(announce_start(target));
        }
        let has_left_queue = cronjob.history.get().scheduling.queued.is_none();
        if has_left_queue && reported.is_none() {
            reported = find_event(target, &FAILURE_REASONS).await;
            reported.iter().for_each(|message| target.warn(&format!("still waiting: {message}")));
        }
    }
}

/// Waits until the run history shows a Job for the request or a place in the pool's queue, or an event explains why
/// there is no Job.
async fn await_response(target: &mut Target<'_>, is_forced: bool, replaces_job: bool) -> Response {
    let id = target.request_id();
    let pool = target.cronjob().pool().filter(|_| !is_forced).map(|pool| pool.name.clone());
    let mut response = Response::None;
    for _ in 0..RESPONSE_TIMEOUT.as_secs() {
        if target.poll(POLL, |live| has_started(live, &id)).await.unwrap_or(false) {
            return Response::Started;
        }
        if let Some(message) = find_event(target, &FAILURE_REASONS).await {
            return Response::Failed(message);
        }
        let cronjob = target.cronjob();
        let active = cronjob.status.active.iter().map(|job| &*job.name);
        let is_blocked_by_job = target.snapshot.plan(target.as_of).blocker(active).is_some();
        match &pool {
            // The event about a full pool may come before the history shows the queue, so it decides nothing.
            Some(pool) if !is_blocked_by_job => {
                if cronjob.history.get().scheduling.queued.is_none() {
                    continue;
                }
                response = Response::Queued(pool.clone());
                // The replaced Job is already deleted, and frees its slot once its Pods have stopped.
                if !replaces_job {
                    break;
                }
            }
            _ => {
                if let Some(message) = find_event(target, &["RequestWaiting"]).await {
                    return Response::Waiting(message);
                }
            }
        }
    }
    response
}

/// What the controller would make of the request of a dry run, judged from the members of the pool and their Jobs.
fn predict_response(target: &Target<'_>, options: &TriggerOptions, replaces_job: bool) -> Response {
    let snapshot = &target.snapshot;
    let Some(key) = snapshot.pool_key().filter(|_| !options.parameters.force && !replaces_job) else {
        return Response::Started;
    };
    let neighbours = snapshot.neighbours.as_deref();
    let pool = neighbours.and_then(|neighbours| neighbours.pool(&key));
    let is_full = pool.is_some_and(|pool| pool.holders.len() + options.members_ahead >= pool.limit as usize);
    if is_full {
        return Response::Queued(key.name);
    }
    if !neighbours.is_some_and(|neighbours| neighbours.is_complete()) {
        target.warn(&format!("pool {} may be full: not all CronJobs and Jobs of the namespace can be read", key.name));
    }
    Response::Started
}

fn has_started(cronjob: &CronJobRecord, id: &str) -> bool {
    cronjob.history.get().progress(id).is_some_and(|progress| progress.through.is_some())
}

/// Waits until the controller has seen that the request is gone, and returns whether it has. It may have been creating
/// the Job at that moment, and the write that confirms a ping then records that Job too.
async fn has_controller_caught_up(target: &mut Target<'_>) -> bool {
    target.ping_with(&format!("{}-withdrawn", target.token)).await.unwrap_or(false)
}

/// The message of an event about the request that has one of `reasons`.
async fn find_event(target: &Target<'_>, reasons: &[&'static str]) -> Option<String> {
    let (id, uid) = (target.request_id(), &target.snapshot.cronjob.uid);
    let evidence = Evidence::read(target.client, &CronJobSnapshot { jobs: None, ..target.snapshot.clone() }).await;
    let mut events = reasons.iter().flat_map(|reason| evidence.events(uid, reason));
    events.find(|event| event.message.unmasked().contains(&id)).map(|event| event.message.to_string())
}

/// Removes the request, which has started its Job, and returns the name of that Job.
async fn accept_start(target: &mut Target<'_>) -> String {
    if !target.is_dry_run()
        && let Err(error) = target.remove_request().await
    {
        target.warn(&format!("cannot remove the request run.{}: {error}", target.request_id()));
    }
    announce_start(target)
}

fn announce_start(target: &Target<'_>) -> String {
    let job = RunId::Manual(target.request_id().into()).job_name(&target.snapshot.cronjob);
    target.announce_job(&job);
    job
}

fn announce_queue(target: &Target<'_>, pool: &str) {
    target.announce(&format!("queued: its run starts when pool {pool} has a free slot"));
    if target.is_dry_run() {
        return;
    }
    target.report.info(format!("To withdraw it: {}", target.stop_command(&target.request_id())));
    if FieldOwners(&target.snapshot.cronjob.json()).is_replaced_on_sync() {
        target.warn("Argo CD seems to sync it with Replace=true, so the next sync withdraws the request");
    }
}

/// Why a request behind the full `pool` does not start, and does not wait either.
fn describe_full_pool(pool: &str, options: &TriggerOptions) -> String {
    let full = format!("pool {pool} has no free slot, and only --force exceeds its limit");
    if !options.is_rerun {
        return full;
    }
    format!("{full}. Under concurrencyPolicy Replace, a queued request could delete the next scheduled run")
}

/// A missing event proves nothing, because the events of a CronJob that fails often are rate limited. A dry run of the
/// Job may reveal the error instead.
async fn describe_silence(target: &Target<'_>, options: &TriggerOptions) -> String {
    let silence = "the controller has recorded no Job";
    match direct::dry_run(target, &options.parameters).await {
        Ok(()) => silence.to_owned(),
        Err(error) => format!("{silence}. A dry run of the Job, as you, gives: {error}"),
    }
}

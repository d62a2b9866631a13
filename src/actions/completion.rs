//! `--wait` of a `backfill` of several CronJobs: polls one of them until its times have succeeded, or cannot.
//!
//! It may begin long after the first runs have ended and left the run history. So it reports no single run, and takes
//! the result from the outstanding times.

use anyhow::bail;

use super::target::{POLL, Target};
use super::wait::{end_request, ensure_none_is_outstanding};
use crate::model::WallTime;
use crate::plan::{Budget, Prospect, RunRequest};
use crate::query::{CronJobSnapshot, text};

/// An upstream of the same command that has ended without a success for all its `times`.
pub(crate) struct FailedUpstream<'a> {
    pub(crate) snapshot: &'a CronJobSnapshot,
    pub(crate) times: &'a [WallTime],
}

/// Waits for the runs of `times`, and fails unless each has succeeded. `show` gets a line when more have started.
pub(crate) async fn await_completion(
    target: &mut Target<'_>,
    times: &[WallTime],
    failed_upstreams: &[FailedUpstream<'_>],
    show: impl Fn(String),
) -> anyhow::Result<()> {
    let id = target.request_id();
    let is_requested = target.cronjob().policy().requests.iter().any(|request| *request.id == id);
    let mut shown = 0;
    loop {
        target.refresh_patiently().await?;
        let cronjob = target.cronjob();
        let history = cronjob.history.get();
        let is_awaited = |at: WallTime| times.binary_search(&at).is_ok();
        let has_active_run = history.scheduling.requests.iter().flat_map(|it| it.owed_times()).any(is_awaited);
        let is_started = |at: &WallTime| history.log.owed.as_ref().is_some_and(|owed| owed.started.contains(*at));
        let (requests, pending) = (requests_for(target, times), first_pending(target, times));
        if !has_active_run && !times.iter().any(is_started) {
            if requests.is_empty() && pending.is_none() {
                break;
            }
            ensure_not_stranded(target, &requests, pending, failed_upstreams)?;
        }
        let through = history.progress(&id).and_then(|progress| progress.through);
        let started = times.partition_point(|at| Some(*at) <= through);
        if started > std::mem::replace(&mut shown, started) && times.len() > 1 {
            show(format!("{cronjob}: {started} of {} runs have started", times.len()));
        }
        tokio::time::sleep(POLL).await;
    }
    if is_requested {
        end_request(target, times).await?;
    }
    ensure_none_is_outstanding(target, times)
}

/// This command's request while it is open, and any other that has yet to repair one of `times`.
fn requests_for(target: &Target<'_>, times: &[WallTime]) -> Vec<RunRequest> {
    let plan = target.snapshot.plan(target.as_of);
    let (prospects, outstanding) = (plan.prospects(plan.cronjob().history.get()), plan.outstanding());
    let is_awaited = |request: &RunRequest| {
        let mut prospects = times.iter().filter(|at| outstanding.contains(**at)).filter_map(|at| prospects.of(*at));
        *request.id == target.request_id()
            || prospects.any(|it| matches!(it, Prospect::Backfill(id) | Prospect::Repetition(id) if id == request.id))
    };
    target.snapshot.open_backfills().into_iter().filter(is_awaited).collect()
}

/// The oldest of `times` that the schedule has yet to start, unless a user or a change freeze holds the schedule.
fn first_pending(target: &Target<'_>, times: &[WallTime]) -> Option<WallTime> {
    let plan = target.snapshot.plan(target.as_of);
    let pending_runs = plan.pending_runs_unless_held().filter(|_| plan.cronjob().needs_every_time())?;
    if pending_runs.is_frozen(target.as_of.now) {
        return None;
    }
    let oldest = pending_runs.candidate(&mut Budget::full())?;
    times.iter().copied().find(|at| *at >= oldest && pending_runs.exclusion(*at).is_none())
}

/// Fails if one of the `requests`, or the `pending` scheduled run, waits for an input that this command could not supply.
fn ensure_not_stranded(
    target: &Target<'_>,
    requests: &[RunRequest],
    pending: Option<WallTime>,
    failed_upstreams: &[FailedUpstream<'_>],
) -> anyhow::Result<()> {
    let (snapshot, as_of) = (&target.snapshot, target.as_of);
    for FailedUpstream { snapshot: upstream, times } in failed_upstreams {
        let wait = |at: WallTime, kind| {
            let input = snapshot.awaited_input(as_of, at, kind, upstream).filter(|input| times.contains(input))?;
            let (name, input) = (&upstream.cronjob.key.name, text::time(input, upstream.zone(as_of)));
            Some(format!("waits until {name} has succeeded for {input}"))
        };
        for request in requests {
            let Some(&next) = snapshot.times_left(as_of, request).first() else { continue };
            if let Some(wait) = wait(next, Some(request.kind)) {
                let stop = target.stop_backfill_command(&request.id);
                bail!("its backfill {wait}. It stays open; to withdraw it: {stop}");
            }
        }
        if let Some(wait) = pending.and_then(|at| wait(at, None)) {
            bail!("its run {wait}");
        }
    }
    Ok(())
}

//! The two ends of a backfill that starts no run at them: the controller accepts its request, and a user stops it by
//! cancelling or erasing its annotation.

use std::sync::Arc;

use chrono::SubsecRound;

use super::inputs::Inputs;
use super::owed::{edit_outstanding, excluded_by_upstreams};
use super::phase::PhaseContext;
use crate::model::{History, Job, Loss, OpenBackfill, RunKey, RunRequestProgress, WallTime, later_of};
use crate::plan::{PREFIX, RequestKind, RunId, RunRequest};
use crate::reconcile::ledger::Observation;

/// Stores what has to outlast the annotation of the backfill whose next run is `run`. No run waits for that write.
pub(super) fn accept(cx: &mut PhaseContext<'_, '_>, run: &RunId) {
    let (Some(request), Some(first), Ok(pending_runs)) =
        (cx.inputs.request_of(run), run.time(), cx.inputs.plan.pending_runs())
    else {
        return;
    };
    let progress = cx.drafts.history().progress(&request.id);
    if progress.is_some_and(|progress| progress.done || progress.open.is_some() && progress.hash == request.hash) {
        return;
    }
    let now = cx.inputs.now.trunc_subsecs(0);
    let requested = request.resolved_range(pending_runs.zone()).filter(|_| request.kind == RequestKind::Run);
    let range = requested.map(|range| (first, range.end().trunc_subsecs(0).min(now)));
    // The API server's clock, by which the upstreams were created, may be ahead of ours.
    let accepted = later_of(now, cx.inputs.base.creation_time);

    let progress = cx.drafts.memory.runs.journal.edit_and_flush().progress_mut(&request.id);
    (progress.hash, progress.is_backfill) = (request.hash, true);
    progress.open = Some(Box::new(OpenBackfill { accepted, range, rejected: None }));
    if range.is_some() && !request.env.is_empty() {
        progress.variables_from.get_or_insert(first);
    }
}

/// The backfills of ranges that a user has stopped, and that `history` still shows as open.
pub(super) fn stopped_backfills(inputs: &Inputs<'_>, history: &History) -> Vec<RunRequest> {
    let mut backfills = Vec::from_iter(history.scheduling.requests.iter().filter_map(RunRequest::of_progress));
    let is_wanted = |backfill: &RunRequest| {
        inputs.base.policy().requests.iter().any(|request| request.id == backfill.id && !request.is_cancelled)
    };
    backfills.retain(|backfill| !is_wanted(backfill));
    backfills
}

/// The Jobs of open backfills that the history lacks, and that no search of the schedule finds, because an edit has removed
/// their times.
pub(super) fn runs_of_former_schedule(cx: &PhaseContext<'_, '_>) -> Vec<(RunId, Arc<Job>)> {
    let (history, mut runs) = (cx.drafts.history(), Vec::new());
    let has_open_range =
        |progress: &RunRequestProgress| progress.open.as_ref().is_some_and(|open| open.range.is_some());
    if !history.scheduling.requests.iter().any(has_open_range) {
        return runs;
    }
    for job in &cx.drafts.children {
        let Some((id, at)) = cx.inputs.cache.request_of(&job.key) else { continue };
        let is_unrecorded = history.progress(&id).is_some_and(|it| has_open_range(it) && it.through < Some(at));
        let is_removed = || cx.inputs.plan.pending_runs().is_ok_and(|runs| runs.first_time_from(at) != Some(at));
        let run = RunId::Backfill(id, at);
        if is_unrecorded && is_removed() && run.names(&cx.inputs.base).iter().any(|name| **name == *job.key.name) {
            runs.push((run, job.clone()));
        }
    }
    runs.sort_by_key(|(run, _)| run.time());
    runs
}

/// Closes the requests that are cancelled or erased. Call it once it is known which of their runs have Jobs.
pub(super) fn close_stopped(cx: &mut PhaseContext<'_, '_>) {
    let (base, plan) = (&cx.inputs.base, &cx.inputs.plan);
    if base.deleting || !cx.inputs.writes_history || plan.pending_runs().is_err() || plan.errors().next().is_some() {
        return;
    }
    for backfill in base.erased_backfills(cx.drafts.history()) {
        owe_rest(cx, &backfill);
    }
    for request in base.policy().requests.iter().filter(|request| request.is_cancelled) {
        if cx.drafts.history().progress(&request.id).is_none_or(|progress| !progress.done) {
            cx.drafts.memory.runs.note(cx.inputs.now, Observation::RequestClosed(request.clone()));
        }
    }
    let is_erased = |id: &str| base.policy().requests.iter().all(|request| *request.id != *id);
    let open = cx.drafts.history().scheduling.requests.iter().filter(|progress| progress.open.is_some());
    for id in Vec::from_iter(open.map(|progress| progress.id.clone()).filter(|id| is_erased(id))) {
        cx.drafts.memory.runs.journal.edit_and_flush().progress_mut(&id).close();
    }
}

/// Makes the times outstanding that the erased `backfill` has not started.
fn owe_rest(cx: &mut PhaseContext<'_, '_>, backfill: &RunRequest) {
    let mut rest: Vec<WallTime> = cx.inputs.plan.rest_of(backfill, cx.drafts.history());
    let excluded = excluded_by_upstreams(cx, &rest, Some(RequestKind::Run));
    rest.retain(|at| !excluded.contains(at));
    let (Some(&first), Some(&last)) = (rest.first(), rest.last()) else { return };

    let journal = &mut cx.drafts.memory.runs.journal;
    let progress = journal.edit_and_flush().progress_mut(&backfill.id);
    // Its variables count as lost up to here.
    progress.advance_to(last);
    progress.left_out = progress.left_out.saturating_add(rest.len() as u32);
    let loss = Loss::missed(RunKey { at: last, request: Some(backfill.id.clone()), job_name: None }, cx.inputs.now);
    edit_outstanding(cx.inputs, journal, |set| set.add(rest, loss));
    let (first, last) = (cx.inputs.local_time(first), cx.inputs.local_time(last));
    let message = format!(
        "{PREFIX}run.{} was removed or became invalid before its end, so its times from {first} to {last} are outstanding",
        backfill.id
    );
    cx.outputs.warn("RunSkipped", message, None);
}

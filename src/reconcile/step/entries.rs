//! Validates the entries of a CronJob's `status.active`. Malformed entries are dropped, and entries that match none of
//! the CronJob's cached Jobs (its "children") are checked against the cache or the API server.

use std::collections::BTreeMap;
use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;

use super::children::{on_job_finished, own_run, run_of};
use super::inputs::Inputs;
use super::job_of;
use super::outcomes::{add_active, observe_gone, scheduled_time};
use super::outputs::Outputs;
use super::phase::{Flow, PhaseContext};
use super::upkeep::emit_upkeep;
use crate::model::{Job, ObjectReference, Uid};
use crate::reconcile::call::StepError;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};
use crate::schedule::quote;

/// Initializes `active` from the status of `base`. Entries without a name or a uid are dropped, because a GET
/// without a name would list all Jobs (rule `nameless-entry-dropped`).
pub(super) fn list_active(cx: &mut PhaseContext<'_, '_>) {
    let mut entries = cx.inputs.base.status.active.clone();
    // The status write that removed the entries of deleted Jobs may have failed.
    entries.retain(|entry| !cx.drafts.memory.writes.has_deleted(&entry.uid));
    if entries.iter().any(|entry| entry.name.is_empty()) {
        name_children(&cx.drafts.children, &mut entries);
    }
    let refers = |entry: &ObjectReference| !entry.name.is_empty() && !entry.uid.is_empty();
    let (entries, nameless): (Vec<_>, Vec<_>) = entries.into_iter().partition(refers);
    let is_corrected = entries != cx.inputs.base.status.active;
    cx.drafts.status.load_active(entries, is_corrected);
    for entry in nameless {
        report_stale_entry(cx.inputs, cx.outputs, (cx.inputs.profile.texts.gone_from_active)(&entry));
    }
}

/// Puts the Job of the last run back into `active` if no stored status records that run yet. The next write
/// advances `lastScheduleTime`. Without the entry, the run would then look finished, and the next leader could
/// start another one next to it.
pub(super) fn list_unrecorded(cx: &mut PhaseContext<'_, '_>) {
    let Some(at) = cx.drafts.memory.runs.unpersisted_active() else { return };
    let is_run = |job: &&Arc<Job>| job.finish.is_none() && run_of(cx.inputs, cx.drafts.memory, job) == Some(at);
    let unlisted = cx.drafts.children.iter().find(is_run).filter(|job| !cx.drafts.status.is_active(&job.uid)).cloned();
    if let Some(job) = unlisted {
        add_active(cx, &job, at);
    }
}

/// Fills in the name of each entry that has none, if a child has its uid. That Job exists, however the status
/// refers to it.
fn name_children(children: &[Arc<Job>], entries: &mut [ObjectReference]) {
    let names: BTreeMap<&Uid, &str> = children.iter().map(|job| (&job.uid, &*job.key.name)).collect();
    for entry in entries.iter_mut().filter(|entry| entry.name.is_empty()) {
        if let Some(name) = names.get(&entry.uid) {
            entry.name = (*name).into();
        }
    }
}

/// Checks whether the Job of an entry that matches no child still exists. Returns a GET if the cache cannot decide
/// that. No request is needed if the watch has shown that the Job is gone.
pub(super) fn check_reference(cx: &mut PhaseContext<'_, '_>, reference: &ObjectReference) -> Option<ReconcileRequest> {
    let key = cx.inputs.key_of(reference);
    let gets_live = cx.inputs.profile.gets_active_jobs_live;
    let cached = if gets_live { None } else { cx.drafts.memory.writes.job(cx.inputs.cache, &key) };
    if let Some(job) = cached.as_ref().filter(|job| job.uid == reference.uid) {
        end_if_disowned(cx, job);
        return None;
    }
    // A stale cache may lack the Job, or have an earlier Job with the same name (rule `late-cache-asks`). A cache
    // that does not report its version has to be trusted.
    let may_get = gets_live || cx.inputs.cache.version().is_some();
    if may_get && !cx.inputs.cache.knows_gone(&key, &reference.uid, &reference.resource_version) {
        return Some(ReconcileRequest::GetJob { key });
    }
    match cached.map(|job| job.uid.clone()) {
        None => drop_missing(cx, reference),
        Some(actual) => {
            report_stale_entry(
                cx.inputs,
                cx.outputs,
                format!(
                    "Active job reference {} points to a different UID (expected: {}, actual: {actual})",
                    quote(&reference.name),
                    reference.uid
                ),
            );
            observe_entry_gone(cx, reference);
            cx.drafts.status.drop_active(&reference.uid);
        }
    }
    None
}

/// Handles the GET of an entry's Job. The entry is dropped if the Job is gone, or if a Job with another uid has its
/// name (rule `same-name-other-uid`).
pub(super) fn on_referenced_job(
    cx: &mut PhaseContext<'_, '_>,
    reference: &ObjectReference,
    response: ReconcileResponse,
) -> Flow {
    let found = match job_of(response) {
        Ok(job) => Some(job),
        Err(failure) if failure.is_not_found() => None,
        // The Job exists but cannot be decoded. Its entry stays, and the reconcile goes on (rule
        // `unreadable-job-stays`).
        Err(failure) if failure.is_unreadable() => {
            cx.outputs.report_unreadable(failure);
            return Continue(());
        }
        Err(failure) => return Break(cx.outputs.fail(StepError::of(&failure))),
    };
    match found.filter(|job| job.uid == reference.uid) {
        Some(job) => end_if_disowned(cx, &job),
        None => drop_missing(cx, reference),
    }
    Continue(())
}

/// Rule `disowned-job-ends`: a run whose Job has lost its owner reference blocks other runs only until it finishes.
fn end_if_disowned(cx: &mut PhaseContext<'_, '_>, job: &Job) {
    let is_disowned = job.key.namespace == cx.inputs.base.key.namespace && !cx.inputs.controls(job);
    if let Some(finish) = job.finish.filter(|_| is_disowned && own_run(cx.inputs, cx.drafts.memory, job).is_some()) {
        on_job_finished(cx, job, finish);
    }
}

/// Records that the Job of an entry is gone. Returns whether the watch showed it finish before it was deleted.
pub(super) fn observe_entry_gone(cx: &mut PhaseContext<'_, '_>, reference: &ObjectReference) -> bool {
    scheduled_time(cx.inputs, cx.drafts, reference).is_some_and(|at| observe_gone(cx, at))
}

fn drop_missing(cx: &mut PhaseContext<'_, '_>, reference: &ObjectReference) {
    if !observe_entry_gone(cx, reference) {
        report_stale_entry(cx.inputs, cx.outputs, (cx.inputs.profile.texts.gone_from_active)(reference));
    }
    cx.drafts.status.drop_active(&reference.uid);
}

/// Emits the event for an entry that is dropped from `status.active`.
pub(super) fn report_stale_entry(inputs: &Inputs<'_>, outputs: &mut Outputs, message: String) {
    let (event_type, reason) = inputs.profile.texts.stale_entry;
    emit_upkeep(inputs, outputs, event_type, reason, message);
}

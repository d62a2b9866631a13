//! The result of a reconcile, including when to reconcile again.

use super::backlog::note_if_caught_up;
use super::phase::PhaseContext;
use crate::plan::PendingRuns;
use crate::reconcile::margins::WAKE_DELAY;
use crate::reconcile::request::ReconcileReport;

/// Takes the outcome out of `outputs`, and adds the times at which the CronJob needs another reconcile.
pub(super) fn report(cx: &mut PhaseContext<'_, '_>) -> ReconcileReport {
    note_if_caught_up(cx.drafts.memory, cx.outputs);
    let mut outcome = std::mem::take(&mut *cx.outputs.outcome);
    let pending_runs = cx.drafts.valid_pending_runs(cx.inputs);
    outcome.next_due = pending_runs.as_ref().and_then(PendingRuns::next_due);
    if cx.outputs.upstream_requeues && outcome.error.is_none() {
        let timer = outcome.next_due.and_then(|due| due.checked_add_signed(WAKE_DELAY));
        outcome.requeue = timer.map(|timer| timer.signed_duration_since(cx.inputs.now).to_std().unwrap_or_default());
    }
    let waiting =
        pending_runs.as_ref().filter(|pending_runs| !cx.inputs.base.spec.suspend && pending_runs.window().is_some());
    let expiry = waiting.and_then(|pending_runs| {
        pending_runs.deadline_of(pending_runs.candidate(&mut cx.drafts.budget)?)?.checked_add_signed(WAKE_DELAY)
    });
    let cleanup = cx.drafts.memory.cleanup.retry_at(outcome.left_over.as_ref(), cx.inputs.time);
    let retry = cx.drafts.memory.runs.journal.retry_at();
    let requeue_at = [cx.outputs.requeue_at, expiry, cleanup, retry].into_iter().flatten().min();
    ReconcileReport {
        outcome,
        validity: cx.outputs.validity,
        requeue_at,
        awaits_backlog_before: cx.outputs.awaits_backlog_before,
    }
}

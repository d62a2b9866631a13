//! The last requests of a CronJob's reconcile, which write the status and the run history annotation (rule
//! `run-history`). Where the API allows it, one status patch carries both.

use std::ops::ControlFlow::Continue;
use std::sync::Arc;

use chrono::TimeDelta;

use super::backlog::{fall_behind, has_delayed_next_run};
use super::coordination::settle_queue;
use super::cronjob_of;
use super::drafts::Drafts;
use super::gaps::{account_for_gap, advance_accounted};
use super::inputs::Inputs;
use super::observed::pass_write_gate;
use super::outputs::Outputs;
use super::owed::review_owed;
use super::phase::{Flow, Handoff, NewBase, Next, Phase, PhaseContext, Purpose};
use super::requested::{can_store_history, requests_are_stored};
use super::skips::skip_replaced_schedule;
use super::status::StatusDraft;
use crate::model::{ApiFailure, HISTORY_ANNOTATION, History, Role, StoredHistory};
use crate::plan::{CronJobObject, fingerprint};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::journal::{Journal, WritePause};
use crate::reconcile::memory::Memory;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// A shorter pause of the history is not worth a Warning: a few deployments in a row cause one.
const SHORTEST_REPORTED_PAUSE: TimeDelta = TimeDelta::minutes(1);

/// The last phase, in the state of its next step.
pub(super) enum Write {
    /// The run history, if it has owed times that the status would hide from the next leader.
    HistoryFirst(Arc<History>),
    /// That is written, and this is the CronJob to continue with.
    HistoryFirstWritten(Arc<CronJobObject>),
    /// The status, with the run history if the API allows that.
    StatusAndHistory(Arc<History>),
    Status,
    /// The status is written, and this is the CronJob to continue with.
    StatusWritten(Arc<CronJobObject>),
    /// Goes on to the run history, unless the next run has waited for the status write.
    AfterStatus,
    /// What no status write has carried.
    History,
    HistoryWritten(Arc<CronJobObject>),
    Done,
}

impl Write {
    pub(super) fn begin(cx: &mut PhaseContext<'_, '_>) -> Self {
        prepare_writes(cx.inputs, cx.drafts, cx.outputs);
        if !cx.drafts.status.is_changed() {
            return Self::History;
        }
        if cx.inputs.profile.status_takes_annotations {
            return history_snapshot(cx.inputs, cx.drafts).map_or(Self::Status, Self::StatusAndHistory);
        }
        if hides_passed_times(cx.inputs, cx.drafts) {
            return history_snapshot(cx.inputs, cx.drafts).map_or(Self::Status, Self::HistoryFirst);
        }
        Self::Status
    }
}

impl Phase for Write {
    fn advance(&mut self, cx: &mut PhaseContext<'_, '_>) -> Next {
        if matches!(self, Self::AfterStatus) {
            *self = if has_delayed_next_run(cx) { Self::Done } else { Self::History };
        }
        let request = match self {
            Self::HistoryFirst(history) => {
                Some(ReconcileRequest::PatchHistory { history: history.clone(), base: cx.inputs.base.cronjob.clone() })
            }
            Self::HistoryFirstWritten(cronjob) => {
                let base = NewBase::Written(cronjob.clone());
                *self = Self::Status;
                return Next::Rebase(base);
            }
            Self::StatusAndHistory(history) => Some(write_status(cx.inputs, &cx.drafts.status, Some(history.clone()))),
            Self::Status => Some(write_status(cx.inputs, &cx.drafts.status, None)),
            Self::History => write_history(cx),
            Self::StatusWritten(cronjob) => {
                let base = NewBase::Written(cronjob.clone());
                *self = Self::AfterStatus;
                return Next::Rebase(base);
            }
            Self::HistoryWritten(cronjob) => {
                let base = NewBase::Written(cronjob.clone());
                *self = Self::Done;
                return Next::Rebase(base);
            }
            Self::AfterStatus | Self::Done => None,
        };
        request.map_or(Next::Finished(Handoff::Nothing), Next::Request)
    }

    fn on_response(&mut self, cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) -> Flow {
        *self = match self {
            Self::HistoryFirst(_) => on_history_first_written(cx, response),
            Self::StatusAndHistory(_) => on_status_written(cx, true, response),
            Self::Status => on_status_written(cx, false, response),
            _ => on_history_written(cx.inputs, cx.drafts.memory, cx.outputs, response),
        };
        Continue(())
    }

    fn purpose(&self) -> Purpose<'_> {
        if matches!(self, Self::History) { Purpose::WriteHistory } else { Purpose::WriteStatus }
    }
}

fn prepare_writes(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>, outputs: &Outputs) {
    settle_queue(drafts, outputs);
    // In a burst thousands of reconciles wait here, so everything that only the decision needed is freed.
    drafts.children = Vec::new();
    // The CLI knows of a pause only from the stored history.
    let is_pause_stored = drafts.history().scheduling.paused == inputs.base.history.get().scheduling.paused;
    if !requests_are_stored(inputs, &drafts.memory.runs.journal) || !is_pause_stored {
        drafts.memory.runs.journal.edit_and_flush();
    }
    let runs = &drafts.memory.runs;
    if runs.unpersisted_active().is_some_and(|at| runs.needs_lookup(at)) {
        // The reconcile failed before it looked up the run's Job. Advancing `lastScheduleTime` without an entry in
        // `status.active` would make the run look finished.
        drafts.status.withhold_starts(&inputs.base.status);
    }
}

/// Whether the status moves `lastScheduleTime` beyond skipped times that the stored history lacks. The Job of a started
/// time shows that it is owed, but only the history shows that of a skipped one.
fn hides_passed_times(inputs: &Inputs<'_>, drafts: &Drafts<'_>) -> bool {
    let (stored, own) = (inputs.base.history.get(), drafts.history());
    own.log.owed.is_some()
        && drafts.status.last_schedule_time() > inputs.base.status.last_schedule_time
        && own.skipped_through(inputs.now)
            > stored.skipped_through(inputs.now).max(inputs.base.status.last_schedule_time)
}

/// Completes the owed times of the CronJob. The backlog of an edited schedule must be in the
/// same write as its cutoff, even if the reconcile has stopped early or the adoption has a lapse.
pub(super) fn store_debts(cx: &mut PhaseContext<'_, '_>) {
    if cx.drafts.history().log.owed.is_none() || cx.inputs.base.deleting {
        return;
    }
    if cx.inputs.role(cx.drafts.memory) != Role::Runs {
        account_for_gap(cx);
    }
    skip_replaced_schedule(cx);
    advance_accounted(cx);
    review_owed(cx);
}

/// Copies the cutoff from the last edit of the schedule into the run history.
pub(super) fn store_cutoff(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>) {
    let cutoff = drafts.memory.schedule.cutoff().map(|cutoff| (cutoff, fingerprint(&inputs.base)));
    let is_valid =
        || inputs.base.policy().errors.is_empty() && (cutoff.is_none() || drafts.valid_pending_runs(inputs).is_some());
    if inputs.role(drafts.memory) != Role::Runs || is_valid() {
        drafts.memory.runs.journal.set_cutoff(cutoff);
    }
    // This actor has seen every edit. An outdated fingerprint would make a reader of the history assume an edit
    // whose cutoff was not stored.
    let schedule = drafts.history().scheduling.observed_schedule.map(|_| fingerprint(&inputs.base));
    if schedule != drafts.history().scheduling.observed_schedule {
        drafts.memory.runs.journal.edit_and_flush().scheduling.observed_schedule = schedule;
    }
}

fn write_status(inputs: &Inputs<'_>, status: &StatusDraft, history: Option<Arc<History>>) -> ReconcileRequest {
    let status = status.to_status();
    ReconcileRequest::PatchStatus { base: inputs.base.cronjob.clone(), status, history }
}

/// Returns what to write next.
fn on_status_written(cx: &mut PhaseContext<'_, '_>, with_history: bool, response: ReconcileResponse) -> Write {
    match cronjob_of(response) {
        Ok(cronjob) => Write::StatusWritten(on_patched(cx.inputs, cx.drafts.memory, cx.outputs, cronjob, with_history)),
        // The annotation may be the cause, and must never keep the status from being written.
        Err(failure) if with_history && failure.is_permanent() => Write::Status,
        Err(failure) => on_status_unwritten(cx, &failure),
    }
}

fn on_history_first_written(cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) -> Write {
    match cronjob_of(response) {
        Ok(cronjob) => Write::HistoryFirstWritten(on_patched(cx.inputs, cx.drafts.memory, cx.outputs, cronjob, true)),
        Err(failure) if failure.is_permanent() => {
            on_history_rejected(cx.inputs, &mut cx.drafts.memory.runs.journal, cx.outputs, &failure.message);
            Write::Status
        }
        Err(failure) => on_status_unwritten(cx, &failure),
    }
}

/// Leaves the status to the next reconcile.
fn on_status_unwritten(cx: &mut PhaseContext<'_, '_>, failure: &ApiFailure) -> Write {
    on_patch_failed(cx.inputs, cx.drafts.memory, cx.outputs, failure);
    if failure.is_conflict() {
        cx.drafts.memory.conflicted = cx.inputs.cached_version();
    }
    cx.drafts.memory.writes.on_unwritten_success(cx.drafts.status.last_successful_time());
    if failure.is_withdrawn() {
        cx.outputs.requeue_by(Some(cx.inputs.time));
        return Write::Done;
    }
    let retry = if failure.is_conflict() { Retry::Conflict } else { Retry::Backoff };
    cx.outputs.outcome.error = Some(StepError { retry, ..StepError::of(failure) });
    Write::Done
}

/// Returns a patch for changes of the run history that no status write has carried.
fn write_history(cx: &mut PhaseContext<'_, '_>) -> Option<ReconcileRequest> {
    cx.drafts.memory.runs.journal.trim(History::KEPT);
    if !cx.drafts.memory.runs.journal.needs_write() {
        return None;
    }
    let history = history_snapshot(cx.inputs, cx.drafts)?;
    if cx.inputs.role(cx.drafts.memory) != Role::Runs && !pass_write_gate(cx.inputs, cx.drafts.memory, cx.outputs) {
        return None;
    }
    Some(ReconcileRequest::PatchHistory { history, base: cx.inputs.base.cronjob.clone() })
}

fn on_history_written(
    inputs: &Inputs<'_>,
    memory: &mut Memory,
    outputs: &mut Outputs,
    response: ReconcileResponse,
) -> Write {
    match cronjob_of(response) {
        Ok(cronjob) => return Write::HistoryWritten(on_patched(inputs, memory, outputs, cronjob, true)),
        Err(failure) if failure.is_permanent() => {
            on_history_rejected(inputs, &mut memory.runs.journal, outputs, &failure.message)
        }
        // After a conflict, the retry waits for the watch to deliver the newer version. A GET could delay the next run.
        Err(failure) => {
            on_patch_failed(inputs, memory, outputs, &failure);
            memory.runs.journal.pause_writes(WritePause::Failed, inputs.time);
        }
    }
    Write::Done
}

/// Returns a function that shrinks a run history to its size limit.
fn fitter(inputs: &Inputs<'_>) -> impl Fn(&mut History) + use<> {
    let (size, base) = (inputs.history_size, inputs.base.clone());
    move |history| {
        if let Some(size) = size {
            history.fit(|history| size(history, &base.uid));
        }
    }
}

fn history_snapshot(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>) -> Option<Arc<History>> {
    if !can_store_history(inputs, drafts.memory) || inputs.base.deleting {
        return None;
    }
    let next = drafts
        .effective_pending_runs(inputs)
        .filter(|_| !inputs.base.spec.suspend)
        .and_then(|pending_runs| pending_runs.next_run(&mut drafts.budget));
    let observed_schedule = (inputs.role(drafts.memory) == Role::Observes).then(|| fingerprint(&inputs.base));
    let (marked, fit) = (inputs.is_beside_built_in(), fitter(inputs));
    drafts.memory.runs.journal.snapshot(&inputs.base.key, next, marked, observed_schedule, fit)
}

/// Returns the CronJob to continue with.
fn on_patched(
    inputs: &Inputs<'_>,
    memory: &mut Memory,
    outputs: &mut Outputs,
    cronjob: Arc<CronJobObject>,
    with_history: bool,
) -> Arc<CronJobObject> {
    let fit = fitter(inputs);
    if with_history && !memory.runs.journal.on_written(&cronjob.history, inputs.now, fit) {
        on_history_rejected(inputs, &mut memory.runs.journal, outputs, "the API server or a webhook removed it");
    } else if with_history && let StoredHistory::Corrupt(error) = &inputs.base.history {
        outputs.warn("HistoryReset", format!("Replaced the unreadable annotation {HISTORY_ANNOTATION}: {error}"), None);
    }
    memory.on_written(&inputs.base, cronjob, inputs.now)
}

fn on_patch_failed(inputs: &Inputs<'_>, memory: &mut Memory, outputs: &mut Outputs, failure: &ApiFailure) {
    if failure.is_withdrawn() {
        fall_behind(inputs, memory, outputs);
    }
    if failure.is_not_found() {
        memory.on_gone(&inputs.base, inputs.now);
    } else if !failure.is_conflict() {
        memory.runs.journal.on_write_unconfirmed();
    }
}

/// Pauses the writes of a history that another client keeps overwriting. Some operators delete Jobs each time that
/// they repair a CronJob, so only one that we run and that has no owner is tried again soon.
pub(super) fn on_history_contested(inputs: &Inputs<'_>, memory: &mut Memory, outputs: &mut Outputs) {
    let may_retry_soon = inputs.role(memory) == Role::Runs && !inputs.base.has_owner;
    let pause = if may_retry_soon { WritePause::Contested } else { WritePause::Rejected };
    memory.runs.journal.pause_writes(pause, inputs.time);
    if memory.runs.journal.retry_delay() >= SHORTEST_REPORTED_PAUSE {
        warn_not_stored(outputs, "another client, such as an operator, keeps removing or replacing it");
    }
}

fn on_history_rejected(inputs: &Inputs<'_>, journal: &mut Journal, outputs: &mut Outputs, error: &str) {
    journal.pause_writes(WritePause::Rejected, inputs.time);
    warn_not_stored(outputs, error);
}

fn warn_not_stored(outputs: &mut Outputs, error: &str) {
    let message = format!("Cannot store the annotation {HISTORY_ANNOTATION}; scheduled runs are not affected: {error}");
    outputs.warn("HistoryNotStored", message, None);
}

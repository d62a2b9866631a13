//! Makes sure that a reconcile starts from a copy of the CronJob that is new enough, after a leader failover and after
//! a 409 Conflict.

use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;

use chrono::TimeDelta;

use super::cronjob_of;
use super::drafts::Drafts;
use super::inputs::Inputs;
use super::outputs::Outputs;
use super::phase::{Flow, Handoff, NewBase, Next, Phase, PhaseContext, Purpose, Stop};
use super::skips::skipped_through;
use crate::model::{Policy, Reason, WallTime, earlier_of, unix_minutes};
use crate::plan::{Budget, CronJobObject, PendingRuns};
use crate::reconcile::call::{Retry, StepError};
use crate::reconcile::ledger::Observation;
use crate::reconcile::memory::Memory;
use crate::reconcile::request::{Failover, ReconcileRequest, ReconcileResponse};
use crate::reconcile::writes::BELIEVED_FOR;

/// Number of recent scheduled times whose Jobs a new leader looks up.
const RECENT_LOOKUPS: usize = 3;

/// A CronJob with pending runs that is first reconciled later than this after a failover was resumed or created since.
const RECOVERED_WITHIN: TimeDelta = TimeDelta::minutes(1);

/// The first phase. It reads the CronJob from the API server if the cached copy may be too old.
pub(super) struct Recover {
    step: RecoverStep,
    /// The response to the last GET, until the driver has it.
    received: Option<Arc<CronJobObject>>,
    /// The same from then on, for the next phase.
    live: Option<Arc<CronJobObject>>,
}

#[derive(Clone, Copy)]
enum RecoverStep {
    ReadAfterFailover(Failover),
    /// Finds out which runs the previous leader may have started.
    CheckPreviousLeader(Failover),
    ReadAfterConflict,
    Done,
}

impl Recover {
    pub(super) fn begin(inputs: &Inputs<'_>, memory: &Memory) -> Self {
        let step = match inputs.failover {
            Some(failover) if !memory.recovered => RecoverStep::ReadAfterFailover(failover),
            _ => RecoverStep::ReadAfterConflict,
        };
        Self { step, received: None, live: None }
    }
}

impl Phase for Recover {
    fn advance(&mut self, cx: &mut PhaseContext<'_, '_>) -> Next {
        if let Some(live) = self.received.take() {
            self.live = Some(live.clone());
            return Next::Rebase(NewBase::Live(live));
        }
        loop {
            self.step = match self.step {
                RecoverStep::ReadAfterFailover(failover) => match recover(cx.inputs, cx.drafts, &failover) {
                    Some(request) => return Next::Request(request),
                    None => RecoverStep::ReadAfterConflict,
                },
                RecoverStep::CheckPreviousLeader(failover) => {
                    on_recovered(cx.inputs, cx.drafts, &failover);
                    RecoverStep::ReadAfterConflict
                }
                RecoverStep::ReadAfterConflict => match refresh(cx.inputs, cx.drafts.memory) {
                    Some(request) => return Next::Request(request),
                    None => RecoverStep::Done,
                },
                RecoverStep::Done => return Next::Finished(Handoff::Recovered { live: self.live.take() }),
            };
        }
    }

    fn on_response(&mut self, cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) -> Flow {
        self.received = Some(on_refreshed(cx.inputs, cx.drafts.memory, cx.outputs, response)?);
        self.step = match self.step {
            RecoverStep::ReadAfterFailover(failover) => RecoverStep::CheckPreviousLeader(failover),
            _ => RecoverStep::Done,
        };
        Continue(())
    }

    fn purpose(&self) -> Purpose<'_> {
        if matches!(self.step, RecoverStep::ReadAfterConflict) { Purpose::Refresh } else { Purpose::Decision }
    }
}

/// Returns a GET of the CronJob if the previous leader may have started and recorded a run that the cache still
/// shows as pending. This is checked once for each CronJob, as soon as it has such a run.
fn recover(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>, failover: &Failover) -> Option<ReconcileRequest> {
    // If its clock was ahead, the previous leader may also have started runs that are due after the failover.
    let latest = failover.at.checked_add_signed(BELIEVED_FOR).unwrap_or(failover.at);
    first_unrecorded(inputs, drafts, inputs.now.clamp(failover.at, latest))?;
    if !failover.cache_is_current {
        return Some(ReconcileRequest::GetCronJob { key: inputs.base.key.clone() });
    }
    on_recovered(inputs, drafts, failover);
    None
}

/// Records which missed runs the previous leader has already counted, and which runs need a lookup of their Job.
fn on_recovered(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>, failover: &Failover) {
    drafts.memory.recovered = true;
    let deadline = inputs.base.spec.starting_deadline_s.and_then(TimeDelta::try_seconds);
    let expired = failover.previous_renewal.zip(deadline).and_then(|(until, back)| until.checked_sub_signed(back));
    // The previous leader reports no missed run of a CronJob that it last saw suspended.
    let blocked = inputs.base.history.get().scheduling.blocked.as_ref();
    let expired = expired.filter(|_| blocked.is_none_or(|blocked| blocked.cause.reason != Reason::Suspended));
    if let Some(at) = expired.filter(|_| inputs.now.signed_duration_since(failover.at) <= RECOVERED_WITHIN) {
        // A run that has replaced a Job may have been within its longer deadline.
        let skipped = skipped_through(inputs, &drafts.memory.runs.journal);
        let replacing = drafts.history().scheduling.replacing.filter(|run| Some(*run) > skipped);
        let before_replacing = replacing.and_then(|run| run.checked_sub_signed(TimeDelta::minutes(1)));
        drafts.memory.runs.on_failover(earlier_of(at, before_replacing));
    }
    for at in possibly_started(inputs, drafts, failover.at) {
        drafts.memory.runs.note(at, Observation::Unconfirmed);
    }
}

/// The runs that the previous leader most likely started without recording them: the last few, and the first, which
/// under Forbid may have blocked all others. They matter if runs must not overlap or can be reported as missed.
fn possibly_started(inputs: &Inputs<'_>, drafts: &Drafts<'_>, until: WallTime) -> Vec<WallTime> {
    let (first, spec) = (first_unrecorded(inputs, drafts, until), &inputs.base.spec);
    if first.is_none()
        || spec.policy == Policy::Allow && inputs.base.policy.is_none() && spec.starting_deadline_s.is_none()
    {
        return Vec::new();
    }
    let newest = |until| pending_runs_until(inputs, drafts, until)?.newest();
    let minute_before = |at: &WallTime| WallTime::from_timestamp(unix_minutes(*at).saturating_mul(60) - 1, 0);
    let recent = std::iter::successors(newest(until), |at| newest(minute_before(at)?)).take(RECENT_LOOKUPS);
    let pending_runs = pending_runs_until(inputs, drafts, until);
    let oldest_owed = pending_runs.and_then(|pending_runs| pending_runs.oldest_to_catch_up(&mut Budget::full()));
    recent.chain(first).chain(oldest_owed).collect()
}

fn first_unrecorded(inputs: &Inputs<'_>, drafts: &Drafts<'_>, until: WallTime) -> Option<WallTime> {
    pending_runs_until(inputs, drafts, until)?.first_unrecorded().filter(|at| *at <= until)
}

fn pending_runs_until(inputs: &Inputs<'_>, drafts: &Drafts<'_>, until: WallTime) -> Option<PendingRuns> {
    Some(drafts.valid_pending_runs(inputs).filter(|_| !inputs.base.spec.suspend)?.until(until))
}

/// Returns a GET of the CronJob if the cache still has the version that caused a conflict. Reconciling that version
/// would repeat all requests and conflict again.
fn refresh(inputs: &Inputs<'_>, memory: &mut Memory) -> Option<ReconcileRequest> {
    memory.conflicted = memory.conflicted.filter(|version| Some(*version) == inputs.cached_version());
    memory.conflicted.is_some().then(|| ReconcileRequest::GetCronJob { key: inputs.base.key.clone() })
}

/// Returns the CronJob from the API server to continue with. The reconcile ends if there is none.
fn on_refreshed(
    inputs: &Inputs<'_>,
    memory: &mut Memory,
    outputs: &mut Outputs,
    response: ReconcileResponse,
) -> Flow<Arc<CronJobObject>> {
    match cronjob_of(response) {
        Ok(live) if live.uid == inputs.base.uid => {
            memory.conflicted = None;
            return Continue(memory.on_live(&inputs.cached, live, inputs.now));
        }
        Err(failure) if failure.is_conflict() => {
            outputs.outcome.error =
                Some(StepError { text: failure.message, retry: Retry::Conflict, retry_after: None });
        }
        Err(failure) if !failure.is_not_found() => outputs.outcome.error = Some(StepError::of(&failure)),
        _ => memory.on_gone(&inputs.base, inputs.now),
    }
    Break(Stop::Everything)
}

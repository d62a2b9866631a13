//! The reconcile of an observed CronJob: one that another controller runs, and whose run history this one records.
//!
//! Each write to the CronJob enqueues it in the other controller, and makes that controller's next status write
//! conflict. If it has just created a Job, it then never records that Job. If its Job was rejected, it retries and
//! doubles its backoff. So a gate delays the write of the run history while the other controller has something to write
//! (rule `observer-waits`). If a Job goes unrecorded all the same, this controller adds it to the status (rule
//! `lost-job-recorded`).

use std::collections::VecDeque;
use std::ops::ControlFlow::Continue;
use std::sync::Arc;

use chrono::{SubsecRound, TimeDelta};

use super::dry_run::{UpstreamWrite, upstream_write};
use super::inputs::Inputs;
use super::outputs::Outputs;
use super::phase::{Flow, Handoff, NewBase, Next, Phase, PhaseContext, Purpose};
use super::problems::report_problems;
use super::{Settings, cronjob_of};
use crate::model::{EventType, Job, Role, WallTime};
use crate::plan::CronJobObject;
use crate::reconcile::journal::Journal;
use crate::reconcile::memory::Memory;
use crate::reconcile::request::{CronJobValidity, ReconcileRequest, ReconcileResponse};
use crate::reconcile::unrecorded::{lost_run, record_run, scheduled_run};

/// How far ahead the gate predicts the other controller's writes. A write of ours that takes longer is cancelled.
pub(super) const HORIZON: TimeDelta = TimeDelta::seconds(10);
/// The longest wait for the other controller to update the status or delete an old Job. That may never happen, as when
/// an admission policy rejects it, and a conflict only makes the controller repeat it.
const UPKEEP_WITHIN: TimeDelta = TimeDelta::minutes(1);
/// When to check a closed gate again. It can open without a watch event, such as at a starting deadline.
const TRY_AGAIN_AFTER: TimeDelta = TimeDelta::minutes(1);
/// How long the other controller gets to record a Job that the watch has shown. `creationTimestamp` is no measure of
/// that, because it precedes admission.
const RECORDED_WITHIN: TimeDelta = TimeDelta::seconds(2);

/// What the gate of one CronJob keeps between reconciles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::reconcile) struct GateState {
    /// Since when a write has waited only for the other controller's upkeep (a status update or a deletion).
    upkeep_since: Option<WallTime>,
    /// When the run history was last sent.
    sent_at: Option<WallTime>,
    /// The newest scheduled run that had a Job then.
    newest_run: Option<WallTime>,
    /// Since when a Job that has appeared after that write has been unrecorded.
    unrecorded_since: Option<WallTime>,
}

/// The phase that adds Jobs to the status of a CronJob that another controller runs, which lacks them because of us.
pub(super) struct RecordLost {
    jobs: VecDeque<Arc<Job>>,
    /// The response to the last patch, until the driver has it.
    patched: Option<Arc<CronJobObject>>,
}

impl RecordLost {
    pub(super) fn begin(inputs: &Inputs<'_>, memory: &mut Memory, outputs: &mut Outputs) -> Self {
        let lost = if inputs.role(memory) == Role::Observes { lost_job(inputs, memory, outputs) } else { None };
        Self { jobs: inputs.left_behind.iter().cloned().chain(lost).collect(), patched: None }
    }
}

impl Phase for RecordLost {
    fn advance(&mut self, cx: &mut PhaseContext<'_, '_>) -> Next {
        if let Some(cronjob) = self.patched.take() {
            return Next::Rebase(NewBase::Live(cronjob));
        }
        while let Some(job) = self.jobs.front() {
            if let Some(request) = record_lost(cx.inputs, job) {
                return Next::Request(request);
            }
            self.jobs.pop_front();
        }
        Next::Finished(Handoff::Nothing)
    }

    fn on_response(&mut self, cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) -> Flow {
        if let Some(job) = self.jobs.pop_front() {
            self.patched = on_lost_recorded(cx, &job, response);
        }
        Continue(())
    }

    fn purpose(&self) -> Purpose<'_> {
        Purpose::RecordLost
    }
}

/// Prepares the reconcile of an observed CronJob. It starts no run, and only lets the monitor update the run history.
pub(super) fn observe_only(cx: &mut PhaseContext<'_, '_>) {
    report_problems(cx);
    cx.drafts.memory.runs.forget_open();
    cx.outputs.validity = CronJobValidity::Valid;
    cx.drafts.status.load_active(cx.inputs.base.status.active.clone(), false);
    if cx.drafts.history().scheduling.observed.is_none_or(|since| since > cx.inputs.now) {
        let since = observation_start(cx.inputs, &cx.drafts.memory.runs.journal);
        let history = cx.drafts.memory.runs.journal.edit_and_flush();
        (history.scheduling.observed, history.scheduling.paused) = (Some(since), None);
    }
}

/// The time after which the scheduled runs are recorded. A CronJob may be released while a run waits for an active
/// Job. That run has no outcome yet, so the record continues from the last run that started.
fn observation_start(inputs: &Inputs<'_>, journal: &Journal) -> WallTime {
    let now = inputs.now.trunc_subsecs(0);
    // The runs that a lapse has cost are recorded too, unless a policy may have skipped them anyway.
    if let Some(lapsed) = journal.history().scheduling.lapsed
        && inputs.base.status.last_schedule_time <= Some(lapsed)
        && !inputs.base.policy().is_set
    {
        return lapsed.min(now);
    }
    let blocked = journal.history().scheduling.blocked.as_ref();
    let has_waiting_run = blocked.is_some_and(|blocked| blocked.cause.reason.is_concurrency());
    match inputs.base.status.last_schedule_time {
        Some(last_run) if has_waiting_run => last_run.min(now),
        _ => now,
    }
}

/// Whether the run history may be written now. The write is conditional on the version of the CronJob that is
/// checked here.
pub(super) fn pass_write_gate(inputs: &Inputs<'_>, memory: &mut Memory, outputs: &mut Outputs) -> bool {
    let (settings, now) = (Settings { flavor: inputs.profile.flavor, local_zone: inputs.local }, inputs.time);
    let expected = upstream_write(settings, &inputs.base, inputs.cache, now, now + HORIZON);
    let newest_run = scheduled_children(inputs).map(|(at, _)| at).max();
    let gate = memory.gate.get_or_insert_default();
    let upkeep_since = gate.upkeep_since.take().unwrap_or(now).min(now);
    let closed_until = match expected {
        UpstreamWrite::Nothing => None,
        UpstreamWrite::Run => Some(now + TRY_AGAIN_AFTER),
        UpstreamWrite::Upkeep if now - upkeep_since >= UPKEEP_WITHIN => None,
        UpstreamWrite::Upkeep => {
            gate.upkeep_since = Some(upkeep_since);
            Some(upkeep_since + UPKEEP_WITHIN)
        }
    };
    if closed_until.is_none() {
        gate.sent_at = Some(now);
        if gate.unrecorded_since.is_none() {
            gate.newest_run = newest_run;
        }
    }
    outputs.requeue_by(closed_until);
    closed_until.is_none()
}

/// The Jobs of the scheduled runs, each with its scheduled time.
fn scheduled_children(inputs: &Inputs<'_>) -> impl Iterator<Item = (WallTime, Arc<Job>)> {
    let jobs = inputs.cache.children(&inputs.base.uid).into_iter();
    let children = jobs.filter(|job| inputs.is_child(job));
    children.filter_map(|job| Some((scheduled_run(&inputs.base, &job)?, job)))
}

/// A scheduled Job that has appeared after our last write, and that the other controller has failed to record.
fn lost_job(inputs: &Inputs<'_>, memory: &mut Memory, outputs: &mut Outputs) -> Option<Arc<Job>> {
    let gate = memory.gate.as_ref()?;
    // A create that began later was decided on a version of the CronJob that includes our write.
    let latest_creation = Some(gate.sent_at? + HORIZON * 2);
    let known_through = gate.newest_run.max(inputs.base.status.last_schedule_time);
    let is_lost = |(at, job): &(WallTime, Arc<Job>)| Some(*at) > known_through && job.creation_time <= latest_creation;
    let lost = scheduled_children(inputs).find(is_lost);
    let gate = memory.gate.as_mut()?;
    let since = gate.unrecorded_since.take().unwrap_or(inputs.now).min(inputs.now);
    let (_, job) = lost?;
    gate.unrecorded_since = Some(since);
    if inputs.now >= since + RECORDED_WITHIN {
        return Some(job);
    }
    outputs.requeue_by(Some(since + RECORDED_WITHIN));
    None
}

/// The status patch that records `job`. It does not wait at the gate, because without it the next run may overlap
/// `job`.
fn record_lost(inputs: &Inputs<'_>, job: &Job) -> Option<ReconcileRequest> {
    let mut status = inputs.base.status.clone();
    let at = lost_run(&inputs.base, job)?;
    record_run(&mut status, inputs.profile.flavor, job, at);
    Some(ReconcileRequest::PatchStatus { base: inputs.base.cronjob.clone(), status, history: None })
}

/// Returns the CronJob to continue with, if the patch has succeeded.
fn on_lost_recorded(
    cx: &mut PhaseContext<'_, '_>,
    job: &Job,
    response: ReconcileResponse,
) -> Option<Arc<CronJobObject>> {
    let lost = format!("Job {}, which its controller did not record", job.key.name);
    match cronjob_of(response) {
        Ok(cronjob) => {
            cx.outputs.emit(EventType::Normal, "RecordedJob", format!("Added to the status: {lost}"));
            let newer = cx.drafts.memory.on_written(&cx.inputs.base, cronjob, cx.inputs.now);
            cx.drafts.status.load_active(newer.status.active.clone(), false);
            return Some(newer);
        }
        Err(failure) if failure.is_permanent() => {
            cx.drafts.memory.gate = None;
            cx.outputs.warn("FailedRecordJob", format!("Cannot add to the status: {lost}: {}", failure.brief()), None);
        }
        Err(_) => cx.outputs.requeue_by(Some(cx.inputs.time + RECORDED_WITHIN)),
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{CronJobSelector, Flavor};
    use crate::reconcile::fixtures::{Scenario, at, run};
    use crate::reconcile::request::Context;
    use crate::reconcile::step::Reconcile;
    use crate::schedule::Zone;

    /// The first request of a reconcile, `after_s` seconds after the run was due.
    fn first_request(scenario: &Scenario, memory: &mut Memory, after_s: i64) -> Option<ReconcileRequest> {
        let settings = Settings { flavor: scenario.flavor, local_zone: Zone::UTC };
        let context = Context { selector: CronJobSelector::MANAGED, writes_history: true, ..Context::default() };
        let cronjob = Arc::new(CronJobObject::plain(Arc::new(scenario.cronjob.clone())));
        let now = at(0) + TimeDelta::seconds(after_s);
        Reconcile::begin(settings, context, cronjob, scenario, memory, now).next_request(None)
    }

    #[test]
    fn a_job_that_was_in_admission_during_our_write_is_recorded_two_seconds_after_it_appears() {
        let (mut scenario, mut memory) = (Scenario::new(Flavor::Kubernetes, 0), Memory::default());
        scenario.cronjob.spec.starting_deadline_s = Some(10);
        let write = first_request(&scenario, &mut memory, 20);
        assert!(matches!(write, Some(ReconcileRequest::PatchHistory { .. })), "{write:?}");

        scenario.jobs = vec![Job { creation_time: Some(at(0)), ..run(Flavor::Kubernetes, 0) }];
        let recorded = |request| match request {
            Some(ReconcileRequest::PatchStatus { status, .. }) => status.last_schedule_time,
            _ => None,
        };
        assert_eq!(recorded(first_request(&scenario, &mut memory, 28)), None);
        assert_eq!(recorded(first_request(&scenario, &mut memory, 30)), Some(at(0)));
    }
}

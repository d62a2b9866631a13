//! Loads a copy of the CronJob into a reconcile: the one that it begins with, or a newer one that a phase returns.

use std::sync::Arc;

use chrono::SubsecRound;

use super::drafts::Drafts;
use super::gaps::account_for_unseen_edit;
use super::inputs::Inputs;
use super::outputs::Outputs;
use super::persist::on_history_contested;
use super::phase::{NewBase, PhaseContext};
use crate::model::{Role, Unaddressed};
use crate::plan::{CronJobObject, Plan};
use crate::reconcile::memory::Memory;

/// Completes the plan of the copy that the reconcile begins with, and starts the drafts from that copy.
pub(super) fn load_first(inputs: &mut Inputs<'_>, drafts: &mut Drafts<'_>, outputs: &mut Outputs) {
    check_chain(inputs, drafts);
    load_drafts(&mut PhaseContext { inputs, drafts, outputs });
    keep_jitter(&mut inputs.plan, drafts.memory);
}

/// Continues with a newer copy.
pub(super) fn load_newer(inputs: &mut Inputs<'_>, drafts: &mut Drafts<'_>, outputs: &mut Outputs, base: NewBase) {
    match base {
        NewBase::Written(cronjob) => replan(inputs, drafts, cronjob),
        NewBase::Live(cronjob) => {
            replan(inputs, drafts, cronjob);
            load_drafts(&mut PhaseContext { inputs, drafts, outputs });
            keep_jitter(&mut inputs.plan, drafts.memory);
        }
    }
}

fn replan(inputs: &mut Inputs<'_>, drafts: &Drafts<'_>, base: Arc<CronJobObject>) {
    inputs.set_base(base);
    check_chain(inputs, drafts);
    keep_jitter(&mut inputs.plan, drafts.memory);
}

/// Makes a missing upstream or a cycle an error of the plan.
fn check_chain(inputs: &mut Inputs<'_>, drafts: &Drafts<'_>) {
    if let Some(broken) = drafts.coordinator.as_ref().and_then(|coordinator| coordinator.broken_chain(&inputs.base)) {
        inputs.plan.set_broken_chain(&broken);
    }
}

fn keep_jitter(plan: &mut Plan, memory: &Memory) {
    if let Some((former, until)) = memory.schedule.former_jitter() {
        plan.keep_jitter(former, until);
    }
}

/// Loads the status times, the stored run history and the schedule of `base`.
fn load_drafts(cx: &mut PhaseContext<'_, '_>) {
    let Inputs { base, cached, local, now, .. } = cx.inputs;
    if cx.drafts.memory.runs.journal.is_contested(&base.history, *now) {
        on_history_contested(cx.inputs, cx.drafts.memory, cx.outputs);
    }
    if cx.drafts.memory.schedule.is_new()
        && cx.inputs.role(cx.drafts.memory) == Role::Observes
        && let Some(cutoff) = base.unstored_edit(*now)
    {
        cx.drafts.memory.set_cutoff(Some(cutoff));
    }
    let (runs, schedule) = (&mut cx.drafts.memory.runs, &mut cx.drafts.memory.schedule);
    if cx.inputs.reads_history && runs.journal.load(&base.history) {
        schedule.restore(base, runs.journal.history().scheduling.cutoff, *local);
    }
    if let Some(route) = &cx.inputs.route
        && runs.journal.history().reports.unaddressed != Unaddressed::NONE
    {
        runs.journal.edit_lazily().reports.address(route, now.trunc_subsecs(0));
    }
    runs.forget_future(*now, base.status.last_schedule_time);
    if schedule.is_new() {
        account_for_unseen_edit(cx);
    }
    let schedule = &mut cx.drafts.memory.schedule;
    if schedule.is_new() && !Arc::ptr_eq(cached, base) {
        schedule.follow(cached, cx.inputs.edit.as_deref(), *local, *now);
    }
    schedule.follow(base, cx.inputs.edit.as_deref(), *local, *now);
    cx.drafts.status.load_times(&base.status);
}

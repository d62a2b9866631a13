//! Emits Warning events for the problems in a CronJob's configuration that a user has to fix, such as invalid
//! annotations.

use std::hash::BuildHasher;

use chrono::TimeDelta;
use rustc_hash::FxBuildHasher;

use super::admission::at_capacity;
use super::coordination::{limit_conflict, request_obstacle};
use super::drafts::Drafts;
use super::inputs::Inputs;
use super::phase::PhaseContext;
use super::requested::can_store_history;
use crate::model::{Adoption, Role, RunRequestProgress};
use crate::plan::{PREFIX, PolicyProblem, ProblemKind};
use crate::reconcile::edits::ScheduleState;
use crate::reconcile::ledger::RunLedger;
use crate::reconcile::request::CronJobValidity;

/// Events expire after an hour, so a problem that lasts is reported again.
const REPEAT: TimeDelta = TimeDelta::minutes(50);
const MOST_WARNINGS: usize = 5;

/// Leaves the CronJob to the built-in controller, and forgets its runs, whose state would become outdated.
pub(super) fn ignore_cronjob(cx: &mut PhaseContext<'_, '_>) {
    report_problems(cx);
    (cx.drafts.memory.runs, cx.drafts.memory.schedule) = (RunLedger::default(), ScheduleState::default());
    cx.outputs.validity = CronJobValidity::Valid;
}

/// Emits the Warnings if the problems have changed, or if they were last emitted in an earlier [`REPEAT`] period.
pub(super) fn report_problems(cx: &mut PhaseContext<'_, '_>) {
    let mut problems = find_problems(cx.inputs, cx.drafts);
    for (id, upstream) in &cx.outputs.awaiting_upstream {
        problems.push(("RequestWaiting", format!("{PREFIX}run.{id} waits for CronJob {upstream} to succeed")));
    }
    if cx.inputs.role(cx.drafts.memory) != Role::Ignores {
        let unknown = cx.inputs.unknown_receivers.iter().take(MOST_WARNINGS);
        problems.extend(unknown.map(|message| ("UnknownReceiver", message.clone())));
    }
    if problems.is_empty() {
        cx.drafts.memory.reported_problems = 0;
        return;
    }
    cx.outputs.requeue_by(cx.inputs.now.checked_add_signed(REPEAT));
    let age = cx.inputs.now.signed_duration_since(cx.inputs.base.creation_time.unwrap_or_default());
    let mark = (FxBuildHasher.hash_one((&problems, age.num_seconds() / REPEAT.num_seconds())) as u16).max(1);
    if std::mem::replace(&mut cx.drafts.memory.reported_problems, mark) != mark {
        problems.into_iter().for_each(|(reason, message)| cx.outputs.warn(reason, message, None));
    }
}

/// The reason and message of the event for each problem.
fn find_problems(inputs: &Inputs<'_>, drafts: &Drafts<'_>) -> Vec<(&'static str, String)> {
    if inputs.role(drafts.memory) != Role::Runs {
        let ignores = inputs.base.policy().is_set && inputs.base.adoption == Adoption::LabelOnly;
        let effect = if ignores { ". Until then its policy annotations, including any pause, are ignored" } else { "" };
        let half = inputs.base.adoption.problem().map(|text| ("HalfAdopted", text + effect));
        let warnings = inputs
            .base
            .policy()
            .warnings
            .iter()
            .filter(|problem| inputs.role(drafts.memory) == Role::Observes && problem.is_about_notifications());
        return half.into_iter().chain(warnings.take(MOST_WARNINGS).map(warning)).collect();
    }
    let (policy, history) = (inputs.base.policy(), drafts.history());
    let errors =
        inputs.plan.errors().map(|error| ("InvalidAnnotation", format!("No run starts until this is fixed: {error}")));
    let warnings = inputs.plan.warnings().take(MOST_WARNINGS).map(|problem| warning(&problem));
    let mut problems: Vec<_> = errors.chain(warnings).chain(limit_conflict(inputs, drafts)).collect();
    if inputs.base.needs_every_time() && !inputs.reads_history {
        let effect = "a time without a success is not reported, and no dependent waits for it";
        let message = format!("{PREFIX}missed-runs is all, but the controller has --run-history=false. So {effect}");
        problems.push(("HistoryNotStored", message));
    }
    if history.scheduling.paused.is_some() {
        let message = format!(
            "Paused by {PREFIX}pause-after-failures. To resume, set the annotation {PREFIX}resume to a new value"
        );
        problems.push(("PausedAfterFailures", message));
    }
    for request in &policy.requests {
        if history.progress(&request.id).is_some_and(|progress| progress.done && progress.hash != request.hash) {
            let message = format!("{PREFIX}run.{} is ignored: this id was used before; use a new one", request.id);
            problems.push(("IgnoredAnnotation", message));
        }
    }
    let obstacle = match can_store_history(inputs, drafts.memory) {
        true => (at_capacity(inputs, &drafts.status)
            .and_then(|cause| Some(format!("Job {} is active", cause.job_name?))))
        .or_else(|| request_obstacle(inputs, drafts)),
        false => Some("it needs the run history, which is turned off or cannot be stored".to_owned()),
    };
    let is_unstarted = |id| history.progress(id).is_none_or(RunRequestProgress::is_only_accepted);
    let waiting = policy.requests.iter().filter(|request| !request.is_cancelled && is_unstarted(&request.id));
    let message = |id| Some(("RequestWaiting", format!("{PREFIX}run.{id} has not started: {}", obstacle.as_ref()?)));
    problems.extend(waiting.filter_map(|request| message(&request.id)));
    problems
}

fn warning(problem: &PolicyProblem) -> (&'static str, String) {
    let reason = match problem.kind {
        ProblemKind::Doubtful => "AmbiguousAnnotation",
        ProblemKind::IncompleteCalendar(_) | ProblemKind::WorkingDay(_) => "IncompleteCalendar",
        ProblemKind::EndingCalendar(_) => "CalendarEnds",
        _ => "IgnoredAnnotation",
    };
    (reason, problem.to_string())
}

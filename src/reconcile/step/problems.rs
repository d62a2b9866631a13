//! Emits Warning events for the problems in a CronJob's configuration that a user has to fix, such as invalid
//! annotations.

use std::hash::BuildHasher;

use chrono::TimeDelta;
use rustc_hash::FxBuildHasher;

use super::ReconcileState;
use crate::model::{Adoption, Role};
use crate::plan::{PREFIX, PolicyProblem, ProblemKind};
use crate::reconcile::edits::ScheduleState;
use crate::reconcile::ledger::RunLedger;
use crate::reconcile::request::CronJobValidity;

/// Events expire after an hour, so a problem that lasts is reported again.
const REPEAT: TimeDelta = TimeDelta::minutes(50);
const MOST_WARNINGS: usize = 5;

impl ReconcileState<'_> {
    /// Leaves the CronJob to the built-in controller, and forgets its runs, whose state would become outdated.
    pub(super) fn ignore_cronjob(&mut self) {
        self.report_problems();
        (self.memory.runs, self.memory.schedule) = (RunLedger::default(), ScheduleState::default());
        self.validity = CronJobValidity::Valid;
    }

    /// Emits the Warnings if the problems have changed, or if they were last emitted in an earlier [`REPEAT`] period.
    pub(super) fn report_problems(&mut self) {
        let mut problems = self.problems();
        let unknown = std::mem::take(&mut self.unknown_receivers);
        if self.role() != Role::Ignores {
            problems.extend(unknown.into_iter().take(MOST_WARNINGS).map(|message| ("UnknownReceiver", message)));
        }
        if problems.is_empty() {
            self.memory.reported_problems = 0;
            return;
        }
        self.requeue_by(self.now.checked_add_signed(REPEAT));
        let age = self.now.signed_duration_since(self.base.creation_time.unwrap_or_default());
        let mark = (FxBuildHasher.hash_one((&problems, age.num_seconds() / REPEAT.num_seconds())) as u16).max(1);
        if std::mem::replace(&mut self.memory.reported_problems, mark) != mark {
            problems.into_iter().for_each(|(reason, message)| self.warn(reason, message, None));
        }
    }

    /// The reason and message of the event for each problem.
    fn problems(&self) -> Vec<(&'static str, String)> {
        if self.role() != Role::Runs {
            let ignores = self.base.policy().is_set && self.base.adoption == Adoption::LabelOnly;
            let effect =
                if ignores { ". Until then its policy annotations, including any pause, are ignored" } else { "" };
            let half = self.base.adoption.problem().map(|text| ("HalfAdopted", text + effect));
            let warnings = self
                .base
                .policy()
                .warnings
                .iter()
                .filter(|problem| self.role() == Role::Observes && problem.is_about_notifications());
            return half.into_iter().chain(warnings.take(MOST_WARNINGS).map(warning)).collect();
        }
        let (policy, history) = (self.base.policy(), self.memory.runs.journal.history());
        let errors = self
            .plan
            .errors()
            .map(|error| ("InvalidAnnotation", format!("No run starts until this is fixed: {error}")));
        let warnings = self.plan.warnings().take(MOST_WARNINGS).map(|problem| warning(&problem));
        let mut problems: Vec<_> = errors.chain(warnings).chain(self.limit_conflict()).collect();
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
        let obstacle = match self.can_store_history() {
            true => (self.at_capacity().and_then(|cause| Some(format!("Job {} is active", cause.job?))))
                .or_else(|| self.request_obstacle()),
            false => Some("it needs the run history, which is turned off or cannot be stored".to_owned()),
        };
        let waiting = policy.requests.iter().filter(|request| history.progress(&request.id).is_none());
        let message =
            |id| Some(("RequestWaiting", format!("{PREFIX}run.{id} has not started: {}", obstacle.as_ref()?)));
        problems.extend(waiting.filter_map(|request| message(&request.id)));
        problems
    }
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

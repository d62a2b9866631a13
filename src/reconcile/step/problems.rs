//! Whether a CronJob is ours to run, and the problems in its configuration that users have to fix.

use std::hash::BuildHasher;

use chrono::TimeDelta;
use rustc_hash::FxBuildHasher;

use super::Reconcile;
use crate::model::Adoption;
use crate::plan::{PREFIX, Problem, ProblemKind};
use crate::reconcile::edits::ScheduleState;
use crate::reconcile::ledger::RunLedger;
use crate::reconcile::request::Validity;

/// Events expire after an hour, so a problem that lasts is reported again.
const REPEAT: TimeDelta = TimeDelta::minutes(50);
const MOST_WARNINGS: usize = 5;

impl Reconcile<'_> {
    pub(super) fn is_ours(&self) -> bool {
        !self.beside_built_in || self.base.adoption == Adoption::Marked && !self.adopts_none
    }

    /// Leaves the CronJob to the built-in controller. What this actor knows of its runs would become outdated.
    pub(super) fn let_go(&mut self) {
        self.report_problems();
        (self.memory.runs, self.memory.schedule) = (RunLedger::default(), ScheduleState::default());
        self.validity = Validity::Valid;
        self.todo.clear();
    }

    pub(super) fn report_problems(&mut self) {
        let mut problems = self.problems();
        let witness = self.witness.as_ref().filter(|_| self.is_ours() || self.is_observed());
        let unknown = witness.map(|witness| witness.unknown_receivers(&self.base)).unwrap_or_default();
        problems.extend(unknown.into_iter().take(MOST_WARNINGS).map(|message| ("UnknownReceiver", message)));
        if problems.is_empty() {
            self.memory.reported_problems = 0;
            return;
        }
        self.revisit(self.now.checked_add_signed(REPEAT));
        let age = self.now.signed_duration_since(self.base.creation_time.unwrap_or_default());
        let mark = (FxBuildHasher.hash_one((&problems, age.num_seconds() / REPEAT.num_seconds())) as u16).max(1);
        if std::mem::replace(&mut self.memory.reported_problems, mark) != mark {
            problems.into_iter().for_each(|(reason, message)| self.warn(reason, message, None));
        }
    }

    /// Event reasons and messages.
    fn problems(&self) -> Vec<(&'static str, String)> {
        if !self.is_ours() {
            let ignores = self.base.policy().is_set && self.base.adoption == Adoption::LabelOnly;
            let effect =
                if ignores { ". Until then its policy annotations, including any pause, are ignored" } else { "" };
            let half = self.base.adoption.problem().map(|text| ("HalfAdopted", text + effect));
            let warnings =
                self.base.policy().warnings.iter().filter(|it| self.is_observed() && it.is_about_notifications());
            return half.into_iter().chain(warnings.take(MOST_WARNINGS).map(warning)).collect();
        }
        let (policy, history) = (self.base.policy(), self.memory.runs.journal.history());
        let errors = self
            .plan
            .errors()
            .map(|error| ("InvalidAnnotation", format!("No run starts until this is fixed: {error}")));
        let warnings = self.plan.warnings().take(MOST_WARNINGS).map(|it| warning(&it));
        let mut problems: Vec<_> = errors.chain(warnings).chain(self.limit_conflict()).collect();
        if history.paused.is_some() {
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

fn warning(problem: &Problem) -> (&'static str, String) {
    let reason = match problem.kind {
        ProblemKind::Doubtful => "AmbiguousAnnotation",
        ProblemKind::IncompleteCalendar(_) | ProblemKind::WorkingDay(_) => "IncompleteCalendar",
        ProblemKind::EndingCalendar(_) => "CalendarEnds",
        _ => "IgnoredAnnotation",
    };
    (reason, problem.to_string())
}

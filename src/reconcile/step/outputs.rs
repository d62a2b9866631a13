//! [`Outputs`], what a reconcile collects for its caller.

use std::sync::Arc;

use super::phase::Stop;
use crate::model::{ApiFailure, EventContent, EventType, RunResult, WallTime, unix_minutes};
use crate::reconcile::call::{Outcome, StepError};
use crate::reconcile::request::{CronJobValidity, Notice};
use crate::schedule::{COUNTED, MissedCount};

/// What the phases report. `report.rs` turns it into the result of the reconcile.
#[derive(Default)]
pub(super) struct Outputs {
    pub(super) outcome: Box<Outcome>,
    /// For the monitor.
    pub(super) notices: Vec<Notice>,
    pub(super) validity: CronJobValidity,
    /// When to reconcile again for work that has to wait.
    pub(super) requeue_at: Option<WallTime>,
    /// Set if a run waits for the Job controller to finish the reconciles that were queued before this time.
    pub(super) awaits_backlog_before: Option<WallTime>,
    /// The id of each backfill that waits for an upstream, and the name of that upstream.
    pub(super) awaiting_upstream: Vec<(Arc<str>, Arc<str>)>,
    /// Whether a write was left to a later reconcile.
    pub(super) has_put_off: bool,
    /// Whether the upstream controller would requeue the CronJob for its next scheduled time.
    pub(super) upstream_requeues: bool,
}

impl Outputs {
    /// Stops deciding, with an error. Changes to the status are still written (rule `status-always-written`).
    pub(super) fn fail(&mut self, error: StepError) -> Stop {
        self.outcome.error = Some(error);
        Stop::Deciding
    }

    /// [`Stop::Deciding`], for cases in which upstream requeues for the next scheduled time. We requeue in any case.
    pub(super) fn stop_with_timer(&mut self) -> Stop {
        self.upstream_requeues = true;
        Stop::Deciding
    }

    /// Requests another reconcile no later than `at`.
    pub(super) fn requeue_by(&mut self, at: Option<WallTime>) {
        self.requeue_at = self.requeue_at.into_iter().chain(at).min();
    }

    pub(super) fn emit(&mut self, event_type: EventType, reason: &'static str, message: String) {
        self.outcome.events.push(EventContent { event_type, reason, message, due_minutes: None });
    }

    pub(super) fn emit_for_run(&mut self, event_type: EventType, reason: &'static str, message: String, at: WallTime) {
        let due_minutes = Some(unix_minutes(at));
        self.outcome.events.push(EventContent { event_type, reason, message, due_minutes });
    }

    pub(super) fn count_result(&mut self, result: RunResult) {
        self.outcome.results.push(result);
    }

    pub(super) fn count_missed(&mut self, count: u32) {
        self.outcome.missed = Some(match self.outcome.missed.unwrap_or(MissedCount::Exactly(0)) {
            MissedCount::Exactly(before) if count <= COUNTED - before => MissedCount::Exactly(before + count),
            _ => MissedCount::More,
        });
    }

    /// Emits a Warning that the upstream controllers do not have. One about a `run` is stored once across failovers.
    pub(super) fn warn(&mut self, reason: &'static str, message: String, run: Option<WallTime>) {
        let due_minutes = run.map(unix_minutes);
        self.notices.push(Notice::Event(EventContent { event_type: EventType::Warning, reason, message, due_minutes }));
    }

    /// Emits the Warning for a Job that exists but cannot be decoded (rule `unreadable-job-stays`).
    pub(super) fn report_unreadable(&mut self, failure: ApiFailure) {
        self.emit(EventType::Warning, "UnreadableObject", failure.message.to_string());
    }
}

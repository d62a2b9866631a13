//! The writes of the status, and the finalizers between them.

use std::sync::Arc;

use super::super::accounting::{may_finish, record, settle, write_indexes};
use super::super::call::{Answer, StepError};
use super::super::index_set::IndexSet;
use super::super::manage::MAX_PODS_PER_STEP;
use super::super::names::reason;
use super::super::orphans::kept_finalizer;
use super::super::verdict::Verdict;
use super::{Stage, Step, Task, job_of, patched_of};
use crate::model::{ApiFailure, BatchJob, BatchJobStatus, EventType, Pod};

impl Step<'_> {
    /// A write of its own where Pods are deleted for the verdict: else their end could pass for a failure of the Job, and for another
    /// verdict, once this step is cut off or fails (rule `verdict-before-deletions`).
    pub(super) fn announce(&mut self) -> Vec<Task> {
        self.announce_verdict();
        if self.job.status.conditions == self.base.status.conditions {
            return Vec::new();
        }
        // They bear the verdict out.
        write_indexes(&self.base, &self.census, &mut self.job.status);
        vec![Task::Announce]
    }

    fn announce_verdict(&mut self) {
        if let Some(verdict) = &self.verdict {
            verdict.announce(&mut self.job.status.conditions, self.now);
        }
    }

    /// First write: what ended, and the condition that announces the verdict.
    pub(super) fn record(&mut self) -> Vec<Task> {
        let status = &mut self.job.status;
        settle(status, &self.tracked);
        self.recorded = record(&self.base, &self.pods, &self.tracked, &self.census, self.verdict.as_ref(), status);
        self.announce_verdict();
        if self.ends_at_once() {
            (self.tracked, self.recorded.untrack) = Default::default();
            return Vec::new();
        }
        if self.job.status == self.base.status { Vec::new() } else { vec![Task::Record] }
    }

    /// Rule `finished-in-one-write`. A finished Job counts nothing again, so its last Pods need not wait in the uncounted
    /// lists. The sweep of the finished Job removes their finalizers.
    fn ends_at_once(&self) -> bool {
        let counted = BatchJobStatus { uncounted: None, ..self.job.status.clone() };
        self.verdict.is_some()
            && !self.recorded.capped
            && self.census.active.is_empty()
            && may_finish(&self.job, &counted)
    }

    pub(super) fn on_recorded(&mut self, answer: Answer) {
        let is_written = self.on_status_written("tracking status: adding uncounted pods to status: ", answer);
        // Unless it is known what was recorded, the Pods tell.
        self.memory.back_off = is_written.then_some(self.back_off);
    }

    /// Takes off finalizers, portion by portion.
    pub(super) fn untrack(&mut self) -> Vec<Task> {
        let portion = self.recorded.untrack.len().min(MAX_PODS_PER_STEP);
        let tasks = self.recorded.untrack.drain(..portion).map(Task::Untrack).collect();
        if !self.recorded.untrack.is_empty() {
            self.todo.push_front(Stage::Untrack);
        }
        tasks
    }

    pub(super) fn on_untracked(&mut self, pod: &Arc<Pod>, answer: Answer) {
        match patched_of(answer) {
            Ok(after) => {
                self.memory.on_pod_patched(pod, after, self.now);
                self.tracked.remove(&pod.uid);
            }
            Err(failure) => {
                if self.counting_error.is_none() {
                    self.report_kept_finalizer(pod, &failure);
                }
                self.counting_error.get_or_insert_with(|| StepError::of("tracking status: ", &failure));
            }
        }
    }

    pub(super) fn report_kept_finalizer(&mut self, pod: &Pod, failure: &ApiFailure) {
        self.outcome.events.extend(kept_finalizer(pod, failure));
    }

    /// Second write: what was recorded is counted, and the Job ends if nothing is left to count.
    pub(super) fn settle(&mut self) -> Vec<Task> {
        self.outcome.tally.failures_by_action = std::mem::take(&mut self.recorded.failures_by_action);
        settle(&mut self.job.status, &self.tracked);
        let whole = self.counting_error.is_none() && !self.recorded.capped;
        let finished = whole && may_finish(&self.job, &self.job.status) && self.end();
        if self.job.status == self.base.status { Vec::new() } else { vec![Task::Settle { finished }] }
    }

    /// Sets the last condition, if there is a verdict.
    fn end(&mut self) -> bool {
        let Some(verdict) = &self.verdict else { return false };
        let status = &mut self.job.status;
        verdict.conclude(&mut status.conditions, self.now);
        if verdict.success {
            // Whoever wrote the start time may have had a faster clock (rule `end-not-before-start`).
            status.completion_time = status.start_time.max(Some(self.now));
        }
        true
    }

    pub(super) fn on_settled(&mut self, finished: bool, answer: Answer) {
        if self.on_status_written("tracking status: removing uncounted pods from status: ", answer)
            && finished
            && let Some(verdict) = self.verdict.clone()
        {
            self.tell_end(&verdict);
            self.outcome.tally.finished = Some((verdict.success, verdict.reason));
            self.memory.on_finished();
        }
    }

    fn tell_end(&mut self, verdict: &Verdict) {
        if !verdict.success {
            self.emit(EventType::Warning, event_reason(&verdict.reason), verdict.message.to_string());
            return;
        }
        if self.job.spec.completions.is_some_and(|completions| self.job.status.succeeded > completions) {
            let message = "Too many succeeded pods running after completion count reached";
            self.emit(EventType::Warning, "TooManySucceededPods", message.to_owned());
        }
        self.emit(EventType::Normal, "Completed", "Job completed".to_owned());
    }

    /// Goes on with what the server stored; whether it did.
    pub(super) fn on_status_written(&mut self, what: &str, answer: Answer) -> bool {
        match job_of(answer) {
            Ok(stored) => {
                self.count_pods(&stored);
                self.memory.on_written(&self.base, stored.clone(), self.now);
                self.job.status = stored.status.clone();
                self.base = stored;
                true
            }
            Err(failure) => {
                if failure.is_conflict() || failure.is_not_found() {
                    self.memory.on_outdated(&self.base);
                }
                self.fail(StepError::of(what, &failure));
                false
            }
        }
    }

    fn count_pods(&mut self, stored: &BatchJob) {
        let (before, after) = (&self.base.status, &stored.status);
        let raised = |before: i32, after: i32| after.saturating_sub(before).max(0);
        let failed = |text: &Option<Box<str>>| IndexSet::parse(text.as_deref().unwrap_or_default(), i32::MAX).len();
        let completed = |text: &str| IndexSet::parse(text, i32::MAX).len();
        let tally = &mut self.outcome.tally;
        tally.pods_succeeded += raised(before.succeeded, after.succeeded);
        tally.pods_failed += raised(before.failed, after.failed);
        tally.indexes_succeeded += raised(completed(&before.completed_indexes), completed(&after.completed_indexes));
        tally.indexes_failed += raised(failed(&before.failed_indexes), failed(&after.failed_indexes));
    }
}

/// The reason of a verdict as an event's. One that another controller wrote and we don't know is told as `Failed`.
fn event_reason(verdict: &str) -> &'static str {
    let known = [
        reason::POD_FAILURE_POLICY,
        reason::BACKOFF_LIMIT_EXCEEDED,
        reason::DEADLINE_EXCEEDED,
        reason::MAX_FAILED_INDEXES_EXCEEDED,
        reason::FAILED_INDEXES,
    ];
    known.into_iter().find(|known| *known == verdict).unwrap_or("Failed")
}

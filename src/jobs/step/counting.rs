//! The last stages of a Job's reconcile: the status write that records terminated Pods in `uncountedTerminatedPods`,
//! the removal of their tracking finalizers, and the status write that counts them and may finish the Job.

use std::sync::Arc;

use super::super::accounting::{may_finish, record, update_counters, write_indexes};
use super::super::call::{Answer, StepError};
use super::super::index_set::IndexSet;
use super::super::job_outcome::JobOutcome;
use super::super::manage::MAX_PODS_PER_STEP;
use super::super::names::reason;
use super::super::orphans::kept_finalizer;
use super::{Stage, Step, Task, job_of, patched_of};
use crate::model::{ApiFailure, BatchJob, BatchJobStatus, EventType, Pod};

impl Step<'_> {
    /// Writes FailureTarget or SuccessCriteriaMet before Pods are deleted because of it. Otherwise, if this reconcile
    /// were interrupted, the next could take the deleted Pods for failures and reach another outcome (rule
    /// `verdict-before-deletions`).
    pub(super) fn write_interim_condition(&mut self) -> Vec<Task> {
        self.set_interim_condition();
        if self.job.status.conditions == self.base.status.conditions {
            return Vec::new();
        }
        // Write the indexes too, so that the status supports the condition.
        write_indexes(&self.base, &self.pod_counts, &mut self.job.status);
        vec![Task::WriteInterimCondition]
    }

    fn set_interim_condition(&mut self) {
        if let Some(job_outcome) = &self.job_outcome {
            job_outcome.set_interim_condition(&mut self.job.status.conditions, self.now);
        }
    }

    /// The first status write: the newly terminated Pods and, if the Job's outcome is decided, its interim condition.
    pub(super) fn record(&mut self) -> Vec<Task> {
        let status = &mut self.job.status;
        update_counters(status, &self.tracked);
        self.recorded =
            record(&self.base, &self.pods, &self.tracked, &self.pod_counts, self.job_outcome.as_ref(), status);
        self.set_interim_condition();
        if self.ends_at_once() {
            (self.tracked, self.recorded.untrack) = Default::default();
            return Vec::new();
        }
        if self.job.status == self.base.status { Vec::new() } else { vec![Task::Record] }
    }

    /// Whether the first write can be skipped, because the second finishes the Job (rule `finished-in-one-write`). A
    /// finished Job never counts Pods again, so its last Pods need not pass through the uncounted lists. Their
    /// finalizers are removed afterwards, as those of orphans.
    fn ends_at_once(&self) -> bool {
        let counted = BatchJobStatus { uncounted: None, ..self.job.status.clone() };
        self.job_outcome.is_some()
            && !self.recorded.capped
            && self.pod_counts.active.is_empty()
            && may_finish(&self.job, &counted)
    }

    pub(super) fn on_recorded(&mut self, answer: Answer) {
        let is_written = self.on_status_written("tracking status: adding uncounted pods to status: ", answer);
        // If the write failed, it is unknown what was recorded, so the next reconcile rebuilds the backoff from the
        // Pods.
        self.memory.back_off = is_written.then_some(self.back_off);
    }

    /// Removes the finalizers of the next batch of recorded Pods.
    pub(super) fn untrack(&mut self) -> Vec<Task> {
        let batch_size = self.recorded.untrack.len().min(MAX_PODS_PER_STEP);
        let tasks = self.recorded.untrack.drain(..batch_size).map(Task::Untrack).collect();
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

    /// The second status write: counts the recorded Pods, and finishes the Job if its outcome is decided and no Pod
    /// remains to be counted.
    pub(super) fn update_counters(&mut self) -> Vec<Task> {
        self.outcome.tally.failures_by_action = std::mem::take(&mut self.recorded.failures_by_action);
        update_counters(&mut self.job.status, &self.tracked);
        let whole = self.counting_error.is_none() && !self.recorded.capped;
        let finished = whole && may_finish(&self.job, &self.job.status) && self.end();
        if self.job.status == self.base.status { Vec::new() } else { vec![Task::UpdateCounters { finished }] }
    }

    /// Sets the condition Complete or Failed if the Job's outcome is decided. Returns whether it is.
    fn end(&mut self) -> bool {
        let Some(job_outcome) = &self.job_outcome else { return false };
        let status = &mut self.job.status;
        job_outcome.set_final_condition(&mut status.conditions, self.now);
        if job_outcome.success {
            // The process that wrote `startTime` may have had a clock that was ahead (rule `end-not-before-start`).
            status.completion_time = status.start_time.max(Some(self.now));
        }
        true
    }

    pub(super) fn on_counters_updated(&mut self, finished: bool, answer: Answer) {
        if self.on_status_written("tracking status: removing uncounted pods from status: ", answer)
            && finished
            && let Some(job_outcome) = self.job_outcome.clone()
        {
            self.emit_finished_events(&job_outcome);
            self.outcome.tally.finished = Some((job_outcome.success, job_outcome.reason));
            self.memory.on_finished();
        }
    }

    fn emit_finished_events(&mut self, job_outcome: &JobOutcome) {
        if !job_outcome.success {
            self.emit(EventType::Warning, event_reason(&job_outcome.reason), job_outcome.message.to_string());
            return;
        }
        if self.job.spec.completions.is_some_and(|completions| self.job.status.succeeded > completions) {
            let message = "Too many succeeded pods running after completion count reached";
            self.emit(EventType::Warning, "TooManySucceededPods", message.to_owned());
        }
        self.emit(EventType::Normal, "Completed", "Job completed".to_owned());
    }

    /// Handles the response to a status write, and continues with the updated Job. Returns whether the write succeeded.
    /// `what` is the prefix of the error message.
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

    /// Adds to the metrics what a status write has added to the Job's counters and indexes.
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

/// The event reason for a Job that failed with this condition reason. An unknown one, which another controller may have
/// written, becomes `Failed`.
fn event_reason(condition_reason: &str) -> &'static str {
    let known = [
        reason::POD_FAILURE_POLICY,
        reason::BACKOFF_LIMIT_EXCEEDED,
        reason::DEADLINE_EXCEEDED,
        reason::MAX_FAILED_INDEXES_EXCEEDED,
        reason::FAILED_INDEXES,
    ];
    known.into_iter().find(|known| *known == condition_reason).unwrap_or("Failed")
}

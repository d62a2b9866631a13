//! The stages of a Job's reconcile that create and delete Pods, and that then update the Suspended condition and the
//! numbers of active, ready and terminating Pods. To "untrack" a Pod is to remove its tracking finalizer.

use std::sync::Arc;

use super::super::call::{Action, Answer, CreationReason, Outcome, StepError};
use super::super::classify::{is_ready, replaces_only_ended};
use super::super::conditions;
use super::super::job_outcome::{JobOutcome, is_complete};
use super::super::manage::{MAX_PODS_PER_STEP, PodPlan, plan};
use super::super::names::{condition, reason};
use super::{BATCH_PERIOD, Stage, Step, Task, deleted_of, job_of, patched_of, pod_of};
use crate::model::{ApiFailure, ConditionStatus, EventType, Pod, WallTime};

impl Step<'_> {
    /// Plans which Pods to create or delete. If there are none, it retries the deletion of surplus Pods that have
    /// already lost their finalizer (rule `uncounted-pod-goes`).
    pub(super) fn plan(&mut self) -> PodPlan {
        let half_deleted = self.memory.half_deleted(&self.pod_counts.active);
        match plan(&self.job, &self.pod_counts, self.back_off, &self.memory.ahead, self.now) {
            PodPlan::Keep { .. } if !half_deleted.is_empty() => PodPlan::Delete(half_deleted),
            other => other,
        }
    }

    /// Returns the stages that carry out `plan`, and requeues the Job for the end of a backoff.
    pub(super) fn carry_out(&mut self, plan: PodPlan) -> Vec<Stage> {
        let (action, stages, wait) = match plan {
            PodPlan::Keep { wait } => (Action::Tracking, Vec::new(), wait),
            PodPlan::Delete(pods) => {
                self.memory.on_surplus(&pods);
                let batches = pods.chunks(MAX_PODS_PER_STEP).map(|pods| Stage::UntrackSurplus(pods.to_vec()));
                (Action::PodsDeleted, batches.collect(), None)
            }
            PodPlan::Create { pods, wait } => {
                self.to_create = pods.into();
                (Action::PodsCreated, self.stages_to_create(), wait)
            }
        };
        self.outcome.tally.action = Some(action);
        if let Some(wait) = wait {
            self.requeue_in(wait.max(chrono::TimeDelta::from_std(BATCH_PERIOD).unwrap_or_default()));
        }
        stages
    }

    /// A deleted Pod may mean that its Job was deleted, and that the watch of Jobs is behind that of Pods. So the Job is
    /// read first, unless this reconcile has done that already (rule `replacement-asks-server`).
    fn stages_to_create(&self) -> Vec<Stage> {
        let has_read_job = self.listed.is_some();
        if self.memory.has_lost_a_pod(&self.pods) && !has_read_job {
            return vec![Stage::ConfirmJob, Stage::Create];
        }
        vec![Stage::Create]
    }

    /// Handles the GET of the Job that precedes the replacement of a deleted Pod.
    pub(super) fn on_job_confirmed(&mut self, answer: Answer) {
        let is_deleted = match job_of(answer) {
            Ok(live) => live.uid != self.base.uid || live.deleting(),
            Err(failure) if failure.is_not_found() => true,
            // As after a failed create, the status is still written.
            Err(failure) => {
                self.to_create.clear();
                self.managing_error = Some(StepError::of("reading the Job before replacing a Pod: ", &failure));
                return;
            }
        };
        // The watch will deliver the deletion, so there is nothing to retry or report.
        if is_deleted {
            self.todo.clear();
            self.outcome.tally.action = Some(Action::Reconciling);
        }
    }

    pub(super) fn on_active_deleted(&mut self, pod: &Pod, answer: Answer) {
        match deleted_of(answer) {
            Ok(existed) => {
                self.memory.on_pod_deleted(pod, false, self.now);
                self.note_deleted(pod, existed);
            }
            Err(failure) => self.note_not_deleted(&failure),
        }
    }

    /// Postpones the Job's outcome while Pods may be running that this reconcile did not delete: Pods whose deletion
    /// failed, and created Pods that are not in the cache yet.
    pub(super) fn confirm_outcome(&mut self) -> Vec<Task> {
        if self.managing_error.is_some() || !self.expectations_met {
            self.job_outcome = None;
        }
        self.write_numbers();
        Vec::new()
    }

    pub(super) fn untrack_surplus(&mut self, pods: Vec<Arc<Pod>>) -> Vec<Task> {
        let (tracked, others): (Vec<_>, Vec<_>) = pods.into_iter().partition(|pod| pod.tracked);
        self.todo.push_front(Stage::DeleteSurplus(others));
        tracked.into_iter().map(Task::UntrackSurplus).collect()
    }

    pub(super) fn on_surplus_untracked(&mut self, pod: &Arc<Pod>, answer: Answer) {
        match patched_of(answer) {
            Ok(after) => {
                let is_gone = after.is_none();
                self.memory.on_pod_patched(pod, after, self.now);
                self.tracked.remove(&pod.uid);
                if is_gone {
                    self.note_deleted(pod, false);
                } else {
                    self.delete_next(pod);
                }
            }
            Err(failure) => {
                // The Job's outcome is decided, so the Pod is deleted anyway, although it may then be counted.
                if self.job_outcome.is_some() {
                    self.delete_next(pod);
                } else if failure.is_conflict() {
                    // The Pod has changed since it was read, so the cache may be stale.
                    self.memory.mark_caches_stale();
                }
                if self.managing_error.is_none() {
                    self.report_kept_finalizer(pod, &failure);
                }
                self.managing_error.get_or_insert_with(|| StepError::of("removing completion finalizer: ", &failure));
            }
        }
    }

    /// Adds the Pod to those that are deleted after this batch.
    fn delete_next(&mut self, pod: &Arc<Pod>) {
        if let Some(Stage::DeleteSurplus(pods)) = self.todo.front_mut() {
            pods.push(pod.clone());
        }
    }

    pub(super) fn on_surplus_deleted(&mut self, pod: &Pod, answer: Answer) {
        match deleted_of(answer) {
            Ok(existed) => {
                self.memory.on_pod_deleted(pod, existed, self.now);
                self.note_deleted(pod, existed);
            }
            Err(failure) => self.note_not_deleted(&failure),
        }
    }

    fn note_not_deleted(&mut self, failure: &ApiFailure) {
        self.emit_failure("FailedDelete", "Error deleting", failure);
        self.managing_error.get_or_insert_with(|| StepError::of("", failure));
    }

    fn note_deleted(&mut self, pod: &Pod, existed: bool) {
        self.active -= 1;
        self.terminating += 1;
        self.ready -= i32::from(is_ready(pod));
        if existed {
            self.emit(EventType::Normal, "SuccessfulDelete", format!("Deleted pod: {}", pod.key.name));
        }
    }

    /// Emits a Warning for a failed request. A request that was withheld because this replica is not the leader has not
    /// failed: the leader will send it.
    fn emit_failure(&mut self, reason: &'static str, what: &str, failure: &ApiFailure) {
        if !failure.is_withheld() {
            self.emit(EventType::Warning, reason, format!("{what}: {}", failure.message));
        }
    }

    /// Creates Pods with a slow start: one, then two, then four, for as long as all succeed. So a quota or a webhook
    /// that rejects them does not get hundreds of requests.
    pub(super) fn create_batch(&mut self) -> Vec<Task> {
        let batch = self.to_create.len().min(self.batch);
        self.batch = self.batch.saturating_mul(2);
        let tasks: Vec<Task> = self.to_create.drain(..batch).map(Task::Create).collect();
        if !self.to_create.is_empty() {
            self.todo.push_front(Stage::Create);
        }
        tasks
    }

    /// Lets the Job's next turn go on with the batch size that this one has reached. A failure resets it, or a full quota
    /// would reject a whole batch in each retry.
    pub(super) fn remember_slow_start(&mut self, outcome: &Outcome) {
        let has_failed = outcome.error.is_some() || outcome.tally.pods_not_created > 0;
        let is_last_turn = self.managed && !self.needs_another_turn;
        if has_failed || is_last_turn {
            self.memory.created_in_turns = 0;
        } else {
            self.memory.created_in_turns += outcome.tally.pods_created as usize;
        }
    }

    pub(super) fn on_created(&mut self, answer: Answer) {
        self.outcome.tally.creation_reason = Some(self.creation_reason());
        match pod_of(answer) {
            Ok(pod) => {
                self.active += 1;
                self.outcome.tally.pods_created += 1;
                self.emit(EventType::Normal, "SuccessfulCreate", format!("Created pod: {}", pod.key.name));
                self.memory.on_pod_created(pod, self.now);
            }
            Err(failure) => {
                if failure.may_have_been_applied() {
                    self.memory.mark_caches_stale();
                }
                self.outcome.tally.pods_not_created += 1;
                self.to_create.clear();
                // A terminating namespace accepts no Pods, so there is neither an event nor a retry (rule
                // `ending-namespace-creates-nothing`).
                if !failure.namespace_terminating {
                    self.emit_failure("FailedCreate", "Error creating", &failure);
                    self.managing_error.get_or_insert_with(|| StepError::of("", &failure));
                }
            }
        }
    }

    fn creation_reason(&self) -> CreationReason {
        let (failed, terminating) = (self.pod_counts.failed > 0, !self.pod_counts.terminating.is_empty());
        if failed && replaces_only_ended(&self.job) {
            CreationReason::RecreateFailed
        } else if failed || terminating {
            CreationReason::RecreateTerminatingOrFailed
        } else {
            CreationReason::New
        }
    }

    /// Decides that the Job succeeds if it has reached its completions, and otherwise updates the Suspended condition
    /// from `spec.suspend`. Both require that the cache shows all created Pods (rule
    /// `completion-waits-for-expectations`).
    pub(super) fn check_completion(&mut self) -> Vec<Task> {
        if self.expectations_met && is_complete(&self.job, self.pod_counts.succeeded, self.active) {
            self.job_outcome = Some(JobOutcome::completed());
        } else if self.managed && self.job.spec.suspend {
            if self.set_suspended(ConditionStatus::True, reason::JOB_SUSPENDED, "Suspended", "Job suspended") {
                self.job.status.start_time = None;
            }
        } else if self.managed
            && self.set_suspended(ConditionStatus::False, reason::JOB_RESUMED, "Resumed", "Job resumed")
        {
            self.job.status.start_time = Some(self.decided_at());
        }
        self.write_numbers();
        Vec::new()
    }

    /// Sets the Suspended condition, and returns whether that suspended or resumed the Job. Rewording a False condition
    /// that another client wrote is not a resume: the API server rejects a new `startTime` for a Job that was not
    /// suspended.
    fn set_suspended(&mut self, status: ConditionStatus, reason: &str, event: &'static str, message: &str) -> bool {
        let was_suspended = self.job.status.is_true(condition::SUSPENDED);
        let transitions = was_suspended || status == ConditionStatus::True;
        // The deadline counts from the time of a resume, so rewording the condition must not look like one.
        let since = self.job.status.start_time.filter(|_| !transitions).unwrap_or(self.decided_at());
        let conditions = &mut self.job.status.conditions;
        let changed = conditions::set(conditions, condition::SUSPENDED, status, reason, message, since) && transitions;
        if changed {
            self.emit(EventType::Normal, event, message.to_owned());
        }
        changed
    }

    /// When this reconcile's decision took effect.
    fn decided_at(&self) -> WallTime {
        self.first_create.unwrap_or(self.now)
    }

    fn write_numbers(&mut self) {
        let status = &mut self.job.status;
        status.active = self.active;
        status.ready = Some(self.ready);
        status.terminating = Some(self.terminating);
    }
}

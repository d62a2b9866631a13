//! Decides whether a Job succeeds or fails, and for which reason.
//!
//! The [`JobOutcome`] is first written as an interim condition (SuccessCriteriaMet or FailureTarget), and as the final
//! one (Complete or Failed) once the Pods have terminated. An interim condition in the status takes precedence over
//! everything else, and a failure over a success that is found in the same reconcile.

use std::sync::Arc;

use chrono::TimeDelta;

use super::classify::{containers_finish, is_active, is_deleted_untracked, is_failed, restarts};
use super::conditions;
use super::failure_policy::match_failure_policy;
use super::names::{condition, reason};
use super::pod_counts::PodCounts;
use super::success_policy::matching_rule;
use crate::model::{BatchJob, BatchJobStatus, ConditionStatus, JobCondition, Pod, PodPhase, WallTime};

/// How a Job ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct JobOutcome {
    /// True if the Job will be Complete, and false if it will be Failed.
    pub(super) success: bool,
    /// `reason` of its conditions.
    pub(super) reason: Box<str>,
    /// `message` of its conditions.
    pub(super) message: Box<str>,
}

impl JobOutcome {
    fn failure(reason: &str, message: &str) -> Self {
        Self { success: false, reason: reason.into(), message: message.into() }
    }

    /// The outcome of a Job that has reached `spec.completions`.
    pub(super) fn completed() -> Self {
        let message = "Reached expected number of succeeded pods";
        Self { success: true, reason: reason::COMPLETIONS_REACHED.into(), message: message.into() }
    }

    /// Sets SuccessCriteriaMet or FailureTarget.
    pub(super) fn set_interim_condition(&self, conditions: &mut Vec<JobCondition>, now: WallTime) {
        let name = if self.success { condition::SUCCESS_CRITERIA_MET } else { condition::FAILURE_TARGET };
        self.set(conditions, name, now);
    }

    /// Sets Complete or Failed.
    pub(super) fn set_final_condition(&self, conditions: &mut Vec<JobCondition>, now: WallTime) {
        let name = if self.success { condition::COMPLETE } else { condition::FAILED };
        self.set(conditions, name, now);
    }

    fn set(&self, conditions: &mut Vec<JobCondition>, name: &str, now: WallTime) {
        conditions::set(conditions, name, ConditionStatus::True, &self.reason, &self.message, now);
    }
}

/// The first outcome that applies, checked in the same order as in Kubernetes' Job controller. `job` must already have
/// its `startTime`. `spec.completions` is checked later, after Pods have been created or deleted ([`is_complete`]).
pub(super) fn decide_outcome(
    job: &BatchJob,
    pods: &[Arc<Pod>],
    pod_counts: &PodCounts,
    now: WallTime,
) -> Option<JobOutcome> {
    from_interim_condition(&job.status)
        .or_else(|| by_failure_policy(job, pods))
        .or_else(|| by_back_off_limit(job, pods, pod_counts))
        .or_else(|| by_deadline(job, pods, now))
        .or_else(|| by_failed_indexes(job, pod_counts))
        .or_else(|| by_success_policy(job, pod_counts))
}

/// The outcome that an interim condition in the status has already fixed.
fn from_interim_condition(status: &BatchJobStatus) -> Option<JobOutcome> {
    [(condition::SUCCESS_CRITERIA_MET, true), (condition::FAILURE_TARGET, false)].into_iter().find_map(
        |(condition_type, success)| {
            let found = status.true_condition(condition_type)?;
            Some(JobOutcome { success, reason: found.reason.clone(), message: found.message.clone() })
        },
    )
}

/// Fails the Job if a failed Pod matches a FailJob rule. Pods that the controller itself deleted, because the Job was
/// suspended or scaled down, are ignored (rule `stopped-pod-fails-nobody`).
fn by_failure_policy(job: &BatchJob, pods: &[Arc<Pod>]) -> Option<JobOutcome> {
    job.spec.pod_failure_policy.as_ref()?;
    let mut failed = pods.iter().filter(|pod| is_failed(pod, job) && !is_deleted_untracked(pod));
    let message = failed.find_map(|pod| match_failure_policy(pod, job).message)?;
    Some(JobOutcome::failure(reason::POD_FAILURE_POLICY, &message))
}

fn by_back_off_limit(job: &BatchJob, pods: &[Arc<Pod>], pod_counts: &PodCounts) -> Option<JobOutcome> {
    let limit = job.spec.backoff_limit;
    let exceeded = pod_counts.failed > limit || job.spec.template.restarts_in_place && restarted(pods) >= limit.max(1);
    let message = "Job has reached the specified backoff limit";
    exceeded.then(|| JobOutcome::failure(reason::BACKOFF_LIMIT_EXCEEDED, message))
}

/// The total number of container restarts in the running and pending Pods.
fn restarted(pods: &[Arc<Pod>]) -> i32 {
    let alive = pods.iter().filter(|pod| matches!(pod.phase, PodPhase::Running | PodPhase::Pending));
    alive.map(|pod| restarts(pod)).fold(0, i32::saturating_add)
}

fn by_deadline(job: &BatchJob, pods: &[Arc<Pod>], now: WallTime) -> Option<JobOutcome> {
    let message = "Job was active longer than specified deadline";
    let deadline = deadline(job).filter(|deadline| *deadline <= now)?;
    (!succeeded_before(job, pods, deadline)).then(|| JobOutcome::failure(reason::DEADLINE_EXCEEDED, message))
}

/// Whether the Job had met its completions or its success policy before `deadline` (rule `success-before-deadline`).
fn succeeded_before(job: &BatchJob, pods: &[Arc<Pod>], deadline: WallTime) -> bool {
    let had_ended = |pod: &Arc<Pod>| {
        matches!(pod.phase, PodPhase::Succeeded | PodPhase::Failed)
            && containers_finish(pod).is_some_and(|end| end < deadline)
    };
    let (ended, others): (Vec<_>, Vec<_>) = pods.iter().cloned().partition(had_ended);
    let pod_counts = PodCounts::of(job, &ended);
    let is_complete =
        is_complete(job, pod_counts.succeeded, 0) && others.iter().all(|pod| !pod.tracked && !is_active(pod));
    is_complete || matching_rule(job, &pod_counts.completed).is_some()
}

/// When the Job exceeds `activeDeadlineSeconds`. `None` if it has no deadline or is suspended. That includes a Job that
/// is about to be resumed, whose old `startTime` does not count (rule `deadline-waits-for-resume`).
pub fn deadline(job: &BatchJob) -> Option<WallTime> {
    if job.spec.suspend || job.status.is_true(condition::SUSPENDED) {
        return None;
    }
    let seconds = TimeDelta::try_seconds(job.spec.active_deadline_s?)?;
    let started = job.status.start_time?;
    // The resume is later than `startTime` only if the API server rejected a new one (rule `status-fits-server`).
    let resumed = job.status.condition(condition::SUSPENDED).filter(|entry| &*entry.reason == reason::JOB_RESUMED);
    let resumed = resumed.and_then(|entry| entry.last_transition_time).unwrap_or(started);
    started.max(resumed).checked_add_signed(seconds)
}

fn by_failed_indexes(job: &BatchJob, pod_counts: &PodCounts) -> Option<JobOutcome> {
    let failed = pod_counts.failed_indexes.as_ref()?.len();
    if job.spec.max_failed_indexes.is_some_and(|most| failed > most) {
        let message = "Job has exceeded the specified maximal number of failed indexes";
        return Some(JobOutcome::failure(reason::MAX_FAILED_INDEXES_EXCEEDED, message));
    }
    let all_decided = failed > 0 && failed.saturating_add(pod_counts.completed.len()) >= job.indexes();
    all_decided.then(|| JobOutcome::failure(reason::FAILED_INDEXES, "Job has failed indexes"))
}

fn by_success_policy(job: &BatchJob, pod_counts: &PodCounts) -> Option<JobOutcome> {
    let rule = matching_rule(job, &pod_counts.completed)?;
    let message = format!("Matched rules at index {rule}").into();
    Some(JobOutcome { success: true, reason: reason::SUCCESS_POLICY.into(), message })
}

/// Whether enough Pods have succeeded and none is active. A Job without `completions` (a work queue) needs one success.
pub(super) fn is_complete(job: &BatchJob, succeeded: i32, active: i32) -> bool {
    active == 0 && succeeded >= job.spec.completions.unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::fixtures::{at, ended, indexed, job, of_index, running};
    use crate::model::{ContainerStatus, PodTemplate, SuccessRule};
    use proptest::prelude::*;

    fn outcome_reason(job: &BatchJob, pods: &[Pod], now_s: i64) -> Option<Box<str>> {
        let pods: Vec<Arc<Pod>> = pods.iter().cloned().map(Arc::new).collect();
        decide_outcome(job, &pods, &PodCounts::of(job, &pods), at(now_s)).map(|job_outcome| job_outcome.reason)
    }

    fn failures(number: i32) -> Vec<Pod> {
        (0..number).map(|at| ended(PodPhase::Failed, running(&format!("f{at}")))).collect()
    }

    #[test]
    fn one_failure_more_than_the_limit_fails_the_job() {
        let mut job = job();
        job.spec.backoff_limit = 2;
        assert_eq!(outcome_reason(&job, &failures(2), 0), None);
        assert_eq!(outcome_reason(&job, &failures(3), 0).as_deref(), Some("BackoffLimitExceeded"));
    }

    #[test]
    fn container_restarts_fail_the_job_when_they_equal_the_limit() {
        for (limit, restart_count, phase, exceeded) in [
            (0, 0, PodPhase::Running, false),
            (0, 1, PodPhase::Running, true),
            (3, 2, PodPhase::Running, false),
            (3, 3, PodPhase::Pending, true),
            (3, 3, PodPhase::Failed, false),
        ] {
            let mut job = job();
            job.spec.backoff_limit = limit;
            job.spec.template = Arc::new(PodTemplate { restarts_in_place: true, ..PodTemplate::default() });
            let status = ContainerStatus { restart_count, ..ContainerStatus::default() };
            let pod = Pod { phase, init_containers: vec![status], ..running("a") };
            assert_eq!(outcome_reason(&job, &[pod], 0).is_some(), exceeded, "{limit} {restart_count} {phase:?}");
        }
    }

    #[test]
    fn the_deadline_counts_from_the_start_and_not_while_suspended() {
        let mut job = job();
        job.spec.active_deadline_s = Some(10);
        job.status.start_time = Some(at(0));
        assert_eq!([9, 10].map(|now| outcome_reason(&job, &[], now).is_some()), [false, true]);
        job.spec.suspend = true;
        assert_eq!(outcome_reason(&job, &[], 99), None);
    }

    #[test]
    fn failed_indexes_fail_the_job_above_the_maximum_or_once_all_have_finished() {
        let mut job = indexed(3);
        job.spec.backoff_limit_per_index = Some(0);
        job.spec.backoff_limit = i32::MAX;
        job.status.failed_indexes = Some("0".into());
        job.status.completed_indexes = "1".into();
        assert_eq!(outcome_reason(&job, &[], 0), None);
        let last = of_index(2, ended(PodPhase::Succeeded, running("a")));
        assert_eq!(outcome_reason(&job, &[last], 0).as_deref(), Some("FailedIndexes"));
        job.spec.max_failed_indexes = Some(0);
        assert_eq!(outcome_reason(&job, &[], 0).as_deref(), Some("MaxFailedIndexesExceeded"));
    }

    #[test]
    fn outcomes_have_a_fixed_precedence() {
        let mut job = indexed(3);
        let pods = [of_index(0, ended(PodPhase::Succeeded, running("a")))];
        job.spec.success_policy = Some(vec![SuccessRule { succeeded_indexes: None, succeeded_count: Some(1) }]);
        assert_eq!(outcome_reason(&job, &pods, 0).as_deref(), Some("SuccessPolicy"));
        job.spec.active_deadline_s = Some(0);
        job.status.start_time = Some(at(0));
        assert_eq!(outcome_reason(&job, &pods, 0).as_deref(), Some("DeadlineExceeded"));
        job.spec.backoff_limit = 0;
        job.status.failed = 1;
        assert_eq!(outcome_reason(&job, &pods, 0).as_deref(), Some("BackoffLimitExceeded"));
        let set_condition = |job: &mut BatchJob, name, status, reason| {
            conditions::set(&mut job.status.conditions, name, ConditionStatus::True, reason, "m", at(0));
            if status == ConditionStatus::False {
                conditions::set(&mut job.status.conditions, name, status, reason, "m", at(0));
            }
        };
        set_condition(&mut job, "FailureTarget", ConditionStatus::False, "Not");
        assert_eq!(outcome_reason(&job, &pods, 0).as_deref(), Some("BackoffLimitExceeded"));
        set_condition(&mut job, "FailureTarget", ConditionStatus::True, "Stored");
        assert_eq!(outcome_reason(&job, &pods, 0).as_deref(), Some("Stored"));
        set_condition(&mut job, "SuccessCriteriaMet", ConditionStatus::True, "Good");
        assert_eq!(outcome_reason(&job, &pods, 0).as_deref(), Some("Good"));
    }

    proptest! {
        #[test]
        fn completion_needs_enough_successes_and_no_active_pod(
            completions in prop::option::of(0..5_i32), succeeded in 0..6_i32, active in 0..3_i32,
        ) {
            let mut job = job();
            job.spec.completions = completions;
            let enough = completions.map_or(succeeded > 0, |completions| succeeded >= completions);
            prop_assert_eq!(is_complete(&job, succeeded, active), enough && active == 0);
        }
    }
}

//! Predicates and accessors that classify a single Pod of a Job.
//!
//! Invariants:
//! - A Pod is exactly one of finished, active and terminating.
//! - A completion index annotation that cannot be parsed counts as absent.

use chrono::TimeDelta;

use crate::model::{BatchJob, ConditionStatus, ContainerStatus, Pod, PodPhase, PodReplacement, WallTime};

/// Whether the Pod's phase is Succeeded or Failed.
pub(super) fn is_finished(pod: &Pod) -> bool {
    matches!(pod.phase, PodPhase::Succeeded | PodPhase::Failed)
}

/// Whether the Pod has not finished and is not being deleted.
pub(super) fn is_active(pod: &Pod) -> bool {
    !is_finished(pod) && !pod.deleting()
}

/// Whether the Pod is being deleted and has not finished.
pub(super) fn is_terminating(pod: &Pod) -> bool {
    !is_finished(pod) && pod.deleting()
}

/// Whether the Pod's Ready condition is True.
pub(super) fn is_ready(pod: &Pod) -> bool {
    pod.condition("Ready").is_some_and(|ready| ready.status == ConditionStatus::True)
}

/// Whether the Job waits for a terminating Pod to finish before it replaces it. A `podFailurePolicy` implies that,
/// because its rules need the Pod's final state.
pub(super) fn replaces_only_ended(job: &BatchJob) -> bool {
    job.spec.pod_replacement == PodReplacement::Failed || job.spec.pod_failure_policy.is_some()
}

/// Whether the Pod counts as failed: its phase is Failed, or it is terminating and the Job replaces terminating Pods.
pub(super) fn is_failed(pod: &Pod, job: &BatchJob) -> bool {
    match pod.phase {
        PodPhase::Failed => true,
        PodPhase::Succeeded => false,
        _ => pod.deleting() && !replaces_only_ended(job),
    }
}

/// Whether the Pod is being deleted without the tracking finalizer. It was then deleted as surplus or has already been
/// counted, so how it ends does not matter.
pub(super) fn is_deleted_untracked(pod: &Pod) -> bool {
    pod.deleting() && !pod.tracked
}

/// The completion index in the Pod's annotation.
pub(super) fn completion_index(pod: &Pod) -> Option<i32> {
    pod.completion_index.as_deref()?.parse().ok().filter(|index| *index >= 0)
}

/// The completion index in the Pod's annotation, if it is within the Job's range of indexes.
pub(super) fn valid_index(pod: &Pod, job: &BatchJob) -> Option<i32> {
    completion_index(pod).filter(|index| *index < job.indexes())
}

/// The best estimate of when the Pod finished: when its last container terminated, else when it stopped being ready,
/// else when its deletion was requested, else when it was created.
pub(super) fn finish_time(pod: &Pod) -> WallTime {
    containers_finish(pod)
        .or_else(|| {
            let ready = pod.condition("Ready")?;
            (ready.status == ConditionStatus::False).then_some(ready.last_transition_time?)
        })
        .or_else(|| pod.deletion_time?.checked_sub_signed(TimeDelta::try_seconds(pod.deletion_grace_s)?))
        .or(pod.creation_time)
        .unwrap_or_default()
}

/// When the Pod's last container terminated, once all have. Sidecars (restartable init containers) are included. They
/// stop last, so their times are used even if the regular containers never started.
pub(super) fn containers_finish(pod: &Pod) -> Option<WallTime> {
    let finished_at = |status: &ContainerStatus| status.terminated.and_then(|terminated| terminated.finished_at);
    let sidecars = pod.init_containers.iter().filter(|status| status.sidecar);
    let sidecars: Option<Vec<WallTime>> = sidecars.map(finished_at).collect();
    let others: Option<Vec<WallTime>> = pod.containers.iter().map(finished_at).collect();
    sidecars?.into_iter().chain(others.unwrap_or_default()).max()
}

/// The sum of the restart counts of the Pod's containers and init containers.
pub(super) fn restarts(pod: &Pod) -> i32 {
    let all = pod.containers.iter().chain(&pod.init_containers);
    all.map(|status| status.restart_count).fold(0, i32::saturating_add)
}

/// Converts a number of Pods to the API's `int32`, saturating.
pub(super) fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::fixtures::{at, ended, indexed, job, pod, ready, running, terminating};
    use crate::model::{PodCondition, Termination};

    #[test]
    fn a_pod_is_either_finished_or_active_or_terminating() {
        let cases = [
            (running("a"), [false, true, false]),
            (pod("a"), [false, true, false]),
            (terminating(running("a")), [false, false, true]),
            (ended(PodPhase::Failed, running("a")), [true, false, false]),
            (terminating(ended(PodPhase::Succeeded, running("a"))), [true, false, false]),
        ];
        for (pod, expected) in cases {
            assert_eq!([is_finished(&pod), is_active(&pod), is_terminating(&pod)], expected, "{pod:?}");
        }
        assert!(is_ready(&ready(running("a"))) && !is_ready(&running("a")));
    }

    #[test]
    fn a_terminating_pod_is_failed_only_if_the_job_replaces_terminating_pods() {
        let plain = job();
        let mut replaces_failed = job();
        replaces_failed.spec.pod_replacement = PodReplacement::Failed;
        let mut policy = job();
        policy.spec.pod_failure_policy = Some(Vec::new());
        let going = terminating(running("a"));
        assert_eq!([&plain, &replaces_failed, &policy].map(|job| is_failed(&going, job)), [true, false, false]);
        let failed = ended(PodPhase::Failed, going.clone());
        assert_eq!([&plain, &replaces_failed, &policy].map(|job| is_failed(&failed, job)), [true; 3]);
        let succeeded = ended(PodPhase::Succeeded, going);
        assert_eq!([&plain, &replaces_failed, &policy].map(|job| is_failed(&succeeded, job)), [false; 3]);
    }

    #[test]
    fn a_valid_index_is_a_number_below_completions() {
        let job = indexed(3);
        for (text, valid) in
            [("0", Some(0)), ("2", Some(2)), ("3", None), ("-1", None), ("x", None), ("", None), ("99999999999", None)]
        {
            let pod = Pod { completion_index: Some(text.into()), ..pod("a") };
            assert_eq!(valid_index(&pod, &job), valid, "{text}");
        }
        assert_eq!(completion_index(&pod("a")), None);
    }

    #[test]
    fn finish_time_uses_containers_then_readiness_then_deletion_then_creation() {
        let done = |s| ContainerStatus {
            terminated: Some(Termination { exit_code: 1, finished_at: Some(at(s)) }),
            ..ContainerStatus::default()
        };
        let mut pod = Pod { creation_time: Some(at(1)), ..pod("a") };
        assert_eq!(finish_time(&pod), at(1));
        (pod.deletion_time, pod.deletion_grace_s) = (Some(at(40)), 30);
        assert_eq!(finish_time(&pod), at(10));
        let not_ready = PodCondition {
            condition_type: "Ready".into(),
            status: ConditionStatus::False,
            last_transition_time: Some(at(20)),
        };
        pod.conditions = vec![not_ready];
        assert_eq!(finish_time(&pod), at(20));
        pod.containers = vec![done(30), done(33)];
        assert_eq!(finish_time(&pod), at(33));
        pod.init_containers = vec![ContainerStatus::default(), ContainerStatus { sidecar: true, ..done(35) }];
        assert_eq!(finish_time(&pod), at(35));
        pod.init_containers.push(ContainerStatus { sidecar: true, ..ContainerStatus::default() });
        assert_eq!(finish_time(&pod), at(20), "one still runs");
        pod.init_containers = vec![ContainerStatus { sidecar: true, ..done(36) }];
        pod.containers = vec![ContainerStatus::default()];
        assert_eq!(finish_time(&pod), at(36), "the others never began");
    }
}

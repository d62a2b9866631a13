//! Judges a Job's status while its write is queued: whether it is out of date, and whether it is mere bookkeeping.

use std::sync::Arc;

use super::classify::{count, is_finished, restarts};
use super::job_outcome::deadline;
use super::names::condition;
use crate::model::{BatchJob, BatchJobStatus, Pod, PodPhase, WallTime};

/// The `status` that a reconcile has decided to write to the Job `base`.
pub(crate) struct QueuedStatus<'a> {
    pub(crate) base: &'a BatchJob,
    pub(crate) status: &'a BatchJobStatus,
}

impl QueuedStatus<'_> {
    /// Whether all that the status has to tell is that Pods are active, and the Job's `pods` show that all of those have
    /// ended. The next status then replaces it (rule `outdated-status-withdrawn`).
    pub(crate) fn is_outdated(&self, pods: &[Arc<Pod>]) -> bool {
        if self.status.active == 0 || !pods.iter().all(|pod| is_finished(pod)) {
            return false;
        }
        // The cache may not show the newest Pods yet.
        let uncounted = count(pods.iter().filter(|pod| pod.tracked).count());
        uncounted >= self.status.active && self.tells_only_of_active_pods()
    }

    /// A status that counts Pods is always written. Otherwise a Job whose Pods end faster than its writes are sent would
    /// never get one.
    fn tells_only_of_active_pods(&self) -> bool {
        let stored = &self.base.status;
        let mut without_active_pods = BatchJobStatus {
            active: stored.active,
            ready: stored.ready,
            terminating: stored.terminating,
            ..self.status.clone()
        };
        // The next reconcile takes the start time of a Job without a status from its first Pod.
        if stored.uncounted.is_none() {
            without_active_pods.start_time = stored.start_time;
            without_active_pods.uncounted.take_if(|lists| lists.is_empty());
            without_active_pods.failed_indexes.take_if(|indexes| indexes.is_empty());
        }
        without_active_pods == *stored
    }

    /// Whether the Job goes well, and nothing waits for this write (rule `starts-before-bookkeeping`). The Job's next
    /// reconcile does, so that must have no Pod to create, delete or count.
    pub(crate) fn is_bookkeeping(&self, pods: &[Arc<Pod>], now: WallTime) -> bool {
        let has_trouble = |pod: &Arc<Pod>| pod.phase == PodPhase::Failed || pod.deleting() || restarts(pod) > 0;
        if self.status.failed > 0 || pods.iter().any(has_trouble) {
            return false;
        }
        // No reconcile follows the first, and the second is about to be withdrawn.
        if self.status.is_true(condition::COMPLETE) || self.is_outdated(pods) {
            return true;
        }
        let has_pod_to_count = pods.iter().any(|pod| pod.tracked && is_finished(pod));
        !has_pod_to_count && self.tells_only_of_active_pods() && self.has_all_pods() && !self.has_timed_out(now)
    }

    /// Whether the Job completes if its present Pods succeed.
    fn has_all_pods(&self) -> bool {
        let (spec, status) = (&self.base.spec, self.status);
        status.active.saturating_add(status.succeeded) >= spec.completions.unwrap_or(spec.parallelism)
    }

    fn has_timed_out(&self, now: WallTime) -> bool {
        if self.base.spec.active_deadline_s.is_none() {
            return false;
        }
        let written = BatchJob { status: self.status.clone(), ..self.base.clone() };
        deadline(&written).is_some_and(|deadline| deadline <= now)
    }
}

#[cfg(test)]
mod tests {
    use super::super::conditions;
    use super::super::fixtures::{at, ended, job, running, terminating};
    use super::*;
    use crate::model::{ConditionStatus, ContainerStatus, UncountedPods};

    /// The first status of a Job with this many active Pods.
    fn started(active: i32) -> BatchJobStatus {
        let uncounted = Some(UncountedPods::default());
        BatchJobStatus { start_time: Some(at(0)), active, ready: Some(0), uncounted, ..BatchJobStatus::default() }
    }

    fn with_condition(name: &str, mut status: BatchJobStatus) -> BatchJobStatus {
        conditions::set(&mut status.conditions, name, ConditionStatus::True, "", "", at(0));
        status
    }

    fn succeeded(name: &str) -> Pod {
        ended(PodPhase::Succeeded, running(name))
    }

    fn is_outdated<const N: usize>(base: &BatchJob, status: &BatchJobStatus, pods: [Pod; N]) -> bool {
        QueuedStatus { base, status }.is_outdated(&pods.map(Arc::new))
    }

    fn is_bookkeeping(base: &BatchJob, status: &BatchJobStatus, pod: Pod) -> bool {
        QueuedStatus { base, status }.is_bookkeeping(&[Arc::new(pod)], at(60))
    }

    #[test]
    fn a_status_is_outdated_once_the_cache_shows_the_end_of_all_its_active_pods() {
        assert!(is_outdated(&job(), &started(2), [succeeded("a"), ended(PodPhase::Failed, running("b"))]));
        assert!(!is_outdated(&job(), &started(2), [succeeded("a"), running("b")]));
        assert!(!is_outdated(&job(), &started(2), [succeeded("a")]));
        assert!(!is_outdated(&job(), &started(1), [Pod { tracked: false, ..succeeded("counted") }]));
    }

    #[test]
    fn a_status_that_counts_a_pod_or_resumes_the_job_is_never_outdated() {
        let base = BatchJob { status: started(1), ..job() };
        assert!(is_outdated(&base, &BatchJobStatus { ready: Some(1), ..started(1) }, [succeeded("a")]));
        let counts = BatchJobStatus { succeeded: 1, ..started(1) };
        let resumes = BatchJobStatus { start_time: Some(at(5)), ..started(1) };
        for status in [counts, resumes, with_condition(condition::FAILURE_TARGET, started(1))] {
            assert!(!is_outdated(&base, &status, [succeeded("a")]), "{status:?}");
        }
    }

    #[test]
    fn only_the_statuses_of_a_job_that_goes_well_are_bookkeeping() {
        let complete = with_condition(condition::COMPLETE, BatchJobStatus { succeeded: 1, ..started(0) });
        assert!(is_bookkeeping(&job(), &started(1), running("a")));
        assert!(is_bookkeeping(&job(), &complete, succeeded("a")));

        let crashed = ContainerStatus { name: "c".into(), restart_count: 1, sidecar: false, terminated: None };
        let restarted = Pod { containers: vec![crashed], ..running("a") };
        for pod in [ended(PodPhase::Failed, running("a")), terminating(running("a")), restarted] {
            assert!(!is_bookkeeping(&job(), &started(1), pod.clone()), "{pod:?}");
        }
        let retried = BatchJobStatus { failed: 1, ..started(1) };
        for status in [started(0), retried, with_condition(condition::FAILURE_TARGET, started(1))] {
            assert!(!is_bookkeeping(&job(), &status, running("a")), "{status:?}");
        }
    }

    #[test]
    fn a_status_is_no_bookkeeping_if_the_job_has_pods_to_create_or_delete() {
        let (mut in_waves, mut timed_out, mut in_time) = (job(), job(), job());
        in_waves.spec.completions = Some(2);
        timed_out.spec.active_deadline_s = Some(60);
        in_time.spec.active_deadline_s = Some(61);
        let jobs = [in_waves, timed_out, in_time];
        assert_eq!(jobs.map(|job| is_bookkeeping(&job, &started(1), running("a"))), [false, false, true]);
    }

    /// Each of those writes would otherwise add its own wait before the Job is complete.
    #[test]
    fn the_statuses_between_the_ends_of_two_pods_are_no_bookkeeping() {
        let mut parallel = job();
        (parallel.spec.parallelism, parallel.spec.completions) = (2, Some(2));
        assert!(is_bookkeeping(&parallel, &started(2), running("a")));
        assert!(!is_bookkeeping(&parallel, &started(2), succeeded("a")));
        assert!(!is_bookkeeping(&parallel, &BatchJobStatus { succeeded: 1, ..started(1) }, running("b")));
    }
}

//! Decides whether a Job's status has got out of date while its write is queued (rule `outdated-status-withdrawn`).

use std::sync::Arc;

use super::classify::count;
use crate::model::{BatchJobStatus, Pod, PodPhase};

/// Whether all that `queued` adds to the `stored` status is that Pods are active, and the Job's `pods` show that all of
/// those have succeeded. The next status then replaces it.
///
/// After a failure the status is kept. Two writes would count the Pod in its place, and the retry would wait for both.
pub(crate) fn is_outdated(stored: &BatchJobStatus, queued: &BatchJobStatus, pods: &[Arc<Pod>]) -> bool {
    if queued.active == 0 || !pods.iter().all(|pod| pod.phase == PodPhase::Succeeded) {
        return false;
    }
    // The cache may not show the newest Pods yet.
    let uncounted = count(pods.iter().filter(|pod| pod.tracked).count());
    uncounted >= queued.active && tells_only_of_active_pods(stored, queued)
}

/// A status that counts Pods is always written. Otherwise a Job whose Pods end faster than its writes are sent would never
/// get one.
fn tells_only_of_active_pods(stored: &BatchJobStatus, queued: &BatchJobStatus) -> bool {
    let mut without_active_pods = BatchJobStatus {
        active: stored.active,
        ready: stored.ready,
        terminating: stored.terminating,
        ..queued.clone()
    };
    // The next reconcile takes the start time of a Job without a status from its first Pod.
    if stored.uncounted.is_none() {
        without_active_pods.start_time = stored.start_time;
        without_active_pods.uncounted.take_if(|lists| lists.is_empty());
        without_active_pods.failed_indexes.take_if(|indexes| indexes.is_empty());
    }
    without_active_pods == *stored
}

#[cfg(test)]
mod tests {
    use super::super::conditions;
    use super::super::fixtures::{at, ended, running};
    use super::super::names::condition;
    use super::*;
    use crate::model::{ConditionStatus, UncountedPods};

    /// The first status of a Job with this many active Pods.
    fn started(active: i32) -> BatchJobStatus {
        let uncounted = Some(UncountedPods::default());
        BatchJobStatus { start_time: Some(at(0)), active, ready: Some(0), uncounted, ..BatchJobStatus::default() }
    }

    fn succeeded(name: &str) -> Pod {
        ended(PodPhase::Succeeded, running(name))
    }

    fn is_first_outdated<const N: usize>(active: i32, pods: [Pod; N]) -> bool {
        is_outdated(&BatchJobStatus::default(), &started(active), &pods.map(Arc::new))
    }

    #[test]
    fn a_status_is_outdated_once_the_cache_shows_the_success_of_all_its_active_pods() {
        assert!(is_first_outdated(2, [succeeded("a"), succeeded("b")]));
        assert!(!is_first_outdated(2, [succeeded("a"), ended(PodPhase::Failed, running("b"))]));
        assert!(!is_first_outdated(2, [succeeded("a"), running("b")]));
        assert!(!is_first_outdated(2, [succeeded("a")]));
        assert!(!is_first_outdated(1, [Pod { tracked: false, ..succeeded("counted") }]));
    }

    #[test]
    fn a_status_that_counts_a_pod_or_resumes_or_fails_the_job_is_never_outdated() {
        let pods = [Arc::new(succeeded("a"))];
        assert!(is_outdated(&started(1), &BatchJobStatus { ready: Some(1), ..started(1) }, &pods));
        let counts = BatchJobStatus { succeeded: 1, ..started(1) };
        let resumes = BatchJobStatus { start_time: Some(at(5)), ..started(1) };
        let mut fails = started(1);
        conditions::set(&mut fails.conditions, condition::FAILURE_TARGET, ConditionStatus::True, "", "", at(0));
        for status in [counts, resumes, fails] {
            assert!(!is_outdated(&started(1), &status, &pods), "{status:?}");
        }
    }
}

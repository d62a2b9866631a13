//! [`PodCounts`] classifies the Pods of a Job as active, terminating, succeeded or failed, and finds the terminated
//! ones that the Job's status does not record yet.
//!
//! Invariants:
//! - A terminated Pod is "new" while it has the tracking finalizer and its uid is not in
//!   `status.uncountedTerminatedPods` (rule `first-verdict-holds`).
//! - In an Indexed Job, only Pods with a valid completion index can be new, and the number of successes is the number
//!   of completed indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::classify::{count, is_active, is_failed, is_ready, is_terminating, valid_index};
use super::failure_policy::match_failure_policy;
use super::index_set::IndexSet;
use super::per_index::{awaiting_replacement, failed_indexes};
use crate::model::{BatchJob, BatchJobStatus, Pod, PodPhase, Uid, UncountedPods};

/// The Pods of a Job by state, and the totals that follow from them and from the Job's status.
#[derive(Clone, Debug, Default)]
pub(super) struct PodCounts {
    /// Pods that have not terminated and are not being deleted.
    pub(super) active: Vec<Arc<Pod>>,
    /// How many of the active ones are ready.
    pub(super) ready: i32,
    /// Pods that are being deleted and have not ended.
    pub(super) terminating: Vec<Arc<Pod>>,
    /// Succeeded Pods that the status does not record yet.
    pub(super) new_succeeded: Vec<Arc<Pod>>,
    /// Failed Pods that the status does not record yet, including those that `podFailurePolicy` ignores.
    pub(super) new_failed: Vec<Arc<Pod>>,
    /// The number of successes, including the new ones. For an Indexed Job, the number of completed indexes.
    pub(super) succeeded: i32,
    /// The number of failures that count towards `backoffLimit`, including the new ones.
    pub(super) failed: i32,
    /// The completed indexes below `spec.completions`, including the new ones.
    pub(super) completed: IndexSet,
    /// The failed indexes. `None` without `backoffLimitPerIndex`.
    pub(super) failed_indexes: Option<IndexSet>,
    /// With `backoffLimitPerIndex`, the last failed Pod of each index that will be retried. It is not counted until it
    /// is replaced.
    pub(super) awaiting_replacement: BTreeMap<i32, Arc<Pod>>,
}

impl PodCounts {
    /// Counts `pods` for a Job whose status is `job.status`.
    pub(super) fn of(job: &BatchJob, pods: &[Arc<Pod>]) -> Self {
        let those =
            |test: &dyn Fn(&Pod) -> bool| -> Vec<Arc<Pod>> { pods.iter().filter(|pod| test(pod)).cloned().collect() };
        let recorded = recorded(&job.status);
        let is_new = |pod: &Pod| {
            pod.tracked && !recorded.contains(&pod.uid) && (!job.indexed() || valid_index(pod, job).is_some())
        };
        let active = those(&is_active);
        let new_succeeded = those(&|pod| pod.phase == PodPhase::Succeeded && is_new(pod));
        let new_failed = those(&|pod| is_failed(pod, job) && is_new(pod));
        let completed = completed_indexes(job, &new_succeeded);
        let failed_indexes = failed_indexes(job, pods, &completed);
        Self {
            ready: count(active.iter().filter(|pod| is_ready(pod)).count()),
            active,
            terminating: those(&is_terminating),
            succeeded: if job.indexed() { completed.len() } else { successes(&job.status, &new_succeeded) },
            failed: failures(job, &new_failed),
            new_succeeded,
            new_failed,
            awaiting_replacement: awaiting_replacement(job, pods, &completed, failed_indexes.as_ref()),
            completed,
            failed_indexes,
        }
    }
}

/// The completed indexes below `spec.completions`. Empty unless the Job is Indexed.
fn completed_indexes(job: &BatchJob, new_succeeded: &[Arc<Pod>]) -> IndexSet {
    if !job.indexed() {
        return IndexSet::default();
    }
    let new = new_succeeded.iter().filter_map(|pod| valid_index(pod, job)).collect();
    IndexSet::parse(&job.status.completed_indexes, job.indexes()).union(&new)
}

/// The number of succeeded Pods: those in `status.succeeded`, those in the uncounted list, and the new ones.
fn successes(status: &BatchJobStatus, new_succeeded: &[Arc<Pod>]) -> i32 {
    let uncounted = status.uncounted.as_ref().map_or(0, |UncountedPods { succeeded, .. }| succeeded.len());
    status.succeeded.saturating_add(count(uncounted + new_succeeded.len()))
}

/// The number of failures: those in `status.failed`, those in the uncounted list, and the new ones that are not
/// ignored.
fn failures(job: &BatchJob, new_failed: &[Arc<Pod>]) -> i32 {
    let uncounted = job.status.uncounted.as_ref().map_or(0, |UncountedPods { failed, .. }| failed.len());
    let new = new_failed.iter().filter(|pod| match_failure_policy(pod, job).counts()).count();
    job.status.failed.saturating_add(count(uncounted + new))
}

/// The uids in both lists of `status.uncountedTerminatedPods`.
pub(super) fn recorded(status: &BatchJobStatus) -> BTreeSet<Uid> {
    status.uncounted.iter().flat_map(|lists| lists.succeeded.iter().chain(&lists.failed)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::fixtures::{ended, indexed, job, of_index, pod, ready, running, terminating};
    use crate::model::UncountedPods;

    fn pod_counts(job: &BatchJob, pods: &[Pod]) -> PodCounts {
        PodCounts::of(job, &pods.iter().cloned().map(Arc::new).collect::<Vec<_>>())
    }

    fn good(name: &str) -> Pod {
        ended(PodPhase::Succeeded, running(name))
    }

    fn bad(name: &str) -> Pod {
        ended(PodPhase::Failed, running(name))
    }

    #[test]
    fn pods_are_counted_by_state_and_only_unrecorded_ones_are_new() {
        let mut job = job();
        (job.status.succeeded, job.status.failed) = (10, 20);
        job.status.uncounted = Some(UncountedPods { succeeded: vec!["s1".into()], failed: vec!["f1".into()] });
        let counted = Pod { tracked: false, ..bad("f2") };
        let pods = [
            pod("p"),
            ready(running("r")),
            terminating(running("t")),
            good("s1"),
            good("s2"),
            bad("f1"),
            counted,
            bad("f3"),
        ];
        let pod_counts = pod_counts(&job, &pods);
        assert_eq!((pod_counts.active.len(), pod_counts.ready, pod_counts.terminating.len()), (2, 1, 1));
        assert_eq!((pod_counts.succeeded, pod_counts.failed), (12, 23), "a terminating Pod fails, too");
        assert_eq!((pod_counts.new_succeeded.len(), pod_counts.new_failed.len()), (1, 2));
    }

    #[test]
    fn indexes_count_once_and_only_those_that_the_job_has() {
        let mut job = indexed(5);
        job.status.completed_indexes = "1,4,7-9".into();
        let pods = [
            of_index(0, good("a")),
            of_index(0, good("b")),
            of_index(1, good("c")),
            of_index(5, good("d")),
            good("e"),
            of_index(2, bad("f")),
            of_index(6, bad("g")),
        ];
        let pod_counts = pod_counts(&job, &pods);
        assert_eq!(pod_counts.completed.to_string(), "0,1,4");
        assert_eq!((pod_counts.succeeded, pod_counts.failed, pod_counts.new_succeeded.len()), (3, 1, 3));
    }
}

//! Counts each terminated Pod of a Job exactly once, with the same protocol as Kubernetes' Job controller.
//!
//! First, the Pod's uid is written to `status.uncountedTerminatedPods` while the tracking finalizer keeps the Pod from
//! disappearing ([`record`]). Then the finalizer is removed. Finally, one write removes the uid and increments
//! `status.succeeded` or `status.failed` ([`update_counters`]). A Pod is "tracked" while it has the finalizer.
//!
//! Invariants:
//! - A uid is never in both the `succeeded` and the `failed` list, and never moves from one to the other (rule
//!   `first-verdict-holds`).
//! - A uid leaves its list only in the write that counts it: when its Pod is known to have no finalizer, or when the
//!   Job finishes.
//! - One reconcile counts at most [`MAX_UNCOUNTED`] Pods, so that the status stays small and other Jobs get their turn.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::classify::{completion_index, count, is_active, is_failed, is_ready, valid_index};
use super::failure_policy::match_failure_policy;
use super::job_outcome::JobOutcome;
use super::pod_counts::{PodCounts, recorded};
use crate::model::{BatchJob, BatchJobStatus, Pod, PodFailureAction, PodPhase, Uid};

/// The most Pods that one reconcile counts, including those that are already in `status.uncountedTerminatedPods`.
pub const MAX_UNCOUNTED: usize = 500;

/// The result of [`record`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Recorded {
    /// The Pods whose finalizer is to be removed once the status is written.
    pub(super) untrack: Vec<Arc<Pod>>,
    /// Whether the limit was reached, so that Pods may remain for the next reconcile. The Job cannot finish in this
    /// one.
    pub(super) capped: bool,
    /// The number of failed Pods that matched a `podFailurePolicy` rule, by the rule's action.
    pub(super) failures_by_action: BTreeMap<PodFailureAction, u32>,
}

/// The first phase: adds the newly terminated Pods to `uncountedTerminatedPods` or to the completed indexes of
/// `status`. `pods` are the Pods of `job`, and those in `tracked` still have the finalizer. `job_outcome` is set if the
/// Job's outcome takes effect in this reconcile.
pub(super) fn record(
    job: &BatchJob,
    pods: &[Arc<Pod>],
    tracked: &BTreeSet<Uid>,
    pod_counts: &PodCounts,
    job_outcome: Option<&JobOutcome>,
    status: &mut BatchJobStatus,
) -> Recorded {
    let (mut out, mut taken) = (Recorded::default(), 0);
    let known = recorded(status);
    for pod in in_order(job, pods, tracked, &known) {
        let failed = is_failed(pod, job);
        if !may_untrack(job, pod_counts, job_outcome, pod, failed) {
            continue;
        }
        // When a Job fails, its remaining Pods count as failed.
        let fails = failed || job_outcome.is_some_and(|job_outcome| !job_outcome.success);
        out.untrack.push(pod.clone());
        let is_known = known.contains(&pod.uid);
        let index = valid_index(pod, job);
        let lists = status.uncounted.get_or_insert_default();
        if is_known || job.indexed() && index.is_none() {
            // The Pod is already recorded, or does not count because it has no valid index.
        } else if pod.phase == PodPhase::Succeeded {
            // An Indexed Job records a success in its completed indexes, which `write_indexes` sets below.
            if !job.indexed() {
                lists.succeeded.push(pod.uid.clone());
            }
        } else if fails {
            let matched = match_failure_policy(pod, job);
            if let Some(action) = matched.action {
                *out.failures_by_action.entry(action).or_default() += 1;
            }
            if matched.counts() {
                lists.failed.push(pod.uid.clone());
            }
        }
        // A Pod that is not counted does not use up the limit.
        taken += usize::from(is_known || fails || pod.phase == PodPhase::Succeeded);
        if taken >= MAX_UNCOUNTED {
            out.capped = true;
            break;
        }
    }
    write_indexes(job, pod_counts, status);
    out
}

/// The tracked Pods in the order of processing. Those that are already in the uncounted lists come first, so that the
/// lists do not grow while they wait. The Pods of an Indexed Job are otherwise sorted by index.
fn in_order<'a>(
    job: &BatchJob,
    pods: &'a [Arc<Pod>],
    tracked: &BTreeSet<Uid>,
    known: &BTreeSet<Uid>,
) -> Vec<&'a Arc<Pod>> {
    let mut pods: Vec<&Arc<Pod>> = pods.iter().filter(|pod| tracked.contains(&pod.uid)).collect();
    if job.indexed() {
        pods.sort_by_key(|pod| completion_index(pod));
    }
    pods.sort_by_key(|pod| !known.contains(&pod.uid));
    pods
}

/// Whether the finalizer of this Pod can be removed. With `backoffLimitPerIndex`, a failed Pod keeps it until the Pod
/// is replaced.
fn may_untrack(
    job: &BatchJob,
    pod_counts: &PodCounts,
    job_outcome: Option<&JobOutcome>,
    pod: &Pod,
    failed: bool,
) -> bool {
    if job.deleting() || job_outcome.is_some() || pod.phase == PodPhase::Succeeded {
        return true;
    }
    let replaces = |held: &Arc<Pod>| held.uid == pod.uid;
    failed && !valid_index(pod, job).and_then(|index| pod_counts.awaiting_replacement.get(&index)).is_some_and(replaces)
}

/// Sets `completedIndexes`, `failedIndexes` and `succeeded` of an Indexed Job, without indexes beyond
/// `spec.completions`. The API server lets `succeeded` decrease only while `completions` equals `parallelism` (rule
/// `succeeded-falls-in-tandem`).
pub(super) fn write_indexes(job: &BatchJob, pod_counts: &PodCounts, status: &mut BatchJobStatus) {
    if job.indexed() {
        let floor = if job.spec.completions == Some(job.spec.parallelism) { 0 } else { job.status.succeeded };
        status.succeeded = pod_counts.completed.len().max(floor);
        status.completed_indexes = pod_counts.completed.to_string().into();
        status.failed_indexes = pod_counts.failed_indexes.as_ref().map(|failed| failed.to_string().into());
    }
}

/// The second phase: removes the uids of Pods that are gone or no longer `tracked` from the uncounted lists, and adds
/// them to the counters.
pub(super) fn update_counters(status: &mut BatchJobStatus, tracked: &BTreeSet<Uid>) {
    let Some(lists) = &mut status.uncounted else { return };
    for (list, counter) in [(&mut lists.succeeded, &mut status.succeeded), (&mut lists.failed, &mut status.failed)] {
        let before = list.len();
        list.retain(|uid| tracked.contains(uid));
        *counter = counter.saturating_add(count(before - list.len()));
    }
}

/// Whether the Job may get its Complete or Failed condition: all Pods are counted, and none is terminating. A Job
/// without a `startTime` cannot finish, unless it is suspended and has `completions: 0` (rule `no-end-without-start`).
pub(super) fn may_finish(job: &BatchJob, status: &BatchJobStatus) -> bool {
    let started = status.start_time.is_some() || job.spec.suspend && job.spec.completions == Some(0);
    started && status.terminating.unwrap_or(0) == 0 && status.uncounted.as_ref().is_none_or(|lists| lists.is_empty())
}

/// Updates `ready` in a Job's first `status` with the Pods that have become ready since the reconcile computed it (rule
/// `ready-when-sent`). In a burst that write is queued for seconds, and another one would follow only for this number.
pub(crate) fn with_ready_pods(status: &BatchJobStatus, pods: &[Arc<Pod>]) -> BatchJobStatus {
    let ready = count(pods.iter().filter(|pod| is_active(pod) && is_ready(pod)).count()).min(status.active);
    BatchJobStatus { ready: status.ready.map(|decided| decided.max(ready)), ..status.clone() }
}

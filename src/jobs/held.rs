//! Finds Pods that have terminated and still have the Job tracking finalizer, usually because an admission policy
//! rejects its removal.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::TimeDelta;

use super::classify::finish_time;
use super::names::{API_VERSION, KIND};
use super::pod_counts::PodCounts;
use crate::model::{BatchJob, Pod, PodPhase, Uid, WallTime};

/// A working Job controller removes the finalizer well within this time.
const HELD_AFTER: TimeDelta = TimeDelta::minutes(2);

/// Those of `pods` that terminated at least two minutes ago and should have lost the finalizer. Their Job may be gone.
///
/// `job_of` needs to find only the Jobs with `backoffLimitPerIndex`. In those, the last failed Pod of an index is meant
/// to keep the finalizer until it is replaced.
pub(crate) fn held_pods(
    pods: impl IntoIterator<Item = Arc<Pod>>,
    job_of: impl Fn(&Pod) -> Option<Arc<BatchJob>>,
    now: WallTime,
) -> Vec<Arc<Pod>> {
    let mut by_job: BTreeMap<Option<Uid>, Vec<Arc<Pod>>> = BTreeMap::new();
    for pod in pods.into_iter().filter(|pod| pod.tracked && !has_other_controller(pod)) {
        by_job.entry(pod.controller.as_ref().map(|job| job.uid.clone())).or_default().push(pod);
    }
    let mut held = Vec::new();
    for siblings in by_job.values() {
        let mut overdue: BTreeMap<&Uid, &Arc<Pod>> =
            siblings.iter().filter(|pod| has_ended_long_ago(pod, now)).map(|pod| (&pod.uid, pod)).collect();
        if let Some(pod) = overdue.values().next()
            && let Some(job) = job_of(pod)
            && !job.finished()
        {
            for awaiting in PodCounts::of(&job, siblings).awaiting_replacement.values() {
                overdue.remove(&awaiting.uid);
            }
        }
        held.extend(overdue.into_values().cloned());
    }
    held.sort_by(|one, other| one.key.cmp(&other.key));
    held
}

fn has_other_controller(pod: &Pod) -> bool {
    pod.controller.as_ref().is_some_and(|owner| &*owner.kind != KIND || &*owner.api_version != API_VERSION)
}

fn has_ended_long_ago(pod: &Pod, now: WallTime) -> bool {
    matches!(pod.phase, PodPhase::Succeeded | PodPhase::Failed) && now - finish_time(pod) >= HELD_AFTER
}

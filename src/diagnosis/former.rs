//! Remembers a few of a Job's Pods after they have succeeded or been deleted, because a later diagnosis of the Job may
//! need them.

use std::sync::Arc;

use super::PodAttempt;
use crate::model::WallTime;

const MOST_PODS: usize = 8;

/// Up to [`MOST_PODS`] succeeded or deleted Pods of one Job.
#[derive(Clone, Debug, Default)]
pub(crate) struct FormerPods {
    pods: Vec<Arc<PodAttempt>>,
    /// The Pod of the Job that failed first, even if it still exists. It decides which of `pods` are worth keeping.
    first_failure: Option<Arc<PodAttempt>>,
}

impl FormerPods {
    /// Updates `first_failure`. Call it with each new version of any Pod of the Job.
    pub(crate) fn follow_failures(&mut self, pod: &Arc<PodAttempt>) {
        self.first_failure.take_if(|first| first.uid == pod.uid);
        let Some(failed_at) = failure_time(pod) else { return };
        if self.first_failure.as_ref().is_none_or(|first| Some(failed_at) < first.failed_at()) {
            self.first_failure = Some(pod.clone());
        }
    }

    /// Adds or updates a Pod that has succeeded or been deleted.
    pub(crate) fn remember(&mut self, mut pod: Arc<PodAttempt>) {
        // This copy is read only once the Pod has left the cache, which keeps it until it is counted.
        if pod.is_uncounted {
            Arc::make_mut(&mut pod).is_uncounted = false;
        }
        match self.pods.iter_mut().find(|known| known.uid == pod.uid) {
            // Later versions of a succeeded Pod are decoded without the earlier ones, and so show less.
            Some(known) if known.has_succeeded() => {}
            Some(known) => *known = pod,
            None => {
                self.pods.reserve_exact(1);
                self.pods.push(pod);
            }
        }
        if self.pods.len() > MOST_PODS {
            self.pods.remove(self.least_needed());
        }
    }

    /// The index of the Pod to forget. The Pod at index 0 always stays, because it has the Job's start time. Next in
    /// importance are the first failure, its retries, other failures, and deleted Pods.
    fn least_needed(&self) -> usize {
        let known = self.pods.iter().chain(&self.first_failure);
        let first_failure = known.filter(|pod| failure_time(pod).is_some()).min_by_key(|pod| pod.failed_at());
        let importance = |pod: &PodAttempt| {
            let is_first_failure = first_failure.is_some_and(|first| first.uid == pod.uid);
            let is_its_retry = first_failure.is_some_and(|first| pod.replaces(first)) && !pod.is_only_deleted();
            (is_first_failure, is_its_retry, has_failed(pod), pod.is_only_deleted())
        };
        (1..self.pods.len()).min_by_key(|index| importance(&self.pods[*index])).unwrap_or(0)
    }

    /// The remembered Pods that are not among the `current` ones, followed by those.
    pub(crate) fn with(&self, mut current: Vec<Arc<PodAttempt>>) -> Vec<Arc<PodAttempt>> {
        let mut gone = self.pods.clone();
        gone.retain(|pod| current.iter().all(|other| other.uid != pod.uid));
        current.splice(..0, gone);
        current
    }
}

fn has_failed(pod: &PodAttempt) -> bool {
    pod.has_problem() && !pod.is_only_deleted() && !pod.has_succeeded()
}

fn failure_time(pod: &PodAttempt) -> Option<WallTime> {
    if has_failed(pod) { pod.failed_at() } else { None }
}

//! The Pods of one Job that have succeeded or been deleted, as far as a later diagnosis needs them.

use std::sync::Arc;

use super::Attempt;
use crate::model::WallTime;

const MOST_PODS: usize = 8;

#[derive(Clone, Debug, Default)]
pub(crate) struct FormerPods {
    pods: Vec<Arc<Attempt>>,
    /// The Pod of the Job that failed first, even if it still exists. It decides which of `pods` are worth keeping.
    first_failure: Option<Arc<Attempt>>,
}

impl FormerPods {
    /// Takes in a new version of any Pod of the Job.
    pub(crate) fn follow_failures(&mut self, pod: &Arc<Attempt>) {
        self.first_failure.take_if(|first| first.uid == pod.uid);
        let Some(failed_at) = failure_time(pod) else { return };
        if self.first_failure.as_ref().is_none_or(|first| Some(failed_at) < first.failed_at()) {
            self.first_failure = Some(pod.clone());
        }
    }

    pub(crate) fn remember(&mut self, pod: Arc<Attempt>) {
        match self.pods.iter_mut().find(|known| known.uid == pod.uid) {
            // Its later versions are decoded without the earlier ones.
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

    /// The first Pod has the start time. After it come the first failure, what is known of its retries, and other failures.
    fn least_needed(&self) -> usize {
        let known = self.pods.iter().chain(&self.first_failure);
        let first = known.filter(|pod| failure_time(pod).is_some()).min_by_key(|pod| pod.failed_at());
        let need = |pod: &Arc<Attempt>| {
            let is_first = first.is_some_and(|first| first.uid == pod.uid);
            let is_its_retry = first.is_some_and(|first| pod.replaces(first)) && !pod.is_only_deleted();
            (is_first, is_its_retry, has_failed(pod), pod.is_only_deleted())
        };
        (1..self.pods.len()).min_by_key(|index| need(&self.pods[*index])).unwrap_or(0)
    }

    /// These and the `current` Pods, each once.
    pub(crate) fn with(&self, mut current: Vec<Arc<Attempt>>) -> Vec<Arc<Attempt>> {
        let gone = Vec::from_iter(self.pods.iter().filter(|pod| current.iter().all(|it| it.uid != pod.uid)).cloned());
        current.splice(..0, gone);
        current
    }
}

fn has_failed(pod: &Attempt) -> bool {
    pod.is_troubled() && !pod.is_only_deleted() && !pod.has_succeeded()
}

fn failure_time(pod: &Attempt) -> Option<WallTime> {
    if has_failed(pod) { pod.failed_at() } else { None }
}

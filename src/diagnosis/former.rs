//! The Pods of one Job that have succeeded or been deleted, as far as a later diagnosis needs them.

use std::sync::Arc;

use super::Attempt;

const MOST_PODS: usize = 8;

#[derive(Clone, Debug, Default)]
pub(crate) struct FormerPods(Vec<Arc<Attempt>>);

impl FormerPods {
    /// `current` are the Pods of the Job that still exist.
    pub(crate) fn remember(&mut self, pod: Arc<Attempt>, current: impl FnOnce() -> Vec<Arc<Attempt>>) {
        match self.0.iter_mut().find(|known| known.uid == pod.uid) {
            // Its later versions are decoded without the earlier ones.
            Some(known) if known.has_succeeded() => {}
            Some(known) => *known = pod,
            None => {
                self.0.reserve_exact(1);
                self.0.push(pod);
            }
        }
        if self.0.len() > MOST_PODS {
            self.0.remove(self.least_needed(&current()));
        }
    }

    /// The first Pod has the start time. After it come the first failure, what is known of its retries, and other failures.
    fn least_needed(&self, current: &[Arc<Attempt>]) -> usize {
        let has_failed = |pod: &Attempt| pod.is_troubled() && !pod.is_only_deleted() && !pod.has_succeeded();
        let failed = || self.0.iter().chain(current).filter(|pod| has_failed(pod) && pod.failed_at().is_some());
        let first = failed().min_by_key(|pod| pod.failed_at());
        let need = |pod: &Arc<Attempt>| {
            let is_first = first.is_some_and(|first| first.uid == pod.uid);
            let is_its_retry = first.is_some_and(|first| pod.replaces(first)) && !pod.is_only_deleted();
            (is_first, is_its_retry, has_failed(pod), pod.is_only_deleted())
        };
        (1..self.0.len()).min_by_key(|index| need(&self.0[*index])).unwrap_or(0)
    }

    /// These and the `current` Pods, each once.
    pub(crate) fn with(&self, mut current: Vec<Arc<Attempt>>) -> Vec<Arc<Attempt>> {
        let gone = Vec::from_iter(self.0.iter().filter(|pod| current.iter().all(|it| it.uid != pod.uid)).cloned());
        current.splice(..0, gone);
        current
    }
}

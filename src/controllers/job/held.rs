//! Exports the gauge of held Pods: those that ended a while ago and still have the Job tracking finalizer.

use std::sync::Arc;
use std::time::Duration;

use super::shared::Shared;
use crate::jobs::held_pods;
use crate::model::{BatchJob, ObjectKey, Pod};

const COUNT_EVERY: Duration = Duration::from_secs(15);

/// What one controller instance has added to the gauge, which the instances of all namespaces share. It is subtracted
/// on drop, when the leadership term ends.
struct GaugeShare<'a> {
    shared: &'a Shared,
    pods: usize,
}

impl GaugeShare<'_> {
    fn set(&mut self, pods: usize) {
        self.shared.reporter.recount_held_pods(std::mem::replace(&mut self.pods, pods), pods);
    }
}

impl Drop for GaugeShare<'_> {
    fn drop(&mut self) {
        self.set(0);
    }
}

impl Shared {
    /// Updates the gauge periodically, and never returns. The first count is delayed too, so that a new leader can
    /// catch up.
    pub(super) async fn export_held_pods(&self) {
        let mut share = GaugeShare { shared: self, pods: 0 };
        loop {
            tokio::time::sleep(COUNT_EVERY).await;
            let held = held_pods(self.pods.list(), |pod| self.job_of(pod), self.clock.wall());
            let is_ours = |pod: &&Arc<Pod>| self.job_of(pod).is_none_or(|job| self.job_scope.covers(&job));
            share.set(held.iter().filter(is_ours).count());
        }
    }

    fn job_of(&self, pod: &Pod) -> Option<Arc<BatchJob>> {
        let owner = pod.controller.as_ref()?;
        let job = self.jobs.get(&ObjectKey::new(pod.key.namespace.clone(), &*owner.name))?;
        (job.uid == owner.uid).then_some(job)
    }
}

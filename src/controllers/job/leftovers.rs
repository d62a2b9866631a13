//! Deletes the finished Pods of a deleted Job (rule `leftover-pods-deleted` in `docs/parity.md`). The garbage collector
//! would do that too, but it is rate limited, and Pods pile up while it is behind.

use std::time::Duration;

use futures::future::try_join_all;

use super::calls::Calls;
use super::orphans::Orphans;
use crate::jobs::MAX_PODS_PER_STEP;
use crate::model::{ObjectKey, Uid};

/// How long the garbage collector gets to delete the Pods first.
pub(super) const COLLECTED_WITHIN: Duration = Duration::from_secs(2);

impl Orphans {
    /// Deletes the finished Pods of a Job that was last seen at `version`, and returns whether other Pods of it still
    /// run. A failed request is not retried, because the garbage collector will delete the Pod eventually.
    pub(super) async fn delete_leftovers(&self, calls: &Calls, job: &ObjectKey, uid: &Uid, version: &str) -> bool {
        let mut pods = self.shared.pods.cache.children(uid);
        pods.retain(|pod| pod.is_ours_to_delete());
        // The cache also reports a Job as deleted when it can no longer be decoded, so the deletion is verified.
        if pods.is_empty() || !self.shared.jobs.cache.knows_gone(job, uid, version) {
            return false;
        }
        let (finished, running): (Vec<_>, Vec<_>) = pods.into_iter().partition(|pod| pod.has_ended());
        for batch in finished.chunks(MAX_PODS_PER_STEP) {
            if let Err(error) = try_join_all(batch.iter().map(|pod| calls.delete_if_unchanged(pod))).await {
                tracing::debug!(%job, %error, "the Pods of a deleted Job are left to the garbage collector");
                return false;
            }
        }
        !running.is_empty()
    }
}

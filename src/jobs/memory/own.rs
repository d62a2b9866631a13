//! The Job and the Pods as the API server returned them to the Job controller, and the comparisons that decide whether
//! the watch caches have caught up with those responses.

use std::cmp::Ordering;
use std::sync::Arc;

use crate::model::{BatchJob, Pod, WallTime, compare_versions, is_newer_than_cached};

/// The Job as the API server last returned it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OwnJob {
    pub(super) job: Arc<BatchJob>,
    /// The resource versions that `job` is known to be newer than.
    pub(super) supersedes: Vec<Box<str>>,
    /// When the response arrived.
    pub(super) since: WallTime,
}

/// A Pod as the API server last returned it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OwnPod {
    /// `None` if the Pod no longer exists.
    pub(super) pod: Option<Arc<Pod>>,
    /// The resource version of the Pod before it was patched. `None` for a Pod that this actor created.
    pub(super) supersedes: Option<Box<str>>,
    /// When the response arrived.
    pub(super) since: WallTime,
}

impl OwnJob {
    /// Whether this copy is newer than the one in the cache.
    pub(super) fn is_newer_than(&self, cached: &BatchJob) -> bool {
        is_newer_than_cached(&self.job.resource_version, &self.supersedes, &cached.resource_version)
    }
}

impl OwnPod {
    /// Whether this write is newer than the cache, which holds `cached` for this Pod and is complete up to `version`.
    pub(super) fn is_newer_than(&self, cached: Option<&Arc<Pod>>, version: Option<&str>) -> bool {
        let own = self.pod.as_ref().map(|pod| &*pod.resource_version);
        match (cached, own) {
            (Some(_), None) => true,
            (Some(cached), Some(own)) => match compare_versions(&cached.resource_version, own) {
                Some(Ordering::Equal) => self.removed_last_finalizer(cached),
                Some(order) => order == Ordering::Less,
                None => self.supersedes.as_ref() == Some(&cached.resource_version),
            },
            // A patched Pod that the cache lacks is gone, unless the cache has not yet reached the version that was
            // patched. That happens if the Pod was known only from a list.
            (None, _) if self.supersedes.is_some() => {
                let order = version
                    .zip(self.supersedes.as_deref())
                    .and_then(|(version, supersedes)| compare_versions(version, supersedes));
                order == Some(Ordering::Less)
            }
            (None, own) => {
                let order = version.zip(own).and_then(|(version, own)| compare_versions(version, own));
                order != Some(Ordering::Greater) && order != Some(Ordering::Equal)
            }
        }
    }

    /// Whether this write removed the last finalizer of a terminating Pod. The API server then deletes the Pod, and
    /// before Kubernetes 1.38 responds with the patched object under the unchanged resource version.
    fn removed_last_finalizer(&self, cached: &Pod) -> bool {
        cached.tracked && self.pod.as_ref().is_some_and(|own| !own.tracked)
    }
}

/// Makes `job` share the allocation of its Pod template with `base` if the two are equal. The response to each status
/// write contains another copy of the template.
pub(super) fn sharing_template(job: Arc<BatchJob>, base: &BatchJob) -> Arc<BatchJob> {
    if job.spec.template != base.spec.template || Arc::ptr_eq(&job.spec.template, &base.spec.template) {
        return job;
    }
    let mut job = Arc::unwrap_or_clone(job);
    job.spec.template = base.spec.template.clone();
    Arc::new(job)
}

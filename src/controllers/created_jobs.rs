//! The uids of the Jobs that the CronJob controller has created in this leadership term. No earlier leader can have
//! worked on them, so the Job controller can trust its cache for them after a failover.

use std::num::NonZeroUsize;
use std::sync::Arc;

use lru::LruCache;
use parking_lot::{Mutex, MutexGuard};

use crate::model::Uid;

/// The size of the set. Forgetting a Job is safe, and costs two reads from the API server.
const REMEMBERED: NonZeroUsize = NonZeroUsize::new(8192).unwrap();

#[derive(Clone)]
pub(super) struct CreatedJobs(Arc<Mutex<LruCache<Uid, ()>>>);

impl Default for CreatedJobs {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(LruCache::sparse(REMEMBERED))))
    }
}

impl CreatedJobs {
    pub(super) fn add(&self, job: &Uid) {
        self.lock().put(job.clone(), ());
    }

    /// Removes the Job from the set, and returns whether it was there.
    pub(super) fn take(&self, job: &Uid) -> bool {
        self.lock().pop(job).is_some()
    }

    /// Clears the set, because another replica may work on these Jobs before this one leads again.
    pub(super) fn end_term(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, LruCache<Uid, ()>> {
        self.0.lock()
    }
}

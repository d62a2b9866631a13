//! The uids of the Jobs that the CronJob controller has created in this leadership term. No earlier leader can have
//! worked on them, so the Job controller can trust its cache for them after a failover.

use std::sync::{Arc, MutexGuard};

use crate::model::Uid;
use crate::util::lock::Mutex;
use crate::util::lru::Lru;

/// The size of the set. Forgetting a Job is safe, and costs two reads from the API server.
const REMEMBERED: usize = 8192;

#[derive(Clone)]
pub(super) struct CreatedJobs(Arc<Mutex<Lru<Uid, ()>>>);

impl Default for CreatedJobs {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Lru::new(REMEMBERED))))
    }
}

impl CreatedJobs {
    pub(super) fn add(&self, job: &Uid) {
        self.lock().get_or_put(job.clone(), || ());
    }

    /// Removes the Job from the set, and returns whether it was there.
    pub(super) fn take(&self, job: &Uid) -> bool {
        self.lock().remove(job).is_some()
    }

    /// Clears the set, because another replica may work on these Jobs before this one leads again.
    pub(super) fn end_term(&self) {
        *self.lock() = Lru::new(REMEMBERED);
    }

    fn lock(&self) -> MutexGuard<'_, Lru<Uid, ()>> {
        self.0.lock()
    }
}

//! The Jobs that the CronJob controller has just created. No earlier leader can have worked on them, so the Job controller
//! need not read them after an election.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::lru::Lru;
use crate::model::Uid;

/// A Job that is forgotten costs two reads.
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

    /// True once for each Job that was created in this term.
    pub(super) fn take(&self, job: &Uid) -> bool {
        self.lock().remove(job).is_some()
    }

    /// Another replica may lead before this one does again.
    pub(super) fn end_term(&self) {
        *self.lock() = Lru::new(REMEMBERED);
    }

    fn lock(&self) -> MutexGuard<'_, Lru<Uid, ()>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

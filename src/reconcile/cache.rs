//! The Job cache, as a reconcile reads it.

use std::sync::Arc;

use crate::model::{Job, ObjectKey, Uid, WallTime};

/// The cache of Jobs, as a step reads it.
pub trait JobCache: Sync {
    /// The Jobs whose controller reference carries this uid, in a settled order (events come out in it).
    fn children(&self, owner: &Uid) -> Vec<Arc<Job>>;

    /// The Job of this name, whoever owns it.
    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>>;

    /// The newest resource version up to which the cache is complete; `None` when it cannot tell.
    fn version(&self) -> Option<Box<str>> {
        None
    }

    /// Whether the Job with this uid, which existed at `version`, is known to exist no more; `false` when it cannot tell.
    fn knows_gone(&self, _key: &ObjectKey, _uid: &Uid, _version: &str) -> bool {
        false
    }

    /// The newest run of this owner whose Job was seen to vanish before the status knew of it, as far as is known.
    fn vanished(&self, _owner: &Uid) -> Option<WallTime> {
        None
    }

    /// The last state of a recently deleted Job of this name, if the cache keeps it.
    fn last_state(&self, _key: &ObjectKey) -> Option<Arc<Job>> {
        None
    }
}

//! The trait through which the reconcile of a CronJob reads the watch cache of Jobs.

use std::sync::Arc;

use crate::model::{Job, ObjectKey, Uid, WallTime};

/// Read access to the watch cache of Jobs.
pub trait JobCache: Sync {
    /// The Jobs whose controller owner reference has this uid. The order must be deterministic, because events are
    /// emitted in it.
    fn children(&self, owner: &Uid) -> Vec<Arc<Job>>;

    /// The Job with this namespace and name, regardless of its owner.
    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>>;

    /// The `resourceVersion` up to which the cache has seen every change, or `None` if that is unknown.
    fn version(&self) -> Option<Box<str>> {
        None
    }

    /// Whether the Job with this uid, which existed at the resource version `version`, is known to have been deleted.
    /// Returns `false` if the cache cannot decide that.
    fn knows_gone(&self, _key: &ObjectKey, _uid: &Uid, _version: &str) -> bool {
        false
    }

    /// The scheduled time of the newest run of this CronJob whose Job the watch saw deleted before
    /// `status.lastScheduleTime` covered it. Returns `None` if the cache knows of no such run.
    fn vanished(&self, _owner: &Uid) -> Option<WallTime> {
        None
    }

    /// The request id and the scheduled time in the annotations of a Job, if the cache keeps them.
    fn request_of(&self, _key: &ObjectKey) -> Option<(Arc<str>, WallTime)> {
        None
    }

    /// The last state of a recently deleted Job of this name, if the cache keeps it.
    fn last_state(&self, _key: &ObjectKey) -> Option<Arc<Job>> {
        None
    }
}

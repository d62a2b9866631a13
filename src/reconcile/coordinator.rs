//! What a reconcile needs to know about other CronJobs: its upstreams and its pool.

use std::fmt::Debug;
use std::sync::Arc;

use crate::model::{Cause, Job, ObjectKey, WallTime};
use crate::plan::{BrokenChain, CronJobObject, Place, Pool};

/// The pool has no slot for the run. `holder` is one of the Jobs that have one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Full {
    pub(crate) holder: Option<Arc<str>>,
}

/// The result of a request to create a Job.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Creation<'a> {
    Created(&'a Job),
    Rejected,
    Unknown,
}

/// One reconcile's access to the shared table. No method does I/O or blocks. The table enqueues the CronJob when a
/// response would change. Dropping the value counts as a failed reconcile.
pub(crate) trait Coordinator: Debug + Send + Sync {
    fn broken_chain(&self, cronjob: &CronJobObject) -> Option<BrokenChain>;

    /// The upstream that keeps the run scheduled at `at` from starting.
    fn upstream_obstacle(&self, cronjob: &CronJobObject, at: WallTime) -> Option<Cause>;

    /// The limit of the CronJob's pool, and the member that sets it.
    fn strictest(&self) -> Option<(u32, Arc<str>)>;

    /// Joins the queue of `pool` or stays in it. `Ok`: a slot is kept for `job`.
    fn wait(&mut self, pool: &Pool, job: &ObjectKey, place: Place) -> Result<(), Full>;

    /// Like [`Self::wait`], but takes the slot, because `job` is about to be created. Without a `place` it takes one
    /// even if the pool is full.
    fn reserve(&mut self, pool: &Pool, job: &ObjectKey, place: Option<Place>) -> Result<(), Full>;

    /// Reports the result for the Job that [`Self::reserve`] took a slot for.
    fn on_created(&mut self, creation: Creation<'_>);

    /// Whether this reconcile has asked for a slot that it has not taken.
    fn is_waiting(&self) -> bool;

    /// The decisions are made. A CronJob that has not asked for a slot leaves the queue.
    fn on_decided(&mut self, has_failed: bool);
}

//! Removes the run finalizer from Jobs. The queue is keyed by Job, because the CronJob may be gone.

use std::sync::Arc;

use super::shared::Shared;
use crate::controllers::requests::retry_after_or_backoff;
use crate::engine::{Next, Reconciler, StepContext, Wake, stable_hash};
use crate::model::{ApiFailure, JobObject, ObjectKey, RUN_FINALIZER, WallTime};
use crate::reconcile::finalizer::{can_release_run, owner_of, owns};

pub(super) struct Finalizers(pub(super) Arc<Shared>);

/// Whether the caches show that `job` has a finalizer that it no longer needs.
pub(super) fn looks_releasable(shared: &Shared, job: &JobObject) -> bool {
    job.finalizer.is_some() && can_release_run(job, shared.owner(job).as_deref())
}

impl Finalizers {
    /// Returns false if the cache lacks a CronJob that still needs the Job.
    async fn release(&self, job: &JobObject) -> Result<bool, ApiFailure> {
        let is_cached = self.0.owner(job).is_some_and(|owner| owns(&owner, job) && can_release_run(job, Some(&owner)));
        if let Some(owner) = owner_of(job).filter(|_| !is_cached) {
            match self.0.calls.read_cronjob(&owner).await {
                Ok(live) if !can_release_run(job, Some(&live)) => return Ok(false),
                Err(failure) if !failure.is_not_found() && !failure.is_unreadable() => return Err(failure),
                _ => {}
            }
        }
        self.0.calls.remove_finalizer(job).await.map(|()| true)
    }
}

impl Reconciler for Finalizers {
    type Key = ObjectKey;
    type Message = ();
    type Mailbox = ();
    type Mail = ();
    type State = ();

    fn tenant(key: &ObjectKey) -> u64 {
        stable_hash(&*key.namespace)
    }

    fn fold(&self, _key: &ObjectKey, _mailbox: &mut (), _message: (), _now: WallTime) -> Wake {
        Wake::Now
    }

    fn collect(&self, _key: &ObjectKey, _mailbox: &()) {}

    fn due(&self, _key: &ObjectKey, _mail: &(), _now: WallTime) -> Option<WallTime> {
        None
    }

    fn new_state(&self, _key: &ObjectKey) {}

    async fn step(&self, key: &ObjectKey, _state: &mut (), _mail: (), _step: &StepContext) -> Next {
        let Some(job) = self.0.jobs.store.get(key).filter(|job| looks_releasable(&self.0, job)) else {
            return Next::gone();
        };
        match self.release(&job).await {
            Ok(true) => Next::gone(),
            Ok(false) => Next::failed(retry_after_or_backoff(None), None),
            Err(failure) if failure.is_not_found() => Next::gone(),
            Err(failure) => {
                // The patch fails its own test with 422 if the cached Job is stale.
                if failure.code != 422 || failure.message.contains("denied") {
                    tracing::warn!(job = %key, finalizer = RUN_FINALIZER, error = %failure, "cannot remove the finalizer");
                }
                Next::failed(retry_after_or_backoff(failure.retry_after), None)
            }
        }
    }
}

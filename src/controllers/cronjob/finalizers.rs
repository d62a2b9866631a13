//! Removes the run finalizer, which keeps a Job from disappearing before its CronJob has recorded the run. The queue is
//! keyed by Job, because the CronJob may be gone.
//!
//! The finalizer would also keep the Pods of a deleted Job running. So if it cannot be removed at once, the Job is
//! deleted again with foreground propagation, which needs no patch.

use std::sync::Arc;

use chrono::TimeDelta;

use super::shared::Shared;
use crate::controllers::CronJobScope;
use crate::controllers::term::TermReconciler;
use crate::engine::{Next, Reconciler, Retry, StepContext, Wake, stable_hash};
use crate::model::{ApiFailure, Deletion, JobObject, LONGEST_ADMISSION, ObjectKey, RUN_FINALIZER, Role, Uid, WallTime};
use crate::reconcile::finalizer::{can_release_run, owner_of, owns, result_is_unstored};

/// Events expire after an hour, so a persistent rejection is reported again after this time.
const REPORT_AGAIN_AFTER: TimeDelta = TimeDelta::minutes(40);

/// A Job that waits for its result to be stored is checked this often. No watch event tells that the write has failed.
const CHECK_HISTORY_EVERY: TimeDelta = TimeDelta::seconds(10);
/// The longest such wait, so that writes of the history that keep failing cannot keep Jobs for ever.
const LONGEST_HISTORY_WAIT: TimeDelta = TimeDelta::hours(1);

/// The reconciler of the finalizer queue.
pub(super) struct Finalizers(pub(super) Arc<Shared>);

/// The state that the actor of one Job keeps between attempts.
#[derive(Default)]
pub(super) struct ReleaseProgress {
    /// When a rejected finalizer patch was last reported in an event.
    patch_reported: Option<WallTime>,
    /// When a rejected foreground deletion was last reported in an event.
    deletion_reported: Option<WallTime>,
    /// The uid of the Job if it was already deleted in the foreground. The object does not show that once the garbage
    /// collector is done.
    stopped: Option<Uid>,
    /// When the wait of [`Finalizers::longest_wait`] began.
    waiting_since: Option<WallTime>,
}

/// Whether the caches show that `job` no longer needs its finalizer, or that the finalizer may keep its Pods running.
pub(super) fn needs_work(shared: &Shared, job: &JobObject) -> bool {
    job.finalizer.is_some()
        && shared.options.scope != CronJobScope::None
        && (job.deleting && job.finish.is_none() || can_release_run(job, shared.owner(job).as_deref()))
}

impl Finalizers {
    /// For how long at most `job` keeps its finalizer although the status of its CronJob has the run.
    fn longest_wait(&self, job: &JobObject) -> TimeDelta {
        let shared = &*self.0;
        let Some(owner) = shared.owner(job).filter(|owner| owns(owner, job) && !owner.deleting) else {
            return TimeDelta::zero();
        };
        let stores_history = shared.options.history && !shared.without_history.contains(&owner.key);
        match shared.role(&owner) {
            // The status does not tell that the result is stored: the built-in controller may have written it.
            Role::Runs if stores_history && result_is_unstored(job, &owner) => LONGEST_HISTORY_WAIT,
            // The built-in controller may have requested the same Job before the status had it. Only the name keeps
            // that request from repeating the run.
            Role::Observes | Role::Unattended | Role::Ignores
                if job.finish.is_some() && job.scheduled_time.is_some() =>
            {
                LONGEST_ADMISSION
            }
            _ => TimeDelta::zero(),
        }
    }

    /// Removes the finalizer, and returns whether it is gone. It stays if the CronJob still needs it or the cached Job
    /// is stale.
    async fn release(&self, job: &JobObject, progress: &mut ReleaseProgress) -> Result<bool, ApiFailure> {
        if !self.can_release(job).await? {
            return Ok(false);
        }
        let failure = match self.0.calls.remove_finalizer(job, self.0.own_cronjobs.group_of(job)).await {
            Err(failure) if !failure.is_not_found() => failure,
            _ => return Ok(true),
        };
        // A 422 need not be a rejection: the JSON patch also gets it if its `test` of the finalizer's index fails.
        let is_stale = |live: JobObject| live.uid != job.uid || live.finalizer != job.finalizer;
        if failure.code == 422
            && self.0.calls.read_job(&job.key).await.map_or_else(|error| error.is_not_found(), is_stale)
        {
            return Ok(false);
        }
        let action = format!(
            "remove the finalizer {RUN_FINALIZER} from Job {}, which keeps it from being deleted",
            job.key.name
        );
        self.report(job, "FailedRemoveFinalizer", &action, &failure, &mut progress.patch_reported);
        Err(failure)
    }

    /// Whether the CronJob of `job` no longer needs the finalizer. A CronJob that is not in the cache is read from the
    /// API server.
    async fn can_release(&self, job: &JobObject) -> Result<bool, ApiFailure> {
        let cached = self.0.owner(job).filter(|owner| owns(owner, job));
        let Some(owner) = owner_of(job).filter(|_| cached.is_none()) else {
            return Ok(can_release_run(job, cached.as_deref()));
        };
        match self.0.calls.read_cronjob(&owner).await {
            Ok(live) => Ok(can_release_run(job, Some(&live))),
            Err(failure) if failure.is_not_found() || failure.is_unreadable() => Ok(true),
            Err(failure) => Err(failure),
        }
    }

    async fn stop_pods(&self, job: &JobObject, progress: &mut ReleaseProgress) {
        match self.0.calls.delete_in_foreground(job, self.0.own_cronjobs.group_of(job)).await {
            Ok(()) => progress.stopped = Some(job.uid.clone()),
            Err(failure) => {
                let action = format!("stop the Pods of the deleted Job {}", job.key.name);
                self.report(job, "FailedDelete", &action, &failure, &mut progress.deletion_reported);
            }
        }
    }

    /// Logs a failed request. A rejection also becomes a Warning event, at most once in [`REPORT_AGAIN_AFTER`].
    fn report(
        &self,
        job: &JobObject,
        reason: &'static str,
        action: &str,
        failure: &ApiFailure,
        last: &mut Option<WallTime>,
    ) {
        let now = self.0.clock.wall();
        if !failure.is_rejection() {
            tracing::warn!(job = %job.key, error = %failure, "cannot {action}");
        } else if last.is_none_or(|last| now.signed_duration_since(last) >= REPORT_AGAIN_AFTER) {
            *last = Some(now);
            let owner = self.0.owner(job).filter(|owner| owns(owner, job));
            let owner = owner.as_ref().map(|owner| &*owner.cronjob);
            self.0.reporter.warn_about_job(job, owner, reason, format!("Cannot {action}: {}", failure.brief()));
        }
    }
}

/// There is nothing to refill: a standby replica queues no Jobs, and all cached Jobs are checked when a term begins.
impl TermReconciler for Finalizers {
    fn for_next_term(&self) -> Self {
        Self(self.0.clone())
    }
}

impl Reconciler for Finalizers {
    type Key = ObjectKey;
    type Message = ();
    type Mailbox = ();
    type Mail = ();
    type State = ReleaseProgress;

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

    fn new_state(&self, _key: &ObjectKey) -> ReleaseProgress {
        ReleaseProgress::default()
    }

    async fn step(&self, key: &ObjectKey, progress: &mut ReleaseProgress, _mail: (), context: &StepContext) -> Next {
        let Some(job) = self.0.jobs.store.get(key).filter(|job| needs_work(&self.0, job)) else {
            return Next::gone();
        };
        let longest_wait = self.longest_wait(&job);
        if !longest_wait.is_zero() {
            let end = *progress.waiting_since.get_or_insert(context.now) + longest_wait;
            if context.now < end {
                return Next::done(Some(end.min(context.now + CHECK_HISTORY_EVERY)));
            }
        }
        let is_running = |progress: &ReleaseProgress| {
            job.deletion == Some(Deletion::PodsRunning) && progress.stopped.as_ref() != Some(&job.uid)
        };
        // A Job in a pool has to keep its slot until its Pods have ended, so they are stopped before the finalizer is
        // removed. That is skipped once the API server has rejected the deletion.
        if job.pool.is_some() && is_running(progress) && progress.deletion_reported.is_none() {
            self.stop_pods(&job, progress).await;
            if is_running(progress) {
                return Next::failed(Retry::Backoff, None);
            }
        }
        let released = self.release(&job, progress).await;
        if released == Ok(true) {
            return Next::gone();
        }
        if is_running(progress) {
            self.stop_pods(&job, progress).await;
        }
        Next::failed(Retry::after_or_backoff(released.err().and_then(|failure| failure.retry_after)), None)
    }
}

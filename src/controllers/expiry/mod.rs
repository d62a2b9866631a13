//! The TTL controller: it deletes finished `batch/v1` Jobs once their `ttlSecondsAfterFinished` has passed, regardless
//! of which controller manages them.
//!
//! Invariants
//! - A Job is deleted only after a GET has confirmed that it has expired, and only if it still has the same uid.
//! - Only finished Jobs with a TTL have an actor.

use std::sync::Arc;
use std::time::Duration;

use super::backlogs::Backlogs;
use super::controller::Controller;
use super::job::Calls;
use super::term::{EngineSetup, Queue, TermQueue, TermReconciler};
use super::{Counts, Deps, Registration};
use crate::api::delete_body;
use crate::cache::{CacheStatus, JobView};
use crate::clock::Clock;
use crate::cluster::{Change, Lane, Ticket};
use crate::engine::{Next, Reconciler, Retry, StepContext, Supervisor, Wake, stable_hash};
use crate::jobs::expires_at;
use crate::model::{ApiFailure, BatchJob, ObjectKey, RequestGroup, WallTime};
use crate::telemetry::JobMetrics;

/// The first retry delay after the API server has rejected a deletion, for example for a missing RBAC permission. Each
/// rejection doubles it, up to upstream's maximum backoff, because thousands of such Jobs may remain until an
/// administrator fixes the cause.
const FIRST_REJECTION_DELAY: Duration = Duration::from_secs(5);
const MAX_REJECTION_DELAY: Duration = Duration::from_secs(1000);

/// The reconciler for finished Jobs that have a TTL.
#[derive(Clone)]
pub(super) struct ExpiredJobs {
    jobs: JobView,
    calls: Calls,
    backlogs: Arc<Backlogs>,
    clock: Clock,
    metrics: JobMetrics,
}

impl ExpiredJobs {
    /// Deletes the Job if its copy on the API server has expired too. Returns the later expiry time if it has not, and
    /// `None` if nothing is left to do.
    ///
    /// # Errors
    /// The GET or the DELETE failed.
    async fn delete(&self, cached: &BatchJob) -> Result<Option<WallTime>, ApiFailure> {
        let ticket = |purpose| Ticket::new(purpose, cached.key.namespace.clone(), Lane::Delete);
        let job = self.jobs.cache.get(&cached.key);
        let calls = self.calls.in_group(job.map_or(RequestGroup::Other, |job| self.backlogs.group_of(&job)));
        let live = match calls.read(ticket("read expired Job"), &cached.key).await {
            Err(failure) if failure.is_not_found() => return Ok(None),
            live => live?,
        };
        if live.uid != cached.uid {
            return Ok(None);
        }
        match due(&live) {
            Some(at) if at <= self.clock.wall() => {
                let body = || delete_body(live.uid.as_str(), Some("Foreground"));
                match calls.jobs(ticket("delete expired Job")).delete(&cached.key, body).await {
                    Ok(()) => {}
                    // The Job is already deleted, and another one may have taken its name.
                    Err(failure) if failure.is_not_found() || failure.is_other_uid() => return Ok(None),
                    Err(failure) => return Err(failure),
                }
                let late = self.clock.wall().signed_duration_since(at);
                self.metrics.expired(late.to_std().unwrap_or_default());
                Ok(None)
            }
            later => Ok(later),
        }
    }
}

/// When the Job expires, or `None` if it does not. A Job without a finish time does not expire until it gets one.
fn due(job: &BatchJob) -> Option<WallTime> {
    expires_at(job).unwrap_or_else(|error| {
        tracing::warn!(job = %job.key, %error, "cannot evaluate the TTL of a finished Job");
        None
    })
}

impl Reconciler for ExpiredJobs {
    type Key = ObjectKey;
    /// How urgently to reconcile the Job.
    type Message = Wake;
    type Mailbox = ();
    type Mail = ();
    /// How many times the API server has rejected the deletion with an error that is not transient.
    type State = u32;

    fn tenant(key: &ObjectKey) -> u64 {
        stable_hash(&*key.namespace)
    }

    fn fold(&self, _key: &ObjectKey, _mailbox: &mut (), wake: Wake, _now: WallTime) -> Wake {
        wake
    }

    fn collect(&self, _key: &ObjectKey, _mailbox: &()) {}

    fn due(&self, key: &ObjectKey, _mail: &(), _now: WallTime) -> Option<WallTime> {
        due(&*self.jobs.get(key)?)
    }

    fn new_state(&self, _key: &ObjectKey) -> u32 {
        0
    }

    async fn step(&self, key: &ObjectKey, rejections: &mut u32, _mail: (), context: &StepContext) -> Next {
        let Some(job) = self.jobs.get(key) else { return Next::gone() };
        match due(&job) {
            Some(at) if at <= context.now => match self.delete(&job).await {
                Ok(later) => done(later),
                Err(failure) => {
                    let retry = retry_after(&failure, rejections);
                    tracing::warn!(job = %key, error = %failure, ?retry, "cannot delete an expired Job; retrying");
                    Next::failed(retry, None)
                }
            },
            later => done(later),
        }
    }
}

/// Chooses when to retry a failed deletion, and counts a rejection.
fn retry_after(failure: &ApiFailure, rejections: &mut u32) -> Retry {
    if failure.is_conflict() {
        Retry::Conflict
    } else if failure.is_retriable() {
        Retry::after_or_backoff(failure.retry_after)
    } else {
        let wait = FIRST_REJECTION_DELAY.saturating_mul(2_u32.saturating_pow(*rejections));
        *rejections = rejections.saturating_add(1);
        Retry::After(wait.min(MAX_REJECTION_DELAY))
    }
}

/// Requeues the Job for `later`, or else removes its actor. If the Job gets another TTL, its watch event creates a new
/// actor.
fn done(later: Option<WallTime>) -> Next {
    later.map_or_else(Next::gone, |later| Next::done(Some(later)))
}

impl TermReconciler for ExpiredJobs {
    fn for_next_term(&self) -> Self {
        self.clone()
    }

    fn refill(&self, _last: &Supervisor<Self>, next: &Supervisor<Self>) {
        let jobs = &self.jobs;
        for job in jobs.list().into_iter().filter(|job| is_expiring(job)) {
            let is_still_expiring = |key: &ObjectKey| jobs.get(key).is_some_and(|job| is_expiring(&job));
            next.send_existing(job.key.clone(), Wake::Listed, is_still_expiring);
        }
    }
}

fn is_expiring(job: &BatchJob) -> bool {
    job.spec.ttl_after_finished_s.is_some() && job.finished()
}

/// The TTL controller in one namespace scope.
pub(super) struct ExpiryController {
    name: &'static str,
    jobs: JobView,
    queue: TermQueue<ExpiredJobs>,
}

impl ExpiryController {
    /// Builds the controller without starting it.
    pub(super) fn new(registration: &Registration, deps: &Deps) -> Self {
        let jobs = deps.caches.batch_jobs();
        let mut engine = EngineSetup::new(registration, deps);
        engine.concurrency = deps.options.concurrent_job_syncs;
        let expired = ExpiredJobs {
            jobs: jobs.clone(),
            calls: Calls::new(deps.api.clone()),
            backlogs: deps.backlogs.clone(),
            clock: deps.clock.clone(),
            metrics: deps.metrics.jobs.clone(),
        };
        Self { name: registration.name, jobs, queue: TermQueue::new(expired, engine) }
    }
}

fn on_job(queue: &TermQueue<ExpiredJobs>, change: Change<BatchJob>) {
    match change {
        Change::Applied { new, initial, .. } if is_expiring(&new) => {
            queue.send(new.key.clone(), if initial { Wake::Listed } else { Wake::Now });
        }
        // The Job has lost its TTL or was deleted, so its actor has nothing left to do.
        Change::Applied { old: Some(last), .. } | Change::Deleted { last } if is_expiring(&last) => {
            queue.send_gone(last.key.clone(), Wake::Now);
        }
        _ => {}
    }
}

impl Controller for ExpiryController {
    fn subscribe(&self) {
        let (queue, resource) = (self.queue.clone(), self.jobs.cache.demand().resource);
        self.jobs.subscribe(format!("{resource} of {}", self.name), move |change| on_job(&queue, change));
    }

    fn required(&self) -> Vec<&CacheStatus> {
        vec![self.jobs.cache.status()]
    }

    fn queues(&self) -> Vec<&dyn Queue> {
        vec![&self.queue]
    }

    fn counts(&self) -> Counts {
        let engine = self.queue.supervisor().counts();
        Counts { engine, jobs: self.jobs.cache.len(), ..Counts::default() }
    }
}

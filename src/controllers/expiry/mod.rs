//! The controller that deletes `batch/v1` Jobs `ttlSecondsAfterFinished` after their end, whoever manages them.
//!
//! Invariants
//! - A Job is deleted only after the server itself showed that its time is over, and only if it still has the same uid.
//! - Only Jobs that have ended and name a time have an actor.

use std::time::Duration;

use super::controller::Controller;
use super::job::Calls;
use super::term::{EngineSetup, Queue, Renewable, Term};
use super::{Counts, Deps, Options, Registration};
use crate::api::delete_body;
use crate::cache::{JobView, Status};
use crate::clock::Clock;
use crate::cluster::{Change, Lane};
use crate::engine::{Next, Reconciler, Retry, StepContext, Supervisor, Wake, stable_hash};
use crate::jobs::expires_at;
use crate::model::{ApiFailure, BatchJob, ObjectKey, WallTime};
use crate::telemetry::JobMetrics;

/// How long a Job is left alone that the server will not have deleted, such as for want of a right. Each refusal doubles it, up to the
/// longest wait of the peer: thousands of such Jobs may stand until somebody mends that.
const REFUSED_FOR: Duration = Duration::from_secs(5);
const REFUSED_FOR_MOST: Duration = Duration::from_secs(1000);

/// All Jobs that have ended and will be deleted, as the engine sees them.
#[derive(Clone)]
pub(super) struct ExpiredJobs {
    jobs: JobView,
    calls: Calls,
    clock: Clock,
    metrics: JobMetrics,
}

impl ExpiredJobs {
    /// Deletes the Job if the server, too, says that its time is over. When to look again; `None`: never.
    ///
    /// # Errors
    /// The server did not say, or refused.
    async fn delete(&self, cached: &BatchJob) -> Result<Option<WallTime>, ApiFailure> {
        let live = match self.calls.read(Lane::Delete, &cached.key).await {
            Err(failure) if failure.is_not_found() => return Ok(None),
            live => live?,
        };
        if live.uid != cached.uid {
            return Ok(None);
        }
        match due(&live) {
            Some(at) if at <= self.clock.wall() => {
                let body = || delete_body(live.uid.as_str(), Some("Foreground"));
                match self.calls.jobs(Lane::Delete).delete(&cached.key, body).await {
                    Ok(()) => {}
                    // Somebody else was first, or it is another of its name: either way not to be deleted any more.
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

/// When the Job may be deleted; `None`: never. A Job that ended nobody knows when may not be, until it says when.
fn due(job: &BatchJob) -> Option<WallTime> {
    expires_at(job).unwrap_or_else(|error| {
        tracing::warn!(job = %job.key, %error, "cannot evaluate the TTL of a finished Job");
        None
    })
}

impl Reconciler for ExpiredJobs {
    type Key = ObjectKey;
    /// When a step is wanted.
    type Message = Wake;
    type Mailbox = ();
    type Mail = ();
    /// How often the server has refused for good, one time after the other.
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

    async fn step(&self, key: &ObjectKey, refusals: &mut u32, _mail: (), context: &StepContext) -> Next {
        let Some(job) = self.jobs.get(key) else { return Next::gone() };
        match due(&job) {
            Some(at) if at <= context.now => match self.delete(&job).await {
                Ok(later) => done(later),
                Err(failure) => {
                    let retry = retry_after(&failure, refusals);
                    tracing::warn!(job = %key, error = %failure, ?retry, "cannot delete an expired Job; retrying");
                    Next::failed(retry, None)
                }
            },
            later => done(later),
        }
    }
}

/// When a deletion that failed is tried again.
fn retry_after(failure: &ApiFailure, refusals: &mut u32) -> Retry {
    if failure.is_conflict() {
        Retry::Conflict
    } else if failure.is_retriable() {
        Retry::after_or_backoff(failure.retry_after)
    } else {
        let wait = REFUSED_FOR.saturating_mul(2_u32.saturating_pow(*refusals));
        *refusals = refusals.saturating_add(1);
        Retry::After(wait.min(REFUSED_FOR_MOST))
    }
}

/// The actor of a Job that will not be deleted goes: should it be given another time to live, it is heard of again.
fn done(later: Option<WallTime>) -> Next {
    later.map_or_else(Next::gone, |later| Next::done(Some(later)))
}

impl Renewable for ExpiredJobs {
    fn renewed(&self) -> Self {
        self.clone()
    }

    fn refill(&self, _last: &Supervisor<Self>, next: &Supervisor<Self>) {
        let jobs = &self.jobs;
        for job in jobs.list().into_iter().filter(|job| will_go(job)) {
            let still_goes = |key: &ObjectKey| jobs.get(key).is_some_and(|job| will_go(&job));
            next.send_existing(job.key.clone(), Wake::Listed, still_goes);
        }
    }
}

fn will_go(job: &BatchJob) -> bool {
    job.spec.ttl_after_finished_s.is_some() && job.finished()
}

/// The controller.
pub(super) struct ExpiryController {
    name: &'static str,
    jobs: JobView,
    term: Term<ExpiredJobs>,
}

impl ExpiryController {
    /// Builds the controller. Nothing runs yet.
    pub(super) fn new(registration: &Registration, deps: &Deps, options: &Options) -> Self {
        let jobs = deps.caches.batch_jobs();
        let mut engine = EngineSetup::new(registration, deps, options);
        engine.concurrent_steps = options.concurrent_job_syncs;
        let expired = ExpiredJobs {
            jobs: jobs.clone(),
            calls: Calls::new(deps.api.clone()),
            clock: deps.clock.clone(),
            metrics: deps.metrics.jobs.clone(),
        };
        Self { name: registration.name, jobs, term: Term::new(expired, engine) }
    }
}

fn on_job(term: &Term<ExpiredJobs>, change: Change<BatchJob>) {
    match change {
        Change::Applied { new, initial, .. } if will_go(&new) => {
            term.send(new.key.clone(), if initial { Wake::Listed } else { Wake::Now });
        }
        // It lost its time to live, or is gone: either way its actor has nothing left to do.
        Change::Applied { old: Some(last), .. } | Change::Deleted { last } if will_go(&last) => {
            term.send_gone(last.key.clone(), Wake::Now);
        }
        _ => {}
    }
}

impl Controller for ExpiryController {
    fn subscribe(&self) {
        let (term, resource) = (self.term.clone(), self.jobs.cache.demand().resource);
        self.jobs.subscribe(format!("{resource} of {}", self.name), move |change| on_job(&term, change));
    }

    fn required(&self) -> Vec<&Status> {
        vec![self.jobs.cache.status()]
    }

    fn queues(&self) -> Vec<&dyn Queue> {
        vec![&self.term]
    }

    fn counts(&self) -> Counts {
        let engine = self.term.supervisor().counts();
        Counts { engine, jobs: self.jobs.cache.len(), ..Counts::default() }
    }
}

//! Confirms the caches before a missed or overdue run is reported.
//!
//! A stale cache looks the same as a run that does not start or does not end. So before the monitor records such a run
//! or notifies about it, it asks the caller to read the objects from the API server. No reconcile waits for those
//! reads.

use std::cmp::Ordering;
use std::sync::{Arc, OnceLock};

use chrono::{SubsecRound, TimeDelta};

use super::review::{Observed, Review};
use super::{Effect, Monitor};
use crate::model::{ApiFailure, Job, NotificationRoute, ObjectKey, WallTime, compare_versions, job_name};
use crate::reconcile::HistoryHandle;

/// How long to wait before reading again if the API server disagreed with the caches. The missing watch event usually
/// arrives first.
const CONFIRM_AGAIN_AFTER: TimeDelta = TimeDelta::seconds(20);

/// A request to read one CronJob and some of its Jobs. The reader stores the responses in it.
#[derive(Debug)]
pub(crate) struct Confirmation {
    /// The reads show the objects as they were at this time or later.
    requested_at: WallTime,
    pub(crate) jobs: Vec<ObjectKey>,
    /// The newest run whose create had got no response by then. Its Job is among `jobs`.
    unconfirmed_run: Option<WallTime>,
    live_objects: OnceLock<LiveObjects>,
}

/// The responses of the API server.
#[derive(Debug)]
pub(crate) struct LiveObjects {
    /// The `resourceVersion` of the CronJob.
    pub(crate) version: Result<Box<str>, ApiFailure>,
    /// In the order of [`Confirmation::jobs`].
    pub(crate) jobs: Vec<Result<Arc<Job>, ApiFailure>>,
    /// When the last response arrived.
    pub(crate) received_at: WallTime,
}

impl Confirmation {
    pub(crate) fn is_read(&self) -> bool {
        self.live_objects.get().is_some()
    }

    pub(crate) fn store(&self, live_objects: LiveObjects) {
        self.live_objects.get_or_init(|| live_objects);
    }

    /// Whether `job` was created after the request, so that it cannot change what was true then.
    fn precedes(&self, job: &Job) -> bool {
        job.creation_time >= Some(self.requested_at.trunc_subsecs(0))
    }
}

/// Whether the conclusions of a review may be acted on.
pub(super) enum CacheTrust {
    /// They would also hold with a stale cache.
    NotNeeded,
    /// The caches have everything that the API server had at this time.
    ConfirmedAsOf(WallTime),
    /// The caches are not confirmed yet. The effect, if any, starts the reads.
    Unconfirmed(Option<Effect>),
}

impl Monitor<'_> {
    /// Decides whether `review` may be acted on. It uses the responses to an earlier request for confirmation, or makes
    /// a new request.
    pub(super) fn trust(
        &mut self,
        handle: &HistoryHandle<'_, '_>,
        review: &Review,
        route: &NotificationRoute,
    ) -> CacheTrust {
        let previous = self.state.take_confirmation();
        if !self.needs_confirmation(handle, review, route) {
            return CacheTrust::NotNeeded;
        }
        let now = handle.now();
        if let Some(confirmation) = previous {
            let Some(live_objects) = confirmation.live_objects.get() else {
                self.state.set_confirmation(confirmation);
                return CacheTrust::Unconfirmed(None);
            };
            if !self.caches_agree(handle, &confirmation, live_objects) {
                if (handle.time() - live_objects.received_at).abs() < CONFIRM_AGAIN_AFTER {
                    self.revisit_at = Some(live_objects.received_at + CONFIRM_AGAIN_AFTER);
                    self.state.set_confirmation(confirmation);
                    return CacheTrust::Unconfirmed(None);
                }
            } else if self.covers(handle, &confirmation, review) {
                return CacheTrust::ConfirmedAsOf(confirmation.requested_at.min(now));
            }
        }
        let confirmation = Arc::new(Confirmation {
            requested_at: now,
            jobs: decisive_jobs(handle, review),
            unconfirmed_run: handle.unconfirmed_run(),
            live_objects: OnceLock::new(),
        });
        self.state.set_confirmation(confirmation.clone());
        CacheTrust::Unconfirmed(Some(Effect::Confirm(confirmation)))
    }

    /// Whether `review` records a missed run, or opens or ends an incident, in a way that a stale cache could also
    /// cause.
    fn needs_confirmation(&self, handle: &HistoryHandle<'_, '_>, review: &Review, route: &NotificationRoute) -> bool {
        let is_miss =
            |outcome: &Observed| matches!(outcome, Observed::Skipped(runs, _) if !runs.cause.reason.by_user());
        if review.wrong_zone.is_some() || review.outcomes.iter().any(is_miss) {
            return true;
        }
        let would_announce = !route.0.is_empty() && !self.awaits_evidence();
        would_announce && review.assessment.may_rest_on_stale_cache(handle.history().incident())
    }

    /// Whether `confirmation` has read all that `review` depends on. Later Jobs and creates do not count, or slow reads
    /// would never catch up with a frequent schedule.
    fn covers(&self, handle: &HistoryHandle<'_, '_>, confirmation: &Confirmation, review: &Review) -> bool {
        let has_earlier_create = handle.unconfirmed_run().is_some_and(|at| Some(at) < confirmation.unconfirmed_run);
        let is_read_or_later = |name: &Arc<str>| {
            let key = ObjectKey::new(handle.stored().key.namespace.clone(), name.clone());
            confirmation.jobs.contains(&key) || self.is_later_job(&key, confirmation)
        };
        !has_earlier_create && review.assessment.decisive_jobs.iter().all(is_read_or_later)
    }

    fn is_later_job(&self, key: &ObjectKey, confirmation: &Confirmation) -> bool {
        self.sources.cached_job(key).is_some_and(|job| confirmation.precedes(&job))
    }

    fn caches_agree(
        &self,
        handle: &HistoryHandle<'_, '_>,
        confirmation: &Confirmation,
        live_objects: &LiveObjects,
    ) -> bool {
        let Ok(version) = &live_objects.version else { return false };
        let mut jobs = confirmation.jobs.iter().zip(&live_objects.jobs);
        let agrees = |(key, live)| {
            job_agrees(self.sources.cached_job(key).as_deref(), live) || self.is_later_job(key, confirmation)
        };
        has_reached(&handle.stored().resource_version, version) && jobs.all(agrees)
    }
}

/// The Jobs that the conclusions of `review` depend on, including one whose create got no response.
fn decisive_jobs(handle: &HistoryHandle<'_, '_>, review: &Review) -> Vec<ObjectKey> {
    let cronjob = &handle.stored().key;
    let mut names = review.assessment.decisive_jobs.clone();
    if let Some(at) = handle.unconfirmed_run() {
        names.push(job_name(&cronjob.name, at).into());
    }
    names.into_iter().map(|name| ObjectKey::new(cronjob.namespace.clone(), name)).collect()
}

/// Whether the `cached` resourceVersion is at least as new as the `live` one.
fn has_reached(cached: &str, live: &str) -> bool {
    cached == live || compare_versions(cached, live) == Some(Ordering::Greater)
}

fn job_agrees(cached: Option<&Job>, live: &Result<Arc<Job>, ApiFailure>) -> bool {
    match (cached, live) {
        // The status of a Job with many Pods changes all the time, so it is enough that its start and its end agree.
        (Some(cached), Ok(live)) => {
            has_reached(&cached.resource_version, &live.resource_version)
                || (&cached.uid, cached.finish, cached.start_time) == (&live.uid, live.finish, live.start_time)
        }
        (None, Ok(_)) => false,
        (_, Err(failure)) => failure.is_unreadable() || failure.is_not_found() && cached.is_none(),
    }
}

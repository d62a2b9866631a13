//! Confirms the caches before a missed or overdue run is reported.
//!
//! A stale cache looks the same as a run that does not start or does not end. So before the monitor records such a run
//! or notifies about it, it asks the caller to read the objects from the API server. No reconcile waits for those
//! reads.

use std::cmp::Ordering;
use std::sync::{Arc, OnceLock};

use chrono::TimeDelta;

use super::review::{Observed, Review};
use super::{Effect, Monitor};
use crate::model::{ApiFailure, Job, NotificationRoute, ObjectKey, WallTime, compare_versions, job_name};
use crate::reconcile::HistoryHandle;

/// How long to wait before reading again if the API server disagreed with the caches. The missing watch event usually
/// arrives first.
const CONFIRM_AGAIN_AFTER: TimeDelta = TimeDelta::seconds(20);

/// How long the reads yield to the writes of a burst.
const NEEDED_AFTER: TimeDelta = TimeDelta::minutes(1);

/// A request to read one CronJob and some of its Jobs. The reader stores the responses in it.
#[derive(Debug)]
pub(crate) struct Confirmation {
    /// The reads show the objects as they were at this time or later.
    requested_at: WallTime,
    pub(crate) jobs: Vec<ObjectKey>,
    live_objects: OnceLock<LiveObjects>,
}

/// The responses of the API server.
#[derive(Debug)]
pub(crate) struct LiveObjects {
    /// The `resourceVersion` of the CronJob.
    pub(crate) version: Result<Box<str>, ApiFailure>,
    /// In the order of [`Confirmation::jobs`].
    pub(crate) jobs: Vec<Result<Arc<Job>, ApiFailure>>,
}

impl Confirmation {
    pub(crate) fn needed_at(&self) -> WallTime {
        self.requested_at + NEEDED_AFTER
    }

    pub(crate) fn is_read(&self) -> bool {
        self.live_objects.get().is_some()
    }

    pub(crate) fn store(&self, live_objects: LiveObjects) {
        self.live_objects.get_or_init(|| live_objects);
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
        let (now, jobs) = (handle.now(), decisive_jobs(handle, review));
        if let Some(confirmation) = previous {
            let Some(live_objects) = confirmation.live_objects.get() else {
                self.state.set_confirmation(confirmation);
                return CacheTrust::Unconfirmed(None);
            };
            if !self.caches_agree(handle, &confirmation, live_objects) {
                if (now - confirmation.requested_at).abs() < CONFIRM_AGAIN_AFTER {
                    self.revisit_at = Some(confirmation.requested_at + CONFIRM_AGAIN_AFTER);
                    self.state.set_confirmation(confirmation);
                    return CacheTrust::Unconfirmed(None);
                }
            } else if jobs.iter().all(|job| confirmation.jobs.contains(job)) {
                return CacheTrust::ConfirmedAsOf(confirmation.requested_at.min(now));
            }
        }
        let confirmation = Arc::new(Confirmation { requested_at: now, jobs, live_objects: OnceLock::new() });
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
        let would_announce = !route.0.is_empty() && !self.awaits_evidence;
        would_announce && review.assessment.may_rest_on_stale_cache(handle.history().incident())
    }

    fn caches_agree(
        &self,
        handle: &HistoryHandle<'_, '_>,
        confirmation: &Confirmation,
        live_objects: &LiveObjects,
    ) -> bool {
        let Ok(version) = &live_objects.version else { return false };
        let mut jobs = confirmation.jobs.iter().zip(&live_objects.jobs);
        has_reached(&handle.stored().resource_version, version)
            && jobs.all(|(key, live)| job_agrees(self.sources.cached_job(key).as_deref(), live))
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

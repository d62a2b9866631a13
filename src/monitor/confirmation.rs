//! A stale cache looks like a run that does not start or end. Before the monitor records or announces such a run, it has
//! the objects read from the API server. No reconcile waits for that.

use std::cmp::Ordering;
use std::sync::{Arc, OnceLock};

use chrono::TimeDelta;

use super::{Effect, Monitor};
use crate::model::{ApiFailure, Job, ObjectKey, Route, WallTime, compare_versions, job_name};
use crate::query::{Observed, Review};
use crate::reconcile::HistoryHandle;

/// When to read again after the API server has not confirmed the caches. The watch event usually comes first.
const CONFIRM_AGAIN_AFTER: TimeDelta = TimeDelta::seconds(20);

/// A request to read one CronJob and some of its Jobs, and then what was read.
#[derive(Debug)]
pub(crate) struct Confirmation {
    /// The reads show the objects as they were at this time or later.
    asked_at: WallTime,
    pub(crate) jobs: Vec<ObjectKey>,
    reading: OnceLock<Reading>,
}

/// The responses of the API server.
#[derive(Debug)]
pub(crate) struct Reading {
    /// The `resourceVersion` of the CronJob.
    pub(crate) version: Result<Box<str>, ApiFailure>,
    /// In the order of [`Confirmation::jobs`].
    pub(crate) jobs: Vec<Result<Arc<Job>, ApiFailure>>,
}

impl Confirmation {
    pub(crate) fn is_read(&self) -> bool {
        self.reading.get().is_some()
    }

    pub(crate) fn store(&self, reading: Reading) {
        self.reading.get_or_init(|| reading);
    }
}

/// Whether the conclusions of a review may be acted on.
pub(super) enum Trust {
    /// They do not rest on the absence of something.
    NotNeeded,
    /// The caches have everything that the API server had at this time.
    ConfirmedAsOf(WallTime),
    /// Not yet. The effect, if any, starts the reads.
    Unconfirmed(Option<Effect>),
}

impl Monitor<'_> {
    pub(super) fn trust(&mut self, handle: &HistoryHandle<'_, '_>, review: &Review, route: &Route) -> Trust {
        let previous = self.state.take_confirmation();
        if !self.needs_confirmation(handle, review, route) {
            return Trust::NotNeeded;
        }
        let (now, jobs) = (handle.now(), decisive_jobs(handle, review));
        if let Some(confirmation) = previous {
            let Some(reading) = confirmation.reading.get() else {
                self.state.set_confirmation(confirmation);
                return Trust::Unconfirmed(None);
            };
            if !self.caches_agree(handle, &confirmation, reading) {
                if (now - confirmation.asked_at).abs() < CONFIRM_AGAIN_AFTER {
                    self.revisit_at = Some(confirmation.asked_at + CONFIRM_AGAIN_AFTER);
                    self.state.set_confirmation(confirmation);
                    return Trust::Unconfirmed(None);
                }
            } else if jobs.iter().all(|job| confirmation.jobs.contains(job)) {
                return Trust::ConfirmedAsOf(confirmation.asked_at.min(now));
            }
        }
        let confirmation = Arc::new(Confirmation { asked_at: now, jobs, reading: OnceLock::new() });
        self.state.set_confirmation(confirmation.clone());
        Trust::Unconfirmed(Some(Effect::Confirm(confirmation)))
    }

    /// Whether `review` records a miss, or opens or ends an incident, for a reason that a stale cache also shows.
    fn needs_confirmation(&self, handle: &HistoryHandle<'_, '_>, review: &Review, route: &Route) -> bool {
        let is_miss =
            |outcome: &Observed| matches!(outcome, Observed::Skipped(runs, _) if !runs.cause.reason.is_wanted());
        if review.wrong_zone.is_some() || review.outcomes.iter().any(is_miss) {
            return true;
        }
        let would_announce = !route.0.is_empty() && !self.awaits_evidence;
        would_announce && review.assessment.suspects(handle.history().incident())
    }

    fn caches_agree(&self, handle: &HistoryHandle<'_, '_>, confirmation: &Confirmation, reading: &Reading) -> bool {
        let Ok(version) = &reading.version else { return false };
        let mut jobs = confirmation.jobs.iter().zip(&reading.jobs);
        has_reached(&handle.stored().resource_version, version)
            && jobs.all(|(key, live)| job_agrees(self.sources.cached_job(key).as_deref(), live))
    }
}

/// The Jobs that the conclusions rest on.
fn decisive_jobs(handle: &HistoryHandle<'_, '_>, review: &Review) -> Vec<ObjectKey> {
    let cronjob = &handle.stored().key;
    let mut names = review.assessment.decisive_jobs.clone();
    if let Some(at) = handle.unconfirmed_run() {
        names.push(job_name(&cronjob.name, at).into());
    }
    names.into_iter().map(|name| ObjectKey::new(cronjob.namespace.clone(), name)).collect()
}

fn has_reached(cached: &str, live: &str) -> bool {
    cached == live || compare_versions(cached, live) == Some(Ordering::Greater)
}

fn job_agrees(cached: Option<&Job>, live: &Result<Arc<Job>, ApiFailure>) -> bool {
    match (cached, live) {
        // The status of a Job with many Pods changes all the time, and its start and its end are what matters.
        (Some(cached), Ok(live)) => {
            has_reached(&cached.resource_version, &live.resource_version)
                || (&cached.uid, cached.finish, cached.start_time) == (&live.uid, live.finish, live.start_time)
        }
        (None, Ok(_)) => false,
        (_, Err(failure)) => failure.is_unreadable() || failure.is_not_found() && cached.is_none(),
    }
}

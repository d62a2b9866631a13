//! [`Inputs`], what a reconcile is given, and the questions about it that several phases ask.

use std::num::NonZeroU32;
use std::sync::Arc;

use super::backlog::shifted;
use super::{Attendance, Settings, TOLERATED_DELAY};
use crate::model::{CronJobSelector, Job, NotificationRoute, ObjectKey, ObjectReference, Role, Uid, WallTime, rfc3339};
use crate::plan::{Calendar, CronJobObject, Mistake, Plan, RunId, RunRequest, stable_hash};
use crate::reconcile::cache::JobCache;
use crate::reconcile::edits::Edit;
use crate::reconcile::memory::Memory;
use crate::reconcile::profile::{Profile, profile};
use crate::reconcile::request::{Context, Failover, HistorySize, Protection};
use crate::schedule::Zone;

/// The phases only read this. Only the driver changes it, between two calls of a phase: when the caller passes in the
/// time, and when a phase returns a [`NewBase`](super::phase::NewBase) or [`Stop::DecidingAndHistory`].
///
/// The fields from `edit` on are those of [`Context`].
///
/// [`Stop::DecidingAndHistory`]: super::phase::Stop::DecidingAndHistory
pub(super) struct Inputs<'a> {
    pub(super) profile: &'static Profile,
    pub(super) local: Zone,
    pub(super) now: WallTime,
    /// The latest time that the caller has passed in, or else `now`. It is used for delays and timeouts, not to find
    /// due runs.
    pub(super) time: WallTime,
    /// Whether the caller has passed in a time.
    pub(super) is_timed: bool,
    pub(super) cache: &'a dyn JobCache,
    /// The CronJob from the watch cache.
    pub(super) cached: Arc<CronJobObject>,
    /// The copy of the CronJob that is reconciled: `cached`, or a newer one from the API server.
    pub(super) base: Arc<CronJobObject>,
    /// The parsed schedule and policy annotations of `base`.
    pub(super) plan: Box<Plan>,
    /// Whether the run was withdrawn by the last reconcile, and goes first.
    pub(super) keeps_place: bool,
    pub(super) edit: Option<Arc<Edit>>,
    pub(super) failover: Option<Failover>,
    pub(super) selector: CronJobSelector,
    pub(super) unknown_receivers: Box<[String]>,
    pub(super) history_size: Option<HistorySize>,
    pub(super) reads_history: bool,
    pub(super) writes_history: bool,
    pub(super) protection: Protection,
    pub(super) ended_jobs: Box<[Uid]>,
    pub(super) backlog_since: Option<WallTime>,
    pub(super) first_pods_requested_at: Box<[(Uid, WallTime)]>,
    pub(super) left_behind: Option<Arc<Job>>,
    pub(super) predecessor: Option<Arc<CronJobObject>>,
    pub(super) route: Option<Box<NotificationRoute>>,
}

impl<'a> Inputs<'a> {
    /// The coordinator of `context` is left out, because it belongs to the drafts.
    pub(super) fn new(
        settings: Settings,
        context: Context,
        [cached, base]: [Arc<CronJobObject>; 2],
        cache: &'a dyn JobCache,
        keeps_place: bool,
        now: WallTime,
    ) -> Self {
        let Context {
            edit,
            calendar,
            coordinator: _,
            failover,
            selector,
            unknown_receivers,
            history_size,
            reads_history,
            writes_history,
            protection,
            ended_jobs,
            backlog_since,
            first_pods_requested_at,
            left_behind,
            predecessor,
            route,
        } = context;
        Self {
            profile: profile(settings.flavor),
            local: settings.local_zone,
            now,
            time: now,
            is_timed: false,
            cache,
            cached,
            plan: Box::new(plan_of(&base, calendar, settings.local_zone, now)),
            base,
            keeps_place,
            edit,
            failover,
            selector,
            unknown_receivers,
            history_size,
            reads_history,
            writes_history,
            protection,
            ended_jobs,
            backlog_since,
            first_pods_requested_at,
            left_behind,
            predecessor,
            route,
        }
    }

    pub(super) fn set_time(&mut self, time: WallTime) {
        (self.time, self.is_timed) = (time, true);
    }

    /// Replaces `base` with another copy of the CronJob, and rebuilds the plan from it.
    pub(super) fn set_base(&mut self, base: Arc<CronJobObject>) {
        *self.plan = plan_of(&base, self.plan.calendar().cloned(), self.local, self.now);
        self.base = base;
    }

    /// What this controller does with the CronJob.
    pub(super) fn role(&self, memory: &Memory) -> Role {
        match self.base.role_with(self.selector, memory.history()) {
            Role::Unattended if memory.attendance == Attendance::ByAnother => Role::Ignores,
            role => role,
        }
    }

    /// Whether the built-in CronJob controller is running too. It then also updates the status and deletes old Jobs.
    pub(super) fn is_beside_built_in(&self) -> bool {
        self.selector.is_beside_built_in()
    }

    /// When the run scheduled at `at` is meant to start, which is later than `at` if the CronJob has jitter.
    pub(super) fn start_time(&self, at: WallTime) -> WallTime {
        self.plan.pending_runs().map_or(at, |pending_runs| pending_runs.start_time(at))
    }

    /// Whether the Job's controller owner reference has this CronJob's uid. [`Self::is_child`] also checks its name,
    /// kind and group.
    pub(super) fn controls(&self, job: &Job) -> bool {
        job.key.namespace == self.base.key.namespace
            && job.controller.as_ref().is_some_and(|owner| owner.uid == self.base.uid)
    }

    /// Whether a Job belongs to the CronJob (rule `owner-by-uid`).
    pub(super) fn is_child(&self, job: &Job) -> bool {
        job.key.namespace == self.base.key.namespace
            && job.controller.as_ref().is_some_and(|owner| {
                owner.uid == self.base.uid
                    && *owner.name == *self.base.key.name
                    && &*owner.kind == "CronJob"
                    && group(&owner.api_version) == group(self.profile.api_version)
            })
    }

    /// If there was no leader at the scheduled time `at`, when that outage began.
    pub(super) fn no_leader_since(&self, at: WallTime) -> Option<WallTime> {
        self.failover?.no_leader_since(at)
    }

    /// Formats a scheduled time for an event, in the CronJob's time zone.
    pub(super) fn local_time(&self, at: WallTime) -> String {
        let zone = self.plan.pending_runs().map_or(self.local, |pending_runs| pending_runs.zone());
        rfc3339(at, zone.offset_s(at))
    }

    pub(super) fn job_key(&self, run: &RunId) -> ObjectKey {
        ObjectKey::new(self.base.key.namespace.clone(), run.job_name(&self.base))
    }

    /// The key of the Job that an entry refers to. The namespace defaults to the CronJob's (rule `get-in-namespace`).
    pub(super) fn key_of(&self, reference: &ObjectReference) -> ObjectKey {
        let namespace = match &*reference.namespace {
            "" => self.base.key.namespace.clone(),
            namespace => namespace.into(),
        };
        ObjectKey::new(namespace, &*reference.name)
    }

    /// Postpones the end of a wait, if necessary, so that a request has time to succeed.
    pub(super) fn not_at_once(&self, end: WallTime) -> WallTime {
        end.max(shifted(self.time, TOLERATED_DELAY))
    }

    pub(super) fn request_of(&self, run: &RunId) -> Option<&RunRequest> {
        self.base.policy().requests.iter().find(|request| Some(&request.id) == run.request())
    }

    pub(super) fn is_forced(&self, run: &RunId) -> bool {
        self.request_of(run).is_some_and(|request| request.force)
    }

    /// Rule `outage-spares-jobs`: until this time, no Job is deleted for being unfinished.
    pub(super) fn job_status_stale_until(&self) -> Option<WallTime> {
        self.failover?.job_status_stale_until().filter(|until| *until > self.now)
    }

    /// A hash of the cached CronJob's `resourceVersion`.
    pub(super) fn cached_version(&self) -> Option<NonZeroU32> {
        NonZeroU32::new(stable_hash([&*self.cached.resource_version]))
    }
}

/// Builds the plan with the `loaded` calendar. A GET can show a new calendar annotation before the watch does; the runs
/// then wait until that calendar is loaded.
fn plan_of(cronjob: &Arc<CronJobObject>, loaded: Option<Arc<Calendar>>, local: Zone, now: WallTime) -> Plan {
    let unloaded = |key| Arc::new(Calendar::unusable(key, None, Mistake::new("is not loaded yet", "wait a moment")));
    let calendar =
        cronjob.calendar().map(|key| loaded.filter(|calendar| calendar.key == key).unwrap_or_else(|| unloaded(key)));
    Plan::of(cronjob.clone(), calendar, local, now)
}

/// The API group of an `apiVersion`, which is empty for the core group.
fn group(api_version: &str) -> &str {
    api_version.rsplit_once('/').map_or("", |(group, _)| group)
}

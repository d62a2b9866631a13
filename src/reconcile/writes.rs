//! [`PendingWrites`], the writes of one CronJob's actor that the watch caches may not show yet. They serve the purpose
//! of expectations in Kubernetes' controllers.
//!
//! A pending write overrides the cache until the watch shows a version at least as new, and for at most
//! [`BELIEVED_FOR`].

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::sync::Arc;

use chrono::TimeDelta;

use super::cache::JobCache;
use crate::model::{
    CronJob, CronJobStatus, Job, JobResult, ObjectKey, Uid, WallTime, compare_versions, is_newer_than_cached,
};
use crate::plan::{CronJobObject, RunId};

/// How long a pending write overrides a cache that does not show it.
pub(super) const BELIEVED_FOR: TimeDelta = TimeDelta::minutes(10);

/// How many created Jobs are remembered at most. Normally the watch shows each within milliseconds.
const MAX_CREATED: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PendingWrites {
    cronjob: Option<Box<Override>>,
    created: Vec<Created>,
    /// Deleted Jobs that the cache still shows, or that the status still lists.
    deleted: BTreeSet<Uid>,
    /// Boxed, because few CronJobs have any.
    doubts: Option<Box<Doubts>>,
    /// A `lastSuccessfulTime` that is not written yet. Its Job may be gone by the next reconcile.
    success: Option<WallTime>,
}

/// Jobs whose state the cache has left in doubt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Doubts {
    /// Cached Jobs that `status.active` does not list and that were already checked on the API server.
    checked: BTreeSet<Uid>,
    /// Active Jobs whose deletion ended with an unknown result: the outcome of their runs if it was applied, and when
    /// it was sent.
    deletions: BTreeMap<Uid, (JobResult, WallTime)>,
    /// The runs of backfills without an outcome whose Jobs this actor has seen running. No earlier leader has deleted
    /// those.
    seen_running: Vec<RunId>,
}

/// What the API server returned for the CronJob after the cache showed `version`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Override {
    version: Box<str>,
    /// `None` if the CronJob is deleted.
    newer: Option<Arc<CronJobObject>>,
    since: WallTime,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Created {
    job: Arc<Job>,
    since: WallTime,
    /// It was deleted before the cache showed it.
    deleted: bool,
}

/// How a cached CronJob compares with the last response of the API server.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Freshness {
    Current,
    /// The cache is stale, and this copy is newer.
    Overridden(Arc<CronJobObject>),
    /// The cache did not catch up in time, as after a restore from a backup. The cached copy is used again.
    Expired,
    Deleted,
}

impl PendingWrites {
    pub(super) fn freshness(&mut self, cached: &CronJob, now: WallTime) -> Freshness {
        let Some(Override { version, newer, since }) = self.cronjob.as_deref() else { return Freshness::Current };
        let shown = &cached.resource_version;
        let is_stale = match newer {
            Some(newer) => is_newer_than_cached(&newer.resource_version, slice::from_ref(version), shown),
            None => compare_versions(shown, version).map_or(shown == version, Ordering::is_le),
        };
        if is_stale && is_recent(*since, now) {
            return newer.clone().map_or(Freshness::Deleted, Freshness::Overridden);
        }
        self.cronjob = None;
        if is_stale { Freshness::Expired } else { Freshness::Current }
    }

    /// Records that the API server returned `newer` for a request that was based on `base`.
    pub(super) fn on_cronjob(
        &mut self,
        base: &CronJob,
        mut newer: Arc<CronJobObject>,
        now: WallTime,
    ) -> Arc<CronJobObject> {
        self.success = self.success.filter(|at| newer.status.last_successful_time < Some(*at));
        // Share the Job template's allocation with `base`, to save memory.
        if newer.spec.template == base.spec.template && !Arc::ptr_eq(&newer.spec.template, &base.spec.template) {
            Arc::make_mut(&mut Arc::make_mut(&mut newer).cronjob).spec.template = base.spec.template.clone();
        }
        let version = base.resource_version.clone();
        self.cronjob = Some(Box::new(Override { version, newer: Some(newer.clone()), since: now }));
        newer
    }

    pub(super) fn on_cronjob_deleted(&mut self, known: &CronJob, now: WallTime) {
        self.cronjob = Some(Box::new(Override { version: known.resource_version.clone(), newer: None, since: now }));
    }

    pub(super) fn on_unwritten_success(&mut self, at: Option<WallTime>) {
        self.success = self.success.max(at);
    }

    pub(super) fn unwritten_success(&self) -> Option<WallTime> {
        self.success
    }

    /// The Jobs of `cronjob` with the pending writes applied. The second value is the scheduled time of a created Job
    /// that the cache never showed; it has to be looked up, or Forbid could overlook it.
    pub(super) fn children(
        &mut self,
        cache: &dyn JobCache,
        cronjob: &CronJob,
        now: WallTime,
    ) -> (Vec<Arc<Job>>, Option<WallTime>) {
        // Read the version before the Jobs, so that it is never newer than the list.
        let version = if self.created.is_empty() { None } else { cache.version() };
        let mut children = cache.children(&cronjob.uid);
        if self.deleted.is_empty() && self.doubts.is_none() && self.created.is_empty() {
            return (children, None);
        }
        self.forget_cached(&children, version.as_deref(), &cronjob.status, now);
        let expired = self.created.extract_if(.., |created| !is_recent(created.since, now));
        let lost = expired.filter(|created| !created.deleted).filter_map(|created| created.job.scheduled_time).max();
        self.created.shrink_to_fit();
        // A Job can succeed while it is being deleted, and its finalizer then waits for `lastSuccessfulTime`.
        let deleted = children.extract_if(.., |child| self.deleted.contains(&child.uid));
        let success = deleted.filter(|job| job.succeeded).filter_map(|job| job.completion_time).max();
        self.on_unwritten_success(success.filter(|at| cronjob.status.last_successful_time < Some(*at)));
        children.extend(self.created.iter().filter(|created| !created.deleted).map(|created| created.job.clone()));
        (children, lost)
    }

    /// Forgets the writes that the cache has caught up with. `children` are the cached Jobs as of `version`.
    fn forget_cached(&mut self, children: &[Arc<Job>], version: Option<&str>, status: &CronJobStatus, now: WallTime) {
        let shown: BTreeSet<&Uid> = children.iter().map(|child| &child.uid).filter(|uid| self.knows(uid)).collect();
        let listed: BTreeSet<&Uid> = status.active.iter().map(|entry| &entry.uid).collect();
        let is_visible = |uid: &Uid| shown.contains(uid) || listed.contains(uid);
        let late = self.created.iter().filter(|created| created.deleted).map(|created| created.job.uid.clone());
        // Rebuilt, because an emptied set would keep its allocation.
        self.deleted = std::mem::take(&mut self.deleted).into_iter().chain(late).filter(is_visible).collect();
        self.doubts.take_if(|doubts| {
            doubts.checked.retain(|uid| shown.contains(uid));
            doubts.deletions.retain(|_, (_, sent)| is_recent(*sent, now));
            doubts.checked.is_empty() && doubts.deletions.is_empty() && doubts.seen_running.is_empty()
        });
        self.created.retain(|Created { job, .. }| {
            let order = version.and_then(|version| compare_versions(version, &job.resource_version));
            !shown.contains(&job.uid) && order.is_none_or(Ordering::is_lt)
        });
    }

    /// Whether anything is remembered about the Job with this uid.
    fn knows(&self, uid: &Uid) -> bool {
        let created = || self.created.iter().any(|created| created.job.uid == *uid);
        self.deleted.contains(uid) || self.was_checked(uid) || created()
    }

    /// The Job of this name with the pending writes applied.
    pub(super) fn job(&self, cache: &dyn JobCache, key: &ObjectKey) -> Option<Arc<Job>> {
        let own = self.created.iter().find(|created| !created.deleted && created.job.key == *key);
        let known = own.map(|created| created.job.clone()).or_else(|| cache.get(key));
        known.filter(|job| !self.has_deleted(&job.uid))
    }

    pub(super) fn has_deleted(&self, uid: &Uid) -> bool {
        self.deleted.contains(uid) || self.created.iter().any(|created| created.deleted && created.job.uid == *uid)
    }

    pub(super) fn on_created(&mut self, job: Arc<Job>, now: WallTime) {
        if self.created.len() >= MAX_CREATED {
            self.created.remove(0);
        }
        self.created.push(Created { job, since: now, deleted: false });
    }

    pub(super) fn on_deleted(&mut self, uid: &Uid) {
        match self.created.iter_mut().find(|created| created.job.uid == *uid) {
            Some(created) => created.deleted = true,
            None => _ = self.deleted.insert(uid.clone()),
        }
    }

    /// Records a deletion that may have been applied. It would end the Job's run with `result`.
    pub(super) fn on_unconfirmed_deletion(&mut self, uid: &Uid, result: JobResult, now: WallTime) {
        self.doubts.get_or_insert_default().deletions.insert(uid.clone(), (result, now));
    }

    /// The result that was passed to [`Self::on_unconfirmed_deletion`] for this Job.
    pub(super) fn unconfirmed_deletion(&self, uid: &Uid) -> Option<JobResult> {
        let (result, _) = self.doubts.as_ref()?.deletions.get(uid)?;
        Some(*result)
    }

    pub(super) fn has_seen_running(&self, run: &RunId) -> bool {
        self.doubts.as_ref().is_some_and(|doubts| doubts.seen_running.contains(run))
    }

    pub(super) fn set_seen_running(&mut self, runs: Vec<RunId>) {
        if !runs.is_empty() || self.doubts.is_some() {
            self.doubts.get_or_insert_default().seen_running = runs;
        }
    }

    pub(super) fn was_checked(&self, uid: &Uid) -> bool {
        self.doubts.as_ref().is_some_and(|doubts| doubts.checked.contains(uid))
    }

    /// Records that the Job was checked on the API server. Returns true the first time.
    pub(super) fn on_checked(&mut self, uid: &Uid) -> bool {
        self.doubts.get_or_insert_default().checked.insert(uid.clone())
    }
}

fn is_recent(since: WallTime, now: WallTime) -> bool {
    now.signed_duration_since(since) < BELIEVED_FOR
}

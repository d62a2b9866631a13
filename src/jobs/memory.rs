//! [`Memory`], the state that the actor of one Job keeps between reconciles: its own writes that the watch caches may
//! not show yet (the counterpart of expectations in Kubernetes' Job controller), and the backoff after Pod failures.
//!
//! Invariants:
//! - All state belongs to one uid. A Job that is recreated under the same name starts empty (rule
//!   `expectations-by-uid`).
//! - A reconcile may be cancelled after any response, so each write is remembered as soon as its response arrives.
//!   After a create request with an unknown result, the API server is read before the caches are used again.
//! - A write is forgotten when the cache shows it, not on a watch event, which could be missed. If the cache does not
//!   show it within [`BELIEVED_FOR`], the Job and its Pods are read from the API server: the watch is lagging badly, or
//!   a backup was restored.
//! - The caches may lag behind the writes of a previous leader, or behind a write of ours that got no response. A
//!   reconcile that could then count a Pod twice or create a duplicate reads from the API server first
//!   ([`Memory::caches_may_lag`]).

mod own;

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chrono::TimeDelta;

use self::own::{OwnJob, OwnPod, sharing_template};
use super::delay::{AheadOfClock, BackOff};
use super::pod_counts::PodCounts;
use crate::model::{BatchJob, Pod, Uid, WallTime, compare_versions};

/// Read access to the watch cache of Pods.
pub trait PodCache: Sync {
    /// The Pods whose controller reference carries this uid.
    fn owned(&self, job: &Uid) -> Vec<Arc<Pod>>;

    /// The Pods of a namespace without a controller reference.
    fn unowned(&self, namespace: &str) -> Vec<Arc<Pod>>;

    /// The `resourceVersion` up to which the cache has seen every change, or `None` if that is unknown.
    fn version(&self) -> Option<Box<str>> {
        None
    }
}

/// How long a write of this controller overrides a cache that does not show it. It equals the timeout of expectations
/// in Kubernetes' Job controller.
pub const BELIEVED_FOR: TimeDelta = TimeDelta::minutes(5);

/// Allowance for clock skew when a Job's `creationTimestamp` is compared with the time of a failover.
const CLOCK_LEEWAY: TimeDelta = TimeDelta::minutes(1);

/// Kept by the actor of one Job, and passed to each of its reconciles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Memory {
    /// The uid of the Job that this state belongs to.
    uid: Uid,
    /// The Job as the API server last returned it, until the cache catches up.
    job: Option<OwnJob>,
    /// The Pods as the API server last returned them, by uid, until the cache catches up.
    pods: BTreeMap<Uid, OwnPod>,
    /// The Pods that this actor has deleted, by uid, until the cache shows that.
    deleted: BTreeMap<Uid, Deletion>,
    /// The surplus Pods whose deletion was planned, and that may still be running.
    surplus: BTreeSet<Uid>,
    /// The failures since the last success. `None` means that they have to be rebuilt from the Pods.
    pub(super) back_off: Option<BackOff>,
    /// The failed Pods whose finish time was in the future when they were first seen.
    pub(super) ahead: AheadOfClock,
    /// The Pods that consecutive turns at the scheduler have created without a failure. The slow start goes on from
    /// there.
    pub(super) created_in_turns: usize,
    /// How many Pods the Job is known to have had, whether or not they still exist.
    pods_so_far: usize,
    /// Whether the caches can be relied on for this Job.
    cache_state: CacheState,
    /// When this process became the leader. Until then, another process may have worked on a Job that looks untouched
    /// in the caches.
    failover_at: Option<WallTime>,
    /// A `resourceVersion` of the Job for which a status write got 409 Conflict or 404 Not Found.
    outdated: Option<Box<str>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Deletion {
    since: WallTime,
    /// Whether the deletion is an expectation: no other Pod is created or deleted until the cache shows it.
    expected: bool,
}

/// Whether the caches are known to show every write to the Job and its Pods that [`Memory`] does not hold itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum CacheState {
    /// Not checked yet. Another process may have worked on the Job before this one.
    #[default]
    Unchecked,
    /// The caches may lack a write of this process.
    MaybeStale,
    /// The API server listed the Pods at this resource version. The caches are current once the Pod cache reaches it.
    Listed(Box<str>),
    /// The caches can be relied on.
    Current,
}

impl Memory {
    /// The state for a Job whose caches are known to show all writes of other processes.
    #[cfg(feature = "sandbox")]
    pub fn trusting(uid: Uid) -> Self {
        Self { uid, cache_state: CacheState::Current, ..Self::default() }
    }

    /// Records a failover: this process became the leader at `at`, and another may have worked on Jobs until then.
    pub fn on_taken_over(&mut self, at: WallTime) {
        self.failover_at = self.failover_at.max(Some(at));
    }

    /// Records that a GET returned `live`. Like a write, it overrides the cache until the cache is as new.
    pub(super) fn on_read(&mut self, cached: &BatchJob, live: Arc<BatchJob>, now: WallTime) {
        self.ensure_uid(&cached.uid);
        self.remember_job(cached, live, now);
    }

    /// The number of remembered writes that the caches do not show yet.
    pub fn own_writes(&self) -> usize {
        self.pods.len() + self.deleted.len() + usize::from(self.job.is_some())
    }

    /// Resets the state if it belongs to an earlier Job with the same name and another uid.
    fn ensure_uid(&mut self, uid: &Uid) {
        if self.uid != *uid {
            *self = Self { uid: uid.clone(), failover_at: self.failover_at, ..Self::default() };
        }
    }

    /// The newer of `cached` and the Job that the API server returned last.
    pub(super) fn newest(&mut self, cached: Arc<BatchJob>, now: WallTime) -> Arc<BatchJob> {
        self.ensure_uid(&cached.uid);
        match &self.job {
            Some(own) if own.is_newer_than(&cached) => {
                if is_recent(own.since, now) {
                    return own.job.clone();
                }
                *self = Self { uid: self.uid.clone(), cache_state: CacheState::MaybeStale, ..Self::default() };
            }
            _ => self.job = None,
        }
        cached
    }

    /// Records that a status write based on `base` returned `job`. If it was the Job's first status, no other process
    /// has counted any Pod. One may still have created Pods, so the caches count as current only if the Job is newer
    /// than the failover.
    pub(super) fn on_written(&mut self, base: &BatchJob, job: Arc<BatchJob>, now: WallTime) {
        if self.cache_state == CacheState::Unchecked && !self.may_have_other_writer(base) {
            self.cache_state = CacheState::Current;
        }
        self.remember_job(base, job, now);
    }

    fn remember_job(&mut self, base: &BatchJob, job: Arc<BatchJob>, now: WallTime) {
        if job.uid != self.uid {
            return;
        }
        let mut supersedes = self.job.take().map(|own| own.supersedes).unwrap_or_default();
        supersedes.push(base.resource_version.clone());
        self.job = Some(OwnJob { job: sharing_template(job, base), supersedes, since: now });
    }

    /// Records that a status write based on `base` failed, because the Job has changed or is gone.
    pub(super) fn on_outdated(&mut self, base: &BatchJob) {
        self.outdated = Some(base.resource_version.clone());
    }

    /// Records that the caches and responses may have missed a change of the Pods. The API server is read before the
    /// caches are used again.
    pub(super) fn mark_caches_stale(&mut self) {
        self.cache_state = CacheState::MaybeStale;
    }

    /// Forgets what a finished Job does not need.
    pub(super) fn on_finished(&mut self) {
        (self.pods, self.deleted, self.surplus, self.back_off, self.ahead) = Default::default();
    }

    /// The backoff state including the newly finished Pods in `pod_counts`. The caller stores it once the status
    /// records those Pods.
    pub(super) fn back_off_with(
        &mut self,
        job: &BatchJob,
        pods: &[Arc<Pod>],
        pod_counts: &PodCounts,
        now: WallTime,
    ) -> BackOff {
        self.ahead.update(job, pods, now);
        self.back_off = self.back_off.map(|record| record.clamped_to(now));
        match self.back_off {
            Some(record) => record.after(&pod_counts.new_succeeded, &pod_counts.new_failed, &self.ahead),
            None => BackOff::of(job, pods, &self.ahead),
        }
    }

    /// Records the Job's Pods as a reconcile has found them, which includes those of a previous leader.
    pub(super) fn on_pods_found(&mut self, pods: &[Arc<Pod>]) {
        self.pods_so_far = self.pods_so_far.max(pods.len());
    }

    /// Whether any Pod that the Job has had is missing from `pods`, or is being deleted.
    pub(super) fn has_lost_a_pod(&self, pods: &[Arc<Pod>]) -> bool {
        let remaining = pods.iter().filter(|pod| !pod.deleting()).count();
        remaining < self.pods_so_far
    }

    /// Records that a create request returned `pod`.
    pub(super) fn on_pod_created(&mut self, pod: Arc<Pod>, now: WallTime) {
        self.pods_so_far += 1;
        self.pods.insert(pod.uid.clone(), OwnPod { pod: Some(pod), supersedes: None, since: now });
    }

    /// Records that a patch of a Pod returned `after`, which is `None` if the Pod no longer exists.
    pub(super) fn on_pod_patched(&mut self, before: &Pod, after: Option<Arc<Pod>>, now: WallTime) {
        let supersedes = match self.pods.get(&before.uid) {
            Some(own) => own.supersedes.clone(),
            None => Some(before.resource_version.clone()),
        };
        self.pods.insert(before.uid.clone(), OwnPod { pod: after, supersedes, since: now });
    }

    /// Records that the API server accepted the deletion of a Pod. If `expected` is true, no other Pod is created or
    /// deleted until the cache shows it.
    pub(super) fn on_pod_deleted(&mut self, pod: &Pod, expected: bool, now: WallTime) {
        self.deleted.insert(pod.uid.clone(), Deletion { since: now, expected });
    }

    /// Records that these surplus Pods are about to lose their finalizer and be deleted.
    pub(super) fn on_surplus(&mut self, pods: &[Arc<Pod>]) {
        self.surplus.extend(pods.iter().map(|pod| pod.uid.clone()));
    }

    /// The surplus Pods among `active` whose finalizer was removed, but whose deletion failed.
    pub(super) fn half_deleted(&mut self, active: &[Arc<Pod>]) -> Vec<Arc<Pod>> {
        let left: Vec<_> = active.iter().filter(|pod| self.surplus.contains(&pod.uid)).cloned().collect();
        self.surplus = left.iter().map(|pod| pod.uid.clone()).collect();
        left.into_iter().filter(|pod| !pod.tracked).collect()
    }

    /// Applies the remembered writes to `cached`, the Pods in the cache as of `version`. Forgets the writes that the
    /// cache has caught up with.
    pub(super) fn view(&mut self, cached: Vec<Arc<Pod>>, version: Option<&str>, now: WallTime) -> Vec<Arc<Pod>> {
        if self.pods.is_empty() && self.deleted.is_empty() {
            return cached;
        }
        let mut pods: BTreeMap<Uid, Arc<Pod>> = cached.into_iter().map(|pod| (pod.uid.clone(), pod)).collect();
        let mut has_expired_write = false;
        self.pods.retain(|uid, own| {
            let (is_ahead, too_old) =
                (own.is_newer_than(pods.get(uid), version), !pods.contains_key(uid) && !is_recent(own.since, now));
            has_expired_write |= is_ahead && too_old;
            is_ahead && !too_old
        });
        if has_expired_write {
            self.mark_caches_stale();
        }
        self.deleted.retain(|uid, deletion| {
            let unseen = pods.get(uid).is_some_and(|pod| !pod.deleting()) || self.pods.contains_key(uid);
            unseen && is_recent(deletion.since, now)
        });
        for (uid, own) in &self.pods {
            match &own.pod {
                Some(pod) => pods.insert(uid.clone(), pod.clone()),
                None => pods.remove(uid),
            };
        }
        for uid in self.deleted.keys() {
            if let Some(pod) = pods.get_mut(uid).filter(|pod| !pod.deleting()) {
                *pod = Arc::new(Pod { deletion_time: Some(now), ..(**pod).clone() });
            }
        }
        pods.into_values().collect()
    }

    /// The newer of the `cached` Pod and what the API server returned last. `None` if the Pod no longer exists.
    pub(super) fn newest_pod(&self, cached: Arc<Pod>) -> Option<Arc<Pod>> {
        match self.pods.get(&cached.uid) {
            Some(own) if own.is_newer_than(Some(&cached), None) => own.pod.clone(),
            _ => Some(cached),
        }
    }

    /// Whether the expectations are satisfied: as of the last [`Self::view`], the cache shows every Pod creation and
    /// every expected deletion. A Pod that is known to be gone is not awaited, because the watch may never show it.
    pub(super) fn expectations_met(&self) -> bool {
        let is_settled = |own: &OwnPod| own.supersedes.is_some() || own.pod.is_none();
        self.pods.values().all(is_settled) && self.deleted.values().all(|deletion| !deletion.expected)
    }

    /// Whether the caches may lag behind writes to the Job or its Pods. If so, the reconcile reads both from the API
    /// server before it adopts, counts, creates or deletes a Pod, and before it suspends or resumes the Job (rule
    /// `fresh-process-asks`). `version` is the resource version of the Pod cache.
    pub(super) fn caches_may_lag(&mut self, job: &BatchJob, version: Option<&str>) -> bool {
        if let CacheState::Listed(listed) = &self.cache_state
            && version.and_then(|version| compare_versions(version, listed)).is_some_and(Ordering::is_ge)
        {
            self.cache_state = CacheState::Current;
        }
        let may_lag = match &self.cache_state {
            CacheState::Unchecked => self.may_have_other_writer(job),
            CacheState::MaybeStale | CacheState::Listed(_) => true,
            CacheState::Current => false,
        };
        may_lag || self.is_outdated(job)
    }

    /// Whether a status write based on this version of the Job has already failed, so that the next one would fail too.
    pub(super) fn is_outdated(&self, job: &BatchJob) -> bool {
        self.outdated.as_ref() == Some(&job.resource_version)
    }

    /// Whether the API server has returned a Pod that is newer than `version`.
    pub(super) fn is_ahead_of(&self, version: &str) -> bool {
        let own = self.pods.values().filter_map(|own| own.pod.as_ref());
        own.filter_map(|pod| compare_versions(&pod.resource_version, version)).any(Ordering::is_gt)
    }

    /// Whether another process may have worked on the Job: it has been reconciled before, or it predates the failover.
    fn may_have_other_writer(&self, job: &BatchJob) -> bool {
        let older = |until: WallTime| job.creation_time <= until.checked_add_signed(CLOCK_LEEWAY);
        job.status.uncounted.is_some() || self.failover_at.is_some_and(older)
    }

    /// Records that the API server listed the Job's Pods at `version`. The list itself is not remembered, so the cache
    /// must reach that version: an older cache could still show the finalizer on a Pod that has been counted.
    ///
    /// A repeated list without changes does not raise the required version. Otherwise, with a lagging watch, each list
    /// would cause the next.
    pub(super) fn on_listed(&mut self, version: Box<str>, has_changes: bool) {
        if has_changes || matches!(self.cache_state, CacheState::Unchecked | CacheState::MaybeStale) {
            self.cache_state = CacheState::Listed(version);
        }
    }
}

fn is_recent(since: WallTime, now: WallTime) -> bool {
    now.signed_duration_since(since) < BELIEVED_FOR
}

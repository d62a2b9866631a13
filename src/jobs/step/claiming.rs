//! The first stages of a Job's reconcile: finding its Pods in the cache or in a list from the API server, and adopting
//! and releasing Pods according to the selector.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::super::call::{Answer, PodList, StepError};
use super::super::claim::{Claim, adoption_obstacle, claim};
use super::super::pod_counts::recorded;
use super::{Stage, Step, Task, job_of, list_of, patched_of};
use crate::model::{Pod, Uid, compare_versions};

impl Step<'_> {
    /// Collects the Job's Pods, and returns the requests that releasing and adopting Pods need.
    pub(super) fn claim_pods(&mut self) -> Vec<Task> {
        let candidates = match self.listed.clone() {
            Some(list) => {
                // The list is recorded only here, once the GET of the Job has succeeded too.
                let has_changes = self.list_differs(&list.pods);
                self.memory.on_listed(list.resource_version, has_changes);
                self.with_unselected(list.pods)
            }
            None => self.cached_pods(),
        };
        let mut tasks = Vec::new();
        self.pods.clear();
        self.adoptable.clear();
        for pod in candidates {
            match claim(&pod, &self.job) {
                Claim::Keep if self.may_be_counted(&pod) => {
                    self.pods.push(Arc::new(Pod { tracked: false, ..Pod::clone(&pod) }));
                    tasks.push(Task::Untrack(pod));
                }
                Claim::Keep => self.pods.push(pod),
                Claim::Adopt => self.adoptable.push(pod),
                Claim::Release => tasks.push(Task::Release(pod)),
                Claim::Leave => {}
            }
        }
        if !self.adoptable.is_empty() {
            tasks.push(Task::LiveJob);
            self.todo.push_front(Stage::Adopt);
        }
        // A Pod that has no owner in the cache may have been adopted and counted by another leader.
        if !tasks.is_empty() && self.needs_live_read() { self.read_live() } else { tasks }
    }

    /// Whether the list from the API server differs from the Pods that this reconcile had from the cache: it has
    /// another Pod of the Job, shows another state of a finalizer, or lacks a tracked Pod. Pods of other owners that
    /// match the selector are ignored, because they are in every list.
    fn list_differs(&self, listed: &[Arc<Pod>]) -> bool {
        let matched = self.pods.iter().filter(|pod| self.job.spec.selector.matches(&pod.labels));
        let mut known: BTreeMap<&Uid, bool> = matched.map(|pod| (&pod.uid, pod.tracked)).collect();
        let is_new = |pod: &Arc<Pod>| match known.remove(&pod.uid) {
            Some(tracked) => tracked != pod.tracked,
            None => claim(pod, &self.job) != Claim::Leave,
        };
        listed.iter().any(is_new) || known.into_values().any(|tracked| tracked)
    }

    /// Adds the Pods that the Job controls but no longer selects to `listed`. The list uses the selector, so they are
    /// known only from the cache and from own writes. The Job releases them, or removes their finalizers if it is being
    /// deleted (rule `going-job-frees-all`).
    fn with_unselected(&self, mut listed: Vec<Arc<Pod>>) -> Vec<Arc<Pod>> {
        let known: BTreeSet<&Uid> = listed.iter().map(|pod| &pod.uid).collect();
        let is_left_out = |pod: &Arc<Pod>| !known.contains(&pod.uid) && !self.job.spec.selector.matches(&pod.labels);
        let owned = self.cache.owned(&self.job.uid).into_iter().filter_map(|pod| self.memory.newest_pod(pod));
        let left_out: Vec<Arc<Pod>> = owned.filter(is_left_out).collect();
        listed.extend(left_out);
        listed
    }

    /// Whether another leader may already have counted this Pod of a Job that is being deleted. The list could not
    /// confirm its state, because it does not match the selector, and the cached copy may be stale.
    fn may_be_counted(&self, pod: &Pod) -> bool {
        let unlisted = self.listed.is_some() && !self.job.spec.selector.matches(&pod.labels);
        unlisted && pod.tracked && !recorded(&self.job.status).contains(&pod.uid)
    }

    /// The cached Pods that may belong to the Job, with own writes applied. Also determines whether the expectations
    /// are satisfied, before any Pod is examined.
    fn cached_pods(&mut self) -> Vec<Arc<Pod>> {
        self.cache_version = self.cache.version();
        let mut cached = self.cache.owned(&self.job.uid);
        cached.extend(self.cache.unowned(&self.job.key.namespace));
        let view = self.memory.view(cached, self.cache_version.as_deref(), self.now);
        self.expectations_met = self.memory.expectations_met();
        view
    }

    pub(super) fn adopt_pods(&mut self) -> Vec<Task> {
        let adoptable = std::mem::take(&mut self.adoptable);
        if let (Some(adoption_error), Some(pod)) = (self.adoption_error.take(), adoptable.first()) {
            self.fail(StepError::new(format!("can't adopt Pod {} ({}): {adoption_error}", pod.key, pod.uid)));
            return Vec::new();
        }
        adoptable.into_iter().map(Task::Adopt).collect()
    }

    pub(super) fn on_live_job(&mut self, answer: Answer) {
        self.adoption_error = adoption_obstacle(&self.job, &job_of(answer));
    }

    /// Handles the response to an adoption. From here on, the reconcile treats the Pod like the Job's other Pods.
    pub(super) fn on_adopted(&mut self, pod: &Pod, answer: Answer) {
        match patched_of(answer) {
            Ok(after) => {
                self.memory.on_pod_patched(pod, after.clone(), self.now);
                self.pods.extend(after);
            }
            Err(failure) => self.fail(StepError::of("", &failure)),
        }
    }

    pub(super) fn on_released(&mut self, pod: &Pod, answer: Answer) {
        match patched_of(answer) {
            Ok(after) => self.memory.on_pod_patched(pod, after, self.now),
            // Validation or an admission policy rejects the patch. The Pod is still not treated as one of the Job's.
            Err(failure) if failure.code == 422 => {}
            // The adoptions still go ahead, and then the reconcile ends with this error.
            Err(failure) => {
                self.outcome.error.get_or_insert_with(|| StepError::of("", &failure));
                self.todo.retain(|stage| matches!(stage, Stage::Adopt));
            }
        }
    }

    /// Handles the list of Pods. A list that is older than the cache or than own writes comes from a lagging API
    /// server, and is rejected. It could lack running Pods, which would be created again, or show a finalizer that is
    /// gone, so that the Pod would be counted again.
    pub(super) fn on_listed(&mut self, answer: Answer) {
        let cached = self.cache_version.take();
        let is_old = |list: &PodList| {
            let is_older = |cached: &str| compare_versions(&list.resource_version, cached).is_some_and(Ordering::is_lt);
            cached.as_deref().is_some_and(is_older) || self.memory.is_ahead_of(&list.resource_version)
        };
        match list_of(answer) {
            Ok(list) if is_old(&list) => {
                self.fail(StepError::new("the API server returned a stale Pod list".to_owned()))
            }
            Ok(list) => self.listed = Some(list),
            Err(failure) => self.fail(StepError::of("", &failure)),
        }
    }

    /// Handles the GET of the Job, and restarts the reconcile with the Job and the Pods from the API server.
    pub(super) fn on_read(&mut self, answer: Answer) {
        match job_of(answer) {
            Ok(live) if live.uid == self.base.uid => {
                if live.resource_version != self.base.resource_version {
                    self.memory.on_read(&self.base, live.clone(), self.now);
                    self.base = live;
                }
                if self.outcome.error.is_none() {
                    self.job = (*self.base).clone();
                    self.open();
                }
            }
            Ok(live) => self.fail(StepError::new(format!("Job {} was recreated: {}", live.key, live.uid))),
            Err(failure) => self.fail(StepError::of("", &failure)),
        }
    }
}

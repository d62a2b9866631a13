//! Finding the Job's Pods.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::super::call::{Answer, PodList, StepError};
use super::super::census::recorded;
use super::super::claim::{Claim, adoption_hindrance, claim};
use super::{Stage, Step, Task, job_of, list_of, patched_of};
use crate::model::{Pod, Uid, compare_versions};

impl Step<'_> {
    /// Sorts the Pods that may be the Job's, and asks for what adopting and releasing needs.
    pub(super) fn claim_pods(&mut self) -> Vec<Task> {
        let candidates = match self.listed.clone() {
            Some(list) => {
                // Only here has the Job been read, too.
                let has_news = self.tells_news(&list.pods);
                self.memory.on_listed(list.resource_version, has_news);
                self.with_unselected(list.pods)
            }
            None => self.shown(),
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
        // What looks like nobody's Pod may have been adopted and counted by another leader.
        if !tasks.is_empty() && self.must_ask() { self.ask() } else { tasks }
    }

    /// Whether the server listed a Pod of the Job that this step did not know of, or not as counted or uncounted as it is, or lacked one
    /// that was not counted. Pods of others that the selector matches are in every list.
    fn tells_news(&self, listed: &[Arc<Pod>]) -> bool {
        let matched = self.pods.iter().filter(|pod| self.job.spec.selector.matches(&pod.labels));
        let mut known: BTreeMap<&Uid, bool> = matched.map(|pod| (&pod.uid, pod.tracked)).collect();
        let is_new = |pod: &Arc<Pod>| match known.remove(&pod.uid) {
            Some(tracked) => tracked != pod.tracked,
            None => claim(pod, &self.job) != Claim::Leave,
        };
        listed.iter().any(is_new) || known.into_values().any(|tracked| tracked)
    }

    /// What the server listed, by the Job's selector, and the Job's other Pods, which it releases, or frees if it is being deleted (rule
    /// `going-job-frees-all`): those are known from the cache and own writes alone.
    fn with_unselected(&self, mut listed: Vec<Arc<Pod>>) -> Vec<Arc<Pod>> {
        let known: BTreeSet<&Uid> = listed.iter().map(|pod| &pod.uid).collect();
        let is_left_out = |pod: &Arc<Pod>| !known.contains(&pod.uid) && !self.job.spec.selector.matches(&pod.labels);
        let owned = self.cache.owned(&self.job.uid).into_iter().filter_map(|pod| self.memory.newest_pod(pod));
        let left_out: Vec<Arc<Pod>> = owned.filter(is_left_out).collect();
        listed.extend(left_out);
        listed
    }

    /// Whether it is one of those that a Job being deleted frees and that the cache alone shows, perhaps as it was before another leader
    /// counted it.
    fn may_be_counted(&self, pod: &Pod) -> bool {
        let unlisted = self.listed.is_some() && !self.job.spec.selector.matches(&pod.labels);
        unlisted && pod.tracked && !recorded(&self.job.status).contains(&pod.uid)
    }

    /// What the cache shows, with own writes; whether all of those were visible is settled here, before any Pod is looked at.
    fn shown(&mut self) -> Vec<Arc<Pod>> {
        self.cache_version = self.cache.version();
        let mut shown = self.cache.owned(&self.job.uid);
        shown.extend(self.cache.unowned(&self.job.key.namespace));
        let view = self.memory.view(shown, self.cache_version.as_deref(), self.now);
        self.satisfied = self.memory.is_satisfied();
        view
    }

    pub(super) fn adopt_pods(&mut self) -> Vec<Task> {
        let adoptable = std::mem::take(&mut self.adoptable);
        if let (Some(hindrance), Some(pod)) = (self.hindrance.take(), adoptable.first()) {
            self.fail(StepError::new(format!("can't adopt Pod {} ({}): {hindrance}", pod.key, pod.uid)));
            return Vec::new();
        }
        adoptable.into_iter().map(Task::Adopt).collect()
    }

    pub(super) fn on_live_job(&mut self, answer: Answer) {
        self.hindrance = adoption_hindrance(&self.job, &job_of(answer));
    }

    /// An adopted Pod counts in this step as if it had always been one.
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
            // A policy of the cluster keeps it as it is. It is none of the Job's all the same.
            Err(failure) if failure.code == 422 => {}
            // Others are adopted all the same, and nothing more is done.
            Err(failure) => {
                self.outcome.error.get_or_insert_with(|| StepError::of("", &failure));
                self.todo.retain(|stage| matches!(stage, Stage::Adopt));
            }
        }
    }

    /// A list older than the cache or own writes comes from a server that lags behind: it may lack Pods that run, and others would be made; or
    /// show a finalizer that is gone, and the Pod would be counted again.
    pub(super) fn on_listed(&mut self, answer: Answer) {
        let shown = self.cache_version.take();
        let is_old = |list: &PodList| {
            let is_older = |shown: &str| compare_versions(&list.resource_version, shown).is_some_and(Ordering::is_lt);
            shown.as_deref().is_some_and(is_older) || self.memory.is_ahead_of(&list.resource_version)
        };
        match list_of(answer) {
            Ok(list) if is_old(&list) => {
                self.fail(StepError::new("the API server returned a stale Pod list".to_owned()))
            }
            Ok(list) => self.listed = Some(list),
            Err(failure) => self.fail(StepError::of("", &failure)),
        }
    }

    /// The step begins again with the Job and the Pods as the server has them.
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

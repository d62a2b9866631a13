//! The Pods and Warning events from which causes are found. Both permissions are optional, and no run waits for these
//! caches.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use chrono::TimeDelta;

use crate::api::Resource;
use crate::cache::{Cache, CachedPod, Caches, View};
use crate::clock::Clock;
use crate::cluster::Change;
use crate::diagnosis::{Attempt, Event, PodStage};
use crate::lru::Lru;
use crate::model::{Flavor, JobObject, ObjectKey, Uid};
use crate::query::Evidence;

/// The Jobs whose former Pods are remembered, and how many of each: the first and the newest.
const REMEMBERED_JOBS: usize = 8192;
const REMEMBERED_PODS: usize = 4;
/// How long announcements wait for the first lists.
const FIRST_LISTS: Duration = Duration::from_secs(15);
const STARTS_WITHIN: TimeDelta = TimeDelta::seconds(30);

#[derive(Clone)]
pub(super) struct Pods {
    current: View<CachedPod, Attempt>,
    /// By Job: the last state of Pods that have succeeded, or are being deleted, or are gone.
    former: Arc<Mutex<Lru<Uid, Vec<Arc<Attempt>>>>>,
    events: Cache<Event>,
}

impl Pods {
    pub(super) fn new(caches: &Caches, flavor: Flavor) -> Self {
        let former = Arc::new(Mutex::new(Lru::new(REMEMBERED_JOBS)));
        Self { current: caches.attempts(flavor), former, events: caches.events.clone() }
    }

    /// Starts the watches.
    pub(super) fn prepare(&self) {
        self.current.cache.demand();
        self.events.demand();
    }

    /// Whether the watches have just started, and may soon show a cause.
    pub(super) fn are_expected(&self) -> bool {
        self.current.cache.expected_until(FIRST_LISTS).or(self.events.expected_until(FIRST_LISTS)).is_some()
    }

    /// What is known about `jobs` and about their `cronjob`.
    pub(super) fn evidence<'a>(
        &self,
        cronjob: Option<&Uid>,
        jobs: impl IntoIterator<Item = &'a JobObject>,
    ) -> Evidence {
        let mut evidence = Evidence::default();
        let mut events = cronjob.map(|uid| self.events.children(uid)).unwrap_or_default();
        for job in jobs {
            let pods = self.of(&job.uid);
            events.extend(pods.iter().map(|pod| &pod.uid).chain([&job.uid]).flat_map(|uid| self.events.children(uid)));
            if self.current.cache.has_synced() {
                evidence.add_pods(&job.uid, pods);
            }
        }
        evidence.add_events(events);
        evidence
    }

    /// Whether something may hold up `job`. It is much cheaper than a diagnosis.
    fn may_hold_up(&self, job: &Uid) -> bool {
        let has_events = |uid| !self.events.children(uid).is_empty();
        has_events(job) || self.current.children(job).iter().any(|pod| pod.diagnosis.is_some() || has_events(&pod.uid))
    }

    pub(super) fn forget(&self, job: &Uid) {
        self.former.lock().unwrap_or_else(PoisonError::into_inner).remove(job);
    }

    fn of(&self, job: &Uid) -> Vec<Arc<Attempt>> {
        // In this order, because a Pod moves from the first cache to the second.
        let current = self.current.children(job);
        let mut pods = self.former.lock().unwrap_or_else(PoisonError::into_inner).get(job).cloned().unwrap_or_default();
        let known = pods.len();
        for pod in current {
            if !pods[..known].iter().any(|former| former.uid == pod.uid) {
                pods.push(pod);
            }
        }
        pods
    }

    /// `earlier` is the state of the Pod before `pod`.
    fn remember(&self, pod: &Arc<Attempt>, earlier: Option<&Arc<Attempt>>) {
        let mut former = self.former.lock().unwrap_or_else(PoisonError::into_inner);
        let pods = former.get_or_put(pod.job.clone(), || Vec::with_capacity(1));
        match pods.iter_mut().find(|it| it.uid == pod.uid) {
            Some(known) => *known = Arc::new(pod.after(known)),
            None => pods.push(earlier.map_or_else(|| pod.clone(), |earlier| Arc::new(pod.after(earlier)))),
        }
        if pods.len() > REMEMBERED_PODS {
            // A failed Pod must not give way to its siblings that were deleted because of it.
            let is_plain = |it: &Arc<Attempt>| it.failures == 0;
            pods.remove(1 + pods[1..].iter().position(is_plain).unwrap_or(0));
        }
    }

    /// Returns the Pod if its diagnosis has changed.
    fn on_pod(&self, change: Change<Attempt>, clock: &Clock) -> Option<Arc<Attempt>> {
        let (old, new) = match change {
            Change::Applied { old, new, .. } => (old, new),
            Change::Deleted { last } => (Some(last.clone()), last),
            _ => return None,
        };
        let is_gone = old.as_ref().is_some_and(|old| Arc::ptr_eq(old, &new));
        if new.stage == PodStage::Succeeded {
            // The deletion of a Pod that succeeded earlier is no news, and its Job may be forgotten by now.
            let is_news = old.is_some() || !new.deleting;
            if is_news && new.is_recent(clock.wall()) {
                self.remember(&new, old.as_ref());
            }
        } else if is_gone {
            self.remember(&Arc::new(Attempt { grace_end: None, ..Attempt::clone(&new) }), old.as_ref());
        } else if new.deleting {
            self.remember(&new, old.as_ref());
        }
        let kind = |pod: &Attempt| pod.diagnosis.as_ref().map(|it| it.kind);
        // A Pod that starts late may end an incident.
        let is_late = || new.created.is_some_and(|created| clock.wall() - created > STARTS_WITHIN);
        let has_started = || {
            old.as_ref().is_some_and(|old| {
                old.stage != new.stage && (old.stage == PodStage::Starting && is_late() || self.may_hold_up(&new.job))
            })
        };
        let was_terminating = old.as_ref().is_some_and(|old| old.grace_end.is_some());
        let is_terminating = new.grace_end.is_some() && !is_gone;
        (old.as_deref().and_then(kind) != kind(&new) || has_started() || was_terminating != is_terminating)
            .then_some(new)
    }

    /// The Job that `event` is about, directly or through its Pod.
    fn job_of(&self, event: &Event) -> Option<ObjectKey> {
        let object = ObjectKey::new(event.key.namespace.clone(), &*event.object_name);
        match &*event.object_kind {
            "Job" => Some(object),
            "Pod" => Some(self.current.get(&object)?.job_key()),
            _ => None,
        }
    }

    /// Passes each Job whose diagnosis may have changed to `enqueue`.
    pub(super) fn subscribe(
        &self,
        flavor: Flavor,
        clock: Clock,
        enqueue: impl Fn(&ObjectKey) + Clone + Send + Sync + 'static,
    ) {
        let (this, on_job, jobs) = (self.clone(), enqueue.clone(), Resource::Jobs(flavor));
        self.current.subscribe(format!("pods of {jobs}"), move |change| {
            let jobs = match change {
                Change::Synced => {
                    let matters = |pod: &Arc<Attempt>| pod.stage <= PodStage::Started || this.may_hold_up(&pod.job);
                    this.current.list().into_iter().filter(matters).collect()
                }
                change => Vec::from_iter(this.on_pod(change, &clock).filter(|_| this.current.cache.has_synced())),
            };
            jobs.iter().for_each(|pod| on_job(&pod.job_key()));
        });
        let this = self.clone();
        self.events.subscribe(format!("events of {jobs}"), move |change| {
            if let Change::Applied { new, .. } = change {
                this.job_of(&new).iter().for_each(&enqueue);
            }
        });
    }
}

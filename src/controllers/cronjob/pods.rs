//! The Pods and Warning events from which causes are found. Both permissions are optional, and no reconcile waits for
//! these caches.

use std::sync::{Arc, Mutex, PoisonError};

use chrono::TimeDelta;
use futures::future::join;
use tokio_util::sync::CancellationToken;

use super::permissions::await_watch_permission;
use crate::clock::Clock;
use crate::cluster::{Cached, Change, Store};
use crate::controllers::reflectors::Source;
use crate::diagnosis::{Attempt, Event, PodStage};
use crate::lru::Lru;
use crate::model::{Flavor, JobObject, ObjectKey, Uid};
use crate::query::Evidence;

/// The Jobs whose former Pods are remembered, and how many of each: the first and the newest.
const REMEMBERED_JOBS: usize = 8192;
const REMEMBERED_PODS: usize = 4;
/// The Job of a Pod that succeeded longer ago has been recorded.
const RECORDED_WITHIN: TimeDelta = TimeDelta::minutes(10);
const STARTS_WITHIN: TimeDelta = TimeDelta::seconds(30);

#[derive(Clone)]
pub(super) struct Pods {
    /// Without the Pods that have succeeded: there are several for each CronJob, and they explain nothing.
    current: Store<Attempt>,
    /// By Job: the last state of Pods that have succeeded, or are being deleted, or are gone.
    former: Arc<Mutex<Lru<Uid, Vec<Arc<Attempt>>>>>,
    events: Store<Event>,
    needed: CancellationToken,
}

impl Default for Pods {
    fn default() -> Self {
        let former = Arc::new(Mutex::new(Lru::new(REMEMBERED_JOBS)));
        Self { current: Store::default(), former, events: Store::default(), needed: CancellationToken::new() }
    }
}

impl Pods {
    /// Starts the watches.
    pub(super) fn prepare(&self) {
        self.needed.cancel();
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
            if self.current.has_synced() {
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
            if is_news && new.ended.is_none_or(|ended| clock.wall() - ended < RECORDED_WITHIN) {
                self.remember(&new, old.as_ref());
            }
            self.current.remove(&new.pod);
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

    /// Runs the watches until `stop`, and passes each Job whose diagnosis may have changed to `enqueue`.
    pub(super) fn watch<F: Fn(&ObjectKey) + Clone + Send + Sync + 'static>(
        &self,
        source: &Source<'_>,
        flavor: Flavor,
        enqueue: F,
        stop: CancellationToken,
    ) -> impl Future<Output = ()> + use<F> {
        let (this, clock, on_job) = (self.clone(), source.clock.clone(), enqueue.clone());
        let pods = source.attempts(flavor, &self.current, move |change| {
            let jobs = match change {
                Change::Synced => {
                    let matters = |pod: &Arc<Attempt>| pod.stage <= PodStage::Started || this.may_hold_up(&pod.job);
                    this.current.list().into_iter().filter(matters).collect()
                }
                change => Vec::from_iter(this.on_pod(change, &clock).filter(|_| this.current.has_synced())),
            };
            jobs.iter().for_each(|pod| on_job(&pod.job_key()));
        });
        let this = self.clone();
        let events = source.warnings(flavor, &self.events, move |change: Change<Event>| {
            if let Change::Applied { new, .. } = change {
                this.job_of(&new).iter().for_each(&enqueue);
            }
        });
        let (client, namespace, needed) =
            (source.watches.clone(), source.namespace.map(str::to_owned), self.needed.clone());
        async move {
            if stop.run_until_cancelled(needed.cancelled()).await.is_none() {
                return;
            }
            let permitted =
                |resource| stop.run_until_cancelled(await_watch_permission(&client, resource, namespace.as_deref()));
            let pods = async {
                if permitted("pods").await.is_some() {
                    pods.run(stop.clone()).await;
                }
            };
            let events = async {
                if permitted("events").await.is_some() {
                    events.run(stop.clone()).await;
                }
            };
            join(pods, events).await;
        }
    }
}

impl Cached for Attempt {
    fn key(&self) -> &ObjectKey {
        &self.pod
    }
    fn uid(&self) -> &Uid {
        &self.uid
    }
    fn resource_version(&self) -> &str {
        &self.resource_version
    }
    fn owner(&self) -> Option<&Uid> {
        Some(&self.job)
    }
}

impl Cached for Event {
    fn key(&self) -> &ObjectKey {
        &self.key
    }
    fn uid(&self) -> &Uid {
        &self.uid
    }
    fn resource_version(&self) -> &str {
        &self.resource_version
    }
    fn owner(&self) -> Option<&Uid> {
        Some(&self.object)
    }
    fn is_kept(&self) -> bool {
        self.can_explain()
    }
}

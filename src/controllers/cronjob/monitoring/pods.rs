//! The Pods and Warning events from which causes are found. Both permissions are optional, and no run waits for these
//! caches.
//!
//! A Job can have thousands of Pods, so the handler of a watch event never looks at the siblings of its Pod.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use chrono::TimeDelta;

use crate::api::Resource;
use crate::cache::{Cache, CachedPod, Caches, View};
use crate::clock::Clock;
use crate::cluster::Change;
use crate::diagnosis::{Attempt, Event, FormerPods, PodStage};
use crate::lru::Lru;
use crate::model::{Flavor, JobObject, ObjectKey, Uid, WallTime};
use crate::query::Evidence;

const REMEMBERED_JOBS: usize = 8192;
/// How long announcements wait for the first lists.
const FIRST_LISTS: Duration = Duration::from_secs(15);
const STARTS_WITHIN: TimeDelta = TimeDelta::seconds(30);

#[derive(Clone)]
pub(in crate::controllers::cronjob) struct Pods {
    current: View<CachedPod, Attempt>,
    remembered: Arc<Mutex<Lru<Uid, Remembered>>>,
    events: Cache<Event>,
}

/// What the caches lack about a Job.
#[derive(Clone, Default)]
struct Remembered {
    /// The last state of Pods that have succeeded, or are being deleted, or are gone.
    pods: FormerPods,
    /// One of its Pods has had a problem or a Warning.
    had_trouble: bool,
    /// When the events of its PodGroup were read, and the one that says why it is not admitted.
    admission: Option<Box<(WallTime, Option<Arc<Event>>)>>,
}

impl Pods {
    pub(super) fn new(caches: &Caches, flavor: Flavor) -> Self {
        let remembered = Arc::new(Mutex::new(Lru::new(REMEMBERED_JOBS)));
        Self { current: caches.attempts(flavor), remembered, events: caches.events.clone() }
    }

    /// Starts the watches.
    pub(in crate::controllers::cronjob) fn prepare(&self) {
        self.current.cache.demand();
        self.events.demand();
    }

    /// Whether the watches have just started, and may soon show a cause.
    pub(super) fn are_expected(&self) -> bool {
        self.current.cache.expected_until(FIRST_LISTS).or(self.events.expected_until(FIRST_LISTS)).is_some()
    }

    pub(super) fn may_list_events(&self) -> bool {
        self.events.has_synced() || self.events.expected_until(FIRST_LISTS).is_some()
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
            // In this order, because a Pod moves from the cache to the memory.
            let current = self.current.children(&job.uid);
            let remembered = self.remembered().get(&job.uid).cloned().unwrap_or_default();
            let pods = remembered.pods.with(current);
            events.extend(remembered.admission.and_then(|read| read.1));
            events.extend(pods.iter().map(|pod| &pod.uid).chain([&job.uid]).flat_map(|uid| self.events.children(uid)));
            if self.current.cache.has_synced() {
                evidence.add_pods(&job.uid, pods);
            }
        }
        evidence.add_events(events);
        evidence
    }

    /// Whether something may hold up `job`. It is much cheaper than a diagnosis.
    pub(super) fn may_hold_up(&self, job: &Uid) -> bool {
        self.has_events(job) || self.remembered().get(job).is_some_and(|remembered| remembered.had_trouble)
    }

    fn has_events(&self, object: &Uid) -> bool {
        !self.events.children(object).is_empty()
    }

    /// Keeps what the handlers have to know of `pod` when they see one of its siblings.
    fn follow(&self, pod: &Arc<Attempt>, is_gone: bool) {
        let has_trouble = !is_gone && (pod.is_troubled() || self.has_events(&pod.uid));
        let mut jobs = self.remembered();
        if has_trouble || jobs.get(&pod.job).is_some_and(|remembered| remembered.had_trouble) {
            let remembered = jobs.get_or_put(pod.job.clone(), Remembered::default);
            remembered.had_trouble = true;
            remembered.pods.follow_failures(pod);
        }
    }

    fn remembered(&self) -> MutexGuard<'_, Lru<Uid, Remembered>> {
        self.remembered.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(in crate::controllers::cronjob) fn forget(&self, job: &Uid) {
        self.remembered().remove(job);
    }

    fn remember(&self, pod: Arc<Attempt>) {
        self.remembered().get_or_put(pod.job.clone(), Remembered::default).pods.remember(pod);
    }

    pub(super) fn admission_read_at(&self, job: &Uid) -> Option<WallTime> {
        Some(self.remembered().get(job)?.admission.as_ref()?.0)
    }

    /// Without a new `refusal`, the known one stays.
    pub(super) fn set_admission(&self, job: &Uid, now: WallTime, refusal: Option<Event>) {
        let mut remembered = self.remembered();
        let admission = &mut remembered.get_or_put(job.clone(), Remembered::default).admission;
        let refusal = refusal.map(Arc::new).or(admission.take().and_then(|read| read.1));
        *admission = Some(Box::new((now, refusal)));
    }

    /// Returns the Pod if its diagnosis has changed.
    fn on_pod(&self, change: Change<Attempt>, clock: &Clock) -> Option<Arc<Attempt>> {
        let (old, new) = match change {
            Change::Applied { old, new, .. } => (old, new),
            Change::Deleted { last } => (Some(last.clone()), last),
            _ => return None,
        };
        let is_gone = old.as_ref().is_some_and(|old| Arc::ptr_eq(old, &new));
        self.follow(&new, is_gone);
        if new.has_succeeded() {
            // The deletion of a Pod that succeeded earlier is no news, and its Job may be forgotten by now.
            let is_news = old.is_some() || !new.is_deleting();
            if is_news && new.is_recent(clock.wall()) {
                self.remember(new.clone());
            }
        } else if is_gone {
            self.remember(Arc::new(new.gone(clock.wall())));
        } else if new.is_deleting() {
            self.remember(new.clone());
        }
        let kind =
            |pod: &Attempt| Some((pod.kind(), pod.failed_at(), pod.is_lingering())).filter(|_| pod.is_troubled());
        // A Pod that starts late may end an incident.
        let is_late = || new.created.is_some_and(|created| clock.wall() - created > STARTS_WITHIN);
        let is_ungated = old.as_ref().is_some_and(|old| old.stage == PodStage::Queued && new.stage != old.stage);
        let has_started = || {
            old.as_ref().is_some_and(|old| {
                old.stage != new.stage && (old.stage == PodStage::Starting && is_late() || self.may_hold_up(&new.job))
            })
        };
        let was_terminating = old.as_ref().is_some_and(|old| old.grace_end.is_some());
        let is_terminating = new.grace_end.is_some() && !is_gone;
        (old.as_deref().and_then(kind) != kind(&new)
            || is_ungated
            || has_started()
            || was_terminating != is_terminating)
            .then_some(new)
    }

    /// Returns the Job that `event` is about, directly or through its Pod.
    fn on_event(&self, event: &Event) -> Option<ObjectKey> {
        let object = ObjectKey::new(event.key.namespace.clone(), &*event.object_name);
        match &*event.object_kind {
            "Job" => Some(object),
            "Pod" => {
                let pod = self.current.get(&object)?;
                self.follow(&pod, false);
                Some(pod.job_key())
            }
            _ => None,
        }
    }

    /// Passes each Job whose diagnosis may have changed to `enqueue`.
    pub(in crate::controllers::cronjob) fn subscribe(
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
                this.on_event(&new).iter().for_each(&enqueue);
            }
        });
    }
}

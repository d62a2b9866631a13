//! The Pods and Warning events from which the cause of a failed or stuck Job is diagnosed. The RBAC permissions for
//! both are optional, and no run waits for these caches.
//!
//! A Job can have thousands of Pods, so the handler of a watch event never iterates over the other Pods of the Job.

use std::num::NonZeroUsize;
use std::sync::Arc;

use chrono::TimeDelta;
use lru::LruCache;
use parking_lot::{Mutex, MutexGuard};

use super::first_lists::SHORT_WAIT;
use crate::api::ResourceKind;
use crate::cache::{Cache, CacheView, CachedPod, Caches, FirstList};
use crate::clock::Clock;
use crate::cluster::Change;
use crate::diagnosis::{FormerPods, PodAttempt, PodStage, StoredEvent};
use crate::health::{Queues, Stage};
use crate::model::{Flavor, JobObject, ObjectKey, Uid, WallTime};
use crate::query::Evidence;

const REMEMBERED_JOBS: NonZeroUsize = NonZeroUsize::new(8192).unwrap();
/// A Pod that takes longer than this from its creation to its start counts as late.
const STARTS_WITHIN: TimeDelta = TimeDelta::seconds(30);

/// The caches of Pods and events, and what is remembered about each Job after its Pods have left the cache.
#[derive(Clone)]
pub(in crate::controllers::cronjob) struct Pods {
    current: CacheView<CachedPod, PodAttempt>,
    remembered: Arc<Mutex<LruCache<Uid, Remembered>>>,
    events: Cache<StoredEvent>,
    /// Shared by the controllers of all APIs and namespaces.
    pub(in crate::controllers::cronjob) queues: Arc<Queues>,
}

/// What the caches no longer show about a Job.
#[derive(Clone, Default)]
struct Remembered {
    /// The last state of Pods that have succeeded, or are being deleted, or are gone.
    pods: FormerPods,
    /// Whether one of its Pods has had a problem or a Warning event.
    had_problem: bool,
    /// When the events of its PodGroup were read, and the one that says why it is not admitted.
    admission: Option<Box<(WallTime, Option<Arc<StoredEvent>>)>>,
}

impl Pods {
    pub(super) fn new(caches: &Caches, flavor: Flavor, queues: Arc<Queues>) -> Self {
        let remembered = Arc::new(Mutex::new(LruCache::sparse(REMEMBERED_JOBS)));
        Self { current: caches.attempts(flavor), remembered, events: caches.events.clone(), queues }
    }

    /// Starts the watches.
    pub(in crate::controllers::cronjob) fn prepare(&self) {
        self.current.cache.demand();
        self.events.demand();
    }

    /// The first lists that are not complete yet.
    pub(super) fn first_lists(&self) -> impl Iterator<Item = FirstList> {
        [self.current.cache.first_list(), self.events.first_list()].into_iter().flatten()
    }

    /// Whether the controller has, or may turn out to have, the permission to list events.
    pub(super) fn may_list_events(&self) -> bool {
        self.events.has_synced() || self.events.expected_until(SHORT_WAIT).is_some()
    }

    /// Collects the Pods and events of `jobs`, and the events of their `cronjob`.
    pub(super) fn evidence<'a>(
        &self,
        cronjob: Option<&Uid>,
        jobs: impl IntoIterator<Item = &'a JobObject>,
    ) -> Evidence {
        let mut evidence = Evidence::with_queues(self.queues.clone());
        let mut events = cronjob.map(|uid| self.events.children(uid)).unwrap_or_default();
        for job in jobs {
            // The cache is read first, because a Pod moves from there to `remembered`, and must not be missed.
            let current = self.current.children(&job.uid);
            let remembered = self.remembered().peek(&job.uid).cloned().unwrap_or_default();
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

    /// Whether `job` has a Warning event or has had a Pod with a problem. This is much cheaper than a diagnosis.
    pub(super) fn may_hold_up(&self, job: &Uid) -> bool {
        self.has_events(job) || self.remembered().peek(job).is_some_and(|remembered| remembered.had_problem)
    }

    /// Whether all Pods of `job` have ended, and one has succeeded.
    pub(super) fn have_succeeded(&self, job: &Uid) -> bool {
        let pods = self.current.children(job);
        pods.iter().any(|pod| pod.has_succeeded())
            && pods.iter().all(|pod| matches!(pod.stage, PodStage::Succeeded | PodStage::Failed))
    }

    /// Whether a Pod of `job` was deleted before it had succeeded.
    pub(super) fn has_deleted_pod(&self, job: &Uid) -> bool {
        let pods = self.remembered().peek(job).map(|remembered| remembered.pods.clone().with(Vec::new()));
        pods.iter().flatten().any(|pod| pod.is_deleting() && !pod.has_succeeded())
    }

    fn has_events(&self, object: &Uid) -> bool {
        !self.events.children(object).is_empty()
    }

    /// Records the problems of `pod` under its Job, so that the handlers of the Job's other Pods need not look for
    /// them.
    fn note_problems(&self, pod: &Arc<PodAttempt>, is_gone: bool) {
        let has_problem = !is_gone && (pod.has_problem() || self.has_events(&pod.uid));
        let mut jobs = self.remembered();
        if has_problem || jobs.peek(&pod.job_uid).is_some_and(|remembered| remembered.had_problem) {
            let remembered = jobs.get_or_insert_mut(pod.job_uid.clone(), Remembered::default);
            remembered.had_problem = true;
            remembered.pods.follow_failures(pod);
        }
    }

    fn remembered(&self) -> MutexGuard<'_, LruCache<Uid, Remembered>> {
        self.remembered.lock()
    }

    pub(in crate::controllers::cronjob) fn forget(&self, job: &Uid) {
        self.remembered().pop(job);
    }

    fn remember(&self, pod: Arc<PodAttempt>) {
        self.remembered().get_or_insert_mut(pod.job_uid.clone(), Remembered::default).pods.remember(pod);
    }

    pub(super) fn admission_read_at(&self, job: &Uid) -> Option<WallTime> {
        Some(self.remembered().peek(job)?.admission.as_ref()?.0)
    }

    /// Records that the PodGroup events of `job` were read at `now`. Without a new `rejection`, the known one stays.
    pub(super) fn set_admission(&self, job: &Uid, now: WallTime, rejection: Option<StoredEvent>) {
        let mut remembered = self.remembered();
        let admission = &mut remembered.get_or_insert_mut(job.clone(), Remembered::default).admission;
        let rejection = rejection.map(Arc::new).or(admission.take().and_then(|read| read.1));
        *admission = Some(Box::new((now, rejection)));
    }

    /// Handles a watch event of a Pod. Returns the Pod if the diagnosis of its Job may have changed.
    fn on_pod(&self, change: Change<PodAttempt>, clock: &Clock) -> Option<Arc<PodAttempt>> {
        let (old, new) = match change {
            Change::Applied { old, new, .. } => (old, new),
            Change::Deleted { last } => (Some(last.clone()), last),
            _ => return None,
        };
        let is_gone = old.as_ref().is_some_and(|old| Arc::ptr_eq(old, &new));
        self.note_problems(&new, is_gone);
        if let Some(created) = new.created
            && !new.awaits_scheduler
            && old.as_ref().is_some_and(|old| old.awaits_scheduler)
        {
            self.queues.add_step(Stage::Scheduler, created, clock.wall());
        }
        if new.has_succeeded() {
            // Ignore the deletion of a Pod that succeeded earlier. Its Job may already be forgotten.
            let is_new = old.as_ref().map_or(!new.is_deleting(), |old| !old.has_succeeded());
            if is_new && new.is_recent(clock.wall()) {
                self.remember(new.clone());
            }
        } else if is_gone {
            self.remember(Arc::new(new.gone(clock.wall())));
        } else if new.is_deleting() {
            self.remember(new.clone());
        }
        let kind = |pod: &PodAttempt| pod.has_problem().then(|| (pod.kind(), pod.failed_at(), pod.is_lingering()));
        // A Pod that starts late may end an incident, and so may a container that an obstacle has held.
        let is_late = || new.created.is_some_and(|created| clock.wall() - created > STARTS_WITHIN);
        let is_ungated = old.as_ref().is_some_and(|old| old.stage == PodStage::Queued && new.stage != old.stage);
        let has_started = || {
            old.as_ref().is_some_and(|old| {
                let is_late_start = old.stage == PodStage::Starting && new.stage != old.stage && is_late();
                let has_advanced = old.stage != new.stage || old.last_starts != new.last_starts;
                is_late_start || has_advanced && self.may_hold_up(&new.job_uid)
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
    fn on_event(&self, event: &StoredEvent) -> Option<ObjectKey> {
        let object = ObjectKey::new(event.key.namespace.clone(), &*event.object_name);
        match &*event.object_kind {
            "Job" => Some(object),
            "Pod" => {
                let pod = self.current.get(&object)?;
                self.note_problems(&pod, false);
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
        let (this, on_job, jobs) = (self.clone(), enqueue.clone(), ResourceKind::Jobs(flavor));
        self.current.subscribe(format!("pods of {jobs}"), move |change| {
            let jobs = match change {
                Change::Synced => {
                    let matters =
                        |pod: &Arc<PodAttempt>| pod.stage <= PodStage::Started || this.may_hold_up(&pod.job_uid);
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

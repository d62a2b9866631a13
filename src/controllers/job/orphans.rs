//! The orphan queue: it removes the tracking finalizer from Pods that have lost their Job. It also runs the cleanup in
//! `leftovers`.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use lru::LruCache;
use parking_lot::Mutex;

use super::actor::retry_of;
use super::calls::Calls;
use super::leftovers::COLLECTED_WITHIN;
use super::shared::Shared;
use crate::cluster::{Lane, Ticket};
use crate::controllers::term::TermReconciler;
use crate::engine::{Next, Reconciler, Retry, StepContext, Wake, stable_hash};
use crate::jobs::{
    self, Answer, MAX_PODS_PER_STEP, StepError, free, is_gone, kept_finalizer, orphan, sweep_result, target_is_gone,
};
use crate::model::{LabelSelector, ObjectKey, Pod, RequestGroup, Uid, WallTime};

/// After a conflict, how long to wait for the watch event of the changed Pod before retrying without it.
const RETRY_CONFLICT_AFTER: Duration = Duration::from_secs(120);

/// The most uids that [`DeletedJobs`] remembers.
const REMEMBERED: NonZeroUsize = NonZeroUsize::new(4096).unwrap();

/// A key of the orphan queue, which selects the Pods to check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum OrphanKey {
    /// One Pod.
    Pod(ObjectKey),
    /// The Pods of a Job, and those without a controller that its selector matches.
    OfJob { namespace: Arc<str>, uid: Uid, selector: LabelSelector },
    /// The finished Pods of a deleted Job, which was last seen at `version`.
    Leftovers { job: ObjectKey, uid: Uid, version: Box<str> },
}

impl OrphanKey {
    fn namespace(&self) -> &Arc<str> {
        match self {
            Self::Pod(key) | Self::Leftovers { job: key, .. } => &key.namespace,
            Self::OfJob { namespace, .. } => namespace,
        }
    }
}

impl fmt::Display for OrphanKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pod(key) => key.fmt(f),
            Self::Leftovers { job, .. } => write!(f, "Pods of the deleted Job {job}"),
            Self::OfJob { namespace, uid, .. } => write!(f, "Pods of the Job {uid} in {namespace}"),
        }
    }
}

/// The reconciler of the orphan queue. An actor is removed as soon as its Pods have been dealt with.
pub(super) struct Orphans {
    pub(super) shared: Arc<Shared>,
    pub(super) deleted_jobs: DeletedJobs,
}

/// The Jobs whose deletion a GET has confirmed. A uid is never reused, so this saves a GET for each later change of
/// their Pods.
pub(super) struct DeletedJobs(Mutex<LruCache<Uid, ()>>);

impl Default for DeletedJobs {
    fn default() -> Self {
        Self(Mutex::new(LruCache::sparse(REMEMBERED)))
    }
}

impl DeletedJobs {
    fn contains(&self, uid: &Uid) -> bool {
        self.0.lock().contains(uid)
    }

    fn insert(&self, uid: Uid) {
        self.0.lock().put(uid, ());
    }
}

impl Orphans {
    /// The cached Pods whose finalizer is checked for `orphan_key`.
    fn pods_to_check(&self, orphan_key: &OrphanKey) -> Vec<Arc<Pod>> {
        match orphan_key {
            OrphanKey::Pod(key) => self.shared.pods.get(key).into_iter().collect(),
            OrphanKey::Leftovers { .. } => Vec::new(),
            OrphanKey::OfJob { namespace, uid, selector } => {
                let unowned =
                    self.shared.pods.unowned(namespace).into_iter().filter(|pod| selector.matches(&pod.labels));
                self.shared.pods.children(uid).into_iter().chain(unowned).collect()
            }
        }
    }

    /// The group of the Job that controls `pods`, if that is cached. A finished Job's Pods block its deletion in the
    /// foreground until they have lost their finalizer.
    fn group_of_cached_job(&self, pods: &[Arc<Pod>]) -> Option<RequestGroup> {
        let pod = pods.first()?;
        let owner = pod.controller.as_ref()?;
        let job = self.shared.jobs.cache.get(&ObjectKey::new(pod.key.namespace.clone(), &*owner.name))?;
        Some(self.shared.backlogs.group_of(&job))
    }

    /// Removes the tracking finalizer from those of `pods` that have lost their Job.
    async fn free_all(&self, calls: &Calls, pods: &[Arc<Pod>]) -> Result<(), StepError> {
        let mut checked = BTreeMap::new();
        let mut lost_pods = Vec::new();
        for pod in pods {
            let lost = match orphan(&self.shared.job_scope, pod, &self.shared.jobs) {
                jobs::Orphan::No => false,
                jobs::Orphan::Yes => true,
                jobs::Orphan::Unless { uid, .. } if self.deleted_jobs.contains(&uid) => true,
                jobs::Orphan::Unless { job, uid } => match checked.get(&uid) {
                    Some(known) => *known,
                    None => {
                        let ticket = Ticket::new("read Job of orphaned Pod", job.namespace.clone(), Lane::Status);
                        let live = calls.read(ticket, &job).await;
                        let is_gone = is_gone(&uid, Answer::Job(live))?;
                        if is_gone {
                            self.deleted_jobs.insert(uid.clone());
                        }
                        checked.insert(uid, is_gone);
                        is_gone
                    }
                },
            };
            if lost {
                lost_pods.push(pod);
            }
        }
        let mut result = Ok(());
        for batch in lost_pods.chunks(MAX_PODS_PER_STEP) {
            let responses = join_all(batch.iter().map(async |pod| calls.perform(&free(pod), None).await)).await;
            let warning = batch.iter().zip(&responses).find_map(|(pod, response)| match response {
                Answer::Pod(Err(failure)) if !target_is_gone(failure) => Some((pod, kept_finalizer(pod, failure)?)),
                _ => None,
            });
            warning.into_iter().for_each(|(pod, event)| self.shared.reporter.report_to_owner(pod, event));
            result = result.and(sweep_result(responses));
        }
        result
    }
}

/// There is nothing to refill: a standby replica queues no Pods, and all cached Pods are checked when a term begins.
impl TermReconciler for Orphans {
    fn for_next_term(&self) -> Self {
        Self { shared: self.shared.clone(), deleted_jobs: DeletedJobs::default() }
    }
}

impl Reconciler for Orphans {
    type Key = OrphanKey;
    /// The group is that of the deleted Job, which no cache holds any more.
    type Message = (Wake, RequestGroup);
    type Mailbox = RequestGroup;
    type Mail = RequestGroup;
    type State = ();

    fn tenant(orphan_key: &OrphanKey) -> u64 {
        stable_hash(&**orphan_key.namespace())
    }

    fn fold(
        &self,
        _orphan_key: &OrphanKey,
        known: &mut RequestGroup,
        (wake, group): Self::Message,
        _now: WallTime,
    ) -> Wake {
        if group == RequestGroup::TimeSensitive {
            *known = group;
        }
        wake
    }

    fn collect(&self, _orphan_key: &OrphanKey, group: &RequestGroup) -> RequestGroup {
        *group
    }

    fn due(&self, _orphan_key: &OrphanKey, _group: &RequestGroup, _now: WallTime) -> Option<WallTime> {
        None
    }

    fn new_state(&self, _orphan_key: &OrphanKey) {}

    async fn step(&self, orphan_key: &OrphanKey, _state: &mut (), group: RequestGroup, context: &StepContext) -> Next {
        // These requests queue behind every create. If each reconcile kept its worker meanwhile, this queue would fall
        // behind the Jobs that finish.
        context.give_way();
        let pods = self.pods_to_check(orphan_key);
        let calls = &self.shared.calls.in_group(self.group_of_cached_job(&pods).unwrap_or(group));
        if let OrphanKey::Leftovers { job, uid, version } = orphan_key
            && self.delete_leftovers(calls, job, uid, version).await
        {
            return Next::done(Some(context.now + COLLECTED_WITHIN));
        }
        match self.free_all(calls, &pods).await {
            Ok(()) => Next::gone(),
            // The cached Pod was stale. That is not worth logging, and its watch event will enqueue it again.
            Err(error) if error.conflict => Next::failed(Retry::After(RETRY_CONFLICT_AFTER), None),
            Err(error) => {
                self.shared.reporter.report_failed(orphan_key, &error);
                Next::failed(retry_of(&error), None)
            }
        }
    }
}

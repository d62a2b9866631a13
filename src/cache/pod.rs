//! A Pod in the cache.

use std::sync::Arc;

use crate::api::pod::WirePod;
use crate::api::{DecodeError, job_name_label};
use crate::cluster::{Cached, Store};
use crate::diagnosis::{Attempt, PodStage};
use crate::model::{Flavor, ObjectKey, Pod, PodPhase, Uid, WallTime};

pub(crate) enum CachedPod {
    /// With the Job controller.
    Whole {
        pod: Arc<Pod>,
        /// It has an owner besides its controller.
        is_co_owned: bool,
        attempt: Option<(Flavor, Arc<Attempt>)>,
    },
    /// With the Job controller, once the Pod is counted and its Job has finished.
    Counted(Box<CountedPod>),
    /// Without it. A Pod that has succeeded is not kept: there are several for each CronJob, and they explain nothing.
    Attempt(Arc<Attempt>),
}

/// What it takes to delete a Pod after its Job, and to explain its failure.
pub(crate) struct CountedPod {
    key: ObjectKey,
    uid: Uid,
    resource_version: Box<str>,
    job: Uid,
    has_succeeded: bool,
    is_ours_to_delete: bool,
    attempt: Option<(Flavor, Arc<Attempt>)>,
}

impl CachedPod {
    pub(super) fn decode_attempt(text: &str, store: &Store<Self>, now: WallTime) -> Result<Self, DecodeError> {
        let wire = WirePod::decode(text)?;
        let old = store.get(&wire.metadata.key());
        Ok(Self::Attempt(Attempt::of(&wire, old.as_deref().and_then(Self::any_attempt).map(|it| &**it), now).into()))
    }

    /// `diagnosed` is the store, if causes are looked for. A success has an attempt only when it is news.
    pub(super) fn decode(text: &str, diagnosed: Option<&Store<Self>>, now: WallTime) -> Result<Self, DecodeError> {
        let wire = WirePod::decode(text)?;
        let is_co_owned = wire.metadata.owners().len() > 1;
        let flavor = Flavor::ALL.into_iter().find(|flavor| wire.metadata.label(job_name_label(*flavor)).is_some());
        let attempt = flavor.zip(diagnosed).and_then(|(flavor, store)| {
            let old = store.get(&wire.metadata.key());
            let attempt = Attempt::of(&wire, old.as_deref().and_then(Self::any_attempt).map(|it| &**it), now);
            let is_known = old.is_some_and(|old| *old.uid() == attempt.uid && old.has_succeeded());
            let is_needed = !attempt.has_succeeded() || attempt.is_recent(now) && !is_known;
            is_needed.then(|| (flavor, Arc::new(attempt)))
        });
        Ok(Self::Whole { pod: Arc::new(wire.into_model()?), is_co_owned, attempt })
    }

    pub(crate) fn pod(&self) -> Option<&Arc<Pod>> {
        if let Self::Whole { pod, .. } = self { Some(pod) } else { None }
    }

    /// The smaller entry for a Pod of the finished Job `job`, if the Pod has ended and is counted.
    pub(crate) fn counted(&self, job: &Uid) -> Option<Self> {
        let Self::Whole { pod, attempt, .. } = self else { return None };
        if pod.tracked || !self.has_ended() || pod.owner() != Some(job) {
            return None;
        }
        Some(Self::Counted(Box::new(CountedPod {
            key: pod.key.clone(),
            uid: pod.uid.clone(),
            resource_version: pod.resource_version.clone(),
            job: job.clone(),
            has_succeeded: self.has_succeeded(),
            is_ours_to_delete: self.is_ours_to_delete(),
            attempt: attempt.clone().filter(|_| !self.has_succeeded()),
        })))
    }

    pub(crate) fn has_ended(&self) -> bool {
        match self {
            Self::Whole { pod, .. } => matches!(pod.phase, PodPhase::Succeeded | PodPhase::Failed),
            Self::Counted(_) => true,
            Self::Attempt(attempt) => attempt.stage >= PodStage::Succeeded,
        }
    }

    fn has_succeeded(&self) -> bool {
        match self {
            Self::Whole { pod, .. } => pod.phase == PodPhase::Succeeded,
            Self::Counted(pod) => pod.has_succeeded,
            Self::Attempt(attempt) => attempt.has_succeeded(),
        }
    }

    /// Whether it has no owner besides its controller, and is not being deleted yet.
    pub(crate) fn is_ours_to_delete(&self) -> bool {
        match self {
            Self::Whole { pod, is_co_owned, .. } => !is_co_owned && !pod.deleting(),
            Self::Counted(pod) => pod.is_ours_to_delete,
            Self::Attempt(_) => false,
        }
    }

    fn any_attempt(&self) -> Option<&Arc<Attempt>> {
        match self {
            Self::Whole { attempt, .. } => attempt.as_ref().map(|(_, it)| it),
            Self::Counted(pod) => pod.attempt.as_ref().map(|(_, it)| it),
            Self::Attempt(attempt) => Some(attempt),
        }
    }

    pub(super) fn attempt(&self, wanted: Flavor) -> Option<&Arc<Attempt>> {
        let (flavor, attempt) = match self {
            Self::Whole { attempt, .. } => attempt.as_ref()?,
            Self::Counted(pod) => pod.attempt.as_ref()?,
            Self::Attempt(attempt) => return Some(attempt),
        };
        (*flavor == wanted).then_some(attempt)
    }

    /// The key, the uid, the version and the owner.
    fn identity(&self) -> (&ObjectKey, &Uid, &str, Option<&Uid>) {
        match self {
            Self::Whole { pod, .. } => (&pod.key, &pod.uid, &pod.resource_version, pod.owner()),
            Self::Counted(pod) => (&pod.key, &pod.uid, &pod.resource_version, Some(&pod.job)),
            Self::Attempt(it) => (&it.pod, &it.uid, &it.resource_version, Some(&it.job)),
        }
    }
}

impl Cached for CachedPod {
    const UNOWNED_ARE_INDEXED: bool = true;

    fn key(&self) -> &ObjectKey {
        self.identity().0
    }
    fn uid(&self) -> &Uid {
        self.identity().1
    }
    fn resource_version(&self) -> &str {
        self.identity().2
    }
    fn owner(&self) -> Option<&Uid> {
        self.identity().3
    }
    fn is_kept(&self) -> bool {
        match self {
            Self::Whole { pod, .. } => pod.concerns_jobs(),
            Self::Counted(_) => true,
            Self::Attempt(attempt) => !attempt.has_succeeded(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::model::TRACKING_FINALIZER;

    fn cached(phase: &str, finalizers: &[&str]) -> CachedPod {
        let owner = json!({"apiVersion": "batch/v1", "kind": "Job", "name": "j", "uid": "job", "controller": true});
        let metadata = json!({"namespace": "n", "name": "p", "uid": "pod", "resourceVersion": "7",
            "labels": {job_name_label(Flavor::Kubernetes): "j"}, "ownerReferences": [owner], "finalizers": finalizers});
        let pod = json!({"metadata": metadata, "status": {"phase": phase}});
        CachedPod::decode(&pod.to_string(), Some(&Store::default()), WallTime::UNIX_EPOCH).unwrap()
    }

    #[test]
    fn only_an_ended_and_counted_pod_of_the_finished_job_shrinks() {
        let job = Uid::from("job");
        assert!(cached("Running", &[]).counted(&job).is_none());
        assert!(cached("Succeeded", &[TRACKING_FINALIZER]).counted(&job).is_none());
        assert!(cached("Succeeded", &[]).counted(&Uid::from("other")).is_none());
        for (phase, explains_failure) in [("Succeeded", false), ("Failed", true)] {
            let counted = cached(phase, &[]).counted(&job).unwrap();
            assert_eq!((counted.owner(), counted.resource_version()), (Some(&job), "7"));
            assert!(counted.pod().is_none() && counted.is_ours_to_delete());
            assert_eq!(counted.attempt(Flavor::Kubernetes).is_some(), explains_failure);
        }
    }
}

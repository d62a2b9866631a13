//! The entries of the Pod cache. Pods are numerous, so each is stored in the smallest form that the enabled controllers
//! can work with.

use std::sync::Arc;

use crate::api::pod::WirePod;
use crate::api::{DecodeError, job_name_label};
use crate::cluster::{Cached, Store};
use crate::diagnosis::{PodAttempt, PodStage};
use crate::mask::Mask;
use crate::model::{Flavor, ObjectKey, Pod, PodPhase, Uid, WallTime};

pub(crate) enum CachedPod {
    /// The full form, used when the Job controller is enabled.
    Whole {
        pod: Arc<Pod>,
        /// Whether the Pod has an owner reference besides its controller.
        is_co_owned: bool,
        /// What diagnosis needs to know about the Pod, and the API of its Job.
        attempt: Option<(Flavor, Arc<PodAttempt>)>,
    },
    /// Replaces the full form once the Job has finished and its status has counted the Pod.
    Counted(Box<CountedPod>),
    /// The form used when the Job controller is disabled. A Pod that has succeeded is stored only until it is counted:
    /// there are several for each CronJob, and they explain no failure.
    PodAttempt(Arc<PodAttempt>),
}

/// The fields needed to delete a Pod after its Job is deleted, and to explain the Pod's failure.
pub(crate) struct CountedPod {
    key: ObjectKey,
    uid: Uid,
    resource_version: Box<str>,
    job: Uid,
    has_succeeded: bool,
    is_ours_to_delete: bool,
    attempt: Option<(Flavor, Arc<PodAttempt>)>,
}

impl CachedPod {
    /// Decodes a Pod for diagnosis only. `store` supplies its previous version.
    pub(super) fn decode_attempt(
        text: &str,
        store: &Store<Self>,
        now: WallTime,
        mask: &Mask,
    ) -> Result<Self, DecodeError> {
        let wire = WirePod::decode(text)?;
        let old = store.get(&wire.metadata.key());
        Ok(Self::PodAttempt(
            PodAttempt::of(&wire, old.as_deref().and_then(Self::any_attempt).map(|old| &**old), now, mask).into(),
        ))
    }

    /// Decodes a Pod for the Job controller. If diagnosis is enabled, `diagnosed` is the store that has the previous
    /// version. A succeeded Pod gets a `PodAttempt` only if it is uncounted, or if it ended recently and the previous
    /// version had not succeeded yet.
    pub(super) fn decode(
        text: &str,
        diagnosed: Option<&Store<Self>>,
        now: WallTime,
        mask: &Mask,
    ) -> Result<Self, DecodeError> {
        let wire = WirePod::decode(text)?;
        let is_co_owned = wire.metadata.owners().len() > 1;
        let flavor = Flavor::ALL.into_iter().find(|flavor| wire.metadata.label(job_name_label(*flavor)).is_some());
        let attempt = flavor.zip(diagnosed).and_then(|(flavor, store)| {
            let old = store.get(&wire.metadata.key());
            let attempt =
                PodAttempt::of(&wire, old.as_deref().and_then(Self::any_attempt).map(|old| &**old), now, mask);
            let is_known = old.is_some_and(|old| *old.uid() == attempt.uid && old.has_succeeded());
            let is_needed = !attempt.has_succeeded() || attempt.is_uncounted || attempt.is_recent(now) && !is_known;
            is_needed.then(|| (flavor, Arc::new(attempt)))
        });
        Ok(Self::Whole { pod: Arc::new(wire.into_model()?), is_co_owned, attempt })
    }

    pub(crate) fn pod(&self) -> Option<&Arc<Pod>> {
        if let Self::Whole { pod, .. } = self { Some(pod) } else { None }
    }

    /// The smaller entry for a Pod of the finished Job `job`. Returns `None` unless the Pod has ended and no longer has
    /// the tracking finalizer.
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
            Self::PodAttempt(attempt) => attempt.stage >= PodStage::Succeeded,
        }
    }

    fn has_succeeded(&self) -> bool {
        match self {
            Self::Whole { pod, .. } => pod.phase == PodPhase::Succeeded,
            Self::Counted(pod) => pod.has_succeeded,
            Self::PodAttempt(attempt) => attempt.has_succeeded(),
        }
    }

    /// Whether the Pod has no owner besides its controller, and is not being deleted yet.
    pub(crate) fn is_ours_to_delete(&self) -> bool {
        match self {
            Self::Whole { pod, is_co_owned, .. } => !is_co_owned && !pod.deleting(),
            Self::Counted(pod) => pod.is_ours_to_delete,
            Self::PodAttempt(_) => false,
        }
    }

    fn any_attempt(&self) -> Option<&Arc<PodAttempt>> {
        match self {
            Self::Whole { attempt, .. } => attempt.as_ref().map(|(_, attempt)| attempt),
            Self::Counted(pod) => pod.attempt.as_ref().map(|(_, attempt)| attempt),
            Self::PodAttempt(attempt) => Some(attempt),
        }
    }

    pub(super) fn attempt(&self, wanted: Flavor) -> Option<&Arc<PodAttempt>> {
        let (flavor, attempt) = match self {
            Self::Whole { attempt, .. } => attempt.as_ref()?,
            Self::Counted(pod) => pod.attempt.as_ref()?,
            Self::PodAttempt(attempt) => return Some(attempt),
        };
        (*flavor == wanted).then_some(attempt)
    }

    /// The key, the uid, the `resourceVersion` and the uid of the owning Job.
    fn identity(&self) -> (&ObjectKey, &Uid, &str, Option<&Uid>) {
        match self {
            Self::Whole { pod, .. } => (&pod.key, &pod.uid, &pod.resource_version, pod.owner()),
            Self::Counted(pod) => (&pod.key, &pod.uid, &pod.resource_version, Some(&pod.job)),
            Self::PodAttempt(attempt) => {
                (&attempt.pod, &attempt.uid, &attempt.resource_version, Some(&attempt.job_uid))
            }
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
            Self::PodAttempt(attempt) => !attempt.has_succeeded() || attempt.is_uncounted,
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
        CachedPod::decode(&pod.to_string(), Some(&Store::default()), WallTime::UNIX_EPOCH, &Mask::default()).unwrap()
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

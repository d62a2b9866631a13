//! A Pod in the cache.

use std::sync::Arc;

use crate::api::pod::WirePod;
use crate::api::{DecodeError, job_name_label};
use crate::cluster::{Cached, Store};
use crate::diagnosis::Attempt;
use crate::model::{Flavor, ObjectKey, Pod, PodPhase, Uid, WallTime};

pub(crate) enum CachedPod {
    /// With the Job controller.
    Whole {
        pod: Arc<Pod>,
        /// It has an owner besides its controller.
        is_co_owned: bool,
        attempt: Option<(Flavor, Arc<Attempt>)>,
    },
    /// Without it. A Pod that has succeeded is not kept: there are several for each CronJob, and they explain nothing.
    Attempt(Arc<Attempt>),
}

impl CachedPod {
    pub(super) fn decode_attempt(text: &str, store: &Store<Self>) -> Result<Self, DecodeError> {
        let wire = WirePod::decode(text)?;
        let old = store.get(&wire.metadata.key());
        Ok(Self::Attempt(Attempt::of(&wire, old.as_deref().and_then(Self::any_attempt).map(|it| &**it)).into()))
    }

    /// `diagnosed` is the store, if causes are looked for. A success has an attempt only when it is news.
    pub(super) fn decode(text: &str, diagnosed: Option<&Store<Self>>, now: WallTime) -> Result<Self, DecodeError> {
        let wire = WirePod::decode(text)?;
        let is_co_owned = wire.metadata.owners().len() > 1;
        let flavor = Flavor::ALL.into_iter().find(|flavor| wire.metadata.label(job_name_label(*flavor)).is_some());
        let attempt = flavor.zip(diagnosed).and_then(|(flavor, store)| {
            let old = store.get(&wire.metadata.key());
            let attempt = Attempt::of(&wire, old.as_deref().and_then(Self::any_attempt).map(|it| &**it));
            let has_succeeded = |pod: &Arc<Pod>| pod.uid == attempt.uid && pod.phase == PodPhase::Succeeded;
            let is_known = old.is_some_and(|old| old.pod().is_some_and(has_succeeded));
            let is_needed = !attempt.has_succeeded() || attempt.is_recent(now) && !is_known;
            is_needed.then(|| (flavor, Arc::new(attempt)))
        });
        Ok(Self::Whole { pod: Arc::new(wire.into_model()?), is_co_owned, attempt })
    }

    pub(crate) fn pod(&self) -> Option<&Arc<Pod>> {
        if let Self::Whole { pod, .. } = self { Some(pod) } else { None }
    }

    fn any_attempt(&self) -> Option<&Arc<Attempt>> {
        match self {
            Self::Whole { attempt, .. } => attempt.as_ref().map(|(_, it)| it),
            Self::Attempt(attempt) => Some(attempt),
        }
    }

    pub(super) fn attempt(&self, wanted: Flavor) -> Option<&Arc<Attempt>> {
        match self {
            Self::Whole { attempt, .. } => attempt.as_ref().filter(|(flavor, _)| *flavor == wanted).map(|(_, it)| it),
            Self::Attempt(attempt) => Some(attempt),
        }
    }

    /// The key, the uid, the version and the owner.
    fn identity(&self) -> (&ObjectKey, &Uid, &str, Option<&Uid>) {
        match self {
            Self::Whole { pod, .. } => (&pod.key, &pod.uid, &pod.resource_version, pod.owner()),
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
            Self::Attempt(attempt) => !attempt.has_succeeded(),
        }
    }
}

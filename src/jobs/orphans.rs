//! Handles orphan Pods: Pods that still have the tracking finalizer although no Job will count them. The finalizer has
//! to be removed, or they can never be deleted.

use super::call::{Answer, Call, PodPatch, StepError, target_is_gone};
use super::mandate::Mandate;
use super::names::{API_VERSION, KIND};
use super::watch::JobCache;
use crate::model::{ApiFailure, EventContent, EventType, ObjectKey, Pod, TRACKING_FINALIZER, Uid};

/// Whether a Pod is an orphan, whose tracking finalizer must be removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Orphan {
    /// The Pod has no tracking finalizer, or a controller is still responsible for it.
    No,
    /// No Job will count the Pod.
    Yes,
    /// The Pod is an orphan unless its Job exists. The Job cache lacks it, but may be older than the Pod cache. The
    /// caller must GET the Job and pass the response to [`is_gone`] (rule `orphan-asks-server`).
    Unless {
        /// The namespace and name of the Job.
        job: ObjectKey,
        /// `metadata.uid` of the Job.
        uid: Uid,
    },
}

/// Whether the Pod is an orphan: it has no controller, or its Job is gone or has finished. A Pod is left alone if its
/// controller is not a `batch/v1` Job, or if another controller manages that Job.
pub fn orphan(mandate: &Mandate, pod: &Pod, jobs: &dyn JobCache) -> Orphan {
    if !pod.tracked {
        return Orphan::No;
    }
    let Some(owner) = &pod.controller else { return Orphan::Yes };
    if &*owner.kind != KIND || &*owner.api_version != API_VERSION {
        return Orphan::No;
    }
    let key = ObjectKey::new(pod.key.namespace.clone(), &*owner.name);
    match jobs.get(&key).filter(|job| job.uid == owner.uid) {
        Some(job) if mandate.covers(&job) && job.finished() => Orphan::Yes,
        Some(_) => Orphan::No,
        None => Orphan::Unless { job: key, uid: owner.uid.clone() },
    }
}

/// Whether the response to [`Call::GetJob`] shows that the Job with this uid is gone. A Job that cannot be decoded
/// exists.
///
/// # Errors
/// The request failed, so it is unknown whether the Job exists.
pub fn is_gone(uid: &Uid, answer: Answer) -> Result<bool, StepError> {
    match answer {
        Answer::Job(Ok(job)) => Ok(job.uid != *uid),
        Answer::Job(Err(failure)) if failure.is_not_found() => Ok(true),
        Answer::Job(Err(failure)) if failure.is_unreadable() => Ok(false),
        Answer::Job(Err(failure)) => Err(StepError::of("getting the Job of an orphan Pod: ", &failure)),
        _ => Err(StepError::of("getting the Job of an orphan Pod: ", &ApiFailure::no_answer())),
    }
}

/// The request that removes the finalizer from an orphan Pod. It is conditional on the Pod's `resourceVersion`, because
/// another Job may have adopted the Pod since, and would need the finalizer to count it. Pass the response to
/// [`sweep_result`].
pub fn free(pod: &Pod) -> Call {
    let patch = PodPatch::Untrack { uid: pod.uid.clone(), version: Some(pod.resource_version.clone()) };
    Call::PatchPod { key: pod.key.clone(), patch }
}

/// The Warning for the Job of a Pod whose finalizer could not be removed (rule `finalizer-rejection-warns`).
pub(crate) fn kept_finalizer(pod: &Pod, failure: &ApiFailure) -> Option<EventContent> {
    failure.is_rejection().then(|| EventContent {
        event_type: EventType::Warning,
        reason: "FailedRemoveFinalizer",
        message: format!(
            "Cannot remove the finalizer {TRACKING_FINALIZER} from Pod {}: {}",
            pod.key.name,
            failure.brief()
        ),
        due_minutes: None,
    })
}

/// Combines the responses to the requests from [`free`]. After any failure other than a missing Pod, the caller retries
/// the whole sweep with what the cache shows then (rule `sweep-retries`).
///
/// # Errors
/// The first failure.
pub fn sweep_result(answers: impl IntoIterator<Item = Answer>) -> Result<(), StepError> {
    let failed = |answer| match answer {
        Answer::Pod(Ok(_)) => None,
        Answer::Pod(Err(failure)) if target_is_gone(&failure) => None,
        Answer::Pod(Err(failure)) => Some(failure),
        _ => Some(ApiFailure::no_answer()),
    };
    match answers.into_iter().find_map(failed) {
        Some(failure) => Err(StepError::of("removing the finalizer of an orphan Pod: ", &failure)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::jobs::fixtures::{finished, job, pod};
    use crate::jobs::names::MANAGED_BY_US;
    use crate::model::{BatchJob, Labels};

    struct Cache(Option<BatchJob>);

    impl JobCache for Cache {
        fn get(&self, key: &ObjectKey) -> Option<Arc<BatchJob>> {
            self.0.clone().filter(|job| job.key == *key).map(Arc::new)
        }
        fn selecting(&self, _: &str, _: &Labels) -> Vec<ObjectKey> {
            Vec::new()
        }
    }

    fn owned_by(api_version: &str, kind: &str) -> Pod {
        let mut pod = pod("a");
        let owner = pod.controller.as_mut().unwrap();
        (owner.api_version, owner.kind) = (api_version.into(), kind.into());
        pod
    }

    #[test]
    fn a_pod_is_an_orphan_when_no_job_will_count_it() {
        let foreign = |mut job: BatchJob| {
            job.spec.managed_by = Some("acme.io/jobs".into());
            job
        };
        let recreated = BatchJob { uid: "new".into(), ..job() };
        let ours = pod("a");
        let unless = || Orphan::Unless { job: job().key, uid: job().uid };
        let mandate = Mandate::all(MANAGED_BY_US);
        for (pod, owner, expected) in [
            (ours.clone(), Some(job()), Orphan::No),
            (ours.clone(), Some(finished(job())), Orphan::Yes),
            (ours.clone(), None, unless()),
            (ours.clone(), Some(recreated), unless()),
            (ours.clone(), Some(foreign(job())), Orphan::No),
            (ours.clone(), Some(foreign(finished(job()))), Orphan::No),
            (Pod { controller: None, ..ours.clone() }, Some(job()), Orphan::Yes),
            (Pod { tracked: false, controller: None, ..ours.clone() }, None, Orphan::No),
            (owned_by("batch/v1", "CronJob"), None, Orphan::No),
            (owned_by("example.com/v1", "Job"), None, Orphan::No),
        ] {
            assert_eq!(orphan(&mandate, &pod, &Cache(owner.clone())), expected, "{pod:?} {owner:?}");
        }
        let of_the_built_in = Cache(Some(finished(job())));
        assert_eq!(orphan(&Mandate::marked(MANAGED_BY_US), &ours, &of_the_built_in), Orphan::No);
    }

    #[test]
    fn a_job_is_gone_only_if_the_get_finds_none_or_another_uid() {
        let failed = |reason: &str| Answer::Job(Err(ApiFailure { reason: reason.into(), ..ApiFailure::default() }));
        let recreated = BatchJob { uid: "new".into(), ..job() };
        let uid = job().uid;
        assert_eq!(is_gone(&uid, Answer::Job(Ok(Arc::new(job())))), Ok(false));
        assert_eq!(is_gone(&uid, Answer::Job(Ok(Arc::new(recreated)))), Ok(true));
        assert_eq!(is_gone(&uid, failed("NotFound")), Ok(true));
        assert_eq!(is_gone(&uid, Answer::Job(Err(ApiFailure::unreadable("odd".into())))), Ok(false));
        assert!(is_gone(&uid, failed("Timeout")).is_err());
    }

    #[test]
    fn one_failure_makes_the_whole_sweep_fail() {
        let failed = |reason: &str| Answer::Pod(Err(ApiFailure { reason: reason.into(), ..ApiFailure::default() }));
        let done = || Answer::Pod(Ok(Arc::new(pod("a"))));
        assert!(sweep_result([done(), failed("NotFound")]).is_ok());
        assert!(sweep_result([failed("Timeout"), done()]).is_err());
        assert!(sweep_result([Answer::Deleted(Ok(()))]).is_err());
    }
}

//! Decides which Pods belong to a Job, like Kubernetes' `ControllerRefManager`. A Job's Pods have its uid in their
//! controller owner reference and match its selector. A Pod that matches and has no controller is adopted, and one that
//! no longer matches is released.

use std::sync::Arc;

use crate::model::{ApiFailure, BatchJob, Pod};

/// What a Job does with a Pod of its namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Claim {
    /// The Pod belongs to the Job.
    Keep,
    /// The Job adopts the Pod, after a GET has confirmed that the Job still exists.
    Adopt,
    /// The Job controls the Pod but no longer selects it, so it removes its owner reference.
    Release,
    /// The Job ignores the Pod.
    Leave,
}

/// Decides what the Job does with the Pod. A Job that is being deleted neither adopts nor releases. It keeps every Pod
/// that it controls, in order to remove their finalizers (rule `going-job-frees-all`). A Pod is not adopted if it is
/// being deleted, or has `restartPolicy: Always` (rule `adopts-only-what-ends`).
pub(super) fn claim(pod: &Pod, job: &BatchJob) -> Claim {
    if pod.key.namespace != job.key.namespace {
        return Claim::Leave;
    }
    let matches = job.spec.selector.matches(&pod.labels);
    match &pod.controller {
        Some(owner) if owner.uid != job.uid => Claim::Leave,
        Some(_) if matches || job.deleting() => Claim::Keep,
        Some(_) => Claim::Release,
        None if matches && pod.ends && !job.deleting() && !pod.deleting() => Claim::Adopt,
        _ => Claim::Leave,
    }
}

/// Why the Job must not adopt Pods, given `live`, the response to a GET of it. `None` if it may.
pub(super) fn adoption_obstacle(job: &BatchJob, live: &Result<Arc<BatchJob>, ApiFailure>) -> Option<String> {
    match live {
        Err(failure) => Some(failure.message.to_string()),
        Ok(live) if live.uid != job.uid => {
            Some(format!("original Job {} is gone: got uid {}, wanted {}", job.key, live.uid, job.uid))
        }
        Ok(live) => live.deletion_time.map(|at| format!("{} has just been deleted at {at}", job.key)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::fixtures::{at, job, pod, running, terminating};
    use crate::model::{Labels, ObjectKey};

    #[test]
    fn a_pod_is_kept_adopted_released_or_left() {
        let foreign_pod = |mut pod: Pod| {
            pod.controller.as_mut().unwrap().uid = "other".into();
            pod
        };
        let orphan = |pod: Pod| Pod { controller: None, ..pod };
        let other_labels = |pod: Pod| Pod { labels: Labels::new(), ..pod };
        let live = job();
        let deleting = BatchJob { deletion_time: Some(at(0)), ..job() };
        for (pod, expected, while_deleting) in [
            (pod("a"), Claim::Keep, Claim::Keep),
            (terminating(running("a")), Claim::Keep, Claim::Keep),
            (other_labels(pod("a")), Claim::Release, Claim::Keep),
            (orphan(pod("a")), Claim::Adopt, Claim::Leave),
            (orphan(Pod { ends: false, ..pod("a") }), Claim::Leave, Claim::Leave),
            (Pod { ends: false, ..pod("a") }, Claim::Keep, Claim::Keep),
            (orphan(terminating(running("a"))), Claim::Leave, Claim::Leave),
            (orphan(other_labels(pod("a"))), Claim::Leave, Claim::Leave),
            (foreign_pod(pod("a")), Claim::Leave, Claim::Leave),
            (orphan(Pod { key: ObjectKey::new("elsewhere", "a"), ..pod("a") }), Claim::Leave, Claim::Leave),
        ] {
            assert_eq!((claim(&pod, &live), claim(&pod, &deleting)), (expected, while_deleting), "{pod:?}");
        }
    }

    #[test]
    fn a_job_that_was_recreated_or_deleted_does_not_adopt() {
        let obstacle = |live: BatchJob| adoption_obstacle(&job(), &Ok(Arc::new(live)));
        assert_eq!(obstacle(job()), None);
        let other = obstacle(BatchJob { uid: "new".into(), ..job() }).unwrap();
        assert_eq!(other, "original Job ns/job is gone: got uid new, wanted job-uid");
        let deleted = obstacle(BatchJob { deletion_time: Some(at(0)), ..job() }).unwrap();
        assert!(deleted.starts_with("ns/job has just been deleted at "), "{deleted}");
        assert!(adoption_obstacle(&job(), &Err(ApiFailure::default())).is_some());
    }
}

//! The standard advice for each diagnosed cause: what to change in the CronJob or in the cluster.

use crate::model::{CauseDetail, Diagnosis, FailureKind, Flavor};

pub(super) fn of(cause: &Diagnosis, flavor: Flavor) -> Option<String> {
    use CauseDetail::*;
    use FailureKind::*;
    let for_api = |kubernetes, volcano| if flavor == Flavor::Volcano { volcano } else { kubernetes };
    let object = cause.object.as_deref();
    let text = match (cause.kind, cause.detail) {
        (OomKilled, Some(PodMemoryLimit)) => "Raise the Pod's memory limit, or make its containers use less.",
        (OomKilled, _) => "Raise the container's memory limit, or make it use less.",
        (StartError, Some(PostStartHook)) => "Correct or remove the container's postStart hook.",
        (StartError, _) => "Check that the container's command exists in its image and is executable.",
        (ProbeFailed, _) => {
            let probe = object.unwrap_or("liveness");
            return Some(format!("If the container was working, correct its {probe}Probe or allow it more time."));
        }
        (Evicted, Some(StorageLimit)) => {
            "Raise the ephemeral-storage limit or the emptyDir's sizeLimit that the message names, or write less."
        }
        (Evicted, Some(NodeMemory)) => {
            "Request the memory that the Pod needs. A node that runs low first evicts the Pods that exceed their request."
        }
        (Evicted, Some(NodeStorage)) => {
            "Request the ephemeral-storage that the Pod needs, or write its files to a PersistentVolume."
        }
        (Evicted | Preempted, _) | (PodFailed, Some(Disruption)) => for_api(
            "To retry after a disruption, raise backoffLimit or ignore DisruptionTarget in a podFailurePolicy.",
            "To retry after a disruption, give the Job a policy that restarts it on PodEvicted and PodFailed.",
        ),
        (PodFailed, _) => for_api(
            "Check the Pod's node. To retry after its failure, raise backoffLimit.",
            "Check the Pod's node. To retry after its failure, give the Job a policy that restarts it on PodFailed.",
        ),
        (ImagePull, _) => "Check the image's name and tag, the registry and imagePullSecrets.",
        (MissingSecret | MissingConfigMap | MissingServiceAccount | MissingClaim, _) => {
            let name = object.unwrap_or("the missing object");
            return Some(format!("Create {name} in the CronJob's namespace, or correct its name in the Job template."));
        }
        (ContainerConfig, Some(RunAsNonRoot)) => {
            "Set a numeric runAsUser other than 0 in the securityContext, so that the container meets runAsNonRoot."
        }
        (Unschedulable, Some(NotAdmitted)) => {
            "Lower the Job's requests or minAvailable, or give its queue more capacity."
        }
        (Unschedulable, Some(UnboundClaim)) => "Check why the Pod's PersistentVolumeClaim is not bound.",
        (Unschedulable, Some(Gang)) => "Check why the Job has fewer schedulable Pods than its minAvailable.",
        (Unschedulable, _) => "Lower the Pod's requests, loosen its node constraints, or add a node that fits.",
        (PodRejected, _) => "Fix the quota, admission policy or field that rejects the Pod.",
        (Sidecar, _) => "Make it a native sidecar: move it to initContainers, with restartPolicy Always.",
        (Deadline, _) => "If the Job needs more time, raise activeDeadlineSeconds.",
        _ => return None,
    };
    Some(text.to_owned())
}

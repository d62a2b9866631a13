//! Pods that keep the tracking finalizer although their Job has finished. A running controller removes it at once. The
//! built-in one does so only when the Job is deleted.

use std::collections::BTreeMap;
use std::fmt;

use kube::api::ListParams;

use super::jobs::JobEntry;
use super::{Client, Report, Scope};
use crate::api::{decode_pod, job_name_label, pods_path, untrack_patch};
use crate::client::{collection, encoded};
use crate::model::{Flavor, Pod, TRACKING_FINALIZER};

pub(super) struct HeldPod<'a> {
    pod: Pod,
    job: &'a JobEntry,
}

impl Scope {
    /// Those of `jobs`, which have ended.
    pub(super) async fn held_pods<'a>(
        &self,
        client: &Client,
        jobs: impl Iterator<Item = &'a JobEntry>,
        report: &dyn Report,
    ) -> Vec<HeldPod<'a>> {
        let jobs: BTreeMap<_, _> = jobs.map(|entry| (&entry.job.uid, entry)).collect();
        let (selector, mut held) = (ListParams::default().labels(job_name_label(Flavor::Kubernetes)), Vec::new());
        for namespace in self.namespaces.iter().filter(|_| !jobs.is_empty()) {
            let visit = |text: &str| {
                let pod = decode_pod(text).ok().filter(|pod| pod.tracked);
                held.extend(pod.and_then(|pod| Some(HeldPod { job: jobs.get(&pod.controller.as_ref()?.uid)?, pod })));
            };
            let path = collection::<k8s_openapi::api::core::v1::Pod>(namespace.as_deref());
            if let Err(failure) = client.list_text(&path, &selector, visit).await {
                report.warning(format!("cannot check the finalizers of Pods: {failure}"));
            }
        }
        held
    }
}

impl HeldPod<'_> {
    pub(super) fn namespace(&self) -> &str {
        &self.pod.key.namespace
    }

    pub(super) async fn free(&self, client: &Client, report: &dyn Report) {
        let (key, patch) = (&self.pod.key, untrack_patch(self.pod.uid.as_str(), None));
        let path = format!("{}/{}", pods_path(&key.namespace), encoded(&key.name));
        match client.patch(&path, "application/strategic-merge-patch+json", patch).await {
            Err(failure) if !failure.is_not_found() => report.error(format!("{self}: {}", failure.brief())),
            _ => report.info(format!("pod {key} finalizer removed{}", client.suffix())),
        }
    }
}

impl fmt::Display for HeldPod<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pod {} of the finished {} still has the finalizer {TRACKING_FINALIZER}", self.pod.key, self.job)
    }
}

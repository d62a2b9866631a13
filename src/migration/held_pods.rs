//! Finds "held" Pods: those that still have the finalizer `batch.kubernetes.io/job-tracking` although they or their Job
//! have finished. `doctor` reports them, and `release` removes the finalizer.
//!
//! A running Job controller removes the finalizer at once. If the Job's `spec.managedBy` names this project's Job
//! controller and that is down, the built-in one removes it only when the Job is deleted.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use kube::api::ListParams;

use super::jobs::JobEntry;
use super::{Client, CommandReporter, CommandScope, Installation};
use crate::api::{decode_pod, pods_path, untrack_patch};
use crate::client::collection;
use crate::jobs::{Mandate, held_pods};
use crate::model::{Pod, TRACKING_FINALIZER, Uid};
use crate::util::percent;

pub(super) struct HeldPod<'a> {
    pod: Arc<Pod>,
    /// The Pod's Job, or `None` if the Job is gone.
    job: Option<&'a JobEntry>,
}

impl CommandScope {
    /// Lists the Pods that have the tracking finalizer.
    async fn tracked_pods(&self, client: &Client, report: &dyn CommandReporter) -> Vec<Arc<Pod>> {
        // A label selector would miss the Pods of a Job with `manualSelector`, so this selects by restart policy.
        let (selector, mut pods) = (ListParams::default().fields("spec.restartPolicy!=Always"), Vec::new());
        for namespace in &self.namespaces {
            let visit = |text: &str| pods.extend(decode_pod(text).ok().filter(|pod| pod.tracked).map(Arc::new));
            let path = collection::<k8s_openapi::api::core::v1::Pod>(namespace.as_deref());
            if let Err(failure) = client.list_text(&path, &selector, visit).await {
                report.warning(format!("cannot check the finalizers of Pods: {failure}"));
            }
        }
        pods
    }

    /// The Pods of `jobs` that still have the finalizer. The caller passes only Jobs that have ended.
    pub(super) async fn held_pods<'a>(
        &self,
        client: &Client,
        jobs: impl Iterator<Item = &'a JobEntry>,
        report: &dyn CommandReporter,
    ) -> Vec<HeldPod<'a>> {
        let jobs = by_uid(jobs);
        if jobs.is_empty() {
            return Vec::new();
        }
        let pods = self.tracked_pods(client, report).await.into_iter();
        pods.map(|pod| HeldPod { job: job_of(&pod, &jobs), pod }).filter(|held| held.job.is_some()).collect()
    }

    /// The Pods that still have the finalizer at least two minutes after they ended.
    ///
    /// A command cannot know whether the installation has replaced the built-in Job controller, so the Jobs of both are
    /// checked. Only the Jobs whose `spec.managedBy` names a third controller are left out.
    pub(super) async fn pods_held_too_long<'a>(
        &self,
        client: &Client,
        jobs: &'a [JobEntry],
        installation: &Installation,
        report: &dyn CommandReporter,
    ) -> Vec<HeldPod<'a>> {
        let (jobs, job_scope) = (by_uid(jobs.iter()), Mandate::all(installation.job_controller.as_str()));
        let now = installation.clock.wall();
        let per_index_job = |pod: &Pod| job_of(pod, &jobs)?.per_index.clone();
        let mut held = Vec::new();
        for pod in held_pods(self.tracked_pods(client, report).await, per_index_job, now) {
            let job = job_of(&pod, &jobs);
            if job.is_none_or(|job| job_scope.covers_manager(job.managed_by.as_deref())) {
                held.push(HeldPod { pod, job });
            }
        }
        held
    }
}

fn by_uid<'a>(jobs: impl Iterator<Item = &'a JobEntry>) -> BTreeMap<&'a Uid, &'a JobEntry> {
    jobs.map(|entry| (&entry.job.uid, entry)).collect()
}

fn job_of<'a>(pod: &Pod, jobs: &BTreeMap<&Uid, &'a JobEntry>) -> Option<&'a JobEntry> {
    jobs.get(&pod.controller.as_ref()?.uid).copied()
}

impl HeldPod<'_> {
    /// Reports the Pod as an error, with advice.
    pub(super) fn report(&self, client: &Client, installation: &Installation, report: &dyn CommandReporter) {
        let namespace = &self.pod.key.namespace;
        let advice = match self.job {
            Some(entry) if entry.job.finish.is_some() && entry.is_managed_by(&installation.job_controller) => {
                let release = client.invocation.own(&format!("release --all -n {namespace}"));
                format!("see the Job's events. If the controller is down, `{release}` removes it")
            }
            _ => format!(
                "its Job controller is down, or a policy rejects the patch; see the events with the reason \
                 FailedRemoveFinalizer in {namespace}, or that controller's log"
            ),
        };
        report.error(format!("{self}; {advice}"));
    }

    pub(super) async fn remove_finalizer(&self, client: &Client, report: &dyn CommandReporter) {
        let (key, patch) = (&self.pod.key, untrack_patch(self.pod.uid.as_str(), None));
        let path = format!("{}/{}", pods_path(&key.namespace), percent::encode(&key.name));
        match client.patch(&path, "application/strategic-merge-patch+json", patch).await {
            Err(failure) if !failure.is_not_found() => report.error(format!("{self}: {}", failure.brief())),
            _ => report.info(format!("pod {key} finalizer removed{}", client.suffix())),
        }
    }
}

impl fmt::Display for HeldPod<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = &self.pod.key;
        match self.job {
            Some(entry) if entry.job.finish.is_some() => write!(f, "pod {key} of the finished {entry}")?,
            Some(entry) => write!(f, "pod {key} of {entry} has ended and")?,
            None => write!(f, "pod {key}, whose Job is gone, has ended and")?,
        }
        write!(f, " still has the finalizer {TRACKING_FINALIZER}")
    }
}

//! Lists the Pods of Jobs from the API server, and converts them for a diagnosis.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::api::ListParams;

use crate::api::{job_name_label, pods_path};
use crate::client::Client;
use crate::diagnosis::PodAttempt;
use crate::mask::Mask;
use crate::model::{ApiFailure, Flavor, JobObject};
use crate::query::CronJobRecord;

/// Calls `visit` with the JSON of each Pod whose job-name label names one of `jobs`. The Jobs must share a namespace.
pub(super) async fn list(
    client: &Client,
    flavor: Flavor,
    jobs: &[&JobObject],
    visit: impl FnMut(&str),
) -> Result<(), ApiFailure> {
    let Some(first) = jobs.first() else { return Ok(()) };
    let names: Vec<_> = jobs.iter().map(|job| &*job.key.name).collect();
    let selectors = ListParams::default().labels(&format!("{} in ({})", job_name_label(flavor), names.join(",")));
    client.list_text(&pods_path(&first.key.namespace), &selectors, visit).await
}

/// The Pods of `jobs`, oldest first.
pub(super) async fn read(
    client: &Client,
    cronjob: &CronJobRecord,
    jobs: &[&JobObject],
) -> Result<Vec<Pod>, ApiFailure> {
    let mut pods = Vec::new();
    list(client, cronjob.flavor, jobs, |text| pods.extend(serde_json::from_str::<Pod>(text))).await?;
    pods.retain(|pod| jobs.iter().any(|job| belongs_to(pod, job)));
    pods.sort_by(|one, other| one.metadata.creation_timestamp.cmp(&other.metadata.creation_timestamp));
    Ok(pods)
}

pub(super) fn belongs_to(pod: &Pod, job: &JobObject) -> bool {
    pod.metadata.owner_references.iter().flatten().any(|owner| owner.uid == job.uid.as_str())
}

/// The container statuses of `pod`, those of the init containers first.
pub(super) fn containers(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status
        .iter()
        .flat_map(|status| status.init_container_statuses.iter().chain(&status.container_statuses))
        .flatten()
}

pub(super) fn attempt(pod: &Pod) -> Option<Arc<PodAttempt>> {
    PodAttempt::decode(&serde_json::to_string(pod).ok()?, &Mask::default()).ok().map(Arc::new)
}

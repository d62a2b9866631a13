//! The Pods of Jobs, and what their status says is wrong.

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::api::ListParams;

use super::{CronJobRecord, JobRecord};
use crate::api::pods_path;
use crate::client::Client;
use crate::model::{ApiFailure, Flavor};

/// The Pods of `jobs`, oldest first.
pub(super) async fn read(
    client: &Client,
    cronjob: &CronJobRecord,
    jobs: &[&JobRecord],
) -> Result<Vec<Pod>, ApiFailure> {
    let mut pods = Vec::new();
    if jobs.is_empty() {
        return Ok(pods);
    }
    let label = match cronjob.flavor {
        Flavor::Kubernetes => "job-name",
        Flavor::Volcano => "volcano.sh/job-name",
    };
    let names: Vec<_> = jobs.iter().map(|job| &*job.key.name).collect();
    let selectors = ListParams::default().labels(&format!("{label} in ({})", names.join(",")));
    let visit = |text: &str| pods.extend(serde_json::from_str::<Pod>(text));
    client.list_text(&pods_path(&cronjob.key.namespace), &selectors, visit).await?;
    pods.retain(|pod| jobs.iter().any(|job| belongs_to(pod, job)));
    pods.sort_by(|one, other| one.metadata.creation_timestamp.cmp(&other.metadata.creation_timestamp));
    Ok(pods)
}

pub(super) fn belongs_to(pod: &Pod, job: &JobRecord) -> bool {
    pod.metadata.owner_references.iter().flatten().any(|owner| owner.uid == job.uid.as_str())
}

/// Init containers come first.
pub(super) fn containers(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status.iter().flat_map(|it| it.init_container_statuses.iter().chain(&it.container_statuses)).flatten()
}

/// A reason and a message.
pub(super) fn problem(pod: &Pod) -> Option<(String, String)> {
    let (name, status) = (pod.metadata.name.as_ref()?, pod.status.as_ref()?);
    let unscheduled = || {
        let condition =
            status.conditions.iter().flatten().find(|it| it.type_ == "PodScheduled" && it.status == "False")?;
        described(condition.reason.as_ref(), condition.message.as_ref())
    };
    let (reason, message) = described(status.reason.as_ref(), status.message.as_ref())
        .or_else(unscheduled)
        .or_else(|| containers(pod).find_map(container_problem))?;
    Some((reason, format!("Pod {name}: {message}")))
}

pub(super) fn container_problem(container: &ContainerStatus) -> Option<(String, String)> {
    let (name, state) = (&container.name, container.state.as_ref()?);
    let previous =
        container.last_state.as_ref().filter(|_| state.waiting.is_some()).and_then(|it| it.terminated.as_ref());
    if let Some(end) = state.terminated.as_ref().or(previous).filter(|end| end.exit_code != 0) {
        let reason = end.reason.as_deref().unwrap_or("Error");
        return Some((reason.to_owned(), format!("container {name} exited with code {} ({reason})", end.exit_code)));
    }
    let waiting = state.waiting.as_ref()?;
    let reason = waiting.reason.as_ref().filter(|it| !matches!(it.as_str(), "ContainerCreating" | "PodInitializing"));
    described(reason, waiting.message.as_ref()).map(|(reason, text)| (reason, format!("container {name}: {text}")))
}

fn described(reason: Option<&String>, message: Option<&String>) -> Option<(String, String)> {
    let reason = reason?;
    Some((reason.clone(), message.map_or_else(|| reason.clone(), |message| format!("{reason}: {message}"))))
}

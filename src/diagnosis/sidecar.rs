//! Detects a sidecar that keeps a Job's Pod running after the main container has finished.
//!
//! This is about sidecars in `spec.containers`, not native ones. Kubernetes does not mark them, so they are recognized
//! by their names, by the annotation `kubectl.kubernetes.io/default-container`, or by their absence from the Job's
//! template.

use super::status::PodView;
use super::text;
use crate::api::pod::{ContainerStatus, WirePod};
use crate::model::{Diagnosis, FailureKind, JobObject, JobProgress, JobState};

pub(crate) const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

/// Words that appear, between hyphens, in the container names of proxies and agents.
const SIDECAR_WORDS: [&str; 15] = [
    "agent",
    "cloudsql",
    "daprd",
    "dataplane",
    "envoy",
    "filebeat",
    "fluent",
    "fluentbit",
    "fluentd",
    "otc",
    "otel",
    "pgbouncer",
    "promtail",
    "proxy",
    "sidecar",
];

/// The container names of well-known proxies. These are sidecars for certain, even in the first position.
const PROXIES: [&str; 5] = ["cloud-sql-proxy", "cloudsql-proxy", "daprd", "istio-proxy", "linkerd-proxy"];

pub(crate) fn is_known_sidecar(name: &str) -> bool {
    name.split('-').any(|word| SIDECAR_WORDS.contains(&word))
}

/// A container that keeps running after a main container has finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Lingering {
    container: Box<str>,
    /// The unfinished containers that count as main containers too, unless a webhook injected them.
    undecided: Vec<Box<str>>,
    /// The containers in the order of the Pod's spec, and whether each is running. It is empty if the annotation names
    /// the main container.
    order: Vec<(Box<str>, bool)>,
    /// Whether a main container has finished with an error.
    has_main_failed: bool,
}

impl Lingering {
    pub(super) fn of(view: &PodView<'_>) -> Option<Self> {
        let pod = view.pod;
        let statuses = &pod.status.container_statuses;
        let running = statuses.iter().find(|status| status.state.running.is_some())?;

        let annotated = annotated_container(pod);
        let main = main_containers(pod, annotated);
        if !main.iter().any(|status| has_finished(view, status)) {
            return None;
        }
        let has_error =
            |status: &ContainerStatus| status.state.terminated.as_ref().is_some_and(|end| end.exit_code != 0);
        let has_main_failed = main.iter().any(|status| has_finished(view, status) && has_error(status));
        let unfinished = main.iter().filter(|status| !has_finished(view, status));
        let undecided = unfinished.map(|status| status.name.clone()).collect();

        let mut order = Vec::new();
        if annotated.is_none() {
            for container in &pod.spec.containers {
                let is_running =
                    statuses.iter().any(|status| status.name == container.name && status.state.running.is_some());
                order.push((container.name.clone(), is_running));
            }
        }
        Some(Self { container: running.name.clone(), undecided, order, has_main_failed })
    }

    /// Whether the template's first container is still running. That one usually does the work, whatever its name, so
    /// it would only be a guess to call it a sidecar.
    fn is_guess(&self, progress: &JobProgress) -> bool {
        let first = self.order.iter().find(|(name, _)| !progress.lacks_container(name));
        first.is_some_and(|(name, is_running)| *is_running && !PROXIES.contains(&&**name))
    }

    /// The cause `Sidecar`, unless a main container may still be working. `failure` is the first one in the Pod.
    pub(super) fn diagnosis(&self, job: &JobObject, failure: Option<Diagnosis>) -> Option<Diagnosis> {
        let progress = job.progress.as_deref()?;
        // A guess is accepted only once the Job has had to be stopped.
        let was_stopped = job.deleting || matches!(progress.state, JobState::Failed | JobState::Aborted);
        if self.is_guess(progress) && !was_stopped {
            return None;
        }
        let are_all_injected = self.undecided.iter().all(|name| progress.lacks_container(name));
        if !are_all_injected {
            return None;
        }
        let exit = failure.filter(|failure| self.has_main_failed && failure.exit_code.is_some());
        Some(Diagnosis {
            container: Some(self.container.clone()),
            message: exit.as_ref().map(|exit| text::head(&exit.to_string())),
            termination_message: exit.and_then(|exit| exit.termination_message),
            ..FailureKind::Sidecar.into()
        })
    }
}

/// Whether a container that may do the Pod's work has ever started. That includes the first container whatever its name,
/// unless it is a well-known proxy.
pub(super) fn has_work_started(pod: &WirePod) -> bool {
    let first = pod.spec.containers.iter().find(|container| !PROXIES.contains(&&*container.name));
    let mut containers = main_containers(pod, annotated_container(pod));
    containers
        .extend(pod.status.container_statuses.iter().filter(|it| first.is_some_and(|first| first.name == it.name)));
    containers.into_iter().any(has_started)
}

fn has_started(status: &ContainerStatus) -> bool {
    // The kubelet also reports a container as terminated if its Pod was deleted before it started.
    let mut ends = [&status.state, &status.last_state].into_iter().filter_map(|state| state.terminated.as_ref());
    let has_ended_a_run = ends.any(|end| end.started_at.is_some_and(|at| at.timestamp() > 0));
    status.state.running.is_some() || status.restart_count > 0 || has_ended_a_run
}

/// The container that the Pod's annotation names as the main one, if it exists.
fn annotated_container(pod: &WirePod) -> Option<&str> {
    let name = pod.metadata.annotation(DEFAULT_CONTAINER)?;
    pod.status.container_statuses.iter().any(|status| *status.name == *name).then_some(name)
}

/// The containers that do the Pod's work: the `annotated` one, or else those whose names do not suggest a sidecar, or
/// else the first.
fn main_containers<'a>(pod: &'a WirePod, annotated: Option<&str>) -> Vec<&'a ContainerStatus> {
    let statuses = &pod.status.container_statuses;
    if let Some(name) = annotated {
        return statuses.iter().filter(|status| *status.name == *name).collect();
    }
    let main: Vec<&ContainerStatus> = statuses.iter().filter(|status| !is_known_sidecar(&status.name)).collect();
    if main.is_empty()
        && let Some(first) = pod.spec.containers.first()
    {
        return statuses.iter().filter(|status| status.name == first.name).collect();
    }
    main
}

/// Whether the container has exited by itself and will not be restarted.
fn has_finished(view: &PodView<'_>, status: &ContainerStatus) -> bool {
    let Some(end) = &status.state.terminated else { return false };
    !view.was_stopped(end) && (end.exit_code == 0 || &*view.pod.spec.restart_policy == "Never")
}

//! Which containers do the work, and which only keep a Pod running.

use super::status::Status;
use super::text;
use crate::api::pod::ContainerStatus;
use crate::model::{Diagnosis, FailureKind, JobObject, JobProgress, JobState};

pub(crate) const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

/// Words in the names of proxies and agents, between hyphens.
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

/// The names that proxies give their own containers. These are no guess, wherever the container stands.
const PROXIES: [&str; 5] = ["cloud-sql-proxy", "cloudsql-proxy", "daprd", "istio-proxy", "linkerd-proxy"];

pub(crate) fn is_known_sidecar(name: &str) -> bool {
    name.split('-').any(|word| SIDECAR_WORDS.contains(&word))
}

/// A container that runs on after a main container has finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Lingering {
    container: Box<str>,
    /// The unfinished containers that are main containers too, unless they were injected.
    undecided: Vec<Box<str>>,
    /// The containers in the order of the Pod's spec, and whether each runs. Empty if an annotation names the main one.
    order: Vec<(Box<str>, bool)>,
}

impl Lingering {
    pub(super) fn of(status: &Status<'_>) -> Option<Self> {
        let (pod, statuses) = (status.pod, &status.pod.status.container_statuses);
        let annotated = pod.metadata.annotation(DEFAULT_CONTAINER);
        let annotated = annotated.filter(|name| statuses.iter().any(|it| *it.name == **name));
        let are_all_known = statuses.iter().all(|it| is_known_sidecar(&it.name));
        let only = annotated.or(pod.spec.containers.first().map(|it| &*it.name).filter(|_| are_all_known));
        let main = || statuses.iter().filter(|it| only.map_or(!is_known_sidecar(&it.name), |name| *it.name == *name));
        let has_finished = |it: &ContainerStatus| {
            let end = it.state.terminated.as_ref().filter(|end| !status.was_stopped(end));
            end.is_some_and(|end| end.exit_code == 0 || &*pod.spec.restart_policy == "Never")
        };
        let other = statuses.iter().find(|it| it.state.running.is_some()).filter(|_| main().any(has_finished))?;
        let undecided = main().filter(|it| !has_finished(it)).map(|it| it.name.clone()).collect();
        let is_running = |name: &str| statuses.iter().any(|it| *it.name == *name && it.state.running.is_some());
        let containers = pod.spec.containers.iter().filter(|_| annotated.is_none());
        let order = containers.map(|container| (container.name.clone(), is_running(&container.name))).collect();
        Some(Self { container: other.name.clone(), undecided, order })
    }

    /// Whether the template's first container still runs. It usually does the work, whatever words its name has.
    fn is_guess(&self, progress: &JobProgress) -> bool {
        let first = self.order.iter().find(|(name, _)| !progress.lacks_container(name));
        first.is_some_and(|(name, is_running)| *is_running && !PROXIES.contains(&&**name))
    }

    /// `failure` is that of the main container.
    pub(super) fn diagnosis(&self, job: &JobObject, failure: Option<Diagnosis>) -> Option<Diagnosis> {
        let progress = job.progress.as_deref()?;
        // That the Job had to be stopped is the evidence for a guess.
        let was_stopped = job.deleting || matches!(progress.state, JobState::Failed | JobState::Aborted);
        if self.is_guess(progress) && !was_stopped {
            return None;
        }
        let failure = failure.filter(|it| it.exit_code.is_some());
        self.undecided.iter().all(|name| progress.lacks_container(name)).then(|| Diagnosis {
            container: Some(self.container.clone()),
            message: failure.map(|failure| text::head(&failure.to_string())),
            ..FailureKind::Sidecar.into()
        })
    }
}

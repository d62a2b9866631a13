//! Lists the container logs that the Pods of a run have, chooses among them, and streams one. `kubectl cron logs` and
//! the dashboard use it.

use std::sync::Arc;

use anyhow::{Context, bail};
use futures::{AsyncBufReadExt, AsyncReadExt};
use k8s_openapi::api::core::v1::{Container, ContainerState, ContainerStatus, Pod};
use kube::core::Request;
use kube::core::subresource::LogParams;

use super::pods;
use crate::api::{pods_path, wire};
use crate::client::Client;
use crate::diagnosis::{DEFAULT_CONTAINER, JobFindings, PodAttempt, diagnose, is_known_sidecar};
use crate::model::{JobObject, JobState, Member, WallTime};
use crate::query::CronJobRecord;

/// Longer lines are split.
const LONGEST_LINE_BYTES: u64 = 1 << 20;

/// Which containers of a Pod to read.
pub(crate) enum Containers {
    /// The container that has failed, or else the main one, or else the init container that it waits for.
    Default,
    Named(String),
    All,
}

/// The log of one instance of a container. Each restart begins a new instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ContainerLog {
    namespace: String,
    pub(crate) pod: String,
    pub(crate) container: String,
    /// How often the container had been started before.
    pub(crate) restart: i32,
    pub(crate) is_running: bool,
    /// False if the container has been started again.
    pub(crate) is_latest: bool,
    /// Whether it belongs to `lastState`.
    is_previous: bool,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("the Pod was deleted, and its logs with it")]
    Deleted,
    #[error("{0}")]
    Rejected(String),
    #[error("{0:#}")]
    Failed(anyhow::Error),
}

/// Why a run has no logs any more.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Gone {
    #[error("it has no Job {0}; logs are deleted with their Job")]
    Job(Arc<str>),
    #[error("{0} has no Pods left, and logs are deleted with their Pod")]
    Pods(String),
}

/// The Pods of a Job at one time, oldest first.
#[derive(Default)]
pub(crate) struct Pods(pub(in crate::query) Vec<Pod>);

impl Pods {
    pub(crate) async fn read(client: &Client, cronjob: &CronJobRecord, job: &JobObject) -> anyhow::Result<Self> {
        pods::read(client, cronjob, &[job]).await.map(Self).context("cannot list Pods")
    }

    /// The logs of `containers`, oldest first. The kubelet serves the last two instances of each container.
    pub(crate) fn logs(&self, containers: &Containers) -> Vec<ContainerLog> {
        let mut logs = Vec::new();
        for pod in &self.0 {
            let chosen = containers.choose(pod);
            for status in pods::containers(pod) {
                if chosen.contains(&status.name.as_str()) {
                    logs.extend(ContainerLog::all(pod, status));
                }
            }
        }
        logs
    }

    /// Diagnoses `job` from these Pods alone. Without events, the current time does not matter.
    fn findings(&self, job: &JobObject) -> JobFindings {
        diagnose(job, &Vec::from_iter(self.0.iter().filter_map(pods::attempt)), &[], WallTime::UNIX_EPOCH)
    }

    /// The Pod that made `job` fail, if it has a log.
    fn culprit(&self, job: &JobObject) -> Option<Arc<PodAttempt>> {
        if !matches!(job.state(), Some(JobState::Failed | JobState::Aborted)) {
            return None;
        }
        self.findings(job).pod.filter(|pod| pod.started.is_some())
    }

    /// The log to open first: that of the failure, or else the newest.
    pub(crate) fn default_log(&self, job: &JobObject) -> Option<ContainerLog> {
        let mut logs = self.logs(&Containers::Default);
        if let Some(culprit) = self.culprit(job)
            && let Some(log) = logs.iter().rfind(|log| *culprit.pod.name == log.pod)
        {
            return Some(log.clone());
        }
        logs.pop()
    }

    /// Keeps only the Pods of the index or task that made `job` fail. Returns that index or task if any Pod was
    /// removed.
    pub(in crate::query) fn narrow(&mut self, job: &JobObject) -> Option<Member> {
        let member = self.culprit(job)?.member.clone();
        let count = self.0.len();
        self.0.retain(|pod| pods::attempt(pod).is_some_and(|attempt| attempt.member == member));
        (self.0.len() < count).then_some(member)
    }

    /// Fails if the Pods have no container of the given name.
    pub(crate) fn check(&self, containers: &Containers) -> anyhow::Result<()> {
        let (Containers::Named(name), Some(pod)) = (containers, self.0.last()) else { return Ok(()) };
        if !self.0.iter().flat_map(names).any(|existing| existing == name) {
            bail!("the Pod has no container {name}; it has {}", names(pod).collect::<Vec<_>>().join(", "));
        }
        Ok(())
    }

    /// The error for a Job that has no log of `containers`.
    pub(crate) fn no_logs(&self, cronjob: &CronJobRecord, job: &JobObject, containers: &Containers) -> anyhow::Error {
        let name = format!("job.{} {}", wire(cronjob.flavor).group, job.key);
        if self.0.is_empty() && job.is_over() {
            return Gone::Pods(name).into();
        }
        let why = match self.findings(job).cause {
            Some(cause) if cause.is_specific() => format!(". {cause}"),
            _ => String::new(),
        };
        anyhow::Error::msg(match containers {
            Containers::Named(container) if !self.logs(&Containers::All).is_empty() => {
                format!("container {container} of {name} has not started{why}")
            }
            _ => format!("no Pod of {name} has started{why}"),
        })
    }
}

impl Containers {
    /// The names of the containers to read in `pod`.
    fn choose<'a>(&'a self, pod: &'a Pod) -> Vec<&'a str> {
        if !matches!(self, Self::Default) {
            return self.wanted(pod);
        }
        let mut candidates: Vec<&str> = Vec::new();
        candidates.extend(failed_container(pod));
        candidates.extend(self.wanted(pod));
        for init in init_containers(pod).iter().rev() {
            let is_native_sidecar = init.restart_policy.is_some();
            if !is_native_sidecar {
                candidates.push(&init.name);
            }
        }
        Vec::from_iter(candidates.into_iter().find(|name| has_log(pod, name)))
    }

    /// The names of the containers to read if `pod` has started and has not failed.
    fn wanted<'a>(&'a self, pod: &'a Pod) -> Vec<&'a str> {
        match self {
            Self::Named(name) => vec![name],
            Self::All => names(pod).collect(),
            Self::Default => Vec::from_iter(default_container(pod)),
        }
    }

    /// Whether these containers have succeeded, and only others keep `pod` running.
    pub(super) fn are_outlived_in(&self, pod: &Pod) -> bool {
        let exit_code = |name: &str| Some(status(pod, name)?.state.as_ref()?.terminated.as_ref()?.exit_code);
        self.wanted(pod).into_iter().all(|name| exit_code(name) == Some(0))
            && main_containers(pod).iter().any(|container| exit_code(&container.name).is_none())
    }
}

/// The container that the annotation names, or else the first whose name does not suggest a sidecar, or else the first.
fn default_container(pod: &Pod) -> Option<&str> {
    if let Some(annotations) = &pod.metadata.annotations
        && let Some(annotated) = annotations.get(DEFAULT_CONTAINER)
        && names(pod).any(|name| name == annotated.as_str())
    {
        return Some(annotated.as_str());
    }
    main_containers(pod).iter().map(|container| container.name.as_str()).min_by_key(|name| is_known_sidecar(name))
}

/// The container whose exit made `pod` fail.
fn failed_container(pod: &Pod) -> Option<&str> {
    let exit = pods::attempt(pod)?.failure(&[]).filter(|failure| failure.exit_code.is_some())?;
    let container = exit.container?;
    names(pod).find(|name| **name == *container)
}

fn has_log(pod: &Pod, container: &str) -> bool {
    status(pod, container).is_some_and(|status| ContainerLog::all(pod, status).next().is_some())
}

fn init_containers(pod: &Pod) -> &[Container] {
    pod.spec.as_ref().and_then(|spec| spec.init_containers.as_deref()).unwrap_or_default()
}

fn main_containers(pod: &Pod) -> &[Container] {
    pod.spec.as_ref().map_or(&[], |spec| &spec.containers)
}

pub(super) fn names(pod: &Pod) -> impl Iterator<Item = &str> {
    init_containers(pod).iter().chain(main_containers(pod)).map(|container| &*container.name)
}

fn status<'a>(pod: &'a Pod, name: &str) -> Option<&'a ContainerStatus> {
    pods::containers(pod).find(|status| status.name == name)
}

impl ContainerLog {
    /// The logs that the kubelet has of one container: that of its previous instance, then that of its current one.
    fn all(pod: &Pod, status: &ContainerStatus) -> impl Iterator<Item = Self> + use<> {
        // A container that could not be started has no log.
        let has_ended = |state: &Option<ContainerState>| {
            let end = state.as_ref().and_then(|state| state.terminated.as_ref());
            end.is_some_and(|end| end.reason.as_deref() != Some("StartError"))
        };
        let is_running = status.state.as_ref().is_some_and(|state| state.running.is_some());
        let has_current = is_running || has_ended(&status.state);
        let current = Self {
            namespace: pod.metadata.namespace.clone().unwrap_or_default(),
            pod: pod.metadata.name.clone().unwrap_or_default(),
            container: status.name.clone(),
            restart: status.restart_count,
            is_running,
            is_latest: true,
            is_previous: false,
        };
        // `restartCount` does not yet include the restart that a container waits for.
        let restart = current.restart.saturating_sub(has_current.into());
        let previous =
            Self { restart, is_running: false, is_latest: !has_current, is_previous: true, ..current.clone() };
        let previous = (has_ended(&status.last_state) && restart >= 0).then_some(previous);
        previous.into_iter().chain(has_current.then_some(current))
    }

    /// The Pod and the container, as in the output of `kubectl logs --prefix`.
    pub(crate) fn source(&self) -> String {
        format!("pod/{}/{}", self.pod, self.container)
    }

    /// Identifies the instance. It stays the same when the container ends and restarts.
    pub(crate) fn id(&self) -> String {
        format!("{}/{}/{}", self.pod, self.container, self.restart)
    }

    /// Passes each line to `visit` until that returns false.
    pub(crate) async fn read(
        &self,
        client: &Client,
        options: &LogParams,
        mut visit: impl FnMut(&[u8]) -> bool,
    ) -> Result<(), ReadError> {
        let options = LogParams {
            container: Some(self.container.clone()),
            previous: options.previous || self.is_previous,
            follow: options.follow && self.is_running,
            ..options.clone()
        };
        let request = Request::new(pods_path(&self.namespace)).logs(&self.pod, &options).map_err(failed)?;
        let response = tokio::time::timeout(client.timeout, client.streams.request_stream(request)).await;
        let response = response.context("no response").map_err(failed)?;
        let mut body = std::pin::pin!(response.map_err(|error| match error {
            kube::Error::Api(status)
                if status.reason == "NotFound"
                    && status.details.as_ref().is_some_and(|details| !details.name.is_empty()) =>
                ReadError::Deleted,
            kube::Error::Api(status) => ReadError::Rejected(status.message),
            other => failed(other),
        })?);
        let mut line = Vec::new();
        while body.as_mut().take(LONGEST_LINE_BYTES).read_until(b'\n', &mut line).await.map_err(failed)? > 0
            && visit(&line)
        {
            line.clear();
        }
        Ok(())
    }
}

fn failed(error: impl Into<anyhow::Error>) -> ReadError {
    ReadError::Failed(error.into())
}

//! Which logs the Pods of a run have, and reading one.

use std::sync::Arc;

use anyhow::{Context, bail};
use futures::{AsyncBufReadExt, AsyncReadExt};
use k8s_openapi::api::core::v1::{Container, ContainerState, ContainerStatus, Pod};
use kube::core::Request;
use kube::core::subresource::LogParams;

use super::{CronJobRecord, pods};
use crate::api::{pods_path, wire};
use crate::client::Client;
use crate::diagnosis::{Attempt, DEFAULT_CONTAINER, Findings, diagnose, is_known_sidecar};
use crate::model::{JobObject, JobState, Member, WallTime};

/// Longer lines are split.
const LONGEST_LINE_BYTES: u64 = 1 << 20;

pub(crate) enum Containers {
    /// The one that has failed, or else the main one, or else the init container that it waits for.
    Default,
    Named(String),
    All,
}

/// The output of one start of a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Log {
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
pub(crate) struct Pods(pub(super) Vec<Pod>);

impl Pods {
    pub(crate) async fn read(client: &Client, cronjob: &CronJobRecord, job: &JobObject) -> anyhow::Result<Self> {
        pods::read(client, cronjob, &[job]).await.map(Self).context("cannot list Pods")
    }

    /// Oldest first. The kubelet serves the last two starts of each container.
    pub(crate) fn logs(&self, containers: &Containers) -> Vec<Log> {
        let of_pod = |pod| {
            let chosen = containers.choose(pod);
            pods::containers(pod).filter(move |it| chosen.contains(&&*it.name)).flat_map(move |it| Log::all(pod, it))
        };
        self.0.iter().flat_map(of_pod).collect()
    }

    /// Without events, so the time does not matter.
    fn findings(&self, job: &JobObject) -> Findings {
        diagnose(job, &Vec::from_iter(self.0.iter().filter_map(pods::attempt)), &[], WallTime::UNIX_EPOCH)
    }

    /// The Pod that made `job` fail, if it has a log.
    fn culprit(&self, job: &JobObject) -> Option<Arc<Attempt>> {
        let has_failed = matches!(job.state(), Some(JobState::Failed | JobState::Aborted));
        has_failed.then(|| self.findings(job).pod).flatten().filter(|pod| pod.started.is_some())
    }

    /// The log to open first: that of the failure, or else the newest.
    pub(crate) fn default_log(&self, job: &JobObject) -> Option<Log> {
        let (mut logs, culprit) = (self.logs(&Containers::Default), self.culprit(job));
        let own = logs.iter().rfind(|log| culprit.as_ref().is_some_and(|it| *it.pod.name == log.pod));
        own.cloned().or_else(|| logs.pop())
    }

    /// Keeps only the attempts of the index or task that made `job` fail. Returns it, if there were others.
    pub(super) fn narrow(&mut self, job: &JobObject) -> Option<Member> {
        let (member, count) = (self.culprit(job)?.member.clone(), self.0.len());
        self.0.retain(|pod| pods::attempt(pod).is_some_and(|it| it.member == member));
        (self.0.len() < count).then_some(member)
    }

    /// Fails if the Pods have no container of the given name.
    pub(crate) fn check(&self, containers: &Containers) -> anyhow::Result<()> {
        let (Containers::Named(name), Some(pod)) = (containers, self.0.last()) else { return Ok(()) };
        if !self.0.iter().flat_map(names).any(|it| it == name) {
            bail!("the Pod has no container {name}; it has {}", names(pod).collect::<Vec<_>>().join(", "));
        }
        Ok(())
    }

    /// The error for a Job that has no log of `containers`.
    pub(crate) fn no_logs(&self, cronjob: &CronJobRecord, job: &JobObject, containers: &Containers) -> anyhow::Error {
        let name = format!("job.{} {}", wire(cronjob.flavor).group, job.key);
        let why =
            self.findings(job).cause.filter(|it| it.is_specific()).map(|it| format!(". {it}")).unwrap_or_default();
        anyhow::Error::msg(match containers {
            _ if self.0.is_empty() && job.is_over() => return Gone::Pods(name).into(),
            Containers::Named(container) if !self.logs(&Containers::All).is_empty() => {
                format!("container {container} of {name} has not started{why}")
            }
            _ => format!("no Pod of {name} has started{why}"),
        })
    }
}

impl Containers {
    fn choose<'a>(&'a self, pod: &'a Pod) -> Vec<&'a str> {
        if !matches!(self, Self::Default) {
            return self.wanted(pod);
        }
        let failed = pods::attempt(pod)
            .and_then(|it| it.failure(&[]))
            .filter(|it| it.exit_code.is_some())
            .and_then(|it| it.container);
        let failed = names(pod).find(|name| Some(*name) == failed.as_deref());
        let init = init_containers(pod).iter().rev().filter(|it| it.restart_policy.is_none()).map(|it| &*it.name);
        let has_log = |name: &&str| status(pod, name).is_some_and(|it| Log::all(pod, it).next().is_some());
        Vec::from_iter(failed.into_iter().chain(self.wanted(pod)).chain(init).find(has_log))
    }

    /// The choice in a Pod that has started and not failed.
    fn wanted<'a>(&'a self, pod: &'a Pod) -> Vec<&'a str> {
        match self {
            Self::Named(name) => vec![name],
            Self::All => names(pod).collect(),
            Self::Default => {
                let annotations = pod.metadata.annotations.as_ref();
                let annotated = annotations.and_then(|it| it.get(DEFAULT_CONTAINER));
                let annotated = names(pod).find(|name| Some(*name) == annotated.map(String::as_str));
                let main = main_containers(pod).iter().map(|it| &*it.name).min_by_key(|name| is_known_sidecar(name));
                Vec::from_iter(annotated.or(main))
            }
        }
    }

    /// Whether they have succeeded, and only other containers keep `pod` running.
    pub(super) fn are_outlived_in(&self, pod: &Pod) -> bool {
        let exit_code = |name: &str| Some(status(pod, name)?.state.as_ref()?.terminated.as_ref()?.exit_code);
        self.wanted(pod).into_iter().all(|name| exit_code(name) == Some(0))
            && main_containers(pod).iter().any(|it| exit_code(&it.name).is_none())
    }
}

fn init_containers(pod: &Pod) -> &[Container] {
    pod.spec.as_ref().and_then(|spec| spec.init_containers.as_deref()).unwrap_or_default()
}

fn main_containers(pod: &Pod) -> &[Container] {
    pod.spec.as_ref().map_or(&[], |spec| &spec.containers)
}

pub(super) fn names(pod: &Pod) -> impl Iterator<Item = &str> {
    init_containers(pod).iter().chain(main_containers(pod)).map(|it| &*it.name)
}

fn status<'a>(pod: &'a Pod, name: &str) -> Option<&'a ContainerStatus> {
    pods::containers(pod).find(|it| it.name == name)
}

impl Log {
    fn all(pod: &Pod, status: &ContainerStatus) -> impl Iterator<Item = Self> + use<> {
        // A container that could not be started has no log.
        let has_ended = |state: &Option<ContainerState>| {
            let end = state.as_ref().and_then(|it| it.terminated.as_ref());
            end.is_some_and(|end| end.reason.as_deref() != Some("StartError"))
        };
        let is_running = status.state.as_ref().is_some_and(|it| it.running.is_some());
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

    /// As in kubectl's prefix.
    pub(crate) fn source(&self) -> String {
        format!("pod/{}/{}", self.pod, self.container)
    }

    /// Stays the same while the container ends and restarts.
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
                if status.reason == "NotFound" && status.details.as_ref().is_some_and(|it| !it.name.is_empty()) =>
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

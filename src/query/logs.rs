//! The logs of a run's Pods.

use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use futures::{AsyncBufReadExt, AsyncReadExt};
use k8s_openapi::api::core::v1::Pod;
use kube::core::Request;
use kube::core::subresource::LogParams;

use super::{CronJobRecord, JobRecord, pods};
use crate::api::{pods_path, wire};
use crate::client::Client;

const POLL: Duration = Duration::from_secs(1);
/// Longer lines are split.
const LONGEST_LINE_BYTES: u64 = 1 << 20;

pub(crate) enum Containers {
    /// The one that has failed, or else kubectl's default.
    Default,
    Named(String),
    All,
}

pub(crate) struct Log {
    namespace: String,
    pub(crate) pod: String,
    pub(crate) container: String,
}

/// The logs of the started Pods of `job`, oldest first. Waits up to `patience` for the first one.
pub(crate) async fn find(
    client: &Client,
    cronjob: &CronJobRecord,
    job: &JobRecord,
    containers: &Containers,
    patience: Duration,
) -> anyhow::Result<Vec<Log>> {
    let mut waited = Duration::ZERO;
    loop {
        let pods = pods::read(client, cronjob, &[job]).await.context("cannot list Pods")?;
        let logs: Vec<_> =
            pods.iter().filter(|pod| has_started(pod)).flat_map(|pod| logs_of(pod, containers)).collect();
        if !logs.is_empty() {
            return Ok(logs);
        }
        let name = format!("job.{} {}", wire(cronjob.flavor).group, job.key);
        if pods.is_empty() && job.finish.is_some() {
            bail!("{name} has no Pods left, and logs are deleted with their Pod");
        }
        if waited >= patience || job.finish.is_some() {
            let problem = pods.iter().rev().find_map(pods::problem).map(|cause| format!(". {cause}"));
            bail!("no Pod of {name} has started{}", problem.unwrap_or_default());
        }
        tokio::time::sleep(POLL).await;
        waited += POLL;
    }
}

fn has_started(pod: &Pod) -> bool {
    let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
    phase.is_some_and(|phase| phase != "Pending") || pods::containers(pod).any(|it| it.restart_count > 0)
}

fn logs_of(pod: &Pod, containers: &Containers) -> Vec<Log> {
    let Some(spec) = &pod.spec else { return Vec::new() };
    let names: Vec<_> = match containers {
        Containers::Named(name) => vec![name],
        Containers::All => spec.init_containers.iter().flatten().chain(&spec.containers).map(|it| &it.name).collect(),
        Containers::Default => {
            let failed = pods::problem(pod).and_then(|cause| cause.container);
            let failed = pods::containers(pod).find(|it| Some(&*it.name) == failed.as_deref());
            let annotated =
                pod.metadata.annotations.as_ref().and_then(|it| it.get("kubectl.kubernetes.io/default-container"));
            Vec::from_iter(failed.map(|it| &it.name).or(annotated).or(spec.containers.first().map(|it| &it.name)))
        }
    };
    let log = |container: &String| {
        Some(Log {
            namespace: pod.metadata.namespace.clone()?,
            pod: pod.metadata.name.clone()?,
            container: container.clone(),
        })
    };
    names.into_iter().filter_map(log).collect()
}

impl Log {
    /// Passes each line to `visit` until that returns false.
    pub(crate) async fn read(
        &self,
        client: &Client,
        options: &LogParams,
        visit: impl Fn(&[u8]) -> bool,
    ) -> anyhow::Result<()> {
        let options = LogParams { container: Some(self.container.clone()), ..options.clone() };
        let request = Request::new(pods_path(&self.namespace)).logs(&self.pod, &options)?;
        let response = tokio::time::timeout(client.timeout, client.streams.request_stream(request)).await;
        let mut body = std::pin::pin!(response.context("no response")?.map_err(|error| match error {
            kube::Error::Api(status) => anyhow!("{}", status.message),
            other => other.into(),
        })?);
        let mut line = Vec::new();
        while body.as_mut().take(LONGEST_LINE_BYTES).read_until(b'\n', &mut line).await? > 0 && visit(&line) {
            line.clear();
        }
        Ok(())
    }
}

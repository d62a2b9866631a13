//! Prints the logs of a Job for `kubectl cron logs`. With `--follow`, it polls the Job's Pods, and so continues through
//! init containers, restarts and replacement Pods.

use std::cell::Cell;
use std::collections::HashSet;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use k8s_openapi::api::core::v1::Pod;
use kube::core::subresource::LogParams;

use super::logs::{self, ContainerLog, Containers, Pods, ReadError};
use crate::api::wire;
use crate::client::Client;
use crate::model::{ApiFailure, JobObject, JobState, Member};
use crate::query::CronJobRecord;

const POLL: Duration = Duration::from_secs(1);

/// Whether polling should continue after `error`, so that following a long run survives a restart of the API server.
pub(crate) fn is_transient(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(|failure: &ApiFailure| matches!(failure.code, 0 | 429 | 500..))
}

impl JobObject {
    /// Gets a Job of `cronjob` by its name. Returns `None` if it does not exist.
    pub(crate) async fn read(client: &Client, cronjob: &CronJobRecord, name: &str) -> anyhow::Result<Option<Self>> {
        let object = client.find(&wire(cronjob.flavor).job_path(&cronjob.key.namespace, name)).await?;
        Ok(object.map(|object| Self::decode(cronjob.flavor, &object.to_string())).transpose()?)
    }

    /// Whether it will start no further container, unless a user resumes it.
    pub(crate) fn is_over(&self) -> bool {
        self.finish.is_some() || self.deleting || self.state() == Some(JobState::Aborted)
    }
}

/// Receives the logs that a [`Reader`] reads.
pub(crate) trait LogSink {
    /// Called if only the Pods of one index or task, `member`, will be read.
    fn on_narrowed(&self, member: &Member);
    fn on_start(&self, log: &ContainerLog);
    /// Returns false to stop reading. `is_one_of_many` says that other Pods or containers are printed too.
    fn on_line(&self, log: &ContainerLog, is_one_of_many: bool, line: &[u8]) -> bool;
    fn on_error(&self, log: &ContainerLog, error: ReadError);
}

pub(crate) struct Reader<'a> {
    pub(crate) client: &'a Client,
    pub(crate) cronjob: &'a CronJobRecord,
    pub(crate) containers: Containers,
    pub(crate) options: LogParams,
    pub(crate) sink: &'a dyn LogSink,
}

impl Reader<'_> {
    /// Reads the latest log of each chosen container. For a failed Job, the default is only the index or task that
    /// failed.
    pub(crate) async fn read(&self, job: &JobObject) -> anyhow::Result<()> {
        let mut pods = Pods::read(self.client, self.cronjob, job).await?;
        pods.check(&self.containers)?;
        if matches!(self.containers, Containers::Default)
            && let Some(member) = pods.narrow(job)
        {
            self.sink.on_narrowed(&member);
        }
        let logs: Vec<_> = pods.logs(&self.containers).into_iter().filter(|log| log.is_latest).collect();
        let state = State { is_many: Cell::new(logs.len() > 1), ..State::default() };
        for log in &logs {
            self.copy(log.clone(), &state).await;
        }
        if logs.is_empty() { Err(pods.no_logs(self.cronjob, job, &self.containers)) } else { Ok(()) }
    }

    /// Streams each log once, until the Job can start no further container. Waits up to `patience` for the first log.
    pub(crate) async fn follow(&self, job: &JobObject, patience: Duration) -> anyhow::Result<()> {
        let state = State::default();
        let mut seen = HashSet::new();
        let mut sources = HashSet::new();
        let mut streams = FuturesUnordered::new();
        let mut waited = Duration::ZERO;
        while !state.is_closed.get() {
            let (pods, is_last) = match alongside(&mut streams, self.poll(job)).await {
                Err(error) if is_transient(&error) && !seen.is_empty() => (Pods::default(), false),
                result => result?,
            };
            pods.check(&self.containers)?;
            let mut logs = pods.logs(&self.containers);
            logs.retain(|log| seen.insert(log.id()));
            sources.extend(logs.iter().map(ContainerLog::source));
            let expects_more =
                matches!(self.containers, Containers::All) && pods.0.iter().flat_map(logs::names).nth(1).is_some();
            state.is_many.set(state.is_many.get() || expects_more || sources.len() > 1);
            for log in logs {
                if log.is_running {
                    streams.push(self.copy(log, &state));
                } else {
                    // Finished logs are read one at a time, so that the attempts stay in order.
                    alongside(&mut streams, self.copy(log, &state)).await;
                }
            }
            if seen.is_empty() && (is_last || waited >= patience) {
                return Err(pods.no_logs(self.cronjob, job, &self.containers));
            }
            if is_last {
                while !state.is_closed.get() && streams.next().await.is_some() {}
                break;
            }
            alongside(&mut streams, tokio::time::sleep(POLL)).await;
            waited += POLL;
        }
        Ok(())
    }

    /// Returns the Pods, and whether no further log will appear. The Job is read first, so that no Pod is missed
    /// between the two reads.
    async fn poll(&self, job: &JobObject) -> anyhow::Result<(Pods, bool)> {
        let is_over = job.is_over()
            || match JobObject::read(self.client, self.cronjob, &job.key.name).await {
                Ok(live) => live.is_none_or(|live| live.uid != job.uid || live.is_over()),
                Err(error) if is_transient(&error) => false,
                // If the Job cannot be read, as without the permission, only its present Pods are followed.
                Err(_) => return self.poll_pods(job).await,
            };
        let pods = Pods::read(self.client, self.cronjob, job).await?;
        let active: Vec<_> = pods.0.iter().filter(|pod| is_active(pod)).collect();
        let are_done = !active.is_empty() && active.iter().all(|pod| self.containers.are_outlived_in(pod));
        Ok((pods, is_over || are_done))
    }

    async fn poll_pods(&self, job: &JobObject) -> anyhow::Result<(Pods, bool)> {
        let pods = Pods::read(self.client, self.cronjob, job).await?;
        let has_logs = !pods.logs(&self.containers).is_empty();
        Ok((pods, has_logs))
    }

    /// Passes one log to the sink.
    async fn copy(&self, log: ContainerLog, state: &State) {
        if state.is_closed.get() {
            return;
        }
        self.sink.on_start(&log);
        let visit = |line: &[u8]| {
            let is_open = self.sink.on_line(&log, state.is_many.get(), line);
            state.is_closed.set(!is_open);
            is_open
        };
        if let Err(error) = log.read(self.client, &self.options, visit).await {
            self.sink.on_error(&log, error);
        }
    }
}

#[derive(Default)]
struct State {
    /// Whether more than one Pod or container is being printed.
    is_many: Cell<bool>,
    /// Whether the sink has asked to stop.
    is_closed: Cell<bool>,
}

fn is_active(pod: &Pod) -> bool {
    !matches!(pod.status.as_ref().and_then(|status| status.phase.as_deref()), Some("Succeeded" | "Failed"))
}

/// Awaits `work` while it keeps polling `streams`.
async fn alongside<T>(streams: &mut FuturesUnordered<impl Future>, work: impl Future<Output = T>) -> T {
    let drain = async {
        while streams.next().await.is_some() {}
        std::future::pending().await
    };
    tokio::select! { biased; value = work => value, value = drain => value }
}

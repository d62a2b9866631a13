//! Reads Kubernetes and Volcano Jobs for `release` and `doctor`, and removes their run finalizer. The controller puts
//! that finalizer on a Job to keep it from being deleted before its run is recorded.

use std::fmt;
use std::sync::Arc;

use anyhow::bail;
use serde_json::Value;

use crate::api::{DecodeError, decode_batch_job, decode_job_object, finalizer_patch, wire};
use crate::client::{Client, CommandReporter, CommandScope, JSON_PATCH, is_created_by_built_in};
use crate::model::{BatchJob, Flavor, JobObject, WallTime};

/// A Job, with the additional fields that `release` and `doctor` need.
pub(super) struct JobEntry {
    pub(super) flavor: Flavor,
    pub(super) job: JobObject,
    /// When the Job finished, or else its `deletionTimestamp`.
    pub(super) ended: Option<WallTime>,
    pub(super) has_active_pods: bool,
    /// Whether the Job is being deleted in the foreground. That completes only after its Job controller has removed the
    /// tracking finalizer from its Pods.
    pub(super) awaits_pods: bool,
    pub(super) managed_by: Option<String>,
    pub(super) is_created_by_built_in: bool,
    /// The whole Job, only if it has `backoffLimitPerIndex`.
    pub(super) per_index: Option<Arc<BatchJob>>,
}

impl CommandScope {
    /// Lists all Jobs in the scope. A Job that cannot be decoded is reported and skipped.
    pub(super) async fn jobs(&self, client: &Client, report: &dyn CommandReporter) -> anyhow::Result<Vec<JobEntry>> {
        let mut entries = Vec::new();
        for flavor in self.flavors(client).await? {
            for namespace in &self.namespaces {
                let visit = |object: &Value| {
                    entries.extend(JobEntry::decode(flavor, object).map_err(|error| report.error(error.told())));
                };
                client.list(&wire(flavor).jobs_path(namespace.as_deref()), "", visit).await?;
            }
        }
        Ok(entries)
    }
}

impl JobEntry {
    pub(super) fn decode(flavor: Flavor, object: &Value) -> Result<Self, DecodeError> {
        let managed_by = object["spec"]["managedBy"].as_str().map(str::to_owned);
        let job = decode_job_object(flavor, &object.to_string())?;
        let deleted = object["metadata"]["deletionTimestamp"].as_str().and_then(|time| time.parse().ok());
        let has_active_pods = object["status"]["active"].as_u64() > Some(0);
        let mut finalizers = object["metadata"]["finalizers"].as_array().into_iter().flatten();
        let awaits_pods = job.deleting && finalizers.any(|name| name == "foregroundDeletion");
        let per_index = match object["spec"]["backoffLimitPerIndex"] {
            Value::Null => None,
            _ => decode_batch_job(&object.to_string()).ok().map(Arc::new),
        };
        Ok(Self {
            flavor,
            per_index,
            ended: job.finish.and(job.completion_time).or(deleted),
            has_active_pods,
            awaits_pods,
            job,
            managed_by,
            is_created_by_built_in: is_created_by_built_in(object),
        })
    }

    pub(super) fn path(&self) -> String {
        wire(self.flavor).job_path(&self.job.key.namespace, &self.job.key.name)
    }

    /// Reads the Job again. Returns `None` if it was deleted, or replaced by a Job with another uid.
    pub(super) async fn reread(&self, client: &Client) -> anyhow::Result<Option<Self>> {
        let live = client.find(&self.path()).await?.map(|live| Self::decode(self.flavor, &live)).transpose()?;
        Ok(live.filter(|live| live.job.uid == self.job.uid))
    }

    /// Removes the run finalizer. It also succeeds if the finalizer or the Job is already gone.
    pub(super) async fn remove_finalizer(&self, client: &Client) -> anyhow::Result<()> {
        let mut job = self.job.clone();
        // The JSON patch addresses the finalizer by its index, so it fails if an earlier finalizer was removed in the
        // meantime. Only that failure is retried.
        while let Err(failure) = client.patch(&self.path(), JSON_PATCH, finalizer_patch(&job)).await {
            let live = self.reread(client).await?.filter(|live| live.job.finalizer.is_some());
            let Some(live) = live else { return Ok(()) };
            if live.job.finalizer >= job.finalizer {
                bail!("cannot remove the finalizer: {}", failure.brief());
            }
            job = live.job;
        }
        Ok(())
    }

    pub(super) fn is_managed_by(&self, job_controller: &str) -> bool {
        self.managed_by.as_deref() == Some(job_controller)
    }

    /// Whether the Job is unfinished, and only the Job controller with this `spec.managedBy` name can finish it.
    pub(super) fn depends_on(&self, job_controller: &str) -> bool {
        self.is_managed_by(job_controller) && self.job.finish.is_none() && (!self.job.deleting || self.awaits_pods)
    }
}

impl fmt::Display for JobEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "job.{} {}", wire(self.flavor).group, self.job.key)
    }
}

//! Selects, reads and updates the CronJobs and Jobs of both APIs.

use std::fmt;

use anyhow::bail;
use serde_json::Value;

use super::Report;
use super::marks::Marks;
use crate::api::{DecodeError, decode_cronjob_object, decode_job_object, finalizer_patch, wire};
use crate::client::{Client, Field, JSON_PATCH, MERGE_PATCH, Owners, Scope, Selection};
use crate::model::{Flavor, JobObject, WallTime};
use crate::plan::{CronJobObject, PREFIX};

const CONFLICT_RETRIES: usize = 8;

pub(super) struct CronJobEntry {
    pub(super) flavor: Flavor,
    pub(super) cronjob: CronJobObject,
    pub(super) marks: Marks,
    /// `managedBy` of the Job template.
    pub(super) managed_by: Option<String>,
    /// The whole object. Parsed, it would take many times the memory.
    text: String,
}

pub(super) struct JobEntry {
    pub(super) flavor: Flavor,
    pub(super) job: JobObject,
    /// When it finished, or else when it was deleted.
    pub(super) ended: Option<WallTime>,
    pub(super) has_active_pods: bool,
    /// It is being deleted in the foreground, which ends only once its Job controller has let its Pods go.
    pub(super) awaits_pods: bool,
    pub(super) managed_by: Option<String>,
}

impl Scope {
    pub(super) async fn cronjobs(
        &self,
        client: &Client,
        selection: &Selection,
        report: &dyn Report,
    ) -> anyhow::Result<Vec<CronJobEntry>> {
        let (names, selector) = match selection {
            Selection::All => (None, ""),
            Selection::Names(names) => (Some(names), ""),
            Selection::Labels(selector) => (None, selector.as_str()),
        };
        let mut missing = names.cloned().unwrap_or_default();
        let mut entries = Vec::new();
        for flavor in self.flavors(client).await? {
            for namespace in &self.namespaces {
                let visit = |object: &Value| {
                    let is_named = |name: &String| object["metadata"]["name"] == *name;
                    if names.is_none_or(|names| names.iter().any(is_named)) {
                        missing.retain(|name| !is_named(name));
                        entries.extend(CronJobEntry::decode(flavor, object).map_err(|it| report.error(it.told())));
                    }
                };
                client.list(&wire(flavor).cronjobs_path(namespace.as_deref()), selector, visit).await?;
            }
        }
        for name in missing {
            report.error(format!("CronJob {name:?} not found"));
        }
        Ok(entries)
    }

    pub(super) async fn jobs(&self, client: &Client, report: &dyn Report) -> anyhow::Result<Vec<JobEntry>> {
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

impl CronJobEntry {
    fn decode(flavor: Flavor, object: &Value) -> Result<Self, DecodeError> {
        let managed_by = object["spec"]["jobTemplate"]["spec"]["managedBy"].as_str().map(str::to_owned);
        let text = object.to_string();
        Ok(Self { flavor, cronjob: decode_cronjob_object(&text)?, marks: Marks::of(object), managed_by, text })
    }

    pub(super) fn object(&self) -> Value {
        self.text.parse().unwrap_or_default()
    }

    pub(super) fn path(&self) -> String {
        wire(self.flavor).cronjob_path(&self.cronjob.key.namespace, &self.cronjob.key.name)
    }

    /// The keys of its policies and open requests, which only this controller acts on.
    pub(super) fn policies(&self) -> Option<String> {
        let requests = self.cronjob.open_requests().map(|request| format!("{PREFIX}run.{}", request.id));
        let keys: Vec<_> = self.marks.policies.iter().cloned().chain(requests).collect();
        (!keys.is_empty()).then(|| keys.join(", "))
    }

    /// Sends the merge patch that `plan` returns, and plans again after a conflict. Returns whether there was a patch.
    pub(super) async fn update(
        &mut self,
        client: &Client,
        subresource: &str,
        plan: impl Fn(&Self) -> anyhow::Result<Option<Vec<u8>>>,
    ) -> anyhow::Result<bool> {
        let path = self.path();
        for _ in 0..CONFLICT_RETRIES {
            let Some(patch) = plan(self)? else { return Ok(false) };
            match client.patch(&format!("{path}{subresource}"), MERGE_PATCH, patch).await {
                Ok(Some(object)) => return self.replace(&object).map(|()| true),
                Ok(None) => return Ok(true),
                Err(failure) if failure.is_conflict() => self.replace(&client.get(&path).await?)?,
                Err(failure) => return Err(failure.into()),
            }
        }
        bail!("another client keeps changing it; repeat the command")
    }

    fn replace(&mut self, object: &Value) -> anyhow::Result<()> {
        let live = Self::decode(self.flavor, object)?;
        if live.cronjob.uid != self.cronjob.uid {
            bail!("it was recreated meanwhile; repeat the command");
        }
        *self = live;
        Ok(())
    }

    /// The merge patch that sets `target`, unless it is set already.
    pub(super) fn patch_to(&self, target: &Marks) -> Option<Vec<u8>> {
        (*target != self.marks).then(|| {
            let mut patch = target.patch();
            Owners(&self.object()).remember(&[Field::DEADLINE], &mut patch);
            patch["metadata"]["resourceVersion"] = (*self.cronjob.resource_version).into();
            patch.to_string().into_bytes()
        })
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
        Ok(Self {
            flavor,
            ended: job.finish.and(job.completion_time).or(deleted),
            has_active_pods,
            awaits_pods,
            job,
            managed_by,
        })
    }

    pub(super) fn path(&self) -> String {
        wire(self.flavor).job_path(&self.job.key.namespace, &self.job.key.name)
    }

    /// `None` if the Job is gone.
    pub(super) async fn reread(&self, client: &Client) -> anyhow::Result<Option<Self>> {
        let live = client.find(&self.path()).await?.map(|live| Self::decode(self.flavor, &live)).transpose()?;
        Ok(live.filter(|live| live.job.uid == self.job.uid))
    }

    pub(super) async fn remove_finalizer(&self, client: &Client) -> anyhow::Result<()> {
        let mut job = self.job.clone();
        // The patch names an index, so it fails if any earlier finalizer was removed meanwhile.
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

    /// Whether only the Job controller of this name can finish the Job.
    pub(super) fn depends_on(&self, job_controller: &str) -> bool {
        self.managed_by.as_deref() == Some(job_controller)
            && self.job.finish.is_none()
            && (!self.job.deleting || self.awaits_pods)
    }
}

impl fmt::Display for CronJobEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cronjob.{} {}", wire(self.flavor).group, self.cronjob.key)
    }
}

impl fmt::Display for JobEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "job.{} {}", wire(self.flavor).group, self.job.key)
    }
}

//! Gives unfinished Jobs to the built-in Job controller while this one is down.
//!
//! `spec.managedBy` is immutable. So each Job is deleted without its Pods and created again without the field, and the
//! built-in controller adopts the Pods by the old selector. The manifest is saved in between, and a repeated command
//! creates the Jobs that an interrupted one has left in the folder.

use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use serde_json::{Value, json};

use super::objects::{CronJobEntry, JobEntry};
use super::{Client, DryRun, Report, adopt};
use crate::api::{pods_path, wire};
use crate::client::encoded;
use crate::model::{Flavor, RUN_FINALIZER};

/// In the working directory.
const FOLDER: &str = "cronjob-controller-hand-back";
const POLL: Duration = Duration::from_millis(250);
/// How often to look whether the garbage collector has orphaned the Pods: for two minutes.
const POLLS: usize = 480;
/// Time for the built-in Job controller to handle the orphaned Pods. It would otherwise do so after their adoption.
const SETTLE: Duration = Duration::from_secs(1);

pub(super) struct HandBack<'a> {
    pub(super) client: &'a Client,
    pub(super) report: &'a dyn Report,
}

impl HandBack<'_> {
    /// Hands back the `jobs` of one CronJob. After an error, one of them may exist only in the folder.
    pub(super) async fn run(&self, entry: &mut CronJobEntry, jobs: &[&JobEntry]) -> anyhow::Result<()> {
        let folder = Path::new(FOLDER).join(encoded(entry.cronjob.uid.as_str()).to_string());
        if !jobs.is_empty() {
            // The built-in CronJob controller must start no run while the active Job is missing.
            adopt::mark(self.client, entry).await?;
        }
        for job in jobs {
            let Some(manifest) = self.manifest(job).await.with_context(|| job.to_string())? else { continue };
            if self.client.dry_run == DryRun::None {
                let file = folder.join(format!("{}.json", encoded(job.job.uid.as_str())));
                save(&file, &manifest).with_context(|| format!("cannot save {job} to {}", file.display()))?;
            } else {
                self.report.info(format!("{job} handed back{}", self.client.suffix()));
            }
        }
        if self.client.dry_run == DryRun::None {
            for file in saved(&folder).with_context(|| format!("cannot read {}", folder.display()))? {
                let again = || format!("repeat the command in this directory; the Job is saved in {}", file.display());
                self.recreate(&file).await.with_context(again)?;
            }
        }
        // Both fail unless they are empty.
        let _kept = fs::remove_dir(&folder).and_then(|()| fs::remove_dir(FOLDER));
        Ok(())
    }

    /// The live Job, unless it has ended meanwhile. Fails if a new Job would be rejected or would repeat finished work.
    async fn manifest(&self, job: &JobEntry) -> anyhow::Result<Option<Value>> {
        let live = self.client.find(&job.path()).await?.filter(|live| live["metadata"]["uid"] == job.job.uid.as_str());
        let Some(live) = live else { return Ok(None) };
        ensure!(
            !self.would_repeat_work(&live).await?,
            "a Pod that succeeded is deleted, so a new Job would repeat its work. Start the controller, or delete the Job \
             if its work is done"
        );
        let dry_run = Client { dry_run: DryRun::Server, ..self.client.clone() };
        // Admission and validation come before the check of the name.
        match dry_run.create(&jobs_path(&live), successor(&live)).await {
            Err(failure) if !failure.is_already_exists() => bail!("it could not be created again: {failure}"),
            _ => Ok(Some(live)),
        }
    }

    /// The new Job counts only the Pods that it adopts. A deleted Pod goes as soon as it is orphaned.
    async fn would_repeat_work(&self, job: &Value) -> anyhow::Result<bool> {
        let labels = job["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten();
        let selector: Vec<_> =
            labels.map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default())).collect();
        let (mut kept, mut is_deleted) = (0, false);
        let visit = |pod: &Value| {
            let mut owners = pod["metadata"]["ownerReferences"].as_array().into_iter().flatten();
            if pod["status"]["phase"] == "Succeeded" && owners.any(|owner| owner["uid"] == job["metadata"]["uid"]) {
                is_deleted |= pod["metadata"]["deletionTimestamp"].is_string();
                kept += 1;
            }
        };
        self.client.list(&pods_path(text(job, "namespace")), &selector.join(","), visit).await?;
        Ok(is_deleted || job["status"]["succeeded"].as_u64() > Some(kept))
    }

    async fn recreate(&self, file: &Path) -> anyhow::Result<()> {
        let old: Value = serde_json::from_slice(&fs::read(file)?)?;
        let job = JobEntry::decode(Flavor::Kubernetes, &old)?;
        self.orphan(&job).await?;
        match self.client.create(&jobs_path(&old), successor(&old)).await {
            Err(failure) if !failure.is_already_exists() => bail!("cannot create {job} again: {failure}"),
            _ => self.report.info(format!("{job} handed back to the built-in Job controller")),
        }
        Ok(fs::remove_file(file)?)
    }

    /// Deletes the Job without its Pods, and waits until it is gone.
    async fn orphan(&self, job: &JobEntry) -> anyhow::Result<()> {
        let uid = &job.job.uid;
        if job.job.finalizer.is_some() {
            job.remove_finalizer(self.client).await?;
        }
        match self.client.delete(&job.path(), uid, "Orphan").await {
            Err(failure) if !failure.is_not_found() && !failure.is_other_uid() => {
                bail!("cannot delete {job}: {failure}")
            }
            _ => {}
        }
        for _ in 0..POLLS {
            if self.client.find(&job.path()).await?.is_none_or(|live| live["metadata"]["uid"] != uid.as_str()) {
                tokio::time::sleep(SETTLE).await;
                return Ok(());
            }
            tokio::time::sleep(POLL).await;
        }
        bail!("{job} is still being deleted; check its finalizers")
    }
}

fn text<'a>(job: &'a Value, field: &str) -> &'a str {
    job["metadata"][field].as_str().unwrap_or_default()
}

fn jobs_path(job: &Value) -> String {
    wire(Flavor::Kubernetes).jobs_path(Some(text(job, "namespace")))
}

/// The Job that takes the place of `old`.
fn successor(old: &Value) -> Vec<u8> {
    let metadata = &old["metadata"];
    let finalizers: Vec<_> =
        metadata["finalizers"].as_array().into_iter().flatten().filter(|it| *it != RUN_FINALIZER).collect();
    let mut job = json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {
            "name": metadata["name"], "labels": metadata["labels"], "annotations": metadata["annotations"],
            "ownerReferences": metadata["ownerReferences"], "finalizers": finalizers,
        },
        "spec": old["spec"],
    });
    (job["spec"]["managedBy"], job["spec"]["manualSelector"]) = (Value::Null, true.into());
    // Some clusters require a permission on cronjobs/finalizers for it, which users lack.
    for owner in job["metadata"]["ownerReferences"].as_array_mut().into_iter().flatten() {
        owner["blockOwnerDeletion"] = false.into();
    }
    job.to_string().into_bytes()
}

/// Only the user can read the file, since variables may hold secrets. It appears whole or not at all.
fn save(file: &Path, manifest: &Value) -> std::io::Result<()> {
    file.parent().map_or(Ok(()), fs::create_dir_all)?;
    let (mut options, partial) = (OpenOptions::new(), file.with_extension("partial"));
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut output = options.write(true).create(true).truncate(true).open(&partial)?;
    output.write_all(manifest.to_string().as_bytes())?;
    output.sync_all()?;
    fs::rename(partial, file)
}

fn saved(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut files = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        entries => entries?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<_>>()?,
    };
    files.retain(|file| file.extension().is_some_and(|extension| extension == "json"));
    files.sort();
    Ok(files)
}

//! `release --hand-back-jobs`: transfers the unfinished Jobs of this project's Job controller to the built-in one while
//! the former is down.
//!
//! `spec.managedBy` is immutable. So each Job is deleted with orphan propagation and created again without the field,
//! and the built-in controller adopts the running Pods through the old selector. The manifest is saved to a local file
//! before the deletion. If the command is interrupted, repeating it creates the Jobs from the files that are left.
//!
//! While a Job is missing, nothing shows that its run goes on. So the CronJob has [`HAND_BACK_ANNOTATION`] from before
//! the first deletion until it is released. That keeps a leader from starting runs, and a command that lacks the saved
//! files from releasing it.

use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use serde_json::{Value, json};

use super::jobs::JobEntry;
use super::lease_hold::LeaseHold;
use super::{Client, CommandReporter, CronJobRecord, DryRun, adopt};
use crate::api::{decode_pod, pods_path, wire};
use crate::model::{Flavor, HAND_BACK_ANNOTATION, Pod, PodPhase, RUN_FINALIZER};
use crate::util::percent;

/// The directory for the saved manifests, relative to the working directory.
const FOLDER: &str = "cronjob-controller-hand-back";
const POLL: Duration = Duration::from_millis(250);
/// How many times to check whether the garbage collector has orphaned the Pods. This amounts to two minutes.
const POLLS: usize = 480;
/// Time for the built-in Job controller to process the orphaned Pods before the new Job is created. Otherwise it would
/// treat them as orphans after the new Job has adopted them.
const SETTLE: Duration = Duration::from_secs(1);

pub(super) struct HandBack<'a> {
    pub(super) client: &'a Client,
    pub(super) report: &'a dyn CommandReporter,
    pub(super) hold: Option<&'a LeaseHold<'a>>,
}

/// The directory for the saved manifests of one CronJob. It exists as long as the CronJob has the annotation.
fn folder_of(entry: &CronJobRecord) -> PathBuf {
    Path::new(FOLDER).join(percent::encode(entry.uid.as_str()).to_string())
}

/// Fails if a hand-back of the CronJob has begun that this command cannot finish.
pub(super) fn check_unfinished(entry: &CronJobRecord, hands_back: bool) -> anyhow::Result<()> {
    ensure!(
        !entry.marks().is_being_handed_back || hands_back && folder_of(entry).is_dir(),
        "a hand-back of its Jobs has begun, so one of them may be missing while its Pods run. Repeat release \
         --hand-back-jobs in the directory that has {}. If that is lost, remove the annotation {HAND_BACK_ANNOTATION} \
         once the Pods have ended",
        folder_of(entry).display()
    );
    Ok(())
}

/// Removes what is left of the hand-back of a released CronJob.
pub(super) async fn finish(client: &Client, entry: &mut CronJobRecord) -> anyhow::Result<()> {
    set_annotation(client, entry, false).await?;
    if client.dry_run == DryRun::None {
        // `remove_dir` fails on a directory that is not empty, so no saved manifest is lost.
        let _kept = fs::remove_dir(folder_of(entry)).and_then(|()| fs::remove_dir(FOLDER));
    }
    Ok(())
}

async fn set_annotation(client: &Client, entry: &mut CronJobRecord, is_set: bool) -> anyhow::Result<()> {
    let patch = json!({"metadata": {"annotations": {HAND_BACK_ANNOTATION: is_set.then_some("true")}}});
    let make_patch = |live: &CronJobRecord| Ok((live.marks().is_being_handed_back != is_set).then(|| patch.clone()));
    entry.update(client, "", make_patch).await.with_context(|| format!("cannot change {HAND_BACK_ANNOTATION}"))?;
    Ok(())
}

impl HandBack<'_> {
    /// Hands back the `jobs` of one CronJob. After an error, one of them may exist only in the folder.
    pub(super) async fn run(&self, entry: &mut CronJobRecord, jobs: &[&JobEntry]) -> anyhow::Result<()> {
        let folder = folder_of(entry);
        if !jobs.is_empty() {
            if let Some(hold) = self.hold {
                hold.renew().await?;
            }
            // Adopt the CronJob first, so that the built-in CronJob controller starts no run while the active Job is
            // missing.
            adopt::mark(self.client, entry).await?;
        }
        for job in jobs {
            if job.awaits_pods {
                self.finish_deletion(job).await?;
                continue;
            }
            let Some(manifest) = self.manifest(job).await.with_context(|| job.to_string())? else { continue };
            if self.client.dry_run == DryRun::None {
                let file = folder.join(format!("{}.json", percent::encode(job.job.uid.as_str())));
                save(&file, &manifest).with_context(|| format!("cannot save {job} to {}", file.display()))?;
            } else {
                self.report.info(format!("{job} handed back{}", self.client.suffix()));
            }
        }
        if self.client.dry_run != DryRun::None {
            return Ok(());
        }
        for file in saved_manifests(&folder).with_context(|| format!("cannot read {}", folder.display()))? {
            let again = || format!("repeat the command in this directory; the Job is saved in {}", file.display());
            set_annotation(self.client, entry, true).await?;
            self.recreate(&file).await.with_context(again)?;
        }
        Ok(())
    }

    /// Turns a foreground deletion, which is blocked by the finalizers of the Job's Pods, into a background deletion.
    /// Once the Job is gone, the built-in Job controller removes those finalizers.
    async fn finish_deletion(&self, job: &JobEntry) -> anyhow::Result<()> {
        self.delete(job, "Background").await?;
        self.report.info(format!("{job} deleted{}; its deletion had begun", self.client.suffix()));
        Ok(())
    }

    async fn delete(&self, job: &JobEntry, propagation: &str) -> anyhow::Result<()> {
        if job.job.finalizer.is_some() {
            job.remove_finalizer(self.client).await?;
        }
        match self.client.delete(&job.path(), &job.job.uid, propagation).await {
            Err(failure) if !failure.is_not_found() && !failure.is_other_uid() => {
                bail!("cannot delete {job}: {failure}")
            }
            _ => Ok(()),
        }
    }

    /// Reads the Job again and adjusts its `backoffLimit` for the replacement. Returns `None` if the Job is gone. Fails
    /// if the replacement would be rejected or would repeat finished work.
    async fn manifest(&self, job: &JobEntry) -> anyhow::Result<Option<Value>> {
        let live = self.client.find(&job.path()).await?.filter(|live| live["metadata"]["uid"] == job.job.uid.as_str());
        let Some(mut live) = live else { return Ok(None) };
        let limit = backoff_limit(&live, &self.pods(&live).await?);
        live["spec"]["backoffLimit"] =
            limit.map_err(|why| anyhow!("{why}. Start the controller, or delete the Job"))?.into();
        let dry_run = Client { dry_run: DryRun::Server, ..self.client.clone() };
        // The API server checks the name after admission and validation, so `AlreadyExists` means that both passed.
        match dry_run.create(&jobs_path(&live), successor(&live)).await {
            Err(failure) if !failure.is_already_exists() => bail!("it could not be created again: {failure}"),
            _ => Ok(Some(live)),
        }
    }

    /// The Pods that `job` controls.
    async fn pods(&self, job: &Value) -> anyhow::Result<Vec<Pod>> {
        let labels = job["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten();
        let selector: Vec<_> =
            labels.map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default())).collect();
        let mut pods = Vec::new();
        let visit = |pod: &Value| pods.push(decode_pod(&pod.to_string()));
        self.client.list(&pods_path(metadata_field(job, "namespace")), &selector.join(","), visit).await?;
        let mut pods = pods.into_iter().collect::<Result<Vec<_>, _>>()?;
        pods.retain(|pod| {
            pod.controller.as_ref().is_some_and(|owner| owner.uid.as_str() == metadata_field(job, "uid"))
        });
        Ok(pods)
    }

    /// Replaces the Job that is saved in `file`, and then removes the file.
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
        self.delete(job, "Orphan").await?;
        for _ in 0..POLLS {
            if job.reread(self.client).await?.is_none() {
                tokio::time::sleep(SETTLE).await;
                return Ok(());
            }
            tokio::time::sleep(POLL).await;
        }
        bail!("{job} is still being deleted; check its finalizers")
    }
}

/// The `backoffLimit` with which the replacement Job starts no Pod that the old Job would not have started. The error
/// explains why there is no such limit.
///
/// The replacement counts only the Pods that it adopts, and a Pod that is being deleted disappears as soon as it is
/// orphaned. So the failures that it cannot see are subtracted from the limit.
fn backoff_limit(job: &Value, pods: &[Pod]) -> Result<i64, &'static str> {
    // The number of Pods in `phase` that the replacement will not see: those that the status has counted, plus those
    // not counted yet (they still have the tracking finalizer), minus those that will remain.
    let lost = |phase: PodPhase, counter: &str| {
        let count = |test: fn(&Pod) -> bool| pods.iter().filter(|pod| pod.phase == phase && test(pod)).count() as i64;
        job["status"][counter].as_i64().unwrap_or(0) + count(|pod| pod.tracked) - count(|pod| !pod.deleting())
    };
    let (limit, failures) =
        (job["spec"]["backoffLimit"].as_i64().unwrap_or(0), lost(PodPhase::Failed, "failed").max(0));
    if pods.iter().any(|pod| pod.deleting() && !matches!(pod.phase, PodPhase::Succeeded | PodPhase::Failed)) {
        Err("one of its Pods is terminating, so its result is not known yet; repeat the command once it has ended")
    } else if lost(PodPhase::Succeeded, "succeeded") > 0 {
        Err("a Pod that succeeded is deleted, so a new Job would repeat its work")
    } else if failures > limit || failures > 0 && !job["spec"]["backoffLimitPerIndex"].is_null() {
        Err("a Pod that failed is deleted, so a new Job could retry beyond its backoff limit")
    } else {
        Ok(limit - failures)
    }
}

fn metadata_field<'a>(job: &'a Value, field: &str) -> &'a str {
    job["metadata"][field].as_str().unwrap_or_default()
}

fn jobs_path(job: &Value) -> String {
    wire(Flavor::Kubernetes).jobs_path(Some(metadata_field(job, "namespace")))
}

/// The manifest of the Job that replaces `old`. It has the same selector, but no `spec.managedBy` and no run finalizer.
fn successor(old: &Value) -> Vec<u8> {
    let metadata = &old["metadata"];
    let finalizers: Vec<_> =
        metadata["finalizers"].as_array().into_iter().flatten().filter(|name| *name != RUN_FINALIZER).collect();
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
    // With the OwnerReferencesPermissionEnforcement admission plugin, `blockOwnerDeletion: true` needs a permission on
    // `cronjobs/finalizers`, which users lack.
    for owner in job["metadata"]["ownerReferences"].as_array_mut().into_iter().flatten() {
        owner["blockOwnerDeletion"] = false.into();
    }
    job.to_string().into_bytes()
}

/// Writes the manifest atomically. Only the user can read the file, because environment variables may hold secrets.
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

/// The manifests in `folder`, sorted by name.
fn saved_manifests(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut files = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        entries => entries?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<_>>()?,
    };
    files.retain(|file| file.extension().is_some_and(|extension| extension == "json"));
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_new_job_neither_repeats_work_nor_gains_retries() {
        let pod = |phase: &str, tracked: bool, deleted: bool| {
            let finalizers = Vec::from_iter(tracked.then_some(crate::model::TRACKING_FINALIZER));
            let metadata =
                json!({"finalizers": finalizers, "deletionTimestamp": deleted.then_some("2026-03-01T00:00:00Z")});
            decode_pod(&json!({"metadata": metadata, "status": {"phase": phase}}).to_string()).unwrap()
        };
        for (limit, status, pods, expected) in [
            (0, json!({}), vec![pod("Running", true, false)], Some(0)),
            (0, json!({}), vec![pod("Failed", true, false)], Some(0)),
            (0, json!({}), vec![pod("Failed", true, true)], None),
            (6, json!({}), vec![pod("Running", true, true)], None),
            (6, json!({"failed": 2}), vec![pod("Failed", false, false), pod("Failed", true, true)], Some(4)),
            (6, json!({"succeeded": 1}), vec![pod("Succeeded", false, false), pod("Succeeded", true, false)], Some(6)),
            (6, json!({"succeeded": 1}), vec![pod("Succeeded", true, false)], None),
            (6, json!({}), vec![pod("Succeeded", true, true)], None),
        ] {
            let job = json!({"spec": {"backoffLimit": limit}, "status": status});
            assert_eq!(backoff_limit(&job, &pods).ok(), expected, "{job} {pods:?}");
        }
    }
}

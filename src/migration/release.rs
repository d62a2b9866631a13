//! `release`: returns CronJobs to the built-in controller and removes the run finalizer from their Jobs.
//!
//! The order prevents a repeated run: record the runs, unmark the CronJob, record what a live controller started
//! meanwhile, and only then remove the finalizers, which keep the Jobs' names taken.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, ensure};
use futures::{StreamExt, stream};

use super::objects::{CronJobEntry, JobEntry};
use super::record::recorded_status;
use super::{CONCURRENCY, Client, DryRun, Installation, Report, Scope, Selection};
use crate::api::{finalizer_patch, status_patch, wire};
use crate::client::JSON_PATCH;
use crate::model::{Adoption, MANAGED_LABEL, Uid};
use crate::reconcile::finalizer::owner_of;

/// Time for a live controller to see the change and finish its requests; also the interval between polls of a Job.
const PAUSE: Duration = Duration::from_secs(2);

/// Jobs by the uid of their controller. The uid is empty for Jobs without one.
type JobsByOwner = BTreeMap<Uid, Vec<JobEntry>>;

/// Releases the selected CronJobs, then waits up to `wait` for the Jobs that need the installation's Job controller.
pub(crate) async fn release(
    client: &Client,
    scope: &Scope,
    selection: &Selection,
    installation: &Installation,
    wait: Option<Duration>,
    report: &dyn Report,
) -> anyhow::Result<()> {
    let this = Release { client, scope, installation, report };
    let entries = scope.cronjobs(client, selection, report).await?;
    if entries.is_empty() && !matches!(selection, Selection::Names(_)) {
        report.warning("no CronJobs found".to_owned());
    }
    let selected: BTreeSet<Uid> = entries.iter().map(|entry| entry.cronjob.uid.clone()).collect();
    let any_marked = entries.iter().any(|entry| entry.marks.adoption() == Adoption::Marked);
    let released = this.unmark_all(entries).await?;
    if any_marked && client.dry_run == DryRun::None {
        tokio::time::sleep(PAUSE).await;
    }

    let mut jobs = this.jobs().await?;
    jobs.retain(|owner, _| matches!(selection, Selection::All) || selected.contains(owner));
    stream::iter(released).for_each_concurrent(CONCURRENCY, |entry| this.clean_up(entry, &jobs)).await;
    let others = jobs.iter().filter(|(owner, _)| !selected.contains(owner)).flat_map(|(_, jobs)| jobs);
    for job in others.filter(|entry| entry.job.finalizer.is_some()) {
        if let Err(error) = this.clean_up_orphan(job).await {
            report.error(format!("{job}: {error:#}"));
        }
    }
    let unfinished = jobs.values().flatten().filter(|job| job.depends_on(&installation.job_controller));
    this.await_jobs(unfinished.collect(), wait.filter(|_| client.dry_run == DryRun::None)).await
}

struct Release<'a> {
    client: &'a Client,
    scope: &'a Scope,
    installation: &'a Installation,
    report: &'a dyn Report,
}

impl Release<'_> {
    async fn jobs(&self) -> anyhow::Result<JobsByOwner> {
        let mut jobs = JobsByOwner::new();
        for entry in self.scope.jobs(self.client, self.report).await? {
            let owner = entry.job.controller.as_ref().map(|owner| owner.uid.clone());
            jobs.entry(owner.unwrap_or_default()).or_default().push(entry);
        }
        Ok(jobs)
    }

    /// Returns the CronJobs that are now unmarked.
    async fn unmark_all(&self, entries: Vec<CronJobEntry>) -> anyhow::Result<Vec<CronJobEntry>> {
        let (jobs, total) = (&self.jobs().await?, entries.len());
        let results = stream::iter(entries).map(|mut entry| async { (self.unmark(&mut entry, jobs).await, entry) });
        let mut results = results.buffered(CONCURRENCY).zip(stream::iter(1..));
        let mut released = Vec::new();
        while let Some(((result, entry), count)) = results.next().await {
            match result {
                Ok(outcome) => {
                    self.report.info(format!("[{count}/{total}] {entry} {outcome}{}", self.client.suffix()));
                    self.warn_of_consequences(&entry);
                    released.push(entry);
                }
                Err(error) => self.report.error(format!("{entry}: {error:#}")),
            }
        }
        Ok(released)
    }

    async fn unmark(&self, entry: &mut CronJobEntry, jobs: &JobsByOwner) -> anyhow::Result<&'static str> {
        let recorded = self.record(entry, jobs).await?;
        let unmarked = entry.update(self.client, "", |entry| Ok(entry.patch_to(&entry.marks.released()?))).await?;
        ensure!(
            self.client.dry_run == DryRun::Client || !entry.marks.is_parked(),
            "an admission policy or webhook marked it again; remove the label {MANAGED_LABEL} from its namespace first"
        );
        Ok(match (unmarked, recorded) {
            (true, _) => "released",
            (false, true) => "runs recorded",
            (false, false) => "unchanged",
        })
    }

    async fn record(&self, entry: &mut CronJobEntry, jobs: &JobsByOwner) -> anyhow::Result<bool> {
        let Some(jobs) = jobs.get(&entry.cronjob.uid) else { return Ok(false) };
        let plan = |CronJobEntry { cronjob, .. }: &CronJobEntry| {
            let status = recorded_status(cronjob, jobs);
            Ok((status != cronjob.status).then(|| status_patch(&cronjob.status, &status, &cronjob.resource_version)))
        };
        entry.update(self.client, "/status", plan).await.context("cannot record its runs")
    }

    fn warn_of_consequences(&self, entry: &CronJobEntry) {
        let warn = |text: &str| self.report.warning(format!("{entry}: {text}"));
        if let Some(policies) = entry.policies() {
            warn(&format!("the built-in controller ignores {policies}, and may start a skipped run at once"));
        }
        if matches!(entry.marks.deadline_s(), Ok(Some(0))) {
            warn("the built-in controller will not run it, because spec.startingDeadlineSeconds is 0");
        }
        if entry.managed_by.as_ref() == Some(&self.installation.job_controller) {
            warn("its Jobs need this installation until you remove spec.jobTemplate.spec.managedBy");
        }
    }

    async fn clean_up(&self, mut entry: CronJobEntry, jobs: &JobsByOwner) {
        if let Err(error) = self.record(&mut entry, jobs).await {
            return self.report.error(format!("{entry}: {error:#}"));
        }
        for job in jobs.get(&entry.cronjob.uid).into_iter().flatten().filter(|entry| entry.job.finalizer.is_some()) {
            if let Err(error) = self.remove_finalizer(job).await {
                self.report.error(format!("{job}: {error:#}"));
            }
        }
    }

    async fn clean_up_orphan(&self, entry: &JobEntry) -> anyhow::Result<()> {
        // The owner may be unreadable, or newer than the list of CronJobs.
        if let Some((key, owner)) = owner_of(&entry.job).zip(entry.job.controller.as_ref()) {
            let live = self.client.find(&wire(entry.flavor).cronjob_path(&key.namespace, &key.name)).await?;
            let is_gone = live.is_none_or(|live| live["metadata"]["uid"] != owner.uid.as_str());
            ensure!(is_gone, "it keeps its finalizer, because CronJob {key} was not released");
        }
        self.remove_finalizer(entry).await
    }

    async fn remove_finalizer(&self, entry: &JobEntry) -> anyhow::Result<()> {
        let path = wire(entry.flavor).job_path(&entry.job.key.namespace, &entry.job.key.name);
        let mut job = entry.job.clone();
        // The patch names an index, so it fails if any earlier finalizer was removed meanwhile.
        while let Err(failure) = self.client.patch(&path, JSON_PATCH, finalizer_patch(&job)).await {
            let live = self.reread(entry).await?.filter(|live| live.job.finalizer.is_some());
            let Some(live) = live else { return Ok(()) };
            ensure!(live.job.finalizer < job.finalizer, "cannot remove the finalizer: {failure}");
            job = live.job;
        }
        self.report.info(format!("{entry} finalizer removed{}", self.client.suffix()));
        Ok(())
    }

    async fn reread(&self, JobEntry { flavor, job, .. }: &JobEntry) -> anyhow::Result<Option<JobEntry>> {
        let live = self.client.find(&wire(*flavor).job_path(&job.key.namespace, &job.key.name)).await?;
        Ok(live.map(|live| JobEntry::decode(*flavor, &live)).transpose()?.filter(|live| live.job.uid == job.uid))
    }

    /// `spec.managedBy` is immutable, so these Jobs cannot be given to the built-in Job controller.
    async fn await_jobs(&self, mut jobs: Vec<&JobEntry>, wait: Option<Duration>) -> anyhow::Result<()> {
        let manager = &self.installation.job_controller;
        if let Some(wait) = wait.filter(|_| !jobs.is_empty()) {
            self.report.info(format!("waiting for unfinished Jobs of {manager}: {}", jobs.len()));
            if let Ok(result) = tokio::time::timeout(wait, self.poll(&mut jobs)).await {
                return result;
            }
        }
        let is_down = !jobs.is_empty() && matches!(self.installation.leader(self.client).await, Ok(None));
        for job in jobs {
            let problem = format!("{job} is unfinished and only {manager} can run it");
            if is_down {
                let lease = &self.installation.lease;
                self.report.error(format!(
                    "{problem}, but no controller holds the Lease {lease}; start the controller, name its Lease with \
                     --lease, or delete the Job"
                ));
            } else if wait.is_some() {
                self.report.error(format!("{problem}; wait longer or delete the Job"));
            } else {
                self.report.warning(format!("{problem}; keep the controller installed until it finishes"));
            }
        }
        Ok(())
    }

    /// Removes Jobs from `jobs` as they finish.
    async fn poll(&self, jobs: &mut Vec<&JobEntry>) -> anyhow::Result<()> {
        while !jobs.is_empty() {
            tokio::time::sleep(PAUSE).await;
            for index in (0..jobs.len()).rev() {
                let live = self.reread(jobs[index]).await?;
                if !live.is_some_and(|live| live.depends_on(&self.installation.job_controller)) {
                    self.report.info(format!("{} ended", jobs.remove(index)));
                }
            }
        }
        Ok(())
    }
}

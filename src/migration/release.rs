//! `release`: returns CronJobs to the built-in controller, and removes this controller's run finalizer from their Jobs.
//!
//! The order of the steps prevents a run from being repeated:
//!
//! 1. Record the existing Jobs in the CronJob's status.
//! 2. Unmark the CronJob: remove the adoption label and restore `spec.startingDeadlineSeconds`.
//! 3. Record the Jobs that a running controller has created in the meantime.
//! 4. Remove the finalizers. Until then they keep the Jobs in existence, so that their names cannot be used again.
//! 5. Restore the field managers, once the built-in controller has recorded any run that it starts. Record a Job
//!    that it has lost all the same.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use futures::{StreamExt, stream};
use tokio::time::Instant;

use super::hand_back::{self, HandBack};
use super::jobs::JobEntry;
use super::lease_hold::LeaseHold;
use super::record::recorded_status;
use super::waiters::Waiters;
use super::{
    CONCURRENCY, Client, CommandReporter, CommandScope, CronJobRecord, DryRun, Installation, Purpose, Selection,
};
use crate::actions::{ChangedCronJob, ManagerRestoration};
use crate::api::wire;
use crate::client::{FieldPath, Marks};
use crate::model::{Adoption, MANAGED_LABEL, Uid};
use crate::query::text;
use crate::reconcile::finalizer::owner_of;
use crate::schedule::Zone;

/// Time for a running controller to see the change and finish its requests. It is also the polling interval of
/// `--wait`.
pub(super) const PAUSE: Duration = Duration::from_secs(2);
/// The upper bound of `--wait`. A longer duration could overflow the deadline.
const MAX_WAIT: Duration = Duration::from_secs(365 * 86_400);

/// Jobs by the uid of their controller. The uid is empty for Jobs without one.
type JobsByOwner = BTreeMap<Uid, Vec<JobEntry>>;

/// What to do about the Jobs that only the installation's Job controller can finish.
pub(crate) enum UnfinishedJobs {
    /// Only report them.
    Report,
    /// `--wait`: wait this long for them, and for the runs that are waiting for a pool or for another CronJob.
    Wait(Duration),
    /// `--hand-back-jobs`: recreate them for the built-in Job controller, and hold the Lease as `identity` meanwhile.
    HandBack { identity: String },
}

pub(crate) struct ReleaseOptions {
    pub(crate) unfinished: UnfinishedJobs,
    /// `--without-policies`: release only the CronJobs that have no policy.
    pub(crate) without_policies: bool,
}

/// Releases the selected CronJobs.
pub(crate) async fn release(
    client: &Client,
    scope: &CommandScope,
    selection: &Selection,
    installation: &Installation,
    options: &ReleaseOptions,
    report: &dyn CommandReporter,
) -> anyhow::Result<()> {
    let hold = match &options.unfinished {
        UnfinishedJobs::HandBack { identity } => {
            LeaseHold::acquire(client, scope, installation, identity, report).await?
        }
        _ => None,
    };
    let this = Release { client, scope, selection, installation, options, hold: hold.as_ref(), report };
    match &hold {
        Some(hold) => hold.during(this.run()).await,
        None => this.run().await,
    }
}

/// The arguments that all steps of one `release` command share.
pub(super) struct Release<'a> {
    pub(super) client: &'a Client,
    pub(super) scope: &'a CommandScope,
    selection: &'a Selection,
    pub(super) installation: &'a Installation,
    options: &'a ReleaseOptions,
    hold: Option<&'a LeaseHold<'a>>,
    pub(super) report: &'a dyn CommandReporter,
}

impl Release<'_> {
    async fn run(&self) -> anyhow::Result<()> {
        let Self { client, scope, selection, installation, report, .. } = *self;
        let entries = scope.cronjobs(client, selection, Purpose::Migration, report).await?;
        if entries.is_empty() && !matches!(selection, Selection::Names(_)) {
            report.warning("no CronJobs found".to_owned());
        }
        if !entries.is_empty()
            && !matches!(selection, Selection::Names(_))
            && !entries.iter().any(|entry| entry.marks().has_placeholder_deadline())
        {
            report.info("none of these CronJobs is adopted".to_owned());
        }
        let (mut entries, kept): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| self.may_release(entry));
        let [selected, kept] = [&entries, &kept].map(|list| BTreeSet::from_iter(list.iter().map(|it| it.uid.clone())));
        entries.iter().for_each(|entry| self.warn_of_policies(entry));
        if self.hands_back() {
            entries = self.hand_back(entries).await?;
        }
        let any_marked = entries.iter().any(|entry| entry.marks().adoption() == Adoption::Marked);
        let deadline = match self.options.unfinished {
            UnfinishedJobs::Wait(wait) if client.dry_run == DryRun::None => {
                Some(installation.clock.mono() + wait.min(MAX_WAIT))
            }
            _ => None,
        };
        let (mut released, total) = (Vec::new(), entries.len());
        let mut waiters = Waiters::new(self, selection, entries, deadline).await;
        while let Some(batch) = waiters.next_batch().await {
            released.extend(self.unmark_all(batch, total - waiters.len(), total).await?);
        }
        if any_marked && client.dry_run == DryRun::None {
            tokio::time::sleep(PAUSE).await;
        }

        let mut jobs = self.jobs().await?;
        jobs.retain(|owner, _| {
            selected.contains(owner) || matches!(selection, Selection::All) && !kept.contains(owner)
        });
        let cleanups = stream::iter(released).map(|entry| self.clean_up(entry, &jobs)).buffer_unordered(CONCURRENCY);
        let released = client.progress.count_stream("Cleaning up CronJobs", cleanups).collect().await;
        ManagerRestoration { client, report, command: "release", default_zone: Zone::UTC }.run(released).await?;
        let others = jobs.iter().filter(|(owner, _)| !selected.contains(owner)).flat_map(|(_, jobs)| jobs);
        let orphans = others.filter(|entry| entry.job.finalizer.is_some());
        for job in client.progress.count("Cleaning up Jobs", orphans) {
            if let Err(error) = self.clean_up_orphan(job).await {
                report.error(format!("{job}: {error:#}"));
            }
        }
        if self.hands_back() {
            // The unfinished Jobs of the selected CronJobs have already been handed back, or reported as errors.
            for (_, own) in jobs.iter_mut().filter(|(owner, _)| selected.contains(owner)) {
                own.retain(|entry| entry.job.finish.is_some());
            }
        }
        let ours = || jobs.values().flatten().filter(|job| job.is_managed_by(&installation.job_controller));
        let mut unfinished = Vec::from_iter(ours().filter(|job| job.depends_on(&installation.job_controller)));
        self.await_jobs(&mut unfinished, deadline).await?;
        let unfinished = BTreeSet::from_iter(unfinished.iter().map(|entry| &entry.job.uid));
        let held = scope.held_pods(client, ours().filter(|entry| !unfinished.contains(&entry.job.uid)), report).await;
        let removals =
            stream::iter(&held).map(|pod| pod.remove_finalizer(client, report)).buffer_unordered(CONCURRENCY);
        client.progress.count_stream("Cleaning up Pods", removals).collect::<()>().await;
        Ok(())
    }

    fn hands_back(&self) -> bool {
        matches!(self.options.unfinished, UnfinishedJobs::HandBack { .. })
    }

    /// Whether to go on with a selected CronJob. If not, it reports why.
    fn may_release(&self, entry: &CronJobRecord) -> bool {
        if let Err(error) = hand_back::check_unfinished(entry, self.hands_back()) {
            self.report.error(format!("{entry} is not released: {error:#}"));
            return false;
        }
        let marks = entry.marks();
        // A hand-back that has begun is finished, because a Job may be missing.
        let keeps_policies = self.options.without_policies && !marks.is_being_handed_back;
        if keeps_policies && marks.has_placeholder_deadline() && !marks.policies.is_empty() {
            self.report_kept(entry);
            return false;
        }
        true
    }

    /// Reports a CronJob that `--without-policies` leaves out. That is an error if the user has named it.
    fn report_kept(&self, entry: &CronJobRecord) {
        let marks = entry.marks();
        let state = if marks.adoption() == Adoption::Marked {
            "stays adopted, and runs only with this controller"
        } else {
            "stays half adopted, and no controller runs it"
        };
        let policies = marks.policies.join(", ");
        let message = format!(
            "{entry} {state}: it has {policies}. To release it and end its policies, leave out --without-policies"
        );
        if matches!(self.selection, Selection::Names(_)) {
            self.report.error(message);
        } else {
            self.report.warning(message);
        }
    }

    async fn jobs(&self) -> anyhow::Result<JobsByOwner> {
        let mut jobs = JobsByOwner::new();
        for entry in self.scope.jobs(self.client, self.report).await? {
            let owner = entry.job.controller.as_ref().map(|owner| owner.uid.clone());
            jobs.entry(owner.unwrap_or_default()).or_default().push(entry);
        }
        Ok(jobs)
    }

    /// Transfers the unfinished Jobs of `entries` to the built-in Job controller. Returns the CronJobs for which that
    /// succeeded, and which can therefore be released.
    async fn hand_back(&self, entries: Vec<CronJobRecord>) -> anyhow::Result<Vec<CronJobRecord>> {
        let Self { client, installation, hold, report, .. } = *self;
        let jobs = &self.jobs().await?;
        let results = stream::iter(entries).map(|mut entry| async move {
            let own = jobs.get(&entry.uid).into_iter().flatten();
            let own: Vec<_> = own.filter(|job| job.depends_on(&installation.job_controller)).collect();
            // The status must cover the runs before their Jobs are deleted.
            let result = match self.record(&mut entry, jobs).await {
                Ok(_) => HandBack { client, report, hold }.run(&mut entry, &own).await,
                Err(error) => Err(error),
            };
            result.map_err(|error| report.error(format!("{entry} is not released: {error:#}"))).ok().map(|()| entry)
        });
        let results = client.progress.count_stream("Handing back the Jobs of CronJobs", results.buffered(CONCURRENCY));
        Ok(results.filter_map(std::future::ready).collect().await)
    }

    /// Unmarks one batch of CronJobs, and returns those for which that succeeded. For the `[n/total]` prefix of the
    /// output, `last` is the number of the last of `entries`.
    async fn unmark_all(
        &self,
        entries: Vec<CronJobRecord>,
        last: usize,
        total: usize,
    ) -> anyhow::Result<Vec<CronJobRecord>> {
        let (jobs, first) = (&self.jobs().await?, last + 1 - entries.len());
        let results = stream::iter(entries).map(|mut entry| async { (self.unmark(&mut entry, jobs).await, entry) });
        let results = self.client.progress.count_stream("Releasing CronJobs", results.buffered(CONCURRENCY));
        let mut results = results.zip(stream::iter(first..));
        let mut released = Vec::new();
        while let Some(((result, entry), count)) = results.next().await {
            match result {
                Ok(outcome) => {
                    let is_named = matches!(self.selection, Selection::Names(_));
                    if let Some(outcome) = outcome.or(is_named.then_some("unchanged")) {
                        self.report.info(format!("[{count}/{total}] {entry} {outcome}{}", self.client.suffix()));
                    }
                    self.warn_of_consequences(&entry);
                    released.push(entry);
                }
                Err(error) => self.report.error(format!("{entry}: {error:#}")),
            }
        }
        Ok(released)
    }

    /// Records the CronJob's runs and removes its adoption marks. Returns the word for the output that describes the
    /// change, or `None` if nothing changed.
    async fn unmark(&self, entry: &mut CronJobRecord, jobs: &JobsByOwner) -> anyhow::Result<Option<&'static str>> {
        let recorded = self.record(entry, jobs).await?;
        if entry.marks().adoption() == Adoption::Marked {
            entry.release_warnings().into_iter().for_each(|warning| self.report.warning(warning));
        }
        let unmarked = entry.set_marks(self.client, Marks::released).await?;
        if self.hands_back() {
            hand_back::finish(self.client, entry).await?;
        }
        if self.client.dry_run != DryRun::Client && entry.marks().has_placeholder_deadline() {
            entry.restore_managers(self.client, &[FieldPath::DEADLINE]).await?;
            bail!(
                "an admission policy or webhook marked it again; remove the label {MANAGED_LABEL} from its namespace first"
            );
        }
        Ok(match (unmarked, recorded) {
            (true, _) => Some("released"),
            (false, true) => Some("runs recorded"),
            (false, false) => None,
        })
    }

    /// Patches the CronJob's status so that it covers its `jobs`. Returns whether a patch was needed.
    async fn record(&self, entry: &mut CronJobRecord, jobs: &JobsByOwner) -> anyhow::Result<bool> {
        let Some(jobs) = jobs.get(&entry.uid) else { return Ok(false) };
        entry.update_status(self.client, |live| recorded_status(live, jobs)).await.context("cannot record its runs")
    }

    /// Warns about the annotations that the built-in controller will ignore, and about the variable that comes with
    /// them. Call it before anything is changed.
    fn warn_of_policies(&self, entry: &CronJobRecord) {
        let mut losses = Vec::new();
        if let Some(policies) = entry.policy_keys() {
            losses.push(format!("the built-in controller ignores {policies}, and may start a skipped run at once"));
        }
        if entry.policy().is_set && entry.marks().has_placeholder_deadline() {
            losses.push("the containers of later Jobs no longer get the variable CRONJOB_SCHEDULED_TIME".to_owned());
        }
        if !losses.is_empty() {
            self.report.warning(format!("{entry}: {}", losses.join("; ")));
        }
    }

    fn warn_of_consequences(&self, entry: &CronJobRecord) {
        let warn = |text: &str| self.report.warning(format!("{entry}: {text}"));
        if matches!(entry.marks().deadline_s(), Ok(Some(0))) {
            warn("the built-in controller will not run it, because spec.startingDeadlineSeconds is 0");
        }
        if entry.marks().managed_by.as_ref() == Some(&self.installation.job_controller) {
            warn("its Jobs need this installation until you remove spec.jobTemplate.spec.managedBy");
        }
    }

    /// Records the runs of an unmarked CronJob once more, and then removes the run finalizer from its Jobs.
    async fn clean_up(&self, mut entry: CronJobRecord, jobs: &JobsByOwner) -> ChangedCronJob {
        let own = jobs.get(&entry.uid).map_or(&[][..], Vec::as_slice);
        if let Err(error) = self.record(&mut entry, jobs).await {
            self.report.error(format!("{entry}: {error:#}"));
        } else {
            for job in own.iter().filter(|entry| entry.job.finalizer.is_some()) {
                if let Err(error) = self.remove_finalizer(job).await {
                    self.report.error(format!("{job}: {error:#}"));
                }
            }
        }
        let jobs = own.iter().map(|entry| entry.job.job.clone()).collect();
        ChangedCronJob { cronjob: entry, jobs, fields: vec![FieldPath::DEADLINE] }
    }

    /// Removes the run finalizer from a Job that belongs to none of the selected CronJobs, unless its CronJob still
    /// exists.
    async fn clean_up_orphan(&self, entry: &JobEntry) -> anyhow::Result<()> {
        // The CronJob may exist although it was not listed: it may be undecodable, or newer than the list.
        if let Some((key, owner)) = owner_of(&entry.job).zip(entry.job.controller.as_ref()) {
            let live = self.client.find(&wire(entry.flavor).cronjob_path(&key.namespace, &key.name)).await?;
            let is_gone = live.is_none_or(|live| live["metadata"]["uid"] != owner.uid.as_str());
            ensure!(is_gone, "it keeps its finalizer, because CronJob {key} was not released");
        }
        self.remove_finalizer(entry).await
    }

    async fn remove_finalizer(&self, entry: &JobEntry) -> anyhow::Result<()> {
        entry.remove_finalizer(self.client).await?;
        self.report.info(format!("{entry} finalizer removed{}", self.client.suffix()));
        Ok(())
    }

    /// Waits for `jobs` until `deadline`, if there is one, and reports those that are still unfinished. The Jobs that
    /// end are removed from `jobs`.
    ///
    /// `spec.managedBy` is immutable, so these Jobs need the installation even after their CronJobs are released.
    async fn await_jobs(&self, jobs: &mut Vec<&JobEntry>, deadline: Option<Instant>) -> anyhow::Result<()> {
        let manager = &self.installation.job_controller;
        if let Some(deadline) = deadline.filter(|_| !jobs.is_empty()) {
            self.report.info(format!("waiting for unfinished Jobs of {manager}: {}", jobs.len()));
            if let Ok(result) = tokio::time::timeout_at(deadline, self.poll(jobs)).await {
                return result;
            }
        }
        let is_down =
            !jobs.is_empty() && self.installation.leader(self.client).await.is_ok_and(|leader| !leader.is_elected());
        for job in jobs {
            let problem = text::needs_job_controller(&job, manager);
            if is_down {
                let lease = &self.installation.lease;
                let last = if owner_of(&job.job).is_some() { "pass --hand-back-jobs" } else { "delete the Job" };
                self.report.error(format!(
                    "{problem}, but no controller that runs Jobs holds the Lease {lease}; start one, name its Lease \
                     with --lease, or {last}"
                ));
            } else if deadline.is_some() {
                self.report.error(format!("{problem}; wait longer or delete the Job"));
            } else {
                self.report.warning(format!("{problem}; keep the controller installed until it finishes"));
            }
        }
        Ok(())
    }

    /// Removes Jobs from `jobs` as they finish.
    async fn poll(&self, jobs: &mut Vec<&JobEntry>) -> anyhow::Result<()> {
        let step = self.client.progress.step("Waiting for Jobs to end", Some(jobs.len()));
        while !jobs.is_empty() {
            tokio::time::sleep(PAUSE).await;
            for index in (0..jobs.len()).rev() {
                let live = jobs[index].reread(self.client).await?;
                if !live.is_some_and(|live| live.depends_on(&self.installation.job_controller)) {
                    self.report.info(format!("{} ended", jobs.remove(index)));
                    step.advance(1);
                }
            }
        }
        Ok(())
    }
}

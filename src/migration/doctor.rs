//! `doctor`: read-only checks of an installation and of the objects that depend on it.
//!
//! [`check_installation`] runs the regular checks, and [`check_uninstall`] those of `--before-uninstall`.

use std::collections::BTreeMap;

use anyhow::Context;
use chrono::TimeDelta;

use super::adopt::policy_errors;
use super::bursts::check_bursts;
use super::creators::{AdmissionFinding, compare_creators};
use super::installation::user_name;
use super::jobs::JobEntry;
use super::logs::check_logs;
use super::owners::warn_of_conflicting_owners;
use super::permissions::NeededPermissions;
use super::receivers::{Receivers, check_deliveries, check_heartbeat, check_receivers};
use super::rejections::check_rejections;
use super::second_controller::check_second_controller;
use super::suspensions::list_old_suspensions;
use super::watchdog::check_watchdog;
use super::{Client, CommandReporter, CommandScope, CronJobRecord, DryRun, Installation, Purpose, Selection, Workload};
use crate::api::rfc3339;
use crate::client::{Leader, RunBy, read_calendars};
use crate::controllers::managed_by;
use crate::model::{Adoption, Lapse, OBSERVED_LABEL, RUN_FINALIZER, StoredHistory, WallTime};
use crate::plan::CronJobObject;
use crate::query::{AsOf, CronJobSnapshot, NamespaceSnapshot, text};
use crate::reconcile::finalizer::owner_of;
use crate::reconcile::unrecorded::unlisted_job_warning;
use crate::schedule::Zone;

const OLDEST_SUPPORTED: (u32, u32) = (1, 29);

/// A working controller removes the finalizer of a finished or deleted Job well within this time.
const FINALIZER_GRACE: TimeDelta = TimeDelta::minutes(2);

/// Checks the server version, the leader, the permissions, the CronJobs and their admission, and the Jobs' finalizers.
pub(crate) async fn check_installation(
    client: &Client,
    scope: &CommandScope,
    installation: &Installation,
    receivers: &anyhow::Result<Receivers>,
    default_time_zone: Zone,
    report: &dyn CommandReporter,
) -> anyhow::Result<()> {
    check_version(client, report).await?;
    let (lease, leader) = (&installation.lease, installation.leader(client).await);
    let account = &installation.service_account;
    let is_missing = matches!(leader, Ok(Leader::NoLease)) && installation.lacks_account(client).await;
    match &leader {
        _ if is_missing => report.error(format!(
            "cronjob-controller is not installed: no controller holds the Lease {lease}, and the service account \
             {account} does not exist. For an installation with other names, pass --lease and --service-account"
        )),
        Ok(Leader::Elected { holder, .. } | Leader::Observer { holder, .. }) => {
            report.info(format!("leader: {holder}"))
        }
        Ok(absent) => {
            let since =
                absent.absent_since().map(|at| format!(" (no leader since {})", rfc3339(at, 0))).unwrap_or_default();
            report.error(format!("no controller holds the Lease {lease}{since}; check the Deployment, or --lease"));
        }
        Err(failure) => report.warning(format!("cannot check the leader (see --lease): {failure}")),
    }
    let only_observes = match &leader {
        Ok(Leader::Observer { .. }) => true,
        Ok(Leader::Elected { .. }) => false,
        // The Lease does not show the mode, but the Deployment does.
        _ => installation.workload.as_ref().is_some_and(Workload::only_observes),
    };
    if only_observes {
        let upgrade = installation.upgrade_advice(client).await;
        report.info(format!("mode: only observes (--cronjob-controller=none); to adopt CronJobs, {upgrade}"));
    }
    let read_at = installation.clock.wall();
    let cronjobs = scope.cronjobs(client, &Selection::All, Purpose::Migration, report).await?;
    let jobs = scope.jobs(client, report).await?;

    if !is_missing {
        let needs = NeededPermissions::of(scope, installation, &cronjobs, &jobs, only_observes);
        needs.check(client, scope, installation, report).await;
    }
    check_receivers(&cronjobs, receivers, report);
    check_deliveries(client, scope, report).await;
    check_logs(&cronjobs, report);
    check_bursts(&cronjobs, &jobs, read_at, report);
    check_active_lists(&cronjobs, &jobs, read_at, report);
    check_zones(&cronjobs, default_time_zone, report);
    list_old_suspensions(client, &cronjobs, AsOf { now: read_at, local: default_time_zone }, report);
    for pod in scope.pods_held_too_long(client, &jobs, installation, report).await {
        pod.report(client, installation, report);
    }
    let hand_back = Lapse::repair_of_job(&installation.job_controller);
    if only_observes {
        check_observed(client, &cronjobs, report);
        report_dependent_jobs(client, &jobs, installation, &hand_back, report).await;
        return Ok(());
    }
    check_marks(client, &cronjobs, report);
    if let Ok(leader) = &leader {
        check_second_controller(client, leader, &cronjobs, &jobs, report);
    }
    check_watchdog(client, installation, report).await;
    check_heartbeat(&cronjobs, receivers, report);
    let calendars = read_calendars(client, &cronjobs, report).await;
    for calendar in calendars.values() {
        let ending = calendar.ending(installation.clock.wall(), default_time_zone);
        calendar.warnings.iter().chain(&ending).for_each(|problem| report.warning(problem.to_string()));
    }
    for entry in &cronjobs {
        policy_errors(entry, &calendars).for_each(|error| report.error(format!("{entry}: {error}")));
        entry.policy().warnings.iter().for_each(|text| report.warning(format!("{entry}: {text}")));
        if entry.is_paused_after_failures() {
            let resume = client.invocation.own(&format!("resume {}", entry.arguments()));
            report.warning(format!("{entry} is paused after failures; `{resume}` ends the pause"));
        }
    }
    check_chains(scope, &cronjobs, report);
    check_adopted(client, installation, &cronjobs, report).await;
    check_rejections(client, scope, installation, &cronjobs, &jobs, report).await;
    if leader.is_ok_and(|leader| !leader.is_elected()) {
        report_dependent_jobs(client, &jobs, installation, &hand_back, report).await;
    } else {
        check_finalizers(client, installation, &jobs, report).await;
    }
    Ok(())
}

/// Warns about each unfinished scheduled Job that is missing from `status.active` of its CronJob.
fn check_active_lists(cronjobs: &[CronJobRecord], jobs: &[JobEntry], read_at: WallTime, report: &dyn CommandReporter) {
    let by_uid: BTreeMap<_, _> = cronjobs.iter().map(|cronjob| (&cronjob.uid, cronjob)).collect();
    for JobEntry { job, .. } in jobs {
        if let Some(owner) = &job.controller
            && let Some(cronjob) = by_uid.get(&owner.uid)
            && let Some(warning) = unlisted_job_warning(cronjob, job, read_at)
        {
            report.warning(format!("{cronjob}: {warning}"));
        }
    }
}

/// Warns about each CronJob that `adopt` would reject for its time zone. Nothing rejects an adoption in its manifest.
fn check_zones(cronjobs: &[CronJobRecord], default_time_zone: Zone, report: &dyn CommandReporter) {
    for entry in cronjobs {
        if let Some(why) = entry.zone_obstacle(default_time_zone) {
            report.warning(format!("{entry} would run at other times if it were adopted: {why}"));
        }
    }
}

/// Checks the CronJobs of an installation that only observes them (`--cronjob-controller=none`).
fn check_observed(client: &Client, cronjobs: &[CronJobRecord], report: &dyn CommandReporter) {
    let recorded = cronjobs.iter().filter(|entry| entry.history != StoredHistory::Missing).count();
    report.info(format!("CronJobs: {recorded} of {} have a run history", cronjobs.len()));
    for entry in cronjobs {
        if entry.marks().has_placeholder_deadline() {
            let release = client.invocation.own(&format!("{} {}", Lapse::OnlyObserved.repair(), entry.arguments()));
            report.error(format!("{entry} is adopted, but this installation only observes; run `{release}`"));
        } else if entry.marks().adoption() == Adoption::DeadlineOnly {
            report.warning(format!("{entry}: the built-in controller starts no run with a starting deadline of 0"));
        } else if let Some(policies) = entry.policy_keys() {
            report.warning(format!("{entry} is not adopted, and the built-in controller ignores {policies}"));
        }
        entry.policy().warnings.iter().for_each(|text| report.warning(format!("{entry}: {text}")));
    }
}

/// Reports each CronJob whose chain of `after` dependencies is broken, or that waits for one without a run history.
fn check_chains(scope: &CommandScope, cronjobs: &[CronJobRecord], report: &dyn CommandReporter) {
    let snapshot_of = |record: &CronJobRecord| {
        let cronjob = CronJobRecord::of(record.flavor, CronJobObject::clone(record), record.controller).into();
        CronJobSnapshot { cronjob, jobs: None, calendar: None, leader: None, neighbours: None }
    };
    let all_cronjobs = NamespaceSnapshot::new(cronjobs.iter().map(snapshot_of), scope.api.is_none());
    for entry in cronjobs.iter().filter(|entry| !entry.policy().after.is_empty()) {
        let dependent = snapshot_of(entry).among(&all_cronjobs);
        if let Some(chain) = dependent.broken_chain() {
            report.error(format!("{entry}: {}", chain.problem()));
        }
        for upstream in dependent.after().iter().filter_map(|name| dependent.upstream(&*all_cronjobs, name)) {
            let upstream = upstream.cronjob;
            if upstream.controller != RunBy::Ours && upstream.is_left_to_owner() {
                report.warning(format!(
                    "{entry} waits for {upstream}, which has an owner and so gets no run history. A success counts \
                     only while its Job exists. If the owner tolerates the annotation, add the label \
                     {OBSERVED_LABEL}=true"
                ));
            }
        }
    }
}

/// Checks how admission treats the Jobs and Pods of the adopted CronJobs, and whether another client would revert their
/// adoption.
async fn check_adopted(
    client: &Client,
    installation: &Installation,
    cronjobs: &[CronJobRecord],
    report: &dyn CommandReporter,
) {
    let adopted: Vec<_> = cronjobs.iter().filter(|entry| entry.marks().adoption() == Adoption::Marked).collect();
    for (entry, findings) in adopted.iter().zip(compare_creators(client, installation, &adopted, report).await) {
        for finding in findings {
            match finding {
                AdmissionFinding::Rejected(text) | AdmissionFinding::Altered(text) => {
                    report.error(format!("{entry}: {text}"))
                }
                AdmissionFinding::Remark(text) => report.warning(format!("{entry}: {text}")),
            }
        }
    }
    warn_of_conflicting_owners(client, adopted, report).await;
}

/// Reports each Job that still has the run finalizer [`FINALIZER_GRACE`] after it ended. The removal is tried in a dry
/// run, as the controller's service account if the user may impersonate it.
async fn check_finalizers(
    client: &Client,
    installation: &Installation,
    jobs: &[JobEntry],
    report: &dyn CommandReporter,
) {
    let now = installation.clock.wall();
    let is_stuck =
        |job: &&JobEntry| job.job.finalizer.is_some() && job.ended.is_some_and(|at| now - at > FINALIZER_GRACE);
    let mut stuck = jobs.iter().filter(is_stuck).peekable();
    let client = match client.dry_run_as(user_name(&installation.service_account)) {
        Some(as_controller) if stuck.peek().is_some() && as_controller.get("/version").await.is_ok() => as_controller,
        _ => client.clone(),
    };
    for entry in client.progress.count("Checking finalizers", stuck) {
        report_finalizer(&client, entry, "see the Job's events and the controller's log", report).await;
    }
}

/// Reports a Job that still has the run finalizer. The message ends with `advice` if a dry run of the removal succeeds,
/// and otherwise with the error of the dry run.
async fn report_finalizer(client: &Client, entry: &JobEntry, advice: &str, report: &dyn CommandReporter) {
    let dry_run = entry.remove_finalizer(&Client { dry_run: DryRun::Server, ..client.clone() }).await;
    let advice = dry_run.map_or_else(|error| format!("a dry run gives: {error:#}"), |()| advice.to_owned());
    report.error(format!("{entry} still has the finalizer {RUN_FINALIZER}; {advice}"));
}

/// Reports each CronJob, Job and Pod that would be stuck if the installation were removed.
pub(crate) async fn check_uninstall(
    client: &Client,
    scope: &CommandScope,
    installation: &Installation,
    report: &dyn CommandReporter,
) -> anyhow::Result<()> {
    let manager = &installation.job_controller;
    for entry in scope.cronjobs(client, &Selection::All, Purpose::Migration, report).await? {
        if entry.marks().has_placeholder_deadline() {
            let release = client.invocation.own(&format!("release {}", entry.arguments()));
            report.error(format!("{entry} is adopted and would not run; run `{release}`"));
        }
        if entry.marks().managed_by.as_ref() == Some(manager) {
            report.error(format!("{entry} gives its Jobs to {manager}; remove spec.jobTemplate.spec.managedBy"));
        }
    }
    let jobs = scope.jobs(client, report).await?;
    // A hand-back is rejected while there is a leader. If that is unknown, `release --wait` finds out and says so.
    let is_down = installation.leader(client).await.is_ok_and(|leader| !leader.is_elected());
    let release = if is_down { Lapse::repair_of_job(manager) } else { installation.release_and_wait() };
    report_dependent_jobs(client, &jobs, installation, &release, report).await;
    let finished = jobs.iter().filter(|entry| entry.job.finish.is_some() && entry.is_managed_by(manager));
    for pod in scope.held_pods(client, finished, report).await {
        pod.report(client, installation, report);
    }
    Ok(())
}

async fn check_version(client: &Client, report: &dyn CommandReporter) -> anyhow::Result<()> {
    let info = client.get("/version").await.context("cannot read the API server's version")?;
    let version = info["gitVersion"].as_str().unwrap_or_default();
    match managed_by::release(version) {
        None => report.warning(format!("cannot parse the API server's version {version:?}")),
        Some(release) if release < OLDEST_SUPPORTED => {
            let (major, minor) = OLDEST_SUPPORTED;
            report.error(format!("Kubernetes {version} is not supported; use {major}.{minor} or newer"));
        }
        Some(release) if release < managed_by::STORED_SINCE => report.warning(format!(
            "Kubernetes {version} drops spec.managedBy by default, so the built-in Job controller starts the Pods"
        )),
        Some(_) => report.info(format!("version: Kubernetes {version}")),
    }
    Ok(())
}

/// Reports the CronJobs that have only one of the two adoption marks (the `managed` label and
/// `spec.startingDeadlineSeconds: 0`), and those that have policy annotations but are not adopted.
fn check_marks(client: &Client, cronjobs: &[CronJobRecord], report: &dyn CommandReporter) {
    let adopted = cronjobs.iter().filter(|entry| entry.marks().adoption() == Adoption::Marked).count();
    report.info(format!("CronJobs: {adopted} of {} adopted", cronjobs.len()));
    for entry in cronjobs {
        // The controller's flags are unknown here. With `--cronjob-controller=all` it runs every CronJob without
        // adoption, and 0 is then a valid deadline.
        let may_be_all = adopted == 0 && !entry.history.get().scheduling.marked;
        if may_be_all && entry.marks().adoption() == Adoption::DeadlineOnly && !entry.marks().has_placeholder_deadline()
        {
            report.warning(format!("{entry} runs only with --cronjob-controller=all: its starting deadline is 0"));
        } else if let Some(problem) = entry.marks().adoption().problem() {
            let adopt = client.invocation.own(&format!("adopt {}", entry.arguments()));
            report.error(format!("{entry} is half-adopted. {problem}. `{adopt}` completes the adoption"));
        }
        // With `--cronjob-controller=all`, the controller writes a history to CronJobs that are not adopted.
        let may_be_ours =
            entry.marks().has_placeholder_deadline() || may_be_all && entry.history != StoredHistory::Missing;
        if let Some(policies) = entry.policy_keys().filter(|_| !may_be_ours) {
            report.warning(format!("{entry} is not adopted, and the built-in controller ignores {policies}"));
        }
    }
}

/// Reports the Jobs that need a running controller: those with the run finalizer, and the unfinished Jobs of its Job
/// controller. `release` is the command that frees such a Job, without the CronJob's name.
async fn report_dependent_jobs(
    client: &Client,
    jobs: &[JobEntry],
    installation: &Installation,
    release: &str,
    report: &dyn CommandReporter,
) {
    let job_controller = &installation.job_controller;
    for entry in client.progress.count("Checking Jobs", jobs.iter()) {
        if entry.job.finalizer.is_some() {
            let release = client.invocation.own(&format!("release --all -n {}", entry.job.key.namespace));
            report_finalizer(client, entry, &format!("`{release}` removes it"), report).await;
        }
        if entry.depends_on(job_controller) {
            let namespace = &entry.job.key.namespace;
            let repair = match owner_of(&entry.job) {
                Some(owner) => client.invocation.own(&format!("{release} {} -n {namespace}", owner.name)),
                // Only the Jobs of CronJobs can be handed back.
                None => client.invocation.kubectl(&format!("delete job {} -n {namespace}", entry.job.key.name)),
            };
            report.error(format!("{}; see `{repair}`", text::needs_job_controller(entry, job_controller)));
        }
    }
}

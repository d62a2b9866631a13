//! Reads [`CronJobSnapshot`]s from the API server: CronJobs with their Jobs and calendars, as far as the user's RBAC
//! permissions allow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, bail};
use kube::api::ListParams;
use rustc_hash::FxHashMap;

use crate::api::wire;
use crate::client::{Client, CommandReporter, CommandScope, Purpose, Selection, find_leader, read_calendars};
use crate::model::{ApiFailure, Flavor, JobObject, ObjectKey, Uid, WallTime};
use crate::query::{CronJobRecord, CronJobSnapshot, NamespaceSnapshot, RunBy};

/// With more namespaces than this, one cluster-wide list is cheaper than one list for each.
const MOST_LISTS: usize = 8;

/// Jobs by their namespace and their owner's uid. An owner reference is valid only within its namespace.
type JobsByOwner = FxHashMap<(Arc<str>, Uid), Vec<Arc<JobObject>>>;

/// A [`CommandReporter`] that prints nothing, and only remembers whether something could not be read.
#[derive(Default)]
struct Gaps(AtomicBool);

impl CommandReporter for Gaps {
    fn info(&self, _: String) {}

    fn warning(&self, _: String) {
        self.0.store(true, Ordering::Relaxed);
    }

    fn error(&self, text: String) {
        self.warning(text);
    }
}

/// Reads the selected CronJobs. If one of them has the annotation `pool` or `after`, the other CronJobs of its
/// namespace are read too.
pub(crate) async fn read_snapshots(
    client: &Client,
    scope: &CommandScope,
    selection: &Selection,
    report: &dyn CommandReporter,
) -> anyhow::Result<Vec<CronJobSnapshot>> {
    read_with_neighbours(client, scope, selection, |_| false, report).await
}

/// Like [`read_snapshots`], but also reads the namespace of each CronJob whose dependents are needed.
pub(crate) async fn read_with_neighbours(
    client: &Client,
    scope: &CommandScope,
    selection: &Selection,
    needs_dependents: impl Fn(&CronJobSnapshot) -> bool,
    report: &dyn CommandReporter,
) -> anyhow::Result<Vec<CronJobSnapshot>> {
    let snapshots = read_selected(client, scope, selection, report).await?;
    let related = snapshots.iter().filter(|snapshot| snapshot.is_coordinated() || needs_dependents(snapshot));
    let namespaces: BTreeSet<_> = related.map(|snapshot| Some(snapshot.cronjob.key.namespace.to_string())).collect();
    if namespaces.is_empty() {
        return Ok(snapshots);
    }
    let namespaces = if namespaces.len() > MOST_LISTS { scope.namespaces.clone() } else { Vec::from_iter(namespaces) };
    let gaps = Gaps::default();
    let Ok(all) = read_selected(client, &CommandScope { api: None, namespaces }, &Selection::All, &gaps).await else {
        return Ok(snapshots);
    };
    let neighbours = NamespaceSnapshot::new(all, !gaps.0.into_inner());
    Ok(snapshots.into_iter().map(|snapshot| snapshot.among(&neighbours)).collect())
}

/// Jobs are read after the CronJobs, so that a Job in `status.active` is among them unless it was deleted.
async fn read_selected(
    client: &Client,
    scope: &CommandScope,
    selection: &Selection,
    report: &dyn CommandReporter,
) -> anyhow::Result<Vec<CronJobSnapshot>> {
    let cronjobs = scope.cronjobs(client, selection, Purpose::Query, report).await?;
    let namespaces: BTreeSet<_> = cronjobs.iter().map(|cronjob| &cronjob.key.namespace).collect();
    let is_cluster_wide = scope.namespaces.contains(&None) && namespaces.len() > MOST_LISTS;
    let collection =
        |cronjob: &CronJobRecord| (cronjob.flavor, (!is_cluster_wide).then(|| cronjob.key.namespace.clone()));
    let mut jobs = BTreeMap::new();
    for key in cronjobs.iter().map(collection).collect::<BTreeSet<_>>() {
        match read_jobs(client, key.0, key.1.as_deref(), |text| report.warning(text)).await {
            Ok(by_owner) => drop(jobs.insert(key, by_owner)),
            Err(failure) if failure.code == 403 => report.warning(format!("continuing without Jobs: {failure}")),
            Err(failure) => return Err(failure).context("cannot list Jobs"),
        }
    }
    let calendars = read_calendars(client, &cronjobs, report).await;
    let snapshot = |cronjob: CronJobRecord| CronJobSnapshot {
        jobs: jobs
            .get_mut(&collection(&cronjob))
            .map(|by_owner| by_owner.remove(&(cronjob.key.namespace.clone(), cronjob.uid.clone())).unwrap_or_default()),
        calendar: cronjob.calendar().and_then(|key| calendars.get(&key).cloned()),
        cronjob: Arc::new(cronjob),
        leader: None,
        neighbours: None,
    };
    Ok(cronjobs.into_iter().map(snapshot).collect())
}

/// Sets [`CronJobSnapshot::leader`], if our controller runs any of `snapshots`.
pub(crate) async fn add_leader(
    client: &Client,
    scope: &CommandScope,
    lease: Option<&ObjectKey>,
    now: WallTime,
    snapshots: &mut [CronJobSnapshot],
) -> anyhow::Result<()> {
    if snapshots.iter().any(|snapshot| snapshot.cronjob.controller == RunBy::Ours) {
        let leader = find_leader(client, scope, lease, now).await;
        if let (Some(_), Err(failure)) = (lease, &leader) {
            bail!("--lease: {failure}");
        }
        snapshots.iter_mut().for_each(|snapshot| snapshot.leader = leader.clone().ok());
    }
    Ok(())
}

impl CronJobSnapshot {
    pub(crate) async fn reread_jobs(&mut self, client: &Client) -> Result<(), ApiFailure> {
        let (cronjob, mut jobs) = (&self.cronjob, Vec::new());
        let is_own = |job: &JobObject| job.controller.as_ref().is_some_and(|owner| owner.uid == cronjob.uid);
        let visit = |text: &str| jobs.extend(JobObject::decode(cronjob.flavor, text).ok().filter(is_own).map(Arc::new));
        client
            .list_text(&wire(cronjob.flavor).jobs_path(Some(&cronjob.key.namespace)), &ListParams::default(), visit)
            .await?;
        self.jobs = Some(jobs);
        Ok(())
    }
}

async fn read_jobs(
    client: &Client,
    flavor: Flavor,
    namespace: Option<&str>,
    mut warn: impl FnMut(String),
) -> Result<JobsByOwner, ApiFailure> {
    let mut by_owner = JobsByOwner::default();
    let visit = |text: &str| match JobObject::decode(flavor, text) {
        Ok(job) => {
            if let Some(owner) = &job.controller {
                by_owner.entry((job.key.namespace.clone(), owner.uid.clone())).or_default().push(Arc::new(job));
            }
        }
        Err(error) => warn(error.told()),
    };
    client.list_text(&wire(flavor).jobs_path(namespace), &ListParams::default(), visit).await?;
    Ok(by_owner)
}

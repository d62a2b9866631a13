//! Reads CronJobs with their Jobs and calendars, as far as the user's permissions allow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, bail};
use kube::api::ListParams;
use rustc_hash::FxHashMap;

use super::{Controller, CronJobRecord, Snapshot, Subject};
use crate::api::wire;
use crate::client::{Client, Purpose, Report, Scope, Selection, find_leader, read_calendars};
use crate::model::{ApiFailure, Flavor, JobObject, ObjectKey, Uid, WallTime};

/// With more namespaces, one list of all Jobs is cheaper.
const MOST_LISTS: usize = 8;

/// An owner reference holds only within its namespace.
type JobsByOwner = FxHashMap<(Arc<str>, Uid), Vec<Arc<JobObject>>>;

/// Notes that something could not be read, without a message.
#[derive(Default)]
struct Gaps(AtomicBool);

impl Report for Gaps {
    fn info(&self, _: String) {}

    fn warning(&self, _: String) {
        self.0.store(true, Ordering::Relaxed);
    }

    fn error(&self, text: String) {
        self.warning(text);
    }
}

/// If one of them has `pool` or `after`, the other CronJobs of its namespace are read too.
pub(crate) async fn read_subjects(
    client: &Client,
    scope: &Scope,
    selection: &Selection,
    report: &dyn Report,
) -> anyhow::Result<Vec<Subject>> {
    let subjects = read_selected(client, scope, selection, report).await?;
    let coordinated = subjects.iter().filter(|subject| subject.is_coordinated());
    let namespaces: BTreeSet<_> = coordinated.map(|it| Some(it.cronjob.key.namespace.to_string())).collect();
    if namespaces.is_empty() {
        return Ok(subjects);
    }
    let namespaces = if namespaces.len() > MOST_LISTS { scope.namespaces.clone() } else { Vec::from_iter(namespaces) };
    let gaps = Gaps::default();
    let Ok(all) = read_selected(client, &Scope { api: None, namespaces }, &Selection::All, &gaps).await else {
        return Ok(subjects);
    };
    let snapshot = Snapshot::new(all, !gaps.0.into_inner());
    Ok(subjects.into_iter().map(|subject| subject.among(&snapshot)).collect())
}

/// Jobs are read after the CronJobs, so that a Job in `status.active` is among them unless it was deleted.
async fn read_selected(
    client: &Client,
    scope: &Scope,
    selection: &Selection,
    report: &dyn Report,
) -> anyhow::Result<Vec<Subject>> {
    let cronjobs = scope.cronjobs(client, selection, Purpose::Query, report).await?;
    let namespaces: BTreeSet<_> = cronjobs.iter().map(|cronjob| &cronjob.key.namespace).collect();
    let is_cluster_wide = scope.namespaces.contains(&None) && namespaces.len() > MOST_LISTS;
    let collection = |it: &CronJobRecord| (it.flavor, (!is_cluster_wide).then(|| it.key.namespace.clone()));
    let mut jobs = BTreeMap::new();
    for key in cronjobs.iter().map(collection).collect::<BTreeSet<_>>() {
        match read_jobs(client, key.0, key.1.as_deref(), |text| report.warning(text)).await {
            Ok(by_owner) => drop(jobs.insert(key, by_owner)),
            Err(failure) if failure.code == 403 => report.warning(format!("continuing without Jobs: {failure}")),
            Err(failure) => return Err(failure).context("cannot list Jobs"),
        }
    }
    let calendars = read_calendars(client, &cronjobs, report).await;
    let subject = |cronjob: CronJobRecord| Subject {
        jobs: jobs
            .get_mut(&collection(&cronjob))
            .map(|by_owner| by_owner.remove(&(cronjob.key.namespace.clone(), cronjob.uid.clone())).unwrap_or_default()),
        calendar: cronjob.calendar().and_then(|key| calendars.get(&key).cloned()),
        cronjob: Arc::new(cronjob),
        leader: None,
        neighbours: None,
    };
    Ok(cronjobs.into_iter().map(subject).collect())
}

/// Sets [`Subject::leader`], if our controller runs any of `subjects`.
pub(crate) async fn add_leader(
    client: &Client,
    scope: &Scope,
    lease: Option<&ObjectKey>,
    now: WallTime,
    subjects: &mut [Subject],
) -> anyhow::Result<()> {
    if subjects.iter().any(|subject| subject.cronjob.controller == Controller::Ours) {
        let leader = find_leader(client, scope, lease, now).await;
        if let (Some(_), Err(failure)) = (lease, &leader) {
            bail!("--lease: {failure}");
        }
        subjects.iter_mut().for_each(|subject| subject.leader = leader.clone().ok());
    }
    Ok(())
}

impl Subject {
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

//! Reads CronJobs with their Jobs and calendars, as far as the user's permissions allow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context, bail};
use futures::{StreamExt, stream};
use rustc_hash::FxHashMap;

use super::{Controller, CronJobRecord, JobRecord, Subject};
use crate::api::wire;
use crate::client::{Client, Report, Scope, Selection, encoded, find_leader, read_calendar};
use crate::model::{ApiFailure, Flavor, ObjectKey, Uid, WallTime};

const CONCURRENCY: usize = 8;

/// An owner reference holds only within its namespace.
type JobsByOwner = FxHashMap<(Arc<str>, Uid), Vec<Arc<JobRecord>>>;

/// Sorted by namespace and name. Each name in `selection` must match exactly one CronJob.
async fn read_cronjobs(
    client: &Client,
    scope: &Scope,
    selection: &Selection,
    report: &dyn Report,
) -> anyhow::Result<Vec<Arc<CronJobRecord>>> {
    let flavors = scope.flavors(client).await?;
    let reader = Reader { client, scope, report };
    let mut cronjobs = Vec::new();
    match selection {
        Selection::All => cronjobs = reader.cronjobs(&flavors, None, "").await?,
        Selection::Labels(labels) => cronjobs = reader.cronjobs(&flavors, None, labels).await?,
        Selection::Names(names) => {
            for name in names {
                cronjobs.push(reader.named(&flavors, name).await?);
            }
        }
    }
    cronjobs.sort_by(|one, other| one.key.cmp(&other.key));
    cronjobs.dedup_by(|one, other| one.uid == other.uid);
    Ok(cronjobs)
}

/// Jobs are read after the CronJobs, so that a Job in `status.active` is among them unless it was deleted.
pub(crate) async fn read_subjects(
    client: &Client,
    scope: &Scope,
    selection: &Selection,
    report: &dyn Report,
) -> anyhow::Result<Vec<Subject>> {
    let cronjobs = read_cronjobs(client, scope, selection, report).await?;
    let namespaces: BTreeSet<_> = cronjobs.iter().map(|cronjob| &cronjob.key.namespace).collect();
    let is_cluster_wide = scope.namespaces.contains(&None) && namespaces.len() > CONCURRENCY;
    let collection = |it: &CronJobRecord| (it.flavor, (!is_cluster_wide).then(|| it.key.namespace.clone()));
    let reader = Reader { client, scope, report };
    let mut jobs = BTreeMap::new();
    for key in cronjobs.iter().map(|it| collection(it)).collect::<BTreeSet<_>>() {
        match reader.jobs(key.0, key.1.as_deref()).await {
            Ok(by_owner) => drop(jobs.insert(key, by_owner)),
            Err(failure) if failure.code == 403 => report.warning(format!("continuing without Jobs: {failure}")),
            Err(failure) => return Err(failure).context("cannot list Jobs"),
        }
    }
    let keys: BTreeSet<_> = cronjobs.iter().filter_map(|cronjob| cronjob.calendar()).collect();
    let calendars = stream::iter(keys).map(|key| async move {
        let calendar = read_calendar(client, &key).await;
        let calendar =
            calendar.map_err(|error| report.warning(format!("continuing without the calendar {key}: {error}")));
        (key, calendar.ok().map(Arc::new))
    });
    let calendars: BTreeMap<_, _> = calendars.buffered(CONCURRENCY).collect().await;
    let subject = |cronjob: Arc<CronJobRecord>| Subject {
        jobs: jobs
            .get_mut(&collection(&cronjob))
            .map(|by_owner| by_owner.remove(&(cronjob.key.namespace.clone(), cronjob.uid.clone())).unwrap_or_default()),
        calendar: cronjob.calendar().and_then(|key| calendars.get(&key)?.clone()),
        cronjob,
        leader: None,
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
        let is_own = |job: &JobRecord| job.controller.as_ref().is_some_and(|owner| owner.uid == cronjob.uid);
        let visit = |text: &str| jobs.extend(JobRecord::decode(cronjob.flavor, text).ok().filter(is_own).map(Arc::new));
        client.list_text(&wire(cronjob.flavor).jobs_path(Some(&cronjob.key.namespace)), "", visit).await?;
        self.jobs = Some(jobs);
        Ok(())
    }
}

struct Reader<'a> {
    client: &'a Client,
    scope: &'a Scope,
    report: &'a dyn Report,
}

impl Reader<'_> {
    /// `reference` is a name, or `TYPE/NAME` as kubectl prints it.
    async fn named(&self, flavors: &[Flavor], reference: &str) -> anyhow::Result<Arc<CronJobRecord>> {
        let (kind, name) = reference.split_once('/').unwrap_or(("cronjob", reference));
        let flavors = match &*kind.to_ascii_lowercase() {
            _ if name.is_empty() => bail!("the name of the CronJob is empty"),
            "cronjob" | "cronjobs" | "cj" => flavors,
            "cronjob.batch" | "cronjobs.batch" => &[Flavor::Kubernetes],
            "cronjob.batch.volcano.sh" | "cronjobs.batch.volcano.sh" | "cronvcjob" => &[Flavor::Volcano],
            _ => bail!("{kind:?} is not a CronJob type; write NAME or cronjob/NAME, and give the namespace with -n"),
        };
        match &self.cronjobs(flavors, Some(name), "").await?[..] {
            [] => bail!("CronJob {name:?} not found in {}", self.scope),
            [one] => Ok(one.clone()),
            [one, other, ..] => bail!("{name:?} matches both {one} and {other}; choose with -n or --api"),
        }
    }

    /// Fails if every request is forbidden. A user may have permissions for only one of the APIs.
    async fn cronjobs(
        &self,
        flavors: &[Flavor],
        name: Option<&str>,
        labels: &str,
    ) -> anyhow::Result<Vec<Arc<CronJobRecord>>> {
        let (mut found, mut forbidden, mut is_allowed) = (Vec::new(), Vec::new(), false);
        let fields = name.map(|name| format!("metadata.name={name}")).unwrap_or_default();
        let query = format!("labelSelector={}&fieldSelector={}", encoded(labels), encoded(&fields));
        for &flavor in flavors {
            for namespace in self.scope.namespaces.iter().map(Option::as_deref) {
                let mut visit = |text: &str| {
                    found.extend(
                        CronJobRecord::decode(flavor, text).map(Arc::new).map_err(|it| self.report.error(it.told())),
                    );
                };
                let response = match namespace.zip(name) {
                    Some((namespace, name)) => {
                        let object = self.client.find(&wire(flavor).cronjob_path(namespace, name)).await;
                        object.map(|object| object.iter().for_each(|object| visit(&object.to_string())))
                    }
                    None => self.client.list_text(&wire(flavor).cronjobs_path(namespace), &query, visit).await,
                };
                match response {
                    Ok(()) => is_allowed = true,
                    Err(failure) if failure.code == 403 => forbidden.push(failure),
                    Err(failure) if failure.code == 404 => {
                        bail!("the server has no CronJobs of {}", wire(flavor).api_version)
                    }
                    Err(failure) => return Err(failure).context("cannot read CronJobs"),
                }
            }
        }
        for failure in forbidden.into_iter().filter(|_| name.is_none() || found.is_empty()) {
            anyhow::ensure!(is_allowed, failure);
            self.report.warning(format!("some CronJobs are left out: {failure}"));
        }
        Ok(found)
    }

    async fn jobs(&self, flavor: Flavor, namespace: Option<&str>) -> Result<JobsByOwner, ApiFailure> {
        let mut by_owner = JobsByOwner::default();
        let visit = |text: &str| match JobRecord::decode(flavor, text) {
            Ok(job) => {
                if let Some(owner) = &job.controller {
                    by_owner.entry((job.key.namespace.clone(), owner.uid.clone())).or_default().push(Arc::new(job));
                }
            }
            Err(error) => self.report.warning(error.told()),
        };
        self.client.list_text(&wire(flavor).jobs_path(namespace), "", visit).await?;
        Ok(by_owner)
    }
}

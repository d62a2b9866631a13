//! The requests that read the [`Evidence`] of one CronJob or Job. `many` reads that of a list of CronJobs.

mod many;

use super::pods;
use crate::api::wire;
use crate::client::{Client, collection};
use crate::diagnosis::{PodAttempt, StoredEvent};
use crate::model::{ApiFailure, Flavor, JobObject, Uid, WallTime};
use crate::query::runs::evidence::{is_slow_to_start, may_be_unstarted};
use crate::query::{AsOf, CronJobRecord, CronJobSnapshot, Evidence, RunBy};
use k8s_openapi::api::core::v1 as core;
use kube::api::ListParams;
use std::cmp::Reverse;
use std::sync::Arc;

/// For one CronJob, the Pods of this many Jobs are read.
const MOST_JOBS: usize = 20;
/// How many Jobs one label selector names.
pub(super) const JOBS_PER_LIST: usize = 100;
/// For many CronJobs: how many lists of Pods are requested at a time.
pub(super) const CONCURRENT_LISTS: usize = 8;
const WARNINGS: &str = "type=Warning";
/// Selects the events that say why a Volcano queue does not admit a Job.
const ADMISSIONS: &str = "involvedObject.kind=PodGroup,type=Normal";

/// A list that has failed.
struct FailedList {
    /// `Pods` or `Events`.
    what: &'static str,
    failure: ApiFailure,
}

impl Evidence {
    /// Reads the events of one CronJob, the Pods of its Jobs, and the events that may explain the Jobs that have not
    /// succeeded.
    pub(crate) async fn read(client: &Client, snapshot: &CronJobSnapshot) -> Self {
        let cronjob = &snapshot.cronjob;
        let mut jobs: Vec<_> = snapshot.jobs.iter().flatten().map(|job| &**job).collect();
        jobs.sort_by_key(|job| (job.succeeded, Reverse(job.creation_time)));
        // The oldest unfinished Job is the one that blocks others.
        let oldest = jobs.iter().skip(MOST_JOBS).rfind(|job| job.finish.is_none()).copied();
        jobs.truncate(MOST_JOBS);
        jobs.extend(oldest);
        let mut selectors = vec![format!("involvedObject.uid={}", cronjob.uid)];
        let kinds = ["Job", "Pod"].into_iter().filter(|_| jobs.iter().any(|job| !job.succeeded));
        selectors.extend(kinds.map(|kind| format!("involvedObject.kind={kind},{WARNINGS}")));
        selectors.extend(jobs.iter().any(|job| job.is_queued()).then(|| ADMISSIONS.to_owned()));
        Self::list(client, cronjob.flavor, &cronjob.key.namespace, &jobs, &selectors).await
    }

    /// Reads the Pods of one Job, and all events about the Job, about the Pod that failed and about its newest Pods.
    pub(crate) async fn read_job(client: &Client, cronjob: &CronJobRecord, job: &JobObject, now: WallTime) -> Self {
        const MOST_PODS: usize = 6;
        let flavor = cronjob.flavor;
        let namespace = &job.key.namespace;
        let about = |uid: &Uid| format!("involvedObject.uid={uid}");
        let own = [about(&job.uid)].into_iter().chain(job.is_queued().then(|| StoredEvent::about_pod_group_of(job)));
        let mut evidence = Self::list(client, flavor, namespace, &[job], &Vec::from_iter(own)).await;
        let culprit = evidence.findings(job, now).pod;
        let others = evidence.attempts(job).iter().rev().filter(|pod| Some(*pod) != culprit.as_ref());
        let pods: Vec<_> = culprit.iter().chain(others).take(MOST_PODS).map(|pod| about(&pod.uid)).collect();
        evidence.absorb(Self::list(client, flavor, namespace, &[], &pods).await);
        evidence
    }

    /// If a run of `snapshot` is late, reads the other Jobs, which show whether it waits in a queue. It reads those of
    /// all namespaces if the user may, and otherwise those of the CronJob's.
    pub(crate) async fn read_queues(&self, client: &Client, snapshot: &CronJobSnapshot, as_of: AsOf) {
        let is_unstarted = |job: &JobObject| job.start_time.is_none() && is_slow_to_start(job, as_of.now);
        let cronjob = &snapshot.cronjob;
        let has_unstarted_job = snapshot.jobs.iter().flatten().any(|job| is_unstarted(job));
        if cronjob.controller == RunBy::Ours || !has_unstarted_job && !snapshot.may_be_rejected(as_of) {
            return;
        }
        let visit = |text: &str| {
            JobObject::decode(cronjob.flavor, text).iter().for_each(|job| self.queues.add_job(cronjob.flavor, job))
        };
        for namespace in [None, Some(&*cronjob.key.namespace)] {
            let path = wire(cronjob.flavor).jobs_path(namespace);
            if client.list_text(&path, &ListParams::default(), visit).await.is_ok() {
                return;
            }
        }
    }

    /// Like [`Self::try_list`], with a message for each list that has failed.
    async fn list(client: &Client, flavor: Flavor, namespace: &str, jobs: &[&JobObject], events: &[String]) -> Self {
        let (mut evidence, failed) = Self::try_list(client, flavor, namespace, jobs, events).await;
        for FailedList { what, failure } in failed {
            evidence.failures.push(format!("{what} could not be read: {failure}"));
        }
        evidence
    }

    /// Lists the Pods of `jobs`, and the events that match each field selector in `events`.
    async fn try_list(
        client: &Client,
        flavor: Flavor,
        namespace: &str,
        jobs: &[&JobObject],
        events: &[String],
    ) -> (Self, Vec<FailedList>) {
        let (events, pods) =
            futures::join!(read_events(client, namespace, events), Self::of_pods(client, flavor, jobs));
        let (mut evidence, mut failed) = (Self::default(), Vec::new());
        match events {
            Ok(events) => evidence.add_events(events),
            Err(failure) => failed.push(FailedList { what: "Events", failure }),
        }
        match pods {
            Ok(pods) => evidence.absorb(pods),
            Err(failure) => failed.push(FailedList { what: "Pods", failure }),
        }
        (evidence, failed)
    }

    /// Lists the Pods of `jobs`, which must share a namespace.
    pub(super) async fn of_pods(client: &Client, flavor: Flavor, jobs: &[&JobObject]) -> Result<Self, ApiFailure> {
        let mut pods = Vec::new();
        pods::list(client, flavor, jobs, |text| pods.extend(PodAttempt::decode(text, &client.mask).map(Arc::new)))
            .await?;
        let mut evidence = Self::default();
        for job in jobs {
            evidence.add_pods(&job.uid, pods.iter().filter(|pod| pod.job_uid == job.uid).cloned().collect());
        }
        Ok(evidence)
    }

    /// Adds the Pods of the Jobs without a ready Pod that [`Evidence::read`] has left out, so that one command can name
    /// a whole pile.
    pub(crate) async fn read_pods_of_pile(&mut self, client: &Client, snapshot: &CronJobSnapshot) {
        let jobs = snapshot.jobs.iter().flatten().map(|job| &**job);
        let unread: Vec<&JobObject> = jobs.filter(|job| may_be_unstarted(job) && !self.knows_pods_of(job)).collect();
        for jobs in unread.chunks(JOBS_PER_LIST) {
            // The first read has already noted that Pods cannot be read.
            let Ok(read) = Self::of_pods(client, snapshot.cronjob.flavor, jobs).await else { return };
            for job in jobs {
                self.add_pods(&job.uid, read.attempts(job).to_vec());
            }
        }
    }
}

async fn read_events(
    client: &Client,
    namespace: &str,
    selectors: &[String],
) -> Result<Vec<Arc<StoredEvent>>, ApiFailure> {
    let (path, mut events) = (collection::<core::Event>(Some(namespace)), Vec::new());
    for selector in selectors {
        let visit = |text: &str| events.extend(StoredEvent::decode(text, &client.mask).map(Arc::new));
        client.list_text(&path, &ListParams::default().fields(selector), visit).await?;
    }
    Ok(events)
}

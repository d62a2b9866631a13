//! Reads the [`Evidence`] for a list of CronJobs, with a bounded number of requests. What stays unread gets one message
//! for each reason, however many namespaces it affects.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, stream};

use super::{ADMISSIONS, CONCURRENT_LISTS, FailedList, JOBS_PER_LIST, WARNINGS};
use crate::client::Client;
use crate::model::{ApiFailure, Flavor, JobObject, JobState};
use crate::query::{AsOf, CronJobSnapshot, Evidence};

/// How many batches are read. Most namespaces need one.
const MOST_BATCHES: usize = 200;

/// The Pods of some Jobs of one namespace. The first batch of a namespace also has its events.
struct Batch<'a> {
    flavor: Flavor,
    namespace: &'a str,
    jobs: Vec<&'a JobObject>,
    /// The field selector of each list of events.
    events: Vec<String>,
}

impl Batch<'_> {
    fn lists(&self) -> usize {
        usize::from(!self.jobs.is_empty()) + self.events.len()
    }
}

/// The Jobs of one API and namespace whose Pods are wanted.
#[derive(Default)]
struct Wanted<'a> {
    jobs: Vec<&'a JobObject>,
    /// Whether a CronJob there shows a problem or a delay even without Pods.
    has_symptom: bool,
}

/// The batches that could change the summaries of `snapshots`. The namespaces that seem healthy come last, so that they
/// displace no cause of a known problem.
fn batches(snapshots: &[CronJobSnapshot], as_of: AsOf) -> Vec<Batch<'_>> {
    let mut by_namespace = BTreeMap::<_, Wanted<'_>>::new();
    for snapshot in snapshots {
        let has_symptom = snapshot.needs_evidence(as_of);
        let jobs =
            Vec::from_iter(snapshot.unexplained_jobs(as_of.now).chain(snapshot.possibly_crashing_jobs(as_of.now)));
        if has_symptom || !jobs.is_empty() {
            let wanted = by_namespace.entry((snapshot.cronjob.flavor, &*snapshot.cronjob.key.namespace)).or_default();
            wanted.jobs.extend(jobs);
            wanted.has_symptom |= has_symptom;
        }
    }
    let mut by_namespace = Vec::from_iter(by_namespace);
    by_namespace.sort_by_key(|(_, wanted)| !wanted.has_symptom);

    let mut batches = Vec::new();
    for ((flavor, namespace), Wanted { jobs, .. }) in by_namespace {
        let mut events = vec![WARNINGS.to_owned()];
        if jobs.iter().any(|job| job.is_queued()) {
            events.push(ADMISSIONS.to_owned());
        }
        let mut chunks = jobs.chunks(JOBS_PER_LIST).map(<[_]>::to_vec);
        batches.push(Batch { flavor, namespace, jobs: chunks.next().unwrap_or_default(), events });
        batches.extend(chunks.map(|jobs| Batch { flavor, namespace, jobs, events: Vec::new() }));
    }
    batches
}

impl Evidence {
    /// Reads only the Pods and events that could change the summaries of `snapshots`.
    pub(crate) async fn read_many(client: &Client, snapshots: &[CronJobSnapshot], as_of: AsOf) -> Self {
        let mut batches = batches(snapshots, as_of);
        let skipped = batches.split_off(batches.len().min(MOST_BATCHES));
        let mut gaps = Gaps { skipped: skipped.iter().map(|batch| batch.namespace).collect(), failed: BTreeMap::new() };
        let mut reads = Vec::new();
        for Batch { flavor, namespace, jobs, events } in &batches {
            reads.push(async move { (*namespace, Self::try_list(client, *flavor, namespace, jobs, events).await) });
        }

        let mut evidence = Self { lists: batches.iter().map(Batch::lists).sum(), ..Self::default() };
        for job in batches.iter().flat_map(|batch| &batch.jobs) {
            if job.state() != Some(JobState::Running) {
                evidence.unready_jobs.insert(job.uid.clone());
            }
        }
        evidence.add_queues(snapshots);
        let step = client.progress.step("Reading Pods and events", Some(reads.len()));
        let mut parts = stream::iter(reads).buffered(CONCURRENT_LISTS);
        while let Some((namespace, (part, failed))) = parts.next().await {
            step.advance(1);
            evidence.absorb(part);
            for list in failed {
                gaps.on_failure(namespace, list);
            }
        }
        let namespaces = BTreeSet::from_iter(snapshots.iter().map(|snapshot| &snapshot.cronjob.key.namespace));
        evidence.failures = gaps.messages(namespaces.len());
        evidence
    }
}

/// What was not read.
struct Gaps<'a> {
    /// The namespaces of the batches beyond [`MOST_BATCHES`].
    skipped: BTreeSet<&'a str>,
    /// For Pods and for events: the first failure, and the namespaces in which a list has failed.
    failed: BTreeMap<&'static str, (ApiFailure, BTreeSet<&'a str>)>,
}

impl<'a> Gaps<'a> {
    fn on_failure(&mut self, namespace: &'a str, FailedList { what, failure }: FailedList) {
        let (_, namespaces) = self.failed.entry(what).or_insert((failure, BTreeSet::new()));
        namespaces.insert(namespace);
    }

    /// The messages for a list of CronJobs from this many namespaces.
    fn messages(&self, listed_namespaces: usize) -> Vec<String> {
        let advice = if listed_namespaces > 1 { " Use -n to choose fewer namespaces." } else { "" };
        let mut messages = Vec::new();
        if !self.skipped.is_empty() {
            let place = describe(&self.skipped);
            messages
                .push(format!("Pods and events were not read in {place}, because too many runs need them.{advice}"));
        }
        for (what, (failure, namespaces)) in &self.failed {
            messages.push(format!("{what} could not be read in {} ({failure}).{advice}", describe(namespaces)));
        }
        messages
    }
}

fn describe(namespaces: &BTreeSet<&str>) -> String {
    match namespaces.first() {
        Some(only) if namespaces.len() == 1 => format!("namespace {only}"),
        _ => format!("{} namespaces", namespaces.len()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::diagnosis::PodAttempt;
    use crate::model::{FailureKind, WallTime};
    use crate::query::CronJobRecord;
    use crate::schedule::Zone;

    #[test]
    fn a_volcano_job_that_seems_healthy_does_not_displace_one_that_has_failed() {
        let snapshot = |(namespace, phase)| {
            let metadata = json!({"namespace": namespace, "name": "c", "creationTimestamp": "2026-03-01T08:00:00Z"});
            let cronjob = json!({"metadata": metadata, "spec": {"schedule": "0 7 * * *"}}).to_string();
            let job = json!({"metadata": metadata, "status": {"state": {"phase": phase}}}).to_string();
            let cronjob = Arc::new(CronJobRecord::decode(Flavor::Volcano, &cronjob).unwrap());
            let jobs = Some(vec![Arc::new(JobObject::decode(Flavor::Volcano, &job).unwrap())]);
            CronJobSnapshot { cronjob, jobs, calendar: None, leader: None, neighbours: None }
        };
        let snapshots = [("a", "Running"), ("b", "Completed"), ("c", "Failed")].map(snapshot);
        let as_of = AsOf { now: "2026-03-01T09:00:00Z".parse().unwrap(), local: Zone::UTC };
        assert_eq!(Vec::from_iter(batches(&snapshots, as_of).iter().map(|batch| batch.namespace)), ["c", "a"]);
    }

    #[test]
    fn the_obstacle_of_an_earlier_read_ends_once_the_job_has_a_ready_pod() {
        let job = |ready: u32| {
            let job = json!({"metadata": {"uid": "job"}, "status": {"active": 1, "ready": ready}});
            JobObject::decode(Flavor::Kubernetes, &job.to_string()).unwrap()
        };
        let container = json!({"name": "main", "state": {"waiting": {"reason": "ErrImagePull"}}});
        let pod = json!({"status": {"phase": "Pending", "containerStatuses": [container]}});
        let pod = PodAttempt::decode(&pod.to_string(), &Default::default()).unwrap();
        let mut evidence = Evidence::default();
        evidence.add_pods(&job(0).uid, vec![Arc::new(pod)]);
        evidence.unready_jobs.insert(job(0).uid.clone());

        let cause = |job: &JobObject| evidence.findings(job, WallTime::UNIX_EPOCH).cause.map(|cause| cause.kind);
        assert_eq!((cause(&job(0)), cause(&job(1))), (Some(FailureKind::ImagePull), None));
    }
}

//! Events and Pods. They add detail, and no answer depends on their being there.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::TimeDelta;
use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1 as core;
use kube::api::ListParams;
use rustc_hash::FxHashMap;

use super::details::OutdatedJobs;
use super::{AsOf, Controller, CronJobRecord, Subject, pods};
use crate::client::{Client, collection};
use crate::diagnosis::{Attempt, Event, Findings, LogEnd, diagnose};
use crate::model::{ApiFailure, Finish, Flavor, JobObject, JobState, Policy, Uid, WallTime};

/// The newest Jobs of one CronJob whose Pods are read.
const MOST_JOBS: usize = 20;
/// The Jobs in one label selector.
const JOBS_PER_LIST: usize = 100;
/// For many CronJobs: how many selectors are listed, and how many at a time.
const MOST_LISTS: usize = 200;
const CONCURRENT_LISTS: usize = 8;
/// Most Pods are ready by then, so a list during a burst reads few.
const READY_WITHIN: TimeDelta = TimeDelta::seconds(10);
const WARNINGS: &str = "type=Warning";
const ADMISSIONS: &str = "involvedObject.kind=PodGroup,type=Normal";

#[derive(Debug, Default)]
pub(crate) struct Evidence {
    /// By the object that they are about, newest first.
    events: FxHashMap<Uid, Vec<Arc<Event>>>,
    /// By Job, oldest first. A Job has an entry if its Pods could be read.
    pods: FxHashMap<Uid, Vec<Arc<Attempt>>>,
    /// At most one for each Job.
    pub(crate) logs: Vec<LogEnd>,
    pub(super) outdated_jobs: Option<OutdatedJobs>,
    /// What could not be read.
    pub(crate) failures: Vec<String>,
}

impl Evidence {
    /// The events of `subject`, the Pods of its Jobs, and the events that may explain those that have not succeeded.
    pub(crate) async fn read(client: &Client, subject: &Subject) -> Self {
        let cronjob = &subject.cronjob;
        let mut jobs: Vec<_> = subject.jobs.iter().flatten().map(|job| &**job).collect();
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

    /// The Pods of one Job, and all events about it, the Pod that failed and its newest Pods.
    pub(crate) async fn read_job(client: &Client, cronjob: &CronJobRecord, job: &JobObject, now: WallTime) -> Self {
        const MOST_PODS: usize = 6;
        let (flavor, namespace, about) =
            (cronjob.flavor, &job.key.namespace, |uid: &Uid| format!("involvedObject.uid={uid}"));
        let own = [about(&job.uid)].into_iter().chain(job.is_queued().then(|| Event::about_pod_group_of(job)));
        let mut evidence = Self::list(client, flavor, namespace, &[job], &Vec::from_iter(own)).await;
        let culprit = evidence.findings(job, now).pod;
        let others = evidence.attempts(job).iter().rev().filter(|pod| Some(*pod) != culprit.as_ref());
        let pods: Vec<_> = culprit.iter().chain(others).take(MOST_PODS).map(|pod| about(&pod.uid)).collect();
        evidence.absorb(Self::list(client, flavor, namespace, &[], &pods).await);
        evidence
    }

    /// What the summaries of `subjects` lack.
    pub(crate) async fn read_many(client: &Client, subjects: &[Subject], as_of: AsOf) -> Self {
        let mut by_namespace = BTreeMap::<_, Vec<_>>::new();
        for subject in subjects.iter().filter(|subject| subject.needs_evidence(as_of)) {
            let jobs = by_namespace.entry((subject.cronjob.flavor, &*subject.cronjob.key.namespace)).or_default();
            jobs.extend(subject.unexplained_jobs(as_of.now));
        }
        let mut lists = Vec::new();
        for ((flavor, namespace), jobs) in &by_namespace {
            let list =
                |jobs, events: Vec<String>| async move { Self::list(client, *flavor, namespace, jobs, &events).await };
            let mut events = vec![WARNINGS.to_owned()];
            if jobs.iter().any(|job| job.is_queued()) {
                events.push(ADMISSIONS.to_owned());
            }
            let mut batches = jobs.chunks(JOBS_PER_LIST);
            lists.push(list(batches.next().unwrap_or_default(), events));
            lists.extend(batches.map(|batch| list(batch, Vec::new())));
        }
        let mut evidence = Self::default();
        if lists.len() > MOST_LISTS {
            lists.truncate(MOST_LISTS);
            evidence.failures.push("Some Pods and events were not read, because too many runs need them".to_owned());
        }
        let mut parts = stream::iter(lists).buffered(CONCURRENT_LISTS);
        while let Some(part) = parts.next().await {
            evidence.absorb(part);
        }
        evidence
    }

    async fn list(client: &Client, flavor: Flavor, namespace: &str, jobs: &[&JobObject], events: &[String]) -> Self {
        let mut pods = Vec::new();
        let visit = |text: &str| pods.extend(Attempt::decode(text).map(Arc::new));
        let (events, listed) =
            futures::join!(read_events(client, namespace, events), pods::list(client, flavor, jobs, visit));
        let failures = [("Events", events.as_ref().err()), ("Pods", listed.as_ref().err())].into_iter();
        let failures = failures.filter_map(|(what, failure)| Some(format!("{what} could not be read: {}", failure?)));
        let mut evidence = Self { failures: failures.collect(), ..Self::default() };
        for job in jobs.iter().filter(|_| listed.is_ok()) {
            evidence.add_pods(&job.uid, pods.iter().filter(|pod| pod.job == job.uid).cloned().collect());
        }
        evidence.add_events(events.unwrap_or_default());
        evidence
    }

    fn absorb(&mut self, other: Self) {
        self.pods.extend(other.pods);
        self.events.extend(other.events);
        self.failures.extend(other.failures);
        self.failures.dedup();
    }

    pub(crate) fn add_pods(&mut self, job: &Uid, mut pods: Vec<Arc<Attempt>>) {
        pods.sort_by_key(|pod| pod.created);
        self.pods.insert(job.clone(), pods);
    }

    pub(crate) fn add_events(&mut self, mut events: Vec<Arc<Event>>) {
        events.sort_by_key(|event| Reverse(event.last));
        events.into_iter().for_each(|event| self.events.entry(event.object.clone()).or_default().push(event));
    }

    pub(crate) fn events<'a>(&'a self, object: &'a Uid, reason: &'a str) -> impl Iterator<Item = &'a Event> {
        self.events.get(object).into_iter().flatten().map(|event| &**event).filter(move |event| event.reason == reason)
    }

    /// The events of `job` and of its Pods, newest first.
    pub(crate) fn events_of(&self, job: &JobObject) -> Vec<Arc<Event>> {
        let objects = self.attempts(job).iter().map(|pod| &pod.uid).chain([&job.uid]);
        let mut events: Vec<_> = objects.filter_map(|uid| self.events.get(uid)).flatten().cloned().collect();
        events.sort_by_key(|event| Reverse(event.last));
        events
    }

    /// The Pods of `job`, oldest first.
    pub(crate) fn attempts(&self, job: &JobObject) -> &[Arc<Attempt>] {
        self.pods.get(&job.uid).map_or(&[], Vec::as_slice)
    }

    pub(super) fn knows_pods_of(&self, job: &JobObject) -> bool {
        self.pods.contains_key(&job.uid)
    }

    pub(crate) fn findings(&self, job: &JobObject, now: WallTime) -> Findings {
        diagnose(job, self.attempts(job), &self.events_of(job), now)
    }

    /// An event that says why the unfinished `job` stays, although nothing is wrong with its Pods.
    pub(super) fn note_on<'a>(&'a self, job: &'a JobObject) -> Option<&'a Event> {
        let queued = self.events(&job.uid, "PodGroupPending").filter(|_| self.attempts(job).is_empty());
        self.events(&job.uid, "FailedRemoveFinalizer").chain(queued).next().filter(|_| job.finish.is_none())
    }
}

impl Subject {
    /// Whether Pods or events could change its summary.
    pub(crate) fn needs_evidence(&self, as_of: AsOf) -> bool {
        self.unexplained_jobs(as_of.now).next().is_some() || self.may_be_rejected(as_of)
    }

    /// Whether another controller has not started a due run of this CronJob. We write no history in that state, so
    /// only an event can say that the Job was rejected.
    fn may_be_rejected(&self, as_of: AsOf) -> bool {
        let cronjob = &self.cronjob;
        let is_forbidden = cronjob.spec.policy == Policy::Forbid && !cronjob.status.active.is_empty();
        if cronjob.controller == Controller::Ours || cronjob.spec.suspend || is_forbidden {
            return false;
        }
        let plan = self.plan(as_of);
        let Ok(agenda) = plan.agenda() else { return false };
        let oldest_due = agenda.pending_times(None).next();
        oldest_due.is_some_and(|due| due + READY_WITHIN <= as_of.now)
    }

    /// The oldest Job that may be stuck and the last one that finished, if the history does not say what is wrong.
    fn unexplained_jobs(&self, now: WallTime) -> impl Iterator<Item = &JobObject> {
        let (history, jobs) = (self.cronjob.history.get(), || self.jobs.iter().flatten().map(|job| &**job));
        let is_slow = |job: &&JobObject| {
            (job.is_queued() || matches!(job.state(), Some(JobState::NoPod | JobState::NotReady | JobState::Aborted)))
                && job.creation_time.is_some_and(|created| created + READY_WITHIN <= now)
        };
        let is_stored = |job: &&JobObject| history.stuck(&job.key.name).is_some_and(|it| it.cause.is_some());
        let slow = jobs().filter(is_slow).min_by_key(|job| job.creation_time).filter(|job| !is_stored(job));
        let last = jobs().filter(|job| job.finish.is_some()).max_by_key(|job| job.creation_time);
        let failed = last.filter(|job| {
            let stored = history.scheduled().find(|run| Some(run.at) == job.scheduled_time);
            job.finish != Some(Finish::Complete)
                && !stored.and_then(|run| run.cause.as_ref()).is_some_and(|it| it.is_specific())
        });
        slow.into_iter().chain(failed)
    }
}

async fn read_events(client: &Client, namespace: &str, selectors: &[String]) -> Result<Vec<Arc<Event>>, ApiFailure> {
    let (path, mut events) = (collection::<core::Event>(Some(namespace)), Vec::new());
    for selector in selectors {
        let visit = |text: &str| events.extend(Event::decode(text).map(Arc::new));
        client.list_text(&path, &ListParams::default().fields(selector), visit).await?;
    }
    Ok(events)
}

//! [`Evidence`]: the Pods, events and logs that explain a CronJob's runs, and the requests that read them. They only
//! add detail, so every query also works if they cannot be read.

mod many;

use std::cmp::Reverse;
use std::sync::Arc;

use chrono::TimeDelta;
use k8s_openapi::api::core::v1 as core;
use kube::api::ListParams;
use rustc_hash::{FxHashMap, FxHashSet};

use super::details::OutdatedJobs;
use super::{AsOf, Controller, CronJobRecord, CronJobSnapshot, pods, recorded};
use crate::api::wire;
use crate::client::{Client, collection};
use crate::diagnosis::{JobFindings, LogEnd, PodAttempt, StoredEvent, diagnose};
use crate::health::{Queues, STRANDED_AFTER};
use crate::model::{ApiFailure, Finish, Flavor, Health, JobObject, JobState, Policy, Uid, WallTime};

/// For one CronJob, the Pods of this many Jobs are read.
const MOST_JOBS: usize = 20;
/// How many Jobs one label selector names.
pub(super) const JOBS_PER_LIST: usize = 100;
/// For many CronJobs: how many lists of Pods are requested at a time.
pub(super) const CONCURRENT_LISTS: usize = 8;
/// Most Pods are ready within this time. Younger Jobs are not examined, so that few Pods are read during a burst.
const READY_WITHIN: TimeDelta = TimeDelta::seconds(10);
const WARNINGS: &str = "type=Warning";
/// Selects the events that say why a Volcano queue does not admit a Job.
const ADMISSIONS: &str = "involvedObject.kind=PodGroup,type=Normal";

/// A list that has failed.
struct FailedList {
    /// `Pods` or `Events`.
    what: &'static str,
    failure: ApiFailure,
}

#[derive(Debug, Default)]
pub(crate) struct Evidence {
    /// The events by the uid of their involved object, newest first.
    events: FxHashMap<Uid, Vec<Arc<StoredEvent>>>,
    /// The Pods by the uid of their Job, oldest first. A Job has an entry if its Pods could be read.
    pods: FxHashMap<Uid, Vec<Arc<PodAttempt>>>,
    /// Those of the Jobs in `pods` that had no ready Pod, if the evidence may be kept for minutes.
    unready_jobs: FxHashSet<Uid>,
    /// At most one for each Job.
    pub(crate) logs: Vec<LogEnd>,
    pub(super) outdated_jobs: Option<OutdatedJobs>,
    /// The Jobs that this process's Job controller runs. It is `None` in a command, which cannot know.
    pub(crate) jobs_run_by_us: Option<FxHashSet<Uid>>,
    /// How far the other controllers have got, as far as that is known.
    pub(crate) queues: Arc<Queues>,
    /// Messages about what could not be read.
    pub(crate) failures: Vec<String>,
    /// How many lists [`Self::read_many`] has requested.
    pub(crate) lists: usize,
}

impl Evidence {
    pub(crate) fn with_queues(queues: Arc<Queues>) -> Self {
        let (events, pods, unready_jobs, logs, failures) = Default::default();
        Self { events, pods, unready_jobs, logs, outdated_jobs: None, jobs_run_by_us: None, queues, failures, lists: 0 }
    }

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

    /// Notes how far the other controllers have got with the Jobs of `snapshots`.
    pub(crate) fn add_queues(&self, snapshots: &[CronJobSnapshot]) {
        for snapshot in snapshots {
            snapshot.jobs.iter().flatten().for_each(|job| self.queues.add_job(snapshot.cronjob.flavor, job));
        }
    }

    /// If a run of `snapshot` is late, reads the other Jobs, which show whether it waits in a queue. It reads those of
    /// all namespaces if the user may, and otherwise those of the CronJob's.
    pub(crate) async fn read_queues(&self, client: &Client, snapshot: &CronJobSnapshot, as_of: AsOf) {
        let is_unstarted = |job: &JobObject| job.start_time.is_none() && is_slow_to_start(job, as_of.now);
        let cronjob = &snapshot.cronjob;
        let has_unstarted_job = snapshot.jobs.iter().flatten().any(|job| is_unstarted(job));
        if cronjob.controller == Controller::Ours || !has_unstarted_job && !snapshot.may_be_rejected(as_of) {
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
            evidence.add_pods(&job.uid, pods.iter().filter(|pod| pod.job == job.uid).cloned().collect());
        }
        Ok(evidence)
    }

    fn absorb(&mut self, other: Self) {
        self.pods.extend(other.pods);
        self.events.extend(other.events);
        self.failures.extend(other.failures);
        self.failures.dedup();
    }

    pub(crate) fn add_pods(&mut self, job: &Uid, mut pods: Vec<Arc<PodAttempt>>) {
        pods.sort_by_key(|pod| pod.created);
        self.pods.insert(job.clone(), pods);
    }

    pub(crate) fn add_events(&mut self, mut events: Vec<Arc<StoredEvent>>) {
        events.sort_by_key(|event| Reverse(event.last));
        for event in events {
            self.events.entry(event.object.clone()).or_default().push(event);
        }
    }

    pub(crate) fn events<'a>(&'a self, object: &'a Uid, reason: &'a str) -> impl Iterator<Item = &'a StoredEvent> {
        self.events.get(object).into_iter().flatten().map(|event| &**event).filter(move |event| event.reason == reason)
    }

    /// The events of `job` and of its Pods, newest first.
    pub(crate) fn events_of(&self, job: &JobObject) -> Vec<Arc<StoredEvent>> {
        let objects = self.attempts(job).iter().map(|pod| &pod.uid).chain([&job.uid]);
        let mut events: Vec<_> = objects.filter_map(|uid| self.events.get(uid)).flatten().cloned().collect();
        events.sort_by_key(|event| Reverse(event.last));
        events
    }

    /// The Pods of `job`, oldest first.
    pub(crate) fn attempts(&self, job: &JobObject) -> &[Arc<PodAttempt>] {
        self.pods_of(job).unwrap_or_default()
    }

    /// `None` if they were not read, or if the Job has since got past what kept them from being ready.
    fn pods_of(&self, job: &JobObject) -> Option<&[Arc<PodAttempt>]> {
        if job.state() == Some(JobState::Running) && self.unready_jobs.contains(&job.uid) {
            return None;
        }
        self.pods.get(&job.uid).map(Vec::as_slice)
    }

    /// Whether the Pods of `job` have been read.
    pub(super) fn knows_pods_of(&self, job: &JobObject) -> bool {
        self.pods_of(job).is_some()
    }

    /// Whether `job` is known to have no Pods.
    pub(super) fn has_no_pods(&self, job: &JobObject) -> bool {
        self.knows_pods_of(job) && self.attempts(job).is_empty()
    }

    pub(super) fn has_started_pod(&self, job: &JobObject) -> bool {
        self.attempts(job).iter().any(|pod| pod.started.is_some())
    }

    pub(crate) fn findings(&self, job: &JobObject, now: WallTime) -> JobFindings {
        diagnose(job, self.attempts(job), &self.events_of(job), now)
    }

    /// An event that says why `job` does not finish although nothing is wrong with its Pods.
    pub(super) fn note_on<'a>(&'a self, job: &'a JobObject) -> Option<&'a StoredEvent> {
        if job.finish.is_some() {
            return None;
        }
        if let Some(event) = self.events(&job.uid, "FailedRemoveFinalizer").next() {
            return Some(event);
        }
        if self.attempts(job).is_empty() { self.events(&job.uid, "PodGroupPending").next() } else { None }
    }
}

impl CronJobSnapshot {
    /// Whether it shows a problem or a delay that Pods or events could explain.
    pub(crate) fn needs_evidence(&self, as_of: AsOf) -> bool {
        self.unexplained_jobs(as_of.now).next().is_some() || self.may_be_rejected(as_of)
    }

    /// Whether another controller has not started a due run of this CronJob. This controller writes no history in that
    /// state, so only an event can show that the API server rejected the Job.
    fn may_be_rejected(&self, as_of: AsOf) -> bool {
        let cronjob = &self.cronjob;
        let is_forbidden = cronjob.spec.policy == Policy::Forbid && !cronjob.status.active.is_empty();
        if cronjob.controller == Controller::Ours || cronjob.spec.suspend || is_forbidden {
            return false;
        }
        let plan = self.plan(as_of);
        let Ok(pending_runs) = plan.stored_pending_runs() else { return false };
        let oldest_due = pending_runs.pending_times(None).next();
        oldest_due.is_some_and(|due| due + READY_WITHIN <= as_of.now)
    }

    /// The Jobs whose Pods may show a cause that the run history lacks.
    fn unexplained_jobs(&self, now: WallTime) -> impl Iterator<Item = &JobObject> {
        let slow = self.unexplained_slow_job(now);
        let stranded = self.possibly_stranded_job(now).filter(|job| slow.is_none_or(|slow| slow.uid != job.uid));
        // `trigger --failed` needs the cause of the scheduled run, whatever has run by hand since.
        let scheduled = self.unexplained_failed_job(|job| job.scheduled_time.is_some());
        let manual = self.unexplained_failed_job(|_| true).filter(|job| job.scheduled_time.is_none());
        let unproven =
            self.formerly_stuck_job().filter(|job| slow.iter().chain(&stranded).all(|other| other.uid != job.uid));
        [slow, stranded, unproven, scheduled, manual].into_iter().flatten()
    }

    /// The Job that the open incident is about, if it is no longer stuck. Only its Pods show whether it has recovered.
    fn formerly_stuck_job(&self) -> Option<&JobObject> {
        let incident = self.cronjob.history.get().incident();
        let problem = incident.problem.as_ref()?;
        if problem.ended.is_some() || problem.health != Health::Blocked || incident.stuck.is_some() {
            return None;
        }
        let mut unfinished = self.jobs.iter().flatten().map(|job| &**job).filter(|job| job.finish.is_none());
        unfinished.find(|job| recorded::identity(&self.cronjob, job, problem.run.at).1 == problem.run.at)
    }

    /// The Jobs that count as running even while their containers crash, which only their Pods show.
    fn possibly_crashing_jobs(&self, now: WallTime) -> impl Iterator<Item = &JobObject> {
        let jobs = self.jobs.iter().flatten().map(|job| &**job);
        jobs.filter(move |job| {
            job.can_crash_for_ever() && job.state() == Some(JobState::Running) && is_past_start(job, now)
        })
    }

    /// What a command assumes: the controller that runs a CronJob also runs its Jobs, or else stores them as stuck.
    pub(super) fn seems_run_by_us(&self, job: &JobObject) -> bool {
        self.cronjob.controller == Controller::Ours && self.cronjob.history.get().stuck(&job.key.name).is_none()
    }

    /// The oldest Job whose Pods may show that no controller runs it.
    fn possibly_stranded_job(&self, now: WallTime) -> Option<&JobObject> {
        let jobs = self.jobs.iter().flatten().filter(|job| job.managed_by().is_some() && !self.seems_run_by_us(job));
        let oldest: &JobObject = jobs.min_by_key(|job| job.creation_time)?;
        (now - oldest.creation_time? >= STRANDED_AFTER).then_some(oldest)
    }

    /// The oldest Job that may be stuck, unless the history has its cause.
    fn unexplained_slow_job(&self, now: WallTime) -> Option<&JobObject> {
        let slow = self.jobs.iter().flatten().filter(|job| is_slow_to_start(job, now));
        let oldest: &JobObject = slow.min_by_key(|job| job.creation_time)?;
        let stored = self.cronjob.history.get().stuck(&oldest.key.name);
        if stored.is_some_and(|stuck| stuck.cause.is_some()) { None } else { Some(oldest) }
    }

    /// The newest finished Job that `counts` if it has failed, unless the history has a specific cause for it.
    fn unexplained_failed_job(&self, counts: fn(&JobObject) -> bool) -> Option<&JobObject> {
        let finished = self.jobs.iter().flatten().filter(|job| job.finish.is_some() && counts(job));
        let newest: &JobObject = finished.max_by_key(|job| job.creation_time)?;
        if newest.finish == Some(Finish::Complete) {
            return None;
        }
        let stored = self.cronjob.history.get().scheduled().find(|run| Some(run.at) == newest.scheduled_time);
        let stored_cause = stored.and_then(|run| run.cause.as_ref());
        if stored_cause.is_some_and(|cause| cause.is_specific()) { None } else { Some(newest) }
    }
}

/// Whether `job` has no ready Pod although it is older than [`READY_WITHIN`].
fn is_slow_to_start(job: &JobObject, now: WallTime) -> bool {
    let has_no_ready_pod =
        job.is_queued() || matches!(job.state(), Some(JobState::NoPod | JobState::NotReady | JobState::Aborted));
    has_no_ready_pod && is_past_start(job, now)
}

fn is_past_start(job: &JobObject, now: WallTime) -> bool {
    job.creation_time.is_some_and(|created| created + READY_WITHIN <= now)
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

//! [`Evidence`]: the Pods, events and logs that explain a CronJob's runs. They only add detail, so every query also
//! works if they cannot be read.

use std::cmp::Reverse;
use std::sync::Arc;

use chrono::TimeDelta;
use rustc_hash::{FxHashMap, FxHashSet};

use super::recorded;
use crate::diagnosis::{JobFindings, LogEnd, PodAttempt, StoredEvent, diagnose};
use crate::health::{Queues, STRANDED_AFTER};
use crate::model::{Finish, Health, JobObject, JobState, Policy, Uid, WallTime};
use crate::query::{AsOf, CronJobSnapshot, RunBy};

/// Most Pods are ready within this time. Younger Jobs are not examined, so that few Pods are read during a burst.
const READY_WITHIN: TimeDelta = TimeDelta::seconds(10);
/// The Jobs that cannot start because of an image or an object that their CronJob no longer names.
#[derive(Debug)]
pub(in crate::query) struct OutdatedJobs {
    pub(in crate::query) object: Box<str>,
    pub(in crate::query) jobs: Vec<Arc<str>>,
}

#[derive(Debug, Default)]
pub(crate) struct Evidence {
    /// The events by the uid of their involved object, newest first.
    pub(in crate::query) events: FxHashMap<Uid, Vec<Arc<StoredEvent>>>,
    /// The Pods by the uid of their Job, oldest first. A Job has an entry if its Pods could be read.
    pub(in crate::query) pods: FxHashMap<Uid, Vec<Arc<PodAttempt>>>,
    /// Those of the Jobs in `pods` that had no ready Pod, if the evidence may be kept for minutes.
    pub(in crate::query) unready_jobs: FxHashSet<Uid>,
    /// At most one for each Job.
    pub(crate) logs: Vec<LogEnd>,
    pub(in crate::query) outdated_jobs: Option<OutdatedJobs>,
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

    /// Notes how far the other controllers have got with the Jobs of `snapshots`.
    pub(crate) fn add_queues(&self, snapshots: &[CronJobSnapshot]) {
        for snapshot in snapshots {
            snapshot.jobs.iter().flatten().for_each(|job| self.queues.add_job(snapshot.cronjob.flavor, job));
        }
    }

    pub(in crate::query) fn absorb(&mut self, other: Self) {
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
    pub(in crate::query) fn knows_pods_of(&self, job: &JobObject) -> bool {
        self.pods_of(job).is_some()
    }

    /// Whether `job` is known to have no Pods.
    pub(in crate::query) fn has_no_pods(&self, job: &JobObject) -> bool {
        self.knows_pods_of(job) && self.attempts(job).is_empty()
    }

    pub(in crate::query) fn has_started_pod(&self, job: &JobObject) -> bool {
        self.attempts(job).iter().any(|pod| pod.started.is_some())
    }

    pub(crate) fn findings(&self, job: &JobObject, now: WallTime) -> JobFindings {
        diagnose(job, self.attempts(job), &self.events_of(job), now)
    }

    /// An event that says why `job` does not finish although nothing is wrong with its Pods.
    pub(in crate::query) fn note_on<'a>(&'a self, job: &'a JobObject) -> Option<&'a StoredEvent> {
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
    pub(in crate::query) fn may_be_rejected(&self, as_of: AsOf) -> bool {
        let cronjob = &self.cronjob;
        let is_forbidden = cronjob.spec.policy == Policy::Forbid && !cronjob.status.active.is_empty();
        if cronjob.controller == RunBy::Ours || cronjob.spec.suspend || is_forbidden {
            return false;
        }
        let plan = self.plan(as_of);
        let Ok(pending_runs) = plan.stored_pending_runs() else { return false };
        let oldest_due = pending_runs.pending_times(None).next();
        oldest_due.is_some_and(|due| due + READY_WITHIN <= as_of.now)
    }

    /// The Jobs whose Pods may show a cause that the run history lacks.
    pub(in crate::query) fn unexplained_jobs(&self, now: WallTime) -> impl Iterator<Item = &JobObject> {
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
    pub(in crate::query) fn possibly_crashing_jobs(&self, now: WallTime) -> impl Iterator<Item = &JobObject> {
        let jobs = self.jobs.iter().flatten().map(|job| &**job);
        jobs.filter(move |job| {
            job.can_crash_for_ever() && job.state() == Some(JobState::Running) && is_past_start(job, now)
        })
    }

    /// What a command assumes: the controller that runs a CronJob also runs its Jobs, or else stores them as stuck.
    pub(in crate::query) fn seems_run_by_us(&self, job: &JobObject) -> bool {
        self.cronjob.controller == RunBy::Ours && self.cronjob.history.get().stuck(&job.key.name).is_none()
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
pub(in crate::query) fn is_slow_to_start(job: &JobObject, now: WallTime) -> bool {
    let has_no_ready_pod =
        job.is_queued() || matches!(job.state(), Some(JobState::NoPod | JobState::NotReady | JobState::Aborted));
    has_no_ready_pod && is_past_start(job, now)
}

fn is_past_start(job: &JobObject, now: WallTime) -> bool {
    job.creation_time.is_some_and(|created| created + READY_WITHIN <= now)
}

/// Whether the status of `job` leaves open that it waits for its first start. A suspended Job waits for a user or for
/// Kueue instead.
pub(in crate::query) fn may_be_unstarted(job: &JobObject) -> bool {
    let has_no_ready_pod = job.is_queued() || matches!(job.state(), Some(JobState::NoPod | JobState::NotReady));
    has_no_ready_pod && job.finish.is_none() && !job.has_given_up()
}

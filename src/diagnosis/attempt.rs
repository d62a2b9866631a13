//! One Pod of a Job, and what happened to it first.

use std::sync::Arc;

use chrono::TimeDelta;

use super::event::{CONTAINER_REASONS, SCHEDULING_REASONS, SETUP_REASONS};
use super::probe::Probe;
use super::sidecar::Lingering;
use super::status::Status;
use super::{Event, Instance, text};
use crate::api::DecodeError;
use crate::api::pod::WirePod;
use crate::model::{COMPLETION_INDEX, Diagnosis, FailureKind, JobObject, Member, ObjectKey, Uid, WallTime};

const TASK: &str = "volcano.sh/task-spec";
const TASK_INDEX: &str = "volcano.sh/task-index";

/// One Pod of a Job, reduced to what a diagnosis needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Attempt {
    pub(crate) pod: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) resource_version: Box<str>,
    pub(crate) job: Uid,
    pub(crate) job_name: Box<str>,
    pub(crate) member: Member,
    pub(crate) stage: PodStage,
    /// Its volumes and its network are ready.
    is_set_up: bool,
    /// When its deletion was first requested. The kubelet's final request overwrites that in the Pod.
    pub(crate) deleted: Option<WallTime>,
    /// The end of its grace period, while it is being deleted and has neither ended nor gone.
    pub(crate) grace_end: Option<WallTime>,
    /// Only while it has a `grace_end`.
    pub(crate) node: Option<Box<str>>,
    pub(crate) created: Option<WallTime>,
    /// When its first container started.
    pub(crate) started: Option<WallTime>,
    pub(crate) ended: Option<WallTime>,
    pub(crate) restarts: u32,
    /// The container that is running, or was when the Pod was stopped, and since when.
    pub(crate) running: Option<(Box<str>, Option<WallTime>)>,
    /// When it last made progress, or met the obstacle that it has now.
    pub(crate) since: Option<WallTime>,
    /// The last obstacle that its status has shown since it made progress. The kubelet hides one while it retries.
    last_obstacle: Option<FailureKind>,
    /// How often it has failed.
    pub(crate) failures: u32,
    pub(super) problem: Option<Box<Problem>>,
    /// The first one. The kubelet clears the last state of a container that has succeeded.
    setback: Option<Box<Diagnosis>>,
    pub(super) lingering: Option<Box<Lingering>>,
}

/// What the status of a Pod shows to be wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Problem {
    pub(super) diagnosis: Diagnosis,
    pub(super) at: WallTime,
    /// False for an obstacle, and for what a Pod has survived.
    pub(super) is_failure: bool,
    /// What may have made the kubelet stop the container that exited.
    pub(super) probes: Vec<Probe>,
    /// The log that may say more.
    pub(super) log: Option<Instance>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PodStage {
    /// A scheduling gate holds it, as Kueue does.
    Queued,
    /// No container has started.
    Starting,
    Started,
    Succeeded,
    Failed,
}

impl Attempt {
    pub(crate) fn decode(text: &str) -> Result<Self, DecodeError> {
        WirePod::decode(text).map(|pod| Self::of(&pod, None, WallTime::UNIX_EPOCH))
    }

    /// `earlier` is what was last known under the name of `pod`, and `now` is when the watch shows the change.
    pub(crate) fn of(pod: &WirePod, earlier: Option<&Self>, now: WallTime) -> Self {
        let (metadata, uid) = (&pod.metadata, pod.metadata.uid());
        let earlier = earlier.filter(|earlier| earlier.uid == uid);
        let status = Status::new(pod, earlier.and_then(|earlier| earlier.deleted));
        let (stage, last_end) = (status.stage(), status.last_end());
        let owner = metadata.controller().or_else(|| metadata.owners().next());
        let (job, job_name) = owner.map(|it| (it.uid, it.name)).unwrap_or_default();
        let index = metadata.annotation(COMPLETION_INDEX).or(metadata.annotation(TASK_INDEX));
        let forgotten = || earlier?.problem.clone().filter(|problem| status.has_forgotten(problem));
        let problem = status.problem().map(Box::new).or_else(forgotten);
        let setback = problem.as_ref().map(|problem| &problem.diagnosis).filter(|it| it.is_setback());
        let grace_end = metadata.deletion_time().filter(|_| stage < PodStage::Succeeded);
        let attempt = Self {
            setback: earlier.and_then(|earlier| earlier.setback.clone()).or_else(|| setback.cloned().map(Box::new)),
            pod: metadata.key(),
            uid,
            resource_version: metadata.resource_version(),
            job,
            job_name,
            member: Member {
                task: metadata.annotation(TASK).map(text::head),
                index: index.and_then(|index| index.parse().ok()),
            },
            stage,
            is_set_up: status.is_set_up(),
            deleted: status.deleted,
            grace_end,
            node: grace_end.and_then(|_| pod.spec.node_name.clone()),
            created: metadata.creation_time(),
            started: earlier.and_then(|earlier| earlier.started).or(status.started()),
            ended: last_end.filter(|_| stage >= PodStage::Succeeded),
            restarts: status.restarts(),
            running: status.running(),
            since: status.last_progress(),
            last_obstacle: problem.as_ref().map(|problem| problem.diagnosis.kind).filter(|kind| kind.is_obstacle()),
            failures: status.failures(),
            problem,
            lingering: Lingering::of(&status).map(Box::new),
        };
        match earlier {
            Some(earlier) if attempt.is_deleting() => attempt.deleted_after(earlier),
            Some(earlier) => attempt.changed_after(earlier, now),
            None => attempt,
        }
    }

    /// A Pod's status has no time for the start of an obstacle, nor for the removal of a scheduling gate.
    fn changed_after(mut self, earlier: &Self, now: WallTime) -> Self {
        let has_progressed = self.since > earlier.since;
        let known_obstacle = if has_progressed { None } else { earlier.last_obstacle };
        let has_new_obstacle = self.last_obstacle.is_some() && self.last_obstacle != known_obstacle;
        let is_ungated = earlier.stage == PodStage::Queued && self.stage != PodStage::Queued;
        self.since = if has_new_obstacle || is_ungated { Some(now) } else { self.since.max(earlier.since) };
        self.last_obstacle = self.last_obstacle.or(known_obstacle);
        self
    }

    /// Stopping a Pod overwrites why it was waiting or had failed.
    fn deleted_after(self, earlier: &Self) -> Self {
        let says_more = earlier.problem.is_some() && !earlier.is_only_deleted() && self.is_only_deleted();
        let had_ended = earlier.stage >= PodStage::Succeeded && (earlier.problem.is_some() || self.is_only_deleted());
        Self {
            running: if had_ended { earlier.running.clone() } else { earlier.running.clone().or(self.running) },
            failures: self.failures.max(earlier.failures),
            problem: if says_more || had_ended { earlier.problem.clone() } else { self.problem },
            lingering: earlier.lingering.clone(),
            ..self
        }
    }

    /// Its state once it no longer exists. A list after a gap in the watch does not show when it was deleted.
    pub(crate) fn gone(&self, now: WallTime) -> Self {
        Self { grace_end: None, deleted: self.deleted.or(Some(now)), ..self.clone() }
    }

    pub(crate) fn is_lingering(&self) -> bool {
        self.lingering.is_some()
    }

    pub(crate) fn is_deleting(&self) -> bool {
        self.deleted.is_some()
    }

    /// What its status shows, without events.
    pub(crate) fn kind(&self) -> Option<FailureKind> {
        self.problem.as_ref().map(|problem| problem.diagnosis.kind)
    }

    /// Whether its status shows anything that may fail or hold up its Job.
    pub(crate) fn is_troubled(&self) -> bool {
        self.problem.is_some() || self.is_lingering()
    }

    pub(crate) fn failed_at(&self) -> Option<WallTime> {
        self.problem.as_ref().filter(|problem| problem.is_failure).map(|problem| problem.at)
    }

    /// Whether nothing was wrong with it when it was deleted.
    pub(super) fn is_only_deleted(&self) -> bool {
        self.kind() == Some(FailureKind::PodDeleted)
    }

    /// False if a container exited with 0 only because the Pod was stopped. The Job then counts it as failed.
    pub(crate) fn has_succeeded(&self) -> bool {
        self.stage == PodStage::Succeeded && self.failed_at().is_none()
    }

    /// Whether it may have been created in place of `failed`.
    pub(super) fn replaces(&self, failed: &Self) -> bool {
        self.member == failed.member && self.created > failed.created && self.created >= failed.failed_at()
    }

    /// The Job of a Pod that ended longer ago has been recorded.
    pub(crate) fn is_recent(&self, now: WallTime) -> bool {
        self.ended.is_none_or(|ended| now - ended < TimeDelta::minutes(10))
    }

    pub(crate) fn job_key(&self) -> ObjectKey {
        ObjectKey::new(self.pod.namespace.clone(), &*self.job_name)
    }

    /// Why it has failed or was deleted, or what it has survived.
    pub(crate) fn failure(&self, events: &[Arc<Event>]) -> Option<Diagnosis> {
        let problem = self.problem.as_deref().filter(|problem| !problem.diagnosis.kind.is_obstacle())?;
        let own = || Some(problem.diagnosis.clone()).filter(|it| problem.is_failure || it.is_setback());
        Probe::kill(&self.uid, problem, events).or_else(own)
    }

    pub(super) fn setback(&self, events: &[Arc<Event>]) -> Option<Diagnosis> {
        self.setback.as_deref().cloned().or_else(|| self.failure(events).filter(Diagnosis::is_setback))
    }

    /// What keeps it from starting or ending, or did when it was deleted.
    pub(crate) fn obstacle(&self, job: &JobObject, events: &[Arc<Event>], now: WallTime) -> Option<Diagnosis> {
        let own = self.problem.as_ref().map(|problem| &problem.diagnosis).filter(|it| it.kind.is_obstacle());
        let lingering = || self.lingering.as_ref()?.diagnosis(job, self.failure(events));
        let setup = || {
            let is_waiting = self.started.is_none() && !self.is_set_up;
            is_waiting.then(|| Event::setup_failure(self, events, self.deleted.unwrap_or(now))).flatten()
        };
        own.map(|cause| self.with_pull_error(cause, events)).or_else(lingering).or_else(setup)
    }

    /// While an older kubelet backs off, only an event says why the pull has failed.
    fn with_pull_error(&self, cause: &Diagnosis, events: &[Arc<Event>]) -> Diagnosis {
        let mut cause = cause.clone();
        if cause.kind == FailureKind::ImagePull
            && cause.message.is_none()
            && let Some(image) = &cause.object
            && let Some(event) = events.iter().find(|event| event.object == self.uid && event.is_failed_pull_of(image))
        {
            cause.message = text::pull_error(&event.message, image);
        }
        cause
    }

    /// When its [obstacle](Self::obstacle) began. Without a watch, only the Warnings show that.
    pub(super) fn held_since(&self, events: &[Arc<Event>]) -> Option<WallTime> {
        let reasons: &[&str] = match self.kind() {
            Some(FailureKind::Unschedulable | FailureKind::MissingClaim) => &SCHEDULING_REASONS,
            Some(kind) if kind.is_obstacle() => &CONTAINER_REASONS,
            _ if self.started.is_none() => &SETUP_REASONS,
            _ => &[],
        };
        let warnings = events.iter().filter(|event| event.object == self.uid && reasons.contains(&&*event.reason));
        let first = warnings.filter(|event| Some(event.last) >= self.since).map(|event| event.first).min();
        self.since.max(first)
    }
}

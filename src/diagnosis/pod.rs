//! What the status of one Pod says.

use std::sync::Arc;

use chrono::TimeDelta;

use super::{Event, text};
use crate::api::DecodeError;
use crate::api::pod::{Condition, Container, ContainerStatus, Detail, WirePod};
use crate::model::{Diagnosis, FailureKind, ObjectKey, Uid, WallTime};

const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";
/// SIGKILL and SIGTERM.
const SIGNALLED: [i32; 2] = [137, 143];

/// One Pod of a Job, reduced to what a diagnosis needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Attempt {
    pub(crate) pod: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) resource_version: Box<str>,
    pub(crate) job: Uid,
    pub(crate) job_name: Box<str>,
    pub(crate) stage: PodStage,
    pub(crate) deleting: bool,
    /// The end of its grace period, while it is being deleted and has neither ended nor gone.
    pub(crate) grace_end: Option<WallTime>,
    pub(crate) created: Option<WallTime>,
    /// When its first container started.
    pub(crate) started: Option<WallTime>,
    pub(crate) ended: Option<WallTime>,
    pub(crate) restarts: u32,
    /// The container that is running, or was when the Pod was stopped.
    pub(crate) running: Option<Box<str>>,
    pub(crate) diagnosis: Option<Diagnosis>,
    /// When a container last ended, or else when the Pod was created.
    pub(crate) since: Option<WallTime>,
    /// How often its containers have failed.
    pub(crate) failures: u32,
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
        WirePod::decode(text).map(|pod| Self::of(&pod))
    }

    pub(crate) fn of(pod: &WirePod) -> Self {
        let states = || {
            pod.statuses().flat_map(|it| [&it.state.running, &it.state.terminated, &it.last_state.terminated]).flatten()
        };
        // A container that never ran has the time zero.
        let started = states().filter_map(|it| it.started_at).filter(|at| at.timestamp() > 0).min();
        let last_end = states().filter_map(|it| it.finished_at).max();
        let stage = match &*pod.status.phase {
            "Succeeded" => PodStage::Succeeded,
            "Failed" => PodStage::Failed,
            phase if phase == "Running" || started.is_some() => PodStage::Started,
            _ if pod.unscheduled().is_some_and(|it| &*it.reason == "SchedulingGated") => PodStage::Queued,
            _ => PodStage::Starting,
        };
        let diagnosis = (stage != PodStage::Succeeded).then(|| pod.diagnosis()).flatten();
        let restarts = pod.workers().map(|it| it.restart_count.unsigned_abs()).fold(0, u32::saturating_add);
        let has_failed = |it: &ContainerStatus| match &it.state.terminated {
            Some(end) => pod.is_failure(end),
            None => {
                it.state.waiting.is_some() && it.last_state.terminated.as_ref().is_some_and(|end| pod.is_failure(end))
            }
        };
        let is_running = |it: &&ContainerStatus| {
            it.state.running.is_some() || it.state.terminated.as_ref().is_some_and(|end| pod.was_stopped(end))
        };
        let metadata = &pod.metadata;
        let owner = metadata.controller().or_else(|| metadata.owners().next());
        let (job, job_name) = owner.map(|it| (it.uid, it.name)).unwrap_or_default();
        Self {
            pod: metadata.key(),
            uid: metadata.uid(),
            resource_version: metadata.resource_version(),
            job,
            job_name,
            stage,
            deleting: metadata.deleting(),
            grace_end: metadata.deletion_time().filter(|_| stage < PodStage::Succeeded),
            created: metadata.creation_time(),
            started,
            ended: last_end.filter(|_| stage >= PodStage::Succeeded),
            restarts,
            running: pod.workers().find(is_running).map(|it| it.name.clone()),
            since: last_end.max(metadata.creation_time()),
            failures: restarts.saturating_add(pod.workers().any(has_failed).into()),
            diagnosis,
        }
    }

    /// Adds what an `earlier` state of the Pod showed. Deleting a Pod overwrites the reason why it was waiting.
    pub(crate) fn after(&self, earlier: &Self) -> Self {
        let is_informative = |it: &Self| it.diagnosis.as_ref().is_some_and(|it| it.kind != FailureKind::PodDeleted);
        let mut merged = Self { started: earlier.started.or(self.started), ..self.clone() };
        if self.deleting && self.stage != PodStage::Succeeded {
            merged.running = earlier.running.clone().or(merged.running);
            merged.failures = merged.failures.max(earlier.failures);
            if !is_informative(self) && is_informative(earlier) {
                merged.diagnosis.clone_from(&earlier.diagnosis);
            }
        }
        merged
    }

    /// The Job of a Pod that ended longer ago has been recorded.
    pub(crate) fn is_recent(&self, now: WallTime) -> bool {
        self.ended.is_none_or(|ended| now - ended < TimeDelta::minutes(10))
    }

    pub(crate) fn job_key(&self) -> ObjectKey {
        ObjectKey::new(self.pod.namespace.clone(), &*self.job_name)
    }

    /// What keeps it from starting or ending.
    pub(crate) fn obstacle(&self, events: &[Arc<Event>]) -> Option<Diagnosis> {
        let own = self.diagnosis.clone().filter(|it| it.kind.is_obstacle());
        own.or_else(|| Event::setup_failure(&self.uid, events).filter(|_| self.started.is_none()))
    }
}

impl WirePod {
    /// Init containers come first.
    fn statuses(&self) -> impl Iterator<Item = &ContainerStatus> {
        self.status.init_container_statuses.iter().chain(&self.status.container_statuses)
    }

    /// All but the native sidecars, which are killed when the others have ended.
    fn workers(&self) -> impl Iterator<Item = &ContainerStatus> {
        self.statuses().filter(|status| !self.is_sidecar(status))
    }

    fn container(&self, name: &str) -> Option<&Container> {
        self.spec.init_containers.iter().chain(&self.spec.containers).find(|it| *it.name == *name)
    }

    fn condition(&self, kind: &str, status: &str) -> Option<&Condition> {
        self.status.conditions.iter().find(|it| *it.r#type == *kind && *it.status == *status)
    }

    fn unscheduled(&self) -> Option<&Condition> {
        self.condition("PodScheduled", "False")
    }

    /// Whether the deletion of the Pod ended a running container.
    fn was_stopped(&self, end: &Detail) -> bool {
        let grace = TimeDelta::try_seconds(self.metadata.deletion_grace_s()).unwrap_or_default();
        let requested = self.metadata.deletion_time().and_then(|at| at.checked_sub_signed(grace));
        let is_later =
            |(ended, requested)| ended > requested || ended == requested && SIGNALLED.contains(&end.exit_code);
        &*end.reason != "OOMKilled" && end.finished_at.zip(requested).is_some_and(is_later)
    }

    fn is_failure(&self, end: &Detail) -> bool {
        end.exit_code != 0 && &*end.reason != "ContainerStatusUnknown" && !self.was_stopped(end)
    }

    fn diagnosis(&self) -> Option<Diagnosis> {
        let unschedulable = self.unscheduled().filter(|it| &*it.reason != "SchedulingGated");
        self.disruption()
            .or_else(|| self.statuses().find_map(|it| self.waiting(it)))
            .or_else(|| self.lingering_sidecar())
            .or_else(|| self.termination(self.workers()))
            .or_else(|| {
                unschedulable.map(|it| with_message(FailureKind::Unschedulable, without_preemption(&it.message)))
            })
            .or_else(|| self.failing_sidecar())
            .or_else(|| self.metadata.deletion_time().map(|_| FailureKind::PodDeleted.into()))
    }

    /// What stopped the whole Pod. The exit codes of its containers are only the effect.
    fn disruption(&self) -> Option<Diagnosis> {
        let status = &self.status;
        // The condition is removed again if the eviction does not take place.
        let has_effect = self.metadata.deleting() || &*status.phase == "Failed";
        let condition = self.condition("DisruptionTarget", "True").filter(|_| has_effect);
        let own = (!status.reason.is_empty()).then_some((&*status.reason, &*status.message));
        let (reason, message) = own.or(condition.map(|it| (&*it.reason, &*it.message)))?;
        Some(match reason {
            "Preempting" | "PreemptionByScheduler" => with_message(FailureKind::Preempted, message),
            "Evicted" | "EvictionByEvictionAPI" | "DeletionByTaintManager" => {
                with_message(FailureKind::Evicted, message)
            }
            "DeadlineExceeded" => {
                let killed =
                    self.workers().find(|it| it.state.terminated.as_ref().is_some_and(|end| end.exit_code != 0));
                Diagnosis {
                    container: killed.map(|it| it.name.clone()),
                    ..with_message(FailureKind::Deadline, message)
                }
            }
            _ => with_message(FailureKind::PodFailed, &format!("{reason}: {message}")),
        })
    }

    fn waiting(&self, status: &ContainerStatus) -> Option<Diagnosis> {
        let waiting = status.state.waiting.as_ref()?;
        let message = (!waiting.message.is_empty()).then(|| text::tail(&waiting.message));
        let diagnosis = match &*waiting.reason {
            "ErrImagePull"
            | "ImagePullBackOff"
            | "InvalidImageName"
            | "ErrImageNeverPull"
            | "ImageInspectError"
            | "RegistryUnavailable"
            | "SignatureValidationFailed" => {
                let object = self.container(&status.name).and_then(|it| it.image.as_deref()).map(text::head);
                Diagnosis { object, message, ..FailureKind::ImagePull.into() }
            }
            "CreateContainerConfigError" | "CreateContainerError" => text::missing_object(&waiting.message)
                .unwrap_or(Diagnosis { message, ..FailureKind::ContainerConfig.into() }),
            "RunContainerError" | "PreStartHookError" | "PostStartHookError" => {
                Diagnosis { message, ..FailureKind::StartError.into() }
            }
            _ => return None,
        };
        Some(Diagnosis { container: Some(status.name.clone()), ..diagnosis })
    }

    /// The container that failed first, since the others may have failed because of it. An OOM kill is never an effect.
    fn termination<'a>(&self, statuses: impl Iterator<Item = &'a ContainerStatus>) -> Option<Diagnosis> {
        let ends = statuses.filter_map(|status| {
            let now = status.state.terminated.as_ref();
            let has_succeeded = now.is_some_and(|end| end.exit_code == 0 && !self.was_stopped(end));
            let mut ends = now.into_iter().chain(&status.last_state.terminated).filter(|_| !has_succeeded);
            Some((status, ends.find(|end| self.is_failure(end))?))
        });
        let (status, end) = ends.min_by_key(|(_, end)| (&*end.reason != "OOMKilled", end.finished_at))?;
        let message = (!end.message.trim().is_empty()).then(|| text::tail(&end.message));
        let diagnosis = match &*end.reason {
            "StartError" | "ContainerCannotRun" => Diagnosis { message, ..FailureKind::StartError.into() },
            "OOMKilled" => {
                let limit = self.container(&status.name).and_then(|it| it.resources.limits.as_ref()?.memory.as_ref());
                let memory_limit = limit.map(|limit| text::head(limit.to_string().trim_matches('"')));
                Diagnosis { memory_limit, termination_message: message, ..FailureKind::OomKilled.into() }
            }
            _ => Diagnosis { termination_message: message, ..FailureKind::Exit.into() },
        };
        Some(Diagnosis { container: Some(status.name.clone()), exit_code: Some(end.exit_code), ..diagnosis })
    }

    /// A native sidecar matters only while it keeps the main containers from starting.
    fn failing_sidecar(&self) -> Option<Diagnosis> {
        let are_waiting = self.status.container_statuses.iter().all(|it| it.state.waiting.is_some());
        self.termination(
            self.status.init_container_statuses.iter().filter(|it| are_waiting && it.state.waiting.is_some()),
        )
    }

    /// The main container is kubectl's default one.
    fn lingering_sidecar(&self) -> Option<Diagnosis> {
        let first = self.spec.containers.first().map(|it| &*it.name);
        let main = self.metadata.annotation(DEFAULT_CONTAINER).or(first)?;
        let statuses = &self.status.container_statuses;
        let main = statuses.iter().find(|it| *it.name == *main)?;
        let is_final = |end: &&Detail| end.exit_code == 0 || &*self.spec.restart_policy == "Never";
        main.state.terminated.as_ref().filter(is_final).filter(|end| !self.was_stopped(end))?;
        let other = statuses.iter().find(|it| it.state.running.is_some())?;
        let message = self.termination(std::iter::once(main)).map(|failure| text::head(&failure.to_string()));
        Some(Diagnosis { container: Some(other.name.clone()), message, ..FailureKind::Sidecar.into() })
    }
}

fn with_message(kind: FailureKind, message: &str) -> Diagnosis {
    Diagnosis { message: (!message.is_empty()).then(|| text::head(message)), ..kind.into() }
}

/// The scheduler appends why preemption does not help.
fn without_preemption(message: &str) -> &str {
    [" no new claims to deallocate", " preemption:"]
        .into_iter()
        .fold(message, |it, rest| it.split(rest).next().unwrap_or(it))
}

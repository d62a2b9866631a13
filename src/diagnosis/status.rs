//! What one version of a Pod says.

use chrono::TimeDelta;

use super::attempt::{PodStage, Problem};
use super::probe::Probe;
use super::{Instance, output, text};
use crate::api::pod::{Condition, Container, ContainerStatus, Detail, Resources, WirePod};
use crate::model::{Circumstance, Diagnosis, FailureKind, WallTime};

/// SIGKILL and SIGTERM.
pub(super) const SIGNALLED: [i32; 2] = [137, 143];
/// How much earlier than its deletion a Pod may seem to be stopped. The node has another clock, and the first request may
/// have gone unseen.
pub(super) const SKEW: TimeDelta = TimeDelta::seconds(5);
/// The kubelet has stopped a container because of a restart rule of another.
const RESTARTING_ALL: &str = "RestartingAllContainers";
const NOT_FOUND: &str = "ContainerStatusUnknown";
const OOM_KILLED: &str = "OOMKilled";
const BY_KUBELET: &str = "TerminationByKubelet";
/// The kubelet copies up to 80 lines and 2,048 bytes of a log. A smaller message is the whole log, or the container's own.
const COPIED_LINES: usize = 80;
const COPIED_BYTES: usize = 2000;

pub(super) struct Status<'a> {
    pub(super) pod: &'a WirePod,
    /// A container that ends from then on was stopped.
    pub(super) deleted: Option<WallTime>,
}

impl<'a> Status<'a> {
    /// `deleted` is from an earlier version.
    pub(super) fn new(pod: &'a WirePod, deleted: Option<WallTime>) -> Self {
        // A Pod that has ended gets no grace period, so what ended in that second was not stopped.
        let grace_s = Some(pod.metadata.deletion_grace_s()).filter(|grace_s| *grace_s > 0).unwrap_or(-1);
        let request =
            |at: WallTime| TimeDelta::try_seconds(grace_s).and_then(|it| at.checked_sub_signed(it)).unwrap_or(at);
        Self { pod, deleted: deleted.or(pod.metadata.deletion_time().map(request)) }
    }

    pub(super) fn stage(&self) -> PodStage {
        match &*self.pod.status.phase {
            "Succeeded" => PodStage::Succeeded,
            "Failed" => PodStage::Failed,
            phase if phase == "Running" || self.started().is_some() => PodStage::Started,
            _ if self.unscheduled().is_some_and(|it| &*it.reason == "SchedulingGated") => PodStage::Queued,
            _ => PodStage::Starting,
        }
    }

    pub(super) fn is_set_up(&self) -> bool {
        self.condition("PodReadyToStartContainers", "True").is_some()
    }

    /// A container that never ran has the time zero.
    pub(super) fn started(&self) -> Option<WallTime> {
        self.states().filter_map(|it| it.started_at).filter(|at| at.timestamp() > 0).min()
    }

    pub(super) fn last_end(&self) -> Option<WallTime> {
        self.states().filter_map(|it| it.finished_at).max()
    }

    /// When the Pod was created, was bound to a node or got its sandbox, or when a container ended.
    pub(super) fn last_progress(&self) -> Option<WallTime> {
        let reached = |kind| self.condition(kind, "True")?.last_transition_time;
        let times = [self.pod.metadata.creation_time(), reached("PodScheduled"), reached("PodReadyToStartContainers")];
        times.into_iter().flatten().max().max(self.last_end())
    }

    pub(super) fn running(&self) -> Option<(Box<str>, Option<WallTime>)> {
        self.workers().find_map(|it| {
            let stopped = it.state.terminated.as_ref().filter(|end| self.was_stopped(end));
            Some((it.name.clone(), it.state.running.as_ref().or(stopped)?.started_at))
        })
    }

    pub(super) fn restarts(&self) -> u32 {
        self.workers().map(|it| it.restart_count.unsigned_abs()).fold(0, u32::saturating_add)
    }

    pub(super) fn failures(&self) -> u32 {
        let restarts = self.workers().map(|it| match it.last_state.terminated.as_ref().map(|end| &*end.reason) {
            Some(RESTARTING_ALL) => 0,
            // The kubelet counts a restart that may not follow.
            Some(NOT_FOUND) if it.state.running.is_none() => it.restart_count.unsigned_abs().saturating_sub(1),
            _ => it.restart_count.unsigned_abs(),
        });
        let has_failed = |it: &ContainerStatus| match &it.state.terminated {
            Some(end) => self.is_failure(end) && !self.was_stopped(end),
            None => {
                it.state.waiting.is_some() && it.last_state.terminated.as_ref().is_some_and(|end| self.is_failure(end))
            }
        };
        let is_over = self.workers().any(has_failed) || self.disruption().is_some();
        restarts.fold(is_over.into(), u32::saturating_add)
    }

    pub(super) fn problem(&self) -> Option<Problem> {
        let was_cut_short = || self.deleted.is_some() && (self.running().is_some() || self.disruption().is_some());
        if self.stage() == PodStage::Succeeded && !was_cut_short() {
            let survived = self.disruption().or_else(|| self.any_oom_kill()).or_else(|| self.probed_exit());
            return survived.map(|it| Problem { is_failure: false, ..it });
        }
        self.disruption()
            .map(|it| self.with_last_output(it))
            .or_else(|| self.statuses().find_map(|it| self.waiting(it)))
            .or_else(|| self.termination(self.workers()))
            .or_else(|| self.scheduling())
            .or_else(|| self.failing_sidecar())
            .or_else(|| {
                Some(self.with_last_output(self.problem_at(Some(self.deleted?), FailureKind::PodDeleted.into())))
            })
    }

    /// Whether the container of `failure` has been restarted and has not ended since, but shows no last end. The kubelet
    /// takes that from the dead container, which may have been removed.
    pub(super) fn has_forgotten(&self, failure: &Problem) -> bool {
        let status = self.workers().find(|it| Some(&it.name) == failure.diagnosis.container.as_ref());
        failure.is_failure
            && status.is_some_and(|it| {
                it.restart_count > 0 && it.state.terminated.is_none() && it.last_state.terminated.is_none()
            })
    }

    /// Adds what a container had written when the whole Pod was stopped. With other reasons, the message is the kubelet's.
    fn with_last_output(&self, mut problem: Problem) -> Problem {
        let ends = self.workers().filter_map(|it| it.state.terminated.as_ref());
        let mut stopped = ends.filter(|end| matches!(&*end.reason, "Error" | OOM_KILLED));
        problem.diagnosis.termination_message = stopped.find_map(|end| output::of(&end.message));
        problem
    }

    /// Whether the deletion of the Pod brought a container to this, its current state.
    pub(super) fn was_stopped(&self, end: &Detail) -> bool {
        let skew = if SIGNALLED.contains(&end.exit_code) { SKEW } else { TimeDelta::zero() };
        let is_later = |(ended, deleted): (WallTime, WallTime)| deleted - ended <= skew;
        (&*end.reason != OOM_KILLED) && end.finished_at.zip(self.deleted).is_some_and(is_later)
    }

    /// The kubelet reports every container of a deleted Pod as not found once it has removed them.
    fn is_failure(&self, end: &Detail) -> bool {
        let is_later = end.finished_at.zip(self.deleted).is_some_and(|(ended, deleted)| ended >= deleted);
        match &*end.reason {
            RESTARTING_ALL => false,
            NOT_FOUND => self.deleted.is_none(),
            reason => end.exit_code != 0 && (reason == OOM_KILLED || !is_later),
        }
    }

    /// Init containers come first.
    fn statuses(&self) -> impl Iterator<Item = &'a ContainerStatus> + use<'a> {
        self.pod.status.init_container_statuses.iter().chain(&self.pod.status.container_statuses)
    }

    fn states(&self) -> impl Iterator<Item = &Detail> {
        self.statuses().flat_map(|it| [&it.state.running, &it.state.terminated, &it.last_state.terminated]).flatten()
    }

    /// All but the native sidecars, which are killed when the others have ended.
    fn workers(&self) -> impl Iterator<Item = &ContainerStatus> {
        self.statuses().filter(|status| !self.pod.is_sidecar(status))
    }

    fn container(&self, name: &str) -> Option<&Container> {
        self.pod.spec.init_containers.iter().chain(&self.pod.spec.containers).find(|it| *it.name == *name)
    }

    fn condition(&self, kind: &str, status: &str) -> Option<&Condition> {
        self.pod.status.conditions.iter().find(|it| *it.r#type == *kind && *it.status == *status)
    }

    fn unscheduled(&self) -> Option<&Condition> {
        self.condition("PodScheduled", "False")
    }

    fn problem_at(&self, at: Option<WallTime>, diagnosis: Diagnosis) -> Problem {
        let at = at.filter(|at| at.timestamp() > 0).or(self.last_end().max(self.pod.metadata.creation_time()));
        let is_failure = !diagnosis.kind.is_obstacle();
        Problem { at: at.unwrap_or_default(), is_failure, diagnosis, probes: Vec::new(), log: Some(Instance::Current) }
    }

    /// What stopped the whole Pod. The exit codes of its containers are only the effect.
    fn disruption(&self) -> Option<Problem> {
        let status = &self.pod.status;
        // The condition is removed again if the eviction does not take place.
        let has_effect = |it: &&Condition| {
            self.deleted.is_some()
                || &*status.phase == "Failed"
                || &*status.phase == "Succeeded" && &*it.reason == BY_KUBELET
        };
        let condition = self.condition("DisruptionTarget", "True").filter(has_effect);
        let own = (!status.reason.is_empty()).then_some((&*status.reason, &*status.message));
        let (reason, message) = own.or(condition.map(|it| (&*it.reason, &*it.message)))?;
        let diagnosis = match reason {
            "Preempting" | "PreemptionByScheduler" => with_message(FailureKind::Preempted, message),
            "Evicted" if text::is_about_own_storage(message) => Diagnosis {
                circumstance: Some(Circumstance::StorageLimit),
                ..with_message(FailureKind::Evicted, message)
            },
            "Evicted" | "EvictionByEvictionAPI" | "DeletionByTaintManager" | "DeletionByDeviceTaintManager" => {
                with_message(FailureKind::Evicted, message)
            }
            BY_KUBELET if message.starts_with("The node was low on") => with_message(FailureKind::Evicted, message),
            "DeadlineExceeded" => {
                let killed =
                    self.workers().find(|it| it.state.terminated.as_ref().is_some_and(|end| end.exit_code != 0));
                Diagnosis {
                    container: killed.map(|it| it.name.clone()),
                    ..with_message(FailureKind::Deadline, message)
                }
            }
            _ => Diagnosis {
                circumstance: condition.map(|_| Circumstance::Disruption),
                ..with_message(FailureKind::PodFailed, &format!("{reason}: {message}"))
            },
        };
        let began = condition.and_then(|it| it.last_transition_time).into_iter().chain(self.deleted).min();
        Some(self.problem_at(began, diagnosis))
    }

    fn scheduling(&self) -> Option<Problem> {
        let message = &self.unscheduled().filter(|it| &*it.reason != "SchedulingGated")?.message;
        let diagnosis = text::missing_object(message).unwrap_or_else(|| Diagnosis {
            circumstance: text::scheduling_circumstance(message),
            ..with_message(FailureKind::Unschedulable, text::without_preemption(message))
        });
        Some(self.problem_at(None, diagnosis))
    }

    fn waiting(&self, status: &ContainerStatus) -> Option<Problem> {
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
                let message = object.as_ref().map_or(message, |image| text::pull_error(&waiting.message, image));
                Diagnosis { object, message, ..FailureKind::ImagePull.into() }
            }
            "CreateContainerConfigError" | "CreateContainerError" | "PreCreateHookError" => {
                text::missing_object(&waiting.message)
                    .unwrap_or(Diagnosis { message, ..FailureKind::ContainerConfig.into() })
            }
            "RunContainerError" | "PreStartHookError" => Diagnosis { message, ..FailureKind::StartError.into() },
            "PostStartHookError" => {
                Diagnosis { message, circumstance: Some(Circumstance::PostStartHook), ..FailureKind::StartError.into() }
            }
            _ => return None,
        };
        Some(self.problem_at(None, Diagnosis { container: Some(status.name.clone()), ..diagnosis }))
    }

    /// The container that failed first, since the others may have failed because of it. An OOM kill wins a near tie.
    fn termination<'b>(&self, statuses: impl Iterator<Item = &'b ContainerStatus>) -> Option<Problem> {
        let ends = statuses.filter_map(|status| {
            let now = status.state.terminated.as_ref().filter(|end| !self.was_stopped(end));
            let has_succeeded = now.is_some_and(|end| end.exit_code == 0);
            let mut ends = now.into_iter().chain(&status.last_state.terminated).filter(|_| !has_succeeded);
            Some((status, ends.find(|end| self.is_failure(end))?))
        });
        let rank = |end: &Detail| {
            let lead = if &*end.reason == OOM_KILLED { SKEW } else { TimeDelta::zero() };
            (&*end.reason == NOT_FOUND, end.finished_at.and_then(|at| at.checked_sub_signed(lead)))
        };
        let (status, end) = ends.min_by_key(|(_, end)| rank(end))?;
        Some(self.exit(status, end))
    }

    /// The kernel may kill only a child process, and the container go on.
    fn any_oom_kill(&self) -> Option<Problem> {
        self.workers().find_map(|status| {
            let mut ends = status.state.terminated.iter().chain(&status.last_state.terminated);
            Some(self.exit(status, ends.find(|end| &*end.reason == OOM_KILLED)?))
        })
    }

    /// A container may exit with 0 when the kubelet stops it.
    fn probed_exit(&self) -> Option<Problem> {
        let probed =
            self.workers().filter(|it| self.container(&it.name).is_some_and(|it| !Probe::all(self.pod, it).is_empty()));
        probed.filter_map(|status| Some(self.exit(status, status.state.terminated.as_ref()?))).next()
    }

    fn exit(&self, status: &ContainerStatus, end: &Detail) -> Problem {
        let (name, container) = (&status.name, self.container(&status.name));
        let exited = |kind: FailureKind| Diagnosis { exit_code: Some(end.exit_code), ..kind.into() };
        let diagnosis = match (&*end.reason, end.exit_code) {
            ("StartError" | "ContainerCannotRun", _) => {
                let message = (!end.message.trim().is_empty()).then(|| text::tail(&end.message));
                Diagnosis { message, ..exited(FailureKind::StartError) }
            }
            (OOM_KILLED, _) => {
                let (own, shared) =
                    (container.and_then(|it| memory_limit(&it.resources)), memory_limit(&self.pod.spec.resources));
                Diagnosis {
                    circumstance: (own.is_none() && shared.is_some()).then_some(Circumstance::PodMemoryLimit),
                    memory_limit: own.or(shared),
                    termination_message: output::of(&end.message),
                    ..exited(FailureKind::OomKilled)
                }
            }
            ("Unknown", 255) | (NOT_FOUND, _) => {
                with_message(FailureKind::PodFailed, &format!("the node lost container {name}, as after a reboot"))
            }
            _ => Diagnosis { termination_message: output::of(&end.message), ..exited(FailureKind::Exit) },
        };
        let probed = container.filter(|_| diagnosis.kind == FailureKind::Exit);
        Problem {
            log: self.log_of(status, end),
            probes: probed.map(|container| Probe::all(self.pod, container)).unwrap_or_default(),
            ..self.problem_at(end.finished_at, Diagnosis { container: Some(name.clone()), ..diagnosis })
        }
    }

    /// Which start of the container came to `end`; `None` if its log says no more than its termination message.
    fn log_of(&self, status: &ContainerStatus, end: &Detail) -> Option<Instance> {
        let message = &end.message;
        if !message.trim().is_empty() && message.len() < COPIED_BYTES && message.lines().count() < COPIED_LINES {
            return None;
        }
        let is_current = status.state.terminated.as_ref().is_some_and(|current| std::ptr::eq(current, end));
        if !is_current {
            return Some(Instance::Previous);
        }
        let restarts_at_once = &*self.pod.spec.restart_policy == "OnFailure" && status.restart_count == 0;
        Some(if restarts_at_once { Instance::First } else { Instance::Current })
    }

    /// A native sidecar matters only while it keeps the main containers from starting.
    fn failing_sidecar(&self) -> Option<Problem> {
        let status = &self.pod.status;
        let are_waiting = status.container_statuses.iter().all(|it| it.state.waiting.is_some());
        self.termination(status.init_container_statuses.iter().filter(|it| are_waiting && it.state.waiting.is_some()))
    }
}

fn with_message(kind: FailureKind, message: &str) -> Diagnosis {
    Diagnosis { message: (!message.is_empty()).then(|| text::head(message)), ..kind.into() }
}

fn memory_limit(resources: &Resources) -> Option<Box<str>> {
    Some(text::head(resources.limits.as_ref()?.memory.as_ref()?.to_string().trim_matches('"')))
}

//! [`Diagnosis`]: why a run failed or makes no progress, and the sentence that users read about it. The module
//! `diagnosis/` derives it from a Job's Pods and events.

use std::fmt;

use crate::mask::Mask;

use super::UnreadLog;
use super::run::named;

named! {
    /// What went wrong. The names are stored in run histories and are label values of a metric.
    FailureKind {
        Exit "Error",
        OomKilled "OOMKilled",
        /// The runtime could not execute the container's command.
        StartError "StartError",
        /// The kubelet stopped the container because its liveness or startup probe failed.
        ProbeFailed "ProbeFailed",
        Evicted "Evicted",
        Preempted "Preempted",
        PodDeleted "PodDeleted",
        /// The kubelet rejected or stopped the Pod.
        PodFailed "PodFailed",
        ImagePull "ImagePull",
        MissingSecret "MissingSecret",
        MissingConfigMap "MissingConfigMap",
        MissingServiceAccount "MissingServiceAccount",
        MissingClaim "MissingClaim",
        ContainerConfig "ContainerConfig",
        /// A volume or the network of the Pod cannot be set up.
        PodSetup "PodSetup",
        Unschedulable "Unschedulable",
        /// The API server rejects the Pod.
        PodRejected "PodRejected",
        /// The main container has finished, and another keeps the Pod running.
        Sidecar "Sidecar",
        /// `activeDeadlineSeconds` was exceeded, and nothing else was wrong.
        Deadline "DeadlineExceeded",
        /// No Pod shows a cause, so only the reason in the Job's status is known.
        JobFailed "JobFailed",
    }
}

named! {
    /// Distinguishes the cases of one [`FailureKind`] that need different advice. The names are stored in run
    /// histories.
    CauseDetail {
        /// The Pod was evicted for exceeding its own ephemeral storage limit, or the size limit of an emptyDir volume.
        StorageLimit "StorageLimit",
        /// The Pod was evicted because its node was low on memory.
        NodeMemory "NodeMemory",
        /// The Pod was evicted because its node was low on ephemeral storage.
        NodeStorage "NodeStorage",
        /// The Pod failed with the condition `DisruptionTarget`.
        Disruption "Disruption",
        /// The OOM-killed container has no memory limit of its own, but the Pod has one.
        PodMemoryLimit "PodMemoryLimit",
        /// The Pod cannot be scheduled until a PersistentVolumeClaim is bound.
        UnboundClaim "UnboundClaim",
        /// The Pod cannot be scheduled only because of other Pods that must be scheduled together with it.
        Gang "Gang",
        /// The container's postStart hook failed.
        PostStartHook "PostStartHook",
        /// The container has `runAsNonRoot`, and its user is root or has no numeric ID.
        RunAsNonRoot "RunAsNonRoot",
        /// The Job waits in a Volcano queue.
        NotAdmitted "NotAdmitted",
    }
}

/// Which part of a parallel Job a Pod works on. A Pod and its replacements have the same value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Member {
    /// The task of a Volcano Job.
    pub(crate) task: Option<Box<str>>,
    /// The completion index, or the index within the task.
    pub(crate) index: Option<u32>,
}

impl Member {
    pub(crate) fn is_none(&self) -> bool {
        self.task.is_none() && self.index.is_none()
    }

    fn parts(&self) -> impl Iterator<Item = String> {
        self.task.iter().map(|task| format!("task {task}")).chain(self.index.map(|index| format!("index {index}")))
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.parts()).join(", "))
    }
}

impl FailureKind {
    /// Whether this is an obstacle: something that keeps a Job from finishing, but does not fail it.
    pub(crate) fn is_obstacle(self) -> bool {
        self.prevents_start() || self == Self::Sidecar
    }

    /// Whether the cluster autoscaler or the kubelet often resolves this without a user's help.
    pub(crate) fn usually_heals(self) -> bool {
        matches!(self, Self::Unschedulable | Self::PodSetup)
    }

    pub(crate) fn prevents_start(self) -> bool {
        matches!(
            self,
            Self::ImagePull
                | Self::MissingSecret
                | Self::MissingConfigMap
                | Self::MissingServiceAccount
                | Self::MissingClaim
                | Self::ContainerConfig
                | Self::PodSetup
                | Self::Unschedulable
                | Self::PodRejected
        )
    }
}

/// The cause of a failure or of a lack of progress. The optional fields are set where they apply to `kind`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Diagnosis {
    pub(crate) kind: FailureKind,
    pub(crate) detail: Option<CauseDetail>,
    pub(crate) member: Member,
    /// The reason of the Job's failure, such as `BackoffLimitExceeded`.
    pub(crate) job_reason: Option<Box<str>>,
    pub(crate) container: Option<Box<str>>,
    pub(crate) exit_code: Option<i32>,
    pub(crate) memory_limit: Option<Box<str>>,
    /// The image or the object that is missing, or the probe that failed.
    pub(crate) object: Option<Box<str>>,
    /// The number of failed Pods and container restarts of `member`.
    pub(crate) attempts: u32,
    /// The message of the kubelet, the scheduler or the Job controller.
    pub(crate) message: Option<Box<str>>,
    /// The container's termination message, or an excerpt of its log. It may hold secrets, so `Display` omits it.
    pub(crate) termination_message: Option<Box<str>>,
    /// Why the controller got no output from the container's log, if it tried to read it.
    pub(crate) unread_log: Option<UnreadLog>,
}

impl From<FailureKind> for Diagnosis {
    fn from(kind: FailureKind) -> Self {
        Self {
            kind,
            detail: None,
            member: Member::default(),
            job_reason: None,
            container: None,
            exit_code: None,
            memory_limit: None,
            object: None,
            attempts: 0,
            message: None,
            termination_message: None,
            unread_log: None,
        }
    }
}

impl Diagnosis {
    /// A copy in which `mask` has been applied to the message, the image and the output, or `None` if it finds nothing more to mask.
    pub(super) fn masked_again(&self, mask: &Mask) -> Option<Self> {
        let message = self.message.as_deref().and_then(|message| mask.update_message(message));
        let output = self.termination_message.as_deref().and_then(|output| mask.update(output));
        let image = self.object.as_deref().filter(|_| self.kind == FailureKind::ImagePull);
        let image = image.and_then(|image| Some(mask.apply_to_image(image)).filter(|masked| masked != image));
        if message.is_none() && output.is_none() && image.is_none() {
            return None;
        }
        let mut copy = self.clone();
        copy.object = image.map(Into::into).or(copy.object);
        copy.message = message.map(Into::into).or(copy.message);
        copy.termination_message = output.map(Into::into).or(copy.termination_message);
        Some(copy)
    }

    /// The `job_reason` of a Volcano Job that waits to be resumed.
    pub(crate) const ABORTED: &str = "Aborted";

    /// Whether this gives more information than the Job's own status.
    pub(crate) fn is_specific(&self) -> bool {
        match self.kind {
            FailureKind::JobFailed => false,
            FailureKind::Deadline => self.container.is_some(),
            _ => true,
        }
    }

    pub(crate) fn exceeded_deadline(&self) -> bool {
        self.job_reason.as_deref() == Some(FailureKind::Deadline.as_str())
    }

    pub(crate) fn is_aborted(&self) -> bool {
        self.job_reason.as_deref() == Some(Self::ABORTED)
    }

    /// Whether the Pod has the condition `DisruptionTarget`.
    pub(crate) fn is_disruption(&self) -> bool {
        match self.detail {
            Some(detail) => {
                matches!(detail, CauseDetail::Disruption | CauseDetail::NodeMemory | CauseDetail::NodeStorage)
            }
            None => matches!(self.kind, FailureKind::Evicted | FailureKind::Preempted),
        }
    }

    /// Whether this failure is reported even if the Job succeeds afterwards, because it may have left work undone.
    pub(crate) fn matters_if_survived(&self) -> bool {
        matches!(self.kind, FailureKind::OomKilled | FailureKind::Evicted | FailureKind::ProbeFailed)
            || self.is_disruption()
            || self.detail == Some(CauseDetail::PostStartHook)
    }

    /// The container that this obstacle keeps from starting, unless it holds the whole Pod.
    pub(crate) fn held_container(&self) -> Option<&str> {
        if self.kind.prevents_start() { self.container.as_deref() } else { None }
    }

    /// Whether only a sidecar kept the Job from succeeding, as far as is known. Such a cause has a `message` only if the
    /// main container has failed.
    pub(crate) fn may_have_done_work(&self) -> bool {
        self.kind == FailureKind::Sidecar && self.message.is_none()
    }

    /// Whether the Job only waits in a Volcano queue, which may take any length of time.
    pub(crate) fn is_queued(&self) -> bool {
        self.detail == Some(CauseDetail::NotAdmitted)
    }

    fn headline(&self) -> String {
        let with = |prefix: &str, name: &Option<Box<str>>| name.as_ref().map(|name| format!("{prefix}{name}"));
        let container = with("Container ", &self.container).unwrap_or_else(|| "A container".into());
        let object = with(" ", &self.object).unwrap_or_default();
        match self.kind {
            FailureKind::Exit => match self.exit_code {
                Some(code) => format!("{container} exited with code {code}"),
                None => format!("{container} failed"),
            },
            FailureKind::OomKilled => {
                let is_shared = self.detail == Some(CauseDetail::PodMemoryLimit);
                let limit = if is_shared { ", the Pod's memory limit " } else { ", memory limit " };
                format!("{container} was OOM-killed{}", with(limit, &self.memory_limit).unwrap_or_default())
            }
            FailureKind::ProbeFailed => format!("{container} was stopped by its{object} probe"),
            FailureKind::StartError if self.detail == Some(CauseDetail::PostStartHook) => {
                format!("{container} was stopped because its postStart hook failed")
            }
            FailureKind::StartError => format!("{container} could not be started"),
            FailureKind::Evicted => "The Pod was evicted".into(),
            FailureKind::Preempted => "The Pod was preempted".into(),
            FailureKind::PodDeleted => "The Pod was deleted before it finished".into(),
            FailureKind::PodFailed => "The Pod failed on its node".into(),
            FailureKind::ImagePull => format!("The image{object} cannot be pulled"),
            FailureKind::MissingSecret => format!("Secret{object} does not exist"),
            FailureKind::MissingConfigMap => format!("ConfigMap{object} does not exist"),
            FailureKind::MissingServiceAccount => format!("Service account{object} does not exist"),
            FailureKind::MissingClaim => format!("PersistentVolumeClaim{object} does not exist"),
            FailureKind::ContainerConfig => format!("{container} cannot be created"),
            FailureKind::PodSetup => "The Pod cannot be set up on its node".into(),
            FailureKind::Unschedulable if self.is_queued() => "The Job is not admitted to its queue".into(),
            FailureKind::Unschedulable => "The Pod cannot be scheduled".into(),
            FailureKind::PodRejected => "The Pod cannot be created".into(),
            FailureKind::Sidecar => format!("{container} keeps the Pod running after the main container has finished"),
            FailureKind::Deadline => match &self.container {
                Some(name) => format!("The deadline passed while container {name} was running"),
                None => "The Job exceeded its deadline".into(),
            },
            FailureKind::JobFailed => {
                format!("The Job failed{}", with(" with the reason ", &self.job_reason).unwrap_or_default())
            }
        }
    }
}

/// Writes the cause as a sentence without its full stop.
impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.exceeded_deadline() && self.kind != FailureKind::Deadline {
            f.write_str("The Job exceeded its deadline. ")?;
        } else if self.is_aborted() && self.kind != FailureKind::JobFailed {
            f.write_str("The Job is aborted. ")?;
        }
        match &self.message {
            Some(message) if self.kind == FailureKind::JobFailed => f.write_str(message)?,
            Some(message) => write!(f, "{}: {message}", self.headline())?,
            None => f.write_str(&self.headline())?,
        }
        let attempts = (self.attempts > 1).then(|| format!("{} failed attempts", self.attempts));
        let notes = Vec::from_iter(self.member.parts().chain(attempts));
        if notes.is_empty() { Ok(()) } else { write!(f, " ({})", notes.join(", ")) }
    }
}

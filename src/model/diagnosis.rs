//! Why a run failed, or why it makes no progress.

use std::fmt;

use super::UnreadLog;
use super::run::named;

named! {
    /// The names are stored in histories and are label values of a metric.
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
        /// Nothing was wrong but the time that it took.
        Deadline "DeadlineExceeded",
        /// Only the Job's own reason is known.
        JobFailed "JobFailed",
    }
}

named! {
    /// Tells apart the cases of one [`FailureKind`] that need different advice. The names are stored in histories.
    Circumstance {
        /// Evicted for its own limit of ephemeral storage or of an emptyDir volume.
        StorageLimit "StorageLimit",
        /// Failed with the condition `DisruptionTarget`.
        Disruption "Disruption",
        /// OOM-killed without a limit of its own, under that of the Pod.
        PodMemoryLimit "PodMemoryLimit",
        /// Unschedulable until a claim is bound.
        UnboundClaim "UnboundClaim",
        /// Unschedulable only because of other Pods of its gang.
        Gang "Gang",
        /// Not started because its postStart hook failed.
        PostStartHook "PostStartHook",
        /// The Job waits in a Volcano queue.
        NotAdmitted "NotAdmitted",
    }
}

/// The place of a Pod in a parallel Job, which its retries share.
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
    /// Whether it keeps a Job from ending without failing it.
    pub(crate) fn is_obstacle(self) -> bool {
        self.prevents_start() || self == Self::Sidecar
    }

    /// Whether it is a wait that the autoscaler or the kubelet often ends without a user.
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

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Diagnosis {
    pub(crate) kind: FailureKind,
    pub(crate) circumstance: Option<Circumstance>,
    pub(crate) member: Member,
    /// The reason of the Job's failure, such as `BackoffLimitExceeded`.
    pub(crate) job_reason: Option<Box<str>>,
    pub(crate) container: Option<Box<str>>,
    pub(crate) exit_code: Option<i32>,
    pub(crate) memory_limit: Option<Box<str>>,
    /// The image or the object that is missing, or the probe that failed.
    pub(crate) object: Option<Box<str>>,
    /// Failed Pods and restarts of `member`.
    pub(crate) attempts: u32,
    /// From the kubelet, the scheduler or the Job controller.
    pub(crate) message: Option<Box<str>>,
    /// The container's termination message, or an excerpt of its log. It may hold secrets, so it is no part of the
    /// sentence.
    pub(crate) termination_message: Option<Box<str>>,
    /// Why the controller has got nothing from the container's log, if it has tried.
    pub(crate) unread_log: Option<UnreadLog>,
}

impl From<FailureKind> for Diagnosis {
    fn from(kind: FailureKind) -> Self {
        Self {
            kind,
            circumstance: None,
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
    /// The `job_reason` of a Volcano Job that waits to be resumed.
    pub(crate) const ABORTED: &str = "Aborted";

    /// Whether it says more than the Job does.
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
        let is_usual = matches!(self.kind, FailureKind::Evicted | FailureKind::Preempted);
        self.circumstance.map_or(is_usual, |it| it == Circumstance::Disruption)
    }

    /// Whether it is worth a mention even if the Job succeeds.
    pub(crate) fn is_setback(&self) -> bool {
        matches!(self.kind, FailureKind::OomKilled | FailureKind::Evicted | FailureKind::ProbeFailed)
            || self.is_disruption()
            || self.circumstance == Some(Circumstance::PostStartHook)
    }

    /// Whether the Job only waits for its turn, which may take any time.
    pub(crate) fn is_queued(&self) -> bool {
        self.circumstance == Some(Circumstance::NotAdmitted)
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
                let is_shared = self.circumstance == Some(Circumstance::PodMemoryLimit);
                let limit = if is_shared { ", the Pod's memory limit " } else { ", memory limit " };
                format!("{container} was OOM-killed{}", with(limit, &self.memory_limit).unwrap_or_default())
            }
            FailureKind::ProbeFailed => format!("{container} was stopped by its{object} probe"),
            FailureKind::StartError if self.circumstance == Some(Circumstance::PostStartHook) => {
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

/// A sentence without its full stop.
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

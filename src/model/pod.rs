//! A Pod, reduced to the fields that the Job controller reads.

use super::{Labels, ObjectKey, OwnerReference, Uid, WallTime};

/// The finalizer of a Pod that is not counted yet.
pub const TRACKING_FINALIZER: &str = "batch.kubernetes.io/job-tracking";
/// Label and annotation: the index of a Pod.
pub const COMPLETION_INDEX: &str = "batch.kubernetes.io/job-completion-index";
/// Annotation: how many failures of the index counted before this Pod.
pub const INDEX_FAILURE_COUNT: &str = "batch.kubernetes.io/job-index-failure-count";
/// Annotation: how many failures of the index were ignored before this Pod.
pub const INDEX_IGNORED_FAILURE_COUNT: &str = "batch.kubernetes.io/job-index-ignored-failure-count";

/// One Pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pod {
    /// Namespace and name.
    pub key: ObjectKey,
    /// `metadata.uid`.
    pub uid: Uid,
    /// `metadata.resourceVersion`.
    pub resource_version: Box<str>,
    /// `metadata.creationTimestamp`.
    pub creation_time: Option<WallTime>,
    /// `metadata.deletionTimestamp`: the end of the grace period.
    pub deletion_time: Option<WallTime>,
    /// `metadata.deletionGracePeriodSeconds`.
    pub deletion_grace_s: i64,
    /// `metadata.labels`.
    pub labels: Labels,
    /// The owner reference with `controller: true`.
    pub controller: Option<OwnerReference>,
    /// Whether `metadata.finalizers` has [`TRACKING_FINALIZER`], so that the Job's status may not count the Pod yet.
    pub tracked: bool,
    /// Annotation [`COMPLETION_INDEX`], as text.
    pub completion_index: Option<Box<str>>,
    /// Annotation [`INDEX_FAILURE_COUNT`], as text.
    pub failure_count: Option<Box<str>>,
    /// Annotation [`INDEX_IGNORED_FAILURE_COUNT`], as text.
    pub ignored_failure_count: Option<Box<str>>,
    /// Whether the Pod can terminate by itself, that is, `spec.restartPolicy` is not `Always`. A Job has other Pods
    /// only if another controller adopted them for it, or if an admission policy set the field.
    pub ends: bool,
    /// Whether `spec.nodeName` is set.
    pub scheduled: bool,
    /// `status.phase`.
    pub phase: PodPhase,
    /// `status.conditions`.
    pub conditions: Vec<PodCondition>,
    /// `status.containerStatuses`.
    pub containers: Vec<ContainerStatus>,
    /// `status.initContainerStatuses`.
    pub init_containers: Vec<ContainerStatus>,
}

impl Pod {
    /// Whether it is being deleted.
    pub fn deleting(&self) -> bool {
        self.deletion_time.is_some()
    }

    /// Whether the Pod belongs to a Job, did so, or could be adopted by one. Most Pods of a cluster belong to services
    /// instead.
    pub fn concerns_jobs(&self) -> bool {
        self.ends || self.tracked || self.controller.as_ref().is_some_and(|owner| &*owner.kind == "Job")
    }

    /// The first condition of this type.
    pub fn condition(&self, condition_type: &str) -> Option<&PodCondition> {
        self.conditions.iter().find(|condition| &*condition.condition_type == condition_type)
    }
}

/// `status.phase` of a Pod, ordered by its life cycle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum PodPhase {
    /// Not all containers have started, or the Pod has no phase.
    #[default]
    Pending,
    /// The node does not report the Pod's state.
    Unknown,
    /// The Pod is bound to a node and has started.
    Running,
    /// All containers have terminated successfully.
    Succeeded,
    /// All containers have terminated, and at least one has failed.
    Failed,
}

/// An entry of `status.conditions` of a Pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodCondition {
    /// `type`.
    pub condition_type: Box<str>,
    /// `status`.
    pub status: ConditionStatus,
    /// `lastTransitionTime`.
    pub last_transition_time: Option<WallTime>,
}

/// `status` of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConditionStatus {
    /// The condition holds.
    True,
    /// The condition does not hold.
    False,
    /// It is not known whether the condition holds.
    Unknown,
}

/// An entry of `status.containerStatuses` or `status.initContainerStatuses`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ContainerStatus {
    /// `name`.
    pub name: Box<str>,
    /// `restartCount`.
    pub restart_count: i32,
    /// Whether this is a native sidecar: an init container with `restartPolicy: Always`.
    pub sidecar: bool,
    /// `state.terminated`.
    pub terminated: Option<Termination>,
}

/// `state.terminated` of a container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Termination {
    /// `exitCode`.
    pub exit_code: i32,
    /// `finishedAt`.
    pub finished_at: Option<WallTime>,
}

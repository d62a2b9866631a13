//! The inputs and outputs of one reconcile (a "step") of a Job: the API requests that it returns ([`Call`]), the
//! responses that it takes ([`Answer`]), and its result ([`Outcome`]) with the numbers for the metrics ([`Tally`]).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::new_pod::PodAdditions;
use crate::model::{
    ApiFailure, BatchJob, BatchJobStatus, EventContent, LabelSelector, ObjectKey, OwnerReference, Pod,
    PodFailureAction, Uid,
};

/// An API request that the caller must send for the reconcile to continue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// GET the Job from the API server, bypassing the cache. The response is an [`Answer::Job`].
    GetJob {
        /// The namespace and name of the Job.
        key: ObjectKey,
    },
    /// LIST Pods without a `resourceVersion`, which asks the API server for the most recent data. The response is an
    /// [`Answer::Pods`].
    ListPods {
        /// The namespace to list.
        namespace: Arc<str>,
        /// The label selector of the list.
        selector: LabelSelector,
    },
    /// POST a Pod. The response is an [`Answer::Pod`] with the created object.
    CreatePod {
        /// The Job from whose `spec.template` the request body is built.
        job: Arc<BatchJob>,
        /// What to add to the template.
        additions: PodAdditions,
    },
    /// PATCH a Pod with a strategic merge patch. The response is an [`Answer::Pod`] with the updated object.
    PatchPod {
        /// The namespace and name of the Pod.
        key: ObjectKey,
        /// The change to make.
        patch: PodPatch,
    },
    /// DELETE a Pod gracefully. The response is an [`Answer::Deleted`].
    DeletePod {
        /// The namespace and name of the Pod.
        key: ObjectKey,
        /// The uid precondition, so that another Pod with the same name is not deleted.
        uid: Uid,
    },
    /// PATCH the status of the Job. The response is an [`Answer::Job`] with the updated object.
    PatchStatus {
        /// The copy of the Job that was reconciled. The write is conditional on its `resourceVersion`.
        base: Arc<BatchJob>,
        /// The complete new status.
        status: Box<BatchJobStatus>,
    },
}

/// What a [`Call::PatchPod`] changes. Each patch applies only if the Pod still has the given uid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PodPatch {
    /// Removes the tracking finalizer, and leaves other finalizers in place.
    Untrack {
        /// `metadata.uid` of the Pod.
        uid: Uid,
        /// If set, the patch is also conditional on this `metadata.resourceVersion`.
        version: Option<Box<str>>,
    },
    /// Adds a controller owner reference to the Job, and the tracking finalizer.
    Adopt {
        /// The owner reference to add.
        owner: OwnerReference,
        /// `metadata.uid` of the Pod.
        uid: Uid,
    },
    /// Removes the owner reference to the Job, and the tracking finalizer.
    Release {
        /// `metadata.uid` of the Job.
        job: Uid,
        /// `metadata.uid` of the Pod.
        uid: Uid,
    },
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The response to [`Call::GetJob`] or [`Call::PatchStatus`].
    Job(Result<Arc<BatchJob>, ApiFailure>),
    /// The response to [`Call::ListPods`].
    Pods(Result<PodList, ApiFailure>),
    /// The response to [`Call::CreatePod`] or [`Call::PatchPod`].
    Pod(Result<Arc<Pod>, ApiFailure>),
    /// The response to [`Call::DeletePod`].
    Deleted(Result<(), ApiFailure>),
}

/// A list of Pods from the API server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodList {
    /// `metadata.resourceVersion` of the list.
    pub resource_version: Box<str>,
    /// The Pods.
    pub pods: Vec<Arc<Pod>>,
}

/// What [`super::Step::advance`] returns.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Next {
    /// Send all of these requests, concurrently or in any order, and pass each response to [`super::Step::answer`].
    /// Never empty.
    Calls(Vec<Call>),
    /// The reconcile has finished.
    Done(Box<Outcome>),
}

/// The result of one reconcile.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The delay after which to reconcile again even without a watch event, such as for `activeDeadlineSeconds` or the
    /// end of a backoff. For a backoff it is at least a second.
    pub requeue: Option<Duration>,
    /// The error, if the reconcile failed.
    pub error: Option<StepError>,
    /// Whether it ended early because a request was withdrawn. The next reconcile continues its work at once.
    pub is_withdrawn: bool,
    /// The events to emit on the Job, in order, except those that were already [taken](super::Step::take_events).
    pub events: Vec<EventContent>,
    /// The numbers to add to the metrics.
    pub tally: Tally,
}

/// Why a reconcile failed. It is retried after the work queue's backoff for the key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct StepError {
    /// The error message, worded as in Kubernetes' Job controller.
    pub text: Box<str>,
    /// Whether a request got a 409 Conflict: the cached object was stale, and the watch will deliver a newer version.
    pub conflict: bool,
    /// The minimum delay that the API server requested with `Retry-After`.
    pub retry_after: Option<Duration>,
}

impl StepError {
    /// An error that does not come from a failed request.
    pub(super) fn new(text: String) -> Self {
        Self { text: text.into(), conflict: false, retry_after: None }
    }

    /// The error for a failed request. `what` is the prefix that Kubernetes' Job controller puts before the message.
    pub(super) fn of(what: &str, failure: &ApiFailure) -> Self {
        let text = format!("{what}{}", failure.message).into();
        Self { text, conflict: failure.is_conflict(), retry_after: failure.retry_after }
    }
}

/// Whether `failure` means that the object of a patch or a deletion no longer exists. If another object has taken its
/// name, the API server rejects a patch that carries the old uid with a 422, as an attempt to change `metadata.uid`.
pub(crate) fn target_is_gone(failure: &ApiFailure) -> bool {
    let would_change_uid = failure.code == 422 && failure.message.unmasked().contains("metadata.uid: Invalid value");
    failure.is_not_found() || failure.is_other_uid() || would_change_uid
}

/// The numbers that one reconcile adds to the Job controller's metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// What the reconcile did, for the sync metrics. `None` if it skipped the Job, for example a finished one.
    pub action: Option<Action>,
    /// Pods whose success was counted, `job_pods_finished_total`.
    pub pods_succeeded: i32,
    /// Pods whose failure was counted, `job_pods_finished_total`.
    pub pods_failed: i32,
    /// `job_finished_indexes_total` of status succeeded.
    pub indexes_succeeded: i32,
    /// `job_finished_indexes_total` of status failed.
    pub indexes_failed: i32,
    /// `pod_failures_handled_by_failure_policy_total`.
    pub failures_by_action: BTreeMap<PodFailureAction, u32>,
    /// `job_pods_creation_total` of status succeeded.
    pub pods_created: u32,
    /// `job_pods_creation_total` of status failed.
    pub pods_not_created: u32,
    /// The `reason` label of `job_pods_creation_total`.
    pub creation_reason: Option<CreationReason>,
    /// For `jobs_finished_total`, if the Job finished: whether it is Complete, and the reason of its condition.
    pub finished: Option<(bool, Box<str>)>,
}

/// The `action` label of the sync metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// The reconcile did not try to adjust the number of Pods.
    Reconciling,
    /// No Pod had to be created or deleted at this time.
    Tracking,
    /// Pods were created.
    PodsCreated,
    /// Surplus Pods were deleted.
    PodsDeleted,
}

impl Action {
    /// The text of the label.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Reconciling => "reconciling",
            Self::Tracking => "tracking",
            Self::PodsCreated => "pods_created",
            Self::PodsDeleted => "pods_deleted",
        }
    }
}

/// The `reason` label of `job_pods_creation_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CreationReason {
    /// No Pod has failed, and none is terminating.
    New,
    /// A Pod has failed or is terminating, and `RecreateFailed` does not apply.
    RecreateTerminatingOrFailed,
    /// A Pod has failed, and the Job replaces only Pods that have terminated (`podReplacementPolicy: Failed`).
    RecreateFailed,
}

impl CreationReason {
    /// The text of the label.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::RecreateTerminatingOrFailed => "recreate_terminating_or_failed",
            Self::RecreateFailed => "recreate_failed",
        }
    }
}

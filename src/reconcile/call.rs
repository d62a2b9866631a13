//! The public inputs and outputs of one reconcile (a "step") of a CronJob: the API requests that it returns ([`Call`]),
//! the responses that it takes ([`Answer`]) and its result ([`Outcome`]).

use std::sync::Arc;
use std::time::Duration;

use crate::model::{
    ApiFailure, ClusterText, CronJob, CronJobStatus, EventContent, Job, ObjectKey, RunResult, Uid, WallTime,
};
use crate::schedule::MissedCount;

/// An API request that the caller must send for the reconcile to continue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// GET the CronJob from the API server, bypassing the cache. The response is an [`Answer::CronJob`].
    GetCronJob {
        /// The namespace and name of the CronJob.
        key: ObjectKey,
    },
    /// GET a Job from the API server, bypassing the cache. The response is an [`Answer::Job`].
    GetJob {
        /// The namespace and name of the Job.
        key: ObjectKey,
    },
    /// POST the Job for a scheduled time. The response is an [`Answer::Job`] with the created object.
    CreateJob {
        /// The CronJob that is being reconciled. The request body is built from its `spec.jobTemplate`.
        cronjob: Arc<CronJob>,
        /// The name of the Job.
        name: Box<str>,
        /// The scheduled time.
        at: WallTime,
        /// The offset of `spec.timeZone` at the scheduled time, in seconds east of UTC, or 0 if the field is unset. The
        /// Job's annotation shows the scheduled time with this offset.
        offset_s: i32,
    },
    /// DELETE a Job with background propagation. The response is an [`Answer::Deleted`].
    DeleteJob {
        /// The namespace and name of the Job.
        key: ObjectKey,
        /// The uid precondition, so that another Job with the same name is not deleted.
        uid: Uid,
    },
    /// PATCH the status of the CronJob. The response is an [`Answer::CronJob`] with the updated object.
    PatchStatus {
        /// The copy of the CronJob that was reconciled. The patch is computed against its status, and is conditional on
        /// its `resourceVersion`.
        base: Arc<CronJob>,
        /// The status to write.
        status: CronJobStatus,
    },
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The response to [`Call::GetCronJob`] or [`Call::PatchStatus`].
    CronJob(Result<Arc<CronJob>, ApiFailure>),
    /// The response to [`Call::GetJob`] or [`Call::CreateJob`].
    Job(Result<Arc<Job>, ApiFailure>),
    /// The response to [`Call::DeleteJob`].
    Deleted(Result<(), ApiFailure>),
}

/// What [`super::Step::advance`] returns.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Next {
    /// Send this request, then call `advance` again with the response.
    Call(Call),
    /// The reconcile has finished.
    Done(Box<Outcome>),
}

/// The result of one reconcile.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The delay with which the upstream controller would requeue the CronJob: the time until the next scheduled time,
    /// plus 100 ms. `None` where it would not requeue. This exists for comparison with upstream's recorded decisions; a
    /// controller should use `next_due` instead.
    pub requeue: Option<Duration>,
    /// The next scheduled time after the runs that are pending now. The caller requeues the CronJob for it even if the
    /// reconcile failed (rule `never-asleep`). `None` if the CronJob is being deleted, its time zone or schedule is
    /// invalid, or the schedule never fires again.
    pub next_due: Option<WallTime>,
    /// The error, if the reconcile failed.
    pub error: Option<StepError>,
    /// An error that did not fail the reconcile, and that is retried with a separate backoff so that it delays nothing
    /// else. Examples are a failed deletion of an old Job (rule `history-retried`), and a run whose Job name is taken
    /// by a Job that is not in the cache (rule `freed-name-wakes`).
    pub left_over: Option<StepError>,
    /// The events to emit, in order, except those that were already [taken](super::Step::take_events).
    pub events: Vec<EventContent>,
    /// For a Job that this reconcile created, the seconds from its scheduled time to its `creationTimestamp`.
    pub skew_s: Option<i64>,
    /// What happened to each run, in order, for the metric that counts runs by result.
    pub results: Vec<RunResult>,
    /// The number of runs that this reconcile found to be missed for good. Each scheduled time is counted once.
    pub missed: Option<MissedCount>,
}

/// Why a reconcile failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct StepError {
    /// The error message, worded as in the upstream controller.
    pub text: ClusterText,
    /// When to try again.
    pub retry: Retry,
    /// The minimum delay before the retry, such as the API server's `Retry-After`.
    pub retry_after: Option<Duration>,
}

/// When to retry after an error. The CronJob is requeued for its next scheduled time in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// After the work queue's backoff for this key.
    Backoff,
    /// After the work queue's backoff for this key. The cached CronJob was stale, and the watch will deliver a newer
    /// version. A 409 about another object, such as a ResourceQuota, does not imply that and gives `Backoff`.
    Conflict,
    /// At the next scheduled time, because the namespace is terminating.
    NextDue,
    /// When a user edits the CronJob, because its time zone or schedule is invalid.
    NextEdit,
}

impl StepError {
    /// The error for a failed request, which is retried with backoff.
    pub(super) fn of(failure: &ApiFailure) -> Self {
        Self { text: failure.message.clone(), retry: Retry::Backoff, retry_after: failure.retry_after }
    }

    /// An error in the controller's own words.
    pub(super) fn new(own_words: impl Into<Box<str>>, retry: Retry) -> Self {
        Self { text: ClusterText::own_words(own_words), retry, retry_after: None }
    }
}

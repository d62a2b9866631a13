//! A `batch/v1` or Volcano Job, reduced to the fields that the CronJob controller reads.

use super::{ObjectKey, Uid, WallTime, job_name};

/// Summary of one Job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    /// Namespace and name.
    pub key: ObjectKey,
    /// `metadata.uid`.
    pub uid: Uid,
    /// `metadata.resourceVersion`.
    pub resource_version: Box<str>,
    /// `metadata.creationTimestamp`. The history limits delete Volcano Jobs in this order.
    pub creation_time: Option<WallTime>,
    /// `status.startTime`. The history limits delete `batch/v1` Jobs in this order.
    pub start_time: Option<WallTime>,
    /// Whether `metadata.deletionTimestamp` is set.
    pub deleting: bool,
    /// The owner reference with `controller: true`.
    pub controller: Option<OwnerReference>,
    /// The scheduled-timestamp annotation of the Job's API, if present and readable.
    pub scheduled_time: Option<WallTime>,
    /// How the Job ended, if it has. For `batch/v1` this is the first condition `Complete` or `Failed` that is `True`,
    /// and for Volcano it is the phase.
    pub finish: Option<Finish>,
    /// For `batch/v1`, whether any condition `Complete` is `True`, even after a `Failed` one. For Volcano, whether the
    /// phase is `Completed`.
    pub succeeded: bool,
    /// For `batch/v1`, `status.completionTime` or the time at which the Job failed. For Volcano,
    /// `status.state.lastTransitionTime`.
    pub completion_time: Option<WallTime>,
}

impl Job {
    /// The Job's scheduled time, if it is a scheduled run of the CronJob named `cronjob`: its name and its
    /// scheduled-timestamp annotation must give the same minute. A Job that was created by hand has another name or
    /// lacks the annotation.
    pub fn run_of(&self, cronjob: &str) -> Option<WallTime> {
        self.scheduled_time.filter(|at| job_name(cronjob, *at) == *self.key.name)
    }
}

/// How a Job ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finish {
    /// Condition Complete, or phase Completed.
    Complete,
    /// Condition Failed, or phase Failed.
    Failed,
    /// Phase Terminated (Volcano only).
    Terminated,
}

/// The controller owner reference of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnerReference {
    /// `apiVersion`.
    pub api_version: Box<str>,
    /// `kind`.
    pub kind: Box<str>,
    /// `name`.
    pub name: Box<str>,
    /// `uid`.
    pub uid: Uid,
}

//! Which log explains a failure, and how its text becomes part of the cause. [`crate::query`] reads it.

use std::sync::Arc;

use super::{Findings, output};
use crate::model::{Diagnosis, FailureKind, Job, ObjectKey, Uid, UnreadLog, WallTime};

/// The kubelet responds with status 200 and such a text if the container or its log file is removed.
const KUBELET_ERRORS: [&str; 3] =
    ["unable to retrieve container logs for ", "failed to try resolving symlinks in path ", "failed to open log file "];

/// Which start of a container has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Instance {
    Current,
    Previous,
    /// The first, under `OnFailure`. The kubelet restarts it at once, so it may be the previous one by now.
    First,
}

/// One failure of a container, whose log may say more than its Pod's status.
#[derive(Clone, Debug)]
pub(crate) struct FailedContainer {
    pub(crate) job: Arc<str>,
    pub(crate) pod: ObjectKey,
    pod_uid: Uid,
    pub(crate) name: Box<str>,
    pub(crate) instance: Instance,
    pub(crate) failed_at: WallTime,
    exit_code: Option<i32>,
    /// What the Pod's status has of the log.
    termination_message: Option<Box<str>>,
}

/// What the log of a [`FailedContainer`] gave.
#[derive(Clone, Debug)]
pub(crate) struct LogEnd {
    pub(crate) container: FailedContainer,
    pub(crate) output: Result<Box<str>, UnreadLog>,
}

impl Findings {
    /// The container that the cause is about, if its log is worth reading.
    pub(crate) fn failed_container(&self, job: &Job) -> Option<FailedContainer> {
        let (cause, pod) = (self.cause.as_ref()?, self.pod.as_ref()?);
        if !has_log(cause) {
            return None;
        }
        Some(FailedContainer {
            job: job.key.name.clone(),
            pod: pod.pod.clone(),
            pod_uid: pod.uid.clone(),
            name: cause.container.clone()?,
            instance: pod.problem.as_ref()?.log?,
            failed_at: pod.failed_at()?,
            exit_code: cause.exit_code,
            termination_message: cause.termination_message.clone(),
        })
    }
}

fn has_log(cause: &Diagnosis) -> bool {
    matches!(cause.kind, FailureKind::Exit | FailureKind::OomKilled | FailureKind::ProbeFailed | FailureKind::Deadline)
}

impl FailedContainer {
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        (&self.pod_uid, &self.name, self.failed_at) == (&other.pod_uid, &other.name, other.failed_at)
    }

    /// Whether both are attempts of one Job that failed alike.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (&self.job, &self.name, self.exit_code) == (&other.job, &other.name, other.exit_code)
    }
}

impl LogEnd {
    /// The output in the body of a response for `pods/log`.
    pub(crate) fn output_of(body: &str) -> Result<Box<str>, UnreadLog> {
        if KUBELET_ERRORS.iter().any(|error| body.starts_with(error)) {
            return Err(UnreadLog::Gone);
        }
        output::of(body).ok_or(UnreadLog::Empty)
    }

    /// Completes `cause`, if that is the failure of this container in the Job with the name `job`.
    pub(crate) fn add_to(&self, job: &str, cause: &mut Diagnosis) {
        let container = &self.container;
        let is_its_failure = *container.job == *job
            && has_log(cause)
            && cause.container.as_ref() == Some(&container.name)
            && cause.exit_code == container.exit_code;
        if !is_its_failure {
            return;
        }
        // A container that is being stopped writes on after the read.
        let has_later_message =
            cause.termination_message.is_some() && cause.termination_message != container.termination_message;
        match &self.output {
            Ok(text) if !has_later_message => {
                cause.termination_message = Some(text.clone());
                cause.unread_log = None;
            }
            Err(why) if cause.termination_message.is_none() => cause.unread_log = Some(*why),
            _ => {}
        }
    }
}

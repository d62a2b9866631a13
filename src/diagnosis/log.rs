//! Decides which container log explains a failure, and adds its text to the diagnosis. [`crate::query`] sends the
//! request for the log.

use std::sync::Arc;

use super::{JobFindings, output};
use crate::model::{Diagnosis, FailureKind, Job, ObjectKey, Uid, UnreadLog, WallTime};

/// If the container or its log file was removed, the kubelet responds with status 200 and a body that begins like this.
const KUBELET_ERRORS: [&str; 3] =
    ["unable to retrieve container logs for ", "failed to try resolving symlinks in path ", "failed to open log file "];

/// Which instance of a container has failed. The kubelet keeps the logs of the current and the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Instance {
    Current,
    Previous,
    /// The first instance under `restartPolicy: OnFailure`. The kubelet restarts it at once, so it may be the previous
    /// one by the time that its log is read.
    First,
}

/// One failure of a container whose log may give more information than its Pod's status.
#[derive(Clone, Debug)]
pub(crate) struct FailedContainer {
    pub(crate) job: Arc<str>,
    pub(crate) pod: ObjectKey,
    pod_uid: Uid,
    pub(crate) name: Box<str>,
    pub(crate) instance: Instance,
    pub(crate) failed_at: WallTime,
    exit_code: Option<i32>,
    /// The termination message in the Pod's status.
    termination_message: Option<Box<str>>,
}

/// The end of the log of a [`FailedContainer`], or why it could not be read.
#[derive(Clone, Debug)]
pub(crate) struct LogEnd {
    pub(crate) container: FailedContainer,
    pub(crate) output: Result<Box<str>, UnreadLog>,
}

impl JobFindings {
    /// The container that the cause is about, if its log is worth reading.
    pub(crate) fn failed_container(&self, job: &Job) -> Option<FailedContainer> {
        let cause = self.cause.as_ref()?;
        let pod = self.pod.as_ref()?;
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

    /// Whether both are attempts of one Job in which the same container failed with the same exit code.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (&self.job, &self.name, self.exit_code) == (&other.job, &other.name, other.exit_code)
    }
}

impl LogEnd {
    /// Extracts an excerpt from the body of a response for `pods/log`.
    pub(crate) fn output_of(body: &str) -> Result<Box<str>, UnreadLog> {
        if KUBELET_ERRORS.iter().any(|error| body.starts_with(error)) {
            return Err(UnreadLog::Gone);
        }
        output::of(body).ok_or(UnreadLog::Empty)
    }

    /// Adds the output to `cause`, if that is the failure of this container in the Job named `job`.
    pub(crate) fn add_to(&self, job: &str, cause: &mut Diagnosis) {
        let container = &self.container;
        let is_its_failure = *container.job == *job
            && has_log(cause)
            && cause.container.as_ref() == Some(&container.name)
            && cause.exit_code == container.exit_code;
        if !is_its_failure {
            return;
        }
        // A container that is being stopped can write more after its log was read.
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

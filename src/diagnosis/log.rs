//! Decides which container log explains a failure, and adds its text to the diagnosis. [`crate::query`] sends the
//! request for the log.

use std::sync::Arc;

use super::{JobFindings, output};
use crate::mask::Mask;
use crate::model::{CauseDetail, Diagnosis, FailureKind, Job, ObjectKey, Uid, UnreadLog, WallTime};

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
    pub(crate) job_name: Arc<str>,
    pub(crate) pod: ObjectKey,
    pod_uid: Uid,
    pub(crate) name: Box<str>,
    pub(crate) instance: Instance,
    pub(crate) failed_at: WallTime,
    exit_code: Option<i32>,
    /// The termination message in the Pod's status.
    termination_message: Option<Box<str>>,
    secret_variables: Box<[Box<str>]>,
}

/// The end of the log of a [`FailedContainer`], or why it could not be read.
#[derive(Clone, Debug)]
pub(crate) struct LogEnd {
    pub(crate) container: FailedContainer,
    pub(crate) output: Result<Box<str>, UnreadLog>,
}

impl JobFindings {
    /// The container whose failure the cause is about, if its log is worth reading.
    pub(crate) fn failed_container(&self, job: &Job) -> Option<FailedContainer> {
        let cause = self.cause.as_ref()?;
        let pod = self.pod.as_ref()?;
        let problem = pod.problem.as_ref()?;
        let failure = if is_failure_beside_sidecar(cause) { &problem.diagnosis } else { cause };
        if !has_log(failure) {
            return None;
        }
        Some(FailedContainer {
            job_name: job.key.name.clone(),
            pod: pod.pod.clone(),
            pod_uid: pod.uid.clone(),
            name: failure.container.clone()?,
            instance: problem.log?,
            failed_at: pod.failed_at()?,
            exit_code: failure.exit_code,
            termination_message: failure.termination_message.clone(),
            secret_variables: problem.secret_variables.clone(),
        })
    }
}

/// Whether the container of `cause` has run.
fn has_log(cause: &Diagnosis) -> bool {
    match cause.kind {
        FailureKind::Exit | FailureKind::OomKilled | FailureKind::ProbeFailed | FailureKind::Deadline => true,
        FailureKind::StartError => cause.detail == Some(CauseDetail::PostStartHook),
        _ => false,
    }
}

/// Such a cause names the sidecar, and has the failure of the main container as its message.
fn is_failure_beside_sidecar(cause: &Diagnosis) -> bool {
    cause.kind == FailureKind::Sidecar && cause.message.is_some()
}

impl FailedContainer {
    /// Extracts a masked excerpt from the body of a response for its log.
    pub(crate) fn output_of(&self, body: &str, mask: &Mask) -> Result<Box<str>, UnreadLog> {
        output::of(body, mask, &self.secret_variables).ok_or(UnreadLog::Empty)
    }

    pub(crate) fn is_same(&self, other: &Self) -> bool {
        (&self.pod_uid, &self.name, self.failed_at) == (&other.pod_uid, &other.name, other.failed_at)
    }

    /// Whether both are attempts of one Job in which the same container failed with the same exit code.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (&self.job_name, &self.name, self.exit_code) == (&other.job_name, &other.name, other.exit_code)
    }
}

impl LogEnd {
    /// Adds the output to `cause`, if that is the failure of this container in the Job named `job`.
    pub(crate) fn add_to(&self, job: &str, cause: &mut Diagnosis) {
        let container = &self.container;
        let names_container = has_log(cause)
            && cause.container.as_ref() == Some(&container.name)
            && cause.exit_code == container.exit_code;
        let is_its_failure = *container.job_name == *job && (names_container || is_failure_beside_sidecar(cause));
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

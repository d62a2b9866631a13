//! The JSON form of a [`Diagnosis`], which says why a run failed or is stuck. It appears in the run history annotation
//! and in the output of the commands.

use serde::{Deserialize, Serialize};

use crate::model::{CauseDetail, Diagnosis, FailureKind, Member, UnreadLog};

/// The field names are part of the stored format. [`Diagnosis`] documents their meaning.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WireDiagnosis {
    kind: Box<str>,
    /// The [`CauseDetail`], which refines `kind`.
    #[serde(skip_serializing_if = "Option::is_none")]
    circumstance: Option<Box<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    task: Option<Box<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    index: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    job_reason: Option<Box<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    container: Option<Box<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    exit_code: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    memory_limit: Option<Box<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    object: Option<Box<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    attempts: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<Box<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    termination_message: Option<Box<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unread_log: Option<Box<str>>,
}

impl WireDiagnosis {
    pub(crate) fn of(diagnosis: &Diagnosis) -> Self {
        let diagnosis = diagnosis.clone();
        Self {
            kind: diagnosis.kind.as_str().into(),
            circumstance: diagnosis.detail.map(|detail| detail.as_str().into()),
            task: diagnosis.member.task,
            index: diagnosis.member.index,
            job_reason: diagnosis.job_reason,
            container: diagnosis.container,
            exit_code: diagnosis.exit_code,
            memory_limit: diagnosis.memory_limit,
            object: diagnosis.object,
            attempts: Some(diagnosis.attempts).filter(|count| *count > 0),
            message: diagnosis.message,
            termination_message: diagnosis.termination_message,
            unread_log: diagnosis.unread_log.map(|why| why.as_str().into()),
        }
    }

    /// An unknown `kind`, which a newer release may have written, is read as `JobFailed`.
    pub(super) fn into_model(self) -> Diagnosis {
        Diagnosis {
            kind: FailureKind::parse(&self.kind).unwrap_or(FailureKind::JobFailed),
            detail: self.circumstance.as_deref().and_then(CauseDetail::parse),
            member: Member { task: self.task, index: self.index },
            job_reason: self.job_reason,
            container: self.container,
            exit_code: self.exit_code,
            memory_limit: self.memory_limit,
            object: self.object,
            attempts: self.attempts.unwrap_or(0),
            message: self.message,
            termination_message: self.termination_message,
            unread_log: self.unread_log.as_deref().and_then(UnreadLog::parse),
        }
    }
}

//! The JSON of a diagnosis, in the run history and in the output of the commands.

use serde::{Deserialize, Serialize};

use crate::model::{Circumstance, Diagnosis, FailureKind, Member, UnreadLog};

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WireDiagnosis {
    kind: Box<str>,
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
        let it = diagnosis.clone();
        Self {
            kind: it.kind.as_str().into(),
            circumstance: it.circumstance.map(|it| it.as_str().into()),
            task: it.member.task,
            index: it.member.index,
            job_reason: it.job_reason,
            container: it.container,
            exit_code: it.exit_code,
            memory_limit: it.memory_limit,
            object: it.object,
            attempts: Some(it.attempts).filter(|count| *count > 0),
            message: it.message,
            termination_message: it.termination_message,
            unread_log: it.unread_log.map(|why| why.as_str().into()),
        }
    }

    /// A kind of a newer release is read as a plain failure.
    pub(super) fn into_model(self) -> Diagnosis {
        Diagnosis {
            kind: FailureKind::parse(&self.kind).unwrap_or(FailureKind::JobFailed),
            circumstance: self.circumstance.as_deref().and_then(Circumstance::parse),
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

//! Takes the expected type of result out of the response to a request.

use std::sync::Arc;

use super::super::call::{Answer, PodList, target_is_gone};
use crate::model::{ApiFailure, BatchJob, Pod};

/// The failure in a response of any type. A successful response of the wrong type counts as no response.
fn failure_of(answer: Answer) -> ApiFailure {
    match answer {
        Answer::Job(Err(failure))
        | Answer::Pod(Err(failure))
        | Answer::Pods(Err(failure))
        | Answer::Deleted(Err(failure)) => failure,
        _ => ApiFailure::no_answer(),
    }
}

pub(super) fn job_of(answer: Answer) -> Result<Arc<BatchJob>, ApiFailure> {
    match answer {
        Answer::Job(Ok(job)) => Ok(job),
        other => Err(failure_of(other)),
    }
}

pub(super) fn pod_of(answer: Answer) -> Result<Arc<Pod>, ApiFailure> {
    match answer {
        Answer::Pod(Ok(pod)) => Ok(pod),
        other => Err(failure_of(other)),
    }
}

/// The Pod after a patch. `None` if it no longer exists, which is not an error.
pub(super) fn patched_of(answer: Answer) -> Result<Option<Arc<Pod>>, ApiFailure> {
    match pod_of(answer) {
        Ok(pod) => Ok(Some(pod)),
        Err(failure) if target_is_gone(&failure) => Ok(None),
        Err(failure) => Err(failure),
    }
}

pub(super) fn list_of(answer: Answer) -> Result<PodList, ApiFailure> {
    match answer {
        Answer::Pods(Ok(list)) => Ok(list),
        other => Err(failure_of(other)),
    }
}

/// Whether the Pod existed when it was deleted. A Pod that was already gone is not an error.
pub(super) fn deleted_of(answer: Answer) -> Result<bool, ApiFailure> {
    match answer {
        Answer::Deleted(Ok(())) => Ok(true),
        other => {
            let failure = failure_of(other);
            if target_is_gone(&failure) { Ok(false) } else { Err(failure) }
        }
    }
}

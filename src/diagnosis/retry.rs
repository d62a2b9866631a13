//! [`Retry`]: what follows the failed attempt of an unfinished Job.

use std::sync::Arc;

use super::culprit::RECOVERED_AFTER;
use super::{JobFindings, PodAttempt};
use crate::model::WallTime;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retry {
    /// The next attempt will come, or has just begun.
    Expected,
    /// A later attempt has succeeded, or has been running for a while.
    Recovered,
}

impl JobFindings {
    /// What follows the failure that was found among `pods`. Returns `None` if the cause is no failure of a Pod.
    pub(crate) fn retry(&self, pods: &[Arc<PodAttempt>], now: WallTime) -> Option<Retry> {
        if self.cause.as_ref()?.kind.is_obstacle() {
            return None;
        }
        let failed = self.pod.as_deref()?;
        let has_recovered = |pod: &PodAttempt| {
            pod.has_succeeded() || pod.working_since().is_some_and(|since| now - since >= RECOVERED_AFTER)
        };
        let mut attempts = pods.iter().filter(|pod| pod.uid == failed.uid || pod.replaces(failed));
        Some(if attempts.any(|pod| has_recovered(pod)) { Retry::Recovered } else { Retry::Expected })
    }
}

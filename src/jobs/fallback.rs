//! Adapts a Job status that an older API server rejected (rule `status-fits-server`).
//!
//! Status validation depends on the patch release and on feature gates, and the API servers of one cluster differ
//! during an upgrade. So the 422 response decides, not the server's version, and nothing is remembered.

use super::names::condition;
use crate::model::{ApiFailure, BatchJobStatus, WallTime};

/// 1.30 reserves the condition for Jobs with a success policy.
const NO_SUCCESS_CRITERIA: &str = "cannot set SuccessCriteriaMet=True for Job without SuccessPolicy";
/// 1.32 makes no exception for a suspended Job with `completions: 0`.
const START_TIME_REQUIRED: &str = "startTime is required for finished job";
/// 1.32 makes no exception for the write that resumes a Job.
const START_TIME_IMMUTABLE: &str = "startTime cannot be removed for unsuspended job";

/// The status to write over `stored` instead of `rejected`, if there is one. Each change applies only once, so the
/// write is not resent forever.
pub(super) fn fallback(
    stored: &BatchJobStatus,
    rejected: &BatchJobStatus,
    failure: &ApiFailure,
    now: WallTime,
) -> Option<BatchJobStatus> {
    if failure.code != 422 {
        return None;
    }
    let mut status = rejected.clone();
    if failure.message.unmasked().contains(NO_SUCCESS_CRITERIA) {
        status.conditions.retain(|entry| &*entry.condition_type != condition::SUCCESS_CRITERIA_MET);
    }
    if failure.message.unmasked().contains(START_TIME_REQUIRED) {
        status.start_time.get_or_insert(now);
    }
    if failure.message.unmasked().contains(START_TIME_IMMUTABLE) {
        status.start_time = stored.start_time.or(status.start_time);
    }
    (status != *rejected).then_some(status)
}

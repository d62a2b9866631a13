//! Computes when a finished Job expires under `spec.ttlSecondsAfterFinished`.
//!
//! The controller evaluates this for the cached Job, and again for the live one because the TTL may have changed. It
//! then deletes the Job with foreground propagation and a uid precondition.

use chrono::TimeDelta;

use super::names::condition;
use crate::model::{BatchJob, WallTime};

/// The error for a finished Job whose Complete or Failed condition has no `lastTransitionTime`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unable to find the time when the Job finished")]
pub struct NoFinishTime;

/// The time from which the Job may be deleted. `None` if it has not finished, has no TTL, or is already being deleted.
///
/// # Errors
/// The Job has finished, but its condition has no `lastTransitionTime`.
pub fn expires_at(job: &BatchJob) -> Result<Option<WallTime>, NoFinishTime> {
    let Some(ttl_s) = job.spec.ttl_after_finished_s.filter(|_| job.finished() && !job.deleting()) else {
        return Ok(None);
    };
    let end = [condition::COMPLETE, condition::FAILED].into_iter().find_map(|name| job.status.true_condition(name));
    let finish = end.and_then(|end| end.last_transition_time).ok_or(NoFinishTime)?;
    Ok(Some(finish + TimeDelta::seconds(i64::from(ttl_s))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::fixtures::{at, finished, job};

    fn with_ttl(ttl_s: Option<i32>, mut job: BatchJob) -> BatchJob {
        job.spec.ttl_after_finished_s = ttl_s;
        job
    }

    #[test]
    fn a_job_expires_its_ttl_after_it_finished() {
        assert_eq!(expires_at(&with_ttl(Some(10), finished(job()))), Ok(Some(at(10))));
        assert_eq!(expires_at(&with_ttl(Some(0), finished(job()))), Ok(Some(at(0))));
    }

    #[test]
    fn a_job_without_a_ttl_or_unfinished_or_being_deleted_does_not_expire() {
        let deleting = BatchJob { deletion_time: Some(at(0)), ..finished(job()) };
        for stays in [with_ttl(None, finished(job())), with_ttl(Some(0), job()), with_ttl(Some(0), deleting)] {
            assert_eq!(expires_at(&stays), Ok(None));
        }
    }

    #[test]
    fn an_end_without_a_time_is_an_error() {
        let mut ended = with_ttl(Some(0), finished(job()));
        ended.status.conditions[0].last_transition_time = None;
        assert_eq!(expires_at(&ended), Err(NoFinishTime));
    }
}

//! The retry state for work of a CronJob that must not delay its runs, such as deleting Jobs beyond the history limits,
//! or waiting for a Job name that another Job has taken.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;

use super::call::StepError;
use crate::model::{Job, WallTime};

const FIRST_RETRY: Duration = Duration::from_millis(5);
/// Caps the delay at about 20 s.
const MOST_DOUBLINGS: u8 = 12;

/// The retry state of one CronJob, kept between its reconciles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct CleanupState {
    /// Failed deletions since the Jobs were last within the history limits.
    failed_deletions: u16,
    /// The number of consecutive reconciles that ended with `Outcome::left_over` set.
    retries: u8,
}

impl CleanupState {
    pub(super) fn on_failed_deletion(&mut self) {
        self.failed_deletions = self.failed_deletions.wrapping_add(1);
    }

    /// Rotates `beyond`, the Jobs beyond the history limits, so that Jobs whose deletion always fails do not keep the
    /// others from being deleted.
    pub(super) fn put_failed_last(&mut self, beyond: &mut [Arc<Job>]) {
        match beyond.len() {
            0 => self.failed_deletions = 0,
            len => beyond.rotate_left(usize::from(self.failed_deletions) % len),
        }
    }

    /// Returns when to retry `left_over`, or resets the backoff if there is nothing to retry. This backoff is separate
    /// from the work queue's, which would also delay the retry of a Job creation.
    pub(super) fn retry_at(&mut self, left_over: Option<&StepError>, now: WallTime) -> Option<WallTime> {
        let retries = std::mem::take(&mut self.retries);
        let requested = left_over?.retry_after.filter(|wait| !wait.is_zero());
        self.retries = retries.saturating_add(1);
        let wait = requested.unwrap_or(FIRST_RETRY * (1_u32 << retries.min(MOST_DOUBLINGS)));
        now.checked_add_signed(TimeDelta::from_std(wait).ok()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reconcile::Retry;

    #[test]
    fn the_delay_doubles_unless_the_server_requests_one() {
        let (mut cleanup, now) = (CleanupState::default(), WallTime::UNIX_EPOCH);
        let left = |retry_after| StepError { text: Default::default(), retry: Retry::Backoff, retry_after };
        let mut wait = |left: Option<StepError>| cleanup.retry_at(left.as_ref(), now).map(|at| at.timestamp_millis());
        let waits: Vec<_> = (0..300).filter_map(|_| wait(Some(left(None)))).collect();
        assert_eq!((&waits[..3], waits[299]), (&[5, 10, 20][..], 20_480));
        assert_eq!(wait(Some(left(Some(Duration::from_secs(60))))), Some(60_000));
        assert_eq!((wait(None), wait(Some(left(None)))), (None, Some(5)));
    }
}

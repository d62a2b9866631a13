//! Decides whether the requests of a CronJob are time-sensitive (rule `time-sensitive-first`).

use chrono::TimeDelta;

use super::{PendingRuns, SECOND};
use crate::model::{RequestGroup, WallTime};

/// The longest starting deadline, and the longest gap between two runs, that make a CronJob time-sensitive.
const TIME_SENSITIVE: TimeDelta = TimeDelta::minutes(2);

impl PendingRuns {
    /// The group of the run that is scheduled at `time`. For any other time, it is that of the last run before it.
    pub(crate) fn request_group(&self, time: WallTime) -> RequestGroup {
        let has_short_deadline = self.deadline_s.is_some_and(|deadline_s| deadline_s <= TIME_SENSITIVE.num_seconds());
        if has_short_deadline || self.is_in_short_gap(time) { RequestGroup::TimeSensitive } else { RequestGroup::Other }
    }

    /// Whether the first scheduled time after `time` closely follows the one before it.
    fn is_in_short_gap(&self, time: WallTime) -> bool {
        let Some(next) = self.times.next(time, self.local) else { return false };
        let Some(too_early) = next.checked_sub_signed(TIME_SENSITIVE + SECOND) else { return false };
        self.times.next(too_early, self.local).is_some_and(|previous| previous < next)
    }
}

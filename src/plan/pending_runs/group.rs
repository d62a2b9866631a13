//! Decides from its schedule how urgent the requests of a CronJob are (rules `time-sensitive-first` and
//! `starts-before-bookkeeping`).

use chrono::TimeDelta;

use super::{PendingRuns, SECOND};
use crate::model::{RequestGroup, WallTime};

/// The longest starting deadline, and the longest gap between two runs, that make a CronJob time-sensitive.
const TIME_SENSITIVE: TimeDelta = TimeDelta::minutes(2);
/// From this long before a run is due, the end of the run before it is counted without delay.
const SOON: TimeDelta = TimeDelta::minutes(10);

impl PendingRuns {
    /// The group of the run that is scheduled at `time`. For any other time, it is that of the last run before it.
    pub(crate) fn request_group(&self, time: WallTime) -> RequestGroup {
        let has_short_deadline = self.deadline_s.is_some_and(|deadline_s| deadline_s <= TIME_SENSITIVE.num_seconds());
        if has_short_deadline || self.is_in_short_gap(time) { RequestGroup::TimeSensitive } else { RequestGroup::Other }
    }

    /// Whether the run after the one that is scheduled at `time` is due, or will be [`SOON`].
    pub(crate) fn is_followed_soon(&self, time: WallTime) -> bool {
        self.times.next(time, self.local).is_some_and(|next| next - self.now <= SOON)
    }

    /// Whether the first scheduled time after `time` closely follows the one before it.
    fn is_in_short_gap(&self, time: WallTime) -> bool {
        let Some(next) = self.times.next(time, self.local) else { return false };
        let Some(too_early) = next.checked_sub_signed(TIME_SENSITIVE + SECOND) else { return false };
        self.times.next(too_early, self.local).is_some_and(|previous| previous < next)
    }
}

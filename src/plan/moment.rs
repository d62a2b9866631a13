//! A time that a user wrote.

use chrono::{NaiveDateTime, TimeDelta};

use crate::model::WallTime;
use crate::schedule::Zone;

/// A time in an annotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    Exact(WallTime),
    /// In the time zone of the CronJob.
    Local(NaiveDateTime),
}

impl Moment {
    /// A repeated local time means its first occurrence. One in a gap uses the offset before the gap.
    pub(crate) fn resolve(self, zone: Zone) -> WallTime {
        let local = match self {
            Self::Exact(at) => return at,
            Self::Local(local) => local.and_utc(),
        };
        let with_offset_at = |at| local - offset(zone, at);
        let candidates = [-1, 1].map(|days| with_offset_at(local + TimeDelta::days(days)));
        candidates.into_iter().find(|at| with_offset_at(*at) == *at).unwrap_or(candidates[0])
    }
}

pub(super) fn offset(zone: Zone, at: WallTime) -> TimeDelta {
    TimeDelta::seconds(zone.offset_s(at).into())
}

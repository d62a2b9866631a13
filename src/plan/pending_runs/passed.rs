//! Lists the pending times that the schedule passes over without a run, as after an outage or a suspension.

use std::sync::Arc;

use chrono::TimeDelta;

use super::{Budget, PendingRuns};
use crate::model::{MAX_LISTED, Remainder, WallTime, minute_of};
use crate::plan::RunPolicy;

/// The search goes back in periods of this length, so that its cost does not depend on the length of the outage.
const PERIOD: TimeDelta = TimeDelta::days(1);

/// The pending times that no policy excludes.
#[derive(Debug, Default)]
pub(crate) struct PassedTimes {
    /// The newest ones, oldest first.
    pub(crate) listed: Vec<WallTime>,
    /// The older ones, which were not examined.
    pub(crate) unlisted: Option<Remainder>,
}

impl PendingRuns {
    /// The pending times after `since` and up to `until`. `pause-until` excludes only those after `paused_since`, because
    /// a user who pauses a CronJob has not given up the times that were due before.
    pub(crate) fn passed_times(
        &self,
        since: Option<WallTime>,
        until: WallTime,
        paused_since: Option<WallTime>,
    ) -> PassedTimes {
        let Some((policy, paused_since)) = self.policy.as_deref().zip(paused_since) else {
            return self.allowed_times(since, until);
        };
        let policy = Some(Arc::new(RunPolicy { pause_until: None, ..policy.clone() }));
        let mut before = Self { policy, ..self.clone() }.allowed_times(since, until.min(paused_since));
        let after = self.allowed_times(since.max(Some(paused_since)), until);
        before.listed.extend(after.listed);
        PassedTimes { listed: before.listed, unlisted: Remainder::joined(before.unlisted, after.unlisted) }
    }

    fn allowed_times(&self, since: Option<WallTime>, until: WallTime) -> PassedTimes {
        let (start, mut end) = (self.since(since), until.min(self.horizon));
        let kept = self.kept_after(since).filter(|at| *at <= end && self.exclusion(*at).is_none());
        let (mut listed, mut budget) = (Vec::from_iter(kept), Budget::full());
        while end > start && listed.len() < MAX_LISTED {
            // A period begins with a whole minute, because only the first time of each minute counts.
            let from = start.max(*minute_of(end - PERIOD).end());
            let Ok(times) = self.search(from, end, usize::MAX, &mut budget) else { break };
            listed.extend(times);
            end = from;
        }
        listed.sort_unstable();
        PassedTimes { unlisted: self.estimate(start, end, &listed), listed }
    }

    /// The times after `start` and up to `end`, assuming that they are as dense as the `later` ones.
    fn estimate(&self, start: WallTime, end: WallTime, later: &[WallTime]) -> Option<Remainder> {
        if end <= start {
            return None;
        }
        let first = match self.search(start, end, 1, &mut Budget::full()) {
            Ok(times) => *times.first()?,
            Err(_) => self.times_after(start).next().filter(|at| *at <= end)?,
        };
        let last = self.until(end).newest().unwrap_or(end).max(first);
        let spacing_s = match later {
            [oldest, .., newest] => (*newest - *oldest).num_seconds() / (later.len() as i64 - 1),
            _ => PERIOD.num_seconds(),
        };
        let count = (last - first).num_seconds() / spacing_s.max(1) + 1;
        Some(Remainder { first, last, count: count.try_into().unwrap_or(u32::MAX) })
    }
}

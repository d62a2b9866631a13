//! Finds the scheduled times of a backfill: a request to run each past scheduled time in a range.

use std::sync::Arc;

use super::search::Exhausted;
use super::{Budget, PendingRuns, SECOND};
use crate::model::WallTime;
use crate::plan::{RunPolicy, UserTime};

/// The largest number of scheduled times in one backfill.
pub(crate) const MAX_BACKFILL_RUNS: usize = 1000;

/// Why a backfill is not carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Rejection {
    #[error("its range has no scheduled time left")]
    Empty,
    #[error("its range has more than {MAX_BACKFILL_RUNS} scheduled times")]
    TooLong,
    #[error("its range includes the future")]
    Future,
    #[error("its range has too many separate exclusions to search; split it")]
    TooCostly,
}

impl From<Exhausted> for Rejection {
    fn from(Exhausted: Exhausted) -> Self {
        Self::TooCostly
    }
}

impl PendingRuns {
    /// The next scheduled time in `range`. `through` is the last one that the backfill has started, if any.
    pub(crate) fn next_backfill(
        &self,
        range: (UserTime, UserTime),
        through: Option<WallTime>,
        budget: &mut Budget,
    ) -> Result<Option<WallTime>, Rejection> {
        Ok(self.search_backfill(range, through, 1, budget)?.pop())
    }

    /// All scheduled times in `range` after `through`, the last one that the backfill has started. The result is never
    /// empty. A range that reaches into the future is rejected only before the backfill has begun.
    pub(crate) fn backfill_times(
        &self,
        range: (UserTime, UserTime),
        through: Option<WallTime>,
        budget: &mut Budget,
    ) -> Result<Vec<WallTime>, Rejection> {
        let times = self.search_backfill(range, through, MAX_BACKFILL_RUNS + 1, budget)?;
        match times.last() {
            None => Err(Rejection::Empty),
            _ if times.len() > MAX_BACKFILL_RUNS => Err(Rejection::TooLong),
            Some(last) if *last > self.now && through.is_none() => Err(Rejection::Future),
            _ => Ok(times),
        }
    }

    /// The first `most` scheduled times of a backfill after `through`. Of the policy annotations that skip runs, only
    /// `exclude` and `calendar` apply.
    fn search_backfill(
        &self,
        (from, to): (UserTime, UserTime),
        through: Option<WallTime>,
        most: usize,
        budget: &mut Budget,
    ) -> Result<Vec<WallTime>, Exhausted> {
        let (mut from, to) = (from.resolve(self.zone()), to.resolve(self.zone()));
        if through.is_none() && self.times.interval_s().is_some() {
            // The times of an `@every` are whole intervals away from its real runs.
            from = self.first_time_from(from).unwrap_or(from);
        }
        let exclude = self.policy.as_ref().map(|policy| policy.exclude.clone()).unwrap_or_default();
        let policy = Some(Arc::new(RunPolicy { exclude, ..RunPolicy::default() }));
        let pending_runs = Self { policy, last_run: through, created: Some(from), ..self.clone() };
        pending_runs.search(through.into_iter().fold(from - SECOND, WallTime::max), to, most, budget)
    }
}

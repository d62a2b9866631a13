//! The runs of backfills.

use std::sync::Arc;

use super::search::Exhausted;
use super::{Agenda, Budget, SECOND};
use crate::model::WallTime;
use crate::plan::{Moment, RunPolicy};

const LONGEST_BACKFILL: usize = 1000;

/// Why a backfill is not carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Rejection {
    #[error("its range has no scheduled time left")]
    Empty,
    #[error("its range has more than {LONGEST_BACKFILL} scheduled times")]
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

impl Agenda {
    /// The scheduled time of a backfill that follows `through`.
    pub(crate) fn next_backfill(
        &self,
        range: (Moment, Moment),
        through: Option<WallTime>,
        budget: &mut Budget,
    ) -> Result<Option<WallTime>, Rejection> {
        Ok(self.search_backfill(range, through, 1, budget)?.pop())
    }

    /// All scheduled times of a backfill after `through`; at least one.
    pub(crate) fn backfill_times(
        &self,
        range: (Moment, Moment),
        through: Option<WallTime>,
        budget: &mut Budget,
    ) -> Result<Vec<WallTime>, Rejection> {
        let times = self.search_backfill(range, through, LONGEST_BACKFILL + 1, budget)?;
        match times.last() {
            None => Err(Rejection::Empty),
            _ if times.len() > LONGEST_BACKFILL => Err(Rejection::TooLong),
            Some(last) if *last > self.now && through.is_none() => Err(Rejection::Future),
            _ => Ok(times),
        }
    }

    /// Of the policy, only `exclude` and `calendar` apply.
    fn search_backfill(
        &self,
        (from, to): (Moment, Moment),
        through: Option<WallTime>,
        most: usize,
        budget: &mut Budget,
    ) -> Result<Vec<WallTime>, Exhausted> {
        let (from, to) = (from.resolve(self.zone()), to.resolve(self.zone()));
        let exclude = self.policy.as_ref().map(|policy| policy.exclude.clone()).unwrap_or_default();
        let policy = Some(Arc::new(RunPolicy { exclude, ..RunPolicy::default() }));
        let agenda = Self { policy, last_run: through, created: Some(from), ..self.clone() };
        agenda.search(through.into_iter().fold(from - SECOND, WallTime::max), to, most, budget)
    }
}

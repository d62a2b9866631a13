//! Searches for the scheduled times that are not excluded by the annotations or the calendar.
//!
//! How long a search takes depends on what the user has excluded, so each search is limited by a [`Budget`].

use chrono::TimeDelta;

use super::{PendingRuns, SECOND};
use crate::model::{WallTime, unix_minutes};
use crate::plan::MissedRuns;
use crate::plan::exclusions::MAX_STEPS;

/// Each step of a search looks up the exclusions, which costs about as much as evaluating this many cron expressions.
const LOOKUP_COST: u32 = 3;
/// The minutes in an hour.
const HOUR_MIN: i64 = 60;

/// How much work a search may still do, in evaluations of one cron expression. It measures work and not elapsed time,
/// so that all replicas get the same result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Budget(u32);

/// The budget ran out before the search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Exhausted;

impl Budget {
    /// Enough for 15,000 search steps with one cron expression, and for 2,600 with 20 expressions.
    pub(crate) fn full() -> Self {
        Self(60_000)
    }

    fn spend(&mut self, cost: u32) -> Result<(), Exhausted> {
        self.0 = self.0.saturating_sub(cost);
        if self.0 == 0 { Err(Exhausted) } else { Ok(()) }
    }
}

impl PendingRuns {
    /// The scheduled times after `start` that are not excluded, at most one in each minute. The search for each of them
    /// gets a full budget.
    pub(crate) fn runs_after(&self, start: WallTime) -> impl Iterator<Item = WallTime> + use<> {
        self.runs_between(start, WallTime::MAX_UTC)
    }

    /// Like [`Self::runs_after`], up to and including `until`.
    pub(crate) fn runs_between(&self, start: WallTime, until: WallTime) -> impl Iterator<Item = WallTime> + use<> {
        let pending_runs = self.clone();
        let next = move |after, taken| pending_runs.find(after, taken, until, &mut Budget::full()).ok().flatten();
        let mut position = Some((self.align(start), self.last_run));
        std::iter::from_fn(move || {
            position = position.and_then(|(after, taken)| next(after, taken)).map(|at| (at, Some(at)));
            position.map(|(at, _)| at)
        })
    }

    /// The first run after `start`, not counting the first `skipped` runs. `None` also if the budget runs out.
    pub(crate) fn nth_run_after(&self, start: WallTime, skipped: usize, budget: &mut Budget) -> Option<WallTime> {
        self.search(start, WallTime::MAX_UTC, skipped + 1, budget).ok()?.get(skipped).copied()
    }

    /// The next scheduled time that is not excluded. `None` also if the budget runs out.
    pub(crate) fn next_run(&self, budget: &mut Budget) -> Option<WallTime> {
        let next = self.next_scheduled()?;
        if self.exclusion(next).is_some() { self.nth_run_after(next, 0, budget) } else { Some(next) }
    }

    /// Under `missed-runs: all`, the oldest pending run that is within `missed-runs-limit` and the starting deadline.
    /// If the budget runs out, it is the oldest one found so far. `None` under the other policies.
    pub(crate) fn oldest_to_catch_up(&self, budget: &mut Budget) -> Option<WallTime> {
        let MissedRuns::All { limit } = self.missed_runs() else { return None };
        let (earliest, mut missing) = (self.since(self.window), limit as usize);
        // Search backwards in periods of growing length, so that the cost depends on the limit and not on the length of
        // the outage.
        let (mut until, mut minutes, mut oldest) = (self.horizon, HOUR_MIN, None);
        while until > earliest {
            let from = WallTime::from_timestamp((unix_minutes(until) - minutes) * 60 - 1, 0);
            let from = from.map_or(earliest, |from| from.max(earliest));
            // A period with `most` runs is searched again with half the length. An hour never has that many, so the
            // halving ends.
            let most = missing + 2 * HOUR_MIN as usize;
            let Ok(runs) = self.search(from, until, most, budget) else { return oldest };
            if runs.len() == most {
                minutes /= 2;
            } else if runs.len() >= missing {
                return Some(runs[runs.len() - missing]);
            } else {
                (oldest, missing) = (runs.first().copied().or(oldest), missing - runs.len());
                (until, minutes) = (from, minutes * 2);
            }
        }
        self.kept_after(self.window).filter(|at| self.exclusion(*at).is_none()).or(oldest)
    }

    /// The first `most` runs after `start` up to `until`.
    pub(super) fn search(
        &self,
        start: WallTime,
        until: WallTime,
        most: usize,
        budget: &mut Budget,
    ) -> Result<Vec<WallTime>, Exhausted> {
        let mut runs = Vec::new();
        while runs.len() < most {
            let last = runs.last().copied();
            let after = last.unwrap_or_else(|| self.align(start));
            let Some(at) = self.find(after, last.or(self.last_run), until, budget)? else { break };
            runs.push(at);
        }
        Ok(runs)
    }

    /// The first scheduled time after `after` and up to `until` that is not excluded and not in the same minute as
    /// `taken`, the time of the previous run.
    fn find(
        &self,
        mut after: WallTime,
        taken: Option<WallTime>,
        until: WallTime,
        budget: &mut Budget,
    ) -> Result<Option<WallTime>, Exhausted> {
        loop {
            budget.spend(LOOKUP_COST + self.times.cost())?;
            let Some(at) = self.times.next(after, self.local).filter(|at| *at <= until) else { return Ok(None) };
            let is_taken = taken.map(unix_minutes) == Some(unix_minutes(at));
            let end = match self.excluded_until(at) {
                Some(end) => Some(end),
                None if is_taken => at.checked_add_signed(TimeDelta::seconds(60 - at.timestamp().rem_euclid(60))),
                None => return Ok(Some(at)),
            };
            let Some(end) = end.filter(|end| *end <= until && *end < WallTime::MAX_UTC) else { return Ok(None) };
            // The look-up of the exclusions may have taken a step for each day that it passed.
            budget.spend((end - at).num_days().min(MAX_STEPS as i64) as u32)?;
            after = self.align(end - SECOND).max(at);
        }
    }
}

//! The times at which runs are skipped: the dates, periods and recurring windows of the annotation `exclude` or of a
//! calendar.
//!
//! Begin with [`Exclusions`]. The submodule `syntax` parses a list into [`Rule`]s. Those are merged into sorted periods
//! (`spans`) and tables (`recurring`), so that looking up a time takes only a few binary searches.
//!
//! An `i64` time counts seconds since 1970. A local time is counted as if it were UTC.

mod recurring;
mod rule;
mod spans;
mod syntax;

use std::ops::RangeInclusive;
use std::sync::Arc;

use chrono::{NaiveDate, NaiveTime};

use self::recurring::Recurring;
use self::rule::{DAY_S, date_of, day_of};
pub(super) use self::rule::{Days, Rule, midnight_s};
use self::spans::Spans;
pub(super) use self::syntax::{ListReader, MAX_WARNINGS};
use super::{Mistake, UserTime};
use crate::model::WallTime;
use crate::schedule::Zone;

/// Limits the work of finding the end of an excluded period. A step goes from one kind of rule to the next, or from one
/// day of a recurring rule to the next.
pub(super) const MAX_STEPS: usize = 64;
const MAX_COUNTED_DAYS: usize = 3 * 366;
const LOOK_UPS_PER_DAY: usize = 8;
/// Stands for "no end". It is small enough that adding to it does not overflow.
const FOREVER: i64 = i64::MAX / 2;

/// A set of excluded times. It is cheap to clone, and the default is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Exclusions(Option<Arc<Merged>>);

#[derive(Debug, PartialEq, Eq)]
struct Merged {
    /// Periods in UTC.
    exact: Spans,
    /// Periods in the time zone of the CronJob.
    local: Spans,
    /// Rules that repeat from day to day, in the time zone of the CronJob.
    recurring: Recurring,
    /// The change freezes among the above: the periods in which no scheduled run starts, whenever it was due.
    freezes: Exclusions,
}

/// How many days are excluded from midnight to midnight, and how many others in part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExcludedDays {
    pub(crate) whole: u32,
    pub(crate) partly: u32,
}

impl Exclusions {
    /// Parses a list of exclusions. Also returns warnings about entries that may not mean what their author meant.
    pub(crate) fn parse(text: &str) -> Result<(Self, Vec<Mistake>), Mistake> {
        let mut reader = ListReader::default();
        let warnings = reader.read(text)?;
        Ok((Self::merge(&reader.rules), warnings))
    }

    pub(super) fn merge(rules: &[Rule]) -> Self {
        Self::with_freezes(rules, Self::default())
    }

    /// `rules` must include those of the `freezes`.
    pub(super) fn with_freezes(rules: &[Rule], freezes: Self) -> Self {
        let (mut exact, mut local, mut recurring) = (Vec::new(), Vec::new(), Vec::new());
        for rule in rules {
            match *rule {
                Rule::Exact(from, to) => exact.push((from, to)),
                Rule::Local(from, to) => local.push((from, to)),
                Rule::Recurring(days, part) => recurring.push((days, part)),
            }
        }
        let merged = Merged {
            exact: Spans::new(exact),
            local: Spans::new(local),
            recurring: Recurring::new(recurring),
            freezes,
        };
        Self((!rules.is_empty()).then(|| Arc::new(merged)))
    }

    /// The change freezes, if there are any.
    pub(super) fn freezes(&self) -> Option<&Self> {
        let freezes = &self.0.as_deref()?.freezes;
        freezes.0.is_some().then_some(freezes)
    }

    /// The start of the first period after `at`. Rules without an end are not considered.
    pub(super) fn next_start(&self, at: WallTime, zone: Zone) -> Option<WallTime> {
        let merged = self.0.as_deref()?;
        let time = |seconds| WallTime::from_timestamp(seconds, 0);
        let exact = merged.exact.start_after(at.timestamp()).and_then(time);
        let local = merged.local.start_after(at.timestamp() + i64::from(zone.offset_s(at))).and_then(time);
        let local = local.map(|local| UserTime::Local(local.naive_utc()).resolve(zone));
        exact.into_iter().chain(local).filter(|start| *start > at).min()
    }

    /// If `at` is excluded, the end of the excluded period, or [`WallTime::MAX_UTC`] if it has none. If finding the end
    /// takes more than [`MAX_STEPS`] steps, the result is the time that the search reached, which may be excluded too.
    pub(crate) fn excluded_until(&self, at: WallTime, zone: Zone) -> Option<WallTime> {
        self.end_within(at, zone, MAX_STEPS)
    }

    pub(crate) fn contains(&self, at: WallTime, zone: Zone) -> bool {
        self.end_within(at, zone, 1).is_some()
    }

    /// Like [`Self::excluded_until`], with the given limit on the steps.
    fn end_within(&self, at: WallTime, zone: Zone, mut steps: usize) -> Option<WallTime> {
        let (merged, mut end) = (self.0.as_deref()?, at.timestamp());
        while steps > 0 {
            steps -= 1;
            let Some(time) = WallTime::from_timestamp(end, 0) else { break };
            match merged.exact.end_after(end).or_else(|| merged.end_in_zone(time, zone, &mut steps)) {
                Some(later) => end = later,
                None => break,
            }
        }
        (end > at.timestamp()).then(|| WallTime::from_timestamp(end, 0).unwrap_or(WallTime::MAX_UTC))
    }

    /// Counts the days from `from` to `to`, both included, that `lists` together exclude. At most three years are
    /// counted.
    pub(crate) fn days_within(lists: &[&Self], from: NaiveDate, to: NaiveDate, zone: Zone) -> ExcludedDays {
        let start = |date: NaiveDate| UserTime::Local(date.and_time(NaiveTime::MIN)).resolve(zone);
        let (mut count, mut reached) = (ExcludedDays::default(), WallTime::MIN_UTC);
        let dates = from.iter_days().zip(from.iter_days().skip(1));
        for (date, next) in dates.take(MAX_COUNTED_DAYS).take_while(|(date, _)| *date <= to) {
            let (begin, end) = (start(date), start(next));
            reached = reached.max(begin);
            for _ in 0..LOOK_UPS_PER_DAY {
                match lists.iter().filter(|_| reached < end).find_map(|list| list.excluded_until(reached, zone)) {
                    Some(later) => reached = later,
                    None => break,
                }
            }
            let touches = |merged: &Merged| {
                merged.exact.overlaps(begin.timestamp(), end.timestamp())
                    || merged.local.overlaps(midnight_s(date), midnight_s(next))
                    || merged.recurring.touches(date)
            };
            if reached >= end {
                count.whole += 1;
            } else if lists.iter().filter_map(|list| list.0.as_deref()).any(touches) {
                count.partly += 1;
            }
        }
        count
    }

    /// Whether a weekly or yearly rule goes on excluding times forever.
    pub(super) fn is_endless(&self) -> bool {
        self.0.as_ref().is_some_and(|merged| merged.recurring.is_endless())
    }

    /// The first and the last day of the entries that have dates.
    pub(super) fn dates(&self, zone: Zone) -> Option<RangeInclusive<NaiveDate>> {
        let merged = self.0.as_deref()?;
        let local = |at| at + WallTime::from_timestamp(at, 0).map_or(0, |at| i64::from(zone.offset_s(at)));
        let exact = merged.exact.bounds().map(|(first, last)| (local(first), local(last)));
        let bounds = [exact, merged.local.bounds(), merged.recurring.bounds()].into_iter().flatten();
        let (first, last) = bounds.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))?;
        Some(date_of(day_of(first))?..=date_of(day_of(last))?)
    }
}

impl Merged {
    /// If a rule in local time excludes `at`, a later time in UTC up to which such rules exclude everything.
    fn end_in_zone(&self, at: WallTime, zone: Zone, steps: &mut usize) -> Option<i64> {
        let (at_s, offset_s) = (at.timestamp(), i64::from(zone.offset_s(at)));
        let mut end = self.local_end(at_s + offset_s, steps)?;
        let change = zone.next_change(at).map_or(FOREVER, |change| change.timestamp());
        // The result normally stops at the next clock change. But a UTC offset is less than a day, so a clock change
        // that is two days from both ends of the excluded period cannot move the local time out of it.
        let is_far = change - at_s > 2 * DAY_S;
        while *steps > 0
            && (is_far || end - offset_s < change)
            && let Some(later) = self.local_end(end, steps)
        {
            (end, *steps) = (later, steps.saturating_sub(1));
        }
        Some((end - offset_s).min(change).max(if is_far { end - DAY_S } else { at_s }))
    }

    /// If the local time `local` is excluded, a later local time up to which everything is.
    fn local_end(&self, local: i64, steps: &mut usize) -> Option<i64> {
        self.local.end_after(local).or_else(|| self.recurring.end_after(local, steps))
    }
}

#[cfg(test)]
mod tests;

//! The JSON of the field `owed` in a CronJob's run history annotation.

use serde::{Deserialize, Serialize};

use super::decode::Time;
use super::times::CompactSeries;
use crate::model::{ExcludedTimes, FirstDue, MAX_EXCLUDED_RANGES, Owed, Series};

/// [`Owed`] documents its parts.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct WireOwed {
    #[serde(skip_serializing_if = "Option::is_none")]
    accounted: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    due: Option<(Time, u32)>,
    #[serde(skip_serializing_if = "CompactSeries::is_empty")]
    started: CompactSeries,
    #[serde(skip_serializing_if = "Option::is_none")]
    through: Option<Time>,
    #[serde(skip_serializing_if = "CompactSeries::is_empty")]
    passed: CompactSeries,
    #[serde(skip_serializing_if = "CompactSeries::is_empty")]
    completed: CompactSeries,
    #[serde(skip_serializing_if = "Option::is_none")]
    succeeded: Option<Time>,
    /// Each range is a series with the count 0.
    #[serde(skip_serializing_if = "CompactSeries::is_empty")]
    excluded: CompactSeries,
    #[serde(skip_serializing_if = "Option::is_none")]
    excluded_after: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    former_gap: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pause: Option<(Time, Time)>,
    schedule: u32,
}

impl WireOwed {
    pub(super) fn of(owed: &Owed) -> Self {
        let excluded = owed.excluded.ranges.iter().map(|&(first, last)| Series { first, last, count: 0 });
        Self {
            accounted: owed.accounted.map(Time),
            due: owed.first_due.map(|due| (Time(due.at), due.gap_s)),
            started: CompactSeries::of(&owed.started),
            through: owed.started_through.map(Time),
            passed: CompactSeries::of(&owed.passed),
            completed: CompactSeries::of(&owed.completed),
            succeeded: owed.succeeded_through.map(Time),
            excluded: CompactSeries(excluded.collect()),
            excluded_after: owed.excluded.unknown_through.map(Time),
            former_gap: Some(owed.former_gap_s).filter(|gap_s| *gap_s > 0),
            pause: owed.pause.map(|(since, until)| (Time(since), Time(until))),
            schedule: owed.schedule,
        }
    }

    /// Returns `None` if the parts are inconsistent or exceed the limits.
    pub(super) fn into_model(self) -> Option<Owed> {
        let ranges = Vec::from_iter(self.excluded.0.iter().map(|range| (range.first, range.last)));
        if ranges.len() > MAX_EXCLUDED_RANGES {
            return None;
        }
        Some(Owed {
            accounted: self.accounted.map(|time| time.0),
            first_due: self.due.map(|(at, gap_s)| FirstDue { at: at.0, gap_s }),
            started: self.started.into_set()?,
            started_through: self.through.map(|time| time.0),
            passed: self.passed.into_set()?,
            completed: self.completed.into_set()?,
            succeeded_through: self.succeeded.map(|time| time.0),
            excluded: ExcludedTimes { ranges, unknown_through: self.excluded_after.map(|time| time.0) },
            former_gap_s: self.former_gap.unwrap_or(0),
            pause: self.pause.map(|(since, until)| (since.0, until.0)),
            schedule: self.schedule,
        })
    }
}

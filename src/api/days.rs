//! The JSON of the daily counts in the run history.

use chrono::{NaiveDate, NaiveTime};
use serde::{Deserialize, Serialize};

use crate::model::{Counts, Day, Days};

#[derive(Serialize, Deserialize)]
pub(super) struct WireDays {
    from: NaiveDate,
    /// Succeeded, longest duration, failed and missed, without the zeros at the end.
    counts: Vec<Vec<u32>>,
}

impl WireDays {
    pub(super) fn of(days: &Days) -> Option<Self> {
        let row = |(_, it): (Day, Counts)| {
            let row = [it.succeeded.into(), it.longest_s, it.failed.into(), it.missed.into()];
            row[..row.iter().rposition(|value| *value > 0).map_or(0, |last| last + 1)].to_vec()
        };
        Some(Self { from: days.iter().next()?.0.start().date_naive(), counts: days.iter().map(row).collect() })
    }

    pub(super) fn into_model(self) -> Days {
        let counts = self.counts.into_iter().map(|row| {
            let value = |index| row.get(index).copied().unwrap_or(0_u32);
            let count = |index| value(index).try_into().unwrap_or(u16::MAX);
            Counts { succeeded: count(0), longest_s: value(1), failed: count(2), missed: count(3) }
        });
        (Day::of(self.from.and_time(NaiveTime::MIN).and_utc()).0..).map(Day).zip(counts).collect()
    }
}

//! The JSON of the field `days` in a CronJob's run history annotation: daily counts of the runs whose entries have been
//! dropped from the history.

use chrono::{NaiveDate, NaiveTime};
use serde::{Deserialize, Serialize};

use crate::model::{Day, DayCounts, Days};

#[derive(Serialize, Deserialize)]
pub(super) struct WireDays {
    from: NaiveDate,
    /// One row for each day, beginning with `from`. A row is `[succeeded, longest duration in seconds, failed,
    /// missed]`, without trailing zeros.
    counts: Vec<Vec<u32>>,
}

impl WireDays {
    pub(super) fn of(days: &Days) -> Option<Self> {
        let row = |(_, counts): (Day, DayCounts)| {
            let row = [counts.succeeded.into(), counts.longest_s, counts.failed.into(), counts.missed.into()];
            row[..row.iter().rposition(|value| *value > 0).map_or(0, |last| last + 1)].to_vec()
        };
        Some(Self { from: days.iter().next()?.0.start().date_naive(), counts: days.iter().map(row).collect() })
    }

    pub(super) fn into_model(self) -> Days {
        let counts = self.counts.into_iter().map(|row| {
            let value = |index| row.get(index).copied().unwrap_or(0_u32);
            let count = |index| value(index).try_into().unwrap_or(u16::MAX);
            DayCounts { succeeded: count(0), longest_s: value(1), failed: count(2), missed: count(3) }
        });
        (Day::of(self.from.and_time(NaiveTime::MIN).and_utc()).0..).map(Day).zip(counts).collect()
    }
}

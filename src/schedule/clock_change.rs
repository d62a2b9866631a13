//! Lists the clock changes of a time zone, such as those of daylight saving time, and relates a scheduled time to them.
//! The command `next` uses this to annotate the times that it prints.
//!
//! Which runs a change skips or repeats is determined in the module `describe`.

use std::fmt;

use chrono::{DateTime, FixedOffset, Offset, TimeDelta, Utc};

use crate::model::WallTime;
use crate::schedule::Zone;

/// One change of a zone's UTC offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClockChange {
    /// The first time with the new offset.
    pub(crate) at: WallTime,
    /// The old offset, in seconds east of UTC.
    before_s: i32,
    /// The new offset, in seconds east of UTC.
    after_s: i32,
}

/// How a time relates to a nearby clock change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChangeRelation {
    /// It is the first occurrence of a local time that the change repeats.
    First,
    /// It is the second occurrence of a local time that the change repeats.
    Second,
    /// It is on the same local day as the change, and its local time occurs once.
    SameDay,
}

/// The changes of `zone` after `from` and up to `until`.
pub(crate) fn between(zone: Zone, from: WallTime, until: WallTime) -> Vec<ClockChange> {
    let before = |at: WallTime| zone.offset_s(at - TimeDelta::seconds(1));
    std::iter::successors(zone.next_change(from), |at| zone.next_change(*at))
        .take_while(|at| *at <= until)
        .map(|at| ClockChange { at, before_s: before(at), after_s: zone.offset_s(at) })
        .collect()
}

/// The offset of `zone` at the time `at`, as a `chrono` type.
pub(crate) fn offset(zone: Zone, at: WallTime) -> FixedOffset {
    fixed(zone.offset_s(at))
}

fn fixed(offset_s: i32) -> FixedOffset {
    FixedOffset::east_opt(offset_s).unwrap_or_else(|| Utc.fix())
}

impl ClockChange {
    /// How much local time the change skips or repeats.
    pub(crate) fn length(&self) -> TimeDelta {
        TimeDelta::seconds(i64::from((self.after_s - self.before_s).abs()))
    }

    pub(crate) fn goes_forward(&self) -> bool {
        self.after_s > self.before_s
    }

    fn before(&self, at: WallTime) -> DateTime<FixedOffset> {
        at.with_timezone(&fixed(self.before_s))
    }

    fn after(&self, at: WallTime) -> DateTime<FixedOffset> {
        at.with_timezone(&fixed(self.after_s))
    }

    /// How `at` relates to this change, or `None` if it is neither repeated nor on the same local day.
    pub(crate) fn relation_of(&self, at: WallTime) -> Option<ChangeRelation> {
        if !self.goes_forward() && at >= self.at - self.length() && at < self.at {
            return Some(ChangeRelation::First);
        }
        if !self.goes_forward() && at >= self.at && at < self.at + self.length() {
            return Some(ChangeRelation::Second);
        }
        let local_day = if at < self.at { self.before(at) } else { self.after(at) }.date_naive();
        (local_day == self.after(self.at).date_naive()).then_some(ChangeRelation::SameDay)
    }
}

impl fmt::Display for ClockChange {
    /// Writes, for example, `2026-03-08, clocks go from 02:00 to 03:00`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (old, new) = (self.before(self.at), self.after(self.at));
        let day = if self.goes_forward() { old } else { new };
        write!(f, "{}, clocks go from {} to {}", day.format("%Y-%m-%d"), old.format("%H:%M"), new.format("%H:%M"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utc(text: &str) -> WallTime {
        text.parse().unwrap()
    }

    fn zone(name: &str) -> Zone {
        Zone::load(name, Zone::UTC).unwrap()
    }

    fn changes_of_2026(name: &str) -> Vec<ClockChange> {
        between(zone(name), utc("2026-01-01T00:00:00Z"), utc("2027-01-01T00:00:00Z"))
    }

    #[test]
    fn a_year_has_both_changes_to_the_second() {
        let at: Vec<String> = changes_of_2026("America/New_York").iter().map(|change| change.at.to_rfc3339()).collect();
        assert_eq!(at, ["2026-03-08T07:00:00+00:00", "2026-11-01T06:00:00+00:00"]);
        for begin_s in 0..100 {
            let from = utc("2026-01-01T00:00:00Z") + TimeDelta::seconds(begin_s * 997);
            let changes = between(zone("Europe/Berlin"), from, utc("2027-01-01T00:00:00Z"));
            assert_eq!(changes[1].at, utc("2026-10-25T01:00:00Z"), "from {from}");
        }
        assert_eq!(changes_of_2026("Asia/Shanghai"), []);
        // Morocco has two changes around Ramadan, and a final one by a law of 2026.
        assert_eq!(changes_of_2026("Africa/Casablanca").len(), 3);
        let half_an_hour = changes_of_2026("Australia/Lord_Howe")[0];
        assert_eq!(half_an_hour.to_string(), "2026-04-05, clocks go from 02:00 to 01:30");
        let last = between(zone("Europe/Berlin"), utc("2499-01-01T00:00:00Z"), utc("2600-01-01T00:00:00Z"));
        assert_eq!(last.len(), 2);
    }

    #[test]
    fn both_occurrences_of_a_repeated_local_time_are_recognized() {
        let autumn = changes_of_2026("America/New_York")[1];
        assert_eq!(autumn.relation_of(utc("2026-11-01T05:30:00Z")), Some(ChangeRelation::First));
        assert_eq!(autumn.relation_of(utc("2026-11-01T06:30:00Z")), Some(ChangeRelation::Second));
        assert_eq!(autumn.relation_of(utc("2026-11-01T07:00:00Z")), Some(ChangeRelation::SameDay));
        assert_eq!(autumn.relation_of(utc("2026-11-02T07:00:00Z")), None);
    }
}

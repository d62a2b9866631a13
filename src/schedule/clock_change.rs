//! Changes of a zone's offset, and how a start lies to them. What a change skips or doubles is in the description of the schedule.

use std::fmt;

use chrono::{DateTime, FixedOffset, Offset, TimeDelta, Utc};

use crate::model::WallTime;
use crate::schedule::Zone;

/// One change of offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClockChange {
    /// First instant with the new offset.
    pub(crate) at: WallTime,
    before_s: i32,
    after_s: i32,
}

/// How an instant lies to a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// Its local time comes again.
    First,
    /// Its local time was there before.
    Second,
    /// On the same local day.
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

/// The offset of `zone` at an instant, as chrono has it.
pub(crate) fn offset(zone: Zone, at: WallTime) -> FixedOffset {
    fixed(zone.offset_s(at))
}

fn fixed(offset_s: i32) -> FixedOffset {
    FixedOffset::east_opt(offset_s).unwrap_or_else(|| Utc.fix())
}

impl ClockChange {
    /// How long the gap or the repetition is.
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

    /// How `at` lies to this change; `None`: not near.
    pub(crate) fn place_of(&self, at: WallTime) -> Option<Place> {
        if !self.goes_forward() && at >= self.at - self.length() && at < self.at {
            return Some(Place::First);
        }
        if !self.goes_forward() && at >= self.at && at < self.at + self.length() {
            return Some(Place::Second);
        }
        let local_day = if at < self.at { self.before(at) } else { self.after(at) }.date_naive();
        (local_day == self.after(self.at).date_naive()).then_some(Place::SameDay)
    }
}

impl fmt::Display for ClockChange {
    /// `2026-03-08, clocks go from 02:00 to 03:00`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (old, new) = (self.before(self.at), self.after(self.at));
        let day = if self.goes_forward() { old } else { new };
        write!(f, "{}, clocks go from {} to {}", day.format("%Y-%m-%d"), old.format("%H:%M"), new.format("%H:%M"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instant(text: &str) -> WallTime {
        text.parse().unwrap()
    }

    fn zone(name: &str) -> Zone {
        Zone::load(name, Zone::UTC).unwrap()
    }

    fn changes_of_2026(name: &str) -> Vec<ClockChange> {
        between(zone(name), instant("2026-01-01T00:00:00Z"), instant("2027-01-01T00:00:00Z"))
    }

    #[test]
    fn a_year_has_both_changes_to_the_second() {
        let at: Vec<String> = changes_of_2026("America/New_York").iter().map(|change| change.at.to_rfc3339()).collect();
        assert_eq!(at, ["2026-03-08T07:00:00+00:00", "2026-11-01T06:00:00+00:00"]);
        for begin_s in 0..100 {
            let from = instant("2026-01-01T00:00:00Z") + TimeDelta::seconds(begin_s * 997);
            let changes = between(zone("Europe/Berlin"), from, instant("2027-01-01T00:00:00Z"));
            assert_eq!(changes[1].at, instant("2026-10-25T01:00:00Z"), "from {from}");
        }
        assert_eq!(changes_of_2026("Asia/Shanghai"), []);
        // Two around Ramadan, and the last, by a law of that year.
        assert_eq!(changes_of_2026("Africa/Casablanca").len(), 3);
        let half_an_hour = changes_of_2026("Australia/Lord_Howe")[0];
        assert_eq!(half_an_hour.to_string(), "2026-04-05, clocks go from 02:00 to 01:30");
        let last = between(zone("Europe/Berlin"), instant("2499-01-01T00:00:00Z"), instant("2600-01-01T00:00:00Z"));
        assert_eq!(last.len(), 2);
    }

    #[test]
    fn an_instant_knows_whether_its_local_time_comes_twice() {
        let autumn = changes_of_2026("America/New_York")[1];
        assert_eq!(autumn.place_of(instant("2026-11-01T05:30:00Z")), Some(Place::First));
        assert_eq!(autumn.place_of(instant("2026-11-01T06:30:00Z")), Some(Place::Second));
        assert_eq!(autumn.place_of(instant("2026-11-01T07:00:00Z")), Some(Place::SameDay));
        assert_eq!(autumn.place_of(instant("2026-11-02T07:00:00Z")), None);
    }
}

//! Detects vectors whose time zone has changed its rules since they were recorded.

use chrono::{Offset, TimeDelta, TimeZone};
use cronjob_controller::schedule::{Schedule, Zone};

use crate::loader::elsewhere;
use crate::peers::Time;

/// Whether the offsets of `zone` differ from the recording's data (2025, as in chrono-tz) anywhere from a day before
/// the earliest of `times` to a day after the latest.
pub(crate) fn zone_changed(zone: Zone, times: impl IntoIterator<Item = Time>) -> bool {
    let times: Vec<Time> = times.into_iter().collect();
    let (Some(first), Some(last)) = (times.iter().min(), times.iter().max()) else { return false };
    let Ok(recorded) = zone.name().parse::<chrono_tz::Tz>() else { return false };
    std::iter::successors(Some(*first - TimeDelta::days(1)), |at| Some(*at + TimeDelta::hours(1)))
        .take_while(|at| *at <= *last + TimeDelta::days(1))
        .any(|at| zone.offset_s(at) != recorded.offset_from_utc_datetime(&at.naive_utc()).fix().local_minus_utc())
}

/// Whether a decision depends on changed offsets: those from `anchor` (last run or creation) to the next scheduled time.
pub(crate) fn is_outdated(effective_schedule: &str, local: Zone, anchor: Option<Time>, now: Time) -> bool {
    let Ok(schedule) = Schedule::parse(effective_schedule) else { return false };
    let anchor = anchor.unwrap_or(now);
    let next = schedule.next(now.max(anchor), local);
    zone_changed(schedule.zone().unwrap_or(local), [anchor, now].into_iter().chain(next))
}

/// Limits the outdated vectors of a committed file. Files from `GOLDEN_DIR` may have any number.
pub(crate) fn assert_at_most(name: &str, found: usize, limit: usize) {
    println!("{name}: {found} vectors predate a change of time zone rules");
    assert!(elsewhere().is_some() || found <= limit, "{name}: {found} outdated vectors, expected at most {limit}");
}

#[test]
fn only_the_changed_period_of_a_changed_zone_is_outdated() {
    let check =
        |zone: &str, now: &str| is_outdated(&format!("TZ={zone} @daily"), Zone::UTC, None, now.parse().unwrap());
    assert!(check("America/Havana", "2026-11-01T05:00:00Z"));
    assert!(!check("America/Havana", "2024-11-03T05:00:00Z"));
    assert!(!check("America/New_York", "2026-11-01T05:00:00Z"));
}

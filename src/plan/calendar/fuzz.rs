//! The body of the fuzz target `calendar`. It parses an arbitrary calendar, and checks its warnings and that different
//! look-ups of its exclusions agree.

use chrono::TimeDelta;

use super::{Calendar, MAX_WARNINGS};
use crate::model::{ObjectKey, WallTime};
use crate::plan::{Exclusions, stable_hash};
use crate::schedule::Zone;

/// Parses `data` as the values of a calendar, separated by NUL, and panics if the result breaks an invariant.
pub(crate) fn run(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let calendar = Calendar::parse(ObjectKey::new("ns", "days"), text.split('\0').map(|text| ("value", text)));
    assert!(calendar.warnings.len() <= 2 * MAX_WARNINGS);
    assert!(calendar.warnings.iter().all(|warning| !warning.holds_runs()));
    for problem in calendar.warnings.iter().chain(calendar.exclusions.as_ref().err()) {
        let line = problem.to_string();
        assert!(!problem.mistake.fix.is_empty() && line.len() < 1200 && !line.contains(['\n', '\r']), "{line}");
    }
    let Ok(exclusions) = &calendar.exclusions else { return };
    let hash = stable_hash([&*text]);
    let name = ["UTC", "Europe/Berlin", "America/Santiago", "Australia/Lord_Howe"][hash as usize % 4];
    let zone = Zone::load(name, Zone::UTC).unwrap_or(Zone::UTC);
    let in_2027 = WallTime::UNIX_EPOCH + TimeDelta::days(20_819) + TimeDelta::seconds((hash % 31_536_000).into());
    let dates = exclusions.dates(zone);
    let bounds = dates.iter().flat_map(|dates| [dates.start(), dates.end()]);
    for at in bounds.filter_map(|date| Some(date.and_hms_opt(12, 0, 0)?.and_utc())).chain([in_2027]) {
        if let Some(until) = exclusions.excluded_until(at, zone) {
            assert!(until > at);
            let length = (until - at).min(TimeDelta::days(40_000));
            for inside in [at + length / 2, at + length - TimeDelta::seconds(1)] {
                assert!(exclusions.excluded_until(inside, zone).is_some(), "{inside} is between {at} and {until}");
            }
        }
        let days = Exclusions::days_within(&[exclusions], at.date_naive(), at.date_naive() + TimeDelta::days(2), zone);
        assert!(days.whole + days.partly <= 3);
        assert!(calendar.ending(at, zone).is_none_or(|problem| !problem.holds_runs() && !exclusions.is_endless()));
    }
    if let Some(last) = dates.filter(|_| !exclusions.is_endless()).map(|dates| *dates.end()) {
        let after = Exclusions::days_within(&[exclusions], last + TimeDelta::days(1), last + TimeDelta::days(3), zone);
        assert_eq!(after.whole + after.partly, 0, "a day after {last} is excluded");
    }
}

#[test]
fn the_seeds_keep_the_invariants() {
    let seeds = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/fuzz/seeds/calendar")).unwrap();
    assert!(seeds.map(|seed| run(&std::fs::read(seed.unwrap().path()).unwrap())).count() >= 10);
}

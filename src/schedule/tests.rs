//! Property tests that compare the optimized searches with slower and simpler ones, and check that no input causes a
//! panic. Most times are generated near clock changes, because that is where the searches can differ.

use chrono::{DateTime, Utc};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::Config;

use super::missed::{COUNTED, MissedCount, missed_since, next_start};
use super::{Schedule, Timing, Zone, oracle, walk};

/// A configuration with at least `least` cases. `PROPTEST_CASES` can raise the number.
fn cases(least: u32) -> Config {
    let default = Config::default();
    let cases = default.cases.max(least);
    Config { cases, max_global_rejects: cases, failure_persistence: None, ..default }
}

fn any_zone() -> impl Strategy<Value = Zone> {
    select(Zone::names().collect::<Vec<_>>()).prop_map(|name| Zone::load(name, Zone::UTC).unwrap())
}

/// Generates a zone and a Unix time. Three in four times are within three days of a clock change of that zone.
fn any_zone_and_time() -> impl Strategy<Value = (Zone, i64)> {
    let near = (any::<Index>(), -3 * 86_400..3 * 86_400i64);
    let far = -2_000_000_000..5_000_000_000i64;
    (any_zone(), near, far, 0..4u8).prop_map(|(zone, (index, distance), far, which)| {
        let changes = zone.table().changes();
        let at = if which == 0 || changes.is_empty() { far } else { index.get(changes).start + distance };
        (zone, if which == 1 { at - at.rem_euclid(60) } else { at })
    })
}

/// Generates a star, a value, a list, a range or a step, with values in `low..=high`.
fn any_field(low: u32, high: u32) -> impl Strategy<Value = String> {
    let value = low..=high;
    prop_oneof![
        4 => Just("*".to_owned()),
        4 => value.clone().prop_map(|one| one.to_string()),
        1 => (value.clone(), value.clone()).prop_map(|(one, two)| format!("{one},{two}")),
        1 => (value.clone(), value.clone()).prop_map(|(one, two)| format!("{}-{}", one.min(two), one.max(two))),
        1 => (1..=high).prop_map(|step| format!("*/{step}")),
        1 => (value, 1..=high).prop_map(|(start, step)| format!("{start}/{step}")),
    ]
}

/// Generates five fields. The hours near midnight and the days at both ends of a month are more likely than others.
fn any_text() -> impl Strategy<Value = String> {
    let minute = prop_oneof![2 => Just("0".to_owned()), 1 => Just("30".to_owned()), 3 => any_field(0, 59)];
    let hour = prop_oneof![3 => any_field(0, 3), 1 => any_field(21, 23), 3 => any_field(0, 23)];
    let day =
        prop_oneof![2 => Just("*".to_owned()), 1 => any_field(1, 2), 1 => any_field(28, 31), 2 => any_field(1, 31)];
    let month = prop_oneof![2 => Just("*".to_owned()), 1 => any_field(1, 12)];
    let weekday = prop_oneof![2 => Just("*".to_owned()), 1 => any_field(0, 6)];
    (minute, hour, day, month, weekday)
        .prop_map(|(minute, hour, day, month, weekday)| format!("{minute} {hour} {day} {month} {weekday}"))
}

fn utc(seconds: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(seconds, 0).unwrap()
}

fn parsed(text: &str) -> Schedule {
    Schedule::parse(text).unwrap()
}

proptest! {
    #![proptest_config(cases(6_000))]

    #[test]
    fn the_optimized_searches_agree_with_the_literal_port((zone, from) in any_zone_and_time(), text in any_text()) {
        let Timing::Fields(fields) = parsed(&text).timing() else { unreachable!() };
        let mut at = from;
        for _ in 0..8 {
            let expected = oracle::next_s(&fields, zone.table(), at);
            let with_shortcut = fields.next_s(zone.table(), at);
            prop_assert_eq!(with_shortcut, expected, "shortcut: {} {:?} from {}", text, zone, utc(at));
            let walked = walk::walk(&fields, zone.table(), at);
            prop_assert_eq!(walked, expected, "walk: {} {:?} from {}", text, zone, utc(at));
            // Where upstream's search does not advance, continue a minute later.
            match expected {
                Some(next) => at = next.max(at + 60),
                None => break,
            }
        }
    }

    #[test]
    #[ignore = "slow"]
    fn missed_since_agrees_with_visiting_each_scheduled_time(
        (zone, now) in any_zone_and_time(),
        text in any_text(),
        back_s in prop_oneof![0..100_000i64, 0..40_000_000i64, 0..700_000_000i64],
    ) {
        let schedule = parsed(&text);
        let (start, now) = (utc(now - back_s), utc(now));
        let expected = by_visiting_each_time(&schedule, zone, start, now);
        prop_assume!(expected.is_some());
        let got = missed_since(&schedule, zone, start, now).ok().map(|missed| (missed.newest, missed.count));
        prop_assert_eq!(got, expected.flatten(), "{} {:?} {} .. {}", text, zone, start, now);
    }
}

/// The newest missed time and the count, found by visiting every scheduled time from `start` to `now`. The inner `None`
/// stands for the error `NeverTwice`. The outer `None` means that this method cannot decide the case, for example
/// because it would take too long.
fn by_visiting_each_time(
    schedule: &Schedule,
    zone: Zone,
    start: DateTime<Utc>,
    now: DateTime<Utc>,
) -> Option<Option<(Option<DateTime<Utc>>, MissedCount)>> {
    let (mut newest, mut count, mut at) = (None, 0, start);
    loop {
        match next_start(schedule, zone, at) {
            Some(next) if next <= now => (newest, at) = (Some(next), next),
            None if count < 2 => return Some(None),
            // The sequence ends at a day that the zone skipped (Apia, 2011). After this many times, `missed_since`
            // continues beyond such a day, which this loop cannot do.
            None if count > COUNTED => return None,
            _ => break,
        }
        count += 1;
        if count > 30_000 {
            return None;
        }
    }
    let count = if count > COUNTED { MissedCount::More } else { MissedCount::Exactly(count) };
    Some(Some((newest, count)))
}

/// Schedules whose searches differ most in length, to be combined with extreme times and zones.
const TEXTS: [&str; 9] = [
    "* * * * *",
    "59 23 31 12 *",
    "0 0 1 1 *",
    "0 0 29 2 *",
    "0 0 30 2 *",
    "0 12 31 * 6",
    ", * * * *",
    "@every 1s",
    "@every 2562047h",
];

#[test]
fn no_time_makes_a_search_panic_or_hang() {
    let edges = [
        DateTime::<Utc>::MIN_UTC,
        utc(-62_135_596_800), // year 1, Go's zero time
        utc(-1),
        utc(9_223_372_036),   // the end of 64-bit nanoseconds, 2262
        utc(16_725_225_600),  // 2500, where the rules of zones end
        utc(253_402_300_799), // the last second of 9999
        DateTime::<Utc>::MAX_UTC,
    ];
    let zones = ["UTC", "America/New_York", "Asia/Beirut", "Pacific/Apia", "Africa/Monrovia"]
        .map(|name| Zone::load(name, Zone::UTC).unwrap())
        .into_iter()
        .chain([Zone::fixed(86_399), Zone::fixed(-86_399)]);
    for zone in zones {
        for text in TEXTS {
            let schedule = parsed(text);
            for (from, now) in edges.iter().flat_map(|from| edges.map(|now| (*from, now))) {
                assert!(next_start(&schedule, zone, from).is_none_or(|next| next > from), "{text} {zone:?} {from}");
                if let Ok(missed) = missed_since(&schedule, zone, from, now) {
                    assert!(missed.newest.is_none_or(|newest| newest <= now), "{text} {zone:?} {from} {now}");
                }
            }
        }
    }
}

proptest! {
    #![proptest_config(cases(3_000))]

    #[test]
    fn no_text_makes_the_parser_panic(
        text in prop_oneof![".{0,80}", r"(TZ=)?[*?,/0-9a-zA-Z@ \-]{0,40}", r"@every [-+.0-9a-zµ]{0,24}"],
    ) {
        // Parsing returns, and an error has a message.
        prop_assert!(Schedule::parse(&text).map_or_else(|error| !error.to_string().is_empty(), |_| true));
    }
}

//! A property test: the days that a recurring all-day event excludes must be those that the `rrule` crate lists when it
//! is given the same rule directly, in the event's time zone.

use std::collections::BTreeSet;

use chrono::{DateTime, NaiveDate, NaiveTime, TimeDelta};
use proptest::prelude::*;
use proptest::sample::select;
use rrule::{RRule, Tz, Unvalidated};

use super::{calendar, file};
use crate::schedule::Zone;

const YEARS: i64 = 6;
/// None of these zones changes its clocks at midnight.
const ZONES: [Tz; 9] = [
    Tz::UTC,
    Tz::Europe__Berlin,
    Tz::America__Los_Angeles,
    Tz::America__St_Johns,
    Tz::Asia__Kolkata,
    Tz::Pacific__Auckland,
    Tz::Pacific__Chatham,
    Tz::Pacific__Honolulu,
    Tz::Pacific__Tongatapu,
];
const RULES: [&str; 13] = [
    "YEARLY",
    "YEARLY",
    "YEARLY;BYMONTH=11;BYDAY=4TH",
    "YEARLY;BYMONTH=2,3;BYMONTHDAY=1,-1",
    "YEARLY;BYYEARDAY=60,-1",
    "YEARLY;BYWEEKNO=1,53;BYDAY=MO,SU",
    "MONTHLY",
    "MONTHLY;BYDAY=-1FR",
    "MONTHLY;BYDAY=MO,TU,WE,TH,FR;BYSETPOS=-1",
    "WEEKLY",
    "WEEKLY;BYDAY=SA,SU;WKST=SU",
    "DAILY",
    "DAILY;BYDAY=MO,FR",
];

/// How `DTSTART` is written: as a date, as a date in a file with `X-WR-TIMEZONE`, or as a midnight with a `TZID`.
#[derive(Clone, Copy, Debug)]
enum Start {
    Date,
    DateInCalendarZone,
    Zoned,
}

/// How the rule ends.
#[derive(Clone, Copy, Debug)]
enum End {
    Never,
    Count(usize),
    /// `UNTIL`, as the index of an occurrence, the days after it, and the seconds from that local midnight.
    Until(usize, i64, i64),
}

fn midnight(day: NaiveDate, zone: Tz) -> DateTime<Tz> {
    day.and_time(NaiveTime::MIN).and_local_timezone(zone).unwrap()
}

/// The days of the occurrences that `rrule` lists for the first [`YEARS`] years.
fn expansion(rule: &str, start: DateTime<Tz>) -> Vec<NaiveDate> {
    let set = rule.parse::<RRule<Unvalidated>>().unwrap().build(start).unwrap();
    set.into_iter().take_while(|at| *at < start + TimeDelta::days(366 * YEARS)).map(|at| at.date_naive()).collect()
}

fn day() -> impl Strategy<Value = NaiveDate> {
    (select(vec!["2027-02-28", "2027-07-01", "2028-01-01", "2028-02-29", "2028-09-24"]), -3..3_i64)
        .prop_map(|(centre, days)| centre.parse::<NaiveDate>().unwrap() + TimeDelta::days(days))
}

fn end() -> impl Strategy<Value = End> {
    let until =
        (1..5_usize, 0..2_i64, prop_oneof![Just(0), Just(-1), (0..22_i64).prop_map(|hours| hours * 3600 + 1025)]);
    let until = until.prop_map(|(index, days, seconds)| End::Until(index, days, seconds));
    prop_oneof![Just(End::Never), (1..9_usize).prop_map(End::Count), until]
}

proptest! {
    #[test]
    fn all_day_rules_exclude_the_days_that_rrule_lists(
        (rule, interval) in (select(RULES.to_vec()), select(vec![1, 1, 1, 2, 3])),
        (near, length) in (day(), select(vec![1, 1, 2, 3, 9])),
        (zone, start) in (select(ZONES.to_vec()), select(vec![Start::Date, Start::DateInCalendarZone, Start::Zoned])),
        (end, exception) in (end(), prop::option::of(0..4_usize)),
    ) {
        let mut rule = format!("FREQ={rule};INTERVAL={interval}");
        let first = *expansion(&rule, midnight(near, zone)).first().unwrap();
        let all = expansion(&rule, midnight(first, zone));
        match end {
            End::Never => {}
            End::Count(count) => rule += &format!(";COUNT={count}"),
            End::Until(index, days, seconds) => {
                // In a file without a zone, `UNTIL` identifies a day only if it is at the start or the end of that day.
                let seconds = if matches!(start, Start::Date) { seconds.min(0) } else { seconds };
                let day = all[index.min(all.len() - 1)].max(first + TimeDelta::days(1)) + TimeDelta::days(days);
                let until = midnight(day, zone) + TimeDelta::seconds(seconds);
                rule += &until.to_utc().format(";UNTIL=%Y%m%dT%H%M%SZ").to_string();
            }
        }
        let stamp = |day: NaiveDate| match start {
            Start::Zoned => format!(";TZID={}:{}T000000", zone.name(), day.format("%Y%m%d")),
            _ => format!(";VALUE=DATE:{}", day.format("%Y%m%d")),
        };
        let exception = exception.and_then(|index| all.get(index).copied());
        let exdate = exception.map(|day| format!("|EXDATE{}", stamp(day))).unwrap_or_default();
        let last = first + TimeDelta::days(length);
        let mut text = file(&[&format!("DTSTART{}|DTEND{}|RRULE:{rule}{exdate}", stamp(first), stamp(last))]);
        if matches!(start, Start::DateInCalendarZone) {
            text = text.replacen('\n', &format!("\nX-WR-TIMEZONE:{}\n", zone.name()), 1);
        }

        let occurrences = expansion(&rule, midnight(first, zone)).into_iter().filter(|day| Some(*day) != exception);
        let expected: BTreeSet<_> = occurrences.flat_map(|day| day.iter_days().take(length as usize)).collect();
        let (calendar, ours) = (calendar(&text), Zone::load(zone.name(), Zone::UTC).unwrap());
        prop_assert_eq!(&calendar.warnings, &[], "{}", text);
        for day in (first - TimeDelta::days(400)).iter_days().take(365 * YEARS as usize) {
            let noon = midnight(day, zone).to_utc() + TimeDelta::hours(12);
            let is_excluded = calendar.exclusions.as_ref().unwrap().contains(noon, ours);
            prop_assert_eq!(is_excluded, expected.contains(&day), "{} in {}", day, text);
        }
    }
}

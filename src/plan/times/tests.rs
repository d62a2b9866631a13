//! Tests of the annotations `schedules` and `dst`: the extended cron syntax, and the scheduled times around clock
//! changes.

use chrono::{Datelike, NaiveDateTime, Timelike};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::Config;

use super::*;

const MINUTE: TimeDelta = TimeDelta::minutes(1);

fn zone(name: &str) -> Zone {
    Zone::load(name, Zone::UTC).unwrap()
}

fn at(text: &str) -> WallTime {
    format!("{text}:00Z").parse().unwrap()
}

/// The times of a CronJob whose annotation `schedules` is `text`.
fn annotated(text: &str, dst: Dst, zone: Zone) -> Result<Times, Mistake> {
    let policy = RunPolicy { schedules: Some(Expressions::parse(text)?.0), dst, ..RunPolicy::default() };
    Ok(Times::of(&policy, || Err(ParseError::Empty), Some(zone), Zone::UTC).unwrap())
}

/// The times of a CronJob whose `spec.schedule` is `text`.
fn from_spec(text: &str, dst: Dst, zone: Zone) -> Times {
    Times::of(&RunPolicy { dst, ..RunPolicy::default() }, || Schedule::parse(text), None, zone).unwrap()
}

/// The first `count` days from Friday, 1 January 2027 on that match `text`, an expression without minute and hour.
fn days(text: &str, count: usize) -> String {
    let times = annotated(&format!("0 12 {text}"), Dst::Upstream, Zone::UTC).expect(text);
    let format = |at: WallTime| at.format(if at.year() == 2027 { "%m-%d" } else { "%F" }).to_string();
    times.after(at("2027-01-01T00:00"), Zone::UTC).take(count).map(format).collect::<Vec<_>>().join(" ")
}

#[test]
fn extended_items_match_their_days() {
    for (text, expected) in [
        ("L * *", "01-31 02-28 03-31"),
        ("L-2 * *", "01-29 02-26 03-29"),
        ("L-30 * *", "01-01 03-01 05-01"),
        ("lw * *", "01-29 02-26 03-31"),
        ("L-1W * *", "01-29 02-26 03-30"),
        ("L,LW,1 * *", "01-01 01-29 01-31 02-01"),
        ("1W,16W 5 *", "05-03 05-17"),
        ("31W * *", "01-29 03-31 05-31 07-30"),
        ("* * 5L,0#L", "01-29 01-31 02-26 02-28"),
        ("* * MON-FRI#1", "01-01 01-04 01-05 01-06 01-07 02-01"),
        ("* 2 Monday#5", "2044-02-29"),
        ("*/1 * 1#1", "01-04 02-01"),
        ("*,5 * 1#1", "01-04 02-01"),
        ("15 * 1#1", "01-04 01-15 02-01"),
        ("L * ?", "01-31 02-28"),
        ("13 * +FRI", "08-13 2028-10-13"),
        ("13 * +5 2027", "01-01 01-08 01-13"),
        ("* * 1/2 2027", "01-01 01-04 01-06 01-08"),
        ("* * Monday/2", "01-01 01-04 01-06 01-08"),
        ("* * MON-SUN/2", "01-01 01-03 01-04"),
        ("* * 7", "01-03 01-10"),
        ("* * Sat-Tues", "01-02 01-03 01-04 01-05 01-09"),
        ("1 November-feb *", "01-01 02-01 11-01"),
        ("30-1 * *", "01-01 01-30 01-31 02-01 03-01"),
        ("/10 * *", "01-01 01-11"),
        ("29 2 * 2090/2", "2092-02-29 2096-02-29 2104-02-29"),
        ("31 12 * 2199", "2199-12-31"),
    ] {
        assert_eq!(days(text, expected.split(' ').count()), expected, "{text}");
    }
    assert_eq!(days("1 7 * 2026-2028", 9), "07-01 2028-07-01");
}

#[test]
fn invalid_expressions_get_advice() {
    for (text, advice) in [
        ("0 24 * * *", "\"24\" is not a valid hour; write 0-23"),
        ("0 0 L-31 * *", "\"L-31\" is not a valid day of the month; write 1-31, L"),
        ("0 0 1,é * *", "\"é\" is not a valid day of the month"),
        ("0 0 28-3/2 * *", "day of the month"),
        ("0 0 * Smarch *", "not a valid month"),
        ("0 0 * * 1#6", "up to #5"),
        ("0 0 * * * 2030-2027", "not a valid year"),
        ("H/5 * * * *", "jitter"),
        ("0 0 12 * * ?", "no field for seconds"),
        ("0 0 * *", "it has 4 fields"),
        ("0 0 30W 2 *", "matches no date"),
        ("0 0 * * * 2200", "matches no date"),
        ("@reboot", "@daily"),
        ("@every 1h", "spec.schedule"),
        ("CRON_TZ=UTC 0 0 * * *", "spec.timeZone"),
        ("# none", "1 to 20"),
    ] {
        let message = Expressions::parse(text).unwrap_err().to_string();
        assert!(message.contains(advice), "{message}");
    }
}

#[test]
fn mistakes_that_a_release_accepted_keep_their_meaning_and_get_a_warning() {
    for (text, meaning) in
        [("MON * *", "1 * *"), ("15WW * *", "15W * *"), ("1 * 1#2L,L", "1 * 1L"), ("1-7 FEB +JAN", "* 2 1#1")]
    {
        assert_eq!(days(text, 9), days(meaning, 9));
        let (_, warnings) = Expressions::parse(&format!("0 12 {text}")).unwrap();
        assert!(warnings[0].message.contains("is read as"), "{warnings:?}");
    }
}

/// Generates a field in the syntax of `spec.schedule`, with values in `min..=max`.
fn ordinary(min: u32, max: u32, names: &'static [&'static str]) -> impl Strategy<Value = String> {
    let item = (0..8, min..=max, min..=max, 1..5, any::<bool>()).prop_map(move |(form, one, other, step, by_name)| {
        let name = |value: u32| names.get((value - min) as usize).filter(|_| by_name).map(|name| name[..3].to_owned());
        let [low, high] = [one.min(other), one.max(other)].map(|value| name(value).unwrap_or(value.to_string()));
        match form {
            0 => "*".to_owned(),
            1 => "?".to_owned(),
            2 => format!("*/{step}"),
            3 => format!("{low}/{step}"),
            4 => format!("{low}-{high}"),
            5 => format!("{low}-{high}/{step}"),
            6 => format!("+{one}"),
            _ => low,
        }
    });
    prop::collection::vec(item, 1..3).prop_map(|items| items.join(","))
}

proptest! {
    #![proptest_config(Config { cases: 1000, failure_persistence: None, ..Config::default() })]

    #[test]
    fn an_extension_that_adds_no_day_changes_no_time(
        hour in select(&["0", "5,17", "*/12"][..]),
        day in ordinary(1, 31, &[]),
        month in ordinary(1, 12, &field::MONTHS),
        weekday in ordinary(0, 6, &field::WEEKDAYS),
        start in 0..4_000_000_000i64,
    ) {
        let first = |times: &Times| -> Vec<_> {
            times.after(WallTime::from_timestamp(start, 0).unwrap(), Zone::UTC).take(20).collect()
        };
        let check = |days: String, extended: &[String]| {
            let plain = format!("30 {hour} {days}");
            let expected = first(&from_spec(&plain, Dst::Upstream, Zone::UTC));
            for days in extended.iter().chain([&days, &format!("{days} 1970-2199")]) {
                let times = annotated(&format!("30 {hour} {days}"), Dst::Upstream, Zone::UTC);
                // The upstream search ends after five years.
                let found = times.map(|times| first(&times)).unwrap_or_default();
                assert!(found.starts_with(&expected), "{plain} and {days}");
            }
            assert!(first(&from_spec(&plain, Dst::Auto, Zone::UTC)).starts_with(&expected), "{plain}");
        };
        check(format!("{day} {month} {weekday}"), &[]);
        let with_days = ["L", "LW", "L-1", "29W"].map(|item| format!("{day},26-31,{item} {month} {weekday}"));
        check(format!("{day},26-31 {month} {weekday}"), &with_days);
        let with_weekdays = ["0#2", "SUNL", "7", "Sunday"].map(|item| format!("{day} {month} {weekday},0,{item}"));
        check(format!("{day} {month} {weekday},0"), &with_weekdays);
    }
}

/// An expression, a test for the local times that it matches, and whether it means fixed times of the day.
type Case = (&'static str, fn(NaiveDateTime) -> bool, bool);

const CASES: [Case; 13] = [
    ("15 2 * * *", |t| (t.hour(), t.minute()) == (2, 15), true),
    ("0,30 0,2,23 * * *", |t| [0, 2, 23].contains(&t.hour()) && t.minute() % 30 == 0, true),
    ("0 0,12 * * *", |t| t.hour() % 12 == 0 && t.minute() == 0, true),
    ("45 1-3 * * 0", |t| (1..=3).contains(&t.hour()) && t.minute() == 45 && t.weekday() as u8 == 6, true),
    ("@daily", |t| (t.hour(), t.minute()) == (0, 0), true),
    ("*/20 * * * *", |t| t.minute() % 20 == 0, false),
    ("*/15 2 * * *", |t| t.hour() == 2 && t.minute() % 15 == 0, false),
    ("0-59/10 0,23 * * *", |t| [0, 23].contains(&t.hour()) && t.minute() % 10 == 0, false),
    ("0/25 1-2 * * *", |t| [1, 2].contains(&t.hour()) && t.minute() % 25 == 0, false),
    ("10 */2 * * *", |t| t.hour() % 2 == 0 && t.minute() == 10, false),
    ("5 0-23 * * *", |t| t.minute() == 5, false),
    ("40 1-23,0 * * *", |t| t.minute() == 40, false),
    ("@hourly", |t| t.minute() == 0, false),
];

/// Computes the expected times by checking the local time in each minute. An expression that runs only once in a
/// repeated hour is due when the clock reaches or passes a matching local time for the first time.
fn oracle(cases: &[Case], dst: Dst, zone: Zone, start: WallTime, minutes: i32) -> Vec<WallTime> {
    let reading = |at: WallTime| at.naive_utc() + TimeDelta::seconds(zone.offset_s(at).into());
    let mut highest = reading(start);
    let is_due = |at: &WallTime| {
        let (now, before) = (reading(*at), highest);
        highest = highest.max(now);
        cases.iter().any(|(_, matches, is_fixed)| match dst == Dst::Once || dst == Dst::Auto && *is_fixed {
            true => (1..).map(|step| before + MINUTE * step).take_while(|new| *new <= now).any(matches),
            false => matches(now),
        })
    };
    (1..=minutes).map(|step| start + MINUTE * step).filter(is_due).collect()
}

#[test]
fn clock_changes_agree_with_a_clock_watched_minute_by_minute() {
    let zones = ["Europe/Berlin", "Australia/Lord_Howe", "America/Santiago", "America/Havana", "Antarctica/Troll"];
    let changes = zones.map(zone).into_iter().flat_map(|zone| {
        let first = zone.next_change(at("2027-01-01T00:00")).unwrap();
        [(zone, first), (zone, zone.next_change(first).unwrap())]
    });
    // Samoa skipped a whole day in 2011.
    for (zone, change) in changes.chain([(zone("Pacific/Apia"), at("2011-12-30T10:00"))]) {
        let (start, minutes) = (change - TimeDelta::hours(26), 52 * 60);
        let lists = CASES.chunks(1).chain([&CASES[4..7], &CASES[..]]);
        for (cases, dst) in lists.flat_map(|cases| [Dst::Upstream, Dst::Once, Dst::Auto].map(|dst| (cases, dst))) {
            let text = cases.iter().map(|case| case.0).collect::<Vec<_>>().join(";");
            let expected = oracle(cases, dst, zone, start, minutes);
            let in_spec = (cases.len() == 1 && dst != Dst::Upstream).then(|| from_spec(&text, dst, zone));
            for times in in_spec.into_iter().chain([annotated(&text, dst, zone).unwrap()]) {
                let end = start + MINUTE * minutes;
                let found: Vec<_> = times.after(start, Zone::UTC).take_while(|at| *at <= end).collect();
                assert_eq!(found, expected, "{text} {dst:?} {} {change}", zone.name());
                for from in (-25..25).map(|step| change + MINUTE * 5 * step - SECOND * (step & 1)) {
                    let next = times.next(from, Zone::UTC).filter(|at| *at <= end);
                    assert_eq!(next, expected.iter().copied().find(|at| *at > from), "{text} {dst:?} from {from}");
                }
            }
        }
    }
}

#[test]
fn a_distant_time_obeys_the_clock_change_that_it_falls_in() {
    let first = |text, dst| -> Vec<_> {
        let times = annotated(text, dst, zone("Europe/Berlin")).unwrap();
        times.after(at("2027-01-01T00:00"), Zone::UTC).take(3).collect()
    };
    assert_eq!(first("30 2 * 3 0L", Dst::Upstream), [] as [WallTime; 0]);
    assert_eq!(first("30 2 * 3 0L 2199", Dst::Auto), [at("2199-03-31T01:00")]);
    assert_eq!(first("30 2 * 10 0L 2199", Dst::Auto), [at("2199-10-27T00:30")]);
    assert_eq!(first("30 2 * 10 0L 2199", Dst::Upstream), [at("2199-10-27T00:30"), at("2199-10-27T01:30")]);
}

#[test]
fn only_a_frequent_expression_with_dst_once_pauses_in_the_repeated_hour() {
    for (text, dst, name, expected) in [
        ("*/5 * * * *", Dst::Once, "Europe/Berlin", true),
        ("@hourly", Dst::Once, "Australia/Sydney", true),
        ("*/5 23 * * *", Dst::Once, "America/Santiago", true),
        ("*/5 9-17 * * *", Dst::Once, "Europe/Berlin", false),
        ("30 2 * * *", Dst::Once, "Europe/Berlin", false),
        ("@every 5m", Dst::Once, "Europe/Berlin", false),
        ("*/5 * * * *", Dst::Once, "Asia/Tokyo", false),
        ("*/5 * * * *", Dst::Once, "UTC", false),
        ("*/5 * * * *", Dst::Auto, "Europe/Berlin", false),
    ] {
        assert_eq!(from_spec(text, dst, zone(name)).pauses_in_repeated_hour(), expected, "{text} {name}");
    }
}

//! Tests of the annotation `exclude`: its syntax, its limits, and a comparison of the merged rules with a direct
//! evaluation of random entries.

use chrono::{Datelike, NaiveDate, NaiveDateTime, TimeDelta, Weekday};
use proptest::prelude::*;

use super::{ExcludedDays, Exclusions};
use crate::model::WallTime;
use crate::plan::{entries, offset};
use crate::schedule::Zone;

fn at(text: &str) -> WallTime {
    format!("{text}:00Z").parse().unwrap()
}

fn zone(name: &str) -> Zone {
    Zone::load(name, Zone::UTC).unwrap()
}

/// Parses a list that must be valid and must not get a warning.
fn parsed(text: &str) -> Exclusions {
    let (exclusions, warnings) = Exclusions::parse(text).unwrap();
    // The one exception is for the property test, whose random yearly ranges may wrap around.
    assert!(warnings.iter().all(|warning| warning.message.contains("wraps around")), "{text}");
    exclusions
}

#[test]
fn each_form_of_exclusion_has_its_bounds() {
    for (text, first, end) in [
        ("2026-12-25 # Christmas", "2026-12-25T00:00", "2026-12-26T00:00"),
        ("2026-12-25, 2026-12-26", "2026-12-25T00:00", "2026-12-27T00:00"),
        ("12-30 .. 01-02", "2030-12-30T00:00", "2031-01-03T00:00"),
        ("2026-12-24 18:00..2026-12-25T06:00", "2026-12-24T18:00", "2026-12-25T06:00"),
        ("2026-12-24T18:00+01:00..2026-12-25T06:00:00Z", "2026-12-24T17:00", "2026-12-25T06:00"),
        ("saturday-MON", "2026-12-26T00:00", "2026-12-29T00:00"),
        ("Wed, Fri 22:00 - 6:00", "2026-12-25T22:00", "2026-12-26T06:00"),
        ("Fri 24:00..06:00", "2026-12-26T00:00", "2026-12-26T06:00"),
        ("# nights\r\n23:00..24:00", "2026-12-25T23:00", "2026-12-26T00:00"),
        ("02-28 23:00..01:00", "2028-02-28T23:00", "2028-02-29T01:00"),
        ("02-28 23:00..01:00", "2027-02-28T23:00", "2027-03-01T01:00"),
    ] {
        let until = |at| parsed(text).excluded_until(at, Zone::UTC);
        assert_eq!([until(at(first) - TimeDelta::seconds(1)), until(at(first))], [None, Some(at(end))], "{text}");
    }
}

#[test]
fn spellings_with_one_meaning_are_equal() {
    for (plain, others) in [
        ("Sat,Sun", &["Sat,Sun\t# closed", "Saturdays, sunday,", "Sat\u{2013}Sun", "Sat;Sun;#x", "\"Sat to Sun\""][..]),
        (
            "2027-01-04..2027-01-06",
            &["2027-01-04 - 2027-01-06", "2027-01-04\u{2013}2027-01-06", "2027-01-04/2027-01-06#x"],
        ),
        ("12-24..01-02", &["12-24 - 01-02", "12-24\u{2026}01-02"]),
        ("Tue 09:00..17:00", &["Tues 9am-5pm", "Tue\u{a0}9:00 AM to 5:00 PM", "Tue 09:00:00\u{2014}17:00"]),
        ("Mon 09:00..10:00; Tue 11:00..12:00", &["Mon 09:00..10:00, Tue 11:00..12:00"]),
        ("2027-01-04T22:00..2027-01-05T06:00", &["2027-01-04 22:00-06:00", "2027-01-04T22:00..06:00"]),
    ] {
        others.iter().for_each(|other| assert_eq!(parsed(other), parsed(plain), "{other}"));
    }
    assert_eq!(entries("0 9 * * 2#1\t# a; b\n# c\n@daily;#d").collect::<Vec<_>>(), ["0 9 * * 2#1", "@daily"]);
}

#[test]
fn what_has_two_meanings_is_rejected() {
    for text in [
        "1-5",
        "01/02/2027",
        "Sat Sun",
        "Sat, 22:00..06:00",
        "Mon 09:00..10:00, 11:00..12:00",
        "10:00..10:00",
        "2027-01-04T10:00..2027-01-05",
        "2027-01-04T10:00..2027-01-05T10:00Z",
    ] {
        assert!(Exclusions::parse(text).unwrap_err().message.contains(text), "{text}");
    }
}

#[test]
fn misleading_entries_keep_their_meaning_and_get_a_warning() {
    for (text, meaning, word) in [
        ("2027-01-04, Tue 22:00..23:00", "2027-01-04 22:00..23:00; Tue 22:00..23:00", "every listed day"),
        ("Sat,Sun, Mon..Fri 22:00..06:00", "22:00..06:00", "every listed day"),
        ("2027-01-04 # audit 2027-01-05 # move", "2027-01-04", "\"2027-01-05\" is inside a comment"),
        ("Sat # closed; Sun", "Sat", "\"Sun\" is inside a comment"),
        ("# holidays 12-25 12-26", "", "\"12-25\" is inside a comment"),
    ] {
        let (exclusions, warnings) = Exclusions::parse(text).unwrap();
        assert_eq!((exclusions, warnings.len()), (parsed(meaning), 1), "{text}");
        assert!(warnings[0].message.contains(word), "{warnings:?}");
    }
    for text in ["12-24,12-31 12:00..24:00", "12-25 # Friday, all-hands", "# 2027-01-04", "# not 12-24\n12-25"] {
        parsed(text);
    }
}

#[test]
fn one_look_up_reaches_the_end_of_the_excluded_period() {
    let time = |minute: u32| format!("{:02}:{:02}", minute / 60, minute % 60);
    let minutes = |days: fn(u32) -> String| {
        (0..960).map(|minute| format!("{} {}..{};", days(minute), time(minute), time(minute + 1))).collect::<String>()
    };
    let mixed =
        minutes(|n| [format!("2026-01-01..{}-01-01", 2028 + n), "Mon".into(), "01-04".into()][n as usize % 3].clone());
    for (text, end) in [
        ("2027-01-01..2029-12-31", at("2029-12-31T23:00")),
        ("2027-01-01..9000-12-31 06:00..18:00; 18:00..06:00", at("9001-01-01T05:00")),
        ("01-01..11-30", at("2027-11-30T23:00")),
        (&minutes(|_| String::new()), at("2027-01-04T15:00")),
        (&mixed, at("2027-01-04T15:00")),
        ("Mon..Fri; Sat,Sun 12:00..24:00; 00:00..12:00", WallTime::MAX_UTC),
        ("07-01..06-30", WallTime::MAX_UTC),
    ] {
        assert_eq!(parsed(text).excluded_until(at("2027-01-04T00:00"), zone("Europe/Berlin")), Some(end), "{text:.80}");
    }
}

#[test]
fn a_look_up_that_starts_just_before_a_clock_change_passes_it() {
    let (exclusions, start) = (parsed("10-28..10-27; 02-28..02-26 00:00..00:30"), at("2027-03-28T00:00"));
    assert!(exclusions.excluded_until(start, zone("Europe/Berlin")).unwrap() > start + TimeDelta::days(7));
}

#[test]
fn lists_have_limits() {
    assert_eq!(size_of::<Exclusions>(), size_of::<usize>());
    for (entry, most) in [("2027-01-04;", 10_000), ("10:00..11:00;", 2000)] {
        assert_eq!(parsed(&entry.repeat(most)), parsed(entry));
        assert!(Exclusions::parse(&entry.repeat(most + 1)).unwrap_err().message.contains(&most.to_string()));
    }
}

#[test]
fn days_are_counted_over_all_lists() {
    let lists = [parsed("Sat,Sun; Mon 00:00..12:00"), parsed("2027-03-01 12:00..24:00; 2027-03-03 23:00..01:00")];
    let [from, to] = ["2027-03-01", "2027-03-31"].map(|date| date.parse().unwrap());
    let days = Exclusions::days_within(&lists.each_ref(), from, to, zone("Europe/Berlin"));
    assert_eq!(days, ExcludedDays { whole: 9, partly: 6 });
}

/// A random entry. `text` writes it as a user would, and `excludes` evaluates it without the code under test.
#[derive(Clone, Copy, Debug)]
struct Naive {
    /// 0 is a range of dates, 1 a yearly range, 2 a range of weekdays, 3 a period in local time and 4 a period in UTC.
    kind: u8,
    days: [NaiveDate; 2],
    /// The start and the end, in half hours from midnight.
    window: Option<[i64; 2]>,
}

const HALF_HOUR: TimeDelta = TimeDelta::minutes(30);

impl Naive {
    fn period(self) -> [NaiveDateTime; 2] {
        let halves = self.window.unwrap_or([0, 48]);
        let time = |index: usize| NaiveDateTime::from(self.days[index]) + HALF_HOUR * halves[index] as i32;
        [time(0).min(time(1)), time(0).max(time(1)) + HALF_HOUR]
    }

    fn text(self) -> String {
        let ([first, last], [from, to]) = (self.days, self.period());
        let days = match self.kind {
            0 => format!("{}..{}", first.min(last), first.max(last)),
            1 => format!("{}..{}", first.format("%m-%d"), last.format("%m-%d")),
            2 => format!("{}..{}", first.weekday(), last.weekday()),
            3 => return format!("{from}..{to}"),
            _ => return format!("{from}Z..{to}Z"),
        };
        let time = |halves: i64| format!("{}:{:02}", halves / 2, halves % 2 * 30);
        self.window.map_or(days.clone(), |[from, to]| format!("{days} {}..{}", time(from), time(to)))
    }

    fn excludes(self, at: WallTime, zone: Zone) -> bool {
        let (local, [first, last], [from, to]) = ((at + offset(zone, at)).naive_utc(), self.days, self.period());
        let within = |key: fn(NaiveDate) -> u32, day| {
            let [first, day, last] = [first, day, last].map(key);
            if first <= last { first <= day && day <= last } else { first <= day || day <= last }
        };
        let has = |day| match self.kind {
            0 => (first.min(last)..=first.max(last)).contains(&day),
            1 => within(|date| date.month() * 100 + date.day(), day),
            _ => within(|date| date.weekday().days_since(Weekday::Mon), day),
        };
        let (today, half) = (local.date(), (local - NaiveDateTime::from(local.date())).num_minutes() / 30);
        match (self.kind, self.window) {
            (3, _) => (from..to).contains(&local),
            (4, _) => (from..to).contains(&at.naive_utc()),
            (_, None) => has(today),
            (_, Some([from, to])) if from < to => has(today) && (from..to).contains(&half),
            (_, Some([from, to])) => (has(today) && half >= from) || (has(today.pred_opt().unwrap()) && half < to),
        }
    }
}

/// Generates days around a new year, the end of February and clock changes, in a common year and a leap year.
fn day() -> impl Strategy<Value = NaiveDate> {
    let centres = ["2027-02-28", "2027-03-28", "2027-10-31", "2028-01-01", "2028-02-29", "2028-04-02"];
    (prop::sample::select(centres.to_vec()), -9..9_i64)
        .prop_map(|(centre, days)| centre.parse::<NaiveDate>().unwrap() + TimeDelta::days(days))
}

fn naive() -> impl Strategy<Value = Naive> {
    let window = [0..=48_i64, 0..=48].prop_filter("empty", |[from, to]| from != to);
    let near = (day(), 0..4_i64).prop_map(|(first, days)| [first, first + TimeDelta::days(days)]);
    (0..5_u8, prop_oneof![[day(), day()], near], prop::option::weighted(0.8, window))
        .prop_map(|(kind, days, window)| Naive { kind, days, window })
}

proptest! {
    #[test]
    #[ignore = "slow"]
    fn merged_rules_exclude_what_the_entries_do(
        rules in prop::collection::vec(naive(), 1..12),
        starts in prop::collection::vec(day(), 3),
        name in prop::sample::select(vec!["UTC", "Europe/Berlin", "America/Santiago", "Australia/Lord_Howe"]),
    ) {
        let (exclusions, zone) = (parsed(&rules.iter().map(|rule| rule.text() + ";").collect::<String>()), zone(name));
        let naive = |at: &WallTime| rules.iter().any(|rule| rule.excludes(*at, zone));
        let halves = |from: WallTime| std::iter::successors(Some(from), |at| Some(*at + HALF_HOUR));
        for start in starts {
            let mut checked = WallTime::MIN_UTC;
            for at in halves(NaiveDateTime::from(start).and_utc()).take(3 * 48) {
                let until = exclusions.excluded_until(at, zone);
                prop_assert_eq!(until.is_some(), naive(&at), "at {}", at);
                prop_assert_eq!(exclusions.contains(at, zone), naive(&at), "at {}", at);
                let until = until.map(|until| until.min(at + TimeDelta::days(450)));
                let Some(until) = until.filter(|_| at >= checked) else { continue };
                prop_assert_eq!(halves(at).take_while(|at| *at < until).find(|at| !naive(at)), None, "from {}", at);
                prop_assert!(!naive(&until) || until - at > TimeDelta::days(7), "{} to {} ends early", at, until);
                checked = until;
            }
            let day = halves(NaiveDateTime::from(start).and_utc() - TimeDelta::days(1)).take(3 * 48);
            let day: Vec<_> = day.filter(|at| (*at + offset(zone, *at)).date_naive() == start).collect();
            let whole = day.iter().all(naive);
            let counted = Exclusions::days_within(&[&exclusions], start, start, zone);
            prop_assert_eq!(counted.whole == 1, whole);
            // A window that lies wholly in the gap of a clock change counts too.
            prop_assert!(counted.partly == u32::from(!whole && day.iter().any(naive)) || day.len() < 48);
        }
    }
}

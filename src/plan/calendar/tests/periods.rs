//! Tests of iCalendar events that start at a time of day, and so exclude an exact period instead of whole days.

use chrono::TimeDelta;

use super::{calendar, file};
use crate::model::WallTime;
use crate::plan::{Calendar, ProblemKind};
use crate::schedule::Zone;

/// The periods of 2027 that are excluded for a CronJob in Tokyo, with their ends as `MM-DD HH:MM` in UTC.
pub(super) fn periods(calendar: &Calendar) -> String {
    let (exclusions, zone) = (calendar.exclusions.as_ref().unwrap(), Zone::load("Asia/Tokyo", Zone::UTC).unwrap());
    let [mut at, end] = ["2027", "2028"].map(|year| format!("{year}-01-01T00:00:00Z").parse::<WallTime>().unwrap());
    let mut found = Vec::new();
    while at < end {
        let until = exclusions.excluded_until(at, zone);
        found.extend(until.map(|until| [at, until].map(|at| at.format("%m-%d %H:%M").to_string()).join("..")));
        at = until.unwrap_or(at + TimeDelta::minutes(30));
    }
    found.join(", ")
}

#[test]
fn an_event_of_a_day_or_more_excludes_its_period() {
    let weekend = "12-17 16:00..12-20 08:00";
    for (event, expected) in [
        ("DTSTART;TZID=Europe/Berlin:20271217T170000|DTEND;TZID=Europe/Berlin:20271220T090000", weekend),
        ("DTSTART:20271217T160000Z|DTEND:20271220T080000Z", weekend),
        ("DTSTART:20271218T010000|DTEND:20271220T170000", weekend),
        ("DTSTART;TZID=Europe/Berlin:20271217T170000|DTEND:20271220T080000Z", weekend),
        ("DTSTART:20271217T160000Z|DTEND;TZID=America/New_York:20271220T030000", weekend),
        ("DTSTART;TZID=Europe/Berlin:20271217T170000|DURATION:P2DT16H", weekend),
        ("DTSTART;TZID=W. Europe Standard Time:20271217T170000|DURATION:PT64H", weekend),
        ("DTSTART;TZID=/example.org/2024/Europe/Berlin:20271217T170000|DURATION:PT64H", weekend),
        ("DTSTART;TZID=Europe/Berlin:20271217T170000|DTEND:20271220T090000", weekend),
        ("DTSTART;TZID=Europe/Berlin:20271218T000000|DTEND:20271220T080000Z", "12-17 23:00..12-20 08:00"),
        ("DTSTART;TZID=Europe/Berlin:20271217T170000|DURATION:PT24H", "12-17 16:00..12-18 16:00"),
        // Berlin changes its clocks on 28 March and 31 October.
        ("DTSTART;TZID=Europe/Berlin:20270326T170000|DURATION:P3D", "03-26 16:00..03-29 15:00"),
        ("DTSTART;TZID=Europe/Berlin:20270326T170000|DURATION:PT72H", "03-26 16:00..03-29 16:00"),
        ("DTSTART;TZID=Europe/Berlin:20271030T170000|DURATION:PT24H", "10-30 15:00..10-31 15:00"),
    ] {
        let calendar = calendar(&file(&[event]));
        assert_eq!((&*periods(&calendar), &calendar.warnings[..]), (expected, &[][..]), "{event}");
    }
}

#[test]
fn a_recurring_period_keeps_its_local_times() {
    let weekly = "UID:a|DTSTART;TZID=America/New_York:20270305T200000|DTEND;TZID=America/New_York:20270308T090000\
                  |RRULE:FREQ=WEEKLY";
    let [first, second, third] = ["03-06 01:00..03-08 14:00", "03-13 01:00..03-15 13:00", "03-20 00:00..03-22 13:00"];
    for (rest, expected) in [
        (";UNTIL=20270320T000000Z", vec![first, second, third]),
        (";UNTIL=20270319T235959Z", vec![first, second]),
        (";BYHOUR=20;BYMINUTE=0;UNTIL=20270319", vec![first, second, third]),
        (";COUNT=3|EXDATE:20270313T010000Z", vec![first, third]),
        (";COUNT=3|EXDATE;TZID=America/New_York:20270312T200000", vec![first, third]),
        (";COUNT=2|END:VEVENT|BEGIN:VEVENT|UID:a|RECURRENCE-ID:20270313T010000Z|STATUS:CANCELLED", vec![first]),
        (
            ";COUNT=2|END:VEVENT|BEGIN:VEVENT|UID:a|RECURRENCE-ID:20270313T010000Z\
             |DTSTART:20270320T000000Z|DURATION:PT61H",
            vec![first, third],
        ),
        (";COUNT=1|RDATE:20270320T000000Z", vec![first, third]),
        (";COUNT=1|RDATE:20270402T120000Z", vec![first, "04-02 12:00..04-05 01:00"]),
    ] {
        let calendar = calendar(&file(&[&format!("{weekly}{rest}")]));
        assert_eq!((periods(&calendar), calendar.warnings), (expected.join(", "), vec![]), "{rest}");
    }
    let endless = calendar(&file(&[weekly]));
    assert_eq!((super::excludes(&endless, "2099-12-26"), endless.warnings), (true, vec![]));
}

#[test]
fn a_period_that_is_not_read_exactly_gets_a_warning() {
    let first = "12-17 08:00..12-20 08:00";
    for (event, expected, words) in [
        ("DTSTART;TZID=Office:20271217T170000|DURATION:P3D", first, "time zone of the CronJob"),
        ("DTSTART:20271217T170000|DURATION:P3D|RRULE:FREQ=WEEKLY;BYHOUR=9", first, "does not recur"),
        ("DTSTART:20271217T170000|DURATION:PT23H + DTSTART:20260101", "", "lasts less than a day"),
        ("DTSTART:20271217T170000|DTEND:20271216T170000 + DTSTART:20260101", "", "no valid DTEND"),
    ] {
        let calendar = calendar(&file(&event.split(" + ").collect::<Vec<_>>()));
        assert_eq!(periods(&calendar), expected, "{event}");
        let [warning] = &calendar.warnings[..] else { panic!("{event}: {:?}", calendar.warnings) };
        assert!(warning.to_string().contains(words), "{warning}");
    }
}

#[test]
fn a_short_event_counts_unless_its_calendar_has_all_day_events() {
    let (short, period) = ("DTSTART:20270108T000000Z|DTEND:20270108T060000Z", "01-08 00:00..01-08 06:00");
    let holiday = "DTSTART:20260101";
    for (text, expected, warnings) in [
        (file(&[short]), period, 0),
        (file(&[short, "DTSTART:20260101T000000|DTEND:20260102T000000"]), period, 0),
        (file(&[short, "DTSTART:20260101|STATUS:CANCELLED"]), period, 0),
        (file(&[holiday]) + &file(&[short]), period, 0),
        (file(&[short, "DTSTART:20270109T100000Z"]), period, 1),
        (file(&[short, holiday]), "", 1),
        (
            file(&["DTSTART;TZID=Europe/Berlin:20270327T220000|DTEND:20270328T060000|RRULE:FREQ=DAILY;COUNT=2"]),
            "03-27 21:00..03-28 04:00, 03-28 20:00..03-29 04:00",
            0,
        ),
    ] {
        let calendar = calendar(&text);
        assert_eq!((&*periods(&calendar), calendar.warnings.len()), (expected, warnings), "{text}");
    }
}

#[test]
fn a_title_marks_a_working_day_only_among_holidays() {
    let event = "SUMMARY:补班|DTSTART:20270109T090000Z|DTEND:20270109T180000Z";
    assert_eq!(periods(&calendar(&file(&[event]))), "01-09 09:00..01-09 18:00");
    let feed = calendar(&file(&[event, "DTSTART:20260101"]));
    assert_eq!(periods(&feed), "");
    assert!(matches!(feed.warnings[0].kind, ProblemKind::WorkingDay(_)), "{:?}", feed.warnings);
}

#[test]
fn midnight_in_utc_is_a_time_of_day_in_the_zone_that_the_file_names() {
    for (zone, event, expected) in [
        ("America/Los_Angeles", "DTSTART:20270703T000000Z|DTEND:20270706T000000Z", "07-03 00:00..07-06 00:00"),
        ("America/Los_Angeles", "DTSTART:20270703T000000Z|DURATION:P3D", "07-03 00:00..07-06 00:00"),
        ("America/Los_Angeles", "DTSTART:20270703T000000|DTEND:20270706T000000Z", "07-03 07:00..07-06 00:00"),
        ("UTC", "DTSTART:20270703T000000Z|DTEND:20270706T000000Z", "07-03 00:00..07-06 00:00"),
        // These are whole days, which the CronJob has in Tokyo.
        ("America/Los_Angeles", "DTSTART:20270703T000000Z", "07-02 15:00..07-03 15:00"),
        ("Unknown", "DTSTART:20270703T000000Z|DTEND:20270706T000000Z", "07-02 15:00..07-05 15:00"),
    ] {
        let text = file(&[event]).replacen('\n', &format!("\nX-WR-TIMEZONE:{zone}\n"), 1);
        assert_eq!(periods(&calendar(&text)), expected, "{zone} {event}");
    }
}

#[test]
fn a_cancellation_affects_only_its_own_calendar_and_gets_a_warning() {
    let cancelled = file(&["DTSTART:20270108T000000Z|DURATION:PT6H"]).replacen('\n', "\nMETHOD:CANCEL\n", 1);
    let calendar = calendar(&(cancelled + &file(&["DTSTART:20270109T000000Z|DURATION:PT6H"])));
    assert_eq!(periods(&calendar), "01-09 00:00..01-09 06:00");
    assert!(calendar.warnings[0].to_string().contains("METHOD:CANCEL"), "{:?}", calendar.warnings);
}

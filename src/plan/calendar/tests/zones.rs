//! Tests of the time zones that a file defines in a `VTIMEZONE`.

use super::periods::periods;
use super::{calendar, file};

/// New York, as Outlook writes it.
const EAST: &str = "BEGIN:STANDARD|DTSTART:16010101T020000|TZOFFSETFROM:-0400|TZOFFSETTO:-0500\
    |RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=1SU;BYMONTH=11|END:STANDARD\
    |BEGIN:DAYLIGHT|DTSTART:16010101T020000|TZOFFSETFROM:-0500|TZOFFSETTO:-0400\
    |RRULE:FREQ=YEARLY;BYDAY=2SU;BYMONTH=3|END:DAYLIGHT";

/// A weekend from Friday 20:00 to Monday 09:00, for every week of 2027.
fn weekends(zone: &str) -> String {
    format!("DTSTART;TZID={zone}:20270101T200000|DTEND;TZID={zone}:20270104T090000|RRULE:FREQ=WEEKLY;COUNT=52")
}

/// A file that defines the zone `name` after its one event.
fn with_zone(name: &str, observances: &str, event: &str) -> String {
    let definition = format!("BEGIN:VTIMEZONE|TZID:{name}|{observances}|END:VTIMEZONE|END:VCALENDAR");
    file(&[event]).replace("END:VCALENDAR", &definition.replace('|', "\r\n"))
}

#[test]
fn a_defined_zone_gives_the_times_of_the_same_iana_zone() {
    let by_day_of_month = EAST.replace("BYDAY=2SU", "BYDAY=SU;BYMONTHDAY=8,9,10,11,12,13,14");
    let with_old_rule = format!(
        "{}|BEGIN:DAYLIGHT|DTSTART:19870405T020000|TZOFFSETFROM:-0500|TZOFFSETTO:-0400\
         |RRULE:FREQ=YEARLY;BYDAY=1SU;BYMONTH=2;UNTIL=20060402T070000Z|END:DAYLIGHT",
        EAST.replace("16010101", "20070311")
    );
    let listed = "BEGIN:DAYLIGHT|DTSTART:20270314T020000|TZOFFSETFROM:-0500|TZOFFSETTO:-0400|END:DAYLIGHT\
        |BEGIN:STANDARD|DTSTART:20261101T020000|RDATE:20271107T020000|TZOFFSETFROM:-0400|TZOFFSETTO:-0500|END:STANDARD";
    let fixed = "BEGIN:STANDARD|DTSTART:19700101T000000|TZOFFSETFROM:+0530|TZOFFSETTO:+053000|END:STANDARD";
    for (observances, iana) in [
        (EAST, "America/New_York"),
        (&by_day_of_month, "America/New_York"),
        (&with_old_rule, "America/New_York"),
        (listed, "America/New_York"),
        (fixed, "Asia/Kolkata"),
    ] {
        let defined = calendar(&with_zone("East\\, coast", observances, &weekends("\"East, coast\"")));
        let expected = periods(&calendar(&file(&[&weekends(iana)])));
        assert_eq!((periods(&defined), defined.warnings), (expected, vec![]), "{observances}");
    }
}

#[test]
fn a_known_name_takes_precedence_over_its_definition() {
    let event = weekends("Europe/Berlin");
    assert_eq!(periods(&calendar(&with_zone("Europe/Berlin", EAST, &event))), periods(&calendar(&file(&[&event]))));
}

#[test]
fn a_definition_that_cannot_be_read_gets_a_warning() {
    let too_many_rules = [EAST; 33].join("|");
    for observances in [
        "X-EMPTY:1".to_owned(),
        EAST.replace("-0400", "four"),
        EAST.replace("YEARLY", "DAILY"),
        EAST.replace("BYDAY=2SU", "BYDAY=SU"),
        EAST.replace("BYDAY=2SU;BYMONTH=3", "BYMONTHDAY=30;BYMONTH=2"),
        too_many_rules,
    ] {
        let calendar = calendar(&with_zone("East", &observances, &weekends("East")));
        assert!(calendar.warnings[0].to_string().contains("unknown TZID"), "{observances}");
    }
}

#[test]
fn the_definition_of_an_abbreviation_takes_precedence_over_the_iana_zone() {
    let event = "DTSTART;TZID=EST:20270702T120000|DTEND;TZID=EST:20270702T150000";
    assert_eq!(periods(&calendar(&with_zone("EST", EAST, event))), "07-02 16:00..07-02 19:00");
    assert_eq!(periods(&calendar(&file(&[event]))), "07-02 17:00..07-02 20:00");
}

#[test]
fn a_moment_that_is_midnight_only_in_utc_is_a_reminder_in_a_feed_with_a_zone() {
    let feed = file(&["DTSTART:20270703T000000Z|DTEND:20270703T000000Z", "DTSTART;VALUE=DATE:20290501"]);
    let with_header = |zone| calendar(&feed.replacen("\r\n", &format!("\r\nX-WR-TIMEZONE:{zone}\r\n"), 1));
    let pacific = with_header("America/Los_Angeles");
    assert_eq!((periods(&pacific).as_str(), pacific.warnings.len()), ("", 1));
    assert_eq!(periods(&with_header("UTC")), "07-02 15:00..07-03 15:00");
}

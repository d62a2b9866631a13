use std::sync::Arc;

use chrono::TimeDelta;

use crate::model::{ObjectKey, WallTime};
use crate::plan::{Calendar, Exclusions, Problem};
use crate::schedule::Zone;

fn at(text: &str) -> WallTime {
    format!("{text}:00Z").parse().unwrap()
}

#[test]
fn each_form_of_exclusion_has_its_bounds() {
    for (text, first, end) in [
        ("2026-12-25 # Christmas", "2026-12-25T00:00", "2026-12-26T00:00"),
        ("2026-12-25, 2026-12-26", "2026-12-25T00:00", "2026-12-27T00:00"),
        ("12-30 .. 01-02", "2030-12-30T00:00", "2031-01-03T00:00"),
        ("2026-12-24 18:00..2026-12-25T06:00", "2026-12-24T18:00", "2026-12-25T06:00"),
        ("saturday-MON", "2026-12-26T00:00", "2026-12-29T00:00"),
        ("Wed, Fri 22:00 - 6:00", "2026-12-25T22:00", "2026-12-26T06:00"),
        ("# nights\r\n23:00..24:00", "2026-12-25T23:00", "2026-12-26T00:00"),
    ] {
        assert_excludes(&Exclusions::parse(text).unwrap().0, first, end);
    }
}

fn assert_excludes(exclusions: &Exclusions, first: &str, end: &str) {
    let minute = TimeDelta::minutes(1);
    let excluded = [at(first) - minute, at(first), at(end) - minute, at(end)]
        .map(|at| exclusions.excluded_until(at, Zone::UTC).is_some());
    assert_eq!(excluded, [false, true, true, false], "{exclusions:?}");
}

fn calendar(event: &str) -> Result<Arc<Exclusions>, Problem> {
    let text = format!(
        "\u{feff}BEGIN:VCALENDAR\r\nBEGIN:VEVENT\r\nSUMMARY:A\r\n  day\r\n{event}\r\nEND:VEVENT\r\nEND:VCALENDAR"
    );
    Calendar::parse(ObjectKey::new("ns", "holidays"), [("a.ics", &*text)].into_iter()).exclusions
}

#[test]
fn all_day_events_are_read_and_what_would_be_misread_is_an_error() {
    for (rest, first, end) in [
        ("", "2026-12-25T00:00", "2026-12-26T00:00"),
        ("DTEND;VALUE=DATE:20261227", "2026-12-25T00:00", "2026-12-27T00:00"),
        ("DURATION:P1W\nRRULE:FREQ=YEARLY;BYMONTH=12", "2029-12-25T00:00", "2030-01-01T00:00"),
    ] {
        assert_excludes(&calendar(&format!("DTSTART;VALUE=DATE:20261225\n{rest}")).unwrap(), first, end);
    }
    let nested = "BEGIN:X\n".repeat(50_000);
    for event in ["DTSTART:20261126\nRRULE:FREQ=YEARLY;BYDAY=4TH", "DTSTART:20261225T100000Z", "DTSTART:x", &nested] {
        assert!(calendar(event).unwrap_err().to_string().contains("ns/holidays has an error in data.a.ics"));
    }
}

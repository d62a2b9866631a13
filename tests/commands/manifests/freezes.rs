//! Change freezes as calendar programs write them, in `next` and `lint`.

use crate::manifests::{check, with};

const EAST_COAST: &str = "BEGIN:VTIMEZONE|TZID:(UTC-05:00) East coast\
    |BEGIN:STANDARD|DTSTART:16010101T020000|TZOFFSETFROM:-0400|TZOFFSETTO:-0500\
    |RRULE:FREQ=YEARLY;BYDAY=1SU;BYMONTH=11|END:STANDARD\
    |BEGIN:DAYLIGHT|DTSTART:16010101T020000|TZOFFSETFROM:-0500|TZOFFSETTO:-0400\
    |RRULE:FREQ=YEARLY;BYDAY=2SU;BYMONTH=3|END:DAYLIGHT|END:VTIMEZONE";
const HOLIDAY: &str = "BEGIN:VEVENT|DTSTART;VALUE=DATE:20290501|END:VEVENT";

/// The days from 2 to 6 July 2027 on which a daily CronJob runs. `|` stands for a line break of the calendar.
fn days_with_a_run(hour: u32, zone: &str, calendar: &str) -> Vec<u32> {
    let file = format!("BEGIN:VCALENDAR|{calendar}|END:VCALENDAR").replace('|', "\r\n");
    let config_map = serde_json::json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"days.ics": file},
        "metadata": {"name": "days", "labels": {"cronjob-controller.dev/calendar": "true"}}});
    let cronjob = with("name", "annotations: {cronjob-controller.dev/calendar: days}")
        .replace("\"15 3 * * *\"", &format!("\"0 {hour} * * *\"\n  timeZone: {zone}"));
    let manifests = format!("{config_map}\n---\n{cronjob}");
    let shown = check("next -f a --from 2027-07-02", &[("a", &manifests)], 0, &[]);
    (2..=6).filter(|day| shown.contains(&format!("2027-07-0{day} {hour:02}:00"))).collect()
}

fn event(properties: &str) -> String {
    format!("BEGIN:VEVENT|UID:a|{properties}|END:VEVENT")
}

#[test]
fn a_title_does_not_lift_a_freeze() {
    let times = "DTSTART;TZID=Asia/Shanghai:20270702T170000|DTEND;TZID=Asia/Shanghai:20270705T090000";
    let freeze = event(&format!("SUMMARY:封网，上班后解除|{times}"));
    assert_eq!(days_with_a_run(12, "Asia/Shanghai", &format!("{freeze}|{HOLIDAY}")), [2, 5, 6]);
}

#[test]
fn a_cancelled_freeze_skips_no_run() {
    let freeze = event("SEQUENCE:2|DTSTART:20270702T170000Z|DTEND:20270705T090000Z");
    assert_eq!(days_with_a_run(12, "UTC", &format!("METHOD:REQUEST|{freeze}")), [2, 5, 6]);
    assert_eq!(days_with_a_run(12, "UTC", &format!("METHOD:CANCEL|{freeze}")), [2, 3, 4, 5, 6]);
}

#[test]
fn a_freeze_from_five_in_the_pacific_is_not_taken_for_whole_days() {
    let freeze = event("DTSTART:20270703T000000Z|DTEND:20270706T000000Z");
    let calendar = format!("X-WR-TIMEZONE:America/Los_Angeles|{freeze}|{HOLIDAY}");
    assert_eq!(days_with_a_run(20, "America/Los_Angeles", &calendar), [5, 6]);
}

#[test]
fn a_freeze_from_midnight_to_midnight_keeps_its_zone_unless_it_is_among_holidays() {
    let freeze = event("DTSTART;TZID=America/Los_Angeles:20270703T000000|DURATION:P2D");
    assert_eq!(days_with_a_run(2, "UTC", &freeze), [2, 3, 6]);
    assert_eq!(days_with_a_run(2, "UTC", &format!("{freeze}|{HOLIDAY}")), [2, 5, 6]);
}

#[test]
fn a_freeze_is_read_in_the_zone_that_its_file_defines() {
    let zone = "TZID=\"(UTC-05:00) East coast\"";
    let freeze = event(&format!("DTSTART;{zone}:20270702T170000|DTEND;{zone}:20270705T090000"));
    assert_eq!(days_with_a_run(12, "UTC", &format!("{EAST_COAST}|{freeze}|{HOLIDAY}")), [2, 6]);
}

#[test]
fn a_freeze_of_six_hours_skips_only_its_run() {
    let freeze = event("DTSTART:20270703T000000Z|DTEND:20270703T060000Z");
    assert_eq!(days_with_a_run(2, "UTC", &freeze), [2, 4, 5, 6]);
}

//! Tests of calendars, mostly of which days an iCalendar file excludes and which warnings it gets.

mod against_rrule;
mod periods;
mod zones;

use chrono::{NaiveDate, TimeDelta};

use crate::model::{ObjectKey, WallTime};
use crate::plan::{Calendar, Exclusions};
use crate::schedule::Zone;

/// An iCalendar file with these events. In each event, `|` stands for a line break.
fn file(events: &[&str]) -> String {
    let events = events.iter().map(|event| format!("BEGIN:VEVENT|{event}|END:VEVENT|"));
    format!("BEGIN:VCALENDAR|{}END:VCALENDAR|", events.collect::<String>()).replace('|', "\r\n")
}

fn calendar(text: &str) -> Calendar {
    Calendar::parse(ObjectKey::new("ns", "holidays"), [("a.ics", text)].into_iter())
}

fn noon(date: &str) -> WallTime {
    format!("{date}T12:00:00Z").parse().unwrap()
}

fn excludes(calendar: &Calendar, date: &str) -> bool {
    calendar.exclusions.as_ref().unwrap().excluded_until(noon(date), Zone::UTC).is_some()
}

/// The days from 2027 to 2029 that are wholly excluded in Berlin, as `YYMMDD`.
fn days(calendar: &Calendar) -> String {
    let (exclusions, zone) = (calendar.exclusions.as_ref().unwrap(), Zone::load("Europe/Berlin", Zone::UTC).unwrap());
    let dates = NaiveDate::from_ymd_opt(2027, 1, 1).unwrap().iter_days().take(1096);
    let dates = dates.filter(|date| Exclusions::days_within(&[exclusions], *date, *date, zone).whole == 1);
    dates.map(|date| date.format("%y%m%d").to_string()).collect::<Vec<_>>().join(" ")
}

/// Checks that each case excludes the expected [`days`] without a warning. In a case, ` + ` separates events.
fn assert_days(cases: &[(&str, &str)]) {
    for (events, expected) in cases {
        let calendar = calendar(&file(&events.split(" + ").collect::<Vec<_>>()));
        assert_eq!((&*days(&calendar), &calendar.warnings[..]), (*expected, &[][..]), "{events}");
    }
}

#[test]
fn events_that_last_whole_days_count() {
    assert_days(&[
        ("DTSTART;VALUE=DATE:20270302|DTEND;VALUE=DATE:20270304", "270302 270303"),
        ("dtstart:2027-03-02|DTEND:20270302|RRULE:|EXDATE:", "270302"),
        ("DTSTART:20270302|DURATION:P2D|BEGIN:VALARM|DURATION:P9D|END:VALARM", "270302 270303"),
        ("DTSTART:20270302|DTEND:20270303T235959", "270302 270303"),
        ("DTSTART;TZID=Asia/Tokyo:20270302T000000|DTEND;TZID=Asia/Tokyo:20270303T000000 + DTSTART:20200101", "270302"),
        ("DTSTART;TZID=W. Europe Standard Time:20270302T000000|DTEND:20270302T235900", "270302"),
        ("DTSTART;TZID=\"(UTC+01:00) Bern\":20270302T000000|DTEND;TZID=(UTC+01:00) Bern:20270303T000000", "270302"),
        ("DTSTART:20270302T000000Z|DURATION:PT24H", "270302"),
        ("DTSTART:20270301T230000Z|DTEND:20270302T225959Z", "270302"),
        ("DTSTART:20270327T230000Z|DTEND:20270328T220000Z", "270328"),
        ("DTSTART:20270301T150000Z|DTEND:20270302T150000Z|X-MICROSOFT-CDO-ALLDAYEVENT:TRUE", "270302"),
        ("DTSTART:20270302|STATUS:CANCELLED", ""),
    ]);
}

#[test]
fn recurrence_is_expanded() {
    assert_days(&[
        ("DTSTART:20270505|RRULE:FREQ=YEARLY;COUNT=2", "270505 280505"),
        ("DTSTART:20280505|RRULE:FREQ=YEARLY", "280505 290505"),
        ("DTSTART:20280505|RRULE:BYMONTH=5;BYMONTHDAY=5", "280505 290505"),
        ("DTSTART:20240229|RRULE:FREQ=YEARLY", "280229"),
        ("DTSTART:20240229|RRULE:FREQ=YEARLY;COUNT=3", "280229"),
        ("DTSTART:19700101|RRULE:FREQ=YEARLY;BYMONTH=11;BYDAY=4TH", "271125 281123 291122"),
        ("DTSTART:20260525|RRULE:FREQ=YEARLY;BYMONTH=5;BYDAY=MO;BYSETPOS=-1;BYHOUR=1,2", "270531 280529 290528"),
        ("DTSTART:20261103|RRULE:FREQ=YEARLY;INTERVAL=2;BYMONTH=11;BYDAY=TU;BYMONTHDAY=2,3,4,5,6,7,8", "281107"),
        ("DTSTART:20281225|RRULE:FREQ=YEARLY;BYMONTH=12;BYMONTHDAY=25;COUNT=2;", "281225 291225"),
        ("DTSTART:20270131|RRULE:FREQ=MONTHLY;BYMONTHDAY=-1;COUNT=3", "270131 270228 270331"),
        ("DTSTART:20291031|RRULE:FREQ=MONTHLY;BYMONTHDAY=-1", "291031 291130 291231"),
        ("DTSTART:20270104|RRULE:FREQ=WEEKLY;INTERVAL=2;UNTIL=20270117T230000Z", "270104 270118"),
        ("DTSTART:20270104|RRULE:FREQ=DAILY;UNTIL=20270106T045959Z", "270104 270105"),
        ("DTSTART:20270104|RRULE:FREQ=DAILY;UNTIL=20270105T235959Z", "270104 270105"),
        ("DTSTART:20270104|RRULE:FREQ=DAILY;UNTIL=20200101", "270104"),
        ("DTSTART:20291215|DURATION:P2D|RRULE:FREQ=WEEKLY|EXDATE:20291222", "291215 291216 291229 291230"),
        ("DTSTART:20260610|RRULE:FREQ=YEARLY|EXDATE;VALUE=DATE:20280610", "270610 290610"),
        ("DTSTART:20270610|RDATE:20270701,20270801T000000/P2D|EXDATE:20270610", "270701 270801 270802"),
        (
            "UID:a|RECURRENCE-ID:20280610|DTSTART:20280612 + UID:a|DTSTART:20270610|RRULE:FREQ=YEARLY",
            "270610 280612 290610",
        ),
        ("UID:a|DTSTART:20280610|RRULE:FREQ=YEARLY + UID:a|RECURRENCE-ID:20280610|STATUS:CANCELLED", "290610"),
        ("UID:a|DTSTART:20270610 + UID:b|RECURRENCE-ID:20270610|DTSTART:20270612", "270610 270612"),
    ]);
}

#[test]
fn a_midnight_in_utc_is_read_in_the_zone_that_wrote_it() {
    let flagged = |start, end| format!("DTSTART:{start}Z|DTEND:{end}Z|X-MICROSOFT-CDO-ALLDAYEVENT:TRUE");
    assert_days(&[
        (&flagged("20270606T120000", "20270607T120000"), "270607"),
        (&flagged("20270205T110000", "20270206T110000"), "270206"),
        (&flagged("20270205T101500", "20270206T101500"), "270206"),
        (&flagged("20270206T100000", "20270207T100000"), "270206"),
        ("DTSTART:20270206|RRULE:FREQ=YEARLY;UNTIL=20280205T110000Z", "270206 280206"),
        ("DTSTART:20270104|RRULE:FREQ=DAILY;UNTIL=20270105T105959Z", "270104 270105"),
        ("DTSTART:20270104|RRULE:FREQ=DAILY;UNTIL=20270105T182959Z", "270104 270105"),
        ("DTSTART:20270104|RRULE:FREQ=DAILY;UNTIL=20270105T153412Z", "270104 270105"),
        ("DTSTART:20270104T000000Z|RRULE:FREQ=DAILY;UNTIL=20270105T170000Z", "270104 270105"),
        ("DTSTART;TZID=America/New_York:20270104T000000|RRULE:FREQ=DAILY;UNTIL=20270105T170000Z", "270104 270105"),
    ]);
    let samoa = file(&[&flagged("20270206T110000", "20270207T110000")]);
    assert_eq!(days(&calendar(&samoa.replacen('\n', "\nX-WR-TIMEZONE:Pacific/Pago_Pago\n", 1))), "270206");
}

#[test]
fn a_yearly_event_keeps_its_length_across_the_end_of_february() {
    assert_days(&[
        ("DTSTART:20240228|DTEND:20240301|RRULE:FREQ=YEARLY", "270228 270301 280228 280229 290228 290301"),
        ("DTSTART:20250228|DTEND:20250302|RRULE:FREQ=YEARLY", "270228 270301 280228 280229 290228 290301"),
        ("DTSTART:20240229|DTEND:20240302|RRULE:FREQ=YEARLY", "280229 280301"),
    ]);
}

#[test]
fn only_the_last_revision_of_an_event_counts() {
    assert_days(&[
        ("UID:a|DTSTART:20270308 + UID:a|SEQUENCE:1|DTSTART:20270309", "270309"),
        ("UID:a|SEQUENCE:10|DTSTART:20270308 + UID:a|SEQUENCE:9|DTSTART:20270309T100000|DURATION:PT1H", "270308"),
        ("UID:a|DTSTART:20270308|RRULE:FREQ=YEARLY + UID:a|SEQUENCE:1|STATUS:CANCELLED", ""),
        (
            "UID:a|DTSTART:20280610|RRULE:FREQ=YEARLY + UID:a|SEQUENCE:1|RECURRENCE-ID:20280610|DTSTART:20280611 \
             + UID:a|SEQUENCE:2|RECURRENCE-ID:20280610|DTSTART:20280612",
            "280612 290610",
        ),
        // Some feeds give all events one UID, or none.
        ("UID:a|DTSTART:20270308 + UID:a|DTSTART:20270309", "270308 270309"),
        ("SEQUENCE:1|DTSTART:20270308 + SEQUENCE:2|DTSTART:20270309", "270308 270309"),
    ]);
    let renamed = calendar(&file(&["UID:a|SUMMARY:A|DTSTART:20270308", "UID:a|SEQUENCE:1|SUMMARY:B|DTSTART:20270309"]));
    assert_eq!(days(&renamed), "270309");
    assert!(renamed.warnings[0].to_string().contains("\"A\" of 2027-03-08 is left out"), "{:?}", renamed.warnings);
}

#[test]
fn a_rule_that_programs_read_differently_gets_a_warning() {
    for (event, expected) in [
        ("DTSTART:20281225|RRULE:FREQ=YEARLY;BYMONTHDAY=25", "281225 291225"),
        ("DTSTART:20291231|RRULE:FREQ=YEARLY;BYMONTHDAY=-1", "291231"),
        ("DTSTART:20281123|RRULE:FREQ=YEARLY;BYDAY=4TH", "281123 290125"),
        ("DTSTART:20291228|RRULE:FREQ=YEARLY;BYWEEKNO=52", "291228 291229 291230"),
        ("DTSTART:20270104|RRULE:FREQ=DAILY;COUNT=2;UNTIL=20270110", "270104 270105"),
        ("DTSTART:20270104|RRULE:FREQ=WEEKLY;BYDAY=FR;COUNT=2", "270104 270108"),
    ] {
        let calendar = calendar(&file(&[event]));
        assert_eq!(days(&calendar), expected, "{event}");
        let [warning] = &calendar.warnings[..] else { panic!("{event}: {:?}", calendar.warnings) };
        assert!(warning.to_string().contains("read differently"), "{warning}");
    }
}

#[test]
fn titles_distinguish_working_days_from_days_off() {
    let working = "上班;補上班;春节补班;【班】国庆节;班;元旦 班;调休工作日;Рабочий день;РАБОЧАЯ СУББОТА;Working Day;\
                   Spring Festival (working day);Make up workday;Working Saturday;Áthelyezett munkanap";
    let off = "不上班;停止上班上課;非工作日;国庆放假，8日上班;補假;值班表;Нерабочий день;Не рабочий день;Non-working day;\
               Non working day;Last working day;Working day 1 close;Workday upgrade;Munkaszüneti nap";
    for (titles, expected) in [(working, ""), (off, "270302")] {
        for title in titles.split(';') {
            let calendar = calendar(&file(&[&format!("SUMMARY:{title}|DTSTART:20270302")]));
            assert_eq!((&*days(&calendar), calendar.warnings.len()), (expected, expected.is_empty().into()), "{title}");
        }
    }
}

#[test]
fn weekly_and_same_date_rules_apply_beyond_2099() {
    for (rule, last, beyond, is_endless) in [
        ("FREQ=YEARLY|EXDATE:20280104", "2099-01-04", "2500-01-04", true),
        ("FREQ=WEEKLY;BYDAY=MO,TU", "2099-01-05", "2500-01-04", true),
        ("FREQ=YEARLY;BYMONTH=1;BYDAY=1MO", "2099-01-05", "2100-01-04", false),
    ] {
        let calendar = calendar(&file(&[&format!("DTSTART:20270104|RRULE:{rule}")]));
        assert_eq!([excludes(&calendar, last), excludes(&calendar, beyond)], [true, is_endless], "{rule}");
    }
}

#[test]
fn what_is_left_out_gets_one_warning_with_a_count() {
    for (event, expected, words) in [
        ("DTSTART:20270302T100000Z|DTEND:20270302T110000Z", "", "of 2027-03-02 is left out because it lasts less"),
        ("SUMMARY:Audit|DTSTART:soon", "", "\"Audit\" is left out because it has no valid DTSTART"),
        ("DTSTART:20270302|X-APPLE-SPECIAL-DAY:ALTERNATE-WORKDAY", "", "working day"),
        ("DTSTART:20270302|SUMMARY:Special Working Day", "", "working day"),
        ("DTSTART:20270302|SUMMARY;LANGUAGE=zh_CN:春节（班）", "", "working day"),
        ("DTSTART:20270302|SUMMARY:\u{fffd}", " 270302", "not UTF-8"),
        ("DTSTART:20270302|DTEND:20270301", " 270302", "DTEND"),
        ("DTSTART:20270302|EXDATE:x", " 270302", "EXDATE"),
        ("DTSTART:20270302|RRULE:FREQ=SECONDLY", " 270302", "RRULE"),
        ("DTSTART:20270302|RRULE:RSCALE=CHINESE;FREQ=YEARLY", " 270302", "RRULE"),
        ("DTSTART:20270302|RRULE:FREQ=YEARLY;BYMONTH=2;BYMONTHDAY=30", " 270302", "RRULE"),
    ] {
        let calendar = calendar(&file(&["DTSTART:20270101", event, event, event]));
        assert_eq!(days(&calendar), format!("270101{expected}"), "{event}");
        let [warning] = &calendar.warnings[..] else { panic!("{event}: {:?}", calendar.warnings) };
        assert!(warning.to_string().contains(words) && warning.to_string().contains("2 more"), "{warning}");
    }
}

#[test]
fn an_empty_file_and_an_entry_in_a_comment_get_a_warning() {
    for (text, words) in [("\n", "data.a.ics: the file is empty"), ("12-24 # or 12-25", "inside a comment")] {
        assert!(calendar(text).warnings[0].to_string().contains(words), "{text}");
    }
}

#[test]
fn rules_share_one_budget_and_keep_their_nearest_years() {
    let mut events = vec!["DTSTART:20270101|RRULE:FREQ=DAILY;INTERVAL=2;BYMONTH=1"; 200];
    events.extend(["DTSTART:20271125|RRULE:FREQ=YEARLY;BYMONTH=11;BYDAY=4TH", "DTSTART:20270601|RRULE:FREQ=YEARLY"]);
    let calendar = calendar(&file(&events));
    assert_eq!(["2029-11-22", "2099-11-26", "2500-06-01"].map(|date| excludes(&calendar, date)), [true, false, true]);
    assert!(calendar.warnings[0].to_string().contains("lacks occurrences after"), "{:?}", calendar.warnings);
}

#[test]
fn decades_of_holidays_fit() {
    let dates = (0..8000).map(|index| noon("1990-01-01") + TimeDelta::days(2 * index));
    let events: Vec<_> = dates.map(|date| date.format("DTSTART:%Y%m%d").to_string()).collect();
    let calendar = calendar(&file(&events.iter().map(String::as_str).collect::<Vec<_>>()));
    assert_eq!((days(&calendar).split(' ').count(), calendar.warnings), (548, vec![]));
}

#[test]
fn files_are_read_however_they_were_saved() {
    let plain = file(&["SUMMARY:A| day|DTSTART:2027| 0402"]);
    for text in [
        format!("\u{feff}\n{plain}"),
        plain.replace("\r\n", "\r"),
        plain.replace("\r\n", "\r\r\n"),
        plain.replace("\r\n ", "\n\t"),
        plain.replace("\r\n", "\n    "),
        plain.to_lowercase(),
    ] {
        assert_eq!(days(&calendar(&text)), "270402", "{text:?}");
    }
    for between in ["", "\n", "\u{feff}"] {
        assert_eq!(days(&calendar(&[plain.trim(), between, &file(&["DTSTART:20270403"])].concat())), "270402 270403");
    }
}

#[test]
fn an_unusable_file_is_an_error() {
    let whole = file(&["DTSTART:20270402"]);
    for (text, words) in [
        ("<!DOCTYPE html>\n<html>", "web page"),
        (whole.trim_end_matches("END:VCALENDAR\r\n"), "incomplete"),
        (&whole.replace("END:VEVENT", ""), "malformed"),
        (&file(&[&"BEGIN:X|".repeat(50_000)]), "malformed"),
        (&file(&["DTSTART:20261225T100000Z", "DTSTART:x"]), "no event can be used"),
        (&whole.replacen('\n', "\nX-CALENDAR-TYPE:DEFAULT_CLOSED\n", 1), "closed by default"),
    ] {
        let error = calendar(text).exclusions.unwrap_err().to_string();
        assert!(error.contains("ns/holidays has an error in data.a.ics") && error.contains(words), "{error}");
    }
}

#[test]
fn a_calendar_warns_before_and_after_its_last_day() {
    let (feed, freeze) = (file(&["DTSTART:20271225"]), file(&["DTSTART:20271217T170000|DTEND:20271220T090000"]));
    for (text, today, expected) in [
        (&*feed, "2027-11-24", None),
        (&feed, "2027-11-25", Some("excludes no day after 2027-12-25")),
        (&feed, "2027-12-25", Some("excludes no day after 2027-12-25")),
        (&feed, "2027-12-26", Some("has no day left: the last one that it excluded was 2027-12-25")),
        ("2027-01-01; 2027-12-20..2027-12-24 22:00..06:00", "2027-12-20", Some("excludes no day after 2027-12-25")),
        (&freeze, "2027-12-18", None),
        (&freeze, "2027-12-21", Some("has no day left: the last one that it excluded was 2027-12-20")),
        ("2027-12-20..2027-12-25", "2027-12-20", None),
        ("2027-12-20..2027-12-25", "2028-01-01", Some("has no day left: the last one that it excluded was 2027-12-25")),
        ("2020-01-01; 12-25", "2027-12-26", None),
        ("", "2027-12-26", Some("excludes no day")),
    ] {
        let message = calendar(text).ending(noon(today), Zone::UTC).map(|problem| problem.mistake.message);
        assert_eq!(message.as_deref(), expected, "{text} on {today}");
    }
}

#[test]
fn an_event_inside_another_component_is_left_out_and_holds_no_run() {
    let text = "BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART:20270101\nBEGIN:VEVENT\nDTSTART:20270102\nEND:VEVENT\n\
                END:VEVENT\nEND:VCALENDAR";
    let calendar = Calendar::parse(ObjectKey::new("ns", "days"), [("a.ics", text)].into_iter());
    let is_excluded = |day: &str| {
        let at = format!("{day}T12:00:00Z").parse().unwrap();
        calendar.exclusions.as_ref().unwrap().excluded_until(at, Zone::UTC).is_some()
    };
    assert_eq!((is_excluded("2027-01-01"), is_excluded("2027-01-02"), calendar.warnings.len()), (true, false, 1));
}

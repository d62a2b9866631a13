//! Tests of parsing the dates and times that users write.

use super::*;

/// The time in UTC for a CronJob in Berlin, or the error message.
fn resolved(user_time: Result<UserTime, Mistake>) -> String {
    let berlin = Zone::load("Europe/Berlin", Zone::UTC).unwrap();
    user_time.map_or_else(|mistake| mistake.to_string(), |user_time| user_time.resolve(berlin).naive_utc().to_string())
}

#[test]
fn spellings_with_one_meaning_are_accepted() {
    let local = ["2027-01-02T09:00", "2027-1-2 9:00:00", "2027/01/02 9am", " '2027-01-02t09:00' ", "2 Jan 2027 09:00"];
    let named = ["Sat 2027-01-02 09:00", "January 2, 2027, 9:00 AM", "2027-01-02 03:00 America/New_York"];
    let utc = ["2027-01-02T08:00Z", "2027-01-02 08:00 utc", "2027-01-02T08:00:00.000z", "20270102T080000Z"];
    let offsets = ["2027-01-02T10:00+02", "2027-01-02 13:30 +0530", "2027-01-01T24:00:00-08:00"];
    for text in [&local[..], &named, &utc, &offsets].concat() {
        assert_eq!(resolved(UserTime::parse(text)), "2027-01-02 08:00:00", "{text}");
        assert_eq!(UserTime::parse_end(text), UserTime::parse(text));
    }
}

#[test]
fn a_date_alone_is_its_first_or_last_second() {
    for text in ["2027-01-02", "2027/1/2", "2027.01.02", "20270102", "\"2-Jan-2027\"", "jan 2 2027"] {
        assert_eq!(date(text), NaiveDate::from_ymd_opt(2027, 1, 2), "{text}");
        assert_eq!(resolved(UserTime::parse(text)), "2027-01-01 23:00:00");
        assert_eq!(resolved(UserTime::parse_end(text)), "2027-01-02 22:59:59");
    }
    assert_eq!(resolved(UserTime::parse_end("2027-01-02 UTC")), "2027-01-02 23:59:59");
    assert_eq!(resolved(UserTime::parse("0001-01-01T00:00:00Z")), "0001-01-01 00:00:00");
    assert_eq!(["2027-01-02 09:00", "Sat 2027-01-02", "2027012"].map(date), [None; 3]);
}

#[test]
fn ambiguous_and_impossible_times_get_a_fix() {
    let general = "write 2026-12-24, 2026-12-24T18:00 or";
    for (text, fix) in [
        ("01/02/2027", "write the year first: 2027-01-02 or 2027-02-01"),
        ("25.12.2026 10:00", "write the year first: 2026-12-25"),
        ("2027-01-02 09:00 CST", "an offset such as -06:00"),
        ("2027-01-02 09:00 UTC+2", "an offset such as -06:00"),
        ("2027-01-02-05:00", general),
        ("2027-01-02 9", general),
        ("2027-01-02 13pm", general),
        ("Mon 2027-01-02", general),
        ("26-12-24", general),
        ("Dec 2026", general),
        ("2026-02-30", general),
        ("9999-01-01", general),
        ("1710101200", general),
        ("monday", general),
        ("", general),
    ] {
        let outcome = resolved(UserTime::parse(text));
        assert!(outcome.contains(fix), "{text}: {outcome}");
    }
}

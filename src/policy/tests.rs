use super::*;
use crate::model::{CronJob, CronJobSpec, CronJobStatus, ObjectKey, Policy};

fn policy(key: &str, value: &str) -> RunPolicy {
    let spec = CronJobSpec {
        schedule: "@hourly".into(),
        time_zone: None,
        starting_deadline_s: None,
        policy: Policy::Allow,
        suspend: false,
        successful_limit: None,
        failed_limit: None,
        template: Arc::default(),
    };
    let (uid, resource_version, status) = ("u".into(), "1".into(), CronJobStatus::default());
    let cronjob = CronJob {
        key: ObjectKey::new("ns", "cj"),
        uid,
        resource_version,
        creation_time: None,
        deleting: false,
        spec,
        status,
    };
    RunPolicy::parse(&cronjob, [(&*format!("{PREFIX}{key}"), value)].into_iter()).unwrap()
}

fn at(text: &str) -> WallTime {
    format!("{text}:00Z").parse().unwrap()
}

#[test]
fn an_invalid_value_is_an_error_that_names_the_annotation() {
    let long = "Sat;".repeat(2000);
    for (key, values) in [
        ("jitter", &["10", "-1m", "1d", "999h", ""][..]),
        ("missed-runs", &["some"]),
        ("missed-runs-limit", &["0", "1001"]),
        ("pause-until", &["Monday", "01/02/2027", "26-12-24", "2026-02-30"]),
        ("exclude", &["25.12.2026", "1-5", "25-12", "2027-01-02..2026-12-24", "10:00", "Sat Sun", "é é", &long]),
        ("calendar", &["other/holidays", ""]),
        ("dst", &["twice"]),
        (
            "schedules",
            &[
                "",
                "0 0 12 * * *",
                "0 0 31 2 *",
                "@every 1h",
                "TZ=UTC 0 0 * * *",
                "0 0 * * 1#6",
                "0 0 é * *",
                "0 0 */0 * *",
            ],
        ),
        ("max-active", &["0", "two"]),
        ("max-duration", &["0s", "60"]),
        ("starting-deadline-seconds", &["-1", "5m"]),
    ] {
        for value in values {
            let errors = policy(key, value).errors;
            assert!(
                errors.len() == 1 && errors[0].starts_with(&format!("{PREFIX}{key}: ")),
                "{key}: {value}: {errors:?}"
            );
        }
    }
}

#[test]
fn unknown_keys_and_invalid_requests_only_warn() {
    for (key, hint) in [
        ("jiter", "/jitter?"),
        ("maxDuration", "/max-duration?"),
        ("managed", "label"),
        ("run", "/run.ID?"),
        ("run.a", "\"now\""),
    ] {
        let RunPolicy { errors, warnings, .. } = policy(key, "x");
        assert!(errors.is_empty() && warnings[0].contains(hint), "{warnings:?}");
    }
}

#[test]
fn hashes_that_users_depend_on_do_not_change() {
    assert_eq!(stable_hash(["foo", "bar"]), 0xbf9c_f968);
    assert_eq!(requested_job_name("c", "first", None), "c-ma9df69i3l");
    assert_eq!(requested_job_name("c", "first", Some(at("2026-03-01T08:00"))), "c-bk5pn5k856");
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
        assert_excludes(&Exclusions::parse(text).unwrap(), first, end);
    }
}

fn assert_excludes(exclusions: &Exclusions, first: &str, end: &str) {
    let minute = TimeDelta::minutes(1);
    let excluded = [at(first) - minute, at(first), at(end) - minute, at(end)]
        .map(|at| exclusions.excluded_until(at, Zone::UTC).is_some());
    assert_eq!(excluded, [false, true, true, false], "{exclusions:?}");
}

fn calendar(event: &str) -> Result<Arc<Exclusions>, String> {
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
        assert!(calendar(event).unwrap_err().contains("ns/holidays has an error in data.a.ics"));
    }
}

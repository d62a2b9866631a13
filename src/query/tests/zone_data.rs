//! The note about a controller whose time zone data differs from ours.

use super::*;
use crate::schedule::TZDB_VERSION;

/// Its newest Job is that of 08:00 UTC, which is midnight in Vancouver.
fn in_vancouver(case: Case, schedule: &str) -> Case {
    case.job("08:00", Some(("Complete", "08:05"))).spec("schedule", schedule).spec("timeZone", "America/Vancouver")
}

fn note(case: &Case) -> Option<String> {
    let notes = case.snapshot().explain(as_of("09:30"), None, &Evidence::default()).notes;
    notes.into_iter().find(|note| note.contains("time zone data"))
}

#[test]
fn a_job_that_is_an_hour_off_points_to_the_zone_data() {
    for (schedule, direction) in [("0 23 * * *", "an hour later"), ("0 1 * * *", "an hour earlier")] {
        let note = note(&in_vancouver(Case::built_in(), schedule)).expect(schedule);
        for part in [&*job_name("c", at("08:00")), direction, "America/Vancouver", TZDB_VERSION] {
            assert!(note.contains(part), "{part} is not in {note}");
        }
    }
    let in_prefix = Case::built_in().spec("schedule", "CRON_TZ=America/Vancouver 0 1 * * *");
    assert!(note(&in_prefix).is_some());
}

#[test]
fn the_note_does_not_excuse_an_overdue_run() {
    let case = in_vancouver(Case::built_in(), "0 1 * * *");
    assert_eq!(case.snapshot().summary(as_of("09:30"), &Evidence::default()).health, Health::Overdue);
}

#[test]
fn the_zone_data_is_not_blamed_for_other_differences() {
    let built_in = |schedule| in_vancouver(Case::built_in(), schedule);
    let cases = [
        built_in("0 0 * * *"),
        built_in("0 * * * *"),
        built_in("0 2 * * *"),
        built_in("1 1 * * *"),
        built_in("@every 1h"),
        built_in("0 9 * * *").spec("timeZone", "Etc/UTC"),
        built_in("0 9 * * *").spec("timeZone", Value::Null),
        in_vancouver(Case::run_by("cronjob-controller"), "0 1 * * *"),
    ];
    for (index, case) in cases.iter().enumerate() {
        assert_eq!(note(case), None, "{index}");
    }
}

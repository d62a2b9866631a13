use std::sync::Arc;

use crate::model::{CronJob, CronJobSpec, CronJobStatus, ObjectKey, Policy, WallTime};
use crate::plan::*;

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
                errors.len() == 1 && errors[0].to_string().starts_with(&format!("{PREFIX}{key}: ")),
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
        assert!(errors.is_empty() && warnings[0].to_string().contains(hint), "{warnings:?}");
    }
}

#[test]
fn hashes_that_users_depend_on_do_not_change() {
    assert_eq!(stable_hash(["foo", "bar"]), 0xbf9c_f968);
}

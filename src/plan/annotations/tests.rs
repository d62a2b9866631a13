//! Tests of parsing annotations into a `RunPolicy`: accepted spellings, errors, warnings and their advice.

use chrono::TimeDelta;

use super::fuzz;
use crate::plan::*;

/// Parses annotations whose keys are given without the prefix.
fn parse(annotations: &[(&str, &str)]) -> RunPolicy {
    let full: Vec<_> = annotations.iter().map(|(key, value)| (format!("{PREFIX}{key}"), *value)).collect();
    RunPolicy::parse(&fuzz::cronjob("@hourly", None), full.iter().map(|(key, value)| (&**key, *value))).unwrap()
}

fn policy(key: &str, value: &str) -> RunPolicy {
    parse(&[(key, value)])
}

#[test]
fn an_invalid_value_is_an_error_that_names_the_annotation() {
    let long = "Sat;".repeat(2000);
    for (key, values) in [
        ("jitter", &["10", "-1m", "8d", "999h", ""][..]),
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
        ("max-duration", &["0s", "60", "1M", "99999w"]),
        ("starting-deadline-seconds", &["-1", "1.5s"]),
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
        ("owner", "remove it"),
        ("run", "/run.ID?"),
        ("run.a", "\"now\""),
    ] {
        let RunPolicy { errors, warnings, .. } = policy(key, "x");
        assert!(errors.is_empty() && warnings[0].to_string().contains(hint), "{warnings:?}");
    }
}

#[test]
fn other_spellings_give_the_same_policy() {
    for (key, usual, others) in [
        ("jitter", "90m", &["1h 30m", "PT1H30M", "'90 min'"][..]),
        ("max-duration", "48h", &["2d", "2 Days"]),
        ("starting-deadline-seconds", "300", &["5m", "\"300\""]),
        ("not-after", "2027-01-02", &["2027/01/02", "2 Jan 2027"]),
        ("pause-until", "2027-01-02T09:00:00Z", &["2027-01-02 09:00 UTC", "2027-01-02T10:00+01:00"]),
        ("dst", "auto", &["Auto", "\"auto\""]),
        ("max-active", "2", &["'2'"]),
        ("calendar", "days", &["\"days\""]),
        ("schedules", "0 9 * * *; 0 8 L * *", &["'0 9 * * *; 0 8 L * *'", "\"0 9 * * *\"\n\"0 8 L * *\""]),
        ("run.a", "now force", &["NOW, Force", "\"now force\""]),
    ] {
        let expected = policy(key, usual);
        assert!(expected.errors.is_empty() && expected.warnings.is_empty() && expected != RunPolicy::default());
        others.iter().for_each(|other| assert_eq!(policy(key, other), expected, "{other}"));
    }
    assert_eq!(policy("max-duration", "2d").max_duration, Some(TimeDelta::days(2)));
}

#[test]
fn each_problem_has_its_kind_and_a_fix() {
    for (key, value, kind, fix) in [
        ("jitter", "60", ProblemKind::Invalid, "add a unit, as in 60s or 60m"),
        ("jitter", "2w", ProblemKind::Invalid, "at most 168h"),
        ("dst", "true", ProblemKind::Invalid, "write auto"),
        ("missed-runs-limit", "5", ProblemKind::Ineffective, "set that"),
        ("schedules", "0 0 MON * *", ProblemKind::Doubtful, "write 1-31"),
        ("schedules", "0 0 L * +1", ProblemKind::Doubtful, "+MON"),
        ("run.a", "failed now", ProblemKind::Ignored, "2026-12-01..2026-12-07"),
        ("run.a", "dismiss", ProblemKind::Ignored, "2026-12-01..2026-12-07"),
        ("notify-on", "dismissed", ProblemKind::Doubtful, "recovered"),
        ("run.a b", "now", ProblemKind::Ignored, "write an id"),
        ("run.a", "now {\"A\":1}", ProblemKind::Ignored, "{\"NAME\":\"value\"}"),
        ("run.a", "01/02/2027..2027-03-01", ProblemKind::Ignored, "the year first"),
    ] {
        let RunPolicy { errors, warnings, .. } = policy(key, value);
        let problems = [errors, warnings].concat();
        let [problem] = &problems[..] else { panic!("{problems:?}") };
        assert!(problem.kind == kind && problem.mistake.fix.contains(fix), "{problem:?}");
    }
}

#[test]
fn the_kind_of_an_annotation_decides_how_it_is_treated() {
    let too_long = "x".repeat(5000);
    for (key, value, is_policy, is_set, holds_runs) in [
        ("jitter", "1m", true, true, true),
        ("missed-runs-limit", "5", true, false, true),
        ("resume", "1", false, true, true),
        ("job-controller", "built-in", false, false, true),
        ("run.a", "now", false, false, false),
        ("succeed-within", "1h", false, false, false),
        ("notify", "team", false, false, false),
    ] {
        assert_eq!(is_policy_key(&format!("{PREFIX}{key}")), is_policy, "{key}");
        assert_eq!(policy(key, value).is_set, is_set, "{key}");
        let invalid = policy(key, &too_long);
        let counts = (invalid.errors.len(), invalid.warnings.len());
        assert_eq!(counts, if holds_runs { (1, 0) } else { (0, 1) }, "{key}");
        assert!(!invalid.is_set, "{key}");
    }
}

#[test]
fn warnings_are_bounded() {
    let keys: Vec<_> = (0..500).map(|index| format!("key-{index}")).collect();
    assert_eq!(parse(&keys.iter().map(|key| (&**key, "")).collect::<Vec<_>>()).warnings.len(), 100);
}

#[test]
fn the_fuzz_seeds_pass() {
    let seeds = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/fuzz/seeds/annotations")).unwrap();
    assert!(seeds.map(|seed| fuzz::run(&std::fs::read(seed.unwrap().path()).unwrap())).count() >= 10);
}

#[test]
fn hashes_that_users_depend_on_do_not_change() {
    assert_eq!(stable_hash(["foo", "bar"]), 0xbf9c_f968);
    let hash = |value| RunRequest::parse("a", value).unwrap().hash;
    assert_eq!(hash("now, force {\"A\": \"b\"}"), stable_hash(["now{\"A\": \"b\"}"]));
    assert_eq!(hash("2026-3-1 .. 2026-03-02 force"), stable_hash(["2026-3-1 .. 2026-03-02"]));
}

#[test]
fn likely_misreadings_get_a_warning_or_a_specific_fix() {
    for (key, value, advice) in [
        ("schedules", "0 9 * * MON #1", "remove the space"),
        ("schedules", "0 9 * * MON-FRI#1", "1W or LW"),
        ("schedules", "0 9 * * 1-5L", "1W or LW"),
        ("schedules", "0 9 ? * 6#3", "FRI#3"),
        ("schedules", "0 9 * * *, 0 17 * * *", "semicolons"),
        ("schedules", "0 9 ? * FRI#3 # 1 report; 0 9 * * 6#3", ""),
        ("exclude", "12-29..12-27", "earlier day first"),
        ("exclude", "2026-12-29..2026-12-27", "earlier date first"),
        ("exclude", "weekends", "Sat,Sun or"),
        ("exclude", "09-01..06-30", ""),
    ] {
        let RunPolicy { errors, warnings, .. } = policy(key, value);
        let fixes: String = errors.iter().chain(&warnings).map(|problem| &*problem.mistake.fix).collect();
        assert!(fixes.contains(advice) && fixes.is_empty() == advice.is_empty(), "{value}: {fixes}");
    }
}

#[test]
fn other_spellings_of_exclusions_mean_the_same() {
    for (spelling, plain) in [
        ("Dec 24..2 January", "12-24..01-02"),
        ("Dec 27 22:00..06:00", "12-27 22:00..06:00"),
        ("Fri 18:00..Mon 6am", "Fri 18:00..24:00; Sat,Sun 00:00..24:00; Mon 00:00..06:00"),
    ] {
        let [one, other] = [spelling, plain].map(|value| policy("exclude", value).exclude);
        let hours = (0..366 * 24).map(|hour| crate::model::WallTime::UNIX_EPOCH + TimeDelta::hours(500_000 + hour));
        let excluded = |list: &Exclusions| -> Vec<_> {
            hours.clone().filter(|at| list.excluded_until(*at, crate::schedule::Zone::UTC).is_some()).collect()
        };
        assert!(!excluded(&one).is_empty() && excluded(&one) == excluded(&other), "{spelling}");
    }
}

//! A scheduled run that starts late and fails, after a requested run has succeeded. The run is that of 09:00, and its
//! Job is active from 09:20 to 09:25.

use super::stuck::{count, lines};
use super::*;
use crate::plan::RunId;

/// The entry of the scheduled run of `time`, whose Job was active in that period.
fn scheduled(time: &str, (created, ended): (&str, &str), result: &str) -> Value {
    let (delay, duration) = (at(created) - at(time), at(ended) - at(created));
    json!({"at": at(time), "result": result, "delay": delay.num_seconds(), "duration": duration.num_seconds()})
}

fn late_failure() -> Value {
    scheduled("09:00", ("09:20", "09:25"), "failed")
}

fn manual(created: &str, ended: &str) -> Value {
    let mut entry = scheduled(created, (created, ended), "succeeded");
    (entry["request"], entry["job"]) = (json!(created), json!(format!("manual-{created}")));
    entry
}

fn backfilled(time: &str, created: &str, ended: &str) -> Value {
    let mut entry = scheduled(time, (created, ended), "succeeded");
    let job = RunId::Backfill("b".into(), at(time)).job_name(&Case::ours().snapshot().cronjob);
    (entry["request"], entry["job"]) = (json!("b"), json!(job));
    entry
}

fn with_runs(runs: Value) -> Case {
    Case::ours().history(runs)
}

fn health(case: &Case) -> Health {
    case.snapshot().summary(as_of("09:50"), &Evidence::default()).health
}

#[test]
fn a_late_failure_counts_unless_a_success_was_created_or_has_ended_after_it() {
    let first = manual("09:10", "09:11");
    for (name, successes, expected) in [
        ("a manual run before it", vec![first.clone()], Health::Failing),
        ("a backfill of its time before it", vec![backfilled("09:00", "09:10", "09:11")], Health::Failing),
        ("a manual run that ends while it runs", vec![manual("09:19", "09:22")], Health::Failing),
        (
            "then a backfill of an earlier time",
            vec![first.clone(), backfilled("07:00", "09:30", "09:31")],
            Health::Failing,
        ),
        ("a manual run that outlasts it", vec![manual("09:10", "09:26")], Health::Healthy),
        ("a manual run from the same second", vec![manual("09:20", "09:21")], Health::Healthy),
        ("then another manual run", vec![first.clone(), manual("09:30", "09:31")], Health::Healthy),
        ("then a backfill of its time", vec![first, backfilled("09:00", "09:30", "09:31")], Health::Healthy),
    ] {
        let runs = Vec::from_iter(successes.into_iter().chain([late_failure()]));
        assert_eq!(health(&with_runs(json!(runs))), expected, "{name}");
    }
}

#[test]
fn an_older_run_of_a_catch_up_that_fails_after_a_newer_one_has_succeeded_changes_nothing() {
    for created in ["09:20", "09:21"] {
        let newer = scheduled("09:10", (created, "09:22"), "succeeded");
        let case = with_runs(json!([newer, late_failure()])).spec("schedule", "0,10 8,9 * * *");
        assert_eq!(health(&case), Health::Healthy, "{created}");
    }
}

#[test]
fn a_late_failure_is_not_raised_if_its_repair_may_have_been_forgotten() {
    let unlisted = |field: &str, dropped_end: &str| {
        let history = json!({"v": 1, "uid": "u", "runs": [manual("09:10", "09:11")], "lastFailure": late_failure(),
            field: at(dropped_end)});
        health(&Case::ours().annotated("history", &history.to_string()))
    };
    for field in ["trimmedEnd", "trimmedRequestEnd"] {
        assert_eq!([unlisted(field, "09:24"), unlisted(field, "09:25")], [Health::Failing, Health::Healthy], "{field}");
    }

    let listed = with_runs(json!([manual("09:10", "09:11"), late_failure()]));
    assert_eq!(health(&listed.clone().last_success("09:11")), Health::Failing);
    assert_eq!(health(&listed.last_success("09:40")), Health::Healthy, "only the status shows the repair");
}

#[test]
fn explain_says_that_the_requested_run_came_first_and_starts_no_other() {
    for (success, came_first) in [
        (manual("09:10", "09:11"), true),
        (backfilled("09:00", "09:10", "09:11"), true),
        (manual("09:30", "09:31"), false),
    ] {
        let lines = lines(with_runs(json!([success, late_failure()])).explain("09:50", "09:00"));
        let found = ["run on request", "came first, and may have done the work", "trigger c", "backfill c"];
        assert_eq!(found.map(|part| count(&lines, part)), [1, came_first.into(), 0, 0], "{lines:#?}");
    }
}

#[test]
fn trigger_failed_leaves_out_a_late_failure_after_its_other_reasons_but_not_a_miss_beside_it() {
    let hindrance = |case: Case| {
        let unrepaired = case.snapshot().unrepaired(as_of("09:50"), &Evidence::default());
        format!("{:?}", unrepaired.unwrap().hindrance)
    };
    let case = with_runs(json!([manual("09:10", "09:11"), late_failure()]));
    assert_eq!(hindrance(case.clone()), "Some(RequestCameFirst)");
    assert_eq!(hindrance(case.spec("suspend", true)), "Some(Suspended)");

    let missed = json!([manual("09:10", "09:11"), skipped("09:22", "09:22", "Forbid"), late_failure()]);
    assert_eq!(hindrance(with_runs(missed).spec("schedule", "0,22 8,9 * * *")), "None");
}

#[test]
fn a_late_failure_is_not_why_a_later_time_is_behind() {
    let case = with_runs(json!([manual("09:10", "09:11"), late_failure()])).annotated("succeed-within", "30m");
    assert_eq!(health(&case), Health::Failing);
    let mut case = case.job("10:00", None);
    case.cronjob["status"]["lastScheduleTime"] = json!(at("10:00"));
    let summary = case.snapshot().summary(as_of("10:40"), &Evidence::default());
    assert_eq!(summary.health, Health::Behind);
    assert!(summary.message.as_ref().unwrap().contains("is still running"), "{:?}", summary.message);
}

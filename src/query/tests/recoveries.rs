//! A running Job alone does not make a CronJob healthy.

use super::*;

fn health(case: &Case, now: WallTime) -> (Health, Option<String>) {
    let summary = case.snapshot().summary(AsOf { now, local: Zone::UTC }, &Evidence::default());
    (summary.health, summary.cause)
}

#[test]
fn a_cronjob_without_a_recent_success_stays_failing_while_its_job_runs() {
    let (failing, healthy) = ((Health::Failing, Some("NoSuccess".to_owned())), (Health::Healthy, None));
    for (last_success, created, failed_pods, expected) in [
        ("03:05", "08:00", 0, &failing),
        ("03:05", "08:20", 4, &failing),
        // Only one earlier run lacks a success.
        ("06:05", "08:00", 4, &healthy),
        // The first run after a suspension starts late.
        ("03:05", "08:20", 0, &healthy),
    ] {
        let mut case = Case::built_in().last_success(last_success).job("08:00", None);
        case.jobs[0]["metadata"]["creationTimestamp"] = json!(at(created));
        case.jobs[0]["status"]["failed"] = failed_pods.into();
        assert_eq!(health(&case, at("08:30")), *expected, "{last_success} {created} {failed_pods}");
    }
}

#[test]
fn with_one_success_a_run_is_hung_after_a_day_and_ten_times_that_success() {
    for (first_ended, hung_after_h) in [("01:05", 24), ("04:00", 30)] {
        let case = Case::built_in().spec("schedule", "0 1,8 2 3 *").job("01:00", Some(("Complete", first_ended)));
        let (case, limit) = (case.job("08:00", None), at("08:00") + TimeDelta::hours(hung_after_h));
        assert_eq!(health(&case, limit - TimeDelta::seconds(1)).0, Health::Healthy);
        assert_eq!(health(&case, limit).0, Health::Blocked);
    }
}

#[test]
fn the_first_run_after_an_edit_or_a_resumption_is_not_failing() {
    for (edited, expected) in [("07:30", Health::Healthy), ("02:00", Health::Failing)] {
        let mut case = Case::built_in().job("08:00", None);
        let edit = json!({"manager": "kubectl-patch", "time": at(edited), "fieldsV1": {"f:spec": {"f:suspend": {}}}});
        case.cronjob["metadata"]["managedFields"].as_array_mut().unwrap().push(edit);
        assert_eq!(health(&case, at("08:30")).0, expected, "{edited}");
    }
}

//! Which CronJobs `trigger --failed` chooses, at 09:30.

use super::waiting::{first_of, named, oom_killed, started};
use super::*;

/// Whether the first of `cases` runs again.
fn is_chosen(cases: &[Case]) -> bool {
    first_of(cases).unrepaired(as_of("09:30"), &Evidence::default()).is_some_and(|run| run.hindrance.is_none())
}

#[test]
fn only_a_scheduled_failure_is_repeated_and_any_success_repairs_it() {
    for (scheduled, manual, expected) in
        [("succeeded", "failed", false), ("failed", "failed", true), ("failed", "succeeded", false)]
    {
        let runs = json!([{"at": at("09:00"), "result": scheduled}, {"at": at("09:10"), "request": "trial", "result": manual}]);
        let case = started(named("restore", json!({"runs": runs})), "09:00", false);
        assert_eq!(is_chosen(&[case]), expected, "{scheduled}, then {manual}");
    }
}

#[test]
fn an_excluded_time_is_respected() {
    assert!(is_chosen(&[oom_killed().annotated("exclude", "2026-03-03")]));
    assert!(!is_chosen(&[oom_killed().annotated("exclude", "2026-03-02")]));
}

#[test]
fn a_dependent_waits_for_the_success_of_its_upstream() {
    let skipped = json!({"at": at("09:00"), "result": "skipped", "reason": "Dependency", "after": "extract"});
    let load = named("load", json!({"runs": [skipped]})).annotated("after", "extract");
    assert!(!is_chosen(&[load.clone(), oom_killed()]));
    let runs = json!([{"at": at("09:00"), "result": "failed"}, {"at": at("09:20"), "request": "again", "result": "succeeded"}]);
    assert!(is_chosen(&[load, started(named("extract", json!({"runs": runs})), "09:00", false)]));
}

#[test]
fn a_failed_retry_does_not_hide_the_scheduled_failure_whose_job_it_has_displaced() {
    for (last_success, expected) in [("07:05", true), ("08:05", false)] {
        let mut case = Case::built_in().last_success(last_success).job("08:20", Some(("Failed", "08:25")));
        case.jobs[0]["metadata"]["name"] = "retry".into();
        case.jobs[0]["metadata"]["annotations"] = json!({"cronjob.kubernetes.io/instantiate": "manual"});
        case.cronjob["status"]["lastScheduleTime"] = json!(at("08:00"));
        let run = case.snapshot().unrepaired(as_of("08:30"), &Evidence::default()).unwrap();
        assert_eq!(run.hindrance.is_none(), expected, "{last_success}");
        let model = case.snapshot().last_problem(as_of("08:30"), &Evidence::default()).unwrap();
        assert_eq!(&*model.job.unwrap().key.name, "retry");
    }
}

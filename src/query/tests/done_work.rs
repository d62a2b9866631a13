//! The advice does not repeat work that may have been done, and does not rely on a Job that may never end.

use super::stuck::{count, lines};
use super::*;

fn with_pods(pods: &[(&str, Value)]) -> Evidence {
    let mut evidence = Evidence::default();
    for (job, status) in pods {
        let containers = json!([{"name": "work"}, {"name": "istio-proxy"}]);
        let policy = if status["containerStatuses"][0]["restartCount"].is_null() { "Never" } else { "OnFailure" };
        let pod = json!({"metadata": {"name": "p", "creationTimestamp": at(job)}, "status": status,
            "spec": {"restartPolicy": policy, "containers": containers}});
        let pod = PodAttempt::decode(&pod.to_string(), &Default::default()).unwrap();
        evidence.add_pods(&(*job).into(), vec![pod.into()]);
    }
    evidence
}

fn exited(code: i32, time: &str) -> Value {
    json!({"terminated": {"exitCode": code, "reason": "Error", "startedAt": at(time), "finishedAt": at(time)}})
}

/// The snapshot of `case`, with Volcano Jobs that have these statuses.
fn with_volcano_jobs(mut case: Case, statuses: &[(&str, Value)]) -> CronJobSnapshot {
    let mut jobs = Vec::new();
    for (time, status) in statuses {
        case = case.job(time, None);
        let mut job = case.jobs.pop().unwrap();
        job["status"] = status.clone();
        jobs.push(Arc::new(JobObject::decode(Flavor::Volcano, &job.to_string()).unwrap()));
    }
    CronJobSnapshot { jobs: Some(jobs), ..case.snapshot() }
}

#[test]
fn a_run_whose_sidecar_did_not_end_is_run_again_only_if_its_main_container_has_failed() {
    for (work_code, has_proxy_crashed, is_run_again) in [(0, false, false), (0, true, false), (1, false, true)] {
        let mut case = Case::built_in().job("08:00", Some(("Failed", "08:05")));
        case.jobs[0]["status"]["conditions"][0]["reason"] = "DeadlineExceeded".into();
        let mut proxy = json!({"name": "istio-proxy", "state": {"running": {"startedAt": at("08:01")}}});
        if has_proxy_crashed {
            proxy["lastState"] = exited(1, "08:01");
        }
        let containers = json!([{"name": "work", "state": exited(work_code, "08:00")}, proxy]);
        let evidence = with_pods(&[("08:00", json!({"phase": "Running", "containerStatuses": containers}))]);

        let explanation = case.snapshot().explain(as_of("08:30"), None, &evidence);
        assert_eq!(explanation.run.as_ref().unwrap().cause_kind(), Some("Sidecar"));
        let lines = lines(explanation);
        let found = ["trigger", "may have done its work"].map(|part| count(&lines, part) == 1);
        assert_eq!(found, [is_run_again, !is_run_again], "{lines:#?}");
        let unrepaired = case.snapshot().unrepaired(as_of("08:30"), &evidence).unwrap();
        assert_eq!(unrepaired.hindrance.is_none(), is_run_again);
    }
}

#[test]
fn a_volcano_job_that_has_been_running_or_was_restarted_may_have_done_work() {
    let waiting = json!({"name": "work", "state": {"waiting": {"reason": "ErrImagePull"}}});
    let evidence = with_pods(&[("08:00", json!({"phase": "Pending", "containerStatuses": [waiting]}))]);
    for (retries, earlier_phase, is_run_again) in [(0, "Pending", true), (1, "Pending", false), (0, "Running", false)] {
        let status = json!({"state": {"phase": "Pending"}, "pending": 1, "retryCount": retries,
            "conditions": [{"status": earlier_phase}, {"status": "Pending"}]});
        let snapshot = with_volcano_jobs(Case::built_in().last_success("07:05"), &[("08:00", status)]);
        let lines = lines(snapshot.explain(as_of("08:30"), None, &evidence));
        let found = ["trigger", "may have done part"].map(|part| count(&lines, part) == 1);
        assert_eq!(found, [is_run_again, !is_run_again], "{lines:#?}");
    }
}

#[test]
fn a_crashing_volcano_job_does_not_take_the_place_of_an_earlier_run() {
    let crashing = |restarts: u32| {
        let work = json!({"name": "work", "restartCount": restarts, "lastState": exited(1, "08:02"),
            "state": {"waiting": {"reason": "CrashLoopBackOff"}}});
        json!({"phase": "Running", "containerStatuses": [work]})
    };
    let evidence = with_pods(&[("07:00", crashing(9)), ("08:00", crashing(2))]);
    let running = |time| (time, json!({"state": {"phase": "Running"}, "running": 1}));
    let failed = || Case::run_by(FIELD_MANAGER).history(json!([{"at": at("06:00"), "result": "failed"}]));
    let newest = job_name("c", at("08:00"));
    for jobs in [vec![running("07:00"), running("08:00")], vec![running("08:00")]] {
        let snapshot = with_volcano_jobs(failed(), &jobs);
        let lines = lines(snapshot.explain(as_of("08:03"), Some(at("06:00")), &evidence));
        let found = ["taken its place", "trigger", "nothing ends", &format!("{newest} -n n")];
        assert_eq!(found.map(|part| count(&lines, part)), [0, 0, 0, 1], "{lines:#?}");
        assert!(lines.last().unwrap().contains("may never end"), "{lines:#?}");
    }
    // A launcher often restarts a few times while its workers start.
    let alone = with_volcano_jobs(Case::built_in().last_success("07:05"), &[running("08:00")]);
    assert_eq!(count(&lines(alone.explain(as_of("08:03"), None, &evidence)), "delete job"), 0);
}

#[test]
fn one_restart_of_a_volcano_container_is_not_suspect_after_a_failure_of_another_kind() {
    let work = json!({"name": "work", "restartCount": 1, "lastState": exited(1, "08:02"),
        "state": {"waiting": {"reason": "CrashLoopBackOff"}}});
    let evidence = with_pods(&[("08:00", json!({"phase": "Running", "containerStatuses": [work]}))]);
    for (earlier_cause, is_suspect) in [("Evicted", false), ("Error", true), ("JobFailed", true)] {
        let history = json!({"v": 1, "uid": "u", "runs": [{"at": at("07:00"), "result": "failed", "cause": 0}],
            "causes": [{"kind": earlier_cause}]});
        let case = Case::run_by(FIELD_MANAGER).annotated("history", &history.to_string());
        let snapshot = with_volcano_jobs(case, &[("08:00", json!({"state": {"phase": "Running"}, "running": 1}))]);
        let lines = lines(snapshot.explain(as_of("08:03"), Some(at("07:00")), &evidence));
        let found = ["may never end", "delete job", "taken its place"].map(|part| count(&lines, part) > 0);
        assert_eq!(found, [is_suspect, is_suspect, !is_suspect], "{earlier_cause}: {lines:#?}");
    }
}

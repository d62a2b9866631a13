//! The advice for Jobs that are stuck before their main container has started.

use super::*;
use crate::query::runs::evidence::OutdatedJobs;

/// The Job of 08:00 has a Pod that is not ready.
fn unready() -> Case {
    let mut case = Case::built_in().last_success("07:05").job("08:00", None);
    case.jobs[0]["status"] = json!({"active": 1, "ready": 0});
    case
}

fn config_error(message: &str) -> Evidence {
    let state = json!({"waiting": {"reason": "CreateContainerConfigError", "message": message}});
    pod_in("Pending", "containerStatuses", state)
}

fn with_pod(status: Value) -> Evidence {
    with_pod_of(&json!({}), status)
}

fn with_pod_of(spec: &Value, status: Value) -> Evidence {
    let pod = json!({"metadata": {"name": "p", "creationTimestamp": at("08:00")}, "spec": spec, "status": status});
    let mut evidence = Evidence::default();
    evidence.add_pods(&"08:00".into(), vec![PodAttempt::decode(&pod.to_string(), &Default::default()).unwrap().into()]);
    evidence
}

fn too_large() -> Evidence {
    let condition = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable",
        "message": "0/1 nodes are available: 1 Insufficient cpu."});
    with_pod(json!({"phase": "Pending", "conditions": [condition]}))
}

/// Each piece of advice as a line.
pub(super) fn lines(explanation: Explanation) -> Vec<String> {
    let line = |advice: Advice| match advice.command {
        Some(command) => format!("{}: {command}", advice.text),
        None => advice.text,
    };
    explanation.advice.into_iter().map(line).collect()
}

/// The [`lines`], with `JOB` for the name of the Job of 08:00.
fn advice(case: &Case, now: &str, evidence: &Evidence) -> Vec<String> {
    let lines = lines(case.snapshot().explain(as_of(now), None, evidence));
    lines.into_iter().map(|line| line.replace(&job_name("c", at("08:00")), "JOB")).collect()
}

pub(super) fn count(lines: &[String], part: &str) -> usize {
    lines.iter().filter(|line| line.contains(part)).count()
}

fn container(name: &str, state: &str) -> Value {
    let state = match state {
        "running" => json!({"running": {"startedAt": at("08:00")}}),
        "done" => json!({"terminated": {"exitCode": 0, "startedAt": at("08:00"), "finishedAt": at("08:00")}}),
        reason => json!({"waiting": {"reason": reason}}),
    };
    json!({"name": name, "state": state})
}

#[test]
fn the_remedy_for_a_stuck_job_is_followed_by_what_an_edit_needs() {
    let expected = [
        "Lower the Pod's requests, loosen its node constraints, or add a node that fits.",
        "Inspect the Job: describe job.batch JOB -n n",
        "Job JOB starts by itself once the cluster can run it. An edit of the CronJob does not change this Job.",
        "Only after such an edit, delete the Job: delete job.batch JOB -n n",
        "After the deletion, start the run again, unless a later one has started: trigger c -n n",
    ];
    assert_eq!(advice(&unready(), "08:06", &too_large()), expected);
    // An autoscaler still has time to add a node.
    assert_eq!(advice(&unready(), "08:04", &too_large()), expected[..2]);
}

#[test]
fn a_stuck_run_that_a_user_has_made_up_for_is_not_to_be_started_again() {
    for (end, is_made_up) in [("Complete", true), ("Failed", false)] {
        let mut case = unready().job("08:03", Some((end, "08:04")));
        case.jobs[1]["metadata"]["name"] = "by-hand".into();
        case.jobs[1]["metadata"]["annotations"] = json!({"cronjob.kubernetes.io/instantiate": "manual"});
        let advice = case.snapshot().explain(as_of("08:06"), Some(at("08:00")), &too_large()).advice;
        let triggers = advice.iter().any(|advice| advice.command.as_deref() == Some("trigger c -n n"));
        let names_it = advice.iter().any(|advice| advice.text.contains("run on request: Job by-hand"));
        assert_eq!((names_it, triggers), (is_made_up, !is_made_up), "{advice:#?}");
    }
}

#[test]
fn a_stuck_run_on_request_is_not_to_be_replaced_by_a_plain_trigger() {
    let mut case = unready();
    case.cronjob["status"] = json!({});
    case.cronjob["spec"]["schedule"] = "0 12 * * *".into();
    case.jobs[0]["metadata"]["name"] = "by-hand".into();
    case.jobs[0]["metadata"]["annotations"] = json!({"cronjob.kubernetes.io/instantiate": "manual"});
    let lines = advice(&case, "08:06", &too_large());
    assert_eq!((count(&lines, "repeat the command that requested"), count(&lines, "trigger")), (1, 0), "{lines:#?}");
}

#[test]
fn a_job_gets_that_advice_without_a_cause_and_without_a_pod() {
    let creating = pod_in("Pending", "containerStatuses", json!({"waiting": {"reason": "ContainerCreating"}}));
    for (status, evidence) in [(json!({"active": 1, "ready": 0}), creating), (json!({}), Evidence::default())] {
        let mut case = unready();
        case.jobs[0]["status"] = status;
        let lines = advice(&case, "08:06", &evidence);
        assert_eq!((count(&lines, "starts by itself"), count(&lines, "delete job")), (1, 1), "{lines:#?}");
    }
}

#[test]
fn a_job_whose_init_container_hangs_is_not_said_to_start_by_itself() {
    let status = json!({"phase": "Pending", "initContainerStatuses": [container("wait", "running")],
        "containerStatuses": [container("main", "PodInitializing")]});
    let lines = advice(&unready(), "08:50", &with_pod(status));
    assert_eq!((count(&lines, "Read its logs"), count(&lines, "starts by itself")), (1, 0), "{lines:#?}");
}

#[test]
fn an_obstacle_that_is_out_of_sight_is_named_as_an_earlier_one() {
    let stuck = json!({"at": at("08:00"), "job": job_name("c", at("08:00")), "since": at("08:00"), "cause": 0});
    let causes = json!([{"kind": "ImagePull", "container": "main"}]);
    let history = json!({"v": 1, "uid": "u", "runs": [], "stuck": stuck, "causes": causes});
    let init = json!({"name": "wait", "state": {"running": {"startedAt": at("08:05")}}});
    let status = json!({"phase": "Pending", "initContainerStatuses": [init],
        "containerStatuses": [container("main", "PodInitializing")]});
    let snapshot = unready().annotated("history", &history.to_string()).snapshot();
    let evidence = with_pod(status);
    let summary = snapshot.summary(as_of("08:06"), &evidence);
    assert_eq!((summary.health, summary.cause.as_deref()), (Health::Blocked, Some("ImagePull")));
    let message = summary.message.unwrap();
    assert!(message.starts_with("Container wait is running"), "{message}");
    assert!(message.ends_with("earlier obstacle is gone: The image cannot be pulled"), "{message}");
    let lines = lines(snapshot.explain(as_of("08:06"), None, &evidence));
    assert!(lines[0].starts_with("Check the image's name"), "{lines:#?}");
}

#[test]
fn a_job_whose_earlier_pod_is_gone_may_have_run() {
    let mut case = unready();
    case.jobs[0]["status"]["failed"] = 1.into();
    let lines = advice(&case, "08:06", &too_large());
    let found = ["does not change Job JOB, which may have done part", "delete job", "trigger"];
    assert_eq!(found.map(|part| count(&lines, part)), [1, 1, 0], "{lines:#?}");
}

#[test]
fn a_manual_run_that_is_to_be_deleted_too_makes_up_for_nothing() {
    let mut case = unready().job("08:01", None);
    case.jobs[1]["metadata"]["name"] = "by-hand".into();
    case.jobs[1]["metadata"]["annotations"] = json!({"cronjob.kubernetes.io/instantiate": "manual"});
    case.jobs[1]["status"] = json!({"active": 1, "ready": 0});
    let mut evidence = too_large();
    let pods = evidence.attempts(case.snapshot().job(&job_name("c", at("08:00"))).unwrap()).to_vec();
    evidence.add_pods(&"08:01".into(), pods);
    let lines = advice(&case, "08:10", &evidence);
    let found = ["delete job.batch JOB by-hand", "trigger c", "repeat the command", "has been run on request"];
    assert_eq!(found.map(|part| count(&lines, part)), [1, 1, 1, 0], "{lines:#?}");
}

#[test]
fn a_job_that_has_failed_does_not_get_that_advice() {
    let mut failed = unready();
    failed.jobs[0]["status"]["conditions"] = json!([{"type": "FailureTarget", "status": "True",
        "reason": "DeadlineExceeded", "lastTransitionTime": at("08:01")}]);
    assert_eq!(failed.snapshot().summary(as_of("08:10"), &too_large()).health, Health::Blocked);
    let lines = advice(&failed, "08:10", &too_large());
    assert_eq!((count(&lines, "starts by itself"), count(&lines, "delete job")), (0, 0), "{lines:#?}");
}

#[test]
fn a_job_is_started_again_after_an_init_container_but_never_after_a_main_container_has_run() {
    let (init, stuck) = (|| container("init", "done"), |name| container(name, "ErrImagePull"));
    let mut restarted = stuck("main");
    restarted["lastState"] = container("main", "done")["state"].clone();
    let mut retried_init = init();
    retried_init["restartCount"] = 1.into();
    let cases = [
        (vec![init()], vec![stuck("main")], true),
        (vec![init(), stuck("migrate")], vec![container("main", "PodInitializing")], true),
        (vec![], vec![stuck("main"), container("sql-proxy", "running")], true),
        (vec![init()], vec![stuck("main"), stuck("upload")], true),
        (vec![retried_init], vec![stuck("main")], true),
        (vec![init()], vec![restarted], false),
        (vec![], vec![stuck("main"), container("upload", "running")], false),
        (vec![], vec![container("sync-agent", "running"), stuck("upload")], false),
        (vec![], vec![container("main", "running"), stuck("upload")], false),
        (vec![init()], vec![container("main", "done"), stuck("upload")], false),
        (vec![], vec![container("main", "done"), stuck("sql-proxy")], false),
        (vec![], vec![container("main", "done"), stuck("injected")], false),
    ];
    for (index, (init, main, is_unstarted)) in cases.into_iter().enumerate() {
        let names = |statuses: &[Value]| -> Vec<Value> {
            let own = statuses.iter().filter(|status| status["name"] != "injected");
            own.map(|status| json!({"name": status["name"]})).collect()
        };
        let spec = json!({"template": {"spec": {"initContainers": names(&init), "containers": names(&main)}}});
        let mut case = unready().spec("jobTemplate", json!({"spec": spec}));
        case.jobs[0]["spec"] = spec;
        let status = json!({"phase": "Pending", "initContainerStatuses": init, "containerStatuses": main});
        let mut evidence = with_pod_of(&json!({"initContainers": names(&init), "containers": names(&main)}), status);
        let expected = if is_unstarted { [1, 1, 1, 0] } else { [1, 1, 0, 1] };
        let assert_advice = |evidence: &Evidence, about_edit: &str| {
            let lines = advice(&case, "08:10", evidence);
            let found = [about_edit, "delete job", "trigger c", "may have done part"].map(|part| count(&lines, part));
            assert_eq!(found, expected, "{index}: {lines:#?}");
        };
        assert_advice(&evidence, "An edit of the CronJob does not change");
        let jobs = vec![job_name("c", at("08:00")).into()];
        evidence.outdated_jobs = Some(OutdatedJobs { object: "typo".into(), jobs });
        assert_advice(&evidence, "The CronJob no longer names typo");
    }
}

#[test]
fn a_job_that_blocks_the_next_run_gets_that_advice_and_no_trigger_while_that_run_can_start() {
    let forbid = || unready().spec("concurrencyPolicy", "Forbid");
    for (case, last) in [
        (
            forbid(),
            "Start no other run. The one for Mon 2026-03-02 09:00 UTC is due, and starts by itself after the deletion.",
        ),
        (forbid().spec("startingDeadlineSeconds", 60), "To run it now: trigger c -n n"),
    ] {
        let lines = advice(&case, "09:10", &too_large());
        assert_eq!((count(&lines, "does not change this Job"), count(&lines, "delete job")), (1, 1), "{lines:#?}");
        assert_eq!(lines.last().unwrap(), last);
        assert!(count(&lines, "trigger") <= 1, "{lines:#?}");
    }
}

#[test]
fn one_command_deletes_the_jobs_with_the_same_cause_and_no_others() {
    let mut case = Case::built_in();
    let mut evidence = Evidence::default();
    let states = ["running", "ErrImagePull", "CreateContainerConfigError", "ErrImagePull", "ErrImagePull"];
    for (time, state) in ["04:00", "05:00", "06:00", "07:00", "08:00"].into_iter().zip(states) {
        case = case.job(time, None);
        case.jobs.last_mut().unwrap()["status"] = json!({"active": 1, "ready": 0});
        let pod = json!({"metadata": {"name": "p", "creationTimestamp": at(time)},
            "status": {"phase": "Pending", "containerStatuses": [container("main", state)]}});
        let pod = PodAttempt::decode(&pod.to_string(), &Default::default()).unwrap();
        evidence.add_pods(&time.into(), vec![pod.into()]);
    }
    let jobs = ["05:00", "07:00", "08:00"].map(|time| job_name("c", at(time))).join(" ");
    for time in [None, Some(at("04:00")), Some(at("05:00"))] {
        let lines = lines(case.snapshot().explain(as_of("08:10"), time, &evidence));
        let found = ["does not change these Jobs", &format!("delete job.batch {jobs} -n n"), "delete job", "trigger c"];
        assert_eq!(found.map(|part| count(&lines, part)), [1; 4], "{lines:#?}");
    }
}

#[test]
fn the_remedy_for_a_violation_of_run_as_non_root_is_a_numeric_user() {
    // With long names, the stored message has lost its start.
    let place = format!("(pod: \"{0}_{0}({0})\", container: {0})", "a".repeat(60));
    for (message, is_violation) in [
        ("container has runAsNonRoot and image will run as root", true),
        ("container has runAsNonRoot and image has non-numeric user (app), cannot verify user is non-root", true),
        ("container's runAsUser breaks non-root policy", true),
        ("couldn't find key runAsNonRoot in ConfigMap n/settings", false),
    ] {
        let lines = advice(&unready(), "08:02", &config_error(&format!("{message} {place}")));
        assert_eq!(lines[0].contains("numeric runAsUser"), is_violation, "{lines:#?}");
        assert_eq!(count(&lines, "An edit of the CronJob does not change"), 1, "{lines:#?}");
    }
}

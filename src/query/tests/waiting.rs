//! Tests of the messages and the health of runs that wait: for an upstream CronJob (annotation `after`), for a slot in
//! a pool (annotation `pool`), for the API server, or for a turn at the scheduler. The CronJobs are hourly, and the
//! current time is 09:30.

use super::*;
use crate::model::{Announcement, NotificationKind};

/// A CronJob that this controller runs, with this `history` and a successful run at 08:00.
pub(super) fn named(name: &str, mut history: Value) -> Case {
    let mut case = Case::run_by(FIELD_MANAGER);
    (case.cronjob["metadata"]["name"], case.cronjob["metadata"]["uid"]) = (name.into(), name.into());
    (history["v"], history["uid"]) = (1.into(), name.into());
    history["runs"] = history["runs"].as_array().cloned().unwrap_or_default().into();
    history["runs"].as_array_mut().unwrap().insert(0, json!({"at": at("08:00"), "result": "succeeded"}));
    case.annotated("history", &history.to_string())
}

/// A CronJob whose run of 09:00 waits for `upstream`.
pub(super) fn waiting(name: &str, upstream: &str) -> Case {
    let blocked = json!({"at": at("09:00"), "reason": "Dependency", "after": upstream});
    named(name, json!({"blocked": blocked})).annotated("after", upstream)
}

pub(super) fn started(mut case: Case, time: &str, is_running: bool) -> Case {
    case.cronjob["status"]["lastScheduleTime"] = json!(at(time));
    if is_running {
        let name = job_name(case.cronjob["metadata"]["name"].as_str().unwrap(), at(time));
        case.cronjob["status"]["active"] = json!([{"name": name}]);
        let metadata = json!({"name": name, "uid": name, "creationTimestamp": at(time)});
        case.jobs.push(json!({"metadata": metadata, "status": {"active": 1, "ready": 1}}));
    }
    case
}

pub(super) fn oom_killed() -> Case {
    let causes = json!([{"kind": "OOMKilled", "container": "main"}]);
    let history = json!({"causes": causes, "runs": [{"at": at("09:00"), "result": "failed", "cause": 0}]});
    started(named("extract", history), "09:00", false)
}

/// The snapshot of the first of `cases`, with all of them in its namespace.
pub(super) fn first_of(cases: &[Case]) -> CronJobSnapshot {
    cases[0].snapshot().among(&NamespaceSnapshot::new(cases.iter().map(Case::snapshot), true))
}

fn assessed(snapshot: &CronJobSnapshot) -> crate::health::Assessment {
    Analysis::new(snapshot, as_of("09:30"), &Evidence::default()).assess()
}

fn summary(cases: &[Case]) -> (Health, String) {
    let summary = first_of(cases).summary(as_of("09:30"), &Evidence::default());
    (summary.health, summary.message.unwrap_or_default())
}

#[test]
fn a_chain_is_followed_to_its_root_cause() {
    let snapshot = first_of(&[waiting("load", "clean"), waiting("clean", "extract"), oom_killed()]);
    let Explanation { cron_job, run, advice, .. } = snapshot.explain(as_of("09:30"), None, &Evidence::default());
    let message = cron_job.message.unwrap();
    assert!(message.starts_with("load waits for clean, which waits for extract, which failed: "), "{message}");
    assert!(message.contains("OOM"), "{message}");
    assert_eq!((cron_job.health, cron_job.cause.as_deref()), (Health::Blocked, Some("OOMKilled")));
    assert_eq!(run.unwrap().waits_for, ["clean", "extract"].map(Arc::from));
    assert!(
        advice
            .iter()
            .any(|advice| advice.command.as_ref().is_some_and(|command| command.starts_with("trigger extract")))
    );

    let (evidence, time) = (Evidence::default(), at("09:30"));
    let assessment = assessed(&snapshot);
    let stuck = Announcement::new(NotificationKind::Stuck, crate::model::RunKey::scheduled(at("09:00")), 0, time);
    let notification = snapshot.notifications(as_of("09:30"), &evidence, &assessment)(&stuck);
    assert_eq!((notification.message, notification.cause.as_deref()), (Some(message), Some("OOMKilled")));
}

#[test]
fn a_wait_for_a_running_upstream_is_routine_also_without_a_stored_cause() {
    let running = started(named("extract", json!({})), "09:00", true);
    for load in [waiting("load", "extract"), named("load", json!({})).annotated("after", "extract")] {
        let cases = [load, running.clone()];
        assert_eq!(summary(&cases), (Health::Waiting, "load waits for extract, which is still running".into()));
        assert!(assessed(&first_of(&cases)).stuck.is_none());
    }
    let alone = waiting("load", "extract").snapshot().summary(as_of("09:30"), &Evidence::default());
    assert_eq!(alone.message.as_deref(), Some("The run is waiting for CronJob extract to succeed"));
}

#[test]
fn a_long_chain_is_shortened_and_a_broken_one_is_invalid() {
    let mut chain: Vec<_> = (0..50).map(|index| waiting(&format!("c{index}"), &format!("c{}", index + 1))).collect();
    assert!(summary(&chain[49..]).1.contains("CronJob c50 does not exist"));
    chain.push(named("c50", json!({})).spec("suspend", true));
    let expected =
        "c0 waits for c1, which waits for c2, and through 47 more for c50, which is suspended: spec.suspend is true";
    assert_eq!(summary(&chain), (Health::Blocked, expected.into()));
    let (health, message) = summary(&[waiting("a", "b"), waiting("b", "a")]);
    assert!(health == Health::Invalid && message.contains("a after b after a"), "{message}");
}

#[test]
fn a_skipped_run_names_the_run_that_it_waited_for() {
    let skip = json!({"at": at("09:00"), "result": "skipped", "reason": "Superseded",
        "waited": "Dependency", "after": "extract"});
    let (health, message) =
        summary(&[named("load", json!({"runs": [skip]})).annotated("after", "extract"), oom_killed()]);
    assert!(health == Health::Missed && message.starts_with("load waited for extract, which failed: "), "{message}");
}

#[test]
fn a_wait_for_a_pool_shows_the_queue_position_and_is_blocked_only_by_stuck_jobs() {
    let waiter = |name, since| {
        let history = json!({"blocked": {"at": at("09:00"), "reason": "Pool"}, "queued": at(since)});
        named(name, history).annotated("pool", "db=2")
    };
    let job = job_name("a", at("09:00"));
    let cases = |history| {
        [
            waiter("b", "09:02"),
            waiter("c", "09:01"),
            started(named("a", history), "09:00", true).annotated("pool", "db"),
        ]
    };
    let expected = format!("b waits for a slot in pool db (limit 1, place 2 of 2 in the queue), held by Job {job}");
    assert_eq!(summary(&cases(json!({}))), (Health::Waiting, expected));
    let stuck = json!({"stuck": {"at": at("09:00"), "job": job, "cause": 0}, "causes": [{"kind": "ImagePull"}]});
    let (health, message) = summary(&cases(stuck));
    assert!(health == Health::Blocked && message.contains("is stuck"), "{message}");
}

#[test]
fn a_run_that_waits_for_the_api_server_is_blocked_and_one_skipped_for_that_is_missed() {
    let waiting = named("load", json!({"blocked": {"at": at("09:00"), "reason": "Backlog"}}));
    let (health, message) = summary(&[waiting]);
    assert!(health == Health::Blocked && message.contains("is waiting for the API server"), "{health}: {message}");
    let skip = json!({"at": at("09:00"), "result": "skipped", "reason": "Superseded", "waited": "Backlog"});
    let (health, message) = summary(&[named("load", json!({"runs": [skip]}))]);
    assert!(health == Health::Missed && message.contains("was waiting for the API server"), "{health}: {message}");
}

/// A CronJob whose Job of 09:00 has no status yet.
fn with_unstarted_job(mut case: Case) -> Case {
    case = case.job("09:00", None);
    case.cronjob["status"]["lastScheduleTime"] = json!(at("09:00"));
    case.jobs.last_mut().unwrap()["status"] = json!({});
    case
}

#[test]
fn a_job_in_our_job_controllers_queue_is_waiting_and_any_other_without_a_pod_is_stuck() {
    let health = |case: &Case, now: &str, jobs_run_by_us: Option<&[&str]>| {
        let jobs_run_by_us = jobs_run_by_us.map(|uids| uids.iter().map(|uid| (*uid).into()).collect());
        let evidence = Evidence { jobs_run_by_us, ..Evidence::default() };
        case.snapshot().summary(as_of(now), &evidence).health
    };
    let ours = with_unstarted_job(Case::ours().spec("schedule", "0 8,9 * * *").annotated("max-duration", "2m"));
    let Explanation { run, advice, .. } = ours.explain("09:30", "09:00");
    assert!(matches!(&advice[..], [only] if only.text.starts_with("Wait for its turn")), "{advice:?}");
    assert_eq!(run.unwrap().reason.as_deref(), Some("Queued"));
    assert_eq!(health(&ours, "09:30", None), Health::Waiting);
    assert_eq!(health(&ours, "09:30", Some(&["09:00"])), Health::Waiting);
    assert_eq!(health(&ours, "10:00", Some(&["09:00"])), Health::Blocked);
    assert_eq!(health(&ours, "09:05", Some(&[])), Health::Blocked);
    assert_eq!(health(&with_unstarted_job(Case::built_in()), "09:05", None), Health::Blocked);

    let mut started = ours;
    started.jobs.last_mut().unwrap()["status"] = json!({"startTime": at("09:01")});
    assert_eq!(health(&started, "09:06", None), Health::Blocked);
}

/// The message of the run of 09:00, whose Job has this `status`, if these `pods` have been read.
fn message_of_job(status: Value, pods: Option<&[Value]>) -> String {
    let mut case = with_unstarted_job(Case::ours().spec("schedule", "0 8,9 * * *"));
    case.jobs.last_mut().unwrap()["status"] = status;
    let mut evidence = Evidence::default();
    if let Some(pods) = pods {
        let decode = |pod: &Value| PodAttempt::decode(&pod.to_string(), &Default::default()).unwrap().into();
        evidence.add_pods(&"09:00".into(), pods.iter().map(decode).collect());
    }
    case.snapshot().explain(as_of("09:02"), Some(at("09:00")), &evidence).run.unwrap().message.unwrap()
}

#[test]
fn a_job_without_a_status_is_said_to_lack_a_pod_only_if_its_pods_show_that() {
    assert_eq!(message_of_job(json!({}), None), job_queue::FOR_TURN_OR_STATUS);
    assert_eq!(message_of_job(json!({}), Some(&[])), job_queue::FOR_TURN);
}

#[test]
fn a_success_that_the_status_of_the_job_lacks_is_not_described_as_a_pod_that_is_unready() {
    let metadata = json!({"name": "p", "finalizers": ["batch.kubernetes.io/job-tracking"]});
    let pods =
        [json!({"metadata": metadata, "spec": {"containers": [{"name": "c"}]}, "status": {"phase": "Succeeded"}})];
    for status in [json!({}), json!({"startTime": at("09:00"), "active": 1, "ready": 0})] {
        let message = message_of_job(status, Some(&pods));
        assert_eq!(message, "Its Pod has succeeded, and the Job's status does not show that yet");
    }
}

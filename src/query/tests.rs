//! Tests of the queries on CronJobs and Jobs that are written as JSON: their health, the inferred runs, explanations
//! and advice. Times without a date are on 2026-03-02, in UTC.

mod backfills;
mod done_work;
mod late_runs;
mod make_up;
mod periods;
mod recordings;
mod recoveries;
mod reruns;
mod stuck;
mod waiting;
mod zone_data;

use std::sync::Arc;

use chrono::TimeDelta;
use serde_json::{Value, json};

use super::*;
use crate::client::FIELD_MANAGER;
use crate::diagnosis::{PodAttempt, StoredEvent};
use crate::model::{Flavor, JobObject, WallTime, job_name, unix_minutes};
use crate::schedule::Zone;

fn at(time: &str) -> WallTime {
    format!("2026-03-02T{time}:00Z").parse().unwrap()
}

fn as_of(time: &str) -> AsOf {
    AsOf { now: at(time), local: Zone::UTC }
}

/// An hourly CronJob that last started a run at 08:00, and its Jobs.
#[derive(Clone)]
struct Case {
    cronjob: Value,
    jobs: Vec<Value>,
}

impl Case {
    /// The field `manager` of the status shows which controller runs the CronJob.
    fn run_by(manager: &str) -> Self {
        let managers = json!([{"manager": manager, "fieldsV1": {"f:status": {"f:lastScheduleTime": {}}}}]);
        let cronjob = json!({
            "metadata": {"namespace": "n", "name": "c", "uid": "u", "creationTimestamp": at("00:30"),
                "managedFields": managers},
            "spec": {"schedule": "0 * * * *"},
            "status": {"lastScheduleTime": at("08:00")},
        });
        Self { cronjob, jobs: Vec::new() }
    }

    fn built_in() -> Self {
        Self::run_by("kube-controller-manager")
    }

    fn ours() -> Self {
        Self::run_by("cronjob-controller").job("08:00", Some(("Complete", "08:05")))
    }

    fn spec(mut self, field: &str, value: impl Into<Value>) -> Self {
        self.cronjob["spec"][field] = value.into();
        self
    }

    fn annotated(mut self, key: &str, value: &str) -> Self {
        self.cronjob["metadata"]["annotations"][format!("cronjob-controller.dev/{key}")] = value.into();
        self
    }

    fn last_success(mut self, time: &str) -> Self {
        self.cronjob["status"]["lastSuccessfulTime"] = json!(at(time));
        self
    }

    fn history(self, runs: Value) -> Self {
        self.annotated("history", &json!({"v": 1, "uid": "u", "runs": runs}).to_string())
    }

    /// Adds the Job of a scheduled time. `end` has its final condition and the time of that, unless it is still
    /// running.
    fn job(mut self, time: &str, end: Option<(&str, &str)>) -> Self {
        let name = job_name("c", at(time));
        let status = end.map(|(kind, end)| {
            json!({"completionTime": at(end), "conditions": [{"type": kind, "status": "True", "message": "Gave up"}]})
        });
        let status = status.unwrap_or(json!({"active": 1, "ready": 1}));
        if end.is_none() {
            self.cronjob["status"]["active"] = json!([{"name": name}]);
        }
        self.jobs
            .push(json!({"metadata": {"name": name, "uid": time, "creationTimestamp": at(time)}, "status": status}));
        self
    }

    fn snapshot(&self) -> CronJobSnapshot {
        let job = |job: &Value| Arc::new(JobObject::decode(Flavor::Kubernetes, &job.to_string()).unwrap());
        let cronjob = Arc::new(CronJobRecord::decode(Flavor::Kubernetes, &self.cronjob.to_string()).unwrap());
        CronJobSnapshot {
            cronjob,
            jobs: Some(self.jobs.iter().map(job).collect()),
            calendar: None,
            leader: None,
            neighbours: None,
        }
    }

    fn runs(&self, now: &str, evidence: &Evidence) -> Vec<String> {
        self.snapshot().runs(as_of(now), evidence).iter().map(line).collect()
    }

    fn explain(&self, now: &str, time: &str) -> Explanation {
        self.snapshot().explain(as_of(now), Some(at(time)), &Evidence::default())
    }
}

/// A run as its time, count, outcome, reason and source.
fn line(run: &Run) -> String {
    let reason = run.reason.as_deref().unwrap_or("-");
    format!("{} x{} {} {reason} {}", run.scheduled_time.format("%R"), run.count, run.outcome, run.source)
}

fn skipped(first: &str, last: &str, reason: &str) -> Value {
    json!({"at": at(first), "to": at(last), "count": (at(last) - at(first)).num_hours() + 1,
        "result": "skipped", "reason": reason})
}

#[test]
fn health_follows_from_the_newest_runs_and_the_configuration() {
    let succeeded = || Case::built_in().job("08:00", Some(("Complete", "08:05")));
    let forbid = || Case::built_in().last_success("06:05").spec("concurrencyPolicy", "Forbid").job("08:00", None);
    let with_status = |status: Value| {
        let mut case = forbid();
        case.jobs[0]["status"] = status;
        case
    };
    let replacing = || Case::built_in().spec("concurrencyPolicy", "Replace").job("08:00", None);
    let piling = || Case::built_in().job("06:00", None).job("07:00", None).job("08:00", None);
    let cases = [
        (with_status(json!({"active": 1, "ready": 0})), "08:01", Health::Healthy),
        (with_status(json!({"active": 1, "ready": 0})), "08:03", Health::Unknown),
        (with_status(json!({"active": 1, "ready": 0})), "08:06", Health::Unknown),
        (with_status(json!({"failed": 2})), "08:06", Health::Healthy),
        (Case::built_in().last_success("06:05").job("07:00", None).job("08:00", None), "08:30", Health::Healthy),
        (piling(), "08:30", Health::Blocked),
        (piling().job("03:00", Some(("Complete", "05:40"))), "08:30", Health::Healthy),
        (with_status(json!({})), "08:06", Health::Blocked),
        (with_status(json!({"conditions": [{"type": "Suspended", "status": "True"}]})), "08:30", Health::Healthy),
        (replacing(), "08:30", Health::Failing),
        (replacing().job("07:00", Some(("Complete", "07:05"))), "08:30", Health::Healthy),
        (succeeded(), "09:01", Health::Healthy),
        (succeeded(), "09:02", Health::Overdue),
        (succeeded().spec("schedule", "* * * * *"), "09:00", Health::Overdue),
        (succeeded().spec("startingDeadlineSeconds", 60), "09:30", Health::Missed),
        (succeeded().spec("startingDeadlineSeconds", 0), "08:30", Health::Invalid),
        (succeeded().spec("schedule", "0 0 30 2 *"), "08:30", Health::Healthy),
        (succeeded().spec("timeZone", "Mars/Base"), "08:30", Health::Invalid),
        (succeeded().spec("suspend", true), "12:30", Health::Suspended),
        (succeeded().annotated("pause-until", "2027-01-01"), "08:30", Health::Healthy),
        (succeeded().job("07:00", Some(("Failed", "07:05"))), "08:30", Health::Healthy),
        (forbid().job("07:00", Some(("Failed", "07:05"))), "08:30", Health::Failing),
        (forbid(), "08:30", Health::Healthy),
        (forbid(), "09:30", Health::Blocked),
        (forbid().spec("startingDeadlineSeconds", 60), "09:30", Health::Blocked),
        (Case::built_in(), "08:30", Health::Failing),
        (Case::ours().annotated("pause-until", "2027-01-01"), "12:30", Health::Paused),
        (Case::ours().annotated("exclude", "Mon"), "12:30", Health::Healthy),
        (Case::ours().annotated("jitter", "soon"), "08:30", Health::Invalid),
        (Case::ours().spec("startingDeadlineSeconds", 60), "09:30", Health::Overdue),
        (Case::ours().history(json!([skipped("09:00", "10:00", "Deadline")])), "10:30", Health::Missed),
        (Case::ours().history(json!([skipped("09:00", "10:00", "Paused")])), "10:30", Health::Healthy),
    ];
    for (index, (case, now, health)) in cases.into_iter().enumerate() {
        let summary = case.snapshot().summary(as_of(now), &Evidence::default());
        assert_eq!(
            (summary.health, summary.message.is_none()),
            (health, health == Health::Healthy),
            "{index}: {summary:?}"
        );
    }
}

#[test]
fn without_a_history_skips_are_inferred_only_where_a_job_proves_them() {
    let case = Case::built_in()
        .spec("concurrencyPolicy", "Forbid")
        .job("02:00", Some(("Complete", "05:30")))
        .job("08:00", None);
    let expected = [
        "11:00 x1 Waiting Forbid inferred",
        "09:00 x2 Skipped Forbid inferred",
        "08:00 x1 Running - job",
        "05:00 x3 Unknown - inferred",
        "03:00 x2 Skipped Forbid inferred",
        "02:00 x1 Succeeded - job",
    ];
    assert_eq!(case.runs("11:30", &Evidence::default()), expected);
    assert_eq!(line(&case.spec("suspend", true).explain("11:30", "01:00").run.unwrap()), "01:00 x1 Unknown - inferred");
}

#[test]
fn a_schedule_edit_is_suggested_only_for_a_miss_without_a_known_cause() {
    let suggests_edit = |case: Case| {
        let explanation = case.spec("startingDeadlineSeconds", 60).explain("09:30", "09:00");
        assert_eq!(explanation.cron_job.health, Health::Missed);
        explanation.advice.iter().any(|advice| advice.text.contains("schedule was edited"))
    };
    assert!(suggests_edit(Case::built_in().job("08:00", Some(("Complete", "08:05")))));
    let overran = Case::built_in().spec("concurrencyPolicy", "Forbid").job("08:00", Some(("Complete", "09:10")));
    assert!(!suggests_edit(overran));
}

#[test]
fn the_advice_to_raise_a_deadline_warns_that_it_can_repeat_a_triggered_run() {
    let missed = skipped("09:00", "09:00", "Deadline");
    let triggered = json!({"at": at("09:10"), "request": "again", "job": "again", "result": "succeeded"});
    let cases = [(json!([missed]), "To run it now"), (json!([missed, triggered]), "It has been run on request:")];
    for (runs, last_advice) in cases {
        let explanation = Case::ours().spec("startingDeadlineSeconds", 60).history(runs).explain("09:30", "09:00");
        let raise = explanation.advice.iter().find(|advice| advice.text.starts_with("Raise the starting deadline"));
        let text = &raise.unwrap().text;
        assert!(text.contains("can also start this run, even after a trigger"), "{text}");
        assert!(explanation.advice.last().unwrap().text.starts_with(last_advice), "{:?}", explanation.advice);
    }
}

#[test]
fn events_are_read_for_an_observed_run_that_could_have_started() {
    let idle = || Case::built_in().job("08:00", Some(("Complete", "08:05")));
    let cases = [
        (idle(), "09:01", true),
        (idle(), "08:59", false),
        (idle().spec("suspend", true), "09:01", false),
        (Case::built_in().spec("concurrencyPolicy", "Forbid").job("08:00", None), "09:01", false),
        (Case::ours(), "09:01", false),
    ];
    for (index, (case, now, expected)) in cases.into_iter().enumerate() {
        assert_eq!(case.snapshot().needs_evidence(as_of(now)), expected, "{index}");
    }
}

#[test]
fn the_controller_that_wrote_last_is_in_charge_unless_the_cronjob_was_released() {
    for (ours, expected) in [("07:00", RunBy::Other), ("08:10", RunBy::Ours)] {
        let mut case = Case::built_in().history(json!([]));
        let managers = case.cronjob["metadata"]["managedFields"].as_array_mut().unwrap();
        managers[0]["time"] = json!(at("08:00"));
        managers.push(json!({"manager": FIELD_MANAGER, "time": at(ours), "fieldsV1": {}}));
        assert_eq!(case.snapshot().cronjob.controller, expected);
    }
    let released = Case::ours().annotated("history", r#"{"v":1,"uid":"u","marked":true,"runs":[]}"#);
    assert_eq!(
        released.annotated("pause-until", "2027-01-01").snapshot().starts(as_of("08:30")).next(),
        Some(at("09:00"))
    );
}

#[test]
fn the_success_of_a_manual_run_is_not_credited_to_a_deleted_job() {
    let mut case = Case::built_in().job("08:20", Some(("Complete", "08:25")));
    case.jobs[0]["metadata"]["name"] = "c-20260302".into();
    case.cronjob["status"]["lastSuccessfulTime"] = json!(at("08:25"));
    assert_eq!(case.runs("08:30", &Evidence::default()), ["08:20 x1 Succeeded - job", "08:00 x1 Unknown - inferred"]);
}

#[test]
fn an_event_explains_only_the_scheduled_times_that_it_covers() {
    let event = |reason: &str, message: &str, time: &str| {
        let event =
            json!({"involvedObject": {"uid": "u"}, "reason": reason, "message": message, "firstTimestamp": at(time)});
        Arc::new(StoredEvent::decode(&event.to_string(), &Default::default()).unwrap())
    };
    let events = vec![
        event("FailedCreate", "exceeded quota", "10:00"),
        event("MissSchedule", "Missed scheduled time to start a job: Mon, 02 Mar 2026 09:00:00 +0000", "09:20"),
        event(
            "SawCompletedJob",
            &format!("Saw completed job: {}, condition: Failed", job_name("c", at("08:00"))),
            "08:05",
        ),
    ];
    let mut evidence = Evidence::default();
    evidence.add_events(events);
    assert_eq!(
        Case::built_in().runs("11:30", &evidence),
        [
            "11:00 x1 Waiting - inferred",
            "10:00 x1 Skipped CreateFailed event",
            "09:00 x1 Skipped Deadline event",
            "08:00 x1 Failed - event"
        ]
    );
}

#[test]
fn a_time_selects_its_run_or_the_nearest_with_a_note() {
    let case = Case::ours().history(json!([skipped("03:00", "07:00", "Superseded")]));
    for (time, expected, note) in [
        ("05:00", "05:00 x1 Skipped Superseded history", "none"),
        ("05:40", "06:00 x1 Skipped Superseded history", "The schedule does not include"),
        ("08:45", "08:00 x1 Succeeded - job", "The schedule does not include"),
        ("00:00", "01:00 x1 Unknown - inferred", "The CronJob was not created"),
        ("12:00", "12:00 x1 Upcoming - inferred", "none"),
    ] {
        let explanation = case.explain("08:50", time);
        assert_eq!(line(&explanation.run.unwrap()), expected);
        let first_note = explanation.notes.first().map_or("none", String::as_str);
        assert!(first_note.starts_with(note), "{time}: {:?}", explanation.notes);
    }
    let explain = |period| case.snapshot().explain_within(as_of("08:50"), period, &Evidence::default());
    assert_eq!(explain(Some((at("00:00"), at("23:59")))).run.unwrap().scheduled_time, at("07:00"));
    assert_eq!(line(&explain(None).last_problem.unwrap()), "03:00 x5 Skipped Superseded history");
}

#[test]
fn a_time_in_a_daylight_saving_gap_is_explained() {
    let snapshot = Case::ours().spec("schedule", "30 2 * * *").spec("timeZone", "Europe/Berlin").snapshot();
    let notes = snapshot.explain(as_of("09:00"), "2026-03-29T01:30:00Z".parse().ok(), &Evidence::default()).notes;
    assert!(notes[0].contains("The clocks go forward to Sun 2026-03-29 03:00 +02:00"), "{notes:?}");
}

/// A Pod of the Job of 08:00, with one container in `state`.
fn pod_in(phase: &str, containers: &str, state: Value) -> Evidence {
    let pod = json!({
        "metadata": {"name": "p", "creationTimestamp": at("08:00")},
        "status": {"phase": phase, containers: [{"name": "main", "state": state}]},
    });
    let mut evidence = Evidence::default();
    evidence.add_pods(&"08:00".into(), vec![PodAttempt::decode(&pod.to_string(), &Default::default()).unwrap().into()]);
    evidence
}

#[test]
fn a_pod_says_why_its_job_failed_and_logs_are_suggested_only_while_it_exists() {
    let state = json!({"terminated": {"exitCode": 137, "reason": "OOMKilled", "startedAt": at("08:01")}});
    let causes = json!({"v": 1, "uid": "u", "causes": [{"kind": "OOMKilled", "container": "main"}],
        "runs": [{"at": at("08:00"), "result": "failed", "start": 60, "cause": 0}]});
    let failed = Case::built_in().job("08:00", Some(("Failed", "08:05")));
    let stored = failed.clone().annotated("history", &causes.to_string());
    for (case, evidence, has_logs) in
        [(failed, pod_in("Failed", "containerStatuses", state), true), (stored, Evidence::default(), false)]
    {
        let Explanation { run, advice, cron_job, .. } = case.snapshot().explain(as_of("08:30"), None, &evidence);
        let run = run.unwrap();
        assert_eq!((run.message.as_deref(), run.start_seconds), (Some("Container main was OOM-killed"), Some(60)));
        assert_eq!((cron_job.health, cron_job.cause.as_deref()), (Health::Failing, Some("OOMKilled")));
        assert_eq!(
            advice.iter().filter_map(|advice| advice.command.as_ref()).any(|command| command.starts_with("logs")),
            has_logs
        );
    }
}

#[test]
fn a_pod_that_cannot_start_is_blocked_within_a_minute_and_a_working_init_container_is_not() {
    let mut case = Case::built_in().last_success("07:05").job("08:00", None);
    case.jobs[0]["status"] = json!({"active": 1, "ready": 0});
    let waiting = |reason: &str| pod_in("Pending", "containerStatuses", json!({"waiting": {"reason": reason}}));
    let init = pod_in("Pending", "initContainerStatuses", json!({"running": {"startedAt": at("08:00")}}));
    for (evidence, now, expected) in [
        (waiting("ErrImagePull"), "08:00", (Health::Healthy, None)),
        (waiting("ErrImagePull"), "08:01", (Health::Blocked, Some("ImagePull"))),
        (waiting("ContainerCreating"), "08:04", (Health::Healthy, None)),
        (waiting("ContainerCreating"), "08:06", (Health::Blocked, None)),
        (init, "08:50", (Health::Healthy, None)),
    ] {
        let summary = case.snapshot().summary(as_of(now), &evidence);
        assert_eq!((summary.health, summary.cause.as_deref()), expected, "{summary:?}");
    }
}

#[test]
fn the_advice_names_an_older_job_that_is_stuck() {
    let mut case = Case::built_in().job("08:00", None).job("09:00", Some(("Complete", "09:05")));
    case.cronjob["status"]["lastScheduleTime"] = json!(at("09:00"));
    case.jobs[0]["status"] = json!({"active": 1, "ready": 0});
    let evidence = pod_in("Pending", "containerStatuses", json!({"waiting": {"reason": "ErrImagePull"}}));
    let Explanation { run, advice, .. } = case.snapshot().explain(as_of("09:30"), None, &evidence);
    assert_eq!(run.unwrap().outcome, RunOutcome::Succeeded);
    assert!(advice[0].text.contains("imagePullSecrets"));
    assert_eq!(advice[2].command, Some(format!("delete job.batch {} -n n", job_name("c", at("08:00")))));
    assert!(advice[3].text.starts_with("A later run has taken its place") && advice.len() == 4, "{advice:#?}");
}

#[test]
fn text_from_the_history_never_reaches_a_suggested_command() {
    for reason in ["Forbid", "NameTaken"] {
        let mut entry = skipped("09:00", "09:00", reason);
        entry["job"] = "x; reboot".into();
        let advice =
            Case::ours().spec("startingDeadlineSeconds", 60).history(json!([entry])).explain("09:30", "09:00").advice;
        let advice: String = advice.into_iter().filter_map(|advice| advice.command).collect();
        assert!(advice.contains("trigger c -n n") && !advice.contains("reboot"), "{advice}");
    }
}

#[test]
fn years_without_a_run_are_one_range() {
    let snapshot = Case::ours().spec("schedule", "* * * * *").spec("suspend", true).snapshot();
    let now = at("08:00") + TimeDelta::days(3650);
    let runs = snapshot.runs(AsOf { now, local: Zone::UTC }, &Evidence::default());
    assert_eq!(
        (runs.len(), runs[1].count_is_lower_bound, runs[1].through),
        (3, true, Some(now - TimeDelta::minutes(1)))
    );
}

#[test]
fn starts_per_minute_equal_the_sum_of_each_cronjobs_starts() {
    let mut snapshots = Vec::new();
    for schedule in ["* * * * *", "*/7 * * * *", "0 8,9 * * *", "@every 90s", "@every 20s"] {
        for (key, value) in
            [("jitter", "50m"), ("jitter", "30s"), ("exclude", "10:00..12:00"), ("dst", "once"), ("dst", "?")]
        {
            for name in ["a", "b", "c", "d"] {
                let mut case = Case::ours().spec("schedule", schedule).annotated(key, value);
                case.cronjob["metadata"]["name"] = name.into();
                snapshots.push(case.snapshot());
            }
        }
    }
    let (as_of, mut expected) = (AsOf { now: at("09:10") + TimeDelta::seconds(15), local: Zone::UTC }, vec![0; 1440]);
    for snapshot in &snapshots {
        let minutes = snapshot.starts(as_of).map(|at| (unix_minutes(at) - unix_minutes(as_of.now)) as usize);
        minutes.take_while(|minute| *minute < 1440).for_each(|minute| expected[minute] += 1);
    }
    assert!(!expected.contains(&0));
    assert_eq!(starts_per_minute(&snapshots, as_of, 1440), expected);
}

#[test]
fn an_overdue_run_of_ours_points_to_slow_requests() {
    for (case, is_ours) in [(Case::ours(), true), (Case::built_in(), false)] {
        let Explanation { run, advice, .. } = case.explain("09:02", "09:00");
        assert_eq!(run.unwrap().message.unwrap().contains("the request may be queued"), is_ours);
        assert_eq!(advice.iter().any(|advice| advice.text.contains("admission webhooks")), is_ours);
    }
}

#[test]
fn deleting_a_job_is_advised_only_once_it_seems_to_hang() {
    let case = Case::built_in().spec("schedule", "*/10 * * * *").spec("concurrencyPolicy", "Forbid").job("08:00", None);
    for (now, seems_to_hang) in [("08:15", false), ("09:15", true)] {
        let advice = case.snapshot().explain(as_of(now), None, &Evidence::default()).advice;
        let deletes =
            advice.iter().any(|advice| advice.command.as_ref().is_some_and(|command| command.starts_with("delete")));
        assert_eq!(deletes, seems_to_hang, "{advice:?}");
    }
}

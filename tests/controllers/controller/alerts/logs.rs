//! The line from a failed container's log, with `--read-logs`.

use cronjob_controller::sandbox::call::Subresource;
use cronjob_controller::sandbox::faults::Action;

use super::*;
use crate::controller::causes::{create_pod, set_pod};

pub(super) const LINE: &str = "java.io.IOException: No space left on device";
pub(super) const LOG: &str = include_str!("../../../fixtures/logs/java.log");

pub(super) fn exited(code: i32, time: &str) -> Value {
    let reason = if code == 0 { "Completed" } else { "Error" };
    json!({"terminated": {"exitCode": code, "reason": reason, "startedAt": today("08:00:03"), "finishedAt": today(time)}})
}

pub(super) fn on_log_reads(fault: Fault) -> Fault {
    fault.on(Verb::Get).resource("", "pods").subresource(Subresource::Log)
}

impl Scene {
    /// The Pod of the run of 08:00 is running, and has written `LOG`.
    pub(super) async fn reading_logs(mode: Mode, api: Api, keep_output: Option<&str>) -> Self {
        let mut cronjob = api.cronjob("*/30 * * * *", "1h", json!({"concurrencyPolicy": "Forbid"}));
        if let Some(value) = keep_output {
            cronjob = annotated(cronjob, "keep-output", value);
        }
        let mut scene = Self::without_jobs(mode, api, cronjob).await;
        scene.world.options.read_logs = true;
        scene.restart(config(&TYPES)).await;
        scene.until("08:00:05").await;
        create_pod(&scene.world, api, "Running", json!({"running": {"startedAt": today("08:00:03")}})).await;
        scene.world.sandbox.set_log("default", "p", "main", LOG);
        scene
    }

    /// The Job has failed at 08:00:11.
    pub(super) async fn fail_container(&self) {
        self.until("08:00:10").await;
        set_pod(&self.world, "Failed", exited(1, "08:00:10")).await;
        self.fail_job("08:00:11").await;
    }

    /// As under `OnFailure`, the container waits for its next start.
    pub(super) async fn crash(&self, time: &str, restarts: u32) {
        self.until(time).await;
        let container = json!({"name": "main", "image": "report:v9", "imageID": "", "ready": false,
            "restartCount": restarts, "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": exited(1, time)});
        let status = json!({"status": {"phase": "Running", "containerStatuses": [container]}});
        self.world.request(Method::PATCH, "/api/v1/namespaces/default/pods/p/status", &status).await.unwrap();
    }

    pub(super) fn log_reads(&self) -> u64 {
        self.world.sandbox.requests().sum(|key| key.subresource == Subresource::Log)
    }

    /// The types of the receivers that got `text`.
    pub(super) fn receivers_of(&self, text: &str) -> Vec<&'static str> {
        let got_text = |receiver: &&str| self.requests(receiver).iter().any(|request| request.body.contains(text));
        TYPES.into_iter().filter(got_text).collect()
    }

    pub(super) fn stores(&self, text: &str) -> bool {
        self.api.history(&self.world).to_string().contains(text)
    }
}

#[tokio::test(start_paused = true)]
async fn one_read_brings_the_exception_to_every_receiver_and_only_keep_output_stores_it() {
    for ((mode, api), keep_output) in every_setting().flat_map(|setting| [(setting, None), (setting, Some("true"))]) {
        let scene = Scene::reading_logs(mode, api, keep_output).await;
        scene.fail_container().await;
        scene.until("08:00:12").await;
        assert_eq!(scene.receivers_of(LINE), TYPES, "{mode:?} {}", api.group);
        scene.expect("08:10:00", "Failing").await;
        assert_eq!((scene.log_reads(), scene.chat()), (1, vec!["failed".to_owned()]));
        assert!(scene.firing()[0].to_string().contains(LINE));
        assert_eq!(scene.stores(LINE), keep_output.is_some());
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_line_outlasts_a_job_that_is_deleted_as_it_fails() {
    for (mode, api) in every_setting() {
        let scene = Scene::reading_logs(mode, api, None).await;
        scene.fail_container().await;
        scene.delete_pod().await;
        scene.world.delete(api.jobs(), "default", &scene.world.job_names(api.jobs(), "c").await[0]).await;
        scene.expect("08:05:00", "Failing").await;
        assert_eq!(scene.receivers_of(LINE), TYPES, "{mode:?} {}", api.group);
        assert!(scene.firing()[0].to_string().contains(LINE));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn under_on_failure_the_line_outlasts_the_pod_that_the_job_controller_deletes() {
    for mode in MODES {
        let scene = Scene::reading_logs(mode, BATCH, None).await;
        scene.crash("08:00:10", 1).await;
        scene.until("08:00:20").await;
        scene.delete_pod().await;
        scene.fail_job("08:00:20").await;
        scene.expect("08:01:00", "Failing").await;
        assert_eq!((scene.receivers_of(LINE), scene.log_reads()), (TYPES.to_vec(), 1));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_succeeds_costs_no_read() {
    for mode in MODES {
        let scene = Scene::reading_logs(mode, BATCH, Some("true")).await;
        set_pod(&scene.world, "Succeeded", exited(0, "08:00:05")).await;
        scene.world.finish("default", &scene.world.job_names(BATCH.jobs(), "c").await[0], "Complete").await;
        scene.expect("08:01:00", "Healthy").await;
        assert_eq!(scene.log_reads(), 0);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn keep_output_false_keeps_the_log_and_the_termination_message_from_every_receiver() {
    for (value, is_sent) in [("false", false), ("flase", false), ("true", true)] {
        let scene = Scene::reading_logs(Mode::Observed, BATCH, Some(value)).await;
        let mut state = exited(1, "08:00:05");
        state["terminated"]["message"] = LOG.into();
        set_pod(&scene.world, "Failed", state).await;
        scene.fail_job("08:00:07").await;
        scene.expect("08:01:00", "Failing").await;
        assert_eq!(scene.receivers_of("exited with code 1"), TYPES);
        assert_eq!((!scene.receivers_of(LINE).is_empty(), scene.stores(LINE)), (is_sent, is_sent), "{value}");
        assert!(is_sent || scene.log_reads() == 0);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn removing_keep_output_removes_the_line_from_a_stuck_run() {
    for mode in MODES {
        let scene = Scene::reading_logs(mode, BATCH, Some("true")).await;
        for (restarts, time) in (1..).zip(["08:00:10", "08:01:00", "08:03:00", "08:06:00"]) {
            scene.crash(time, restarts).await;
        }
        scene.expect("08:32:00", "Blocked").await;
        assert!(scene.receivers_of(LINE).contains(&"slack"));
        assert!(scene.stores(LINE), "{mode:?} {}", BATCH.history(&scene.world));
        BATCH.annotate(&scene.world, json!({"cronjob-controller.dev/keep-output": null})).await;
        assert!(!scene.stores(LINE), "{}", BATCH.history(&scene.world));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_that_cannot_be_read_delays_the_alert_by_five_seconds_at_most_and_the_history_says_why() {
    let hang = Fault::new(Action::Delay(Duration::from_secs(600)));
    for (fault, why) in [(Fault::refuse(403, None), "Forbidden"), (Fault::refuse(503, None), "Failed"), (hang, "Late")]
    {
        let scene = Scene::reading_logs(Mode::Adopted, BATCH, None).await;
        scene.world.sandbox.faults().install(on_log_reads(fault));
        scene.fail_container().await;
        scene.until("08:00:15").await;
        assert_eq!((scene.receivers_of("exited with code 1"), scene.receivers_of(LINE)), (TYPES.to_vec(), vec![]));
        scene.expect("08:10:00", "Failing").await;
        assert_eq!(BATCH.history(&scene.world)["causes"][0]["unreadLog"], why);
        let attempts = scene.world.sandbox.faults().hits();
        assert!(if why == "Forbidden" { attempts == 1 } else { (2..=12).contains(&attempts) }, "{why}: {attempts}");
        assert_eq!(scene.chat(), ["failed"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_hanging_logs_of_one_namespace_cost_another_no_line_and_delay_no_run() {
    let mut scene = Scene::idle(Mode::Adopted, BATCH, failing(BATCH, DAILY)).await;
    scene.world.create(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "noisy"}})).await;
    for number in 0..60 {
        let mut cronjob = failing(BATCH, MINUTELY);
        cronjob["metadata"] = json!({"namespace": "noisy", "name": format!("n{number}")});
        cronjob["spec"]["jobTemplate"]["metadata"]["annotations"]["sandbox.cronjob-controller.dev/duration"] =
            "4s".into();
        scene.world.create(&cronjob).await;
    }
    let hang = Fault::new(Action::Delay(Duration::from_secs(600)));
    scene.world.sandbox.faults().install(on_log_reads(hang).namespace("noisy"));
    scene.world.options.read_logs = true;
    scene.world.run_jobs_with_pods();
    scene.restart(config(&["cloudevents"])).await;
    scene.until("08:00:30").await;
    let events = scene.bodies("cloudevents");
    let own = events.iter().find(|event| event["subject"] == "default/c").unwrap();
    assert!(own["data"]["terminationMessage"].to_string().contains("would run here"), "{own}");
    assert_eq!(events.len(), 61);
    scene.until("08:01:01").await;
    assert_eq!(scene.world.created("batch"), 121);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_job_of_the_alert_is_read_although_ten_newer_ones_have_failed_attempts() {
    let mut scene = Scene::without_jobs(Mode::Adopted, BATCH, BATCH.cronjob(MINUTELY, "1h", json!({}))).await;
    scene.world.options.read_logs = true;
    scene.restart(config(&TYPES)).await;
    scene.until("08:11:05").await;
    scene.world.kill().await;
    create_pod(&scene.world, BATCH, "Failed", exited(1, "08:11:05")).await;
    let pods = cronjob_controller::sandbox::resources::find("", "v1", "pods").unwrap();
    let (mut pod, jobs) =
        (scene.world.sandbox.get(pods, "default", "p").unwrap(), scene.world.list(BATCH.jobs()).await);
    for job in jobs.iter().map(|job| &job["metadata"]) {
        let name = job["name"].as_str().unwrap();
        let owner =
            json!({"apiVersion": "batch/v1", "kind": "Job", "name": name, "uid": job["uid"], "controller": true});
        pod["metadata"] = json!({"name": name, "labels": {"job-name": name}, "ownerReferences": [owner]});
        let path = "/api/v1/namespaces/default/pods";
        scene.world.request(Method::POST, path, &pod).await.unwrap();
        let status = json!({"status": pod["status"]});
        scene.world.request(Method::PATCH, &format!("{path}/{name}/status"), &status).await.unwrap();
        scene.world.sandbox.set_log("default", name, "main", LOG);
    }
    scene.world.finish("default", jobs[0]["metadata"]["name"].as_str().unwrap(), "Failed").await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:11:50").await;
    let failure = scene.bodies("cloudevents").into_iter().find(|event| event["data"]["kind"] == "failed").unwrap();
    assert!(failure.to_string().contains(LINE), "{failure}");
    assert_eq!(scene.log_reads(), 10);
    scene.end().await;
}

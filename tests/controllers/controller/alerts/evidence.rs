//! The output of the last failure, links, and the counts of 30 days.

use super::*;
use crate::controller::causes::{create_pod, set_pod};

const KEEP_OUTPUT: &str = "cronjob-controller.dev/keep-output";

pub(super) fn with_evidence() -> Value {
    let mut config = config(&TYPES);
    config["receivers"].as_array_mut().unwrap().iter_mut().for_each(|it| it["terminationMessages"] = true.into());
    config["links"] = json!([{"name": "logs", "url": "https://logs.example/?pod=${podPrefix}&from=${fromMs}"}]);
    config
}

pub(super) fn ended(code: i32, time: &str, message: &str) -> Value {
    json!({"terminated": {"exitCode": code, "reason": "Error", "message": message,
        "startedAt": today(time), "finishedAt": today(time)}})
}

impl Scene {
    pub(super) async fn delete_pod(&self) {
        let path = "/api/v1/namespaces/default/pods/p";
        self.world.request(Method::DELETE, path, &json!({"gracePeriodSeconds": 0})).await.unwrap();
    }

    /// The newest Job fails at `time`, after its Pod has written `output` and is gone.
    pub(super) async fn fail_with(&self, time: &str, output: &str) {
        self.until(time).await;
        create_pod(&self.world, self.api, "Failed", ended(1, time, output)).await;
        self.delete_pod().await;
        self.fail_job(time).await;
    }

    pub(super) async fn fail_job(&self, time: &str) {
        match self.api.group {
            "batch" => self.world.finish("default", &self.newest_job_name().await, "Failed").await,
            _ => self.set_job_status(json!({"state": {"phase": "Failed", "lastTransitionTime": today(time)}})).await,
        }
    }

    async fn newest_job_name(&self) -> String {
        self.world.list(self.api.jobs()).await.pop().unwrap()["metadata"]["name"].as_str().unwrap().to_owned()
    }

    pub(super) fn stored_output(&self) -> Vec<String> {
        let causes = self.api.history(&self.world)["causes"].take();
        causes.as_array().unwrap().iter().filter_map(|it| Some(it["terminationMessage"].as_str()?.to_owned())).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_last_failure_keeps_its_output_and_only_while_the_annotation_is_there() {
    for (mode, api) in every_setting() {
        let cronjob = annotated(api.cronjob("*/10 * * * *", "1h", json!({})), "keep-output", "true");
        let mut scene = Scene::without_jobs(mode, api, cronjob).await;
        scene.restart(with_evidence()).await;
        let output = format!("{}\u{1b}[31m<!channel> ```password``` failed\n", "a line of ten\n".repeat(140));
        scene.fail_with("08:00:05", &output).await;
        scene.expect("08:01:00", "Failing").await;
        let last_line = "<!channel> ```password``` failed";
        assert_eq!(scene.stored_output(), [format!("a line of ten [140x]\n{last_line}")], "{mode:?}");
        let link = format!("https://logs.example/?pod={}&from=1772351940000", scene.newest_job_name().await);
        let chat = scene.bodies("slack")[0]["text"].as_str().unwrap().to_owned();
        assert!(chat.contains("\n&lt;!channel&gt; '''password''' failed\n```"), "{chat}");
        assert!(chat.ends_with(&format!("\n<{}|logs>", link.replace('&', "&amp;"))), "{chat}");
        assert_eq!(scene.bodies("cloudevents")[0]["data"]["links"], json!({"logs": link}));

        scene.restart(with_evidence()).await;
        scene.until("08:03:00").await;
        let alert = scene.firing().remove(0);
        assert_eq!([&alert["generatorURL"], &alert["annotations"]["logs_url"]], [&json!(link); 2]);
        assert!(alert["annotations"]["description"].as_str().unwrap().ends_with(last_line), "{alert}");

        scene.fail_with("08:10:05", "second").await;
        scene.until("08:11:00").await;
        assert_eq!(scene.stored_output(), ["second"]);
        scene.suspend("08:11:00", true).await;
        api.annotate(&scene.world, json!({KEEP_OUTPUT: null})).await;
        assert_eq!(scene.stored_output(), NOTHING);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_container_that_the_deadline_stops_leaves_its_output() {
    let cronjob = annotated(BATCH.cronjob(DAILY, "1h", json!({})), "keep-output", "true");
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, cronjob).await;
    scene.until("08:00:05").await;
    create_pod(&scene.world, BATCH, "Running", json!({"running": {"startedAt": today("08:00:03")}})).await;
    let pod = "/api/v1/namespaces/default/pods/p";
    scene.world.request(Method::DELETE, pod, &json!({"gracePeriodSeconds": 30})).await.unwrap();
    scene.until("08:00:10").await;
    set_pod(&scene.world, "Failed", ended(143, "08:00:09", "waiting for a lock")).await;
    scene.delete_pod().await;
    let condition = |kind| json!({"type": kind, "status": "True", "reason": "DeadlineExceeded"});
    let conditions = ["FailureTarget", "Failed"].map(condition);
    scene.set_job_status(json!({"startTime": today("08:00:00"), "conditions": conditions})).await;
    scene.expect("08:01:00", "Failing").await;
    assert_eq!(scene.listed().await["cause"], "DeadlineExceeded");
    assert_eq!(scene.stored_output(), ["waiting for a lock"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_annotation_gives_new_jobs_the_policy_and_a_wrong_value_holds_no_run() {
    for (api, (value, is_on)) in APIS.into_iter().flat_map(|api| [(api, ("true", true)), (api, ("yes", false))]) {
        let cronjob = annotated(api.cronjob(DAILY, "1h", json!({})), "keep-output", value);
        let scene = Scene::without_jobs(Mode::Adopted, api, cronjob).await;
        scene.until("08:00:05").await;
        let spec = scene.world.list(api.jobs()).await.pop().unwrap()["spec"].to_string();
        assert_eq!(spec.contains(r#""terminationMessagePolicy":"FallbackToLogsOnError""#), is_on, "{spec}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn every_run_is_counted_once_across_restarts() {
    for (mode, api) in every_setting() {
        let mut scene =
            Scene::new(mode, api, api.cronjob(MINUTELY, "5s", json!({"concurrencyPolicy": "Forbid"}))).await;
        scene.runs_from("08:11:30", "fail", "5s").await;
        scene.runs_from("08:14:30", "complete", "190s").await;
        scene.runs_from("08:15:30", "complete", "5s").await;
        for time in ["08:20:02", "08:21:06", "08:33:30"] {
            scene.until(time).await;
            scene.restart(config(&TYPES)).await;
        }
        scene.until("08:39:30").await;
        let days = scene.listed().await["last30Days"].take();
        assert_eq!(scene.counts().await, [35, 3, 2], "{mode:?} {}", api.history(&scene.world));
        assert!((190..195).contains(&days["longestSeconds"].as_u64().unwrap()), "{days}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_a_user_terminates_shows_its_own_reason_and_not_its_deleted_pod() {
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, BATCH.cronjob(DAILY, "1h", json!({}))).await;
    scene.until("08:00:01").await;
    create_pod(&scene.world, BATCH, "Running", json!({"running": {"startedAt": today("08:00:01")}})).await;
    let conditions = ["FailureTarget", "Failed"].map(|kind| {
        json!({"type": kind, "status": "True", "reason": "ManuallyTerminated", "message": "A user has stopped it",
            "lastTransitionTime": today("08:00:02")})
    });
    scene.set_job_status(json!({"startTime": today("08:00:01"), "conditions": conditions[..1]})).await;
    scene.delete_pod().await;
    scene.until("08:00:04").await;
    scene.set_job_status(json!({"conditions": conditions})).await;
    scene.expect("08:01:00", "Failing").await;
    scene.assert_told("*failed*: `ManuallyTerminated`");
    scene.end().await;
}

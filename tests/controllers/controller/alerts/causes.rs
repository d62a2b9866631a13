//! What the receivers are told about causes that a single version of a Pod does not show.

use cronjob_controller::sandbox::faults::Action;

use super::*;
use crate::controller::causes::{create_pod, no_image, set_pod};

const PODS: &str = "/api/v1/namespaces/default/pods";

fn ended(code: i32, reason: &str, time: &str) -> Value {
    json!({"terminated": {"exitCode": code, "reason": reason, "startedAt": today("08:00:03"), "finishedAt": today(time)}})
}

impl Scene {
    /// The cause and the message of the last CloudEvent.
    fn last_cause(&self) -> (Value, String) {
        let mut data = self.bodies("cloudevents").pop().unwrap()["data"].take();
        (data["cause"].take(), data["message"].as_str().unwrap_or_default().to_owned())
    }

    pub(super) async fn newest_job(&self) -> Value {
        self.world.list(self.api.jobs()).await.pop().unwrap()["metadata"].take()
    }

    pub(super) async fn emit(&self, object: Value, kind: &str, reason: &str, message: &str) {
        let event = json!({"apiVersion": "v1", "kind": "Event", "metadata": {"name": reason.to_lowercase()},
            "involvedObject": object, "type": kind, "reason": reason, "message": message, "count": 5,
            "firstTimestamp": today("08:00:01"), "lastTimestamp": self.world.clock.wall().format("%FT%TZ").to_string()});
        self.world.request(Method::POST, "/api/v1/namespaces/default/events", &event).await.unwrap();
    }

    /// The Volcano Job of 08:00 is not admitted.
    async fn queued(mode: Mode, cronjob: Value) -> Self {
        // Unlike Volcano, its stand-in would enforce max-duration.
        let replaces = cronjob["spec"]["concurrencyPolicy"] == "Replace";
        let mut scene = Self::idle(mode, APIS[1], cronjob).await;
        let built_in = (mode == Mode::Observed).then(|| scene.world.start_built_in());
        scene.restart(config(&TYPES)).await;
        scene.until("08:00:05").await;
        built_in.filter(|_| !replaces).inspect(|it| it.cancel());
        scene.set_job_status(json!({"state": {"phase": "Pending"}})).await;
        let job = scene.newest_job().await;
        let name = format!("{}-{}", job["name"].as_str().unwrap(), job["uid"].as_str().unwrap());
        let group = json!({"kind": "PodGroup", "namespace": "default", "name": name});
        scene.emit(group, "Normal", "Unschedulable", "queue resource quota insufficient").await;
        scene
    }

    fn event_lists(&self) -> u64 {
        self.world.sandbox.requests().of(Verb::List, "", "events")
    }
}

#[tokio::test(start_paused = true)]
async fn a_container_that_exits_when_its_pod_is_deleted_is_not_the_cause() {
    for mode in MODES {
        let scene = Scene::without_jobs(mode, APIS[0], APIS[0].cronjob("0 * * * *", "1h", json!({}))).await;
        scene.until("08:00:05").await;
        create_pod(&scene.world, APIS[0], "Running", ended(137, "OOMKilled", "08:00:04")).await;
        let (world, pod) = (&scene.world, format!("{PODS}/p"));
        world.request(Method::PATCH, &pod, &json!({"metadata": {"finalizers": ["test/keep"]}})).await.unwrap();
        scene.until("08:00:10").await;
        world.request(Method::DELETE, &pod, &json!({"gracePeriodSeconds": 300})).await.unwrap();
        scene.until("08:00:12").await;
        set_pod(world, "Failed", ended(143, "Error", "08:00:11")).await;
        scene.until("08:00:30").await;
        world.request(Method::DELETE, &pod, &json!({"gracePeriodSeconds": 0})).await.unwrap();
        world.request(Method::PATCH, &pod, &json!({"metadata": {"finalizers": null}})).await.unwrap();
        world.finish("default", scene.newest_job().await["name"].as_str().unwrap(), "Failed").await;
        scene.expect("08:01:00", "Failing").await;
        assert_eq!(scene.last_cause().0, "OOMKilled");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_success_after_an_oom_kill_is_a_success_that_says_so() {
    for mode in MODES {
        let scene = Scene::without_jobs(mode, APIS[0], APIS[0].cronjob("0 * * * *", "1h", json!({}))).await;
        scene.until("08:00:05").await;
        create_pod(&scene.world, APIS[0], "Succeeded", ended(0, "OOMKilled", "08:00:04")).await;
        scene.world.finish("default", scene.newest_job().await["name"].as_str().unwrap(), "Complete").await;
        scene.expect("08:01:00", "Healthy").await;
        let run = scene.listed().await["lastRun"].take();
        assert_eq!((&run["outcome"], &run["cause"], &run["reason"]), (&json!("Succeeded"), &Value::Null, &Value::Null));
        assert!(run["message"].as_str().unwrap().contains("Container main was OOM-killed"), "{run}");
        scene.expect_no_alarm();
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_events_of_a_pod_group_are_read_only_when_its_wait_becomes_a_failure() {
    let cronjob = || APIS[1].cronjob("*/10 * * * *", "1h", json!({}));
    let replacing = APIS[1].cronjob("*/10 * * * *", "1h", json!({"concurrencyPolicy": "Replace"}));
    for (cronjob, fails) in [(annotated(cronjob(), "max-duration", "7m"), true), (replacing, true), (cronjob(), false)]
    {
        let scene = Scene::queued(Mode::Adopted, cronjob).await;
        scene.until("08:06:00").await;
        assert_eq!(scene.event_lists(), 0);
        scene.until("08:10:30").await;
        assert_eq!(scene.event_lists(), u64::from(fails));
        if fails {
            let (cause, message) = scene.last_cause();
            assert_eq!(cause, "Unschedulable");
            assert!(message.contains("not admitted to its queue: queue resource quota insufficient"), "{message}");
        } else {
            scene.expect("08:14:00", "Waiting").await;
        }
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_volcano_job_that_waits_in_its_queue_after_a_rejection_is_no_longer_stuck() {
    let scene = Scene::without_jobs(Mode::Adopted, APIS[1], APIS[1].cronjob("0 * * * *", "1h", json!({}))).await;
    scene.until("08:00:05").await;
    scene.set_job_status(json!({"state": {"phase": "Pending"}})).await;
    scene.until("08:00:41").await;
    let job = scene.newest_job().await;
    let job = json!({"kind": "Job", "namespace": "default", "name": job["name"], "uid": job["uid"]});
    scene.emit(job, "Warning", "PVCError", "Failed to create PVC, err: pvc data is not found, the job will be").await;
    scene.expect("08:01:00", "Blocked").await;
    assert_eq!(scene.last_cause().0, "MissingClaim");
    scene.expect("08:05:00", "Healthy").await;
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_stuck_job_without_a_known_cause_quotes_its_last_warning() {
    for mode in MODES {
        let scene = Scene::without_jobs(mode, BATCH, BATCH.cronjob(DAILY, "1h", json!({}))).await;
        scene.until("08:00:05").await;
        create_pod(&scene.world, BATCH, "Pending", json!({"waiting": {"reason": "ContainerCreating"}})).await;
        scene.set_job_status(json!({"startTime": today("08:00:00"), "active": 1, "ready": 0})).await;
        let pods = scene.world.request(Method::GET, PODS, &Value::Null).await.unwrap();
        let pod =
            json!({"kind": "Pod", "namespace": "default", "name": "p", "uid": pods["items"][0]["metadata"]["uid"]});
        scene.emit(pod, "Warning", "NoDeviceLeft", "all 8 devices of the node are in use").await;
        scene.expect("08:06:00", "Blocked").await;
        let message = scene.last_cause().1;
        assert!(message.contains("Last Warning: NoDeviceLeft: all 8 devices of the node are in use"), "{message}");
        let chat = scene.bodies("slack")[0]["text"].to_string();
        assert!(chat.contains("Outcome: Pending."), "{chat}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_queued_job_has_its_cause_when_it_is_observed_and_after_a_restart() {
    let cronjob = |spec| APIS[1].cronjob("*/10 * * * *", "1h", spec);
    let scene = Scene::queued(Mode::Observed, annotated(cronjob(json!({})), "max-duration", "7m")).await;
    scene.expect("08:08:00", "Blocked").await;
    assert_eq!(scene.last_cause().0, "Unschedulable");
    scene.end().await;
    for mode in MODES {
        let mut scene = Scene::queued(mode, cronjob(json!({"concurrencyPolicy": "Replace"}))).await;
        scene.until("08:09:00").await;
        scene.restart(config(&TYPES)).await;
        scene.until("08:10:40").await;
        assert_eq!(scene.last_cause().0, "Unschedulable");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_replaced_job_keeps_its_obstacle_although_its_pod_is_deleted_first() {
    let cronjob = APIS[1].cronjob("*/10 * * * *", "1h", json!({"concurrencyPolicy": "Replace"}));
    let scene = Scene::without_jobs(Mode::Observed, APIS[1], cronjob).await;
    scene.until("08:00:05").await;
    create_pod(&scene.world, APIS[1], "Pending", no_image()).await;
    scene.until("08:09:58").await;
    scene.world.request(Method::DELETE, &format!("{PODS}/p"), &json!({"gracePeriodSeconds": 0})).await.unwrap();
    scene.until("08:10:40").await;
    let history = APIS[1].history(&scene.world);
    let cause = history["runs"][0]["cause"].as_u64().map(|index| &history["causes"][index as usize]["kind"]);
    assert_eq!(cause, Some(&json!("ImagePull")), "{history}");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_resumed_job_stays_stuck_until_a_pod_runs() {
    let scene = Scene::without_jobs(Mode::Adopted, APIS[1], APIS[1].cronjob("0 * * * *", "1h", json!({}))).await;
    scene.until("08:00:05").await;
    create_pod(&scene.world, APIS[1], "Failed", ended(4, "Error", "08:00:04")).await;
    for (phase, time) in [("Aborted", "08:01:00"), ("Restarting", "08:02:00"), ("Pending", "08:03:00")] {
        scene.set_job_status(json!({"state": {"phase": phase}})).await;
        scene.expect(time, "Blocked").await;
    }
    assert_eq!(scene.chat(), ["is stuck"]);
    scene.world.request(Method::DELETE, &format!("{PODS}/p"), &json!({"gracePeriodSeconds": 0})).await.unwrap();
    create_pod(&scene.world, APIS[1], "Running", json!({"running": {"startedAt": today("08:03:00")}})).await;
    scene.set_job_status(json!({"state": {"phase": "Running"}})).await;
    scene.expect("08:04:00", "Healthy").await;
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_manual_run_has_one_time_although_its_job_is_created_in_the_next_minute() {
    for api in APIS {
        let scene = Scene::new(Mode::Adopted, api, failing(api, "0 3 * * *")).await;
        scene.until("08:00:59").await;
        let slow = Fault::new(Action::Delay(Duration::from_secs(2))).on(Verb::Create).resource(api.group, "jobs");
        scene.world.sandbox.faults().install(slow);
        api.annotate(&scene.world, json!({"cronjob-controller.dev/run.one": "now"})).await;
        scene.expect("08:02:00", "Failing").await;
        assert_eq!(scene.events(), ["08:01 failed"]);
        scene.end().await;
    }
}

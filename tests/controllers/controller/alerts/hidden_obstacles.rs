//! An obstacle that a Pod's status does not show at the moment keeps its Job stuck, until its container starts.

use super::crash_loops::{POD, failed, running};
use super::*;
use crate::controller::causes::{create_pod_with_policy, no_image};

fn waiting(reason: &str) -> Value {
    json!({"waiting": {"reason": reason}})
}

fn no_secret() -> Value {
    json!({"waiting": {"reason": "CreateContainerConfigError", "message": "secret \"db\" not found"}})
}

fn refused(from: &str, to: &str) -> Value {
    let mut state = failed(from, to);
    state["terminated"]["message"] = "login refused".into();
    state
}

impl Scene {
    /// The container has crashed twice. Since then, its status has shown the missing Secret and the back-off in turns.
    async fn with_secret_gone_between_retries(mode: Mode) -> Self {
        let scene = Self::with_running_container(mode, BATCH).await;
        let crash = || refused("08:00:20", "08:00:22");
        scene.set_container("08:00:22", 1, waiting("CrashLoopBackOff"), crash()).await;
        scene.set_container("08:00:40", 1, no_secret(), crash()).await;
        scene.expect("08:02:00", "Blocked").await;
        for minute in 2..6 {
            scene.set_container(&format!("08:0{minute}:00"), 1, waiting("CrashLoopBackOff"), crash()).await;
            scene.expect(&format!("08:0{minute}:30"), "Blocked").await;
            assert_eq!(scene.listed().await["cause"], "MissingSecret");
            scene.set_container(&format!("08:0{minute}:40"), 1, no_secret(), crash()).await;
        }
        scene.set_container("08:06:00", 1, waiting("CrashLoopBackOff"), crash()).await;
        scene
    }

    async fn set_pod_status(&self, time: &str, status: Value) {
        self.until(time).await;
        self.world.request(Method::PATCH, &format!("{POD}/status"), &json!({"status": status})).await.unwrap();
    }

    async fn set_init_and_main(&self, time: &str, init: Value, main: Value) {
        let container = |name: &str, state| json!([{"name": name, "image": "i", "imageID": "", "ready": false, "restartCount": 0, "state": state}]);
        let status = json!({"phase": "Pending", "conditions": [], "initContainerStatuses": container("wait", init),
            "containerStatuses": container("main", main)});
        self.set_pod_status(time, status).await;
    }

    async fn replace_pod(&self, time: &str) {
        self.until(time).await;
        self.delete_pod().await;
        create_pod_with_policy(&self.world, self.api, "OnFailure").await;
    }
}

fn unschedulable() -> Value {
    json!({"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]})
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_is_missing_between_two_retries_is_one_problem_until_the_container_starts() {
    let crashed_again = (waiting("CrashLoopBackOff"), refused("08:09:58", "08:10:00"));
    let runs = (running("08:10:00"), refused("08:00:20", "08:00:22"));
    for mode in MODES {
        for ((state, last_state), has_recovered) in [(runs.clone(), true), (crashed_again.clone(), false)] {
            let mut scene = Scene::with_secret_gone_between_retries(mode).await;
            scene.restart(config(&TYPES)).await;
            scene.expect("08:09:55", "Blocked").await;
            assert_eq!(scene.chat(), ["is stuck"]);
            scene.set_container("08:10:00", 2, state, last_state).await;
            scene.expect("08:10:03", "Blocked").await;
            assert_ne!(scene.listed().await["cause"], "MissingSecret");
            scene.expect("08:12:00", if has_recovered { "Healthy" } else { "Blocked" }).await;
            assert_eq!(scene.chat().contains(&"recovered".to_owned()), has_recovered);
            scene.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_fails_while_its_obstacle_is_hidden_has_not_recovered() {
    let scene = Scene::with_secret_gone_between_retries(Mode::Adopted).await;
    scene.fail_newest_job().await;
    scene.expect("08:10:00", "Failing").await;
    // The second post has the container's output.
    assert_eq!(scene.chat(), ["is stuck", "failed"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_init_container_of_a_new_pod_does_not_show_that_the_image_can_be_pulled() {
    let done = |from, to| json!({"terminated": {"exitCode": 0, "reason": "Completed", "startedAt": today(from), "finishedAt": today(to)}});
    for (mode, waits_for_node) in [(Mode::Adopted, false), (Mode::Observed, false), (Mode::Adopted, true)] {
        let scene = Scene::without_jobs(mode, BATCH, BATCH.cronjob(DAILY, "1h", json!({}))).await;
        scene.until("08:00:05").await;
        create_pod_with_policy(&scene.world, BATCH, "OnFailure").await;
        scene.set_job_status(json!({"startTime": today("08:00:00"), "active": 1})).await;
        scene.set_init_and_main("08:00:15", done("08:00:05", "08:00:15"), no_image()).await;
        scene.expect("08:02:00", "Blocked").await;

        scene.replace_pod("08:02:00").await;
        if waits_for_node {
            scene.set_pod_status("08:02:05", unschedulable()).await;
        }
        scene.set_init_and_main("08:03:00", running("08:03:00"), waiting("PodInitializing")).await;
        scene.expect("08:04:55", "Blocked").await;
        assert_eq!(scene.listed().await["cause"], "ImagePull");
        assert_eq!(scene.chat(), ["is stuck"]);

        scene.set_init_and_main("08:05:00", done("08:03:00", "08:05:00"), running("08:05:00")).await;
        scene.expect("08:06:03", "Healthy").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn any_container_that_starts_ends_an_obstacle_of_the_whole_pod() {
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, BATCH.cronjob(DAILY, "1h", json!({}))).await;
    scene.until("08:00:05").await;
    create_pod_with_policy(&scene.world, BATCH, "OnFailure").await;
    scene.set_job_status(json!({"startTime": today("08:00:00"), "active": 1})).await;
    scene.set_pod_status("08:00:06", unschedulable()).await;
    scene.expect("08:07:00", "Blocked").await;
    scene.set_init_and_main("08:07:00", running("08:07:00"), waiting("PodInitializing")).await;
    scene.expect("08:08:03", "Healthy").await;
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_passing_obstacle_does_not_end_a_crash_loop() {
    for mode in MODES {
        let scene = Scene::in_crash_loop(mode).await;
        scene.replace_pod("08:06:00").await;
        scene.set_pod_status("08:06:05", unschedulable()).await;
        scene.expect("08:07:00", "Blocked").await;
        let container = json!({"name": "main", "image": "i", "imageID": "", "ready": false, "restartCount": 0,
            "state": running("08:07:00")});
        let status = json!({"phase": "Running", "conditions": [], "containerStatuses": [container]});
        scene.set_pod_status("08:07:00", status).await;
        scene.expect("08:16:55", "Blocked").await;
        assert_eq!(scene.chat(), ["is stuck"]);
        scene.expect("08:17:10", "Healthy").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_pod_without_the_held_container_recovers_when_it_starts() {
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, BATCH.cronjob(DAILY, "1h", json!({}))).await;
    scene.until("08:00:05").await;
    create_pod_with_policy(&scene.world, BATCH, "OnFailure").await;
    scene.set_job_status(json!({"startTime": today("08:00:00"), "active": 1})).await;
    // A webhook has injected the init container, and is then turned off.
    scene.set_init_and_main("08:00:15", no_image(), waiting("PodInitializing")).await;
    scene.expect("08:02:00", "Blocked").await;
    scene.replace_pod("08:02:00").await;
    scene.set_container("08:02:05", 0, waiting("ContainerCreating"), json!({})).await;
    scene.expect("08:03:00", "Blocked").await;
    scene.set_container("08:03:00", 0, running("08:03:00"), json!({})).await;
    scene.expect("08:04:03", "Healthy").await;
    scene.end().await;
}

//! Containers that keep crashing in a Volcano Job, which has no `backoffLimit` to end it.

use super::logs::{LINE, LOG};
use super::*;
use crate::controller::causes::{create_pod_with_policy, set_pod};

const VOLCANO: Api = APIS[1];
pub(super) const POD: &str = "/api/v1/namespaces/default/pods/p";

pub(super) fn running(since: &str) -> Value {
    json!({"running": {"startedAt": today(since)}})
}

pub(super) fn failed(from: &str, to: &str) -> Value {
    json!({"terminated": {"exitCode": 1, "reason": "Error", "startedAt": today(from), "finishedAt": today(to)}})
}

impl Scene {
    /// The Job of 08:00 is running, and its container has written `LOG`.
    pub(super) async fn with_running_container(mode: Mode, api: Api) -> Self {
        let mut scene = Self::without_jobs(mode, api, api.cronjob(DAILY, "1h", json!({}))).await;
        scene.world.options.read_logs = true;
        scene.restart(config(&TYPES)).await;
        scene.until("08:00:05").await;
        let status = match api.group {
            "batch" => json!({"startTime": today("08:00:00"), "active": 1, "ready": 0}),
            _ => json!({"state": {"phase": "Running"}, "running": 1}),
        };
        scene.set_job_status(status).await;
        scene.start_pod("08:00:05").await;
        scene
    }

    /// The container is in `CrashLoopBackOff` after six restarts, and that has been announced.
    pub(super) async fn in_crash_loop(mode: Mode) -> Self {
        let scene = Self::with_running_container(mode, VOLCANO).await;
        scene.back_off(5, "08:02:40", "08:02:41").await;
        scene.expect("08:05:00", "Healthy").await;
        scene.back_off(6, "08:05:21", "08:05:22").await;
        scene.expect("08:05:40", "Blocked").await;
        scene
    }

    async fn start_pod(&self, time: &str) {
        self.until(time).await;
        create_pod_with_policy(&self.world, self.api, "OnFailure").await;
        set_pod(&self.world, "Running", running(time)).await;
        self.world.sandbox.set_log("default", "p", "main", LOG);
    }

    pub(super) async fn set_container(&self, time: &str, restarts: u32, state: Value, last_state: Value) {
        self.until(time).await;
        let container = json!({"name": "main", "image": "report:v9", "imageID": "", "ready": false,
            "restartCount": restarts, "state": state, "lastState": last_state});
        let status = json!({"status": {"containerStatuses": [container]}});
        self.world.request(Method::PATCH, &format!("{POD}/status"), &status).await.unwrap();
    }

    /// The attempt after this many `restarts` has failed, and the kubelet waits with the next.
    async fn back_off(&self, restarts: u32, from: &str, to: &str) {
        self.set_container(to, restarts, json!({"waiting": {"reason": "CrashLoopBackOff"}}), failed(from, to)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_launcher_that_restarts_while_its_workers_start_raises_nothing() {
    for mode in MODES {
        let scene = Scene::with_running_container(mode, VOLCANO).await;
        scene.back_off(5, "08:02:40", "08:02:41").await;
        scene.set_container("08:05:21", 6, running("08:05:21"), failed("08:02:40", "08:02:41")).await;
        for time in ["08:05:30", "08:30:00"] {
            scene.expect(time, "Healthy").await;
        }
        scene.expect_no_alarm();
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_container_that_works_for_ten_minutes_between_its_crashes_raises_nothing() {
    let scene = Scene::with_running_container(Mode::Adopted, VOLCANO).await;
    scene.back_off(9, "08:00:05", "08:10:05").await;
    scene.expect("08:10:10", "Healthy").await;
    scene.set_container("08:10:15", 10, running("08:10:15"), failed("08:00:05", "08:10:05")).await;
    scene.expect("08:11:00", "Healthy").await;
    scene.expect_no_alarm();
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_kubernetes_job_is_left_to_its_backoff_limit() {
    let scene = Scene::with_running_container(Mode::Adopted, BATCH).await;
    scene.back_off(20, "08:05:21", "08:05:22").await;
    scene.expect("08:10:00", "Healthy").await;
    scene.expect_no_alarm();
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_is_announced_once_and_lasts_until_the_container_has_run_for_ten_minutes() {
    for mode in MODES {
        let mut scene = Scene::in_crash_loop(mode).await;
        assert_eq!(scene.listed().await["cause"], "Error");
        assert!(scene.receivers_of(LINE).contains(&"slack"), "{:?}", scene.bodies("slack"));

        let earlier = || failed("08:05:21", "08:05:22");
        scene.set_container("08:10:22", 7, running("08:10:22"), earlier()).await;
        scene.expect("08:12:00", "Blocked").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("08:14:00", "Blocked").await;
        scene.set_container("08:15:00", 7, failed("08:10:22", "08:15:00"), earlier()).await;
        scene.expect("08:15:10", "Blocked").await;
        scene.back_off(7, "08:10:22", "08:15:11").await;
        scene.set_container("08:20:00", 8, running("08:20:00"), failed("08:10:22", "08:15:11")).await;
        scene.expect("08:29:55", "Blocked").await;
        scene.expect("08:30:10", "Healthy").await;
        scene.until("08:31:00").await;
        assert_eq!(scene.chat(), ["is stuck", "recovered"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_pod_ends_a_crash_loop_only_by_running_for_ten_minutes() {
    let scene = Scene::in_crash_loop(Mode::Adopted).await;
    scene.world.request(Method::DELETE, POD, &json!({"gracePeriodSeconds": 0})).await.unwrap();
    scene.expect("08:06:00", "Blocked").await;
    scene.start_pod("08:06:10").await;
    scene.expect("08:06:30", "Blocked").await;
    scene.back_off(1, "08:06:40", "08:06:41").await;
    scene.set_container("08:07:00", 2, running("08:07:00"), failed("08:06:40", "08:06:41")).await;
    scene.expect("08:16:55", "Blocked").await;
    scene.expect("08:17:10", "Healthy").await;
    scene.until("08:18:00").await;
    assert_eq!(scene.chat(), ["is stuck", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_next_crash_does_not_undo_the_acknowledgement_of_a_crash_loop() {
    let scene = Scene::in_crash_loop(Mode::Adopted).await;
    scene.suspend("08:06:00", true).await;
    scene.back_off(7, "08:10:22", "08:10:23").await;
    scene.expect("08:11:00", "Suspended").await;
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_whose_job_fails_does_not_recover() {
    let scene = Scene::in_crash_loop(Mode::Adopted).await;
    scene.set_job_status(json!({"state": {"phase": "Terminating"}})).await;
    scene.until("08:06:00").await;
    scene.fail_newest_job().await;
    scene.expect("08:20:00", "Failing").await;
    assert!(!scene.chat().contains(&"recovered".to_owned()), "{:?}", scene.chat());
    scene.end().await;
}

//! A stuck Job has not recovered just because its container has started.

use super::crash_loops::{failed, running};
use super::*;
use crate::controller::causes::{create_pod_with_policy, set_pod};

impl Scene {
    /// The Job of 08:00 lacks a Secret, and that has been announced.
    async fn without_secret(mode: Mode) -> Self {
        let scene = Self::without_jobs(mode, BATCH, BATCH.cronjob(DAILY, "1h", json!({}))).await;
        scene.until("08:00:05").await;
        create_pod_with_policy(&scene.world, BATCH, "OnFailure").await;
        let waiting = json!({"reason": "CreateContainerConfigError", "message": "secret \"db\" not found"});
        set_pod(&scene.world, "Pending", json!({"waiting": waiting})).await;
        scene.set_job_status(json!({"startTime": today("08:00:00"), "active": 1, "ready": 0})).await;
        scene.expect("08:02:00", "Blocked").await;
        scene
    }

    async fn start_container(&self, time: &str) {
        self.until(time).await;
        set_pod(&self.world, "Running", running(time)).await;
        self.set_job_status(json!({"ready": 1})).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_starts_and_crashes_never_recovers_and_chat_is_told_of_its_failure_at_once() {
    for mode in MODES {
        let mut scene = Scene::without_secret(mode).await;
        for restarts in 0..4 {
            let time = |second| format!("08:0{}:{second}", 2 + restarts * 2);
            scene.start_container(&time("10")).await;
            scene.expect(&time("12"), "Blocked").await;
            let back_off = json!({"waiting": {"reason": "CrashLoopBackOff"}});
            scene.set_container(&time("12"), restarts, back_off, failed(&time("10"), &time("12"))).await;
            scene.set_job_status(json!({"ready": 0})).await;
            scene.restart(config(&TYPES)).await;
            scene.expect(&time("50"), "Blocked").await;
        }
        scene.fail_newest_job().await;
        scene.expect("08:09:30", "Failing").await;
        assert_eq!(scene.chat(), ["is stuck", "failed"]);
        assert!(!scene.pings().contains(&"up"), "{:?}", scene.pings());
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn chat_is_told_at_once_although_the_start_was_too_short_to_be_seen() {
    let mut scene = Scene::without_secret(Mode::Adopted).await;
    scene.until("08:02:10").await;
    scene.world.kill().await;
    set_pod(&scene.world, "Failed", failed("08:02:08", "08:02:10")).await;
    scene.fail_newest_job().await;
    scene.restart(config(&TYPES)).await;
    scene.expect("08:03:00", "Failing").await;
    assert_eq!(scene.chat(), ["is stuck", "failed"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn chat_is_told_at_once_if_a_newer_job_fails_while_the_first_is_still_stuck() {
    for mode in MODES {
        let scene = Scene::without_secret(mode).await;
        scene.run_by_hand_for("newer", "hang", "1h").await;
        scene.until("08:02:30").await;
        scene.fail_newest_job().await;
        scene.until("08:03:30").await;
        assert_eq!(scene.chat(), ["is stuck", "failed"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_recovers_once_an_attempt_has_lasted_a_minute() {
    for mode in MODES {
        let scene = Scene::without_secret(mode).await;
        scene.start_container("08:02:10").await;
        let crash = || failed("08:02:10", "08:02:40");
        scene.set_container("08:02:40", 0, json!({"waiting": {"reason": "CrashLoopBackOff"}}), crash()).await;
        // The Job's status need not change with a restart.
        scene.set_container("08:03:00", 1, running("08:03:00"), crash()).await;
        scene.expect("08:03:55", "Blocked").await;
        scene.expect("08:04:05", "Healthy").await;
        assert_eq!(scene.chat(), ["is stuck", "recovered"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_of_many_short_completions_recovers_with_its_first_success() {
    for mode in MODES {
        let mut scene = Scene::without_secret(mode).await;
        scene.start_container("08:02:10").await;
        scene.expect("08:02:14", "Blocked").await;
        // A new leader knows none of the Pods that have succeeded.
        scene.world.kill().await;
        for completions in 1..100 {
            scene.delete_pod().await;
            create_pod_with_policy(&scene.world, BATCH, "OnFailure").await;
            let now = scene.world.clock.wall().format("%T").to_string();
            set_pod(&scene.world, "Running", running(&now)).await;
            scene.set_job_status(json!({"succeeded": completions})).await;
            if completions == 1 {
                scene.restart(config(&TYPES)).await;
            }
        }
        assert_eq!(scene.chat(), ["is stuck", "recovered"]);
        scene.end().await;
    }
}

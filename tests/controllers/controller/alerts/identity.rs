//! A run is its Job, whoever has started or recorded it.

use chrono::TimeDelta;
use cronjob_controller::clock::Clock;
use cronjob_controller::sandbox::call::Subresource;

use super::*;
use crate::controller::causes::{create_pod, no_image};
use crate::controller::world::run_of;

const YEARLY: &str = "0 0 1 1 *";

impl Scene {
    /// Like `failed first Failed`: the kind, the Job and the outcome of each CloudEvent.
    fn events_with_jobs(&self) -> Vec<String> {
        let line =
            |event: &Value| ["kind", "job", "outcome"].map(|field| event["data"][field].as_str().unwrap()).join(" ");
        self.bodies("cloudevents").iter().map(line).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_failure_names_its_own_job_among_those_of_one_minute() {
    for (mode, api) in every_setting() {
        let scene = Scene::new(mode, api, api.cronjob(YEARLY, "5s", json!({}))).await;
        scene.until("08:00:05").await;
        scene.run_by_hand_for("first", "fail", "20s").await;
        scene.until("08:00:10").await;
        scene.run_by_hand_for("second", "complete", "60s").await;
        scene.expect("08:00:40", "Failing").await;
        scene.expect("08:02:00", "Healthy").await;
        assert_eq!(scene.events_with_jobs(), ["failed first Failed", "recovered second Succeeded"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn jobs_of_the_same_second_and_jobs_of_the_same_name_are_different_runs() {
    for (mode, api) in every_setting() {
        let mut cronjob = api.cronjob(YEARLY, "5s", json!({}));
        cronjob["spec"]["failedJobsHistoryLimit"] = 5.into();
        let scene = Scene::new(mode, api, cronjob).await;
        scene.until("08:00:05").await;
        scene.run_by_hand("first", "fail").await;
        scene.run_by_hand_for("second", "fail", "8s").await;
        scene.until("08:00:20").await;
        scene.world.delete(api.jobs(), "default", "first").await;
        scene.until("08:00:30").await;
        scene.run_by_hand("first", "fail").await;
        scene.until("08:00:33").await;
        assert_eq!(scene.listed().await["active"], 1);
        scene.expect("08:01:00", "Failing").await;
        assert_eq!(scene.events_with_jobs(), ["failed first Failed", "failed second Failed", "failed first Failed"]);
        assert_eq!(scene.counts().await, [0, 3, 0]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_triggered_run_counts_once_across_adoption_and_release() {
    for (api, duration) in APIS.into_iter().flat_map(|api| [(api, "5s"), (api, "90s")]) {
        let (scene, built_in) = Scene::adoptable(api, api.cronjob(YEARLY, duration, json!({}))).await;
        scene.adopt("08:00:10", &built_in).await;
        scene.trigger("08:00:20", "one").await;
        let built_in = scene.release("08:01:00").await;
        scene.expect("08:04:00", "Healthy").await;
        assert_eq!(scene.counts().await, [1, 0, 0]);
        scene.adopt("08:04:10", &built_in).await;
        scene.expect("08:05:00", "Healthy").await;
        assert_eq!(api.outcomes(&scene.world), ["08:00 succeeded"]);
        assert_eq!(scene.pings(), ["up"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_waits_at_the_release_counts_as_missed_if_it_never_starts() {
    for api in APIS {
        let cronjob = api.cronjob("*/5 * * * *", "12m", json!({"concurrencyPolicy": "Forbid"}));
        let (scene, built_in) = Scene::adoptable(api, cronjob).await;
        scene.adopt("08:01:00", &built_in).await;
        scene.release("08:07:00").await;
        scene.until("08:13:00").await;
        assert_eq!(scene.counts().await, [1, 0, 1]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_triggered_run_whose_start_was_not_stored_is_settled_after_the_release() {
    let (mut scene, built_in) = Scene::adoptable(BATCH, BATCH.cronjob(YEARLY, "90s", json!({}))).await;
    scene.adopt("08:00:10", &built_in).await;
    let no_status = Fault::refuse(503, None).on(Verb::Patch).resource("batch", "cronjobs");
    scene.world.sandbox.faults().install(no_status.subresource(Subresource::Status));
    scene.trigger("08:00:20", "one").await;
    scene.world.kill().await;
    scene.world.sandbox.heal();
    scene.release("08:00:30").await;
    scene.restart(config(&TYPES)).await;
    let finalizers = async || scene.world.list(BATCH.jobs()).await.remove(0)["metadata"]["finalizers"].take();
    assert_ne!(finalizers().await, Value::Null);
    scene.expect("08:04:00", "Healthy").await;
    assert_eq!(finalizers().await, Value::Null);
    assert_eq!(scene.listed().await["openRequests"], json!([]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn jobs_that_outlast_their_entries_are_counted_once() {
    for mode in MODES {
        let mut cronjob = BATCH.cronjob(MINUTELY, "5s", json!({}));
        cronjob["spec"]["successfulJobsHistoryLimit"] = 100.into();
        let mut scene = Scene::new(mode, BATCH, cronjob).await;
        for minute in 0..24 {
            scene.until(&format!("08:{minute:02}:20")).await;
            scene
                .run_by_hand_for(&format!("by-hand-{minute}"), "complete", if minute % 5 == 0 { "7m" } else { "5s" })
                .await;
            if minute % 7 == 6 {
                scene.restart(config(&TYPES)).await;
            }
        }
        scene.until("08:29:30").await;
        assert_eq!(scene.counts().await, [54, 0, 0]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_deleted_run_has_failed_if_it_was_stuck() {
    for (mode, is_stuck) in MODES.into_iter().flat_map(|mode| [(mode, true), (mode, false)]) {
        let scene = Scene::without_jobs(mode, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
        scene.until("08:00:02").await;
        create_pod(&scene.world, BATCH, "Pending", no_image()).await;
        scene.set_job_status(json!({"active": 1, "ready": 0})).await;
        scene.until(if is_stuck { "08:01:00" } else { "08:00:20" }).await;
        scene.world.delete(BATCH.jobs(), "default", &run_of("c", &today("08:00:00"))).await;
        scene.expect("08:02:30", if is_stuck { "Failing" } else { "Unknown" }).await;
        assert_eq!(scene.listed().await["cause"], "ImagePull");
        scene.world.run_jobs();
        scene.run_by_hand("again", "complete").await;
        scene.expect("08:03:30", "Healthy").await;
        assert_eq!(scene.counts().await, [1, is_stuck.into(), 0]);
        assert_eq!(BATCH.counted(&scene.world, "failed", ""), f64::from(is_stuck));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stuck_run_that_succeeds_and_is_deleted_while_the_watch_is_down_has_not_failed() {
    let scene = Scene::without_jobs(Mode::Observed, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
    scene.until("08:00:02").await;
    create_pod(&scene.world, BATCH, "Pending", no_image()).await;
    scene.set_job_status(json!({"active": 1, "ready": 0})).await;
    scene.expect("08:01:00", "Blocked").await;

    let sandbox = &scene.world.sandbox;
    let refusal = Fault::refuse(500, None).on(Verb::List).on(Verb::Watch).resource("batch", "jobs");
    let outage = sandbox.faults().install(refusal);
    sandbox.cut_watches();
    scene.world.run_jobs();
    scene.until("08:02:00").await;
    scene.world.delete(BATCH.jobs(), "default", &run_of("c", &today("08:00:00"))).await;
    sandbox.compact(u64::MAX);
    sandbox.faults().remove(outage);

    scene.until("08:05:00").await;
    assert_eq!(scene.counts().await[1], 0);
    assert_eq!(BATCH.counted(&scene.world, "failed", ""), 0.0);
    scene.run_by_hand("again", "fail").await;
    scene.expect("08:06:00", "Failing").await;
    assert_eq!(scene.counts().await[1], 1);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn deleting_a_stuck_job_pauses_no_runs() {
    let cronjob = annotated(BATCH.cronjob("0,5 8 * * *", "5s", json!({})), "pause-after-failures", "1");
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, cronjob).await;
    scene.until("08:00:02").await;
    create_pod(&scene.world, BATCH, "Pending", no_image()).await;
    scene.set_job_status(json!({"active": 1, "ready": 0})).await;
    scene.expect("08:01:00", "Blocked").await;
    scene.world.delete(BATCH.jobs(), "default", &run_of("c", &today("08:00:00"))).await;
    scene.expect("08:05:05", "Failing").await;
    assert_eq!(scene.world.created("batch"), 2);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_that_a_controller_with_a_fast_clock_replaces_has_failed() {
    let cronjob = BATCH.cronjob("*/5 * * * *", "20m", json!({"concurrencyPolicy": "Replace"}));
    let mut scene = Scene::idle(Mode::Observed, BATCH, cronjob).await;
    scene.world.run_jobs_with_pods();
    scene.world.start_built_in_with(Clock::starting_at(scene.world.clock.wall() + TimeDelta::seconds(14)));
    scene.restart(config(&TYPES)).await;
    scene.expect("08:06:00", "Failing").await;
    assert_eq!(BATCH.outcomes(&scene.world), ["08:00 replaced"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_that_a_user_deletes_is_not_replaced_by_the_next() {
    let cronjob = BATCH.cronjob("*/5 * * * *", "20m", json!({"concurrencyPolicy": "Replace"}));
    let scene = Scene::new(Mode::Observed, BATCH, cronjob).await;
    scene.until("08:04:30").await;
    scene.world.delete(BATCH.jobs(), "default", &run_of("c", &today("08:00:00"))).await;
    scene.until("08:06:00").await;
    assert_eq!(BATCH.outcomes(&scene.world), ["08:00 unknown"]);
    scene.end().await;
}

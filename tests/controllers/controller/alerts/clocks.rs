//! A clock starts with its problem, and pauses instead of restarting.

use super::*;
use crate::controller::causes::{create_pod, no_image, set_pod};
use crate::controller::world::{at, run_of};

const DEADLINE: &str = "cron_success_expected_timestamp_seconds";

impl Scene {
    /// The Pod of the run of 08:00 is not scheduled, for this `reason`.
    async fn with_waiting_pod(mode: Mode, reason: &str) -> Self {
        let scene = Self::without_jobs(mode, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
        scene.until("08:00:02").await;
        create_pod(&scene.world, BATCH, "Pending", json!({})).await;
        scene.set_scheduled("False", reason).await;
        scene.set_job_status(json!({"startTime": today("08:00:00"), "active": 1, "ready": 0})).await;
        scene
    }

    async fn set_scheduled(&self, status: &str, reason: &str) {
        let patch = json!({"status": {"conditions": [{"type": "PodScheduled", "status": status, "reason": reason}]}});
        self.world.request(Method::PATCH, "/api/v1/namespaces/default/pods/p/status", &patch).await.unwrap();
    }

    /// The API server rejects every request during this period.
    async fn outage(&self, from: &str, to: &str) {
        self.until(from).await;
        self.world.sandbox.faults().install(Fault::refuse(503, None));
        self.world.sandbox.cut_watches();
        self.until(to).await;
        self.world.sandbox.heal();
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_pull_after_a_wait_for_a_node_gets_its_own_time() {
    for mode in MODES {
        let scene = Scene::with_waiting_pod(mode, "Unschedulable").await;
        scene.until("08:01:10").await;
        scene.set_scheduled("True", "").await;
        set_pod(&scene.world, "Pending", no_image()).await;
        scene.until("08:01:50").await;
        assert_eq!(scene.chat(), NOTHING);
        scene.expect("08:02:00", "Blocked").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_pod_gets_five_minutes_after_its_scheduling_gate_is_removed() {
    for (mode, (status, reason)) in
        MODES.into_iter().flat_map(|mode| [(mode, ("False", "Unschedulable")), (mode, ("True", ""))])
    {
        let scene = Scene::with_waiting_pod(mode, "SchedulingGated").await;
        scene.until("08:20:00").await;
        scene.set_scheduled(status, reason).await;
        scene.until("08:24:50").await;
        assert_eq!(scene.chat(), NOTHING);
        scene.expect("08:25:10", "Blocked").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn suspensions_pause_succeed_within() {
    for (mode, api) in every_setting() {
        let cronjob = annotated(failing(api, MINUTELY), "succeed-within", "130s");
        let mut scene = Scene::new(mode, api, annotated(cronjob, "notify-on", "behind; recovered")).await;
        for minute in 0..2 {
            scene.suspend(&format!("08:0{minute}:25"), true).await;
            scene.suspend(&format!("08:0{minute}:40"), false).await;
        }
        scene.until("08:02:20").await;
        scene.restart(config(&TYPES)).await;
        scene.until("08:02:35").await;
        assert_eq!(api.gauge(&scene.world, DEADLINE), at(&today("08:02:40")).timestamp() as f64);
        assert_eq!(scene.chat(), NOTHING);
        scene.expect("08:02:48", "Behind").await;
        assert_eq!(scene.chat(), ["is behind"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_an_adoption_and_a_release_do_not_restart_succeed_within() {
    for api in APIS {
        let cronjob = annotated(failing(api, MINUTELY), "succeed-within", "30m");
        let (mut scene, built_in) = Scene::adoptable(api, cronjob).await;
        scene.adopt("08:05:30", &built_in).await;
        scene.until("08:14:30").await;
        api.edit(&scene.world, json!({"schedule": "*/2 * * * *"})).await;
        scene.release("08:20:30").await;
        scene.until("08:25:30").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("08:29:50", "Failing").await;
        scene.expect("08:30:30", "Behind").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_adoption_owes_nothing_from_before_the_observation() {
    for api in APIS {
        let mut cronjob =
            annotated(api.cronjob(DAILY, "5s", json!({"startingDeadlineSeconds": 10})), "succeed-within", "1m");
        cronjob = annotated(cronjob, "notify-on", "behind; failed; recovered");
        let mut scene = Scene::idle(Mode::Observed, api, cronjob).await;
        scene.world.options.scope = CronJobScope::Marked;
        scene.world.run_jobs();
        scene.until("09:00:00").await;
        scene.restart(config(&TYPES)).await;
        scene.until("09:01:00").await;
        api.annotate(&scene.world, json!({"cronjob-controller.dev/starting-deadline-seconds": "10"})).await;
        scene.mark("true", json!(0)).await;
        scene.trigger("09:02:00", "one").await;
        scene.expect("09:03:00", "Healthy").await;
        scene.expect_no_alarm();
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn none_turns_succeed_within_off() {
    for (value, health) in [("none", "Failing"), ("1m", "Behind")] {
        let scene = Scene::new(Mode::Adopted, BATCH, annotated(failing(BATCH, DAILY), "succeed-within", value)).await;
        scene.expect("08:30:00", health).await;
        assert_eq!(scene.world.times_said("c", "IgnoredAnnotation"), 0);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn flapping_ends_an_hour_after_the_last_success() {
    for mode in MODES {
        let scene = Scene::new(mode, BATCH, failing(BATCH, DAILY)).await;
        for (minute, outcome) in [(10, "complete"), (20, "fail"), (30, "complete")] {
            scene.until(&format!("08:{minute}:00")).await;
            scene.run_by_hand(&format!("by-hand-{minute}"), outcome).await;
        }
        scene.expect("09:29:50", "Failing").await;
        scene.expect("09:30:30", "Healthy").await;
        assert_eq!(scene.chat(), ["failed", "recovered", "failed", "recovered"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn after_an_outage_an_alarm_waits_a_minute_for_the_kubelets() {
    for (key, kind) in [("succeed-within", "is behind"), ("max-duration", "is stuck")] {
        for has_succeeded in [true, false] {
            let cronjob = annotated(BATCH.cronjob(DAILY, "5s", json!({})), key, "90s");
            let mut scene = Scene::idle(Mode::Observed, BATCH, cronjob).await;
            let built_in = scene.world.start_built_in();
            scene.restart(config(&TYPES)).await;
            scene.until("08:00:05").await;
            // Unlike the built-in controller, its stand-in would enforce max-duration.
            built_in.cancel();
            scene.set_job_status(json!({"active": 1, "ready": 1})).await;
            scene.outage("08:00:15", "08:02:10").await;
            scene.until("08:03:00").await;
            assert_eq!(scene.chat(), NOTHING);
            if has_succeeded {
                scene.set_job_status(json!({"active": 0, "ready": 0})).await;
                scene.world.finish("default", &run_of("c", &today("08:00:00")), "Complete").await;
            }
            scene.until("08:04:30").await;
            assert_eq!(scene.chat(), if has_succeeded { vec![] } else { vec![kind] });
            scene.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_miss_names_the_api_server_that_was_down() {
    for (mode, api) in every_setting() {
        let scene =
            Scene::new(mode, api, api.cronjob("0,1 8 * * *", "5s", json!({"startingDeadlineSeconds": 30}))).await;
        scene.outage("08:00:15", "08:02:10").await;
        scene.expect("08:05:00", "Missed").await;
        let listed = scene.listed().await;
        assert!(listed["message"].as_str().unwrap().starts_with("The API server was down"), "{mode:?} {listed}");
        let event = scene.bodies("cloudevents").pop().unwrap();
        assert!(event["data"]["message"].as_str().unwrap().starts_with("The API server was down"), "{mode:?} {event}");
        scene.end().await;
    }
}

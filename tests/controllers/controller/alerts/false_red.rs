//! No alarm without a problem, and none that outlasts it.

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use cronjob_controller::schedule::Zone;

use super::*;
use crate::controller::causes::{create_pod, no_image, set_pod};
use crate::controller::world::run_of;

fn running() -> Value {
    json!({"running": {"startedAt": today("08:01:30")}})
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_a_node_shows_its_cause_at_once_and_gets_five_minutes() {
    for (mode, is_long) in MODES.into_iter().flat_map(|mode| [(mode, false), (mode, true)]) {
        let scene = Scene::without_jobs(mode, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
        scene.until("08:00:02").await;
        create_pod(&scene.world, BATCH, "Pending", json!({})).await;
        let conditions = |status| json!({"status": {"conditions": [{"type": "PodScheduled", "status": status, "reason": "Unschedulable"}]}});
        let path = "/api/v1/namespaces/default/pods/p/status";
        scene.world.request(Method::PATCH, path, &conditions("False")).await.unwrap();
        scene.set_job_status(json!({"startTime": today("08:00:00"), "active": 1, "ready": 0})).await;
        scene.until("08:01:30").await;
        scene.expect_no_alarm();
        scene.expect("08:01:30", "Waiting").await;
        assert_eq!(scene.listed().await["cause"], "Unschedulable");
        if is_long {
            scene.expect("08:05:10", "Blocked").await;
        }
        scene.world.request(Method::PATCH, path, &conditions("True")).await.unwrap();
        set_pod(&scene.world, "Running", running()).await;
        scene.expect("08:06:00", "Healthy").await;
        assert_eq!(scene.chat(), if is_long { &["is stuck", "recovered"][..] } else { &[] });
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stuck_pod_that_runs_for_a_minute_ends_the_incident() {
    for mode in MODES {
        let scene = Scene::without_jobs(mode, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
        scene.until("08:00:02").await;
        create_pod(&scene.world, BATCH, "Pending", no_image()).await;
        scene.set_job_status(json!({"active": 1, "ready": 0})).await;
        scene.expect("08:00:50", "Blocked").await;
        set_pod(&scene.world, "Running", json!({"running": {"startedAt": today("08:00:50")}})).await;
        scene.expect("08:01:45", "Blocked").await;
        scene.expect("08:01:55", "Healthy").await;
        assert_eq!(scene.events(), ["08:00 stuck", "08:00 recovered"]);
        assert_eq!(scene.bodies("cloudevents")[1]["data"]["outcome"], "Running");
        assert_eq!(scene.bodies("cloudevents")[1]["data"]["message"], "The run is no longer stuck");

        // Its failure is another problem, which one success ends.
        scene.set_job_status(json!({"active": 0})).await;
        scene.world.finish("default", &run_of("c", &today("08:00:00")), "Failed").await;
        scene.expect("08:02:10", "Failing").await;
        scene.world.run_jobs();
        scene.run_by_hand("again", "complete").await;
        scene.expect("08:03:00", "Healthy").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_resumption_raises_no_alarm() {
    for (mode, api) in every_setting() {
        for (schedule, resumed) in [(DAILY, "08:01:15"), (MINUTELY, "08:03:05")] {
            let scene = Scene::new(mode, api, api.cronjob(schedule, "5s", json!({"suspend": true}))).await;
            scene.suspend(resumed, false).await;
            scene.expect("08:05:30", "Healthy").await;
            scene.expect_no_alarm();
            scene.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_suspension_resolves_the_alert_without_a_recovery() {
    for (mode, api) in every_setting() {
        let scene = Scene::new(mode, api, failing(api, "*/5 * * * *")).await;
        scene.expect("08:00:30", "Failing").await;
        scene.suspend("08:00:40", true).await;
        scene.expect("08:00:45", "Suspended").await;
        scene.runs_from("08:01:00", "complete", "60s").await;
        scene.expect("08:12:00", "Suspended").await;
        assert_eq!((scene.chat(), scene.pings()), (vec!["failed".into()], vec!["down"]));
        scene.suspend("08:12:10", false).await;
        scene.expect("08:12:30", "Failing").await;
        scene.expect("08:14:00", "Healthy").await;
        assert_eq!(scene.chat(), ["failed", "recovered"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_healthy_suspended_cronjob_keeps_its_check_up_and_misses_no_run() {
    for (mode, api) in every_setting() {
        let scene = Scene::new(mode, api, api.cronjob(MINUTELY, "5s", json!({}))).await;
        scene.suspend("08:00:30", true).await;
        scene.expect("08:04:30", "Suspended").await;
        assert_eq!(scene.pings(), ["up"; 5]);
        scene.suspend("08:04:40", false).await;
        scene.expect("08:05:30", "Healthy").await;
        assert_eq!(scene.world.metric(&format!("cron_missed_runs_total{{controller=\"{}\"}}", api.controller)), 0.0);
        scene.expect_no_alarm();
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_a_user_creates_is_a_run_even_if_it_is_deleted_at_once() {
    for (mode, api) in every_setting() {
        let mut cronjob = failing(api, DAILY);
        cronjob["spec"]["successfulJobsHistoryLimit"] = 0.into();
        let scene = Scene::new(mode, api, cronjob).await;
        scene.expect("08:01:00", "Failing").await;
        scene.run_by_hand("c-202603010801", "complete").await;
        scene.expect("08:02:00", "Healthy").await;
        scene.run_by_hand("c-manual-x", "fail").await;
        scene.expect("08:03:00", "Failing").await;
        assert_eq!(scene.events(), ["08:00 failed", "08:01 recovered", "08:02 failed"]);
        assert_eq!(api.outcomes(&scene.world), ["08:00 failed", "08:01 succeeded", "08:02 failed"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_older_failure_after_a_newer_success_is_only_an_event() {
    for mode in MODES {
        let scene = Scene::new(mode, BATCH, failing(BATCH, "0,1 8 * * *")).await;
        scene.runs_from("07:59:40", "fail", "85s").await;
        scene.runs_from("08:00:30", "complete", "2s").await;
        scene.expect("08:03:00", "Healthy").await;
        assert_eq!((scene.events(), scene.chat(), scene.pings()), (vec!["08:00 failed".into()], vec![], vec!["up"]));
        assert_eq!(BATCH.gauge(&scene.world, "cron_consecutive_failures"), 0.0);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn another_zone_of_the_built_in_controller_is_reported_once_in_place_of_misses() {
    let cronjob = BATCH.cronjob("*/2 * * * *", "5s", json!({"startingDeadlineSeconds": 30}));
    let mut scene = Scene::idle(Mode::Observed, BATCH, cronjob).await;
    scene.world.run_jobs();
    scene.world.options.local_zone = Zone::load("Asia/Kathmandu", Zone::UTC).unwrap();
    scene.world.start_built_in();
    scene.world.options.local_zone = Zone::UTC;
    scene.until("08:01:10").await;
    scene.restart(config(&TYPES)).await;
    scene.expect("08:10:50", "Healthy").await;
    scene.restart(config(&TYPES)).await;
    scene.expect("08:20:50", "Healthy").await;
    scene.expect_no_alarm();
    let said = scene.world.said("c");
    assert!(said.len() == 1 && said[0].message.contains("--default-time-zone"), "{said:?}");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_that_is_replaced_late_has_one_entry() {
    for api in APIS {
        let cronjob = api.cronjob(MINUTELY, "10m", json!({"concurrencyPolicy": "Replace"}));
        let mut scene = Scene::idle(Mode::Observed, api, cronjob).await;
        scene.world.run_jobs();
        let built_in = scene.world.start_built_in();
        scene.restart(config(&TYPES)).await;
        scene.until("08:01:57").await;
        built_in.cancel();
        scene.until("08:02:09.700").await;
        scene.world.delete(api.jobs(), "default", &run_of("c", &today("08:01:00"))).await;
        scene.until("08:02:10.300").await;
        scene.world.start_built_in();
        scene.until("08:02:30").await;
        assert_eq!(api.outcomes(&scene.world), ["08:00 replaced", "08:01 replaced"]);
        assert_eq!(scene.world.metric(&format!("cron_missed_runs_total{{controller=\"{}\"}}", api.controller)), 0.0);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stale_cache_raises_no_alarm() {
    for plurals in [&["jobs"][..], &["jobs", "cronjobs"]] {
        let cronjob = annotated(BATCH.cronjob(MINUTELY, "20s", json!({})), "succeed-within", "90s");
        let mut scene = Scene::idle(Mode::Observed, BATCH, cronjob).await;
        scene.world.run_jobs();
        scene.world.start_built_in();
        scene.until("08:00:10").await;
        // The watches of the built-in controller are open already, and stay current.
        for plural in plurals {
            let lag = Action::LagWatch(std::time::Duration::from_secs(200));
            scene.world.sandbox.faults().install(Fault::new(lag).resource("batch", plural));
        }
        scene.restart(config(&TYPES)).await;
        scene.until("08:15:00").await;
        // The notice that alerts are held is true, and is no alarm about the CronJob.
        scene.accepted.requests.lock().unwrap().retain(|request| !request.body.contains("CronJobAlertsHeld"));
        scene.expect_no_alarm();
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_whose_create_got_no_response_is_not_reported_as_rejected() {
    let mut scene = Scene::idle(Mode::Adopted, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
    let faults = scene.world.sandbox.faults();
    faults.install(Fault::new(Action::LagWatch(std::time::Duration::from_secs(600))).resource("batch", "jobs"));
    faults.install(Fault::lost_answer().on(Verb::Create).resource("batch", "jobs"));
    faults.install(Fault::refuse(503, None).on(Verb::Get).resource("batch", "jobs"));
    scene.restart(config(&TYPES)).await;
    scene.until("08:04:00").await;
    scene.expect_no_alarm();
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_invalid_cronjob_gets_a_minute_for_the_objects_that_are_applied_with_it() {
    let scene = Scene::new(Mode::Adopted, BATCH, annotated(failing(BATCH, "0 9 * * *"), "after", "extract")).await;
    scene.until("08:00:20").await;
    scene.expect_no_alarm();
    scene.expect("08:00:40", "Invalid").await;
    let mut upstream = BATCH.cronjob(DAILY, "5s", json!({}));
    upstream["metadata"]["name"] = "extract".into();
    scene.world.create(&upstream).await;
    scene.expect("08:01:10", "Healthy").await;
    assert_eq!(scene.chat(), ["is stuck", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn chat_gets_no_problem_whose_end_the_next_leader_could_not_announce() {
    let mut scene = Scene::new(Mode::Adopted, BATCH, failing(BATCH, DAILY)).await;
    scene.until("08:00:02").await;
    scene.fail_writes(503);
    scene.until("08:00:30").await;
    scene.world.kill().await;
    scene.world.sandbox.faults().clear();
    scene.run_by_hand("repair", "complete").await;
    scene.until("08:01:00").await;
    scene.restart(config(&TYPES)).await;
    scene.expect("08:07:00", "Healthy").await;
    assert_eq!(scene.chat(), NOTHING);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn chat_waits_at_most_a_minute_for_the_incident_to_be_stored() {
    let scene = Scene::new(Mode::Adopted, BATCH, failing(BATCH, DAILY)).await;
    scene.until("08:00:02").await;
    scene.fail_writes(503);
    scene.until("08:01:15").await;
    assert_eq!(scene.chat(), ["failed"]);
    scene.end().await;
}

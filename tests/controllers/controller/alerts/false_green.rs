//! A problem is not hidden.

use cronjob_controller::sandbox::faults::{Action, Fault};

use super::*;
use crate::controller::apis::HISTORY;
use crate::controller::causes::{create_pod, no_image};
use crate::controller::world::run_of;

#[tokio::test(start_paused = true)]
async fn an_older_success_does_not_hide_a_newer_failure() {
    for (mode, api) in every_setting() {
        let scene = Scene::new(mode, api, api.cronjob("0,1 8 * * *", "85s", json!({}))).await;
        scene.runs_from("08:00:30", "fail", "2s").await;
        scene.expect("08:03:00", "Failing").await;
        assert_eq!((scene.chat(), scene.events()), (vec!["failed".into()], vec!["08:01 failed".into()]));
        assert_eq!((scene.pings(), api.gauge(&scene.world, "cron_consecutive_failures")), (vec!["down"], 1.0));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_pause_after_failures_keeps_the_check_down() {
    let cronjob = annotated(failing(BATCH, MINUTELY), "pause-after-failures", "1");
    let scene = Scene::new(Mode::Adopted, BATCH, cronjob).await;
    scene.expect("08:02:30", "Failing").await;
    assert_eq!((scene.pings(), scene.chat()), (vec!["down"], vec!["failed".into()]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_deliberate_skip_pings_success_only_after_a_success() {
    for (outcome, health, pings) in [("complete", "Healthy", &["up", "up"][..]), ("fail", "Failing", &["down"])] {
        let cronjob = annotated(BATCH.cronjob(MINUTELY, "5s", json!({})), "exclude", "08:01..09:00");
        let scene = Scene::new(Mode::Adopted, BATCH, cronjob).await;
        scene.runs_from("07:59:40", outcome, "5s").await;
        scene.expect("08:01:30", health).await;
        assert_eq!(scene.pings(), pings);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_observed_run_is_stuck_beyond_max_duration_and_keeps_its_job() {
    let cronjob = annotated(BATCH.cronjob(DAILY, "99h", json!({})), "max-duration", "2m");
    let mut scene = Scene::idle(Mode::Observed, BATCH, cronjob).await;
    scene.world.run_jobs();
    scene.restart(config(&TYPES)).await;
    // Unlike the built-in controller, its stand-in would enforce the annotation.
    let built_in = scene.world.start_built_in();
    scene.until("08:00:30").await;
    built_in.cancel();
    scene.expect("08:01:50", "Healthy").await;
    scene.expect("08:02:10", "Blocked").await;
    scene.expect("08:10:00", "Blocked").await;
    assert_eq!((scene.chat(), scene.world.list(BATCH.jobs()).await.len()), (vec!["is stuck".into()], 1));

    // Deleting the Job is no recovery.
    scene.world.delete(BATCH.jobs(), "default", &run_of("c", &today("08:00:00"))).await;
    scene.world.start_built_in();
    scene.expect("08:11:00", "Failing").await;
    assert_eq!((scene.chat().len(), scene.pings()), (1, vec!["down", "down"]));
    scene.run_by_hand("again", "complete").await;
    scene.expect("08:12:00", "Healthy").await;
    assert_eq!(scene.chat(), ["is stuck", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_is_stuck_after_an_hour_and_ten_times_the_longest_success() {
    for mode in MODES {
        for (duration, healthy, stuck) in [("5s", "09:29:50", "09:30:10"), ("7m", "09:39:50", "09:40:20")] {
            let scene = Scene::new(mode, BATCH, BATCH.cronjob("0,10,20,30 8 * * *", duration, json!({}))).await;
            scene.runs_from("08:25:00", "hang", "5s").await;
            scene.expect(healthy, "Healthy").await;
            scene.expect(stuck, "Blocked").await;
            scene.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_about_to_fail_for_two_minutes_is_stuck() {
    for mode in MODES {
        let scene = Scene::without_jobs(mode, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
        scene.until("08:00:15").await;
        let condition = json!({"type": "FailureTarget", "status": "True", "reason": "DeadlineExceeded",
            "lastTransitionTime": today("08:00:15")});
        scene
            .set_job_status(json!({"startTime": today("08:00:00"), "terminating": 1, "conditions": [condition]}))
            .await;
        scene.expect("08:02:10", "Healthy").await;
        scene.expect("08:02:20", "Blocked").await;
        assert_eq!(scene.events(), ["08:00 stuck"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_outlasts_its_grace_period_is_stuck_until_it_is_gone() {
    const POD: &str = "/api/v1/namespaces/default/pods/p";
    for mode in MODES {
        let scene = Scene::without_jobs(mode, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
        scene.until("08:00:05").await;
        create_pod(&scene.world, BATCH, "Running", json!({"running": {"startedAt": today("08:00:05")}})).await;
        scene.set_job_status(json!({"startTime": today("08:00:00"), "active": 1, "ready": 1})).await;
        scene.until("08:01:00").await;
        scene.world.request(Method::DELETE, POD, &json!({"gracePeriodSeconds": 30})).await.unwrap();
        scene.expect("08:03:25", "Healthy").await;
        scene.expect("08:03:35", "Blocked").await;
        scene.world.request(Method::DELETE, POD, &json!({"gracePeriodSeconds": 0})).await.unwrap();
        // This is the replacement, which has long been running.
        create_pod(&scene.world, BATCH, "Running", json!({"running": {"startedAt": today("08:01:05")}})).await;
        scene.expect("08:03:40", "Healthy").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_404_of_a_proxy_ends_no_incident() {
    for plural in ["jobs", "cronjobs"] {
        let mut scene = Scene::idle(Mode::Observed, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
        let built_in = scene.world.start_built_in();
        scene.restart(config(&TYPES)).await;
        scene.expect("08:05:10", "Blocked").await;
        built_in.cancel();
        let fault = scene.world.sandbox.faults().install(Fault::refuse(404, None).resource("batch", plural));
        scene.world.sandbox.cut_watches();
        scene.until("08:07:00").await;
        assert_eq!(scene.alerts(), ["CronJobUnhealthy"]);
        scene.world.sandbox.faults().remove(fault);
        scene.expect("08:09:00", "Blocked").await;
        assert_eq!(scene.chat(), ["is stuck"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_aborted_volcano_job_is_stuck() {
    for mode in MODES {
        let scene = Scene::without_jobs(mode, APIS[1], APIS[1].cronjob(DAILY, "5s", json!({}))).await;
        scene.until("08:00:15").await;
        scene.set_job_status(json!({"state": {"phase": "Aborted", "lastTransitionTime": today("08:00:15")}})).await;
        scene.expect("08:00:20", "Blocked").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn list_names_the_quota_that_blocks_a_run() {
    for mode in MODES {
        let scene = Scene::new(mode, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
        let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"},
            "spec": {"hard": {"count/jobs.batch": "0"}}});
        scene.world.request(Method::POST, "/api/v1/namespaces/default/resourcequotas", &quota).await.unwrap();
        scene.expect("08:02:00", "Blocked").await;
        let listed = scene.listed().await;
        assert!(listed["message"].as_str().unwrap().contains("exceeded quota"), "{listed}");
        assert_eq!(scene.bodies("cloudevents")[0]["data"]["message"], listed["message"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_an_upstream_that_is_a_day_away_is_stuck() {
    let dependent = annotated(BATCH.cronjob("1 8 * * *", "5s", json!({})), "after", "extract");
    let mut scene = Scene::idle(Mode::Adopted, BATCH, dependent).await;
    scene.until("08:00:30").await;
    let copied = json!({"v": 1, "uid": "former", "runs": [{"at": today("08:00:00"), "result": "succeeded"}]});
    let mut upstream = BATCH.cronjob(DAILY, "5s", json!({}));
    upstream["metadata"] = json!({"name": "extract", "annotations": {HISTORY: copied.to_string()}});
    scene.world.create(&upstream).await;
    scene.restart(config(&TYPES)).await;
    scene.expect("08:03:15", "Blocked").await;
    assert_eq!(scene.chat(), ["is stuck"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_is_skipped_if_the_clock_change_skipped_its_upstream() {
    let mut world = World::new("2027-03-13T00:00:00Z");
    let spec = || json!({"timeZone": "America/New_York"});
    let mut upstream = BATCH.cronjob("30 2 13-15 3 *", "5s", spec());
    upstream["metadata"]["name"] = "extract".into();
    world.create(&upstream).await;
    world.create(&annotated(BATCH.cronjob("0 6 13-15 3 *", "5s", spec()), "after", "extract")).await;
    world.run_jobs();
    world.start();
    world.pass_until("2027-03-15T12:00:00Z").await;
    assert_eq!(BATCH.outcomes(&world), ["11:00 succeeded", "10:00 Excluded", "10:00 succeeded"]);
    assert_eq!(BATCH.history(&world)["runs"][1]["waited"], "UpstreamSkipped");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_waiter_is_blocked_once_every_holder_of_its_pool_is_stuck() {
    let member = |schedule| annotated(BATCH.cronjob(schedule, "5s", json!({})), "pool", "db");
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, member("1 8 * * *")).await;
    let mut holder = annotated(member(DAILY), "notify", "none");
    holder["metadata"]["name"] = "holder".into();
    scene.world.create(&holder).await;
    scene.until("08:00:02").await;
    create_pod(&scene.world, BATCH, "Pending", json!({})).await;
    scene.expect("08:03:00", "Waiting").await;
    crate::controller::causes::set_pod(&scene.world, "Pending", crate::controller::causes::no_image()).await;
    scene.expect("08:03:50", "Blocked").await;
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_old_stuck_job_stays_a_problem_and_hides_no_later_failure() {
    for mode in MODES {
        let scene = Scene::without_jobs(mode, BATCH, BATCH.cronjob(MINUTELY, "5s", json!({}))).await;
        scene.until("08:00:02").await;
        create_pod(&scene.world, BATCH, "Pending", no_image()).await;
        scene.set_job_status(json!({"active": 1, "ready": 0})).await;
        for (minute, end, health) in [(1, "Complete", "Blocked"), (2, "Failed", "Failing"), (3, "Complete", "Blocked")]
        {
            scene.until(&format!("08:0{minute}:05")).await;
            scene.world.finish("default", &run_of("c", &today(&format!("08:0{minute}:00"))), end).await;
            scene.expect(&format!("08:0{minute}:30"), health).await;
            let summary = scene.firing()[0]["annotations"]["summary"].to_string();
            assert_eq!(summary.contains("failed"), end == "Failed", "{summary}");
        }
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_success_in_the_status_ends_no_incident_while_the_jobs_are_stale() {
    let mut scene = Scene::new(Mode::Observed, BATCH, failing(BATCH, "0-3 8 * * *")).await;
    scene.runs_from("08:00:30", "complete", "85s").await;
    scene.runs_from("08:01:30", "fail", "2s").await;
    let lag = Action::LagWatch(std::time::Duration::from_secs(200));
    scene.world.sandbox.faults().install(Fault::new(lag).resource("batch", "jobs"));
    scene.restart(config(&TYPES)).await;
    // The status shows the result of 08:02 as a success, and that of 08:03 as unknown.
    for time in ["08:02:40", "08:03:30", "08:10:00"] {
        scene.expect(time, "Failing").await;
    }
    assert_eq!(scene.chat(), ["failed"]);
    assert!(!scene.pings().contains(&"up"));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn list_shows_a_replaced_run_soon_after_writes_are_allowed_again() {
    let cronjob = BATCH.cronjob("0,10 8 * * *", "1h", json!({"concurrencyPolicy": "Replace"}));
    let scene = Scene::new(Mode::Observed, BATCH, cronjob).await;
    scene.until("08:09:00").await;
    scene.fail_writes(403);
    scene.until("08:12:30").await;
    assert_eq!(scene.chat(), ["failed"]);
    scene.world.sandbox.faults().clear();
    scene.expect("08:13:35", "Failing").await;
    scene.end().await;
}

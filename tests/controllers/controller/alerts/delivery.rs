//! Each receiver gets a notification once, whatever happens to the others.

use cronjob_controller::sandbox::faults::Action;

use super::*;
use crate::controller::apis::HISTORY;

impl Scene {
    /// An incident that ends, and a second one that stays open.
    async fn fail_recover_and_fail(&self) {
        self.until("08:10:00").await;
        self.run_by_hand("repair", "complete").await;
        self.until("08:20:00").await;
        self.run_by_hand("again", "fail").await;
        self.until("08:25:00").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_restart_repeats_nothing_while_one_receiver_is_down() {
    for (mode, api) in every_setting() {
        let mut scene = Scene::new(mode, api, failing(api, DAILY)).await;
        scene.take_down("cloudevents");
        scene.fail_recover_and_fail().await;
        scene.restart(config(&TYPES)).await;
        scene.until("08:30:00").await;
        scene.bring_up();
        scene.expect("08:32:00", "Failing").await;
        assert_eq!(scene.chat(), ["failed", "recovered", "failed"]);
        assert_eq!(scene.pings(), ["down", "up", "down"]);
        assert_eq!(scene.events(), ["08:00 failed", "08:10 recovered", "08:20 failed"]);
        assert_eq!(api.history(&scene.world)["unsent"], Value::Null);
        scene.end().await;
    }
}

/// The write that records the miss is abandoned once the miss is confirmed. The watch shows that it was applied only
/// after the incident has been opened.
#[tokio::test(start_paused = true)]
async fn a_missed_run_is_announced_once_although_a_slow_write_is_applied_after_all() {
    let cronjob = BATCH.cronjob(DAILY, "5s", json!({"startingDeadlineSeconds": 20}));
    let mut scene = Scene::idle(Mode::Adopted, BATCH, cronjob).await;
    for (action, verb) in [
        (Action::Delay(Duration::from_millis(500)), Verb::Patch),
        (Action::DelayAnswer(Duration::from_secs(2)), Verb::Patch),
        (Action::LagWatch(Duration::from_secs(2)), Verb::Watch),
    ] {
        scene.world.sandbox.faults().install(Fault::new(action).on(verb).resource("batch", "cronjobs"));
    }
    scene.until("08:00:30").await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:05:00").await;
    assert_eq!(scene.events(), ["08:00 missed"]);
    assert_eq!((scene.chat().len(), scene.pings()), (1, vec!["down"]));
    assert_eq!(BATCH.history(&scene.world)["unsent"], Value::Null);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_receiver_that_is_back_gets_the_present_state() {
    for (receiver, restarts) in [("slack", true), ("slack", false), ("healthchecks", true), ("healthchecks", false)] {
        let mut scene = Scene::new(Mode::Observed, BATCH, failing(BATCH, DAILY)).await;
        scene.take_down(receiver);
        scene.fail_recover_and_fail().await;
        scene.bring_up();
        if restarts {
            scene.restart(config(&TYPES)).await;
        }
        scene.expect("08:27:00", "Failing").await;
        let told = if receiver == "slack" { [1, 3, 3] } else { [3, 1, 3] };
        assert_eq!([scene.chat().len(), scene.pings().len(), scene.events().len()], told);
        assert_eq!(scene.chat().last().unwrap(), "failed");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_check_tolerates_the_failures_that_notify_on_leaves_out() {
    for (mode, api) in every_setting() {
        let cronjob = annotated(failing(api, MINUTELY), "succeed-within", "150s");
        let scene = Scene::new(mode, api, annotated(cronjob, "notify-on", "behind; recovered")).await;
        scene.runs_from("08:00:30", "complete", "5s").await;
        scene.runs_from("08:01:30", "fail", "5s").await;
        scene.until("08:04:20").await;
        assert_eq!(scene.pings(), ["up"]);
        scene.runs_from("08:04:50", "complete", "5s").await;
        // The failures still flap, which the check does not show.
        scene.until("08:06:30").await;
        assert_eq!(scene.chat(), ["is behind", "recovered"]);
        assert_eq!(scene.pings()[..3], ["up", "down", "up"]);
        assert_eq!(scene.pings().iter().filter(|ping| **ping == "down").count(), 1);
        assert!(scene.pings().len() >= 4, "{:?}", scene.pings());
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_from_0_4_neither_repeats_nor_loses_an_incident() {
    let fixtures = [
        (Mode::Observed, include_str!("../../../fixtures/histories/0.4.0-observed.json")),
        (Mode::Adopted, include_str!("../../../fixtures/histories/0.4.0-adopted.json")),
    ];
    for (mode, text) in fixtures {
        let cronjob = annotated(failing(BATCH, "0-3 8 * * *"), "succeed-within", "30s");
        let mut scene = Scene::idle(mode, BATCH, cronjob).await;
        scene.world.run_jobs();
        let built_in = scene.world.start_built_in();
        scene.until("08:03:30").await;
        built_in.cancel();
        // Its four runs of 20:12 to 20:15 become those of 08:00 to 08:03.
        let mut text = text.replace("2026-12-27T20:11", &today("07:59:00")[..16]).replace(r#""marked":true,"#, "");
        for minute in 0..5 {
            text = text.replace(&format!("2026-12-27T20:1{}", minute + 2), &today(&format!("08:0{minute}:00"))[..16]);
        }
        let mut old: Value = text.parse().unwrap();
        old["uid"] = scene.world.sandbox.get(BATCH.cronjobs(), "default", "c").unwrap()["metadata"]["uid"].take();
        BATCH.annotate(&scene.world, json!({HISTORY: old.to_string()})).await;
        scene.restart(config(&TYPES)).await;
        scene.until("08:30:00").await;
        assert_eq!(scene.alerts(), ["CronJobBehind", "CronJobUnhealthy"]);
        assert_eq!([scene.chat().len(), scene.events().len(), scene.pings().len()], [0; 3]);
        scene.run_by_hand("repair", "complete").await;
        scene.expect("08:31:00", "Healthy").await;
        assert_eq!(scene.chat(), ["recovered"]);
        assert_eq!(scene.counts().await, [1, 4, 0]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_debug_log_says_why_an_alert_is_held() {
    let log = crate::log::Log::capture();
    let scene = Scene::new(Mode::Adopted, BATCH, failing(BATCH, DAILY)).await;
    scene.until("08:00:01").await;
    scene.fail_writes(503);
    scene.until("08:00:40").await;
    assert_eq!(scene.chat().len(), 0);
    let held = log.lines("alerts are held").pop().unwrap();
    assert_eq!(
        [&held["span"]["object"], &held["reason"]],
        ["default/c", "the incident is not stored in the history yet"]
    );
    scene.end().await;
}

//! The annotation `succeed-within`.

use super::*;
use crate::controller::world::at;

const DEADLINE: &str = "cron_success_expected_timestamp_seconds";

#[tokio::test(start_paused = true)]
async fn a_slow_run_is_behind_once_and_is_not_stopped() {
    for (mode, api) in every_setting() {
        let cronjob = annotated(api.cronjob("0 8,9 * * *", "5m", json!({})), "succeed-within", "20m");
        let scene = Scene::new(mode, api, cronjob).await;
        scene.runs_from("08:30:00", "complete", "3h").await;
        assert_eq!(api.gauge(&scene.world, DEADLINE), at(&today("09:20:00")).timestamp() as f64);
        scene.expect("09:19:55", "Healthy").await;
        scene.expect("09:20:10", "Behind").await;
        let message = scene.bodies("cloudevents")[0]["data"]["message"].to_string();
        assert!(message.contains("still running after 20m; recent runs took 5m"), "{message}");
        scene.expect("11:59:00", "Behind").await;
        assert_eq!(scene.alerts(), ["CronJobBehind"]);
        scene.expect("12:01:00", "Healthy").await;
        assert_eq!(scene.chat(), ["is behind", "recovered"]);
        assert_eq!(scene.events(), ["09:00 behind", "09:00 recovered"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn failures_can_be_tolerated_until_the_cronjob_is_behind() {
    for mode in MODES {
        for (kinds, chat, alerts) in [
            ("behind; recovered", &["is behind", "recovered"][..], &["CronJobBehind"][..]),
            (
                "failed; behind; recovered",
                &["failed", "is behind", "recovered"],
                &["CronJobBehind", "CronJobUnhealthy"],
            ),
        ] {
            let cronjob = annotated(failing(BATCH, MINUTELY), "succeed-within", "30m");
            let scene = Scene::new(mode, BATCH, annotated(cronjob, "notify-on", kinds)).await;
            scene.until("08:29:50").await;
            assert_eq!(scene.alerts(), alerts[1..]);
            scene.expect("08:30:10", "Behind").await;
            assert_eq!(scene.alerts(), alerts);
            assert_eq!(scene.listed().await["cause"], "Error");
            scene.run_by_hand("repair", "complete").await;
            scene.expect("08:30:55", "Healthy").await;
            assert_eq!(scene.chat(), chat);
            scene.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn suspended_excluded_and_edited_times_are_not_owed() {
    let cronjob = |schedule| annotated(BATCH.cronjob(schedule, "30s", json!({})), "succeed-within", "1m");
    for mode in MODES {
        let scene = Scene::new(mode, BATCH, cronjob("*/5 * * * *")).await;
        scene.suspend("08:02:00", true).await;
        scene.suspend("08:22:00", false).await;
        scene.until("08:26:00").await;
        BATCH.edit(&scene.world, json!({"schedule": "0 * * * *"})).await;
        scene.until("08:50:00").await;
        BATCH.edit(&scene.world, json!({"schedule": "*/5 * * * *"})).await;
        scene.expect("09:02:00", "Healthy").await;
        scene.expect_no_alarm();
        scene.end().await;
    }
    let scene = Scene::new(Mode::Adopted, BATCH, annotated(cronjob(MINUTELY), "exclude", "08:01..08:20")).await;
    scene.until("08:10:30").await;
    BATCH.annotate(&scene.world, json!({"cronjob-controller.dev/exclude": null})).await;
    scene.expect("08:12:45", "Healthy").await;
    scene.expect_no_alarm();
    scene.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_deadline_that_is_met_costs_no_request() {
    for (mode, api) in every_setting() {
        let mut requests = Vec::new();
        for (key, value) in [("lint-ignore", ""), ("succeed-within", "30s")] {
            let scene = Scene::new(mode, api, annotated(api.cronjob(MINUTELY, "5s", json!({})), key, value)).await;
            scene.expect("08:10:30", "Healthy").await;
            requests.push(scene.world.sandbox.requests().sum(|_| true));
            scene.end().await;
        }
        assert_eq!(requests[0], requests[1]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_invalid_value_warns_and_holds_no_run() {
    for mode in MODES {
        let cronjob = annotated(BATCH.cronjob(MINUTELY, "5s", json!({})), "succeed-within", "soon");
        let scene = Scene::new(mode, BATCH, cronjob).await;
        scene.expect("08:00:30", "Healthy").await;
        assert_eq!(BATCH.outcomes(&scene.world), ["08:00 succeeded"]);
        let warnings = scene.world.said("c").into_iter().filter(|it| it.message.contains("succeed-within"));
        assert_eq!(Vec::from_iter(warnings.map(|it| it.reason)), ["IgnoredAnnotation"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn asking_only_for_behind_without_a_deadline_warns() {
    for (kinds, warnings) in [("behind; recovered", 1), ("behind; failed", 0)] {
        let scene = Scene::new(Mode::Adopted, BATCH, annotated(failing(BATCH, DAILY), "notify-on", kinds)).await;
        scene.until("07:59:50").await;
        assert_eq!(scene.world.said("c").iter().filter(|it| it.message.contains("succeed-within")).count(), warnings);
        scene.end().await;
    }
}

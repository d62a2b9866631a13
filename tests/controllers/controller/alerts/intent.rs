//! Only what a user has asked for is deliberate, and a suspension acknowledges only the past.

use super::*;

#[tokio::test(start_paused = true)]
async fn a_suspended_template_reports_a_manual_run_that_fails() {
    for (mode, api) in every_setting() {
        let mut scene = Scene::new(mode, api, api.cronjob("0 0 1 1 *", "5s", json!({"suspend": true}))).await;
        scene.expect("08:00:10", "Suspended").await;
        scene.world.kill().await;
        scene.run_by_hand("first", "fail").await;
        scene.until("08:00:30").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("08:01:00", "Failing").await;
        scene.run_by_hand("second", "complete").await;
        scene.expect("08:02:00", "Suspended").await;
        assert_eq!(scene.chat(), ["failed", "recovered"]);
        assert_eq!(scene.pings(), ["down", "up"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_fails_after_the_suspension_is_reported() {
    for (mode, api) in every_setting() {
        let scene = Scene::new(mode, api, failing(api, DAILY)).await;
        scene.runs_from("07:59:40", "fail", "60s").await;
        scene.suspend("08:00:30", true).await;
        scene.expect("08:00:50", "Suspended").await;
        scene.expect("08:01:30", "Failing").await;
        assert_eq!(scene.chat(), ["failed"]);
        // Suspending it once more acknowledges that failure.
        scene.suspend("08:02:00", false).await;
        scene.suspend("08:02:10", true).await;
        scene.expect("08:02:30", "Suspended").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_schedule_that_never_comes_is_a_way_to_run_by_hand() {
    for (mode, api) in every_setting() {
        let scene = Scene::new(mode, api, api.cronjob("0 0 31 2 *", "5s", json!({}))).await;
        scene.expect("08:05:00", "Healthy").await;
        scene.run_by_hand("first", "complete").await;
        scene.expect("08:06:00", "Healthy").await;
        let metrics = scene.world.metrics();
        let invalid: Vec<&str> = metrics.lines().filter(|line| line.starts_with("cron_invalid{")).collect();
        assert!(!invalid.is_empty() && invalid.iter().all(|line| line.ends_with(" 0")), "{invalid:?}");
        scene.expect_no_alarm();
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_is_lost_to_an_outage_is_missed_although_late_runs_are_skipped() {
    for api in APIS {
        let cronjob = annotated(api.cronjob("0,1 8 * * *", "5s", json!({})), "missed-runs", "skip");
        let mut scene = Scene::new(Mode::Adopted, api, annotated(cronjob, "succeed-within", "65s")).await;
        scene.until("08:00:15").await;
        scene.world.kill().await;
        scene.until("08:02:10").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("08:04:00", "Behind").await;
        assert_eq!(api.outcomes(&scene.world), ["08:00 succeeded", "08:01 Deadline"]);
        assert_eq!(scene.chat(), ["missed a run", "is behind"]);
        assert_eq!(scene.pings()[..2], ["up", "down"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_only_overruns_is_described_so() {
    for (mode, api) in every_setting() {
        let scene = Scene::new(mode, api, api.cronjob(MINUTELY, "200s", json!({"concurrencyPolicy": "Forbid"}))).await;
        // Only the success of the first run shows that runs need that long.
        for (time, overruns) in [("08:02:30", false), ("08:05:30", true)] {
            scene.expect(time, "Blocked").await;
            let events = scene.bodies("cloudevents");
            let stuck = events.iter().rfind(|event| event["data"]["kind"] == "stuck").unwrap();
            assert_eq!(
                stuck["data"]["message"].as_str().unwrap().contains("overruns the interval"),
                overruns,
                "{stuck}"
            );
        }
        scene.end().await;
    }
}

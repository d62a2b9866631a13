//! One problem is one incident.

use super::*;

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn runs_that_always_overrun_or_are_always_replaced_are_one_problem() {
    for mode in MODES {
        for (policy, duration) in [("Forbid", "140s"), ("Forbid", "70s"), ("Replace", "140s")] {
            let cronjob = BATCH.cronjob(MINUTELY, duration, json!({"concurrencyPolicy": policy}));
            let scene = Scene::new(mode, BATCH, cronjob).await;
            scene.until("08:55:00").await;
            assert_eq!(scene.chat().len(), 1, "{mode:?} {policy} {duration}: {:?}", scene.chat());
            scene.runs_from("09:30:00", "complete", "5s").await;
            assert_eq!(scene.chat().len(), 2, "the reminder");
            let (alerts, pings) = (scene.bodies("alertmanager"), scene.pings());
            assert!(alerts.iter().all(|body| body[0]["startsAt"] == alerts[0][0]["startsAt"]));
            assert!(pings.iter().skip_while(|ping| **ping == "up").all(|ping| *ping == "down"), "{pings:?}");
            scene.expect("09:36:30", "Healthy").await;
            assert_eq!(scene.chat()[2..], ["recovered"]);
            scene.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_problem_that_returns_flaps_until_three_runs_in_a_row_have_succeeded() {
    for (mode, api) in every_setting() {
        let mut scene = Scene::new(mode, api, failing(api, MINUTELY)).await;
        for minute in 0..9 {
            let outcome = if minute % 2 == 0 { "complete" } else { "fail" };
            scene.runs_from(&format!("08:0{minute}:40"), outcome, "5s").await;
        }
        scene.restart(config(&TYPES)).await;
        scene.expect("08:10:30", "Failing").await;
        assert_eq!(scene.chat(), ["failed", "recovered", "failed"]);
        let message = scene.listed().await["message"].to_string();
        assert!(message.contains("flaps") && message.contains("Its last problem: "), "{message}");
        assert!(scene.bodies("slack")[2]["text"].as_str().unwrap().contains("flaps"));
        scene.expect("08:11:30", "Healthy").await;
        assert_eq!(scene.chat()[3..], ["recovered"]);
        assert_eq!(scene.events().iter().filter(|it| it.ends_with("failed")).count(), 5, "an event for each run");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn chat_is_reminded_only_after_a_change_and_a_restart_repeats_nothing() {
    for (schedule, messages) in [(DAILY, 1), ("*/10 * * * *", 3)] {
        let mut scene = Scene::new(Mode::Adopted, BATCH, failing(BATCH, schedule)).await;
        scene.until("08:25:00").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("10:45:00", "Failing").await;
        assert_eq!(scene.chat(), vec!["failed"; messages]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_blocks_several_runs_is_stuck_once() {
    for mode in MODES {
        let cronjob = BATCH.cronjob("*/5 * * * *", "1000s", json!({"concurrencyPolicy": "Forbid"}));
        let scene = Scene::new(mode, BATCH, cronjob).await;
        for time in ["08:06:30", "08:10:05", "08:10:30", "08:15:30"] {
            scene.expect(time, "Blocked").await;
        }
        assert_eq!(scene.events(), ["08:00 stuck", "08:05 missed", "08:10 missed"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn chat_counts_failures_once_and_only_if_there_are_any() {
    let scene = Scene::new(Mode::Adopted, BATCH, failing(BATCH, "*/30 * * * *")).await;
    scene.runs_from("09:10:00", "complete", "5s").await;
    assert!(scene.listed().await["message"].as_str().unwrap().starts_with("3 failures in a row. "));
    scene.expect("09:31:00", "Healthy").await;
    let counts = scene.bodies("slack").into_iter().map(|it| it["text"].as_str().unwrap().matches("in a row").count());
    assert_eq!(Vec::from_iter(counts), [1, 1, 0]);
    scene.end().await;
}

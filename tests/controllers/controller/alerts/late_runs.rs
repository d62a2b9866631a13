//! A scheduled run that starts late and fails is reported, although a requested run has succeeded since its time.

use super::*;

impl Scene {
    /// A failing CronJob is suspended over its time of 08:00, and a user runs it with success at 08:02.
    async fn after_trial(mode: Mode, api: Api, mut cronjob: Value) -> Self {
        cronjob["spec"]["suspend"] = true.into();
        let scene = Self::new(mode, api, cronjob).await;
        scene.until("08:02:00").await;
        scene.run_by_hand("trial", "complete").await;
        scene
    }
}

#[tokio::test(start_paused = true)]
async fn the_due_run_that_fails_after_a_successful_trial_is_reported_until_a_newer_job_succeeds() {
    for (mode, api) in every_setting() {
        let mut scene = Scene::after_trial(mode, api, failing(api, DAILY)).await;
        scene.suspend("08:03:00", false).await;
        scene.expect("08:04:00", "Failing").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("08:30:00", "Failing").await;
        assert_eq!(scene.chat(), ["failed"]);

        scene.run_by_hand("repair", "complete").await;
        scene.expect("08:32:00", "Healthy").await;
        assert_eq!(scene.chat(), ["failed", "recovered"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_an_outage_has_delayed_past_a_success_is_reported() {
    let mut scene = Scene::new(Mode::Adopted, BATCH, failing(BATCH, DAILY)).await;
    scene.until("07:59:50").await;
    scene.world.kill().await;
    scene.until("08:02:00").await;
    scene.run_by_hand("meanwhile", "complete").await;
    scene.until("08:05:00").await;
    scene.restart(config(&TYPES)).await;
    scene.expect("08:07:00", "Failing").await;
    assert_eq!(scene.chat(), ["failed"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_that_a_policy_has_delayed_past_a_success_is_reported() {
    let due_at_0801 = || failing(BATCH, "1 8 * * *");
    let mut forbidding = due_at_0801();
    forbidding["spec"]["concurrencyPolicy"] = "Forbid".into();
    for (policy, cronjob) in [
        ("jitter", annotated(due_at_0801(), "jitter", "30m")),
        ("pool", annotated(due_at_0801(), "pool", "db")),
        ("after", annotated(due_at_0801(), "after", "other")),
        ("Forbid", forbidding),
    ] {
        let scene = Scene::new(Mode::Adopted, BATCH, cronjob).await;
        let mut other = annotated(BATCH.cronjob(DAILY, "3m", json!({})), "pool", "db");
        other["metadata"]["name"] = "other".into();
        scene.world.create(&other).await;
        if policy == "Forbid" {
            scene.runs_from("08:00:40", "complete", "50s").await;
            scene.trigger("08:00:50", "blocker").await;
            scene.runs_from("08:00:55", "fail", "5s").await;
        }
        scene.until("08:01:05").await;
        scene.run_by_hand("meanwhile", "complete").await;

        scene.until("08:35:00").await;
        let listed = scene.listed().await;
        assert_eq!((&listed["health"], scene.chat()), (&json!("Failing"), vec!["failed".into()]), "{policy}");
        let history = scene.api.history(&scene.world);
        assert!(history["lastFailure"]["delay"].as_u64() > Some(15), "{policy} did not delay the run: {history}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_trial_before_the_failure_does_not_count_towards_the_end_of_flapping() {
    for mode in MODES {
        let scene = Scene::new(mode, BATCH, failing(BATCH, "0,10,20,30,40 8 * * *")).await;
        scene.suspend("08:05:00", true).await;
        scene.until("08:11:00").await;
        scene.run_by_hand("trial", "complete").await;
        scene.suspend("08:12:00", false).await;
        scene.expect("08:14:00", "Failing").await;
        assert_eq!(scene.chat(), ["failed", "recovered", "failed"]);

        scene.runs_from("08:15:00", "complete", "5s").await;
        scene.expect("08:35:00", "Failing").await;
        scene.expect("08:42:00", "Healthy").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_repaired_late_failure_does_not_return_when_its_repair_leaves_the_history() {
    let scene = Scene::after_trial(Mode::Adopted, BATCH, failing(BATCH, DAILY)).await;
    scene.suspend("08:03:00", false).await;
    scene.runs_from("08:04:00", "complete", "5s").await;
    scene.request("repair", &format!("{0}..{0}", today("08:00:00"))).await;
    scene.expect("08:06:00", "Healthy").await;
    assert_eq!(scene.recovered_by(), (today("08:00:00"), json!("repair")));

    scene.request("month", "2026-02-01..2026-02-25").await;
    scene.expect("08:30:00", "Healthy").await;
    assert!(!scene.lists_failure());
    assert_eq!(scene.chat(), ["failed", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_late_failure_is_not_behind_and_holds_up_no_dependent() {
    let upstream = annotated(failing(BATCH, DAILY), "succeed-within", "10m");
    let scene = Scene::after_trial(Mode::Adopted, BATCH, upstream).await;
    let mut dependent = annotated(BATCH.cronjob("20 8 * * *", "5s", json!({})), "after", "c");
    dependent["metadata"]["name"] = "dependent".into();
    scene.world.create(&dependent).await;
    scene.suspend("08:03:00", false).await;

    scene.until("08:30:00").await;
    assert_eq!(scene.world.job_names(BATCH.jobs(), "dependent").await.len(), 1);
    assert_eq!(scene.listed().await["health"], "Failing");
    assert_eq!(scene.alerts().len(), 1, "{:?}", scene.firing());
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_late_failure_is_the_last_result_and_outlasts_its_entry() {
    let mut scene = Scene::after_trial(Mode::Adopted, BATCH, failing(BATCH, DAILY)).await;
    scene.suspend("08:03:00", false).await;
    scene.expect("08:04:00", "Failing").await;
    assert_eq!(scene.listed().await["lastRun"]["outcome"], "Failed");

    scene.runs_from("08:04:00", "complete", "5s").await;
    scene.request("other-days", "2026-02-01..2026-02-12").await;
    scene.expect("08:30:00", "Failing").await;
    assert!(!scene.lists_failure());
    scene.restart(config(&TYPES)).await;
    scene.expect("08:35:00", "Failing").await;
    assert_eq!(scene.chat(), ["failed"]);

    scene.run_by_hand("repair", "complete").await;
    scene.expect("08:37:00", "Healthy").await;
    assert_eq!(scene.chat(), ["failed", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_success_whose_entry_a_backfill_has_pushed_out_is_not_doubted() {
    let scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
    scene.until("08:01:00").await;
    scene.request("other-days", "2026-02-01..2026-02-12").await;
    scene.expect("08:30:00", "Healthy").await;
    let run = scene.listed().await["lastRun"].take();
    assert_eq!((&run["scheduledTime"], &run["outcome"]), (&json!(today("08:00:00")), &json!("Succeeded")), "{run}");
    scene.end().await;
}

//! A backfill that cannot start its next run is stuck, as a scheduled run is.

use cronjob_controller::sandbox::faults::Action;
use cronjob_controller::sandbox::status::Refusal;

use super::backfills::{Jobs, daily, day};
use super::*;

impl Scene {
    fn exceed_quota(&self) {
        self.world.sandbox.faults().install(Fault::refuse(403, None).on(Verb::Create).resource("batch", "jobs"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_backfill_whose_jobs_are_rejected_is_stuck_until_one_is_created() {
    let mut scene = Scene::after_success().await;
    scene.exceed_quota();
    scene.request("one", &day(3)).await;
    scene.expect("08:01:50", "Healthy").await;
    scene.expect("08:02:30", "Blocked").await;
    scene.restart(config(&TYPES)).await;
    scene.expect("08:05:00", "Blocked").await;
    let post = scene.last_post();
    assert!(post.contains("CreateFailed") && post.contains("run.one") && !post.contains("Succeeded"), "{post}");

    scene.world.sandbox.heal();
    scene.until("08:25:00").await;
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.expect("08:30:00", "Healthy").await;
    assert_eq!(scene.chat(), ["is stuck", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_short_rejection_does_not_make_a_backfill_stuck_that_then_waits_for_a_scheduled_run() {
    let cronjob = BATCH.cronjob("0,10 8 * * *", "1h", json!({"concurrencyPolicy": "Forbid"}));
    let scene = Scene::after_run(cronjob, "Complete").await;
    scene.until("08:09:30").await;
    scene.exceed_quota();
    scene.request("one", &day(3)).await;
    scene.until("08:09:59").await;
    scene.world.sandbox.heal();
    scene.until("08:13:00").await;
    assert_eq!((scene.world.created("batch") > 1, scene.chat()), (true, vec![]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_rejection_does_not_quote_a_secret_variable_of_the_job() {
    let mut cronjob = BATCH.cronjob("0,10 8 * * *", "1h", json!({}));
    cronjob["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0]["env"] =
        json!([{"name": "API_TOKEN", "value": "meadow7lark"}, {"name": "TARGET", "value": "production"}]);
    let scene = Scene::after_run(cronjob, "Complete").await;
    let denial = Refusal::new(403, "Forbidden", "not allowed: hunter2xyz, meadow7lark, production");
    scene.world.sandbox.faults().install(Fault::new(Action::Refuse(denial)).on(Verb::Create).resource("batch", "jobs"));
    scene.request("one", &format!(r#"{} {{"DB_PASSWORD":"hunter2xyz"}}"#, day(3))).await;
    scene.expect("08:03:00", "Blocked").await;
    assert!(scene.last_post().contains("production"), "{}", scene.last_post());
    let history = scene.api.history(&scene.world).to_string();
    assert!(history.contains("not allowed: ***, ***, production"), "{history}");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_stuck_backfill_does_not_hide_the_failure_of_a_scheduled_run() {
    let scene = Scene::after_run(BATCH.cronjob("0,10 8 * * *", "1h", json!({})), "Complete").await;
    scene.until("08:10:05").await;
    scene.exceed_quota();
    scene.request("one", &day(3)).await;
    scene.until("08:13:00").await;
    scene.end_jobs(Jobs::Kept, |_| true).await;
    scene.until("08:17:00").await;
    assert_eq!(scene.chat(), ["is stuck", "failed"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_is_stuck_only_while_its_upstream_makes_no_progress() {
    let mut etl = BATCH.cronjob("0 2 * * *", "1h", json!({}));
    etl["metadata"]["name"] = "etl".into();
    let mut report = annotated(daily(json!({"schedule": "0 3 * * *"})), "after", "etl");
    report = annotated(report, "run.one", &day(3));
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, annotated(etl, "run.one", &day(3))).await;
    scene.world.create(&report).await;
    scene.until("08:04:00").await;
    assert_eq!(scene.listed().await["health"], "Healthy");

    scene.end_jobs(Jobs::Kept, |_| true).await;
    scene.until("08:08:00").await;
    let listed = scene.listed().await;
    assert!(listed["health"] == "Blocked" && listed["message"].to_string().contains("waits for etl"), "{listed}");
    assert_eq!(scene.chat(), ["is stuck"]);
    scene.end().await;
}

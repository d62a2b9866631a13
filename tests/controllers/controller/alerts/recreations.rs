//! What the receivers are told if a CronJob with `missed-runs: all` is deleted, or deleted and created again.

use super::outstanding::every_time;
use super::owed::minutes;
use super::*;

#[tokio::test(start_paused = true)]
async fn a_recreation_raises_an_alert_only_if_it_has_cut_off_a_run() {
    let cronjob = annotated(BATCH.cronjob("0,5 8 * * *", "1m", json!({})), "missed-runs", "all");
    let cases =
        [("08:02:00", "08:02:05", vec![]), ("08:00:30", "08:00:35", vec![0]), ("08:04:50", "08:05:10", vec![5])];
    for (deleted, created, lost) in cases {
        let scene = Scene::new(Mode::Adopted, BATCH, cronjob.clone()).await;
        scene.until(deleted).await;
        scene.world.delete(BATCH.cronjobs(), "default", "c").await;
        scene.until(created).await;
        scene.world.create(&cronjob).await;
        scene.until("08:10:00").await;
        assert_eq!(scene.outstanding().await, minutes(lost.clone()));
        if lost.is_empty() {
            scene.expect_no_alarm();
        } else {
            assert_eq!((scene.alerts(), scene.chat().len()), (vec!["CronJobIncomplete".to_owned()], 1));
        }
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_notice_of_a_deletion_names_the_times_that_were_owed_or_waiting() {
    let scene = Scene::after_run(every_time("0,5,6 8 * * *", json!({"concurrencyPolicy": "Forbid"})), "Failed").await;
    scene.until("08:06:30").await;
    scene.world.delete(BATCH.cronjobs(), "default", "c").await;
    scene.until("08:10:00").await;
    let post = scene.last_post();
    assert!(post.contains("*was deleted*") && post.contains(&minutes([0, 5, 6]).join(", ")), "{post}");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_successor_that_is_created_in_time_inherits_even_if_it_is_adopted_much_later() {
    let cronjob = annotated(failing(BATCH, DAILY), "missed-runs", "all");
    let mut scene = Scene::idle(Mode::Adopted, BATCH, cronjob.clone()).await;
    scene.world.options.scope = CronJobScope::Marked;
    scene.mark("true", json!(0)).await;
    scene.world.run_jobs_with_pods();
    scene.restart(config(&TYPES)).await;
    scene.until("08:01:00").await;
    scene.world.delete(BATCH.cronjobs(), "default", "c").await;
    scene.until("08:01:05").await;
    scene.world.create(&cronjob).await;
    scene.until("08:30:00").await;
    scene.mark("true", json!(0)).await;
    scene.until("08:31:00").await;
    assert_eq!(scene.outstanding().await, minutes([0]));
    scene.end().await;
}

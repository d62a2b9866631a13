//! An observed CronJob that gets `startingDeadlineSeconds: 0` without the label of an adoption stops running.

use super::*;

#[tokio::test(start_paused = true)]
async fn a_misspelt_label_is_announced_until_it_is_corrected() {
    for api in APIS {
        let (mut scene, built_in) = Scene::adoptable(api, api.cronjob("*/10 * * * *", "5s", json!({}))).await;
        scene.until("08:01:00").await;
        built_in.cancel();
        scene.mark("ture", json!(0)).await;
        scene.expect("08:02:30", "Invalid").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("08:25:00", "Invalid").await;
        scene.mark("true", json!(0)).await;
        scene.expect("08:26:00", "Healthy").await;
        assert_eq!(scene.chat().len(), 2, "{:?}", scene.chat());
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_adoption_in_two_steps_raises_nothing() {
    let (scene, built_in) = Scene::adoptable(BATCH, BATCH.cronjob("*/10 * * * *", "5s", json!({}))).await;
    scene.until("08:09:40").await;
    built_in.cancel();
    BATCH.edit(&scene.world, json!({"startingDeadlineSeconds": 0})).await;
    scene.adopt("08:10:30", &built_in).await;
    scene.expect("08:15:00", "Healthy").await;
    assert_eq!(scene.counts().await, [2, 0, 0]);
    scene.expect_no_alarm();
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_that_was_switched_off_before_the_install_raises_nothing() {
    let cronjob = BATCH.cronjob(MINUTELY, "5s", json!({"startingDeadlineSeconds": 0}));
    let mut scene = Scene::idle(Mode::Observed, BATCH, cronjob).await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:15:00").await;
    scene.expect_no_alarm();
    BATCH.edit(&scene.world, json!({"startingDeadlineSeconds": null, "schedule": DAILY})).await;
    scene.end().await;
}

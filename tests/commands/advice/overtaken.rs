//! What the commands say and do about the times that a schedule, a pause or a deploy passes over in a chain.

use serde_json::json;

use super::cluster::at;
use super::outstanding::days;
use super::pipelines::{DAILY, REPAIR, chain, chain_with_a_bad_day, member, outstanding, start, succeeded};
use crate::dashboard::served::assert_shows;

#[tokio::test(start_paused = true)]
async fn the_advised_repair_repairs_the_chain_although_a_scheduled_run_overtakes_it() {
    let mut user = chain("50,52,54 7 * * *").await;
    user.cluster.set_bad_times("extract", &["07:50:00", "07:52:00"].map(at)).await;
    user.cluster.pass_until("07:53:45").await;
    user.cluster.set_bad_times("extract", &[]).await;
    user.expect(0, &format!("{REPAIR} --wait")).await;
    assert!(succeeded(&user, "report").starts_with(&["07:50:00", "07:52:00"].map(at)));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn waiting_for_a_repair_fails_if_a_dependent_does_not_succeed_for_a_repaired_input() {
    let mut user = chain("50 7 * * *").await;
    for name in ["extract", "load"] {
        user.cluster.set_bad_times(name, &[at("07:50:00")]).await;
    }
    user.cluster.pass_until("07:53:00").await;
    user.cluster.set_bad_times("extract", &[]).await;
    let output = user.expect(1, &format!("{REPAIR} --wait")).await;
    assert_shows(&output, &["default/load: 1 run did not succeed", "default/report: its run waits until load"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_with_dependents_repeats_each_run_that_has_used_a_backfilled_time() {
    let mut user = start([member("extract", DAILY, None), member("hourly", "30 * * * *", Some("extract"))]).await;
    let output = user.expect(0, "backfill extract --from 2026-01-05 --to 2026-01-05 --with-dependents --dry-run").await;
    assert_shows(
        &output,
        &["hourly backfill requested: 24 runs, Mon 2026-01-05 02:30 UTC to Tue 2026-01-06 01:30 UTC"],
    );
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_pause_says_how_many_times_it_skips_for_good_and_what_the_dependents_lose() {
    let mut user = start([
        member("extract", "0 * * * *", None),
        member("load", "5 * * * *", Some("extract")),
        member("report", "10 * * * *", Some("load")),
        member("rollup", "0 0 * * *", Some("extract")),
    ])
    .await;
    let output = user.expect(0, "pause extract --until 2026-03-02T11:00").await;
    assert_shows(
        &output,
        &[
            "skips 3 times, Mon 2026-03-02 08:00 UTC to Mon 2026-03-02 10:00 UTC, for good",
            "default/load then skips 3 runs",
            "default/report then skips 3 runs",
            "default/rollup then starts 1 run with fewer inputs",
        ],
    );
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_rest_of_a_trial_whose_request_is_erased_is_not_repeated_without_its_variables() {
    let mut user = start([member("task", DAILY, None)]).await;
    user.expect(0, "backfill task --from 2026-01-01 --to 2026-01-04 --env TARGET=scratch").await;
    user.cluster.pass(10).await;
    let annotations = user.cluster.cronjob("task")["metadata"]["annotations"].take();
    let key = annotations.as_object().unwrap().keys().find(|key| key.contains("/run.")).unwrap();
    user.cluster.patch_cronjob("task", json!({"metadata": {"annotations": {key: null}}})).await;
    user.cluster.pass_until_idle().await;
    assert_eq!(outstanding(&mut user, "task").await, days(2..=4));
    assert_shows(&user.expect(1, "backfill task --failed").await, &["variables that are no longer known"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_released_upstream_still_holds_its_dependents_and_their_advice_is_to_adopt_it() {
    let mut user = chain_with_a_bad_day().await;
    user.expect(0, "backfill load --failed").await;
    let output = user.expect(0, "release extract").await;
    assert_shows(
        &output,
        &["default/load stays adopted", "extract has had no success for", "until you adopt extract again"],
    );
    user.cluster.pass(120).await;
    assert_eq!(succeeded(&user, "load"), days([1, 3, 4]));
    assert!(user.advised_changes("load").await.contains(&"adopt extract -n default".to_owned()));
    assert_shows(&user.expect(0, "adopt extract --force").await, &["1 scheduled time is outstanding"]);
    user.cluster.end().await;
}

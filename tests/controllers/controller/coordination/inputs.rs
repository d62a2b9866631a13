//! Which inputs a run needs if some are skipped, and for how long it waits for one that is being repaired.

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::Fault;
use serde_json::json;

use super::periods::{TODAY, pair};
use super::{Crowd, HOURLY};
use crate::controller::apis::APIS;

#[tokio::test(start_paused = true)]
async fn a_rollup_is_skipped_only_if_all_its_inputs_are() {
    for (key, value) in [("exclude", "Sun 09:00..10:30"), ("pause-until", "2026-03-01T10:30")] {
        let crowd = Crowd::new(APIS[0]);
        crowd.add("etl", "*/20 * * * *", "1m", json!({"missed-runs": "all"})).await;
        crowd.add("rollup", "0 9-11 * * *", "1m", json!({"after": "etl", "missed-runs": "all"})).await;
        crowd.add("mail", "0 9-11 * * *", "1m", json!({"after": "rollup", "missed-runs": "all"})).await;
        crowd.until("08:50:00").await;
        crowd.annotate("etl", json!({key: value})).await;
        crowd.until("11:10:00").await;
        assert_eq!(crowd.outcomes("rollup"), ["09:00 succeeded", "10:00 UpstreamSkipped etl", "11:00 succeeded"]);
        assert_eq!(crowd.starts_of("mail"), [61, 182], "{key}");
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_backfill_at_the_end_of_a_chain_runs_the_times_that_have_some_inputs_at_its_root() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", "0 0,12 * * *", "1m", json!({"exclude": "Sat"})).await;
    crowd.add("rollup", "0 0 * * *", "1m", json!({"after": "etl"})).await;
    crowd.add("mail", "0 1 * * *", "1m", json!({"after": "rollup", "run.days": "2026-02-07..2026-02-07"})).await;
    crowd.until("08:10:00").await;
    assert_eq!(crowd.order(), "mail");
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_rollup_whose_last_input_is_skipped_needs_a_success_for_the_one_before() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", "*/20 * * * *", "30m", json!({"missed-runs": "all", "exclude": "Sun 09:00..10:30"})).await;
    crowd.add("rollup", "0 9 * * *", "1m", json!({"after": "etl", "missed-runs": "all"})).await;
    crowd.until("09:30:00").await;
    assert_eq!(crowd.starts_of("rollup"), [70]);
    crowd.end().await;
}

/// `etl` has failed for 08:00 and 09:00, and its repair is requested at 09:55. Each of its runs takes 10 minutes.
async fn overtaken_repair() -> Crowd {
    let crowd = pair(APIS[0], "all").await;
    crowd.edit("etl", json!({"spec": {"concurrencyPolicy": "Forbid"}})).await;
    crowd.set_outcome("etl", "fail").await;
    crowd.until("09:55:00").await;
    crowd.set_outcome("etl", "complete").await;
    crowd.annotate("etl", json!({"run.again": format!("failed {TODAY}")})).await;
    crowd
}

#[tokio::test(start_paused = true)]
async fn a_dependent_waits_for_a_repair_that_a_scheduled_run_has_overtaken() {
    let crowd = overtaken_repair().await;
    crowd.until("10:40:00").await;
    assert_eq!(crowd.outcomes("report"), ["08:00 succeeded", "09:00 succeeded", "10:00 succeeded"]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_repair_that_is_stuck_does_not_hold_the_later_runs_of_a_dependent() {
    let crowd = overtaken_repair().await;
    crowd.until("10:10:00").await;
    crowd.sandbox.faults().install(Fault::refuse(403, None).on(Verb::Create).resource("batch", "jobs"));
    crowd.until("10:20:00").await;
    assert_eq!(crowd.outcomes("report"), ["08:00 succeeded", "09:00 Dependency etl"]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_late_scheduled_run_does_not_replace_the_job_that_the_same_reconcile_has_created_for_a_backfill() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", HOURLY, "10m", json!({"missed-runs": "all"})).await;
    let report = APIS[0].cronjob(HOURLY, "1m", json!({"concurrencyPolicy": "Replace", "suspend": true}));
    crowd.add_with("report", report, json!({"after": "etl", "missed-runs": "all"})).await;
    // The run of 08:00 can start, and that of 09:00 waits for its input.
    crowd.until("09:02:00").await;
    let request = json!({"cronjob-controller.dev/run.day": "2026-02-02T02:00..2026-02-02T02:00"});
    crowd.edit("report", json!({"spec": {"suspend": false}, "metadata": {"annotations": request}})).await;
    crowd.until("09:20:00").await;
    assert_eq!(crowd.outcomes("report"), ["02:00 succeeded", "08:00 succeeded", "09:00 succeeded"]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_time_that_an_edit_drops_has_the_inputs_of_its_own_schedule() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", "*/20 * * * *", "1m", json!({"missed-runs": "all", "exclude": "Sun 08:10..09:00"})).await;
    let mail = APIS[0].cronjob("10,40 8 * * *", "1m", json!({"suspend": true}));
    crowd.add_with("mail", mail, json!({"after": "etl", "missed-runs": "all"})).await;
    crowd.until("08:45:00").await;
    crowd.edit("mail", json!({"spec": {"schedule": "0 * * * *"}})).await;
    crowd.until("08:50:00").await;
    assert_eq!(crowd.outstanding("mail").await, ["03-01T08:10"]);
    crowd.end().await;
}

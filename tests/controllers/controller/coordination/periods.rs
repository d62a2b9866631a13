//! The annotation `after` between two CronJobs with `missed-runs: all`: a run waits for its own period.

use serde_json::json;

use super::{Crowd, HOURLY};
use crate::controller::apis::{APIS, Api};
use crate::controller::policies::restart;

const TODAY: &str = "2026-03-01..2026-03-01";

/// `report` runs after `etl`, which takes 10 minutes. Both are due hourly.
async fn pair(api: Api, policy_of_report: &str) -> Crowd {
    let crowd = Crowd::new(api);
    crowd.add("etl", HOURLY, "10m", json!({"missed-runs": "all"})).await;
    crowd.add("report", HOURLY, "1m", json!({"after": "etl", "missed-runs": policy_of_report})).await;
    crowd
}

impl Crowd {
    /// The `etl` of 08:00 fails, and later ones succeed.
    async fn fail_first_period(&self) {
        self.set_outcome("etl", "fail").await;
        self.until("08:30:00").await;
        self.set_outcome("etl", "complete").await;
    }

    fn has_outstanding(&self, name: &str) -> bool {
        self.history(name)["outstanding"].get("times").is_some()
    }
}

#[tokio::test(start_paused = true)]
async fn a_report_misses_the_period_that_its_upstream_lost_and_both_repetitions_can_be_requested_at_once() {
    for api in APIS {
        let mut crowd = pair(api, "all").await;
        crowd.fail_first_period().await;
        crowd.until("09:30:00").await;
        assert_eq!(crowd.outcomes("report"), ["08:00 Dependency etl", "09:00 succeeded"]);
        assert!(crowd.has_outstanding("report"));

        crowd.annotate("report", json!({"run.again": format!("failed {TODAY}")})).await;
        crowd.annotate("etl", json!({"run.again": format!("failed {TODAY}")})).await;
        crowd.until("09:35:00").await;
        restart(&mut crowd).await;
        crowd.until("09:50:00").await;
        assert_eq!(crowd.order(), "etl etl report etl report");
        crowd.assert_follows(4, 3);
        assert!(!crowd.has_outstanding("etl") && !crowd.has_outstanding("report"));
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_repetition_or_a_dismissal_of_the_upstream_releases_the_waiting_run() {
    for (request, order) in [("failed", "etl etl report etl report"), ("dismiss", "etl etl report report")] {
        let crowd = pair(APIS[0], "all").await;
        crowd.fail_first_period().await;
        crowd.annotate("etl", json!({"run.repair": format!("{request} {TODAY}")})).await;
        crowd.until("09:30:00").await;
        assert_eq!(crowd.order(), order);
        assert_eq!(crowd.outcomes("report"), ["08:00 succeeded", "09:00 succeeded"]);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_manual_run_does_not_stand_in_for_the_periods_of_a_suspended_upstream() {
    for api in APIS {
        let crowd = pair(api, "all").await;
        crowd.edit("etl", json!({"spec": {"suspend": true, "concurrencyPolicy": "Forbid"}})).await;
        crowd.until("09:05:00").await;
        crowd.annotate("etl", json!({"run.manual": "now"})).await;
        crowd.until("09:20:00").await;
        assert_eq!(crowd.order(), "etl");
        crowd.edit("etl", json!({"spec": {"suspend": false}})).await;
        crowd.until("09:50:00").await;
        let reports = Vec::from_iter(crowd.spans().into_iter().filter(|span| span.owner == "report"));
        // In minutes since 08:00.
        assert_eq!(Vec::from_iter(reports.iter().map(|span| span.start / 60_000)), [90, 100]);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_later_success_does_not_stand_in_for_a_period_that_is_still_running() {
    let crowd = pair(APIS[0], "all").await;
    let duration = |value: &str| {
        let metadata = json!({"annotations": {"sandbox.cronjob-controller.dev/duration": value}});
        json!({"spec": {"jobTemplate": {"metadata": metadata}}})
    };
    crowd.edit("etl", duration("90m")).await;
    crowd.until("08:30:00").await;
    crowd.edit("etl", duration("1m")).await;
    crowd.until("09:50:00").await;
    assert_eq!(crowd.order(), "etl etl report report");
    crowd.assert_follows(2, 0);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_deliberate_skip_is_passed_on_although_a_later_period_has_succeeded() {
    let crowd = pair(APIS[0], "all").await;
    crowd.annotate("etl", json!({"exclude": "Sun 08:00..08:30"})).await;
    crowd.edit("report", json!({"spec": {"suspend": true}})).await;
    crowd.until("09:20:00").await;
    crowd.edit("report", json!({"spec": {"suspend": false}})).await;
    crowd.until("09:30:00").await;
    assert_eq!(crowd.outcomes("report"), ["08:00 UpstreamSkipped etl", "09:00 succeeded"]);
    assert!(!crowd.has_outstanding("report"));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_plain_backfill_and_a_dependent_without_the_policy_do_not_wait_for_the_period() {
    let crowd = pair(APIS[0], "latest").await;
    crowd.fail_first_period().await;
    crowd.annotate("etl", json!({"run.manual": "now"})).await;
    crowd.until("08:50:00").await;
    assert_eq!(crowd.outcomes("report"), ["08:00 succeeded"]);

    crowd.annotate("report", json!({"missed-runs": "all", "run.again": "2026-03-01T08:00..2026-03-01T08:00"})).await;
    crowd.until("08:55:00").await;
    assert_eq!(crowd.order(), "etl etl report report");
    assert!(crowd.has_outstanding("etl"));
    crowd.end().await;
}

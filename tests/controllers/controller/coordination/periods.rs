//! The annotation `after` for backfills, and between two CronJobs with `missed-runs: all`: a run waits for its inputs.

use std::time::Duration;

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault, Hold, Release};
use serde_json::json;

use super::{Crowd, HOURLY};
use crate::controller::apis::{APIS, Api, today};
use crate::controller::policies::restart;

pub(super) const DAILY: &str = "0 2 * * *";
pub(super) const TODAY: &str = "2026-03-01..2026-03-01";

/// `report` runs after `etl`, which takes 10 minutes. Both are due hourly.
pub(super) async fn pair(api: Api, policy_of_report: &str) -> Crowd {
    let crowd = Crowd::new(api);
    crowd.add("etl", HOURLY, "10m", json!({"missed-runs": "all"})).await;
    crowd.add("report", HOURLY, "1m", json!({"after": "etl", "missed-runs": policy_of_report})).await;
    crowd
}

impl Crowd {
    /// The `etl` of 08:00 fails, and later ones succeed.
    pub(super) async fn fail_first_period(&self) {
        self.set_outcome("etl", "fail").await;
        self.until("08:30:00").await;
        self.set_outcome("etl", "complete").await;
    }

    /// When the Jobs of the CronJob `name` were created, in minutes since 08:00.
    pub(super) fn starts_of(&self, name: &str) -> Vec<i64> {
        self.spans().iter().filter(|span| span.owner == name).map(|span| span.start / 60_000).collect()
    }

    pub(super) fn has_outstanding(&self, name: &str) -> bool {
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
        assert_eq!(crowd.starts_of("report"), [90, 100]);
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
async fn a_dependent_without_the_policy_waits_for_the_period_only_in_a_backfill() {
    let crowd = pair(APIS[0], "latest").await;
    crowd.fail_first_period().await;
    crowd.annotate("etl", json!({"run.manual": "now"})).await;
    crowd.until("08:50:00").await;
    assert_eq!(crowd.outcomes("report"), ["08:00 succeeded"]);

    crowd.annotate("report", json!({"run.again": "2026-03-01T08:00..2026-03-01T08:00"})).await;
    crowd.until("08:55:00").await;
    assert_eq!(crowd.order(), "etl etl report");
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_waits_for_the_backfill_of_its_upstream_and_for_no_time_that_is_not_owed() {
    for (api, policy) in [(APIS[0], "all"), (APIS[0], "latest"), (APIS[1], "all")] {
        let crowd = Crowd::new(api);
        crowd.add("etl", DAILY, "10m", json!({"missed-runs": policy, "max-active": "1"})).await;
        crowd.add("report", DAILY, "1m", json!({"after": "etl", "missed-runs": policy})).await;
        crowd.annotate("etl", json!({"run.days": "2026-02-02..2026-02-03"})).await;
        crowd.annotate("report", json!({"run.days": "2026-02-01..2026-02-03 force"})).await;
        crowd.until("08:30:00").await;
        assert_eq!(crowd.starts_of("report"), [0, 9, 19], "{:?}", crowd.spans());
        assert!(crowd.message("report", "RequestWaiting").contains("waits for CronJob etl"));
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_backfill_passes_over_a_time_whose_input_is_lost_and_goes_on() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", DAILY, "1m", json!({})).await;
    crowd.add("report", DAILY, "1m", json!({"after": "etl"})).await;
    crowd.set_outcome("etl", "fail").await;
    crowd.annotate("etl", json!({"run.bad": "2026-02-02..2026-02-02"})).await;
    crowd.set_outcome("etl", "complete").await;
    crowd.annotate("report", json!({"run.days": "2026-02-02..2026-02-03"})).await;
    crowd.until("08:10:00").await;
    assert_eq!(crowd.order(), "etl", "it waits until the upstream has succeeded for a later time");

    crowd.annotate("etl", json!({"run.good": "2026-02-03..2026-02-03"})).await;
    crowd.until("08:20:00").await;
    assert_eq!(crowd.order(), "etl etl report");
    assert_eq!(crowd.history("report")["outstanding"]["times"][0][0], "2026-02-02T02:00:00Z");
    assert!(crowd.message("report", "RunSkipped").contains("outstanding time of CronJob etl"));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_leaves_out_what_the_root_of_its_chain_excludes_but_not_what_it_has_paused() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("extract", DAILY, "1m", json!({"exclude": "2026-02-02", "pause-until": "2026-04-01"})).await;
    crowd.add("load", DAILY, "1m", json!({"after": "extract"})).await;
    crowd.add("report", DAILY, "1m", json!({"after": "load", "run.days": "2026-02-01..2026-02-03"})).await;
    crowd.until("08:10:00").await;
    assert_eq!(crowd.order(), "report report");
    assert!(!crowd.has_outstanding("report"));
    assert!(crowd.message("report", "RunSkipped").contains("Skipped 2026-02-02T02:00:00Z"));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_rollup_needs_every_input_of_its_window_and_one_lost_input_does_not_stop_it() {
    for api in APIS {
        let crowd = Crowd::new(api);
        crowd.add("etl", "*/10 * * * *", "1m", json!({"missed-runs": "all"})).await;
        crowd.add("rollup", "40 * * * *", "1m", json!({"after": "etl", "missed-runs": "all"})).await;
        crowd.until("08:05:00").await;
        crowd.set_outcome("etl", "fail").await;
        crowd.until("08:15:00").await;
        crowd.set_outcome("etl", "complete").await;
        crowd.until("09:45:00").await;
        assert_eq!(crowd.outcomes("rollup"), ["08:40 Dependency etl", "09:40 succeeded"]);

        crowd.annotate("rollup", json!({"run.again": format!("failed {TODAY}")})).await;
        crowd.until("09:47:00").await;
        crowd.annotate("etl", json!({"run.again": format!("failed {TODAY}")})).await;
        crowd.until("09:49:30").await;
        assert_eq!(crowd.starts_of("rollup"), [101, 108]);
        assert!(!crowd.has_outstanding("rollup"));
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_of_the_upstreams_schedule_releases_no_run() {
    // The second dependent has the failed time in the window of its first run only.
    for (schedule, edited) in [(HOURLY, "45 * * * *"), ("0,20 8 * * *", "*/5 * * * *")] {
        let crowd = Crowd::new(APIS[0]);
        crowd.add("etl", HOURLY, "1m", json!({"missed-runs": "all"})).await;
        crowd.add("report", schedule, "1m", json!({"after": "etl", "missed-runs": "all"})).await;
        crowd.fail_first_period().await;
        crowd.edit("etl", json!({"spec": {"schedule": edited}})).await;
        crowd.until("08:55:00").await;
        assert_eq!(crowd.starts_of("report"), [0; 0], "{edited}");
        assert!(crowd.has_outstanding("report"));
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_exclusion_is_passed_on_after_the_history_has_dropped_its_entry() {
    for (key, value) in [("exclude", "Sun 08:00..08:01"), ("pause-until", "2026-03-01T08:01")] {
        let crowd = Crowd::new(APIS[0]);
        crowd.add("etl", "* 8 * * *", "5s", json!({"missed-runs": "all", key: value})).await;
        crowd.add("report", "0,1,59 8 * * *", "1m", json!({"after": "etl", "missed-runs": "all"})).await;
        crowd.edit("report", json!({"spec": {"suspend": true}})).await;
        crowd.until("08:20:30").await;
        crowd.annotate("etl", json!({key: null})).await;
        crowd.edit("report", json!({"spec": {"suspend": false}})).await;
        crowd.until("08:25:00").await;
        assert_eq!(crowd.outcomes("report"), ["08:00 UpstreamSkipped etl", "08:01 succeeded"], "{key}");
        assert!(!crowd.has_outstanding("report"));
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_exclusion_that_is_added_later_skips_no_run_whose_input_has_succeeded() {
    let crowd = pair(APIS[0], "all").await;
    crowd.edit("report", json!({"spec": {"suspend": true}})).await;
    crowd.until("09:20:00").await;
    crowd.annotate("etl", json!({"exclude": "Sun", "pause-until": "2026-03-02"})).await;
    crowd.edit("report", json!({"spec": {"suspend": false}})).await;
    crowd.until("09:30:00").await;
    assert_eq!(crowd.outcomes("report"), ["08:00 succeeded", "09:00 succeeded"]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_manual_run_of_the_upstream_neither_releases_a_run_nor_makes_it_miss() {
    for dismisses in [false, true] {
        let crowd = pair(APIS[0], "all").await;
        crowd.fail_first_period().await;
        if dismisses {
            crowd.annotate("etl", json!({"run.old": format!("dismiss {TODAY}")})).await;
        }
        crowd.annotate("etl", json!({"run.manual": "now"})).await;
        crowd.until("08:55:00").await;
        assert_eq!((crowd.order(), crowd.outcomes("report")), ("etl etl".to_owned(), vec![]));
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_beyond_the_limit_owes_no_time_that_the_root_of_the_chain_excludes() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", HOURLY, "1m", json!({"missed-runs": "all", "exclude": "Sun 09:00..09:30"})).await;
    for (name, upstream) in [("report", "etl"), ("mail", "report")] {
        crowd.add(name, HOURLY, "1m", json!({"missed-runs": "all", "missed-runs-limit": "1", "after": upstream})).await;
        crowd.edit(name, json!({"spec": {"suspend": true}})).await;
    }
    crowd.until("10:30:00").await;
    for name in ["mail", "report"] {
        crowd.edit(name, json!({"spec": {"suspend": false}})).await;
        assert_eq!(crowd.history(name)["outstanding"]["times"], json!([[today("08:00:00"), today("08:00:00"), 1]]));
    }
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_of_the_dependents_schedule_keeps_the_window_of_its_outstanding_time() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", "*/20 * * * *", "1m", json!({"missed-runs": "all"})).await;
    crowd.add("rollup", "40 * * * *", "1m", json!({"after": "etl", "missed-runs": "all"})).await;
    crowd.fail_first_period().await;
    crowd.until("08:50:00").await;
    crowd.annotate("rollup", json!({"run.again": format!("failed {TODAY}")})).await;
    crowd.edit("rollup", json!({"spec": {"schedule": "30 * * * *"}})).await;
    crowd.until("09:10:00").await;
    assert_eq!(crowd.starts_of("rollup"), [0; 0]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_of_a_suspended_upstream_releases_no_run_before_its_backlog_is_stored() {
    let crowd = pair(APIS[0], "all").await;
    crowd.until("08:30:00").await;
    crowd.edit("etl", json!({"spec": {"suspend": true}})).await;
    crowd.until("09:30:00").await;
    let slow_write = Fault::new(Action::Delay(Duration::from_secs(2))).on(Verb::Patch).name("etl");
    crowd.sandbox.faults().install(slow_write.skip(1).times(1));
    crowd.edit("etl", json!({"spec": {"schedule": "0 8 * * *"}})).await;
    crowd.until("09:50:00").await;
    assert_eq!(crowd.order(), "etl report");
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_exclusion_is_still_passed_on_after_an_edit_of_the_upstreams_schedule() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", HOURLY, "1m", json!({"missed-runs": "all", "exclude": "Sun 09:00..10:00"})).await;
    crowd.add("report", "30 * * * *", "1m", json!({"after": "etl", "missed-runs": "all"})).await;
    crowd.until("09:20:00").await;
    crowd.edit("etl", json!({"spec": {"schedule": "10 * * * *"}})).await;
    crowd.until("09:40:00").await;
    crowd.annotate("report", json!({"run.again": "2026-03-01T09:30..2026-03-01T09:30"})).await;
    crowd.until("09:50:00").await;
    assert_eq!(crowd.outcomes("report"), ["08:30 succeeded", "09:30 UpstreamSkipped etl"]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_exclusion_of_the_root_passes_a_suspended_dependent_whose_schedule_is_edited() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", HOURLY, "1m", json!({"missed-runs": "all", "exclude": "Sun 09:00..09:05"})).await;
    crowd.add("report", HOURLY, "1m", json!({"missed-runs": "all", "after": "etl"})).await;
    crowd.add("mail", "30 * * * *", "1m", json!({"missed-runs": "all", "after": "report"})).await;
    crowd.until("08:40:00").await;
    crowd.edit("report", json!({"spec": {"suspend": true}})).await;
    crowd.until("09:20:00").await;
    crowd.edit("report", json!({"spec": {"schedule": "10 * * * *"}})).await;
    crowd.edit("report", json!({"spec": {"suspend": false}})).await;
    crowd.until("10:40:00").await;
    assert_eq!(crowd.outcomes("mail"), ["08:30 succeeded", "09:30 UpstreamSkipped report", "10:30 succeeded"]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_time_of_both_the_old_and_the_new_schedule_keeps_the_wider_window() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", "*/20 * * * *", "1m", json!({"missed-runs": "all"})).await;
    crowd.add("rollup", "*/20 * * * *", "1m", json!({"after": "etl", "missed-runs": "all"})).await;
    crowd.fail_first_period().await;
    crowd.set_outcome("rollup", "fail").await;
    crowd.until("08:50:00").await;
    crowd.edit("rollup", json!({"spec": {"schedule": "40 * * * *"}})).await;
    crowd.annotate("rollup", json!({"run.again": "failed 2026-03-01T08:40..2026-03-01T08:40"})).await;
    crowd.until("09:10:00").await;
    assert_eq!(crowd.starts_of("rollup"), [41], "the repetition waits for the input of 08:00");
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_whose_newest_input_is_excluded_is_outstanding_if_an_earlier_one_is_lost() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", "0 2,14 * * *", "10m", json!({})).await;
    crowd.add("report", "0 15 * * *", "1m", json!({"after": "etl"})).await;
    crowd.set_outcome("etl", "fail").await;
    crowd.annotate("etl", json!({"run.bad": "2026-02-02T02:00..2026-02-02T02:00"})).await;
    crowd.set_outcome("etl", "complete").await;
    crowd.annotate("etl", json!({"run.later": "2026-02-03T02:00..2026-02-03T02:00"})).await;
    crowd.until("08:15:00").await;
    crowd.annotate("etl", json!({"run.open": "2026-02-02T14:00..2026-02-02T14:00"})).await;
    crowd.annotate("etl", json!({"exclude": "Mon 14:00..14:30"})).await;
    crowd.annotate("report", json!({"run.day": "2026-02-02..2026-02-02"})).await;
    crowd.until("08:40:00").await;
    assert_eq!((crowd.starts_of("report"), crowd.has_outstanding("report")), (vec![], true));
    assert!(crowd.message("report", "RunSkipped").contains("it needs an outstanding time of CronJob etl"));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_waits_for_a_request_of_its_upstream_that_the_cache_lacks() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add_with("etl", APIS[1].cronjob(DAILY, "10m", json!({})), json!({})).await;
    crowd.add("report", DAILY, "1m", json!({"after": "etl"})).await;
    crowd.until("08:10:00").await;
    crowd.sandbox.hold_cache(APIS[1].cronjobs(), Hold { until: Release::Told, lists: true });
    let request = json!({"cronjob-controller.dev/run.day": "2026-02-02T02:00..2026-02-02T02:00"});
    for (api, name) in [(APIS[1], "etl"), (APIS[0], "report")] {
        crowd.patch(api.cronjobs(), "default", name, &json!({"metadata": {"annotations": request}})).await;
    }
    crowd.until("08:11:00").await;
    assert_eq!(crowd.order(), "");
    crowd.sandbox.heal();
    crowd.until("08:30:00").await;
    assert_eq!(crowd.order(), "etl report");
    crowd.assert_follows(1, 0);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_upstream_that_cannot_be_read_holds_the_backfill_but_no_scheduled_run() {
    let crowd = pair(APIS[0], "all").await;
    crowd.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Get).name("etl"));
    crowd.annotate("report", json!({"run.day": "2026-02-02T02:00..2026-02-02T02:00"})).await;
    crowd.until("08:30:00").await;
    assert_eq!(crowd.starts_of("report"), [10]);
    crowd.sandbox.heal();
    crowd.until("08:55:00").await;
    assert_eq!(crowd.starts_of("report").len(), 2);
    crowd.end().await;
}

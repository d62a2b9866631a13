//! Runs that are due before a change freeze, and would start during it.

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::Fault;
use http::Method;
use serde_json::json;

use super::{Crowd, HOURLY};
use crate::controller::apis::APIS;

const DAILY: &str = "0 8 * * *";

impl Crowd {
    async fn add_calendar(&self, text: &str) {
        let calendar = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": text},
            "metadata": {"name": "days", "labels": {"cronjob-controller.dev/calendar": "true"}}});
        self.request(Method::POST, "/api/v1/namespaces/default/configmaps", &calendar).await.unwrap();
    }

    /// Adds the calendar `days` with one event. `start` is like `0810`.
    async fn add_freeze(&self, start: &str, duration: &str) {
        let event = format!("BEGIN:VEVENT\nDTSTART:20260301T{start}00Z\nDURATION:{duration}\nEND:VEVENT");
        self.add_calendar(&format!("BEGIN:VCALENDAR\n{event}\nEND:VCALENDAR")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_whose_upstream_ends_in_a_freeze_is_skipped() {
    for api in APIS {
        let crowd = Crowd::new(api);
        crowd.add_freeze("0810", "P2D").await;
        crowd.add("build", DAILY, "30m", json!({})).await;
        crowd.add("deploy", DAILY, "1m", json!({"after": "build", "calendar": "days"})).await;
        crowd.add("verify", DAILY, "1m", json!({"after": "deploy"})).await;
        crowd.add("report", DAILY, "1m", json!({"after": "build"})).await;
        crowd.until("08:40:00").await;
        assert_eq!(crowd.order(), "build report");
        assert_eq!(crowd.outcomes("deploy"), ["08:00 Calendar"]);
        assert_eq!(crowd.outcomes("verify"), ["08:00 UpstreamSkipped deploy"]);
        assert_eq!((crowd.missed(), crowd.listed("deploy").await["health"].take()), (0.0, json!("Healthy")));
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_whose_wait_outlasts_a_freeze_starts() {
    let mut crowd = Crowd::new(APIS[0]);
    crowd.add_freeze("0810", "PT10M").await;
    crowd.add("build", DAILY, "30m", json!({"pool": "db=1"})).await;
    crowd.add("deploy", DAILY, "1m", json!({"after": "build", "calendar": "days"})).await;
    crowd.add("pooled", "1 8 * * *", "1m", json!({"pool": "db=1", "calendar": "days"})).await;
    crowd.until("08:15:00").await;
    crowd.kill().await;
    crowd.start();
    crowd.until("08:40:00").await;
    assert_eq!([crowd.outcomes("deploy"), crowd.outcomes("pooled")], [["08:00 succeeded"], ["08:01 succeeded"]]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_pool_slot_that_comes_in_a_freeze_goes_to_the_next_waiter() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add_freeze("0810", "P2D").await;
    crowd.add("first", DAILY, "30m", json!({"pool": "db=1"})).await;
    crowd.add("frozen", "1 8 * * *", "1m", json!({"pool": "db=1", "calendar": "days"})).await;
    crowd.add("last", "2 8 * * *", "1m", json!({"pool": "db=1"})).await;
    crowd.until("08:40:00").await;
    assert_eq!((crowd.order(), crowd.outcomes("frozen")), ("first last".into(), vec!["08:01 Calendar".into()]));
    crowd.assert_follows(1, 0);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn no_run_is_caught_up_in_a_freeze_and_only_the_backlog_of_missed_runs_all_after_it() {
    for (missed_runs, is_outage) in [("latest", false), ("latest", true), ("all", false), ("all", true)] {
        let mut crowd = Crowd::new(APIS[0]);
        crowd.add_freeze("0910", "PT30M").await;
        crowd.add("deploy", HOURLY, "1m", json!({"calendar": "days", "missed-runs": missed_runs})).await;
        crowd.edit("deploy", json!({"spec": {"suspend": !is_outage}})).await;
        if is_outage {
            crowd.kill().await;
        }
        crowd.until("09:20:00").await;
        crowd.edit("deploy", json!({"spec": {"suspend": false}})).await;
        if is_outage {
            crowd.start();
        }
        crowd.until("09:39:00").await;
        assert_eq!(crowd.order(), "", "{missed_runs} {is_outage}");
        if missed_runs == "all" {
            assert_eq!(crowd.listed("deploy").await["health"], "Waiting", "{is_outage}");
        }
        crowd.until("09:45:00").await;
        crowd.kill().await;
        crowd.start();
        crowd.until("10:02:00").await;
        if missed_runs == "all" {
            assert_eq!(crowd.starts_of("deploy"), [100, 100, 120], "{is_outage}");
            assert_eq!(crowd.history("deploy")["problem"], json!(null), "{is_outage}");
        } else {
            assert_eq!(crowd.starts_of("deploy"), [120], "{is_outage}");
            assert!(crowd.outcomes("deploy").contains(&"09:00 Calendar".to_owned()), "{is_outage}");
        }
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_newer_time_in_a_freeze_does_not_hold_the_runs_to_catch_up() {
    for (upstream_takes, start_min) in [("70m", 80), ("90m", 90)] {
        let crowd = Crowd::new(APIS[0]);
        crowd.add_freeze("0850", "PT30M").await;
        crowd.add("build", DAILY, upstream_takes, json!({})).await;
        let policy = json!({"after": "build", "calendar": "days", "missed-runs": "all"});
        crowd.add("deploy", "0 8,9 * * *", "1m", policy).await;
        crowd.until("09:40:00").await;
        // Removing the calendar revives no run.
        crowd.annotate("deploy", json!({"calendar": null})).await;
        crowd.until("09:50:00").await;
        let mut outcomes = crowd.outcomes("deploy");
        outcomes.sort();
        assert_eq!(outcomes, ["08:00 succeeded", "09:00 Calendar"]);
        assert_eq!(crowd.starts_of("deploy"), [start_min]);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn whole_days_and_lists_judge_only_the_scheduled_time() {
    let all_day = "BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART:20260302\nEND:VEVENT\nEND:VCALENDAR";
    for text in [all_day, "2026-03-01T23:55..2026-03-03T00:00"] {
        let crowd = Crowd::new(APIS[0]);
        crowd.add_calendar(text).await;
        crowd.add("build", "50 23 * * *", "30m", json!({})).await;
        crowd.add("deploy", "50 23 * * *", "1m", json!({"after": "build", "calendar": "days"})).await;
        crowd.pass_until("2026-03-02T00:30:00Z").await;
        assert_eq!(crowd.order(), "build deploy");
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn jitter_moves_no_run_into_a_freeze() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add_freeze("0801", "PT10H").await;
    crowd.add("deploy", DAILY, "1m", json!({"calendar": "days", "jitter": "9h"})).await;
    crowd.until("07:59:50").await;
    let next = crowd.listed("deploy").await["nextRun"].to_string();
    assert!(next.contains("2026-03-02"), "{next}");
    crowd.until("19:00:00").await;
    assert_eq!(crowd.outcomes("deploy"), ["08:00 Calendar"]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_create_request_that_is_still_waiting_is_withdrawn_when_a_freeze_begins() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add_freeze("0801", "P2D").await;
    crowd.add("deploy", DAILY, "1m", json!({"calendar": "days"})).await;
    crowd.edit("deploy", json!({"spec": {"suspend": true}})).await;
    crowd.until("08:00:50").await;
    let slow = Fault::refuse(429, Some(20)).on(Verb::Create).resource("batch", "jobs").times(1);
    crowd.sandbox.faults().install(slow);
    crowd.edit("deploy", json!({"spec": {"suspend": false}})).await;
    crowd.until("08:05:00").await;
    assert_eq!((crowd.order(), crowd.outcomes("deploy")), (String::new(), vec!["08:00 Calendar".into()]));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_is_invalid_while_only_the_controller_may_not_read_its_calendar() {
    let crowd = Crowd::new(APIS[0]);
    let forbidden = Fault::refuse(403, None).on(Verb::List).on(Verb::Watch).resource("", "configmaps");
    let fault = crowd.sandbox.faults().install(forbidden);
    crowd.add_calendar("12-25").await;
    crowd.add("deploy", "0 9 * * *", "1m", json!({"calendar": "days"})).await;
    crowd.until("08:10:00").await;
    let held = crowd.listed("deploy").await;
    assert!(held["health"] == "Invalid" && held.to_string().contains("rbac.calendars"), "{held}");
    crowd.sandbox.faults().remove(fault);
    crowd.until("08:30:00").await;
    assert_eq!(crowd.listed("deploy").await["health"], "Healthy");
    crowd.until("09:02:00").await;
    assert_eq!(crowd.outcomes("deploy"), ["09:00 succeeded"]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_that_has_replaced_a_job_starts_after_its_deadline_but_not_in_a_freeze() {
    for api in APIS {
        let crowd = Crowd::new(api);
        crowd.add_freeze("0806", "PT1H").await;
        let spec = json!({"concurrencyPolicy": "Replace", "startingDeadlineSeconds": 10});
        for (name, policy) in [("free", json!({})), ("frozen", json!({"calendar": "days"}))] {
            crowd.add_with(name, api.cronjob("0,5 8 * * *", "1h", spec.clone()), policy).await;
        }
        crowd.until("08:04:00").await;
        let denial = Fault::refuse(403, None).on(Verb::Create).resource(api.jobs().group, "jobs");
        let denial = crowd.sandbox.faults().install(denial);
        crowd.until("08:06:01").await;
        crowd.sandbox.faults().remove(denial);
        crowd.until("08:12:00").await;
        assert_eq!(["free", "frozen"].map(|name| crowd.order().matches(name).count()), [2, 1]);
        assert_eq!(crowd.outcomes("frozen"), ["08:00 replaced", "08:05 Calendar"]);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_that_waits_for_the_end_of_a_freeze_holds_no_backfill_and_no_slot() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add_freeze("0810", "P2D").await;
    crowd.add("first", DAILY, "30m", json!({"pool": "db=1"})).await;
    crowd.add("frozen", "1 8 * * *", "1m", json!({"pool": "db=1", "calendar": "days", "missed-runs": "all"})).await;
    crowd.add("last", "2 8 * * *", "1m", json!({"pool": "db=1"})).await;
    crowd.until("08:40:00").await;
    crowd.annotate("frozen", json!({"run.old": "2026-02-02..2026-02-02"})).await;
    crowd.until("08:50:00").await;
    assert_eq!(crowd.order(), "first last frozen");
    crowd.pass_until("2026-03-03T08:40:00Z").await;
    assert_eq!(crowd.starts_of("frozen"), [40, 48 * 60 + 31], "the times in the freeze are skipped");
    crowd.end().await;
}

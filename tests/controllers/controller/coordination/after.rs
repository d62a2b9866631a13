//! The annotation `after`: runs that wait for another CronJob.

use std::sync::Arc;

use cronjob_controller::controllers::CronJobScope;
use serde_json::{Value, json};

use super::{Crowd, HOURLY};
use crate::controller::apis::{APIS, Api, today};
use crate::controller::notifications::Receivers;
use crate::controller::policies::restart;

/// `load` runs after `extract`, which takes 10 minutes. Both are due hourly.
async fn pair(api: Api, policy: Value) -> Crowd {
    let crowd = Crowd::new(api);
    crowd.add("extract", HOURLY, "10m", json!({})).await;
    crowd.add("load", HOURLY, "1m", json!({"after": "extract"})).await;
    crowd.annotate("load", policy).await;
    crowd
}

#[tokio::test(start_paused = true)]
async fn a_chain_across_both_apis_runs_in_order_with_a_crash_and_without_a_history() {
    for (history, crashes) in [(true, false), (true, true), (false, true)] {
        let mut crowd = Crowd::new(APIS[0]);
        crowd.options.history = history;
        restart(&mut crowd).await;
        crowd.add("extract", HOURLY, "5m", json!({"jitter": "10m"})).await;
        crowd.add_with("clean", APIS[1].cronjob(HOURLY, "10m", json!({})), json!({"after": "extract"})).await;
        crowd.add("load", HOURLY, "1m", json!({"after": "extract; clean"})).await;
        crowd.until("08:04:00").await;
        if history {
            let blocked = json!({"at": today("08:00:00"), "reason": "Dependency", "after": "extract"});
            assert_eq!(crowd.history("load")["blocked"], blocked);
        }
        if crashes {
            restart(&mut crowd).await;
        }
        crowd.until("09:30:00").await;
        assert_eq!(crowd.order(), "extract clean load extract clean load");
        [1, 2, 4, 5].into_iter().for_each(|index| crowd.assert_follows(index, index - 1));
        assert_eq!(crowd.times_said("load", "InvalidAnnotation") + crowd.times_said("clean", "InvalidAnnotation"), 0);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_upstream_holds_the_run_until_a_repair_or_the_next_run() {
    for api in APIS {
        let crowd = pair(api, json!({})).await;
        crowd.set_outcome("extract", "fail").await;
        crowd.until("09:20:00").await;
        assert_eq!((crowd.outcomes("load"), crowd.missed()), (vec!["08:00 Dependency extract".into()], 1.0));
        assert!(crowd.message("load", "RunSkipped").contains("waiting for CronJob extract"));
        crowd.set_outcome("extract", "complete").await;
        crowd.annotate("extract", json!({"run.repair": "now"})).await;
        crowd.until("09:40:00").await;
        assert_eq!(crowd.order(), "extract extract extract load");
        crowd.assert_follows(3, 2);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_older_run_that_ends_late_releases_nothing_and_a_deleted_job_still_counts() {
    let crowd = Crowd::new(APIS[0]);
    let extract = APIS[0].cronjob("0,5 * * * *", "10m", json!({"successfulJobsHistoryLimit": 0}));
    crowd.add_with("extract", extract, json!({})).await;
    crowd.add("load", "6,30 * * * *", "1m", json!({"after": "extract"})).await;
    crowd.until("08:31:00").await;
    assert_eq!(crowd.order(), "extract extract load load");
    crowd.assert_follows(2, 1);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn deadlines_and_missed_runs_apply_to_a_dependent() {
    for (policy, outcomes) in [
        (json!({"starting-deadline-seconds": "5m"}), &["08:00 Dependency extract"][..]),
        (json!({"missed-runs": "skip"}), &["08:00 Dependency extract"]),
        (
            json!({"missed-runs": "skip", "starting-deadline-seconds": "15m"}),
            &["08:00 Dependency extract", "09:00 succeeded"],
        ),
        (json!({"missed-runs": "all"}), &["08:00 succeeded", "09:00 succeeded"]),
    ] {
        let crowd = pair(APIS[0], policy.clone()).await;
        crowd.set_outcome("extract", "fail").await;
        crowd.until("08:30:00").await;
        crowd.set_outcome("extract", "complete").await;
        crowd.until("09:30:00").await;
        assert_eq!(crowd.outcomes("load"), outcomes, "{policy}");
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_deliberate_skip_passes_down_the_chain_and_a_suspension_does_not() {
    for api in APIS {
        let crowd = pair(api, json!({"missed-runs": "all"})).await;
        crowd.add("report", HOURLY, "1m", json!({"after": "load"})).await;
        crowd.annotate("extract", json!({"pause-until": today("08:30:00")})).await;
        crowd.until("08:00:02").await;
        assert_eq!(crowd.outcomes("load"), ["08:00 UpstreamSkipped extract"]);
        assert_eq!((crowd.outcomes("report"), crowd.missed()), (vec!["08:00 UpstreamSkipped load".into()], 0.0));
        crowd.edit("extract", json!({"spec": {"suspend": true}})).await;
        crowd.until("09:20:00").await;
        assert_eq!((&*crowd.order(), &crowd.history("load")["blocked"]["reason"]), ("", &json!("Dependency")));
        crowd.edit("extract", json!({"spec": {"suspend": false}})).await;
        crowd.until("09:40:00").await;
        assert_eq!(crowd.order(), "extract load report");
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_upstream_and_a_cycle_hold_the_runs_and_are_named() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("load", HOURLY, "1m", json!({"after": "clean"})).await;
    crowd.until("07:59:35").await;
    assert!(crowd.message("load", "InvalidAnnotation").contains("CronJob clean does not exist"));
    crowd.add("extract", HOURLY, "1m", json!({"after": "load"})).await;
    crowd.until("07:59:40").await;
    crowd.add("clean", HOURLY, "1m", json!({"after": "extract"})).await;
    crowd.until("07:59:45").await;
    assert!(crowd.message("extract", "InvalidAnnotation").contains("extract after load after clean after extract"));
    crowd.until("08:10:00").await;
    assert_eq!((&*crowd.order(), &crowd.history("load")["blocked"]["reason"]), ("", &json!("InvalidAnnotation")));
    crowd.annotate("extract", json!({"after": null})).await;
    crowd.until("08:20:00").await;
    assert_eq!(crowd.order(), "extract clean load");
    crowd.delete(crowd.api.cronjobs(), "default", "extract").await;
    crowd.until("08:20:01").await;
    assert!(crowd.message("clean", "InvalidAnnotation").contains("CronJob extract does not exist"));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn in_marked_mode_an_upstream_must_be_adopted_or_observed() {
    let mut crowd = Crowd::new(APIS[0]);
    crowd.options.scope = CronJobScope::Marked;
    restart(&mut crowd).await;
    // Its annotations are ignored, since the built-in controller runs it.
    crowd.add("extract", HOURLY, "1m", json!({"pause-until": "2027-01-01", "after": "load"})).await;
    let mut load = APIS[0].cronjob(HOURLY, "1m", json!({"startingDeadlineSeconds": 0}));
    load["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": "true"});
    crowd.add_with("load", load, json!({"after": "extract"})).await;
    crowd.until("08:01:00").await;
    assert!(crowd.message("load", "InvalidAnnotation").contains("extract is neither adopted nor observed"));
    crowd.edit("extract", json!({"metadata": {"labels": {"cronjob-controller.dev/observed": "true"}}})).await;
    assert_eq!(crowd.history("load")["blocked"]["reason"], "Dependency");
    let extract = crowd.sandbox.get(APIS[0].cronjobs(), "default", "extract").unwrap();
    let owner = json!({"apiVersion": "batch/v1", "kind": "CronJob", "name": "extract", "controller": true,
        "uid": extract["metadata"]["uid"]});
    let metadata = json!({"name": "extract-by-hand", "ownerReferences": [owner]});
    let spec = &extract["spec"]["jobTemplate"]["spec"];
    crowd.create(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})).await;
    crowd.until("08:10:00").await;
    crowd.assert_follows(1, 0);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dependent_holds_no_slot_and_replaces_no_job_while_it_waits_and_requests_pass_it() {
    let crowd = pair(APIS[0], json!({"pool": "db"})).await;
    crowd.annotate("extract", json!({"pool": "db", "jitter": "5s"})).await;
    crowd.edit("load", json!({"spec": {"concurrencyPolicy": "Replace"}})).await;
    crowd.until("08:30:00").await;
    assert_eq!(crowd.order(), "extract load");
    crowd.annotate("extract", json!({"pool": null})).await;
    crowd.until("09:01:00").await;
    crowd.annotate("load", json!({"run.a": "now"})).await;
    crowd.until("09:30:00").await;
    assert_eq!(crowd.outcomes("load"), ["08:00 succeeded", "09:01 succeeded", "09:00 succeeded"]);
    crowd.assert_follows(4, 2);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_routine_wait_sends_no_notification_and_a_failure_is_reported_down_the_chain() {
    let (mut crowd, receivers) = (pair(APIS[0], json!({})).await, Arc::new(Receivers::default()));
    crowd.add("report", HOURLY, "1m", json!({"after": "load"})).await;
    crowd.set_outcome("extract", "fail").await;
    crowd.kill().await;
    receivers.start(&mut crowd);
    let about_report = || {
        let texts =
            receivers.bodies("team").into_iter().map(|it| format!("{} {}", it["data"]["kind"], it["data"]["message"]));
        texts.filter(|text| text.contains("report wait")).collect::<Vec<_>>()
    };
    crowd.until("08:09:00").await;
    assert_eq!(receivers.bodies("team"), [] as [Value; 0]);
    crowd.until("08:10:10").await;
    let expected = r#""stuck" "report waits for load, which waits for extract, which failed"#;
    assert!(about_report()[0].starts_with(expected), "{:?}", about_report());
    crowd.until("09:00:10").await;
    let expected = r#""missed" "report waited for load, which waited for extract, which failed"#;
    assert!(about_report().len() == 2 && about_report()[1].starts_with(expected), "{:?}", about_report());
    crowd.end().await;
}

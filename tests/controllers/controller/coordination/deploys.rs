//! What a deploy or a restore does to the times that a CronJob owes, and to its dependents.

use std::time::Duration;

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use http::Method;
use serde_json::{Value, json};

use super::periods::{DAILY, TODAY, pair};
use super::{Crowd, HOURLY};
use crate::controller::apis::{APIS, HISTORY};

const FOUR_DAYS: &str = "2026-02-01..2026-02-04";

impl Crowd {
    /// The CronJob as a backup has it: with its annotations, and without its identity and its status.
    fn exported(&self, name: &str) -> Value {
        let stored = self.sandbox.get(self.api.cronjobs(), "default", name).unwrap();
        let metadata = json!({"name": name, "annotations": stored["metadata"]["annotations"]});
        json!({"apiVersion": stored["apiVersion"], "kind": "CronJob", "metadata": metadata, "spec": stored["spec"]})
    }

    /// The CronJob as Git has it: without its history and its requests.
    fn manifest(&self, name: &str) -> Value {
        let mut manifest = self.exported(name);
        let annotations = manifest["metadata"]["annotations"].as_object_mut().unwrap();
        annotations.retain(|key, _| key != HISTORY && !key.contains("/run."));
        manifest
    }

    /// `kubectl replace`. The write that restores the history takes two seconds.
    async fn replace_slowly(&self, name: &str) {
        let mut manifest = self.manifest(name);
        let stored = self.sandbox.get(self.api.cronjobs(), "default", name).unwrap();
        manifest["metadata"]["resourceVersion"] = stored["metadata"]["resourceVersion"].clone();
        self.sandbox.faults().install(Fault::new(Action::Delay(Duration::from_secs(2))).on(Verb::Patch).name(name));
        let path = format!("/apis/{}/namespaces/default/cronjobs/{name}", self.api.cronjobs().api_version());
        self.request(Method::PUT, &path, &manifest).await.unwrap();
        self.pass(Duration::from_secs(10)).await;
        self.sandbox.heal();
    }

    async fn remove(&self, name: &str) {
        self.delete(self.api.cronjobs(), "default", name).await;
    }

    /// Deletes the CronJob, and creates it from its manifest after `pause_s` seconds.
    async fn recreate(&self, name: &str, pause_s: u64) {
        let manifest = self.manifest(name);
        self.remove(name).await;
        self.pass(Duration::from_secs(pause_s)).await;
        self.create(&manifest).await;
        self.pass(Duration::from_secs(1)).await;
    }

    /// `etl` and `report` backfill four days. `etl` is at its second, and it is 08:12.
    async fn backfilling(variables: &str) -> Self {
        let crowd = Self::new(APIS[0]);
        crowd.add("etl", DAILY, "10m", json!({"missed-runs": "all", "max-active": "1"})).await;
        crowd.add("report", DAILY, "1m", json!({"after": "etl", "missed-runs": "all"})).await;
        crowd.annotate("etl", json!({"run.days": format!("{FOUR_DAYS} {variables}")})).await;
        crowd.annotate("report", json!({"run.days": FOUR_DAYS})).await;
        crowd.until("08:12:00").await;
        crowd
    }
}

#[tokio::test(start_paused = true)]
async fn replacing_an_upstream_starts_no_dependent_without_its_input() {
    for api in APIS {
        let crowd = Crowd::new(api);
        crowd.add("etl", DAILY, "1m", json!({})).await;
        crowd.add("report", DAILY, "1m", json!({"after": "etl"})).await;
        crowd.set_outcome("etl", "fail").await;
        crowd.annotate("etl", json!({"run.days": FOUR_DAYS})).await;
        crowd.annotate("report", json!({"run.days": FOUR_DAYS})).await;
        crowd.until("08:10:00").await;
        crowd.replace_slowly("etl").await;
        crowd.until("08:20:00").await;
        assert_eq!((crowd.starts_of("report"), crowd.outstanding("etl").await.len()), (vec![], 4));
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_keeps_erasing_the_history_of_an_upstream_holds_no_dependent() {
    let crowd = pair(APIS[0], "all").await;
    crowd.until("08:30:00").await;
    while crowd.spans().len() < 4 && crowd.clock.wall() < super::at("2026-03-01T09:30:00Z") {
        crowd.annotate("etl", json!({"history": null})).await;
    }
    assert_eq!(crowd.starts_of("report"), [10, 70]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_rest_of_an_erased_backfill_is_outstanding_and_its_dependent_does_not_run_it() {
    for is_replaced in [true, false] {
        let crowd = Crowd::backfilling("").await;
        if is_replaced {
            crowd.replace_slowly("etl").await;
        } else {
            crowd.annotate("etl", json!({"run.days": null})).await;
        }
        crowd.until("08:50:00").await;
        assert_eq!(crowd.outstanding("etl").await, ["02-03T02:00", "02-04T02:00"], "{is_replaced}");
        assert_eq!(crowd.order(), "etl etl report report");
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_backfill_that_is_erased_before_its_first_run_is_outstanding() {
    let crowd = Crowd::backfilling("").await;
    crowd.annotate("report", json!({"run.late": "2026-02-04..2026-02-05"})).await;
    crowd.annotate("report", json!({"run.late": null})).await;
    assert_eq!(crowd.outstanding("report").await, ["02-04T02:00", "02-05T02:00"]);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_backfill_owes_nothing_stays_cancelled_and_leaves_room_for_ten_others() {
    let crowd = Crowd::backfilling(r#"{"MODE":"trial"}"#).await;
    crowd.annotate("report", json!({"run.days": format!("cancelled {FOUR_DAYS}")})).await;
    crowd.annotate("etl", json!({"run.days": format!(r#"cancelled {FOUR_DAYS} {{"MODE":"trial"}}"#)})).await;
    crowd.annotate("report", json!({"run.days": FOUR_DAYS})).await;
    crowd.until("08:50:00").await;
    assert_eq!(crowd.order(), "etl etl report");
    assert!(!crowd.has_outstanding("etl") && !crowd.has_outstanding("report"));

    for number in 0..10 {
        crowd.annotate("etl", json!({format!("run.m{number}"): "now force"})).await;
    }
    assert_eq!((crowd.starts_of("etl").len(), crowd.times_said("etl", "IgnoredAnnotation")), (12, 0));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_recreated_upstream_keeps_its_debts_and_its_dependent_waits_for_their_repair() {
    for (api, pause_s) in [(APIS[0], 0), (APIS[0], 240), (APIS[1], 1)] {
        let crowd = pair(api, "all").await;
        crowd.fail_first_period().await;
        crowd.recreate("etl", pause_s).await;
        crowd.until("08:40:00").await;
        assert_eq!(crowd.outstanding("etl").await, ["03-01T08:00"]);
        assert_eq!(crowd.order(), "etl", "nothing that is inherited starts by itself");

        crowd.annotate("etl", json!({"run.again": format!("failed {TODAY}")})).await;
        crowd.until("08:55:00").await;
        assert_eq!(crowd.outcomes("report"), ["08:00 succeeded"]);
        crowd.assert_follows(2, 1);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_was_due_before_its_upstream_was_renamed_or_created_again_much_later_is_outstanding() {
    for is_renamed in [true, false] {
        let crowd = pair(APIS[0], "all").await;
        crowd.fail_first_period().await;
        if is_renamed {
            crowd.add("extract", HOURLY, "10m", json!({"missed-runs": "all"})).await;
            crowd.annotate("report", json!({"after": "extract"})).await;
        } else {
            crowd.recreate("etl", 360).await;
        }
        crowd.until("09:30:00").await;
        assert_eq!(
            (crowd.outstanding("report").await, crowd.starts_of("report")),
            (vec!["03-01T08:00".into()], vec![70])
        );

        // The work may have been done elsewhere.
        crowd.annotate("report", json!({"run.again": format!("failed {TODAY}")})).await;
        crowd.until("09:40:00").await;
        assert!(!crowd.has_outstanding("report"));
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn recreating_a_healthy_upstream_at_each_deploy_loses_and_holds_nothing() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("etl", "*/20 * * * *", "1m", json!({"missed-runs": "all"})).await;
    crowd.add("rollup", "50 * * * *", "1m", json!({"after": "etl", "missed-runs": "all"})).await;
    crowd.edit("rollup", json!({"spec": {"suspend": true}})).await;
    for time in ["08:05:00", "08:45:00", "08:52:00", "08:53:00"] {
        crowd.until(time).await;
        crowd.recreate("etl", 2).await;
    }
    crowd.edit("rollup", json!({"spec": {"suspend": false}})).await;
    crowd.until("08:58:00").await;
    assert_eq!(crowd.order(), "etl etl etl rollup");
    assert!(!crowd.has_outstanding("etl") && !crowd.has_outstanding("rollup"));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_recreation_during_a_backfill_leaves_the_active_time_and_the_rest_outstanding() {
    let crowd = Crowd::backfilling("").await;
    crowd.recreate("etl", 1).await;
    crowd.until("08:50:00").await;
    assert_eq!(crowd.outstanding("etl").await, ["02-02T02:00", "02-03T02:00", "02-04T02:00"]);
    assert_eq!(crowd.history("etl")["mayBeDone"], json!(["2026-02-02T02:00:00Z", "2026-02-02T02:00:00Z"]));
    assert_eq!(crowd.order(), "etl etl report");
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_restored_copy_keeps_its_debts_only_under_its_own_name() {
    let mut crowd = pair(APIS[0], "all").await;
    crowd.fail_first_period().await;
    let mut backup = crowd.exported("etl");
    crowd.kill().await;
    crowd.remove("etl").await;
    crowd.until("09:30:00").await;
    crowd.create(&backup).await;
    backup["metadata"]["name"] = "clone".into();
    crowd.create(&backup).await;
    crowd.start();
    crowd.until("09:40:00").await;
    assert_eq!(crowd.outstanding("etl").await, ["03-01T08:00", "03-01T09:00"]);
    assert_eq!(crowd.history("etl")["mayBeDone"], json!(["2026-03-01T08:00:00Z", "2026-03-01T09:00:00Z"]));
    assert_eq!((crowd.order(), crowd.outstanding("clone").await.len()), ("etl".to_owned(), 0));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dependent_that_is_restored_before_its_upstream_repeats_no_backfill() {
    let mut crowd = Crowd::backfilling("").await;
    crowd.until("09:00:00").await;
    let (backups, finished) = (["report", "etl"].map(|name| crowd.exported(name)), crowd.order());
    assert_eq!(crowd.starts_of("report").len(), 4);
    crowd.kill().await;
    crowd.remove("report").await;
    crowd.remove("etl").await;
    crowd.until("09:10:00").await;
    crowd.start();
    for backup in &backups {
        crowd.create(backup).await;
        // Anything that makes the controller write the history will do.
        crowd.annotate("report", json!({"ping": "1"})).await;
        crowd.pass(Duration::from_secs(120)).await;
    }
    assert_eq!(crowd.order(), finished);
    assert!(!crowd.has_outstanding("etl") && !crowd.has_outstanding("report"));
    crowd.end().await;
}

//! `report` runs after `etl`, and both have `missed-runs: all`. They are due every five minutes from 07:50 to 08:10.

use serde_json::json;

use super::cluster::{Cluster, at};
use super::outstanding::adopted;
use super::rows::{MissedRuns, Mode};
use super::user::User;
use crate::dashboard::served::assert_shows;

const TIMES: [&str; 5] = ["07:50:00", "07:55:00", "08:00:00", "08:05:00", "08:10:00"];
const REPAIR_ETL: &str = "backfill etl -n default --failed --with-dependents";
const REPAIR_REPORT: &str = "backfill report -n default --failed";

/// `etl` fails for the `bad_times`.
async fn start(bad_times: &[&str]) -> User {
    let [mut etl, mut report] = ["etl", "report"].map(|name| adopted(name, "0,5,10,50,55 * * * *"));
    etl["metadata"]["annotations"] = json!({"cronjob-controller.dev/missed-runs": "all"});
    report["metadata"]["annotations"] =
        json!({"cronjob-controller.dev/missed-runs": "all", "cronjob-controller.dev/after": "etl"});
    let cluster = Cluster::with_cronjobs(Mode::Adopted, MissedRuns::All, [etl, report]).await;
    cluster.set_bad_times("etl", &Vec::from_iter(bad_times.iter().map(|time| at(time)))).await;
    User::new(cluster)
}

/// Each time of both has succeeded once, and no report has started before the `etl` of its time had ended.
async fn assert_complete_and_in_order(mut user: User) {
    user.cluster.pass_until("08:30:00").await;
    let [etl, report] = ["etl", "report"].map(|name| user.cluster.successes_of(name));
    for successes in [&etl, &report] {
        assert_eq!(Vec::from_iter(successes.iter().map(|success| success.time)), TIMES.map(at));
    }
    for (etl, report) in etl.iter().zip(&report) {
        assert!(etl.end <= report.start, "{etl:?} {report:?}");
    }
    for name in ["etl", "report"] {
        assert_eq!(user.json(&format!("explain {name}")).await["cronJob"]["health"], "Healthy", "{name}");
        assert_eq!(user.advised_changes(name).await, [""; 0]);
    }
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_repairs_of_the_chain_and_of_the_dependent_can_be_pasted_at_once() {
    let mut user = start(&["07:55:00"]).await;
    user.cluster.pass_until("07:59:00").await;
    assert_eq!(user.advised_changes("report").await, [REPAIR_ETL]);

    user.cluster.pass_until("08:13:00").await;
    assert_eq!(user.cluster.successes_of("report").len(), 4, "the later reports go on");
    assert_shows(&user.expect(0, "explain report").await, &["Incomplete", "outstanding: 2026-03-02T07:55:00Z"]);
    for arguments in ["report", "report --at 07:55"] {
        assert_eq!(user.advised_changes(arguments).await, [REPAIR_ETL]);
    }
    user.cluster.set_bad_times("etl", &[]).await;
    user.run_at_once(&[REPAIR_ETL, REPAIR_REPORT]).await;
    assert_complete_and_in_order(user).await;
}

#[tokio::test(start_paused = true)]
async fn the_backfill_of_the_dependent_waits_until_the_paused_upstream_is_repaired() {
    let mut user = start(&["07:55:00"]).await;
    user.cluster.pass_until("08:13:00").await;
    user.expect(0, "pause etl").await;
    user.cluster.set_bad_times("etl", &[]).await;
    assert_eq!(user.advised_changes("report").await, [REPAIR_ETL]);

    let output = user.expect(0, REPAIR_REPORT).await;
    assert_shows(&output, &["Each run waits for the inputs that are still owed by etl"]);
    user.cluster.pass_until("08:18:00").await;
    assert_eq!(user.advised_changes("report").await, [REPAIR_ETL]);
    user.expect(0, REPAIR_ETL).await;
    user.expect(0, "resume etl").await;
    assert_complete_and_in_order(user).await;
}

#[tokio::test(start_paused = true)]
async fn an_upstream_that_is_paused_for_two_times_is_resumed_and_not_triggered() {
    let mut user = start(&[]).await;
    user.cluster.pass_until("08:03:00").await;
    user.expect(0, "pause etl").await;
    user.cluster.pass_until("08:14:00").await;
    assert_eq!(user.advised_changes("report").await, ["resume etl -n default"]);
    user.expect(0, "resume etl").await;
    assert_complete_and_in_order(user).await;
}

#[tokio::test(start_paused = true)]
async fn an_upstream_that_has_failed_and_is_then_paused_is_backfilled_and_resumed() {
    let mut user = start(&["08:00:00"]).await;
    user.cluster.pass_until("08:03:00").await;
    user.expect(0, "pause etl").await;
    user.cluster.pass_until("08:14:00").await;
    user.cluster.set_bad_times("etl", &[]).await;
    let commands = [REPAIR_ETL, "resume etl -n default"];
    assert_eq!(user.advised_changes("report").await, commands);
    for command in commands {
        user.expect(0, command).await;
    }
    assert_complete_and_in_order(user).await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_says_that_it_waits_for_its_upstream_or_leaves_a_time_out() {
    let mut user = start(&["07:55:00"]).await;
    user.cluster.pass_until("07:58:00").await;
    let backfill = "backfill report --from 07:55 --to 07:55";
    assert_shows(&user.expect(0, backfill).await, &["1 run, Mon 2026-03-02 07:55 UTC, will be held until etl"]);
    assert_shows(&user.expect(0, "explain report").await, &["has runs left to start, and waits for etl", REPAIR_ETL]);

    user.cluster.pass_until("08:13:00").await;
    let waited = user.expect(1, &format!("{backfill} --wait")).await;
    assert_shows(&waited, &["will be left out and outstanding", "1 of 1 times got no run", "1 run did not succeed"]);
    assert!(user.cluster.successes_of("report").iter().all(|success| success.time != at("07:55:00")));
    user.cluster.end().await;
}

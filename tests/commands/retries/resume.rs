//! The runs that `resume` announces.

use super::pools::{eventually, jobs, start_controller};
use super::*;

/// The suspended CronJob `task`, whose last three runs have not started.
async fn suspended(cluster: &Cluster, mut patch: Value) -> Value {
    let last = cluster.due - TimeDelta::days(3);
    let common = json!({"metadata": {"creationTimestamp": last - TimeDelta::hours(1)}, "spec": {"suspend": true},
        "status": {"lastScheduleTime": last}});
    json_patch::merge(&mut patch, &common);
    cluster.add("shop", "task", patch).await
}

fn days_ago(cluster: &Cluster, days: i64) -> String {
    (cluster.due - TimeDelta::days(days)).format("%a %F %R UTC").to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_names_the_due_run_too() {
    let cluster = Cluster::start().await;
    suspended(&cluster, json!({})).await;
    let due = format!("the run scheduled for {} is still due and", days_ago(&cluster, 0));
    for flag in ["--dry-run", "--dry-run=server"] {
        assert_shows(&cluster.run(&format!("resume task {flag}"), 0).1, &[&format!("{due} would start now")]);
    }
    assert_shows(&cluster.run("resume task", 0).1, &[&format!("{due} starts now")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_run_is_named_and_one_past_its_deadline_is_not() {
    let cluster = Cluster::start().await;
    let mut cronjob = suspended(&cluster, json!({"spec": {"concurrencyPolicy": "Forbid"}})).await;
    let unfinished = json!({"type": "Suspended", "status": "False"});
    let job = cluster.add_job(&cronjob, cluster.due - TimeDelta::days(3), unfinished, 0).await;
    cronjob["status"]["active"] = json!([{"name": job["metadata"]["name"], "uid": job["metadata"]["uid"]}]);
    cluster.store(&cronjob);
    assert_shows(&cluster.run("resume task --dry-run", 0).1, &["would start once nothing holds it back"]);

    cronjob["spec"]["startingDeadlineSeconds"] = 60.into();
    cluster.store(&cronjob);
    assert_eq!(cluster.run("resume task --dry-run", 0).1, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn all_runs_that_are_caught_up_are_counted() {
    for (limit, count) in [("100", 3), ("2", 2)] {
        let cluster = Cluster::start().await;
        let metadata = json!({"labels": {"cronjob-controller.dev/managed": "true"}, "annotations":
            {"cronjob-controller.dev/missed-runs": "all", "cronjob-controller.dev/missed-runs-limit": limit}});
        suspended(&cluster, json!({"metadata": metadata, "spec": {"startingDeadlineSeconds": 0}})).await;
        start_controller(&cluster);
        let (first, last) = (days_ago(&cluster, count - 1), days_ago(&cluster, 0));
        let due = format!("{count} runs, scheduled for {first} to {last}, are still due");
        for line in ["resume task --dry-run", "resume task"] {
            assert_shows(&cluster.run(line, 0).1, &[&due]);
        }
        let is_own = |job: &&Value| job["metadata"]["ownerReferences"][0]["name"] == "task";
        eventually(async || (jobs(&cluster).await.iter().filter(is_own).count() == count as usize).then_some(())).await;
    }
}

//! `adopt` and `doctor` notice a CronJob that the built-in controller runs in another time zone than ours would.

use chrono::TimeDelta;
use cronjob_controller::model::WallTime;
use serde_json::{Value, json};

use crate::dashboard::cluster::Cluster;
use crate::support::process::{binary, text};

const ADVICE: &str = "Set spec.timeZone to the built-in controller's zone";

/// Whether the command succeeds, its standard output and its standard error.
fn run(cluster: &Cluster, arguments: &str) -> (bool, String, String) {
    let mut command = binary();
    command.args(arguments.split(' ')).args(["-n", "bulk", "--kubeconfig"]).arg(cluster.kubeconfig.path());
    let output = command.output().unwrap();
    (output.status.success(), text(&output.stdout), text(&output.stderr))
}

/// The last run of a CronJob of the `cluster`, if its schedule is read in Asia/Tokyo.
fn in_tokyo(cluster: &Cluster) -> WallTime {
    cluster.due - TimeDelta::hours(9)
}

/// Adds a daily CronJob that the built-in controller has last run at `last_run`. Its owner last applied it at `applied`.
async fn add(cluster: &Cluster, name: &str, last_run: WallTime, applied: WallTime, mut patch: Value) -> Value {
    let managers = json!([
        {"manager": "kubectl", "operation": "Update", "time": applied, "fieldsV1": {"f:spec": {"f:schedule": {}}}},
        {"manager": "other", "operation": "Update", "time": cluster.due, "fieldsV1": {"f:spec": {"f:jobTemplate": {}}}},
        {"manager": "kube-controller-manager", "operation": "Update", "subresource": "status", "time": last_run,
            "fieldsV1": {"f:status": {"f:lastScheduleTime": {}}}},
    ]);
    let metadata = json!({"creationTimestamp": cluster.due - TimeDelta::days(9), "managedFields": managers});
    json_patch::merge(&mut patch, &json!({"metadata": metadata, "status": {"lastScheduleTime": last_run}}));
    cluster.add("bulk", name, patch).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_in_another_zone_stops_an_adoption_even_after_a_deploy() {
    let cluster = Cluster::start().await;
    let (local, long_ago) = (in_tokyo(&cluster), cluster.due - TimeDelta::days(9));
    add(&cluster, "local", local, long_ago, json!({})).await;
    add(&cluster, "utc", cluster.due, long_ago, json!({})).await;
    add(&cluster, "deployed", local, local + TimeDelta::minutes(1), json!({})).await;
    add(&cluster, "named", local, long_ago, json!({"spec": {"timeZone": "Europe/Berlin"}})).await;
    add(&cluster, "interval", local, long_ago, json!({"spec": {"schedule": "@every 7h"}})).await;
    let adopted = json!({"metadata": {"labels": {"cronjob-controller.dev/managed": "true"}}, "spec": {"startingDeadlineSeconds": 0}});
    add(&cluster, "adopted", local, long_ago, adopted).await;
    cluster.add("bulk", "new", json!({})).await;

    for (command, named) in [
        ("adopt --all --dry-run", &["deployed", "local"][..]),
        ("adopt --all -o patch", &["deployed", "local"]),
        ("doctor", &["deployed", "local"]),
        ("adopt --all --dry-run --default-time-zone=Asia/Tokyo", &["utc"]),
        ("adopt --all -o patch --default-time-zone=Asia/Tokyo", &["utc"]),
        ("doctor --default-time-zone=Asia/Tokyo", &["utc"]),
        ("adopt --all --dry-run --force", &[]),
        ("adopt --all -o patch --force", &[]),
        ("doctor --before-uninstall", &[]),
    ] {
        let (succeeded, stdout, stderr) = run(&cluster, command);
        let findings = stderr.lines().filter(|line| line.contains(ADVICE));
        let names: Vec<&str> = findings.filter_map(|line| line.split("bulk/").nth(1)?.split(' ').next()).collect();
        assert_eq!(names, named, "{command}: {stdout}{stderr}");
        if command.starts_with("adopt") {
            assert_eq!(succeeded, named.is_empty(), "{command}: {stderr}");
            assert!(named.iter().all(|name| !stdout.contains(name)) && stdout.contains("named"), "{stdout}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_run_history_shows_that_the_schedule_was_edited() {
    let cluster = Cluster::start().await;
    let local = in_tokyo(&cluster);
    // The first number is the fingerprint of the schedule `0 0 1 1 *`.
    let (tomorrow, long_ago) = (local + TimeDelta::days(1), local - TimeDelta::hours(20));
    for (name, fingerprint, next, is_refused) in
        [("same", 2_506_750_957_u32, tomorrow, true), ("edited", 1, tomorrow, false), ("outdated", 1, long_ago, true)]
    {
        let spec = json!({"spec": {"schedule": "0 0 1 1 *"}});
        let mut cronjob = add(&cluster, name, local, cluster.due, spec).await;
        let history = json!({"v": 1, "uid": cronjob["metadata"]["uid"], "marked": true,
            "observed": local - TimeDelta::days(1), "schedule": fingerprint, "next": next, "runs": []});
        cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/history": history.to_string()});
        let cronjobs = cronjob_controller::sandbox::resources::find("batch", "v1", "cronjobs").unwrap();
        assert!(cluster.sandbox.store_unvalidated(cronjobs, &cronjob));
        let (_, _, stderr) = run(&cluster, &format!("adopt {name} -o patch"));
        assert_eq!(stderr.contains(ADVICE), is_refused, "{name}: {stderr}");
    }
}

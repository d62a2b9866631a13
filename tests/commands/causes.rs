//! `list`, `trigger --failed` and the dashboard show the same causes, on a cluster without the controller.

mod gaps;
mod progress;

use std::time::Duration;

use chrono::TimeDelta;
use cronjob_controller::sandbox::call::Subresource;
use cronjob_controller::sandbox::faults::Fault;
use cronjob_controller::sandbox::resources;
use http::Method;
use serde_json::{Value, json};

use crate::dashboard::cluster::Cluster;
use crate::dashboard::pods::{ended, status};
use crate::dashboard::served::{assert_shows, between};

/// Of six failed CronJobs, `a` and `d` have the same cause.
async fn outage() -> Cluster {
    let cluster = Cluster::start().await;
    for sample in ["archive", "backup", "cleanup", "report"] {
        cluster.send(Method::DELETE, &format!("/apis/batch/v1/namespaces/shop/cronjobs/{sample}"), json!({})).await;
    }
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "cronjob-controller-system"}});
    cluster.send(Method::POST, "/api/v1/namespaces", namespace).await;
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "cronjob-controller"},
        "data": {"config.yaml": "notifications: {mask: ['ACME-[0-9]+']}"}});
    cluster.send(Method::POST, "/api/v1/namespaces/cronjob-controller-system/configmaps", config).await;
    for (name, log) in [
        ("a", "error: connection to db.prod:5432 refused after 31ms"),
        ("b", "paid 41 of 90\nKeyError: ACME-4711"),
        ("c", "error: connection to db.staging:5432 refused after 31ms"),
        ("d", "starting\nerror: connection to db.prod:5432 refused after 7ms"),
        ("private", "error: confidential"),
        ("silent", "Error: exit status 1"),
    ] {
        let mut metadata = json!({"creationTimestamp": cluster.due - TimeDelta::hours(1)});
        if name == "private" {
            metadata["annotations"] = json!({"cronjob-controller.dev/keep-output": "false"});
        }
        let cronjob =
            cluster.add("shop", name, json!({"metadata": metadata, "status": {"lastScheduleTime": cluster.due}})).await;
        let job = cluster
            .add_job(&cronjob, cluster.due, json!({"type": "Failed", "reason": "BackoffLimitExceeded"}), 3)
            .await;
        cluster.put_pod(&job, name, status("Failed", ended(0, "Completed"), ended(1, "Error"))).await;
        cluster.sandbox.set_log("shop", name, "work", log);
    }
    cluster
}

fn log_reads(cluster: &Cluster) -> u64 {
    cluster.sandbox.requests().sum(|key| key.subresource == Subresource::Log)
}

fn names(table: &str) -> Vec<&str> {
    table.lines().skip(1).map(|row| row.split(' ').next().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn list_reads_logs_only_if_asked_to_and_puts_equal_causes_together() {
    let cluster = outage().await;
    let (piped, _) = cluster.run("list --unhealthy", 0);
    assert_eq!((names(&piped), log_reads(&cluster)), (vec!["a", "b", "c", "d", "private", "silent"], 0));

    let (table, _) = cluster.run("list --unhealthy --read-logs", 0);
    assert_eq!((names(&table), log_reads(&cluster)), (vec!["a", "d", "b", "c", "private", "silent"], 5));
    assert_shows(&table, &["GROUP", "db.staging:5432", "KeyError: ***"]);
    let listed: Value = cluster.run("list --unhealthy --read-logs -o json", 0).0.parse().unwrap();
    let groups = Vec::from_iter(listed["items"].as_array().unwrap().iter().map(|item| &item["causeGroup"]));
    assert_eq!(json!(groups), json!([1, 1, null, null, null, null]));

    cluster.sandbox.faults().install(Fault::refuse(403, None).resource("", "configmaps"));
    assert_shows(&cluster.run("list --unhealthy --read-logs", 0).1, &["warning: you may not read the ConfigMap"]);
    cluster.sandbox.faults().install(Fault::refuse(403, None).subresource(Subresource::Log));
    let (forbidden, notes) = cluster.run("list --unhealthy --read-logs", 0);
    assert_eq!((names(&forbidden), forbidden.contains("ERROR LINE")), (names(&piped), false));
    assert!(!notes.contains("warning"), "{notes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn like_takes_the_same_cause_and_names_what_it_cannot_compare() {
    let cluster = outage().await;
    let (output, _) = cluster.run("trigger --failed --like shop/d --dry-run", 0);
    let chosen = ["a", "b", "c", "d", "private", "silent"].map(|name| output.contains(&format!("shop/{name}, ")));
    assert_eq!(chosen, [true, false, false, true, false, false], "{output}");
    let incomparable =
        ["private", "silent"].map(|name| format!("shop/{name} is left out: its failure cannot be compared"));
    assert_shows(&output, &[&incomparable[0], &incomparable[1], "db.prod:5432 refused"]);
    assert_shows(&cluster.run("trigger --failed --like shop/silent --dry-run", 1).1, &["no more than an exit code"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_dashboard_reads_each_attempt_once_and_only_for_an_open_page() {
    let cluster = outage().await;
    let served = cluster.dashboard(&["-n", "shop"]).synced().await;
    assert_eq!(log_reads(&cluster), 0);
    let mut page = String::new();
    for _attempt in 0..900 {
        page = served.get_raw("/", 200).await;
        if page.matches("<samp").count() == 5 {
            break;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(between(&page, "/</span><b>", "</b>"), ["a", "d", "b", "c", "private", "silent"]);
    assert_eq!(page.matches("group 1: 2 CronJobs").count(), 2, "{page}");
    assert_shows(&page, &["KeyError: ***"]);
    assert_eq!(log_reads(&cluster), 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn patterns_apply_beside_a_mistake_and_those_out_of_reach_get_a_warning() {
    const CONFIG_MAP: &str = "/api/v1/namespaces/cronjob-controller-system/configmaps/cronjob-controller";
    let cluster = outage().await;
    let list = || cluster.run("list --unhealthy --read-logs", 0);
    let config = "notifications: {mask: ['(', 'ACME-[0-9]+']}";
    cluster.send(Method::PATCH, CONFIG_MAP, json!({"data": {"config.yaml": config}})).await;
    let (table, notes) = list();
    assert_shows(&(table + &notes), &["KeyError: ***", "notifications.mask[0]"]);

    cluster.send(Method::DELETE, CONFIG_MAP, json!({})).await;
    assert!(!list().1.contains("warning"));
    let spec =
        json!({"holderIdentity": "pod_1", "leaseDurationSeconds": 15, "renewTime": "9000-01-01T00:00:00.000000Z"});
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "cronjob-controller"}, "spec": spec});
    let mut lease = cluster.send(Method::POST, "/apis/coordination.k8s.io/v1/namespaces/ml/leases", lease).await;
    lease["metadata"]["managedFields"] = json!([{"manager": "cronjob-controller"}]);
    assert!(cluster.sandbox.store_unvalidated(resources::find("coordination.k8s.io", "v1", "leases").unwrap(), &lease));
    assert_shows(&list().1, &["name yours with --lease"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn like_compares_by_the_failed_retry_that_has_displaced_the_scheduled_job() {
    let cluster = outage().await;
    for (name, log) in [("again", "error: connection to db.prod:5432 refused after 9ms"), ("other", "KeyError: iban")] {
        let metadata = json!({"creationTimestamp": cluster.due - TimeDelta::hours(1)});
        let cronjob =
            cluster.add("shop", name, json!({"metadata": metadata, "status": {"lastScheduleTime": cluster.due}})).await;
        let failed = json!({"type": "Failed", "reason": "BackoffLimitExceeded"});
        let mut retry = cluster.add_job(&cronjob, cluster.due + TimeDelta::minutes(10), failed, 3).await;
        retry["metadata"]["annotations"] = json!({"cronjob.kubernetes.io/instantiate": "manual"});
        assert!(cluster.sandbox.store_unvalidated(resources::find("batch", "v1", "jobs").unwrap(), &retry));
        cluster.put_pod(&retry, name, status("Failed", ended(0, "Completed"), ended(1, "Error"))).await;
        cluster.sandbox.set_log("shop", name, "work", log);
    }
    let (output, _) = cluster.run("trigger --failed --like shop/again --dry-run", 0);
    let chosen = ["a", "again", "other"].map(|name| output.contains(&format!("shop/{name}, ")));
    assert_eq!(chosen, [true, true, false], "{output}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs script"]
async fn on_a_terminal_the_error_line_is_below_its_row_unless_the_output_is_wide() {
    let cluster = outage().await;
    let on_terminal = |flags: &str| {
        let line = format!(r#""$BINARY" list --unhealthy -n shop {flags}"#);
        let mut script = std::process::Command::new("script");
        script.args(["--quiet", "--command", &line, "/dev/null"]);
        script.env("BINARY", env!("CARGO_BIN_EXE_cronjob-controller")).env("KUBECONFIG", cluster.kubeconfig.path());
        String::from_utf8(script.env("NO_COLOR", "1").output().unwrap().stdout).unwrap()
    };
    for flags in ["", "--no-headers"] {
        let table = on_terminal(flags);
        let from_b = Vec::from_iter(table.lines().skip_while(|line| !line.starts_with("b ")));
        assert_eq!(from_b[1], "    KeyError: ***", "{table}");
        let private = from_b.iter().find(|line| line.starts_with("private ")).unwrap();
        assert_eq!(private.find("Failing"), from_b[0].find("Failing"), "{table}");
        assert!(!table.contains("ERROR LINE"), "{table}");
    }
    for table in [on_terminal("-o wide"), cluster.run("list --unhealthy --read-logs", 0).0] {
        assert!(table.contains("ERROR LINE") && !table.contains("\n    "), "{table}");
    }
}

//! What `list`, `trigger --failed` and the dashboard say about the Pods and events that they have not read.

use std::io::Write;
use std::process::Stdio;

use super::*;
use crate::support::process::{binary, text};

const WARNING: &str = "warning: causes may be missing: ";

/// Adds the namespaces `team-000` and so on, each with a CronJob whose last run was due and has no Job. Only an event
/// could say why.
async fn add_teams(cluster: &Cluster, count: usize) {
    for index in 0..count {
        let name = format!("team-{index:03}");
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        cluster.send(Method::POST, "/api/v1/namespaces", namespace).await;
        let metadata = json!({"creationTimestamp": cluster.due - TimeDelta::hours(1)});
        cluster.add(&name, "sync", json!({"metadata": metadata})).await;
    }
}

/// Runs a command in all namespaces, and answers yes to its question. Returns standard output and standard error.
fn run_everywhere(cluster: &Cluster, line: &str) -> (String, String) {
    let mut command = binary();
    command.args(line.split(' ')).args(["-A", "--kubeconfig"]).arg(cluster.kubeconfig.path());
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let _unread = writeln!(child.stdin.take().unwrap(), "y");
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    (text(&output.stdout), text(&output.stderr))
}

#[tokio::test(flavor = "multi_thread")]
async fn forbidden_pods_get_a_warning_that_changes_neither_the_output_nor_the_exit_code() {
    let cluster = outage().await;
    assert!(!cluster.run("list --unhealthy", 0).1.contains("warning"));

    cluster.sandbox.faults().install(Fault::refuse(403, None).resource("", "pods"));
    let (listed, notes) = cluster.run("list --unhealthy -o json", 0);
    assert_eq!(notes, format!("{WARNING}Pods could not be read in namespace shop (injected fault).\n"));
    assert_eq!(listed.parse::<Value>().unwrap()["items"].as_array().unwrap().len(), 6);
    assert!(!listed.contains("could not be read"), "{listed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_may_not_read_pods_gets_no_warning_about_healthy_cronjobs() {
    let cluster = Cluster::start().await;
    for resource in ["pods", "events"] {
        cluster.sandbox.faults().install(Fault::refuse(403, None).resource("", resource));
    }
    let (table, notes) = cluster.run("list archive", 0);
    assert!(table.contains("Healthy") && !notes.contains("warning"), "{table}{notes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_in_many_namespaces_is_reported_once_although_trigger_reads_twice() {
    let cluster = outage().await;
    add_teams(&cluster, 3).await;
    cluster.sandbox.faults().install(Fault::refuse(403, None).resource("", "events"));
    for line in ["list --unhealthy", "trigger --failed --direct"] {
        let (_, notes) = run_everywhere(&cluster, line);
        assert_eq!(notes.matches(WARNING).count(), 1, "{notes}");
        assert_shows(&notes, &["Events could not be read in 4 namespaces", "Use -n"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_namespaces_beyond_the_limit_are_counted_in_list_and_in_the_dashboard() {
    const NOTE: &str = "Pods and events were not read in 6 namespaces, because too many runs need them. Use -n";
    let cluster = outage().await;
    add_teams(&cluster, 205).await;
    let (table, notes) = run_everywhere(&cluster, "list --unhealthy");
    assert!(notes.matches(NOTE).count() == 1 && !table.contains(NOTE), "{notes}");

    let served = cluster.dashboard(&["-A"]).synced().await;
    assert_eq!(served.until("/", 200, "Causes may be missing.").await.matches(NOTE).count(), 1);
    // One list of events in each namespace, and those of Pods in `shop`, for the causes and for the logs.
    served.until("/", 200, "Pods and events are read every 1m41s").await;
}

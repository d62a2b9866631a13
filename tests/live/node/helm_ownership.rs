//! CronJobs that belong to a Helm 4 release. Helm uses server-side apply, so it fails on a field that another manager
//! has changed. No Helm command here passes `--force-conflicts`.

use std::fs;

use serde_json::{Value, json};

use crate::node::client::Node;
use crate::node::workload::{DEADLINE, LEAP_DAY, MANAGED, cronjob, history, mark_adopted};

fn task_with(field: &str, value: Value) -> Value {
    let mut task = cronjob("task", "true");
    task["spec"]["schedule"] = json!(LEAP_DAY);
    task["spec"][field] = value;
    task
}

/// Installs or upgrades the release `app` from a chart that holds only this CronJob.
fn deploy(node: &Node, cronjob: &Value) {
    let chart = node.directory();
    fs::create_dir_all(chart.join("templates")).unwrap();
    fs::write(chart.join("Chart.yaml"), "apiVersion: v2\nname: app\nversion: 1.0.0\n").unwrap();
    fs::write(chart.join("templates/cronjob.yaml"), cronjob.to_string()).unwrap();
    node.helm(&["upgrade", "--install", "app", chart.to_str().unwrap()]);
}

fn spec(node: &Node, field: &str) -> Value {
    node.get("cronjob/task")["spec"][field].take()
}

fn assert_warns_about_helm(stderr: &str, field: &str) {
    assert!(stderr.contains("helm") && stderr.contains(field), "no warning that helm owns {field}: {stderr:?}");
}

pub(crate) fn helm_owns_the_deadline_again_after_release(node: &Node) {
    let field = "startingDeadlineSeconds";
    deploy(node, &task_with(field, json!(300)));
    let (_, stderr) = node.controller(&["adopt", "task"]);
    assert_warns_about_helm(&stderr, "spec.startingDeadlineSeconds");
    assert_eq!(spec(node, field), 0);
    node.controller(&["release", "task"]);
    assert_eq!(spec(node, field), 300);

    deploy(node, &task_with(field, json!(600)));
    assert_eq!(spec(node, field), 600);
    node.helm(&["rollback", "app", "1"]);
    assert_eq!(spec(node, field), 300);
}

pub(crate) fn helm_owns_suspend_again_after_resume(node: &Node) {
    let field = "suspend";
    deploy(node, &task_with(field, json!(false)));
    let (_, stderr) = node.cron(&["pause", "task"]);
    assert_warns_about_helm(&stderr, "spec.suspend");
    assert_eq!(spec(node, field), true);
    node.cron(&["resume", "task"]);
    assert_eq!(spec(node, field), false);

    deploy(node, &task_with(field, json!(true)));
    assert_eq!(spec(node, field), true);
    node.helm(&["rollback", "app", "1"]);
    assert_eq!(spec(node, field), false);
}

/// The recipe of docs/guides/gitops.md: the chart carries the label, the annotation and the deadline of 0.
pub(crate) fn a_chart_can_adopt_its_cronjob(node: &Node) {
    let unadopted = task_with("startingDeadlineSeconds", json!(300));
    let mut adopted = unadopted.clone();
    deploy(node, &unadopted);
    mark_adopted(&mut adopted, 300);
    deploy(node, &adopted);
    node.cron(&["trigger", "task", "--wait"]);
    let run = node.wait_for("the run in the history", || history(node, "task").pop());
    assert_eq!(run["result"], "succeeded", "{run}");

    mark_adopted(&mut adopted, 600);
    deploy(node, &adopted);
    assert_eq!(node.get("cronjob/task")["metadata"]["annotations"][DEADLINE], "600");
    assert_eq!(spec(node, "startingDeadlineSeconds"), 0);

    deploy(node, &unadopted);
    assert!(node.get("cronjob/task")["metadata"]["labels"][MANAGED].is_null());
    assert_eq!(spec(node, "startingDeadlineSeconds"), 300);
}

//! CronJobs that run busybox, and their run history.

use serde_json::{Value, json};

use crate::node::client::Node;

pub(crate) const MANAGED: &str = "cronjob-controller.dev/managed";
pub(crate) const DEADLINE: &str = "cronjob-controller.dev/starting-deadline-seconds";

/// A schedule that starts no run during a test.
pub(crate) const LEAP_DAY: &str = "0 3 29 2 *";

/// A CronJob that runs a shell script every minute, without retries.
pub(crate) fn cronjob(name: &str, script: &str) -> Value {
    let container = json!({"name": "main", "image": "localhost/busybox:1", "command": ["sh", "-c", script]});
    let pod = json!({"restartPolicy": "Never", "containers": [container]});
    json!({
        "apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name},
        "spec": {"schedule": "* * * * *", "jobTemplate": {"spec": {"backoffLimit": 0, "template": {"spec": pod}}}},
    })
}

pub(crate) fn pod_spec(cronjob: &mut Value) -> &mut Value {
    &mut cronjob["spec"]["jobTemplate"]["spec"]["template"]["spec"]
}

/// Sets the fields that adopt a CronJob.
pub(crate) fn mark_adopted(cronjob: &mut Value, deadline_s: u32) {
    cronjob["metadata"]["labels"][MANAGED] = json!("true");
    cronjob["metadata"]["annotations"][DEADLINE] = json!(deadline_s.to_string());
    cronjob["spec"]["startingDeadlineSeconds"] = json!(0);
}

/// The entries of the run history, which only this controller writes.
pub(crate) fn history(node: &Node, cronjob: &str) -> Vec<Value> {
    let cronjob = node.get(&format!("cronjob/{cronjob}"));
    let annotation = cronjob["metadata"]["annotations"]["cronjob-controller.dev/history"].as_str().unwrap_or("{}");
    serde_json::from_str::<Value>(annotation).unwrap()["runs"].as_array().cloned().unwrap_or_default()
}

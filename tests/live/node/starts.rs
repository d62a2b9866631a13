//! CronJobs whose containers append their Job's name to a file on the node. That record outlasts Jobs and Pods, and
//! does not depend on what a controller reports.

use std::fs;

use cronjob_controller::clock::Clock;
use serde_json::{Value, json};

use crate::node::client::Node;
use crate::node::workload::{cronjob, pod_spec};

/// Lets the Pods of `slow` end. Until then they run through every disturbance.
pub(crate) const FINISH: &str = "finish";

pub(crate) fn recording_cronjob(node: &Node, name: &str) -> Value {
    let wait =
        if name == "slow" { format!("; until [ -e /record/{FINISH} ]; do sleep 1; done") } else { String::new() };
    let mut cronjob = cronjob(name, &format!("echo $JOB >>/record/{name}{wait}"));
    cronjob["spec"]["startingDeadlineSeconds"] = json!(300);
    cronjob["spec"]["successfulJobsHistoryLimit"] = json!(20);
    match name {
        "forbid" => cronjob["spec"]["concurrencyPolicy"] = json!("Forbid"),
        "zero-ttl" => cronjob["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = json!(0),
        _ => {}
    }
    let job = json!({"fieldRef": {"fieldPath": "metadata.labels['batch.kubernetes.io/job-name']"}});
    pod_spec(&mut cronjob)["containers"][0]["env"] = json!([{"name": "JOB", "valueFrom": job}]);
    mount_record(node, &mut cronjob);
    cronjob
}

/// Mounts the directory of `node` at `/record`.
pub(crate) fn mount_record(node: &Node, cronjob: &mut Value) {
    let pod = pod_spec(cronjob);
    pod["volumes"] = json!([{"name": "record", "hostPath": {"path": node.directory()}}]);
    pod["containers"][0]["volumeMounts"] = json!([{"name": "record", "mountPath": "/record"}]);
}

/// The scheduled time of each container that has started, in minutes since 1970 and in ascending order.
pub(crate) fn started(node: &Node, cronjob: &str) -> Vec<i64> {
    let record = fs::read_to_string(node.directory().join(cronjob)).unwrap_or_default();
    let mut minutes: Vec<_> = record.lines().map(|job| job.rsplit_once('-').unwrap().1.parse().unwrap()).collect();
    minutes.sort_unstable();
    minutes
}

pub(crate) fn next_minute() -> i64 {
    Clock::system().wall().timestamp() / 60 + 1
}

/// Waits for the runs of `minute`, and checks that each scheduled time so far has started exactly one container.
pub(crate) fn wait_for_containers(node: &Node, cronjobs: &[&str], minute: i64) {
    for cronjob in cronjobs {
        let minutes = node.wait_for(&format!("the container of {cronjob}-{minute}"), || {
            Some(started(node, cronjob)).filter(|minutes| minutes.last() >= Some(&minute))
        });
        let expected: Vec<_> = (minutes[0].min(minute)..=minutes[minutes.len() - 1]).collect();
        assert_eq!(minutes, expected, "{cronjob} lost or repeated a run");
    }
}

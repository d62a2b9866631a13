//! CronJobs from `adopt` to `release`, through a crash of the leader and a rolling update.
//!
//! Each container appends its Job's name to a file on the node. That record outlasts Jobs and Pods, and does not depend
//! on what a controller reports.

use std::fs;

use chrono::Timelike;
use cronjob_controller::clock::Clock;
use serde_json::{Value, json};

use crate::node::client::{Node, has_condition, name};
use crate::node::installation::{self, JOB_CONTROLLER};
use crate::node::replica;
use crate::node::workload::{LEAP_DAY, MANAGED, cronjob, history, pod_spec};

/// The CronJobs that run every minute.
const SCHEDULED: [&str; 4] = ["allow", "forbid", "zero-ttl", "slow"];

/// Lets the Pods of `slow` end. Until then they run through every disturbance.
const FINISH: &str = "finish";

fn recording_cronjob(node: &Node, name: &str) -> Value {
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
    let pod = pod_spec(&mut cronjob);
    pod["volumes"] = json!([{"name": "record", "hostPath": {"path": node.directory()}}]);
    pod["containers"][0]["volumeMounts"] = json!([{"name": "record", "mountPath": "/record"}]);
    pod["containers"][0]["env"] = json!([{"name": "JOB", "valueFrom": job}]);
    cronjob
}

/// The scheduled time of each container that has started, in minutes since 1970 and in ascending order.
fn started(node: &Node, cronjob: &str) -> Vec<i64> {
    let record = fs::read_to_string(node.directory().join(cronjob)).unwrap_or_default();
    let mut minutes: Vec<_> = record.lines().map(|job| job.rsplit_once('-').unwrap().1.parse().unwrap()).collect();
    minutes.sort_unstable();
    minutes
}

fn next_minute() -> i64 {
    Clock::system().wall().timestamp() / 60 + 1
}

/// Waits for the runs of `minute`, and checks that each scheduled time so far has started exactly one container.
/// Returns the Job of `allow` once it is complete.
fn wait_for_runs(node: &Node, minute: i64) -> Value {
    for cronjob in SCHEDULED {
        let minutes = node.wait_for(&format!("the container of {cronjob}-{minute}"), || {
            Some(started(node, cronjob)).filter(|minutes| minutes.last() >= Some(&minute))
        });
        let expected: Vec<_> = (minutes[0].min(minute)..=minutes[minutes.len() - 1]).collect();
        assert_eq!(minutes, expected, "{cronjob} lost or repeated a run");
    }
    node.wait_for(&format!("allow-{minute} to complete"), || {
        Some(node.get(&format!("job/allow-{minute}"))).filter(|job| has_condition(job, "Complete"))
    })
}

fn trigger(node: &Node, word: &str) {
    node.cron(&["trigger", "manual", "--wait", "--env", &format!("WORD={word}")]);
    let (logs, _) = node.cron(&["logs", "manual"]);
    assert_eq!(logs.trim(), format!("the word is {word}"));
}

pub(crate) fn adopt_and_run(node: &Node) {
    for name in SCHEDULED {
        node.create(&recording_cronjob(node, name));
    }
    let mut manual = cronjob("manual", "echo the word is $WORD");
    manual["spec"]["schedule"] = json!(LEAP_DAY);
    node.create(&manual);
    node.controller(&["adopt", "--all"]);
    let minute = next_minute();
    trigger(node, "adopted");
    assert_eq!(wait_for_runs(node, minute)["spec"]["managedBy"], JOB_CONTROLLER);
}

/// Kills the leader shortly before a scheduled time, which then passes while the dead process still holds the Lease.
pub(crate) fn kill_the_leader(node: &Node) {
    let (leader, holder) = (installation::leader(node), installation::lease_holder(node));
    node.wait_until("the end of a minute", || (52..58).contains(&Clock::system().wall().second()));
    let minute = next_minute();
    assert_eq!(replica::signal(node, &leader, "SIGKILL"), 137);
    node.wait_for("a new leader", || installation::lease_holder(node).filter(|new| Some(new) != holder.as_ref()));
    assert_eq!(wait_for_runs(node, minute)["spec"]["managedBy"], JOB_CONTROLLER);
}

/// The new replicas start runs, and complete the Jobs that the old ones started.
pub(crate) fn upgrade(node: &Node) {
    installation::upgrade(node);
    trigger(node, "upgraded");
    fs::write(node.directory().join(FINISH), "").unwrap();
    for cronjob in SCHEDULED {
        // The history keeps ten entries.
        let runs = started(node, cronjob).len().min(10);
        let history = node.wait_for(&format!("{runs} runs in the history of {cronjob}"), || {
            Some(history(node, cronjob)).filter(|history| history.len() >= runs)
        });
        assert!(history.iter().all(|run| run["result"] == "succeeded"), "{cronjob}: {history:?}");
    }
}

/// The built-in controllers take over with the next scheduled time.
pub(crate) fn release(node: &Node) {
    node.controller(&["release", "--all", "--wait=3m"]);
    let job = wait_for_runs(node, next_minute());
    assert!(job["spec"]["managedBy"].is_null(), "{job}");
    let managers = node.kubectl(&[
        "get",
        "job",
        name(&job),
        "--show-managed-fields",
        "--output=jsonpath={.metadata.managedFields[*].manager}",
    ]);
    assert!(managers.split(' ').all(|manager| manager == "kube-controller-manager"), "{managers}");
    for cronjob in SCHEDULED {
        let cronjob = node.get(&format!("cronjob/{cronjob}"));
        assert_eq!(cronjob["spec"]["startingDeadlineSeconds"], 300, "{cronjob}");
        assert!(cronjob["metadata"]["labels"][MANAGED].is_null(), "{cronjob}");
    }
}

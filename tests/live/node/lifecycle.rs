//! CronJobs from `adopt` to `release`, through a crash of the leader and a rolling update.

use std::fs;

use chrono::Timelike;
use cronjob_controller::clock::Clock;
use serde_json::{Value, json};

use crate::node::client::{Node, has_condition, name};
use crate::node::installation::{self, JOB_CONTROLLER};
use crate::node::replica;
use crate::node::starts::{FINISH, next_minute, recording_cronjob, started, wait_for_containers};
use crate::node::workload::{LEAP_DAY, MANAGED, cronjob, history};

/// The CronJobs that run every minute.
const SCHEDULED: [&str; 4] = ["allow", "forbid", "zero-ttl", "slow"];

/// Waits for the runs of `minute`, and checks that each scheduled time so far has started exactly one container.
/// Returns the Job of `allow` once it is complete.
fn wait_for_runs(node: &Node, minute: i64) -> Value {
    wait_for_containers(node, &SCHEDULED, minute);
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

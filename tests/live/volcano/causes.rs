//! What the commands say about Volcano Jobs that fail or do not start.

use serde_json::{Value, json};

use super::handover::cronjob;
use crate::node::client::{Node, string};
use crate::node::expected::{self, Mode};
use crate::node::workload::{self, LEAP_DAY, mark_adopted};
use crate::support::process::text;

pub(super) fn each_case_has_its_cause(node: &Node) {
    node.kubectl(&["label", "namespace", &node.namespace, "pod-security.kubernetes.io/enforce=baseline"]);
    let cronjobs = expected::run(node, "volcano.yaml", &[Mode::Adopted], || {
        // Volcano gives up on these only after about three minutes.
        for (name, cause) in [("rejected-adopted", "PodRejected"), ("no-claim-adopted", "MissingClaim")] {
            node.wait_until(&format!("{name} is blocked"), || {
                let (row, _) = node.cron(&["list", name]);
                row.contains("Blocked") && row.contains(cause)
            });
        }
    });
    expected::assert_stored(node, &cronjobs);
    let (aborted, _) = node.cron(&["explain", "aborted-adopted"]);
    assert!(aborted.contains("The Job is aborted. Container master exited with code 4"), "{aborted}");
}

pub(super) fn wait_returns_when_the_job_is_aborted(node: &Node) {
    let mut aborted = cronjob("aborted", LEAP_DAY, "sleep 2; exit 4");
    aborted["spec"]["jobTemplate"]["spec"]["policies"] = json!([{"event": "PodFailed", "action": "AbortJob"}]);
    mark_adopted(&mut aborted, 300);
    node.create(&aborted);
    let trigger = ["cron", "trigger", "aborted", "--wait", "--logs", "--timeout=3m", "--namespace", &node.namespace];
    let output = node.command("kubectl").args(trigger).output().unwrap();
    let error = text(&output.stderr).lines().last().unwrap().to_owned();
    assert_eq!(output.status.code(), Some(1), "{error}");
    assert!(error.contains("is aborted") && error.contains("exited with code 4 (task main"), "{error}");
}

pub(super) fn the_advice_lists_the_holder_of_the_other_api(node: &Node) {
    let create = |mut member: Value| {
        mark_adopted(&mut member, 300);
        member["metadata"]["annotations"]["cronjob-controller.dev/pool"] = "db".into();
        node.create(&member);
    };
    create(cronjob("holder", LEAP_DAY, "sleep 600"));
    node.cron(&["trigger", "holder"]);
    create(workload::cronjob("waiter", "true"));
    let command = node.wait_for("the advice", || {
        let explanation: Value = serde_json::from_str(&node.cron(&["explain", "waiter", "--output=json"]).0).unwrap();
        let advice = explanation["advice"].as_array()?.iter().find(|it| it["text"] == "List the Jobs of the pool")?;
        Some(string(&advice["command"]).to_owned())
    });
    let jobs = node.run("sh", &["-c", &command]);
    assert!(jobs.contains("holder-"), "{command}: {jobs}");
}

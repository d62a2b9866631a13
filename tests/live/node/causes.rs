//! The causes of real failures, for an adopted and an observed CronJob each.

use serde_json::{Value, json};

use crate::node::client::{Node, name};
use crate::node::expected::{self, Mode};
use crate::node::workload::{cronjob, history, mark_adopted, pod_spec};

/// The CronJob, the cause and a part of its message.
fn cases() -> [(Value, &'static str, &'static str); 3] {
    let mut oom = cronjob("oom", "sleep 1; exec tail /dev/zero");
    pod_spec(&mut oom)["containers"][0]["resources"] = json!({"limits": {"memory": "24Mi"}});
    pod_spec(&mut oom)["initContainers"] = json!([{"name": "proxy", "image": "localhost/busybox:1",
        "restartPolicy": "Always", "command": ["sh", "-c", "trap 'exit 143' TERM; sleep 999 & wait"]}]);
    let mut retried = cronjob("retried", r"printf '\033[31mno\377\033[0m\nconnection\n'; exit 3");
    retried["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = json!(0);
    pod_spec(&mut retried)["restartPolicy"] = json!("OnFailure");
    retried["spec"]["jobTemplate"]["spec"]["backoffLimit"] = json!(1);
    let mut secret = cronjob("secret", "true");
    pod_spec(&mut secret)["volumes"] = json!([{"name": "tls", "secret": {"secretName": "tls"}}]);
    pod_spec(&mut secret)["containers"][0]["volumeMounts"] = json!([{"name": "tls", "mountPath": "/tls"}]);
    secret["spec"]["jobTemplate"]["spec"]["activeDeadlineSeconds"] = json!(25);
    [
        (oom, "OOMKilled", "Container main was OOM-killed, memory limit 24Mi"),
        (retried, "Error", "Container main exited with code 3"),
        (secret, "MissingSecret", "exceeded its deadline. Secret tls does not exist"),
    ]
}

pub(crate) fn a_cause_outlasts_its_pod_job_and_events(node: &Node) {
    let mut expected = Vec::new();
    for mode in ["adopted", "observed"] {
        for (mut cronjob, kind, message) in cases() {
            let name = format!("{}-{mode}", cronjob["metadata"]["name"].as_str().unwrap());
            cronjob["metadata"] = json!({"name": name, "labels": {"cronjob-controller.dev/observed": "true"}});
            cronjob["spec"]["concurrencyPolicy"] = json!("Forbid");
            pod_spec(&mut cronjob)["terminationGracePeriodSeconds"] = json!(2);
            cronjob["metadata"]["annotations"]["cronjob-controller.dev/keep-output"] = json!("true");
            if mode == "adopted" {
                mark_adopted(&mut cronjob, 300);
            } else {
                pod_spec(&mut cronjob)["containers"][0]["terminationMessagePolicy"] = json!("FallbackToLogsOnError");
            }
            node.create(&cronjob);
            expected.push((name, kind, message));
        }
    }
    let first_failure = |(name, ..): &(String, _, _)| {
        let run = node.wait_for("a failure", || history(node, name).into_iter().find(|run| run["result"] == "failed"));
        node.kubectl(&["patch", "cronjob", name, "--patch", r#"{"spec":{"suspend":true}}"#]);
        run["at"].as_str().unwrap().to_owned()
    };
    let times: Vec<_> = expected.iter().map(first_failure).collect();
    node.kubectl(&["delete", "jobs,pods,events", "--all", "--cascade=foreground", "--timeout=3m"]);
    for ((name, kind, message), at) in expected.iter().zip(times) {
        let (output, _) = node.cron(&["explain", name, "--at", &at, "--output=json"]);
        let run = &serde_json::from_str::<Value>(&output).unwrap()["run"];
        assert_eq!((&run["cause"]["kind"], &run["source"]), (&json!(kind), &json!("history")), "{name}: {run}");
        assert!(run["message"].as_str().unwrap().contains(message), "{name}: {run}");
        if *kind == "Error" {
            assert_eq!(node.cron(&["logs", name]).0, "no\u{fffd}\nconnection\n", "{name}");
        }
    }
    node.kubectl(&["delete", "cronjobs", "--all", "--cascade=foreground", "--timeout=3m"]);
}

pub(crate) fn the_cause_is_the_first_thing_that_went_wrong(node: &Node) {
    let cronjobs = expected::run(node, "kubernetes.yaml", &[Mode::Adopted, Mode::Observed], || {
        let pods = node.wait_for("the Pods to drain", || {
            let mut pods = node.list(&["pods", "--field-selector=status.phase=Running"]);
            pods.retain(|pod| name(pod).starts_with("drained-"));
            (pods.len() == 2).then_some(pods)
        });
        for pod in pods.iter().map(name) {
            let file = node.directory().join("eviction.json");
            let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
            std::fs::write(&file, eviction.to_string()).unwrap();
            let path = format!("/api/v1/namespaces/{}/pods/{pod}/eviction", node.namespace);
            node.kubectl(&["create", "--raw", &path, "--filename", file.to_str().unwrap()]);
        }
    });
    let (log, notes) = node.cron(&["logs", "corrupt-shard-observed"]);
    assert_eq!(log, "corrupt shard\n");
    assert!(notes.contains("The first to fail: index 1"), "{notes}");
    expected::assert_stored(node, &cronjobs);
    node.kubectl(&["delete", "cronjobs", "--all", "--cascade=foreground", "--timeout=3m"]);
}

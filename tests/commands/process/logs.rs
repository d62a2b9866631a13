//! `logs` and the server's clock, on the sandbox. The test control plane has no kubelet that serves logs.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use serde_json::{Value, json};

use crate::support::installed::pod_template;
use crate::support::process::{KillOnDrop, Running, binary, run, text};

#[test]
fn the_logs_of_a_run_are_found_by_the_name_of_its_cronjob() {
    let folder = tempfile::tempdir().unwrap();
    let [manifest, kubeconfig] = ["c.json", "kubeconfig"].map(|name| folder.path().join(name).display().to_string());
    let mut template = pod_template("complete");
    template["spec"]["containers"] = json!([{"name": "one", "image": "i"}, {"name": "two", "image": "i"}]);
    let metadata = json!({"annotations": {"sandbox.cronjob-controller.dev/duration": "10m"}});
    let spec = json!({"schedule": "* * * * *", "suspend": true, "jobTemplate": {"metadata": metadata, "spec": {"template": template}}});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "c"}, "spec": spec});
    std::fs::write(&manifest, cronjob.to_string()).unwrap();
    let flags = ["sandbox", "--speed=600", "--seed=1", "-f", &manifest, "--kubeconfig", &kubeconfig];
    let mut sandbox = KillOnDrop::spawn(binary().args(flags).stdout(Stdio::piped()));
    let mut lines = BufReader::new(sandbox.0.stdout.take().unwrap()).lines();
    lines.next().unwrap().unwrap();
    let command = |line: &str| run(&line.split(' ').chain(["--kubeconfig", &kubeconfig]).collect::<Vec<_>>());
    assert!((0..1000).any(|_| command("list c").status.success()));

    assert!(text(&command("logs c").stderr).contains("it has no Jobs"));
    assert!(command("trigger c --wait").status.success());
    let logs = command("logs c");
    assert!(logs.status.success() && !logs.stdout.is_empty() && !logs.stdout.starts_with(b"[pod/"), "{logs:?}");
    assert_eq!(command("logs c --raw").stdout, logs.stdout);
    let all = text(&command("logs c --all-containers --follow").stdout);
    assert!(all.starts_with("[pod/c-m") && all.contains("/one] ") && all.contains("/two] "), "{all}");
    assert!(text(&command("logs c --job other").stderr).contains("it has no Job other"));

    let history: Value = serde_json::from_slice(&command("history c -o json").stdout).unwrap();
    let runs: u64 = history["items"].as_array().unwrap().iter().filter_map(|run| run["count"].as_u64()).sum();
    assert!(runs > 10, "ten minutes have passed on the server: {history:#}");
}

#[test]
fn the_log_lines_of_outcomes_keep_their_fields() {
    let folder = tempfile::tempdir().unwrap();
    let manifest = folder.path().join("c.json").display().to_string();
    let metadata = json!({"annotations": {"sandbox.cronjob-controller.dev/duration": "150s"}});
    let template = json!({"metadata": metadata, "spec": {"template": pod_template("complete")}});
    let spec = json!({"schedule": "* * * * *", "concurrencyPolicy": "Forbid", "jobTemplate": template});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "c"}, "spec": spec});
    std::fs::write(&manifest, cronjob.to_string()).unwrap();
    let flags = ["sandbox", "--speed=600", "--seed=1", "--logging-format=json", "--log-level=info", "-f", &manifest];
    let mut sandbox = Running::start(binary().args(flags).stdout(Stdio::null()));
    let lines =
        [("run finished", ["job", "delay_s", "duration_s"]), ("run skipped", ["count", "reason", "blocking_job"])];
    for (message, own) in lines {
        let line = sandbox.logged(message, |line| line["reason"].is_null() || line["reason"] == "Forbid");
        let fields = ["controller", "cronjob", "scheduled_time", "outcome"].into_iter().chain(own);
        fields.for_each(|field| assert!(!line[field].is_null(), "no {field} in {line}"));
    }
}

//! Manifests as users write them, read by the commands and compared with kubectl and a real API server.

mod cluster;
mod freezes;
mod lint;
mod next;
#[cfg(feature = "sandbox")]
mod sandbox;

use crate::support::process::{binary, text};

const CRONJOB: &str = r#"apiVersion: batch/v1
kind: CronJob
metadata:
  name: export
spec:
  schedule: "15 3 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: busybox
"#;

/// [`CRONJOB`] with `field` inserted above the key `sibling`.
fn with(sibling: &str, field: &str) -> String {
    let line = CRONJOB.lines().find(|line| line.trim_start().starts_with(sibling)).unwrap();
    CRONJOB.replacen(line, &format!("{}{field}\n{line}", &line[..line.find(sibling).unwrap()]), 1)
}

/// Manifests that a cluster accepts.
fn accepted() -> Vec<String> {
    vec![
        with("containers", "volumes: [{name: v, configMap: {name: v, defaultMode: 0755}}]"),
        with("template", "activeDeadlineSeconds: 1.2096e+06"),
        with("name", "labels: {a: }"),
        with("name", "annotations: {a: }"),
        with("name", "labels: {a: b, a: c}"),
        with("schedule", "suspend: yes"),
        with("image", "unknownButEmpty:"),
        with("image", "args: [a, ~]"),
        with("image", "resources: {limits: {cpu: 0.5, memory: }}"),
        with("containers", "imagePullSecrets: [~]"),
        with("containers", "nodeSelector: {a: }"),
        CRONJOB.replace("jobTemplate:", "jobTemplate:\n    metadata: {labels: {a: }, annotations: {b: }}"),
    ]
}

/// Manifests that a cluster rejects, with a part of our message.
fn rejected() -> Vec<(String, &'static str)> {
    vec![
        (with("schedule", "timezone: UTC"), "unknown field \"spec.timezone\""),
        (with("image", "comand: [a]"), "template.spec.containers[0].comand"),
        (CRONJOB.replace("CronJob", "CronJobs"), "needs CronJob"),
        (CRONJOB.replace("export", ""), "metadata.name"),
        (CRONJOB.replace("apiVersion: ", "apiVersion:\u{a0}"), "non-breaking space"),
        (format!("```yaml\n{CRONJOB}```\n"), "Markdown fence"),
        (format!("// comment\n{CRONJOB}"), "does not start a comment"),
        (with("image", "env: [{name: A, value: yes}]"), "containers[0].env[0].value: invalid type: boolean"),
        (with("schedule", "suspend: 'true'"), "field spec.suspend: invalid type"),
        (with("schedule", "timeZone: Local"), "\"Local\""),
        (with("schedule", "timeZone: ''"), "spec.timeZone"),
        (CRONJOB.replace("/v1", "/v1beta1"), "uses apiVersion \"batch/v1beta1\" and needs batch/v1"),
        (CRONJOB.replace("CronJob", "Cronjob"), "needs CronJob"),
        (CRONJOB.replace("\"15 3 * * *\"", "*/5 * * * *"), "put the schedule in quotes"),
        (CRONJOB.replace("\"15 3 * * *\"", "@daily"), "put the schedule in quotes"),
        (CRONJOB.replace("* * *", "* * 7"), "write Sunday as 0 or `sun`"),
        (CRONJOB.replace("* * *", "L * *"), "`L` is not supported"),
    ]
}

/// Runs the binary in a directory with `files`. Checks the exit code, that the output has each of `expected`, and that
/// it has no control character but line feeds. Returns standard output followed by standard error.
#[track_caller]
fn check(arguments: &str, files: &[(&str, &str)], code: i32, expected: &[&str]) -> String {
    let directory = tempfile::tempdir().unwrap();
    for (name, content) in files {
        let path = directory.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }
    let output = binary().current_dir(&directory).args(arguments.split(' ')).output().unwrap();
    let shown = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{files:?}\n{shown}");
    assert!(expected.iter().all(|part| shown.contains(part)), "expected {expected:?} in\n{shown}");
    assert!(!shown.contains(|c: char| c.is_control() && c != '\n'), "{shown:?}");
    shown
}

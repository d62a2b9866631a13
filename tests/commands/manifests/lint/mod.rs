//! The `lint` command.

mod cluster;
mod command;
mod coordination;
mod crowding;
mod files;
mod limits;
mod pods;
mod rules;
mod secrets;

use serde_json::Value;

use crate::manifests::{CRONJOB, check, with};

const VOLCANO: &str = r#"apiVersion: batch.volcano.sh/v1alpha1
kind: CronJob
metadata:
  name: train
spec:
  schedule: "15 3 * * *"
  jobTemplate:
    spec:
      tasks:
      - name: worker
        replicas: 1
        template:
          spec:
            restartPolicy: Never
            containers: [{name: main, image: busybox}]
"#;

const CALENDAR: &str = r#"apiVersion: v1
kind: ConfigMap
metadata:
  name: holidays
  labels: {cronjob-controller.dev/calendar: "true"}
data:
  days.txt: 12-25
"#;

fn scheduled(schedule: &str) -> String {
    CRONJOB.replace("15 3 * * *", schedule)
}

/// Adds a field to the metadata. `@/` stands for the prefix of this controller's keys.
fn with_metadata(manifest: &str, field: &str) -> String {
    manifest.replacen("\nmetadata:", &format!("\nmetadata:\n  {}", field.replace("@/", "cronjob-controller.dev/")), 1)
}

fn annotated(manifest: &str, annotations: &str) -> String {
    with_metadata(manifest, &format!("annotations: {{{annotations}}}"))
}

fn with_spec(manifest: &str, field: &str) -> String {
    manifest.replacen("\nspec:", &format!("\nspec:\n  {field}"), 1)
}

#[track_caller]
fn report(arguments: &str, files: &[(&str, &str)]) -> Value {
    serde_json::from_str(&check(&format!("lint -o json --fail-on never --from 2026-01-10 {arguments}"), files, 0, &[]))
        .unwrap()
}

/// Each finding as its values at the JSON `pointers`.
fn columns(report: &Value, pointers: &[&str]) -> Vec<String> {
    let row = |finding: &Value| {
        let cells = pointers.iter().filter_map(|pointer| finding.pointer(pointer)).filter(|cell| !cell.is_null());
        cells.map(|cell| cell.as_str().map_or_else(|| cell.to_string(), str::to_owned)).collect::<Vec<_>>().join(" ")
    };
    report["findings"].as_array().unwrap().iter().map(row).collect()
}

/// Each case has a manifest, the ids of all its findings, and a part of their fields, messages or fixes.
#[track_caller]
fn expect(cases: &[(String, &str, &str)]) {
    let mut failures = Vec::new();
    for (manifest, ids, part) in cases {
        let report = report("a", &[("a", manifest)]);
        let text = columns(&report, &["/id", "/field", "/message", "/fix"]).join("\n");
        if columns(&report, &["/id"]).join(" ") != *ids || !text.contains(part) {
            failures.push(format!("{manifest}expected {ids:?} with {part:?}, got:\n{text}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// Manifests that a cluster rejects, in the form of [`expect`].
fn invalid() -> Vec<(String, &'static str, &'static str)> {
    vec![
        (with("schedule", "timezone: UTC"), "unknown-field", "rename it to timeZone"),
        (with("schedule", "startingDeadline: 60"), "unknown-field", "rename it to startingDeadlineSeconds"),
        (CRONJOB.replace("main", "my_main"), "invalid-name", "not a DNS label"),
        (scheduled("@every 1d"), "invalid-schedule", "@every 24h"),
        (with("image", "comand: [a]"), "unknown-field", "rename it to command"),
        (with("schedule", "backoffLimit: 1"), "unknown-field", "to spec.jobTemplate.spec.backoffLimit"),
        (with("template", "concurrencyPolicy: Allow"), "unknown-field", "to spec.concurrencyPolicy"),
        (with("image", "volumes: []"), "unknown-field", "to spec.jobTemplate.spec.template.spec.volumes"),
        (with("image", "limits: {cpu: 1}"), "unknown-field", "containers[0].resources.limits"),
        (with("name", "example.com/a: b"), "unknown-field", "under metadata.annotations"),
        (with("schedule", "colour: red"), "unknown-field", "remove it"),
        (with("schedule", "concurrencyPolicy: forbid"), "invalid-value", "write one of Allow, Forbid, Replace"),
        (with("template", "backoffLimit: -1"), "invalid-value", "at least 0"),
        (with("image", "args: [1, a, no]"), "invalid-value invalid-value", "args[2]"),
        (with("image", "env: {A: b}"), "invalid-value", "write a list"),
        (annotated(CRONJOB, "@/max-active: 2"), "invalid-value", "put the value in quotes"),
        (with_spec(&scheduled("0 0 30 2 *"), "suspend: 'no'"), "invalid-value impossible-date", "without quotes"),
        (CRONJOB.replace("Never", "Always"), "invalid-value", "Never, OnFailure"),
        (CRONJOB.replace("Never", ""), "missing-field", "restartPolicy"),
        (CRONJOB.replace("busybox", ""), "missing-field", "containers[0].image"),
        (scheduled(""), "missing-field", "spec.schedule"),
        (CRONJOB.replace("export", &"a".repeat(53)), "invalid-name", "53 characters"),
        (CRONJOB.replace("export", "my_export"), "invalid-name", "lowercase"),
        (scheduled("0 0 L * *").replace("/v1", "/v1beta1"), "api-version invalid-schedule", "dev/schedules"),
        (CRONJOB.replace("kind: CronJob", ""), "api-version", "kind is missing"),
        (CRONJOB.replace("CronJob", "Job"), "api-version", "kind: CronJob"),
        (scheduled("CRON_TZ=UTC 0 4 * * *"), "time-zone-in-schedule", "\"0 4 * * *\"` and `timeZone: UTC`"),
        (with("schedule", "timeZone: Europe/Berln"), "invalid-time-zone", "mean Europe/Berlin"),
        (with("schedule", "timeZone: new york"), "invalid-time-zone", "mean America/New_York"),
        (with("schedule", "timeZone: GMT+2"), "invalid-time-zone", "an IANA name"),
        (VOLCANO.replace("replicas: 1", "replicas: one"), "invalid-value", "whole number"),
        (with_spec(VOLCANO, "concurrencyPolicy: Never"), "invalid-value", "Allow, Forbid, Replace"),
        (with_spec(VOLCANO, "queue: a"), "unknown-field", "to spec.jobTemplate.spec.queue"),
    ]
}

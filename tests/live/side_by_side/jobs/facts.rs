//! The compared facts of a Job and its Pods.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::side_by_side::plane::{Seen, without_identity};

/// Errors that are tried again.
pub(crate) const REPEATED: [&str; 1] = ["FailedCreate"];

const INDEX: &str = "batch.kubernetes.io/job-completion-index";

/// Whether a Pod is or was the Job's: it has a reference to it or its name.
pub(crate) fn is_of(pod: &Value, job: &str) -> bool {
    let owners = pod["metadata"]["ownerReferences"].as_array().into_iter().flatten();
    let mut owners = owners.filter(|owner| owner["kind"] == "Job");
    owners.any(|owner| owner["name"] == job) || pod["metadata"]["labels"]["batch.kubernetes.io/job-name"] == job
}

pub(crate) fn index(pod: &Value) -> Option<usize> {
    pod["metadata"]["annotations"][INDEX].as_str()?.parse().ok()
}

pub(crate) fn holds(job: &Value, condition: &str) -> Option<()> {
    let conditions = job["status"]["conditions"].as_array()?;
    conditions.iter().any(|held| held["type"] == condition && held["status"] == "True").then_some(())
}

/// Names of Pods, and what stands for each: what its random end is added to.
pub(crate) fn names(pods: &Seen) -> BTreeMap<String, String> {
    let named = |pod: &Value| {
        let text = |field: &str| pod["metadata"][field].as_str().map(str::to_owned);
        Some((text("name")?, format!("{}~", text("generateName")?)))
    };
    pods.changes.iter().filter_map(|(_, pod)| named(pod)).collect()
}

/// `text` without the random ends of names.
pub(crate) fn normal(text: &str, names: &BTreeMap<String, String>) -> String {
    names.iter().fold(text.to_owned(), |text, (name, stands)| text.replace(name, stands))
}

/// The Job in the end.
pub(crate) fn job(job: Option<&Value>) -> Vec<String> {
    let Some(job) = job else { return vec!["gone".to_owned()] };
    let (metadata, status) = (&without_identity(job)["metadata"], &job["status"]);
    let mut lines = vec![format!("job {metadata} of generation {}", job["metadata"]["generation"])];
    for field in [
        "active",
        "ready",
        "terminating",
        "succeeded",
        "failed",
        "completedIndexes",
        "failedIndexes",
        "uncountedTerminatedPods",
    ] {
        lines.push(format!("status {field} {}", status[field]));
    }
    for field in ["startTime", "completionTime"] {
        lines.push(format!("status {field} {}", if status[field].is_null() { "none" } else { "some" }));
    }
    for (place, condition) in status["conditions"].as_array().into_iter().flatten().enumerate() {
        let text = |field: &str| condition[field].as_str().unwrap_or_default();
        lines.push(format!(
            "condition {place} {} {} {}: {}",
            text("type"),
            text("status"),
            text("reason"),
            text("message")
        ));
    }
    lines
}

/// The Pods that came and went, and those that are there in the end, like ones counted.
pub(crate) fn pods(job: &str, pods: &Seen) -> Vec<String> {
    let names = names(pods);
    let mut counts = BTreeMap::<String, usize>::new();
    let mut count = |what: String| *counts.entry(normal(&what, &names)).or_default() += 1;
    let by_hand = |pod: &Value| pod["metadata"]["generateName"].is_null();
    for (what, pod) in pods.changes.iter().filter(|(_, pod)| is_of(pod, job)) {
        match *what {
            "came" if by_hand(pod) => {}
            "came" => count(format!("created {}", without_identity(pod))),
            _ => count(format!("deleted {}", pod["metadata"]["name"])),
        }
    }
    for pod in pods.now.values().filter(|pod| is_of(pod, job)) {
        let metadata = &pod["metadata"];
        let owners = metadata["ownerReferences"].as_array().map_or(0, Vec::len);
        let going = if metadata["deletionTimestamp"].is_null() { "" } else { ", to go" };
        let (phase, finalizers) = (&pod["status"]["phase"], &metadata["finalizers"]);
        count(format!("left {} {phase} with {owners} owners and finalizers {finalizers}{going}", metadata["name"]));
    }
    counts.into_iter().map(|(line, count)| format!("{line} x{count}")).collect()
}

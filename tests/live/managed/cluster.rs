//! The objects and assertions that these tests share.

use serde_json::{Value, json};

use crate::support::controlplane::ControlPlane;
use crate::support::installed::pod_template;

pub(crate) const NAMESPACE: &str = "cronjob-controller-system";
pub(crate) const LABEL: &str = "cronjob-controller.dev/managed";
pub(crate) const DEADLINE: &str = "cronjob-controller.dev/starting-deadline-seconds";
pub(crate) const APIS: [&str; 2] = ["batch/v1", "batch.volcano.sh/v1alpha1"];

pub(crate) fn group(api: &str) -> &str {
    api.split_once('/').unwrap().0
}

pub(crate) fn cronjob(api: &str, name: &str, deadline_s: Option<i64>) -> Value {
    let job = match api {
        "batch/v1" => json!({"template": pod_template("complete")}),
        _ => json!({"tasks": [{"name": "t", "replicas": 1, "template": pod_template("complete")}]}),
    };
    let mut spec = json!({"schedule": "* * * * *", "jobTemplate": {"spec": job}});
    if let Some(seconds) = deadline_s {
        spec["startingDeadlineSeconds"] = seconds.into();
    }
    json!({"apiVersion": api, "kind": "CronJob", "metadata": {"name": name}, "spec": spec})
}

/// The label, the spec's deadline and the annotated deadline.
pub(crate) fn marks(cronjob: &Value) -> Value {
    let metadata = &cronjob["metadata"];
    json!([metadata["labels"][LABEL], cronjob["spec"]["startingDeadlineSeconds"], metadata["annotations"][DEADLINE]])
}

#[track_caller]
pub(crate) fn assert_has(output: &str, expected: &str) {
    assert!(output.contains(expected), "no {expected:?} in:\n{output}");
}

impl ControlPlane {
    pub(crate) fn items(&self, what: &str) -> Vec<Value> {
        serde_json::from_value(self.json(&format!("get {what}"))["items"].take()).unwrap()
    }

    pub(crate) fn minor_version(&self) -> u32 {
        let version: Value = serde_json::from_str(&self.ctl("get --raw /version")).unwrap();
        version["gitVersion"].as_str().unwrap().split('.').nth(1).unwrap().parse().unwrap()
    }
}

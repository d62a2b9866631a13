//! One CronJob, `default/c`, in either API.

use std::time::Duration;

use cronjob_controller::sandbox::resources::{Resource, find};
use serde_json::{Value, json};

use crate::controller::world::{World, cronjob, volcano_cronjob};

pub(crate) const HISTORY: &str = "cronjob-controller.dev/history";

pub(crate) const APIS: [Api; 2] = [
    Api { group: "batch", version: "v1", controller: "kubernetes-cronjob", make: cronjob },
    Api { group: "batch.volcano.sh", version: "v1alpha1", controller: "volcano-cronjob", make: volcano_cronjob },
];

#[derive(Clone, Copy)]
pub(crate) struct Api {
    pub(crate) group: &'static str,
    version: &'static str,
    pub(crate) controller: &'static str,
    make: fn(&str, &str, Value) -> Value,
}

pub(crate) fn today(time: &str) -> String {
    format!("2026-03-01T{time}Z")
}

impl Api {
    pub(crate) fn cronjobs(self) -> &'static Resource {
        find(self.group, self.version, "cronjobs").unwrap()
    }

    pub(crate) fn jobs(self) -> &'static Resource {
        find(self.group, self.version, "jobs").unwrap()
    }

    /// The manifest. Its Jobs run for `duration`.
    pub(crate) fn cronjob(self, schedule: &str, duration: &str, spec: Value) -> Value {
        let mut object = (self.make)("c", schedule, spec);
        object["spec"]["jobTemplate"]["metadata"] =
            json!({"annotations": {"sandbox.cronjob-controller.dev/duration": duration}});
        object
    }

    pub(crate) async fn set_job_outcome(self, world: &World, outcome: &str) {
        let annotations = json!({"sandbox.cronjob-controller.dev/outcome": outcome});
        self.edit(world, json!({"jobTemplate": {"metadata": {"annotations": annotations}}})).await;
    }

    pub(crate) async fn edit(self, world: &World, spec: Value) {
        self.patch(world, json!({"spec": spec})).await;
    }

    pub(crate) async fn annotate(self, world: &World, annotations: Value) {
        self.patch(world, json!({"metadata": {"annotations": annotations}})).await;
    }

    pub(crate) async fn patch(self, world: &World, patch: Value) {
        world.patch(self.cronjobs(), "default", "c", &patch).await;
        world.pass(Duration::from_secs(1)).await;
    }

    pub(crate) fn history(self, world: &World) -> Value {
        let object = world.sandbox.get(self.cronjobs(), "default", "c").unwrap();
        serde_json::from_str(object["metadata"]["annotations"][HISTORY].as_str().unwrap_or("null")).unwrap()
    }

    /// The stored entries, like `08:00 succeeded` and `08:01-08:02 x2 Forbid`.
    pub(crate) fn outcomes(self, world: &World) -> Vec<String> {
        let entry = |run: &Value| {
            let range = run["to"].as_str().map(|to| format!("-{} x{}", &to[11..16], run["count"])).unwrap_or_default();
            let outcome = run["reason"].as_str().or(run["result"].as_str()).unwrap();
            format!("{}{range} {outcome}", &run["at"].as_str().unwrap()[11..16])
        };
        self.history(world)["runs"].as_array().into_iter().flatten().map(entry).collect()
    }

    pub(crate) fn labels(self) -> String {
        format!(r#"controller="{}",cronjob_namespace="default",cronjob="c""#, self.controller)
    }

    pub(crate) fn gauge(self, world: &World, name: &str) -> f64 {
        world.metric(&format!("{name}{{{}}}", self.labels()))
    }

    pub(crate) fn counted(self, world: &World, outcome: &str, reason: &str) -> f64 {
        let labels = format!(r#"controller="{}",outcome="{outcome}",reason="{reason}""#, self.controller);
        world.metric(&format!("cron_run_outcomes_total{{{labels}}}"))
    }
}

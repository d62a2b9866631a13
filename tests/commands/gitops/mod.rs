//! The commands on objects that another tool manages, on a real API server. kubectl plays each tool, with that tool's
//! field manager, labels and annotations.

mod due_runs;
mod installation;
mod lost_jobs;
mod owners;
mod resume;

use serde_json::{Value, json};

use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::process::binary;

const KUSTOMIZATION: &str = "apply --server-side --force-conflicts --field-manager=kustomize-controller";
const HELM_RELEASE: &str = "apply --server-side --force-conflicts --field-manager=helm-controller";
/// A HelmRelease without server-side apply.
const UPDATING_HELM_RELEASE: &str = "create --field-manager=helm-controller";

/// A CronJob that is not due during a test.
fn task() -> Value {
    let spec = json!({"schedule": "0 0 29 2 *", "jobTemplate": {"spec": {"template": pod_template("complete")}}});
    json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "task"}, "spec": spec})
}

fn adopted_task() -> Value {
    let mut object = task();
    object["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": "true"});
    object["spec"]["startingDeadlineSeconds"] = 0.into();
    object
}

/// A control plane with a controller for the adopted CronJobs, which `pause --until` needs.
async fn plane_with_controller() -> ControlPlane {
    let mut plane = ControlPlane::start(Options::default()).await;
    let mut controller = binary();
    controller.args(["run", "--cronjob-controller=marked", "--leader-elect=false", "--metrics-bind-address=0"]);
    controller.args(["--health-probe-bind-address=0", "--kubeconfig"]).arg(plane.admin_kubeconfig());
    plane.spawn("ours", &mut controller);
    plane
        .eventually("ours", "the controller", || plane.logged("ours").contains("starting workers").then_some(()))
        .await;
    plane
}

/// Replaces the CronJob `task` with `object`, which the kubectl command `tool` creates.
fn recreate(plane: &ControlPlane, tool: &str, object: &Value) {
    plane.ctl("delete cronjob task --ignore-not-found");
    plane.send(tool, object);
}

fn managers_of(plane: &ControlPlane, name: &str, spec_field: &str) -> Vec<Value> {
    let object = plane.json(&format!("get cronjob {name} --show-managed-fields"));
    let entries = object["metadata"]["managedFields"].as_array().unwrap().iter();
    let owners = entries.filter(|entry| entry["fieldsV1"]["f:spec"][format!("f:{spec_field}")].is_object());
    owners.map(|entry| entry["manager"].clone()).collect()
}

/// Asserts that the command succeeds with exactly one warning for each of `expected`, which contains that text.
#[track_caller]
fn assert_warns(plane: &ControlPlane, line: &str, expected: &[&str]) {
    let output = plane.command(0, line);
    let warnings = Vec::from_iter(output.lines().filter(|line| line.starts_with("warning: ")));
    let has_each = expected.iter().all(|text| warnings.iter().any(|warning| warning.contains(text)));
    assert!(has_each && warnings.len() == expected.len(), "{line} should warn of {expected:?}:\n{output}");
}

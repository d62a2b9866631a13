//! The managed install beside the built-in controllers. The controller is a local process with its service account.

use std::process::Command;

use cronjob_controller::model::WallTime;
use serde_json::{Value, json};
use tokio_util::task::TaskTracker;

use crate::managed::cluster::{LABEL, NAMESPACE};
use crate::managed::plugin::{daily, minutes_from_now};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::kubelet;
use crate::support::process::{KillOnDrop, binary};

pub(super) const PREFIX: &str = "cronjob-controller.dev/";
/// The name of the controller's log.
const LOG: &str = "ours";

pub(super) async fn install() -> ControlPlane {
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    assert!(plane.minor_version() >= 32, "spec.managedBy needs Kubernetes 1.32");
    plane.start_controller_manager("cronjob,job,garbagecollector,ttl-after-finished,namespace", &[]);
    TaskTracker::new().spawn(kubelet::run(plane.client().await));
    plane.ctl("create -f deploy/install-managed.yaml");
    plane
}

/// Two minutes ago.
pub(super) fn due() -> WallTime {
    minutes_from_now(-2)
}

/// A daily CronJob `task`, next due in almost a day, whose Pods end with `outcome`.
pub(super) fn task(outcome: &str) -> Value {
    let mut object = daily("batch/v1", "task", due());
    object["spec"]["jobTemplate"]["spec"] = json!({"backoffLimit": 0, "template": pod_template(outcome)});
    object
}

pub(super) fn adopted(mut object: Value) -> Value {
    (object["metadata"]["labels"][LABEL], object["spec"]["startingDeadlineSeconds"]) = ("true".into(), 0.into());
    object
}

impl ControlPlane {
    /// The command of the Deployment's Pods.
    pub(super) fn controller(&self) -> Command {
        let deployment = self.json(&format!("get deployment/cronjob-controller -n {NAMESPACE}"));
        let args = deployment["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
        let mut command = binary();
        command.args(args.iter().map(|arg| arg.as_str().unwrap()));
        command.args(["--metrics-bind-address=0", "--health-probe-bind-address=0"]);
        command.arg(format!("--leader-elect-resource-namespace={NAMESPACE}"));
        command.arg("--kubeconfig").arg(self.service_account_kubeconfig(LOG, NAMESPACE, "cronjob-controller"));
        command.stderr(std::fs::File::create(self.log(LOG)).unwrap());
        command
    }

    /// Returns once it leads.
    pub(super) async fn start_leader(&self, command: &mut Command) -> KillOnDrop {
        let process = KillOnDrop::spawn(command);
        self.until("a leader", || self.controller_log().contains("starting workers")).await;
        process
    }

    pub(super) fn controller_log(&self) -> String {
        self.logged(LOG)
    }

    pub(super) async fn until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        self.eventually(LOG, what, || holds().then_some(())).await;
    }

    /// Creates the namespace with `object` in it.
    pub(super) fn create_in(&self, namespace: &str, object: &Value) {
        self.ctl(&format!("create namespace {namespace}"));
        self.send(&format!("create -n {namespace}"), object);
    }

    /// Makes the latest scheduled time of `task` pending.
    pub(super) fn make_due(&self, namespace: &str) {
        let status = json!({"status": {"lastScheduleTime": minutes_from_now(-24 * 60)}});
        self.ctl(&format!("patch -n {namespace} cronjob/task --subresource=status --type=merge -p {status}"));
    }

    /// Waits until there are `count` of `what`, and returns them.
    pub(super) async fn await_items(&self, what: &str, count: usize) -> Vec<Value> {
        self.eventually(LOG, &format!("{count} {what}"), || Some(self.items(what)).filter(|it| it.len() == count)).await
    }

    /// The message of the first Warning with this reason about an object of this kind.
    pub(super) async fn await_warning(&self, namespace: &str, kind: &str, reason: &str) -> String {
        let what =
            format!("events -n {namespace} --field-selector=type=Warning,involvedObject.kind={kind},reason={reason}");
        self.eventually(LOG, &what, || Some(self.items(&what).first()?["message"].as_str()?.to_owned())).await
    }

    /// The entries of the run history of `task`.
    pub(super) fn stored_runs(&self, namespace: &str) -> Vec<Value> {
        let task = self.json(&format!("get cronjob/task -n {namespace}"));
        let history = task["metadata"]["annotations"][format!("{PREFIX}history")].as_str().unwrap_or("{}");
        serde_json::from_str::<Value>(history).unwrap()["runs"].as_array().cloned().unwrap_or_default()
    }

    pub(super) async fn await_result(&self, namespace: &str, result: &str) {
        self.until(&format!("the result {result}"), || {
            self.stored_runs(namespace).iter().any(|run| run["result"] == result)
        })
        .await;
    }
}

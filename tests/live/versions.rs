//! A smoke test that must pass on every supported Kubernetes release: the shipped manifests apply, and the binary runs
//! CronJobs and Jobs with their permissions. `KUBEBUILDER_ASSETS` selects the API server (CONTRIBUTING.md).

mod fields;

use std::process::Command;

use cronjob_controller::jobs::names::MANAGED_BY_US;
use serde_json::{Value, json};
use tokio_util::task::TaskTracker;

use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::kubelet;

const NAMESPACE: &str = "cronjob-controller-system";
const CONTROLLER: &str = "controller";
const DROPS_MANAGED_BY: &str = "drops spec.managedBy";

fn install(plane: &ControlPlane) {
    let deploy = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy");
    plane.kubectl_ok(&["apply", "-f", &format!("{deploy}/install-replace.yaml")]);
    let rbac = std::fs::read_to_string(format!("{deploy}/kustomize/components/jobs/rbac.yaml")).unwrap();
    let mut items: Vec<Value> = serde_saphyr::from_multiple(&rbac).unwrap();
    for binding in items.iter_mut().filter(|item| item["kind"] == "ClusterRoleBinding") {
        binding["subjects"][0]["namespace"] = NAMESPACE.into();
    }
    let file = plane.path("jobs-rbac.json");
    std::fs::write(&file, json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()).unwrap();
    plane.kubectl_ok(&["apply", "-f", file.to_str().unwrap()]);
}

fn start(plane: &mut ControlPlane, name: &str, flags: &[&str]) {
    let kubeconfig = plane.service_account_kubeconfig(name, NAMESPACE, "cronjob-controller");
    let mut command = Command::new(env!("CARGO_BIN_EXE_cronjob-controller"));
    command.args([
        "run",
        "--cronjob-controller=all",
        "--logging-format=json",
        "--metrics-bind-address=0",
        "--health-probe-bind-address=0",
    ]);
    command.args(["--controllers=*,kubernetes-job,kubernetes-ttl-after-finished", "--kubeconfig"]).arg(kubeconfig);
    plane.spawn(name, command.arg(format!("--leader-elect-resource-namespace={NAMESPACE}")).args(flags));
}

fn create_job(plane: &ControlPlane, name: &str, outcome: &str, mut spec: Value) {
    spec["template"] = pod_template(outcome);
    plane.create_batch("Job", name, &spec);
}

fn set_suspend(plane: &ControlPlane, job: &str, suspend: bool) {
    plane.kubectl_ok(&["patch", job, "-p", &json!({"spec": {"suspend": suspend}}).to_string()]);
}

/// Waits until a condition of the Job has this status, and returns the Job's status.
async fn condition(plane: &ControlPlane, job: &str, name: &str, value: &str) -> Value {
    let poll = || {
        let status = plane.object(job)?["status"].take();
        let holds = status["conditions"].as_array()?.iter().any(|it| it["type"] == name && it["status"] == value);
        holds.then_some(status)
    };
    plane.eventually(CONTROLLER, &format!("{name}={value} on {job}"), poll).await
}

async fn an_ended_pod_keeps_its_managed_fields(plane: &ControlPlane) {
    let metadata = |job: &str| {
        let pods =
            plane.kubectl_ok(&["get", "pods", "-l", &format!("job-name={job}"), "-o=json", "--show-managed-fields"]);
        serde_json::from_str::<Value>(&pods).unwrap()["items"][0]["metadata"].take()
    };
    let freed = || Some(metadata("marked")).filter(|it| it["finalizers"].is_null());
    let ended = plane.eventually(CONTROLLER, "the removal of the finalizer", freed).await;
    assert!(ended["managedFields"].is_array(), "{ended}");
}

/// A resumed Job that an older built-in controller suspended long ago, keeping its start time.
fn create_resumed_job(plane: &ControlPlane) {
    create_job(plane, "resumed", "complete", json!({"suspend": true, "activeDeadlineSeconds": 3600}));
    let suspended =
        json!({"type": "Suspended", "status": "True", "reason": "JobSuspended", "message": "Job suspended"});
    plane.patch_status("job/resumed", &json!({"startTime": "2020-01-01T00:00:00Z", "conditions": [suspended]}));
    set_suspend(plane, "job/resumed", false);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "needs a control plane"]
async fn cronjobs_and_jobs_run_on_this_release() {
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    let client = plane.client().await;
    println!("kube-apiserver {}", client.apiserver_version().await.unwrap().git_version);
    TaskTracker::new().spawn(kubelet::run(client));
    install(&plane);
    fields::lint_knows_every_field(&plane);
    let (scheduled, _) = plane.create_overdue_cronjob("daily");
    create_job(&plane, "indexed", "complete", json!({"completionMode": "Indexed", "completions": 3, "parallelism": 2}));
    create_job(&plane, "marked", "complete", json!({"managedBy": MANAGED_BY_US}));
    create_job(&plane, "empty", "complete", json!({"suspend": true, "completions": 0}));
    create_job(&plane, "expiring", "complete", json!({"ttlSecondsAfterFinished": 0}));
    create_job(&plane, "failing", "fail", json!({"backoffLimit": 0}));
    create_job(&plane, "late", "run", json!({"activeDeadlineSeconds": 1}));
    create_job(&plane, "paused", "run", json!({}));
    create_resumed_job(&plane);
    start(&mut plane, CONTROLLER, &["--job-controller=all"]);

    for (job, succeeded) in
        [(&*scheduled, 1), ("job/indexed", 3), ("job/marked", 1), ("job/empty", 0), ("job/resumed", 1)]
    {
        let status = condition(&plane, job, "Complete", "True").await;
        assert_eq!(status["succeeded"].as_i64().unwrap_or(0), succeeded, "{job}: {status}");
    }
    for (job, reason) in [("job/failing", "BackoffLimitExceeded"), ("job/late", "DeadlineExceeded")] {
        assert_eq!(condition(&plane, job, "Failed", "True").await["conditions"][1]["reason"], reason);
    }
    set_suspend(&plane, "job/paused", true);
    assert_eq!(condition(&plane, "job/paused", "Suspended", "True").await["active"], Value::Null);
    set_suspend(&plane, "job/paused", false);
    assert_eq!(condition(&plane, "job/paused", "Suspended", "False").await["active"], 1);
    an_ended_pod_keeps_its_managed_fields(&plane).await;
    let recorded = || plane.object("cronjob/daily")?["status"].get("lastSuccessfulTime").cloned();
    plane.eventually(CONTROLLER, "lastSuccessfulTime", recorded).await;
    // No garbage collector runs, so a foreground deletion never finishes.
    let expired = || plane.object("job/expiring")?["metadata"].get("deletionTimestamp").cloned();
    plane.eventually(CONTROLLER, "the deletion of job/expiring", expired).await;
    let log = plane.logged(CONTROLLER);
    assert!(!log.contains("Job.batch") && !log.contains("\"ERROR\"") && !log.contains(DROPS_MANAGED_BY), "{log}");
    let reasons = plane.kubectl_ok(&["get", "events", "-o", "jsonpath={.items[*].reason}"]);
    assert!(reasons.contains("Completed") && !reasons.contains("UnsupportedField"), "{reasons}");

    if plane.object("job/marked").unwrap()["spec"]["managedBy"].is_null() {
        start(&mut plane, "standby", &[]);
        plane.eventually("standby", "the warning", || plane.logged("standby").find(DROPS_MANAGED_BY)).await;
    }
}

/// Adoption relies on this behavior, which the API does not promise.
#[tokio::test]
#[ignore = "needs a control plane"]
async fn the_built_in_controller_starts_no_run_of_an_adopted_cronjob() {
    const BUILT_IN: &str = "kube-controller-manager";
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    let kubeconfig = plane.admin_kubeconfig();
    let command = |args: &[&str]| {
        let output = crate::support::process::binary().env("KUBECONFIG", &kubeconfig).args(args).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    let (job, _) = plane.create_overdue_cronjob("parked");
    command(&["adopt", "parked", "--force"]);
    plane.start_controller_manager("cronjob", &[]);
    // The controller prunes the entry in each reconcile. The second round proves that the first reconcile has ended.
    for _ in 0..2 {
        plane
            .patch_status("cronjob/parked", &json!({"active": [{"namespace": "default", "name": "gone", "uid": "1"}]}));
        let pruned = || (plane.object("cronjob/parked")?["status"]["active"][0]["name"] != "gone").then_some(());
        plane.eventually(BUILT_IN, "a reconcile", pruned).await;
    }
    assert_eq!(plane.object(&job), None);
    let warnings = "--field-selector=type=Warning,involvedObject.kind=CronJob";
    assert_eq!(plane.kubectl_ok(&["get", "events", warnings, "-o", "name"]), "");
    command(&["release", "parked"]);
    plane.eventually(BUILT_IN, "the overdue run", || plane.object(&job)).await;
}

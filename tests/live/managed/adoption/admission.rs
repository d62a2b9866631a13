//! Webhooks that depend on the creator, and webhooks that are slow.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::assert_only_lacks_watchdog;
use super::installed::{PREFIX, adopted, install, task};
use crate::managed::cluster::assert_has;
use crate::support::controlplane::ControlPlane;
use crate::webhook::LABEL;

fn is_built_in(request: &Value) -> bool {
    request["userInfo"]["username"].as_str().unwrap().starts_with("system:serviceaccount:kube-system:")
}

fn create_behind(plane: &ControlPlane, webhook: &str, object: &Value) {
    plane.create_in(webhook, object);
    plane.ctl(&format!("label namespace {webhook} {LABEL}={webhook}"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn adopt_and_doctor_name_what_admission_does_to_our_jobs_and_pods() {
    let plane = install().await;
    let _leader = plane.start_leader(&mut plane.controller()).await;
    without_webhooks_nothing_is_reported(&plane);
    a_dropped_sidecar_is_named(&plane).await;
    rejections_are_named(&plane).await;
    rejected_updates_are_named(&plane).await;
    job_controller_choice(&plane).await;
}

fn without_webhooks_nothing_is_reported(plane: &ControlPlane) {
    plane.create_in("plain", &task("complete"));
    assert_eq!(plane.command(0, "adopt -n plain task"), "[1/1] cronjob.batch plain/task adopted\n");
    assert_only_lacks_watchdog(&plane.command(0, "doctor -n plain"));
    assert_eq!(plane.items("jobs,pods -n plain"), [] as [Value; 0]);

    plane.ctl("create clusterrole reader --verb=get,list --resource=cronjobs,jobs,leases");
    plane.ctl("create clusterrolebinding reader --clusterrole=reader --user=reader");
    let reader = plane.kubeconfig("reader", "reader", None);
    let output = plane.command(0, &format!("doctor -n plain --kubeconfig={}", reader.display()));
    assert_has(&output, "warning: unchecked: whether admission");
    assert_has(&output, "you may not impersonate service account cronjob-controller-system/cronjob-controller");
    assert_has(&plane.command(0, "adopt -n plain task --dry-run --as=reader"), "you are impersonating a user already");
}

async fn a_dropped_sidecar_is_named(plane: &ControlPlane) {
    let inject = async |request: Value| {
        let sidecar = json!({"op": "add", "path": "/spec/containers/-", "value": {"name": "proxy", "image": "none"}});
        Ok(Value::from_iter((is_built_in(&request) && request["operation"] == "CREATE").then_some(sidecar)))
    };
    plane.add_webhook("injector", "pods", inject).await;
    create_behind(plane, "injector", &task("complete"));
    let expected = "instead of kube-system/job-controller, the Pod lacks spec.containers[proxy].";
    assert_has(&plane.command(0, "adopt -n injector task"), expected);
    assert_has(&plane.command(1, "doctor -n injector"), expected);

    plane.ctl(&format!("annotate -n injector cronjob/task {PREFIX}job-controller=built-in"));
    assert_only_lacks_watchdog(&plane.command(0, "doctor -n injector"));
    plane.make_due("injector");
    assert_eq!(plane.await_items("pods -n injector", 1).await[0]["spec"]["containers"][1]["name"], "proxy");
    plane.await_result("injector", "succeeded").await;
}

async fn rejections_are_named(plane: &ControlPlane) {
    for (resource, kind, stored) in
        [("jobs", "CronJob", "and no run has started since"), ("pods", "Job", "has no active Pod")]
    {
        let deny = async |request: Value| if is_built_in(&request) { Ok(json!([])) } else { Err("only kube-system") };
        plane.add_webhook(resource, resource, deny).await;
        create_behind(plane, resource, &task("complete"));
        let output = plane.command(1, &format!("adopt -n {resource} task"));
        assert_has(&output, "task would not run");
        assert_has(&output, "denied the request: only kube-system");
        plane.command(0, &format!("adopt -n {resource} task --force"));
        plane.make_due(resource);
        plane.await_warning(resource, kind, "FailedCreate").await;
        // This user cannot impersonate, so only the stored rejection can show.
        plane.ctl(&format!("create role events -n {resource} --verb=list --resource=events"));
        plane.ctl(&format!("create rolebinding events -n {resource} --role=events --user=reader"));
        let output = plane.command(1, &format!("doctor -n {resource} --as=reader"));
        assert!(output.lines().any(|line| line.contains(stored) && line.contains("only kube-system")), "{output}");
        plane.ctl(&format!("delete cronjob/task -n {resource}"));
    }
}

async fn rejected_updates_are_named(plane: &ControlPlane) {
    let deny = async |request: Value| {
        if is_built_in(&request) || request["operation"] == "CREATE" { Ok(json!([])) } else { Err("no updates") }
    };
    plane.add_webhook("updates", "pods", deny).await;
    create_behind(plane, "updates", &task("run"));
    plane.make_due("updates");
    plane.await_items("pods -n updates", 1).await;
    plane.until("the status", || plane.json("get cronjob/task -n updates")["status"]["active"].is_array()).await;
    assert_has(&plane.command(1, "adopt -n updates task"), "when kube-system/job-controller updates it, but rejected");
}

async fn job_controller_choice(plane: &ControlPlane) {
    const MULTIKUEUE: &str = "kueue.x-k8s.io/multikueue";
    let default_manager = async |request: Value| {
        let is_free = request["operation"] == "CREATE" && request["object"]["spec"]["managedBy"].is_null();
        Ok(Value::from_iter(is_free.then(|| json!({"op": "add", "path": "/spec/managedBy", "value": MULTIKUEUE}))))
    };
    plane.add_webhook("kueue", "jobs", default_manager).await;
    let mut queued = task("complete");
    queued["spec"]["jobTemplate"]["metadata"] = json!({"labels": {"kueue.x-k8s.io/queue-name": "remote"}});
    create_behind(plane, "kueue", &queued);
    assert_eq!(plane.command(0, "adopt -n kueue task"), "[1/1] cronjob.batch kueue/task adopted\n");
    plane.make_due("kueue");
    assert_eq!(plane.await_items("jobs -n kueue", 1).await[0]["spec"]["managedBy"], MULTIKUEUE);

    plane.ctl(&format!("annotate -n kueue cronjob/task {PREFIX}job-controller=cronjob-controller"));
    assert_has(&plane.command(1, "doctor -n kueue"), "the Job differs in spec.managedBy");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn no_job_bypasses_a_serial_webhook_for_half_of_the_namespaces() {
    let plane = install().await;
    let turn = Arc::new(Mutex::new(()));
    let stamp = move |request: Value| {
        let turn = turn.clone();
        async move {
            if request["operation"] == "CREATE" {
                let _turn = turn.lock().await;
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            Ok(json!([{"op": "add", "path": "/metadata/annotations/admitted", "value": "true"}]))
        }
    };
    plane.add_webhook("serial", "jobs", stamp).await;
    let namespaces = || {
        ["fast", "serial"].into_iter().flat_map(|webhook| (0..20).map(move |it| (webhook, format!("{webhook}-{it}"))))
    };
    let objects = namespaces().flat_map(|(webhook, name)| {
        let mut object = adopted(task("run"));
        object["metadata"]["namespace"] = name.clone().into();
        [
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {LABEL: webhook}}}),
            object,
        ]
    });
    plane.send("apply", &json!({"apiVersion": "v1", "kind": "List", "items": Value::from_iter(objects)}));
    namespaces().for_each(|(_, name)| plane.make_due(&name));
    let _leader = plane.start_leader(&mut plane.controller()).await;
    let jobs = plane.await_items("jobs -A", 40).await;
    assert_eq!(jobs.iter().filter(|job| job["metadata"]["annotations"]["admitted"] == "true").count(), 20);
}

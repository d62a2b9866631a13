//! Deleting a namespace can take the controller's Role, or the controller itself. It must not hang for that.

use serde_json::Value;

use super::installed::{adopted, install, task};
use crate::managed::cluster::NAMESPACE;
use crate::support::controlplane::ControlPlane;

/// Starts a run whose Job has a short TTL, and returns the Job once it has a Pod.
async fn start_run(plane: &ControlPlane, namespace: &str) -> Value {
    let mut object = adopted(task("run"));
    object["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = 0.into();
    plane.send(&format!("create -n {namespace}"), &object);
    plane.make_due(namespace);
    plane.await_items(&format!("pods -n {namespace}"), 1).await;
    plane.items(&format!("jobs -n {namespace}")).remove(0)
}

async fn delete(plane: &ControlPlane, namespace: &str) {
    plane.ctl(&format!("delete namespace {namespace} --wait=false"));
    plane.until("the deletion of the namespace", || plane.object(&format!("namespace/{namespace}")).is_none()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn no_finalizer_outlives_the_means_to_remove_it() {
    let plane = install().await;
    for namespace in ["home", "roles"] {
        plane.ctl(&format!("create namespace {namespace}"));
    }
    // As in a Pod of the namespace `home`.
    let mut command = plane.controller();
    plane.ctl(&format!(
        "config --kubeconfig={} set-context it --namespace=home",
        plane.path("ours.kubeconfig").display()
    ));
    let leader = plane.start_leader(command.env("KUBERNETES_SERVICE_HOST", "127.0.0.1")).await;
    let (elsewhere, own) = (start_run(&plane, "default").await, start_run(&plane, "home").await);
    assert!(elsewhere["metadata"]["finalizers"].is_array() && elsewhere["spec"]["managedBy"].is_string());
    assert!(own["metadata"]["finalizers"].is_null() && own["spec"]["managedBy"].is_null(), "{own}");
    drop(leader);
    delete(&plane, "home").await;

    for role in ["cronjob-controller", "cronjob-controller-jobs"] {
        plane.ctl(&format!("delete clusterrolebinding {role}"));
        plane.ctl(&format!(
            "create -n roles rolebinding {role} --clusterrole={role} --serviceaccount={NAMESPACE}:cronjob-controller"
        ));
    }
    let _leader = plane.start_leader(plane.controller().args(["--namespaces=roles", "--leader-elect=false"])).await;
    let job = start_run(&plane, "roles").await;
    assert!(job["metadata"]["finalizers"].is_null() && job["spec"]["managedBy"].is_string(), "{job}");
    delete(&plane, "roles").await;
}

//! A run has ended only when its Pods have, and stopping them depends on no patch.

use serde_json::{Value, json};

use super::installed::{PREFIX, adopted, install, task};
use crate::managed::cluster::assert_has;
use crate::support::controlplane::ControlPlane;
use crate::support::kubelet::OUTCOME;
use crate::webhook::LABEL;

/// Stands in for a grace period: a deleted Pod stays until the test removes it.
const GRACE: &str = "example.com/grace";
/// The webhook that changes the immutable template, so that every patch of an older Job is rejected.
const PINNING: &str = "pinning";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn runs_end_with_their_pods_even_if_patches_of_jobs_are_rejected() {
    let plane = install().await;
    let _leader = plane.start_leader(&mut plane.controller()).await;
    let pin =
        async |_| Ok(json!([{"op": "add", "path": "/spec/template/spec/nodeSelector", "value": {"pool": "batch"}}]));
    plane.add_webhook(PINNING, "jobs", pin).await;
    a_timed_out_run_is_active_until_its_pod_is_gone(&plane).await;
    replace_stops_the_pod_of_a_held_job(&plane).await;
    deleted_job_ends(&plane).await;
    a_finalizer_that_stays_is_reported(&plane).await;
    finalizer_rejection_warns(&plane).await;
}

fn held(policy: &str) -> Value {
    let mut object = adopted(task("run"));
    object["spec"]["concurrencyPolicy"] = policy.into();
    object["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = 600.into();
    object
}

/// Starts the scheduled run, then puts the namespace behind `webhook`. Returns the name of the Job.
async fn start_run(plane: &ControlPlane, namespace: &str, object: &Value, webhook: &str) -> String {
    plane.create_in(namespace, object);
    plane.make_due(namespace);
    let pod = plane.await_items(&format!("pods -n {namespace}"), 1).await.remove(0);
    plane.ctl(&format!("label namespace {namespace} {LABEL}={webhook}"));
    pod["metadata"]["labels"]["job-name"].as_str().unwrap().to_owned()
}

fn request_run(plane: &ControlPlane, namespace: &str) {
    plane.ctl(&format!("annotate -n {namespace} cronjob/task {PREFIX}run.next=now"));
}

async fn await_only_the_requested_pod(plane: &ControlPlane, namespace: &str) {
    let is_requested = |pod: &Value| pod["metadata"]["name"].as_str().unwrap().starts_with("task-m");
    plane
        .until(
            "the next run",
            || matches!(&plane.items(&format!("pods -n {namespace}"))[..], [pod] if is_requested(pod)),
        )
        .await;
}

async fn a_timed_out_run_is_active_until_its_pod_is_gone(plane: &ControlPlane) {
    let mut object = held("Forbid");
    object["spec"]["jobTemplate"]["spec"]["template"]["metadata"]["finalizers"] = json!([GRACE]);
    let job = start_run(plane, "limit", &object, "none").await;
    plane.ctl(&format!("annotate -n limit cronjob/task {PREFIX}max-duration=1s"));
    plane.await_result("limit", "timedOut").await;
    plane.ctl(&format!("annotate -n limit cronjob/task {PREFIX}max-duration-"));
    let pod = plane.items("pods -n limit").remove(0);
    plane.ctl("wait -n limit --for=jsonpath={.metadata.deletionTimestamp} pods --all");
    request_run(plane, "limit");
    assert_has(&plane.await_warning("limit", "CronJob", "RequestWaiting").await, &job);
    assert_eq!(plane.items("jobs -n limit").len(), 1);
    assert_eq!(plane.cron_column("history task -n limit", "outcome"), json!(["TimedOut"]));

    let name = pod["metadata"]["name"].as_str().unwrap();
    let release = json!({"metadata": {"$deleteFromPrimitiveList/finalizers": [GRACE]}});
    plane.ctl(&format!("patch -n limit pod/{name} -p {release}"));
    await_only_the_requested_pod(plane, "limit").await;
    assert_eq!(plane.stored_runs("limit").len(), 1);
}

async fn replace_stops_the_pod_of_a_held_job(plane: &ControlPlane) {
    let job = start_run(plane, "replace", &held("Replace"), PINNING).await;
    request_run(plane, "replace");
    await_only_the_requested_pod(plane, "replace").await;
    let message = plane.await_warning("replace", "CronJob", "FailedRemoveFinalizer").await;
    assert!(message.contains(&job) && message.ends_with("field is immutable") && message.len() < 600, "{message}");
    plane.await_result("replace", "replaced").await;
}

/// With a retry left, the Job does not finish when its Pod is deleted.
async fn deleted_job_ends(plane: &ControlPlane) {
    let mut object = held("Forbid");
    object["spec"]["jobTemplate"]["spec"]["backoffLimit"] = 6.into();
    let job = start_run(plane, "deleted", &object, PINNING).await;
    request_run(plane, "deleted");
    plane.ctl(&format!("delete -n deleted job/{job} --wait=false"));
    await_only_the_requested_pod(plane, "deleted").await;
    assert_eq!(plane.items("jobs -n deleted").len(), 2, "the webhook keeps the deleted Job");
}

async fn a_finalizer_that_stays_is_reported(plane: &ControlPlane) {
    let mut object = adopted(task("run"));
    object["spec"]["successfulJobsHistoryLimit"] = 0.into();
    start_run(plane, "stuck", &object, PINNING).await;
    plane.ctl(&format!("annotate -n stuck pods --all --overwrite {OUTCOME}=complete"));
    for kind in ["CronJob", "Job"] {
        assert_has(&plane.await_warning("stuck", kind, "FailedRemoveFinalizer").await, "field is immutable");
    }
    assert_has(&plane.controller_log(), "FailedRemoveFinalizer");
    plane.ctl(&format!("label namespace stuck {LABEL}-"));
    plane.await_items("jobs -n stuck", 0).await;
}

async fn finalizer_rejection_warns(plane: &ControlPlane) {
    let freeze = async |request: Value| match request["userInfo"]["username"].as_str() {
        Some("admin") => Ok(json!([])),
        _ => Err("Pods are frozen"),
    };
    plane.add_webhook("frozen", "pods", freeze).await;
    start_run(plane, "frozen", &adopted(task("run")), "frozen").await;
    plane.ctl(&format!("annotate -n frozen pods --all --overwrite {OUTCOME}=complete"));
    assert_has(&plane.await_warning("frozen", "Job", "FailedRemoveFinalizer").await, "Pods are frozen");
    assert_has(&plane.command(1, "doctor --before-uninstall -n frozen"), "of the finished job.batch frozen/task-");
    assert_has(&plane.command(0, "release task -n frozen"), "finalizer removed");
    assert_eq!(plane.items("pods -n frozen")[0]["metadata"]["finalizers"], Value::Null);
}

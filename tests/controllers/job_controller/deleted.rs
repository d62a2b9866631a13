//! A Job whose Pod is deleted, while the watch of Jobs may be behind that of Pods.

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Fault, Release};
use http::Method;
use serde_json::{Value, json};

use crate::job_controller::world::World;
use crate::request::request;

/// A Job `j` with one Pod, which is not ready. The requests so far are forgotten.
async fn started(spec: Value) -> (World, Value) {
    let world = World::new();
    world.create("j", spec).await;
    world.settle().await;
    let pod = world.active("j").await.remove(0);
    world.sandbox.requests().reset();
    (world, pod)
}

/// The GETs of Jobs and the creates of Pods.
fn reads_and_creates(world: &World) -> (u64, u64) {
    let requests = world.sandbox.requests();
    (requests.of(Verb::Get, "batch", "jobs"), requests.of(Verb::Create, "", "pods"))
}

/// Deletes the Job. The watch of Jobs shows neither that nor any later change.
async fn delete_unseen(world: &World, propagation: &str) {
    world.sandbox.faults().install(Fault::stale_cache(Release::Told).on(Verb::Delete).resource("batch", "jobs"));
    let options = json!({"kind": "DeleteOptions", "apiVersion": "v1", "propagationPolicy": propagation});
    request(&world.client, Method::DELETE, "/apis/batch/v1/namespaces/default/jobs/j", &options).await.unwrap();
}

/// Deletes the Pod and removes its finalizer, as the garbage collector and the built-in Job controller do.
async fn collect(world: &World, pod: &Value) {
    world.delete_pod(pod).await;
    world.patch_pod(pod, json!({"metadata": {"finalizers": null}})).await;
}

#[tokio::test(start_paused = true)]
async fn replacement_asks_server() {
    for state in ["gone", "being deleted", "recreated"] {
        let (world, pod) = started(json!({})).await;
        if state == "being deleted" {
            world.patch("j", json!({"metadata": {"finalizers": ["example.com/hold"]}})).await;
            world.settle().await;
        }
        delete_unseen(&world, "Background").await;
        if state == "recreated" {
            world.create("j", json!({})).await;
        }
        collect(&world, &pod).await;
        world.pass(60).await;
        assert_eq!(reads_and_creates(&world), (1, 0), "{state}");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_deleted_during_the_backoff_for_a_deleted_pod_gets_no_pod() {
    let (world, pod) = started(json!({})).await;
    world.delete_pod(&pod).await;
    world.settle().await;
    assert_eq!(world.status("j")["failed"], 1);
    delete_unseen(&world, "Background").await;
    world.pass(60).await;
    assert_eq!(reads_and_creates(&world), (1, 0));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_deleted_pod_of_an_existing_job_is_replaced_after_one_read() {
    let (world, pod) = started(json!({})).await;
    collect(&world, &pod).await;
    world.settle().await;
    assert_eq!((reads_and_creates(&world), world.active("j").await.len()), ((1, 1), 1));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn while_the_read_fails_no_pod_is_created_and_the_status_is_still_written() {
    let (world, pod) = started(json!({})).await;
    let fault = world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Get).resource("batch", "jobs"));
    collect(&world, &pod).await;
    world.pass(30).await;
    assert_eq!((world.all_pods().await.len(), world.numbers("j")), (0, [0; 4]));
    world.sandbox.faults().remove(fault);
    world.pass(60).await;
    assert_eq!(world.active("j").await.len(), 1);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_whose_pods_only_end_is_never_read() {
    let (world, pod) = started(json!({"completions": 2})).await;
    world.fail(&pod, 1).await;
    for _ in 0..2 {
        world.pass(15).await;
        world.succeed(&world.active("j").await[0]).await;
    }
    world.settle().await;
    assert_eq!(world.conditions("j").last().unwrap(), "Complete");
    assert_eq!(reads_and_creates(&world), (0, 2));
    world.end().await;
}

//! `activeDeadlineSeconds` around an API server that has failed: creates that hang, and a watch of Pods that delivers
//! nothing.

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::json;

use super::queues::slow_create;
use crate::job_controller::world::*;

const FAILED: [&str; 2] = ["FailureTarget", "Failed"];
const COMPLETE: [&str; 2] = ["SuccessCriteriaMet", "Complete"];

/// Replaces the watch of Pods with one that delivers nothing.
async fn stall_the_watch_of_pods(world: &World) {
    world.settle().await;
    world.sandbox.faults().install(Fault::new(Action::StallWatch).on(Verb::Watch).resource("", "pods").times(1));
    world.sandbox.cut_watches();
    world.settle().await;
}

fn lists_of_pods(world: &World) -> u64 {
    world.sandbox.requests().of(Verb::List, "", "pods")
}

fn reject_lists_of_pods() -> Fault {
    Fault::refuse(503, None).on(Verb::List).resource("", "pods")
}

#[tokio::test(start_paused = true)]
async fn starts_after_unknown_create() {
    for is_resumed in [false, true] {
        let world = World::new();
        world.sandbox.faults().install(slow_create("", "pods", 3600).times(1));
        world.create("j", json!({"activeDeadlineSeconds": 20, "suspend": is_resumed})).await;
        world.settle().await;
        world.patch("j", json!({"spec": {"suspend": false}})).await;
        world.pass(40).await;
        assert!(world.conditions("j").is_empty(), "{}", world.status("j"));
        world.succeed(&world.active("j").await[0]).await;
        world.settle().await;
        assert_eq!(world.conditions("j"), COMPLETE);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn creates_that_keep_timing_out_extend_the_deadline_only_once() {
    let world = World::new();
    world.sandbox.faults().install(slow_create("", "pods", 3600));
    world.create("j", json!({"activeDeadlineSeconds": 60})).await;
    world.pass(120).await;
    assert_eq!(world.status("j")["startTime"], "2026-03-02T10:00:35Z");
    assert_eq!(world.why("j", "Failed").0, "DeadlineExceeded");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_create_that_succeeds_starts_the_clock_when_it_is_sent() {
    let world = World::new();
    world.sandbox.faults().install(slow_create("", "pods", 10));
    world.create("j", json!({})).await;
    world.pass(15).await;
    assert_eq!(world.status("j")["startTime"], "2026-03-02T10:00:00Z");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn deadline_asks_server() {
    let world = World::new();
    let spec = json!({"activeDeadlineSeconds": 30});
    world.create("seen", spec.clone()).await;
    world.create("running", spec.clone()).await;
    stall_the_watch_of_pods(&world).await;
    // The cache does not show the Pod of this Job at all.
    world.create("unseen", spec).await;
    world.settle().await;
    for name in ["seen", "unseen"] {
        world.succeed(&world.active(name).await[0]).await;
    }
    world.pass(30).await;
    assert_eq!(world.conditions("seen"), COMPLETE);
    assert_eq!(world.why("running", "FailureTarget").0, "DeadlineExceeded");
    world.sandbox.cut_watches();
    world.settle().await;
    assert_eq!(world.conditions("unseen"), COMPLETE);
    assert_eq!(["seen", "unseen"].map(|name| world.numbers(name)), [[0, 1, 0, 0]; 2]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_has_succeeded_unseen_outlasts_lists_that_fail_at_its_deadline() {
    let world = World::new();
    world.create("j", json!({"activeDeadlineSeconds": 20})).await;
    stall_the_watch_of_pods(&world).await;
    world.succeed(&world.active("j").await[0]).await;
    let outage = world.sandbox.faults().install(reject_lists_of_pods());
    world.pass(30).await;
    world.sandbox.faults().remove(outage);
    world.pass(30).await;
    assert_eq!(world.conditions("j"), COMPLETE);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn lists_that_keep_failing_delay_the_failure_of_a_job_by_one_to_two_minutes() {
    let world = World::new();
    world.create("j", json!({"activeDeadlineSeconds": 10})).await;
    world.settle().await;
    let before = lists_of_pods(&world);
    world.sandbox.faults().install(reject_lists_of_pods());
    world.pass(60).await;
    assert!(world.conditions("j").is_empty());
    world.pass(65).await;
    assert_eq!(world.conditions("j"), FAILED);
    let lists = lists_of_pods(&world) - before;
    assert!(lists <= 30, "{lists}");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_burst_of_deadlines_costs_one_list_for_each_job_that_has_active_pods() {
    let world = World::without_wait_for_scheduler().await;
    let names: Vec<String> = (0..60).map(|number| format!("j{number}")).collect();
    for (name, parallelism) in names.iter().zip([0, 3].into_iter().cycle()) {
        world.create(name, json!({"activeDeadlineSeconds": 20, "parallelism": parallelism})).await;
    }
    world.pass(15).await;
    let before = lists_of_pods(&world);
    world.pass(15).await;
    assert!(names.iter().all(|name| world.conditions(name) == FAILED));
    assert_eq!(lists_of_pods(&world) - before, 30);
    world.end().await;
}

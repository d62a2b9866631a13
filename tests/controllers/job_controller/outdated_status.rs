//! Rules `outdated-status-withdrawn` and `starts-with-first-pod`.

use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::{Value, json};

use crate::job_controller::world::*;

/// As many statuses as one namespace can have in flight before its first response.
const BLOCKERS: usize = 5;
const BLOCKED_S: u64 = 30;

fn status_writes() -> Fault {
    Fault::new(Action::Delay(seconds(0))).on(Verb::Patch).resource("batch", "jobs").subresource(Subresource::Status)
}

/// A world in which every status that is queued from 10:00:05 on stays in the queue until 10:00:30.
async fn with_blocked_statuses() -> World {
    let world = World::new();
    for number in 0..BLOCKERS {
        let name = format!("blocker-{number}");
        let slow = Fault::new(Action::Delay(seconds(BLOCKED_S))).on(Verb::Patch).subresource(Subresource::Status);
        world.sandbox.faults().install(slow.name(&name).times(1));
        world.create(&name, json!({})).await;
    }
    world.settle().await;
    world
}

/// Creates the Job `j` at 10:00:05, and returns its Pods five seconds later.
async fn start_job(world: &World, spec: Value) -> Vec<Value> {
    world.create("j", spec).await;
    world.settle().await;
    assert_eq!(world.status("j")["startTime"], Value::Null);
    world.active("j").await
}

/// Lets `length_s` pass, and returns how many statuses of `j` were sent meanwhile.
async fn writes_within(world: &World, length_s: u64) -> u64 {
    let before = world.sandbox.faults().hits();
    world.sandbox.faults().install(status_writes().name("j"));
    world.pass(length_s).await;
    world.sandbox.faults().hits() - before
}

#[tokio::test(start_paused = true)]
async fn outdated_status_withdrawn() {
    for spec in [json!({}), json!({"completions": 1, "completionMode": "Indexed", "backoffLimitPerIndex": 1})] {
        let world = with_blocked_statuses().await;
        world.succeed(&start_job(&world, spec).await[0]).await;
        assert_eq!(writes_within(&world, BLOCKED_S).await, 1);
        assert_eq!(world.conditions("j"), ["SuccessCriteriaMet", "Complete"]);
        assert_eq!(world.status("j")["startTime"], "2026-03-02T10:00:05Z");
        assert_eq!(world.pods_of("j").await.len(), 1);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_status_is_written_while_one_of_its_pods_is_active() {
    let world = with_blocked_statuses().await;
    world.succeed(&start_job(&world, json!({"parallelism": 2, "completions": 2})).await[0]).await;
    assert_eq!(writes_within(&world, BLOCKED_S).await, 3, "the first status, and the two that count a Pod");
    assert_eq!(world.numbers("j"), [1, 1, 0, 0]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_later_pod_does_not_restart_the_clock_of_a_job_whose_first_status_was_withdrawn() {
    let world = with_blocked_statuses().await;
    let pods = start_job(&world, json!({"completions": 2, "activeDeadlineSeconds": 60})).await;
    world.succeed(&pods[0]).await;
    world.settle().await;
    assert_eq!(world.pods_of("j").await.len(), 2, "the second Pod does not wait for the first status");
    world.pass(49).await;
    assert_eq!((world.numbers("j"), world.conditions("j")), ([1, 1, 0, 0], Vec::new()));
    world.pass(2).await;
    assert_eq!(world.why("j", "FailureTarget").0, "DeadlineExceeded");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_unsupported_field_warns_although_the_first_status_was_withdrawn() {
    let world = with_blocked_statuses().await;
    let mut gang = world.create("j", json!({"suspend": true, "managedBy": "acme.io/other"})).await;
    world.settle().await;
    gang["spec"]["scheduling"] = json!({"policy": {"gang": {}}});
    (gang["spec"]["suspend"], gang["spec"]["managedBy"]) = (false.into(), OURS.into());
    assert!(world.sandbox.store_unvalidated(jobs(), &gang));
    world.settle().await;
    world.succeed(&world.active("j").await[0]).await;
    assert_eq!(writes_within(&world, BLOCKED_S).await, 1);
    assert_eq!(world.events(&gang).await, ["SuccessfulCreate", "Completed", "UnsupportedField"]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn starts_with_first_pod() {
    let mut world = with_blocked_statuses().await;
    start_job(&world, json!({"activeDeadlineSeconds": 60})).await;
    world.kill().await;
    world.pass(40).await;
    world.start();
    world.pass(14).await;
    assert_eq!((world.status("j")["startTime"].as_str(), world.numbers("j")[0]), (Some("2026-03-02T10:00:05Z"), 1));
    world.pass(2).await;
    assert_eq!(world.why("j", "FailureTarget").0, "DeadlineExceeded");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_without_a_status_completes_although_it_is_suspended_after_its_pod_has_succeeded() {
    let world = with_blocked_statuses().await;
    let pods = start_job(&world, json!({})).await;
    world.succeed(&pods[0]).await;
    world.patch("j", json!({"spec": {"suspend": true}})).await;
    world.pass(BLOCKED_S).await;
    assert_eq!(world.conditions("j"), ["SuccessCriteriaMet", "Complete"]);
    world.end().await;
}

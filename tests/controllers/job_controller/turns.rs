//! What a Job keeps from one turn at the scheduler to the next: its backoff and the size of its batches.

use std::time::Duration;

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::json;

use super::queues::slow_create;
use super::scheduler::{Scheduler, create_jobs, pod_creates};
use crate::job_controller::world::*;

fn full_quota() -> Fault {
    Fault::refuse(403, None).on(Verb::Create).resource("", "pods")
}

#[tokio::test(start_paused = true)]
async fn jobs_that_wait_for_turns_under_a_full_quota_back_off_and_start_once_it_has_room() {
    let world = World::new();
    let webhook = Fault::new(Action::Delay(Duration::from_millis(100))).on(Verb::Create).resource("", "pods");
    world.sandbox.faults().install(webhook);
    let quota = world.sandbox.faults().install(full_quota());
    create_jobs(&world, "default", 100, json!({"parallelism": 10}), json!({})).await;
    world.pass(70).await;
    let before = pod_creates(&world);
    world.pass(60).await;
    assert!(world.all_pods().await.is_empty());
    assert_eq!(pod_creates(&world) - before, 100);

    world.sandbox.faults().remove(quota);
    world.pass(62).await;
    assert!(world.all_pods().await.len() >= 50);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_wide_job_behind_a_slow_webhook_starts_slowly_only_once() {
    let world = World::new();
    let scheduler = Scheduler::start(&world);
    world.sandbox.faults().install(slow_create("", "pods", 1));
    world.create("wide", json!({"parallelism": 200, "completions": 200})).await;
    let mut took_s = 0;
    while scheduler.handled("default") < 200 && took_s < 60 {
        world.pass(1).await;
        took_s += 1;
    }
    assert!(took_s <= 15, "{took_s} s");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn after_a_rejected_batch_each_retry_sends_one_create() {
    let world = World::new();
    world.sandbox.faults().install(full_quota().skip(60));
    world.create("wide", json!({"parallelism": 200, "completions": 200})).await;
    world.pass(130).await;
    let before = pod_creates(&world);
    assert!(before < 2 * 60, "{before}");
    world.pass(120).await;
    assert_eq!((world.numbers("wide")[0], pod_creates(&world) - before), (60, 2));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_had_all_its_pods_starts_slowly_again() {
    let world = World::new();
    world.create("wide", json!({"parallelism": 80})).await;
    world.pass(20).await;
    world.sandbox.faults().install(full_quota());
    world.patch("wide", json!({"spec": {"parallelism": 160}})).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(pod_creates(&world), 80 + 1);
    world.end().await;
}

//! The rules that save requests.

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::Fault;
use serde_json::{Value, json};

use crate::job_controller::world::*;

/// A Job whose only Pod is running and ready.
async fn running(spec: Value) -> (World, Value) {
    let world = World::new();
    world.create("j", spec).await;
    world.settle().await;
    let pod = world.active("j").await.remove(0);
    world.run(&pod).await;
    world.settle().await;
    world.sandbox.requests().reset();
    (world, pod)
}

fn patches(world: &World) -> [u64; 2] {
    [("batch", "jobs"), ("", "pods")].map(|(group, plural)| world.sandbox.requests().of(Verb::Patch, group, plural))
}

#[tokio::test(start_paused = true)]
async fn finished_in_one_write() {
    for (succeeds, end) in [(true, "Complete"), (false, "Failed")] {
        let (world, pod) = running(json!({"backoffLimit": 0})).await;
        if succeeds {
            world.succeed(&pod).await
        } else {
            world.fail(&pod, 1).await
        }
        world.sandbox.requests().reset();
        world.settle().await;
        assert_eq!((patches(&world), world.conditions("j").last().unwrap().as_str()), ([1, 1], end));
        assert_eq!(world.status("j")[if succeeds { "succeeded" } else { "failed" }], 1);
        assert!(!is_tracked(&world.all_pods().await[0]));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn last_pod_at_once() {
    let soon = || tokio::time::sleep(std::time::Duration::from_millis(50));
    for (succeeds, end) in [(true, "Complete"), (false, "Failed")] {
        let world = World::new();
        world.create("j", json!({"parallelism": 3, "completions": 3, "backoffLimit": 0})).await;
        world.settle().await;
        let pods = world.active("j").await;
        world.sandbox.requests().reset();
        for pod in &pods[1..] {
            world.succeed(pod).await;
            soon().await;
        }
        assert_eq!(patches(&world)[0], 0, "the ends of the other Pods are batched");
        world.settle().await;

        if succeeds {
            world.succeed(&pods[0]).await
        } else {
            world.fail(&pods[0], 1).await
        }
        soon().await;
        assert_eq!(world.conditions("j").last().map(String::as_str), Some(end));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_next_process_removes_the_finalizer_that_a_finished_job_has_left() {
    let (mut world, pod) = running(json!({})).await;
    world.succeed(&pod).await;
    world.sandbox.faults().install(Fault::refuse(403, None).on(Verb::Patch).resource("", "pods").times(1));
    while world.conditions("j").is_empty() {
        world.pass(1).await;
    }
    world.kill().await;
    assert!(is_tracked(&world.all_pods().await[0]));
    world.start();
    world.settle().await;
    assert_eq!((is_tracked(&world.all_pods().await[0]), &world.status("j")["succeeded"]), (false, &json!(1)));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_finalizer_that_cannot_be_removed_from_a_finished_job_is_reported() {
    let (world, pod) = running(json!({})).await;
    world.succeed(&pod).await;
    world.sandbox.faults().install(Fault::refuse(403, None).on(Verb::Patch).resource("", "pods").times(2));
    world.pass(30).await;
    let events = world.events(&world.job("j")).await;
    assert!(events.iter().any(|event| event.contains("FailedRemoveFinalizer")), "{events:?}");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn ending_pod_awaited() {
    for (teardown_s, writes) in [(2, 1), (30, 2)] {
        let (world, pod) = running(json!({})).await;
        let container = json!({"name": "c", "image": "i", "imageID": "", "ready": false, "restartCount": 0,
            "state": {"terminated": {"exitCode": 0}}});
        let status = json!({"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [container]});
        world.set_status(&pod, status).await;
        world.pass(teardown_s).await;
        world.set_status(&pod, json!({"phase": "Succeeded"})).await;
        world.pass(2).await;
        assert_eq!((patches(&world)[0], world.conditions("j").len()), (writes, 2));
        world.end().await;
    }
}

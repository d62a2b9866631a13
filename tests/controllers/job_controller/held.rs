//! The metric of ended Pods that keep the tracking finalizer.

use cronjob_controller::jobs::Mandate;
use cronjob_controller::jobs::names::MANAGED_BY_US;
use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::Fault;
use serde_json::json;

use crate::job_controller::world::{World, is_tracked};

const HELD: &str = "cronjob_controller_held_pods";

fn rejection() -> Fault {
    Fault::refuse(403, None).on(Verb::Patch).resource("", "pods").subresource(Subresource::Main)
}

#[tokio::test(start_paused = true)]
async fn a_pod_counts_after_two_minutes_with_or_without_its_job_in_both_modes() {
    for (mandate, managed_by) in
        [(Mandate::all(MANAGED_BY_US), None), (Mandate::marked(MANAGED_BY_US), Some(MANAGED_BY_US))]
    {
        let mut world = World::new();
        world.options.mandate = mandate;
        world.restart().await;
        for (name, completions) in [("finished", 1), ("unfinished", 2), ("deleted", 1), ("running", 1), ("allowed", 1)]
        {
            world.create(name, json!({"managedBy": managed_by, "completions": completions})).await;
        }
        world.settle().await;
        world.succeed(&world.pods_of("allowed").await[0]).await;
        world.settle().await;
        let policy = world.sandbox.faults().install(rejection());
        let mut pods = Vec::new();
        for name in ["finished", "unfinished", "deleted"] {
            pods.push(world.pods_of(name).await.remove(0));
        }
        for pod in &pods {
            world.succeed(pod).await;
        }
        world.settle().await;
        world.delete("deleted", "Background").await;
        world.pass(100).await;
        assert_eq!(world.metric(HELD), 0.0);
        world.pass(35).await;
        assert_eq!(world.metric(HELD), 3.0, "{managed_by:?}");

        world.sandbox.faults().remove(policy);
        world.pass(150).await;
        assert_eq!(world.metric(HELD), 0.0);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_pod_does_not_count_while_it_waits_for_its_replacement() {
    let world = World::new();
    world.create("indexed", json!({"completionMode": "Indexed", "completions": 1, "backoffLimitPerIndex": 3})).await;
    world.settle().await;
    world.fail(&world.pods_of("indexed").await[0], 1).await;
    world.patch("indexed", json!({"spec": {"suspend": true}})).await;
    world.pass(300).await;
    assert!(is_tracked(&world.pods_of("indexed").await[0]));
    assert_eq!(world.metric(HELD), 0.0);

    world.sandbox.faults().install(rejection());
    world.patch("indexed", json!({"spec": {"suspend": false}})).await;
    world.pass(30).await;
    assert_eq!(world.metric(HELD), 1.0);
    world.end().await;
}

//! More new Jobs than workers.

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::json;

use crate::job_controller::world::*;

const JOBS: usize = 30;

#[tokio::test(start_paused = true)]
async fn pods_do_not_wait_for_the_status_of_other_jobs_and_a_crash_meanwhile_repeats_none() {
    let mut world = World::new();
    world.options.concurrent_job_syncs = 4;
    world.restart().await;
    world.pass(90).await;
    let slow_status = Fault::new(Action::Delay(seconds(20))).resource("batch", "jobs").on(Verb::Patch);
    let slow_status = world.sandbox.faults().install(slow_status);
    let names: Vec<_> = (0..JOBS).map(|number| format!("job-{number}")).collect();
    for name in &names {
        world.create(name, json!({})).await;
    }
    world.settle().await;
    assert_eq!(world.all_pods().await.len(), JOBS);
    assert!(names.iter().all(|name| world.numbers(name) == [0; 4]), "a status was written");

    world.kill().await;
    world.sandbox.faults().remove(slow_status);
    for pod in world.all_pods().await {
        world.succeed(&pod).await;
    }
    world.start();
    world.pass(30).await;
    assert_eq!(world.all_pods().await.len(), JOBS);
    for name in &names {
        assert_eq!(world.numbers(name), [0, 1, 0, 0], "{name}");
    }
    world.end().await;
}

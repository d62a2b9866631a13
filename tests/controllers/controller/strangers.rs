//! Responses from a proxy in front of the API server. The controller assumes nothing about objects from them, and
//! limits the wait that they request.

use std::time::Duration;

use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::Fault;
use serde_json::json;

use crate::controller::hostile::kinds;
use crate::controller::world::{World, cronjob, cronjobs, jobs, run_of};

/// One 404 that does not come from the server.
fn lost() -> Fault {
    Fault::refuse(404, None).times(1)
}

#[tokio::test(start_paused = true)]
async fn a_404_from_a_proxy_for_a_status_write_loses_neither_runs_nor_the_status() {
    for kind in kinds() {
        let mut world = World::new("2026-03-01T12:00:30Z");
        world.create(&(kind.make)("k", "* * * * *", json!({"successfulJobsHistoryLimit": 100}))).await;
        world.start();
        world.pass_until("2026-03-01T12:05:30Z").await;
        let status = lost().on(Verb::Patch).subresource(Subresource::Status);
        world.sandbox.faults().install(status.resource(kind.cronjobs.group, "cronjobs"));
        world.pass_until("2026-03-01T12:06:30Z").await;
        assert_eq!(world.status(kind.cronjobs, "default", "k")["lastScheduleTime"], "2026-03-01T12:06:00Z");
        world.pass_until("2026-03-01T12:20:30Z").await;
        assert_eq!(world.job_names(kind.jobs, "k").await.len(), 20);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_404_from_a_proxy_for_a_deletion_leaves_no_job_behind() {
    let mut world = World::new("2026-03-01T12:00:30Z");
    world.create(&cronjob("k", "* * * * *", json!({"concurrencyPolicy": "Replace"}))).await;
    world.start();
    world.pass_until("2026-03-01T12:02:30Z").await;
    world.sandbox.faults().install(lost().on(Verb::Delete).resource("batch", "jobs"));
    world.pass_until("2026-03-01T12:03:30Z").await;
    assert_eq!(world.job_names(jobs(), "k").await.len(), 1);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_404_from_a_proxy_for_a_watch_hides_nothing() {
    for kind in kinds() {
        let mut world = World::new("2026-03-01T12:00:30Z");
        world.create(&(kind.make)("forbid", "* * * * *", json!({"concurrencyPolicy": "Forbid"}))).await;
        world.create(&(kind.make)("allow", "* * * * *", json!({}))).await;
        world.start();
        world.pass_until("2026-03-01T12:02:30Z").await;
        for plural in ["jobs", "cronjobs"] {
            world.sandbox.faults().install(lost().on(Verb::Watch).resource(kind.jobs.group, plural));
        }
        world.sandbox.cut_watches();
        world.pass_until("2026-03-01T12:20:30Z").await;
        let count = async |name| world.job_names(kind.jobs, name).await.len();
        assert_eq!((count("forbid").await, count("allow").await), (1, 20));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_after_of_a_day_stops_no_watch() {
    for seconds in [86_400, u32::MAX] {
        let mut world = World::new("2026-03-01T12:00:30Z");
        world.start();
        world.pass(Duration::from_secs(60)).await;
        let busy = Fault::refuse(429, Some(seconds)).on(Verb::Watch).resource("batch", "cronjobs").times(1);
        world.sandbox.faults().install(busy);
        world.sandbox.cut_watches();
        world.create(&cronjob("new", "* * * * *", json!({}))).await;
        world.pass_until("2026-03-01T12:05:30Z").await;
        assert_eq!(world.status(cronjobs(), "default", "new")["lastScheduleTime"], "2026-03-01T12:05:00Z");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn while_a_proxy_hides_all_jobs_for_minutes_forbid_starts_no_second_one() {
    for kind in kinds() {
        let mut world = World::new("2026-03-01T12:00:30Z");
        world.create(&(kind.make)("forbid", "* * * * *", json!({"concurrencyPolicy": "Forbid"}))).await;
        world.start();
        world.pass_until("2026-03-01T12:02:30Z").await;
        world
            .sandbox
            .faults()
            .install(Fault::refuse(404, None).on(Verb::Watch).on(Verb::List).resource(kind.jobs.group, "jobs"));
        world.sandbox.cut_watches();
        world.pass_until("2026-03-01T12:08:30Z").await;
        world.sandbox.heal();
        world.pass_until("2026-03-01T12:12:30Z").await;
        let running = world.job_names(kind.jobs, "forbid").await;
        assert_eq!(running, [run_of("forbid", "2026-03-01T12:01:00Z")]);
        world.delete(kind.jobs, "default", &running[0]).await;
        world.pass_until("2026-03-01T12:13:30Z").await;
        assert!(world.times_said("forbid", "SuccessfulCreate") > 1);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn successful_responses_with_another_object_cost_no_run() {
    for kind in kinds() {
        for policy in ["Allow", "Forbid", "Replace"] {
            let mut world = World::new("2026-03-01T12:00:30Z");
            world.create(&(kind.make)("k", "* * * * *", json!({"concurrencyPolicy": policy}))).await;
            // Whether the Job was made nobody can tell, nor is it seen when it is asked for.
            for verb in [Verb::Create, Verb::Get] {
                let other = Fault::refuse(200, None).on(verb).resource(kind.jobs.group, "jobs").times(1);
                world.sandbox.faults().install(other);
            }
            world.start();
            world.pass_until("2026-03-01T12:01:30Z").await;
            assert_eq!(world.job_names(kind.jobs, "k").await, [run_of("k", "2026-03-01T12:01:00Z")], "{policy}");
            world.end().await;
        }
    }
}

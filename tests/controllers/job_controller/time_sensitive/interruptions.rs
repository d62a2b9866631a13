//! A burst in which the leader changes, or the schedules do.

use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::{Action, Fault};
use http::{Request, Response};
use kube::client::Body;
use serde_json::{Value, json};

use super::{burst, frequent, midnight, short_deadlines};
use crate::job_controller::backlog::{elect, restart_with_all_controllers};
use crate::job_controller::case::{Case, runs};
use crate::job_controller::crowd::{CronJobs, MIDNIGHT, world_with_server};
use crate::job_controller::world::*;

enum Upheaval {
    Failover,
    Rollout,
    /// Every CronJob of the burst gets another schedule, which includes the pending run.
    Edit,
}

/// The leader is interrupted twenty seconds into the burst, which has a pool.
async fn interrupted(upheaval: Upheaval, namespaces: usize) -> Case {
    let mut world = world_with_server(40, 0).await;
    elect(&mut world, "first");
    restart_with_all_controllers(&mut world).await;
    let mut kinds = midnight(namespaces);
    kinds.push(CronJobs::new("busy", 1, 12, MIDNIGHT).named("pooled").with_annotation("pool", "db=3"));
    let mut case = Case::start(world, &kinds).await;
    case.pass_until(1, 20).await;
    elect(&mut case.world, "second");
    match upheaval {
        Upheaval::Failover => restart_with_all_controllers(&mut case.world).await,
        Upheaval::Rollout => {
            case.world.stop().await;
            restart_with_all_controllers(&mut case.world).await;
        }
        Upheaval::Edit => {
            burst(namespaces).edit(&case.world, &json!({"schedule": "1 10,22 * * *"})).await;
            short_deadlines(namespaces).edit(&case.world, &json!({"schedule": "1 10,22 * * *"})).await;
        }
    }
    case.pass_until(12, 0).await;
    case
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_leader_crashes_in_a_burst_in_one_namespace() {
    let case = interrupted(Upheaval::Failover, 1).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(250, 360),
        runs("busy/timed", 40).within(13, 70),
        runs("busy/frequent", 110).within(17, 55),
        runs("quiet/frequent", 110).within(13, 50),
        runs("with/single", 3).within(5, 40),
        runs("after/single", 3).within(8, 25),
        runs("busy/pooled", 12).within(410, 430),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_leader_crashes_in_a_burst_in_many_namespaces() {
    let case = interrupted(Upheaval::Failover, 40).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(280, 315),
        runs("busy/timed", 40).within(55, 90),
        runs("busy/frequent", 110).within(50, 85),
        runs("quiet/frequent", 110).within(35, 75),
        runs("with/single", 3).within(12, 45),
        runs("after/single", 3).within(15, 40),
        runs("busy/pooled", 12).within(350, 370),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_leader_is_rolled_out_in_a_burst_in_one_namespace() {
    let case = interrupted(Upheaval::Rollout, 1).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(230, 350),
        runs("busy/timed", 40).within(13, 55),
        runs("busy/frequent", 110).within(17, 55),
        runs("quiet/frequent", 110).within(15, 35),
        runs("with/single", 3).within(5, 23),
        runs("after/single", 3).within(8, 25),
        runs("busy/pooled", 12).within(390, 410),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_leader_is_rolled_out_in_a_burst_in_many_namespaces() {
    let case = interrupted(Upheaval::Rollout, 40).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(255, 295),
        runs("busy/timed", 40).within(50, 75),
        runs("busy/frequent", 110).within(40, 75),
        runs("quiet/frequent", 110).within(35, 70),
        runs("with/single", 3).within(12, 35),
        runs("after/single", 3).within(16, 35),
        runs("busy/pooled", 12).within(370, 390),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_schedules_are_edited_in_a_burst_in_one_namespace() {
    let case = interrupted(Upheaval::Edit, 1).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(265, 300),
        runs("busy/timed", 40).within(13, 45),
        runs("busy/frequent", 110).within(17, 45),
        runs("quiet/frequent", 110).within(14, 35),
        runs("with/single", 3).within(5, 23),
        runs("after/single", 3).within(8, 25),
        runs("busy/pooled", 12).within(380, 400),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_schedules_are_edited_in_a_burst_in_many_namespaces() {
    let case = interrupted(Upheaval::Edit, 40).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(285, 305),
        runs("busy/timed", 40).within(40, 75),
        runs("busy/frequent", 110).within(45, 75),
        runs("quiet/frequent", 110).within(40, 70),
        runs("with/single", 3).within(12, 30),
        runs("after/single", 3).within(14, 35),
        runs("busy/pooled", 12).within(370, 380),
    ]);
}

/// Without the permission to patch Jobs everywhere, no finalizer protects a run, and only the workers bound how many a
/// crash repeats.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_leader_crashes_with_roles_only_a_ttl_of_zero_and_slow_statuses() {
    let mut world = world_with_server(5, 0).await;
    deny_patches_of_jobs(&mut world);
    restart_with_all_controllers(&mut world).await;
    let no_ttl = json!({"ttlSecondsAfterFinished": 0});
    let kinds = [burst(1), frequent("busy", 1, 10)].map(|kind| kind.with_job_spec(no_ttl.clone()));
    let mut case = Case::start(world, &kinds).await;
    let slow = Fault::new(Action::Delay(seconds(4))).resource("batch", "cronjobs").subresource(Subresource::Status);
    case.pass_until(0, 59).await;
    let slow = case.world.sandbox.faults().install(slow.on(Verb::Patch));
    case.pass_until(2, 30).await;
    case.world.sandbox.faults().remove(slow);
    restart_with_all_controllers(&mut case.world).await;
    case.pass_until(6, 0).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(110, 125).repeated(195),
        runs("busy/frequent", 50).within(40, 55).lost(12),
    ]);
    assert!(case.figures("busy", "daily").repeated > 0, "the crash has met no unrecorded run");
}

/// The controllers that start next are told that they may not patch Jobs.
fn deny_patches_of_jobs(world: &mut World) {
    let server = world.client.clone();
    let service = tower::service_fn(move |request: Request<Body>| {
        let server = server.clone();
        async move {
            let (head, body) = request.into_parts();
            let body = body.collect_bytes().await?;
            let review: Value = serde_json::from_slice(&body).unwrap_or_default();
            if review["spec"]["resourceAttributes"]["verb"] == "patch" {
                return Ok(Response::new(Body::from(br#"{"status":{"allowed":false}}"#.to_vec())));
            }
            server.send(Request::from_parts(head, Body::from(body))).await
        }
    });
    world.client = kube::Client::new(service, "default");
}

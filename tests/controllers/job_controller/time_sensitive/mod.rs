//! Rule `time-sensitive-first`: what it gains in a burst, and what it costs those who could be worse off. All limits are
//! the defaults.

mod comparison;

use cronjob_controller::cluster::{Election, Timing};
use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::{Action, Fault};
use http::{Method, Request, Response};
use kube::client::Body;
use serde_json::{Value, json};

use self::comparison::{Case, assert_none};
use super::backlog::restart_with_all_controllers;
use super::crowd::{AFTER_MIDNIGHT, CronJobs, EVERY_MINUTE, MIDNIGHT, world_with_server};
use crate::job_controller::world::*;

const EVERY_FIVE_MINUTES: &str = "1-59/5 * * * *";

/// 800 daily runs in the namespaces `busy`.
fn burst(namespaces: usize) -> CronJobs {
    CronJobs::new("busy", namespaces, 800 / namespaces, MIDNIGHT).named("daily")
}

/// 40 runs with a deadline of a minute, in the namespaces of the burst.
fn short_deadlines(namespaces: usize) -> CronJobs {
    let namespaces = namespaces.min(40);
    CronJobs::new("busy", namespaces, 40 / namespaces, MIDNIGHT).named("timed").with_deadline(60)
}

fn frequent(home: &'static str, namespaces: usize, each: usize) -> CronJobs {
    let keeps_one = json!({"successfulJobsHistoryLimit": 1});
    CronJobs::new(home, namespaces, each, EVERY_MINUTE).named("frequent").with_spec(keeps_one)
}

/// Namespaces with one run, which is due with the burst or a minute later.
fn single_runs() -> [CronJobs; 2] {
    [("with", MIDNIGHT), ("after", AFTER_MIDNIGHT)].map(|(home, at)| CronJobs::new(home, 3, 1, at).named("single"))
}

/// The burst, and its time-sensitive neighbours inside and outside its namespaces.
fn midnight(namespaces: usize) -> Vec<CronJobs> {
    let inside = frequent("busy", namespaces.min(10), 10 / namespaces.min(10));
    let mut kinds = vec![burst(namespaces), short_deadlines(namespaces), inside, frequent("quiet", 1, 10)];
    kinds.extend(single_runs());
    kinds
}

#[track_caller]
fn assert_no_time_sensitive_run_is_lost(case: &Case) {
    for (home, name) in [("busy", "timed"), ("busy", "frequent"), ("quiet", "frequent")] {
        assert_eq!(case.figures(home, name).lost, 0, "{home}/{name}");
    }
}

async fn a_burst_loses_no_run(namespaces: usize) {
    let case = Case::start(format!("burst-{namespaces}"), world_with_server(40, 0).await, &midnight(namespaces)).await;
    case.pass_until(7, 0).await;
    assert_none(&case.regressions());
    assert_no_time_sensitive_run_is_lost(&case);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn time_sensitive_first() {
    a_burst_loses_no_run(200).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_burst_in_one_namespace_loses_no_run_of_that_namespace() {
    a_burst_loses_no_run(1).await;
}

/// A Job with a TTL of 0 is gone only after a read, a deletion, and the removal of its own and its Pod's finalizer.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_expired_jobs_of_frequent_cronjobs_do_not_pile_up_in_a_burst() {
    let no_ttl = json!({"ttlSecondsAfterFinished": 0});
    let kinds = [burst(200), frequent("quiet", 1, 20)].map(|kind| kind.with_job_spec(no_ttl.clone()));
    let case = Case::start("ttl", world_with_server(30, 0).await, &kinds).await;
    for minute in 2..5 {
        case.pass_until(minute, 59).await;
        let jobs = case.world.request(Method::GET, "/apis/batch/v1/namespaces/quiet-0/jobs", &Value::Null).await;
        let is_complete = |job: &&Value| job["status"]["completionTime"].is_string();
        let expired = jobs.unwrap()["items"].as_array().unwrap().iter().filter(is_complete).count();
        assert!(expired <= 10, "{expired} expired Jobs at the end of minute {minute}");
    }
    assert_eq!(case.figures("quiet", "frequent").lost, 0);
}

async fn beside_a_hanging_webhook(namespaces: usize) {
    let hanging = frequent("hanging", namespaces, 30);
    let mut kinds = vec![burst(100), hanging.clone(), frequent("quiet", 1, 10)];
    kinds.extend(single_runs());
    let case = Case::start(format!("hang-{namespaces}"), world_with_server(20, 0).await, &kinds).await;
    for namespace in hanging.namespace_names() {
        let hang = Fault::new(Action::Delay(seconds(10))).on(Verb::Create).on(Verb::Patch).on(Verb::Delete);
        case.world.sandbox.faults().install(hang.namespace(&namespace));
    }
    case.pass_until(7, 0).await;
    assert_none(&case.regressions());
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_webhook_hangs_in_one_namespace_of_frequent_cronjobs() {
    beside_a_hanging_webhook(1).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_webhook_hangs_in_four_namespaces_of_frequent_cronjobs() {
    beside_a_hanging_webhook(4).await;
}

/// A CronJob with one Job of 40 Pods.
fn wide_job(home: &'static str, schedule: &str, time_limit_s: u32) -> CronJobs {
    let spec = json!({"parallelism": 40, "completions": 40, "activeDeadlineSeconds": time_limit_s});
    CronJobs::new(home, 1, 1, schedule).named("wide").with_job_spec(spec)
}

/// The server is fast enough for about half of the frequent runs. The time limit of each wide Job is twice what it
/// needs in 0.8.0.
async fn in_an_overload(namespaces: usize, [inside_limit_s, outside_limit_s]: [u32; 2]) {
    let kinds = [
        frequent("busy", namespaces, 200 / namespaces),
        CronJobs::new("busy", namespaces, 100 / namespaces, "6 10 * * *").named("daily").with_deadline(300),
        CronJobs::new("other", 10, 10, "9 10 * * *").named("daily").with_deadline(300),
        wide_job("busy", "4 10 * * *", inside_limit_s),
        wide_job("alone", "6 10 * * *", outside_limit_s),
    ];
    let case = Case::start(format!("overload-{namespaces}"), world_with_server(60, 0).await, &kinds).await;
    case.pass_until(16, 0).await;
    assert_none(&case.regressions());
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn frequent_cronjobs_of_two_namespaces_overload_the_server_beside_daily_runs_and_wide_jobs() {
    in_an_overload(2, [200, 140]).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn frequent_cronjobs_of_many_namespaces_overload_the_server_beside_daily_runs_and_wide_jobs() {
    in_an_overload(50, [940, 580]).await;
}

/// As many with `Forbid` as with `Replace`, in the namespaces `busy`.
fn every_five_minutes(namespaces: usize, each: usize) -> [CronJobs; 2] {
    [("forbid", "Forbid"), ("replace", "Replace")].map(|(name, policy)| {
        let spec = json!({"concurrencyPolicy": policy, "successfulJobsHistoryLimit": 1});
        CronJobs::new("busy", namespaces, each, EVERY_FIVE_MINUTES).named(name).with_spec(spec)
    })
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn five_minute_cronjobs_are_inside_a_burst() {
    let mut regressions = Vec::new();
    for namespaces in [1, 20] {
        let mut kinds = midnight(namespaces);
        kinds.extend(every_five_minutes(namespaces, 40 / namespaces));
        let case = Case::start(format!("five-in-burst-{namespaces}"), world_with_server(60, 0).await, &kinds).await;
        case.pass_until(15, 0).await;
        regressions.extend(case.regressions());
    }
    assert_none(&regressions);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn five_minute_cronjobs_are_the_overload() {
    let mut regressions = Vec::new();
    for namespaces in [1, 20] {
        let mut kinds = vec![frequent("quiet", 1, 5)];
        kinds.extend(every_five_minutes(namespaces, 400 / namespaces));
        let case = Case::start(format!("five-overload-{namespaces}"), world_with_server(100, 0).await, &kinds).await;
        case.pass_until(25, 0).await;
        regressions.extend(case.regressions());
    }
    assert_none(&regressions);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn nine_tenths_of_a_burst_are_time_sensitive() {
    let mut regressions = Vec::new();
    for namespaces in [1, 80] {
        let mut kinds = vec![
            CronJobs::new("busy", namespaces, 720 / namespaces, MIDNIGHT).named("timed").with_deadline(120),
            CronJobs::new("busy", namespaces, 80 / namespaces, MIDNIGHT).named("daily"),
            frequent("quiet", 3, 1),
        ];
        kinds.extend(single_runs());
        let case = Case::start(format!("nine-tenths-{namespaces}"), world_with_server(40, 0).await, &kinds).await;
        case.pass_until(7, 0).await;
        regressions.extend(case.regressions());
    }
    assert_none(&regressions);
}

#[derive(Clone, Copy, Debug)]
enum Upheaval {
    Failover,
    Rollout,
    /// Every CronJob of the burst gets another schedule, which includes the pending run.
    Edit,
}

/// The leader is interrupted twenty seconds into the burst, which has a pool.
async fn interrupted(upheaval: Upheaval) {
    let mut regressions = Vec::new();
    for namespaces in [1, 40] {
        let mut world = world_with_server(40, 0).await;
        elect(&mut world, "first");
        restart_with_all_controllers(&mut world).await;
        let mut kinds = midnight(namespaces);
        kinds.push(CronJobs::new("busy", 1, 12, MIDNIGHT).named("pooled").with_annotation("pool", "db=3"));
        let mut case = Case::start(format!("{upheaval:?}-{namespaces}").to_lowercase(), world, &kinds).await;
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
        regressions.extend(case.regressions());
    }
    assert_none(&regressions);
}

/// The controllers that start next take part in an election under this name.
fn elect(world: &mut World, identity: &str) {
    let (namespace, name) = ("default".into(), "lease".into());
    world.election = Some(Election { namespace, name, identity: identity.into(), timing: Timing::default() });
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_leader_crashes_in_a_burst() {
    interrupted(Upheaval::Failover).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_leader_is_rolled_out_in_a_burst() {
    interrupted(Upheaval::Rollout).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_schedules_are_edited_in_a_burst() {
    interrupted(Upheaval::Edit).await;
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
    let mut case = Case::start("roles-only", world, &kinds).await;
    let slow = Fault::new(Action::Delay(seconds(4))).resource("batch", "cronjobs").subresource(Subresource::Status);
    case.pass_until(0, 59).await;
    let slow = case.world.sandbox.faults().install(slow.on(Verb::Patch));
    case.pass_until(2, 30).await;
    case.world.sandbox.faults().remove(slow);
    restart_with_all_controllers(&mut case.world).await;
    case.pass_until(6, 0).await;
    assert_none(&case.regressions());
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

//! The limits on requests in flight cost no run, kill no Job and bypass no webhook.

use std::sync::Arc;
use std::time::Duration;

use cronjob_controller::cluster::RateLimit;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use http::{Method, Request};
use kube::client::Body;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::sleep;

use super::backlog::{MISSED, job_name, restart_with_all_controllers};
use super::queues::{create_cronjobs, create_in, slow_create, with_both_controllers};
use crate::job_controller::world::*;

fn delay_ms(milliseconds: u64) -> Fault {
    Fault::new(Action::Delay(Duration::from_millis(milliseconds)))
}

fn on_requests(fault: Fault) -> Fault {
    fault.on(Verb::Get).on(Verb::Create).on(Verb::Patch).on(Verb::Delete)
}

/// Creates `each` CronJobs in each of the namespaces `team-0` and so on. They are due at 10:02, and their Pods run for
/// 30 s.
async fn create_teams(world: &World, namespaces: usize, each: usize, spec: Value) {
    let mut job_spec = job("", json!({}))["spec"].take();
    job_spec["template"]["metadata"] = json!({"annotations": {"sandbox.cronjob-controller.dev/duration": "30s"}});
    let mut merged = json!({"schedule": "2 10 * * *", "jobTemplate": {"spec": job_spec}});
    json_patch::merge(&mut merged, &spec);
    for namespace in (0..namespaces).map(|number| format!("team-{number}")) {
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
        world.request(Method::POST, "/api/v1/namespaces", &object).await.unwrap();
        for number in 0..each {
            let metadata = json!({"name": format!("c{number}")});
            let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata, "spec": merged});
            let path = format!("/apis/batch/v1/namespaces/{namespace}/cronjobs");
            world.request(Method::POST, &path, &cronjob).await.unwrap();
        }
    }
}

fn of_width(pods: usize) -> Value {
    json!({"jobTemplate": {"spec": {"parallelism": pods, "completions": pods}}})
}

fn created(world: &World, group: &str, plural: &str) -> u64 {
    world.sandbox.requests().of(Verb::Create, group, plural)
}

#[tokio::test(start_paused = true)]
async fn a_late_watch_and_a_slow_webhook_make_no_job_exceed_its_active_deadline() {
    let world = World::with_nodes();
    world.sandbox.faults().install(Fault::new(Action::LagWatch(seconds(2))).resource("", "pods").on(Verb::Watch));
    let world = with_both_controllers(world).await;
    create_in(&world, "earlier", 1).await;
    let mut spec = of_width(7);
    spec["jobTemplate"]["spec"]["activeDeadlineSeconds"] = 60.into();
    create_teams(&world, 20, 2, spec).await;
    world.pass(110).await;
    world.sandbox.faults().install(on_requests(delay_ms(100)));
    world.sandbox.faults().install(slow_create("", "pods", 1));
    world.pass(180).await;
    let jobs = world.request(Method::GET, "/apis/batch/v1/jobs", &Value::Null).await.unwrap();
    let complete = jobs["items"].as_array().unwrap().iter().filter(|job| job["status"]["completionTime"].is_string());
    assert_eq!(complete.count(), 41);
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_serial_webhook_of_50_ms_on_pods_stays_below_a_timeout_of_one_second() {
    let mut latencies = Vec::new();
    for (namespaces, each, width) in [(1, 1, 300), (1, 300, 1), (5, 60, 1), (20, 3, 5), (100, 3, 1)] {
        let mut world = World::with_nodes();
        let longest = Arc::new(Mutex::new(Duration::ZERO));
        let (server, clock, webhook) = (world.client.clone(), world.clock.clone(), longest.clone());
        let service = tower::service_fn(move |request: Request<Body>| {
            let (server, clock, webhook) = (server.clone(), clock.clone(), webhook.clone());
            async move {
                if request.method() == Method::POST && request.uri().path().ends_with("/pods") {
                    let arrived = clock.mono();
                    let mut longest = webhook.lock().await;
                    sleep(Duration::from_millis(50)).await;
                    *longest = longest.max(clock.mono() - arrived);
                }
                server.send(request).await
            }
        });
        world.client = kube::Client::new(service, "default");
        restart_with_all_controllers(&mut world).await;
        create_teams(&world, namespaces, each, of_width(width)).await;
        world.pass(140).await;
        assert_eq!(created(&world, "", "pods"), 300);
        latencies.push(*longest.lock().await);
        world.end().await;
    }
    assert!(latencies.iter().all(|latency| *latency < seconds(1)), "{latencies:?}");
}

/// The built-in controller sends nine batches of 1, 2, 4 and more Pods. Each takes 2.1 s, and the last four wait 18 s in
/// all for its limit of 20 requests a second. The twins allow 1.5 times those 37 s, plus 5 s.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_job_of_500_pods_behind_a_parallel_webhook_stays_within_the_bound_of_the_twins() {
    let world = with_both_controllers(World::with_nodes()).await;
    create_teams(&world, 1, 1, of_width(500)).await;
    world.sandbox.faults().install(delay_ms(2100).on(Verb::Create).resource("", "pods"));
    world.pass(120 + 60).await;
    assert_eq!(created(&world, "", "pods"), 500);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn after_429s_have_lowered_the_limit_a_hanging_namespace_stops_no_other() {
    let world = with_both_controllers(World::with_nodes()).await;
    create_cronjobs(&world, 60, json!({})).await;
    create_teams(&world, 1, 10, json!({"startingDeadlineSeconds": 5})).await;
    world.pass(70).await;
    let overload = world.sandbox.faults().install(on_requests(Fault::refuse(429, Some(1))));
    world.pass(15).await;
    world.sandbox.faults().remove(overload);
    world.sandbox.faults().install(on_requests(delay_ms(30_000)).namespace("default"));
    world.pass(34).await;
    assert!(world.metric("api_requests_limit") < 24.0);
    world.pass(36).await;
    for number in 0..10 {
        let job = world.sandbox.get(jobs(), "team-0", &job_name(&format!("c{number}"), 2)).unwrap();
        assert_eq!(job["status"]["succeeded"], 1, "{}", job["status"]);
    }
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn at_20_requests_a_second_200_runs_start_within_a_deadline_of_30_seconds() {
    for namespaces in [1, 10, 40, 200] {
        let mut world = World::with_nodes();
        world.client_options.rate = Some(RateLimit { qps: 20.0, burst: 30 });
        let world = with_both_controllers(world).await;
        create_teams(&world, namespaces, 200 / namespaces, json!({"startingDeadlineSeconds": 30})).await;
        world.sandbox.faults().install(on_requests(delay_ms(10)));
        world.pass(160).await;
        assert_eq!((created(&world, "batch", "jobs"), world.metric(MISSED)), (200, 0.0), "{namespaces} namespaces");
        world.end().await;
    }
}

/// The built-in controller needs 31 s for this on a real control plane.
#[tokio::test(start_paused = true)]
async fn a_webhook_that_also_sees_finalizer_patches_does_not_kill_a_wide_job() {
    let world = with_both_controllers(World::with_nodes()).await;
    let mut spec = of_width(300);
    let pod = json!({"metadata": {"annotations": {"sandbox.cronjob-controller.dev/duration": "2s"}}});
    json_patch::merge(&mut spec["jobTemplate"]["spec"], &json!({"activeDeadlineSeconds": 44, "template": pod}));
    create_teams(&world, 1, 1, spec).await;
    world.sandbox.faults().install(delay_ms(900).on(Verb::Create).on(Verb::Patch).resource("", "pods"));
    world.pass(200).await;
    let status = &world.sandbox.get(jobs(), "team-0", &job_name("c0", 2)).unwrap()["status"];
    assert!(status["completionTime"].is_string(), "{status}");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn runs_with_a_deadline_do_not_wait_for_190_namespaces_behind_a_slow_webhook() {
    let world = with_both_controllers(World::with_nodes()).await;
    for namespace in (0..190).map(|number| format!("slow-{number}")) {
        create_in(&world, &namespace, 2).await;
        world.sandbox.faults().install(slow_create("batch", "jobs", 1).namespace(&namespace));
    }
    create_teams(&world, 10, 1, json!({"startingDeadlineSeconds": 15})).await;
    world.pass(160).await;
    assert_eq!((created(&world, "batch", "jobs"), world.metric(MISSED)), (200, 0.0));
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn with_a_worker_for_each_run_short_deadlines_overtake_the_burst_of_their_namespace() {
    let mut world = World::with_nodes();
    world.options.concurrent_syncs = 4096;
    let world = with_both_controllers(world).await;
    create_teams(&world, 1, 600, json!({})).await;
    for number in (0..600).step_by(30) {
        let path = format!("/apis/batch/v1/namespaces/team-0/cronjobs/c{number}");
        world.request(Method::PATCH, &path, &json!({"spec": {"startingDeadlineSeconds": 10}})).await.unwrap();
    }
    world.sandbox.faults().install(slow_create("batch", "jobs", 1));
    world.pass(180).await;
    assert_eq!((created(&world, "batch", "jobs"), world.metric(MISSED)), (600, 0.0));
    world.end().await;
}

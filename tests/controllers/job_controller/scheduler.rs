//! Rule `pods-wait-for-scheduler`, beside a scheduler that handles Pods in order at a fixed rate.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cronjob_controller::cluster::{Election, Timing};
use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::{Action, Fault};
use cronjob_controller::telemetry::Exposition;
use futures::channel::mpsc::unbounded;
use futures::{StreamExt, TryStreamExt};
use http::{Method, Request};
use kube::core::WatchEvent;
use serde_json::{Value, json};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use super::backlog::{create_cronjob, history, job_name, restart_with_all_controllers};
use crate::job_controller::world::*;
use crate::request::request;

const WAITING: &str = "cronjob_controller_jobs_waiting_for_scheduler";

/// Handles 50 Pods of `default-scheduler` a second, as kube-scheduler does, by finding them unschedulable.
pub(super) struct Scheduler {
    /// The namespace of each handled Pod, and how long it had waited.
    handled: Arc<Mutex<Vec<(String, Duration)>>>,
    _stop: DropGuard,
}

impl Scheduler {
    pub(super) fn start(world: &World) -> Self {
        let client = kube::Client::new(world.sandbox.service_without_faults("scheduler"), "default");
        let (handled, stop) = (Arc::<Mutex<Vec<_>>>::default(), CancellationToken::new());
        let (clock, log) = (world.clock.clone(), handled.clone());
        let work = async move {
            let (arrivals, mut queue) = unbounded();
            let watch = async {
                let pods = Request::get("/api/v1/pods?watch=true").body(Vec::new()).unwrap();
                let mut events = std::pin::pin!(client.request_events::<Value>(pods).await.unwrap());
                while let Some(event) = events.try_next().await.unwrap() {
                    let WatchEvent::Added(pod) = event else { continue };
                    if pod["spec"]["schedulerName"] != "other" {
                        arrivals.unbounded_send((pod, clock.mono())).unwrap();
                    }
                }
            };
            let handle = async {
                while let Some((pod, arrived)) = queue.next().await {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                    let namespace = pod["metadata"]["namespace"].as_str().unwrap();
                    let path = format!("/api/v1/namespaces/{namespace}/pods/{}/status", name_of(&pod));
                    let status = json!({"status": {"conditions": [{"type": "PodScheduled", "status": "False"}]}});
                    request(&client, Method::PATCH, &path, &status).await.unwrap();
                    log.lock().unwrap().push((namespace.to_owned(), clock.mono() - arrived));
                }
            };
            futures::join!(watch, handle);
        };
        TaskTracker::new().spawn(stop.clone().run_until_cancelled_owned(work));
        Self { handled, _stop: stop.drop_guard() }
    }

    pub(super) fn handled(&self, namespace: &str) -> usize {
        self.handled.lock().unwrap().iter().filter(|(name, _)| name == namespace).count()
    }

    /// The longest that any Pod has waited, and so the longest that a Pod of another client would have.
    fn longest_wait(&self) -> Duration {
        self.handled.lock().unwrap().iter().map(|(_, wait)| *wait).max().unwrap()
    }
}

/// Creates `count` Jobs, with `spec` and `pod_spec` laid over minimal ones.
pub(super) async fn create_jobs(world: &World, namespace: &str, count: usize, spec: Value, pod_spec: Value) {
    if namespace != "default" {
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
        world.request(Method::POST, "/api/v1/namespaces", &object).await.unwrap();
    }
    for number in 0..count {
        let mut job = job(&format!("j{number:03}"), spec.clone());
        job["metadata"]["namespace"] = namespace.into();
        json_patch::merge(&mut job["spec"]["template"]["spec"], &pod_spec);
        world.request(Method::POST, &format!("/apis/batch/v1/namespaces/{namespace}/jobs"), &job).await.unwrap();
    }
}

async fn create_plain_jobs(world: &World, namespace: &str, count: usize) {
    create_jobs(world, namespace, count, json!({}), json!({})).await;
}

pub(super) fn pod_creates(world: &World) -> u64 {
    world.sandbox.requests().of(Verb::Create, "", "pods")
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn pods_wait_for_scheduler() {
    let world = World::new();
    let scheduler = Scheduler::start(&world);
    create_plain_jobs(&world, "default", 400).await;
    world.pass(2).await;
    assert!(world.metric(WAITING) > 250.0, "{}", world.metric(WAITING));
    create_plain_jobs(&world, "quiet", 5).await;
    world.pass(1).await;
    assert_eq!(scheduler.handled("quiet"), 5);
    world.pass(6).await;
    assert_eq!((scheduler.handled("default"), pod_creates(&world), world.metric(WAITING)), (400, 405, 0.0));
    assert!(scheduler.longest_wait() <= Duration::from_millis(1100), "{:?}", scheduler.longest_wait());
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn with_the_wait_turned_off_the_scheduler_gets_all_pods_at_once() {
    let world = World::without_wait_for_scheduler().await;
    let scheduler = Scheduler::start(&world);
    create_plain_jobs(&world, "default", 200).await;
    world.pass(1).await;
    assert_eq!(pod_creates(&world), 200);
    world.pass(4).await;
    assert!(scheduler.longest_wait() > seconds(3));
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn without_a_scheduler_twenty_pods_or_ten_jobs_start_a_second() {
    for (jobs, parallelism, after_ten_seconds, rest_s) in [(300, 1, 170..=190, 14), (1, 300, 230..=275, 4)] {
        let world = World::new();
        create_jobs(&world, "default", jobs, json!({"parallelism": parallelism}), json!({})).await;
        world.pass(10).await;
        assert!(after_ten_seconds.contains(&pod_creates(&world)), "{jobs} Jobs: {}", pod_creates(&world));
        world.pass(rest_s).await;
        assert_eq!(pod_creates(&world), 300);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_wide_job_keeps_the_scheduler_busy_and_holds_up_no_other_job_of_its_namespace() {
    let world = World::new();
    let scheduler = Scheduler::start(&world);
    world.create("wide", json!({"parallelism": 500, "completions": 500, "completionMode": "Indexed"})).await;
    world.pass(3).await;
    world.create("narrow", json!({"parallelism": 3})).await;
    world.pass(2).await;
    assert_eq!(world.numbers("narrow")[0], 3);
    world.pass(6).await;
    assert_eq!((scheduler.handled("default"), world.numbers("wide")[0]), (503, 500));
    assert_eq!(world.active_indexes("wide").await, Vec::from_iter(0..500));
    // The 50 Pods of the first turn, and the 25 of the second.
    assert!(scheduler.longest_wait() <= Duration::from_millis(1500), "{:?}", scheduler.longest_wait());
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn pods_of_another_scheduler_and_gated_pods_take_no_room() {
    let world = World::new();
    let scheduler = Scheduler::start(&world);
    create_jobs(&world, "gang", 200, json!({}), json!({"schedulerName": "other"})).await;
    create_plain_jobs(&world, "default", 200).await;
    world.pass(5).await;
    assert_eq!(scheduler.handled("default"), 200);
    drop(scheduler);

    world.pass(7).await;
    create_jobs(&world, "gated", 200, json!({}), json!({"schedulingGates": [{"name": "example.com/queue"}]})).await;
    world.pass(1).await;
    assert_eq!(pod_creates(&world), 600);
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_webhook_that_hangs_for_one_namespace_slows_no_other_and_floods_nothing_afterwards() {
    let world = World::new();
    let scheduler = Scheduler::start(&world);
    let hang = Fault::new(Action::Delay(seconds(10))).on(Verb::Create).resource("", "pods").namespace("hanging");
    let hang = world.sandbox.faults().install(hang);
    create_plain_jobs(&world, "hanging", 400).await;
    world.pass(5).await;
    create_plain_jobs(&world, "default", 200).await;
    world.pass(5).await;
    assert_eq!(scheduler.handled("default"), 200);

    world.pass(60).await;
    world.sandbox.faults().remove(hang);
    world.pass(20).await;
    assert_eq!(scheduler.handled("hanging"), 400);
    // The 90 turns that began before the first was stalled, and 25 new ones.
    assert!(scheduler.longest_wait() <= Duration::from_millis(2300), "{:?}", scheduler.longest_wait());
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_suspended_or_deleted_while_it_waits_gets_no_pod() {
    let world = World::new();
    create_plain_jobs(&world, "default", 150).await;
    world.pass(1).await;
    let mut waiting = (0..150).map(|number| format!("j{number:03}"));
    let [suspended, deleted] =
        [(); 2].map(|()| waiting.rfind(|name| world.status(name)["startTime"].is_null()).unwrap());
    world.patch(&suspended, json!({"spec": {"suspend": true}})).await;
    world.delete(&deleted, "Background").await;
    world.pass(10).await;
    assert_eq!((pod_creates(&world), world.metric(WAITING)), (148, 0.0));
    assert_eq!(world.conditions(&suspended), ["Suspended"]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_restart_in_a_burst_loses_and_repeats_no_pod() {
    let mut world = World::new();
    let scheduler = Scheduler::start(&world);
    create_plain_jobs(&world, "default", 300).await;
    world.pass(2).await;
    world.restart().await;
    world.pass(6).await;
    assert_eq!((scheduler.handled("default"), pod_creates(&world)), (300, 300));
    assert!(scheduler.longest_wait() <= seconds(2), "{:?}", scheduler.longest_wait());
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_spends_no_time_limit_and_no_status_write_while_it_waits() {
    let world = World::new();
    create_plain_jobs(&world, "default", 300).await;
    world.pass(1).await;
    let counted = Fault::new(Action::Delay(Duration::ZERO)).on(Verb::Patch).subresource(Subresource::Status);
    world.sandbox.faults().install(counted.name("last"));
    world.create("last", json!({"activeDeadlineSeconds": 5})).await;
    world.pass(20).await;
    assert_eq!((world.pods_of("last").await.len(), world.sandbox.faults().hits()), (0, 0));
    world.pass(4).await;
    assert_eq!((world.numbers("last")[0], world.conditions("last")), (1, Vec::new()));
    world.end().await;
}

/// A slow webhook makes the queue last for minutes with few Jobs.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_run_that_waits_for_more_than_five_minutes_is_neither_stuck_nor_timed_out() {
    let mut world = World::with_nodes();
    restart_with_all_controllers(&mut world).await;
    world.sandbox.faults().install(Fault::new(Action::Delay(seconds(9))).on(Verb::Create).resource("", "pods"));
    create_plain_jobs(&world, "default", 250).await;
    create_cronjob(&world, "nightly", json!({"schedule": "1 10 * * *"})).await;
    let limit = json!({"metadata": {"annotations": {"cronjob-controller.dev/max-duration": "2m"}}});
    world.request(Method::PATCH, "/apis/batch/v1/namespaces/default/cronjobs/nightly", &limit).await.unwrap();
    world.pass(75).await;
    for _ in 0..13 {
        let metrics = world.registry.encode(Exposition::PrometheusText).unwrap();
        let unhealthy = metrics.lines().find(|line| line.starts_with("cron_unhealthy{") && line.ends_with(" 1"));
        assert_eq!(unhealthy, None);
        world.pass(30).await;
    }
    assert!(world.pods_of(&job_name("nightly", 1)).await.is_empty());
    world.pass(900).await;
    let history = history(&world, "nightly");
    assert_eq!((&history["runs"][0]["result"], &history["incident"]), (&json!("succeeded"), &Value::Null), "{history}");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_reads_no_pods_for_its_own_runs_that_have_waited() {
    let mut world = World::new();
    let (namespace, name, identity) = ("default".into(), "lease".into(), "one".into());
    world.election = Some(Election { namespace, name, identity, timing: Timing::default() });
    world.pass(40).await;
    restart_with_all_controllers(&mut world).await;
    for number in 0..100 {
        create_cronjob(&world, &format!("c{number}"), json!({})).await;
    }
    world.pass(15).await;
    let lists = world.sandbox.requests().of(Verb::List, "", "pods");
    world.pass(15).await;
    assert_eq!((pod_creates(&world), world.sandbox.requests().of(Verb::List, "", "pods")), (100, lists));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_waits_keeps_its_place_across_a_restart() {
    let mut world = World::new();
    create_plain_jobs(&world, "default", 300).await;
    world.pass(2).await;
    let later = Vec::from_iter((0..20).map(|number| format!("j2{number:02}-later")));
    for name in &later {
        world.create(name, json!({})).await;
    }
    world.restart().await;
    world.pass(9).await;
    let pods = world.all_pods().await;
    assert!(pods.len() > 240 && !pods.iter().any(|pod| name_of(pod).contains("later")), "{} Pods", pods.len());
    world.end().await;
}

//! Rule `own-backlog-first`, with the CronJob controller and the Job controller in one process.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cronjob_controller::cluster::{Concurrency, Election, Timing};
use cronjob_controller::controllers::REGISTRY;
use cronjob_controller::model::WallTime;
use cronjob_controller::notify::Notifier;
use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::{Action, Fault};
use cronjob_controller::sandbox::resources::find;
use http::Method;
use serde_json::{Value, json};

use crate::job_controller::world::*;
use crate::transport::status_transport;

/// The minute at which the world begins, as the names of Jobs have it.
const START_MINUTE: u64 = 29_540_760;
pub(super) const MISSED: &str = r#"cron_missed_runs_total{controller="kubernetes-cronjob"}"#;
const SKIPPED: &str = r#"cron_run_outcomes_total{controller="kubernetes-cronjob",outcome="skipped",reason="Backlog"}"#;

pub(super) async fn restart_with_all_controllers(world: &mut World) {
    world.kill().await;
    world.start_these(&Vec::from_iter(&REGISTRY));
}

/// The controllers that start next take part in an election under this name.
pub(super) fn elect(world: &mut World, identity: &str) {
    let (namespace, name) = ("default".into(), "lease".into());
    world.election = Some(Election { namespace, name, identity: identity.into(), timing: Timing::default() });
}

/// It is due every minute unless `spec` says otherwise, and its Pods run for 15 s.
pub(super) async fn create_cronjob(world: &World, name: &str, spec: Value) {
    let pod = json!({
        "metadata": {"annotations": {"sandbox.cronjob-controller.dev/duration": "15s"}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]},
    });
    let mut cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name},
        "spec": {"schedule": "* * * * *", "successfulJobsHistoryLimit": 1, "jobTemplate": {"spec": {"template": pod}}}});
    json_patch::merge(&mut cronjob["spec"], &spec);
    world.request(Method::POST, "/apis/batch/v1/namespaces/default/cronjobs", &cronjob).await.unwrap();
}

pub(super) fn job_name(cronjob: &str, minute: u64) -> String {
    format!("{cronjob}-{}", START_MINUTE + minute)
}

pub(super) fn has_started(world: &World, cronjob: &str, minute: u64) -> bool {
    world.sandbox.get(jobs(), "default", &job_name(cronjob, minute)).is_some()
}

pub(super) fn history(world: &World, name: &str) -> Value {
    let cronjob = world.sandbox.get(find("batch", "v1", "cronjobs").unwrap(), "default", name).unwrap();
    serde_json::from_str(cronjob["metadata"]["annotations"]["cronjob-controller.dev/history"].as_str().unwrap())
        .unwrap()
}

pub(super) fn delay_next_status_write(world: &World, name: &str, delay_s: u64) {
    let delay = Fault::new(Action::Delay(seconds(delay_s))).on(Verb::Patch).subresource(Subresource::Status);
    world.sandbox.faults().install(delay.name(name).times(1));
}

/// Returns at 10:07:01. The Pod of the first run of `slow` has ended at 10:01:50. The status write for that
/// returns at 10:07:20.
async fn with_queued_job_status(spec: Value) -> World {
    let mut world = World::new();
    world.client_options.deadline = seconds(600);
    restart_with_all_controllers(&mut world).await;
    create_cronjob(&world, "slow", spec.clone()).await;
    create_cronjob(&world, "control", spec).await;
    world.pass(110).await;
    delay_next_status_write(&world, &job_name("slow", 1), 330);
    for cronjob in ["slow", "control"] {
        world.succeed(&world.active(&job_name(cronjob, 1)).await[0]).await;
    }
    world.pass(11).await;
    assert_eq!(world.sandbox.faults().hits(), 1);
    for minute in 2..7 {
        assert!(has_started(&world, "slow", minute), "minute {minute}");
        world.pass(60).await;
    }
    assert_eq!(["slow", "control"].map(|name| has_started(&world, name, 7)), [false, true]);
    world
}

#[tokio::test(start_paused = true)]
async fn a_run_waits_for_writes_that_have_been_queued_for_five_minutes_and_says_so() {
    let world = with_queued_job_status(json!({})).await;
    assert_eq!(history(&world, "slow")["blocked"]["reason"], "Backlog");
    let metrics = world.registry.encode(cronjob_controller::telemetry::Exposition::PrometheusText).unwrap();
    let is_shown = |line: &str| line.starts_with("cron_blocked") && line.contains(r#"reason="Backlog""#);
    assert!(metrics.lines().any(|line| is_shown(line) && line.contains(r#""slow""#)), "{metrics}");
    world.pass(18).await;
    assert!(!has_started(&world, "slow", 7));
    world.pass(2).await;
    assert!(has_started(&world, "slow", 7));
    world.pass(5).await;
    let history = history(&world, "slow");
    assert_eq!((&history["blocked"], &history["runs"][0]["result"]), (&Value::Null, &json!("succeeded")));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_stops_waiting_shortly_before_its_deadline() {
    let world = with_queued_job_status(json!({"startingDeadlineSeconds": 12})).await;
    world.pass(5).await;
    assert!(!has_started(&world, "slow", 7));
    world.pass(2).await;
    assert!(has_started(&world, "slow", 7));
    assert_eq!(world.metric(MISSED), 0.0);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_status_write_is_cancelled_before_it_makes_the_next_run_miss_its_deadline() {
    let mut world = World::new();
    restart_with_all_controllers(&mut world).await;
    create_cronjob(&world, "slow", json!({"startingDeadlineSeconds": 12})).await;
    world.pass(110).await;
    delay_next_status_write(&world, "slow", 30);
    world.succeed(&world.active(&job_name("slow", 1)).await[0]).await;
    world.pass(19).await;
    assert_eq!((world.sandbox.faults().hits(), has_started(&world, "slow", 2)), (1, true));
    assert_eq!(history(&world, "slow")["runs"][0]["result"], "succeeded");
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn under_overload_nothing_piles_up_a_daily_run_is_on_time_and_lost_runs_are_missed() {
    const COUNT: usize = 100;
    let mut world = World::with_nodes();
    // Eight writes a second, and the runs need about thirteen.
    world.client_options.concurrency = Concurrency { start: 8, min: 8, max: 8 };
    restart_with_all_controllers(&mut world).await;
    for number in 0..COUNT {
        create_cronjob(&world, &format!("c{number}"), json!({})).await;
    }
    create_cronjob(&world, "daily", json!({"schedule": "9 10 * * *"})).await;
    let slow = Fault::new(Action::DelayAnswer(seconds(1)));
    world.sandbox.faults().install(slow.on(Verb::Create).on(Verb::Patch).on(Verb::Delete));
    world.pass(5 * 60).await;
    for minute in 6..=20 {
        world.pass(45).await;
        if minute == 10 {
            assert_eq!(world.pods_of(&job_name("daily", 9)).await.len(), 1, "the daily run is late");
        }
        world.pass(15).await;
        let jobs = world.request(Method::GET, "/apis/batch/v1/jobs", &Value::Null).await.unwrap();
        let stored = (jobs["items"].as_array().unwrap().len(), world.all_pods().await.len());
        // Five minutes of runs may be queued, besides the one within the history limit and the newest.
        assert!(stored.0 <= 8 * COUNT && stored.1 <= 8 * COUNT, "minute {minute}: {stored:?} Jobs and Pods");
    }
    let runs = world.sandbox.requests().of(Verb::Create, "batch", "jobs");
    assert!(runs >= 1000, "{runs} runs in 20 minutes");
    // Missed runs are counted when their reconcile ends.
    world.sandbox.heal();
    world.pass(30).await;
    assert!(world.metric(SKIPPED) > 100.0);
    assert_eq!(world.metric(MISSED), world.metric(SKIPPED));
    let is_lost = |run: &Value| run["waited"] == "Backlog" && run["reason"] == "Superseded";
    assert!(
        (0..COUNT).any(|number| history(&world, &format!("c{number}"))["runs"].as_array().unwrap().iter().any(is_lost))
    );
    world.end().await;
}

/// When a receiver was first told of each CronJob, with `None` for a notice.
pub(super) type Announced = Arc<Mutex<BTreeMap<Option<String>, WallTime>>>;

/// Restarts the controllers with a receiver.
pub(super) async fn restart_with_receiver(world: &mut World) -> Announced {
    let announced = Announced::default();
    let (received, clock) = (announced.clone(), world.clock.clone());
    let transport = status_transport(move |request| {
        let event: Value = serde_json::from_str(&request.body).unwrap();
        let cronjob = event["data"]["cronJob"].as_str().map(str::to_owned);
        received.lock().unwrap().entry(cronjob).or_insert(clock.wall());
        Some(200)
    });
    let config =
        json!({"receivers": [{"name": "events", "type": "cloudevents", "urlFile": "unused", "default": true}]});
    let config = serde_json::from_value(config).unwrap();
    world.options.notifier = Notifier::with_transport(&config, world.clock.clone(), 1, transport);
    restart_with_all_controllers(world).await;
    announced
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn runs_that_an_overload_costs_are_announced_while_it_lasts() {
    for (count, limit, has_slow_reads, minutes) in [(100, 4, false, 10), (300, 12, false, 12), (300, 12, true, 15)] {
        let mut world = World::with_nodes();
        world.client_options.concurrency = Concurrency { start: limit, min: limit, max: limit };
        let announced = restart_with_receiver(&mut world).await;
        for number in 0..count {
            create_cronjob(&world, &format!("c{number}"), json!({"concurrencyPolicy": "Forbid"})).await;
        }
        let slow = Fault::new(Action::DelayAnswer(seconds(1))).on(Verb::Create).on(Verb::Patch).on(Verb::Delete);
        world.sandbox.faults().install(if has_slow_reads { slow.on(Verb::Get) } else { slow });
        world.pass(minutes * 60).await;
        let runs = world.sandbox.requests().of(Verb::Create, "batch", "jobs");
        assert!(runs < minutes * count as u64 / 2, "{runs} runs have started");
        assert_eq!(announced.lock().unwrap().keys().flatten().count(), count, "slow reads: {has_slow_reads}");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_healthy_burst_of_2000_runs_sends_nothing() {
    let mut world = World::with_nodes();
    let announced = restart_with_receiver(&mut world).await;
    for number in 0..2000 {
        create_cronjob(&world, &format!("c{number}"), json!({"schedule": "1 10 * * *"})).await;
    }
    let latency = Fault::new(Action::DelayAnswer(seconds(1) / 10));
    world.sandbox.faults().install(latency.on(Verb::Create).on(Verb::Patch).on(Verb::Get));
    world.pass(10 * 60).await;
    assert!((0..2000).all(|number| history(&world, &format!("c{number}"))["runs"][0]["result"] == "succeeded"));
    assert_eq!(*announced.lock().unwrap(), BTreeMap::new());
    world.end().await;
}

//! Quiet namespaces beside hundreds of busy ones, or beside a few whose webhook hangs. All limits are the defaults.

use std::time::Duration;

use cronjob_controller::controllers::CronJobScope;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};

use super::backlog::restart_with_all_controllers;
use super::crowd::{AFTER_MIDNIGHT, CronJobs, EVERY_MINUTE, MIDNIGHT, Nodes, POD_SECONDS, world_with_server};
use crate::job_controller::world::*;

async fn create_group(world: &World, group: &'static str, namespaces: usize, cronjobs_each: usize, schedule: &str) {
    CronJobs::new(group, namespaces, cronjobs_each, schedule).create(world).await;
}

/// For each finished run of a group, in ascending order: the seconds from its scheduled time until its Pod had a node,
/// and from the end of that Pod until its Job was complete.
#[derive(Debug, Default)]
struct Delays {
    to_node_s: Vec<i64>,
    to_count_s: Vec<i64>,
}

impl Delays {
    fn of(nodes: &Nodes, group: &str) -> Self {
        let mut delays = Self::default();
        for run in nodes.runs(group, "c") {
            let (Some(&bound), Some(completed)) = (run.bound.last(), run.completed) else { continue };
            delays.to_node_s.push(bound.num_seconds());
            delays.to_count_s.push((completed - bound).num_seconds() - POD_SECONDS);
        }
        delays.to_node_s.sort_unstable();
        delays.to_count_s.sort_unstable();
        delays
    }

    /// Asserts how many runs have finished, and the longest of both delays.
    #[track_caller]
    fn assert_within(&self, runs: usize, to_node_s: i64, to_count_s: i64) {
        assert_eq!(self.to_node_s.len(), runs, "{self:?}");
        assert!(self.to_node_s[runs - 1] <= to_node_s && self.to_count_s[runs - 1] <= to_count_s, "{self:?}");
    }
}

async fn run_pods(world: &World, length_s: u64) -> Nodes {
    let nodes = Nodes::start(world).await;
    world.pass(length_s).await;
    nodes
}

/// The API server is so slow that the 1,600 runs and their statuses need about five minutes.
async fn beside_400_busy_namespaces(latency_ms: u64) {
    let world = world_with_server(20, latency_ms).await;
    create_group(&world, "busy", 400, 4, MIDNIGHT).await;
    create_group(&world, "quiet", 1, 1, EVERY_MINUTE).await;
    create_group(&world, "with", 5, 1, MIDNIGHT).await;
    create_group(&world, "after", 5, 1, AFTER_MIDNIGHT).await;
    let nodes = run_pods(&world, 415).await;
    Delays::of(&nodes, "quiet").assert_within(6, 12, 5);
    Delays::of(&nodes, "with").assert_within(5, 12, 5);
    Delays::of(&nodes, "after").assert_within(5, 12, 5);
    Delays::of(&nodes, "busy").assert_within(1600, 200, 180);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn quiet_namespaces_start_and_end_their_runs_beside_400_busy_ones() {
    beside_400_busy_namespaces(0).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn quiet_namespaces_start_and_end_their_runs_beside_400_busy_ones_on_a_distant_server() {
    beside_400_busy_namespaces(50).await;
}

/// The API server is too slow for these runs, so the crowd lasts. The next run of each CronJob waits for the last
/// status of its previous Job.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn frequent_runs_keep_starting_and_ending_in_a_crowd() {
    let world = world_with_server(40, 0).await;
    create_group(&world, "crowd", 80, 4, EVERY_MINUTE).await;
    create_group(&world, "large", 1, 60, EVERY_MINUTE).await;
    let nodes = run_pods(&world, 295).await;
    let started = world.sandbox.requests().of(Verb::Create, "", "pods");
    assert!(started >= 800, "{started} runs");
    for group in ["crowd", "large"] {
        let delays = Delays::of(&nodes, group);
        assert!(delays.to_count_s.last().is_some_and(|seconds| *seconds <= 150), "{group}: {delays:?}");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn four_namespaces_that_hang_cost_neither_a_quiet_nor_a_busy_one_a_run() {
    for latency_ms in [0, 50] {
        let world = world_with_server(1, latency_ms).await;
        create_group(&world, "quiet", 1, 1, EVERY_MINUTE).await;
        create_group(&world, "busy", 1, 100, EVERY_MINUTE).await;
        create_group(&world, "hanging", 4, 100, EVERY_MINUTE).await;
        for number in 0..4 {
            let hang = Fault::new(Action::Delay(seconds(10))).on(Verb::Create).on(Verb::Patch).on(Verb::Delete);
            world.sandbox.faults().install(hang.namespace(&format!("hanging-{number}")));
        }
        let nodes = run_pods(&world, 295).await;
        // Until their first responses, the namespaces that hang can take the reserved requests too.
        Delays::of(&nodes, "quiet").assert_within(4, 22, 1);
        Delays::of(&nodes, "busy").assert_within(400, 30, 2);
    }
}

/// These namespaces keep creates outstanding for as long as a burst in hundreds does, but the API server is idle.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_webhook_that_is_slow_in_many_namespaces_costs_no_run_elsewhere() {
    let on_new_pods = || Fault::new(Action::Delay(seconds(6))).resource("", "pods").on(Verb::Create);
    let on_all_writes = || Fault::new(Action::Delay(Duration::from_millis(1500))).on(Verb::Create).on(Verb::Patch);
    // The first Pods of 70 namespaces hold the permits for over a minute, so the first busy minute waits for them.
    for (namespaces, to_node_s) in [(60, 24), (70, 36)] {
        for (webhook, to_count_s) in [(on_new_pods(), 2), (on_all_writes(), 20)] {
            let world = world_with_server(1, 50).await;
            create_group(&world, "busy", 1, 200, "2-59 * * * *").await;
            create_group(&world, "slow", namespaces, 6, MIDNIGHT).await;
            for number in 0..namespaces {
                world.sandbox.faults().install(webhook.clone().namespace(&format!("slow-{number}")));
            }
            Delays::of(&run_pods(&world, 235).await, "busy").assert_within(400, to_node_s, to_count_s);
        }
    }
}

/// In a leader's first burst, each namespace needs one of a few permits to find out whether its webhook is slow.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn neither_a_large_nor_a_small_namespace_loses_a_run_to_the_first_responses_of_60_slow_ones() {
    // The order of new namespaces depends on their names.
    for large in ["largea", "largeb", "largec"] {
        let world = world_with_server(1, 250).await;
        create_group(&world, large, 1, 100, EVERY_MINUTE).await;
        create_group(&world, "single", 3, 1, EVERY_MINUTE).await;
        create_group(&world, "slow", 60, 3, MIDNIGHT).await;
        for number in 0..60 {
            let webhook = Fault::new(Action::Delay(seconds(6))).resource("", "pods").on(Verb::Create).on(Verb::Patch);
            world.sandbox.faults().install(webhook.namespace(&format!("slow-{number}")));
        }
        let nodes = run_pods(&world, 235).await;
        Delays::of(&nodes, large).assert_within(300, 65, 30);
        Delays::of(&nodes, "single").assert_within(9, 12, 12);
    }
}

/// These namespaces share 800 runs at midnight, and the controller's watch of Pods is `lag_s` behind.
async fn world_with_a_crowd(namespaces: usize, service_ms: u64, lag_s: u64) -> World {
    let mut world = world_with_server(service_ms, 0).await;
    world.sandbox.faults().install(Fault::new(Action::LagWatch(seconds(lag_s))).resource("", "pods").on(Verb::Watch));
    restart_with_all_controllers(&mut world).await;
    create_group(&world, "busy", namespaces, 800 / namespaces, MIDNIGHT).await;
    world
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_late_watch_and_four_namespaces_that_hang_cost_no_run_in_or_beside_a_crowd() {
    let cases = [(200, 1, 20, 30), (200, 20, 150, 90), (40, 1, 20, 30), (40, 20, 150, 90)];
    for (namespaces, service_ms, last_pod_s, to_count_s) in cases {
        let world = world_with_a_crowd(namespaces, service_ms, 2).await;
        create_group(&world, "quiet", 1, 1, EVERY_MINUTE).await;
        create_group(&world, "hanging", 4, 100, MIDNIGHT).await;
        for number in 0..4 {
            let hang = Fault::new(Action::Delay(seconds(10))).resource("", "pods").on(Verb::Create);
            world.sandbox.faults().install(hang.namespace(&format!("hanging-{number}")));
        }
        let nodes = run_pods(&world, 355).await;
        Delays::of(&nodes, "quiet").assert_within(5, 12, 5);
        Delays::of(&nodes, "busy").assert_within(800, last_pod_s, to_count_s);
    }
}

#[tokio::test(start_paused = true)]
async fn few_workers_limit_the_runs_that_start_at_once() {
    let mut world = World::new();
    (world.options.shards, world.options.concurrent_syncs) = (1, 2);
    world.options.scope = CronJobScope::Marked;
    restart_with_all_controllers(&mut world).await;
    create_group(&world, "busy", 1, 30, MIDNIGHT).await;
    let slow_create = Fault::new(Action::Delay(seconds(1))).resource("batch", "jobs").on(Verb::Create);
    world.sandbox.faults().install(slow_create);
    let two_each_second = Vec::from_iter((1..=15).flat_map(|second| [second; 2]));
    assert_eq!(Delays::of(&run_pods(&world, 100).await, "busy").to_node_s, two_each_second);
}

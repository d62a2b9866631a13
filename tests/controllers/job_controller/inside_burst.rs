//! Waves, chains, pools, failures and a failover in a burst, in which statuses queue for long enough to be withdrawn. All
//! limits are the defaults.
//!
//! Each bound is the figure without rule `outdated-status-withdrawn`, plus a fifth or two seconds.

use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::Fault;
use http::Method;
use serde_json::{Value, json};

use super::backlog::{Announced, elect, restart_with_all_controllers, restart_with_receiver};
use super::case::{Case, runs};
use super::crowd::{CronJobs, FAILS, HANGS, LACKS_SECRET, MIDNIGHT, POD_SECONDS, Run, world_with_server};
use crate::job_controller::world::*;

/// The API server then takes 66 writes a second, of which a run needs about ten.
const BUSY_MS: u64 = 15;
const LINKS: [&str; 5] = ["first", "second", "third", "fourth", "fifth"];

/// 1,000 daily runs in the namespaces `busy`.
fn burst(namespaces: usize) -> CronJobs {
    CronJobs::new("busy", namespaces, 1000 / namespaces, MIDNIGHT).named("daily")
}

/// 2,500 daily runs, which keep the API server busy for five minutes.
fn long_burst() -> CronJobs {
    CronJobs::new("busy", 100, 25, MIDNIGHT).named("daily")
}

/// One CronJob in the first namespace of `home`, which is due with the burst.
fn one(home: &'static str, name: &'static str) -> CronJobs {
    CronJobs::new(home, 1, 1, MIDNIGHT).named(name)
}

/// A Job of six waves, a pool and a chain of five, each in its own home.
fn runs_that_wait_for_ends(homes: [&'static str; 3]) -> Vec<CronJobs> {
    let [of_waves, of_pool, of_chain] = homes;
    let mut kinds = vec![
        one(of_waves, "waves").with_job_spec(json!({"parallelism": 2, "completions": 12})),
        CronJobs::new(of_pool, 1, 8, MIDNIGHT).named("pooled").with_annotation("pool", "db=2"),
        one(of_chain, LINKS[0]),
    ];
    for pair in LINKS.windows(2) {
        kinds.push(one(of_chain, pair[1]).with_annotation("after", &format!("{}0", pair[0])));
    }
    kinds
}

async fn list(world: &World, path: &str) -> Vec<Value> {
    let mut list = world.request(Method::GET, path, &Value::Null).await.unwrap();
    std::mem::take(list["items"].as_array_mut().unwrap())
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn waves_pools_and_chains_are_no_later_inside_or_outside_a_burst() {
    let mut kinds = vec![burst(100), one("single", "daily")];
    kinds.extend(runs_that_wait_for_ends(["busy"; 3]));
    kinds.extend(runs_that_wait_for_ends(["waves", "pool", "chain"]));
    let case = Case::start(world_with_server(BUSY_MS, 0).await, &kinds).await;
    case.pass_until(8, 0).await;
    case.assert_within(&[
        runs("busy/daily", 1000).within(91, 142),
        runs("single/daily", 1).within(5, 22),
        runs("busy/waves", 1).within(85, 236),
        runs("busy/pooled", 8).within(174, 192),
        runs("busy/first", 1).within(90, 127),
        runs("busy/second", 1).within(129, 147),
        runs("busy/third", 1).within(147, 165),
        runs("busy/fourth", 1).within(166, 184),
        runs("busy/fifth", 1).within(184, 202),
        runs("waves/waves", 1).within(4, 132),
        runs("pool/pooled", 8).within(76, 94),
        runs("chain/first", 1).within(6, 24),
        runs("chain/second", 1).within(26, 46),
        runs("chain/third", 1).within(50, 69),
        runs("chain/fourth", 1).within(73, 92),
        runs("chain/fifth", 1).within(93, 112),
    ]);
}

/// The seconds from the scheduled time until the receiver was told of the CronJob `name`.
fn alert_s(case: &Case, announced: &Announced, name: &str) -> i64 {
    let scheduled = case.nodes.runs("busy", name)[0].scheduled;
    (announced.lock().unwrap()[&Some(format!("{name}0"))] - scheduled).num_seconds()
}

/// These CronJobs start early, so their Pods end while the burst still waits.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn failures_and_time_limits_are_no_later_inside_a_burst() {
    let mut world = world_with_server(BUSY_MS, 0).await;
    let announced = restart_with_receiver(&mut world).await;
    let kinds = [
        one("busy", "afails").with_image(FAILS).with_job_spec(json!({"backoffLimit": 0})),
        one("busy", "ahangs").with_image(HANGS).with_job_spec(json!({"activeDeadlineSeconds": 10})),
        one("busy", "astuck").with_image(LACKS_SECRET),
        one("busy", "alimited").with_annotation("max-duration", "1m"),
        burst(100),
    ];
    let case = Case::start(world, &kinds).await;
    case.pass_until(6, 0).await;
    case.assert_within(&[
        runs("busy/afails", 1).within(2, 0).unfinished(1).failed(1),
        runs("busy/ahangs", 1).within(3, 0).unfinished(1).failed(1),
        runs("busy/astuck", 1).within(2, 0).unfinished(1),
        runs("busy/alimited", 1).within(4, 24),
        runs("busy/daily", 1000).within(90, 138),
    ]);
    for (name, limit_s) in [("afails", 20), ("ahangs", 19), ("astuck", 56)] {
        let alert_s = alert_s(&case, &announced, name);
        assert!(alert_s <= limit_s, "{name}: {alert_s} s");
    }
    assert_eq!(announced.lock().unwrap().len(), 3, "no run that succeeds is announced");
}

/// A retry waits for its turn at the scheduler, so the wait of a single one depends on where the rotation is.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn retries_are_no_later_inside_a_burst() {
    let failing = CronJobs::new("busy", 100, 1, MIDNIGHT).named("fails").with_image(FAILS);
    let kinds = [burst(100), failing.with_job_spec(json!({"backoffLimit": 1}))];
    let case = Case::start(world_with_server(BUSY_MS, 0).await, &kinds).await;
    case.pass_until(5, 0).await;
    let after_failure_s = |run: Run| (run.bound[1] - run.bound[0]).num_seconds() - POD_SECONDS;
    let mut waits_s = Vec::from_iter(case.nodes.runs("busy", "fails").into_iter().map(after_failure_s));
    waits_s.sort_unstable();
    assert!(waits_s[49] <= 26 && waits_s[74] <= 37 && waits_s[99] <= 86, "{waits_s:?}");
}

/// Starts the long burst under a first leader.
async fn start_long_burst(mut world: World) -> Case {
    elect(&mut world, "first");
    restart_with_all_controllers(&mut world).await;
    Case::start(world, &[long_burst()]).await
}

async fn jobs_with_a_pod_and_no_status(world: &World) -> usize {
    let jobs = list(world, "/apis/batch/v1/jobs").await;
    let with_status = jobs.iter().filter(|job| job["status"]["startTime"].is_string()).count();
    list(world, "/api/v1/pods").await.len() - with_status
}

/// Lets a second leader finish the burst.
async fn fail_over(case: &mut Case, is_killed: bool) {
    if !is_killed {
        case.world.stop().await;
    }
    elect(&mut case.world, "second");
    restart_with_all_controllers(&mut case.world).await;
    case.pass_until(10, 0).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_new_leader_repeats_no_pod_of_the_jobs_that_have_no_status() {
    for (is_killed, to_node_s, complete_s) in [(true, 258, 350), (false, 270, 354)] {
        let mut case = start_long_burst(world_with_server(BUSY_MS, 0).await).await;
        case.pass_until(2, 50).await;
        let without_status = jobs_with_a_pod_and_no_status(&case.world).await;
        assert!(without_status > 400, "only {without_status} Jobs have a Pod and no status");

        fail_over(&mut case, is_killed).await;
        case.assert_within(&[runs("busy/daily", 2500).within(to_node_s, complete_s)]);
        assert!(case.nodes.runs("busy", "daily").iter().all(|run| run.bound.len() == 1));
    }
}

/// A burst alone leaves only hundreds of Jobs without a status, so the API server rejects those of the first leader.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_new_leader_repeats_no_pod_of_thousands_of_jobs_whose_statuses_were_rejected() {
    for is_killed in [true, false] {
        let world = world_with_server(BUSY_MS, 0).await;
        let rejection = Fault::refuse(403, None).on(Verb::Patch).resource("batch", "jobs");
        world.sandbox.faults().install(rejection.subresource(Subresource::Status));
        let mut case = start_long_burst(world).await;
        case.pass_until(4, 0).await;
        let without_status = jobs_with_a_pod_and_no_status(&case.world).await;
        assert!(without_status > 2000, "only {without_status} Jobs have a Pod and no status");

        case.world.sandbox.faults().clear();
        fail_over(&mut case, is_killed).await;
        let runs = case.nodes.runs("busy", "daily");
        assert_eq!(runs.len(), 2500);
        assert!(runs.iter().all(|run| run.created.len() == 1 && run.bound.len() == 1 && run.completed.is_some()));
    }
}

//! Rule `time-sensitive-first`: what it gains in a burst, and what it costs those who could be worse off. All limits are
//! the defaults.

mod interruptions;

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use http::Method;
use serde_json::{Value, json};

use super::case::{Case, runs};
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

async fn in_a_burst(namespaces: usize) -> Case {
    let case = Case::start(world_with_server(40, 0).await, &midnight(namespaces)).await;
    case.pass_until(7, 0).await;
    case
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn time_sensitive_first() {
    let case = in_a_burst(200).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(250, 310),
        runs("busy/timed", 40).within(40, 65),
        runs("busy/frequent", 60).within(40, 70),
        runs("quiet/frequent", 60).within(50, 85),
        runs("with/single", 3).within(11, 28),
        runs("after/single", 3).within(13, 35),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_burst_in_one_namespace_loses_no_run_of_that_namespace() {
    let case = in_a_burst(1).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(255, 295),
        runs("busy/timed", 40).within(13, 40),
        runs("busy/frequent", 60).within(17, 45),
        runs("quiet/frequent", 60).within(15, 35),
        runs("with/single", 3).within(4, 21),
        runs("after/single", 3).within(10, 27),
    ]);
}

/// A Job with a TTL of 0 is gone only after a read, a deletion, and the removal of its own and its Pod's finalizer.
#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_expired_jobs_of_frequent_cronjobs_do_not_pile_up_in_a_burst() {
    let no_ttl = json!({"ttlSecondsAfterFinished": 0});
    let kinds = [burst(200), frequent("quiet", 1, 20)].map(|kind| kind.with_job_spec(no_ttl.clone()));
    let case = Case::start(world_with_server(30, 0).await, &kinds).await;
    // In minute 4 the burst's Jobs expire too. Even then, no CronJob keeps more than one.
    for (minute, most) in [(2, 10), (3, 10), (4, 20), (5, 0)] {
        case.pass_until(minute, 59).await;
        let jobs = case.world.request(Method::GET, "/apis/batch/v1/namespaces/quiet-0/jobs", &Value::Null).await;
        let is_complete = |job: &&Value| job["status"]["completionTime"].is_string();
        let expired = jobs.unwrap()["items"].as_array().unwrap().iter().filter(is_complete).count();
        assert!(expired <= most, "{expired} expired Jobs at the end of minute {minute}");
    }
    case.assert_within(&[runs("busy/daily", 800).within(220, 260), runs("quiet/frequent", 80).within(65, 125)]);
}

async fn beside_a_hanging_webhook(namespaces: usize) -> Case {
    let hanging = frequent("hanging", namespaces, 30);
    let mut kinds = vec![burst(100), hanging.clone(), frequent("quiet", 1, 10)];
    kinds.extend(single_runs());
    let case = Case::start(world_with_server(20, 0).await, &kinds).await;
    for namespace in hanging.namespace_names() {
        let hang = Fault::new(Action::Delay(seconds(10))).on(Verb::Create).on(Verb::Patch).on(Verb::Delete);
        case.world.sandbox.faults().install(hang.namespace(&namespace));
    }
    case.pass_until(7, 0).await;
    case
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_webhook_hangs_in_one_namespace_of_frequent_cronjobs() {
    let case = beside_a_hanging_webhook(1).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(95, 145),
        runs("hanging/frequent", 180).within(175, 290).lost(112).unfinished(28).stale(40),
        runs("quiet/frequent", 60).within(11, 35),
        runs("with/single", 3).within(7, 23),
        runs("after/single", 3).within(9, 25),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_webhook_hangs_in_four_namespaces_of_frequent_cronjobs() {
    let case = beside_a_hanging_webhook(4).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(95, 145),
        runs("hanging/frequent", 720).within(390, 400).lost(612).unfinished(80).stale(155),
        runs("quiet/frequent", 60).within(35, 50),
        runs("with/single", 3).within(6, 22),
        runs("after/single", 3).within(8, 24),
    ]);
}

/// A CronJob with one Job of 40 Pods, which fails unless it is complete within 200 s.
fn wide_job(home: &'static str, schedule: &str) -> CronJobs {
    let spec = json!({"parallelism": 40, "completions": 40, "activeDeadlineSeconds": 200});
    CronJobs::new(home, 1, 1, schedule).named("wide").with_job_spec(spec)
}

/// The server is fast enough for about half of the frequent runs.
async fn in_an_overload(namespaces: usize) -> Case {
    let kinds = [
        frequent("busy", namespaces, 200 / namespaces),
        CronJobs::new("busy", namespaces, 100 / namespaces, "6 10 * * *").named("daily").with_deadline(300),
        CronJobs::new("other", 10, 10, "9 10 * * *").named("daily").with_deadline(300),
        wide_job("busy", "4 10 * * *"),
        wide_job("alone", "6 10 * * *"),
    ];
    let case = Case::start(world_with_server(60, 0).await, &kinds).await;
    case.pass_until(16, 0).await;
    case
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn frequent_cronjobs_of_two_namespaces_overload_the_server_beside_daily_runs_and_wide_jobs() {
    let case = in_an_overload(2).await;
    case.assert_within(&[
        runs("busy/frequent", 3000).within(120, 220).lost(1250).unfinished(210).stale(245),
        runs("busy/daily", 100).within(60, 110),
        runs("other/daily", 100).within(50, 85),
        runs("busy/wide", 1).within(8, 75),
        runs("alone/wide", 1).within(6, 75),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn frequent_cronjobs_of_many_namespaces_overload_the_server_beside_daily_runs_and_wide_jobs() {
    let case = in_an_overload(50).await;
    case.assert_within(&[
        runs("busy/frequent", 3000).within(95, 300).lost(1330).unfinished(180).stale(90),
        runs("busy/daily", 100).within(110, 165),
        runs("other/daily", 100).within(85, 135),
        runs("busy/wide", 1).within(13, 110),
        runs("alone/wide", 1).within(12, 185),
    ]);
}

/// As many with `Forbid` as with `Replace`, in the namespaces `busy`.
fn every_five_minutes(namespaces: usize, each: usize) -> [CronJobs; 2] {
    [("forbid", "Forbid"), ("replace", "Replace")].map(|(name, policy)| {
        let spec = json!({"concurrencyPolicy": policy, "successfulJobsHistoryLimit": 1});
        CronJobs::new("busy", namespaces, each, EVERY_FIVE_MINUTES).named(name).with_spec(spec)
    })
}

async fn with_five_minute_cronjobs_in_a_burst(namespaces: usize) -> Case {
    let mut kinds = midnight(namespaces);
    kinds.extend(every_five_minutes(namespaces, 40 / namespaces));
    let case = Case::start(world_with_server(60, 0).await, &kinds).await;
    case.pass_until(15, 0).await;
    case
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn five_minute_cronjobs_are_inside_a_burst_in_one_namespace() {
    let case = with_five_minute_cronjobs_in_a_burst(1).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(410, 570),
        runs("busy/timed", 40).within(20, 60),
        runs("busy/frequent", 140).within(24, 65),
        runs("quiet/frequent", 140).within(18, 40),
        runs("with/single", 3).within(5, 23),
        runs("after/single", 3).within(10, 27),
        runs("busy/forbid", 120).within(420, 570).stale(42),
        runs("busy/replace", 120).within(390, 250).lost(45).unfinished(4).stale(40),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn five_minute_cronjobs_are_inside_a_burst_in_many_namespaces() {
    let case = with_five_minute_cronjobs_in_a_burst(20).await;
    case.assert_within(&[
        runs("busy/daily", 800).within(465, 510),
        runs("busy/timed", 40).within(40, 90),
        runs("busy/frequent", 140).within(40, 75),
        runs("quiet/frequent", 140).within(42, 85),
        runs("with/single", 3).within(12, 30),
        runs("after/single", 3).within(15, 35),
        runs("busy/forbid", 120).within(495, 525).stale(36),
        runs("busy/replace", 120).within(495, 485).unfinished(31).stale(40),
    ]);
}

async fn in_an_overload_of_five_minute_cronjobs(namespaces: usize) -> Case {
    let mut kinds = vec![frequent("quiet", 1, 5)];
    kinds.extend(every_five_minutes(namespaces, 400 / namespaces));
    let case = Case::start(world_with_server(100, 0).await, &kinds).await;
    case.pass_until(25, 0).await;
    case
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn five_minute_cronjobs_of_one_namespace_are_the_overload() {
    let case = in_an_overload_of_five_minute_cronjobs(1).await;
    case.assert_within(&[
        runs("quiet/frequent", 120).within(18, 40),
        runs("busy/forbid", 2000).within(830, 870).lost(965).stale(590),
        runs("busy/replace", 2000).within(590, 630).lost(1135).unfinished(85).stale(525),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn five_minute_cronjobs_of_many_namespaces_are_the_overload() {
    let case = in_an_overload_of_five_minute_cronjobs(20).await;
    case.assert_within(&[
        runs("quiet/frequent", 120).within(30, 60),
        runs("busy/forbid", 2000).within(905, 910).lost(895).unfinished(31).stale(705),
        runs("busy/replace", 2000).within(635, 665).lost(1175).unfinished(20).stale(450),
    ]);
}

async fn in_a_mostly_time_sensitive_burst(namespaces: usize) -> Case {
    let mut kinds = vec![
        CronJobs::new("busy", namespaces, 720 / namespaces, MIDNIGHT).named("timed").with_deadline(120),
        CronJobs::new("busy", namespaces, 80 / namespaces, MIDNIGHT).named("daily"),
        frequent("quiet", 3, 1),
    ];
    kinds.extend(single_runs());
    let case = Case::start(world_with_server(40, 0).await, &kinds).await;
    case.pass_until(7, 0).await;
    case
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn nine_tenths_of_a_burst_in_one_namespace_are_time_sensitive() {
    let case = in_a_mostly_time_sensitive_burst(1).await;
    case.assert_within(&[
        runs("busy/timed", 720).within(140, 240).lost(155),
        runs("busy/daily", 80).within(165, 195),
        runs("quiet/frequent", 18).within(8, 25),
        runs("with/single", 3).within(5, 22),
        runs("after/single", 3).within(7, 25),
    ]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn nine_tenths_of_a_burst_in_many_namespaces_are_time_sensitive() {
    let case = in_a_mostly_time_sensitive_burst(80).await;
    case.assert_within(&[
        runs("busy/timed", 720).within(165, 240).lost(120),
        runs("busy/daily", 80).within(170, 190),
        runs("quiet/frequent", 18).within(10, 35),
        runs("with/single", 3).within(11, 29),
        runs("after/single", 3).within(14, 35),
    ]);
}

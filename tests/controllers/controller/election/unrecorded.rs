//! A new leadership term begins after a run has started, and neither the status nor the caches show that run.

use std::time::Duration;

use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::{Fault, Hold, Release};
use serde_json::json;

use super::{job, two};
use crate::controller::replicas::Replicas;
use crate::controller::world::{cronjob, jobs};

/// The server dies between the creation of a Job and its answer, for longer than the term. It is back after the next run was due, or before;
/// then its webhooks follow only when that is due.
#[tokio::test(start_paused = true)]
async fn forbid_holds_after_an_outage_that_ended_the_term_and_hid_the_previous_run() {
    for back in ["2026-03-01T10:02:05Z", "2026-03-01T10:01:40Z"] {
        let mut replicas = Replicas::new("2026-03-01T10:00:30Z").await;
        replicas.world.create(&cronjob("k", "* * * * *", json!({"concurrencyPolicy": "Forbid"}))).await;
        let only = replicas.start();
        replicas.pass_until("2026-03-01T10:00:59Z").await;
        let sandbox = replicas.world.sandbox.clone();
        sandbox.hold_cache(jobs(), Hold { until: Release::Told, lists: true });
        sandbox.faults().install(Fault::lost_answer().on(Verb::Create).resource("batch", "jobs").times(1));
        let blind = sandbox.faults().install(Fault::refuse(500, None).on(Verb::Get).resource("batch", "jobs"));
        replicas.pass_until("2026-03-01T10:01:02Z").await;
        only.partition(true);
        replicas.pass_until(back).await;
        assert!(!only.leadership.is_ours());
        sandbox.faults().remove(blind);
        // This only keeps a second create from finding the Job. A controller that looks it up sends none.
        replicas.world.fault_guard.tolerated = 1;
        let refused = sandbox.faults().install(Fault::refuse(500, None).on(Verb::Create).resource("batch", "jobs"));
        only.partition(false);
        replicas.pass_until("2026-03-01T10:02:00Z").await;
        sandbox.faults().remove(refused);
        replicas.pass_until("2026-03-01T10:03:30Z").await;
        assert!(only.leadership.is_ours());
        let stands = |due| sandbox.get(jobs(), "default", &job("k", due)).is_some();
        let runs = ["2026-03-01T10:01:00Z", "2026-03-01T10:02:00Z", "2026-03-01T10:03:00Z"];
        assert_eq!(runs.map(stands), [true, false, false], "back at {back}");
        only.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn forbid_holds_after_an_outage_even_if_it_had_blocked_an_earlier_run() {
    let mut replicas = Replicas::new("2026-03-01T10:00:30Z").await;
    let spec = json!({"concurrencyPolicy": "Forbid", "startingDeadlineSeconds": 5});
    replicas.world.create(&cronjob("k", "* * * * *", spec)).await;
    let only = replicas.start();
    replicas.pass_until("2026-03-01T10:02:10Z").await;
    replicas.world.finish("default", &job("k", "2026-03-01T10:01:00Z"), "Complete").await;
    replicas.pass_until("2026-03-01T10:02:59Z").await;
    let sandbox = replicas.world.sandbox.clone();
    sandbox.hold_cache(jobs(), Hold { until: Release::Told, lists: true });
    sandbox.faults().install(Fault::lost_answer().on(Verb::Create).resource("batch", "jobs").times(1));
    let blind = sandbox.faults().install(Fault::refuse(500, None).on(Verb::Get).resource("batch", "jobs"));
    replicas.pass_until("2026-03-01T10:03:02Z").await;
    only.partition(true);
    replicas.pass_until("2026-03-01T10:03:50Z").await;
    assert!(!only.leadership.is_ours());
    sandbox.faults().remove(blind);
    only.partition(false);
    replicas.pass_until("2026-03-01T10:05:30Z").await;
    assert!(only.leadership.is_ours());
    let stands = |due| sandbox.get(jobs(), "default", &job("k", due)).is_some();
    let runs = ["2026-03-01T10:03:00Z", "2026-03-01T10:04:00Z", "2026-03-01T10:05:00Z"];
    assert_eq!(runs.map(stands), [true, false, false]);
    only.stop().await;
}

#[tokio::test(start_paused = true)]
async fn forbid_holds_after_a_failover_for_an_unrecorded_run_that_followed_blocked_ones() {
    let mut replicas = Replicas::new("2026-03-01T10:00:30Z").await;
    replicas.world.create(&cronjob("k", "* * * * *", json!({"concurrencyPolicy": "Forbid"}))).await;
    let (first, second) = two(&mut replicas).await;
    replicas.pass_until("2026-03-01T10:03:04Z").await;
    let sandbox = replicas.world.sandbox.clone();
    second.lag("jobs", Duration::from_secs(60));
    let unrecorded = Fault::refuse(500, None).resource("batch", "cronjobs").subresource(Subresource::Status);
    let unrecorded = sandbox.faults().install(unrecorded);
    replicas.world.finish("default", &job("k", "2026-03-01T10:01:00Z"), "Complete").await;
    replicas.pass_until("2026-03-01T10:03:05Z").await;
    let runs = [job("k", "2026-03-01T10:01:00Z"), job("k", "2026-03-01T10:03:00Z")];
    assert_eq!(replicas.creations(), runs);
    first.kill().await;
    sandbox.faults().remove(unrecorded);
    replicas.pass_until("2026-03-01T10:06:30Z").await;
    assert!(second.leadership.is_ours());
    assert_eq!(replicas.creations(), runs);
    second.stop().await;
}

#[tokio::test(start_paused = true)]
async fn forbid_holds_for_an_unrecorded_run_even_if_the_cronjob_need_not_be_read() {
    let mut replicas = Replicas::new("2026-03-01T10:00:30Z").await;
    replicas.world.create(&cronjob("k", "* * * * *", json!({"concurrencyPolicy": "Forbid"}))).await;
    let (first, second) = two(&mut replicas).await;
    second.lag("jobs", Duration::from_secs(600));
    let sandbox = replicas.world.sandbox.clone();
    let unrecorded = Fault::refuse(500, None).resource("batch", "cronjobs").subresource(Subresource::Status);
    let unrecorded = sandbox.faults().install(unrecorded);
    replicas.pass_until("2026-03-01T10:01:05Z").await;
    first.kill().await;
    sandbox.faults().remove(unrecorded);
    // Nothing steps until the watch of CronJobs has told all that was there at the take-over.
    sandbox.faults().install(Fault::refuse(500, None).on(Verb::Get).resource("batch", "cronjobs"));
    replicas.pass_until("2026-03-01T10:01:30Z").await;
    assert!(second.leadership.is_ours());
    replicas.world.create(&cronjob("other", "@yearly", json!({}))).await;
    replicas.pass_until("2026-03-01T10:04:30Z").await;
    assert!(sandbox.requests().of(Verb::Get, "batch", "cronjobs") > 0);
    assert_eq!(replicas.creations(), [job("k", "2026-03-01T10:01:00Z")]);
    second.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_that_started_in_time_is_neither_missed_nor_overlapped_after_a_late_failover() {
    for (policy, until) in [("Forbid", "2026-03-01T10:02:10Z"), ("Allow", "2026-03-01T10:01:50Z")] {
        let mut replicas = Replicas::new("2026-03-01T10:00:30Z").await;
        let spec = json!({"concurrencyPolicy": policy, "startingDeadlineSeconds": 10});
        replicas.world.create(&cronjob("k", "* * * * *", spec)).await;
        let (first, second) = two(&mut replicas).await;
        replicas.pass_until("2026-03-01T10:00:50Z").await;
        second.lag("cronjobs", Duration::from_secs(90));
        let sandbox = replicas.world.sandbox.clone();
        sandbox.hold_cache(jobs(), Hold { until: Release::Told, lists: true });
        let unrecorded = Fault::refuse(500, None).resource("batch", "cronjobs").subresource(Subresource::Status);
        let unrecorded = sandbox.faults().install(unrecorded);
        replicas.pass_until("2026-03-01T10:01:02Z").await;
        first.kill().await;
        sandbox.faults().remove(unrecorded);
        replicas.pass_until(until).await;
        assert!(second.leadership.is_ours());
        assert_eq!(replicas.creations(), [job("k", "2026-03-01T10:01:00Z")], "{policy}");
        let events = replicas.world.request(http::Method::GET, "/api/v1/events", &json!(null)).await.unwrap();
        assert!(!events.to_string().contains("MissSchedule"), "{policy}: {events:#}");
        second.stop().await;
    }
}

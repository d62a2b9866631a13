//! Runs must start exactly once despite stale caches, a status that cannot be written, a wrong clock, or a crash during
//! a reconcile.

use std::time::Duration;

use chrono::TimeDelta;
use cronjob_controller::sandbox::call::{Subresource, Verb};
use cronjob_controller::sandbox::faults::{Action, Fault, Hold, Release};
use serde_json::{Value, json};

use crate::controller::apis::{APIS, HISTORY};
use crate::controller::world::{World, at, cronjob, cronjobs, jobs, volcano_cronjob, volcano_cronjobs, volcano_jobs};

#[tokio::test(start_paused = true)]
async fn a_cronjob_that_is_deleted_behind_a_stale_cache_starts_its_run_at_most_once() {
    let mut world = World::new("2026-03-01T10:00:30Z");
    world.create(&cronjob("k", "* * * * *", json!({}))).await;
    world.create(&volcano_cronjob("v", "* * * * *", json!({}))).await;
    world.start();
    world.pass(Duration::from_secs(10)).await;
    for resource in [cronjobs(), volcano_cronjobs()] {
        world.sandbox.hold_cache(resource, Hold { until: Release::Told, lists: true });
    }
    world.delete(cronjobs(), "default", "k").await;
    world.delete(volcano_cronjobs(), "default", "v").await;
    world.pass_until("2026-03-01T10:04:30Z").await;
    // The first due instant could not be known to be in vain; then the server had said so.
    assert_eq!((world.created("batch"), world.created("batch.volcano.sh")), (1, 1));
    world.sandbox.heal();
    world.pass(Duration::from_secs(60)).await;
    for counts in world.counts() {
        assert_eq!(counts, Default::default(), "{counts}");
    }
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_that_is_recreated_behind_a_stale_cache_starts_each_run_once() {
    let mut world = World::new("2026-03-01T10:00:30Z");
    world.create(&cronjob("k", "* * * * *", json!({}))).await;
    world.start();
    world.pass(Duration::from_secs(10)).await;
    world.sandbox.hold_cache(cronjobs(), Hold { until: Release::Told, lists: true });
    world.delete(cronjobs(), "default", "k").await;
    world.create(&cronjob("k", "* * * * *", json!({}))).await;
    world.pass_until("2026-03-01T10:03:30Z").await;
    assert!(world.created("batch") <= 3, "{}", world.created("batch"));
    world.sandbox.heal();
    world.pass_until("2026-03-01T10:05:30Z").await;
    let minute = at("2026-03-01T10:05:00Z").timestamp() / 60;
    assert_eq!(world.job_names(jobs(), "k").await.pop(), Some(format!("k-{minute}")));
    world.end().await;
}

/// Whether the answer told of the run, or a look at its name after the answer was lost, or the watch told the next process.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Learned {
    FromAnswer,
    ByName,
    ByWatch,
}

#[tokio::test(start_paused = true)]
async fn a_run_whose_job_vanishes_while_the_status_cannot_be_written_is_not_repeated() {
    for (code, learned) in [
        (403, Learned::FromAnswer),
        (409, Learned::FromAnswer),
        (500, Learned::FromAnswer),
        (500, Learned::ByName),
        (500, Learned::ByWatch),
    ] {
        let mut world = World::new("2026-03-01T09:59:30Z");
        world.create(&cronjob("k", "0 * * * *", json!({"concurrencyPolicy": "Forbid"}))).await;
        world.create(&volcano_cronjob("v", "0 * * * *", json!({"concurrencyPolicy": "Forbid"}))).await;
        let refuse = Fault::refuse(code, None).on(Verb::Patch).subresource(Subresource::Status);
        for group in ["batch", "batch.volcano.sh"] {
            world.sandbox.faults().install(refuse.clone().resource(group, "cronjobs"));
            if learned == Learned::ByName {
                world.sandbox.faults().install(Fault::lost_answer().on(Verb::Create).resource(group, "jobs").times(1));
            }
        }
        world.start();
        if learned == Learned::ByWatch {
            world.pass(Duration::from_secs(45)).await;
            world.kill().await;
            world.start();
        }
        for _minute in 0..10 {
            world.pass(Duration::from_secs(60)).await;
            for name in world.job_names(jobs(), "k").await {
                world.delete(jobs(), "default", &name).await;
            }
            for name in world.job_names(volcano_jobs(), "v").await {
                world.delete(volcano_jobs(), "default", &name).await;
            }
        }
        assert_eq!((world.created("batch"), world.created("batch.volcano.sh")), (1, 1), "{code} {learned:?}");
        world.sandbox.heal();
        world.pass(Duration::from_secs(60)).await;
        assert_eq!(world.status(cronjobs(), "default", "k")["lastScheduleTime"], "2026-03-01T10:00:00Z");
        assert_eq!(world.status(volcano_cronjobs(), "default", "v")["lastScheduleTime"], "2026-03-01T10:00:00Z");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_whose_job_is_created_and_deleted_while_every_reconcile_fails_is_not_repeated() {
    let mut world = World::new("2026-03-01T09:59:30Z");
    world.create(&cronjob("k", "0 * * * *", json!({}))).await;
    world.create(&volcano_cronjob("v", "0 * * * *", json!({}))).await;
    for group in ["batch", "batch.volcano.sh"] {
        // The answer that would tell of the Job is lost, and the server does not say whether the status knows it.
        world.sandbox.faults().install(Fault::lost_answer().on(Verb::Create).resource(group, "jobs").times(1));
        world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Get).resource(group, "cronjobs"));
    }
    world.start();
    world.pass_until("2026-03-01T10:00:30Z").await;
    for (resource, owner) in [(jobs(), "k"), (volcano_jobs(), "v")] {
        for name in world.job_names(resource, owner).await {
            world.delete(resource, "default", &name).await;
        }
    }
    world.pass(Duration::from_secs(1)).await;
    world.sandbox.heal();
    world.pass(Duration::from_secs(600)).await;
    assert_eq!((world.created("batch"), world.created("batch.volcano.sh")), (1, 1));
    assert_eq!(world.status(cronjobs(), "default", "k")["lastScheduleTime"], "2026-03-01T10:00:00Z");
    assert_eq!(world.status(volcano_cronjobs(), "default", "v")["lastScheduleTime"], "2026-03-01T10:00:00Z");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_status_write_that_conflicts_is_not_retried_with_the_same_version() {
    let mut world = World::new("2026-03-01T09:59:30Z");
    world.create(&cronjob("k", "* * * * *", json!({}))).await;
    world.create(&volcano_cronjob("v", "* * * * *", json!({}))).await;
    world.start();
    world.pass_until("2026-03-01T10:10:30Z").await;
    for resource in [cronjobs(), volcano_cronjobs()] {
        world.sandbox.hold_cache(resource, Hold { until: Release::Told, lists: true });
    }
    let label = json!({"metadata": {"labels": {"touched": "yes"}}});
    world.patch(cronjobs(), "default", "k", &label).await;
    world.patch(volcano_cronjobs(), "default", "v", &label).await;
    let asked = |world: &World| {
        world
            .sandbox
            .requests()
            .sum(|key| matches!(key.verb, Verb::Get | Verb::Patch) && matches!(key.resource, "jobs" | "cronjobs"))
    };
    let before = asked(&world);
    for (resource, owner) in [(jobs(), "k"), (volcano_jobs(), "v")] {
        for name in world.job_names(resource, owner).await {
            world.delete(resource, "default", &name).await;
        }
    }
    world.pass(Duration::from_secs(20)).await;
    // Of each API: a question for each of ten entries at most and a refused write, twice because news came meanwhile; the copy is
    // read; the questions again, and the write.
    assert!(asked(&world) - before <= 70, "{}", asked(&world) - before);
    for (resource, name) in [(cronjobs(), "k"), (volcano_cronjobs(), "v")] {
        assert!(world.status(resource, "default", name).get("active").is_none());
    }
    world.sandbox.heal();
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_under_a_wrong_clock_blocks_no_run_once_the_clock_is_right() {
    let mut world = World::new("2026-03-01T10:00:30Z");
    world.create(&cronjob("k", "0 0 1 1 *", json!({}))).await;
    world.start();
    world.pass(Duration::from_secs(5)).await;
    world.clock.step(TimeDelta::hours(2));
    world.pass(Duration::from_secs(5)).await;
    world.patch(cronjobs(), "default", "k", &json!({"spec": {"schedule": "*/10 * * * *"}})).await;
    world.pass(Duration::from_secs(5)).await;
    world.clock.step(TimeDelta::hours(-2));
    world.pass_until("2026-03-01T11:59:00Z").await;
    assert_eq!(world.job_names(jobs(), "k").await.len(), 11);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_watch_that_falls_silent_blocks_forbid_for_two_minutes_at_most() {
    let mut world = World::new("2026-03-01T10:00:30Z");
    let mut object = cronjob("k", "* * * * *", json!({"concurrencyPolicy": "Forbid"}));
    object["spec"]["jobTemplate"]["metadata"] =
        json!({"annotations": {"sandbox.cronjob-controller.dev/duration": "10s"}});
    world.create(&object).await;
    world.run_jobs();
    world.start();
    world.pass_until("2026-03-01T10:02:30Z").await;
    world.sandbox.faults().install(Fault::new(Action::StallWatch).resource("batch", "jobs"));
    world.pass_until("2026-03-01T10:17:30Z").await;
    world.sandbox.heal();
    world.pass_until("2026-03-01T10:30:30Z").await;
    let last = at("2026-03-01T10:30:00Z").timestamp() / 60;
    let history = world.job_names(jobs(), "k").await;
    let newest: Vec<_> = (last - 2..=last).map(|minute| format!("k-{minute}")).collect();
    assert_eq!(history[history.len() - 3..], newest, "back to every minute");
    let healed = at("2026-03-01T10:17:30Z");
    let first_after = world.said("k").into_iter().find(|said| said.reason == "SuccessfulCreate" && said.at > healed);
    let waited = first_after.unwrap().at - healed;
    assert!(waited <= TimeDelta::minutes(2), "{waited}");
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_long_history_does_not_delay_a_due_run() {
    let mut world = World::new("2026-03-01T10:00:30Z");
    world.create(&cronjob("k", "* * * * *", json!({"successfulJobsHistoryLimit": 500}))).await;
    world.start();
    for _ in 0..200 {
        world.pass(Duration::from_secs(60)).await;
        let name = world.job_names(jobs(), "k").await.pop().unwrap();
        world.finish("default", &name, "Complete").await;
    }
    let slow = Fault::new(Action::DelayAnswer(Duration::from_secs(1))).on(Verb::Delete).resource("batch", "jobs");
    world.sandbox.faults().install(slow);
    let limits = json!({"spec": {"successfulJobsHistoryLimit": 2, "startingDeadlineSeconds": 59}});
    world.patch(cronjobs(), "default", "k", &limits).await;
    let before = world.created("batch");
    world.pass(Duration::from_secs(600)).await;
    assert_eq!(world.created("batch") - before, 10, "one a minute");
    assert_eq!(world.times_said("k", "MissSchedule"), 0);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_killed_controller_sends_no_more_requests() {
    let mut world = World::new("2026-03-01T10:00:30Z");
    world.create(&cronjob("k", "* * * * *", json!({}))).await;
    world.start();
    world.pass(Duration::from_secs(5)).await;
    world.kill().await;
    world.pass(Duration::from_secs(300)).await;
    assert_eq!(world.created("batch"), 0);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_created_and_deleted_while_the_watch_is_silent_does_not_stay_active() {
    let mut world = World::new("2026-03-01T09:59:50Z");
    world.create(&cronjob("k", "0 * * * *", json!({}))).await;
    world.create(&volcano_cronjob("v", "0 * * * *", json!({}))).await;
    world.start();
    world.pass(Duration::from_secs(5)).await;
    for group in ["batch", "batch.volcano.sh"] {
        world.sandbox.faults().install(Fault::new(Action::StallWatch).resource(group, "jobs"));
    }
    world.pass(Duration::from_secs(10)).await;
    for (resource, owner) in [(jobs(), "k"), (volcano_jobs(), "v")] {
        for name in world.job_names(resource, owner).await {
            world.delete(resource, "default", &name).await;
        }
    }
    world.sandbox.heal();
    world.pass(Duration::from_secs(180)).await;
    for (resource, name) in [(cronjobs(), "k"), (volcano_cronjobs(), "v")] {
        let status = world.status(resource, "default", name);
        assert_eq!(status["lastScheduleTime"], "2026-03-01T10:00:00Z");
        assert!(status.get("active").is_none(), "{status}");
    }
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_created_and_deleted_before_a_relist_does_not_stay_active() {
    let mut world = World::new("2026-03-01T09:59:50Z");
    world.create(&cronjob("k", "0 * * * *", json!({}))).await;
    world.create(&volcano_cronjob("v", "0 * * * *", json!({}))).await;
    world.start();
    world.pass(Duration::from_secs(5)).await;
    for group in ["batch", "batch.volcano.sh"] {
        world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Watch).resource(group, "jobs"));
    }
    world.sandbox.cut_watches();
    world.pass(Duration::from_secs(10)).await;
    for (resource, owner) in [(jobs(), "k"), (volcano_jobs(), "v")] {
        for name in world.job_names(resource, owner).await {
            world.delete(resource, "default", &name).await;
        }
    }
    // The watch cannot go on where it was, so that no event tells of the Job, and the list does not have it either.
    world.sandbox.compact(u64::MAX);
    world.sandbox.heal();
    world.pass(Duration::from_secs(180)).await;
    for (resource, name) in [(cronjobs(), "k"), (volcano_cronjobs(), "v")] {
        let status = world.status(resource, "default", name);
        assert_eq!(status["lastScheduleTime"], "2026-03-01T10:00:00Z");
        assert!(status.get("active").is_none(), "{status}");
    }
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_succeeds_and_is_deleted_before_a_relist_is_not_reported_as_unfinished() {
    let mut world = World::new("2026-03-01T09:59:50Z");
    let mut every_time = cronjob("k", "0 * * * *", json!({}));
    every_time["metadata"]["annotations"]["cronjob-controller.dev/missed-runs"] = json!("all");
    world.create(&every_time).await;
    // A finalizer would keep the Job.
    world.denies_reviews = true;
    world.start();
    world.pass_until("2026-03-01T10:00:30Z").await;
    let name = &world.job_names(jobs(), "k").await.remove(0);
    world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::List).on(Verb::Watch).resource("batch", "jobs"));
    world.sandbox.cut_watches();
    world.pass(Duration::from_secs(10)).await;
    world.finish("default", name, "Complete").await;
    world.delete(jobs(), "default", name).await;
    world.sandbox.compact(u64::MAX);
    world.sandbox.heal();
    world.pass(Duration::from_secs(180)).await;

    let stored = world.list(cronjobs()).await.remove(0);
    let history: Value = serde_json::from_str(stored["metadata"]["annotations"][HISTORY].as_str().unwrap()).unwrap();
    assert_eq!(history["runs"][0]["result"], "unknown", "{history}");
    assert!(history["runs"][0].get("deleted").is_none(), "{history}");
    assert_eq!(history["outstanding"]["times"][0][0], "2026-03-01T10:00:00Z", "{history}");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn nothing_starts_before_the_jobs_are_listed() {
    let mut world = World::new("2026-03-01T09:59:30Z");
    world.create(&volcano_cronjob("v", "* * * * *", json!({"concurrencyPolicy": "Forbid"}))).await;
    world.start();
    world.pass_until("2026-03-01T10:00:30Z").await;
    assert_eq!(world.created("batch.volcano.sh"), 1);
    // Nobody ends that Job. The next process gets its CronJobs at once and its Jobs late: an active Job that the cache does not
    // show must not pass for one that is gone.
    world.kill().await;
    let late = Fault::new(Action::Delay(Duration::from_secs(600)));
    world.sandbox.faults().install(late.on(Verb::List).on(Verb::Watch).resource("batch.volcano.sh", "jobs"));
    world.start();
    world.pass_until("2026-03-01T10:03:30Z").await;
    assert_eq!(world.created("batch.volcano.sh"), 1);
    world.sandbox.heal();
    world.pass_until("2026-03-01T10:20:30Z").await;
    assert_eq!(world.created("batch.volcano.sh"), 1);
    assert_eq!(world.status(volcano_cronjobs(), "default", "v")["active"].as_array().map(Vec::len), Some(1));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn read_job_counts() {
    // The Job succeeds before the GET, or between the GET and the DELETE.
    for (ends_at, is_read) in [("2026-03-01T10:00:30Z", true), ("2026-03-01T10:01:02Z", false)] {
        let mut world = World::new("2026-03-01T09:59:30Z");
        let mut manifest = cronjob("c", "0,1 10 * * *", json!({"concurrencyPolicy": "Replace"}));
        manifest["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = 600.into();
        world.create(&manifest).await;
        world.start();
        world.pass_until("2026-03-01T10:00:10Z").await;
        world.sandbox.hold_cache(jobs(), Hold { until: Release::Told, lists: true });
        world.sandbox.faults().install(Fault::new(Action::Delay(Duration::from_secs(5))).on(Verb::Delete));
        world.pass_until(ends_at).await;
        let first = world.job_names(jobs(), "c").await.remove(0);
        world.finish("default", &first, "Complete").await;
        world.pass_until("2026-03-01T10:01:20Z").await;
        world.sandbox.heal();
        world.pass_until("2026-03-01T10:02:00Z").await;
        assert_eq!(world.status(cronjobs(), "default", "c")["lastSuccessfulTime"], ends_at);
        let job = world.sandbox.get(jobs(), "default", &first).unwrap_or_default();
        assert!(job["metadata"]["finalizers"][0].is_null(), "{job}");
        assert!(!is_read || APIS[0].outcomes(&world)[0] == "10:00 succeeded");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_json_404_for_the_whole_api_ends_no_run() {
    let mut world = World::new("2026-03-01T09:59:30Z");
    world.create(&cronjob("k", "* * * * *", json!({"concurrencyPolicy": "Replace"}))).await;
    world.start();
    world.pass_until("2026-03-01T10:00:30Z").await;
    let unknown_path = Action::Refuse(cronjob_controller::sandbox::status::Refusal::no_such_path());
    world.sandbox.faults().install(Fault::new(unknown_path).on(Verb::Get).resource("batch", "jobs"));
    world.pass_until("2026-03-01T10:01:30Z").await;
    assert_eq!(world.created("batch"), 1, "the active Job was taken for deleted");
    world.end().await;
}

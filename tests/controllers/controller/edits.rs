//! Edits of the schedule: times before the edit, intervals that drift, and a schedule that becomes more frequent.

use std::time::Duration;

use chrono::TimeDelta;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Fault, Hold, Release};
use serde_json::json;

use crate::controller::replicas::Replicas;
use crate::controller::world::{
    World, cronjob, cronjobs, jobs, run_of, volcano_cronjob, volcano_cronjobs, volcano_jobs,
};

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_schedule_edited_to_a_time_that_has_passed_waits_for_its_next_one() {
    // From, to, last run, the moment of the edit, the next run.
    let daily = ("33 16 * * *", "34 16 * * *", "2026-03-04T16:33:00Z", "2026-03-04T16:34:08Z", "2026-03-05T16:34:00Z");
    let weekly = ("30 11 * * 5", "0 11 * * 5", "2026-02-27T11:30:00Z", "2026-03-05T23:49:00Z", "2026-03-06T11:00:00Z");
    for (from, to, last, edit, next) in [daily, weekly] {
        let mut world = World::new("2026-02-27T11:00:30Z");
        world.create(&cronjob("k", from, json!({}))).await;
        world.create(&volcano_cronjob("v", from, json!({}))).await;
        world.pass_until(last).await;
        world.record(cronjobs(), "k", last).await;
        world.record(volcano_cronjobs(), "v", last).await;
        world.start();
        world.pass_until(edit).await;
        assert_eq!((world.created("batch"), world.created("batch.volcano.sh")), (0, 0));
        let edits = [json!({"spec": {"schedule": to}}), json!({"metadata": {"labels": {"looked": "again"}}})];
        for edit in &edits {
            world.patch(cronjobs(), "default", "k", edit).await;
            world.patch(volcano_cronjobs(), "default", "v", edit).await;
            world.pass(Duration::from_secs(5)).await;
        }
        assert_eq!((world.created("batch"), world.created("batch.volcano.sh")), (0, 0), "at the edit to {to}");
        world.pass_until(next).await;
        assert_eq!((world.created("batch"), world.created("batch.volcano.sh")), (0, 0), "before {next}");
        world.pass(Duration::from_secs(1)).await;
        assert_eq!(world.job_names(jobs(), "k").await, [run_of("k", next)]);
        assert_eq!(world.job_names(volcano_jobs(), "v").await, [run_of("v", next)]);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_interval_keeps_its_phase_through_restarts_and_edits() {
    let mut world = World::new("2026-03-01T00:00:00Z");
    world.create(&cronjob("k", "@every 6h", json!({}))).await;
    world.create(&volcano_cronjob("v", "@every 6h", json!({}))).await;
    world.start();
    for hour in 5..=19 {
        world.pass_until(&format!("2026-03-01T{hour:02}:00:30Z")).await;
        if hour % 2 == 0 {
            world.kill().await;
        } else {
            world.stop().await;
        }
        world.start();
        world.pass(Duration::from_secs(600)).await;
        let edit = json!({"spec": {"failedJobsHistoryLimit": hour}});
        world.patch(cronjobs(), "default", "k", &edit).await;
        world.patch(volcano_cronjobs(), "default", "v", &edit).await;
    }
    for (resource, jobs, name) in [(cronjobs(), jobs(), "k"), (volcano_cronjobs(), volcano_jobs(), "v")] {
        let due = ["06", "12", "18"].map(|hour| run_of(name, &format!("2026-03-01T{hour}:00:00Z")));
        assert_eq!(world.job_names(jobs, name).await, due);
        assert_eq!(world.status(resource, "default", name)["lastScheduleTime"], "2026-03-01T18:00:00Z");
    }
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_schedule_made_a_thousand_times_denser_begins_at_its_next_minute_and_catches_up_nothing() {
    let mut world = World::new("2026-02-20T12:00:30Z");
    world.create(&cronjob("k", "0 0 1 * *", json!({}))).await;
    world.create(&volcano_cronjob("v", "0 0 1 * *", json!({}))).await;
    world.start();
    world.pass_until("2026-03-20T12:34:20Z").await;
    let edit = json!({"spec": {"schedule": "* * * * *"}});
    world.patch(cronjobs(), "default", "k", &edit).await;
    world.patch(volcano_cronjobs(), "default", "v", &edit).await;
    world.pass_until("2026-03-20T12:36:30Z").await;
    for (jobs, name) in [(jobs(), "k"), (volcano_jobs(), "v")] {
        let due = ["2026-03-01T00:00:00Z", "2026-03-20T12:35:00Z", "2026-03-20T12:36:00Z"];
        assert_eq!(world.job_names(jobs, name).await, due.map(|due| run_of(name, due)));
        let reasons: Vec<_> = world.said(name).iter().map(|said| said.reason).collect();
        assert_eq!(reasons, ["SuccessfulCreate"; 3]);
    }
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_starts_no_earlier_run_although_the_clock_was_ahead_at_the_previous_edit() {
    let mut world = World::new("2026-03-01T12:00:30Z");
    world.create(&cronjob("k", "0 5 * * *", json!({}))).await;
    world.start();
    let edit = async |world: &World, schedule: &str| {
        world.patch(cronjobs(), "default", "k", &json!({"spec": {"schedule": schedule}})).await;
        world.pass(Duration::from_secs(10)).await;
    };
    world.clock.step(TimeDelta::hours(2));
    edit(&world, "0 6 * * *").await;
    world.clock.step(TimeDelta::hours(-2));
    world.pass_until("2026-03-01T12:30:30Z").await;
    edit(&world, "15 12 * * *").await;
    world.patch(cronjobs(), "default", "k", &json!({"metadata": {"labels": {"looked": "again"}}})).await;
    world.pass(Duration::from_secs(10)).await;
    assert!(world.job_names(jobs(), "k").await.is_empty());
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_that_a_read_shows_before_the_watch_does_starts_nothing_from_before_it() {
    let mut world = World::new("2026-03-01T11:00:30Z");
    world.create(&cronjob("k", "10 11 * * *", json!({}))).await;
    world.start();
    world.pass_until("2026-03-01T11:40:00Z").await;
    assert_eq!(world.created("batch"), 1);
    world.sandbox.hold_cache(cronjobs(), Hold { until: Release::Told, lists: true });
    world.patch(cronjobs(), "default", "k", &json!({"spec": {"schedule": "30 11 * * *"}})).await;
    // The status that this brings is refused, as based on an old version, and the CronJob is read.
    world.finish("default", &run_of("k", "2026-03-01T11:10:00Z"), "Complete").await;
    world.pass(Duration::from_secs(60)).await;
    assert_eq!(world.status(cronjobs(), "default", "k").get("active"), None, "the read was gone by");
    assert_eq!(world.created("batch"), 1);
    world.sandbox.heal();
    world.pass_until("2026-03-02T11:29:59Z").await;
    assert_eq!(world.created("batch"), 1);
    world.pass(Duration::from_secs(2)).await;
    assert_eq!(world.created("batch"), 2);
    world.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn an_edit_that_a_new_leader_reads_before_its_watch_shows_it_starts_nothing_from_before_it() {
    let mut replicas = Replicas::new("2026-03-01T11:00:30Z").await;
    replicas.world.create(&cronjob("k", "0 12 * * *", json!({}))).await;
    let first = replicas.start();
    replicas.settle().await;
    let second = replicas.start();
    replicas.pass_until("2026-03-01T11:59:50Z").await;
    first.kill().await;
    replicas.world.sandbox.hold_cache(cronjobs(), Hold { until: Release::Told, lists: true });
    replicas.world.patch(cronjobs(), "default", "k", &json!({"spec": {"schedule": "30 11 * * *"}})).await;
    replicas.pass_until("2026-03-01T12:05:00Z").await;
    assert!(second.leadership.is_ours());
    assert_eq!(replicas.creations(), [""; 0]);
    replicas.world.sandbox.heal();
    replicas.pass_until("2026-03-02T11:30:01Z").await;
    assert_eq!(replicas.creations(), [run_of("k", "2026-03-02T11:30:00Z")]);
    second.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_that_an_edit_breaks_is_counted_at_once_and_runs_at_the_first_time_after_its_repair() {
    let broken = [("schedule", json!("* * * *")), ("timeZone", json!("Mars/Olympus"))];
    for (field, value) in broken {
        let mut world = World::new("2026-03-01T10:00:30Z");
        world.create(&cronjob("k", "0 22 * * *", json!({}))).await;
        world.start();
        world.pass(Duration::from_secs(5)).await;
        let mut object = world.sandbox.get(cronjobs(), "default", "k").unwrap();
        object["spec"][field] = value;
        assert!(world.sandbox.store_unvalidated(cronjobs(), &object));
        world.pass(Duration::from_secs(1)).await;
        let mended = json!({"spec": {"schedule": "1 10 * * *", "timeZone": "Etc/UTC"}});
        let reason = if field == "schedule" { "schedule" } else { "time_zone" };
        let invalid = format!(r#"cron_invalid{{controller="kubernetes-cronjob",reason="{reason}"}}"#);
        assert_eq!(world.metric(&invalid), 1.0, "{field}");
        world.patch(cronjobs(), "default", "k", &mended).await;
        world.pass(Duration::from_secs(1)).await;
        assert_eq!(world.metric(&invalid), 0.0, "{field}");
        world.pass_until("2026-03-01T10:01:01Z").await;
        assert_eq!(world.created("batch"), 1, "{field}");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_invalid_cronjob_stays_counted_while_its_reconciles_fail_earlier() {
    let mut world = World::new("2026-03-01T10:00:30Z");
    world.create(&cronjob("k", "0 22 * * *", json!({}))).await;
    let mut broken = world.sandbox.get(cronjobs(), "default", "k").unwrap();
    broken["spec"]["schedule"] = "* * * *".into();
    assert!(world.sandbox.store_unvalidated(cronjobs(), &broken));
    world.start();
    world.pass(Duration::from_secs(5)).await;
    // A Job made by hand, for which the CronJob is to be read.
    let stored = world.sandbox.get(cronjobs(), "default", "k").unwrap();
    world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Get).resource("batch", "cronjobs"));
    let owner = json!([{"apiVersion": "batch/v1", "kind": "CronJob", "name": "k", "controller": true,
        "uid": stored["metadata"]["uid"]}]);
    let metadata = json!({"namespace": "default", "name": "by-hand", "ownerReferences": owner});
    let spec = &stored["spec"]["jobTemplate"]["spec"];
    world.create(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})).await;
    world.pass(Duration::from_secs(5)).await;
    assert_eq!(world.metric(r#"cron_invalid{controller="kubernetes-cronjob",reason="schedule"}"#), 1.0);
    world.end().await;
}

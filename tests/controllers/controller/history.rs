//! The run history, the finalizer for short TTLs, and what is reported about each run.

use std::time::Duration;

use cronjob_controller::controllers::MetricsSelection;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::{Value, json};

use crate::controller::apis::{APIS, HISTORY, today};
use crate::controller::replicas::Replicas;
use crate::controller::world::{World, at, cronjob, cronjobs, jobs, run_of};

fn world() -> World {
    let world = World::new(&today("07:59:30"));
    world.run_jobs();
    world
}

#[tokio::test(start_paused = true)]
async fn run_history() {
    for api in APIS {
        let mut world = world();
        world.create(&api.cronjob("* * * * *", "20s", json!({"successfulJobsHistoryLimit": 0}))).await;
        api.set_job_outcome(&world, "fail").await;
        world.start();
        world.pass_until(&today("08:01:50")).await;
        assert_eq!(api.outcomes(&world), ["08:00 failed", "08:01 failed"]);
        assert_eq!(api.gauge(&world, "cron_consecutive_failures"), 2.0);
        api.set_job_outcome(&world, "complete").await;
        world.kill().await;
        world.start();
        world.sandbox.requests().reset();
        world.pass_until(&today("08:13:50")).await;
        let expected: Vec<_> = (4..14).map(|minute| format!("08:{minute:02} succeeded")).collect();
        assert_eq!(api.outcomes(&world), expected);
        let history = api.history(&world);
        assert_eq!(
            (&history["lastFailure"]["at"], &history["next"]),
            (&json!(today("08:01:00")), &json!(today("08:14:00")))
        );
        assert!(
            (20..25).contains(&history["runs"][9]["duration"].as_i64().unwrap()) && history["runs"][9]["delay"] == 0
        );
        assert!(history.to_string().len() - history["days"].to_string().len() <= 1320, "{history}");
        let patches = world.sandbox.requests().sum(|key| key.verb == Verb::Patch && key.resource == "cronjobs");
        assert_eq!(patches, 12 * if api.group == "batch" { 2 } else { 3 });
        assert_eq!((api.counted(&world, "succeeded", ""), api.counted(&world, "failed", "")), (12.0, 0.0));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn skips_reported() {
    for api in APIS {
        let mut world = world();
        world.create(&api.cronjob("* * * * *", "210s", json!({"concurrencyPolicy": "Forbid"}))).await;
        world.start();
        world.pass_until(&today("08:03:10")).await;
        let blocking = run_of("c", &today("08:00:00"));
        assert_eq!(api.outcomes(&world), ["08:01-08:02 x2 Forbid"]);
        assert_eq!(api.history(&world)["runs"][0]["job"], blocking);
        let warnings: Vec<_> = world.said("c").into_iter().filter(|said| said.reason == "RunSkipped").collect();
        assert_eq!(warnings.len(), 2);
        assert!(warnings[0].message.contains(&today("08:01:00")) && warnings[0].message.contains(&blocking));
        let since = format!(r#"cron_blocked_since_timestamp_seconds{{{},reason="Forbid"}}"#, api.labels());
        assert_eq!(world.metric(&since), at(&today("08:01:00")).timestamp() as f64);
        world.pass_until(&today("08:03:50")).await;
        assert_eq!(
            (world.created(api.group), api.counted(&world, "skipped", "Forbid")),
            (2, 2.0),
            "08:03 was only late"
        );
        assert!(!world.metrics().contains(&since));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_blocked_run_is_reported_at_its_deadline_and_corrected_if_it_starts_after_all() {
    for api in APIS {
        let mut world = world();
        let spec = json!({"concurrencyPolicy": "Forbid", "startingDeadlineSeconds": 60});
        world.create(&api.cronjob("0 * * * *", "130m", spec)).await;
        world.start();
        world.pass_until(&today("09:01:01")).await;
        assert_eq!((api.outcomes(&world), world.times_said("c", "RunSkipped")), (vec!["09:00 Forbid".into()], 1));
        world.pass_until(&today("10:20:00")).await;
        api.edit(&world, json!({"startingDeadlineSeconds": 3000})).await;
        assert_eq!(api.outcomes(&world), ["09:00 Forbid", "08:00 succeeded"]);
        assert_eq!(world.created(api.group), 2);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn suspensions_outages_and_rejections_are_one_range_each() {
    for api in APIS {
        let mut world = world();
        world.create(&api.cronjob("0 * * * *", "99h", json!({"suspend": true, "concurrencyPolicy": "Replace"}))).await;
        world.start();
        world.pass_until(&today("11:30:00")).await;
        world.kill().await;
        world.start();
        api.edit(&world, json!({"suspend": false})).await;
        world.kill().await;
        world.pass_until(&today("14:30:00")).await;
        world.sandbox.faults().install(Fault::refuse(403, None).on(Verb::Create).resource(api.group, "jobs"));
        world.start();
        world.pass_until(&today("16:30:00")).await;
        let expected =
            ["08:00-10:00 x3 Suspended", "12:00-13:00 x2 Superseded", "11:00 replaced", "14:00-15:00 x2 CreateFailed"];
        assert_eq!(api.outcomes(&world), expected);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_cutoff_survives_a_restart() {
    for api in APIS {
        let mut world = world();
        world.create(&api.cronjob("0 8 * * *", "99h", json!({"concurrencyPolicy": "Replace"}))).await;
        world.start();
        world.pass_until(&today("09:00:00")).await;
        api.edit(&world, json!({"schedule": "30 8 * * *"})).await;
        world.kill().await;
        world.start();
        world.pass_until("2026-03-02T08:29:59Z").await;
        assert_eq!(world.created(api.group), 1);
        world.pass(Duration::from_secs(2)).await;
        assert_eq!((world.created(api.group), api.outcomes(&world)), (2, vec!["08:00 replaced".into()]));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn edit_keeps_pending() {
    for api in APIS {
        for (schedule, is_kept) in [("0 8,9,14 * * *", true), ("0,5 9 * * *", true), ("5 9 * * *", false)] {
            let mut world = world();
            world.create(&api.cronjob("0 8,9 * * *", "90m", json!({"concurrencyPolicy": "Forbid"}))).await;
            world.start();
            world.pass_until(&today("09:10:00")).await;
            api.edit(&world, json!({"schedule": schedule})).await;
            world.kill().await;
            world.start();
            world.pass_until(&today("12:00:00")).await;
            let expected = if is_kept {
                ["08:00 succeeded", "09:00 succeeded"]
            } else {
                ["09:00 ScheduleChanged", "08:00 succeeded"]
            };
            assert_eq!(api.outcomes(&world), expected, "{schedule}");
            assert_eq!(world.times_said("c", "RunSkipped"), usize::from(!is_kept));
            world.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn disowned_job_ends() {
    for api in APIS {
        let mut world = world();
        world.create(&api.cronjob("* * * * *", "90s", json!({"concurrencyPolicy": "Forbid"}))).await;
        world.start();
        world.pass_until(&today("08:00:10")).await;
        let disown = json!({"metadata": {"ownerReferences": null}});
        world.patch(api.jobs(), "default", &run_of("c", &today("08:00:00")), &disown).await;
        world.pass_until(&today("08:01:20")).await;
        assert_eq!(world.created(api.group), 1);
        world.pass_until(&today("08:01:40")).await;
        assert_eq!((world.created(api.group), api.outcomes(&world)), (2, vec!["08:00 succeeded".into()]));
        world.end().await;
    }
}

fn with_ttl_zero(mut cronjob: Value) -> Value {
    cronjob["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = json!(0);
    cronjob
}

#[tokio::test(start_paused = true)]
async fn short_ttl_held() {
    for (api, is_orphaned) in APIS.into_iter().flat_map(|api| [(api, false), (api, true)]) {
        let mut world = world();
        world.create(&with_ttl_zero(api.cronjob("0 * * * *", "10s", json!({})))).await;
        world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Patch).resource(api.group, "cronjobs"));
        world.start();
        world.pass_until(&today("08:00:05")).await;
        world.kill().await;
        world.sandbox.heal();
        if is_orphaned {
            world.delete(api.cronjobs(), "default", "c").await;
        }
        world.pass_until(&today("08:10:00")).await;
        assert!(world.list(api.jobs()).await[0]["metadata"]["deletionTimestamp"].is_string());
        world.start();
        world.pass_until(&today("08:11:00")).await;
        assert_eq!((world.created(api.group), world.list(api.jobs()).await.len()), (1, 0));
        if !is_orphaned {
            assert_eq!(api.outcomes(&world), ["08:00 succeeded"]);
            assert!(world.status(api.cronjobs(), "default", "c")["lastSuccessfulTime"].is_string());
        }
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_deleted_job_that_keeps_its_finalizer_is_deleted_in_the_foreground_once() {
    for api in APIS {
        let mut world = world();
        world.create(&with_ttl_zero(api.cronjob("0 * * * *", "99h", json!({})))).await;
        world.start();
        world.pass_until(&today("08:00:10")).await;
        world.sandbox.faults().install(Fault::refuse(403, None).on(Verb::Patch).resource(api.group, "jobs"));
        world.delete(api.jobs(), "default", &run_of("c", &today("08:00:00"))).await;
        world.sandbox.requests().reset();
        world.pass_until(&today("08:30:00")).await;
        let deletions = world.sandbox.requests().sum(|key| key.verb == Verb::Delete && key.resource == "jobs");
        assert_eq!((deletions, world.times_said("c", "FailedRemoveFinalizer")), (1, 1));
        world.sandbox.heal();
        world.pass_until(&today("08:59:00")).await;
        assert_eq!(world.list(api.jobs()).await.len(), 0);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn deleted_job_counts() {
    for api in APIS {
        let mut world = world();
        world.denies_reviews = true;
        world.create(&with_ttl_zero(api.cronjob("0 * * * *", "5s", json!({})))).await;
        // The Job finishes and is deleted while the first reconcile still waits for its response.
        let slow = Fault::new(Action::DelayAnswer(Duration::from_secs(20)));
        world.sandbox.faults().install(slow.on(Verb::Patch).resource(api.group, "cronjobs"));
        world.start();
        world.pass_until(&today("08:00:19")).await;
        assert_eq!(world.list(api.jobs()).await.len(), 0, "no finalizer without the permission");
        world.pass_until(&today("08:02:00")).await;
        assert!(world.status(api.cronjobs(), "default", "c")["lastSuccessfulTime"].is_string());
        assert_eq!((api.counted(&world, "succeeded", ""), world.times_said("c", "SawCompletedJob")), (1.0, 1));
        assert_eq!(api.history(&world).is_null(), api.group != "batch");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn without_the_finalizer_a_run_is_recorded_before_the_rest_of_the_burst_starts() {
    let mut world = World::new(&today("07:59:30"));
    world.denies_reviews = true;
    for number in 0..2000 {
        world.create(&with_ttl_zero(cronjob(&format!("c{number}"), "0 * * * *", json!({})))).await;
    }
    for verb in [Verb::Create, Verb::Patch] {
        world.sandbox.faults().install(Fault::new(Action::Delay(Duration::from_millis(50))).on(verb));
    }
    world.start();
    world.pass_until(&today("08:00:02")).await;
    world.kill().await;
    let recorded = world.list(cronjobs()).await.iter().filter(|it| it["status"]["active"].is_array()).count();
    let started = world.list(jobs()).await.len();
    assert!(started > 400 && started - recorded <= 26, "{recorded} of {started}");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn no_record_blocks_or_repeats_a_run() {
    let claim =
        json!([{"at": today("08:00:00"), "to": "2030-01-01T00:00:00Z", "result": "skipped", "reason": "Forbid"}]);
    for (api, case) in
        APIS.into_iter().flat_map(|api| ["corrupt", "copied", "false", "newer", "off"].map(|case| (api, case)))
    {
        let mut world = world();
        let created = world.try_create(&api.cronjob("* * * * *", "5s", json!({}))).await.unwrap();
        let record = match case {
            "copied" => json!({"v": 1, "uid": "other", "runs": claim}),
            "false" => json!({"v": 1, "uid": created["metadata"]["uid"], "runs": claim}),
            "newer" => json!({"v": 2, "uid": created["metadata"]["uid"]}),
            _ => json!("text"),
        };
        api.annotate(&world, json!({HISTORY: record.to_string()})).await;
        world.options.history = case != "off";
        world.start();
        world.pass_until(&today("08:01:30")).await;
        assert_eq!((world.created(api.group), api.counted(&world, "succeeded", "")), (2, 2.0), "{case}");
        match case {
            "newer" | "off" => assert_eq!(api.history(&world), record),
            _ => assert_eq!(api.outcomes(&world), ["08:00 succeeded", "08:01 succeeded"], "{case}"),
        }
        assert_eq!(world.times_said("c", "HistoryReset"), usize::from(case == "corrupt"));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_status_is_written_when_the_annotations_are_full() {
    for api in APIS {
        let mut world = world();
        world.create(&api.cronjob("* * * * *", "5s", json!({}))).await;
        api.annotate(&world, json!({"large": "x".repeat(256 * 1024 - 20)})).await;
        world.start();
        world.pass_until(&today("08:02:30")).await;
        assert_eq!(world.status(api.cronjobs(), "default", "c")["lastScheduleTime"], today("08:02:00"));
        assert_eq!(world.times_said("c", "HistoryNotStored"), 1);
        api.annotate(&world, json!({"large": null})).await;
        world.pass_until(&today("08:10:30")).await;
        assert_eq!(api.outcomes(&world).len(), 10);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn per_cronjob_metrics_follow_the_label_and_prefer_unhealthy_cronjobs() {
    for (selection, limit, expected) in [
        (MetricsSelection::All, 9, "bc"),
        (MetricsSelection::All, 1, "c"),
        (MetricsSelection::Labelled, 9, "b"),
        (MetricsSelection::None, 9, ""),
    ] {
        let mut world = world();
        for (name, label) in [("a", "false"), ("b", "true")] {
            let mut object = cronjob(name, "@daily", json!({}));
            object["metadata"]["labels"] = json!({"cronjob-controller.dev/metrics": label});
            world.create(&object).await;
        }
        world.create(&APIS[0].cronjob("* * * * *", "99h", json!({}))).await;
        (world.options.metrics, world.options.metrics_limit) = (selection, limit);
        world.start();
        world.pass_until(&today("08:01:30")).await;
        let exported = |world: &World| -> String {
            "abc".chars().filter(|name| world.metrics().contains(&format!(r#"cronjob="{name}""#))).collect()
        };
        assert_eq!(exported(&world), expected);
        assert_eq!(world.metric("cron_metrics_omitted"), f64::from(limit == 1));
        world.delete(cronjobs(), "default", "c").await;
        world.pass(Duration::from_secs(1)).await;
        assert!(!exported(&world).contains('c'));
        world.end().await;
    }
}

/// Without its metrics, a run that a policy delays would fire `CronJobAdoptedNotRunning`.
#[tokio::test(start_paused = true)]
async fn per_cronjob_metrics_prefer_cronjobs_with_policies_to_other_healthy_ones() {
    let mut world = world();
    world.create(&cronjob("a", "@daily", json!({}))).await;
    let mut delayed = cronjob("b", "@daily", json!({}));
    delayed["metadata"]["annotations"] = json!({"cronjob-controller.dev/jitter": "1h"});
    world.create(&delayed).await;
    world.options.metrics_limit = 1;
    world.start();
    world.pass_until(&today("08:01:30")).await;
    let metrics = world.metrics();
    assert!(metrics.contains(r#"cronjob="b""#) && !metrics.contains(r#"cronjob="a""#));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn runs_that_forbid_blocked_are_not_counted_as_missed_after_a_failover() {
    let mut replicas = Replicas::new(&today("07:59:30")).await;
    replicas.world.create(&cronjob("c", "* * * * *", json!({"concurrencyPolicy": "Forbid"}))).await;
    let first = replicas.start();
    replicas.settle().await;
    let second = replicas.start();
    replicas.pass_until(&today("08:02:10")).await;
    first.kill().await;
    // The result must not depend on the stored record.
    APIS[0].annotate(&replicas.world, json!({HISTORY: null})).await;
    replicas.world.finish("default", &run_of("c", &today("08:00:00")), "Complete").await;
    replicas.pass_until(&today("08:02:50")).await;
    assert_eq!(replicas.creations().len(), 2);
    assert_eq!(second.metric(r#"cron_missed_runs_total{controller="kubernetes-cronjob"}"#), 0.0);
    assert_eq!(APIS[0].outcomes(&replicas.world), ["08:00 succeeded", "08:01 Forbid"]);
    second.stop().await;
}

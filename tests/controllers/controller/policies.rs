//! Policy annotations that depend on Jobs, edits or crashes. `policy_oracle.rs` covers those that only select times.

use std::time::Duration;

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::Fault;
use http::Method;
use serde_json::{Value, json};

use crate::controller::apis::{APIS, Api, HISTORY, today};
use crate::controller::world::World;

pub(crate) async fn set(api: Api, world: &World, policy: Value) {
    let entries = policy.as_object().unwrap().iter();
    api.annotate(world, entries.map(|(key, value)| (format!("cronjob-controller.dev/{key}"), value.clone())).collect())
        .await;
}

/// An hourly CronJob, just before 08:00, whose Jobs run for `duration`.
pub(crate) async fn start(api: Api, duration: &str, spec: Value, policy: Value) -> World {
    let mut world = World::new(&today("07:59:30"));
    world.run_jobs();
    world.create(&api.cronjob("0 * * * *", duration, spec)).await;
    set(api, &world, policy).await;
    world.start();
    world.pass(Duration::from_secs(1)).await;
    world
}

pub(crate) async fn restart(world: &mut World) {
    world.kill().await;
    world.start();
}

#[tokio::test(start_paused = true)]
async fn policy_annotations() {
    for api in APIS {
        let mut world = start(api, "1m", json!({}), json!({"pause-until": "2026-03-02"})).await;
        world.pass_until(&today("09:30:00")).await;
        assert_eq!(api.history(&world)["next"], "2026-03-02T00:00:00Z");
        restart(&mut world).await;
        // Ending the pause early does not catch up.
        set(api, &world, json!({"pause-until": null})).await;
        world.pass_until(&today("10:30:00")).await;
        set(api, &world, json!({"not-after": today("10:45:00")})).await;
        world.pass_until(&today("11:30:00")).await;
        assert_eq!(api.outcomes(&world), ["08:00-09:00 x2 Paused", "10:00 succeeded", "11:00 NotAfter"]);
        assert_eq!(world.metric(&format!(r#"cron_missed_runs_total{{controller="{}"}}"#, api.controller)), 0.0);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn deadline_and_lag_count_from_the_jittered_time() {
    let api = APIS[0];
    let world = start(api, "1m", json!({"startingDeadlineSeconds": 5}), json!({"jitter": "50m"})).await;
    world.pass_until(&today("08:00:02")).await;
    api.edit(&world, json!({"schedule": "0 8,9 * * *"})).await;
    world.pass_until(&today("08:59:00")).await;
    assert_eq!(api.outcomes(&world), ["08:00 succeeded"]);
    assert!(api.history(&world)["runs"][0]["delay"].as_i64() > Some(5));
    assert!(world.metric(r#"cron_schedule_lag_seconds_sum{controller="kubernetes-cronjob"}"#) < 0.2);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn missed_runs_follow_the_concurrency_policy_after_a_suspension() {
    let all = ["08:00 succeeded", "09:00 succeeded", "10:00 succeeded"];
    for api in APIS {
        for (mode, policy, started, outcomes) in [
            ("all", "Allow", 3, &all[..]),
            ("all", "Forbid", 1, &all),
            ("all", "Replace", 1, &all),
            ("skip", "Allow", 0, &["08:00-10:00 x3 NoCatchUp"]),
        ] {
            let world =
                start(api, "5m", json!({"suspend": true, "concurrencyPolicy": policy}), json!({"missed-runs": mode}))
                    .await;
            world.pass_until(&today("10:00:10")).await;
            api.edit(&world, json!({"suspend": false})).await;
            assert_eq!(world.created(api.group), started, "{mode} {policy}");
            world.pass_until(&today("10:30:00")).await;
            let mut stored = api.outcomes(&world);
            stored.sort();
            assert_eq!(stored, outcomes, "{mode} {policy}");
            world.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn hung_runs_are_capped_timed_out_and_paused_until_resumed() {
    for api in APIS {
        let policy =
            json!({"max-active": "2", "max-duration": "150m", "missed-runs": "skip", "pause-after-failures": "1"});
        let mut world = start(api, "99h", json!({}), policy).await;
        world.pass_until(&today("10:40:00")).await;
        restart(&mut world).await;
        world.pass_until(&today("12:10:00")).await;
        assert_eq!(
            api.outcomes(&world),
            ["10:00 MaxActive", "08:00 timedOut", "11:00-12:00 x2 Failures", "09:00 timedOut"]
        );
        assert!(world.times_said("c", "PausedAfterFailures") > 0 && world.list(api.jobs()).await.is_empty());
        set(api, &world, json!({"resume": "fixed"})).await;
        assert_eq!(world.created(api.group), 2);
        world.pass_until(&today("13:00:01")).await;
        assert_eq!(world.created(api.group), 3);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_invalid_value_or_a_missing_calendar_holds_the_run_until_it_is_fixed() {
    for api in APIS {
        let world = start(api, "1m", json!({}), json!({"calendar": "days", "jitter": "soon", "jiter": "1m"})).await;
        world.pass_until(&today("08:10:00")).await;
        assert_eq!((world.times_said("c", "InvalidAnnotation"), world.times_said("c", "IgnoredAnnotation")), (2, 1));
        set(api, &world, json!({"jitter": null})).await;
        assert_eq!((world.created(api.group), api.gauge(&world, "cron_invalid_annotations")), (0, 1.0));
        let calendar = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "09:00..10:00"},
            "metadata": {"name": "days", "labels": {"cronjob-controller.dev/calendar": "true"}}});
        world.request(Method::POST, "/api/v1/namespaces/default/configmaps", &calendar).await.unwrap();
        world.pass_until(&today("09:10:00")).await;
        assert_eq!(api.outcomes(&world), ["08:00 succeeded", "09:00 Calendar"]);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_manual_run_starts_once_across_a_crash_and_reapplied_manifests() {
    for api in APIS {
        let spec = json!({"schedule": "0 0 * * *", "successfulJobsHistoryLimit": 0});
        let mut world = start(api, "1m", spec, json!({})).await;
        world.kill().await;
        api.edit(&world, json!({"jobTemplate": {"spec": {"ttlSecondsAfterFinished": 0}}})).await;
        set(api, &world, json!({"run.first": "now"})).await;
        world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Patch).resource(api.group, "cronjobs"));
        world.start();
        world.pass_until(&today("08:10:00")).await;
        world.sandbox.heal();
        restart(&mut world).await;
        world.pass_until(&today("08:20:00")).await;
        set(api, &world, json!({"run.first": null})).await;
        // As `kubectl replace` does.
        set(api, &world, json!({"run.first": "now", "history": null})).await;
        restart(&mut world).await;
        world.pass_until(&today("08:30:00")).await;
        assert_eq!((world.created(api.group), world.list(api.jobs()).await.len()), (1, 0));
        assert_eq!(
            (api.outcomes(&world), &api.history(&world)["runs"][0]["request"]),
            (vec!["07:59 succeeded".into()], &json!("first"))
        );
        assert_eq!(world.status(api.cronjobs(), "default", "c").get("lastScheduleTime"), None);
        world.kill().await;
        api.annotate(&world, json!({HISTORY: "corrupt"})).await;
        world.start();
        world.pass_until(&today("08:40:00")).await;
        assert_eq!((world.created(api.group), world.times_said("c", "RequestRejected")), (1, 1));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_manual_run_obeys_the_concurrency_policy_unless_forced() {
    for api in APIS {
        for (policy, request, created, active) in [
            ("Forbid", "now", 1, 1),
            ("Forbid", "now force", 2, 2),
            ("Replace", "now", 2, 1),
            ("Replace", "now force", 2, 2),
        ] {
            let world = start(api, "10m", json!({"concurrencyPolicy": policy}), json!({})).await;
            world.pass_until(&today("08:05:00")).await;
            set(api, &world, json!({"run.a": request})).await;
            let listed = world.status(api.cronjobs(), "default", "c")["active"].as_array().unwrap().len();
            assert_eq!((world.created(api.group), listed), (created, active), "{policy} {request}");
            assert_eq!(world.times_said("c", "RequestWaiting"), usize::from(created == 1));
            world.pass_until(&today("08:30:00")).await;
            assert_eq!((world.created(api.group), api.outcomes(&world).len()), (2, 2));
            assert_eq!(world.times_said("c", "UnexpectedJob") + world.times_said("c", "OrphanedJob"), 0);
            for (reused, warnings) in [("now force", 0), ("2026-02-10..2026-02-10", 1)] {
                set(api, &world, json!({"run.a": reused})).await;
                assert_eq!((world.created(api.group), world.times_said("c", "IgnoredAnnotation")), (2, warnings));
            }
            world.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_backfill_runs_each_time_of_its_range_once_and_is_bounded() {
    for api in APIS {
        let policy = json!({"exclude": "00:00..04:00", "run.day": "2026-02-10..2026-02-10", "run.long": "2020-01-01..2026-01-01",
            "run.future": "2026-03-01..2026-03-02"});
        let mut world = start(api, "5m", json!({"suspend": true, "successfulJobsHistoryLimit": 99}), policy).await;
        assert_eq!((world.created(api.group), world.times_said("c", "RequestRejected")), (10, 2));
        restart(&mut world).await;
        world.pass_until(&today("09:00:00")).await;
        let jobs = world.list(api.jobs()).await;
        for hour in 4..24 {
            let variable = json!({"name": "CRONJOB_SCHEDULED_TIME", "value": format!("2026-02-10T{hour:02}:00:00Z")});
            assert_eq!(jobs.iter().filter(|job| job.to_string().contains(&variable.to_string())).count(), 1);
        }
        assert_eq!((world.created(api.group), api.counted(&world, "succeeded", "")), (20, 20.0));
        world.end().await;
    }
}

//! The state of pauses, jitter and requests under edits, lost histories and costly input.

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::Fault;
use serde_json::{Value, json};

use crate::controller::apis::{APIS, HISTORY, today};
use crate::controller::policies::{restart, set, start};

#[tokio::test(start_paused = true)]
async fn only_scheduled_runs_count_toward_the_pause() {
    for api in APIS {
        let world = start(api, "1m", json!({}), json!({"pause-after-failures": "2"})).await;
        api.set_job_outcome(&world, "fail").await;
        set(api, &world, json!({"run.a": "2026-02-10T00:00..2026-02-10T02:00"})).await;
        world.pass_until(&today("08:10:00")).await;
        assert_eq!((api.outcomes(&world).len(), &api.history(&world)["failures"]), (4, &json!(1)));
        api.set_job_outcome(&world, "complete").await;
        set(api, &world, json!({"run.b": "now"})).await;
        api.set_job_outcome(&world, "fail").await;
        world.pass_until(&today("10:10:00")).await;
        assert_eq!(api.outcomes(&world)[4..], ["08:10 succeeded", "09:00 failed", "10:00 Failures"]);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_pause_is_restored_or_its_loss_is_reported() {
    let older = |history: &Value| json!({"v": 1, "uid": history["uid"], "runs": []}).to_string();
    for api in APIS {
        for lost in [Value::Null, json!(r#"{"v":1,"uid":"other","runs":[]}"#), json!("corrupt")] {
            let spec = json!({"failedJobsHistoryLimit": 1});
            let mut world = start(api, "1m", spec, json!({"pause-after-failures": "2"})).await;
            api.set_job_outcome(&world, "fail").await;
            world.pass_until(&today("09:10:00")).await;
            let history = api.history(&world);
            assert!(history["paused"].is_string());
            for replacement in [lost.clone(), older(&history).into()] {
                api.annotate(&world, json!({HISTORY: replacement})).await;
                assert_eq!(api.history(&world)["paused"], history["paused"], "{replacement}");
            }
            restart(&mut world).await;
            world.pass_until(&today("09:20:00")).await;
            assert_eq!(world.times_said("c", "PauseStateLost"), 0);
            world.kill().await;
            api.annotate(&world, json!({HISTORY: lost})).await;
            world.start();
            world.pass_until(&today("09:30:00")).await;
            restart(&mut world).await;
            world.pass_until(&today("10:00:10")).await;
            assert_eq!((world.times_said("c", "PauseStateLost"), world.created(api.group)), (1, 3), "{lost}");
            world.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_waits_for_its_offset_starts_when_the_jitter_is_lowered() {
    for api in APIS {
        for (key, value) in [("starting-deadline-seconds", "15"), ("missed-runs", "skip")] {
            for jitter in [Value::Null, json!("2s")] {
                let world = start(api, "1m", json!({}), json!({"jitter": "50m", key: value})).await;
                world.pass_until(&today("08:02:00")).await;
                assert_eq!(world.created(api.group), 0);
                set(api, &world, json!({"jitter": jitter})).await;
                assert_eq!(world.created(api.group), 1);
                world.pass_until(&today("09:01:10")).await;
                assert_eq!(api.outcomes(&world), ["08:00 succeeded", "09:00 succeeded"]);
                world.end().await;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_backfilled_run_that_is_replaced_gives_a_warning() {
    for api in APIS {
        let policy = json!({"run.a": "2026-02-10T00:00..2026-02-10T00:00"});
        let world = start(api, "5m", json!({"concurrencyPolicy": "Replace"}), policy).await;
        world.pass_until(&today("08:10:00")).await;
        assert_eq!(api.outcomes(&world), ["00:00 replaced", "08:00 succeeded"]);
        assert_eq!(world.times_said("c", "BackfillReplaced"), 1);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_backfill_that_the_controller_stops_is_outstanding_although_the_responses_to_the_deletion_are_lost() {
    for api in APIS {
        for (policy, limit, result) in [("Replace", Value::Null, "replaced"), ("Allow", json!("10s"), "timedOut")] {
            let annotations = json!({"run.a": "2026-02-10T00:00..2026-02-10T00:00", "max-duration": limit});
            let world = start(api, "5m", json!({"concurrencyPolicy": policy}), annotations).await;
            world.sandbox.faults().install(Fault::lost_answer().on(Verb::Delete).resource(api.group, "jobs").times(2));
            world.pass_until(&today("08:10:00")).await;
            assert_eq!(api.outcomes(&world)[0], format!("00:00 {result}"));
            let time = "2026-02-10T00:00:00Z";
            assert_eq!(api.history(&world)["outstanding"]["times"], json!([[time, time, 1]]));
            world.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_requested_job_name_is_shortened_only_where_its_pods_need_the_room() {
    let api = APIS[0];
    for (length, mode, expected) in [(52, "NonIndexed", 63), (50, "Indexed", 61), (52, "Indexed", 61)] {
        let world = start(api, "1m", json!({"suspend": true}), json!({})).await;
        let spec = json!({"suspend": true});
        let mut cronjob = api.cronjob("0 * * * *", "1m", spec);
        cronjob["metadata"]["name"] = "r".repeat(length).into();
        cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/run.a": "now"});
        let job = &mut cronjob["spec"]["jobTemplate"]["spec"];
        (job["completionMode"], job["completions"]) = (mode.into(), 2.into());
        world.create(&cronjob).await;
        world.pass_until(&today("08:10:00")).await;
        let jobs = world.list(api.jobs()).await;
        assert_eq!(
            jobs.iter().map(|job| job["metadata"]["name"].as_str().unwrap().len()).collect::<Vec<_>>(),
            [expected]
        );
        let stored = world.sandbox.get(api.cronjobs(), "default", &"r".repeat(length)).unwrap();
        assert!(stored["metadata"]["annotations"][HISTORY].as_str().unwrap().contains(r#""result":"succeeded""#));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn backfills_that_are_too_costly_to_search_are_rejected_and_hold_no_other_run() {
    // Each scheduled time up to 05:58 has a window of its own, so that none merge.
    let windows = (0..360).step_by(2).map(|at| format!("{0:02}:{1:02}..{0:02}:{2:02}", at / 60, at % 60, at % 60 + 1));
    let mut policy = json!({"schedules": "*/2 0-5 * * *; 0 8 * * *", "exclude": windows.collect::<Vec<_>>().join(";")});
    for id in 0..9 {
        policy[format!("run.long{id}")] = "2025-01-01..2026-02-01".into();
    }
    policy["run.short"] = "2026-02-01..2026-02-03".into();
    let api = APIS[0];
    let world = start(api, "1m", json!({}), policy).await;
    world.pass_until(&today("08:10:00")).await;
    let history = api.history(&world);
    let requests = history["requests"].as_array().unwrap();
    assert_eq!(requests.iter().filter(|it| it["done"] == true && it["through"].is_null()).count(), 9);
    assert_eq!(world.created(api.group), 4, "three of the backfill and the scheduled run");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_stops_when_an_edit_makes_it_too_long() {
    let api = APIS[0];
    let spec = json!({"suspend": true, "concurrencyPolicy": "Forbid"});
    let world = start(api, "5m", spec, json!({"run.a": "2026-02-01..2026-02-10"})).await;
    api.edit(&world, json!({"schedule": "* * * * *"})).await;
    world.pass_until(&today("09:00:00")).await;
    assert_eq!((world.created(api.group), world.times_said("c", "RequestRejected")), (1, 1));
    world.end().await;
}

//! `--observe`: recording the runs that another controller starts.

use std::time::Duration;

use cronjob_controller::controllers::{CronJobScope, Observe};
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::{Value, json};

use crate::controller::apis::{APIS, Api, HISTORY, today};
use crate::controller::world::World;

const LABEL: &str = "cronjob-controller.dev/observed";

async fn observing(api: Api, duration: &str, spec: Value) -> World {
    let mut world = World::new(&today("07:59:30"));
    (world.options.scope, world.options.observe) = (CronJobScope::None, Observe::All);
    world.create(&api.cronjob("* * * * *", duration, spec)).await;
    world.run_jobs_with_pods();
    world.start();
    world
}

#[tokio::test(start_paused = true)]
async fn only_the_history_of_a_selected_cronjob_is_written() {
    use CronJobScope::{Marked, None as NoScope};
    let cases = [
        (Marked, Observe::Labelled, None, true, false),
        (Marked, Observe::Labelled, Some("true"), true, true),
        (NoScope, Observe::All, None, true, true),
        (NoScope, Observe::All, Some("false"), true, false),
        (NoScope, Observe::None, Some("true"), true, false),
        (NoScope, Observe::All, None, false, false),
    ];
    for (api, (scope, observe, label, keeps_history, is_written)) in
        APIS.into_iter().flat_map(|api| cases.map(|it| (api, it)))
    {
        let mut world = World::new(&today("07:59:30"));
        (world.options.scope, world.options.observe, world.options.history) = (scope, observe, keeps_history);
        world.create(&api.cronjob("* * * * *", "5s", json!({}))).await;
        api.patch(&world, json!({"metadata": {"labels": {LABEL: label}}})).await;
        let get = |world: &World| world.sandbox.get(api.cronjobs(), "default", "c").unwrap();
        let before = get(&world);
        world.start();
        world.pass_until(&today("08:02:40")).await;
        let after = get(&world);
        assert_eq!((after != before, after["metadata"]["annotations"][HISTORY].is_string()), (is_written, is_written));
        assert_eq!(
            (&after["spec"], &after["status"], world.created(api.group)),
            (&before["spec"], &before["status"], 0)
        );
        if is_written {
            // No controller starts the due run, so the misses are counted and their write waits.
            assert_eq!((api.counted(&world, "skipped", "Superseded"), api.outcomes(&world).len()), (2.0, 0));
        }
        assert_eq!(world.said("c").len(), 0);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn results_and_causes_are_recorded_although_the_jobs_are_deleted_at_once() {
    for api in APIS {
        let world = observing(api, "5s", json!({"successfulJobsHistoryLimit": 0, "failedJobsHistoryLimit": 0})).await;
        world.start_built_in();
        world.pass_until(&today("08:00:30")).await;
        api.set_job_outcome(&world, "fail").await;
        world.pass_until(&today("08:02:30")).await;
        assert_eq!(api.outcomes(&world), ["08:00 succeeded", "08:01 failed", "08:02 failed"]);
        // The sandbox creates no Pods for Volcano's Jobs.
        let cause = if api.group == "batch" { "Error" } else { "JobFailed" };
        assert_eq!((&api.history(&world)["causes"][0]["kind"], world.list(api.jobs()).await.len()), (&json!(cause), 0));
        assert_eq!((api.gauge(&world, "cron_consecutive_failures"), api.counted(&world, "failed", "")), (2.0, 2.0));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn skipped_and_replaced_runs_are_told_apart() {
    for api in APIS {
        for (spec, expected) in [
            (json!({"concurrencyPolicy": "Forbid"}), &["08:01-08:02 x2 Forbid", "08:00 succeeded"][..]),
            (json!({"concurrencyPolicy": "Replace"}), &["08:00 replaced", "08:01 replaced", "08:02 replaced"]),
            (json!({"suspend": true}), &["08:00-08:02 x3 Suspended"]),
        ] {
            let world = observing(api, "200s", spec).await;
            world.start_built_in();
            world.pass_until(&today("08:03:40")).await;
            assert_eq!(api.outcomes(&world), expected);
            world.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_the_other_controller_is_missed_and_one_of_ours_is_not() {
    let api = APIS[0];
    let mut world = observing(api, "5s", json!({"successfulJobsHistoryLimit": 1, "startingDeadlineSeconds": 5})).await;
    let built_in = world.start_built_in();
    world.pass_until(&today("08:00:30")).await;
    built_in.cancel();
    world.pass_until(&today("08:02:45")).await;
    world.start_built_in();
    world.kill().await;
    world.pass_until(&today("08:05:30")).await;
    world.start();
    world.pass_until(&today("08:06:40")).await;
    assert_eq!(
        api.outcomes(&world),
        ["08:00 succeeded", "08:01-08:02 x2 Deadline", "08:05 succeeded", "08:06 succeeded"]
    );
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_whose_job_is_still_being_admitted_after_its_deadline_is_not_missed() {
    let api = APIS[0];
    let world = observing(api, "5s", json!({"startingDeadlineSeconds": 10})).await;
    world.start_built_in();
    let webhook = Fault::new(Action::Delay(Duration::from_secs(28))).on(Verb::Create).resource("batch", "jobs");
    world.sandbox.faults().install(webhook);
    world.pass_until(&today("08:00:27")).await;
    assert_eq!((api.outcomes(&world).len(), api.counted(&world, "skipped", "Deadline")), (0, 0.0));
    world.pass_until(&today("08:00:45")).await;
    assert_eq!(api.outcomes(&world), ["08:00 succeeded"]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn neither_earlier_runs_nor_an_edit_of_the_schedule_are_counted() {
    let api = APIS[0];
    let mut world = observing(api, "5s", json!({"schedule": "0 * * * *"})).await;
    world.kill().await;
    world.start_built_in();
    api.set_job_outcome(&world, "fail").await;
    world.pass_until(&today("08:10:00")).await;
    world.start();
    world.pass_until(&today("08:20:30")).await;
    api.edit(&world, json!({"schedule": "* * * * *"})).await;
    world.pass(Duration::from_secs(60)).await;
    assert_eq!(api.outcomes(&world), ["08:00 failed", "08:21 failed"]);
    assert_eq!(api.counted(&world, "failed", ""), 1.0);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_history_continues_after_an_adoption() {
    let api = APIS[0];
    let mut world = observing(api, "5s", json!({})).await;
    let built_in = world.start_built_in();
    world.pass_until(&today("08:00:30")).await;
    built_in.cancel();
    world.stop().await;
    world.options.scope = CronJobScope::Marked;
    world.start();
    let labels = json!({"cronjob-controller.dev/managed": "true"});
    api.patch(&world, json!({"metadata": {"labels": labels}, "spec": {"startingDeadlineSeconds": 0}})).await;
    world.pass_until(&today("08:01:30")).await;
    assert_eq!(api.outcomes(&world), ["08:00 succeeded", "08:01 succeeded"]);
    assert_eq!(api.history(&world)["observed"], Value::Null);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_a_user_creates_is_recorded_once() {
    let api = APIS[0];
    let world = observing(api, "5s", json!({"successfulJobsHistoryLimit": 100})).await;
    world.start_built_in();
    world.pass_until(&today("08:00:20")).await;
    let first = world.list(api.jobs()).await.remove(0);
    let metadata = json!({"name": "by-hand", "ownerReferences": first["metadata"]["ownerReferences"],
        "annotations": {"sandbox.cronjob-controller.dev/duration": "5s"}});
    let spec = &api.cronjob("", "", json!({}))["spec"]["jobTemplate"]["spec"];
    world.create(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})).await;
    world.pass_until(&today("08:00:40")).await;
    let history = api.history(&world);
    assert_eq!((&history["runs"][1]["job"], &history["requests"]), (&json!("by-hand"), &Value::Null), "{history}");
    world.pass_until(&today("08:14:40")).await;
    assert_eq!((api.counted(&world, "succeeded", ""), api.outcomes(&world)[0].as_str()), (16.0, "08:05 succeeded"));
    world.end().await;
}

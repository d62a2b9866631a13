//! `--cronjob-controller=marked`: running beside the built-in controller.

use std::time::Duration;

use cronjob_controller::controllers::{CronJobScope, Observe};
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use http::Method;
use serde_json::{Value, json};

use crate::controller::apis::{APIS, today};
use crate::controller::world::{World, run_of};

const LABEL: &str = "cronjob-controller.dev/managed";
const DEADLINE: &str = "cronjob-controller.dev/starting-deadline-seconds";

async fn world_with(mut cronjob: Value, label: &str, deadline: Option<i64>) -> World {
    let mut world = World::new(&today("07:59:30"));
    world.options.scope = CronJobScope::Marked;
    cronjob["metadata"]["labels"] = json!({LABEL: label});
    cronjob["spec"]["startingDeadlineSeconds"] = json!(deadline);
    world.create(&cronjob).await;
    world.run_jobs();
    world
}

#[tokio::test(start_paused = true)]
async fn marked_only() {
    for api in APIS {
        for (label, deadline, runs, warnings) in
            [("no", None, 0, 0), ("true", Some(60), 0, 1), ("no", Some(0), 0, 1), ("true", Some(0), 3, 0)]
        {
            let mut world = world_with(api.cronjob("* * * * *", "5s", json!({})), label, deadline).await;
            let before = world.sandbox.get(api.cronjobs(), "default", "c");
            world.start();
            world.pass_until(&today("08:02:30")).await;
            assert_eq!((world.created(api.group), world.times_said("c", "HalfAdopted")), (runs, warnings));
            assert_eq!(world.sandbox.get(api.cronjobs(), "default", "c") == before, runs == 0);
            assert_eq!(world.said("c").len(), runs as usize + warnings, "only SuccessfulCreate");
            world.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_annotation_is_the_deadline_in_both_modes() {
    for (api, scope) in APIS.into_iter().flat_map(|api| [(api, CronJobScope::All), (api, CronJobScope::Marked)]) {
        for (deadline, event) in [
            (None, "SuccessfulCreate"),
            (Some("900"), "SuccessfulCreate"),
            (Some("60"), "MissSchedule"),
            (Some("soon"), "InvalidAnnotation"),
        ] {
            let mut world = world_with(api.cronjob("0 * * * *", "1h", json!({})), "true", Some(0)).await;
            world.options.scope = scope;
            api.annotate(&world, json!({DEADLINE: deadline})).await;
            world.pass_until(&today("08:10:00")).await;
            world.start();
            world.pass(Duration::from_secs(5)).await;
            assert_eq!(world.said("c").iter().map(|said| said.reason).collect::<Vec<_>>(), [event]);
            world.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_with_history_limit_zero_is_held_and_deleted_within_seconds() {
    for api in APIS {
        let cronjob = api.cronjob("0 * * * *", "20s", json!({"successfulJobsHistoryLimit": 0}));
        let mut world = world_with(cronjob, "true", Some(0)).await;
        world.start();
        world.pass_until(&today("08:00:10")).await;
        assert_eq!(world.list(api.jobs()).await[0]["metadata"]["finalizers"][0], "cronjob-controller.dev/record-run");
        world.pass_until(&today("08:00:25")).await;
        assert_eq!((world.list(api.jobs()).await.len(), api.outcomes(&world)), (0, vec!["08:00 succeeded".into()]));
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_another_controller_starts_is_reported() {
    let api = APIS[0];
    let mut world = world_with(api.cronjob("0 * * * *", "1h", json!({})), "true", Some(0)).await;
    world.start();
    world.pass_until(&today("08:01:00")).await;
    let (ours, cronjob) = (world.list(api.jobs()).await.remove(0), api.cronjob("", "1h", json!({})));
    let metadata = json!({"name": run_of("c", &today("08:01:00")), "ownerReferences": ours["metadata"]["ownerReferences"],
        "annotations": {"batch.kubernetes.io/cronjob-scheduled-timestamp": today("08:01:00")}});
    let spec = &cronjob["spec"]["jobTemplate"]["spec"];
    world.create(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})).await;
    world.pass(Duration::from_secs(5)).await;
    assert_eq!(world.times_said("c", "StartedByAnotherController"), 1);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn no_empty_status() {
    let cronjob = APIS[0].cronjob("* * * * *", "5s", json!({"successfulJobsHistoryLimit": 1}));
    let mut world = world_with(cronjob, "true", Some(0)).await;
    world.start();
    world.pass_until(&today("08:01:30")).await;
    world.sandbox.requests().reset();
    world.pass_until(&today("08:04:30")).await;
    let requests = [(Verb::Delete, "jobs"), (Verb::Patch, "cronjobs")];
    assert_eq!(requests.map(|(verb, plural)| world.sandbox.requests().of(verb, "batch", plural)), [3, 6]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_was_in_admission_when_its_cronjob_was_released_is_recorded_and_outlasts_a_second_create() {
    for (observe, restarts) in [(Observe::All, false), (Observe::None, false), (Observe::None, true)] {
        let (api, job) = (APIS[0], run_of("c", &today("08:00:00")));
        let mut cronjob = api.cronjob("0 8 * * *", "1s", json!({}));
        cronjob["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = 0.into();
        let mut world = world_with(cronjob, "true", Some(0)).await;
        world.options.observe = observe;
        world.start();
        let webhook = Fault::new(Action::Delay(Duration::from_secs(6))).on(Verb::Create).resource("batch", "jobs");
        world.sandbox.faults().install(webhook);
        world.pass_until(&today("08:00:02")).await;
        api.patch(&world, json!({"metadata": {"labels": {LABEL: null}}, "spec": {"startingDeadlineSeconds": null}}))
            .await;
        if restarts {
            world.stop().await;
            world.start();
        }
        world.pass_until(&today("08:00:10")).await;
        assert_eq!(world.status(api.cronjobs(), "default", "c")["lastScheduleTime"], today("08:00:00"));

        // The built-in controller removes the finished Job from the status.
        let done = json!({"status": {"active": null, "lastSuccessfulTime": today("08:00:10")}});
        world.request(Method::PATCH, "/apis/batch/v1/namespaces/default/cronjobs/c/status", &done).await.unwrap();
        let finalizers =
            |world: &World| Some(world.sandbox.get(api.jobs(), "default", &job)?["metadata"]["finalizers"].take());
        world.pass_until(&today("08:00:40")).await;
        assert_eq!(finalizers(&world), Some(json!(["cronjob-controller.dev/record-run"])));
        world.pass_until(&today("08:01:00")).await;
        assert!(finalizers(&world).is_none_or(|finalizers| finalizers[0].is_null()));
        world.end().await;
    }
}

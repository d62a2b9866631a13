//! The causes that the history stores, from Pods that the tests create and change as a kubelet would.

use std::time::Duration;

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use http::Method;
use serde_json::{Value, json};

use crate::controller::apis::{APIS, Api, today};
use crate::controller::world::{World, run_of};

const API: Api = APIS[0];
const PODS: &str = "/api/v1/namespaces/default/pods";

/// Creates the Pod `p` of the only Job, with its container in `state`.
pub(crate) async fn create_pod(world: &World, api: Api, phase: &str, state: Value) {
    create_pod_with_policy(world, api, "Never").await;
    set_pod(world, phase, state).await;
}

pub(crate) async fn create_pod_with_policy(world: &World, api: Api, restart_policy: &str) {
    let job = world.list(api.jobs()).await.pop().unwrap()["metadata"].take();
    let label = if api.group == "batch" { "job-name" } else { "volcano.sh/job-name" };
    let owner = json!({"apiVersion": api.jobs().api_version(), "kind": "Job", "name": job["name"], "uid": job["uid"], "controller": true});
    let container = json!({"name": "main", "image": "report:v9", "resources": {"limits": {"memory": "24Mi"}}});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", 
        "spec": {"restartPolicy": restart_policy, "nodeName": "node", "containers": [container]},
        "metadata": {"name": "p", "labels": {label: job["name"]}, "ownerReferences": [owner]}});
    world.request(Method::POST, PODS, &pod).await.unwrap();
}

pub(crate) async fn set_pod(world: &World, phase: &str, state: Value) {
    let container =
        json!({"name": "main", "image": "report:v9", "imageID": "", "ready": false, "restartCount": 0, "state": state});
    let status = json!({"status": {"phase": phase, "containerStatuses": [container]}});
    world.request(Method::PATCH, &format!("{PODS}/p/status"), &status).await.unwrap();
    world.pass(Duration::from_secs(1)).await;
}

async fn delete_pod(world: &World) {
    world.request(Method::DELETE, &format!("{PODS}/p"), &json!({"gracePeriodSeconds": 0})).await.unwrap();
    world.pass(Duration::from_secs(1)).await;
}

pub(crate) fn oom_killed() -> Value {
    json!({"terminated": {"exitCode": 137, "reason": "OOMKilled", "message": "password=hunter2",
        "startedAt": today("08:00:03"), "finishedAt": today("08:00:04")}})
}

pub(crate) fn no_image() -> Value {
    json!({"waiting": {"reason": "ErrImagePull", "message": "connection refused"}})
}

async fn fail_job(world: &World) {
    world.finish("default", &run_of("c", &today("08:00:00")), "Failed").await;
    world.pass(Duration::from_secs(1)).await;
}

async fn started(configure: impl FnOnce(&mut World)) -> World {
    let mut world = World::new(&today("07:59:30"));
    configure(&mut world);
    world.create(&API.cronjob("0 * * * *", "1h", json!({}))).await;
    world.start();
    world.pass_until(&today("08:00:05")).await;
    world
}

#[tokio::test(start_paused = true)]
async fn the_cause_of_a_deleted_pod_is_stored_with_the_outcome_and_its_output_only_on_request() {
    for stores_output in [false, true] {
        let world = started(|world| world.options.termination_messages = stores_output).await;
        create_pod(&world, API, "Failed", oom_killed()).await;
        delete_pod(&world).await;
        let version =
            || world.sandbox.get(API.cronjobs(), "default", "c").unwrap()["metadata"]["resourceVersion"].take();
        fail_job(&world).await;
        let (history, written) = (API.history(&world), version());
        let mut cause = json!({"kind": "OOMKilled", "jobReason": "Failed", "container": "main", "exitCode": 137,
            "memoryLimit": "24Mi", "attempts": 1});
        if stores_output {
            cause["terminationMessage"] = "password=***".into();
        }
        assert_eq!(history["causes"], json!([cause]));
        assert_eq!((&history["runs"][0]["cause"], &history["runs"][0]["start"]), (&json!(0), &json!(3)));
        assert_eq!(world.metric(r#"cron_run_failures_total{controller="kubernetes-cronjob",cause="OOMKilled"}"#), 1.0);
        world.pass(Duration::from_secs(600)).await;
        assert_eq!(version(), written, "no further write");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_pod_status_that_arrives_after_the_failure_corrects_the_entry() {
    let world = started(|_| {}).await;
    create_pod(&world, API, "Running", json!({"running": {"startedAt": today("08:00:03")}})).await;
    fail_job(&world).await;
    assert_eq!(API.history(&world)["causes"][0]["kind"], "JobFailed");
    set_pod(&world, "Failed", oom_killed()).await;
    let history = API.history(&world);
    assert_eq!((&history["causes"][0]["kind"], &history["failures"]), (&json!("OOMKilled"), &json!(1)));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn without_the_permission_to_watch_pods_the_reason_of_the_job_is_stored() {
    let world = started(|world| world.denies_reviews = true).await;
    create_pod(&world, API, "Failed", oom_killed()).await;
    fail_job(&world).await;
    assert_eq!(
        API.history(&world)["causes"],
        json!([{"kind": "JobFailed", "jobReason": "Failed", "message": "The Job is Failed"}])
    );
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_obstacle_is_stored_within_a_minute_outlasts_a_restart_and_ends_with_the_start() {
    let mut world = started(|_| {}).await;
    create_pod(&world, API, "Pending", no_image()).await;
    world.pass_until(&today("08:00:40")).await;
    assert_eq!(API.history(&world)["stuck"], Value::Null);
    world.pass_until(&today("08:00:55")).await;
    let stored = API.history(&world);
    assert_eq!((&stored["stuck"]["cause"], &stored["causes"][0]["kind"]), (&json!(0), &json!("ImagePull")));
    world.kill().await;
    world.start();
    set_pod(&world, "Pending", json!({"waiting": {"reason": "ImagePullBackOff", "message": "Back-off"}})).await;
    assert_eq!(API.history(&world), stored);
    set_pod(&world, "Running", json!({"running": {"startedAt": today("08:00:57")}})).await;
    assert_eq!(API.history(&world)["stuck"], Value::Null);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_pods_of_both_apis_are_watched() {
    for api in APIS {
        let mut world = World::new(&today("07:59:30"));
        world.create(&api.cronjob("0 * * * *", "20s", json!({}))).await;
        api.set_job_outcome(&world, "fail").await;
        world.run_jobs();
        world.start();
        world.pass_until(&today("08:00:05")).await;
        create_pod(&world, api, "Failed", oom_killed()).await;
        world.pass_until(&today("08:00:30")).await;
        assert_eq!(api.history(&world)["causes"][0]["kind"], "OOMKilled");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_success_has_a_start_time_and_equal_causes_are_stored_once() {
    let mut world = World::new(&today("07:59:30"));
    world.create(&API.cronjob("* * * * *", "5s", json!({}))).await;
    world.run_jobs_with_pods();
    world.start();
    world.pass_until(&today("08:00:30")).await;
    API.set_job_outcome(&world, "fail").await;
    world.pass_until(&today("08:02:30")).await;
    let history = API.history(&world);
    assert_eq!(API.outcomes(&world), ["08:00 succeeded", "08:01 failed", "08:02 failed"]);
    assert!(history["runs"][0]["start"].is_u64(), "{history}");
    assert_eq!((history["causes"].as_array().map(Vec::len), &history["causes"][0]["exitCode"]), (Some(1), &json!(1)));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_quiet_watch_of_events_is_left_alone() {
    let world = started(|_| {}).await;
    world.pass(Duration::from_secs(1500)).await;
    let requests = [Verb::List, Verb::Watch].map(|verb| world.sandbox.requests().of(verb, "", "events"));
    assert_eq!(requests, [0, 1]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_relist_does_not_take_succeeded_pods_for_missed_changes() {
    let world = started(|_| {}).await;
    create_pod(&world, API, "Succeeded", json!({"terminated": {"exitCode": 0, "finishedAt": today("08:00:04")}})).await;
    world.sandbox.faults().install(Fault::new(Action::StallWatch).on(Verb::Watch).resource("", "pods").times(2));
    world.sandbox.cut_watches();
    world.pass(Duration::from_secs(300)).await;
    let of_pods =
        |metric: &str, more: &str| world.metric(&format!(r#"{metric}{{resource="pods of jobs.batch"{more}}}"#));
    assert_eq!(of_pods("reflector_lists_total", ""), 2.0);
    assert_eq!(of_pods("reflector_interruptions_total", r#",reason="silent""#), 0.0);
    world.end().await;
}

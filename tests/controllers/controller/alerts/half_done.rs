//! A Job can succeed although one of its Pods has failed and was never retried. That is mentioned, without an alert.

use super::logs::exited;
use super::*;
use crate::controller::causes::create_pod;

/// What `list` says about a run whose Pod has exited with 3, and whose Job with this `spec` has then got `status`.
async fn message(mode: Mode, api: Api, spec: Value, status: Value) -> String {
    let mut cronjob = api.cronjob(DAILY, "1h", json!({}));
    json_patch::merge(&mut cronjob["spec"]["jobTemplate"]["spec"], &spec);
    let scene = Scene::without_jobs(mode, api, cronjob).await;
    scene.until("08:00:05").await;
    create_pod(&scene.world, api, "Failed", exited(3, "08:00:05")).await;
    scene.until("08:00:10").await;
    scene.set_job_status(status).await;
    scene.until("08:00:30").await;
    scene.delete_pod().await;
    scene.expect("08:02:00", "Healthy").await;
    assert_eq!(scene.chat(), NOTHING);
    let run = scene.listed().await["lastRun"].take();
    assert_eq!(run["outcome"], "Succeeded");
    scene.end().await;
    run["message"].as_str().unwrap_or_default().to_owned()
}

fn complete(succeeded: u32) -> Value {
    let condition = |kind| json!({"type": kind, "status": "True", "lastTransitionTime": today("08:00:10")});
    json!({"startTime": today("08:00:00"), "completionTime": today("08:00:10"), "succeeded": succeeded, "failed": 1,
        "conditions": [condition("SuccessCriteriaMet"), condition("Complete")]})
}

#[tokio::test(start_paused = true)]
async fn a_failed_pod_that_was_not_retried_is_mentioned() {
    let completed = json!({"phase": "Completed", "lastTransitionTime": today("08:00:10")});
    for mode in MODES {
        for (api, spec, status) in [
            (BATCH, json!({"parallelism": 2}), complete(1)),
            (APIS[1], json!({}), json!({"state": completed, "succeeded": 1, "failed": 1})),
        ] {
            assert_eq!(
                message(mode, api, spec, status).await,
                "It succeeded, but a Pod failed and was not retried. Container main exited with code 3"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_failure_that_a_retry_has_overcome_is_not() {
    for (spec, succeeded) in
        [(json!({}), 1), (json!({"parallelism": 2}), 2), (json!({"parallelism": 5, "completions": 2}), 2)]
    {
        assert_eq!(message(Mode::Adopted, BATCH, spec, complete(succeeded)).await, "");
    }
}

//! Common failures that leave little evidence, or that look like something else.

use cronjob_controller::sandbox::faults::Action;
use cronjob_controller::sandbox::status::Refusal;

use super::*;

impl Scene {
    async fn delete_newest_job(&self, time: &str) -> Value {
        self.until(time).await;
        let job = self.world.list(self.api.jobs()).await.pop().unwrap();
        self.world.delete(self.api.jobs(), "default", job["metadata"]["name"].as_str().unwrap()).await;
        job
    }

    pub(super) fn last_post(&self) -> String {
        self.bodies("slack").last().unwrap()["text"].as_str().unwrap().to_owned()
    }
}

/// A backup that last ran at 02:00 on its 45th day, and whose Jobs have expired.
async fn old_backup(last_success: &str, ttl_s: u32) -> Scene {
    let mut cronjob = BATCH.cronjob("0 2 * * *", "5s", json!({}));
    cronjob["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = ttl_s.into();
    let scene = Scene::idle(Mode::Observed, BATCH, cronjob).await;
    scene.world.pass_until("2026-04-15T08:00:00Z").await;
    let status = json!({"status": {"lastScheduleTime": "2026-04-15T02:00:00Z", "lastSuccessfulTime": last_success}});
    let path = "/apis/batch/v1/namespaces/default/cronjobs/c/status";
    scene.world.request(Method::PATCH, path, &status).await.unwrap();
    scene
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_status_without_a_recent_success_is_failing_from_the_first_look() {
    let mut scene = old_backup("2026-03-06T02:00:05Z", 3600).await;
    let listed = scene.listed().await;
    assert_eq!(listed["health"], "Failing");
    assert!(listed["message"].as_str().unwrap().contains("no success for 40d"), "{listed}");
    scene.world.start_built_in();
    scene.world.run_jobs_with_pods();
    scene.restart(config(&TYPES)).await;
    scene.world.pass(Duration::from_secs(120)).await;
    assert_eq!((scene.chat(), scene.alerts()), (vec!["failed".into()], vec!["CronJobUnhealthy".into()]));
    assert!(scene.last_post().contains("Last success: 2026-03-06T02:00:05Z"), "{}", scene.last_post());
    scene.world.pass_until("2026-04-16T02:02:00Z").await;
    assert_eq!(scene.chat(), ["failed", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_recent_success_or_a_short_ttl_shows_no_failure() {
    for (last_success, ttl_s, health) in
        [("2026-04-15T02:00:05Z", 3600, "Healthy"), ("2026-03-06T02:00:05Z", 0, "Unknown")]
    {
        let mut scene = old_backup(last_success, ttl_s).await;
        scene.restart(config(&TYPES)).await;
        scene.world.pass(Duration::from_secs(120)).await;
        assert_eq!(scene.listed().await["health"], health);
        assert_eq!(scene.chat(), NOTHING);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_hangs_after_short_runs_is_not_said_to_overrun() {
    for mode in MODES {
        let scene =
            Scene::new(mode, BATCH, BATCH.cronjob(MINUTELY, "5s", json!({"concurrencyPolicy": "Forbid"}))).await;
        scene.runs_from("08:05:30", "hang", "5s").await;
        scene.expect("08:08:30", "Blocked").await;
        let post = scene.last_post();
        assert!(post.contains("That Job was created 2m") && post.contains("recent runs took 6s"), "{post}");
        assert!(!post.contains("overrun"), "{post}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn jobs_that_are_deleted_unfinished_twice_in_a_row_have_failed() {
    for (mode, api) in every_setting() {
        let mut scene = Scene::new(mode, api, api.cronjob(MINUTELY, "45s", json!({}))).await;
        scene.delete_newest_job("08:01:40").await;
        scene.until("08:02:30").await;
        assert_eq!(scene.chat(), NOTHING, "once may be a user's wish");
        scene.delete_newest_job("08:02:40").await;
        scene.expect("08:02:58", "Failing").await;
        assert!(scene.last_post().contains("DeletedUnfinished"), "{}", scene.last_post());
        scene.restart(config(&TYPES)).await;
        scene.expect("08:03:55", "Healthy").await;
        assert_eq!((scene.chat(), scene.counts().await), (vec!["failed".into(), "recovered".into()], [2, 2, 0]));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_created_again_under_its_name_is_another_run() {
    for mode in MODES {
        let scene = Scene::new(mode, BATCH, failing(BATCH, DAILY)).await;
        let old = scene.delete_newest_job("08:02:00").await;
        scene.until("08:02:01").await;
        let mut metadata =
            json!({"name": old["metadata"]["name"], "ownerReferences": old["metadata"]["ownerReferences"]});
        metadata["annotations"] = old["metadata"]["annotations"].clone();
        metadata["annotations"]["sandbox.cronjob-controller.dev/outcome"] = "complete".into();
        let spec = BATCH.cronjob(DAILY, "5s", json!({}))["spec"]["jobTemplate"]["spec"].take();
        scene.world.create(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})).await;
        scene.expect("08:03:00", "Healthy").await;
        scene.delete_newest_job("08:04:00").await;
        scene.expect("08:10:00", "Healthy").await;
        assert_eq!((scene.chat(), scene.counts().await), (vec!["failed".into(), "recovered".into()], [1, 1, 0]));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_failure_after_an_unrelated_problem_does_not_flap() {
    let cronjob = BATCH.cronjob(MINUTELY, "5s", json!({"startingDeadlineSeconds": 10}));
    let mut scene = Scene::new(Mode::Adopted, BATCH, cronjob).await;
    scene.until("08:00:30").await;
    scene.world.kill().await;
    scene.until("08:01:30").await;
    scene.restart(config(&TYPES)).await;
    scene.runs_from("08:04:30", "fail", "5s").await;
    scene.runs_from("08:05:40", "complete", "5s").await;
    assert!(!scene.last_post().contains("flaps"), "{}", scene.last_post());
    scene.expect("08:06:40", "Healthy").await;
    assert_eq!(scene.chat(), ["missed a run", "recovered", "failed", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_that_fails_because_its_namespace_is_deleted_says_so() {
    for is_terminating in [true, false] {
        let scene = Scene::new(Mode::Observed, BATCH, BATCH.cronjob(DAILY, "1h", json!({}))).await;
        scene.until("08:01:00").await;
        if is_terminating {
            let refusal = Refusal::namespace_terminating(BATCH.jobs(), "", "default");
            scene
                .world
                .sandbox
                .faults()
                .install(Fault::new(Action::Refuse(refusal)).on(Verb::Create).resource("", "events"));
        }
        let pods = "/api/v1/namespaces/default/pods";
        let name =
            scene.world.request(Method::GET, pods, &Value::Null).await.unwrap()["items"][0]["metadata"]["name"].take();
        let pod = format!("{pods}/{}", name.as_str().unwrap());
        scene.world.request(Method::DELETE, &pod, &Value::Null).await.unwrap();
        scene.until("08:01:02").await;
        scene.fail_newest_job().await;
        scene.until("08:01:30").await;
        let cause = if is_terminating { "NamespaceDeleted" } else { "PodDeleted" };
        assert!(scene.last_post().contains(&format!("*failed*: `{cause}`")), "{}", scene.last_post());
        scene.end().await;
    }
}

//! A run that waits in another controller's queue is no incident. The tests play those controllers.

use super::*;
use crate::controller::causes::{create_pod, set_pod};
use crate::controller::world::run_of;

impl Scene {
    /// `c` is due at 08:00, and no controller starts it.
    async fn without_controller(api: Api) -> Self {
        let mut scene = Self::idle(Mode::Observed, api, api.cronjob(DAILY, "5s", json!({}))).await;
        scene.restart(config(&TYPES)).await;
        scene
    }

    /// At `time`, creates the Job of the CronJob `name` for its run at `due`.
    async fn create_run(&self, time: &str, name: &str, due: &str) -> String {
        self.until(time).await;
        if name != "c" {
            let mut other = self.api.cronjob("0 0 31 2 *", "5s", json!({}));
            other["metadata"] = json!({"name": name, "labels": {"cronjob-controller.dev/observed": "false"}});
            self.world.create(&other).await;
        }
        let uid = self.world.sandbox.get(self.api.cronjobs(), "default", name).unwrap()["metadata"]["uid"].clone();
        let version = self.api.cronjobs().api_version();
        let owner = json!({"apiVersion": version, "kind": "CronJob", "name": name, "uid": uid, "controller": true});
        let key = if self.api.group == BATCH.group { "batch.kubernetes.io" } else { "volcano.sh" };
        let annotations = json!({format!("{key}/cronjob-scheduled-timestamp"): today(due)});
        let job = run_of(name, &today(due));
        let metadata = json!({"name": job, "ownerReferences": [owner], "annotations": annotations});
        let spec = self.api.cronjob(DAILY, "5s", json!({}))["spec"]["jobTemplate"]["spec"].take();
        self.world.create(&json!({"apiVersion": version, "kind": "Job", "metadata": metadata, "spec": spec})).await;
        job
    }

    /// Starts a run of another CronJob twice a minute, from 08:00 until before this minute.
    async fn work_until(&self, minute: u32, due: impl Fn(u32) -> String) {
        for step in 0..minute * 2 {
            let time = format!("08:{:02}:{}", step / 2, 20 + step % 2 * 30);
            self.create_run(&time, &format!("other-{step}"), &due(step / 2)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_waits_while_its_controller_starts_runs_that_are_no_newer() {
    for api in APIS {
        let scene = Scene::without_controller(api).await;
        scene.work_until(4, |_| "08:00:00".to_owned()).await;
        scene.expect("08:04:30", "Waiting").await;
        assert!(scene.listed().await["message"].as_str().unwrap().contains("queue"));
        assert_eq!(scene.chat(), NOTHING);
        // The controller has stopped at 08:03:50.
        scene.expect("08:05:00", "Overdue").await;
        assert_eq!(scene.chat(), ["is stuck"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_its_controller_has_passed_over_is_overdue() {
    let scene = Scene::without_controller(BATCH).await;
    scene.work_until(2, |minute| format!("08:{minute:02}:00")).await;
    scene.expect("08:02:00", "Overdue").await;
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_waits_while_the_job_controller_starts_older_jobs() {
    let scene = Scene::without_controller(BATCH).await;
    let mut older = Vec::new();
    for number in 0..8 {
        older.push(scene.create_run("08:00:01", &format!("other-{number}"), "08:00:00").await);
    }
    scene.create_run("08:00:02", "c", "08:00:00").await;
    for (number, job) in older.iter().enumerate() {
        let time = format!("08:0{}:00", number + 1);
        scene.until(&time).await;
        let path = format!("/apis/batch/v1/namespaces/default/jobs/{job}/status");
        scene.world.request(Method::PATCH, &path, &json!({"status": {"startTime": today(&time)}})).await.unwrap();
    }
    scene.expect("08:12:50", "Waiting").await;
    assert_eq!(scene.chat(), NOTHING);
    scene.expect("08:13:20", "Blocked").await;
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn runs_do_not_pile_up_while_their_pods_wait_to_start() {
    let scene = Scene::without_jobs(Mode::Observed, BATCH, BATCH.cronjob(MINUTELY, "5s", json!({}))).await;
    scene.until("08:00:05").await;
    let holds = |kind| json!({"type": kind, "status": "True", "lastTransitionTime": today("08:00:05")});
    let conditions = [holds("SuccessCriteriaMet"), holds("Complete")];
    let times = [today("08:00:00"), today("08:00:05")];
    scene.set_job_status(json!({"startTime": times[0], "completionTime": times[1], "conditions": conditions})).await;
    scene.until("08:01:01").await;
    create_pod(&scene.world, BATCH, "Pending", json!({"waiting": {"reason": "ContainerCreating"}})).await;
    for time in ["08:01:01", "08:02:01", "08:03:01"] {
        scene.until(time).await;
        scene.set_job_status(json!({"startTime": today(time), "active": 1, "ready": 0})).await;
    }
    scene.until("08:03:30").await;
    set_pod(&scene.world, "Running", json!({"running": {"startedAt": today("08:03:30")}})).await;
    scene.until("08:03:38").await;
    assert_eq!(scene.chat(), NOTHING);
    scene.until("08:04:10").await;
    assert_eq!(scene.chat(), ["is stuck"]);
    scene.end().await;
}

//! A Job with our `spec.managedBy` is stuck if no controller runs it, and only then.

use super::evidence::ended;
use super::*;
use crate::controller::causes::{create_pod, set_pod};

const OURS: &str = "cronjob-controller.dev/job-controller";
const TRACKED: [&str; 1] = ["batch.kubernetes.io/job-tracking"];

impl Scene {
    /// An observed CronJob under `Forbid`, whose Job of 08:00 has this `spec`.
    async fn with_job(schedule: &str, spec: Value) -> Self {
        let scene = Self::without_jobs(Mode::Observed, BATCH, BATCH.cronjob(schedule, "1h", json!({}))).await;
        BATCH.edit(&scene.world, json!({"concurrencyPolicy": "Forbid", "jobTemplate": {"spec": spec}})).await;
        scene.until("08:00:01").await;
        scene
    }

    async fn patch_pod(&self, metadata: Value) {
        let patch = json!({"metadata": metadata});
        self.world.request(Method::PATCH, "/api/v1/namespaces/default/pods/p", &patch).await.unwrap();
    }

    /// Starts the Job's Pod, which ends at 08:03 and keeps its tracking finalizer.
    async fn run_pod(&self, phase: &str, code: i32) {
        create_pod(&self.world, BATCH, "Running", json!({"running": {"startedAt": today("08:00:01")}})).await;
        self.patch_pod(json!({"finalizers": TRACKED})).await;
        self.set_job_status(json!({"startTime": today("08:00:01"), "active": 1, "ready": 1})).await;
        self.until("08:03:00").await;
        set_pod(&self.world, phase, ended(code, "08:03:00", "")).await;
    }

    fn assert_told_of_job(&self) {
        self.assert_told(&format!("is unfinished and only {OURS} can run it"));
        self.assert_told("Next: `kubectl cron release --without-policies --hand-back-jobs c -n default`");
    }
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_stays_uncounted_for_five_minutes_makes_its_job_stuck() {
    for (phase, code) in [("Failed", 1), ("Succeeded", 0)] {
        let mut scene = Scene::with_job(DAILY, json!({"managedBy": OURS})).await;
        scene.run_pod(phase, code).await;
        scene.expect("08:07:55", "Healthy").await;
        scene.expect("08:08:15", "Blocked").await;
        scene.assert_told_of_job();

        scene.until("08:40:00").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("08:50:00", "Blocked").await;
        assert_eq!(scene.chat(), ["is stuck"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_about_the_blocked_runs_does_not_hide_the_job() {
    let scene = Scene::with_job(MINUTELY, json!({"managedBy": OURS})).await;
    scene.run_pod("Succeeded", 0).await;
    assert_eq!(scene.chat().len(), 1);
    scene.expect("08:08:30", "Blocked").await;
    scene.assert_told_of_job();
    scene.until("08:30:00").await;
    assert_eq!(scene.chat().len(), 2);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_never_starts_is_stuck_and_its_hand_back_is_no_failure() {
    let scene = Scene::with_job(DAILY, json!({"managedBy": OURS})).await;
    scene.expect("08:05:15", "Blocked").await;
    scene.assert_told_of_job();

    let old = scene.world.list(BATCH.jobs()).await[0]["metadata"].take();
    let mut job = json!({"apiVersion": "batch/v1", "kind": "Job"});
    scene.world.delete(BATCH.jobs(), "default", old["name"].as_str().unwrap()).await;
    scene.until("08:05:17").await;
    for field in ["name", "annotations", "ownerReferences"] {
        job["metadata"][field] = old[field].clone();
    }
    job["spec"] = BATCH.cronjob(DAILY, "1h", json!({}))["spec"]["jobTemplate"]["spec"].take();
    scene.world.create(&job).await;
    scene.world.run_jobs_with_pods();
    scene.expect("08:07:00", "Healthy").await;
    scene.expect("09:07:00", "Healthy").await;
    assert_eq!(scene.chat(), ["is stuck", "recovered"]);
    assert_eq!(scene.counts().await, [1, 0, 0]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_another_installation_runs_is_not_stuck() {
    // A failed Pod of an Indexed Job can keep its finalizer through the backoff.
    for (phase, code, index, counted_at) in
        [("Succeeded", 0, None, "08:07:00"), ("Failed", 1, None, "08:07:00"), ("Failed", 1, Some("0"), "08:13:00")]
    {
        let scene = Scene::with_job(DAILY, json!({"managedBy": OURS})).await;
        scene.run_pod(phase, code).await;
        scene.patch_pod(json!({"annotations": {"batch.kubernetes.io/job-completion-index": index}})).await;
        scene.until(counted_at).await;
        scene.patch_pod(json!({"finalizers": null})).await;
        scene.expect("08:30:00", "Healthy").await;
        assert_eq!(scene.chat(), NOTHING, "{phase} {index:?}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_suspended_job_and_that_of_another_project_are_not_said_to_lack_our_controller() {
    for spec in [json!({"managedBy": OURS, "suspend": true}), json!({"managedBy": "kueue.x-k8s.io/multikueue"})] {
        let scene = Scene::with_job(DAILY, spec).await;
        scene.until("08:30:00").await;
        let told = json!([scene.bodies("slack"), scene.listed().await]).to_string();
        assert!(!told.contains("can run it"), "{told}");
        scene.end().await;
    }
}

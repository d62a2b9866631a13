//! Writes to an observed CronJob wait for its own controller, which these tests play by hand, and no read for a report
//! delays a run. `tests/live/twins` checks the same beside the real controllers.

use std::time::Duration;

use cronjob_controller::sandbox::faults::Action;

use super::*;
use crate::controller::world::{at, run_of};

impl Scene {
    /// Observed since 07:59:30. No other controller runs.
    async fn observed(api: Api, schedule: &str, spec: Value) -> Self {
        let mut scene = Self::idle(Mode::Observed, api, api.cronjob(schedule, "5s", spec)).await;
        scene.restart(config(&TYPES)).await;
        scene.until("07:59:35").await;
        scene
    }

    fn cronjob(&self) -> Value {
        self.world.sandbox.get(self.api.cronjobs(), "default", "c").unwrap()
    }

    /// Creates the Job of the scheduled `time`, and returns the status that records it.
    async fn create_job(&self, time: &str) -> Value {
        let (cronjob, name) = (self.cronjob(), run_of("c", &today(time)));
        let owner = json!({"apiVersion": cronjob["apiVersion"], "kind": "CronJob", "name": "c",
            "uid": cronjob["metadata"]["uid"], "controller": true});
        let prefix = if self.api.group == "batch" { "batch.kubernetes.io" } else { "volcano.sh" };
        let annotations = json!({format!("{prefix}/cronjob-scheduled-timestamp"): today(time)});
        let job = json!({"apiVersion": cronjob["apiVersion"], "kind": "Job", "spec": cronjob["spec"]["jobTemplate"]["spec"],
            "metadata": {"name": name, "ownerReferences": [owner], "annotations": annotations}});
        let job = self.world.try_create(&job).await.unwrap();
        let entry = json!({"namespace": "default", "name": name, "uid": job["metadata"]["uid"]});
        json!({"active": [entry], "lastScheduleTime": today(time)})
    }

    /// Writes the status on top of `read`, as the other controller does. It fails if we have written since.
    async fn put_status(&self, read: &Value, status: Value) -> Result<Value, Value> {
        let path = format!("/apis/{}/namespaces/default/cronjobs/c/status", self.api.cronjobs().api_version());
        let patch = json!({"metadata": {"resourceVersion": read["metadata"]["resourceVersion"]}, "status": status});
        self.world.request(Method::PATCH, &path, &patch).await
    }

    /// The other controller has read the CronJob as `read`, and takes a second to record the run of `time`.
    async fn start_run(&self, read: &Value, time: &str) {
        let status = self.create_job(time).await;
        self.world.pass(Duration::from_secs(1)).await;
        self.put_status(read, status).await.expect("a write of ours has made it conflict");
        self.world.pass(Duration::from_secs(1)).await;
    }

    async fn edit_spec(&self, spec: Value) -> Value {
        self.world.patch(self.api.cronjobs(), "default", "c", &json!({"spec": spec})).await;
        self.cronjob()
    }
}

#[tokio::test(start_paused = true)]
async fn observer_waits() {
    for api in APIS {
        let scene = Scene::observed(api, MINUTELY, json!({"concurrencyPolicy": "Forbid"})).await;
        scene.until("08:00:00").await;
        scene.start_run(&scene.cronjob(), "08:00:00").await;
        scene.until("08:02:30").await;
        assert_eq!(api.history(&scene.world)["problem"]["health"], "Blocked", "a blocked run holds up no write");

        let read = scene.cronjob();
        scene.world.delete(api.jobs(), "default", &run_of("c", &today("08:00:00"))).await;
        scene.until("08:02:45").await;
        scene.start_run(&read, "08:02:00").await;
        assert_eq!(api.outcomes(&scene.world), ["08:01 Forbid", "08:00 unknown"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_suspension_is_written_after_the_due_run_has_started() {
    for api in APIS {
        let scene = Scene::observed(api, DAILY, json!({"suspend": true})).await;
        scene.until("08:05:00").await;
        let read = scene.edit_spec(json!({"suspend": false})).await;
        scene.until("08:05:20").await;
        scene.start_run(&read, "08:00:00").await;
        assert_eq!(api.history(&scene.world)["resumed"], today("08:05:00"));
        scene.expect_no_alarm();
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_write_keeps_clear_of_the_next_scheduled_time() {
    for (api, deadline_s) in APIS.into_iter().flat_map(|api| [(api, None), (api, Some(3))]) {
        let cronjob = api.cronjob(DAILY, "5s", json!({"startingDeadlineSeconds": deadline_s}));
        let mut scene = Scene::idle(Mode::Observed, api, cronjob).await;
        scene.until("07:59:55").await;
        let read = scene.cronjob();
        scene.restart(config(&TYPES)).await;
        scene.until("08:00:00").await;
        scene.start_run(&read, "08:00:00").await;
        assert_eq!(api.history(&scene.world)["observed"], today("07:59:55"));
        scene.end().await;
    }
}

/// Woken, the other controller would start the run of 08:10, which has passed under the old schedule.
#[tokio::test(start_paused = true)]
async fn an_edit_of_the_schedule_triggers_no_other_controller_and_raises_no_alarm() {
    for api in APIS {
        let mut scene = Scene::observed(api, "0 12 * * *", json!({})).await;
        scene.until("08:20:00").await;
        let read = scene.edit_spec(json!({"schedule": "10 * * * *"})).await;
        scene.expect("08:30:00", "Healthy").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("09:09:00", "Healthy").await;
        scene.until("09:10:00").await;
        scene.start_run(&read, "09:10:00").await;
        assert!(api.history(&scene.world)["cutoff"].is_object());
        scene.expect_no_alarm();
        scene.world.run_jobs();
        // The control: the next run does not start.
        scene.expect("10:11:10", "Overdue").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_notification_does_not_wait_for_a_controller_that_is_down() {
    for api in APIS {
        let scene = Scene::observed(api, DAILY, json!({})).await;
        let read = scene.cronjob();
        scene.expect("08:01:07", "Overdue").await;
        assert_eq!(scene.chat(), ["is stuck"]);
        scene.until("08:30:00").await;
        scene.start_run(&read, "08:00:00").await;
        scene.expect("08:30:10", "Healthy").await;
        assert_eq!(scene.chat(), ["is stuck", "recovered"]);
        scene.end().await;
    }
}

/// Each write would make the other controller try again, fail, and double its backoff.
#[tokio::test(start_paused = true)]
async fn a_rejected_job_is_announced_without_a_write() {
    for api in APIS {
        let scene = Scene::new(Mode::Observed, api, api.cronjob(DAILY, "5s", json!({}))).await;
        scene.world.sandbox.faults().install(Fault::refuse(403, None).on(Verb::Create).resource(api.group, "jobs"));
        scene.until("08:00:00").await;
        let before = scene.cronjob();
        scene.until("08:05:00").await;
        assert_eq!(scene.chat(), ["is stuck"]);
        assert_eq!(scene.cronjob(), before);
        scene.expect("08:05:10", "Blocked").await;
        scene.world.sandbox.heal();
        scene.expect("08:20:00", "Healthy").await;
        assert_eq!(api.outcomes(&scene.world), ["08:00 succeeded"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_is_rejected_until_its_deadline_is_announced_with_the_rejection() {
    for api in APIS {
        let cronjob = api.cronjob(DAILY, "5s", json!({"startingDeadlineSeconds": 30}));
        let scene = Scene::new(Mode::Observed, api, cronjob).await;
        scene.world.sandbox.faults().install(Fault::refuse(403, None).on(Verb::Create).resource(api.group, "jobs"));
        // The event arrives after the first look at the run.
        let late_event = Fault::new(Action::Delay(Duration::from_secs(20))).on(Verb::Create).resource("", "events");
        scene.world.sandbox.faults().install(late_event);
        scene.until("08:02:00").await;
        assert_eq!(scene.chat(), ["missed a run"]);
        let message = scene.bodies("slack")[0]["text"].to_string();
        assert!(message.contains("The Job could not be created: "), "{message}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn upkeep_that_never_comes_holds_up_a_write_for_a_minute() {
    for api in APIS {
        let scene = Scene::observed(api, DAILY, json!({})).await;
        scene.until("08:00:00").await;
        scene.start_run(&scene.cronjob(), "08:00:00").await;
        scene.until("08:01:00").await;
        scene.world.delete(api.jobs(), "default", &run_of("c", &today("08:00:00"))).await;
        scene.until("08:01:59").await;
        assert_eq!(api.outcomes(&scene.world), NOTHING);
        scene.until("08:02:03").await;
        assert_eq!(api.outcomes(&scene.world), ["08:00 unknown"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_write_is_given_up_before_the_next_run() {
    for api in APIS {
        let mut scene = Scene::idle(Mode::Observed, api, api.cronjob(DAILY, "5s", json!({}))).await;
        let (read, sandbox) = (scene.cronjob(), scene.world.sandbox.clone());
        let faults = sandbox.faults();
        faults.install(
            Fault::new(Action::Delay(Duration::from_millis(30_500)))
                .on(Verb::Patch)
                .resource(api.group, "cronjobs")
                .times(1),
        );
        scene.restart(config(&TYPES)).await;
        scene.until("07:59:41").await;
        assert_eq!((faults.hits(), scene.cronjob()), (1, read));
        scene.until("07:59:50").await;
        assert_eq!(api.history(&scene.world)["observed"], today("07:59:30"));
        scene.end().await;
    }
}

/// The active Job ends just as the skip of 08:01 is written, at 08:02:10.
#[tokio::test(start_paused = true)]
async fn lost_job_recorded() {
    for (api, (time, is_our_fault)) in
        APIS.into_iter().flat_map(|api| [(api, ("08:02:11", true)), (api, ("08:02:45", false))])
    {
        let scene = Scene::observed(api, MINUTELY, json!({"concurrencyPolicy": "Forbid"})).await;
        scene.until("08:00:00").await;
        scene.start_run(&scene.cronjob(), "08:00:00").await;
        scene.until("08:02:09").await;
        let read = scene.cronjob();
        scene.until(time).await;
        scene.world.delete(api.jobs(), "default", &run_of("c", &today("08:00:00"))).await;
        let recorded = scene.create_job("08:02:00").await;
        assert_eq!(scene.put_status(&read, recorded.clone()).await.unwrap_err()["code"], 409);
        scene.put_status(&scene.cronjob(), json!({"active": null})).await.unwrap();

        scene.world.pass(Duration::from_secs(5)).await;
        let status = scene.cronjob()["status"].take();
        if is_our_fault {
            assert_eq!(status["active"][0]["uid"], recorded["active"][0]["uid"], "{status}");
            assert_eq!(status["lastScheduleTime"], today("08:02:00"));
        } else {
            assert_eq!(status, json!({"lastScheduleTime": today("08:00:00")}));
        }
        assert_eq!(scene.world.times_said("c", "RecordedJob"), usize::from(is_our_fault));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn no_run_waits_for_the_reads_of_an_alert() {
    for api in APIS {
        let cronjob = annotated(api.cronjob(MINUTELY, "1h", json!({})), "succeed-within", "10s");
        let scene = Scene::new(Mode::Adopted, api, cronjob).await;
        scene.until("07:59:35").await;
        let faults = scene.world.sandbox.faults();
        faults.install(Fault::new(Action::Delay(Duration::from_secs(30))).on(Verb::Get));
        scene.until("08:03:05").await;
        let jobs = scene.world.list(api.jobs()).await;
        let created = jobs.iter().map(|job| at(job["metadata"]["creationTimestamp"].as_str().unwrap()));
        let scheduled = ["08:00:00", "08:01:00", "08:02:00", "08:03:00"].map(|time| at(&today(time)));
        assert_eq!(Vec::from_iter(created), scheduled);
        assert!(faults.hits() > 0);
        faults.clear();
        scene.until("08:04:30").await;
        assert!(scene.chat().contains(&"is behind".to_owned()), "{:?}", scene.chat());
        scene.end().await;
    }
}

/// Beside the built-in controller, which also records the end of a Job, such conflicts are routine.
#[tokio::test(start_paused = true)]
async fn no_run_waits_for_the_read_after_a_conflict_once_the_watch_has_caught_up() {
    let scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob(MINUTELY, "45s", json!({}))).await;
    scene.until("08:00:40").await;
    let faults = scene.world.sandbox.faults();
    faults.install(Fault::new(Action::Delay(Duration::from_secs(30))).on(Verb::Get));
    faults.install(Fault::refuse(409, None).on(Verb::Patch).resource("batch", "cronjobs").times(1));
    scene.until("08:00:50").await;
    assert_eq!(faults.hits(), 2);
    BATCH.annotate(&scene.world, json!({"example.com/edited": "true"})).await;
    scene.until("08:01:01").await;
    assert_eq!(scene.cronjob()["status"]["lastScheduleTime"], today("08:01:00"));
    scene.end().await;
}

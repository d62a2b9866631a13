//! CronJobs that another client replaces, creates again or controls.

use super::*;
use crate::controller::apis::HISTORY;

impl Scene {
    fn object(&self) -> Value {
        self.world.sandbox.get(self.api.cronjobs(), "default", "c").unwrap()
    }

    /// As `kubectl replace` with a manifest that has this history.
    async fn replace(&self, time: &str, history: Option<&Value>) {
        self.until(time).await;
        let mut object = self.object();
        if let Some(annotations) = object["metadata"]["annotations"].as_object_mut() {
            annotations.remove(HISTORY);
        }
        if let Some(history) = history {
            object["metadata"]["annotations"][HISTORY] = history.to_string().into();
        }
        let path = format!("/apis/{}/namespaces/default/cronjobs/c", self.api.cronjobs().api_version());
        self.world.request(Method::PUT, &path, &object).await.unwrap();
        self.world.pass(Duration::from_secs(2)).await;
    }

    /// Erases the history `count` times, each as soon as it is back. Returns for how many seconds it was gone each time.
    async fn fight(&self, count: usize) -> Vec<u32> {
        let mut pauses_s = Vec::new();
        for _ in 0..count {
            let erase = json!({"metadata": {"annotations": {HISTORY: null}}});
            self.world.patch(self.api.cronjobs(), "default", "c", &erase).await;
            self.world.pass(Duration::from_millis(500)).await;
            let mut pause_s = 0;
            while self.api.history(&self.world).is_null() && pause_s < 1000 {
                self.world.pass(Duration::from_secs(1)).await;
                pause_s += 1;
            }
            pauses_s.push(pause_s);
        }
        pauses_s
    }

    async fn delete_jobs(&self, time: &str) {
        self.until(time).await;
        for job in self.world.list(self.api.jobs()).await {
            self.world.delete(self.api.jobs(), "default", job["metadata"]["name"].as_str().unwrap()).await;
        }
    }

    /// Adds the adopted CronJob `report`, which runs at 08:02 after `c`.
    async fn add_dependent(&self) {
        let mut report = annotated(self.api.cronjob("2 8 * * *", "5s", json!({})), "after", "c");
        report["metadata"]["name"] = "report".into();
        self.world.create(&report).await;
    }
}

fn owned(mut cronjob: Value) -> Value {
    let owner = json!({"apiVersion": "example.com/v1", "kind": "Backup", "name": "b", "uid": "u", "controller": true});
    cronjob["metadata"]["ownerReferences"] = json!([owner]);
    cronjob
}

#[tokio::test(start_paused = true)]
async fn a_replace_loses_neither_the_incident_nor_the_counts() {
    for (mode, api) in every_setting() {
        let mut scene = Scene::new(mode, api, failing(api, DAILY)).await;
        scene.delete_jobs("08:00:40").await;
        scene.until("08:01:00").await;
        let history = api.history(&scene.world);
        scene.replace("08:01:00", None).await;
        assert_eq!(api.history(&scene.world), history);
        scene.restart(config(&TYPES)).await;
        scene.expect("08:10:00", "Failing").await;
        scene.run_by_hand("repair", "complete").await;
        scene.expect("08:11:00", "Healthy").await;
        assert_eq!((scene.chat(), scene.counts().await), (vec!["failed".into(), "recovered".into()], [1, 1, 0]));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_history_from_an_old_export_does_not_set_the_counts_back() {
    for mode in MODES {
        let scene = Scene::new(mode, BATCH, BATCH.cronjob("0-29 8 * * *", "5s", json!({}))).await;
        scene.until("08:02:30").await;
        let exported = BATCH.history(&scene.world);
        scene.replace("08:30:30", Some(&exported)).await;
        assert_eq!(scene.counts().await, [30, 0, 0]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_dependent_starts_after_its_upstream_was_replaced() {
    let scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
    scene.add_dependent().await;
    scene.delete_jobs("08:00:40").await;
    scene.replace("08:01:00", None).await;
    scene.until("08:02:02").await;
    assert_eq!(scene.world.job_names(BATCH.jobs(), "report").await.len(), 1);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_a_success_whose_record_is_lost_is_announced() {
    let mut scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
    scene.add_dependent().await;
    scene.delete_jobs("08:00:40").await;
    scene.world.kill().await;
    scene.replace("08:01:00", None).await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:02:55").await;
    assert_eq!(scene.bodies("slack").len(), 0);
    scene.until("08:03:10").await;
    let chat = json!(scene.bodies("slack")).to_string();
    assert!(chat.contains("`default/report` *is stuck*: `UpstreamResultLost`"), "{chat}");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_an_upstream_that_never_ends_is_announced_after_a_day() {
    let scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob("0 8 1 * *", "100h", json!({}))).await;
    let mut report = annotated(BATCH.cronjob("2 8 1 * *", "5s", json!({})), "after", "c");
    report["metadata"]["name"] = "report".into();
    scene.world.create(&report).await;
    scene.world.pass_until("2026-03-02T08:01:00Z").await;
    assert_eq!(scene.bodies("slack").len(), 0);
    scene.world.pass_until("2026-03-02T08:03:00Z").await;
    let chat = json!(scene.bodies("slack")).to_string();
    assert!(chat.contains("`default/report` *is stuck*: `UpstreamOverdue`"), "{chat}");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn chat_is_notified_when_a_deletion_ends_the_incident() {
    for (mode, api) in every_setting() {
        for is_created_again in [false, true] {
            let mut scene = Scene::new(mode, api, failing(api, DAILY)).await;
            scene.until("08:01:00").await;
            scene.restart(config(&TYPES)).await;
            scene.until("08:02:00").await;
            scene.world.delete(api.cronjobs(), "default", "c").await;
            if is_created_again {
                scene.world.create(&failing(api, DAILY)).await;
            }
            scene.until("08:03:00").await;
            assert_eq!(scene.chat(), ["failed", "was deleted"]);
            assert_eq!(
                (scene.events(), scene.pings(), scene.alerts()),
                (vec!["08:00 failed".into()], vec!["down"], vec![])
            );
            scene.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_deletion_of_a_cronjob_that_has_recovered_is_not_announced() {
    let scene = Scene::new(Mode::Adopted, BATCH, failing(BATCH, DAILY)).await;
    scene.until("08:01:00").await;
    scene.run_by_hand("repair", "complete").await;
    scene.until("08:02:00").await;
    scene.world.delete(BATCH.cronjobs(), "default", "c").await;
    scene.until("08:03:00").await;
    assert_eq!(scene.chat(), ["failed", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_operators_cronjob_gets_alerts_and_metrics_but_no_annotation() {
    for api in APIS {
        let scene = Scene::new(Mode::Observed, api, owned(failing(api, MINUTELY))).await;
        scene.runs_from("08:02:30", "complete", "5s").await;
        assert_eq!(api.gauge(&scene.world, "cron_consecutive_failures"), 3.0);
        scene.expect("08:02:50", "Failing").await;
        scene.expect("08:03:50", "Healthy").await;
        assert_eq!(scene.chat(), ["failed", "recovered"]);
        assert_eq!(api.history(&scene.world), Value::Null);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_operators_cronjob_keeps_a_history_until_the_owner_removes_it() {
    let label = |value: Value| json!({"metadata": {"labels": {"cronjob-controller.dev/observed": value}}});
    let scene = Scene::new(Mode::Observed, BATCH, owned(BATCH.cronjob(MINUTELY, "5s", json!({})))).await;
    BATCH.patch(&scene.world, label(json!("true"))).await;
    scene.until("08:00:30").await;
    BATCH.patch(&scene.world, label(Value::Null)).await;
    scene.until("08:01:30").await;
    assert_eq!(BATCH.outcomes(&scene.world), ["08:00 succeeded", "08:01 succeeded"]);
    scene.replace("08:01:30", None).await;
    scene.until("08:05:30").await;
    assert_eq!(BATCH.history(&scene.world), Value::Null);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_that_vanishes_with_the_history_is_reported_and_a_cancelled_one_is_not() {
    for (removed, warnings) in [(&["run.fill", "history"][..], 1), (&["run.fill"], 0)] {
        let cronjob = BATCH.cronjob("0 1 * * *", "1m", json!({"concurrencyPolicy": "Forbid"}));
        let range = "2026-02-10T01:00:00Z..2026-02-19T01:00:00Z";
        let scene = Scene::new(Mode::Adopted, BATCH, annotated(cronjob, "run.fill", range)).await;
        scene.until("08:01:00").await;
        let annotations = removed.iter().map(|key| (format!("cronjob-controller.dev/{key}"), Value::Null));
        BATCH.annotate(&scene.world, annotations.collect()).await;
        scene.until("08:10:00").await;
        // A later replacement has nothing more to erase.
        BATCH.annotate(&scene.world, json!({"cronjob-controller.dev/history": null})).await;
        scene.until("08:20:00").await;
        assert_eq!((scene.world.created("batch"), scene.world.times_said("c", "RequestErased")), (2, warnings));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn four_deployments_in_forty_seconds_block_neither_a_trigger_nor_a_dependent() {
    let scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
    scene.add_dependent().await;
    for time in ["08:00:12", "08:00:22", "08:00:32", "08:00:42"] {
        scene.replace(time, None).await;
    }
    scene.delete_jobs("08:01:00").await;
    scene.trigger("08:01:15", "once").await;
    scene.until("08:02:02").await;
    for name in ["c", "report"] {
        assert_eq!(scene.world.job_names(BATCH.jobs(), name).await.len(), 1, "{name}");
    }
    assert_eq!(scene.world.times_said("c", "HistoryNotStored"), 0);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_pause_in_a_fight_for_the_history_doubles_until_it_has_been_intact_for_ten_minutes() {
    let scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob(DAILY, "5s", json!({}))).await;
    scene.until("08:00:30").await;
    assert_eq!(scene.fight(10).await, [0, 0, 5, 10, 20, 40, 80, 160, 320, 600]);
    assert_eq!(scene.world.times_said("c", "HistoryNotStored"), 4);
    scene.world.pass(Duration::from_secs(120)).await;
    assert_eq!(scene.fight(2).await, [0, 600]);
    scene.world.pass(Duration::from_secs(600)).await;
    assert_eq!(scene.fight(4).await, [0, 0, 0, 5]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_fight_for_the_history_of_an_owned_or_observed_cronjob_pauses_for_ten_minutes_at_once() {
    let cronjob = BATCH.cronjob(DAILY, "5s", json!({}));
    for (mode, cronjob) in [(Mode::Adopted, owned(cronjob.clone())), (Mode::Observed, cronjob)] {
        let scene = Scene::new(mode, BATCH, cronjob).await;
        scene.until("08:00:30").await;
        let pauses_s = scene.fight(4).await;
        assert_eq!(pauses_s.iter().find(|pause_s| **pause_s > 0), Some(&600), "{pauses_s:?}");
        scene.end().await;
    }
}

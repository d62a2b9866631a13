//! An adoption that stops working is announced, and a release is not.

use cronjob_controller::controllers::{Manager, Options, Registration};

use super::*;
use crate::setup::default_setup;

const LABEL: &str = "cronjob-controller.dev/managed";

pub(super) fn adopted(mut cronjob: Value) -> Value {
    cronjob["metadata"]["labels"] = json!({LABEL: "true"});
    cronjob["spec"]["startingDeadlineSeconds"] = 0.into();
    cronjob
}

impl Scene {
    /// The managed preset, which observes no CronJob without a label.
    pub(super) async fn managed(api: Api, cronjob: Value) -> Self {
        let mut scene = Self::idle(Mode::Adopted, api, cronjob).await;
        scene.world.options.scope = CronJobScope::Marked;
        scene.world.run_jobs_with_pods();
        scene.restart(config(&TYPES)).await;
        scene
    }

    pub(super) async fn switch_to(&mut self, time: &str, scope: CronJobScope) {
        self.until(time).await;
        self.world.options.scope = scope;
        self.restart(config(&TYPES)).await;
    }

    async fn label(&self, time: &str, value: Value) {
        self.until(time).await;
        self.api.patch(&self.world, json!({"metadata": {"labels": {LABEL: value}}})).await;
    }

    pub(super) fn assert_told(&self, text: &str) {
        let chat = json!(self.bodies("slack")).to_string();
        assert!(chat.contains(text), "{chat}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_to_the_observer_is_announced_with_its_repair() {
    for api in APIS {
        let cronjob = annotated(adopted(api.cronjob(MINUTELY, "5s", json!({}))), "succeed-within", "4m");
        let mut scene = Scene::managed(api, cronjob).await;
        scene.switch_to("08:01:30", CronJobScope::None).await;
        scene.until("08:03:25").await;
        assert_eq!(scene.chat(), NOTHING);
        scene.until("08:03:40").await;
        assert_eq!((scene.chat(), scene.alerts()), (vec!["is stuck".into()], vec!["CronJobUnhealthy".into()]));
        scene.assert_told("only observes");
        scene.assert_told("Next: `kubectl cron release --without-policies --hand-back-jobs c -n default");
        assert!(!json!(scene.bodies("slack")).to_string().contains("Outcome"));

        // A restart neither ends nor repeats it, and `succeed-within` goes on counting.
        scene.switch_to("08:04:30", CronJobScope::None).await;
        scene.until("08:07:00").await;
        assert_eq!(scene.chat(), ["is stuck", "is behind"]);
        scene.switch_to("08:07:30", CronJobScope::Marked).await;
        scene.expect("08:08:30", "Healthy").await;
        assert_eq!(scene.chat(), ["is stuck", "is behind", "missed a run", "recovered"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_open_alert_outlasts_a_rollback_and_does_not_hide_it() {
    let mut scene = Scene::managed(BATCH, adopted(failing(BATCH, DAILY))).await;
    scene.switch_to("08:01:30", CronJobScope::None).await;
    for minute in 2..20 {
        scene.until(&format!("08:{minute:02}:00")).await;
        assert_eq!(scene.alerts(), ["CronJobUnhealthy"], "in minute {minute}");
    }
    assert_eq!(scene.chat(), ["failed", "is stuck"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_label_is_announced_even_before_the_first_run() {
    for api in APIS {
        let scene = Scene::managed(api, adopted(api.cronjob("0 9 * * *", "5s", json!({})))).await;
        scene.label("08:00:00", Value::Null).await;
        scene.expect("08:02:10", "Invalid").await;
        scene.assert_told("Next: `kubectl cron adopt c -n default");
        scene.label("08:03:00", json!("true")).await;
        scene.expect("08:03:30", "Healthy").await;
        assert_eq!(scene.chat(), ["is stuck", "recovered"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_label_that_is_back_within_two_minutes_raises_nothing_and_loses_no_run() {
    let scene = Scene::managed(BATCH, adopted(BATCH.cronjob(DAILY, "5s", json!({})))).await;
    scene.label("07:59:50", Value::Null).await;
    scene.label("08:01:40", json!("true")).await;
    scene.expect("08:05:00", "Healthy").await;
    assert_eq!(BATCH.outcomes(&scene.world), ["08:00 succeeded"]);
    scene.expect_no_alarm();
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_restored_deadline_is_announced_only_if_policies_are_ignored() {
    let plain = adopted(BATCH.cronjob(MINUTELY, "5s", json!({})));
    let excluded = annotated(plain.clone(), "exclude", "2026-01-01..2030-12-31");
    for (cronjob, expected) in [(excluded, &["is stuck"][..]), (plain, &[])] {
        let scene = Scene::managed(BATCH, cronjob).await;
        scene.until("08:00:30").await;
        BATCH.edit(&scene.world, json!({"startingDeadlineSeconds": 300})).await;
        scene.world.start_built_in();
        scene.until("08:02:25").await;
        assert_eq!(scene.chat(), NOTHING);
        scene.until("08:10:00").await;
        assert_eq!(scene.chat(), expected);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_release_raises_nothing_even_if_it_leaves_a_deadline_of_zero() {
    for deadline_s in [None, Some(0)] {
        let mut cronjob = adopted(BATCH.cronjob("0 9 * * *", "5s", json!({})));
        if deadline_s.is_some() {
            cronjob = annotated(cronjob, "starting-deadline-seconds", "0");
        }
        let scene = Scene::managed(BATCH, cronjob).await;
        scene.trigger("08:00:00", "first").await;
        scene.until("08:01:00").await;
        let annotations = json!({"cronjob-controller.dev/starting-deadline-seconds": null});
        let metadata = json!({"labels": {LABEL: null}, "annotations": annotations});
        BATCH.patch(&scene.world, json!({"metadata": metadata, "spec": {"startingDeadlineSeconds": deadline_s}})).await;
        let history = BATCH.history(&scene.world);
        scene.until("08:20:00").await;
        assert_eq!((scene.chat(), BATCH.history(&scene.world)), (Vec::new(), history));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_observer_leaves_the_cronjobs_of_another_installation_alone() {
    // Without a history the other installation cannot answer, as with releases up to 0.5.0.
    for (schedule, has_history) in [("0 9 * * *", true), (MINUTELY, false)] {
        let mut scene = Scene::idle(Mode::Observed, BATCH, adopted(failing(BATCH, schedule))).await;
        scene.world.run_jobs();
        let options = Options { scope: CronJobScope::Marked, history: has_history, ..Options::default() };
        let setup = default_setup(scene.world.sandbox.client(), scene.world.clock.clone(), 12);
        let other = Manager::new(setup, options, &Registration::by_default());
        let stop = CancellationToken::new();
        let observe = async {
            for time in ["07:59:40", "08:10:00"] {
                scene.switch_to(time, CronJobScope::None).await;
            }
            scene.until("08:20:00").await;
            stop.cancel();
        };
        tokio::join!(other.run(stop.clone()), observe);
        assert_eq!((scene.chat(), scene.events(), scene.alerts()), Default::default(), "{schedule}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn no_run_starts_during_a_hand_back_and_an_abandoned_one_is_announced() {
    let cronjob = annotated(adopted(BATCH.cronjob(MINUTELY, "5s", json!({}))), "hand-back", "true");
    let scene = Scene::managed(BATCH, cronjob).await;
    scene.expect("08:03:00", "Invalid").await;
    assert_eq!(scene.world.created("batch"), 0);
    scene.assert_told("release --hand-back-jobs has begun");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_lapse_claims_no_success_for_a_run_that_never_started() {
    let mut scene = Scene::managed(BATCH, adopted(BATCH.cronjob(MINUTELY, "5s", json!({})))).await;
    scene.world.options.observe = Observe::All;
    scene.switch_to("08:01:30", CronJobScope::None).await;
    scene.release("08:04:40").await;
    scene.until("08:06:30").await;
    assert_eq!(scene.chat(), ["is stuck", "missed a run", "recovered"]);
    let started = scene.world.job_names(BATCH.jobs(), "c").await;
    for data in scene.bodies("cloudevents").iter().map(|event| &event["data"]).filter(|it| it["kind"] == "recovered") {
        let job = crate::controller::world::run_of("c", data["scheduledTime"].as_str().unwrap());
        assert!(started.contains(&job) || data["outcome"] == "Unknown", "{data}");
    }
    assert!(!json!(scene.bodies("slack")).to_string().contains("Outcome: Waiting"));
    scene.end().await;
}

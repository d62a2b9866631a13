//! Under `missed-runs: all`, a time stays known while another controller runs the CronJob, while no replica runs, and
//! behind `not-after`.

use super::outstanding::every_time;
use super::owed::minutes;
use super::*;
use crate::controller::apis::HISTORY;

impl Scene {
    /// An adopted CronJob that is due each minute up to `last` minutes after 08:00. Its first run has succeeded.
    async fn adopted_until(last: u32) -> Self {
        let cronjob = annotated(BATCH.cronjob(&format!("0-{last} 8 * * *"), "5s", json!({})), "missed-runs", "all");
        let (scene, built_in) = Self::adoptable(BATCH, cronjob).await;
        scene.adopt("07:59:40", &built_in).await;
        scene.until("08:00:30").await;
        scene
    }

    /// Lets the stand-in for the built-in controller run the CronJob. It would obey `missed-runs`, which the real one
    /// ignores, so that annotation is away meanwhile.
    async fn run_built_in_until(&self, time: &str) {
        self.api.annotate(&self.world, json!({"cronjob-controller.dev/missed-runs": null})).await;
        self.mark("false", Value::Null).await;
        let built_in = self.world.start_built_in();
        self.until(time).await;
        built_in.cancel();
        self.api.annotate(&self.world, json!({"cronjob-controller.dev/missed-runs": "all"})).await;
    }

    /// A CronJob with `not-after` at 08:03, whose runs since 08:01 have waited behind a suspension until 08:06.
    async fn suspended_beyond_not_after() -> Self {
        let cronjob = annotated(BATCH.cronjob(MINUTELY, "5s", json!({})), "missed-runs", "all");
        let scene = Self::new(Mode::Adopted, BATCH, annotated(cronjob, "not-after", "2026-03-01T08:03")).await;
        scene.suspend("08:00:30", true).await;
        scene.until("08:06:10").await;
        scene
    }
}

#[tokio::test(start_paused = true)]
async fn the_times_that_a_release_after_an_outage_has_passed_over_are_outstanding() {
    for observes in [Observe::All, Observe::None] {
        let mut scene = Scene::adopted_until(6).await;
        scene.world.kill().await;
        scene.until("08:05:10").await;
        scene.run_built_in_until("08:06:20").await;
        scene.world.options.observe = observes;
        scene.restart(config(&TYPES)).await;
        scene.until("08:08:00").await;
        assert_eq!(scene.alerts(), NOTHING, "a released CronJob raises no alert for them");
        scene.mark("true", json!(0)).await;
        scene.expect("08:10:00", "Incomplete").await;
        assert_eq!(scene.outstanding().await, minutes(1..5));
        assert_eq!(scene.api.history(&scene.world)["mayBeDone"], json!(minutes([1, 4])));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn more_than_ten_times_without_a_record_become_one_remainder() {
    let mut scene = Scene::adopted_until(20).await;
    scene.world.kill().await;
    scene.run_built_in_until("08:20:20").await;
    scene.mark("true", json!(0)).await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:22:00").await;
    let unlisted = json!({"from": today("08:01:00"), "to": today("08:17:00"), "count": 17});
    assert_eq!(scene.listed().await["outstanding"]["unlisted"], unlisted, "the last three Jobs are kept");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_failure_during_a_lapse_is_outstanding_and_the_successes_are_not() {
    let scene = Scene::adopted_until(20).await;
    scene.mark("true", Value::Null).await;
    let built_in = scene.world.start_built_in();
    scene.runs_from("08:01:30", "fail", "5s").await;
    scene.runs_from("08:02:30", "complete", "5s").await;
    scene.adopt("08:20:30", &built_in).await;
    scene.until("08:22:00").await;
    assert_eq!(scene.listed().await["outstanding"], json!({"count": 1, "times": minutes([2])}));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_record_without_accounted_and_a_new_policy_owe_nothing_from_before() {
    for is_upgrade in [true, false] {
        let mut scene = Scene::adopted_until(9).await;
        scene.world.kill().await;
        scene.run_built_in_until("08:08:20").await;
        scene.mark("true", json!(0)).await;
        scene
            .restart_with(|history| {
                if is_upgrade {
                    history["owed"].as_object_mut().unwrap().remove("accounted");
                } else {
                    history.remove("owed");
                }
            })
            .await;
        scene.expect("08:12:00", "Healthy").await;
        assert_eq!(scene.world.created("batch"), 10);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_that_no_replica_has_seen_leaves_a_remainder_only_if_a_time_was_due() {
    for (is_suspended, restart, count) in [(false, "08:00:55", 0), (false, "08:05:30", 5), (true, "08:05:30", 5)] {
        let mut scene = Scene::adopted_until(59).await;
        if is_suspended {
            scene.suspend("08:00:40", true).await;
            scene.until("08:05:20").await;
        }
        scene.world.kill().await;
        scene.api.edit(&scene.world, json!({"schedule": "0 20 * * *", "suspend": false})).await;
        scene.until(restart).await;
        scene.restart(config(&TYPES)).await;
        scene.until("08:10:00").await;
        let outstanding = scene.listed().await["outstanding"].take();
        assert_eq!(outstanding["unlisted"]["count"].as_u64().unwrap_or(0), count, "{outstanding}");
        assert_eq!(outstanding["unlisted"]["to"].as_str(), (count > 0).then_some("2026-03-01T08:05:00Z"));
        assert_eq!(scene.alerts().contains(&"CronJobIncomplete".to_owned()), count > 0);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_unseen_edit_leaves_no_remainder_for_the_times_that_have_succeeded_or_still_run() {
    for is_released in [false, true] {
        let mut scene = Scene::adopted_until(3).await;
        scene.world.kill().await;
        if is_released {
            scene.run_built_in_until("08:03:30").await;
            scene.mark("true", json!(0)).await;
        }
        scene
            .api
            .edit(&scene.world, json!({"schedule": if is_released { "0 20 * * *" } else { "0-3 7,8 * * *" }}))
            .await;
        scene.until("08:03:40").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("08:10:00", "Healthy").await;
        assert_eq!(scene.world.created("batch"), 4, "{is_released}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_from_before_not_after_runs_beyond_it() {
    let scene = Scene::suspended_beyond_not_after().await;
    scene.suspend("08:06:20", false).await;
    scene.expect("08:10:00", "Paused").await;
    assert_eq!((scene.world.created("batch"), scene.outstanding().await), (4, vec![]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backlog_that_an_earlier_release_has_stranded_behind_not_after_is_outstanding_and_does_not_start() {
    let mut scene = Scene::suspended_beyond_not_after().await;
    scene.world.kill().await;
    scene.api.edit(&scene.world, json!({"suspend": false})).await;
    scene.restart_with(|history| _ = history["owed"].as_object_mut().unwrap().remove("accounted")).await;
    scene.until("08:10:00").await;
    assert_eq!((scene.world.created("batch"), scene.outstanding().await), (1, minutes(1..=3)));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_suspension_causes_no_write_and_no_alert() {
    let scene = Scene::adopted_until(59).await;
    scene.suspend("08:00:40", true).await;
    scene.until("08:03:00").await;
    let version = || scene.world.sandbox.get(BATCH.cronjobs(), "default", "c").unwrap()["metadata"].take();
    let before = version();
    scene.expect("08:50:00", "Suspended").await;
    assert_eq!(version(), before);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_leader_restores_a_damaged_set_from_its_memory() {
    let scene = Scene::after_run(every_time(DAILY, json!({})), "Failed").await;
    let mut history = scene.api.history(&scene.world);
    history["outstanding"] = json!({"times": "lost"});
    scene.api.annotate(&scene.world, json!({HISTORY: history.to_string()})).await;
    scene.until("08:05:00").await;
    assert_eq!(scene.listed().await["outstanding"], json!({"count": 1, "times": minutes([0])}));
    history["outstanding"] = json!({"times": [[today("08:00:00"), today("08:00:00"), "one"]]});
    scene.api.annotate(&scene.world, json!({HISTORY: history.to_string()})).await;
    assert_eq!(scene.listed().await["outstanding"], json!({"count": 1, "times": minutes([0])}));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_policy_without_a_run_history_gets_a_warning() {
    let mut scene = Scene::idle(Mode::Adopted, BATCH, every_time(DAILY, json!({}))).await;
    scene.world.options.history = false;
    scene.restart(config(&TYPES)).await;
    scene.until("07:59:50").await;
    let said = scene.world.said("c");
    assert!(said.iter().any(|said| said.message.contains("--run-history=false")), "{said:?}");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_adoption_does_not_settle_a_time_by_a_success_from_before_its_failed_backfill() {
    let mut scene = Scene::adopted_until(2).await;
    scene.suspend("08:00:40", true).await;
    scene.until("08:01:10").await;
    scene.request("good", "2026-03-01T08:01..2026-03-01T08:01").await;
    scene.runs_from("08:01:20", "fail", "5s").await;
    scene.request("bad", "2026-03-01T08:01..2026-03-01T08:01").await;
    scene.runs_from("08:01:40", "complete", "5s").await;
    assert_eq!(scene.outstanding().await, minutes([1]));
    scene.world.kill().await;
    scene.suspend("08:02:05", false).await;
    scene.run_built_in_until("08:02:30").await;
    scene.mark("true", json!(0)).await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:05:00").await;
    assert_eq!(scene.outstanding().await, minutes([1]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_excluded_time_is_not_owed_because_the_built_in_controller_has_run_it() {
    for duration in ["5s", "50s"] {
        let mut scene = Scene::adopted_until(1).await;
        scene.runs_from("08:00:35", "fail", duration).await;
        scene.world.kill().await;
        scene.run_built_in_until("08:01:20").await;
        scene.api.annotate(&scene.world, json!({"cronjob-controller.dev/exclude": "08:01..09:00"})).await;
        scene.mark("true", json!(0)).await;
        scene.restart(config(&TYPES)).await;
        scene.until("08:05:00").await;
        assert_eq!((scene.world.created("batch"), scene.outstanding().await), (2, vec![]), "{duration}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_backfill_reports_the_job_that_a_crash_has_left_unrecorded_although_an_edit_has_removed_its_time() {
    let cronjob = annotated(failing(BATCH, "0,20,40 7 * * *"), "missed-runs", "all");
    let mut scene = Scene::new(Mode::Adopted, BATCH, cronjob).await;
    scene.runs_from("07:59:40", "fail", "30s").await;
    scene.api.edit(&scene.world, json!({"concurrencyPolicy": "Forbid"})).await;
    scene.request("hour", "2026-03-01T07:00..2026-03-01T07:30").await;
    scene.until("08:00:00").await;
    scene.fail_writes(500);
    scene.until("08:00:25").await;
    assert_eq!(scene.world.created("batch"), 2);
    scene.world.kill().await;
    scene.world.sandbox.heal();
    scene.api.edit(&scene.world, json!({"schedule": "0,30 7 * * *"})).await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:05:00").await;
    assert_eq!(scene.outstanding().await, ["07:00:00", "07:20:00", "07:30:00"].map(today));
    scene.end().await;
}

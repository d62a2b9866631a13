//! The outstanding times: which enter, how they leave, and what the receivers are told. The test plays the Job
//! controller.

use super::backfills::{ALL_DAYS, BAD_DAY, Jobs, daily, day};
use super::*;
use crate::controller::apis::HISTORY;

const BAD_DAYS: [&str; 3] = [BAD_DAY, "2026-02-09T08:00:00Z", "2026-02-20T08:00:00Z"];
const DISMISSED: &str = "had its outstanding times dismissed";

pub(super) fn every_time(schedule: &str, spec: Value) -> Value {
    annotated(BATCH.cronjob(schedule, "1h", spec), "missed-runs", "all")
}

impl Scene {
    /// A backfill of 25 days has failed for [`BAD_DAYS`], and it is 08:10.
    async fn with_holes(spec: Value) -> Self {
        let scene = Self::after_run(daily(spec), "Complete").await;
        scene.backfill("month", ALL_DAYS, Jobs::Expire, |time| BAD_DAYS.contains(&time)).await;
        scene.expect("08:10:00", "Incomplete").await;
        scene
    }

    pub(super) async fn outstanding(&self) -> Vec<String> {
        serde_json::from_value(self.listed().await["outstanding"]["times"].take()).unwrap_or_default()
    }

    async fn unfinished_times(&self) -> Vec<String> {
        self.unfinished_jobs().await.into_iter().map(|(_, time)| time).collect()
    }

    /// Rewrites the history with `edit` while no controller runs.
    pub(super) async fn restart_with(&mut self, edit: impl FnOnce(&mut serde_json::Map<String, Value>)) {
        self.world.kill().await;
        let mut history = self.api.history(&self.world);
        edit(history.as_object_mut().unwrap());
        self.api.annotate(&self.world, json!({HISTORY: history.to_string()})).await;
        self.restart(config(&TYPES)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_month_with_three_bad_days_names_all_and_recovers_when_the_last_has_run() {
    let scene = Scene::with_holes(json!({})).await;
    assert_eq!(scene.outstanding().await, BAD_DAYS);
    assert_eq!(scene.chat(), ["failed", "failed"]);
    let alert = scene.firing().remove(0)["annotations"].to_string();
    assert!(BAD_DAYS.iter().all(|day| scene.last_post().contains(day) && alert.contains(day)), "{alert}");
    assert_eq!(scene.api.gauge(&scene.world, "cron_outstanding_times"), 3.0);

    scene.backfill("one", &day(20), Jobs::Expire, |_| false).await;
    scene.expect("10:00:00", "Incomplete").await;
    assert_eq!((scene.chat().len(), scene.pings().last()), (2, Some(&"down")));
    scene.request("rest", &format!("failed {ALL_DAYS}")).await;
    assert_eq!(scene.unfinished_times().await, BAD_DAYS[..2]);
    scene.end_jobs(Jobs::Expire, |_| false).await;
    scene.expect("10:05:00", "Healthy").await;
    assert_eq!(scene.chat(), ["failed", "failed", "recovered"]);
    assert!(!scene.world.metrics().contains("cron_outstanding_times{"));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn each_time_runs_once_although_it_is_requested_twice_and_the_leader_crashes() {
    for policy in ["Allow", "Forbid"] {
        let mut scene = Scene::with_holes(json!({"concurrencyPolicy": policy})).await;
        let created = scene.world.created("batch");
        let value = format!("failed {ALL_DAYS}");
        let both = json!({"cronjob-controller.dev/run.a": value, "cronjob-controller.dev/run.b": value});
        // The first Job is created, and the write that records it fails.
        scene.world.kill().await;
        scene.api.annotate(&scene.world, both).await;
        scene.fail_writes(500);
        scene.restart(config(&TYPES)).await;
        scene.until("08:11:00").await;
        assert_eq!(scene.unfinished_times().await, [BAD_DAY]);
        scene.world.kill().await;
        scene.world.sandbox.heal();
        for _ in BAD_DAYS {
            scene.restart(config(&TYPES)).await;
            scene.world.pass(Duration::from_secs(30)).await;
            scene.world.finish("default", &scene.unfinished_jobs().await[0].0, "Complete").await;
        }
        scene.expect("08:20:00", "Healthy").await;
        assert_eq!(scene.world.created("batch") - created, 3, "{policy}");
        assert_eq!(scene.listed().await["openRequests"], json!([]));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_time_that_fails_again_stays_and_is_not_retried_by_the_same_request() {
    let scene = Scene::with_holes(json!({})).await;
    scene.backfill("again", &format!("failed {ALL_DAYS}"), Jobs::Kept, |time| time == BAD_DAY).await;
    scene.expect("08:20:00", "Incomplete").await;
    assert_eq!((scene.outstanding().await, scene.unfinished_times().await), (vec![BAD_DAY.to_owned()], vec![]));
    assert_eq!(scene.chat(), ["failed"; 3]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dismissal_acts_once_and_chat_is_told_when_the_last_time_goes() {
    let scene = Scene::with_holes(json!({})).await;
    let events = scene.events();
    scene.request("some", "dismiss 2026-02-01..2026-02-09").await;
    scene.expect("08:12:00", "Incomplete").await;
    assert_eq!((scene.outstanding().await, scene.pings().pop()), (vec![BAD_DAYS[2].to_owned()], Some("down")));
    scene.request("all", &format!("dismiss {ALL_DAYS}")).await;
    scene.expect("08:15:00", "Healthy").await;
    assert_eq!(scene.chat(), ["failed", "failed", DISMISSED]);
    assert_eq!((scene.events(), scene.unfinished_times().await), (events, vec![]));

    // Both annotations are still there.
    scene.backfill("later", &day(3), Jobs::Kept, |_| true).await;
    scene.expect("08:20:00", "Incomplete").await;
    assert_eq!(scene.chat().last().unwrap(), "failed");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dismissal_leaves_the_check_down_while_an_incident_is_open() {
    let scene = Scene::after_run(every_time(DAILY, json!({})), "Failed").await;
    scene.until("08:05:00").await;
    scene.request("all", "dismiss 2026-01-01..2026-12-31").await;
    scene.expect("08:10:00", "Failing").await;
    assert_eq!((scene.outstanding().await, scene.pings().contains(&"up")), (vec![], false));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn messages_name_times_in_the_cronjobs_zone_and_fields_stay_in_utc() {
    let scene = Scene::after_run(every_time("0 17 * * *", json!({"timeZone": "Asia/Tokyo"})), "Failed").await;
    scene.expect("08:05:00", "Failing").await;
    let (local, utc) = (today("17:00:00").replace('Z', "+09:00"), today("08:00:00"));
    let post = scene.last_post();
    for label in ["Scheduled time:", "outstanding:", "--at"] {
        assert!(post.contains(&format!("{label} {local}")), "{post}");
    }
    let ping = scene.requests("healthchecks").pop().unwrap().body;
    assert!(ping.contains(&local) && !ping.contains(&utc), "{ping}");
    assert_eq!(scene.bodies("cloudevents")[0]["data"]["scheduledTime"], utc);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_notification_names_the_api_if_both_have_a_cronjob_of_that_name() {
    let scene = Scene::new(Mode::Adopted, BATCH, failing(BATCH, DAILY)).await;
    scene.world.create(&APIS[1].cronjob("0 20 * * *", "5s", json!({}))).await;
    scene.until("08:01:00").await;
    assert!(scene.last_post().contains("explain c -n default --api kubernetes"), "{}", scene.last_post());
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_first_run_of_a_new_cronjob_is_not_stuck_for_waiting_seconds_behind_a_backfill() {
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, daily(json!({"concurrencyPolicy": "Forbid"}))).await;
    scene.request("old", "2026-02-01..2026-02-02").await;
    let finish_active = async || scene.world.finish("default", &scene.unfinished_jobs().await[0].0, "Complete").await;
    finish_active().await;
    scene.until("08:00:40").await;
    assert_eq!(scene.unfinished_times().await, ["2026-02-02T08:00:00Z"]);
    finish_active().await;
    scene.until("08:01:00").await;
    finish_active().await;
    scene.until("08:05:00").await;
    assert_eq!((scene.chat(), scene.bodies("alertmanager")), Default::default());
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dismissal_outlasts_failing_writes() {
    let mut scene = Scene::with_holes(json!({})).await;
    scene.world.kill().await;
    scene.request("all", &format!("dismiss {ALL_DAYS}")).await;
    scene.fail_writes(500);
    scene.restart(config(&TYPES)).await;
    scene.until("08:10:40").await;
    scene.world.sandbox.heal();
    scene.until("08:20:00").await;
    assert_eq!((scene.outstanding().await, scene.alerts()), (vec![], vec![]));
    assert_eq!(scene.chat(), ["failed", "failed", DISMISSED]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_of_the_schedule_neither_adds_nor_strands_times() {
    let scene = Scene::with_holes(json!({})).await;
    scene.api.edit(&scene.world, json!({"schedule": "15 3,4 * * *"})).await;
    scene.request("rest", &format!("failed {ALL_DAYS}")).await;
    assert_eq!(scene.unfinished_times().await, BAD_DAYS);
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.expect("08:20:00", "Healthy").await;
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn with_missed_runs_all_a_failed_time_outlasts_the_recovery_of_the_schedule() {
    let scene = Scene::after_run(every_time("0,10 8 * * *", json!({})), "Failed").await;
    scene.expect("08:05:00", "Failing").await;
    assert_eq!(scene.alerts(), ["CronJobIncomplete", "CronJobUnhealthy"]);
    scene.until("08:10:05").await;
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.expect("10:00:00", "Incomplete").await;
    assert_eq!(scene.chat(), ["failed", "runs again"]);
    let post = scene.last_post();
    assert!(post.contains(&format!("outstanding: {}", today("08:00:00"))) && post.contains("--failed"), "{post}");

    scene.backfill("rest", "failed 2026-03-01..2026-03-01", Jobs::Kept, |_| false).await;
    scene.expect("10:05:00", "Healthy").await;
    assert_eq!(scene.chat(), ["failed", "runs again", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn one_success_that_ends_the_problem_and_the_last_time_gives_one_recovery() {
    let scene = Scene::after_run(every_time(DAILY, json!({})), "Failed").await;
    scene.backfill("rest", "failed 2026-03-01..2026-03-01", Jobs::Kept, |_| false).await;
    scene.expect("08:05:00", "Healthy").await;
    assert_eq!(scene.chat(), ["failed", "recovered"]);
    assert_eq!(scene.events(), ["08:00 failed", "08:00 recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn without_the_policy_nothing_enters_and_adding_it_later_raises_no_old_failure() {
    let mut scene = Scene::after_run(BATCH.cronjob("0,10 8 * * *", "1h", json!({})), "Failed").await;
    scene.until("08:10:05").await;
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.expect("08:12:00", "Healthy").await;
    scene.api.annotate(&scene.world, json!({"cronjob-controller.dev/missed-runs": "all"})).await;
    scene.restart(config(&TYPES)).await;
    scene.backfill("manual", "now", Jobs::Kept, |_| true).await;
    scene.expect("08:20:00", "Failing").await;
    assert_eq!((scene.outstanding().await, scene.alerts()), (vec![], vec!["CronJobUnhealthy".to_owned()]));

    // Nor do the Jobs, if the history is lost.
    scene.world.kill().await;
    scene.api.annotate(&scene.world, json!({HISTORY: null, "cronjob-controller.dev/run.manual": null})).await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:25:00").await;
    assert_eq!(scene.outstanding().await, NOTHING);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn missed_and_suspended_times_enter_and_excluded_ones_do_not() {
    let cronjob = annotated(every_time("0-9 8 * * *", json!({})), "missed-runs-limit", "2");
    let mut scene = Scene::after_run(annotated(cronjob, "exclude", "Sun 08:03..08:04"), "Complete").await;
    scene.until("08:01:05").await;
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.world.kill().await;
    scene.until("08:06:30").await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:06:40").await;
    scene.suspend("08:06:40", true).await;
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.suspend("08:12:00", false).await;
    scene.end_jobs(Jobs::Kept, |_| false).await;

    scene.expect("08:20:00", "Incomplete").await;
    assert_eq!(scene.outstanding().await, ["08:02:00", "08:04:00", "08:07:00"].map(today));
    assert_eq!(scene.chat()[0], "missed a run");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_deleted_job_and_a_pause_after_failures_leave_their_times_outstanding() {
    let cronjob = annotated(every_time("0-3 8 * * *", json!({})), "pause-after-failures", "1");
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, annotated(cronjob, "exclude", "Sun 08:03..08:04")).await;
    scene.until("08:00:05").await;
    scene.world.delete(BATCH.jobs(), "default", &scene.unfinished_jobs().await[0].0).await;
    scene.expect("08:00:50", "Incomplete").await;
    assert_eq!(scene.chat(), ["failed"]);
    scene.until("08:01:05").await;
    scene.end_jobs(Jobs::Kept, |_| true).await;
    scene.expect("08:10:00", "Failing").await;
    assert_eq!(scene.outstanding().await, ["08:00:00", "08:01:00", "08:02:00"].map(today));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_long_outage_lists_the_newest_10000_times_and_counts_the_others() {
    let cronjob = annotated(every_time(MINUTELY, json!({})), "missed-runs-limit", "1");
    let mut scene = Scene::after_run(cronjob, "Complete").await;
    scene.until("08:01:05").await;
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.world.kill().await;
    scene.world.pass_until("2026-03-09T08:02:10Z").await;
    scene.restart(config(&TYPES)).await;
    scene.world.pass(Duration::from_secs(20)).await;

    let set = scene.listed().await["outstanding"].take();
    let unlisted = json!({"from": today("08:02:00"), "to": "2026-03-02T09:21:00Z", "count": 1520});
    assert_eq!((&set["count"], &set["unlisted"]), (&json!(8 * 1440), &unlisted));
    assert_eq!(set["times"][9_999], "2026-03-09T08:01:00Z");
    scene.request("part", "dismiss 2026-03-02..2026-03-09").await;
    assert_eq!(scene.listed().await["outstanding"]["count"], 1520);
    scene.request("all", "dismiss 2026-03-01..2026-03-09").await;
    assert_eq!(scene.listed().await["outstanding"], Value::Null);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_released_cronjob_keeps_its_times_without_reporting_them() {
    let (scene, built_in) = Scene::adoptable(BATCH, failing(BATCH, "0 7 * * *")).await;
    scene.adopt("08:00:00", &built_in).await;
    scene.request("first", &day(3)).await;
    scene.expect("08:05:00", "Incomplete").await;
    let built_in = scene.release("08:05:00").await;
    scene.until("08:10:00").await;
    assert_eq!((scene.outstanding().await, scene.alerts()), (vec![], vec![]));
    scene.adopt("08:10:00", &built_in).await;
    scene.expect("08:15:00", "Incomplete").await;
    assert_eq!(scene.chat(), ["failed"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn deleting_the_cronjob_ends_the_alert_and_tells_chat() {
    let scene = Scene::with_holes(json!({})).await;
    scene.world.delete(BATCH.cronjobs(), "default", "c").await;
    scene.until("08:12:00").await;
    assert_eq!((scene.chat().pop().unwrap(), scene.alerts()), ("was deleted".to_owned(), vec![]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_history_without_the_set_keeps_its_failed_backfill_and_sends_no_recovery() {
    for is_listed in [true, false] {
        let mut scene = Scene::after_success().await;
        let range = if is_listed { day(3) } else { ALL_DAYS.to_owned() };
        scene.backfill("first", &range, Jobs::Expire, |time| time == BAD_DAY).await;
        scene.until("08:10:00").await;
        assert_eq!(scene.lists_failure(), is_listed);
        scene
            .restart_with(|history| {
                let mut problem = history.remove("outstanding").unwrap()["lastLoss"]["run"].take();
                let incomplete = history.remove("incomplete").unwrap();
                for field in ["since", "kinds", "notified"] {
                    problem[field] = incomplete[field].clone();
                }
                problem["health"] = "Failing".into();
                history.insert("problem".to_owned(), problem);
            })
            .await;
        scene.expect("10:00:00", "Incomplete").await;
        assert_eq!((scene.outstanding().await, scene.chat()), (vec![BAD_DAY.to_owned()], vec!["failed".to_owned()]));
        assert_eq!(scene.api.history(&scene.world).get("problem"), None);
        scene.backfill("rest", &format!("failed {ALL_DAYS}"), Jobs::Expire, |_| false).await;
        scene.expect("10:05:00", "Healthy").await;
        assert_eq!(scene.chat(), ["failed", "recovered"]);
        scene.end().await;
    }
}

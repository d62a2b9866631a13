//! A failed backfill is reported, although later times have succeeded. The CronJob runs daily at 08:00, and the
//! backfills are for days in February. The test plays the Job controller.

use super::logs::{exited, on_log_reads};
use super::*;
use crate::controller::causes::{create_pod, no_image, set_pod};

pub(super) const ALL_DAYS: &str = "2026-02-01..2026-02-25";
pub(super) const BAD_DAY: &str = "2026-02-03T08:00:00Z";

/// What becomes of a Job that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Jobs {
    Kept,
    /// It is deleted ten seconds later.
    Expire,
}

impl Scene {
    /// The run of 08:00 has ended with this `condition`, and it is 08:01.
    pub(super) async fn after_run(cronjob: Value, condition: &str) -> Self {
        let scene = Self::without_jobs(Mode::Adopted, BATCH, cronjob).await;
        scene.until("08:00:05").await;
        scene.end_jobs(Jobs::Kept, |_| condition == "Failed").await;
        scene.until("08:01:00").await;
        scene
    }

    pub(super) async fn after_success() -> Self {
        Self::after_run(daily(json!({})), "Complete").await
    }

    pub(super) async fn request(&self, id: &str, value: &str) {
        self.api.annotate(&self.world, json!({format!("cronjob-controller.dev/run.{id}"): value})).await;
    }

    /// The name and the scheduled time of each unfinished Job, by that time.
    pub(super) async fn unfinished_jobs(&self) -> Vec<(String, String)> {
        let mut jobs = Vec::new();
        for job in self.world.list(self.api.jobs()).await {
            if job["status"]["conditions"].is_null() {
                let time = &job["metadata"]["annotations"]["cronjob-controller.dev/scheduled-time"];
                jobs.push((job["metadata"]["name"].as_str().unwrap().into(), time.as_str().unwrap_or_default().into()));
            }
        }
        jobs.sort_by(|(_, one): &(String, String), (_, other)| one.cmp(other));
        jobs
    }

    /// Ends the Jobs one by one until none is left. Those whose time `is_bad` fail.
    pub(super) async fn end_jobs(&self, jobs: Jobs, is_bad: impl Fn(&str) -> bool) {
        while let Some((name, time)) = self.unfinished_jobs().await.into_iter().next() {
            self.world.finish("default", &name, if is_bad(&time) { "Failed" } else { "Complete" }).await;
            self.world.pass(Duration::from_secs(10)).await;
            if jobs == Jobs::Expire {
                let path = format!("/apis/batch/v1/namespaces/default/jobs/{name}");
                // A history limit may have deleted it already.
                _ = self.world.request(Method::DELETE, &path, &json!({"propagationPolicy": "Background"})).await;
            }
        }
    }

    pub(super) async fn backfill(&self, id: &str, range: &str, jobs: Jobs, is_bad: impl Fn(&str) -> bool) {
        self.request(id, range).await;
        self.end_jobs(jobs, is_bad).await;
    }

    /// The scheduled time and the request of the run that the last `recovered` names.
    pub(super) fn recovered_by(&self) -> (String, Value) {
        let events = self.bodies("cloudevents");
        let data = &events.iter().rfind(|event| event["data"]["kind"] == "recovered").unwrap()["data"];
        (data["scheduledTime"].as_str().unwrap().to_owned(), data["request"].clone())
    }

    pub(super) fn lists_failure(&self) -> bool {
        self.api.history(&self.world)["runs"].as_array().unwrap().iter().any(|run| run["result"] == "failed")
    }
}

pub(super) fn daily(spec: Value) -> Value {
    BATCH.cronjob(DAILY, "1h", spec)
}

pub(super) fn day(day: u32) -> String {
    format!("2026-02-{day:02}..2026-02-{day:02}")
}

#[tokio::test(start_paused = true)]
async fn only_a_success_for_its_own_time_repairs_a_failed_backfill() {
    let scene = Scene::after_success().await;
    scene.backfill("first", &day(3), Jobs::Kept, |_| true).await;
    scene.expect("08:05:00", "Incomplete").await;
    let message = scene.listed().await["message"].to_string();
    assert!(message.contains(&format!("1 scheduled time is outstanding: {BAD_DAY}")), "{message}");
    scene.backfill("other", &day(4), Jobs::Kept, |_| false).await;
    scene.expect("08:10:00", "Incomplete").await;
    assert_eq!(scene.pings(), ["up", "down"]);
    scene.backfill("manual", "now", Jobs::Kept, |_| false).await;
    scene.expect("08:15:00", "Incomplete").await;
    assert_eq!(scene.pings(), ["up", "down", "up"]);

    scene.backfill("repair", &day(3), Jobs::Kept, |_| false).await;
    scene.expect("08:20:00", "Healthy").await;
    assert_eq!(scene.chat(), ["failed", "recovered"]);
    assert_eq!(scene.recovered_by().1, "repair");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn one_bad_day_of_25_outlasts_its_entry_a_restart_and_the_next_scheduled_success() {
    let mut scene = Scene::after_run(BATCH.cronjob("0,30 8 * * *", "1h", json!({})), "Complete").await;
    scene.backfill("month", ALL_DAYS, Jobs::Kept, |time| time == BAD_DAY).await;
    assert!(!scene.lists_failure());
    scene.expect("08:15:00", "Incomplete").await;
    scene.restart(config(&TYPES)).await;
    scene.expect("08:30:05", "Incomplete").await;
    assert_eq!(scene.pings().last(), Some(&"down"));
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.expect("10:00:00", "Incomplete").await;
    assert_eq!((scene.chat(), scene.pings().last()), (vec!["failed".to_owned()], Some(&"up")));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_bad_day_of_which_no_record_is_left_stays_open_until_that_day_succeeds() {
    // `lastFailure` keeps the newer failure, and the Job expires.
    let scene = Scene::after_run(daily(json!({})), "Failed").await;
    scene.backfill("retry", "now", Jobs::Expire, |_| false).await;
    scene.expect("08:05:00", "Healthy").await;
    scene.backfill("month", ALL_DAYS, Jobs::Expire, |time| time == BAD_DAY).await;
    scene.expect("10:00:00", "Incomplete").await;
    scene.backfill("other", &day(4), Jobs::Expire, |_| false).await;
    scene.expect("10:05:00", "Incomplete").await;
    assert_eq!(scene.chat(), ["failed", "recovered", "failed"]);

    scene.backfill("repair", &day(3), Jobs::Expire, |_| false).await;
    scene.expect("10:10:00", "Healthy").await;
    assert_eq!(scene.chat(), ["failed", "recovered", "failed", "recovered"]);
    assert_eq!(scene.recovered_by(), (BAD_DAY.to_owned(), json!("repair")));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_range_that_is_repeated_whole_after_the_fix_recovers_once() {
    for jobs in [Jobs::Kept, Jobs::Expire] {
        for are_all_bad in [false, true] {
            let scene = Scene::after_success().await;
            scene.backfill("month", ALL_DAYS, jobs, |time| are_all_bad || time == BAD_DAY).await;
            scene.expect("10:00:00", "Incomplete").await;
            // The second post names the times that have failed since the first.
            let failures = vec!["failed"; 1 + usize::from(are_all_bad)];
            assert_eq!(scene.chat(), failures, "{jobs:?} {are_all_bad}");
            scene.backfill("again", ALL_DAYS, jobs, |_| false).await;
            scene.expect("12:00:00", "Healthy").await;
            assert_eq!(scene.chat(), [failures, vec!["recovered"]].concat(), "{jobs:?} {are_all_bad}");
            let last_bad_day = if are_all_bad { "2026-02-25T08:00:00Z" } else { BAD_DAY };
            assert_eq!(scene.recovered_by(), (last_bad_day.to_owned(), json!("again")));
            scene.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_backfill_that_repairs_the_scheduled_failure_recovers_and_names_its_bad_day() {
    for jobs in [Jobs::Kept, Jobs::Expire] {
        let scene = Scene::after_run(daily(json!({})), "Failed").await;
        scene.backfill("month", &format!("2026-02-01..{}", today("08:00:00")), jobs, |time| time == BAD_DAY).await;
        scene.expect("08:30:00", "Incomplete").await;
        assert_eq!(scene.chat(), ["failed", "failed", "runs again"]);
        let post = scene.last_post();
        assert!(post.contains(BAD_DAY) && post.contains("`kubectl cron backfill c -n default --failed`"), "{post}");
        assert!(!scene.pings().contains(&"up"));
        scene.backfill("repair", &day(3), jobs, |_| false).await;
        scene.expect("08:35:00", "Healthy").await;
        assert_eq!(scene.chat(), ["failed", "failed", "runs again", "recovered"]);
        assert!(!scene.last_post().contains("outstanding"));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_repair_of_a_backfill_does_not_repair_a_newer_failure() {
    let scene = Scene::after_run(daily(json!({})), "Failed").await;
    scene.backfill("first", &day(3), Jobs::Kept, |_| true).await;
    scene.backfill("repair", &day(3), Jobs::Kept, |_| false).await;
    scene.expect("08:10:00", "Failing").await;
    assert_eq!(scene.chat(), ["failed", "failed"]);
    assert_eq!(scene.alerts(), ["CronJobUnhealthy"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_stuck_backfill_that_fails_has_not_recovered() {
    let scene = Scene::after_run(daily(json!({"successfulJobsHistoryLimit": 0})), "Complete").await;
    scene.request("first", &day(3)).await;
    create_pod(&scene.world, BATCH, "Pending", no_image()).await;
    scene.set_job_status(json!({"startTime": today("08:01:01"), "active": 1})).await;
    scene.expect("08:03:00", "Blocked").await;
    scene.fail_newest_job().await;
    scene.expect("08:10:00", "Incomplete").await;
    assert_eq!((scene.chat(), scene.pings().last()), (vec!["is stuck".to_owned(), "failed".to_owned()], Some(&"down")));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_bad_day_that_leaves_the_history_while_its_log_is_read_is_still_announced() {
    let mut scene = Scene::after_run(daily(json!({"successfulJobsHistoryLimit": 0})), "Complete").await;
    scene.world.options.read_logs = true;
    scene.restart(config(&TYPES)).await;
    scene.until("08:02:00").await;
    scene.world.sandbox.faults().install(on_log_reads(Fault::refuse(500, None)));
    scene.request("first", &day(3)).await;
    create_pod(&scene.world, BATCH, "Running", json!({"running": {"startedAt": today("08:02:01")}})).await;
    let (bad_job, _) = scene.unfinished_jobs().await.remove(0);
    scene.request("rest", "2026-02-04..2026-02-25").await;

    set_pod(&scene.world, "Failed", exited(1, "08:02:03")).await;
    scene.world.finish("default", &bad_job, "Failed").await;
    while let Some((name, _)) = scene.unfinished_jobs().await.into_iter().next() {
        scene.world.pass(Duration::from_millis(100)).await;
        scene.world.finish("default", &name, "Complete").await;
    }
    assert!(!scene.lists_failure() && scene.chat().is_empty());
    scene.expect("08:10:00", "Incomplete").await;
    assert_eq!(scene.chat(), ["failed"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_backfill_neither_pauses_nor_is_behind_nor_affects_a_dependent() {
    let upstream = annotated(annotated(daily(json!({})), "pause-after-failures", "1"), "succeed-within", "10m");
    let scene = Scene::after_run(upstream, "Complete").await;
    let mut dependent = annotated(BATCH.cronjob("20 8 * * *", "1h", json!({})), "after", "c");
    dependent["metadata"]["name"] = "dependent".into();
    scene.world.create(&dependent).await;
    scene.backfill("again", &format!("2026-02-26..{}", today("08:00:00")), Jobs::Kept, |_| true).await;

    scene.until("08:20:05").await;
    assert_eq!(scene.world.job_names(BATCH.jobs(), "dependent").await.len(), 1);
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.until("08:40:00").await;
    assert_eq!(scene.listed().await["health"], "Incomplete");
    assert_eq!(scene.alerts().len(), 1, "{:?}", scene.firing());
    assert!(!json!(scene.bodies("slack")).to_string().contains("dependent"));
    assert_eq!(scene.api.history(&scene.world).get("paused"), None);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_bad_day_of_a_suspended_cronjob_is_reported_until_it_is_suspended_again() {
    let scene = Scene::after_success().await;
    scene.suspend("08:01:00", true).await;
    scene.backfill("month", ALL_DAYS, Jobs::Expire, |time| time == BAD_DAY).await;
    scene.expect("08:10:00", "Incomplete").await;
    scene.suspend("08:10:00", false).await;
    scene.suspend("08:11:00", true).await;
    scene.expect("08:20:00", "Suspended").await;
    scene.suspend("08:20:00", false).await;
    scene.expect("08:21:00", "Incomplete").await;
    assert_eq!(scene.chat(), ["failed"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_backfill_does_not_hide_the_next_problem_of_a_scheduled_run_from_chat() {
    for problem in ["failed", "is stuck"] {
        let scene = Scene::after_run(BATCH.cronjob("0,10,20 8 * * *", "1h", json!({})), "Complete").await;
        scene.backfill("first", &format!("{BAD_DAY}..{BAD_DAY}"), Jobs::Kept, |_| true).await;
        scene.until("08:10:05").await;
        if problem == "failed" {
            scene.end_jobs(Jobs::Kept, |_| true).await;
            // The second failure in a row waits for the reminder, as it does without a backfill.
            scene.until("08:20:05").await;
            scene.end_jobs(Jobs::Kept, |_| true).await;
        }
        scene.until("08:30:00").await;
        assert_eq!(scene.chat(), ["failed", problem]);
        assert!(scene.last_post().contains(&today("08:10:00")), "{}", scene.last_post());
        assert_eq!(scene.alerts(), ["CronJobIncomplete", "CronJobUnhealthy"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stuck_backfill_does_not_hide_from_chat_that_scheduled_runs_are_missed() {
    let cronjob = BATCH.cronjob("0,10,20 8 * * *", "1h", json!({"concurrencyPolicy": "Forbid"}));
    let scene = Scene::after_run(cronjob, "Complete").await;
    scene.request("first", &format!("{BAD_DAY}..{BAD_DAY}")).await;
    create_pod(&scene.world, BATCH, "Pending", no_image()).await;
    scene.set_job_status(json!({"startTime": today("08:01:01"), "active": 1})).await;
    scene.until("08:22:00").await;
    assert_eq!(scene.chat(), ["is stuck", "missed a run"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_that_goes_on_failing_between_scheduled_successes_is_posted_at_its_first_failure_and_its_end() {
    let scene = Scene::after_run(BATCH.cronjob(MINUTELY, "1h", json!({})), "Complete").await;
    scene.request("minutes", "2026-02-01T00:00..2026-02-01T00:24").await;
    for minute in 1..30 {
        scene.until(&format!("08:{minute:02}:05")).await;
        let jobs = scene.unfinished_jobs().await;
        scene.world.finish("default", &jobs[0].0, "Complete").await;
        scene.until(&format!("08:{minute:02}:30")).await;
        // The end of one Job of the backfill starts another, which is newer than the success, and fails too.
        if let Some((oldest, _)) = jobs.get(1) {
            scene.world.finish("default", oldest, "Failed").await;
            scene.world.pass(Duration::from_secs(5)).await;
            if let Some((newest, _)) = scene.unfinished_jobs().await.pop() {
                scene.world.finish("default", &newest, "Failed").await;
            }
        }
    }
    scene.expect("08:29:50", "Incomplete").await;
    assert_eq!(scene.chat(), ["failed", "failed"]);
    assert!(scene.last_post().contains("25 scheduled times are outstanding"), "{}", scene.last_post());
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_that_outlasts_a_scheduled_success_is_reported_when_it_fails() {
    for is_stuck in [false, true] {
        let scene = Scene::after_run(BATCH.cronjob("0,3,6 8 * * *", "1h", json!({})), "Complete").await;
        scene.request("slow", &format!("{BAD_DAY}..{BAD_DAY}")).await;
        let (backfill, _) = scene.unfinished_jobs().await.remove(0);
        if is_stuck {
            create_pod(&scene.world, BATCH, "Pending", no_image()).await;
        }
        scene.until("08:03:05").await;
        let (scheduled, _) = scene.unfinished_jobs().await.remove(0);
        scene.world.finish("default", &scheduled, "Complete").await;
        scene.until("08:04:00").await;
        scene.world.finish("default", &backfill, "Failed").await;

        scene.expect("08:06:05", "Incomplete").await;
        scene.end_jobs(Jobs::Kept, |_| false).await;
        scene.expect("08:08:00", "Incomplete").await;
        assert_eq!(scene.chat(), if is_stuck { &["is stuck", "failed"][..] } else { &["failed"] });
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_backfill_that_fails_after_a_second_one_has_done_its_time_raises_no_alarm() {
    let scene = Scene::after_success().await;
    scene.request("slow", &day(3)).await;
    let (slow, _) = scene.unfinished_jobs().await.remove(0);
    scene.until("08:02:00").await;
    scene.request("second", &day(3)).await;
    let (second, _) = scene.unfinished_jobs().await.into_iter().find(|(name, _)| *name != slow).unwrap();
    scene.world.finish("default", &second, "Complete").await;
    scene.until("08:05:00").await;
    scene.world.finish("default", &slow, "Failed").await;
    scene.expect("08:10:00", "Healthy").await;
    assert_eq!(scene.chat(), NOTHING);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn calling_a_backfill_off_raises_no_alarm_whether_or_not_a_later_time_has_succeeded() {
    let never_run = Scene::without_jobs(Mode::Adopted, BATCH, BATCH.cronjob("0 7 * * *", "1h", json!({}))).await;
    check_calling_off(never_run).await;
    check_calling_off(Scene::after_success().await).await;
}

async fn check_calling_off(scene: Scene) {
    scene.until("08:01:00").await;
    scene.request("off", "2026-02-01..2026-02-03").await;
    scene.until("08:01:30").await;
    scene.request("off", "cancelled 2026-02-01..2026-02-03").await;
    for (name, _) in scene.unfinished_jobs().await {
        scene.world.delete(BATCH.jobs(), "default", &name).await;
        scene.world.pass(Duration::from_secs(1)).await;
    }
    scene.expect("08:10:00", "Healthy").await;
    assert_eq!((scene.chat(), scene.counts().await[1]), (vec![], 3));

    scene.backfill("control", &day(4), Jobs::Kept, |_| true).await;
    scene.expect("08:15:00", "Incomplete").await;
    assert_eq!(scene.chat(), ["failed"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_stuck_backfill_that_is_deleted_has_failed() {
    let scene = Scene::after_run(daily(json!({"successfulJobsHistoryLimit": 0})), "Complete").await;
    scene.request("first", &day(3)).await;
    create_pod(&scene.world, BATCH, "Pending", no_image()).await;
    scene.expect("08:03:00", "Blocked").await;
    let (stuck, _) = scene.unfinished_jobs().await.remove(0);
    scene.world.delete(BATCH.jobs(), "default", &stuck).await;
    scene.expect("08:10:00", "Incomplete").await;
    assert_eq!((scene.chat(), scene.pings().last()), (vec!["is stuck".to_owned(), "failed".to_owned()], Some(&"down")));
    scene.end().await;
}

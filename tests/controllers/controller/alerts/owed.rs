//! A wanted time is owed until it has succeeded, however its run is lost. The test plays the Job controller, and the
//! clean-up of the built-in CronJob controller.

use cronjob_controller::sandbox::call::Subresource;
use cronjob_controller::sandbox::faults::{Hold, Release};

use super::backfills::{BAD_DAY, Jobs, daily, day};
use super::outstanding::every_time;
use super::*;
use crate::controller::world::run_of;

const HOURLY: &str = "0 * * * *";

impl Scene {
    pub(super) async fn delete_job(&self, name: &str) {
        self.world.delete(self.api.jobs(), "default", name).await;
        self.world.pass(Duration::from_secs(2)).await;
    }

    /// As the built-in controller does once the Jobs have finished.
    async fn clear_active_list(&self) {
        let path = "/apis/batch/v1/namespaces/default/cronjobs/c/status";
        self.world.request(Method::PATCH, path, &json!({"status": {"active": null}})).await.unwrap();
    }

    pub(super) async fn remove_request(&self, id: &str) {
        self.api.annotate(&self.world, json!({format!("cronjob-controller.dev/run.{id}"): null})).await;
    }

    /// The five runs from 08:00 to 08:04 are active. The leader stops, they end, and the built-in controller deletes
    /// all but the last.
    async fn with_cleanup_during_outage(condition: &str, may_hold_jobs: bool) -> Self {
        let mut scene = Self::idle(Mode::Adopted, BATCH, every_time("0-4 8 * * *", json!({}))).await;
        scene.world.denies_reviews = !may_hold_jobs;
        scene.until("08:04:10").await;
        scene.restart(config(&TYPES)).await;
        scene.until("08:04:30").await;
        let jobs = scene.unfinished_jobs().await;
        assert_eq!((jobs.len(), scene.outstanding().await), (5, vec![]));
        scene.world.kill().await;
        for (name, _) in &jobs {
            scene.world.finish("default", name, condition).await;
        }
        scene.clear_active_list().await;
        for (name, _) in &jobs[..4] {
            scene.delete_job(name).await;
        }
        scene.restart(config(&TYPES)).await;
        scene.until("08:06:00").await;
        scene
    }
}

pub(super) fn minutes(minutes: impl IntoIterator<Item = u32>) -> Vec<String> {
    minutes.into_iter().map(|minute| today(&format!("08:{minute:02}:00"))).collect()
}

#[tokio::test(start_paused = true)]
async fn the_cleanup_during_an_outage_hides_no_result() {
    for (condition, outstanding) in [("Failed", minutes(0..5)), ("Complete", vec![])] {
        let scene = Scene::with_cleanup_during_outage(condition, true).await;
        assert_eq!(scene.outstanding().await, outstanding);
        let outcomes = scene.api.outcomes(&scene.world);
        assert!(outcomes.len() == 5 && outcomes.iter().all(|it| !it.contains("unknown")), "{outcomes:?}");
        assert_eq!(scene.world.list(BATCH.jobs()).await.len(), 1, "the finalizers are removed");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_finalizer_a_time_whose_job_is_gone_is_outstanding_with_an_unknown_result() {
    let scene = Scene::with_cleanup_during_outage("Complete", false).await;
    assert_eq!(scene.outstanding().await, minutes(0..4));
    assert_eq!(scene.api.outcomes(&scene.world).iter().filter(|it| it.ends_with("unknown")).count(), 4);
    assert_eq!(scene.alerts(), ["CronJobIncomplete"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_dies_after_it_has_deleted_a_job_loses_no_time() {
    let cases = [
        ("clean-up", every_time("0,5 8 * * *", json!({"failedJobsHistoryLimit": 0}))),
        ("max-duration", annotated(every_time("0 8 * * *", json!({})), "max-duration", "5m")),
        ("Replace", every_time("0,5 8 * * *", json!({"concurrencyPolicy": "Replace"}))),
    ];
    for (case, cronjob) in cases {
        let mut scene = Scene::without_jobs(Mode::Adopted, BATCH, cronjob).await;
        scene.until("08:04:50").await;
        let (first, _) = scene.unfinished_jobs().await.remove(0);
        scene.fail_writes(500);
        if case == "clean-up" {
            scene.world.finish("default", &first, "Failed").await;
        }
        scene.until("08:05:20").await;
        scene.world.kill().await;
        scene.world.sandbox.heal();
        scene.restart(config(&TYPES)).await;
        scene.until("08:06:00").await;
        assert_eq!(scene.outstanding().await, minutes([0]), "{case}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_hours_of_a_suspension_beyond_the_limit_or_the_deadline_are_outstanding() {
    for spec in [json!({}), json!({"startingDeadlineSeconds": 100 * 3600})] {
        let mut cronjob = every_time(HOURLY, spec.clone());
        if spec != json!({}) {
            cronjob = annotated(cronjob, "missed-runs-limit", "200");
        }
        let scene = Scene::after_run(cronjob, "Complete").await;
        scene.suspend("08:30:00", true).await;
        scene.world.pass_until("2026-03-06T08:30:00Z").await;
        assert_eq!(scene.outstanding().await, NOTHING);
        scene.api.edit(&scene.world, json!({"suspend": false})).await;
        scene.world.pass(Duration::from_secs(60)).await;

        let times = scene.outstanding().await;
        assert_eq!((times.len(), &*times[0], &*times[19]), (20, "2026-03-01T09:00:00Z", "2026-03-02T04:00:00Z"));
        assert_eq!(scene.unfinished_jobs().await.len(), 100, "active first runs are not outstanding");
        assert!(scene.alerts().contains(&"CronJobIncomplete".to_owned()));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_time_that_a_backfill_has_completed_or_covers_is_not_outstanding_when_it_is_passed_over() {
    let cronjob = annotated(every_time("0-9 8 * * *", json!({})), "missed-runs-limit", "1");
    let scene = Scene::after_run(cronjob, "Complete").await;
    scene.end_jobs(Jobs::Kept, |_| false).await;
    scene.suspend("08:01:30", true).await;
    scene.until("08:10:00").await;
    scene.backfill("done", "2026-03-01T08:02..2026-03-01T08:03", Jobs::Expire, |_| false).await;
    // These push the entries of those two out of the history.
    scene.backfill("old", "2026-02-27..2026-02-28", Jobs::Expire, |_| false).await;
    scene.request("active", "2026-03-01T08:04..2026-03-01T08:04").await;
    scene.suspend("08:20:00", false).await;
    assert_eq!(scene.outstanding().await, minutes(5..9));

    // The debt from before that backfill stays when it is called off.
    scene.remove_request("active").await;
    let (job, _) = scene.unfinished_jobs().await.into_iter().find(|(name, _)| name.starts_with("c-b")).unwrap();
    scene.delete_job(&job).await;
    assert_eq!(scene.outstanding().await, minutes(4..9));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_during_a_suspension_leaves_the_backlog_outstanding_without_the_excluded_times() {
    let cronjob = annotated(every_time("0-5 8 * * *", json!({})), "exclude", "Sun 08:03..08:04");
    let mut scene = Scene::without_jobs(Mode::Adopted, BATCH, cronjob).await;
    scene.suspend("07:59:40", true).await;
    scene.until("08:10:00").await;
    scene.api.edit(&scene.world, json!({"schedule": "30 9 * * *"})).await;
    scene.restart(config(&TYPES)).await;
    scene.suspend("08:15:00", false).await;
    scene.expect("08:20:00", "Incomplete").await;
    assert_eq!(scene.outstanding().await, minutes([0, 1, 2, 4, 5]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_while_runs_wait_leaves_all_their_times_outstanding() {
    let cronjob = every_time("0-3 8 * * *", json!({"concurrencyPolicy": "Forbid"}));
    let scene = Scene::without_jobs(Mode::Adopted, BATCH, annotated(cronjob, "exclude", "Sun 08:02..08:03")).await;
    scene.until("08:03:30").await;
    scene.api.edit(&scene.world, json!({"schedule": "30 9 * * *"})).await;
    scene.end_jobs(Jobs::Kept, |_| false).await;
    assert_eq!(scene.outstanding().await, minutes([1, 3]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn only_cancelling_the_request_first_calls_off_the_deleted_job_of_a_backfill() {
    let (kept, cancelled) = (json!(day(3)), json!(format!("cancelled {}", day(3))));
    for (request, outstanding) in [(kept, vec![BAD_DAY]), (Value::Null, vec![BAD_DAY]), (cancelled, vec![])] {
        let scene = Scene::after_success().await;
        scene.request("one", &day(3)).await;
        scene.api.annotate(&scene.world, json!({"cronjob-controller.dev/run.one": request})).await;
        scene.delete_job(&scene.unfinished_jobs().await[0].0).await;
        scene.until("08:05:00").await;
        assert_eq!(scene.outstanding().await, outstanding);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_does_not_take_the_deletion_of_the_old_one_for_a_call_off() {
    let mut scene = Scene::after_run(annotated(daily(json!({})), "max-duration", "5m"), "Complete").await;
    scene.request("one", &day(3)).await;
    scene.request("one", &format!("cancelled {}", day(3))).await;
    scene.until("08:05:50").await;
    scene.fail_writes(500);
    scene.until("08:06:20").await;
    scene.world.kill().await;
    scene.world.sandbox.heal();
    scene.restart(config(&TYPES)).await;
    scene.expect("08:10:00", "Incomplete").await;
    assert_eq!(scene.outstanding().await, [BAD_DAY]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_outlives_eleven_later_runs_still_settles_its_time() {
    for (condition, outstanding) in [("Failed", minutes([0])), ("Complete", vec![])] {
        let mut scene = Scene::without_jobs(Mode::Adopted, BATCH, every_time("0-11 8 * * *", json!({}))).await;
        scene.until("08:11:30").await;
        let jobs = scene.unfinished_jobs().await;
        for (name, _) in &jobs[1..] {
            scene.world.finish("default", name, "Complete").await;
        }
        scene.until("08:12:00").await;
        scene.world.kill().await;
        scene.world.finish("default", &jobs[0].0, condition).await;
        scene.clear_active_list().await;
        scene.restart(config(&TYPES)).await;
        scene.until("08:15:00").await;
        assert_eq!(scene.outstanding().await, outstanding);
        assert_eq!(scene.api.history(&scene.world)["owed"].get("started"), None);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_fails_while_the_label_is_missing_leaves_its_time_outstanding() {
    let mut cronjob = every_time(DAILY, json!({"startingDeadlineSeconds": 0}));
    cronjob["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": "true"});
    let mut scene = Scene::idle(Mode::Adopted, BATCH, cronjob).await;
    scene.world.options.scope = CronJobScope::Marked;
    scene.restart(config(&TYPES)).await;
    scene.until("08:00:30").await;
    scene.api.patch(&scene.world, json!({"metadata": {"labels": null}})).await;
    scene.until("08:03:00").await;
    scene.end_jobs(Jobs::Kept, |_| true).await;
    scene.clear_active_list().await;
    scene.until("08:05:00").await;
    scene.mark("true", json!(0)).await;
    assert_eq!(scene.outstanding().await, minutes([0]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_success_of_either_job_for_one_time_settles_it() {
    for scheduled_succeeds in [true, false] {
        let scene = Scene::without_jobs(Mode::Adopted, BATCH, every_time(DAILY, json!({}))).await;
        scene.until("08:00:30").await;
        scene.request("twin", "2026-03-01..2026-03-01").await;
        let mut jobs = Vec::from_iter(scene.unfinished_jobs().await.into_iter().map(|(name, _)| name));
        jobs.sort_by_key(|name| name.starts_with("c-b") == scheduled_succeeds);
        scene.world.finish("default", &jobs[0], "Complete").await;
        // These push the entry of that success out of the history.
        scene.request("old", "2026-02-01..2026-02-12").await;
        while let Some((name, _)) = scene.unfinished_jobs().await.into_iter().find(|(name, _)| *name != jobs[1]) {
            scene.world.finish("default", &name, "Complete").await;
            scene.world.pass(Duration::from_secs(2)).await;
        }
        scene.end_jobs(Jobs::Kept, |_| true).await;
        assert_eq!(scene.outstanding().await, NOTHING, "{scheduled_succeeds}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_active_job_of_a_history_without_owed_times_becomes_owed_and_old_jobs_do_not() {
    let mut scene = Scene::after_run(every_time("0,2 8 * * *", json!({})), "Failed").await;
    scene.request("all", "dismiss 2026-03-01..2026-03-01").await;
    scene.until("08:02:30").await;
    scene.restart_with(|history| drop(history.remove("owed"))).await;
    scene.until("08:03:00").await;
    assert_eq!(scene.outstanding().await, NOTHING);
    scene.world.kill().await;
    scene.clear_active_list().await;
    scene.delete_job(&scene.unfinished_jobs().await[0].0).await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:05:00").await;
    assert_eq!(scene.outstanding().await, minutes([2]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_status_of_a_volcano_cronjob_passes_no_time_that_its_history_lacks() {
    let api = APIS[1];
    let cronjob = annotated(api.cronjob("0-4 8 * * *", "5s", json!({})), "missed-runs", "all");
    let mut scene = Scene::idle(Mode::Adopted, api, annotated(cronjob, "missed-runs-limit", "1")).await;
    scene.world.run_jobs();
    scene.until("08:04:10").await;
    let fault = Fault::refuse(500, None).on(Verb::Patch).resource(api.group, "cronjobs");
    scene.world.sandbox.faults().install(fault.subresource(Subresource::Main));
    scene.restart(config(&TYPES)).await;
    scene.until("08:04:30").await;
    scene.world.kill().await;
    scene.world.sandbox.heal();
    scene.restart(config(&TYPES)).await;
    scene.until("08:06:00").await;
    assert_eq!((scene.outstanding().await, scene.world.created(api.group)), (minutes(0..4), 1));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_set_keeps_its_alert_and_the_rest_of_the_history() {
    let mut scene = Scene::after_success().await;
    scene.backfill("first", &day(3), Jobs::Kept, |_| true).await;
    scene.restart_with(|history| history["outstanding"]["times"][0][2] = "many".into()).await;
    scene.expect("08:10:00", "Incomplete").await;
    assert_eq!(scene.api.outcomes(&scene.world), ["08:00 succeeded", "08:00 failed"]);
    assert_eq!(scene.listed().await["outstanding"]["unlisted"]["from"], BAD_DAY);
    let warning = scene.world.said("c").into_iter().find(|said| said.reason == "HistoryReset").unwrap();
    assert!(warning.message.contains("field outstanding"), "{}", warning.message);
    assert_eq!((scene.chat(), scene.world.created("batch")), (vec!["failed".to_owned()], 2));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_reversed_range_gets_a_warning_and_the_hint_for_a_dismissal_starts_nothing() {
    let scene = Scene::after_success().await;
    for word in ["failed", "dismiss"] {
        scene.request(word, &format!("{word} 2026-02-09..2026-02-01")).await;
        let warning = scene.world.said("c").pop().unwrap();
        assert_eq!(warning.reason, "RequestRejected");
        assert!(
            warning.message.contains(&format!("run.{word} is not carried out: its range ends before")),
            "{warning:?}"
        );
    }
    for value in ["dismiss", "dismiss all", "dismiss 2026-02-03"] {
        scene.request("bad", value).await;
        let warning = scene.world.said("c").pop().unwrap();
        assert!(warning.message.contains("write dismiss 2026-12-01..2026-12-07"), "{warning:?}");
    }
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dependent_that_catches_up_behind_its_upstream_is_never_overdue() {
    for policy in ["Allow", "Forbid"] {
        let report = annotated(BATCH.cronjob(MINUTELY, "2s", json!({"concurrencyPolicy": policy})), "after", "etl");
        let mut scene = Scene::idle(Mode::Adopted, BATCH, annotated(report, "missed-runs", "all")).await;
        let mut etl =
            annotated(annotated(failing(BATCH, MINUTELY), "missed-runs", "all"), "exclude", "Sun 08:02..08:03");
        etl["metadata"]["name"] = "etl".into();
        scene.world.create(&etl).await;
        scene.world.run_jobs_with_pods();
        scene.restart(config(&TYPES)).await;
        let edit_etl = async |spec| scene.world.patch(BATCH.cronjobs(), "default", "etl", &json!({"spec": spec})).await;
        scene.until("08:00:30").await;
        let annotations = json!({"sandbox.cronjob-controller.dev/outcome": "complete"});
        edit_etl(json!({"suspend": true, "jobTemplate": {"metadata": {"annotations": annotations}}})).await;
        scene.until("08:06:30").await;
        edit_etl(json!({"suspend": false})).await;
        scene.until("08:20:30").await;

        assert_eq!(scene.outstanding().await, minutes([0]));
        let reports = ["slack", "alertmanager", "cloudevents"].map(|receiver| scene.bodies(receiver));
        let reports = json!(reports).to_string();
        assert!(!reports.to_lowercase().contains("overdue") && !reports.contains("none has started"), "{reports}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn chat_is_told_of_a_time_that_a_backfill_passes_over() {
    let scene =
        Scene::without_jobs(Mode::Adopted, BATCH, annotated(daily(json!({"suspend": true})), "after", "etl")).await;
    let mut etl = annotated(daily(json!({"suspend": true})), "run.days", "2026-02-03..2026-02-04");
    etl["metadata"]["name"] = "etl".into();
    scene.world.create(&etl).await;
    scene.until("08:05:00").await;
    scene.backfill("days", "2026-02-03..2026-02-04", Jobs::Kept, |time| time == BAD_DAY).await;
    scene.until("08:10:00").await;

    assert_eq!((scene.outstanding().await, scene.chat()), (vec![BAD_DAY.to_owned()], vec!["missed a run".to_owned()]));
    assert!(scene.last_post().contains(&format!("explain c -n default --at {BAD_DAY}")), "{}", scene.last_post());
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_pause_skips_its_own_times_and_leaves_the_backlog_from_before_it_outstanding() {
    for stays_suspended in [false, true] {
        let mut scene = Scene::without_jobs(Mode::Adopted, BATCH, every_time("0-6 8 * * *", json!({}))).await;
        scene.suspend("07:59:40", true).await;
        scene.until("08:02:30").await;
        let annotations = json!({"cronjob-controller.dev/pause-until": today("08:10:00")});
        let pause = json!({"metadata": {"annotations": annotations}, "spec": {"suspend": stays_suspended}});
        scene.api.patch(&scene.world, pause).await;
        scene.world.kill().await;
        scene.until("08:05:30").await;
        scene.restart(config(&TYPES)).await;
        scene.suspend("08:12:00", false).await;
        assert_eq!((scene.outstanding().await, scene.world.created("batch")), (minutes(0..3), 0));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_was_deleted_during_an_outage_may_have_done_its_work() {
    let mut scene = Scene::without_jobs(Mode::Adopted, BATCH, every_time(DAILY, json!({}))).await;
    scene.until("08:00:30").await;
    scene.world.kill().await;
    scene.delete_job(&scene.unfinished_jobs().await[0].0).await;
    scene.restart(config(&TYPES)).await;
    scene.expect("08:05:00", "Incomplete").await;
    let run = scene.api.history(&scene.world)["runs"][0].take();
    assert_eq!((&run["result"], run.get("deleted")), (&json!("unknown"), None));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dependent_names_what_its_oldest_run_waits_for() {
    for (backfills, awaited) in [(false, "is still running"), (true, "for its backfill run.days")] {
        let report = annotated(every_time("1-59/2 * * * *", json!({})), "after", "etl");
        let scene = Scene::without_jobs(Mode::Adopted, BATCH, report).await;
        let mut etl = every_time(MINUTELY, json!({}));
        etl["metadata"]["name"] = "etl".into();
        scene.world.create(&etl).await;
        scene.until("08:00:30").await;
        if backfills {
            scene.end_jobs(Jobs::Kept, |_| false).await;
            let request = json!({"cronjob-controller.dev/run.days": "2026-03-01T07:00..2026-03-01T08:00"});
            scene.world.patch(BATCH.cronjobs(), "default", "etl", &json!({"metadata": {"annotations": request}})).await;
        }
        for minute in 1..4 {
            scene.until(&format!("08:0{minute}:10")).await;
            scene.world.finish("default", &run_of("etl", &minutes([minute])[0]), "Complete").await;
        }
        scene.until("08:03:30").await;
        let listed = scene.listed().await;
        assert!(listed["health"] == "Waiting" && listed["message"].as_str().unwrap().contains(awaited), "{listed}");
        assert_eq!(scene.chat(), NOTHING);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_repetition_starts_no_time_whose_success_the_same_reconcile_records() {
    let mut scene = Scene::without_jobs(Mode::Adopted, BATCH, every_time(DAILY, json!({"suspend": true}))).await;
    scene.until("08:01:00").await;
    scene.backfill("early", "2026-03-01..2026-03-01", Jobs::Kept, |_| true).await;
    scene.suspend("08:05:00", false).await;
    let (scheduled, _) = scene.unfinished_jobs().await.remove(0);
    assert_eq!(scene.outstanding().await, minutes([0]));

    scene.world.kill().await;
    scene.world.finish("default", &scheduled, "Complete").await;
    scene.clear_active_list().await;
    scene.request("again", "failed 2026-03-01..2026-03-01").await;
    scene.restart(config(&TYPES)).await;
    scene.until("08:07:00").await;
    assert_eq!((scene.unfinished_jobs().await, scene.outstanding().await), (vec![], vec![]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_requested_run_that_no_cache_shows_gets_its_result_from_the_api_server() {
    for (request, get_fails) in [(day(3), false), (day(3), true), ("now".to_owned(), false)] {
        let mut scene = Scene::after_success().await;
        scene.world.sandbox.hold_cache(BATCH.jobs(), Hold { until: Release::Told, lists: true });
        scene.request("one", &request).await;
        scene.world.kill().await;
        let created = scene.world.status(BATCH.cronjobs(), "default", "c")["active"][0]["name"].clone();
        scene.world.finish("default", created.as_str().unwrap(), "Complete").await;
        scene.clear_active_list().await;
        if get_fails {
            scene
                .world
                .sandbox
                .faults()
                .install(Fault::refuse(500, None).on(Verb::Get).resource("batch", "jobs").times(3));
        }
        scene.restart(config(&TYPES)).await;
        scene.until("08:04:00").await;

        let outcomes = scene.api.outcomes(&scene.world);
        assert!(outcomes.len() == 2 && outcomes.iter().all(|it| it.ends_with("succeeded")), "{request}: {outcomes:?}");
        assert_eq!((scene.outstanding().await, scene.chat()), (vec![], vec![]));
        scene.world.sandbox.heal();
        scene.end().await;
    }
}

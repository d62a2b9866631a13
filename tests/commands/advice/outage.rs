//! `trigger --failed` after an outage that has hit ordinary CronJobs and those whose every time counts.

use serde_json::{Value, json};

use super::cluster::at;
use super::outstanding::{adopted, days};
use super::pipelines::{DAILY, member, outstanding, start, succeeded};
use super::user::User;
use crate::dashboard::served::assert_shows;

const THRICE: &str = "50,52,54 7 * * *";
const TIMES: [&str; 3] = ["07:50:00", "07:52:00", "07:54:00"];

fn with_image(image: &str) -> Value {
    json!({"spec": {"jobTemplate": {"spec": {"template": {"spec": {"containers": [{"name": "work", "image": image}]}}}}}})
}

/// `a`, `b` and the root of a chain of three have failed three times. The root has succeeded for 07:56, and the cause is gone.
async fn after_outage() -> User {
    let schedule = "50,52,54,56 7 * * *";
    let chain = [("extract", None), ("load", Some("extract")), ("report", Some("load"))];
    let chain = chain.map(|(name, after)| member(name, schedule, after));
    let mut user = start(["a", "b"].map(|name| adopted(name, THRICE)).into_iter().chain(chain)).await;
    for (time, image) in [("07:49:55", "exits"), ("07:55:30", "busybox")] {
        user.cluster.pass_until(time).await;
        for name in ["a", "b", "extract"] {
            user.cluster.patch_cronjob(name, with_image(image)).await;
        }
    }
    user.cluster.pass_until("08:00:00").await;
    assert_eq!(outstanding(&mut user, "report").await, TIMES.map(at));
    user
}

#[tokio::test(start_paused = true)]
async fn one_command_does_each_piece_of_work_once() {
    for selection in ["-A", "a b extract"] {
        let mut user = after_outage().await;
        let list = user.expect(1, &format!("trigger --failed {selection}")).await;
        assert_shows(
            &list,
            &["default/a,", "default/report", "07:54 UTC): Container work exited", "lost runs of 5 CronJobs"],
        );
        user.expect(0, &format!("trigger --failed {selection} --yes --wait")).await;
        assert_shows(&user.expect(0, "trigger --failed -A --yes").await, &["No CronJob"]);
        for name in ["extract", "load", "report"] {
            assert_eq!(succeeded(&user, name), ["07:50:00", "07:52:00", "07:54:00", "07:56:00"].map(at), "{name}");
        }
        assert_eq!(user.cluster.successes().values().sum::<usize>(), 3 * 4 + 2);
        user.cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn since_limits_the_times_and_names_the_others() {
    let mut user = after_outage().await;
    let output = user.expect(0, "trigger --failed extract --since 07:52:30 --yes --wait").await;
    assert_shows(&output, &["default/extract: 1 outstanding time, Mon 2026-03-02 07:50 UTC, left out"]);
    for name in ["extract", "report"] {
        assert_eq!(outstanding(&mut user, name).await, [at("07:50:00")], "{name}");
    }
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn waiting_fails_if_either_kind_fails_again() {
    for name in ["a", "load"] {
        let mut user = after_outage().await;
        user.cluster.patch_cronjob(name, with_image("exits")).await;
        assert_shows(&user.expect(1, "trigger --failed -A --yes --wait").await, &[&format!("default/{name}: ")]);
        assert!(outstanding(&mut user, "extract").await.is_empty());
        user.cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn times_with_variables_and_suspended_cronjobs_are_left_out_even_if_they_are_named() {
    let mut user = start(["task", "held"].map(|name| member(name, DAILY, None))).await;
    for name in ["task", "held"] {
        user.cluster.set_bad_times(name, &days([1, 2, 3])).await;
    }
    user.expect(0, "backfill task --from 2026-01-02 --to 2026-01-02 --env TARGET=scratch").await;
    for arguments in [
        "task --from 2026-01-01 --to 2026-01-01",
        "task --from 2026-01-03 --to 2026-01-03",
        "held --from 2026-01-01 --to 2026-01-01",
    ] {
        user.expect(0, &format!("backfill {arguments}")).await;
    }
    user.cluster.pass_until_idle().await;
    user.cluster.set_bad_times("task", &[]).await;
    user.expect(0, "pause held").await;

    let output = user.expect(0, "trigger --failed task held --yes --wait").await;
    let reasons =
        ["01-02 02:00 UTC, left out: the variables", "Repeat this command", "held is left out: it is suspended"];
    assert_shows(&output, &reasons);
    user.expect(0, "trigger --failed task held --yes --wait").await;
    assert_eq!((succeeded(&user, "task"), outstanding(&mut user, "task").await), (days([1, 3]), days([2])));
    assert_eq!(outstanding(&mut user, "held").await, days([1]));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_with_a_failed_run_and_a_failed_backfill_gets_both() {
    let mut user = start([adopted("task", "0 2,8 * * *")]).await;
    user.cluster.patch(with_image("exits")).await;
    user.expect(0, "backfill task --from 2026-01-01T02:00 --to 2026-01-01T02:00").await;
    user.cluster.pass_until("08:02:00").await;
    user.cluster.patch(with_image("busybox")).await;
    assert_shows(&user.expect(0, "trigger --failed task --yes --wait").await, &["a manual run and 1 outstanding time"]);
    assert_eq!(user.cluster.successes().values().sum::<usize>(), 2);
    assert_eq!(user.json("list task").await["items"][0]["health"], "Healthy");
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_of_the_outstanding_times_names_the_failing_cronjobs_that_it_leaves_out() {
    let mut user = after_outage().await;
    let output = user.expect(0, "backfill --failed -A --dry-run").await;
    assert_shows(&output, &["default/a is left out", "trigger --failed b -n default"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn like_takes_only_the_times_of_that_outage_and_the_dependents_that_need_them() {
    let chain = [member("extract", "*/2 * * * *", None), member("load", "*/2 * * * *", Some("extract"))];
    let mut user = start(chain).await;
    let (earlier, outage) = ([at("07:50:00")], ["07:54:00", "07:56:00"].map(at));
    for (time, image) in
        [("07:49:55", "exits"), ("07:51:00", "busybox"), ("07:53:30", "exits"), ("07:57:30", "busybox")]
    {
        user.cluster.pass_until(time).await;
        user.cluster.patch_cronjob("extract", with_image(image)).await;
    }
    user.cluster.pass_until("07:59:40").await;
    // An exit code alone cannot be compared.
    let mut cronjob = user.cluster.cronjob("extract");
    let stored = &mut cronjob["metadata"]["annotations"]["cronjob-controller.dev/history"];
    *stored = stored.as_str().unwrap().replace(r#""kind":"Error""#, r#""kind":"OOMKilled""#).into();
    user.cluster.stop_scheduling().await;
    user.cluster
        .patch_cronjob("extract", json!({"metadata": {"annotations": cronjob["metadata"]["annotations"]}}))
        .await;
    user.cluster.start_scheduling();

    user.expect(0, "trigger --failed -A --like default/extract --yes --wait").await;
    for name in ["extract", "load"] {
        assert_eq!(outstanding(&mut user, name).await, earlier, "{name}");
        assert!(outage.iter().all(|time| succeeded(&user, name).contains(time)), "{name}");
    }
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_run_whose_backfill_has_failed_too_runs_once() {
    let mut user = start([adopted("task", "50 7 * * *")]).await;
    user.cluster.patch(with_image("exits")).await;
    user.cluster.pass_until("07:52:00").await;
    user.expect(1, "backfill task --from 07:50 --to 07:50 --wait").await;
    user.cluster.patch(with_image("busybox")).await;
    user.expect(0, "trigger --failed task --yes --wait").await;
    assert_shows(&user.expect(0, "trigger --failed -A --yes").await, &["No CronJob"]);
    assert_eq!(user.cluster.successes().values().sum::<usize>(), 1);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn since_includes_the_old_times_whose_backfill_has_just_failed() {
    let mut user = start([member("task", DAILY, None)]).await;
    user.cluster.set_bad_times("task", &days(1..=14)).await;
    user.expect(1, "backfill task --from 2026-01-01 --to 2026-01-14 --wait").await;
    user.cluster.set_bad_times("task", &[]).await;
    user.expect(0, "trigger --failed -A --since 2h --yes --wait").await;
    assert_eq!(succeeded(&user, "task"), days(1..=14));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn each_repair_of_a_dependent_names_an_input_that_was_dismissed() {
    let mut user = start([member("extract", DAILY, None), member("load", DAILY, Some("extract"))]).await;
    user.cluster.set_bad_times("extract", &days([1])).await;
    user.expect(1, "backfill extract --from 2026-01-01 --to 2026-01-02 --with-dependents --wait").await;
    user.expect(0, "dismiss extract --yes").await;
    for command in
        ["trigger --failed -A", "backfill --failed -A", "backfill load --failed", "backfill extract load --failed"]
    {
        assert_shows(&user.expect(1, command).await, &["extract has no recorded success for 1 time", "--yes skips"]);
    }
    assert_eq!(succeeded(&user, "load"), days([2]));
    user.cluster.end().await;
}

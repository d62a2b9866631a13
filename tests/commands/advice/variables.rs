//! `backfill --failed` repeats each time with the variables that it failed with, if the user agrees.

use http::Method;

use super::cluster::{Cluster, at};
use super::outstanding::{adopted, days, with_daily_cronjob};
use super::rows::{MissedRuns, Mode};
use super::user::User;
use crate::dashboard::served::assert_shows;
use crate::support::request::request;

/// Backfills a day in January with these further `flags`. Its run fails.
async fn fail(user: &mut User, day: u32, flags: &str) {
    user.cluster.set_bad_times("task", &days([day])).await;
    user.expect(1, &format!("backfill task --from 2026-01-{day:02} --to 2026-01-{day:02} --wait {flags}")).await;
    user.cluster.pass_until_idle().await;
    user.cluster.set_bad_times("task", &[]).await;
}

/// The variables of each success, in the order of the scheduled times.
async fn variables(user: &mut User) -> Vec<String> {
    user.cluster.pass_until_idle().await;
    user.cluster.successes_of("task").iter().map(|success| success.variables.join(" ")).collect()
}

fn requests(user: &User) -> usize {
    let annotations = user.cluster.annotations();
    annotations.as_object().unwrap().keys().filter(|key| key.contains("/run.")).count()
}

#[tokio::test(start_paused = true)]
async fn each_time_keeps_its_own_variables_and_they_are_shown_first() {
    let mut user = with_daily_cronjob().await;
    fail(&mut user, 3, "--env TARGET=scratch").await;
    fail(&mut user, 4, "").await;
    fail(&mut user, 5, "--env TARGET=staging --env DB_PASSWORD=hunter2hunter2").await;
    // The later backfill of a time counts, even if it has no variables.
    fail(&mut user, 6, "--env TARGET=scratch").await;
    fail(&mut user, 6, "").await;

    let output = user.expect(0, "backfill task --failed --yes").await;
    let (shown, _) = output.split_once("backfill requested").unwrap();
    assert_shows(
        shown,
        &[
            "1 run, Sat 2026-01-03 02:00 UTC, with --env TARGET=scratch",
            "2 runs, Sun 2026-01-04 02:00 UTC to Tue 2026-01-06 02:00 UTC, with no --env",
            "with --env DB_PASSWORD=*** --env TARGET=staging",
        ],
    );
    assert_eq!(variables(&mut user).await, ["TARGET=scratch", "", "DB_PASSWORD=hunter2hunter2 TARGET=staging", ""]);

    user.expect(0, "backfill task --from 2026-01-09 --to 2026-01-09 --wait").await;
    assert!(requests(&user) <= 1, "{}", user.cluster.annotations());
}

#[tokio::test(start_paused = true)]
async fn a_variable_of_the_repetition_overrides_that_of_the_backfill_from_then_on() {
    let mut user = with_daily_cronjob().await;
    fail(&mut user, 3, "--env TARGET=scratch --env SIZE=1").await;
    user.cluster.set_bad_times("task", &days([3])).await;
    user.expect(1, "backfill task --failed --wait --yes --env SIZE=2").await;
    user.cluster.pass_until_idle().await;
    user.cluster.set_bad_times("task", &[]).await;

    user.expect(0, "backfill task --failed --yes").await;
    assert_eq!(variables(&mut user).await, ["SIZE=2 TARGET=scratch"]);
}

#[tokio::test(start_paused = true)]
async fn the_requests_that_are_kept_leave_room_for_their_repetition() {
    let mut user = with_daily_cronjob().await;
    for day in 1..=9 {
        fail(&mut user, day, &format!("--env DAY={day}")).await;
    }
    let output = user.expect(1, "backfill task --from 2026-01-10 --to 2026-01-10 --env DAY=10").await;
    assert_shows(&output, &["reserved for a request without --env", "backfill --failed"]);

    user.expect(0, "backfill task --failed --yes").await;
    assert_eq!(variables(&mut user).await, Vec::from_iter((1..=9).map(|day| format!("DAY={day}"))));
}

#[tokio::test(start_paused = true)]
async fn a_time_whose_variables_are_lost_is_repeated_only_with_new_ones() {
    // The request is erased before its last run has started, which leaves the rest outstanding too, or after that.
    for last_day in [20, 3] {
        let mut user = with_daily_cronjob().await;
        user.cluster.set_bad_times("task", &days([3])).await;
        let backfill = format!("backfill task --from 2026-01-03 --to 2026-01-{last_day:02} --env TARGET=scratch");
        let output = user.expect(0, &backfill).await;
        user.cluster.pass(20).await;
        let key = output.split_whitespace().find(|word| word.contains("/run.")).unwrap().trim_end_matches('.');
        user.cluster.patch(serde_json::json!({"metadata": {"annotations": {key: null}}})).await;
        user.cluster.pass_until_idle().await;
        user.cluster.set_bad_times("task", &[]).await;

        assert_shows(&user.expect(1, "backfill task --failed").await, &["no longer known", key]);
        assert_eq!(variables(&mut user).await, [""; 0]);
        user.expect(0, "backfill task --failed --env TARGET=scratch").await;
        assert_eq!(variables(&mut user).await, vec!["TARGET=scratch"; last_day as usize - 2]);
    }
}

/// The arguments of the command that follows `words` in `output`.
fn command_after<'a>(output: &'a str, words: &str) -> &'a str {
    let command = output.split_once(words).unwrap_or_else(|| panic!("no {words:?} in {output}")).1;
    command.lines().next().unwrap().split_once("cronjob-controller ").unwrap().1
}

#[tokio::test(start_paused = true)]
async fn reused_variables_need_an_answer_unless_each_is_set_again() {
    let mut user = with_daily_cronjob().await;
    fail(&mut user, 3, "--env TARGET=scratch --env DB_PASSWORD=hunter2hunter2").await;
    for arguments in ["", " --env TARGET=production", " --with-dependents"] {
        let output = user.expect(1, &format!("backfill task --failed{arguments}")).await;
        assert_shows(&output, &["DB_PASSWORD=***", "nothing was started; --yes skips the question"]);
        assert!(!output.contains("hunter2"), "{output}");
    }
    assert_eq!(variables(&mut user).await, [""; 0]);
    user.expect(0, "backfill task --failed --env TARGET=production --env DB_PASSWORD=other").await;
    assert_eq!(variables(&mut user).await, ["DB_PASSWORD=other TARGET=production"]);
}

#[tokio::test(start_paused = true)]
async fn a_trial_never_takes_the_place_of_the_scheduled_run_that_has_failed_too() {
    let mut cronjob = adopted("task", "0 8 * * *");
    cronjob["metadata"]["annotations"]["cronjob-controller.dev/missed-runs"] = "all".into();
    let mut user = User::new(Cluster::with_cronjobs(Mode::Adopted, MissedRuns::All, [cronjob]).await);
    user.cluster.set_bad_times("task", &[at("08:00:00")]).await;
    user.cluster.pass_until("08:02:00").await;
    user.expect(1, "backfill task --from 08:00 --to 08:00 --wait --env TARGET=scratch").await;
    user.cluster.pass_until_idle().await;
    user.cluster.set_bad_times("task", &[]).await;

    let output = user.expect(1, "backfill task --failed --yes").await;
    assert_shows(&output, &["its scheduled run has failed too", "TARGET=scratch"]);
    assert_eq!(variables(&mut user).await, [""; 0]);
    user.expect(0, command_after(&output, "with the template's values")).await;
    assert_eq!(variables(&mut user).await, [""]);
    assert_eq!(user.json("list task").await["items"][0]["outstanding"], serde_json::Value::Null);
}

#[tokio::test(start_paused = true)]
async fn a_selector_leaves_out_reused_variables_and_names_the_command() {
    let cronjobs = ["task", "plain"].map(|name| adopted(name, "0 2 * * *"));
    let mut user = User::new(Cluster::with_cronjobs(Mode::Adopted, MissedRuns::Latest, cronjobs).await);
    user.cluster.pass(10).await;
    fail(&mut user, 3, "--env TARGET=scratch").await;
    user.cluster.set_bad_times("plain", &days([3])).await;
    user.expect(1, "backfill plain --from 2026-01-03 --to 2026-01-03 --wait").await;
    user.cluster.pass_until_idle().await;
    user.cluster.set_bad_times("plain", &[]).await;

    let output = user.expect(0, "backfill --failed -A --yes").await;
    assert_eq!((variables(&mut user).await.len(), user.cluster.successes_of("plain").len()), (0, 1));
    user.expect(0, &format!("{} --yes", command_after(&output, "default/task is left out"))).await;
    assert_eq!(variables(&mut user).await, ["TARGET=scratch"]);
}

#[tokio::test(start_paused = true)]
async fn the_variables_of_a_malformed_request_are_quoted_nowhere() {
    for value in ["now PARTNER=made-up", "now PARTNER: made-up", r#"2026-01-01..2026-01-02 ["PIN","made-up"]"#] {
        let mut user = with_daily_cronjob().await;
        let annotations = serde_json::json!({"cronjob-controller.dev/run.a": value});
        user.cluster.patch(serde_json::json!({"metadata": {"annotations": annotations}})).await;
        user.cluster.pass(10).await;
        let client = user.cluster.sandbox().client();
        let events = request(&client, Method::GET, "/api/v1/events", &serde_json::Value::Null).await.unwrap();
        for output in [events.to_string(), user.expect(0, "explain task").await, user.expect(1, "doctor").await] {
            assert!(output.contains("run.a") && !output.contains("made-up"), "{output}");
        }
        user.cluster.end().await;
    }
}

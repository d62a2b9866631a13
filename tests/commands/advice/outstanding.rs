//! A daily CronJob whose backfill has failed for some days: what the commands show, `backfill --failed` and `dismiss`.

use cronjob_controller::model::WallTime;
use serde_json::{Value, json};

use super::cluster::{Cluster, Fault, at};
use super::rows::{MissedRuns, Mode};
use super::user::User;
use crate::dashboard::served::{Served, assert_shows, between};

const HISTORY: &str = "cronjob-controller.dev/history";
const BAD_DAYS: [u32; 3] = [3, 9, 20];
const BACKFILL_FAILED: &str = "backfill task -n default --failed";

/// The scheduled time of a day in January, which is before the CronJob's creation.
fn timestamp(day: u32) -> String {
    format!("2026-01-{day:02}T02:00:00Z")
}

pub(super) fn days(days: impl IntoIterator<Item = u32>) -> Vec<WallTime> {
    days.into_iter().map(|day| timestamp(day).parse().unwrap()).collect()
}

pub(super) fn adopted(name: &str, schedule: &str) -> Value {
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "work", "image": "busybox"}]});
    let metadata = json!({"name": name, "labels": {"cronjob-controller.dev/managed": "true"}});
    json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata, "spec": {
        "schedule": schedule, "timeZone": "Etc/UTC", "concurrencyPolicy": "Forbid", "startingDeadlineSeconds": 0,
        "jobTemplate": {"spec": {"backoffLimit": 0, "template": {"spec": pod}}},
    }})
}

pub(super) async fn with_daily_cronjob() -> User {
    let mut cluster = Cluster::with_cronjobs(Mode::Adopted, MissedRuns::Latest, [adopted("task", "0 2 * * *")]).await;
    cluster.pass(10).await;
    User::new(cluster)
}

/// The backfills of the three bad days have failed, and the cause has been fixed.
async fn with_bad_days() -> User {
    let mut user = with_daily_cronjob().await;
    user.cluster.set_bad_times("task", &days(BAD_DAYS)).await;
    for time in BAD_DAYS.map(timestamp) {
        user.expect(0, &format!("backfill task --from {time} --to {time}")).await;
        user.cluster.pass_until_idle().await;
    }
    user.cluster.set_bad_times("task", &[]).await;
    assert_eq!(outstanding(&mut user).await, days(BAD_DAYS));
    user
}

/// Changes the stored history while no controller is running.
async fn edit_history(user: &mut User, edit: impl FnOnce(&mut Value)) {
    user.cluster.stop_scheduling().await;
    let mut history: Value = user.cluster.annotations()[HISTORY].as_str().unwrap().parse().unwrap();
    edit(&mut history);
    user.cluster.patch(json!({"metadata": {"annotations": {HISTORY: history.to_string()}}})).await;
    user.cluster.start_scheduling();
    user.cluster.pass(10).await;
}

async fn summary(user: &mut User) -> Value {
    user.json("list").await["items"][0].take()
}

async fn outstanding(user: &mut User) -> Vec<WallTime> {
    let times = summary(user).await["outstanding"]["times"].take();
    serde_json::from_value::<Option<_>>(times).unwrap().unwrap_or_default()
}

/// The scheduled time of each Job that has succeeded, once all have ended.
async fn succeeded(user: &mut User) -> Vec<WallTime> {
    user.cluster.pass_until_idle().await;
    user.cluster.successes_of("task").iter().map(|success| success.time).collect()
}

/// A page of the dashboard.
pub(super) async fn page(user: &User, path: &'static str) -> String {
    let kubeconfig = user.cluster.kubeconfig().to_owned();
    let read = async move { Served::start(&kubeconfig, &[]).synced().await.get(path, 200).await };
    // The requests need real time.
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    tokio::task::spawn_blocking(move || runtime().block_on(read)).await.unwrap()
}

/// The card "Outstanding times" on the dashboard, if the CronJob's page has it.
async fn card(user: &User) -> Option<String> {
    let page = page(user, "/cronjobs/batch/default/task").await;
    between(&page, "<section id=\"outstanding\"", "</section>").pop()
}

#[tokio::test(start_paused = true)]
async fn a_month_with_three_bad_days_names_them_everywhere_and_the_advice_runs_each_once() {
    let mut user = with_daily_cronjob().await;
    user.cluster.set_bad_times("task", &days(BAD_DAYS)).await;
    let named = format!("3 scheduled times are outstanding: {}", BAD_DAYS.map(timestamp).join(", "));
    let waited = user.expect(1, "backfill task --from 2026-01-01 --to 2026-01-31 --wait").await;
    assert_shows(&waited, &["3 runs did not succeed", &named, "explain task -n default"]);

    assert_shows(&user.expect(0, "explain task").await, &["Incomplete", &named]);
    assert_shows(&user.expect(0, "history task").await, &[&named]);
    assert_shows(&user.expect(0, "list --unhealthy").await, &["task", "Incomplete"]);
    let expected = json!({"count": 3, "times": days(BAD_DAYS)});
    assert_eq!(summary(&mut user).await["outstanding"], expected);
    assert_eq!(user.json("history task").await["outstanding"], expected);
    assert_eq!(between(&card(&user).await.unwrap(), "<li><time datetime=\"", "\""), BAD_DAYS.map(timestamp));

    // Slack names a time in this form. Only the last failure still has a record.
    for (day, outcome) in [(3, "Unknown"), (9, "Unknown"), (20, "Failed")] {
        let arguments = format!("task -n default --at {}", timestamp(day));
        let run = user.json(&format!("explain {arguments}")).await["run"].take();
        assert_eq!((&run["scheduledTime"], &run["outcome"]), (&json!(timestamp(day)), &json!(outcome)));
        assert!(!user.expect(0, &format!("explain {arguments}")).await.contains("was not created until"));
        assert_eq!(user.advised_changes(&arguments).await, [BACKFILL_FAILED]);
    }

    user.cluster.set_bad_times("task", &[]).await;
    assert_eq!(user.advised_changes("task").await, [BACKFILL_FAILED]);
    user.expect(0, BACKFILL_FAILED).await;
    assert_eq!(user.advised_changes("task").await, [""; 0]);
    assert_eq!(summary(&mut user).await["health"], "Incomplete");
    assert_eq!(succeeded(&mut user).await, days(1..=31));
    assert_eq!(summary(&mut user).await["health"], "Healthy");
    assert_eq!(user.advised_changes("task").await, [""; 0]);
    assert_eq!(card(&user).await, None);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn backfill_failed_runs_each_time_once_however_often_it_is_pasted() {
    let mut user = with_bad_days().await;
    assert_shows(&user.expect(0, BACKFILL_FAILED).await, &["backfill requested: 3 runs"]);
    assert_shows(&user.expect(0, BACKFILL_FAILED).await, &["needs no further request: each outstanding time"]);
    let part = user.expect(0, "backfill task --failed --from 2026-01-09").await;
    assert_shows(&part, &["needs no further request: each listed time in that range"]);
    assert_eq!(succeeded(&mut user).await, days(BAD_DAYS));
    for command in [BACKFILL_FAILED, "backfill task --failed --wait", "dismiss task"] {
        assert_shows(&user.expect(0, command).await, &["task has no outstanding time\n"]);
    }
    assert_eq!(succeeded(&mut user).await, days(BAD_DAYS));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn of_two_commands_at_the_same_moment_one_requests_the_runs() {
    let mut user = with_bad_days().await;
    let outputs = user.run_at_once(&[BACKFILL_FAILED; 2]).await.concat();
    let found = ["backfill requested: 3 runs", "needs no further request"].map(|part| outputs.matches(part).count());
    assert_eq!(found, [1, 1], "{outputs}");
    assert_eq!(succeeded(&mut user).await, days(BAD_DAYS));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn backfill_failed_keeps_to_its_range_and_a_dry_run_starts_nothing() {
    let mut user = with_bad_days().await;
    let listed = user.expect(0, "backfill task --failed --from 2026-01-04 --dry-run --wait").await;
    assert_shows(&listed, &["2 runs", "dry run", "  Fri 2026-01-09 02:00 UTC\n  Tue 2026-01-20 02:00 UTC\n"]);
    let empty = user.expect(0, "backfill task --failed --from 2026-01-10 --to 2026-01-19").await;
    assert_shows(&empty, &["has no outstanding time to run in that range"]);
    let reversed = user.expect(1, "backfill task --failed --from 2026-01-20 --to 2026-01-03").await;
    assert_shows(&reversed, &["not after --to"]);
    assert_eq!(succeeded(&mut user).await, days([]));

    let waited = user.expect(0, "backfill task --failed --from 2026-01-04 --to 2026-01-09 --wait").await;
    assert_shows(&waited, &["(Fri 2026-01-09 02:00 UTC) Succeeded"]);
    assert_eq!((succeeded(&mut user).await, outstanding(&mut user).await), (days([9]), days([3, 20])));

    user.cluster.set_bad_times("task", &days([20])).await;
    let waited = user.expect(1, "backfill task --failed --wait").await;
    assert_shows(&waited, &["1 run did not succeed. 1 scheduled time is outstanding: 2026-01-20T02:00:00Z"]);
    assert_eq!((succeeded(&mut user).await, outstanding(&mut user).await), (days([3, 9]), days([20])));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn backfill_failed_works_on_a_suspended_cronjob_and_leaves_it_suspended() {
    let mut user = with_bad_days().await;
    user.expect(0, "pause task").await;
    assert_eq!(user.advised_changes("task").await, ["resume task -n default", BACKFILL_FAILED]);
    user.expect(0, "backfill task --failed --wait").await;
    assert_eq!((succeeded(&mut user).await, outstanding(&mut user).await), (days(BAD_DAYS), days([])));
    assert_eq!(summary(&mut user).await["health"], "Suspended");
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_that_is_not_adopted_keeps_its_times_but_neither_reports_nor_changes_them() {
    let mut user = with_bad_days().await;
    user.expect(0, "release task").await;
    user.cluster.pass(10).await;
    assert_eq!(outstanding(&mut user).await, days([]));
    assert_eq!(user.advised_changes("task").await, [""; 0]);
    for command in [BACKFILL_FAILED, "dismiss task"] {
        assert_shows(&user.expect(1, command).await, &["adopted", "Nothing was changed"]);
    }
    user.expect(0, "adopt task --force").await;
    assert_eq!((succeeded(&mut user).await, outstanding(&mut user).await), (days([]), days(BAD_DAYS)));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn dismiss_gives_up_the_times_in_its_range_without_running_them() {
    let mut user = with_bad_days().await;
    let listed = user.expect(0, "dismiss task --to 2026-01-09 --dry-run").await;
    assert_shows(
        &listed,
        &["2 outstanding times", "dry run", "  Sat 2026-01-03 02:00 UTC\n  Fri 2026-01-09 02:00 UTC\n"],
    );
    let empty = user.expect(0, "dismiss task --from 2026-01-21").await;
    assert_shows(&empty, &["has no time to dismiss in that range"]);
    assert_eq!(outstanding(&mut user).await, days(BAD_DAYS));

    let one = user.expect(0, "dismiss task --from 2026-01-09 --to 2026-01-09").await;
    assert_shows(&one, &["dismissed: 1 outstanding time, Fri 2026-01-09 02:00 UTC"]);
    assert_eq!(outstanding(&mut user).await, days([3, 20]));
    assert_shows(&user.expect(0, "dismiss task").await, &["dismissed: 2 outstanding times"]);
    assert_eq!((succeeded(&mut user).await, outstanding(&mut user).await), (days([]), days([])));
    assert_eq!(summary(&mut user).await["health"], "Healthy");
    assert_eq!(user.advised_changes("task").await, [""; 0]);
    assert_shows(&user.expect(0, "explain task --at 2026-01-20").await, &["is not outstanding"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn only_a_dismissal_that_includes_all_unlisted_times_clears_them() {
    let mut user = with_bad_days().await;
    let (from, to) = ("2025-06-01T02:00:00Z", "2025-12-01T02:00:00Z");
    edit_history(&mut user, |history| history["outstanding"]["remainder"] = json!([from, to, 40])).await;
    let unlisted = format!("about 40 between {from} and {to}");
    let set = summary(&mut user).await["outstanding"].take();
    assert_eq!((&set["count"], &set["unlisted"]), (&json!(43), &json!({"from": from, "to": to, "count": 40})));
    assert_shows(&card(&user).await.unwrap(), &["About 40 between", from, to, "not listed", &timestamp(20)]);

    assert_shows(&user.expect(0, "backfill task --failed --wait").await, &["3 runs", &unlisted]);
    assert_shows(&user.expect(0, "explain task").await, &["Incomplete", &unlisted, "dismiss"]);
    assert_eq!(user.advised_changes("task").await, [""; 0]);
    assert_shows(&user.expect(0, BACKFILL_FAILED).await, &[&unlisted]);
    assert_shows(&user.expect(0, "dismiss task --from 2025-09-01").await, &[&unlisted, "They stay"]);
    assert_eq!(summary(&mut user).await["outstanding"]["count"], 40);
    assert_shows(&user.expect(0, "dismiss task").await, &[&format!("dismissed: {unlisted}")]);
    assert_eq!(summary(&mut user).await["health"], "Healthy");
    assert_eq!(succeeded(&mut user).await, days(BAD_DAYS));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn without_a_controller_dismiss_fails_and_leaves_no_request() {
    let mut user = with_bad_days().await;
    user.cluster.stop_scheduling().await;
    assert_shows(&user.expect(1, "dismiss task").await, &["does not respond", "Nothing was changed"]);
    user.cluster.start_scheduling();
    user.cluster.pass(30).await;
    assert_eq!(outstanding(&mut user).await, days(BAD_DAYS));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_times_of_an_old_history_can_be_run_too() {
    let mut user = with_bad_days().await;
    edit_history(&mut user, |history| drop(history.as_object_mut().unwrap().remove("outstanding").unwrap())).await;
    assert_eq!(outstanding(&mut user).await, days(BAD_DAYS));
    user.expect(0, BACKFILL_FAILED).await;
    assert_eq!((succeeded(&mut user).await, outstanding(&mut user).await), (days(BAD_DAYS), days([])));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn no_command_is_advised_until_a_time_whose_work_may_be_done_is_dismissed() {
    let mut user = with_bad_days().await;
    edit_history(&mut user, |history| {
        let causes = history["causes"].as_array_mut().unwrap();
        causes.push(json!({"kind": "Sidecar"}));
        history["runs"][1]["cause"] = (causes.len() - 1).into();
    })
    .await;
    assert_shows(&user.expect(0, "explain task").await, &["Fri 2026-01-09 02:00 UTC had finished", "dismiss"]);
    assert_eq!(user.advised_changes("task").await, [""; 0]);
    let rerun = user.expect(0, "trigger --failed --dry-run").await;
    assert_shows(&rerun, &["Fri 2026-01-09 02:00 UTC, left out: the work may be done"]);

    // Later runs push its entry out of the history.
    user.expect(0, "backfill task --from 2025-12-01 --to 2025-12-12").await;
    user.cluster.pass_until_idle().await;
    assert!(!user.expect(0, "history task").await.contains("Sidecar"));
    assert_eq!(user.advised_changes("task").await, [""; 0]);
    let dry_run = user.expect(0, &format!("{BACKFILL_FAILED} --dry-run")).await;
    assert_shows(&dry_run, &["The run for Fri 2026-01-09 02:00 UTC may have done its work"]);

    user.expect(0, "dismiss task --from 2026-01-09 --to 2026-01-09").await;
    assert_eq!(user.advised_changes("task").await, [BACKFILL_FAILED]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn trigger_failed_runs_the_times_of_a_failed_backfill_and_no_manual_run() {
    let mut user = with_bad_days().await;
    assert_shows(&user.expect(0, "trigger --failed --yes").await, &["backfill requested: 3 runs"]);
    assert_eq!(succeeded(&mut user).await, days(BAD_DAYS));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_failing_cronjob_in_tokyo_shows_its_outstanding_time_as_dismiss_takes_it() {
    let mut cronjob = adopted("task", "0 2 * * *");
    cronjob["spec"]["timeZone"] = "Asia/Tokyo".into();
    let mut user = User::new(Cluster::with_cronjobs(Mode::Adopted, MissedRuns::Latest, [cronjob]).await);
    user.cluster.pass(10).await;
    user.cluster.set_fault(Fault::Exits).await;
    let named = "1 scheduled time is outstanding: 2026-01-03T02:00:00+09:00";
    assert_shows(&user.expect(1, "backfill task --from 2026-01-03 --to 2026-01-03 --wait").await, &[named]);
    user.cluster.patch(json!({"spec": {"schedule": "0 2,17 * * *"}})).await;
    user.cluster.pass_until("08:02:00").await;
    assert_shows(&user.expect(0, "explain task").await, &["Failing", named]);
    assert_shows(&user.expect(0, "history task").await, &[named]);
    assert_shows(&page(&user, "/?health=incomplete").await, &["<b>task</b>", ">Failing<", "1 outstanding"]);

    user.expect(0, "dismiss task --from 2026-01-03 --to 2026-01-03").await;
    assert_eq!(outstanding(&mut user).await, days([]));
}

#[tokio::test(start_paused = true)]
async fn a_failure_whose_time_has_succeeded_since_is_shown_as_settled() {
    let mut user = with_bad_days().await;
    user.expect(0, "backfill task --failed --from 2026-01-20 --wait").await;
    // Later runs push the entry of that success out of the history, and the failed Job stays.
    user.expect(0, "backfill task --from 2025-12-01 --to 2025-12-12").await;
    user.cluster.pass_until_idle().await;

    let runs = user.json("history task").await["items"].take();
    let failed = runs.as_array().unwrap().iter().find(|run| run["outcome"] == "Failed").unwrap();
    assert_eq!((&failed["scheduledTime"], &failed["outstanding"]), (&json!(timestamp(20)), &json!(0)));
    let table = user.expect(0, "history task").await;
    let row = table.lines().find(|line| line.contains("2026-01-20") && line.contains("Failed")).unwrap();
    assert!(table.contains("OUTSTANDING") && row.contains(" no "), "{table}");
    let explained = user.expect(0, "explain task --at 2026-01-20").await;
    assert_shows(&explained, &["; its time is not outstanding", "it has succeeded since"]);
    assert!(!explained.contains("backfill task -n default --from"), "{explained}");
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn resume_says_which_times_are_too_old_to_start() {
    let mut cronjob = adopted("task", "50-54 7 * * *");
    cronjob["metadata"]["annotations"] =
        json!({"cronjob-controller.dev/missed-runs": "all", "cronjob-controller.dev/missed-runs-limit": "2"});
    cronjob["spec"]["suspend"] = true.into();
    let mut user = User::new(Cluster::with_cronjobs(Mode::Adopted, MissedRuns::All, [cronjob]).await);
    user.cluster.pass_until("07:56:00").await;
    let times = "3 scheduled times, Mon 2026-03-02 07:50 UTC to Mon 2026-03-02 07:52 UTC, are too old to start";
    assert_shows(&user.expect(0, "resume task --dry-run").await, &[times, "would be outstanding"]);
    assert_shows(&user.expect(0, "resume task").await, &[times, "will be outstanding", BACKFILL_FAILED, "2 runs"]);
    user.cluster.pass_until_idle().await;
    assert_eq!(outstanding(&mut user).await, ["07:50:00", "07:51:00", "07:52:00"].map(at));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn backfill_failed_with_wait_fails_if_a_dismissal_calls_off_one_of_its_runs() {
    let mut user = with_bad_days().await;
    let (code, printed) =
        user.run_beside("backfill task --failed --wait", "dismiss task --from 2026-01-09 --to 2026-01-09").await;
    assert_eq!(code, Some(1), "{printed}");
    assert_shows(&printed, &["1 of 3 runs did not start, because their times were dismissed"]);
    assert_eq!(succeeded(&mut user).await, days([3, 20]));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_later_command_keeps_the_request_of_an_active_backfill() {
    let mut user = with_daily_cronjob().await;
    user.expect(0, "backfill task --from 2026-01-03 --to 2026-01-03").await;
    user.cluster.pass(2).await;
    let history: Value = user.cluster.annotations()[HISTORY].as_str().unwrap().parse().unwrap();
    let active = &history["requests"][0];
    assert_eq!((&active["done"], &active["active"]), (&json!(true), &json!([timestamp(3)])));
    user.expect(0, "backfill task --from 2026-01-04 --to 2026-01-04").await;
    let key = format!("cronjob-controller.dev/run.{}", active["id"].as_str().unwrap());
    assert!(user.cluster.annotations()[key].is_string());
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_time_with_an_unknown_result_is_outstanding_and_its_work_may_be_done() {
    let mut user = with_daily_cronjob().await;
    user.expect(0, "backfill task --from 2026-01-02 --to 2026-01-02 --wait").await;
    let active =
        json!([{"id": "lost", "backfill": true, "through": timestamp(3), "done": true, "active": [timestamp(3)]}]);
    edit_history(&mut user, |history| history["requests"] = active).await;
    assert_eq!(outstanding(&mut user).await, days([3]));
    let doubt =
        "The Job for Sat 2026-01-03 02:00 UTC was deleted before its result was seen, so it may have done its work";
    assert_shows(&user.expect(0, "explain task").await, &[doubt]);
    assert_eq!(user.advised_changes("task").await, [""; 0]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_failure_that_the_controller_has_yet_to_record_is_not_shown_as_settled() {
    let mut user = with_daily_cronjob().await;
    user.cluster.set_bad_times("task", &days([3])).await;
    user.expect(0, "backfill task --from 2026-01-03 --to 2026-01-03").await;
    user.cluster.pass(2).await;
    user.cluster.stop_scheduling().await;
    user.cluster.pass_until_idle().await;
    for has_history in [true, false] {
        if !has_history {
            user.cluster.patch(json!({"metadata": {"annotations": {HISTORY: null}}})).await;
        }
        let run = user.json("explain task --at 2026-01-03").await["run"].take();
        assert_eq!((&run["outcome"], run.get("outstanding")), (&json!("Failed"), None), "{has_history}");
    }
    user.cluster.start_scheduling();
    user.cluster.end().await;
}

//! The state of each scheduled time in `history --from`, `explain --at`, `list` and the dashboard's grid.

use serde_json::{Value, json};

use super::cluster::at;
use super::outstanding::{adopted, days};
use super::pipelines::{DAILY, REPAIR, chain_with_a_bad_day, member, start};
use super::user::User;
use crate::dashboard::served::assert_shows;

/// The rows of `history` with these `arguments`, as in `01-03 01-04 2 Succeeded`.
async fn ranges(user: &mut User, arguments: &str) -> Vec<String> {
    let text = |range: &Value, field: &str| range[field].as_str().unwrap().to_owned();
    let row = |range: &Value| {
        format!(
            "{} {} {} {}",
            &text(range, "from")[5..10],
            &text(range, "to")[5..10],
            range["count"],
            text(range, "state")
        )
    };
    user.json(&format!("history {arguments}")).await["ranges"].as_array().unwrap().iter().map(row).collect()
}

/// `task` has run from 1 to 24 January. The 3rd is repaired, the 9th is dismissed, and the 20th is outstanding.
async fn month() -> User {
    let mut user = start([member("task", DAILY, None)]).await;
    user.cluster.set_bad_times("task", &days([3, 9, 20])).await;
    user.expect(0, "backfill task --from 2026-01-01 --to 2026-01-24 --force").await;
    user.cluster.pass_until_idle().await;
    user.cluster.set_bad_times("task", &[]).await;
    user.expect(0, "backfill task --failed --to 2026-01-03").await;
    user.expect(0, "dismiss task --from 2026-01-09 --to 2026-01-09").await;
    user.cluster.pass_until_idle().await;
    user
}

const MONTH: [&str; 6] = [
    "01-01 01-08 8 Succeeded",
    "01-09 01-09 1 Dismissed",
    "01-10 01-19 10 Succeeded",
    "01-20 01-20 1 Outstanding",
    "01-21 01-24 4 Succeeded",
    "01-25 01-31 7 Unknown",
];

#[tokio::test(start_paused = true)]
async fn a_month_reads_right_after_its_entries_are_gone_and_after_an_edit() {
    let mut user = month().await;
    assert_eq!(ranges(&mut user, "task --from 2026-01-01 --to 2026-01-31").await, MONTH);
    let table = user.expect(0, "history task --from 2026-01-09 --to 2026-01-09").await;
    assert_shows(&table, &["Fri 2026-01-09 02:00 UTC", "Dismissed"]);
    for (day, state) in [(2, "Succeeded"), (3, "Succeeded"), (9, "Dismissed"), (20, "Outstanding")] {
        let explained = user.json(&format!("explain task --at 2026-01-{day:02}")).await;
        assert_eq!((&explained["state"], &explained["run"]["scheduledTime"]), (&json!(state), &json!(days([day])[0])));
    }

    user.cluster.patch_cronjob("task", json!({"spec": {"schedule": "0 5 * * *"}})).await;
    user.cluster.pass(5).await;
    assert_eq!(ranges(&mut user, "task --from 2026-01-01 --to 2026-01-31").await, MONTH);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_time_that_is_owed_again_is_not_succeeded() {
    let mut user = start([member("task", DAILY, None)]).await;
    let range = "task --from 2026-01-01 --to 2026-01-03";
    user.expect(0, &format!("backfill {range} --wait")).await;
    assert_eq!(ranges(&mut user, range).await, ["01-01 01-03 3 Succeeded"]);
    user.cluster.set_bad_times("task", &days([1])).await;
    user.expect(0, &format!("backfill {range}")).await;
    user.cluster.pass(10).await;
    assert_eq!(ranges(&mut user, range).await, ["01-01 01-01 1 Running", "01-02 01-03 2 Waiting"]);
    user.cluster.pass_until_idle().await;
    assert_eq!(ranges(&mut user, range).await, ["01-01 01-01 1 Outstanding", "01-02 01-03 2 Succeeded"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_ordinary_cronjob_stores_nothing_more_and_shows_what_its_entries_know() {
    let mut cronjob = adopted("task", "50-54 7 * * *");
    cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/exclude": "07:53..07:54"});
    let mut user = start([cronjob]).await;
    user.cluster.set_bad_times("task", &[at("07:52:00")]).await;
    user.cluster.pass_until("07:56:00").await;
    let expected =
        ["03-01 03-01 5 Unknown", "03-02 03-02 2 Succeeded", "03-02 03-02 1 Failed", "03-02 03-02 1 Skipped"];
    assert_eq!(ranges(&mut user, "task --from 2026-03-01 --to 2026-03-02T07:53").await, expected);
    let history: Value =
        user.cluster.annotations()["cronjob-controller.dev/history"].as_str().unwrap().parse().unwrap();
    assert!(history["runs"].is_array() && history["past"].is_null(), "{history}");

    user.cluster.patch(json!({"spec": {"schedule": "* * * * *", "suspend": true}})).await;
    assert_shows(&user.expect(1, "history task --from 2020-01-01").await, &["choose a shorter one"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_time_that_a_dependent_has_lost_names_its_upstream_and_counts_as_missed() {
    let mut user = start([member("extract", DAILY, None), member("load", DAILY, Some("extract"))]).await;
    user.cluster.set_bad_times("extract", &["2026-02-26T02:00:00Z".parse().unwrap()]).await;
    user.expect(1, "backfill extract --from 2026-02-26 --to 2026-02-28 --with-dependents --wait").await;
    user.cluster.pass_until_idle().await;
    let history = user.json("history load").await;
    let lost = history["items"].as_array().unwrap().last().unwrap();
    let expected = json!(["2026-02-26T02:00:00Z", "Dependency", ["extract"], "Error"]);
    assert_eq!(json!([lost["scheduledTime"], lost["reason"], lost["waitsFor"], lost["rootCause"]]), expected);
    let listed = user.json("list load").await["items"][0].take();
    assert_eq!(
        json!([listed["last30Days"]["missed"], listed["cause"], listed["after"]]),
        json!([1, "Error", ["extract"]])
    );
    assert_shows(listed["message"].as_str().unwrap(), &["load waited for extract, which failed"]);
    assert_eq!(ranges(&mut user, "load --from 2026-02-27 --to 2026-02-28").await, ["02-27 02-28 2 Succeeded"]);
    assert_shows(&user.expect(0, "explain load").await, &["Runs after:"]);
    assert_shows(&user.expect(0, "list -o wide").await, &["AFTER"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_of_older_days_hides_neither_the_newest_run_nor_a_repair() {
    let mut user = chain_with_a_bad_day().await;
    user.cluster.set_bad_times("extract", &[]).await;
    user.expect(0, &format!("{REPAIR} --wait")).await;
    user.expect(0, "backfill extract --from 2025-12-10 --to 2025-12-21 --force --wait").await;
    let listed = user.json("list extract").await["items"][0].take();
    let last = json!([listed["health"], listed["lastRun"]["outcome"], listed["lastRun"]["scheduledTime"]]);
    assert_eq!(last, json!(["Healthy", "Succeeded", days([4])[0]]));
    let history = user.json("history extract").await;
    assert_eq!(history["items"][0]["scheduledTime"], json!(days([4])[0]));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dependent_that_has_waited_for_more_than_ten_periods_still_says_that_its_input_has_no_success() {
    let mut user = start([member("extract", "* * * * *", None), member("load", "* * * * *", Some("extract"))]).await;
    user.cluster
        .set_bad_times("extract", &Vec::from_iter((0..15).map(|it| at("07:50:00") + chrono::TimeDelta::minutes(it))))
        .await;
    user.cluster.pass_until("08:04:55").await;
    let message = user.json("list load").await["items"][0]["message"].take();
    assert_shows(message.as_str().unwrap(), &["extract, which has had no success for Mon 2026-03-02 07:50"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_asks_before_it_runs_without_inputs() {
    let mut extract = member("extract", DAILY, None);
    extract["metadata"]["annotations"]["cronjob-controller.dev/exclude"] = "Sun".into();
    let mut user = start([extract, member("weekly", "0 3 * * 1", Some("extract"))]).await;
    let one_day = "backfill extract --from 2026-01-12 --to 2026-01-12 --with-dependents";
    let question = "extract has no recorded success for 5 times, Tue 2026-01-06 02:00 UTC to Sat 2026-01-10 02:00 UTC";
    assert_shows(&user.expect(1, one_day).await, &[question, "--yes"]);
    user.expect(1, "backfill weekly --from 2026-01-12 --to 2026-01-12").await;
    user.cluster.pass_until_idle().await;
    assert!(user.cluster.successes().is_empty());

    user.expect(0, &format!("{one_day} --yes --wait")).await;
    user.expect(0, "backfill extract --from 2026-01-06 --to 2026-01-10").await;
    let output = user.expect(0, "backfill weekly --from 2026-01-12 --to 2026-01-12").await;
    assert!(!output.contains("no recorded success"), "{output}");
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_advised_dismissal_has_the_range_and_works() {
    let mut user = chain_with_a_bad_day().await;
    let advice = user.json("explain report").await["advice"].take();
    let mut commands = advice.as_array().unwrap().iter().filter_map(|advice| advice["command"].as_str());
    let (_, dismissal) = commands.find(|command| command.contains(" dismiss ")).unwrap().split_once(' ').unwrap();
    assert_eq!(dismissal, "dismiss report -n default --from 2026-01-02T02:00:00Z --to 2026-01-02T02:00:00Z");
    user.expect(0, dismissal).await;
    assert_eq!(ranges(&mut user, "report --from 2026-01-02 --to 2026-01-02").await, ["01-02 01-02 1 Dismissed"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_remembered_success_stands_in_for_no_other_day() {
    let mut user = start([member("task", DAILY, None)]).await;
    user.cluster.set_bad_times("task", &days([2, 8])).await;
    user.expect(1, "backfill task --from 2026-01-02 --to 2026-01-20 --wait").await;
    user.cluster.set_bad_times("task", &[]).await;
    user.expect(0, "backfill task --failed --to 2026-01-02 --wait").await;

    for at in ["2026-01-01", "2026-01-01T02:00:00Z"] {
        let before = user.json(&format!("explain task --at {at}")).await;
        assert_eq!([&before["state"], &before["run"]["scheduledTime"]], ["Unknown", "2026-01-01T02:00:00Z"]);
    }
    assert_eq!(user.json("explain task").await["run"]["scheduledTime"], "2026-01-20T02:00:00Z");
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn history_has_a_row_for_an_outstanding_day_between_remembered_successes() {
    let mut user = start([member("task", DAILY, None)]).await;
    user.cluster.set_bad_times("task", &days([14, 18, 19])).await;
    user.expect(1, "backfill task --from 2026-01-12 --to 2026-01-20 --wait").await;
    user.expect(0, "backfill task --from 2026-01-01 --to 2026-01-11 --wait").await;
    let runs = user.json("history task").await["items"].take();
    let row = runs.as_array().unwrap().iter().find(|run| run["scheduledTime"] == "2026-01-14T02:00:00Z");
    assert_eq!(row.map(|run| run["outstanding"].clone()), Some(1.into()), "{runs}");
    user.cluster.end().await;
}

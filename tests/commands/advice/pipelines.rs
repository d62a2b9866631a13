//! The commands that backfill, cancel or dismiss several CronJobs. In the chain, `report` runs after `load`, and that
//! after `extract`. All are daily, and the backfills are for days in January.

use cronjob_controller::model::WallTime;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::Fault;
use serde_json::{Value, json};

use super::cluster::{Cluster, at};
use super::outstanding::{adopted, days};
use super::rows::{MissedRuns, Mode};
use super::user::User;
use crate::dashboard::served::assert_shows;

const CHAIN: [&str; 3] = ["extract", "load", "report"];
pub(super) const DAILY: &str = "0 2 * * *";
const FOUR_DAYS: &str = "backfill extract --from 2026-01-01 --to 2026-01-04 --with-dependents";
pub(super) const REPAIR: &str = "backfill extract -n default --failed --with-dependents";

pub(super) fn member(name: &str, schedule: &str, after: Option<&str>) -> Value {
    let mut cronjob = adopted(name, schedule);
    cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/missed-runs": "all"});
    if let Some(after) = after {
        cronjob["metadata"]["annotations"]["cronjob-controller.dev/after"] = after.into();
    }
    cronjob
}

pub(super) async fn start(cronjobs: impl IntoIterator<Item = Value>) -> User {
    let mut cluster = Cluster::with_cronjobs(Mode::Adopted, MissedRuns::All, cronjobs).await;
    cluster.pass(5).await;
    User::new(cluster)
}

pub(super) async fn chain(schedule: &str) -> User {
    let upstreams = [None, Some("extract"), Some("load")];
    start(CHAIN.into_iter().zip(upstreams).map(|(name, after)| member(name, schedule, after))).await
}

/// `extract` has failed for the 2nd, and so that day is outstanding for the whole chain. The cause is still there.
pub(super) async fn chain_with_a_bad_day() -> User {
    let mut user = chain(DAILY).await;
    user.cluster.set_bad_times("extract", &days([2])).await;
    let output = user.expect(1, &format!("{FOUR_DAYS} --wait")).await;
    assert_shows(&output, &["default/extract: 1 run did not succeed"]);
    user.cluster.pass_until_idle().await;
    for name in CHAIN {
        assert_eq!(outstanding(&mut user, name).await, days([2]), "{name}");
    }
    user
}

pub(super) async fn outstanding(user: &mut User, name: &str) -> Vec<WallTime> {
    let times = user.json(&format!("list {name}")).await["items"][0]["outstanding"]["times"].take();
    serde_json::from_value::<Option<_>>(times).unwrap().unwrap_or_default()
}

pub(super) fn succeeded(user: &User, name: &str) -> Vec<WallTime> {
    user.cluster.successes_of(name).iter().map(|success| success.time).collect()
}

/// Whether it has a request that is not cancelled.
fn has_request(user: &User, name: &str) -> bool {
    let cronjob = user.cluster.cronjob(name);
    let mut annotations = cronjob["metadata"]["annotations"].as_object().unwrap().iter();
    annotations.any(|(key, value)| key.contains("/run.") && !value.as_str().unwrap().starts_with("cancelled "))
}

/// Each of `times` has succeeded once in the whole chain, and after its input.
fn assert_once_and_in_order(user: &User, times: &[WallTime]) {
    for name in CHAIN {
        assert_eq!(succeeded(user, name), times, "{name}");
    }
    for [upstream, dependent] in CHAIN.map(|name| user.cluster.successes_of(name)).array_windows() {
        assert!(
            upstream.iter().zip(dependent).all(|(input, run)| input.end <= run.start),
            "{upstream:?} {dependent:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn one_command_backfills_a_chain_with_its_variables() {
    let mut user = chain(DAILY).await;
    assert_shows(
        &user.expect(0, &format!("{FOUR_DAYS} --dry-run")).await,
        &["default/report backfill requested: 4 runs"],
    );
    assert!(!has_request(&user, "extract"));
    let output = user.expect(0, &format!("{FOUR_DAYS} --env MODE=full --wait")).await;
    assert_shows(&output, &["runs have started", "[3/3] cronjob.batch default/report done"]);
    assert!(!output.to_lowercase().contains("warning"), "{output}");
    assert_once_and_in_order(&user, &days(1..=4));
    assert!(user.cluster.successes_of("report").iter().all(|success| success.variables == ["MODE=full"]));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dependent_runs_the_past_times_whose_window_holds_a_backfilled_time() {
    let dependents = [("weekly", "0 3 * * 1"), ("early", "0 1 * * *"), ("yearly", "0 0 1 1 *")];
    let dependents = dependents.map(|(name, schedule)| member(name, schedule, Some("extract")));
    let mut user = start(dependents.into_iter().chain([member("extract", DAILY, None)])).await;
    let backfill = "backfill extract --from 2026-01-05 --to 2026-01-06 --with-dependents --wait --yes";
    let output = user.expect(0, backfill).await;
    assert_shows(&output, &["default/yearly has no past time that needs"]);
    let times = |texts: [&str; 2]| texts.map(|text| text.parse::<WallTime>().unwrap());
    assert_eq!(succeeded(&user, "weekly"), times(["2026-01-05T03:00:00Z", "2026-01-12T03:00:00Z"]));
    assert_eq!(succeeded(&user, "early"), times(["2026-01-06T01:00:00Z", "2026-01-07T01:00:00Z"]));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn nothing_is_requested_if_one_dependent_cannot_be_backfilled() {
    let invalid = json!({"metadata": {"annotations": {"cronjob-controller.dev/jitter": "soon"}}});
    let too_frequent = json!({"spec": {"schedule": "* * * * *", "suspend": true}});
    for (patch, error) in [(invalid, "jitter"), (too_frequent, "cannot backfill")] {
        let mut user = chain(DAILY).await;
        user.cluster.patch_cronjob("report", patch).await;
        assert_shows(&user.expect(1, FOUR_DAYS).await, &["nothing was requested", "default/report", error]);
        assert!(CHAIN.iter().all(|name| !has_request(&user, name)));
        user.cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn every_cronjob_of_a_chain_advises_the_one_command_that_repairs_it_from_its_root() {
    let mut user = chain_with_a_bad_day().await;
    for name in CHAIN {
        assert_eq!(user.advised_changes(name).await, [REPAIR], "{name}");
        let text = user.expect(0, &format!("explain {name}")).await;
        assert!(text.find(REPAIR) < text.find(&format!(" dismiss {name} -n default --from 2026-01-02")), "{text}");
    }
    assert_shows(&user.expect(0, "trigger report --dry-run").await, &["trigger runs no outstanding time", REPAIR]);

    // The dependents would wait for ever.
    let output = user.expect(1, &format!("{REPAIR} --wait")).await;
    assert_shows(
        &output,
        &["default/load: its backfill waits until extract", "default/report: its backfill waits until load"],
    );
    assert_eq!(user.advised_changes("report").await, [REPAIR]);

    user.cluster.set_bad_times("extract", &[]).await;
    user.expect(0, &format!("{REPAIR} --wait")).await;
    assert_once_and_in_order(&user, &days(1..=4));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_scheduled_failure_at_the_root_of_three_is_repaired_by_the_advice_for_the_last() {
    let mut user = chain("0,5,55 * * * *").await;
    user.cluster.set_bad_times("extract", &[at("07:55:00")]).await;
    for time in ["07:58:00", "08:10:00"] {
        user.cluster.pass_until(time).await;
        assert_eq!(user.advised_changes("report").await, [REPAIR], "{time}");
    }
    user.cluster.set_bad_times("extract", &[]).await;
    user.expect(0, &format!("{REPAIR} --wait")).await;
    assert_once_and_in_order(&user, &["07:55:00", "08:00:00", "08:05:00"].map(at));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_selector_lists_the_outstanding_times_and_asks_and_names_do_not() {
    let names = ["a", "b", "c", "d", "healthy"];
    let mut user = start(names.map(|name| member(name, DAILY, None))).await;
    for name in &names[..4] {
        user.cluster.set_bad_times(name, &days([2])).await;
        user.expect(0, &format!("backfill {name} --from 2026-01-02 --to 2026-01-02")).await;
        user.cluster.pass(5).await;
        user.cluster.set_bad_times(name, &[]).await;
    }
    user.cluster.patch_cronjob("c", json!({"metadata": {"labels": {"team": "shop"}}})).await;
    user.cluster.pass_until_idle().await;

    for command in ["backfill --failed -A", "backfill --failed --all", "dismiss -A"] {
        let output = user.expect(1, command).await;
        assert_shows(
            &output,
            &["default/d: 1 scheduled time is outstanding: 2026-01-02", "4 CronJobs? [y/N]", "--yes"],
        );
        assert!(!output.contains("healthy"), "{output}");
        user.expect(0, &format!("{command} --dry-run")).await;
    }
    assert_shows(&user.expect(0, "backfill --failed -A --from 2026-01-03").await, &["No CronJob"]);
    user.expect(0, "backfill a b --failed --wait").await;
    user.expect(0, "dismiss -l team=shop --yes").await;
    user.expect(0, "backfill --failed --all --yes").await;
    assert_shows(&user.expect(0, "backfill --failed --all --yes").await, &["needs no further request"]);
    user.expect(0, "backfill --failed --all --yes --wait").await;
    assert_eq!(names.map(|name| succeeded(&user, name).len()), [1, 1, 0, 1, 0]);
    assert_shows(&user.expect(0, "list --unhealthy").await, &["No CronJob"]);

    for command in ["backfill --failed", "dismiss", "backfill a -A --failed", "backfill a --cancel --from 1d"] {
        user.expect(2, command).await;
    }
    assert_shows(&user.expect(1, "backfill a b --from 3d").await, &["only --failed takes several"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_selector_repeats_no_time_whose_work_may_be_done() {
    let mut user = start([member("task", "50 7 * * *", None)]).await;
    user.cluster.pass_until("07:50:10").await;
    user.cluster.stop_scheduling().await;
    let job = user.cluster.cronjob("task")["status"]["active"][0]["name"].take();
    user.cluster.delete_job(job.as_str().unwrap()).await.unwrap();
    user.cluster.start_scheduling();
    user.cluster.pass(30).await;
    let output = user.expect(1, "backfill --failed -A --yes --wait").await;
    assert_shows(&output, &["default/task is left out", "may have done its work", "stay outstanding"]);
    assert!(!has_request(&user, "task"));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_warns_of_the_times_that_will_run_twice() {
    let mut user = start([member("task", DAILY, None), member("often", "*/5 * * * *", None)]).await;
    let backfill = "backfill task --from 2026-01-01 --to 2026-01-03";
    assert!(!user.expect(0, backfill).await.contains("twice"));
    user.cluster.pass(5).await;
    let second = user.expect(0, &format!("{backfill} --dry-run")).await;
    assert_shows(&second, &["1 time, Thu 2026-01-01 02:00 UTC, will run twice: another run is active", "2 times, Fri"]);

    user.cluster.pass_until("07:52:00").await;
    user.expect(0, "pause often").await;
    user.cluster.pass_until("08:06:00").await;
    let output = user.expect(0, "backfill often --from 07:40 --dry-run").await;
    assert_shows(&output, &["3 times, Mon 2026-03-02 07:55 UTC to", "if the CronJob is resumed"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_backfill_under_every_has_the_times_of_the_real_runs() {
    let mut user = start([member("task", "@every 10m", None)]).await;
    user.cluster.pass_until("08:05:00").await;
    user.expect(0, "backfill task --from 07:33 --to 07:55 --wait").await;
    assert_eq!(succeeded(&user, "task"), ["07:39:50", "07:49:50", "07:59:50"].map(at));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn cancelling_starts_no_dependent_without_its_input_and_the_printed_commands_run_the_rest() {
    let mut user = chain(DAILY).await;
    user.expect(0, &format!("{FOUR_DAYS} --env 'MODE=a b'")).await;
    user.cluster.pass(60).await;
    let output = user.expect(0, "backfill extract --cancel").await;
    assert_shows(
        &output,
        &["default/extract backfill run.cli-", "not started: 2 runs, Sat 2026-01-03", "not started: 4 runs"],
    );
    user.cluster.pass_until_idle().await;
    assert_eq!(CHAIN.map(|name| succeeded(&user, name).len()), [2, 1, 0], "the active Jobs go on");
    assert_shows(&user.expect(0, "backfill extract --cancel").await, &["has no open backfill"]);

    for command in output.lines().filter_map(|line| line.strip_prefix("To run them: ")) {
        user.expect(0, command.split_once(' ').unwrap().1).await;
    }
    user.cluster.pass_until_idle().await;
    assert_once_and_in_order(&user, &days(1..=4));
    assert!(user.cluster.successes_of("report").iter().all(|success| success.variables == ["MODE=a b"]));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn cancelling_keeps_unrelated_backfills_prints_no_secret_and_stops_at_a_dependent_that_it_cannot_change() {
    let mut user = chain(DAILY).await;
    user.expect(0, "backfill load --from 2025-12-01 --to 2025-12-09 --yes").await;
    user.expect(0, &format!("{FOUR_DAYS} --env PASSWORD=hunter2hunter2")).await;
    user.cluster.sandbox().faults().install(Fault::refuse(403, None).on(Verb::Patch).name("report"));
    user.expect(1, "backfill extract --cancel").await;
    assert!(has_request(&user, "extract"));

    user.cluster.sandbox().heal();
    let output = user.expect(0, "backfill extract --cancel").await;
    assert!(output.contains(r#"--env PASSWORD="${PASSWORD:?}""#) && !output.contains("hunter2"), "{output}");
    assert_eq!(CHAIN.map(|name| has_request(&user, name)), [false, true, false]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dismissal_asks_if_a_dependent_would_run_without_its_input() {
    let mut user = chain_with_a_bad_day().await;
    user.expect(0, "backfill load report --failed").await;
    let output = user.expect(1, "dismiss extract").await;
    assert_shows(
        &output,
        &["default/load: 1 time, Fri 2026-01-02 02:00 UTC, would run without the input from extract"],
    );
    assert_eq!(outstanding(&mut user, "extract").await, days([2]));

    // The open repairs of the dependents must not start in between.
    assert!(!user.expect(0, "dismiss extract load report").await.contains("without the input"));
    user.cluster.pass_until_idle().await;
    assert_once_and_in_order(&user, &days([1, 3, 4]));
    assert_shows(&user.expect(0, "list --unhealthy").await, &["No CronJob"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_paused_cronjob_that_is_not_named_runs_only_with_consent() {
    let mut user = chain_with_a_bad_day().await;
    user.cluster.set_bad_times("extract", &[]).await;
    user.expect(0, "pause report --reason 'bills twice'").await;
    assert_shows(
        &user.expect(1, FOUR_DAYS).await,
        &["default/report: it is paused", "bills twice", "nothing was requested"],
    );
    assert_shows(
        &user.expect(1, "backfill --failed -A").await,
        &["default/report is left out: it is paused", "of 2 CronJobs?"],
    );
    let named = "backfill extract report -n default --failed --with-dependents".to_owned();
    assert!(user.advised_changes("report").await.contains(&named));

    assert_shows(
        &user.expect(1, &format!("{REPAIR} --wait")).await,
        &["default/report is left out", "stay outstanding"],
    );
    assert_eq!(CHAIN.map(|name| succeeded(&user, name).len()), [4, 4, 3]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn cancelling_stops_the_chain_after_its_root_has_finished_and_keeps_the_variables_of_failed_runs() {
    let mut user = chain(DAILY).await;
    user.cluster.set_bad_times("load", &days([1])).await;
    user.expect(0, "backfill extract --from 2026-01-01 --to 2026-01-03 --with-dependents --env MODE=full").await;
    while succeeded(&user, "extract").len() < 2 {
        user.cluster.pass(5).await;
    }
    user.cluster.pass(10).await;
    let output = user.expect(0, "backfill extract --cancel").await;
    assert_shows(&output, &["default/load backfill run.cli-"]);
    user.cluster.pass_until_idle().await;
    assert_eq!(CHAIN.map(|name| succeeded(&user, name).len()), [3, 1, 0]);
    assert_shows(&user.expect(0, "backfill load --failed --dry-run").await, &["with --env MODE=full"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_printed_command_stops_no_other_backfill_and_unknown_dependents_need_consent() {
    let mut user = chain(DAILY).await;
    assert_shows(&user.expect(0, "backfill extract --from 2026-01-01 --to 2026-01-20").await, &["--cancel"]);
    let output = user.expect(0, "backfill extract --from 2026-02-01 --to 2026-02-02").await;
    let stop = output.lines().find_map(|line| line.split_once("To stop it: ")).unwrap().1;
    let withdrawn = user.expect(0, stop.split_once(' ').unwrap().1).await;
    assert!(withdrawn.matches("withdrawn").count() == 1 && has_request(&user, "extract"), "{withdrawn}");
    user.cluster.sandbox().faults().install(Fault::refuse(403, None).on(Verb::List));
    assert_shows(&user.expect(1, "backfill extract --cancel").await, &["nothing was withdrawn"]);
    assert_shows(&user.expect(1, REPAIR).await, &["cannot list the CronJobs"]);
    user.expect(0, "backfill extract --cancel --yes").await;
    assert!(!has_request(&user, "extract"));
    user.cluster.end().await;
}

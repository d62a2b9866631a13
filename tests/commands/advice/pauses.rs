//! The reason of a pause, and which pauses `resume` ends without a name.

use chrono::{SubsecRound, TimeDelta};
use cronjob_controller::clock::Clock;
use serde_json::{Value, json};

use super::cluster::Cluster;
use super::outstanding::{adopted, page};
use super::rows::{MissedRuns, Mode};
use super::user::User;
use crate::dashboard::served::assert_shows;

async fn start(names: &[&str]) -> User {
    let cronjobs = names.iter().map(|name| adopted(name, "0 2 * * *"));
    let mut cluster = Cluster::with_cronjobs(Mode::Adopted, MissedRuns::Latest, cronjobs).await;
    cluster.pass_until("08:00:00").await;
    User::new(cluster)
}

async fn pause_of(user: &mut User, name: &str) -> Value {
    user.json(&format!("list {name}")).await["items"][0]["pause"].take()
}

#[tokio::test(start_paused = true)]
async fn the_reason_is_shown_as_text_until_the_pause_ends() {
    const REASON: &str = "<b>INC-7</b> & *disk*";
    for flags in ["", "--until 2h"] {
        let mut user = start(&["task"]).await;
        user.expect(0, &format!("pause task {flags} --reason '{REASON}'")).await;
        user.cluster.pass_until("08:30:00").await;
        let pause = pause_of(&mut user, "task").await;
        assert_eq!((&pause["by"], &pause["reason"]), (&json!("cronjob-controller-cli"), &json!(REASON)));
        assert!(pause["since"].as_str().unwrap().starts_with("2026-03-02T08:00"), "{pause}");
        assert_eq!(pause["until"].is_string(), !flags.is_empty());
        assert_shows(&user.expect(0, "list -o wide").await, &["PAUSED BY", "cronjob-controller-cli", REASON]);
        assert_shows(&user.expect(0, "explain task").await, &["Paused:", "since Mon 2026-03-02 08:00", REASON]);
        let page = page(&user, "/cronjobs/batch/default/task").await;
        assert!(
            page.contains("INC-7") && page.contains("cronjob-controller-cli") && !page.contains("<b>INC"),
            "{page}"
        );

        user.expect(0, "resume task").await;
        assert_eq!(pause_of(&mut user, "task").await, Value::Null);
        assert!(!user.cluster.annotations().to_string().contains("-note"));
        user.cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_reason_is_one_short_line_and_only_a_name_changes_it() {
    let mut user = start(&["task"]).await;
    for reason in ["two\nlines", " ", &"é".repeat(101)] {
        assert_shows(
            &user.expect(2, &format!("pause task --reason '{reason}'")).await,
            &["one line of 1 to 200 bytes"],
        );
    }
    for (arguments, reason) in
        [("task --reason a", "a"), ("--all --reason b", "a"), ("task", "a"), ("task --reason c", "c")]
    {
        user.expect(0, &format!("pause {arguments}")).await;
        assert_eq!(pause_of(&mut user, "task").await["reason"], reason, "{arguments}");
    }
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn resuming_all_ends_only_the_suspensions_of_a_freeze() {
    let names = ["by-git", "by-name", "frozen", "named-later", "until"];
    let mut user = start(&names).await;
    user.cluster.patch_cronjob("by-git", json!({"spec": {"suspend": true}})).await;
    for arguments in ["by-name", "until --until 2h --reason own", "--all --reason freeze", "named-later"] {
        user.expect(0, &format!("pause {arguments}")).await;
    }
    let rest = "resume by-git by-name named-later until -n default";
    assert_shows(&user.expect(0, "resume --all").await, &["default/frozen resumed", "left paused: 4 CronJobs", rest]);
    let is_suspended = |user: &User| names.map(|name| user.cluster.cronjob(name)["spec"]["suspend"] == true);
    assert_eq!(is_suspended(&user), [true, true, false, true, false]);
    assert_eq!(pause_of(&mut user, "until").await["reason"], "own");

    user.expect(0, rest).await;
    assert_eq!(is_suspended(&user), [false; 5]);
    assert!(!user.expect(0, "resume --all").await.contains("left paused"));
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn resuming_all_ends_a_freeze_with_an_end_and_restores_the_pauses_that_it_has_lengthened() {
    const UNTIL: &str = "cronjob-controller.dev/pause-until";
    let names = ["by-git", "frozen", "longer", "named-later", "shorter", "suspended-later"];
    let mut user = start(&names).await;
    user.cluster.patch_cronjob("by-git", json!({"metadata": {"annotations": {UNTIL: "2026-03-02T09:00"}}})).await;
    for arguments in [
        "longer --until 9h",
        "shorter --until 2h --reason own",
        "--all --until 4h --reason freeze",
        "--all --until 5h",
        "named-later --until 3h",
        "suspended-later",
    ] {
        user.expect(0, &format!("pause {arguments}")).await;
    }
    let output = user.expect(0, "resume --all").await;
    let rest = "resume by-git longer named-later shorter suspended-later -n default";
    assert_shows(&output, &["default/frozen resumed", "is still paused until", "left paused: 5 CronJobs", rest]);
    let until =
        |name| user.cluster.cronjob(name)["metadata"]["annotations"][UNTIL].as_str().map(|it| it[11..13].to_owned());
    assert_eq!(names.map(until).map(Option::unwrap_or_default), ["09", "", "17", "11", "10", ""]);
    assert_eq!(user.cluster.cronjob("suspended-later")["spec"]["suspend"], true);
    assert_eq!(pause_of(&mut user, "shorter").await["reason"], "own");
    assert_eq!(pause_of(&mut user, "by-git").await["reason"], Value::Null);

    // The restored pauses are not those of a freeze.
    assert_shows(&user.expect(0, "resume --all").await, &["left paused: 5 CronJobs"]);
    user.cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn doctor_lists_the_suspensions_that_are_older_than_a_week() {
    let mut user = start(&["old", "recent"]).await;
    user.cluster.stop_scheduling().await;
    // `doctor` reads the clock of this machine.
    for (name, days) in [("old", 8), ("recent", 6)] {
        let since = Clock::system().wall().trunc_subsecs(0) - TimeDelta::days(days);
        let note = json!({"since": since, "by": "ops", "reason": "INC-7"}).to_string();
        let metadata = json!({"annotations": {"cronjob-controller.dev/suspend-note": note}});
        user.cluster.patch_cronjob(name, json!({"metadata": metadata, "spec": {"suspend": true}})).await;
    }
    let output = user.expect(1, "doctor").await;
    assert_shows(&output, &["suspended for over a week", "resume old -n default", "by ops: INC-7"]);
    assert!(!output.contains("resume recent"), "{output}");
    user.cluster.end().await;
}

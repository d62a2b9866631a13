//! The progress line of commands whose requests are slow.

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::Action;

use super::*;
use crate::support::process::text;

const CLEAR_LINE: &str = "\r\x1b[2K";

/// Its lists of `plural` take so long that the progress shows.
async fn with_slow_lists(group: &str, plural: &str) -> Cluster {
    let cluster = outage().await;
    let delay = Fault::new(Action::Delay(Duration::from_secs(3)));
    cluster.sandbox.faults().install(delay.on(Verb::List).resource(group, plural));
    cluster
}

/// Everything that the shell command `line` writes to its terminal.
fn on_terminal(cluster: &Cluster, line: &str) -> String {
    let mut script = std::process::Command::new("script");
    script.args(["--quiet", "--command", line, "/dev/null"]);
    script.env("BINARY", env!("CARGO_BIN_EXE_cronjob-controller")).env("KUBECONFIG", cluster.kubeconfig.path());
    text(&script.env("NO_COLOR", "1").env("TERM", "xterm").output().unwrap().stdout)
}

/// What remains on the screen.
fn screen(written: &str) -> Vec<&str> {
    written.split("\r\n").map(|line| line.rsplit(CLEAR_LINE).next().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_gets_no_progress() {
    let cluster = with_slow_lists("batch", "jobs").await;
    let (table, notes) = cluster.run("list --unhealthy", 0);
    assert_eq!((names(&table).len(), &*notes), (6, ""));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs script"]
async fn a_slow_command_says_what_it_does_and_leaves_the_screen_as_without_progress() {
    let cluster = with_slow_lists("batch", "cronjobs").await;
    cluster.sandbox.faults().install(Fault::refuse(403, None).resource("", "pods"));
    for command in [
        "list --unhealthy -o name",
        "trigger --failed </dev/null",
        "adopt --all --force --dry-run",
        "release --all --dry-run",
        "doctor",
        "lint",
    ] {
        let written = on_terminal(&cluster, &format!(r#""$BINARY" {command} -n shop"#));
        assert_shows(&written, &["Listing CronJobs: 0"]);
        let plain = on_terminal(&cluster, &format!(r#"TERM=dumb "$BINARY" {command} -n shop"#));
        assert_eq!(screen(&written), Vec::from_iter(plain.split("\r\n")), "{command}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs script"]
async fn a_warning_during_a_step_has_its_line_to_itself() {
    let cluster = outage().await;
    let calendar = json!({"metadata": {"annotations": {"cronjob-controller.dev/calendar": "holidays"}}});
    cluster.add("shop", "with-calendar", calendar).await;
    let retry_later = Fault::refuse(503, Some(1)).on(Verb::Get).resource("", "configmaps");
    cluster.sandbox.faults().install(retry_later);
    let written = on_terminal(&cluster, r#""$BINARY" list with-calendar -n shop"#);
    assert_shows(&written, &["Reading calendars: 0 of 1"]);
    assert!(screen(&written)[0].starts_with("warning: continuing without the calendar"), "{written:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs script"]
async fn a_login_during_a_step_has_the_terminal_to_itself() {
    let cluster = outage().await;
    let faults = cluster.sandbox.faults();
    // The first attempt lasts until the progress shows, and the second needs a new credential.
    for fault in [Fault::refuse(503, Some(3)), Fault::refuse(401, None).skip(1)] {
        faults.install(fault.on(Verb::List).resource("batch", "jobs").times(1));
    }
    let plugin = r#"printf 'log in: ' >&2; sleep 1; echo done >&2; echo "{\"status\": {\"token\": \"$$\"}}""#;
    let exec = json!({"apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never",
        "command": "/bin/sh", "args": ["-c", plugin]});
    let mut config: Value = serde_saphyr::from_str(&std::fs::read_to_string(&cluster.kubeconfig).unwrap()).unwrap();
    config["users"][0]["user"] = json!({"exec": exec});
    std::fs::write(&cluster.kubeconfig, config.to_string()).unwrap();

    let written = on_terminal(&cluster, r#""$BINARY" list a -n shop -o name"#);
    assert_shows(&written, &["Listing Jobs: 0"]);
    assert_eq!(screen(&written), ["log in: done", "log in: done", "cronjob.batch/a", ""]);
}

//! The README's own commands, from an empty cluster to an alert, an adoption and back.
//!
//! The node has no Docker and no registry, so the test imports the images under the names that the README uses. The
//! binaries are those of this build; the `package` stage runs `cargo install`.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::node::client::{Node, has_condition, name};
use crate::node::installation::{self, CHART, NAME, NAMESPACE};
use crate::node::manual::{all_commands, blocks, commands};
use crate::node::receiver::Receiver;
use crate::node::starts::next_minute;
use crate::node::workload::{cronjob, pod_spec};
use crate::support::process::text;

const PAGE: &str = "README.md";
const INSTALL: &str = "Get the first alert";
const REGISTRY: &str = "localhost/readme";
const VARIABLES: [&str; 2] = ["REGISTRY", "WEBHOOK"];

pub(crate) fn the_readme_leads_to_an_alert_and_an_adoption(node: &Node) {
    let workloads = node.create_namespace("readme");
    let receiver = Receiver::start(&workloads);
    let variables = format!("REGISTRY={REGISTRY} WEBHOOK={}", receiver.url);
    let setup = format!("{variables}; docker() {{ echo docker $*; }}; cargo() {{ :; }}");
    let run = |block: &str| node.run("zsh", &["-f", "-euo", "pipefail", "-c", &format!("{setup}\n{block}")]);
    let image = format!("{REGISTRY}/{NAME}:{}", env!("CARGO_PKG_VERSION"));
    node.import_controller(&image);
    node.run("ctr", &["images", "tag", "localhost/busybox:1", "docker.io/library/busybox:1.37"]);

    let [install, ask] = commands(PAGE, INSTALL);
    let output = run(&install);
    assert!(output.contains(&format!("--push -t {image} .\n")) && !output.contains(&receiver.url), "{output}");
    run(&ask);
    let alert = node.wait_for("the first alert", || receiver.messages().into_iter().next());
    let [shown] = <[String; 1]>::try_from(blocks(PAGE, NAME, "text")).unwrap();
    assert!(shown.lines().all(|line| alert.lines().any(|it| it == line)), "{alert}");
    let output = run(&ask);
    assert!(output.contains("Failing") && output.contains("exited with code 3"), "{output}");

    let [adopt, release] = commands(PAGE, "Adopt a CronJob");
    run(&adopt);
    let adopted_at = next_minute();
    node.wait_until("a failed run of the adopted canary", || {
        let is_later = |job: &Value| name(job).rsplit('-').next().unwrap().parse::<i64>().unwrap() >= adopted_at;
        node.list(&["jobs"]).iter().any(|job| is_later(job) && has_condition(job, "Failed"))
    });
    run(&release);
    let system = node.in_namespace(NAMESPACE);
    the_watchdog_finds_the_leader(&system);
    // The incident has lasted through the upgrade, the adoption and the release.
    let deletion = node.wait_for("the end of the incident", || receiver.messages().into_iter().nth(1));
    assert!(deletion.starts_with("CronJob `default/canary` *was deleted*"), "{deletion}");
    assert_eq!(receiver.messages(), [alert, deletion]);

    system.helm(&["upgrade", NAME, CHART, "--wait", "--reset-then-reuse-values", "--set=readLogs=true"]);
    installation::wait_for_replicas(node, &image);
    unchanged_cronjobs_bring_their_error_lines(&workloads, &receiver);

    system.kubectl(&["delete", "secret", &format!("{NAME}-slack")]);
    installation::uninstall(node);
    node.kubectl(&["delete", "namespace", "readme", "--wait=false"]);
}

fn the_watchdog_finds_the_leader(node: &Node) {
    let watchdog = format!("deployment/{NAME}-watchdog");
    node.wait_until("the watchdog to find the leader", || {
        node.kubectl(&["logs", &watchdog]).contains("found a steady leader")
    });
    let single_check =
        node.run("kubectl", &["exec", "-n", &node.namespace, &watchdog, "--", "/cronjob-controller", "watchdog"]);
    assert!(single_check.starts_with(&format!("leader: {NAME}-")), "{single_check}");
}

fn unchanged_cronjobs_bring_their_error_lines(node: &Node, receiver: &Receiver) {
    let shell = cronjob("shell", "echo copying; cp /bin/sh /dev/full");
    let frames = r"for i in $(seq 200); do printf '\tat App.step(App.java:%s)\n' $i; done";
    let trace = cronjob("trace", &format!("echo java.lang.IllegalStateException: no rows; {frames}; exit 1"));
    let mut restarted = cronjob("restarted", "echo connection refused; exit 1");
    pod_spec(&mut restarted)["restartPolicy"] = json!("OnFailure");
    restarted["spec"]["jobTemplate"]["spec"]["backoffLimit"] = json!(1);
    let mut deleted = cronjob("deleted", "echo token expired; exit 1");
    deleted["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = json!(0);
    let traced = "set -ex; export PGPASSWORD=made-up-1; : http://app:made-up-2@partner.invalid/upload; cat /missing";
    let rows = "for i in $(seq 1100); do printf 'row %0520d\\n' $i; done";
    let wide = cronjob("wide", &format!("{rows}; echo java.sql.SQLException: refused; {frames}; exit 1"));
    let cases = [
        (cronjob("traced", traced), "can't open '/missing'"),
        (wide, "java.sql.SQLException: refused"),
        (shell, "No space left on device"),
        (trace, "java.lang.IllegalStateException: no rows"),
        (restarted, "connection refused"),
        (deleted, "token expired"),
    ];
    for (cronjob, _) in &cases {
        node.create(cronjob);
    }
    for (cronjob, line) in &cases {
        let name = format!("`readme/{}`", name(cronjob));
        // The line of a slow read comes in a follow-up.
        node.wait_for_ok(&format!("the line of {name}"), || {
            let messages = receiver.messages();
            let has_line = messages.iter().any(|text| text.contains(&name) && text.contains(line));
            if has_line { Ok(()) } else { Err(format!("{messages:?}")) }
        });
    }
    assert!(!receiver.messages().concat().contains("made-up"), "{:?}", receiver.messages());
    node.kubectl(&["delete", "cronjobs", "--all", "--cascade=foreground", "--timeout=3m"]);
}

/// An interactive shell that reads no startup files.
type Shell = [&'static str; 3];

const BASH: Shell = ["bash", "--norc", "-i"];
/// The default shell of macOS.
const ZSH: Shell = ["zsh", "-f", "-i"];

/// Each prints its name and its arguments.
const STAND_INS: &str = r#"
called() { printf '%s|' "$@"; echo; }
cargo() { called cargo "$@"; }
docker() { called docker "$@"; }
helm() { called helm "$@"; }
kubectl() { called kubectl "$@"; }
"#;

/// Types a block into an interactive shell, which goes on after an error. Returns the lines that [`STAND_INS`] printed.
fn paste(shell: Shell, block: &str, variables: &[&str]) -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    let input = folder.path().join("input");
    fs::write(&input, format!("{STAND_INS}\n{block}\necho end\n")).unwrap();
    // In a session of its own, the shell cannot take over the terminal of the tests.
    let mut command = Command::new("setsid");
    command.arg("--wait").args(shell).current_dir(&folder).stdin(fs::File::open(input).unwrap());
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", folder.path());
    let output = command.envs(variables.iter().map(|name| (name, "example"))).output().unwrap();

    let (printed, errors) = (text(&output.stdout), text(&output.stderr));
    let Some(calls) = printed.strip_suffix("end\n") else {
        panic!("{shell:?} did not reach the end of this block:\n{block}\n{errors}");
    };
    calls.lines().map(str::to_owned).collect()
}

fn assert_helm_needs_both_variables_and_the_image(shell: Shell) {
    let [install, _ask] = commands(PAGE, INSTALL);
    let reaches_helm =
        |block: &str, variables: &[&str]| paste(shell, block, variables).iter().any(|call| call.starts_with("helm|"));
    assert!(reaches_helm(&install, &VARIABLES));
    for only in VARIABLES {
        assert!(!reaches_helm(&install, &[only]), "with only {only}");
    }
    assert!(!reaches_helm(&format!("docker() {{ false; }}\n{install}"), &VARIABLES));
}

#[test]
fn an_unset_variable_or_a_failed_build_stops_the_install() {
    assert_helm_needs_both_variables_and_the_image(BASH);
}

#[test]
#[ignore = "needs zsh"]
fn an_unset_variable_or_a_failed_build_stops_the_install_in_zsh() {
    assert_helm_needs_both_variables_and_the_image(ZSH);
}

#[test]
#[ignore = "needs zsh"]
fn every_block_does_the_same_in_zsh_as_in_bash() {
    let blocks = all_commands(PAGE);
    assert!(!blocks.is_empty());
    for block in blocks {
        let in_bash = paste(BASH, &block, &VARIABLES);
        assert!(!in_bash.is_empty(), "no stand-in was called:\n{block}");
        assert_eq!(paste(ZSH, &block, &VARIABLES), in_bash, "{block}");
    }
}

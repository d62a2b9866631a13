//! `kubectl-cron` without the other binary, against the sandbox's API server.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::support::process::{KillOnDrop, api_server, text};

const PLUGIN: &str = env!("CARGO_BIN_EXE_kubectl-cron");
const CONTROLLER: &str = env!("CARGO_BIN_EXE_cronjob-controller");

const OBJECTS: &str = r#"
apiVersion: batch/v1
kind: CronJob
metadata: {name: export, annotations: {cronjob-controller.dev/calendar: days}}
spec:
  schedule: "15 3 * * *"
  suspend: true
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: busybox}]}}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: days, labels: {cronjob-controller.dev/calendar: "true"}}
data: {days.txt: "2001-01-01", empty.ics: ""}
"#;

/// A directory with both binaries, `bin/kubectl-cron` on the `PATH`, and a kubeconfig.
struct Shell(tempfile::TempDir);

impl Shell {
    fn new() -> Self {
        let shell = Self(tempfile::tempdir().unwrap());
        std::fs::create_dir(shell.0.path().join("bin")).unwrap();
        for (binary, link) in
            [(PLUGIN, "bin/kubectl-cron"), (PLUGIN, "bin/kubectl_complete-cron"), (CONTROLLER, "cronjob-controller")]
        {
            std::os::unix::fs::symlink(binary, shell.0.path().join(link)).unwrap();
        }
        shell
    }

    /// The kubeconfig has no context. Its cluster is `sandbox`, and its user `ada`.
    fn start_server(&self) -> KillOnDrop {
        let objects = self.0.path().join("objects.yaml");
        std::fs::write(&objects, OBJECTS).unwrap();
        let (server, path) = api_server(self.0.path(), &["-f", objects.to_str().unwrap()]);
        let written: Value = serde_saphyr::from_str(&std::fs::read_to_string(Path::new(&path)).unwrap()).unwrap();
        let config = json!({
            "clusters": [{"name": "sandbox", "cluster": written["clusters"][0]["cluster"]}],
            "users": [{"name": "ada", "user": written["users"][0]["user"]}],
        });
        std::fs::write(self.0.path().join("config"), config.to_string()).unwrap();
        server
    }

    /// `kubectl` starts the plugin as the real one does.
    #[track_caller]
    fn run(&self, code: i32, line: &str) -> String {
        let output = Command::new("/bin/sh")
            .args(["-c", &format!("kubectl() {{ name=$1; shift; \"$PATH/kubectl-$name\" \"$@\"; }}; {line}")])
            .current_dir(&self.0)
            .env_clear()
            .envs([("PATH", self.0.path().join("bin")), ("KUBECONFIG", self.0.path().join("config"))])
            .output()
            .unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{line}\n{printed}");
        printed
    }
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in\n{text}");
}

#[test]
fn examples_name_the_program_as_it_was_invoked() {
    let shell = Shell::new();
    for program in ["kubectl cron", "kubectl-cron", "./cronjob-controller"] {
        let commands = "list history explain logs trigger backfill dismiss pause lint next adopt release doctor";
        for command in commands.split(' ') {
            let help = shell.run(0, &format!("{program} {command} --help"));
            let examples = help.split_once("\nExample").unwrap().1;
            let mentions = examples.matches(&format!(" {program} {command} ")).count();
            assert!(mentions > 0, "{examples}");
            let names = ["kubectl cron ", "kubectl-cron ", "cronjob-controller "];
            assert_eq!(names.iter().map(|name| examples.matches(name).count()).sum::<usize>(), mentions, "{examples}");
        }
    }
}

#[test]
fn advice_can_be_pasted_and_reaches_the_same_cluster() {
    let shell = Shell::new();
    let _server = shell.start_server();
    let flags = "--cluster sandbox --user ada --request-timeout=0";
    for program in ["kubectl cron", "./cronjob-controller"] {
        shell.run(0, &format!("{program} {flags} pause export"));
        let explanation: Value = shell.run(0, &format!("{program} explain export -o json {flags}")).parse().unwrap();
        let resume = explanation["advice"][0]["command"].as_str().unwrap();
        assert_eq!(
            resume,
            format!("{program} resume export -n default --cluster=sandbox --user=ada --request-timeout=0s")
        );
        assert_has(&shell.run(0, resume), "default/export resumed");

        assert_has(&shell.run(0, &format!("{program} adopt cronjob/export --force {flags}")), "export adopted");
        let report = shell.run(1, &format!("{program} doctor --before-uninstall {flags}"));
        let release = report.split('`').nth(1).unwrap();
        assert!(release.starts_with(&format!("{program} release export ")), "{report}");
        assert_has(&shell.run(0, release), "default/export released");
    }
    assert_has(&shell.run(1, "kubectl cron list --cluster sandbox --user bo"), "the users are [\"ada\"]");
}

#[test]
fn doctor_warns_of_incomplete_and_expired_calendars() {
    let shell = Shell::new();
    let _server = shell.start_server();
    let report = shell.run(1, "kubectl cron doctor --cluster sandbox --user ada");
    for part in ["2001-01-01", "data.empty.ics"] {
        assert_eq!(report.lines().filter(|it| it.starts_with("warning: ") && it.contains(part)).count(), 1, "{report}");
    }
}

#[test]
fn migration_commands_and_connection_flags_are_completed() {
    let shell = Shell::new();
    let _server = shell.start_server();
    for (words, candidate) in [
        ("doc", "doctor"),
        ("release --hand", "--hand-back-jobs"),
        ("doctor --cluster ''", "sandbox"),
        ("list --user=", "ada"),
        ("adopt --cluster sandbox --user ada ex", "export"),
    ] {
        assert_eq!(shell.run(0, &format!("kubectl_complete-cron {words}")), format!("{candidate}\n:4\n"));
    }
    assert_has(&shell.run(0, "kubectl cron completions bash"), "--hand-back-jobs");
}

#[test]
fn backfill_failed_and_dismiss_have_examples_and_are_completed() {
    let shell = Shell::new();
    let _server = shell.start_server();
    assert_has(&shell.run(0, "kubectl cron backfill --help"), "kubectl cron backfill report --failed");
    assert_has(&shell.run(2, "kubectl cron backfill export"), "--from");
    for (words, candidate) in [
        ("dis", "dismiss"),
        ("dismiss --fr", "--from"),
        ("dismiss --dry", "--dry-run"),
        ("dismiss --cluster sandbox --user ada ex", "export"),
        ("backfill --fa", "--failed"),
        ("backfill --cluster sandbox --user ada --failed ex", "export"),
    ] {
        assert_eq!(shell.run(0, &format!("kubectl_complete-cron {words}")), format!("{candidate}\n:4\n"));
    }
    for name in ["bash", "zsh", "fish"] {
        assert_has(&shell.run(0, &format!("kubectl cron completions {name}")), "dismiss");
    }
}

#[test]
fn a_timeout_without_a_unit_counts_seconds() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let line = format!("kubectl cron list --server http://{} --request-timeout 1", silent.local_addr().unwrap());
    assert_has(&Shell::new().run(1, &line), "did not respond within 1s");
}

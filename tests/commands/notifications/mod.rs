//! Setting up notifications: the configuration file and the commands that check it.

mod config;
#[cfg(feature = "sandbox")]
mod doctor;
mod lint;
#[cfg(feature = "sandbox")]
mod sandbox;
mod send;

use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::installed::pod_template;
use crate::support::process::{binary, text};

const HEAD: &str = "apiVersion: cronjob-controller.config/v1alpha1\nkind: ControllerConfiguration\nnotifications:\n";
/// `team` is only for the namespace `shop`.
const RECEIVERS: &str = "  receivers:
    - {name: team, type: slack, urlFile: team.url, namespaces: [shop]}
    - {name: audit, type: cloudevents, urlFile: audit.url}
";

/// The working directory of the commands.
struct Directory(TempDir);

impl Directory {
    /// With a `config.yaml` whose section `notifications` starts in line 4.
    fn new(section: &str) -> Self {
        let this = Self(tempfile::tempdir().unwrap());
        this.write("config.yaml", format!("{HEAD}{section}"));
        this
    }

    fn write(&self, name: &str, content: impl std::fmt::Display) {
        std::fs::write(self.0.path().join(name), content.to_string()).unwrap();
    }

    fn command(&self, line: &str) -> Command {
        let mut command = binary();
        command.current_dir(&self.0).args(line.split(' '));
        command
    }

    #[track_caller]
    fn check(&self, line: &str, code: i32, expected: &[&str]) -> String {
        check(&mut self.command(line), code, expected)
    }
}

/// Returns all output.
#[track_caller]
fn check(command: &mut Command, code: i32, expected: &[&str]) -> String {
    let output = command.output().unwrap();
    let shown = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{shown}");
    assert!(expected.iter().all(|part| shown.contains(part)), "expected {expected:?} in\n{shown}");
    assert!(!shown.contains(|c: char| c.is_control() && c != '\n'), "{shown:?}");
    shown
}

fn cronjob(namespace: Option<&str>, notify: &str) -> Value {
    let annotations = json!({"cronjob-controller.dev/notify": notify});
    json!({
        "apiVersion": "batch/v1", "kind": "CronJob",
        "metadata": {"name": "task", "namespace": namespace, "annotations": annotations},
        "spec": {"schedule": "0 0 1 1 *", "jobTemplate": {"spec": {"template": pod_template("complete")}}},
    })
}

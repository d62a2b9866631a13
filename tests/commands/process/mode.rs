//! `run` has no default for `--cronjob-controller`.

use std::process::Command;

use crate::support::process::{binary, text};

/// `run` reads it after it has accepted its settings, and then exits.
const KUBECONFIG: &str = "no/such/kubeconfig";
const VARIABLE: &str = "CRONJOB_CONTROLLER_CRONJOB_CONTROLLER";

fn run(flags: &[&str]) -> Command {
    let mut command = binary();
    command.args(["run", "--kubeconfig", KUBECONFIG]).args(flags);
    command
}

#[track_caller]
fn assert_is_accepted(command: &mut Command) {
    let output = command.output().unwrap();
    let error = text(&output.stderr);
    assert!(output.status.code() == Some(1) && error.contains(KUBECONFIG), "{command:?}: {error}");
}

#[track_caller]
fn assert_asks_for_a_mode(command: &mut Command) {
    let output = command.output().unwrap();
    let error = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{command:?}: {error}");
    assert!(error.starts_with("error: --cronjob-controller is not set"), "{command:?}: {error}");
    let explained = error.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    assert_eq!(Vec::from_iter(explained), ["none", "marked", "all"], "{error}");
    assert!(error.contains(VARIABLE) && error.contains("controllers.cronJobController"), "{error}");
}

#[test]
fn without_a_mode_run_exits_and_explains_the_modes() {
    for flags in [
        &[][..],
        &["--controllers=volcano-cronjob"],
        &["--controllers=*,kubernetes-job"],
        &["--observe=all"],
        &["--config=config/default.yaml"],
        &["--config=config/in-cluster.yaml"],
        &["--config=config/workstation.yaml"],
    ] {
        assert_asks_for_a_mode(&mut run(flags));
    }
    assert_asks_for_a_mode(run(&[]).env(VARIABLE, ""));
}

#[test]
fn a_flag_a_variable_or_the_file_names_the_mode() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("config.yaml");
    for mode in ["none", "marked", "all"] {
        assert_is_accepted(&mut run(&["--cronjob-controller", mode]));
        assert_is_accepted(run(&[]).env(VARIABLE, mode));
        let head = "apiVersion: cronjob-controller.config/v1alpha1\nkind: ControllerConfiguration";
        std::fs::write(&file, format!("{head}\ncontrollers: {{cronJobController: {mode}}}\n")).unwrap();
        assert_is_accepted(run(&["--config"]).arg(&file));
    }
}

#[test]
fn a_process_that_starts_no_cronjob_needs_no_mode() {
    for flags in [
        &["--shadow"][..],
        &["--controllers=kubernetes-job,kubernetes-ttl-after-finished"],
        &["--controllers=volcano-cronjob,kubernetes-job", "--feature-gates=CronVolcanoJobSupport=false"],
    ] {
        assert_is_accepted(&mut run(flags));
    }
}

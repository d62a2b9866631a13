//! What `--help` tells a new user.

use std::process::Command;

use crate::support::process::{run, text};

/// The headings that list commands, each with its commands.
fn groups(help: &str) -> Vec<String> {
    let paragraphs = help.split("\n\n").skip(2).take_while(|paragraph| !paragraph.starts_with("Options:"));
    let group = |paragraph: &str| {
        let (heading, rows) = paragraph.split_once('\n').unwrap();
        let names = rows.lines().filter_map(|row| row.strip_prefix("  ")?.split(' ').next());
        format!("{heading} {}", names.filter(|name| !name.is_empty()).collect::<Vec<_>>().join(" "))
    };
    paragraphs.map(group).collect()
}

#[test]
fn the_help_groups_the_commands_by_task_and_mentions_alerts() {
    let expected = [
        "Inspect CronJobs: list explain history logs dashboard",
        "Start and pause runs: trigger backfill dismiss pause resume",
        "Try schedules and manifests: next lint sandbox",
        "Adopt CronJobs: adopt release doctor",
        "Run the controller: run config",
        "Check alerts: notify watchdog",
        "Other commands: completions help",
    ];
    // Without arguments, the help is a usage error.
    for help in [run(&["--help"]).stdout, run(&["help"]).stdout, run(&[]).stderr].map(|help| text(&help)) {
        assert_eq!(groups(&help), expected, "{help}");
        assert!(help.lines().next().unwrap().contains("alerts") && help.contains("ls, get"), "{help}");
    }
}

#[test]
fn the_help_of_the_plugin_has_no_empty_group() {
    let help = Command::new(env!("CARGO_BIN_EXE_kubectl-cron")).env_clear().arg("--help").output().unwrap();
    let expected = [
        "Inspect CronJobs: list explain history logs dashboard",
        "Start and pause runs: trigger backfill dismiss pause resume",
        "Try schedules and manifests: next lint",
        "Adopt CronJobs: adopt release doctor",
        "Other commands: completions help",
    ];
    assert_eq!(groups(&text(&help.stdout)), expected);
}

#[test]
fn the_example_for_a_workstation_runs_in_shadow_mode() {
    let help = text(&run(&["run", "--help"]).stdout);
    let example = help.split_once("From a workstation").unwrap().1.lines().nth(1).unwrap();
    assert!(example.contains(" run --shadow "), "{example}");
}

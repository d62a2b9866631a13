//! What `--help` tells a new user.

use crate::support::process::{run, text};

#[test]
fn the_example_for_a_workstation_runs_in_shadow_mode() {
    let help = text(&run(&["run", "--help"]).stdout);
    let example = help.split_once("From a workstation").unwrap().1.lines().nth(1).unwrap();
    assert!(example.contains(" run --shadow "), "{example}");
}

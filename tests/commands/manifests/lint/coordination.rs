//! The rules for `pool` and `after`.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use super::{VOLCANO, annotated, expect};
use crate::manifests::CRONJOB;
use crate::support::process::{KillOnDrop, binary, signal};

fn member(name: &str, annotations: &str) -> String {
    annotated(&CRONJOB.replace("export", name), &format!("@/max-duration: 1h, {annotations}"))
}

#[test]
fn cycles_conflicting_limits_and_members_without_a_time_limit_are_found() {
    let all = |manifests: &[String]| manifests.join("---\n");
    let elsewhere = super::with_metadata(&member("b", "@/pool: db"), "namespace: other");
    expect(&[
        (all(&[member("a", "@/pool: db=2"), member("b", "@/pool: db=2, @/after: a")]), "", ""),
        (all(&[member("a", "@/pool: db=2"), elsewhere]), "", ""),
        (all(&[member("a", "@/pool: db=2"), member("b", "@/pool: db")]), "pool-limit-conflict", "1, not 2"),
        (annotated(CRONJOB, "@/pool: db"), "pool-without-limit", "activeDeadlineSeconds"),
        (member("a", "@/pool: db=0"), "invalid-annotation", "1 to 1000"),
        (member("a", "@/after: a"), "dependency-cycle", "a after a"),
        (member("a", "@/after: a, @/lint-ignore: dependency-cycle"), "", ""),
        (member("a", "@/after: b"), "not-checked", "CronJob b is not in the input"),
        (
            all(&[member("a", "@/after: train"), annotated(VOLCANO, "@/after: a"), member("b", "@/after: a")]),
            "dependency-cycle dependency-cycle",
            "train after a after train",
        ),
    ]);
}

#[test]
fn the_sandbox_runs_the_samples() {
    let mut command = binary();
    // `--for` only ends a test that has failed.
    command.args("sandbox --speed 300 --for 2m -f config/policies/pool.yaml -f config/policies/after.yaml".split(' '));
    let mut sandbox = KillOnDrop::spawn(command.stdout(Stdio::piped()));
    let mut lines = BufReader::new(sandbox.0.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut shown = String::new();
    for expected in ["waits for a slot in pool db", "waits for CronJob extract", "started  load-"] {
        while !shown.contains(expected) {
            let line = lines.next().unwrap_or_else(|| panic!("expected {expected:?} in\n{shown}"));
            shown += &format!("{line}\n");
        }
    }
    signal(sandbox.0.id(), "TERM");
    shown.extend(lines);
    assert!(sandbox.0.wait().unwrap().success(), "{shown}");
}

//! The jobs on GitHub share the stages of `.ci/run` between them.

use std::collections::BTreeSet;

#[test]
fn the_jobs_run_every_stage_that_their_runners_can() {
    let (script, workflow) = (include_str!("../../.ci/run"), include_str!("../../.github/workflows/ci.yaml"));
    let stages = script.lines().filter_map(|line| line.trim().strip_prefix("stage ")?.split(' ').next());
    let lists = workflow.lines().filter_map(|line| line.split_once(", stages: ")?.1.strip_suffix('}'));
    let in_jobs: BTreeSet<&str> = lists.flat_map(|list| list.split(' ')).chain(["node"]).collect();
    assert_eq!(BTreeSet::from_iter(stages), in_jobs);
}

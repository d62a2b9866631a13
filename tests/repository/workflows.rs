//! The jobs on GitHub share the stages of `.ci/run` and `.ci/full` between them.

use std::collections::BTreeSet;

const NEED_CGROUP_V1: [&str; 3] = ["node", "upstream", "volcano"];

#[test]
fn the_jobs_run_every_stage_that_their_runners_can() {
    let workflow = include_str!("../../.github/workflows/ci.yaml");
    for (name, script) in [("run", include_str!("../../.ci/run")), ("full", include_str!("../../.ci/full"))] {
        let stages = script.lines().filter_map(|line| line.strip_prefix("stage ")?.split(' ').next());
        let possible: BTreeSet<&str> = stages.filter(|stage| !NEED_CGROUP_V1.contains(stage)).collect();
        let prefix = format!("script: {name}, stages: ");
        let lists = workflow.lines().filter_map(|line| line.split_once(&prefix)?.1.strip_suffix('}'));
        let in_jobs: BTreeSet<&str> = lists.flat_map(|list| list.split(' ')).collect();
        assert!(!in_jobs.is_empty(), ".ci/{name}");
        assert_eq!(possible, in_jobs, ".ci/{name}");
    }
}

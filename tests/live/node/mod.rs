//! The shipped image and the chart's managed preset on a real node, from `helm install` to `helm uninstall`.
//!
//! `.ci/full node` starts the node and runs this test. The cases share one installation, because a second
//! would compete for the same CronJobs. `CRONJOB_NODE_CASES=NAME,NAME` selects some of them.

mod backfills;
mod causes;
pub(crate) mod client;
mod defaults;
pub(crate) mod expected;
mod helm_ownership;
mod installation;
mod lifecycle;
mod manifest;
mod manual;
mod max_duration;
mod readme;
mod receiver;
mod recording;
mod replica;
mod starts;
mod team;
mod upgrade;
pub(crate) mod workload;

use std::thread;

use crate::node::client::Node;

type Case = fn(&Node);

/// Cases that run side by side, each in the namespace of its name. Each needs a leader and leaves nothing adopted.
const CASES: [(&str, Case); 7] = [
    ("first-cause", causes::the_cause_is_the_first_thing_that_went_wrong),
    ("causes", causes::a_cause_outlasts_its_pod_job_and_events),
    ("max-duration", max_duration::forbid_waits_for_the_pod_of_a_timed_out_run),
    ("helm-adopt", helm_ownership::helm_owns_the_deadline_again_after_release),
    ("helm-pause", helm_ownership::helm_owns_suspend_again_after_resume),
    ("helm-recipe", helm_ownership::a_chart_can_adopt_its_cronjob),
    ("defaults", defaults::a_namespace_gives_defaults_to_its_cronjobs),
];

/// Runs first, with an installation of its own.
const README: &str = "readme";

/// Runs second, with an installation of its own.
const UPGRADE: &str = "upgrade";

/// Runs third, with an installation of its own.
const TEAM: &str = "team";

/// Starts beside `CASES`, and disturbs the installation once they have ended.
const LIFECYCLE: &str = "lifecycle";

/// Runs after the uninstall.
const MANIFEST: &str = "manifest";

fn selected_cases() -> Vec<String> {
    let known: Vec<_> =
        CASES.iter().map(|(name, _)| *name).chain([README, UPGRADE, TEAM, LIFECYCLE, MANIFEST]).collect();
    let selection = std::env::var("CRONJOB_NODE_CASES").unwrap_or_else(|_| known.join(","));
    let check = |name: &&str| assert!(known.contains(name), "CRONJOB_NODE_CASES: {name:?} is not one of {known:?}");
    selection.split(',').inspect(check).map(str::to_owned).collect()
}

#[test]
#[ignore = "needs a node"]
fn the_managed_preset_runs_containers_on_a_real_node() {
    let node = Node::find();
    let selected = selected_cases();
    let is_selected = |name: &str| selected.iter().any(|it| it == name);
    if is_selected(README) {
        readme::the_readme_leads_to_an_alert_and_an_adoption(&node);
    }
    if is_selected(UPGRADE) {
        upgrade::an_upgrade_and_a_rollback_lose_and_repeat_nothing(&node.create_namespace(UPGRADE));
    }
    if is_selected(TEAM) {
        team::a_team_installs_with_the_role_that_the_manual_prints(&node);
    }
    installation::install(&node);

    let (failed, lifecycle) = thread::scope(|scope| {
        let node = &node;
        let cases = CASES.into_iter().filter(|(name, _)| is_selected(name)).map(|(name, case)| {
            let thread = thread::Builder::new().name(name.to_owned());
            (name, thread.spawn_scoped(scope, move || case(&node.create_namespace(name))).unwrap())
        });
        let cases: Vec<_> = cases.collect();
        let lifecycle = is_selected(LIFECYCLE).then(|| node.create_namespace(LIFECYCLE));
        lifecycle.iter().for_each(lifecycle::adopt_and_run);
        let failed: Vec<_> = cases.into_iter().filter_map(|(name, case)| case.join().err().map(|_| name)).collect();
        (failed, lifecycle)
    });
    // What a failed case left adopted would also fail the uninstall.
    for namespace in &failed {
        node.kubectl(&["delete", "namespace", namespace]);
    }

    if let Some(node) = &lifecycle {
        lifecycle::kill_the_leader(node);
        lifecycle::upgrade(node);
        lifecycle::release(node);
    }
    installation::uninstall(&node);
    if is_selected(MANIFEST) {
        manifest::the_pod_of_install_replace_yaml_runs(&node);
    }
    assert!(failed.is_empty(), "failed cases: {failed:?}");
}

//! The production Job controller must count every Pod once under injected faults. The oracle shares no code with its
//! decisions. docs/development/simulation.md explains how to read and repeat a run.
//!
//! `SIM_SEEDS=A..B SIM_HOURS=H cargo test --release --test controllers job_simulation -- --ignored --nocapture`
//! chooses the seeds.

mod deeds;
#[path = "../../simulation/engine/mod.rs"]
mod engine;
mod oracle;
mod people;

use std::time::Duration;

use cronjob_controller::controllers::{Options, REGISTRY, Serves};
use cronjob_controller::jobs::Mandate;
use cronjob_controller::sandbox::resources::Resource;
use cronjob_controller::sandbox::runner::RunnerOptions;
use serde_json::Value;

use deeds::Deed;
use engine::{Dice, Entry, Ms, Plan, Setting, Subject, Tally, Violation, World, seeds};

/// `spec.managedBy` of Jobs that name our controller.
const OURS: &str = "acme.io/ours";
/// The finalizer that keeps a Pod until it is counted.
const TRACKING: &str = "batch.kubernetes.io/job-tracking";
/// The label by which a Job knows its Pods.
const CONTROLLER_UID: &str = "batch.kubernetes.io/controller-uid";

/// Jobs of `batch/v1`, whose Pods run on nodes that are played.
#[derive(Clone, Debug)]
struct Jobs;

impl Subject for Jobs {
    type Deed = Deed;

    const KIND: &'static str = "Job";
    const PLURALS: [&'static str; 2] = ["jobs", "pods"];
    const RECORDED: &'static [&'static str] = &["jobs", "pods", "namespaces", "resourcequotas", "leases"];
    const COUNTS: [(&'static str, &'static str); 3] =
        [("ended", "Pods ended"), ("counted", "counted"), ("uncounted", "rightly not counted")];
    const COMMAND: &'static str = "cargo test --release --test controllers job_simulation -- --ignored --nocapture";

    fn setting(_seed: u64) -> Setting {
        let about_jobs = |serves: Serves| matches!(serves, Serves::Jobs | Serves::ExpiredJobs);
        Setting {
            controllers: REGISTRY.iter().filter(|it| about_jobs(it.serves)).collect(),
            options: Options { mandate: Mandate::all(OURS), ..Options::default() },
            runner: RunnerOptions {
                job_controller: true,
                duration: Duration::from_secs(5),
                spread: Duration::from_secs(60),
                failure_percent: 25,
                ..RunnerOptions::default()
            },
        }
    }

    fn draw(dice: &mut Dice, plan: &Plan<Self>) -> Vec<(Ms, Deed)> {
        people::draw(dice, plan)
    }

    async fn act(world: &mut World, deed: Deed) {
        deed.act(world).await;
    }

    fn makes(deed: &Deed) -> bool {
        matches!(deed, Deed::Create(_))
    }

    fn about(deed: &Deed) -> Option<(&str, &str)> {
        deed.job().map(|job| (&*job.namespace, &*job.name))
    }

    fn root(name: &str) -> &str {
        name.split('-').next().unwrap_or(name)
    }

    fn facts(resource: &Resource, object: &Value) -> String {
        if resource.plural == "jobs" { oracle::job_facts(object) } else { oracle::pod_facts(object) }
    }

    fn judge(plan: &Plan<Self>, entries: &[Entry]) -> (Vec<Violation>, Tally) {
        oracle::judge(plan, entries)
    }
}

#[test]
#[ignore = "slow"]
fn no_seed_miscounts_a_pod() {
    seeds::run_as_wished::<Jobs>();
}

#[test]
#[ignore = "slow"]
fn regression_seeds_pass() {
    seeds::check_regressions::<Jobs>(&[
        (581, 1), // A replacement Pod was delayed.
    ]);
}

#[test]
#[ignore = "slow"]
fn a_seed_repeats_byte_for_byte() {
    seeds::check_repetition::<Jobs>(&[0, 1, 2]);
}

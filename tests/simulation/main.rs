//! The production controllers must neither lose nor repeat a run under injected faults. The oracle shares no code with
//! their decisions. docs/development/simulation.md explains how to read and repeat a run.
//!
//! `SIM_SEEDS=A..B SIM_HOURS=H cargo test --release --test simulation -- --ignored --nocapture` chooses the seeds.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod alerts;
mod coordination;
mod deeds;
mod engine;
mod manifests;
mod neighbours;
mod notifications;
mod oracle;
mod outstanding;
mod people;
mod policies;
mod queues;
#[path = "../support/setup.rs"]
mod setup;
#[path = "../support/transport.rs"]
mod transport;

use std::fmt::Write;
use std::time::Duration;

use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{CronJobScope, Options, Registration};
use cronjob_controller::notify::Notifier;
use cronjob_controller::sandbox::resources::Resource;
use cronjob_controller::sandbox::runner::RunnerOptions;
use serde_json::Value;

use deeds::Deed;
use engine::{Dice, Entry, Ms, Plan, Recorder, Setting, Subject, Tally, Violation, World, seeds};

/// Half of the time went to the system's allocator; this one takes a third of that.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// CronJobs of both APIs, whose Jobs are run by a stand-in.
#[derive(Clone, Debug)]
struct CronJobs;

impl Subject for CronJobs {
    type Deed = Deed;

    const KIND: &'static str = "CronJob";
    const OWN_NAMESPACE: Option<&'static str> = Some(policies::NAMESPACE);
    const PLURALS: [&'static str; 2] = ["cronjobs", "jobs"];
    const RECORDED: &'static [&'static str] = &["cronjobs", "jobs", "namespaces", "resourcequotas", "leases", "events"];
    const COUNTS: [(&'static str, &'static str); 3] =
        [("due", "runs due"), ("started", "started"), ("skipped", "rightly skipped")];
    const COMMAND: &'static str = "cargo test --release --test simulation -- --ignored --nocapture";

    fn setting(seed: u64) -> Setting {
        let scope = if policies::is_marked(seed) { CronJobScope::Marked } else { CronJobScope::All };
        Setting {
            controllers: Registration::by_default(),
            options: Options { scope, ..Options::default() },
            runner: RunnerOptions { spread: Duration::from_secs(2), failure_percent: 10, ..RunnerOptions::default() },
        }
    }

    fn notifier(seed: u64, chaos: Ms, clock: Clock, recorder: Recorder) -> Notifier {
        notifications::notifier(seed, chaos, clock, recorder)
    }

    fn draw(dice: &mut Dice, plan: &Plan<Self>) -> Vec<(Ms, Deed)> {
        [people::draw(dice, plan), policies::deeds(plan)].concat()
    }

    async fn act(world: &mut World, deed: Deed) {
        deed.act(world).await;
    }

    fn makes(deed: &Deed) -> bool {
        matches!(deed, Deed::Create(_))
    }

    fn about(deed: &Deed) -> Option<(&str, &str)> {
        deed.cron().map(|cron| (&*cron.namespace, &*cron.name))
    }

    fn root(name: &str) -> &str {
        name.rsplit_once('-').filter(|(_, minutes)| minutes.len() == 8).map_or(name, |(name, _)| name)
    }

    fn facts(resource: &Resource, object: &Value) -> String {
        if resource.plural == "jobs" { job_facts(object) } else { cron_facts(object) }
    }

    fn judge(plan: &Plan<Self>, entries: &[Entry]) -> (Vec<Violation>, Tally) {
        let (violations, tally) = oracle::judge(plan, entries);
        let crons = policies::crons(plan);
        let timetable = |cronjob: &Value| {
            crons.iter().find(|cron| cronjob["metadata"]["name"] == cron.named.name).unwrap().timetable(plan, cronjob)
        };
        let (of_lost_times, Tally { cases, .. }) = outstanding::judge(plan, entries, &timetable);
        ([violations, of_lost_times, notifications::judge(plan.seed, entries)].concat(), Tally { cases, ..tally })
    }
}

fn cron_facts(value: &Value) -> String {
    let (spec, status) = (&value["spec"], &value["status"]);
    let active =
        status["active"].as_array().map(|active| active.iter().filter_map(|r| r["name"].as_str()).collect::<Vec<_>>());
    let mut text = format!("{} {}", spec["schedule"], spec["concurrencyPolicy"]);
    for (label, field) in [
        ("zone", &spec["timeZone"]),
        ("deadline", &spec["startingDeadlineSeconds"]),
        ("suspend", &spec["suspend"]),
        ("last", &status["lastScheduleTime"]),
        ("success", &status["lastSuccessfulTime"]),
    ] {
        if !field.is_null() && *field != false {
            let _ = write!(text, " {label}={field}");
        }
    }
    format!("{text} active={}", active.unwrap_or_default().join(","))
}

fn job_facts(value: &Value) -> String {
    let metadata = &value["metadata"];
    let owner = metadata["ownerReferences"][0]["uid"].as_str().and_then(|uid| uid.get(..6)).unwrap_or("nobody");
    let status = &value["status"];
    let conditions = status["conditions"].as_array().map(Vec::as_slice).unwrap_or_default();
    let conditions: Vec<&str> = conditions.iter().filter_map(|condition| condition["type"].as_str()).collect();
    format!("of {owner} {}{}", conditions.join(","), status["state"]["phase"].as_str().unwrap_or_default())
}

#[test]
#[ignore = "slow"]
fn no_seed_loses_or_repeats_a_run() {
    seeds::run_as_wished::<CronJobs>();
}

#[test]
#[ignore = "slow"]
fn regression_seeds_pass() {
    seeds::check_regressions::<CronJobs>(&[
        (2697, 24), // A run started twice after the response to its creation was lost.
        (2808, 24), // Two runs overlapped under Forbid after an outage.
        (4371, 24), // Two events got the same name.
        // Skipped runs were reported twice or dropped from the history.
        (31, 24),
        (47, 24),
        (368, 24),       // No MissSchedule for a CronJob that was resumed during a failover.
        (12, 24),        // A run that Forbid held back fell into an outage.
        (28_720_505, 6), // Replace read a Job that had succeeded while the watch was blind.
        (41, 24),        // A manual run during a suspension was counted again after it had left the history.
        (155, 24),       // A run that had replaced a Job started after its deadline, as it may.
    ]);
}

#[test]
#[ignore = "slow"]
fn a_seed_repeats_byte_for_byte() {
    // Each of these showed two traces while who waits was woken in a random order.
    seeds::check_repetition::<CronJobs>(&[0, 6, 9, 10]);
}

#[test]
#[ignore = "slow"]
fn faults_make_the_connection_check_of_a_leader_reconnect() {
    assert!((0..20).any(|seed| seeds::has_reconnect(&Plan::<CronJobs>::draw(seed, 6))));
}

#[test]
fn a_plan_can_be_made_smaller() {
    let plan = Plan::<CronJobs>::draw(5, 2);
    let all: Vec<usize> = (0..plan.troubles.len()).collect();
    let crons = |plan: &Plan<CronJobs>| plan.deeds().filter(|deed| CronJobs::makes(deed)).count();
    let quiet = plan.without(&all);
    assert!(quiet.actions.len() + 2 * all.len() == plan.actions.len() && crons(&quiet) == crons(&plan));
    assert_eq!(crons(&plan.only(|deed| deed.cron().is_none())), 0);
}

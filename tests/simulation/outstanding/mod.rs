//! Days with CronJobs that lose runs, with deploys, and with users who backfill, repeat and dismiss the runs.

mod deploys;
mod faults;
mod freezes;
mod ledger;
mod objects;
mod oracle;
mod users;

use std::time::Duration;

use cronjob_controller::controllers::{CronJobScope, Observe, Options, Registration};
use cronjob_controller::sandbox::resources::Resource;
use cronjob_controller::sandbox::runner::RunnerOptions;
use serde_json::{Value, json};

pub(crate) use self::ledger::{Slot, Timetable};
pub(crate) use self::oracle::judge;
use self::users::{Action, crons};
use crate::CronJobs;
use crate::deeds::Deed;
use crate::engine::{self, Dice, Entry, Invariant, Ms, Plan, Setting, Subject, Tally, Violation, What, World, seeds};

const NAMESPACE: &str = "periods";

#[derive(Clone, Debug)]
struct Periods;

/// Whether the controllers run in marked mode, beside the built-in one.
fn is_marked(seed: u64) -> bool {
    seed % 2 == 1
}

impl Subject for Periods {
    type Deed = Action;

    const KIND: &'static str = "CronJob";
    const OWN_NAMESPACE: Option<&'static str> = Some(NAMESPACE);
    const PLURALS: [&'static str; 2] = CronJobs::PLURALS;
    const RECORDED: &'static [&'static str] = &["cronjobs", "jobs", "leases"];
    const COUNTS: [(&'static str, &'static str); 3] =
        [("times", "scheduled times"), ("succeeded", "with a success"), ("unsuccessful", "without one")];
    const COMMAND: &'static str = "cargo test --release --test simulation outstanding:: -- --ignored --nocapture";

    fn setting(seed: u64) -> Setting {
        let options = match seed % 4 {
            _ if !is_marked(seed) => Options::default(),
            1 => Options { scope: CronJobScope::Marked, observe: Observe::All, ..Options::default() },
            _ => Options { scope: CronJobScope::Marked, ..Options::default() },
        };
        Setting {
            controllers: Registration::by_default(),
            options,
            runner: RunnerOptions { spread: Duration::from_secs(90), failure_percent: 25, ..RunnerOptions::default() },
        }
    }

    fn draw(dice: &mut Dice, plan: &Plan<Self>) -> Vec<(Ms, Action)> {
        users::draw(dice, plan)
    }

    async fn act(world: &mut World, action: Action) {
        action.act(world).await;
    }

    fn makes(action: &Action) -> bool {
        matches!(action, Action::User(Deed::Apply(_)))
    }

    fn about(action: &Action) -> Option<(&str, &str)> {
        match action {
            Action::User(deed) => CronJobs::about(deed),
            Action::DeleteJobsOf { cron, .. } | Action::Cancel { cron, .. } | Action::Deploy(cron, _) => {
                Some((&cron.namespace, &cron.name))
            }
            _ => None,
        }
    }

    fn root(name: &str) -> &str {
        name.split_once('-').map_or(name, |(name, _)| name)
    }

    fn facts(resource: &Resource, object: &Value) -> String {
        let (facts, annotations) = (CronJobs::facts(resource, object), &object["metadata"]["annotations"]);
        if let Some(id) = annotations["cronjob-controller.dev/request"].as_str() {
            return format!("{facts} request {id} for {}", annotations["cronjob-controller.dev/scheduled-time"]);
        }
        let Some(history) = annotations["cronjob-controller.dev/history"].as_str() else { return facts };
        let history: Value = serde_json::from_str(history).unwrap();
        let open = history["requests"].as_array().into_iter().flatten().filter(|request| request["done"] == false);
        let open: Vec<_> = open.map(|request| format!("{}@{}", request["id"], request["through"])).collect();
        let label = if objects::has_label(object) { " adopted" } else { "" };
        let (times, remainder) = (&history["outstanding"]["times"], &history["outstanding"]["remainder"]);
        format!("{facts}{label} open={} outstanding={times} {remainder} owed={}", open.join(","), history["owed"])
    }

    fn judge(plan: &Plan<Self>, entries: &[Entry]) -> (Vec<Violation>, Tally) {
        let crons = crons(plan.seed);
        let timetable = |cronjob: &Value| {
            crons.iter().find(|cron| cronjob["metadata"]["name"] == cron.named.name).unwrap().timetable(plan, cronjob)
        };
        let (mut violations, mut tally) = judge(plan, entries, &timetable);
        for Entry { at, what } in entries {
            let violation =
                |invariant, what: &String| Violation { invariant, at: *at, about: "memory".into(), what: what.clone() };
            match what {
                What::Served { .. } => tally.requests += 1,
                What::Changed(_) => tally.changes += 1,
                What::Breach(what) => violations.push(violation(Invariant::NoInternalError, what)),
                What::Leftovers(what) => violations.push(violation(Invariant::NoLeftovers, what)),
                _ => {}
            }
        }
        (violations, tally)
    }
}

#[test]
#[ignore = "slow"]
fn each_lost_time_is_outstanding_until_it_has_run_or_is_dismissed() {
    seeds::run_as_wished::<Periods>();
}

#[test]
#[ignore = "slow"]
fn regression_seeds_pass() {
    seeds::check_regressions::<Periods>(&[
        (4, 24),   // A run of a former schedule had too short a window, and started before an input.
        (7, 2),    // An upstream's exclusion from before its creation was not passed on.
        (79, 24), // A backfill's success was lost when the built-in controller removed its entry before the cache had its Job.
        (143, 24), // An exclusion was not passed on after an edit of a suspended CronJob in the middle of a chain.
        (158, 24), // A backfilled time from before an edit was repeated with the window of the former schedule.
        (171, 24), // An excluded time became outstanding while the upstream's backfill had yet to leave it out.
        (279, 24), // A clock that stepped back behind an edit shortened the window of an older time.
        (1053, 4), // The observer recorded a backfill's success again, which settled a later failure of its time.
    ]);
}

#[test]
#[ignore = "slow"]
fn a_few_days_reach_each_case_of_the_oracle() {
    let reached = seeds::cases_of::<Periods>(0..3, 24);
    let runs = ["missed", "failed run", "stopped run", "deleted run"];
    let backfills = ["failed backfill", "stopped backfill", "deleted backfill", "passed over by a backfill"];
    let repairs = ["repeated", "repaired", "dismissed", "called off", "request during a fault"];
    let chains = ["run after its input", "run after several inputs", "backfill after its inputs"];
    let deploys = ["replaced", "recreated", "restored", "run by the built-in controller", "erased backfill"];
    for case in [&runs[..], &backfills, &repairs, &chains, &deploys].concat() {
        assert!(reached.contains_key(case), "{case} is not among {reached:?}");
    }
}

#[test]
#[ignore = "slow"]
fn the_oracle_notices_a_set_that_is_erased_or_invented() {
    let invented = json!({"times": [["2020-01-01T00:00:00Z", "2020-01-01T00:00:00Z", 1]],
        "lastLoss": {"run": {"at": "2020-01-01T00:00:00Z"}, "time": "2020-01-01T00:00:00Z"}});
    for (name, set, invariant) in
        [("ttl0", json!({}), Invariant::NoTimeForgotten), ("plain", invented, Invariant::OnlyLostTimes)]
    {
        let plan = Plan::<Periods>::draw(0, 6);
        let mut plan = plan.without(&Vec::from_iter(0..plan.troubles.len()));
        let cron = crons(plan.seed).into_iter().find(|cron| cron.named.name == name).unwrap().named;
        plan.actions.push((plan.chaos - 1, engine::Action::Deed(Action::SetOutstanding { cron, set })));
        plan.actions.sort_by_key(|(at, _)| *at);
        let violations = seeds::judged(&plan);
        let is_noticed = violations.iter().any(|it| it.invariant == invariant && it.about.ends_with(name));
        assert!(is_noticed, "{name}: {violations:?}");
    }
}

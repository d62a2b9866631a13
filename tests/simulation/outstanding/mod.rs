//! Days with CronJobs that lose runs, and with users who backfill, repeat and dismiss them.

mod objects;
mod oracle;
mod truth;

use std::ops::RangeInclusive;
use std::time::Duration;

use chrono::TimeDelta;
use cronjob_controller::controllers::{Options, Registration};
use cronjob_controller::sandbox::resources::Resource;
use cronjob_controller::sandbox::runner::RunnerOptions;
use serde_json::{Value, json};

pub(crate) use self::oracle::judge;
use crate::CronJobs;
use crate::deeds::{Api, Deed, Named};
use crate::engine::{
    Action, Dice, Entry, HOUR, Invariant, MINUTE, Ms, Plan, SECOND, Setting, Subject, Tally, Violation, Wall, What,
    World, seeds,
};
use crate::manifests::manifest;
use crate::people::CronSpec;

const NAMESPACE: &str = "periods";
/// A user who makes a request removes the one that is older by so many.
const KEPT_REQUESTS: usize = 9;

#[derive(Clone, Debug)]
struct Periods;

struct Cron {
    named: Named,
    /// It is due at each multiple of this many minutes.
    period_min: i64,
    policy: &'static str,
    duration_s: u64,
    annotations: &'static [(&'static str, &'static str)],
}

fn crons(seed: u64) -> Vec<Cron> {
    const ALL: (&str, &str) = ("missed-runs", "all");
    let mut dice = Dice::new(seed, "periods");
    let mut cron = |name: &str, period_min, policy, longest_s, annotations| Cron {
        named: Named {
            api: *dice.pick(&[Api::Kubernetes, Api::Volcano]),
            namespace: NAMESPACE.into(),
            name: name.into(),
        },
        duration_s: dice.between(10, longest_s),
        period_min,
        policy,
        annotations,
    };
    vec![
        cron("etl", 30, "Forbid", 240, &[ALL][..]),
        cron("report", 30, "Allow", 240, &[ALL, ("after", "etl")]),
        cron("ttl0", 20, "Allow", 600, &[ALL]),
        cron("limited", 10, "Forbid", 120, &[ALL, ("missed-runs-limit", "1")]),
        cron("overdue", 30, "Allow", 10, &[ALL, ("max-duration", "1m")]),
        cron("plain", 20, "Allow", 600, &[]),
        cron("replaced", 20, "Replace", 600, &[]),
    ]
}

impl Cron {
    fn manifest(&self) -> Value {
        let schedule = format!("*/{} * * * *", self.period_min);
        let spec = json!({"schedule": schedule, "concurrencyPolicy": self.policy, "successfulJobsHistoryLimit": 1});
        let mut annotations = json!({"sandbox.cronjob-controller.dev/duration": format!("{}s", self.duration_s)});
        // Its Jobs take the runner's random time, which for some is more than `max-duration`.
        if self.named.name == "overdue" {
            annotations = json!({});
        }
        let mut object = manifest(&CronSpec { at: 0, named: self.named.clone(), spec, annotations, daily: 0 });
        if self.named.name == "ttl0" {
            object["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = 0.into();
        }
        for (key, value) in self.annotations {
            object["metadata"]["annotations"][format!("cronjob-controller.dev/{key}")] = json!(value);
        }
        object
    }

    fn times(&self, range: RangeInclusive<Wall>) -> Vec<Wall> {
        let period = self.period_min * 60_000;
        let first = (range.start() + period - 1) / period * period;
        (first..=*range.end()).step_by(period as usize).collect()
    }

    /// The requests of its users, and what else they do to it.
    fn deeds(&self, dice: &mut Dice, plan: &Plan<Periods>) -> Vec<(Ms, Deed)> {
        let edit = |patch| Deed::Edit { cron: self.named.clone(), patch };
        let mut deeds = Vec::new();
        let mut requests = Vec::new();
        for _ in 0..2 + plan.chaos / (2 * HOUR) {
            let at = draw_time(dice, plan);
            let request = draw_request(dice, plan, at);
            // Some users paste a command twice.
            if dice.percent(20) {
                requests.push(((at + dice.between(1, 20 * SECOND)).min(plan.chaos - 1), request.clone()));
            }
            requests.push((at, request));
        }
        requests.sort_by_key(|(at, _)| *at);
        for (number, (at, request)) in requests.into_iter().enumerate() {
            let key = |number: usize| format!("cronjob-controller.dev/run.r{number}");
            let mut annotations = json!({key(number): request});
            if let Some(old) = number.checked_sub(KEPT_REQUESTS) {
                annotations[key(old)] = Value::Null;
            }
            deeds.push((at, edit(json!({"metadata": {"annotations": annotations}}))));
        }
        for _ in 0..1 + plan.chaos / (3 * HOUR) {
            deeds.push((draw_time(dice, plan), Deed::DeleteJob { cron: self.named.clone(), pick: dice.number() }));
        }
        // A suspension of the upstream would be passed on as a deliberate skip.
        if self.named.name != "etl" && dice.percent(50) {
            let from = draw_time(dice, plan);
            let until = (from + dice.between(1, 90 * MINUTE)).min(plan.chaos - 1);
            deeds.extend([(from, true), (until, false)].map(|(at, it)| (at, edit(json!({"spec": {"suspend": it}})))));
        }
        deeds
    }
}

/// Any time, or one just before or during a fault.
fn draw_time(dice: &mut Dice, plan: &Plan<Periods>) -> Ms {
    if plan.troubles.is_empty() || dice.percent(40) {
        return dice.time(plan.chaos - 1);
    }
    let trouble = dice.pick(&plan.troubles);
    let at = match dice.between(0, 2) {
        0 => trouble.at.saturating_sub(dice.between(0, 50)),
        1 => trouble.at.saturating_sub(dice.between(0, 3 * MINUTE)),
        _ => trouble.at + dice.between(0, trouble.lasts),
    };
    at.clamp(SECOND, plan.chaos - 1)
}

/// The value of a `run.ID` annotation that is written at `at`.
fn draw_request(dice: &mut Dice, plan: &Plan<Periods>, at: Ms) -> String {
    let (word, longest_min) = match dice.between(0, 9) {
        0 => return "now".to_owned(),
        1..=3 => ("", 180),
        4..=7 => ("failed ", 24 * 60),
        _ => ("dismiss ", 6 * 60),
    };
    let to = plan.start + TimeDelta::minutes((at / MINUTE) as i64 - dice.between(0, 60) as i64);
    let from = to - TimeDelta::minutes(dice.between(30, longest_min) as i64);
    format!("{word}{}..{}", from.to_rfc3339(), to.to_rfc3339())
}

impl Subject for Periods {
    type Deed = Deed;

    const KIND: &'static str = "CronJob";
    const OWN_NAMESPACE: Option<&'static str> = Some(NAMESPACE);
    const PLURALS: [&'static str; 2] = CronJobs::PLURALS;
    const RECORDED: &'static [&'static str] = &["cronjobs", "jobs", "leases"];
    const COUNTS: [(&'static str, &'static str); 3] =
        [("times", "scheduled times"), ("succeeded", "with a success"), ("unsuccessful", "without one")];
    const COMMAND: &'static str = "cargo test --release --test simulation outstanding:: -- --ignored --nocapture";

    fn setting(_seed: u64) -> Setting {
        Setting {
            controllers: Registration::by_default(),
            options: Options::default(),
            runner: RunnerOptions { spread: Duration::from_secs(90), failure_percent: 25, ..RunnerOptions::default() },
        }
    }

    fn draw(dice: &mut Dice, plan: &Plan<Self>) -> Vec<(Ms, Deed)> {
        let crons = crons(plan.seed);
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}});
        let objects = [namespace].into_iter().chain(crons.iter().map(Cron::manifest)).collect();
        let deeds = crons.iter().flat_map(|cron| cron.deeds(dice, plan));
        [(0, Deed::Apply(objects))].into_iter().chain(deeds).collect()
    }

    async fn act(world: &mut World, deed: Deed) {
        deed.act(world).await;
    }

    fn makes(deed: &Deed) -> bool {
        matches!(deed, Deed::Apply(_))
    }

    fn about(deed: &Deed) -> Option<(&str, &str)> {
        CronJobs::about(deed)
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
        format!("{facts} outstanding={}", history["outstanding"]["times"])
    }

    fn judge(plan: &Plan<Self>, entries: &[Entry]) -> (Vec<Violation>, Tally) {
        let crons = crons(plan.seed);
        let schedule = |name: &str, range| crons.iter().find(|cron| cron.named.name == name).unwrap().times(range);
        let (mut violations, mut tally) = judge(plan, entries, &schedule);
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
        (30, 24),  // A Job succeeded and was deleted while the watch was blind.
        (142, 24), // The response to the deletion of a replaced backfill was lost.
    ]);
}

#[test]
#[ignore = "slow"]
fn a_few_days_reach_each_case_of_the_oracle() {
    let reached = seeds::cases_of::<Periods>(0..3, 24);
    let losses = ["missed", "failed run", "stopped run", "deleted run", "failed backfill", "stopped backfill"];
    let others = ["repeated", "repaired", "dismissed", "request during a fault", "followed its own period"];
    for case in losses.into_iter().chain(others) {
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
        plan.actions.push((plan.chaos - 1, Action::Deed(Deed::SetOutstanding { cron, set })));
        plan.actions.sort_by_key(|(at, _)| *at);
        assert_eq!(seeds::judged(&plan).first().map(|it| it.invariant), Some(invariant), "{name}");
    }
}

//! Days with two pools and a chain, under the same faults as the other CronJobs.

mod oracle;

use std::time::Duration;

use cronjob_controller::controllers::{Options, Registration};
use cronjob_controller::sandbox::resources::Resource;
use cronjob_controller::sandbox::runner::RunnerOptions;
use serde_json::{Value, json};

use crate::CronJobs;
use crate::deeds::{Api, Deed, Named};
use crate::engine::{
    Action, Dice, Entry, HOUR, Invariant, MINUTE, Ms, Plan, Setting, Subject, Tally, Violation, World, seeds,
};
use crate::manifests::manifest;
use crate::people::CronSpec;

const NAMESPACE: &str = "coordinated";

#[derive(Clone, Debug)]
struct Coordinated;

struct Cron {
    named: Named,
    /// It is due at each multiple of this many minutes.
    period_min: i64,
    policy: &'static str,
    duration_min: u64,
    pool: Option<(&'static str, usize)>,
    after: &'static [&'static str],
    /// A further annotation.
    extra: Option<(&'static str, &'static str)>,
}

/// Depending on the seed, each pool is between half used and overloaded.
fn crons(seed: u64) -> Vec<Cron> {
    let mut dice = Dice::new(seed, "coordination");
    let (db, mutex) = (Some(("db", dice.between(2, 3) as usize)), Some(("mutex", 1)));
    let mut cron = |name: &str, period_min, policy, longest_min, pool, after, extra| Cron {
        named: Named {
            api: *dice.pick(&[Api::Kubernetes, Api::Volcano]),
            namespace: NAMESPACE.into(),
            name: name.into(),
        },
        duration_min: dice.between(1, longest_min),
        period_min,
        policy,
        pool,
        after,
        extra,
    };
    vec![
        cron("extract", 30, "Forbid", 8, None, &[][..], None),
        cron("clean", 30, "Allow", 8, None, &["extract"], None),
        cron("load", 60, "Allow", 8, db, &["extract", "clean"], None),
        cron("often", 10, "Allow", 12, db, &[], None),
        cron("serial", 20, "Forbid", 25, db, &[], None),
        cron("backlog", 20, "Allow", 20, db, &[], Some(("missed-runs", "all"))),
        cron("replaced", 30, "Replace", 29, db, &[], None),
        cron("overdue", 60, "Allow", 40, mutex, &[], Some(("max-duration", "15m"))),
        cron("ttl0", 30, "Allow", 15, mutex, &[], None),
        cron("plain", 20, "Allow", 10, mutex, &[], None),
    ]
}

impl Cron {
    fn manifest(&self) -> Value {
        let schedule =
            if self.period_min == 60 { "0 * * * *".into() } else { format!("*/{} * * * *", self.period_min) };
        let spec = json!({"schedule": schedule, "concurrencyPolicy": self.policy, "successfulJobsHistoryLimit": 1});
        let annotations = json!({"sandbox.cronjob-controller.dev/duration": format!("{}m", self.duration_min)});
        let mut object = manifest(&CronSpec { at: 0, named: self.named.clone(), spec, annotations, daily: 0 });
        if self.named.name == "ttl0" {
            object["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = 0.into();
        }
        let pool = self.pool.map(|(name, limit)| ("pool", format!("{name}={limit}")));
        let after = (!self.after.is_empty()).then(|| ("after", self.after.join("; ")));
        for (key, value) in pool.into_iter().chain(after).chain(self.extra.map(|(key, value)| (key, value.into()))) {
            object["metadata"]["annotations"][format!("cronjob-controller.dev/{key}")] = value.into();
        }
        object
    }
}

impl Subject for Coordinated {
    type Deed = Deed;

    const KIND: &'static str = "CronJob";
    const OWN_NAMESPACE: Option<&'static str> = Some(NAMESPACE);
    const PLURALS: [&'static str; 2] = CronJobs::PLURALS;
    const RECORDED: &'static [&'static str] = &["cronjobs", "jobs", "leases"];
    const COUNTS: [(&'static str, &'static str); 3] =
        [("started", "runs started"), ("waited", "after a wait"), ("prompt", "without one")];
    const COMMAND: &'static str = "cargo test --release --test simulation coordination:: -- --ignored --nocapture";

    fn setting(_seed: u64) -> Setting {
        Setting {
            controllers: Registration::by_default(),
            options: Options::default(),
            runner: RunnerOptions { spread: Duration::from_secs(20), failure_percent: 10, ..RunnerOptions::default() },
        }
    }

    fn draw(dice: &mut Dice, plan: &Plan<Self>) -> Vec<(Ms, Deed)> {
        let crons = crons(plan.seed);
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}});
        let mut deeds =
            vec![(0, Deed::Apply([namespace].into_iter().chain(crons.iter().map(Cron::manifest)).collect()))];
        for number in 0..plan.chaos / HOUR {
            let (at, target) = (dice.between(1, plan.chaos - 1), dice.pick(&crons));
            let edit = |patch| Deed::Edit { cron: target.named.clone(), patch };
            match dice.between(0, 2) {
                0 if target.pool.is_some() => {
                    deeds.push((at, Deed::DeleteJob { cron: target.named.clone(), pick: dice.number() }));
                }
                1 => {
                    let until = (at + dice.between(1, 40 * MINUTE)).min(plan.chaos - 1);
                    deeds.extend(
                        [(at, true), (until, false)].map(|(at, it)| (at, edit(json!({"spec": {"suspend": it}})))),
                    );
                }
                _ => {
                    let request = json!({format!("cronjob-controller.dev/run.r{}", number % 8): "now"});
                    deeds.push((at, edit(json!({"metadata": {"annotations": request}}))));
                }
            }
        }
        deeds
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
        CronJobs::facts(resource, object)
    }

    fn judge(plan: &Plan<Self>, entries: &[Entry]) -> (Vec<Violation>, Tally) {
        oracle::judge(plan, entries)
    }
}

#[test]
#[ignore = "slow"]
fn no_pool_exceeds_its_limit_no_run_precedes_its_upstream_and_no_waiter_starves() {
    seeds::run_as_wished::<Coordinated>();
}

#[test]
#[ignore = "slow"]
fn the_oracle_notices_a_controller_that_follows_other_annotations() {
    for (key, value, invariant) in [
        ("pool", json!("db=9"), Invariant::PoolLimit),
        ("after", Value::Null, Invariant::UpstreamFirst),
        ("pool", json!("db=1"), Invariant::NoStarvation),
    ] {
        let plan = Plan::<Coordinated>::draw(0, 2);
        let mut plan = plan.without(&Vec::from_iter(0..plan.troubles.len()));
        for (_, action) in &mut plan.actions {
            let Action::Deed(Deed::Apply(objects)) = action else { continue };
            for annotations in
                objects.iter_mut().filter_map(|it| it["metadata"].get_mut("annotations")?.as_object_mut())
            {
                let key = format!("cronjob-controller.dev/{key}");
                if annotations.remove(&key).is_some() && !value.is_null() {
                    annotations.insert(key, value.clone());
                }
            }
        }
        assert_eq!(seeds::judged(&plan).first().map(|it| it.invariant), Some(invariant), "{key}: {value}");
    }
}

#[test]
#[ignore = "slow"]
fn regression_seeds_pass() {
    // A 404 emptied the Job cache of one API, and the other was granted its slots. In 191, two slots end together.
    seeds::check_regressions::<Coordinated>(&[(45, 24), (191, 24)]);
}

//! Days with adopted and observed CronJobs that fail, hang, overrun and flap. The oracle compares what receivers and
//! `list` say with what happened to the Jobs.

mod by_hand;
mod oracle;
mod receivers;
mod truth;
mod upheavals;

use cronjob_controller::cli::Listing;
use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{CronJobScope, Observe, Options, Registration};
use cronjob_controller::notify::Notifier;
use cronjob_controller::sandbox::resources::Resource;
use cronjob_controller::sandbox::runner::RunnerOptions;
use serde_json::{Value, json};

use self::by_hand::ByHand;
use crate::CronJobs;
use crate::deeds::{Api, Deed, Named};
use crate::engine::{
    Dice, Entry, HOUR, MINUTE, Ms, Plan, Recorder, SECOND, Setting, Subject, Tally, Violation, What, World, ms, seeds,
};
use crate::manifests::manifest;
use crate::people::CronSpec;

const ADOPTED: &str = "adopted";
/// Every plan has this namespace.
const OBSERVED: &str = "n0";
/// It shares no factor with the schedules, so `list` sees every phase of a run.
const LIST_EVERY: Ms = 7 * MINUTE + 13 * SECOND;

#[derive(Clone, Debug)]
struct Alerts;

#[derive(Clone, Debug)]
enum Action {
    User(Deed),
    ByHand(ByHand),
    /// `kubectl replace`.
    Replace(Named),
    StartBuiltIn,
    StopBuiltIn,
    /// Kills the leader and starts it again. Its effects last for the given time.
    Restart(Ms),
    List,
}

/// What goes wrong with a CronJob from time to time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Habit {
    None,
    IsSuspended,
    /// It is also suspended, and run by hand.
    Fails,
    /// Each run has another result and duration, so runs also end out of order.
    Flaps,
    Overruns,
    Hangs,
    /// It fails, and is suspended again and again in the meantime.
    IsDownscaled,
    /// It is always suspended, and only runs by hand.
    IsTemplate,
    /// Its schedule never comes. It runs by hand, and its Pods meet obstacles.
    IsObstructed,
}

struct Cron {
    named: Named,
    period: Ms,
    policy: &'static str,
    duration: Ms,
    habit: Habit,
    succeed_within: Option<Ms>,
    /// Only of an observed CronJob.
    deadline_s: Option<u64>,
}

fn crons(seed: u64) -> Vec<Cron> {
    let mut dice = Dice::new(seed, "alerts");
    let kinds = [
        ("steady", 10, "Forbid", 240, Habit::None, Some(20)),
        ("overlaps", 5, "Allow", 720, Habit::None, None),
        ("rests", 10, "Allow", 120, Habit::IsSuspended, Some(15)),
        ("fails", 15, "Allow", 120, Habit::Fails, None),
        ("flaps", 5, "Allow", 60, Habit::Flaps, None),
        ("overruns", 5, "Forbid", 60, Habit::Overruns, None),
        ("replaced", 10, "Replace", 120, Habit::Overruns, None),
        ("hangs", 20, "Allow", 120, Habit::Hangs, None),
        ("late", 10, "Allow", 120, Habit::Flaps, Some(14)),
        ("downscaled", 10, "Allow", 60, Habit::IsDownscaled, Some(40)),
        ("template", 30, "Allow", 60, Habit::IsTemplate, None),
        ("obstructed", 60, "Allow", 60, Habit::IsObstructed, None),
    ];
    let mut crons = Vec::new();
    for namespace in [ADOPTED, OBSERVED] {
        for (name, period_min, policy, longest_s, habit, within_min) in kinds {
            let api = *dice.pick(&[Api::Kubernetes, Api::Kubernetes, Api::Volcano]);
            crons.push(Cron {
                named: Named { api, namespace: namespace.into(), name: name.into() },
                period: period_min * MINUTE,
                policy,
                duration: dice.between(longest_s / 2, longest_s) * SECOND,
                habit,
                succeed_within: within_min.map(|minutes: u64| minutes * MINUTE),
                deadline_s: (namespace == OBSERVED && dice.percent(30)).then_some(30),
            });
        }
    }
    crons
}

fn fate(outcome: &str, duration: Ms) -> Value {
    json!({
        "sandbox.cronjob-controller.dev/outcome": outcome,
        "sandbox.cronjob-controller.dev/duration": format!("{duration}ms"),
    })
}

impl Cron {
    fn manifest(&self) -> Value {
        let is_adopted = self.named.namespace == ADOPTED;
        let schedule = match self.habit {
            Habit::IsObstructed => "0 0 31 2 *".to_owned(),
            _ => format!("*/{} * * * *", self.period / MINUTE),
        };
        let spec = json!({
            "schedule": schedule,
            "suspend": self.habit == Habit::IsTemplate,
            "concurrencyPolicy": self.policy,
            "startingDeadlineSeconds": if is_adopted { Some(0) } else { self.deadline_s },
            "successfulJobsHistoryLimit": 3,
            "failedJobsHistoryLimit": 1,
        });
        let annotations = fate("complete", self.duration);
        let mut object = manifest(&CronSpec { at: 0, named: self.named.clone(), spec, annotations, daily: 0 });
        object["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": is_adopted.to_string()});
        if let Some(within) = self.succeed_within {
            object["metadata"]["annotations"] =
                json!({"cronjob-controller.dev/succeed-within": format!("{}m", within / MINUTE)});
        }
        object
    }

    fn is_scheduled(&self) -> bool {
        !matches!(self.habit, Habit::IsTemplate | Habit::IsObstructed)
    }

    /// The edit of `adopt`, or else that of `release`.
    fn handed_over(&self, is_adopted: bool) -> Deed {
        let deadline = self.deadline_s.filter(|_| is_adopted).map(|seconds| seconds.to_string());
        let patch = json!({
            "metadata": {
                "labels": {"cronjob-controller.dev/managed": is_adopted.to_string()},
                "annotations": {"cronjob-controller.dev/starting-deadline-seconds": deadline},
            },
            "spec": {"startingDeadlineSeconds": if is_adopted { Some(0) } else { self.deadline_s }},
        });
        Deed::Edit { cron: self.named.clone(), patch }
    }

    /// The Jobs that its owner creates from `from` to `to`.
    fn runs_by_hand(&self, dice: &mut Dice, from: Ms, to: Ms) -> Vec<(Ms, ByHand)> {
        let mut steps = Vec::new();
        // A suspension that the controller has never seen acknowledges everything.
        let mut at = from.max(30 * MINUTE);
        while !self.is_scheduled() && at + 12 * MINUTE < to {
            if self.habit == Habit::IsObstructed && dice.percent(60) {
                steps.extend(by_hand::obstructed(dice, &self.named, at));
            } else {
                steps.extend(by_hand::several(dice, &self.named, at));
            }
            at += dice.between(12 * MINUTE, 80 * MINUTE);
        }
        steps
    }

    /// What its owner does from `from` to `to`.
    fn episode(&self, dice: &mut Dice, from: Ms, to: Ms) -> Vec<(Ms, Deed)> {
        let cron = || self.named.clone();
        let edit = |at, spec: Value| (at, Deed::Edit { cron: cron(), patch: json!({"spec": spec}) });
        let set = |at, outcome, duration| {
            edit(at, json!({"jobTemplate": {"metadata": {"annotations": fate(outcome, duration)}}}))
        };
        let suspension = |from, to| [edit(from, json!({"suspend": true})), edit(to, json!({"suspend": false}))];
        let mut deeds = vec![set(to, "complete", self.duration)];
        match self.habit {
            Habit::None | Habit::IsTemplate | Habit::IsObstructed => {}
            Habit::IsDownscaled => {
                deeds.push(set(from, "fail", self.duration));
                let starts = (from..to.saturating_sub(8 * MINUTE)).step_by(25 * MINUTE as usize).skip(1);
                deeds.extend(starts.flat_map(|at| suspension(at, at + 8 * MINUTE)));
            }
            Habit::IsSuspended => deeds.extend(suspension(from, to)),
            Habit::Fails => {
                deeds.push(set(from, "fail", self.duration));
                let at = dice.between(from, to);
                match dice.between(0, 2) {
                    0 => deeds.extend(suspension(at, dice.between(at + 1, to + 1))),
                    1 => deeds.push((at, Deed::ManualJob { cron: cron(), number: at })),
                    _ => {}
                }
            }
            Habit::Flaps => deeds.extend((from..to).step_by(self.period as usize).map(|at| {
                let duration = if dice.percent(20) { self.period * 3 / 2 } else { self.duration };
                set(at, if dice.percent(45) { "fail" } else { "complete" }, duration)
            })),
            Habit::Overruns => deeds.push(set(from, "complete", dice.between(self.period * 11 / 10, self.period * 3))),
            // The Job ends after all, so that the stand-in needs no user to delete it.
            Habit::Hangs => {
                deeds.push(set(from, "fail", dice.between(70, 150) * MINUTE));
                deeds.push(set((from + self.period).min(to), "complete", self.duration));
            }
        }
        deeds
    }
}

/// From time to time, all observed CronJobs are adopted, one is triggered twice, and all are released.
fn hand_overs(dice: &mut Dice, crons: &[Cron], until: Ms) -> Vec<(Ms, Action)> {
    let observed = || crons.iter().filter(|cron| cron.named.namespace == OBSERVED);
    // Its runs are long, so the second one goes on after the release.
    let triggered = observed().find(|cron| cron.named.name == "overlaps").unwrap();
    let mut actions = Vec::new();
    // The stand-in for the built-in controller is idle at the end of a minute.
    let mut adopted = dice.between(10, 80) * MINUTE + 45 * SECOND;
    loop {
        let released = adopted + dice.between(15, 100) * MINUTE;
        if released >= until {
            return actions;
        }
        actions.push((adopted, Action::StopBuiltIn));
        actions.extend(observed().map(|cron| (adopted + SECOND, Action::User(cron.handed_over(true)))));
        for at in [adopted + MINUTE, released - MINUTE] {
            let annotations = json!({format!("cronjob-controller.dev/run.at{at}"): "now"});
            let patch = json!({"metadata": {"annotations": annotations}});
            actions.push((at, Action::User(Deed::Edit { cron: triggered.named.clone(), patch })));
        }
        actions.extend(observed().map(|cron| (released, Action::User(cron.handed_over(false)))));
        actions.push((released, Action::StartBuiltIn));
        adopted = released + dice.between(120, 400) * MINUTE;
    }
}

impl Subject for Alerts {
    type Deed = Action;

    const KIND: &'static str = "CronJob";
    const OWN_NAMESPACE: Option<&'static str> = Some(ADOPTED);
    const PLURALS: [&'static str; 2] = CronJobs::PLURALS;
    const RECORDED: &'static [&'static str] = &["cronjobs", "jobs", "leases"];
    const COUNTS: [(&'static str, &'static str); 3] =
        [("checked", "states checked"), ("alerting", "had to alert"), ("quiet", "had to be quiet")];
    const COMMAND: &'static str = "cargo test --release --test simulation alerts:: -- --ignored --nocapture";
    // Another controller's runs are late or on time only by a clock that both share.
    const LONGEST_CLOCK_STEP_S: u64 = 3;

    fn setting(_seed: u64) -> Setting {
        Setting {
            controllers: Registration::by_default(),
            options: Options { scope: CronJobScope::Marked, observe: Observe::All, ..Options::default() },
            runner: RunnerOptions::default(),
        }
    }

    fn notifier(seed: u64, chaos: Ms, clock: Clock, recorder: Recorder) -> Notifier {
        receivers::notifier(seed, chaos, clock, recorder)
    }

    fn draw(dice: &mut Dice, plan: &Plan<Self>) -> Vec<(Ms, Action)> {
        let crons = crons(plan.seed);
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": ADOPTED}});
        let objects = [namespace].into_iter().chain(crons.iter().map(Cron::manifest)).collect();
        let mut actions = vec![(0, Action::StartBuiltIn), (SECOND, Action::User(Deed::Apply(objects)))];
        for cron in &crons {
            let mut from = dice.between(MINUTE, 90 * MINUTE);
            while from + MINUTE < plan.chaos {
                let to = (from + dice.between(MINUTE, 150 * MINUTE)).min(plan.chaos - 2);
                actions.extend(cron.episode(dice, from, to).into_iter().map(|(at, deed)| (at, Action::User(deed))));
                actions
                    .extend(cron.runs_by_hand(dice, from, to).into_iter().map(|(at, step)| (at, Action::ByHand(step))));
                from = to + dice.between(10 * MINUTE, 5 * HOUR);
            }
        }
        actions.extend(upheavals::episodes(plan.seed, plan.chaos).iter().flat_map(upheavals::Episode::actions));
        actions.extend(hand_overs(dice, &crons, plan.chaos));
        let failover = plan.timing.map_or(0, |timing| ms(timing.lease_duration) * 2) + 10 * SECOND;
        actions
            .extend(receivers::event_outages(plan.chaos).map(|(_, end)| (end - 5 * MINUTE, Action::Restart(failover))));
        actions.extend((LIST_EVERY..plan.chaos).step_by(LIST_EVERY as usize).map(|at| (at, Action::List)));
        actions
    }

    async fn act(world: &mut World, action: Action) {
        match action {
            Action::User(deed) => deed.act(world).await,
            Action::ByHand(step) => step.act(world).await,
            Action::Replace(cron) => upheavals::replace(world, &cron).await,
            Action::StartBuiltIn => world.start_built_in(OBSERVED),
            Action::StopBuiltIn => world.stop_built_in(),
            Action::Restart(lasts) => {
                let leader = world.leader();
                if world.is_running(leader) {
                    world.recorder.note(What::Unsettled { until: world.recorder.now() + lasts });
                    world.kill(leader).await;
                    world.start(leader);
                }
            }
            Action::List => {
                let listing = Listing::read(world.client("users"), world.server_clock.wall()).await.unwrap();
                for item in listing.items {
                    let [namespace, name, health] =
                        ["namespace", "name", "health"].map(|it| item[it].as_str().unwrap());
                    let what = format!("list {namespace}/{name} {health} {}", item["message"]);
                    world.recorder.note(What::Notified(what));
                    let [succeeded, failed] =
                        ["succeeded", "failed"].map(|it| item["last30Days"][it].as_u64().unwrap_or(0));
                    world.recorder.note(What::Notified(format!("counts {namespace}/{name} {succeeded}/{failed}")));
                }
            }
        }
    }

    fn makes(action: &Action) -> bool {
        matches!(action, Action::User(Deed::Apply(_)))
    }

    fn about(action: &Action) -> Option<(&str, &str)> {
        match action {
            Action::User(deed) => CronJobs::about(deed),
            Action::Replace(cron) => Some((&cron.namespace, &cron.name)),
            Action::ByHand(step) => Some((&step.cron.namespace, &step.cron.name)),
            _ => None,
        }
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
fn no_alert_is_false_missing_or_surplus() {
    seeds::run_as_wished::<Alerts>();
}

#[test]
#[ignore = "slow"]
fn regression_seeds_pass() {
    // A manual run fails while an incident about stuck Jobs is still open because it flaps.
    seeds::check_regressions::<Alerts>(&[(51_594_001, 6)]);
}

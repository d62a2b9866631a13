//! The CronJobs of this subject, and what their users and the built-in controller do to them.

use std::collections::BTreeSet;

use chrono::TimeDelta;
use http::Method;
use serde_json::{Value, json};

use super::ledger::{Slot, Timetable};
use super::objects::{CANCELLED, JobVersion, LABEL, PREFIX, annotation};
use super::{NAMESPACE, Periods, deploys, freezes, is_marked};
use crate::deeds::{Api, Deed, Named, cronjobs, jobs};
use crate::engine::{Dice, HOUR, MINUTE, Ms, Plan, SECOND, Wall, What, World, collection, ms};
use crate::manifests::manifest;
use crate::people::CronSpec;

/// A user who makes a request removes the one that is older by so many.
const KEPT_REQUESTS: usize = 9;
/// How many successful Jobs a CronJob keeps, and how many failed ones.
const HISTORY_LIMIT: usize = 1;
const EXCLUDED: &str = "03:00..04:00; 09:00..10:00; 15:00..16:00; 21:00..22:00";

#[derive(Clone, Debug)]
pub(super) enum Action {
    User(Deed),
    /// Deletes at most so many unfinished Jobs of a request.
    DeleteJobsOf {
        cron: Named,
        id: String,
        most: usize,
    },
    /// Marks a request as cancelled, if it is still there.
    Cancel {
        cron: Named,
        id: String,
    },
    Deploy(Named, deploys::Step),
    /// The built-in controller's upkeep of all CronJobs.
    CleanUp(Vec<Named>),
    /// Kills every replica. The effects last for the given time.
    KillAll(Ms),
    StartAll,
    /// Overwrites the outstanding times in a history, to test the oracle.
    SetOutstanding {
        cron: Named,
        set: Value,
    },
}

pub(super) struct Cron {
    pub(super) named: Named,
    /// The minutes of each hour, as the first one and the step. It begins with the first schedule.
    schedules: &'static [(Wall, Wall)],
    policy: &'static str,
    duration_s: u64,
    annotations: &'static [(&'static str, &'static str)],
}

pub(super) fn crons(seed: u64) -> Vec<Cron> {
    const ALL: (&str, &str) = ("missed-runs", "all");
    const EXCLUDE: (&str, &str) = ("exclude", EXCLUDED);
    let mut dice = Dice::new(seed, "periods");
    let mut cron = |name: &str, schedules, policy, longest_s, annotations| Cron {
        named: Named {
            api: *dice.pick(&[Api::Kubernetes, Api::Volcano]),
            namespace: NAMESPACE.into(),
            name: name.into(),
        },
        duration_s: dice.between(10, longest_s),
        schedules,
        policy,
        annotations,
    };
    vec![
        cron("etl", &[(0, 20), (0, 30), (0, 15)][..], "Forbid", 240, &[ALL, EXCLUDE, ("missed-runs-limit", "4")][..]),
        cron("report", &[(0, 30), (0, 20)], "Allow", 240, &[ALL, ("after", "etl")]),
        cron("mail", &[(10, 30), (0, 60)], "Forbid", 60, &[ALL, ("after", "report"), ("missed-runs-limit", "3")]),
        cron("rollup", &[(0, 60), (45, 60)], "Allow", 240, &[ALL, ("after", "etl")]),
        cron("latest", &[(5, 60)], "Allow", 240, &[("after", "etl")]),
        cron("ttl0", &[(0, 30), (7, 20)], "Allow", 600, &[ALL]),
        cron("limited", &[(0, 15), (5, 20)], "Forbid", 120, &[ALL, EXCLUDE, ("missed-runs-limit", "1")]),
        cron("overdue", &[(0, 30)], "Allow", 10, &[ALL, ("max-duration", "1m")]),
        cron("replaced", &[(0, 30), (0, 12)], "Replace", 900, &[ALL]),
        cron("plain", &[(0, 30), (3, 20)], "Replace", 600, &[]),
        cron(freezes::CRONJOB, &[(0, 15)], "Forbid", 120, &[ALL]),
    ]
}

fn expression((first, step): (Wall, Wall)) -> String {
    format!("{first}-59/{step} * * * *")
}

fn has_minute((first, step): (Wall, Wall), minute: Wall) -> bool {
    minute % 60 >= first && (minute % 60 - first) % step == 0
}

fn schedule_of(cronjob: &Value) -> (Wall, Wall) {
    let minutes = cronjob["spec"]["schedule"].as_str().unwrap().split(' ').next().unwrap();
    let (first, step) = minutes.split_once("-59/").unwrap();
    (first.parse().unwrap(), step.parse().unwrap())
}

/// Whether the schedule of `cronjob` has this minute since 1970.
pub(super) fn is_scheduled(cronjob: &Value, minute: Wall) -> bool {
    has_minute(schedule_of(cronjob), minute)
}

impl Cron {
    /// The CronJob, after the objects that it needs.
    fn manifests(&self, plan: &Plan<Periods>) -> Vec<Value> {
        let spec = json!({"schedule": expression(self.schedules[0]), "concurrencyPolicy": self.policy,
            "successfulJobsHistoryLimit": HISTORY_LIMIT, "failedJobsHistoryLimit": HISTORY_LIMIT});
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
            object["metadata"]["annotations"][format!("{PREFIX}{key}")] = json!(value);
        }
        if is_marked(plan.seed) {
            object["metadata"]["labels"][LABEL] = "true".into();
            object["spec"]["startingDeadlineSeconds"] = 0.into();
        }
        if self.named.name == freezes::CRONJOB { vec![freezes::apply(plan, &mut object), object] } else { vec![object] }
    }

    fn has(&self, name: &str) -> bool {
        self.annotations.iter().any(|(key, _)| *key == name)
    }

    /// For each schedule that its upstreams can have, whether it skips its time `minute` under `schedule`. It does if that
    /// is excluded, or if all its inputs are skipped.
    fn skips(&self, all: &[Self], schedule: (Wall, Wall), minute: Wall) -> BTreeSet<bool> {
        let Some((_, name)) = self.annotations.iter().find(|(key, _)| *key == "after") else {
            return [self.has("exclude") && minute / 60 % 6 == 3].into();
        };
        let upstream = all.iter().find(|cron| cron.named.name == *name).unwrap();
        let previous = (0..minute).rfind(|minute| has_minute(schedule, *minute)).unwrap();
        let mut verdicts = BTreeSet::new();
        for &theirs in upstream.schedules {
            let newest = (0..=minute).rfind(|minute| has_minute(theirs, *minute)).unwrap();
            let inputs = (newest.min(previous + 1)..=minute).filter(|minute| has_minute(theirs, *minute));
            let skipped = Vec::from_iter(inputs.map(|input| upstream.skips(all, theirs, input)));
            verdicts.extend(skipped.iter().all(|input| input.contains(&true)).then_some(true));
            verdicts.extend(skipped.iter().any(|input| input.contains(&false)).then_some(false));
        }
        verdicts
    }

    pub(super) fn timetable(&self, plan: &Plan<Periods>, cronjob: &Value) -> Timetable {
        let (all, schedule, start) = (crons(plan.seed), schedule_of(cronjob), plan.start.timestamp() / 60);
        let minutes = start - 6 * 60..start + (plan.chaos / MINUTE) as Wall + 6 * 60;
        let slot = |minute: Wall| {
            let (time, skips) = (minute * 60_000, self.skips(&all, schedule, minute));
            // Without `missed-runs: all`, a scheduled run has only the newest input. The upstream is due each full hour.
            let lacks_newest = self.has("after") && !self.has("missed-runs") && minute / 60 % 6 == 3;
            let slot = match (skips.contains(&true), skips.contains(&false)) {
                _ if self.named.name == freezes::CRONJOB => freezes::slot(plan, time),
                (true, true) => Slot::ByUpstreamSchedule,
                (true, false) => Slot::Excluded,
                _ if lacks_newest => Slot::Paused,
                _ => Slot::Due(time),
            };
            (time, slot)
        };
        minutes.filter(|minute| has_minute(schedule, *minute)).map(slot).collect()
    }

    fn edit(&self, patch: Value) -> Action {
        Action::User(Deed::Edit { cron: self.named.clone(), patch })
    }

    /// Users delete its Jobs, edit its schedule, suspend it, and drop its label.
    fn upheavals(&self, dice: &mut Dice, plan: &Plan<Periods>) -> Vec<(Ms, Action)> {
        let mut actions = Vec::new();
        for _ in 0..1 + plan.chaos / (3 * HOUR) {
            let deed = Deed::DeleteJob { cron: self.named.clone(), pick: dice.number() };
            actions.push((draw_time(dice, plan), Action::User(deed)));
        }
        let suspend = |is_suspended: bool| self.edit(json!({"spec": {"suspend": is_suspended}}));
        if self.named.name == freezes::CRONJOB {
            for span in freezes::suspensions(plan) {
                actions.extend([(span.start, suspend(true)), (span.end, suspend(false))]);
            }
        }
        for _ in 0..1 + plan.chaos / (8 * HOUR) {
            let from = draw_time(dice, plan);
            let until = (from + dice.between(1, 3 * HOUR)).min(plan.chaos - 1);
            if dice.percent(50) {
                let schedule = expression(*dice.pick(self.schedules));
                let at = if dice.percent(50) { from } else { dice.between(from, until) };
                actions.push((at, self.edit(json!({"spec": {"schedule": schedule}}))));
            }
            if dice.percent(40) {
                actions.extend([(from, suspend(true)), (until, suspend(false))]);
            } else if is_marked(plan.seed) && dice.percent(40) {
                let label = |value: Option<&str>| self.edit(json!({"metadata": {"labels": {LABEL: value}}}));
                actions.extend([(from, label(None)), (from.midpoint(until), label(Some("true")))]);
            }
        }
        actions
    }

    /// Users make these requests. They call some off or erase them, and delete one Job of others.
    fn requests(&self, dice: &mut Dice, mut requests: Vec<(Ms, String)>) -> Vec<(Ms, Action)> {
        let annotate = |annotations: Value| self.edit(json!({"metadata": {"annotations": annotations}}));
        let key = |number: usize| format!("{PREFIX}run.r{number}");
        let mut actions = Vec::new();
        requests.sort_by_key(|(at, _)| *at);
        for (number, (at, request)) in requests.into_iter().enumerate() {
            let can_be_cancelled = request != "now" && !request.starts_with("dismiss");
            let mut annotations = json!({key(number): request});
            if let Some(old) = number.checked_sub(KEPT_REQUESTS) {
                annotations[key(old)] = Value::Null;
            }
            actions.push((at, annotate(annotations)));
            let delete = |most| Action::DeleteJobsOf { cron: self.named.clone(), id: format!("r{number}"), most };
            let later = at + dice.between(1, self.duration_s * SECOND);
            match dice.between(0, 9) {
                way @ (0 | 1) => {
                    let stop = match way {
                        0 if can_be_cancelled => Action::Cancel { cron: self.named.clone(), id: format!("r{number}") },
                        _ => annotate(json!({key(number): null})),
                    };
                    actions.push((later, stop));
                    actions.push((later + dice.pick(&[0, 6 * SECOND, 10 * SECOND]), delete(usize::MAX)));
                }
                2 => actions.push((later, delete(1))),
                _ => {}
            }
        }
        actions
    }
}

/// All that happens besides the engine's faults.
pub(super) fn draw(dice: &mut Dice, plan: &Plan<Periods>) -> Vec<(Ms, Action)> {
    let crons = crons(plan.seed);
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}});
    let objects = [namespace].into_iter().chain(crons.iter().flat_map(|cron| cron.manifests(plan))).collect();
    let mut actions = vec![(0, Action::User(Deed::Apply(objects)))];

    // Users paste some commands for each CronJob of the chain, upstream first.
    let mut pasted: Vec<_> = (0..1 + plan.chaos / (6 * HOUR)).map(|_| draw_request(dice, plan)).collect();
    for cron in &crons {
        let mut requests = Vec::new();
        for _ in 0..2 + plan.chaos / (3 * HOUR) {
            let (at, request) = draw_request(dice, plan);
            if dice.percent(20) {
                requests.push((at + dice.between(1, 20 * SECOND), request.clone()));
            }
            requests.push((at, request));
        }
        if cron.named.name == "etl" || cron.has("after") {
            pasted.iter_mut().for_each(|(at, _)| *at += dice.between(0, 5 * SECOND));
            requests.extend(pasted.clone());
        }
        actions.extend(cron.requests(dice, requests));
        actions.extend(cron.upheavals(dice, plan));
    }

    let mut faults: Vec<_> = plan.troubles.iter().map(|trouble| (trouble.at, trouble.at + trouble.lasts)).collect();
    let failover = 10 * SECOND + plan.timing.map_or(0, |timing| ms(timing.lease_duration) * 4);
    // The engine's crashes are over before most Jobs end.
    for _ in 0..plan.troubles.len().min(1 + (plan.chaos / (12 * HOUR)) as usize) {
        let from = draw_time(dice, plan);
        let until = (from + dice.between(MINUTE, plan.chaos.min(12 * HOUR) / 8)).min(plan.chaos - 1);
        actions.extend([(from, Action::KillAll(until - from + failover)), (until, Action::StartAll)]);
        faults.push((from, until));
    }
    deploys::add(&mut actions, &crons, plan);
    if is_marked(plan.seed) {
        let clean_up = Action::CleanUp(crons.into_iter().map(|cron| cron.named).collect());
        let times = faults.into_iter().flat_map(|(from, until)| (from..until).rev().step_by(2 * MINUTE as usize));
        actions.extend(times.map(|at| (at, clean_up.clone())));
    }
    actions
}

/// Any time, or one just before or during a fault.
pub(super) fn draw_time(dice: &mut Dice, plan: &Plan<Periods>) -> Ms {
    if plan.troubles.is_empty() || dice.percent(50) {
        return dice.time(plan.chaos - 1).clamp(SECOND, plan.chaos - 1);
    }
    let trouble = dice.pick(&plan.troubles);
    let at = match dice.between(0, 2) {
        0 => trouble.at.saturating_sub(dice.between(0, 50)),
        1 => trouble.at.saturating_sub(dice.between(0, 3 * MINUTE)),
        _ => trouble.at + dice.between(0, trouble.lasts),
    };
    at.clamp(SECOND, plan.chaos - 1)
}

/// When a `run.ID` annotation is written, and its value.
fn draw_request(dice: &mut Dice, plan: &Plan<Periods>) -> (Ms, String) {
    let at = draw_time(dice, plan);
    let (word, longest_min) = match dice.between(0, 9) {
        0 => return (at, "now".to_owned()),
        1..=4 => ("", 180),
        5..=7 => ("failed ", 24 * 60),
        _ => ("dismiss ", 6 * 60),
    };
    let to = plan.start + TimeDelta::minutes((at / MINUTE) as i64 - dice.between(0, 60) as i64);
    let from = to - TimeDelta::minutes(dice.between(30, longest_min) as i64);
    (at, format!("{word}{}..{}", from.to_rfc3339(), to.to_rfc3339()))
}

impl Action {
    pub(super) async fn act(self, world: &mut World) {
        match self {
            Self::User(deed) => deed.act(world).await,
            Self::DeleteJobsOf { cron, id, most } => {
                let is_its = |job: &JobVersion| job.request.as_ref() == Some(&id) && !job.has_ended();
                for job in jobs_of(world, &cron).into_iter().filter(is_its).take(most) {
                    world.delete(jobs(cron.api), NAMESPACE, &job.name).await;
                }
            }
            Self::Cancel { cron, id } => {
                let stored = world.sandbox.get(cronjobs(cron.api), NAMESPACE, &cron.name).unwrap();
                let Some(request) = annotation(&stored, &format!("run.{id}")) else { return };
                let annotations = json!({format!("{PREFIX}run.{id}"): format!("{CANCELLED}{request}")});
                Deed::Edit { cron, patch: json!({"metadata": {"annotations": annotations}}) }.act(world).await;
            }
            Self::Deploy(cron, step) => step.act(world, &cron).await,
            Self::CleanUp(crons) => {
                for cron in crons {
                    clean_up(world, &cron).await;
                }
            }
            Self::KillAll(lasts) => {
                world.recorder.note(What::Unsettled { until: world.recorder.now() + lasts });
                for replica in 0..world.replicas.len() {
                    world.kill(replica).await;
                }
            }
            Self::StartAll => (0..world.replicas.len()).for_each(|replica| world.start(replica)),
            Self::SetOutstanding { cron, set } => {
                let stored = world.sandbox.get(cronjobs(cron.api), NAMESPACE, &cron.name).unwrap();
                let mut history: Value = serde_json::from_str(annotation(&stored, "history").unwrap()).unwrap();
                history["outstanding"] = set;
                let patch = json!({"metadata": {"annotations": {format!("{PREFIX}history"): history.to_string()}}});
                Deed::Edit { cron, patch }.act(world).await;
            }
        }
    }
}

/// The Jobs of a CronJob, in the order of their creation.
pub(super) fn jobs_of(world: &World, cron: &Named) -> Vec<JobVersion> {
    let mut all: Vec<Value> = world.sandbox.with_store(|store| {
        let all = store.collection(jobs(cron.api)).unwrap().range(NAMESPACE, None);
        all.filter(|job| job.name().starts_with(&cron.name)).map(|job| job.value()).collect()
    });
    all.sort_by_key(|job| job["metadata"]["creationTimestamp"].to_string());
    all.iter().filter_map(JobVersion::read).collect()
}

/// The built-in controller starts no run of an adopted CronJob. It still takes the Jobs that have ended or are gone out
/// of `status.active`, and enforces the history limits.
pub(super) async fn clean_up(world: &mut World, cron: &Named) {
    let all = jobs_of(world, cron);
    let Some(stored) = world.sandbox.get(cronjobs(cron.api), NAMESPACE, &cron.name) else { return };
    if let Some(listed) = stored["status"]["active"].as_array() {
        let is_active = |listed: &&Value| all.iter().any(|job| listed["name"] == job.name && !job.has_ended());
        let active: Vec<_> = listed.iter().filter(is_active).collect();
        if active.len() < listed.len() {
            let path = format!("{}/{}/status", collection(cronjobs(cron.api), NAMESPACE), cron.name);
            world.request(Method::PATCH, &path, json!({"status": {"active": active}})).await;
        }
    }
    let succeeded = all.iter().rev().filter(|job| job.has_succeeded).skip(HISTORY_LIMIT);
    let failed = all.iter().rev().filter(|job| job.has_failed).skip(HISTORY_LIMIT);
    for job in succeeded.chain(failed) {
        world.delete(jobs(cron.api), NAMESPACE, &job.name).await;
    }
}

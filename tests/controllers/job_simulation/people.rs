//! The users of a cluster: the Jobs that they create, and what they do to those and their Pods.

use serde_json::{Value, json};

use crate::job_simulation::Jobs;
use crate::job_simulation::deeds::{Deed, Named};
use crate::job_simulation::engine::{Dice, HOUR, MINUTE, Ms, Plan, SECOND};

/// A Job that somebody makes.
#[derive(Clone, Debug)]
pub(crate) struct JobSpec {
    pub(crate) named: Named,
    /// Over the minimal spec.
    pub(crate) spec: Value,
    /// Over the minimal spec of its Pods.
    pub(crate) pod: Value,
    /// How its Pods run.
    pub(crate) annotations: Value,
}

/// All that they do in a run.
pub(crate) fn draw(dice: &mut Dice, plan: &Plan<Jobs>) -> Vec<(Ms, Deed)> {
    let hours = plan.chaos / HOUR;
    let most = if plan.is_large() { dice.between(100, 200) } else { dice.between(5, 10 + 40 * hours) };
    let jobs: Vec<(Ms, JobSpec)> = (0..most).map(|number| draw_job(dice, plan, number)).collect();
    let mut deeds: Vec<(Ms, Deed)> = jobs.iter().map(|(at, job)| (*at, Deed::Create(job.clone()))).collect();
    let dice = &mut Dice::new(plan.seed, "people");
    for _ in 0..dice.between(0, 2 * most) {
        let (made, job) = dice.pick(&jobs);
        // Soon after it was made, for then it runs.
        let soon = *dice.pick(&[SECOND, 10 * SECOND, MINUTE, 10 * MINUTE]);
        let at = made + dice.between(0, soon);
        draw_deed(dice, job, at, &mut deeds);
    }
    let dice = &mut Dice::new(plan.seed, "people in trouble");
    // Whatever was made last, also since the trouble began: what is over feels nothing.
    let mut in_order: Vec<&(Ms, JobSpec)> = jobs.iter().collect();
    in_order.sort_by_key(|(made, _)| *made);
    for trouble in &plan.troubles {
        for _ in 0..dice.between(0, 3) {
            let at = dice.between(trouble.at, trouble.at + trouble.lasts);
            let newest = usize::try_from(dice.between(0, 3)).unwrap();
            let Some((_, job)) = in_order.iter().rev().filter(|(made, _)| *made <= at).nth(newest) else { break };
            draw_deed(dice, job, at, &mut deeds);
        }
    }
    draw_neighbours(&mut Dice::new(plan.seed, "neighbours"), plan, &mut deeds);
    deeds
}

fn draw_job(dice: &mut Dice, plan: &Plan<Jobs>, number: u64) -> (Ms, JobSpec) {
    let at = if dice.percent(20) { dice.between(0, 5 * SECOND) } else { dice.time(plan.chaos - MINUTE) };
    let size = if plan.is_large() && dice.percent(10) { 60 } else { 6 };
    let mut spec = json!({"parallelism": dice.between(1, size), "backoffLimit": dice.pick(&[0, 1, 2, 3, 6, 20])});
    match dice.between(0, 9) {
        // A work queue.
        0 | 1 => {}
        2..=4 => spec["completions"] = json!(dice.between(1, size + 2)),
        _ => {
            let completions = dice.between(1, size + 2);
            draw_indexed(dice, completions, &mut spec);
        }
    }
    let restarts = dice.percent(20);
    if !restarts && dice.percent(25) {
        draw_failure_policy(dice, &mut spec);
    } else if dice.percent(25) {
        spec["podReplacementPolicy"] = json!("Failed");
    }
    if dice.percent(15) {
        spec["activeDeadlineSeconds"] = json!(dice.pick(&[1, 20, 60, 300, 900]));
    }
    if dice.percent(25) {
        spec["ttlSecondsAfterFinished"] = json!(dice.pick(&[0, 10, 120, 1000]));
    }
    if dice.percent(7) {
        spec["suspend"] = json!(true);
    }
    if dice.percent(10) {
        spec["managedBy"] = json!(dice.pick(&[crate::job_simulation::OURS, "example.com/somebody-else"]));
    }
    let pod = json!({
        "restartPolicy": if restarts { "OnFailure" } else { "Never" },
        "terminationGracePeriodSeconds": dice.pick(&[0, 1, 5, 30]),
    });
    let named = Named { namespace: dice.pick(&plan.namespaces).clone(), name: format!("j{number}") };
    (at, JobSpec { named, spec, pod, annotations: draw_fate(dice) })
}

/// One Pod for each index, and what only such Jobs can have.
fn draw_indexed(dice: &mut Dice, completions: u64, spec: &mut Value) {
    spec["completionMode"] = json!("Indexed");
    spec["completions"] = json!(completions);
    if dice.percent(40) {
        spec["backoffLimitPerIndex"] = json!(dice.between(0, 2));
        if dice.percent(70) {
            spec["backoffLimit"] = Value::Null;
        }
        if dice.percent(40) {
            spec["maxFailedIndexes"] = json!(dice.between(0, completions / 2));
        }
    }
    if dice.percent(25) {
        let rule = if dice.percent(50) {
            json!({"succeededCount": dice.between(1, completions)})
        } else {
            json!({"succeededIndexes": dice.between(0, completions - 1).to_string()})
        };
        spec["successPolicy"] = json!({"rules": [rule]});
    }
}

fn draw_failure_policy(dice: &mut Dice, spec: &mut Value) {
    let by_index = spec["backoffLimitPerIndex"].is_u64();
    let mut actions = vec!["Ignore", "Ignore", "FailJob", "Count"];
    if by_index {
        actions.push("FailIndex");
    }
    let codes = json!({"operator": dice.pick(&["In", "In", "NotIn"]), "values": [KNOWN_CODE]});
    let conditions = json!([{"type": "DisruptionTarget", "status": "True"}]);
    let mut rules = vec![json!({"action": dice.pick(&actions), "onExitCodes": codes})];
    if dice.percent(50) {
        rules.insert(0, json!({"action": dice.pick(&actions), "onPodConditions": conditions}));
    }
    spec["podFailurePolicy"] = json!({ "rules": rules });
}

/// The code with which containers end that failure policies know.
const KNOWN_CODE: i64 = 42;

/// Of most Jobs some Pods fail; of a few all do, or they hang.
fn draw_fate(dice: &mut Dice) -> Value {
    let mut annotations = json!({});
    let mut say = |what: &str, value: String| {
        annotations[format!("sandbox.cronjob-controller.dev/{what}")] = value.into();
    };
    if dice.percent(50) {
        say("duration", format!("{}s", dice.between(0, 200)));
    }
    match dice.between(0, 19) {
        0..=4 => say("outcome", "complete".to_owned()),
        5 | 6 => say("outcome", "fail".to_owned()),
        7 => say("outcome", "hang".to_owned()),
        _ => {}
    }
    if dice.percent(40) {
        say("exit-code", KNOWN_CODE.to_string());
    }
    annotations
}

fn draw_deed(dice: &mut Dice, job: &JobSpec, at: Ms, deeds: &mut Vec<(Ms, Deed)>) {
    let named = job.named.clone();
    let edit = |spec: Value| Deed::Edit { job: named.clone(), patch: json!({ "spec": spec }) };
    let pick = dice.number();
    match dice.between(0, 14) {
        0 | 1 => {
            deeds.push((at, edit(json!({"parallelism": dice.between(0, 7)}))));
            deeds.push((at + dice.between(0, 5 * MINUTE), edit(json!({"parallelism": dice.between(1, 5)}))));
        }
        2 | 3 => {
            deeds.push((at, edit(json!({"suspend": true}))));
            deeds.push((at + dice.between(0, 10 * MINUTE), edit(json!({"suspend": false}))));
        }
        4 | 5 => {
            let how = *dice.pick(&["Background", "Background", "Foreground", "Orphan"]);
            deeds.push((at, Deed::Delete { job: named, how }));
            if dice.percent(75) {
                let again = at + *dice.pick(&[0, 1, 50, 200, 1000, 30_000]);
                deeds.push((again, Deed::Create(job.clone())));
            }
        }
        6 | 7 => deeds.push((at, Deed::DeletePod { job: named, pick, evicts: false })),
        8 => deeds.push((at, Deed::DeletePod { job: named, pick, evicts: true })),
        9 | 10 if is_elastic(&job.spec) => {
            let size = dice.between(0, 8);
            deeds.push((at, edit(json!({"parallelism": size, "completions": size}))));
        }
        11 => deeds.push((at, edit(json!({"backoffLimit": dice.between(0, 6)})))),
        12 => deeds.push((at, edit(json!({"activeDeadlineSeconds": dice.pick(&[10, 100, 1000])})))),
        13 => deeds.push((at, Deed::StrayPod { job: named, number: pick % 1000 })),
        _ => deeds.push((at, Deed::ReleasePod { job: named, pick })),
    }
}

/// Whether its completions can be edited to any number.
fn is_elastic(spec: &Value) -> bool {
    spec["completionMode"] == "Indexed" && spec["successPolicy"].is_null() && spec["maxFailedIndexes"].is_null()
}

/// What else goes on: quotas, namespaces that go, and Pods of other controllers that look like those of Jobs.
fn draw_neighbours(dice: &mut Dice, plan: &Plan<Jobs>, deeds: &mut Vec<(Ms, Deed)>) {
    let until = plan.chaos;
    for number in 0..dice.between(0, 3) {
        let (namespace, at) = (dice.pick(&plan.namespaces).clone(), dice.between(0, until / 2));
        deeds.push((at, Deed::ForeignPod { namespace: namespace.clone(), number }));
        deeds.push((dice.between(at, until - SECOND), Deed::EndForeignPod { namespace, number }));
    }
    if plan.namespaces.len() > 2 && dice.percent(30) {
        let (namespace, at) = (plan.namespaces[1].clone(), dice.time(until));
        deeds.push((at, Deed::Quota { namespace: namespace.clone(), pods: Some(dice.between(0, 6)) }));
        deeds.push((at + dice.between(MINUTE, HOUR), Deed::Quota { namespace, pods: None }));
    }
    if plan.namespaces.len() > 3 && dice.percent(30) {
        deeds.push((dice.time(until), Deed::DeleteNamespace(plan.namespaces[3].clone())));
    }
}

/// The manifest of a Job.
pub(crate) fn manifest(job: &JobSpec) -> Value {
    let mut spec = job.spec.clone();
    spec["template"] = json!({ "spec": pod_spec(&job.pod) });
    json!({"apiVersion": "batch/v1", "kind": "Job", "spec": spec, "metadata": {
        "namespace": job.named.namespace, "name": job.named.name, "annotations": job.annotations}})
}

/// The spec of a Pod with one container, with these fields besides.
pub(crate) fn pod_spec(fields: &Value) -> Value {
    let mut spec =
        json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "registry.example.com/c:1"}]});
    for (field, value) in fields.as_object().into_iter().flatten() {
        spec[field] = value.clone();
    }
    spec
}

//! What deploys, restores and migrations do to the CronJobs of this subject.

use std::ops::Range;
use std::sync::{Arc, Mutex};

use http::Method;
use serde_json::{Value, json};

use super::objects::{LABEL, PREFIX, annotation, wall};
use super::users::{Action, Cron, clean_up, draw_time, is_scheduled, jobs_of};
use super::{NAMESPACE, Periods, is_marked};
use crate::deeds::{Api, Deed, Named, cronjobs, jobs};
use crate::engine::{Dice, HOUR, MINUTE, Ms, Plan, SECOND, Subject, Wall, World, collection};
use crate::manifests::job_manifest;

/// The manifest that a user keeps between the deletion of a CronJob and its creation.
type Kept = Arc<Mutex<Value>>;

#[derive(Clone, Debug)]
pub(super) enum Step {
    /// `kubectl replace` with a manifest that has no history and no requests.
    Replace,
    /// Keeps a backup, or else the manifest that Git has, and deletes the CronJob.
    Delete {
        kept: Kept,
        is_backup: bool,
    },
    Create(Kept),
    /// Releases the CronJob, unless it has no history yet. A first adoption owes nothing from before.
    Release,
    /// If the CronJob is released, the built-in controller starts the newest due run, if that is later than this time. It
    /// ignores all policies.
    RunBuiltIn(Wall),
}

/// Adds the deploys to the other `actions`. No two of them overlap.
pub(super) fn add(actions: &mut Vec<(Ms, Action)>, crons: &[Cron], plan: &Plan<Periods>) {
    let mut dice = Dice::new(plan.seed, "deploys");
    let mut times = Vec::from_iter((0..2 + plan.chaos / HOUR).map(|_| draw_time(&mut dice, plan)));
    times.sort_unstable();
    let mut free_from = MINUTE;
    for from in times {
        // The first CronJobs are the chain.
        let among = if dice.percent(50) { &crons[..3] } else { crons };
        let cron = dice.pick(among).named.clone();
        let kind = dice.between(0, 3);
        let lasts = match kind {
            1 => *dice.pick(&[0, SECOND, 20 * SECOND, 4 * MINUTE]),
            2 => dice.between(6 * MINUTE, HOUR),
            3 if is_marked(plan.seed) => dice.between(5 * MINUTE, 2 * HOUR),
            _ => 0,
        };
        let span = from..from + lasts;
        if from < free_from || span.end + SECOND >= plan.chaos || is_server_clock_behind(plan, span.end) {
            continue;
        }
        free_from = span.end + MINUTE;
        match kind {
            1 | 2 => recreate(actions, &cron, span, kind == 2),
            3 if is_marked(plan.seed) => release(actions, &cron, span, plan),
            _ => actions.push((from, Action::Deploy(cron, Step::Replace))),
        }
    }
}

/// A CronJob that is created then begins in the past, and runs the times of its predecessor again, as upstream would.
fn is_server_clock_behind(plan: &Plan<Periods>, at: Ms) -> bool {
    plan.troubles.iter().any(|trouble| trouble.sets_server_clock_back(at))
}

/// Moves the edits of `cron` for which `must_wait` holds from `span` to just after it.
fn postpone(actions: &mut [(Ms, Action)], cron: &Named, span: &Range<Ms>, must_wait: impl Fn(&Action) -> bool) {
    actions.sort_by_key(|(at, _)| *at);
    for (at, action) in actions {
        if span.contains(at) && Periods::about(action) == Some((NAMESPACE, &cron.name)) && must_wait(action) {
            *at = span.end + 1;
        }
    }
}

fn recreate(actions: &mut Vec<(Ms, Action)>, cron: &Named, span: Range<Ms>, is_backup: bool) {
    postpone(actions, cron, &(span.start..span.end + 1), |_| true);
    let kept = Kept::default();
    actions.push((span.start, Action::Deploy(cron.clone(), Step::Delete { kept: kept.clone(), is_backup })));
    actions.push((span.end, Action::Deploy(cron.clone(), Step::Create(kept))));
}

fn release(actions: &mut Vec<(Ms, Action)>, cron: &Named, span: Range<Ms>, plan: &Plan<Periods>) {
    let edits_label = |action: &Action| match action {
        Action::User(Deed::Edit { patch, .. }) => patch["metadata"]["labels"].is_object(),
        _ => false,
    };
    postpone(actions, cron, &span, edits_label);
    actions.push((span.start, Action::Deploy(cron.clone(), Step::Release)));
    let released = plan.start.timestamp_millis() + span.start as Wall;
    for at in span.clone().step_by(3 * MINUTE as usize).skip(1) {
        actions.push((at, Action::Deploy(cron.clone(), Step::RunBuiltIn(released))));
    }
    actions.push((span.end, Action::User(mark(cron, Some("true"), Some(0)))));
}

fn mark(cron: &Named, label: Option<&str>, deadline_s: Option<u64>) -> Deed {
    let patch = json!({"metadata": {"labels": {LABEL: label}}, "spec": {"startingDeadlineSeconds": deadline_s}});
    Deed::Edit { cron: cron.clone(), patch }
}

/// `stored` without its identity and its status. Only a backup has the history and the requests.
fn exported(stored: &Value, is_backup: bool) -> Value {
    let mut annotations = stored["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
    let is_state =
        |key: &str| key.strip_prefix(PREFIX).is_some_and(|name| name == "history" || name.starts_with("run."));
    annotations.retain(|key, _| is_backup || !is_state(key));
    let metadata = json!({"namespace": NAMESPACE, "name": stored["metadata"]["name"],
        "labels": stored["metadata"]["labels"], "annotations": annotations});
    json!({"apiVersion": stored["apiVersion"], "kind": "CronJob", "metadata": metadata, "spec": stored["spec"]})
}

impl Step {
    pub(super) async fn act(self, world: &mut World, cron: &Named) {
        let all = collection(cronjobs(cron.api), NAMESPACE);
        let stored = world.sandbox.get(cronjobs(cron.api), NAMESPACE, &cron.name).unwrap_or_default();
        match self {
            Self::Replace => {
                let mut manifest = exported(&stored, false);
                manifest["metadata"]["resourceVersion"] = stored["metadata"]["resourceVersion"].clone();
                world.request(Method::PUT, &format!("{all}/{}", cron.name), manifest).await;
            }
            Self::Delete { kept, is_backup } => {
                *kept.lock().unwrap() = exported(&stored, is_backup);
                world.delete(cronjobs(cron.api), NAMESPACE, &cron.name).await;
            }
            Self::Create(kept) => {
                let manifest = kept.lock().unwrap().take();
                world.request(Method::POST, &all, manifest).await;
            }
            Self::Release if annotation(&stored, "history").is_some() => mark(cron, None, None).act(world).await,
            Self::RunBuiltIn(after) if stored["spec"]["startingDeadlineSeconds"].is_null() => {
                clean_up(world, cron).await;
                start_due_run(world, cron, after).await;
            }
            Self::Release | Self::RunBuiltIn(_) => {}
        }
    }
}

async fn start_due_run(world: &mut World, cron: &Named, after: Wall) {
    let stored = world.sandbox.get(cronjobs(cron.api), NAMESPACE, &cron.name).unwrap();
    let (spec, status, now) = (&stored["spec"], &stored["status"], world.server_clock.wall().timestamp() / 60);
    let minute = (0..=now).rfind(|minute| is_scheduled(&stored, *minute)).unwrap();
    let is_due = minute * 60_000 > after && Some(minute * 60_000) > wall(&status["lastScheduleTime"]);
    let is_held = spec["concurrencyPolicy"] != "Allow" && jobs_of(world, cron).iter().any(|job| !job.has_ended());
    if !is_due || is_held || spec["suspend"] == true {
        return;
    }
    let (name, time) = (format!("{}-{minute}", cron.name), chrono::DateTime::from_timestamp(minute * 60, 0));
    let mut job = job_manifest(cron, &name, stored["metadata"]["uid"].as_str());
    let key = match cron.api {
        Api::Kubernetes => "batch.kubernetes.io/cronjob-scheduled-timestamp",
        Api::Volcano => "volcano.sh/cronjob-scheduled-timestamp",
    };
    job["spec"] = spec["jobTemplate"]["spec"].clone();
    job["metadata"]["annotations"] = spec["jobTemplate"]["metadata"]["annotations"].clone();
    job["metadata"]["annotations"][key] = json!(time);
    world.request(Method::POST, &collection(jobs(cron.api), NAMESPACE), job).await;

    let Some(job) = world.sandbox.get(jobs(cron.api), NAMESPACE, &name) else { return };
    let mut active = status["active"].as_array().cloned().unwrap_or_default();
    active.push(json!({"apiVersion": job["apiVersion"], "kind": "Job", "namespace": NAMESPACE, "name": name,
        "uid": job["metadata"]["uid"]}));
    let path = format!("{}/{}/status", collection(cronjobs(cron.api), NAMESPACE), cron.name);
    world.request(Method::PATCH, &path, json!({"status": {"active": active, "lastScheduleTime": time}})).await;
}

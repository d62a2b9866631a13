//! CronJobs with policy annotations and run requests, in a namespace of their own.

#[path = "../support/policy_case.rs"]
pub(crate) mod case;

use chrono::TimeDelta;
use chrono_tz::Tz;
use serde_json::{Value, json};

use self::case::{PolicyCase, Time};
use crate::CronJobs;
use crate::deeds::{Api, Deed, Named};
use crate::engine::{Dice, MINUTE, Ms, Plan};
use crate::manifests::manifest;
use crate::outstanding::{Slot, Timetable};
use crate::people::CronSpec;

pub(crate) const NAMESPACE: &str = "policies";
pub(crate) const MAX_DURATION: Ms = 20 * MINUTE;
pub(crate) const FAILURES: usize = 3;
const EDITS: u64 = 3;
/// The beginning of the id of each `failed A..B` and `dismiss A..B`.
pub(crate) const REPAIR_ID: &str = "repair";

/// Whether the controllers run in marked mode.
pub(crate) fn is_marked(seed: u64) -> bool {
    seed % 5 == 4
}

/// What a CronJob has besides its [`PolicyCase`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Short Jobs with TTL 0 of which some fail, manual runs, a backfill, repetitions and a dismissal.
    Requests,
    /// The same under Forbid.
    SerialRequests,
    /// Long Jobs and `max-active: 2`.
    Capped,
    /// Jobs that hang, and `max-duration`.
    Hanging,
    /// Jobs that fail, and `pause-after-failures`.
    Failing,
}

pub(crate) struct PolicyCron {
    pub(crate) named: Named,
    pub(crate) kind: Kind,
    pub(crate) case: PolicyCase,
    /// When its policies are edited, in order, and to what.
    pub(crate) edits: Vec<(Ms, PolicyCase)>,
    /// When each request is made. The first is the backfill.
    pub(crate) requests: Vec<Ms>,
}

pub(crate) fn crons(plan: &Plan<CronJobs>) -> Vec<PolicyCron> {
    let mut dice = Dice::new(plan.seed, "policies");
    let kinds = [Kind::Requests, Kind::SerialRequests, Kind::Capped, Kind::Hanging, Kind::Failing];
    let cron = |kind: Kind| {
        let api = *dice.pick(&[Api::Kubernetes, Api::Volcano]);
        let zone = *dice.pick(&[Tz::UTC, Tz::Europe__Berlin, Tz::America__New_York]);
        let count = if matches!(kind, Kind::Requests | Kind::SerialRequests) { 6 } else { 0 };
        // Just as a fault begins, if there is one.
        let mut when =
            || if plan.troubles.is_empty() { MINUTE } else { dice.pick(&plan.troubles).at + dice.between(1, 2000) };
        let requests = (0..count).map(|_| when().min(plan.chaos - 1)).collect();
        let draw =
            |edit: u64| PolicyCase::draw((plan.seed.wrapping_mul(8) + kind as u64) ^ edit << 48, plan.start, zone);
        // The first edit comes with a fault. The number of runs of a backfill must not change.
        let mut times: Vec<Ms> = vec![when().min(plan.chaos - 1)];
        times.extend((1..EDITS).map(|_| dice.between(1, plan.chaos - 1)));
        times.sort_unstable();
        PolicyCron {
            edits: times.into_iter().zip(1..).map(|(at, edit)| (at, draw(0).edited(&draw(edit), count > 0))).collect(),
            named: Named { api, namespace: NAMESPACE.to_owned(), name: format!("p{}", kind as u8) },
            kind,
            case: draw(0),
            requests,
        }
    };
    kinds.map(cron).into()
}

/// Neither end is a whole minute.
pub(crate) fn backfill_range(plan: &Plan<CronJobs>) -> [Time; 2] {
    let start = Time::from_timestamp(plan.start.timestamp() / 60 * 60 + 30, 0).unwrap();
    [36, 28].map(|hours| start - TimeDelta::hours(hours))
}

pub(crate) fn deeds(plan: &Plan<CronJobs>) -> Vec<(Ms, Deed)> {
    let mut objects = vec![json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}})];
    let (mut deeds, mut dice) = (Vec::new(), Dice::new(plan.seed, "repairs"));
    let range = backfill_range(plan).map(|at| at.to_rfc3339()).join("..");
    for cron in crons(plan) {
        let mut object = cron.manifest();
        if is_marked(plan.seed) {
            object["metadata"]["labels"]["cronjob-controller.dev/managed"] = "true".into();
            object["spec"]["startingDeadlineSeconds"] = 0.into();
        }
        objects.extend([cron.case.apply(&mut object), object]);
        for (at, case) in &cron.edits {
            let patch = json!({"metadata": {"annotations": case.annotations(&json!(cron.named.name))}});
            deeds.push((*at, Deed::Edit { cron: cron.named.clone(), patch }));
        }
        for (number, at) in cron.requests.iter().enumerate() {
            let annotations =
                json!({format!("cronjob-controller.dev/run.r{number}"): if number == 0 { &range } else { "now" }});
            deeds.push((
                *at,
                Deed::Edit { cron: cron.named.clone(), patch: json!({"metadata": {"annotations": annotations}}) },
            ));
        }
        if !cron.requests.is_empty() {
            deeds.extend(repairs(&mut dice, plan, &cron.named));
        }
    }
    deeds.push((0, Deed::Apply(objects)));
    deeds
}

/// Requests that repeat or dismiss the outstanding times so far, each just as a fault begins.
fn repairs(dice: &mut Dice, plan: &Plan<CronJobs>, cron: &Named) -> Vec<(Ms, Deed)> {
    let [from, _] = backfill_range(plan);
    let mut deeds = Vec::new();
    for (number, word) in ["failed", "failed", "dismiss"].into_iter().enumerate() {
        let at = if plan.troubles.is_empty() { MINUTE } else { dice.pick(&plan.troubles).at + dice.between(1, 2000) };
        let at = at.min(plan.chaos - 1);
        let to = plan.start + TimeDelta::minutes((at / MINUTE) as i64);
        let request = format!("{word} {}..{}", from.to_rfc3339(), to.to_rfc3339());
        let annotations = json!({format!("cronjob-controller.dev/run.{REPAIR_ID}{number}"): request});
        deeds.push((at, Deed::Edit { cron: cron.clone(), patch: json!({"metadata": {"annotations": annotations}}) }));
    }
    deeds
}

impl PolicyCron {
    /// The scheduled times of this version of it.
    pub(crate) fn timetable(&self, plan: &Plan<CronJobs>, cronjob: &Value) -> Timetable {
        let metadata = &cronjob["metadata"];
        let is_its = |case: &&PolicyCase| {
            case.annotations(&metadata["name"]).iter().all(|(key, value)| metadata["annotations"][key] == *value)
        };
        let case = self.edits.iter().map(|(_, case)| case).find(is_its).unwrap_or(&self.case);
        let [from, _] = backfill_range(plan);
        let to = plan.start + TimeDelta::milliseconds(plan.chaos as i64) + TimeDelta::hours(6);
        let mut timetable = Timetable::new();
        for slot in case.slots(&format!("{NAMESPACE}/{}", self.named.name), from, to) {
            let verdict = match slot.is_allowed {
                true => Slot::Due(slot.start.timestamp_millis()),
                false if case.is_excluded(slot.scheduled) => Slot::Excluded,
                false => Slot::Paused,
            };
            timetable.insert(slot.scheduled.timestamp_millis(), verdict);
        }
        timetable
    }

    fn manifest(&self) -> Value {
        let (policy, duration, outcome, limit) = match self.kind {
            Kind::Requests => ("Allow", "2s", "complete", None),
            Kind::SerialRequests => ("Forbid", "10s", "complete", None),
            Kind::Capped => ("Allow", "150m", "complete", Some(("max-active", "2".to_owned()))),
            Kind::Hanging => ("Allow", "1s", "hang", Some(("max-duration", format!("{MAX_DURATION}ms")))),
            Kind::Failing => ("Forbid", "5s", "fail", Some(("pause-after-failures", FAILURES.to_string()))),
        };
        let spec = json!({"concurrencyPolicy": policy, "successfulJobsHistoryLimit": 0, "failedJobsHistoryLimit": 5});
        let annotations = json!({"sandbox.cronjob-controller.dev/duration": duration, "sandbox.cronjob-controller.dev/outcome": outcome});
        let mut object = manifest(&CronSpec { at: 0, named: self.named.clone(), spec, annotations, daily: 0 });
        if !self.requests.is_empty() {
            // The runner then fails some of its Jobs.
            let annotations = &mut object["spec"]["jobTemplate"]["metadata"]["annotations"];
            annotations.as_object_mut().unwrap().remove("sandbox.cronjob-controller.dev/outcome");
        }
        match limit {
            Some((key, value)) => {
                object["metadata"]["annotations"][format!("cronjob-controller.dev/{key}")] = value.into()
            }
            None => object["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = 0.into(),
        }
        object
    }
}

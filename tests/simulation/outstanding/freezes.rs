//! The change freezes and the `not-after` of the CronJob `frozen`. Each begins while a suspension has left a backlog.

use std::ops::Range;

use chrono::TimeDelta;
use serde_json::{Value, json};

use super::ledger::Slot;
use super::objects::PREFIX;
use super::{NAMESPACE, Periods};
use crate::engine::{HOUR, MINUTE, Ms, Plan, SECOND, Wall};

pub(super) const CRONJOB: &str = "frozen";

/// None begins or ends at a scheduled time.
fn freezes(plan: &Plan<Periods>) -> impl Iterator<Item = Range<Ms>> {
    let starts = (40 * MINUTE + 30 * SECOND..not_after(plan) - HOUR).step_by(5 * HOUR as usize);
    starts.map(|from| from..from + 25 * MINUTE)
}

fn not_after(plan: &Plan<Periods>) -> Ms {
    plan.chaos.max(2 * HOUR) - 18 * MINUTE - 30 * SECOND
}

fn text(plan: &Plan<Periods>, at: Ms, format: &str) -> String {
    (plan.start + TimeDelta::milliseconds(at as i64)).format(format).to_string()
}

/// Adds the policies to `cronjob`, and returns its calendar.
pub(super) fn apply(plan: &Plan<Periods>, cronjob: &mut Value) -> Value {
    let annotations = &mut cronjob["metadata"]["annotations"];
    annotations[format!("{PREFIX}calendar")] = "freezes".into();
    annotations[format!("{PREFIX}not-after")] = text(plan, not_after(plan), "%FT%TZ").into();
    let mut lines = vec!["BEGIN:VCALENDAR".to_owned()];
    for freeze in freezes(plan) {
        let [start, end] = [freeze.start, freeze.end].map(|at| text(plan, at, "%Y%m%dT%H%M%SZ"));
        lines.push(format!("BEGIN:VEVENT\nDTSTART:{start}\nDTEND:{end}\nEND:VEVENT"));
    }
    lines.push("END:VCALENDAR".to_owned());
    json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"freezes.ics": lines.join("\n")},
        "metadata": {"namespace": NAMESPACE, "name": "freezes", "labels": {format!("{PREFIX}calendar"): "true"}}})
}

/// When the CronJob is suspended.
pub(super) fn suspensions(plan: &Plan<Periods>) -> Vec<Range<Ms>> {
    let last = not_after(plan) - 35 * MINUTE..plan.chaos - 1;
    let others = freezes(plan).map(|freeze| freeze.start - 35 * MINUTE..freeze.start + 5 * MINUTE);
    others.chain([last]).filter(|span| !span.is_empty() && span.end < plan.chaos).collect()
}

pub(super) fn slot(plan: &Plan<Periods>, time: Wall) -> Slot {
    let elapsed = Ms::try_from(time - plan.start.timestamp_millis()).unwrap_or(0);
    if freezes(plan).any(|freeze| freeze.contains(&elapsed)) {
        Slot::Excluded
    } else if elapsed > not_after(plan) {
        Slot::Paused
    } else {
        Slot::Due(time)
    }
}

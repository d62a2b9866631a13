//! Validation of writes to the `/status` of a `batch/v1` Job. kube-apiserver rejects inconsistent statuses, because
//! `spec.managedBy` lets external controllers write them.
//!
//! Most rules apply only to the fields that a write changes, so that an already invalid status does not block other
//! writes. kube-apiserver's `getStatusValidationOptions` does the same. Errors are reported in kube-apiserver's order.

use std::collections::HashSet;

use serde_json::Value;

use super::{Causes, at, index_set, items, text};

const CONDITIONS: &str = "status.conditions";

/// Removes the zero counts and the empty `completedIndexes`, which kube-apiserver omits.
pub(super) fn default(object: &mut Value) {
    let Some(status) = object.get_mut("status").and_then(Value::as_object_mut) else { return };
    status.retain(|name, value| {
        let empty = (matches!(&**name, "active" | "succeeded" | "failed") && value == 0)
            || (name == "completedIndexes" && value == "");
        !empty
    });
}

/// Validates a Job's status, and its change from the status of `old`.
pub(super) fn validate(object: &Value, old: Option<&Value>, causes: &mut Causes) {
    let change = StatusUpdate {
        spec: at(object, &["spec"]),
        new: at(object, &["status"]),
        old: old.map_or(&Value::Null, |old| at(old, &["status"])),
    };
    validate_counts(change.new, causes);
    change.validate_terminal_conditions(causes);
    change.validate_finished(causes);
    change.validate_indexes(causes);
    change.validate_pods(causes);
    change.validate_criteria(causes);
    change.validate_transition(causes);
}

fn is_true(status: &Value, kind: &str) -> bool {
    has_status(status, kind, "True")
}

fn has_status(status: &Value, kind: &str, value: &str) -> bool {
    let is_match = |condition: &Value| text(condition, &["type"]) == kind && text(condition, &["status"]) == value;
    items(status, "conditions").iter().any(is_match)
}

fn finished(status: &Value) -> bool {
    is_true(status, "Complete") || is_true(status, "Failed")
}

fn count(status: &Value, name: &str) -> i64 {
    at(status, &[name]).as_i64().unwrap_or_default()
}

fn validate_counts(status: &Value, causes: &mut Causes) {
    for name in ["active", "succeeded", "failed", "ready", "terminating"] {
        causes.non_negative(format!("status.{name}"), at(status, &[name]));
    }
    let mut seen = HashSet::new();
    for list in ["succeeded", "failed"] {
        for (index, uid) in uncounted(status, list).iter().enumerate() {
            let field = format!("status.uncountedTerminatedPods.{list}[{index}]");
            if uid == "" {
                causes.invalid(&field, uid, "must not be empty");
            } else if !seen.insert(uid) {
                causes.duplicate(&field, uid);
            }
        }
    }
}

fn uncounted<'a>(status: &'a Value, list: &str) -> &'a [Value] {
    items(at(status, &["uncountedTerminatedPods"]), list)
}

/// The new and the old status of a write, with the Job's spec.
struct StatusUpdate<'a> {
    spec: &'a Value,
    new: &'a Value,
    old: &'a Value,
}

impl StatusUpdate<'_> {
    fn changes(&self, field: &str) -> bool {
        at(self.new, &[field]) != at(self.old, &[field])
    }

    fn condition_changes(&self, kind: &str) -> bool {
        is_true(self.new, kind) != is_true(self.old, kind)
    }

    fn finished_changes(&self) -> bool {
        finished(self.new) != finished(self.old)
    }

    /// Rejects a status in which both conditions are true, unless both already were.
    fn reject_both(&self, first: &str, second: &str, causes: &mut Causes) {
        if (self.condition_changes(first) || self.condition_changes(second))
            && is_true(self.new, first)
            && is_true(self.new, second)
        {
            causes.invalid_without_value(CONDITIONS, &format!("cannot set {first}=True and {second}=true conditions"));
        }
    }

    /// Checks that the terminal conditions are consistent with each other, with the interim conditions and with
    /// `completionTime`.
    fn validate_terminal_conditions(&self, causes: &mut Causes) {
        self.reject_both("Complete", "Failed", causes);
        self.reject_both("Complete", "FailureTarget", causes);
        let (complete, end) = (is_true(self.new, "Complete"), at(self.new, &["completionTime"]));
        let field = "status.completionTime";
        if self.condition_changes("Complete") || self.changes("completionTime") {
            match (end.is_null(), complete) {
                (false, false) => {
                    causes.invalid(field, end, "cannot set completionTime when there is no Complete=True condition");
                }
                (true, true) => causes.required(field, "completionTime is required for Complete jobs"),
                _ => {}
            }
        }
        // The timestamps have the same format, so comparing them as strings is correct.
        if let (Some(start), Some(ended)) = (at(self.new, &["startTime"]).as_str(), end.as_str())
            && (self.changes("startTime") || self.changes("completionTime"))
            && ended < start
        {
            causes.invalid(field, end, "must be equal to or after `startTime`");
        }
        let without = |end: &str, interim: &str| {
            let missing = is_true(self.new, end) && !is_true(self.new, interim);
            missing.then(|| format!("cannot set {end}=True condition without the {interim}=true condition"))
        };
        if self.condition_changes("Failed") || self.changes("failedIndexes") {
            without("Failed", "FailureTarget").iter().for_each(|why| causes.invalid_without_value(CONDITIONS, why));
        }
        if self.condition_changes("Complete") || self.condition_changes("SuccessCriteriaMet") {
            without("Complete", "SuccessCriteriaMet")
                .iter()
                .for_each(|why| causes.invalid_without_value(CONDITIONS, why));
        }
    }

    /// Checks that a finished Job has a `startTime`, and no active or uncounted Pods.
    fn validate_finished(&self, causes: &mut Causes) {
        if !finished(self.new) {
            return;
        }
        if (self.finished_changes() || self.changes("active")) && count(self.new, "active") > 0 {
            causes.invalid("status.active", at(self.new, &["active"]), "active>0 is invalid for finished job");
        }
        let nothing_to_do = at(self.spec, &["suspend"]) == &Value::Bool(true) && at(self.spec, &["completions"]) == 0;
        if (self.finished_changes() || self.changes("startTime"))
            && !nothing_to_do
            && at(self.new, &["startTime"]).is_null()
        {
            causes.required("status.startTime", "startTime is required for finished job");
        }
        let lists = [uncounted(self.new, "succeeded"), uncounted(self.new, "failed")];
        if (self.finished_changes() || self.changes("uncountedTerminatedPods"))
            && lists.iter().any(|list| !list.is_empty())
        {
            causes.invalid_text(
                "status.uncountedTerminatedPods",
                &go_uncounted(lists),
                "must be empty for finished job",
            );
        }
    }

    fn validate_indexes(&self, causes: &mut Causes) {
        let (completed, failed) = (text(self.new, &["completedIndexes"]), at(self.new, &["failedIndexes"]));
        let completions = at(self.spec, &["completions"]).as_i64();
        let per_index = !at(self.spec, &["backoffLimitPerIndex"]).is_null();
        let (completed_new, failed_new) = (self.changes("completedIndexes"), self.changes("failedIndexes"));
        let (completed_field, failed_field) = ("status.completedIndexes", "status.failedIndexes");
        if let Some(completions) = completions.filter(|_| completed_new) {
            index_set::validate(completed, completions, completed_field, "completedIndexes", causes);
        }
        if let (Some(completions), Some(failed)) = (completions.filter(|_| failed_new && per_index), failed.as_str()) {
            index_set::validate(failed, completions, failed_field, "failedIndexes", causes);
        }
        if completed_new && !completed.is_empty() && text(self.spec, &["completionMode"]) != "Indexed" {
            let why = "cannot set non-empty completedIndexes when non-indexed completion mode";
            causes.invalid(completed_field, &completed.into(), why);
        }
        if failed_new && !failed.is_null() && !per_index {
            causes.invalid(failed_field, failed, "cannot set non-null failedIndexes when backoffLimitPerIndex is null");
        }
        if let (Some(completions), Some(text)) = (completions, failed.as_str())
            && (failed_new || completed_new)
            && let Some(index) = index_set::overlap(completed, text, completions)
        {
            causes.invalid(
                failed_field,
                failed,
                &format!("failedIndexes and completedIndexes overlap at index: {index}"),
            );
        }
    }

    fn validate_pods(&self, causes: &mut Causes) {
        let (terminating, ready) = (at(self.new, &["terminating"]), at(self.new, &["ready"]));
        if (self.finished_changes() || self.changes("terminating"))
            && finished(self.new)
            && count(self.new, "terminating") > 0
        {
            causes.invalid("status.terminating", terminating, "terminating>0 is invalid for finished job");
        }
        let more = ready.as_i64().is_some_and(|ready| ready > count(self.new, "active"));
        if (self.changes("ready") || self.changes("active")) && more {
            causes.invalid("status.ready", ready, "cannot set more ready pods than active");
        }
    }

    /// Validates the `SuccessCriteriaMet` condition. These rules apply even if the write does not change it.
    fn validate_criteria(&self, causes: &mut Causes) {
        let met = is_true(self.new, "SuccessCriteriaMet");
        for failure in ["Failed", "FailureTarget"] {
            if met && is_true(self.new, failure) {
                let why = format!("cannot set SuccessCriteriaMet=True and {failure}=true conditions");
                causes.invalid_without_value(CONDITIONS, &why);
            }
        }
        if !at(self.spec, &["successPolicy"]).is_null() && !met && is_true(self.new, "Complete") {
            let why = "cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True";
            causes.invalid_without_value(CONDITIONS, why);
        }
    }

    /// Validates the transition from the old status: terminal conditions stay, counters do not decrease, and timestamps
    /// that are set do not change.
    fn validate_transition(&self, causes: &mut Causes) {
        let lost = |kind: &str| is_true(self.old, kind) && !is_true(self.new, kind);
        for kind in ["Failed", "Complete", "FailureTarget"].into_iter().filter(|kind| lost(kind)) {
            causes.invalid_without_value(CONDITIONS, &format!("cannot disable the terminal {kind}=True condition"));
        }
        // `succeeded` may decrease in an elastic Indexed Job, because scaling it down drops the higher indexes.
        let elastic = text(self.spec, &["completionMode"]) == "Indexed"
            && at(self.spec, &["completions"]) == at(self.spec, &["parallelism"]);
        for name in ["failed", "succeeded"] {
            let (new, old) = (count(self.new, name), count(self.old, name));
            if new < old && !(name == "succeeded" && elastic) {
                causes.invalid(format!("status.{name}"), &new.into(), &format!("cannot decrease the {name} counter"));
            }
        }
        let ended = [at(self.new, &["completionTime"]), at(self.old, &["completionTime"])];
        if ended.iter().all(|time| !time.is_null()) && ended[0] != ended[1] {
            causes.invalid("status.completionTime", ended[0], "field is immutable");
        }
        let resumes = has_status(self.old, "Suspended", "True") && has_status(self.new, "Suspended", "False");
        if !at(self.old, &["startTime"]).is_null()
            && self.changes("startTime")
            && !resumes
            && at(self.spec, &["suspend"]) != &Value::Bool(true)
        {
            let why = "field is immutable for unsuspended job once set";
            causes.invalid("status.startTime", at(self.new, &["startTime"]), why);
        }
        if lost("SuccessCriteriaMet") {
            causes.invalid_without_value(CONDITIONS, "cannot disable the SuccessCriteriaMet=True condition");
        }
        if is_true(self.old, "Complete")
            && !is_true(self.old, "SuccessCriteriaMet")
            && is_true(self.new, "SuccessCriteriaMet")
        {
            let why = "cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions";
            causes.invalid_without_value(CONDITIONS, why);
        }
    }
}

/// Formats `uncountedTerminatedPods` as kube-apiserver prints its internal Go type.
fn go_uncounted([succeeded, failed]: [&[Value]; 2]) -> String {
    let list = |list: &[Value]| if list.is_empty() { "null".to_owned() } else { Value::from(list).to_string() };
    format!("{{\"Succeeded\":{},\"Failed\":{}}}", list(succeeded), list(failed))
}

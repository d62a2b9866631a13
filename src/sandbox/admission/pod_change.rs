//! Validation of Pod updates. Only a few fields of the spec may change after creation.

use std::collections::HashSet;

use serde_json::Value;

use super::pod::CONTAINER_LISTS;
use super::{Causes, at, items, items_mut, text};

/// Validates the change from `old`'s spec to that of `pod`.
pub(super) fn validate(pod: &Value, old: Option<&Value>, causes: &mut Causes) {
    let Some(old) = old.map(|old| at(old, &["spec"])) else { return };
    let new = at(pod, &["spec"]);
    for list in CONTAINER_LISTS {
        if items(new, list).len() != items(old, list).len() {
            let why = "pod updates may not add or remove containers";
            return causes.forbidden(format!("spec.{list}"), why);
        }
    }
    if !validate_deadline(at(new, &["activeDeadlineSeconds"]), at(old, &["activeDeadlineSeconds"]), causes) {
        return;
    }
    validate_tolerations(items(new, "tolerations"), items(old, "tolerations"), causes);
    validate_gates(items(new, "schedulingGates"), items(old, "schedulingGates"), causes);
    if &with_changeable_parts(old, new) != new {
        causes.forbidden(
            "spec",
            "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,\
             `spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),\
             `spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)",
        );
    }
}

/// Checks that `activeDeadlineSeconds` is only added or reduced. Returns whether the remaining checks should run.
fn validate_deadline(new: &Value, old: &Value, causes: &mut Causes) -> bool {
    let field = "spec.activeDeadlineSeconds";
    match (new.as_i64(), old.as_i64()) {
        (Some(seconds), _) if !(0..=i64::from(i32::MAX)).contains(&seconds) => {
            causes.invalid(field, new, "must be between 0 and 2147483647, inclusive");
            false
        }
        (Some(new_s), Some(old_s)) if new_s > old_s => {
            causes.invalid(field, new, "must be less than or equal to previous value");
            false
        }
        (None, Some(_)) => {
            causes.invalid(field, new, "must not update from a positive integer to nil value");
            true
        }
        _ => true,
    }
}

/// Checks that tolerations are only added, and that existing ones change only in `tolerationSeconds`.
fn validate_tolerations(new: &[Value], old: &[Value], causes: &mut Causes) {
    let without_seconds = |toleration: &Value| {
        let mut toleration = toleration.clone();
        toleration.as_object_mut().map(|fields| fields.remove("tolerationSeconds"));
        toleration
    };
    let new: HashSet<Value> = new.iter().map(without_seconds).collect();
    if !old.iter().all(|toleration| new.contains(&without_seconds(toleration))) {
        let why = "existing toleration can not be modified except its tolerationSeconds";
        causes.forbidden("spec.tolerations", why);
    }
}

/// Checks that scheduling gates are only removed.
fn validate_gates(new: &[Value], old: &[Value], causes: &mut Causes) {
    let old: HashSet<&Value> = old.iter().collect();
    for (index, gate) in new.iter().enumerate().filter(|(_, gate)| !old.contains(*gate)) {
        let name = text(gate, &["name"]);
        let why = format!("only deletion is allowed, but found new scheduling gate '{name}'");
        causes.forbidden(format!("spec.schedulingGates[{index}].name"), &why);
    }
}

/// Returns the old spec with the mutable fields copied from the new one. Any remaining difference is a forbidden
/// change.
fn with_changeable_parts(old: &Value, new: &Value) -> Value {
    let mut allowed = old.clone();
    for list in CONTAINER_LISTS {
        for (container, new) in items_mut(&mut allowed, list).zip(items(new, list)) {
            container["image"] = at(new, &["image"]).clone();
        }
    }
    for field in ["activeDeadlineSeconds", "tolerations", "schedulingGates"] {
        match new.get(field) {
            Some(value) => allowed[field] = value.clone(),
            None => drop(allowed.as_object_mut().and_then(|fields| fields.remove(field))),
        }
    }
    if at(old, &["terminationGracePeriodSeconds"]).as_i64().is_some_and(|grace| grace < 0)
        && at(new, &["terminationGracePeriodSeconds"]) == 1
    {
        allowed["terminationGracePeriodSeconds"] = 1.into();
    }
    allowed
}

//! Decides, without writing anything, whether a delete removes an object or only marks it for deletion, and with which
//! grace period.
//!
//! The rules are those of kube-apiserver's generic registry and of its Pod strategy. Only Pods have a grace period.
//! Every other kind is removed at once, unless it has finalizers.

use serde_json::Value;

use super::meta;
use super::object::{Object, child_mut, metadata_mut};
use crate::model::{WallTime, timestamp};
use crate::sandbox::resources::Resource;

/// The finalizer for orphan deletion, which keeps the dependents.
pub(super) const ORPHAN: &str = "orphan";
/// The finalizer for foreground deletion, which waits for the dependents.
pub(super) const FOREGROUND: &str = "foregroundDeletion";

/// The `propagationPolicy` of a delete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Propagation {
    /// Dependents are deleted after the owner.
    Background,
    /// Dependents are deleted before the owner.
    Foreground,
    /// Dependents stay, and their owner reference is removed.
    Orphan,
}

impl Propagation {
    /// Returns the policy for a delete that specifies none: the one recorded in the object's finalizers, or else
    /// `otherwise`.
    pub(super) fn from_finalizers(object: &Object, otherwise: Self) -> Self {
        let value = if object.finalizers { object.value() } else { Value::Null };
        match meta::finalizers(&value).iter().find(|finalizer| matches!(**finalizer, ORPHAN | FOREGROUND)) {
            Some(&ORPHAN) => Self::Orphan,
            Some(_) => Self::Foreground,
            None => otherwise,
        }
    }

    /// Returns the policy that applies if neither the request nor the finalizers specify one. `batch/v1` Jobs orphan
    /// their Pods, for compatibility. Everything else uses background deletion.
    pub(super) fn default_of(resource: &Resource) -> Self {
        match (resource.group, resource.plural) {
            ("batch", "jobs") => Self::Orphan,
            _ => Self::Background,
        }
    }
}

/// The effect of a delete on an object.
pub(super) enum Deletion {
    /// The object stays in this version, which has a `deletionTimestamp`.
    Marks(Value),
    /// The object is removed. For a Pod, this version with a grace period of zero is written first.
    Removes(Option<Value>),
}

/// Decides the effect of deleting `object` at `now`. `grace_s` is the request's `gracePeriodSeconds`, which only Pods
/// use.
pub(super) fn decide(
    resource: &Resource,
    object: &Object,
    propagation: Propagation,
    grace_s: Option<i64>,
    now: WallTime,
) -> Deletion {
    let graceful = (resource.group, resource.plural) == ("", "pods");
    if propagation == Propagation::Background && !object.finalizers && !graceful {
        // The common case, without decoding the object.
        return Deletion::Removes(None);
    }
    let mut value = object.value();
    let grace = if graceful { update_grace_period(&mut value, grace_s, now) } else { Grace::None };
    if grace == Grace::Unchanged {
        return Deletion::Marks(value);
    }
    set_collector_finalizer(&mut value, propagation);
    let held = !meta::has_no_finalizers(resource, &value);
    match grace {
        Grace::Granted(0) if !held => Deletion::Removes(Some(value)),
        Grace::Granted(_) => Deletion::Marks(value),
        _ if !held => Deletion::Removes(None),
        _ => {
            mark(resource, &mut value, object.deleting, now);
            Deletion::Marks(value)
        }
    }
}

/// The effect of a delete on a Pod's grace period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Grace {
    /// The grace period was set or shortened to this many seconds, and the object has been updated.
    Granted(i64),
    /// An earlier delete set a grace period, and this one does not shorten it.
    Unchanged,
    /// The kind has no grace period, or it is already zero.
    None,
}

/// Adds `seconds` to `at`. The offset is limited to a century, because a request could otherwise overflow the time.
fn after(at: WallTime, seconds: i64) -> WallTime {
    const CENTURY_S: i64 = 100 * 365 * 86_400;
    at + chrono::TimeDelta::seconds(seconds.clamp(-CENTURY_S, CENTURY_S))
}

/// Sets or shortens a Pod's `deletionTimestamp` and `deletionGracePeriodSeconds`.
fn update_grace_period(pod: &mut Value, asked_s: Option<i64>, now: WallTime) -> Grace {
    let asked_s = asked_s.map(|period| if period < 0 { 1 } else { period });
    let metadata = &pod["metadata"];
    let Some(due) = metadata["deletionTimestamp"].as_str() else {
        let period = first_grace(pod, asked_s);
        write_grace(pod, after(now, period), period);
        meta::bump_generation(pod);
        return Grace::Granted(period);
    };
    // The Pod is already being deleted, so its grace period can only be shortened.
    match (metadata["deletionGracePeriodSeconds"].as_i64().unwrap_or_default(), asked_s) {
        (0, _) => Grace::None,
        (current_s, Some(period)) if period < current_s => {
            let due = chrono::DateTime::parse_from_rfc3339(due).map_or(now, |due| due.to_utc());
            let earlier = after(due, period.saturating_sub(current_s));
            // If the new deadline has already passed, a positive period becomes 1 second, so that the deletion stays
            // graceful.
            let period = if earlier < now { period.min(1) } else { period };
            write_grace(pod, earlier.max(now), period);
            Grace::Granted(period)
        }
        _ => Grace::Unchanged,
    }
}

/// Returns the grace period for the first delete of a Pod. It is zero if the Pod has no node or has finished, because
/// nothing is running.
fn first_grace(pod: &Value, asked_s: Option<i64>) -> i64 {
    let over = matches!(pod["status"]["phase"].as_str(), Some("Failed" | "Succeeded"));
    if pod["spec"]["nodeName"].as_str().is_none_or(str::is_empty) || over {
        return 0;
    }
    let period = asked_s.or_else(|| pod["spec"]["terminationGracePeriodSeconds"].as_i64()).unwrap_or_default();
    if period < 0 { 1 } else { period }
}

fn write_grace(value: &mut Value, due: WallTime, period_s: i64) {
    let metadata = metadata_mut(value);
    metadata.insert("deletionTimestamp".to_owned(), timestamp(due).into());
    metadata.insert("deletionGracePeriodSeconds".to_owned(), period_s.into());
}

/// Sets the `deletionTimestamp` of an object that has finalizers, unless it is already being deleted.
fn mark(resource: &Resource, value: &mut Value, deleting: bool, now: WallTime) {
    if deleting {
        return;
    }
    if resource.plural == "namespaces" {
        metadata_mut(value).insert("deletionTimestamp".to_owned(), timestamp(now).into());
        child_mut(value, "status").insert("phase".to_owned(), "Terminating".into());
    } else {
        write_grace(value, now, 0);
    }
    meta::bump_generation(value);
}

/// Sets the finalizer from which the garbage collector learns the propagation policy. Background deletion needs none.
fn set_collector_finalizer(value: &mut Value, propagation: Propagation) {
    let before = meta::finalizers(value);
    let mut wanted: Vec<String> = before
        .iter()
        .filter(|finalizer| !matches!(**finalizer, ORPHAN | FOREGROUND))
        .map(|f| (*f).to_owned())
        .collect();
    match propagation {
        Propagation::Background => {}
        Propagation::Foreground => wanted.push(FOREGROUND.to_owned()),
        Propagation::Orphan => wanted.push(ORPHAN.to_owned()),
    }
    if wanted != before {
        meta::set_finalizers(value, wanted);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::resources;
    use chrono::TimeZone;
    use serde_json::json;

    fn noon() -> WallTime {
        chrono::Utc.with_ymd_and_hms(2026, 3, 8, 12, 0, 0).unwrap()
    }

    fn pod(metadata: Value, node: &str, phase: &str) -> Value {
        json!({"metadata": metadata, "spec": {"nodeName": node, "terminationGracePeriodSeconds": 30}, "status": {"phase": phase}})
    }

    /// Deletes a Pod at noon. Returns whether it stays, the time of day in its `deletionTimestamp`, and its grace
    /// period.
    fn deleted(pod: &Value, asked_s: Option<i64>) -> (bool, String, Value) {
        let pods = resources::find("", "v1", "pods").unwrap();
        let object = Object::new(pods, "ns/p".into(), 1, pod);
        let (stays, value) = match decide(pods, &object, Propagation::Background, asked_s, noon()) {
            Deletion::Marks(value) => (true, value),
            Deletion::Removes(value) => (false, value.unwrap_or_default()),
        };
        let metadata = &value["metadata"];
        let due = metadata["deletionTimestamp"].as_str().unwrap_or_default().get(11..19).unwrap_or_default();
        (stays, due.to_owned(), metadata["deletionGracePeriodSeconds"].clone())
    }

    #[test]
    fn only_a_scheduled_unfinished_pod_gets_a_grace_period() {
        for (node, phase, asked, expected) in [
            ("n", "Running", None, (true, "12:00:30", json!(30))),
            ("n", "Pending", Some(5), (true, "12:00:05", json!(5))),
            ("n", "Running", Some(-7), (true, "12:00:01", json!(1))),
            ("n", "Running", Some(0), (false, "12:00:00", json!(0))),
            ("", "Pending", Some(9), (false, "12:00:00", json!(0))),
            ("n", "Succeeded", None, (false, "12:00:00", json!(0))),
            ("n", "Failed", Some(9), (false, "12:00:00", json!(0))),
        ] {
            let actual = deleted(&pod(json!({"generation": 1}), node, phase), asked);
            assert_eq!((actual.0, actual.1.as_str(), actual.2), expected, "{node} {phase} {asked:?}");
        }
    }

    #[test]
    fn the_grace_period_only_shrinks_and_finalizers_keep_the_pod_after_it() {
        let terminating = |due: &str, grace: i64, finalizers: Value| {
            let at = format!("2026-03-08T{due}Z");
            pod(
                json!({"deletionTimestamp": at, "deletionGracePeriodSeconds": grace, "finalizers": finalizers}),
                "n",
                "Running",
            )
        };
        let none = || json!([]);
        for (pod, asked, expected) in [
            (terminating("12:00:20", 30, none()), None, (true, "12:00:20", json!(30))),
            (terminating("12:00:20", 30, none()), Some(40), (true, "12:00:20", json!(30))),
            (terminating("12:00:20", 30, none()), Some(15), (true, "12:00:05", json!(15))),
            (terminating("12:00:20", 30, none()), Some(5), (true, "12:00:00", json!(1))),
            (terminating("12:00:20", 30, none()), Some(0), (false, "12:00:00", json!(0))),
            (terminating("12:00:00", 0, none()), None, (false, "", Value::Null)),
            (terminating("12:00:20", 30, json!(["a/b"])), Some(0), (true, "12:00:00", json!(0))),
            (terminating("12:00:00", 0, json!(["a/b"])), Some(0), (true, "12:00:00", json!(0))),
        ] {
            let actual = deleted(&pod, asked);
            assert_eq!((actual.0, actual.1.as_str(), actual.2), expected, "{asked:?} {pod}");
        }
    }
}

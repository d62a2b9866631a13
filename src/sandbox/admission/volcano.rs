//! Admission of Volcano's CronJobs and Jobs: defaulting and validation by the CRD schemas, and a simulation of
//! Volcano's webhooks.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Causes, Invalid, Operation, at, child, items, items_mut, set_default, text, time_zone};
use crate::sandbox::resources::Resource;
use crate::schedule::{Schedule, Zone, quote};
use crate::schema::names;

/// The maximum length of a CronJob's name. Job names append `-` and the scheduled minute, and may have 63 characters.
const MAX_NAME: usize = 52;

/// Defaults (the schema's, and for new Jobs those of the mutating webhook), then validation by schema.
pub(super) fn default_and_validate(resource: &Resource, operation: Operation, object: &mut Value, causes: &mut Causes) {
    let schema = crate::schema::volcano::root(resource.plural);
    schema.default(object);
    if resource.plural == "jobs" && operation == Operation::Create {
        mutate_job(object);
    }
    schema.validate(object, "", causes);
}

/// The validating webhooks. They run after everything else and see only writes of the main resource.
pub(super) fn webhook(resource: &Resource, object: &Value, old: Option<&Value>) -> Result<(), Invalid> {
    let (name, why) = match (resource.plural, old) {
        ("cronjobs", _) => ("validatecronjob.volcano.sh", cronjob_denial(object)),
        (_, None) => ("validatejob.volcano.sh", job_denial(object)),
        (_, Some(old)) => ("validatejob.volcano.sh", job_update_denial(old, object)),
    };
    if why.is_empty() { Ok(()) } else { Err(Invalid::denied(name, &why)) }
}

/// Returns the webhook's reason for denying a CronJob, or an empty string. The spacing between the parts matches the
/// real webhook's.
fn cronjob_denial(object: &Value) -> String {
    let spec = at(object, &["spec"]);
    let mut about_spec = String::new();
    let schedule = text(spec, &["schedule"]);
    if schedule.is_empty() {
        about_spec += "schedule is required, but got empty";
    } else if schedule.contains("TZ") {
        about_spec += "schedule should not contain TZ or CRON_TZ, TZ should only be set in the timeZone field";
    } else if Schedule::parse(schedule).is_err() {
        about_spec += "schedule is not a valid cron expression";
    }
    if let Some(zone) = at(spec, &["timeZone"]).as_str() {
        about_spec += &zone_denial(zone);
    }
    let about_name = name_denial(text(object, &["metadata", "name"]));
    let parts: Vec<&str> = [about_spec.trim(), about_name.trim()].into_iter().filter(|part| !part.is_empty()).collect();
    parts.join("; ")
}

fn zone_denial(zone: &str) -> String {
    if zone.is_empty() {
        return " timeZone must be nil or non-empty string, got empty string".to_owned();
    }
    let mut why = " unknown timeZone".repeat(time_zone::bad_parts(zone));
    if zone.eq_ignore_ascii_case("Local") {
        why += " timeZone can't be Local, and must be defined in https://www.iana.org/time-zones";
    } else if Zone::load(zone, Zone::UTC).is_err() {
        why += " invalid timeZone";
    }
    why
}

fn name_denial(name: &str) -> String {
    if name.len() > MAX_NAME {
        return format!(
            "cronJob name must be no more than {MAX_NAME} characters to accommodate job name suffix (max 63 total)"
        );
    }
    let why = names::qualified_name(name);
    if why.is_empty() { String::new() } else { format!("invalid cronJob name {}: {}", quote(name), why.join(" ")) }
}

/// Sets the mutating webhook's defaults: `schedulerName`, each task's name and `replicas`, and `minAvailable`.
fn mutate_job(object: &mut Value) {
    let Some(spec) = child(object, "spec") else { return };
    set_default(spec, "schedulerName", "volcano");
    let mut total = 0;
    for (index, task) in items_mut(spec, "tasks").enumerate() {
        set_default(task, "name", format!("default{index}"));
        set_default(task, "replicas", 1);
        let replicas = at(task, &["replicas"]).clone();
        set_default(task, "minAvailable", replicas);
        total += at(task, &["minAvailable"]).as_i64().unwrap_or_default();
    }
    let min_available = spec.get_mut("minAvailable").and_then(|value| value.as_i64()).unwrap_or_default();
    if min_available == 0 && total > 0 {
        spec["minAvailable"] = total.into();
    }
}

/// Returns the webhook's reason for denying a new Job, or an empty string.
fn job_denial(object: &Value) -> String {
    let spec = at(object, &["spec"]);
    let tasks = tasks(spec);
    if tasks.is_empty() {
        return "No task specified in job spec".to_owned();
    }
    let mut why = String::new();
    let mut seen = BTreeSet::new();
    for name in tasks.iter().map(|task| text(task, &["name"])) {
        if !seen.insert(name) {
            why += &format!(" duplicated task name {name};");
        }
    }
    if count(spec, "minAvailable") > replicas(tasks) {
        why += " job 'minAvailable' should not be greater than total replicas in tasks;";
    }
    why.trim().to_owned()
}

/// Returns the webhook's first reason for denying an update of a Job, or an empty string.
fn job_update_denial(old: &Value, new: &Value) -> String {
    let (old, new) = (at(old, &["spec"]), at(new, &["spec"]));
    let short = tasks(new).iter().find(|task| count(task, "minAvailable") > count(task, "replicas"));
    if let Some(task) = short {
        return format!("'minAvailable' must be <= 'replicas' in task: {}", text(task, &["name"]));
    }
    let why = if count(new, "minAvailable") > replicas(tasks(new)) {
        "job 'minAvailable' must not be greater than total replicas"
    } else if tasks(new).len() != tasks(old).len() {
        "job updates may not add or remove tasks"
    } else if immutable_part(new) != immutable_part(old) {
        "job updates may not change fields other than `minAvailable`, `tasks[*].replicas under spec` and `PriorityClassName`"
    } else {
        ""
    };
    why.to_owned()
}

/// Returns a Job's spec without its mutable fields.
fn immutable_part(spec: &Value) -> Value {
    let mut spec = spec.clone();
    remove(&mut spec, &["minAvailable", "priorityClassName"]);
    for task in items_mut(&mut spec, "tasks") {
        remove(task, &["replicas", "minAvailable"]);
    }
    // Volcano's controller fills in the names of the PersistentVolumeClaims that it creates.
    for volume in items_mut(&mut spec, "volumes").filter(|volume| !at(volume, &["volumeClaim"]).is_null()) {
        remove(volume, &["volumeClaimName"]);
    }
    spec
}

fn remove(object: &mut Value, fields: &[&str]) {
    if let Some(object) = object.as_object_mut() {
        object.retain(|name, _| !fields.contains(&name.as_str()));
    }
}

fn tasks(spec: &Value) -> &[Value] {
    items(spec, "tasks")
}

fn replicas(tasks: &[Value]) -> i64 {
    tasks.iter().map(|task| count(task, "replicas")).sum()
}

/// Returns an integer field of a spec or task, or 0 if it is missing.
fn count(value: &Value, field: &str) -> i64 {
    at(value, &[field]).as_i64().unwrap_or_default()
}

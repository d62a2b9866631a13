//! Rules for what an API server rejects: the type, the name, and unknown, invalid or missing fields.

use serde_json::Value;

use super::finding::{Check, RENDER_FIRST};
use super::suggest::{AllowedFields, value_fix};
use super::{Finding, Rule, Severity};
use crate::api::{decode_cronjob_object, wire};
use crate::manifest::{Object, inspect_cronjob};
use crate::model::Flavor;
use crate::plan::CronJobObject;
use crate::schema::{Inspection, names, path};

const NEWER_JOB_FIELDS: [&str; 1] = ["spec.jobTemplate.spec.scheduling"];

pub(super) const JOB_SPEC: &str = "spec.jobTemplate.spec";
/// A Job's name is 11 characters longer, and may have 63.
const LONGEST_NAME: usize = 52;

/// The API that the author meant; `None` for a custom resource that is also called CronJob.
pub(super) fn check_type(check: &mut Check<'_>) -> Option<Flavor> {
    let api_version = check.object.api_version();
    let flavor = match api_version.split('/').next().unwrap_or_default() {
        group if group.contains("volcano") => Flavor::Volcano,
        group if !group.contains('.') || group.ends_with(".k8s.io") => Flavor::Kubernetes,
        _ => {
            let message = format!("{api_version} is not an API of Kubernetes or Volcano");
            check.report(Rule::NotChecked, "apiVersion", message, "write batch/v1, unless this is a custom resource");
            return None;
        }
    };
    for (field, expected) in [("apiVersion", wire(flavor).api_version), ("kind", "CronJob")] {
        let message = match check.get(field) {
            found if found == expected => continue,
            found if found == "batch/v1beta1" => "batch/v1beta1 was removed in Kubernetes 1.25".to_owned(),
            Value::Null => format!("{field} is missing"),
            found => format!("CronJobs are not served as {found}"),
        };
        check.report(Rule::ApiVersion, field, message, format!("write `{field}: {expected}`"));
    }
    Some(flavor)
}

/// Checks the fields that are set. Returns the CronJob without its invalid values, for the other rules.
pub(super) fn check_fields(check: &mut Check<'_>, flavor: Flavor, is_patch: bool) -> Option<CronJobObject> {
    let (mut value, mut found) = (check.object.applied(), Inspection::default());
    value["apiVersion"] = wire(flavor).api_version.into();
    value["kind"] = "CronJob".into();
    inspect_cronjob(flavor, &mut value, &mut found);
    // Patches have directives such as `$patch`.
    found.unknown.retain(|field| !(is_patch && field.contains('$')));
    report_unknown(check, flavor, &mut value, &found.unknown);
    if flavor == Flavor::Kubernetes {
        check_ranges(check, &value);
    }
    for (field, error) in &found.invalid {
        check.report(Rule::InvalidValue, field, error, value_fix(field, check.get(field), error));
    }
    // Jitter and calendars depend on the namespace.
    if let Some(Value::Object(metadata)) = value.get_mut("metadata") {
        metadata.insert("namespace".to_owned(), check.object.namespace().into());
    }
    let report = |error: crate::api::DecodeError| {
        check.report(Rule::InvalidValue, &error.field, "the controller cannot read this value", "correct or remove it");
    };
    decode_cronjob_object(&value.to_string()).map_err(report).ok()
}

fn report_unknown(check: &mut Check<'_>, flavor: Flavor, value: &mut Value, unknown: &[String]) {
    let mut allowed = None;
    for field in unknown {
        let fix = allowed.get_or_insert_with(|| AllowedFields::of(flavor, value)).fix(value, field);
        let finding = if flavor == Flavor::Kubernetes && NEWER_JOB_FIELDS.contains(&&**field) {
            let message = "an alpha field of Kubernetes 1.37, which only the built-in Job controller implements";
            let fix = "keep it if the cluster has it enabled; its Jobs are left to the built-in Job controller";
            Finding { severity: Severity::Warning, ..Finding::new(Rule::UnknownField, message, fix) }
        } else if check.object.source_of(field).is_none() {
            Finding::new(
                Rule::NotChecked,
                "the cluster has a field that this version does not know",
                "upgrade this program",
            )
        } else if check.object.is_exported() {
            let message = "unknown field, unless the object was exported from a newer cluster";
            Finding { severity: Severity::Warning, ..Finding::new(Rule::UnknownField, message, fix) }
        } else {
            Finding::new(Rule::UnknownField, "unknown field; the API server rejects or drops it", fix)
        };
        check.add(field, finding);
    }
}

/// The limits that the types of `batch/v1` do not express. `cronjob` lacks the values of a wrong type.
fn check_ranges(check: &mut Check<'_>, cronjob: &Value) {
    check_choice(check, "spec.concurrencyPolicy", &["Allow", "Forbid", "Replace"]);
    check_choice(check, &format!("{JOB_SPEC}.template.spec.restartPolicy"), &["Never", "OnFailure"]);
    // Each number directly in these two is a count or a duration.
    for parent in ["spec", JOB_SPEC] {
        for (name, value) in path::get(cronjob, parent).as_object().into_iter().flatten() {
            if value.as_i64().is_some_and(|number| number < 0) {
                let message = format!("the API server rejects the negative number {value}");
                check.report(Rule::InvalidValue, &format!("{parent}.{name}"), message, "write at least 0");
            }
        }
    }
}

pub(super) fn check_choice(check: &mut Check<'_>, field: &str, allowed: &[&str]) {
    if let Some(text) = check.text(field).filter(|text| !allowed.contains(text)) {
        let fix = format!("write one of {}", allowed.join(", "));
        check.report(Rule::InvalidValue, field, format!("the API server rejects the value {text:?}"), fix);
    }
}

pub(super) fn check_duplicates(check: &mut Check<'_>) {
    let fields = check.object.duplicate_fields();
    // A second `kind` is already reported as a missing document separator.
    if !fields.iter().any(|field| field == "kind") {
        for field in fields {
            check.report(
                Rule::DuplicateKey,
                &field,
                "the key is set more than once, and only this value is used",
                "remove or merge the others",
            );
        }
    }
}

pub(super) fn check_name(check: &mut Check<'_>) {
    const FIELD: &str = "metadata.name";
    let Some(name) = check.get(FIELD).as_str().filter(|name| !name.is_empty()) else { return };
    if !names::dns_subdomain(name).is_empty() {
        let fix = "use lowercase letters and digits, with `-` or `.` between them";
        check.report(Rule::InvalidName, FIELD, format!("{name:?} is not a DNS name"), fix);
    } else if name.len() > LONGEST_NAME {
        let message = format!("the name has {} characters, too many for the names of its Jobs", name.len());
        check.report(Rule::InvalidName, FIELD, message, format!("shorten it to {LONGEST_NAME} characters"));
    }
}

pub(super) fn pod_templates(check: &Check<'_>, flavor: Flavor) -> Vec<String> {
    let parents = match flavor {
        Flavor::Kubernetes => vec![JOB_SPEC.to_owned()],
        Flavor::Volcano => check.items(&format!("{JOB_SPEC}.tasks")),
    };
    parents.into_iter().map(|parent| parent + ".template").collect()
}

/// A Kustomize base may leave a field to one of `patches`.
pub(super) fn check_required(check: &mut Check<'_>, flavor: Flavor, patches: &[Object]) {
    let mut required = vec![("spec.schedule".to_owned(), "add a schedule such as \"15 3 * * *\"")];
    if check.object.name().is_none() {
        required.push(("metadata.name".to_owned(), "add a name"));
    }
    required.push(match flavor {
        Flavor::Kubernetes => (format!("{JOB_SPEC}.template.spec.restartPolicy"), "set it to Never or OnFailure"),
        Flavor::Volcano => (format!("{JOB_SPEC}.tasks"), "add a task with a Pod template"),
    });
    for template in pod_templates(check, flavor) {
        let containers = format!("{template}.spec.containers");
        for container in super::pod::containers(check, &format!("{template}.spec")) {
            required.push((format!("{container}.image"), "add an image"));
            let mounts = check.items(&format!("{container}.volumeMounts"));
            required.extend(mounts.iter().map(|mount| (format!("{mount}.mountPath"), "add a path")));
            let named = mounts.into_iter().chain(check.items(&format!("{container}.env"))).chain([container]);
            required.extend(named.map(|item| (item + ".name", "add a name")));
        }
        required.push((containers, "add a container"));
    }
    let is_empty = |value: &Value| value.is_null() || value == "" || value.as_array().is_some_and(Vec::is_empty);
    required.retain(|(field, _)| is_empty(check.get(field)));
    for (field, fix) in required {
        let sets_it =
            |patch: &&Object| patch.name() == check.object.name() && !is_empty(path::get(&patch.value, &field));
        match patches.iter().find(sets_it) {
            Some(patch) => {
                check.report(Rule::NotChecked, &field, format!("left to the patch {}", patch.source), RENDER_FIRST)
            }
            None => check.report(Rule::MissingField, &field, "the field is required", fix),
        }
    }
}

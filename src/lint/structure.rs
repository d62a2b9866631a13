//! Lint rules for what an API server rejects: a wrong `apiVersion` or `kind`, an invalid name, and unknown, invalid,
//! duplicate or missing fields.

use serde_json::Value;

use super::finding::{Check, RENDER_FIRST, quoted};
use super::suggest::{AllowedFields, value_fix};
use super::{LintFinding, LintRule, Severity};
use crate::api::{decode_cronjob_object, wire};
use crate::manifest::{ManifestObject, inspect_cronjob};
use crate::model::{Flavor, masked};
use crate::plan::CronJobObject;
use crate::schema::versions::NEWEST_VERSION;
use crate::schema::{Inspection, names, path};

/// A field of Jobs that our Job controller does not implement.
const SCHEDULING: &str = "spec.jobTemplate.spec.scheduling";

pub(super) const JOB_SPEC: &str = "spec.jobTemplate.spec";
/// The maximum length of a CronJob's name. The names of its Jobs are 11 characters longer, and are limited to 63.
const MAX_NAME_LENGTH: usize = 52;
/// How many unknown fields of one object get a specific fix. Finding one takes a pass over all its allowed fields.
const MAX_SUGGESTIONS: usize = 50;

/// Checks `apiVersion` and `kind`. Returns the API that the author meant, or `None` for an unrelated custom resource
/// that is also called CronJob.
pub(super) fn check_type(check: &mut Check<'_>) -> Option<Flavor> {
    let api_version = check.object.api_version();
    let flavor = match api_version.split('/').next().unwrap_or_default() {
        group if group.contains("volcano") => Flavor::Volcano,
        group if !group.contains('.') || group.ends_with(".k8s.io") => Flavor::Kubernetes,
        _ => {
            let message = format!("{api_version} is not an API of Kubernetes or Volcano");
            check.report(
                LintRule::NotChecked,
                "apiVersion",
                message,
                "write batch/v1, unless this is a custom resource",
            );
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
        check.report(LintRule::ApiVersion, field, message, format!("write `{field}: {expected}`"));
    }
    Some(flavor)
}

/// Checks the fields that are set. Returns the CronJob without its invalid values, for the other rules.
pub(super) fn check_fields(check: &mut Check<'_>, flavor: Flavor, is_patch: bool) -> Option<CronJobObject> {
    let (mut value, mut found) = (check.object.applied(), Inspection::default());
    value["apiVersion"] = wire(flavor).api_version.into();
    value["kind"] = "CronJob".into();
    inspect_cronjob(flavor, &mut value, &mut found);
    // A strategic merge patch may have directives such as `$patch`, which are not fields.
    found.unknown.retain(|field| !(is_patch && field.contains('$')));
    report_unknown(check, flavor, &mut value, &found.unknown);
    if flavor == Flavor::Kubernetes {
        check_ranges(check, &value);
        report_scheduling(check, &value);
    }
    for (field, error) in &found.invalid {
        check.report(LintRule::InvalidValue, field, masked(error), value_fix(field, check.get(field), error));
    }
    // Jitter and calendars depend on the namespace.
    if let Some(Value::Object(metadata)) = value.get_mut("metadata") {
        metadata.insert("namespace".to_owned(), check.object.namespace().into());
    }
    let report = |error: crate::api::DecodeError| {
        check.report(
            LintRule::InvalidValue,
            &error.field,
            "the controller cannot read this value",
            "correct or remove it",
        );
    };
    decode_cronjob_object(&value.to_string()).map_err(report).ok()
}

fn report_scheduling(check: &mut Check<'_>, cronjob: &Value) {
    if path::get(cronjob, SCHEDULING).is_null() {
        return;
    }
    let message =
        "a field that Kubernetes 1.38 has off by default, and that only the built-in Job controller implements";
    let fix = "keep it if the cluster has it enabled; its Jobs are left to the built-in Job controller";
    let finding = LintFinding::new(LintRule::UnknownField, message, fix);
    check.add(SCHEDULING, LintFinding { severity: Severity::Warning, ..finding });
}

/// Reports the `unknown` fields. They are errors, unless they may come from a newer Kubernetes release.
fn report_unknown(check: &mut Check<'_>, flavor: Flavor, value: &mut Value, unknown: &[String]) {
    let mut allowed = None;
    for (index, field) in unknown.iter().enumerate() {
        let fix = if index < MAX_SUGGESTIONS {
            allowed.get_or_insert_with(|| AllowedFields::of(flavor, value)).fix(value, field)
        } else {
            "rename, move or remove it".to_owned()
        };
        let finding = if check.object.source_of(field).is_none() {
            LintFinding::new(
                LintRule::NotChecked,
                "the cluster has a field that this version does not know",
                "upgrade this program",
            )
        } else if check.object.is_exported() {
            let message = "unknown field, unless the object was exported from a newer cluster";
            LintFinding { severity: Severity::Warning, ..LintFinding::new(LintRule::UnknownField, message, fix) }
        } else {
            let message = format!(
                "unknown field; API servers up to Kubernetes {NEWEST_VERSION} reject or drop it, and this version of lint knows no newer ones"
            );
            LintFinding::new(LintRule::UnknownField, message, fix)
        };
        check.add(field, finding);
    }
}

/// Checks the allowed values and ranges that the types of `batch/v1` do not express. Values of a wrong type have
/// already been removed from `cronjob`.
fn check_ranges(check: &mut Check<'_>, cronjob: &Value) {
    check_choice(check, "spec.concurrencyPolicy", &["Allow", "Forbid", "Replace"]);
    check_choice(check, &format!("{JOB_SPEC}.template.spec.restartPolicy"), &["Never", "OnFailure"]);
    // Every number that is a direct child of these two mappings is a count or a duration.
    for parent in ["spec", JOB_SPEC] {
        for (name, value) in path::get(cronjob, parent).as_object().into_iter().flatten() {
            if value.as_i64().is_some_and(|number| number < 0) {
                let message = format!("the API server rejects the negative number {value}");
                check.report(LintRule::InvalidValue, &format!("{parent}.{name}"), message, "write at least 0");
            }
        }
    }
}

/// Reports `field` if it is a string that is not among `allowed`.
pub(super) fn check_choice(check: &mut Check<'_>, field: &str, allowed: &[&str]) {
    if let Some(text) = check.text(field).filter(|text| !allowed.contains(text)) {
        let fix = format!("write one of {}", allowed.join(", "));
        check.report(LintRule::InvalidValue, field, format!("the API server rejects the value {}", quoted(text)), fix);
    }
}

pub(super) fn check_duplicates(check: &mut Check<'_>) {
    let fields = check.object.duplicate_fields();
    // A second `kind` is already reported as a missing document separator.
    if !fields.iter().any(|field| field == "kind") {
        for field in fields {
            check.report(
                LintRule::DuplicateKey,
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
        check.report(LintRule::InvalidName, FIELD, format!("{} is not a DNS name", quoted(name)), fix);
    } else if name.len() > MAX_NAME_LENGTH {
        let message = format!("the name has {} characters, too many for the names of its Jobs", name.len());
        check.report(LintRule::InvalidName, FIELD, message, format!("shorten it to {MAX_NAME_LENGTH} characters"));
    }
}

/// The paths of the Pod templates: one for `batch/v1`, and one for each task for Volcano.
pub(super) fn pod_templates(check: &Check<'_>, flavor: Flavor) -> Vec<String> {
    let parents = match flavor {
        Flavor::Kubernetes => vec![JOB_SPEC.to_owned()],
        Flavor::Volcano => check.items(&format!("{JOB_SPEC}.tasks")),
    };
    parents.into_iter().map(|parent| parent + ".template").collect()
}

/// Reports required fields that are missing or empty. A Kustomize base may leave a field to one of `patches`.
pub(super) fn check_required(check: &mut Check<'_>, flavor: Flavor, patches: &[&ManifestObject]) {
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
        let sets_field = |patch: &&&ManifestObject| !is_empty(path::get(&patch.value, &field));
        match patches.iter().find(sets_field) {
            Some(patch) => {
                check.report(LintRule::NotChecked, &field, format!("left to the patch {}", patch.source), RENDER_FIRST)
            }
            None => check.report(LintRule::MissingField, &field, "the field is required", fix),
        }
    }
}

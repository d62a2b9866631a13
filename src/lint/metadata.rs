//! Rules for this controller's annotations and labels.

use std::collections::BTreeSet;

use super::finding::{Check, IGNORE_ANNOTATION, annotation_field};
use super::pod::containers;
use super::structure::pod_templates;
use super::{Finding, Rule, Severity};
use crate::api::OUTPUT_POLICY;
use crate::manifest::has_placeholder;
use crate::model::{Adoption, DEADLINE_ANNOTATION, Flavor, KeepOutput, MANAGED_LABEL, METRICS_LABEL, OBSERVED_LABEL};
use crate::plan::{CronJobObject, PREFIX, Problem, ProblemKind, is_policy_key};

const LABELS: [&str; 3] = [MANAGED_LABEL, METRICS_LABEL, OBSERVED_LABEL];

fn entries<'a>(check: &Check<'a>, field: &str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    check.entries(field).filter_map(|(key, value)| Some((key, value.as_str()?)))
}

/// Reports what the controller's policy parser reports.
pub(super) fn check_annotations(check: &mut Check<'_>, cronjob: &CronJobObject, is_patch: bool) {
    let policy = cronjob.policy();
    let problems = policy.errors.iter().chain(&policy.warnings);
    // A patch may lack the setting that the annotation needs.
    let is_certain = |problem: &&Problem| !(is_patch && problem.kind == ProblemKind::Ineffective);
    for problem in problems.clone().filter(is_certain).filter(|problem| !LABELS.contains(&&*problem.key)) {
        check.add(&annotation_field(&problem.key), Finding::of(problem));
    }
    let reported: BTreeSet<_> = problems.map(|problem| &*problem.key).collect();
    for (key, _) in entries(check, "metadata.annotations").filter(|(key, _)| !reported.contains(key)) {
        if let Some(finding) = wrong_prefix(Rule::IgnoredAnnotation, key) {
            check.add(&annotation_field(key), finding);
        }
    }
}

fn wrong_prefix(rule: Rule, key: &str) -> Option<Finding> {
    let (prefix, name) = key.split_at(key.find('/')? + 1);
    let is_near = prefix != PREFIX && strsim::osa_distance(prefix, PREFIX) <= 4;
    is_near.then(|| Finding::new(rule, "the prefix is misspelled", format!("rename it to {PREFIX}{name}")))
}

pub(super) fn check_labels(check: &mut Check<'_>) {
    for (key, value) in entries(check, "metadata.labels") {
        let finding = if LABELS.contains(&key) {
            let invalid =
                || Finding::new(Rule::IgnoredLabel, format!("{value:?} has no effect"), "write \"true\" or \"false\"");
            value.parse::<bool>().is_err().then(invalid)
        } else if key.starts_with(PREFIX) {
            let unknown = || {
                Finding::new(
                    Rule::IgnoredLabel,
                    "unknown label",
                    format!("use {}, or make it an annotation", LABELS.join(" or ")),
                )
            };
            (!is_annotation(key)).then(unknown)
        } else {
            wrong_prefix(Rule::IgnoredLabel, key)
        };
        if let Some(finding) = finding {
            check.add(&format!("metadata.labels.{key}"), finding);
        }
    }
}

fn is_annotation(key: &str) -> bool {
    is_policy_key(key) || [IGNORE_ANNOTATION, DEADLINE_ANNOTATION].contains(&key)
}

pub(super) fn check_placement(check: &mut Check<'_>, flavor: Flavor) {
    let templates = pod_templates(check, flavor).into_iter().map(|template| template + ".metadata");
    for metadata in ["metadata", "spec.jobTemplate.metadata"].map(str::to_owned).into_iter().chain(templates) {
        for parent in ["annotations", "labels"].map(|name| format!("{metadata}.{name}")) {
            for (key, value) in entries(check, &parent).filter(|(key, _)| key.starts_with(PREFIX)) {
                let is_label = LABELS.contains(&key) || parent.ends_with("labels") && !is_annotation(key);
                let home = if is_label { "metadata.labels" } else { "metadata.annotations" };
                // Kustomize and many charts copy common metadata into the templates.
                if check.get(home)[key] != value {
                    let fix = format!("move it to the CronJob's {home}");
                    check.report(
                        Rule::MisplacedMetadata,
                        &format!("{parent}.{key}"),
                        "the controller does not read it here",
                        fix,
                    );
                }
            }
        }
    }
}

pub(super) fn check_adoption(check: &mut Check<'_>, cronjob: &CronJobObject) {
    let (label, deadline) = (&*format!("metadata.labels.{MANAGED_LABEL}"), "spec.startingDeadlineSeconds");
    match cronjob.adoption {
        _ if [label, deadline].iter().any(|field| check.get(field).as_str().is_some_and(has_placeholder)) => {}
        Adoption::Unmarked | Adoption::Marked => {}
        Adoption::LabelOnly => {
            let message = "without a deadline of 0, the built-in controller still starts the runs";
            let fix = format!("set {deadline} to 0, and put the real deadline in the annotation {DEADLINE_ANNOTATION}");
            check.add(label, Finding { severity: Severity::Warning, ..Finding::new(Rule::HalfAdopted, message, fix) });
        }
        Adoption::DeadlineOnly => {
            let message = "the built-in controller starts no run with a deadline of 0, and the CronJob is not adopted";
            let fix = format!("raise or remove the deadline, or add the label {MANAGED_LABEL}: \"true\"");
            check.report(Rule::HalfAdopted, deadline, message, fix);
        }
    }
}

/// Only the Jobs that this controller creates get the policy from the annotation.
pub(super) fn check_output(check: &mut Check<'_>, flavor: Flavor, cronjob: &CronJobObject) {
    if cronjob.policy().keep_output != KeepOutput::Yes || cronjob.adoption == Adoption::Marked {
        return;
    }
    let (field, value) = OUTPUT_POLICY;
    for template in pod_templates(check, flavor) {
        for container in containers(check, &format!("{template}.spec")) {
            if check.text(&format!("{container}.{field}")) != Some(value) {
                let message = "keep-output gets no log of this container unless the controller reads logs";
                let fix = format!("install it with the chart value readLogs=true, or add `{field}: {value}` here");
                check.report(Rule::OutputNotKept, &container, message, fix);
            }
        }
    }
}

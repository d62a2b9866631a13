//! Lint rules for the annotations and labels that this controller reads (`cronjob-controller.dev/*`).

use std::collections::BTreeSet;

use super::finding::{Check, IGNORE_ANNOTATION, annotation_field, quoted};
use super::pod::containers;
use super::structure::pod_templates;
use super::{LintFinding, LintRule, Severity};
use crate::api::OUTPUT_POLICY;
use crate::manifest::has_placeholder;
use crate::model::{Adoption, DEADLINE_ANNOTATION, Flavor, KeepOutput, MANAGED_LABEL, METRICS_LABEL, OBSERVED_LABEL};
use crate::plan::{CronJobObject, PREFIX, PolicyProblem, ProblemKind, is_meant_as_policy, is_policy_key};

/// The labels that this controller reads on a CronJob. Their values are `"true"` or `"false"`.
const LABELS: [&str; 3] = [MANAGED_LABEL, METRICS_LABEL, OBSERVED_LABEL];

/// The entries of the mapping `field` whose values are strings.
fn entries<'a>(check: &Check<'a>, field: &str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    check.entries(field).filter_map(|(key, value)| Some((key, value.as_str()?)))
}

/// Reports the problems that the controller's own parser finds in the annotations, and misspelled prefixes.
pub(super) fn check_annotations(check: &mut Check<'_>, cronjob: &CronJobObject, is_patch: bool) {
    let policy = cronjob.policy();
    let problems = policy.errors.iter().chain(&policy.warnings);
    // A patch may lack the setting that the annotation needs.
    let is_certain = |problem: &&PolicyProblem| !(is_patch && problem.kind == ProblemKind::Ineffective);
    for problem in problems.clone().filter(is_certain).filter(|problem| !LABELS.contains(&&*problem.key)) {
        let is_ignored = matches!(problem.kind, ProblemKind::Ignored | ProblemKind::Ineffective);
        let mut finding = LintFinding::of(problem);
        if is_ignored && is_meant_as_policy(&problem.key) {
            finding = finding.needing_adoption();
        }
        check.add(&annotation_field(&problem.key), finding);
    }
    let reported: BTreeSet<_> = problems.map(|problem| &*problem.key).collect();
    for (key, _) in entries(check, "metadata.annotations").filter(|(key, _)| !reported.contains(key)) {
        if let Some(finding) = wrong_prefix(LintRule::IgnoredAnnotation, key) {
            check.add(&annotation_field(key), finding);
        }
    }
}

/// Returns a finding if the prefix of `key` looks like a misspelling of this controller's prefix.
fn wrong_prefix(rule: LintRule, key: &str) -> Option<LintFinding> {
    let (prefix, name) = key.split_at(key.find('/')? + 1);
    let is_near = prefix != PREFIX && strsim::osa_distance(prefix, PREFIX) <= 4;
    if !is_near {
        return None;
    }
    let meant = format!("{PREFIX}{name}");
    let finding = LintFinding::new(rule, "the prefix is misspelled", format!("rename it to {meant}"));
    Some(if is_policy_key(&meant) { finding.needing_adoption() } else { finding })
}

/// Reports labels of this controller that are unknown, misspelled or have an invalid value.
pub(super) fn check_labels(check: &mut Check<'_>) {
    for (key, value) in entries(check, "metadata.labels") {
        let finding = if LABELS.contains(&key) {
            let invalid = || {
                LintFinding::new(
                    LintRule::IgnoredLabel,
                    format!("{} has no effect", quoted(value)),
                    "write \"true\" or \"false\"",
                )
            };
            value.parse::<bool>().is_err().then(invalid)
        } else if key.starts_with(PREFIX) {
            let unknown = || {
                LintFinding::new(
                    LintRule::IgnoredLabel,
                    "unknown label",
                    format!("use {}, or make it an annotation", LABELS.join(" or ")),
                )
            };
            (!is_annotation(key)).then(unknown)
        } else {
            wrong_prefix(LintRule::IgnoredLabel, key)
        };
        if let Some(finding) = finding {
            check.add(&format!("metadata.labels.{key}"), finding);
        }
    }
}

fn is_annotation(key: &str) -> bool {
    is_policy_key(key) || [IGNORE_ANNOTATION, DEADLINE_ANNOTATION].contains(&key)
}

/// Reports keys that are where the controller does not read them: in the Job or Pod template, or among the labels
/// instead of the annotations or vice versa.
pub(super) fn check_placement(check: &mut Check<'_>, flavor: Flavor) {
    let templates = pod_templates(check, flavor).into_iter().map(|template| template + ".metadata");
    for metadata in ["metadata", "spec.jobTemplate.metadata"].map(str::to_owned).into_iter().chain(templates) {
        for parent in ["annotations", "labels"].map(|name| format!("{metadata}.{name}")) {
            for (key, value) in entries(check, &parent).filter(|(key, _)| key.starts_with(PREFIX)) {
                let is_label = LABELS.contains(&key) || parent.ends_with("labels") && !is_annotation(key);
                let expected_parent = if is_label { "metadata.labels" } else { "metadata.annotations" };
                // A copy is no mistake, because Kustomize and many charts copy common metadata into the templates.
                if check.get(expected_parent)[key] != value {
                    let fix = format!("move it to the CronJob's {expected_parent}");
                    let finding =
                        LintFinding::new(LintRule::MisplacedMetadata, "the controller does not read it here", fix);
                    let finding = if is_policy_key(key) { finding.needing_adoption() } else { finding };
                    check.add(&format!("{parent}.{key}"), finding);
                }
            }
        }
    }
}

/// Reports a CronJob that has only one of the two settings that adoption needs: the managed label, and a
/// `startingDeadlineSeconds` of 0, which stops the built-in controller from starting runs.
pub(super) fn check_adoption(check: &mut Check<'_>, cronjob: &CronJobObject) {
    let (label, deadline) = (&*format!("metadata.labels.{MANAGED_LABEL}"), "spec.startingDeadlineSeconds");
    match cronjob.adoption {
        _ if [label, deadline].iter().any(|field| check.get(field).as_str().is_some_and(has_placeholder)) => {}
        Adoption::Unmarked | Adoption::Marked => {}
        Adoption::LabelOnly => {
            let message = "without a deadline of 0, the built-in controller still starts the runs";
            let fix = format!("set {deadline} to 0, and put the real deadline in the annotation {DEADLINE_ANNOTATION}");
            check.add(
                label,
                LintFinding { severity: Severity::Warning, ..LintFinding::new(LintRule::HalfAdopted, message, fix) },
            );
        }
        Adoption::DeadlineOnly => {
            let message = "the built-in controller starts no run with a deadline of 0, and the CronJob is not adopted";
            let fix = format!("raise or remove the deadline, or add the label {MANAGED_LABEL}: \"true\"");
            check.report(LintRule::HalfAdopted, deadline, message, fix);
        }
    }
}

/// Reports the containers for which `keep-output` may get no output. The controller sets `terminationMessagePolicy`
/// only in the Jobs that it creates, so a CronJob that is not adopted has to set it in its template.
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
                check.report(LintRule::OutputNotKept, &container, message, fix);
            }
        }
    }
}

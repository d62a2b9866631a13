//! The rules of the `lint` command, which finds mistakes in CronJobs. `docs/reference/lint.md` describes it for users.
//!
//! Begin with [`LintReport::of`]. It takes an [`Input`] (the objects from manifests or from a cluster) and
//! [`LintOptions`], and applies the rules to each object. A rule reports a [`LintFinding`] to the [`Check`] of that
//! object. [`LintRule`] lists all rules, and most submodules implement one group of them.
//!
//! Invariants
//! - There is no I/O: the same input and options give the same findings in the same order.
//! - An invalid field does not hide the findings in other fields.
//! - Messages are not escaped; the code that prints them does that.

mod calendars;
mod coordination;
mod crowding;
mod cycles;
mod expression;
mod finding;
mod metadata;
mod pod;
mod receivers;
mod resources;
mod rule;
mod runs;
mod structure;
mod suggest;

use std::collections::BTreeMap;

use serde::Serialize;

use self::calendars::Calendars;
pub(crate) use self::calendars::{Unavailable, calendar_of};
use self::crowding::ScheduledCronJob;
use self::finding::{Check, RENDER_FIRST};
pub(crate) use self::finding::{LintFinding, ObjectName};
pub(crate) use self::receivers::Receivers;
pub(crate) use self::rule::{LintRule, Severity};
use crate::manifest::{ManifestObject, ManifestProblem, ManifestProblemKind, Search};
use crate::model::{Flavor, ObjectKey, WallTime};
use crate::plan::{CronJobObject, Plan};
use crate::schedule::Zone;

pub(crate) struct LintOptions {
    /// The time from which the rules look at future runs.
    pub(crate) now: WallTime,
    /// The time zone for CronJobs without `spec.timeZone`.
    pub(crate) zone: Zone,
    /// The rules that `--ignore` disables for all objects.
    pub(crate) ignored: Vec<LintRule>,
    /// The minimum number of CronJobs that must start in one minute for the rule `crowded-minute`.
    pub(crate) crowd_size: usize,
    /// The notification receivers of the controller's configuration; `None` if that is unknown.
    pub(crate) receivers: Option<Receivers>,
}

/// The objects to check, and the errors that occurred while reading them.
#[derive(Default)]
pub(crate) struct Input {
    pub(crate) found: Search,
    /// The calendar ConfigMaps that could not be fetched from the cluster.
    pub(crate) unavailable_calendars: BTreeMap<ObjectKey, Unavailable>,
    /// The error messages of failed API requests for CronJobs.
    pub(crate) failures: Vec<String>,
}

/// The number of checked objects by kind, and of findings by severity.
#[derive(Default, Serialize)]
pub(crate) struct LintSummary {
    pub(crate) cronjobs: usize,
    pub(crate) patches: usize,
    pub(crate) calendars: usize,
    pub(crate) errors: usize,
    pub(crate) warnings: usize,
    pub(crate) notes: usize,
    /// Findings that `--ignore` or the annotation `lint-ignore` suppressed.
    pub(crate) ignored: usize,
}

/// The result of `lint`. Its serialized form is the output of `-o json`.
#[derive(Default, Serialize)]
pub(crate) struct LintReport {
    pub(crate) summary: LintSummary,
    pub(crate) findings: Vec<LintFinding>,
}

impl LintReport {
    /// Applies all rules to `input`.
    pub(crate) fn of(input: &Input, options: &LintOptions) -> Self {
        let (mut report, found) = (Self::default(), &input.found);
        let (mut calendars, mut scheduled) = (Calendars::new(input), Vec::new());
        for check in found.calendars.iter().map(|object| calendars.add(object, options)) {
            report.summary.calendars += 1;
            report.add(check.findings, &check.ignored, options);
        }
        let mut patches_by_name: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for mut check in found.patches.iter().map(Check::of) {
            patches_by_name.entry(check.object.name()).or_default().push(check.object);
            if let Some(flavor) = structure::check_type(&mut check) {
                report.summary.patches += 1;
                check_present_fields(&mut check, flavor, true, options);
            }
            report.add(check.findings, &check.ignored, options);
        }
        for mut check in found.cronjobs.iter().map(Check::of) {
            if let Some(flavor) = structure::check_type(&mut check) {
                report.summary.cronjobs += 1;
                let patches = patches_by_name.get(&check.object.name()).map_or(&[][..], Vec::as_slice);
                let cronjob = check_cronjob(&mut check, flavor, patches, &calendars, options);
                scheduled.extend(cronjob.filter(|_| !check.ignored.contains(&LintRule::CrowdedMinute)));
            }
            report.add(check.findings, &check.ignored, options);
        }
        for check in coordination::check(&found.cronjobs) {
            report.add(check.findings, &check.ignored, options);
        }
        report.add(crowding::check(scheduled, options), &[], options);
        report.add(input_findings(input), &[], options);
        if report.summary.cronjobs + report.summary.patches + report.summary.errors == 0 {
            let fix = "check the paths, the namespace or the selector, or pass `--ignore no-cronjobs`";
            report.add(vec![LintFinding::new(LintRule::NoCronJobs, "found no CronJob to check", fix)], &[], options);
        }
        report.findings.sort();
        report
    }

    /// Whether all input could be read.
    pub(crate) fn is_complete(&self) -> bool {
        self.findings.iter().all(|finding| finding.id != LintRule::Unreadable)
    }

    /// Adds and counts `findings`, except those of the rules that the object (`ignored`) or the options disable.
    fn add(&mut self, findings: Vec<LintFinding>, ignored: &[LintRule], options: &LintOptions) {
        for finding in findings {
            if ignored.contains(&finding.id) || options.ignored.contains(&finding.id) {
                self.summary.ignored += 1;
                continue;
            }
            match finding.severity {
                Severity::Error => self.summary.errors += 1,
                Severity::Warning => self.summary.warnings += 1,
                Severity::Note => self.summary.notes += 1,
            }
            self.findings.push(finding);
        }
    }
}

/// Applies the rules that look only at fields that are set, and so also suit a Kustomize patch. Returns the decoded
/// CronJob, if it can be decoded.
fn check_present_fields(
    check: &mut Check<'_>,
    flavor: Flavor,
    is_patch: bool,
    options: &LintOptions,
) -> Option<CronJobObject> {
    structure::check_duplicates(check);
    metadata::check_labels(check);
    metadata::check_placement(check, flavor);
    pod::check_fields(check, flavor);
    let cronjob = structure::check_fields(check, flavor, is_patch)?;
    metadata::check_annotations(check, &cronjob, is_patch);
    if let Some(receivers) = &options.receivers {
        receivers.check(check, &cronjob);
    }
    expression::check(check, &cronjob);
    runs::check_deadline(check, &cronjob);
    Some(cronjob)
}

/// Applies the rules for one complete CronJob. Returns its schedule, if valid, for the rule `crowded-minute`. `patches`
/// are those with its name.
fn check_cronjob<'a>(
    check: &mut Check<'a>,
    flavor: Flavor,
    patches: &[&ManifestObject],
    calendars: &Calendars<'_>,
    options: &LintOptions,
) -> Option<ScheduledCronJob<'a>> {
    structure::check_name(check);
    structure::check_required(check, flavor, patches);
    pod::check_mounts(check, flavor, patches);
    let cronjob = check_present_fields(check, flavor, false, options)?;
    metadata::check_adoption(check, &cronjob);
    metadata::check_output(check, flavor, &cronjob);
    runs::check_time_limit(check, flavor, &cronjob);
    if flavor == Flavor::Volcano {
        runs::check_restart_policies(check, patches);
    }
    let calendar = calendars.resolve(check, &cronjob);
    let plan = Plan::of(cronjob.into(), calendar, options.zone, options.now);
    let pending_runs = plan.pending_runs().ok()?.clone();
    runs::check_times(check, &plan, &pending_runs, options);
    Some(ScheduledCronJob { object: check.object, plan, pending_runs })
}

/// The findings for files, documents and API requests that yielded no object to check.
fn input_findings(input: &Input) -> Vec<LintFinding> {
    let finding_for = |problem: &ManifestProblem, rule, fallback| {
        LintFinding::new(rule, problem.cause.to_string(), problem.cause.fix().unwrap_or(fallback))
            .at(Some(&problem.source))
    };
    let errors = input.found.errors.iter().map(|problem| match problem.cause {
        ManifestProblemKind::Unreadable(_) => {
            finding_for(problem, LintRule::Unreadable, "check the path, its permissions and its encoding")
        }
        ManifestProblemKind::DuplicateKey(_) => {
            finding_for(problem, LintRule::InvalidYaml, "put a line with `---` between the objects")
        }
        _ => finding_for(
            problem,
            LintRule::InvalidYaml,
            "check the indentation and the quotes in this line and those above",
        ),
    });
    let skipped = input.found.skipped.iter().map(|problem| match problem.cause {
        ManifestProblemKind::Unreadable(_) | ManifestProblemKind::Syntax { .. } => {
            finding_for(problem, LintRule::NotChecked, "repair the file if it is a manifest")
        }
        _ => finding_for(problem, LintRule::NotChecked, RENDER_FIRST),
    });
    let fix = "check the kubeconfig and your permission to list CronJobs, or narrow the check with -n or --api";
    errors
        .chain(skipped)
        .chain(input.failures.iter().map(|error| LintFinding::new(LintRule::Unreadable, error, fix)))
        .collect()
}

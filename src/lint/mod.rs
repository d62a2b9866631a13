//! Finds mistakes in CronJobs (`docs/guides/lint.md`).
//!
//! Invariants
//! - No I/O: the same input and options give the same findings in the same order.
//! - An invalid field does not hide the findings in other fields.
//! - Messages are not escaped; the code that prints them does that.

mod calendars;
mod coordination;
mod crowding;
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
use self::crowding::Scheduled;
use self::finding::{Check, RENDER_FIRST};
pub(crate) use self::finding::{Finding, ObjectName};
pub(crate) use self::receivers::Receivers;
pub(crate) use self::rule::{Rule, Severity};
use crate::manifest::{Cause, Object, Problem, Search};
use crate::model::{Flavor, ObjectKey, WallTime};
use crate::plan::{CronJobObject, Plan};
use crate::schedule::Zone;

pub(crate) struct Options {
    /// Rules look ahead from this time.
    pub(crate) now: WallTime,
    /// For CronJobs without `spec.timeZone`.
    pub(crate) zone: Zone,
    pub(crate) ignored: Vec<Rule>,
    /// The fewest starts in a crowded minute.
    pub(crate) crowd_size: usize,
    /// `None` if the configuration is unknown.
    pub(crate) receivers: Option<Receivers>,
}

#[derive(Default)]
pub(crate) struct Input {
    pub(crate) found: Search,
    pub(crate) unavailable_calendars: BTreeMap<ObjectKey, Unavailable>,
    /// The errors of failed requests for CronJobs.
    pub(crate) failures: Vec<String>,
}

#[derive(Default, Serialize)]
pub(crate) struct Summary {
    pub(crate) cronjobs: usize,
    pub(crate) patches: usize,
    pub(crate) calendars: usize,
    pub(crate) errors: usize,
    pub(crate) warnings: usize,
    pub(crate) notes: usize,
    pub(crate) ignored: usize,
}

#[derive(Default, Serialize)]
pub(crate) struct Report {
    pub(crate) summary: Summary,
    pub(crate) findings: Vec<Finding>,
}

impl Report {
    pub(crate) fn of(input: &Input, options: &Options) -> Self {
        let (mut report, found) = (Self::default(), &input.found);
        let (mut calendars, mut scheduled) = (Calendars::new(input), Vec::new());
        for check in found.calendars.iter().map(|object| calendars.add(object, options)) {
            report.summary.calendars += 1;
            report.add(check.findings, &check.ignored, options);
        }
        for mut check in found.patches.iter().map(Check::of) {
            if let Some(flavor) = structure::check_type(&mut check) {
                report.summary.patches += 1;
                check_present_fields(&mut check, flavor, true, options);
            }
            report.add(check.findings, &check.ignored, options);
        }
        for mut check in found.cronjobs.iter().map(Check::of) {
            if let Some(flavor) = structure::check_type(&mut check) {
                report.summary.cronjobs += 1;
                let cronjob = check_cronjob(&mut check, flavor, &found.patches, &calendars, options);
                scheduled.extend(cronjob.filter(|_| !check.ignored.contains(&Rule::CrowdedMinute)));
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
            report.add(vec![Finding::new(Rule::NoCronJobs, "found no CronJob to check", fix)], &[], options);
        }
        report.findings.sort();
        report
    }

    /// Whether all input could be read.
    pub(crate) fn is_complete(&self) -> bool {
        self.findings.iter().all(|finding| finding.id != Rule::Unreadable)
    }

    fn add(&mut self, findings: Vec<Finding>, ignored: &[Rule], options: &Options) {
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

/// The rules that also apply to a part of a CronJob.
fn check_present_fields(
    check: &mut Check<'_>,
    flavor: Flavor,
    is_patch: bool,
    options: &Options,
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

fn check_cronjob<'a>(
    check: &mut Check<'a>,
    flavor: Flavor,
    patches: &[Object],
    calendars: &Calendars<'_>,
    options: &Options,
) -> Option<Scheduled<'a>> {
    structure::check_name(check);
    structure::check_required(check, flavor, patches);
    pod::check_mounts(check, flavor, patches);
    let cronjob = check_present_fields(check, flavor, false, options)?;
    metadata::check_adoption(check, &cronjob);
    metadata::check_output(check, flavor, &cronjob);
    runs::check_time_limit(check, flavor, &cronjob);
    let calendar = calendars.resolve(check, &cronjob);
    let plan = Plan::of(cronjob.into(), calendar, options.zone, options.now);
    let agenda = plan.timetable().ok()?.clone();
    runs::check_times(check, &plan, &agenda, options);
    Some(Scheduled { object: check.object, plan, agenda })
}

/// The findings for input that yielded no object.
fn input_findings(input: &Input) -> Vec<Finding> {
    let at = |problem: &Problem, rule, fallback| {
        Finding::new(rule, problem.cause.to_string(), problem.cause.fix().unwrap_or(fallback)).at(Some(&problem.source))
    };
    let errors = input.found.errors.iter().map(|problem| match problem.cause {
        Cause::Unreadable(_) => at(problem, Rule::Unreadable, "check the path, its permissions and its encoding"),
        Cause::DuplicateKey(_) => at(problem, Rule::InvalidYaml, "put a line with `---` between the objects"),
        _ => at(problem, Rule::InvalidYaml, "check the indentation and the quotes in this line and those above"),
    });
    let skipped = input.found.skipped.iter().map(|problem| match problem.cause {
        Cause::Unreadable(_) | Cause::Syntax { .. } => {
            at(problem, Rule::NotChecked, "repair the file if it is a manifest")
        }
        _ => at(problem, Rule::NotChecked, RENDER_FIRST),
    });
    let fix = "check the kubeconfig and your permission to list CronJobs, or narrow the check with -n or --api";
    errors.chain(skipped).chain(input.failures.iter().map(|error| Finding::new(Rule::Unreadable, error, fix))).collect()
}

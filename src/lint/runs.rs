//! Lint rules for runs that would be lost, repeated or blocked: by policy annotations, daylight saving time, a short
//! starting deadline or a stuck Job.

use std::sync::Arc;

use chrono::TimeDelta;

use super::expression::{schedule_field, split_zone};
use super::finding::{Check, annotation_field};
use super::structure::{JOB_SPEC, pod_templates};
use super::{LintFinding, LintOptions, LintRule};
use crate::manifest::ManifestObject;
use crate::model::{Adoption, DEADLINE_ANNOTATION, Flavor, Policy, WallTime};
use crate::plan::{CronJobObject, Dst, NEEDS_ADOPTION, PREFIX, PendingRuns, Plan};
use crate::schedule::{Zone, clock_change};
use crate::schema::path;

const SECOND: TimeDelta = TimeDelta::seconds(1);
const HOUR: TimeDelta = TimeDelta::hours(1);
/// How far ahead clock changes are examined. A change on a given Sunday of a month recurs within 53 weeks.
const YEAR: TimeDelta = TimeDelta::weeks(53);
const MIN_SAFE_DEADLINE_S: i64 = 10;

/// Reports a CronJob that has no future run, and runs that a clock change skips or repeats.
pub(super) fn check_times(check: &mut Check<'_>, plan: &Plan, pending_runs: &PendingRuns, options: &LintOptions) {
    let cronjob = plan.cronjob();
    let (now, field) = (options.now, schedule_field(cronjob));
    let is_possible = cronjob.policy().schedules.is_some() || pending_runs.times().next(now, options.zone).is_some();
    if is_possible && !cronjob.spec.suspend && pending_runs.runs_after(now).next().is_none() {
        let message = format!("the policies allow no run after {}", now.format("%Y-%m-%d %H:%M UTC"));
        check.report(
            LintRule::NoFutureRuns,
            &field,
            message,
            "change not-after, exclude, calendar or schedules, or delete the CronJob",
        );
    }
    if pending_runs.times().pauses_in_repeated_hour() {
        let message = "no run starts during the hour that repeats when the clocks go back";
        let finding = LintFinding::new(LintRule::DstPause, message, "write auto").needing_adoption();
        check.add(&annotation_field(&format!("{PREFIX}dst")), finding);
    }
    if cronjob.policy().dst != Dst::Upstream || pending_runs.times().interval_s().is_some() {
        return;
    }
    let (zone, mut reported) = (pending_runs.zone(), Vec::new());
    for change in clock_change::between(zone, now, now + YEAR) {
        // Evaluate the schedule with the smaller of the two UTC offsets, as if the clocks did not change. The period
        // right after the change then has the local times that are skipped or repeated.
        let fixed = Zone::fixed(zone.offset_s(change.at - SECOND).min(zone.offset_s(change.at)));
        let unchanged = Plan::of(without_zone(cronjob).into(), plan.calendar().cloned(), fixed, now);
        let Ok(unchanged) = unchanged.pending_runs() else { return };
        let is_scheduled = |at: WallTime| unchanged.times().next(at - SECOND, fixed) == Some(at);
        let mut affected = unchanged.runs_between(change.at - SECOND, change.at + change.length() - SECOND);
        // A schedule that also fires an hour before and after keeps its interval, so it is not reported.
        let Some(at) = affected.find(|at| !is_scheduled(*at - HOUR) || !is_scheduled(*at + HOUR)) else { continue };
        let (rule, effect) = if change.goes_forward() {
            (LintRule::DstGap, "is skipped")
        } else {
            (LintRule::DstRepeat, "starts twice")
        };
        if !reported.contains(&rule) {
            reported.push(rule);
            let time = at.with_timezone(&clock_change::offset(fixed, at)).format("%H:%M");
            let message = format!("the run at {time} {effect} in {} ({change})", zone.name());
            let fix = format!("choose another hour, or set the annotation {PREFIX}dst: auto");
            check.add(&field, LintFinding::new(rule, message, fix).needing_adoption());
        }
    }
}

/// A copy of `cronjob` without `spec.timeZone` or a `TZ=` prefix, so that the zone given to `Plan::of` applies.
fn without_zone(cronjob: &CronJobObject) -> CronJobObject {
    let mut copy = cronjob.clone();
    let spec = &mut Arc::make_mut(&mut copy.cronjob).spec;
    spec.time_zone = None;
    if let Some((_, rest)) = split_zone(&cronjob.spec.schedule) {
        spec.schedule = rest.into();
    }
    copy
}

/// Reports a starting deadline so short that a brief delay of the controller loses a run.
pub(super) fn check_deadline(check: &mut Check<'_>, cronjob: &CronJobObject) {
    let Some(seconds @ 0..MIN_SAFE_DEADLINE_S) = cronjob.spec.starting_deadline_s else { return };
    let field = match cronjob.policy().starting_deadline_s {
        Some(_) => annotation_field(DEADLINE_ANNOTATION),
        None if cronjob.adoption == Adoption::DeadlineOnly => return,
        None => "spec.startingDeadlineSeconds".to_owned(),
    };
    let message = format!("a run is lost whenever the controller is over {seconds} s late, as in a failover");
    check.report(LintRule::ShortDeadline, &field, message, "allow 60 seconds or more");
}

/// Reports a Volcano CronJob none of whose Pods can succeed. One of `patches` may replace the tasks of a Kustomize base.
pub(super) fn check_restart_policies(check: &mut Check<'_>, patches: &[&ManifestObject]) {
    let tasks = format!("{JOB_SPEC}.tasks");
    let replaces_tasks = |patch: &&ManifestObject| !path::get(&patch.value, &tasks).is_null();
    if patches.iter().any(replaces_tasks) {
        return;
    }
    let templates = pod_templates(check, Flavor::Volcano);
    let fields: Vec<String> = templates.iter().map(|template| format!("{template}.spec.restartPolicy")).collect();
    let always_restarts = |field: &String| {
        let policy = check.get(field);
        policy.is_null() || policy == "" || policy == "Always"
    };
    if let Some(first) = fields.first()
        && fields.iter().all(always_restarts)
    {
        let message = "every task has restartPolicy Always, which is also the default, so no Pod can succeed";
        check.report(LintRule::NeverSucceeds, first, message, "set it to Never or OnFailure in the tasks that end");
    }
}

/// Reports a CronJob with `concurrencyPolicy: Forbid` or a pool whose Jobs have no time limit, because one stuck Job
/// would block other runs.
pub(super) fn check_time_limit(check: &mut Check<'_>, flavor: Flavor, cronjob: &CronJobObject) {
    let forbids = cronjob.spec.policy == Policy::Forbid;
    if !forbids && cronjob.pool().is_none() {
        return;
    }
    let is_set = |field: String| !check.get(&field).is_null();
    let has_timeout =
        |parent: &str| check.items(&format!("{parent}.policies")).into_iter().any(|policy| is_set(policy + ".timeout"));
    let limits_pod = |template: &String| {
        is_set(format!("{template}.spec.activeDeadlineSeconds")) || has_timeout(template.trim_end_matches(".template"))
    };
    if is_set(format!("{JOB_SPEC}.activeDeadlineSeconds"))
        || is_set(annotation_field(&format!("{PREFIX}max-duration")))
        || has_timeout(JOB_SPEC)
        || pod_templates(check, flavor).iter().all(limits_pod)
    {
        return;
    }
    let fix = match flavor {
        Flavor::Kubernetes => format!("set {JOB_SPEC}.activeDeadlineSeconds"),
        Flavor::Volcano => {
            format!(
                "set activeDeadlineSeconds in each Pod template, or the annotation {PREFIX}max-duration; {NEEDS_ADOPTION}"
            )
        }
    };
    if let Some(pool) = cronjob.pool() {
        let message = format!("without a time limit, one stuck Job keeps a slot of pool {} for ever", pool.name);
        check.report(LintRule::PoolWithoutLimit, &annotation_field(&format!("{PREFIX}pool")), message, &fix);
    }
    if forbids {
        let message = "with Forbid and no time limit, one stuck Job blocks all later runs";
        check.report(LintRule::ForbidWithoutLimit, "spec.concurrencyPolicy", message, fix);
    }
}

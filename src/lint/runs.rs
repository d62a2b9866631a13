//! Rules for runs that would be lost, repeated or blocked.

use std::sync::Arc;

use chrono::TimeDelta;

use super::expression::{schedule_field, split_zone};
use super::finding::{Check, annotation_field};
use super::structure::{JOB_SPEC, pod_templates};
use super::{Options, Rule};
use crate::model::{Adoption, DEADLINE_ANNOTATION, Flavor, Policy, WallTime};
use crate::plan::{Agenda, CronJobObject, Dst, PREFIX, Plan};
use crate::schedule::{Zone, clock_change};

const SECOND: TimeDelta = TimeDelta::seconds(1);
const HOUR: TimeDelta = TimeDelta::hours(1);
/// 53 weeks: a change on a given Sunday of a month recurs within this time.
const YEAR: TimeDelta = TimeDelta::weeks(53);
const SHORTEST_DEADLINE_S: i64 = 10;

pub(super) fn check_times(check: &mut Check<'_>, plan: &Plan, agenda: &Agenda, options: &Options) {
    let cronjob = plan.cronjob();
    let (now, field) = (options.now, schedule_field(cronjob));
    let is_possible = cronjob.policy().schedules.is_some() || agenda.times().next(now, options.zone).is_some();
    if is_possible && !cronjob.spec.suspend && agenda.runs_after(now).next().is_none() {
        let message = format!("the policies allow no run after {}", now.format("%Y-%m-%d %H:%M UTC"));
        check.report(
            Rule::NoFutureRuns,
            &field,
            message,
            "change not-after, exclude, calendar or schedules, or delete the CronJob",
        );
    }
    if agenda.times().pauses_in_repeated_hour() {
        let message = "no run starts during the hour that repeats when the clocks go back";
        check.report(Rule::DstPause, &annotation_field(&format!("{PREFIX}dst")), message, "write auto");
    }
    if cronjob.policy().dst != Dst::Upstream || agenda.times().interval_s().is_some() {
        return;
    }
    let (zone, mut reported) = (agenda.zone(), Vec::new());
    for change in clock_change::between(zone, now, now + YEAR) {
        // With the smaller offset, the period after the change shows the local times that are skipped or repeated.
        let fixed = Zone::fixed(zone.offset_s(change.at - SECOND).min(zone.offset_s(change.at)));
        let unchanged = Plan::of(without_zone(cronjob).into(), plan.calendar().cloned(), fixed, now);
        let Ok(unchanged) = unchanged.timetable() else { return };
        let is_scheduled = |at: WallTime| unchanged.times().next(at - SECOND, fixed) == Some(at);
        let mut affected = unchanged.runs_between(change.at - SECOND, change.at + change.length() - SECOND);
        // An hourly schedule keeps its interval.
        let Some(at) = affected.find(|at| !is_scheduled(*at - HOUR) || !is_scheduled(*at + HOUR)) else { continue };
        let (rule, effect) =
            if change.goes_forward() { (Rule::DstGap, "is skipped") } else { (Rule::DstRepeat, "starts twice") };
        if !reported.contains(&rule) {
            reported.push(rule);
            let time = at.with_timezone(&clock_change::offset(fixed, at)).format("%H:%M");
            let message = format!("the run at {time} {effect} in {} ({change})", zone.name());
            check.report(
                rule,
                &field,
                message,
                format!("choose another hour, or set the annotation {PREFIX}dst: auto"),
            );
        }
    }
}

fn without_zone(cronjob: &CronJobObject) -> CronJobObject {
    let mut copy = cronjob.clone();
    let spec = &mut Arc::make_mut(&mut copy.cronjob).spec;
    spec.time_zone = None;
    if let Some((_, rest)) = split_zone(&cronjob.spec.schedule) {
        spec.schedule = rest.into();
    }
    copy
}

pub(super) fn check_deadline(check: &mut Check<'_>, cronjob: &CronJobObject) {
    let Some(seconds @ 0..SHORTEST_DEADLINE_S) = cronjob.spec.starting_deadline_s else { return };
    let field = match cronjob.policy().starting_deadline_s {
        Some(_) => annotation_field(DEADLINE_ANNOTATION),
        None if cronjob.adoption == Adoption::DeadlineOnly => return,
        None => "spec.startingDeadlineSeconds".to_owned(),
    };
    let message = format!("a run is lost whenever the controller is over {seconds} s late, as in a failover");
    check.report(Rule::ShortDeadline, &field, message, "allow 60 seconds or more");
}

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
            format!("set the annotation {PREFIX}max-duration, or activeDeadlineSeconds in each Pod template")
        }
    };
    if let Some(pool) = cronjob.pool() {
        let message = format!("without a time limit, one stuck Job keeps a slot of pool {} for ever", pool.name);
        check.report(Rule::PoolWithoutLimit, &annotation_field(&format!("{PREFIX}pool")), message, &fix);
    }
    if forbids {
        let message = "with Forbid and no time limit, one stuck Job blocks all later runs";
        check.report(Rule::ForbidWithoutLimit, "spec.concurrencyPolicy", message, fix);
    }
}

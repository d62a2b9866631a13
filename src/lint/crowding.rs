//! The rule `crowded-minute`: finds the minutes in which many CronJobs start at once.
//!
//! It counts the starts in each minute of the next month, and reports the minutes that reach `LintOptions::crowd_size`
//! and are also much busier than the hour around them.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use chrono::TimeDelta;

use super::expression::schedule_field;
use super::{LintFinding, LintOptions, LintRule, ObjectName};
use crate::manifest::ManifestObject;
use crate::model::{WallTime, unix_minutes};
use crate::plan::{self, PREFIX, PendingRuns, Plan, RunHold};

/// How many minutes are examined. It is a month, so that monthly schedules count on whichever day the check runs.
const HORIZON_MINUTES: usize = 31 * 24 * 60;
/// A minute is compared with this many minutes before and after it.
const NEIGHBOR_MINUTES: usize = 30;
/// A crowded minute has at least this many times the average number of starts around it.
const PEAK_FACTOR: usize = 3;
const MAX_FINDINGS: usize = 5;
const MINUTE: TimeDelta = TimeDelta::minutes(1);

/// A CronJob with a valid schedule.
pub(super) struct ScheduledCronJob<'a> {
    pub(super) object: &'a ManifestObject,
    pub(super) plan: Plan,
    pub(super) pending_runs: PendingRuns,
}

impl ScheduledCronJob<'_> {
    /// Whether the CronJob starts runs, at times that its author can move to other minutes. That excludes a schedule
    /// that fires every minute, and `@every`, whose times depend on when the CronJob is created.
    fn is_movable(&self, options: &LintOptions) -> bool {
        let times = self.pending_runs.times();
        let first: Vec<WallTime> = times.after(options.now, options.zone).take(3).collect();
        let is_every_minute = matches!(first[..], [first, _, third] if third - first == MINUTE * 2);
        matches!(self.plan.hold(), None | Some(RunHold::Failures)) && !is_every_minute && times.interval_s().is_none()
    }

    /// Returns a bound such that the runs scheduled after it start at `time` or later. A run can start later than its
    /// scheduled time because of jitter.
    fn started_before(&self, time: WallTime) -> WallTime {
        self.pending_runs.scheduled_by(time - TimeDelta::milliseconds(1))
    }

    fn starts_in(&self, minute: WallTime) -> bool {
        let next = self.pending_runs.runs_between(self.started_before(minute), minute + MINUTE).next();
        next.is_some_and(|at| self.pending_runs.start_time(at) < minute + MINUTE)
    }
}

/// Reports the busiest minutes. Each CronJob is in at most one finding, so a peak that recurs every hour is reported
/// once.
pub(super) fn check(mut remaining: Vec<ScheduledCronJob<'_>>, options: &LintOptions) -> Vec<LintFinding> {
    // A repository may have a copy of a CronJob for each cluster.
    let mut seen = BTreeSet::new();
    remaining.retain(|cronjob| cronjob.is_movable(options) && seen.insert(ObjectName::of(cronjob.object)));
    // Index 0 lies `NEIGHBOR_MINUTES` before the next minute, so that every examined minute has all its neighbors.
    let time_of = |index: usize| {
        WallTime::UNIX_EPOCH
            + TimeDelta::minutes(unix_minutes(options.now) + 1 + index as i64 - NEIGHBOR_MINUTES as i64)
    };
    let starts = starts_per_minute(&remaining, time_of(0));
    let is_peak = |index: &usize| {
        let around = &starts[index - NEIGHBOR_MINUTES..index + NEIGHBOR_MINUTES];
        starts[*index] >= options.crowd_size
            && starts[*index] * around.len() >= PEAK_FACTOR * around.iter().sum::<usize>()
    };
    let peaks: Vec<usize> = (NEIGHBOR_MINUTES..NEIGHBOR_MINUTES + HORIZON_MINUTES).filter(is_peak).collect();
    let (mut unreported, mut findings) = (starts.clone(), Vec::new());
    for _ in 0..MAX_FINDINGS {
        let busiest = peaks.iter().copied().min_by_key(|index| Reverse(unreported[*index]));
        let Some(index) = busiest.filter(|index| unreported[*index] >= options.crowd_size) else { break };
        let crowd: Vec<_> = remaining.extract_if(.., |cronjob| cronjob.starts_in(time_of(index))).collect();
        for (count, reported) in unreported.iter_mut().zip(starts_per_minute(&crowd, time_of(0))) {
            *count = count.saturating_sub(reported);
        }
        findings.extend(finding(&crowd, starts[index], time_of(index)));
    }
    findings
}

fn starts_per_minute(cronjobs: &[ScheduledCronJob<'_>], from: WallTime) -> Vec<usize> {
    let schedules = cronjobs.iter().map(|cronjob| (&cronjob.pending_runs, cronjob.started_before(from)));
    plan::starts_per_minute(schedules, from, HORIZON_MINUTES + 2 * NEIGHBOR_MINUTES)
        .into_iter()
        .map(|count| count as usize)
        .collect()
}

fn finding(crowd: &[ScheduledCronJob<'_>], starts: usize, minute: WallTime) -> Option<LintFinding> {
    let first = crowd.first()?;
    let related: Vec<ObjectName> = crowd.iter().map(|cronjob| ObjectName::of(cronjob.object)).collect();
    let examples: Vec<String> = related.iter().take(3).map(ToString::to_string).collect();
    let message = format!(
        "{starts} CronJobs start at {}, including {}",
        minute.format("%Y-%m-%d %H:%M UTC"),
        examples.join(", ")
    );
    let fix = format!("`-o json` lists them; use different minutes, or set the annotation {PREFIX}jitter: 1h on them");
    Some(
        LintFinding { related, ..LintFinding::new(LintRule::CrowdedMinute, message, fix).needing_adoption() }
            .on(first.object, &schedule_field(first.plan.cronjob())),
    )
}

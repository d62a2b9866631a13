//! Finds the minutes in which many CronJobs start.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use chrono::TimeDelta;

use super::expression::schedule_field;
use super::{Finding, ObjectName, Options, Rule};
use crate::manifest::Object;
use crate::model::{WallTime, unix_minutes};
use crate::plan::{self, Agenda, Hold, PREFIX, Plan};

/// A month, so that monthly schedules count on whichever day the check runs.
const MINUTES: usize = 31 * 24 * 60;
/// A minute is compared with this many on each side.
const AROUND: usize = 30;
/// A crowded minute has this many times the average number of starts around it.
const PEAK_FACTOR: usize = 3;
const MOST_FINDINGS: usize = 5;
const MINUTE: TimeDelta = TimeDelta::minutes(1);

pub(super) struct Scheduled<'a> {
    pub(super) object: &'a Object,
    pub(super) plan: Plan,
    pub(super) agenda: Agenda,
}

impl Scheduled<'_> {
    /// Whether it starts runs, at times that its author can move to other minutes. `@every` counts from the creation.
    fn counts(&self, options: &Options) -> bool {
        let times = self.agenda.times();
        let first: Vec<WallTime> = times.after(options.now, options.zone).take(3).collect();
        let is_every_minute = matches!(first[..], [first, _, third] if third - first == MINUTE * 2);
        matches!(self.plan.hold(), None | Some(Hold::Failures)) && !is_every_minute && times.interval_s().is_none()
    }

    /// The scheduled times after this one start at `time` or later.
    fn started_before(&self, time: WallTime) -> WallTime {
        self.agenda.scheduled_by(time - TimeDelta::milliseconds(1))
    }

    fn starts_in(&self, minute: WallTime) -> bool {
        let next = self.agenda.runs_between(self.started_before(minute), minute + MINUTE).next();
        next.is_some_and(|at| self.agenda.start_time(at) < minute + MINUTE)
    }
}

/// The busiest minutes. Each CronJob is in at most one finding, so a crowd that recurs every hour is reported once.
pub(super) fn check(mut rest: Vec<Scheduled<'_>>, options: &Options) -> Vec<Finding> {
    // A repository may have a copy of a CronJob for each cluster.
    let mut seen = BTreeSet::new();
    rest.retain(|it| it.counts(options) && seen.insert(ObjectName::of(it.object)));
    let time_of = |index: usize| {
        WallTime::UNIX_EPOCH + TimeDelta::minutes(unix_minutes(options.now) + 1 + index as i64 - AROUND as i64)
    };
    let all = starts_per_minute(&rest, time_of(0));
    let is_peak = |index: &usize| {
        let around = &all[index - AROUND..index + AROUND];
        all[*index] >= options.crowd_size && all[*index] * around.len() >= PEAK_FACTOR * around.iter().sum::<usize>()
    };
    let peaks: Vec<usize> = (AROUND..AROUND + MINUTES).filter(is_peak).collect();
    let (mut unreported, mut findings) = (all.clone(), Vec::new());
    for _ in 0..MOST_FINDINGS {
        let busiest = peaks.iter().copied().min_by_key(|index| Reverse(unreported[*index]));
        let Some(index) = busiest.filter(|index| unreported[*index] >= options.crowd_size) else { break };
        let crowd: Vec<_> = rest.extract_if(.., |it| it.starts_in(time_of(index))).collect();
        for (count, reported) in unreported.iter_mut().zip(starts_per_minute(&crowd, time_of(0))) {
            *count = count.saturating_sub(reported);
        }
        findings.extend(finding(&crowd, all[index], time_of(index)));
    }
    findings
}

fn starts_per_minute(cronjobs: &[Scheduled<'_>], from: WallTime) -> Vec<usize> {
    let agendas = cronjobs.iter().map(|it| (&it.agenda, it.started_before(from)));
    plan::starts_per_minute(agendas, from, MINUTES + 2 * AROUND).into_iter().map(|count| count as usize).collect()
}

fn finding(crowd: &[Scheduled<'_>], starts: usize, minute: WallTime) -> Option<Finding> {
    let first = crowd.first()?;
    let related: Vec<ObjectName> = crowd.iter().map(|it| ObjectName::of(it.object)).collect();
    let examples: Vec<String> = related.iter().take(3).map(ToString::to_string).collect();
    let message = format!(
        "{starts} CronJobs start at {}, including {}",
        minute.format("%Y-%m-%d %H:%M UTC"),
        examples.join(", ")
    );
    let fix = format!("use different minutes, or set the annotation {PREFIX}jitter: 1h on them; `-o json` lists them");
    Some(
        Finding { related, ..Finding::new(Rule::CrowdedMinute, message, fix) }
            .on(first.object, &schedule_field(first.plan.cronjob())),
    )
}

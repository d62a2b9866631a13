//! Finds the minutes in which many CronJobs start.
//!
//! CronJobs that differ only in jitter share one pass over their scheduled times, so the cost depends on the number of
//! distinct schedules.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;

use super::expression::schedule_field;
use super::{Finding, ObjectName, Options, Rule};
use crate::manifest::Object;
use crate::model::{WallTime, unix_minutes};
use crate::policy::{CronJobObject, PREFIX};
use crate::reconcile::Agenda;

/// A month, so that monthly schedules count on whichever day the check runs.
const MINUTES: usize = 31 * 24 * 60;
/// A minute is compared with this many on each side.
const AROUND: usize = 30;
/// A crowded minute has this many times the average number of starts around it.
const PEAK_FACTOR: usize = 3;
const MOST_FINDINGS: usize = 5;
const MINUTE: TimeDelta = TimeDelta::minutes(1);
/// The annotations that change the scheduled times or exclude some.
const TIMING_KEYS: [&str; 6] = ["schedules", "dst", "exclude", "pause-until", "not-before", "not-after"];

pub(super) struct Scheduled<'a> {
    pub(super) object: &'a Object,
    pub(super) cronjob: CronJobObject,
    pub(super) agenda: Agenda,
}

impl Scheduled<'_> {
    /// Whether it starts runs, at times that its author can move to other minutes. `@every` counts from the creation.
    fn counts(&self, options: &Options) -> bool {
        let (cronjob, times) = (&self.cronjob, self.agenda.times());
        let first: Vec<WallTime> = times.after(options.now, options.zone).take(3).collect();
        let is_every_minute = matches!(first[..], [first, _, third] if third - first == MINUTE * 2);
        !(cronjob.spec.suspend || cronjob.deleting || is_every_minute)
            && cronjob.policy().errors.is_empty()
            && times.interval_s().is_none()
    }

    /// Equal for CronJobs with the same scheduled times.
    fn timing(&self) -> impl Ord {
        let annotations =
            TIMING_KEYS.map(|key| self.object.value["metadata"]["annotations"][format!("{PREFIX}{key}")].as_str());
        (&self.cronjob.spec.schedule, self.agenda.zone().name(), annotations, self.cronjob.calendar())
    }

    /// The scheduled times after this one start at `time` or later.
    fn started_before(&self, time: WallTime) -> WallTime {
        self.agenda.scheduled_by(time - TimeDelta::milliseconds(1))
    }

    fn starts_in(&self, minute: WallTime) -> bool {
        let next = self.agenda.runs_after(self.started_before(minute)).next();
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
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for cronjob in cronjobs {
        groups.entry(cronjob.timing()).or_default().push(cronjob);
    }
    let mut counts = vec![0; MINUTES + 2 * AROUND];
    let until = from + TimeDelta::minutes(counts.len() as i64);
    for group in groups.values() {
        let agenda = &group[0].agenda;
        let earliest = group.iter().map(|it| it.started_before(from)).fold(from, WallTime::min);
        // An offset depends only on the CronJob and on the interval to its next scheduled time.
        let mut offsets_by_gap = BTreeMap::new();
        for at in agenda.runs_after(earliest).take_while(|at| *at < until) {
            let gap = agenda.times().next(at, agenda.zone()).map(|next| next - at);
            for (offset, starts) in offsets_by_gap.entry(gap).or_insert_with(|| offsets(group, at)) {
                let index = usize::try_from(unix_minutes(at) + offset - unix_minutes(from));
                if let Some(count) = index.ok().and_then(|index| counts.get_mut(index)) {
                    *count += *starts;
                }
            }
        }
    }
    counts
}

/// How many of `group` start the run scheduled for `at` after each number of minutes.
fn offsets(group: &[&Scheduled<'_>], at: WallTime) -> BTreeMap<i64, usize> {
    let mut offsets = BTreeMap::new();
    for cronjob in group {
        *offsets.entry((cronjob.agenda.start_time(at) - at).num_minutes()).or_default() += 1;
    }
    offsets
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
            .on(first.object, &schedule_field(&first.cronjob)),
    )
}

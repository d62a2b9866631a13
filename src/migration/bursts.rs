//! A check of `doctor`: says how late the built-in controller started the runs of the last burst.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::jobs::JobEntry;
use super::{CommandReporter, CronJobRecord};
use crate::api::rfc3339;
use crate::model::{Uid, WallTime, seconds_between};
use crate::query::{RunBy, text};

/// Fewer runs at one time are no burst.
const FEWEST_RUNS: usize = 50;
/// A day and an hour, so that a daily burst is always found.
const LOOK_BACK: TimeDelta = TimeDelta::hours(25);
/// A burst deserves a warning if half of its runs were later than this.
const TOLERATED_DELAY_S: u32 = 10;

/// Reports the scheduled time with the most runs, and of those the newest.
pub(super) fn check_bursts(cronjobs: &[CronJobRecord], jobs: &[JobEntry], now: WallTime, report: &dyn CommandReporter) {
    let by_time = delays(cronjobs, jobs);
    let recent = by_time.range(now - LOOK_BACK..).filter(|(_, runs)| runs.len() >= FEWEST_RUNS);
    let Some((at, runs)) = recent.max_by_key(|(_, runs)| runs.len()) else { return };
    let mut delays_s: Vec<u32> = runs.values().copied().collect();
    delays_s.sort_unstable();
    let (median_s, longest_s) = (delays_s[delays_s.len() / 2], delays_s[delays_s.len() - 1]);
    let finding = format!(
        "burst: the built-in controller started {} runs that were due at {}; half of them within {}, and the last \
         after {}",
        delays_s.len(),
        rfc3339(*at, 0),
        text::duration(median_s.into()),
        text::duration(longest_s.into()),
    );
    if median_s > TOLERATED_DELAY_S {
        report.warning(format!("{finding}. Adopt these CronJobs, or spread their schedules"));
    } else {
        report.info(finding);
    }
}

/// For each scheduled time, the seconds until each CronJob of another controller had its Job.
fn delays<'a>(cronjobs: &'a [CronJobRecord], jobs: &'a [JobEntry]) -> BTreeMap<WallTime, BTreeMap<&'a Uid, u32>> {
    let mut by_time: BTreeMap<WallTime, BTreeMap<&Uid, u32>> = BTreeMap::new();
    let others = cronjobs.iter().filter(|cronjob| cronjob.controller != RunBy::Ours);
    let others: BTreeMap<&Uid, &CronJobRecord> = others.map(|cronjob| (&cronjob.uid, cronjob)).collect();
    for (uid, cronjob) in &others {
        let history = cronjob.history.get();
        // Earlier runs may have been ours.
        for run in history.scheduled().filter(|run| history.scheduling.observed.is_some_and(|since| since <= run.at)) {
            by_time.entry(run.at).or_default().extend(run.delay_s.map(|delay_s| (*uid, delay_s)));
        }
    }
    for JobEntry { job, .. } in jobs.iter().filter(|entry| !entry.job.is_ours) {
        if let Some(owner) = job.controller.as_ref().filter(|owner| others.contains_key(&owner.uid))
            && let Some(at) = job.scheduled_time
            && let Some(delay_s) = seconds_between(Some(at), job.creation_time)
        {
            by_time.entry(at).or_default().insert(&owner.uid, delay_s);
        }
    }
    by_time
}

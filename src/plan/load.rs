//! How many runs of a set of CronJobs start in each minute.
//!
//! CronJobs that differ only in jitter share one pass over their scheduled times, so the cost depends on the number of
//! distinct schedules.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::PendingRuns;
use crate::model::{WallTime, unix_minutes};

/// How many existing groups a CronJob is compared with. If none matches, it gets a group of its own, which is slower
/// but gives the same result.
const MAX_COMPARISONS: usize = 32;

/// Counts the runs that start in each of `minutes` minutes. Index 0 of the result is the minute of `from`.
///
/// Each item of `cronjobs` has the runs of one CronJob and a time. Only the runs scheduled after that time count.
pub(crate) fn starts_per_minute<'a>(
    cronjobs: impl Iterator<Item = (&'a PendingRuns, WallTime)>,
    from: WallTime,
    minutes: usize,
) -> Vec<u32> {
    let until = from + TimeDelta::minutes(minutes as i64);
    // Group the CronJobs that have the same schedule and exclusions. Keying the groups by their first two runs keeps
    // the number of comparisons small.
    let mut by_first_runs = BTreeMap::<_, Vec<(WallTime, Vec<&PendingRuns>)>>::new();
    for (pending_runs, after) in cronjobs {
        let mut runs = pending_runs.runs_between(after, until);
        let groups = by_first_runs.entry((runs.next(), runs.next())).or_default();
        match groups.iter_mut().take(MAX_COMPARISONS).find(|(_, group)| group[0].has_rules_of(pending_runs)) {
            Some((_, group)) => group.push(pending_runs),
            None => groups.push((after, vec![pending_runs])),
        }
    }
    let (mut counts, index_of) = (vec![0; minutes], |at| unix_minutes(at) - unix_minutes(from));
    for (after, group) in by_first_runs.into_values().flatten() {
        let (pending_runs, mut known_offsets) = (group[0], BTreeMap::new());
        for at in pending_runs.runs_between(after, until).take_while(|at| index_of(*at) < minutes as i64) {
            // The jitter offsets in minutes depend only on the interval to the next scheduled time and on the second
            // within the minute, so they are computed once for each such pair.
            let key = (pending_runs.times_after(at).next().map(|next| next - at), at.timestamp() % 60);
            for (offset, starts) in known_offsets.entry(key).or_insert_with(|| offsets(&group, at)) {
                if let Some(count) = usize::try_from(index_of(at) + offset).ok().and_then(|index| counts.get_mut(index))
                {
                    *count += *starts;
                }
            }
        }
    }
    counts
}

/// Maps each jitter delay, in minutes, to the number of CronJobs in `group` that start the run scheduled for `at` with
/// that delay.
fn offsets(group: &[&PendingRuns], at: WallTime) -> BTreeMap<i64, u32> {
    let mut offsets = BTreeMap::new();
    for pending_runs in group {
        *offsets.entry(unix_minutes(pending_runs.start_time(at)) - unix_minutes(at)).or_default() += 1;
    }
    offsets
}

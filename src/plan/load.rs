//! How many runs of a set of CronJobs start in each minute.
//!
//! CronJobs that differ only in jitter share one pass over their scheduled times, so the cost depends on the number of
//! distinct schedules.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::Agenda;
use crate::model::{WallTime, unix_minutes};

/// The groups that a CronJob is compared with. Beyond them it gets its own, which only costs time.
const MOST_COMPARISONS: usize = 32;

/// Counts, for each agenda, the runs scheduled after the time that comes with it. Index 0 is the minute of `from`.
pub(crate) fn starts_per_minute<'a>(
    agendas: impl Iterator<Item = (&'a Agenda, WallTime)>,
    from: WallTime,
    minutes: usize,
) -> Vec<u32> {
    let until = from + TimeDelta::minutes(minutes as i64);
    let mut by_first_runs = BTreeMap::<_, Vec<(WallTime, Vec<&Agenda>)>>::new();
    for (agenda, after) in agendas {
        let mut runs = agenda.runs_between(after, until);
        let groups = by_first_runs.entry((runs.next(), runs.next())).or_default();
        match groups.iter_mut().take(MOST_COMPARISONS).find(|(_, group)| group[0].has_rules_of(agenda)) {
            Some((_, group)) => group.push(agenda),
            None => groups.push((after, vec![agenda])),
        }
    }
    let (mut counts, index_of) = (vec![0; minutes], |at| unix_minutes(at) - unix_minutes(from));
    for (after, group) in by_first_runs.into_values().flatten() {
        let (agenda, mut known_offsets) = (group[0], BTreeMap::new());
        for at in agenda.runs_between(after, until).take_while(|at| index_of(*at) < minutes as i64) {
            // The offsets in minutes depend only on the interval to the next scheduled time, and on the second.
            let key = (agenda.times_after(at).next().map(|next| next - at), at.timestamp() % 60);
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

/// How many of `group` start the run scheduled for `at` after each number of minutes.
fn offsets(group: &[&Agenda], at: WallTime) -> BTreeMap<i64, u32> {
    let mut offsets = BTreeMap::new();
    for agenda in group {
        *offsets.entry(unix_minutes(agenda.start_time(at)) - unix_minutes(at)).or_default() += 1;
    }
    offsets
}

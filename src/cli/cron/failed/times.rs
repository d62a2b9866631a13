//! The part of `trigger --failed` that chooses outstanding times.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::{Candidate, advice, leave_out};
use crate::cli::cron::repetitions::Repetitions;
use crate::cli::cron::session::Session;
use crate::model::{Environment, Uid, WallTime};
use crate::query::{CronJobSnapshot, levels, with_descendants};

/// The range of times to run, for each CronJob that has one.
pub(in crate::cli::cron) type Ranges = BTreeMap<Uid, RangeInclusive<WallTime>>;

/// Chooses the times of the `selected` CronJobs within their `ranges`, and the times of their dependents that need those.
/// Names what it leaves out, unless it `is_quiet`.
pub(super) fn choose(
    session: &Session,
    selected: Vec<CronJobSnapshot>,
    ranges: &Ranges,
    given: &Environment,
    is_quiet: bool,
) -> Repetitions {
    let mut found = Repetitions::default();
    for snapshot in levels(with_descendants(selected)).into_iter().flatten() {
        let uid = snapshot.cronjob.uid.clone();
        let Some(range) = spanning(ranges.get(&uid).cloned(), needing_inputs(session, &snapshot, &found)) else {
            found.following.push(snapshot);
            continue;
        };
        if let Some(hindrance) = snapshot.hindrance_of_times(session.as_of) {
            if !is_quiet {
                leave_out(session, &snapshot, &advice(session, &snapshot, &hindrance));
            }
            continue;
        }
        let target = session.target(snapshot);
        let chosen = target.times_to_make_up(&range, given);
        if !is_quiet {
            target.report_left_out(&chosen);
        }
        if chosen.times.is_empty() {
            found.following.push(target.snapshot);
        } else {
            found.times.insert(uid, chosen.times);
            found.chosen.push(target.snapshot);
        }
    }
    found
}

/// The range of the outstanding times of `dependent` that need a time which the command has `found` for an upstream.
fn needing_inputs(
    session: &Session,
    dependent: &CronJobSnapshot,
    found: &Repetitions,
) -> Option<RangeInclusive<WallTime>> {
    let (outstanding, mut times) = (dependent.outstanding(session.as_of), Vec::new());
    for upstream in dependent.upstreams() {
        if let Some(inputs) = found.times.get(&upstream.cronjob.uid) {
            times.extend(dependent.times_needing(session.as_of, &upstream, inputs));
        }
    }
    times.retain(|at| outstanding.contains(*at));
    Some(*times.iter().min()?..=*times.iter().max()?)
}

fn spanning(
    one: Option<RangeInclusive<WallTime>>,
    other: Option<RangeInclusive<WallTime>>,
) -> Option<RangeInclusive<WallTime>> {
    match (one, other) {
        (Some(one), Some(other)) => Some(*one.start().min(other.start())..=*one.end().max(other.end())),
        (one, other) => one.or(other),
    }
}

impl Repetitions {
    /// The bounds of the times of each chosen CronJob.
    pub(in crate::cli::cron) fn ranges(&self) -> Ranges {
        let bounds = |(uid, times): (&Uid, &Vec<WallTime>)| Some((uid.clone(), *times.first()?..=*times.last()?));
        self.times.iter().filter_map(bounds).collect()
    }

    /// Drops the times beyond those that the user has `agreed` to. Returns how many CronJobs that has left without any.
    pub(super) fn keep_within(&mut self, agreed: &Ranges) -> usize {
        for (uid, times) in &mut self.times {
            times.retain(|at| agreed.get(uid).is_some_and(|range| range.contains(at)));
        }
        self.times.retain(|_, times| !times.is_empty());
        self.chosen.retain(|snapshot| self.times.contains_key(&snapshot.cronjob.uid));
        agreed.len() - self.chosen.len()
    }
}

/// The range of the times of `candidate` that `--since` and `--like` leave. It may be empty.
pub(super) fn selected_range(
    session: &Session,
    Candidate { snapshot, run }: &Candidate,
    since: Option<WallTime>,
    has_like: bool,
) -> RangeInclusive<WallTime> {
    let first = since.map_or(WallTime::MIN_UTC, |since| snapshot.first_time_lost_since(session.as_of, since));
    if !has_like {
        return first..=WallTime::MAX_UTC;
    }
    match snapshot.times_lost_with(session.as_of, &run.problem) {
        Some(range) => first.max(*range.start())..=*range.end(),
        None => WallTime::MAX_UTC..=WallTime::MIN_UTC,
    }
}

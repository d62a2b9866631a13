//! The annotation `after`: which run of an upstream a run needs, whether it has succeeded, and cycles.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use chrono::TimeDelta;

use super::annotations::is_name;
use super::moment::unquoted;
use super::{Agenda, Mistake, PREFIX, Plan, Problem, ProblemKind, entries};
use crate::model::{Cause, Flavor, JobObject, Reason, WallTime};

const MOST_UPSTREAMS: usize = 20;
const LONGEST_NAME: usize = 63;
/// How many CronJobs a search for a cycle visits. The runs in a cycle that it misses still wait.
const MOST_VISITED: usize = 1000;
/// A look back of 2^23 minutes covers the 8 years between two leap days.
const LOOK_BACK_DOUBLINGS: u32 = 23;
const SECOND: TimeDelta = TimeDelta::seconds(1);

/// The names in `after`, without repetitions.
pub(super) fn parse(value: &str) -> Result<Box<[Arc<str>]>, Mistake> {
    let mut names: Vec<Arc<str>> = Vec::new();
    for name in entries(unquoted(value)).flat_map(|entry| entry.split(',')).map(|name| unquoted(name.trim())) {
        if !is_name(name, LONGEST_NAME) || name.contains(|c: char| c.is_ascii_uppercase() || c == '_') {
            return Err(Mistake::expected(name, "names of CronJobs in the same namespace, separated by semicolons"));
        }
        names.extend(names.iter().all(|known| **known != *name).then(|| name.into()));
    }
    if !(1..=MOST_UPSTREAMS).contains(&names.len()) {
        let fix = format!("write 1 to {MOST_UPSTREAMS} names, or remove the annotation");
        return Err(Mistake::new(format!("it names {} CronJobs", names.len()), fix));
    }
    Ok(names.into())
}

/// The APIs in which the name of an upstream is sought, in order. `own` is that of the dependent.
pub(crate) fn upstream_apis(own: Flavor) -> [Flavor; 2] {
    [own, if own == Flavor::Kubernetes { Flavor::Volcano } else { Flavor::Kubernetes }]
}

/// What one upstream means for a run of its dependent. The worst of several decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Supply {
    /// Its policy or a clock change skipped the needed run.
    Skipped,
    /// The needed run has not succeeded, but it or a repair still can.
    Awaited,
    Succeeded,
}

impl Supply {
    /// What keeps a run with these upstreams from starting. It names the first of the worst.
    pub(crate) fn obstacle(upstreams: &[Arc<str>], supply: impl Fn(&Arc<str>) -> Self) -> Option<Cause> {
        let (worst, name) = upstreams.iter().map(|name| (supply(name), name)).min_by_key(|(supply, _)| *supply)?;
        let reason = match worst {
            Self::Skipped => Reason::UpstreamSkipped,
            Self::Awaited => Reason::Dependency,
            Self::Succeeded => return None,
        };
        Some(Cause::with_job(reason, Some(name.clone())))
    }
}

impl Plan {
    /// The scheduled time of this upstream that a dependent's run at `at` needs: the newest up to `at`.
    pub(crate) fn needed_for(&self, at: WallTime) -> Option<WallTime> {
        let newest = newest_up_to(self.timetable().ok()?, at)?;
        // The times of an edited schedule that precede the edit never run, so the last run stands in for them.
        let cutoff = self.cronjob.history.get().cutoff;
        let is_cut_off = cutoff.is_some_and(|(cutoff, _)| newest <= cutoff.at && cutoff.pending != Some(newest));
        Some(self.cronjob.status.last_schedule_time.filter(|_| is_cut_off).map_or(newest, |last| last.min(newest)))
    }

    /// The newest time of day up to `at` that this upstream has no run for, because the clocks went forward past it.
    pub(crate) fn lost_to_clock_change(&self, at: WallTime) -> Option<WallTime> {
        let agenda = self.timetable().ok()?;
        let (zone, newest) = (agenda.zone(), newest_up_to(agenda, at)?);
        zone.next_change(newest).filter(|change| *change <= at)?;
        let next = agenda.times().with_skipped_times(zone)?.next(newest, zone)?;
        (next <= at && Some(next) > self.cronjob.creation_time).then_some(next)
    }

    /// Whether this upstream, which has `jobs`, lets a dependent's run at `at` start.
    ///
    /// `status.lastSuccessfulTime` is of no use here: an older run can finish after the needed one was due.
    pub(crate) fn supply<'a>(&self, at: WallTime, jobs: impl IntoIterator<Item = &'a JobObject>) -> Supply {
        let Ok(agenda) = self.timetable() else { return Supply::Awaited };
        let (needed, history) = (self.needed_for(at), self.cronjob.history.get());
        let succeeded = history.succeeded_with(jobs);
        if self.lost_to_clock_change(at).is_some_and(|lost| Some(lost) > needed.max(succeeded)) {
            return Supply::Skipped;
        }
        if succeeded.is_some() && succeeded >= needed {
            return Supply::Succeeded;
        }
        let Some(needed) = needed else { return Supply::Awaited };
        let has_started = self.cronjob.status.last_schedule_time >= Some(needed);
        let recorded = history.skipped_at(needed).map(|runs| runs.cause.reason);
        match recorded.or_else(|| agenda.exclusion(needed).filter(|_| !has_started)) {
            // A pause after failures is a failure to repair.
            Some(reason) if reason.is_deliberate() && reason != Reason::Failures => Supply::Skipped,
            _ => Supply::Awaited,
        }
    }
}

/// The newest scheduled time up to `at`, excluded or not.
fn newest_up_to(agenda: &Agenda, at: WallTime) -> Option<WallTime> {
    if agenda.times().interval_s().is_some() {
        return Some(agenda.align(at));
    }
    let next = |after: WallTime| agenda.times_after(after).next().filter(|next| *next <= at);
    let mut starts = (0..=LOOK_BACK_DOUBLINGS).filter_map(|step| at.checked_sub_signed(TimeDelta::minutes(1 << step)));
    let (mut newest, mut end) = (starts.find_map(next)?, at);
    // Bisection: nothing is scheduled after `end`.
    while end - newest >= SECOND && next(newest).is_some() {
        let middle = newest + (end - newest) / 2;
        match next(middle) {
            Some(later) => newest = later,
            None => end = middle,
        }
    }
    Some(newest)
}

/// The shortest cycle through `start`, beginning with it.
pub(crate) fn cycle_through<K: Clone + Ord>(start: &K, upstreams: impl Fn(&K) -> Vec<K>) -> Option<Vec<K>> {
    let (mut dependents, mut queue) = (BTreeMap::<K, K>::new(), VecDeque::from([start.clone()]));
    for _ in 0..MOST_VISITED {
        let current = queue.pop_front()?;
        for upstream in upstreams(&current) {
            if upstream == *start {
                let mut cycle: Vec<K> =
                    std::iter::successors(Some(current), |it| dependents.get(it).cloned()).collect();
                cycle.reverse();
                return Some(cycle);
            }
            if let Entry::Vacant(entry) = dependents.entry(upstream.clone()) {
                entry.insert(current.clone());
                queue.push_back(upstream);
            }
        }
    }
    None
}

/// Why the upstreams of a CronJob can never let it run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BrokenChain {
    Missing(Arc<str>),
    /// The controller records nothing about this upstream.
    Unobserved(Arc<str>),
    /// Each runs after the next, and the last after the first.
    Cycle(Vec<Arc<str>>),
}

impl BrokenChain {
    pub(crate) fn mistake(&self) -> Mistake {
        const SHOWN: usize = 8;
        match self {
            Self::Missing(name) => {
                Mistake::new(format!("CronJob {name} does not exist in this namespace"), "create it or remove its name")
            }
            Self::Unobserved(name) => Mistake::new(
                format!("CronJob {name} is neither adopted nor observed"),
                format!("adopt it, or give it the label {PREFIX}observed=true"),
            ),
            Self::Cycle(names) => {
                let shown = names.iter().take(SHOWN).map(|name| &**name).chain((names.len() > SHOWN).then_some("..."));
                let path: Vec<&str> = shown.chain(names.first().map(|name| &**name)).collect();
                Mistake::new(format!("it forms a cycle: {}", path.join(" after ")), "remove one of these links")
            }
        }
    }

    pub(crate) fn problem(&self) -> Problem {
        self.mistake().of(&format!("{PREFIX}after"), ProblemKind::Invalid)
    }
}

#[cfg(test)]
mod tests;

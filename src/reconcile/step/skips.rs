//! Finds the scheduled times that can no longer start, and the cause for each (rule `skips-reported`).

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Reconcile;
use crate::model::{Cause, Policy, Reason, SkippedRuns, WallTime, job_name, unix_minutes};
use crate::plan::{Agenda, MissedRuns};
use crate::reconcile::ledger::Observation;

/// The number of scheduled times that one reconcile examines. The rest of a longer outage joins the last range.
const EXAMINED: usize = 1500;

impl Reconcile<'_> {
    /// Records the pending runs before the minute of `at` as skipped.
    pub(super) fn skip_before(&mut self, timetable: &Agenda, at: WallTime) {
        if let Some(until) = WallTime::from_timestamp(unix_minutes(at) * 60 - 1, 0) {
            self.skip_through(timetable, until);
        }
    }

    /// Records the pending runs up to `until` as skipped, except those that have an outcome or may have a Job.
    pub(super) fn skip_through(&mut self, timetable: &Agenda, until: WallTime) {
        let (mut previous, until) = (self.skipped_through(), until.min(self.now));
        let mut times = timetable.pending_times(previous).take_while(|at| *at <= until).peekable();
        if times.peek().is_none() {
            return;
        }
        previous = previous.max(timetable.last_run());
        let started = self.started_minutes();
        let mut ranges: Vec<(SkippedRuns, Option<WallTime>)> = Vec::new();
        for at in times.by_ref().take(EXAMINED) {
            if !started.contains(&unix_minutes(at)) {
                let run = SkippedRuns::one(at, self.cause(timetable, at));
                let counted = |at| self.memory.runs.was_counted_before(at);
                match ranges.last_mut().filter(|(range, _)| Some(range.last) == previous) {
                    Some((range, _)) if range.cause == run.cause && counted(range.last) == counted(at) => {
                        range.extend(&run);
                    }
                    _ => ranges.push((run, previous)),
                }
            }
            previous = Some(at);
        }
        if let (Some(_), Some((range, _))) = (times.next(), ranges.last_mut()) {
            (range.last, range.at_least) = (timetable.until(until).newest().unwrap_or(until), true);
        }
        for (runs, previous) in ranges {
            self.observe(runs.last, Observation::Skipped { runs, previous });
        }
    }

    /// Records the runs that were pending under the schedule before an edit, and that the edit dropped.
    pub(super) fn skip_replaced_schedule(&mut self) {
        let Some(old) = self.memory.schedule.take_replaced() else { return };
        let old = old.after_run(self.status.last_schedule_time);
        let Some(at) = old.newest().filter(|at| !old.is_taken(*at)) else { return };
        let is_kept = self.memory.schedule.cutoff().is_some_and(|cutoff| cutoff.pending == Some(at));
        if !is_kept && Some(at) <= old.window() {
            return self.skip_through(&old, at);
        }
        self.skip_before(&old, at);
        if !is_kept && Some(at) > self.skipped_through() && !self.started_minutes().contains(&unix_minutes(at)) {
            let runs = SkippedRuns::one(at, Reason::ScheduleChanged.into());
            self.observe(at, Observation::Skipped { runs, previous: None });
        }
    }

    /// Takes a run out of its skipped range, as when a raised deadline lets it start after all. If the schedule has
    /// changed since, the other times in the range are unknown and the range is dropped.
    pub(super) fn unskip(&mut self, at: WallTime) {
        let Some(range) = self.memory.runs.journal.history().skipped_at(at) else { return };
        let mut times = vec![range.first];
        if let Some(timetable) = self.timetable() {
            times.extend(timetable.times_after(range.first).take(EXAMINED).take_while(|time| *time <= range.last));
        }
        let part = |times: &[WallTime]| {
            let (first, last, count) = (*times.first()?, *times.last()?, times.len().try_into().ok()?);
            Some(SkippedRuns { first, last, count, ..range.clone() })
        };
        let is_whole = part(&times).as_ref() == Some(range) && times.contains(&at);
        let rest = if is_whole { times.split(|time| *time == at).filter_map(part).collect() } else { Vec::new() };
        self.observe(at, Observation::NotSkipped { rest });
    }

    /// The first pending run that has no outcome.
    pub(super) fn first_unsettled(&self) -> Option<WallTime> {
        self.valid_timetable()?.pending_times(self.skipped_through()).next()
    }

    /// Skips up to this scheduled time are recorded.
    pub(super) fn skipped_through(&self) -> Option<WallTime> {
        self.memory.runs.journal.history().skipped_through(self.now)
    }

    fn started_minutes(&self) -> BTreeSet<i64> {
        let (runs, jobs) = (&self.memory.runs, self.children.iter().filter_map(|job| self.run_of(job)));
        let finished = runs.journal.history().scheduled().map(|run| run.at);
        jobs.chain(finished).chain(runs.lookups()).chain(runs.last_started()).map(unix_minutes).collect()
    }

    fn cause(&self, timetable: &Agenda, at: WallTime) -> Cause {
        let late = if Some(at) <= timetable.window() { Reason::Deadline } else { Reason::Superseded };
        let late = Cause { no_leader_since: self.no_leader_since(at), ..late.into() };
        self.policy_reason(timetable, at).map(Cause::from).or_else(|| self.obstacle(at)).unwrap_or(late)
    }

    /// When the outage began that the scheduled time `at` falls into.
    pub(super) fn no_leader_since(&self, at: WallTime) -> Option<WallTime> {
        self.failover?.no_leader_since(at)
    }

    /// Why the policy skips the pending run at `at`, if it does.
    pub(super) fn policy_reason(&self, timetable: &Agenda, at: WallTime) -> Option<Reason> {
        let paused = self.memory.runs.journal.history().paused.map(|_| Reason::Failures);
        // A run that is late for another reason does not start either, but it is missed.
        let was_suspended = || self.obstacle(at).is_some_and(|cause| cause.reason == Reason::Suspended);
        let skips_late_runs = self.base.policy().missed_runs == MissedRuns::Skip;
        let late = || (skips_late_runs && was_suspended()).then_some(Reason::NoCatchUp);
        paused.or_else(|| timetable.exclusion(at)).or_else(late)
    }

    /// What kept the run at `at` from starting.
    fn obstacle(&self, at: WallTime) -> Option<Cause> {
        let runs = &self.memory.runs;
        let blocked = runs.journal.history().blocked.as_ref();
        let lasts = |reason: Reason| reason.is_hold() || reason.is_wait() && self.no_leader_since(at).is_none();
        let held = blocked.filter(|blocked| lasts(blocked.cause.reason) && blocked.since <= at);
        // During an outage a Job can look active only because no Job controller finished it.
        let overlap = || self.overlap(at).filter(|_| self.no_leader_since(at).is_none());
        runs.blocked_by(at).or(held.map(|blocked| &blocked.cause)).cloned().or_else(overlap)
    }

    /// Under Forbid, the earlier run that was active at `at`. This does not depend on which replica led at the time.
    fn overlap(&self, at: WallTime) -> Option<Cause> {
        if self.base.spec.policy != Policy::Forbid {
            return self.at_capacity();
        }
        let active = self.active.iter().find(|entry| self.scheduled_time(entry) < Some(at));
        let job = active.map(|entry| Arc::from(&*entry.name)).or_else(|| {
            let run = self.memory.runs.journal.history().scheduled().find(|run| run.at < at && run.end() > Some(at))?;
            Some(job_name(&self.base.key.name, run.at).into())
        })?;
        Some(Cause::with_job(Reason::Forbid, Some(job)))
    }
}

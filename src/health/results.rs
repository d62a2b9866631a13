//! What the results of the runs say, and when a problem that has returned is over.

use chrono::TimeDelta;

use super::{Concern, Facts, Finding, GRACE, Outcome, Run, Stop, Timer, text};
use crate::model::{Condition, Health, NotificationKind, Policy, Reason, WallTime};

/// A problem that returns this soon flaps.
pub(super) const FLAPS_WITHIN: TimeDelta = TimeDelta::hours(1);
const FLAPPING_NEEDS: u8 = 3;
/// The end of a run is known to the second, by another clock than that of its scheduled time.
const ROUNDING: TimeDelta = TimeDelta::seconds(5);

fn describe(run: &Run) -> &str {
    run.message.as_deref().unwrap_or("The last Job failed")
}

impl Facts<'_> {
    /// The runs that succeeded, failed or were missed, newest first. Ranges of skips do not overlap scheduled runs, but
    /// can contain manual ones.
    pub(super) fn results(&self) -> impl Iterator<Item = &Run> {
        let mut runs =
            Vec::from_iter(self.runs.iter().filter(|it| it.outcome == Outcome::Succeeded || it.is_problem()));
        runs.sort_by_key(|run| std::cmp::Reverse(run.last_time()));
        runs.into_iter()
    }

    /// Newest first.
    pub(super) fn successes(&self) -> impl Iterator<Item = &Run> {
        self.runs.iter().filter(|run| run.outcome == Outcome::Succeeded)
    }

    /// Whether the newest run with a result has succeeded.
    pub(super) fn has_succeeded(&self) -> bool {
        match self.results().next() {
            Some(newest) => newest.outcome == Outcome::Succeeded,
            None => self.succeeded.is_some(),
        }
    }

    /// The end of a success that only the status shows, as when its Job is gone.
    pub(super) fn unexplained_success(&self) -> Option<WallTime> {
        let last_end = self.successes().filter_map(Run::ended).max();
        self.cronjob.status.last_successful_time.filter(|at| Some(*at - ROUNDING) > last_end)
    }

    /// No failure or miss up to this time counts, and no time up to it is owed.
    pub(super) fn repaired(&self) -> Option<WallTime> {
        // The status cannot stand for the newest run, which has its own trace.
        let newest = self.runs.iter().filter(|run| !run.is_deliberate()).map(Run::last_time).max();
        let unknown = self.unexplained_success().zip(newest).map(|(at, newest)| at.min(newest - TimeDelta::seconds(1)));
        self.successes().map(|run| run.scheduled_time).max().max(self.succeeded).max(unknown)
    }

    /// The newest failure and the newest miss that no success has repaired, the newer one first.
    pub(super) fn failures(&self, resumed: Option<WallTime>) -> Vec<Concern> {
        let repaired = self.repaired();
        // Another controller records no skip, and its run may only be late.
        let is_lost = |run: &&Run| {
            !self.is_ours && run.is_problem() && self.first_unstarted(resumed).is_some_and(|it| it.1 + GRACE < self.now)
        };
        let open = self.pending.filter(is_lost).into_iter().chain(self.results());
        let open = open.take_while(|run| run.outcome != Outcome::Succeeded && Some(run.last_time()) > repaired);
        let mut concerns: Vec<Concern> =
            Vec::from_iter(self.paused_after_failures().or_else(|| self.always_replaced()));
        for run in open {
            let health = if run.outcome == Outcome::Skipped { Health::Missed } else { Health::Failing };
            if concerns.iter().all(|it| it.health != health) {
                concerns.push(Concern::about(health, describe(run), run));
            }
        }
        concerns
    }

    /// Adds the failures in a row to the message. Notifications have a field for them.
    pub(super) fn counted(&self, concern: &Concern) -> Concern {
        let mut concern = concern.clone();
        if let (Health::Failing, count @ 2..) = (concern.health, self.history().consecutive_failures) {
            concern.message = format!("{count} failures in a row. {}", concern.message);
        }
        concern
    }

    fn paused_after_failures(&self) -> Option<Concern> {
        let since = self.history().paused.filter(|_| self.plan.cronjob().is_paused_after_failures())?;
        let message = text::cause(&Reason::Failures.into(), true);
        Some(match self.runs.iter().find(|run| run.outcome.is_failure()) {
            Some(run) => Concern::about(Health::Failing, format!("{message}. {}", describe(run)), run),
            None => Concern::new(Health::Failing, message, since),
        })
    }

    /// Another controller leaves no trace of the Jobs that it replaces.
    fn always_replaced(&self) -> Option<Concern> {
        if self.cronjob.spec.policy != Policy::Replace || self.is_ours || self.is_observed {
            return None;
        }
        let mut runs = self.scheduled();
        let running = runs.next().filter(|run| run.outcome == Outcome::Running)?;
        let known = runs.next().map(Run::last_time).max(self.cronjob.status.last_successful_time);
        let known = known.max(self.cronjob.creation_time)?;
        let at = self.agenda.ok()?.times_after(known).nth(1).filter(|second| *second < running.scheduled_time)?;
        let message = "Its previous runs show no result; concurrencyPolicy Replace may be deleting them unfinished";
        Some(Concern::new(Health::Failing, message, at))
    }

    /// The newest run that has ended, if its result cannot be seen.
    pub(super) fn unknown_result(&self) -> Option<Concern> {
        let last = self.runs.iter().find(|run| run.job.is_some() && run.outcome != Outcome::Running)?;
        let is_unknown = last.outcome == Outcome::Unknown && Some(last.scheduled_time) > self.repaired();
        is_unknown.then(|| Concern::about(Health::Unknown, describe(last), last))
    }

    /// Combines the `concerns` of one condition with its `stored` state.
    pub(super) fn finding(
        &self,
        mut concerns: Vec<Concern>,
        stored: Option<&Condition>,
        stop: &Stop,
        timer: &mut Timer,
    ) -> Finding {
        let needs = stored.map_or(0, |stored| self.successes_needed(stored, concerns.first()));
        if needs >= FLAPPING_NEEDS {
            for concern in &mut concerns {
                concern.message += &format!(
                    ". It flaps, so it counts as recovered after {needs} successes in a row, or an hour after one"
                );
            }
        }
        if let Some(stored) = stored
            && concerns.is_empty()
            && stored.ended.is_none()
            && stored.health != Health::Invalid
        {
            concerns.extend(self.unfinished(stored, timer));
        }
        for concern in &mut concerns {
            concern.is_acknowledged = stop.acknowledges(concern);
        }
        concerns.sort_by_key(|concern| concern.is_acknowledged);
        Finding { concerns, needs }
    }

    /// See [`Condition::needs`]. `current` is the most urgent concern of the `stored` condition.
    fn successes_needed(&self, stored: &Condition, current: Option<&Concern>) -> u8 {
        let Some(ended) = stored.ended else { return stored.needs };
        let Some(current) = current else { return 0 };
        if self.now - ended >= FLAPS_WITHIN || current.health == Health::Invalid {
            return 0;
        }
        // A run that is stuck again has to succeed. Its failure needs that anyway.
        if current.run.at > stored.run.at { FLAPPING_NEEDS } else { 1 }
    }

    /// What keeps a condition open whose problem is not there now.
    fn unfinished(&self, stored: &Condition, timer: &mut Timer) -> Option<Concern> {
        let last_problem = self.runs.iter().find(|run| run.is(&stored.run) && run.is_problem());
        let message = if self.always_overruns(stored) {
            "Its runs take longer than the time to the next run, and concurrencyPolicy is Forbid".to_owned()
        } else {
            self.missing_successes(stored, last_problem, timer)?
        };
        Some(Concern {
            cause: last_problem.and_then(Run::cause_kind).map(str::to_owned),
            run: stored.run.clone(),
            is_over: true,
            ..Concern::new(stored.health, message, stored.run.at)
        })
    }

    /// Whether runs were held up, and the newest successes would hold up the next ones too.
    fn always_overruns(&self, stored: &Condition) -> bool {
        let has_blocked =
            stored.kinds.contains(NotificationKind::Missed) || stored.kinds.contains(NotificationKind::Stuck);
        let newest: Vec<_> = self.results().filter(|run| run.outcome == Outcome::Succeeded).take(2).collect();
        has_blocked
            && newest.first().is_some_and(|run| run.ended() >= Some(stored.run.at))
            && newest.iter().all(|run| self.has_overrun(run))
    }

    /// Says what a problem that has returned still needs to end. `None` if it has ended.
    fn missing_successes(&self, stored: &Condition, last_problem: Option<&Run>, timer: &mut Timer) -> Option<String> {
        let counts = |run: &&Run| run.outcome == Outcome::Succeeded && run.scheduled_time >= stored.run.at;
        let streak: Vec<_> = self.results().take_while(counts).collect();
        if streak.len() >= stored.needs.into() {
            return None;
        }
        let repaired_at = streak.iter().map(|run| run.ended().unwrap_or(run.created())).min();
        if repaired_at.is_some_and(|at| timer.has_passed(at + FLAPS_WITHIN)) {
            return None;
        }
        if stored.needs < FLAPPING_NEEDS {
            return Some("A run was stuck more than once, and has not succeeded yet".to_owned());
        }
        let (count, needs) = (streak.len(), stored.needs);
        let mut message =
            format!("It flaps, and has {count} of the {needs} successes in a row that it needs to recover early");
        if let Some(run) = last_problem {
            message += &format!(". Its last problem: {}", describe(run));
        }
        Some(message)
    }

    /// Whether `run` would have held up the next one even if it had started on time.
    fn has_overrun(&self, run: &Run) -> bool {
        let next = self.agenda.ok().and_then(|agenda| agenda.times_after(run.scheduled_time).next());
        let end = run.duration_seconds.map(|seconds| run.scheduled_time + TimeDelta::seconds(seconds.into()));
        self.cronjob.spec.policy == Policy::Forbid && run.request.is_none() && next.is_some() && end > next
    }
}

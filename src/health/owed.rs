//! When the next success is expected: by `succeed-within`, or else by the schedule.

use chrono::{SubsecRound, TimeDelta};

use super::{Concern, Facts, Outcome, Stop, Timer, text};
use crate::model::{Health, Reason, RunKey, SuccessClock, Suspension, WallTime};
use crate::plan::Budget;

/// The clock of `succeed-within` as it stands now.
pub(super) struct ClockReading {
    pub(super) state: SuccessClock,
    /// The oldest scheduled time that is owed or will be, and its deadline.
    deadline: Option<(WallTime, WallTime)>,
}

/// How much of `suspension` lies after `time`. It ends at `end` unless its own end is earlier.
fn suspended_after(time: WallTime, suspension: Option<Suspension>, end: Option<WallTime>) -> TimeDelta {
    let Some((suspension, end)) = suspension.zip(end) else { return TimeDelta::zero() };
    let end = suspension.until.map_or(end, |until| until.min(end));
    (end - suspension.since.max(time)).max(TimeDelta::zero())
}

impl Facts<'_> {
    /// `None` without `succeed-within`.
    pub(super) fn success_clock(&self, stop: &Stop) -> Option<ClockReading> {
        let within = self.cronjob.policy().succeed_within?;
        let history = self.history();
        let stored = match history.success_clock.as_deref() {
            Some(stored) => *stored,
            None => SuccessClock { after: history.observed.max(self.cronjob.creation_time)?, owed: None, paused_s: 0 },
        };
        let edited = history.cutoff.map(|(cutoff, _)| cutoff.at);
        let after = edited.into_iter().fold(stored.after, WallTime::max).min(self.now).trunc_subsecs(0);
        let Some(owed) = self.oldest_owed(&stored, after) else {
            return Some(ClockReading { state: SuccessClock { after, owed: None, paused_s: 0 }, deadline: None });
        };

        let before_last = stop.suspension.map_or(TimeDelta::zero(), |last| last.since - owed);
        let earlier = TimeDelta::seconds(stored.paused_s.into()) + suspended_after(owed, stop.previous, stop.resumed);
        // When a success moves the owed time, the suspensions before it no longer count.
        let earlier = earlier.min(before_last).max(TimeDelta::zero());
        let paused = earlier + suspended_after(owed, stop.suspension, stop.resumed);

        let paused_s = earlier.num_seconds().try_into().unwrap_or(u32::MAX);
        let state = SuccessClock { after, owed: (owed <= self.now).then(|| owed.trunc_subsecs(0)), paused_s };
        let deadline = owed.checked_add_signed(within).and_then(|deadline| deadline.checked_add_signed(paused));
        Some(ClockReading { state, deadline: deadline.map(|deadline| (owed, deadline)) })
    }

    /// The current schedule applies to the times after `planned_after`.
    fn oldest_owed(&self, stored: &SuccessClock, planned_after: WallTime) -> Option<WallTime> {
        let repaired = self.repaired();
        let unrepaired_after = |time: WallTime| repaired.map_or(time, |repaired| repaired.max(time));
        // The agenda leaves out the last recorded time.
        let is_owed = |at: WallTime| at > unrepaired_after(stored.after);
        let recorded = self.scheduled().rfind(|run| !run.is_deliberate() && is_owed(run.scheduled_time));
        let recorded = recorded.map(|run| run.scheduled_time);
        if self.has_other_times {
            return recorded;
        }
        // An edit of the schedule, or ten later entries, may have removed every other trace of it.
        if let Some(owed) = stored.owed
            && Some(owed) > repaired
            && owed <= self.now
            && !self.scheduled().any(|run| run.is_deliberate() && run.covers(owed))
        {
            return Some(recorded.map_or(owed, |recorded| recorded.min(owed)));
        }
        recorded.into_iter().chain(self.first_wanted(unrepaired_after(planned_after))).min()
    }

    /// The first scheduled time after `after` that neither a policy nor a user has skipped.
    fn first_wanted(&self, mut after: WallTime) -> Option<WallTime> {
        let (agenda, budget) = (self.agenda.ok()?, &mut Budget::full());
        loop {
            let at = agenda.nth_run_after(after, 0, budget)?;
            match self.scheduled().find(|run| run.is_deliberate() && run.covers(at)) {
                Some(skipped) => after = skipped.last_time().max(at),
                None => return Some(at),
            }
        }
    }

    /// The concern if the deadline has passed. `problem` is the most urgent other one.
    pub(super) fn behind(
        &self,
        clock: Option<&ClockReading>,
        problem: Option<&Concern>,
        stop: &Stop,
        timer: &mut Timer,
    ) -> Option<Concern> {
        let (owed, deadline) = clock?.deadline?;
        let is_raised = self.history().incident().behind.as_ref().is_some_and(|behind| behind.ended.is_none());
        let alarm_time = self.alarm_time(deadline, is_raised);
        // During a stop the deadline moves with the time.
        let has_passed = if stop.is_in_effect() { alarm_time <= self.now } else { timer.has_passed(alarm_time) };
        has_passed.then(|| self.behind_since(owed, problem))
    }

    fn behind_since(&self, at: WallTime, problem: Option<&Concern>) -> Concern {
        let running = self.active.iter().map(|it| it.run).find(|run| run.scheduled_time >= at);
        let slow = running.map(|run| {
            let usual =
                self.longest_success().map(|it| format!("; recent runs took {}", text::duration(it.num_seconds())));
            let age = text::duration((self.now - run.scheduled_time).num_seconds());
            let message = format!("Job {} is still running after {age}", run.job.as_deref().unwrap_or_default());
            let cause = run.cause.as_ref().map(|cause| format!(". {cause}"));
            Concern::about(Health::Behind, message + &usual.unwrap_or_default() + &cause.unwrap_or_default(), run)
        });
        let other = self.pending.into_iter().chain(self.runs).find(|run| run.outcome != Outcome::Succeeded);
        let other = other.and_then(|run| Some(Concern::about(Health::Behind, run.message.clone()?, run)));
        let reason = problem.cloned().or(slow).or(other);
        let reason = reason.unwrap_or_else(|| Concern::new(Health::Behind, "No run has started", at));
        let within = text::duration(self.cronjob.policy().succeed_within.unwrap_or_default().num_seconds());
        let message = format!("No success within {within} of {}. {}", text::time(at, self.zone), reason.message);
        Concern { health: Health::Behind, message, run: RunKey::scheduled(at), ..reason }
    }

    pub(super) fn success_expected(&self, clock: Option<&ClockReading>, stop: &Stop) -> Option<WallTime> {
        if stop.is_in_effect() {
            return None;
        }
        match clock.and_then(|clock| clock.deadline) {
            Some((_, deadline)) => Some(deadline),
            None => self.success_implied(stop.resumed),
        }
    }

    /// The second scheduled time after the last success, plus the longest recent successful run. So one failure is
    /// tolerated. An edit, a suspension or a deliberate skip restarts the count.
    fn success_implied(&self, resumed: Option<WallTime>) -> Option<WallTime> {
        let (history, agenda) = (self.history(), self.agenda.ok().filter(|_| !self.has_other_times)?);
        let suspended = history.skipped().filter(|it| it.cause.reason == Reason::Suspended).map(|it| it.last).max();
        let skipped = history.closed_through.filter(|_| history.consecutive_failures == 0 && history.blocked.is_none());
        let edited = history.cutoff.map(|(cutoff, _)| cutoff.at);
        let times =
            [self.cronjob.status.last_successful_time, self.cronjob.creation_time, suspended, resumed, edited, skipped];
        let since = times.into_iter().flatten().max().filter(|_| history.paused.is_none())?;
        let second = agenda.start_time(agenda.nth_run_after(since, 1, &mut Budget::full())?);
        second.checked_add_signed(self.longest_success().unwrap_or_default())
    }
}

//! When a CronJob's next success is expected, and whether it is `Behind`.
//!
//! A scheduled time is *owed* until its run, or a later one, succeeds. The annotation `succeed-within` limits how long
//! the oldest owed time may wait, not counting suspensions. Without that annotation the expected time follows from the
//! schedule, and never makes the CronJob `Behind`.

use chrono::{SubsecRound, TimeDelta};

use super::{Facts, HealthReason, RunOutcome, RunsStopped, Timer, text};
use crate::model::{Health, Reason, RunKey, SuccessClock, Suspension, WallTime, earlier_of, later_of};
use crate::plan::Budget;

/// The current state of `succeed-within`.
pub(super) struct ClockReading {
    /// What the run history should store.
    pub(super) state: SuccessClock,
    /// The oldest scheduled time that is owed or will be, and its deadline.
    deadline: Option<(WallTime, WallTime)>,
}

/// How much of `suspension` lies between `time` and `end`.
fn suspended_after(time: WallTime, suspension: Option<Suspension>, end: Option<WallTime>) -> TimeDelta {
    let (Some(suspension), Some(end)) = (suspension, end) else { return TimeDelta::zero() };
    let from = suspension.since.max(time);
    let to = earlier_of(end, suspension.until);
    (to - from).max(TimeDelta::zero())
}

/// For how long the CronJob was suspended between the time `owed` and the start of its latest suspension.
fn suspended_earlier(owed: WallTime, stored: &SuccessClock, stop: &RunsStopped) -> TimeDelta {
    let Some(latest) = stop.suspension else { return TimeDelta::zero() };
    let total = TimeDelta::seconds(stored.paused_s.into()) + suspended_after(owed, stop.previous, stop.resumed);
    // A success moves `owed` forward, and the suspensions before the new value do not count.
    total.min(latest.since - owed).max(TimeDelta::zero())
}

impl Facts<'_> {
    /// Returns `None` if the CronJob does not have the annotation `succeed-within`.
    pub(super) fn success_clock(&self, stop: &RunsStopped) -> Option<ClockReading> {
        let within = self.cronjob.policy().succeed_within?;
        let history = self.history();
        let stored = match history.reports.success_clock.as_deref() {
            Some(stored) => *stored,
            None => SuccessClock {
                after: history.scheduling.observed.max(self.cronjob.creation_time)?,
                owed: None,
                paused_s: 0,
            },
        };
        let after = later_of(stored.after, history.edited_at()).min(self.now).trunc_subsecs(0);
        let Some(owed) = self.oldest_owed(&stored, after) else {
            return Some(ClockReading { state: SuccessClock { after, owed: None, paused_s: 0 }, deadline: None });
        };

        let earlier_suspensions = suspended_earlier(owed, &stored, stop);
        let all_suspensions = earlier_suspensions + suspended_after(owed, stop.suspension, stop.resumed);
        let state = SuccessClock {
            after,
            owed: if owed <= self.now { Some(owed.trunc_subsecs(0)) } else { None },
            paused_s: earlier_suspensions.num_seconds().try_into().unwrap_or(u32::MAX),
        };
        let deadline =
            owed.checked_add_signed(within).and_then(|deadline| deadline.checked_add_signed(all_suspensions));
        Some(ClockReading { state, deadline: deadline.map(|deadline| (owed, deadline)) })
    }

    /// The oldest scheduled time that is owed, or else the next that will be. The current schedule applies only to the
    /// times after `planned_after`.
    fn oldest_owed(&self, stored: &SuccessClock, planned_after: WallTime) -> Option<WallTime> {
        let repaired = self.repaired();
        // `pending_runs` leaves out the last recorded time, so the recorded runs are searched too.
        let owed_after = later_of(stored.after, repaired);
        let recorded = self.scheduled().rfind(|run| !run.is_skipped_by_user() && run.scheduled_time > owed_after);
        let recorded = recorded.map(|run| run.scheduled_time);
        if self.has_other_times {
            return recorded;
        }
        // After an edit of the schedule, or ten later history entries, only the stored clock may still know the time.
        if let Some(owed) = stored.owed
            && Some(owed) > repaired
            && owed <= self.now
            && self.end_of_skip_by_user(owed).is_none()
        {
            return Some(earlier_of(owed, recorded));
        }
        match self.first_unskipped(later_of(planned_after, repaired)) {
            Some(planned) => Some(earlier_of(planned, recorded)),
            None => recorded,
        }
    }

    /// If a user had the run at `at` skipped, the last time of that range of skips.
    fn end_of_skip_by_user(&self, at: WallTime) -> Option<WallTime> {
        let skipped = self.scheduled().find(|run| run.is_skipped_by_user() && run.covers(at))?;
        Some(skipped.last_time())
    }

    /// The first scheduled time after `after` that neither a policy nor a user has skipped.
    fn first_unskipped(&self, mut after: WallTime) -> Option<WallTime> {
        let pending_runs = self.pending_runs.ok()?;
        let mut budget = Budget::full();
        loop {
            let at = pending_runs.nth_run_after(after, 0, &mut budget)?;
            match self.end_of_skip_by_user(at) {
                Some(end) => after = end.max(at),
                None => return Some(at),
            }
        }
    }

    /// The reason `Behind`, if the deadline of `succeed-within` has passed. `problem` is the most urgent other reason.
    pub(super) fn behind(
        &self,
        clock: Option<&ClockReading>,
        problem: Option<&HealthReason>,
        stop: &RunsStopped,
        timer: &mut Timer,
    ) -> Option<HealthReason> {
        let (owed, deadline) = clock?.deadline?;
        let is_raised = self.history().incident().behind.as_ref().is_some_and(|behind| behind.ended.is_none());
        let alarm_time = self.alarm_time(deadline, is_raised);
        // While the CronJob is suspended or paused, the deadline moves with the clock, so no timer is needed.
        let has_passed = if stop.is_in_effect() { alarm_time <= self.now } else { timer.has_passed(alarm_time) };
        if !has_passed {
            return None;
        }
        let why = self.why_no_success(owed, problem);
        let within = text::duration(self.cronjob.policy().succeed_within.unwrap_or_default().num_seconds());
        let message = format!("No success within {within} of {}. {}", text::time(owed, self.zone), why.message);
        Some(HealthReason { health: Health::Behind, message, run: RunKey::scheduled(owed), ..why })
    }

    /// The best explanation of why the time `owed` has had no success.
    fn why_no_success(&self, owed: WallTime, problem: Option<&HealthReason>) -> HealthReason {
        if let Some(problem) = problem {
            return problem.clone();
        }
        if let Some(slow) = self.still_running(owed) {
            return slow;
        }
        let mut newest_first = self.unrecorded.into_iter().chain(self.runs);
        if let Some(run) = newest_first.find(|run| run.outcome != RunOutcome::Succeeded)
            && let Some(message) = &run.message
        {
            return HealthReason::about(Health::Behind, message.clone(), run);
        }
        HealthReason::new(Health::Behind, "No run has started", owed)
    }

    /// Describes the oldest active run whose success would count for the time `owed`.
    fn still_running(&self, owed: WallTime) -> Option<HealthReason> {
        let run = self.active.iter().find(|active| active.run.scheduled_time >= owed)?.run;
        let age = text::duration((self.now - run.scheduled_time).num_seconds());
        let mut message = format!("Job {} is still running after {age}", run.job_name.as_deref().unwrap_or_default());
        if let Some(usual) = self.longest_success() {
            message += &format!("; recent runs took {}", text::duration(usual.num_seconds()));
        }
        if let Some(cause) = &run.cause {
            message += &format!(". {cause}");
        }
        Some(HealthReason::about(Health::Behind, message, run))
    }

    /// The time by which the next success is expected. There is none while the CronJob is suspended or paused.
    pub(super) fn success_expected(&self, clock: Option<&ClockReading>, stop: &RunsStopped) -> Option<WallTime> {
        if stop.is_in_effect() {
            return None;
        }
        match clock.and_then(|clock| clock.deadline) {
            Some((_, deadline)) => Some(deadline),
            None => self.success_implied(stop.resumed),
        }
    }

    /// The start of the second run after the last success, plus the duration of the longest recent successful run. That
    /// tolerates one failure.
    fn success_implied(&self, resumed: Option<WallTime>) -> Option<WallTime> {
        if self.has_other_times || self.history().scheduling.paused.is_some() {
            return None;
        }
        let pending_runs = self.pending_runs.ok()?;
        let since = self.last_success_or_restart(resumed)?;
        let second_run = pending_runs.nth_run_after(since, 1, &mut Budget::full())?;
        pending_runs.start_time(second_run).checked_add_signed(self.longest_success().unwrap_or_default())
    }

    /// The last success, or a later event that restarts the count: the creation, a suspension, an edit of the schedule
    /// or a skip by policy.
    fn last_success_or_restart(&self, resumed: Option<WallTime>) -> Option<WallTime> {
        let history = self.history();
        let suspended_runs = history.skipped().filter(|runs| runs.cause.reason == Reason::Suspended);
        let last_suspended_run = suspended_runs.map(|runs| runs.last).max();
        let has_problem = history.scheduling.consecutive_failures > 0 || history.scheduling.blocked.is_some();
        let last_policy_skip = if has_problem { None } else { history.scheduling.closed_through };
        let times = [
            self.cronjob.status.last_successful_time,
            self.cronjob.creation_time,
            last_suspended_run,
            resumed,
            history.edited_at(),
            last_policy_skip,
        ];
        times.into_iter().flatten().max()
    }
}

//! When the next success is expected: by `succeed-within`, or else by the schedule.

use super::{Concern, Facts, Outcome, text};
use crate::model::{Health, Reason, WallTime};
use crate::plan::Budget;

impl Facts<'_> {
    /// The oldest scheduled time that is owed or will be, and its deadline by `succeed-within`.
    pub(super) fn deadline(&self, resumed: Option<WallTime>) -> Option<(WallTime, WallTime)> {
        let (within, history) = (self.cronjob.policy().succeed_within?, self.history());
        let edited = history.cutoff.map(|(cutoff, _)| cutoff.at);
        let after = self.repaired().max(self.cronjob.creation_time).max(history.observed).max(edited)?;
        // The agenda leaves out the last recorded time.
        let recorded = self.scheduled().rfind(|run| !run.is_deliberate() && run.scheduled_time > after);
        let planned = self.first_wanted(after).filter(|_| !self.has_other_times);
        let at = recorded.map(|run| run.scheduled_time).into_iter().chain(planned).min()?;
        Some((at, resumed.into_iter().fold(at, WallTime::max).checked_add_signed(within)?))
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

    /// The concern for the owed time `at`. `problem` is the most urgent other one.
    pub(super) fn behind(&self, at: WallTime, problem: Option<&Concern>) -> Concern {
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
        Concern { health: Health::Behind, message, at, request: None, ..reason }
    }

    /// The second scheduled time after the last success, plus the longest recent successful run. So one failure is
    /// tolerated. An edit, a suspension or a deliberate skip restarts the count.
    pub(super) fn success_implied(&self, resumed: Option<WallTime>) -> Option<WallTime> {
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

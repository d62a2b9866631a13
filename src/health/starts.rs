//! Whether the runs of a CronJob can start, and do.

use chrono::TimeDelta;

use super::{Concern, Facts, GRACE, Outcome, Run, Stop, Timer, text};
use crate::model::{Health, RunKey, WallTime};
use crate::plan::Budget;

/// Objects may be read well after `now` was taken.
const AHEAD: TimeDelta = TimeDelta::minutes(30);

impl Facts<'_> {
    /// A concern about no particular run.
    pub(super) fn general(&self, health: Health, message: impl Into<String>) -> Concern {
        let at = self.cronjob.status.last_schedule_time.or(self.cronjob.creation_time).unwrap_or(self.now);
        Concern::new(health, message, at)
    }

    pub(super) fn outage(&self) -> Option<Concern> {
        Some(self.general(Health::Blocked, text::no_leader(self.no_leader_since?, self.now, self.zone)))
    }

    pub(super) fn invalid(&self) -> Option<Concern> {
        let message = match self.agenda {
            Err(error) => error.in_field(),
            _ if self.has_zero_deadline => {
                "spec.startingDeadlineSeconds is 0, so the built-in controller starts no run".to_owned()
            }
            _ if self.cronjob.status.last_schedule_time > Some(self.now + AHEAD) => {
                "status.lastScheduleTime is in the future; no run starts before it".to_owned()
            }
            _ => self.plan.errors().next()?.to_string(),
        };
        Some(self.general(Health::Invalid, message))
    }

    /// A due run that has not started. It is `Waiting` until no run has started for [`GRACE`].
    pub(super) fn delay(&self, stop: &Stop, timer: &mut Timer) -> Option<Concern> {
        if stop.is_in_effect() {
            return None;
        }
        let newest =
            self.pending.or(self.scheduled().next()).filter(|run| run.job.is_none() && !run.is_deliberate())?;
        let message = newest.message.clone()?;
        if newest.is_routine_wait() {
            return Some(Concern::about(Health::Waiting, message, newest));
        }
        let (at, since) = self.first_unstarted(stop.resumed).filter(|(at, _)| *at <= newest.last_time())?;
        let lasts = self.is_stuck_after(since + GRACE + TimeDelta::milliseconds(1), timer);
        let blocker = self.active.iter().map(|it| it.run).find(|run| run.job == newest.blocked_by);
        if newest.skip_reason().is_some() && (newest.outcome == Outcome::Waiting || blocker.is_some()) {
            let health = if lasts { Health::Blocked } else { Health::Waiting };
            let message = match blocker.and_then(|run| self.state_of_blocker(run)) {
                Some(state) => format!("{message}. {state}"),
                None => message,
            };
            let concern = Concern::about(health, message, blocker.unwrap_or(newest));
            return Some(Concern { run: RunKey::scheduled(at), ..concern });
        }
        // Our controller would have recorded a skip.
        let is_overdue = self.pending.is_some() && (newest.outcome == Outcome::Waiting || self.is_ours);
        let message = format!("A run was due {}, and none has started", text::relative(since, self.now));
        (lasts && is_overdue).then(|| Concern::new(Health::Overdue, message, at))
    }

    fn state_of_blocker(&self, run: &Run) -> Option<String> {
        if self.only_overruns(run.job.as_deref()?) {
            return Some("That Job is running, and overruns the interval of the schedule".to_owned());
        }
        if let Some(cause) = &run.cause {
            return Some(cause.to_string());
        }
        let age = format!("That Job was created {}", text::relative(run.created(), self.now));
        Some(match &run.message {
            Some(state) => format!("{age}. {state}"),
            None => age,
        })
    }

    /// The first scheduled time after the last run with a Job or a deliberate skip, and since when it could have started.
    pub(super) fn first_unstarted(&self, resumed: Option<WallTime>) -> Option<(WallTime, WallTime)> {
        let agenda = self.agenda.ok()?;
        let last = self.scheduled().find(|run| run.job.is_some() || run.is_deliberate()).map(|run| run.last_time());
        let edited =
            self.history().cutoff.map(|(cutoff, _)| cutoff.pending.map_or(cutoff.at, |at| at - TimeDelta::seconds(1)));
        let after = last.max(edited).max(self.succeeded).or(self.cronjob.creation_time)?;
        // The agenda leaves out the last recorded time.
        let recorded = self.scheduled().map(|run| run.scheduled_time).rfind(|at| *at > after);
        let at = recorded.into_iter().chain(agenda.nth_run_after(after, 0, &mut Budget::full())).min()?;
        Some((at, resumed.into_iter().fold(agenda.start_time(at), WallTime::max)))
    }
}

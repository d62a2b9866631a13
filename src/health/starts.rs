//! Whether the runs of a CronJob can start, and do.

use chrono::TimeDelta;

use super::{Concern, Facts, GRACE, Outcome, Timer, text};
use crate::model::{Health, Reason, WallTime};
use crate::plan::{Budget, Times};

/// Objects may be read well after `now` was taken.
const AHEAD: TimeDelta = TimeDelta::minutes(30);

impl Facts<'_> {
    /// A concern about no particular run.
    fn general(&self, health: Health, message: impl Into<String>) -> Concern {
        let at = self.cronjob.status.last_schedule_time.or(self.cronjob.creation_time).unwrap_or(self.now);
        Concern::new(health, message, at)
    }

    pub(super) fn suspension(&self) -> Option<Concern> {
        let message = match self.suspended_by {
            _ if self.cronjob.deleting => "It is being deleted".to_owned(),
            Some(manager) => format!("spec.suspend was set by {manager}"),
            None => self.cronjob.spec.suspend.then(|| "spec.suspend is true".to_owned())?,
        };
        Some(self.general(Health::Suspended, message))
    }

    pub(super) fn pause(&self, timer: &mut Timer) -> Option<Concern> {
        let (reason, until) = self.agenda.ok()?.bound(self.now)?;
        let message = match reason {
            Reason::NotAfter => "The time in the annotation not-after has passed".to_owned(),
            _ if timer.has_passed(until) => return None,
            _ => format!("No run before {}", text::time(until, self.zone)),
        };
        Some(self.general(Health::Paused, message))
    }

    pub(super) fn outage(&self) -> Option<Concern> {
        Some(self.general(Health::Blocked, text::no_leader(self.no_leader_since?, self.now, self.zone)))
    }

    pub(super) fn invalid(&self) -> Option<Concern> {
        let message = match self.agenda {
            Err(error) => error.in_field(),
            Ok(it) if matches!(it.times(), Times::Upstream(_)) && it.times_after(self.now).next().is_none() => {
                "spec.schedule matches no date".to_owned()
            }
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
    pub(super) fn delay(&self, resumed: Option<WallTime>, timer: &mut Timer) -> Option<Concern> {
        let newest =
            self.pending.or(self.scheduled().next()).filter(|run| run.job.is_none() && !run.is_deliberate())?;
        let message = newest.message.clone()?;
        if newest.is_routine_wait() {
            return Some(Concern::about(Health::Waiting, message, newest));
        }
        let (at, since) = self.first_unstarted(resumed).filter(|(at, _)| *at <= newest.last_time())?;
        let lasts = timer.has_passed(since + GRACE + TimeDelta::milliseconds(1));
        let blocker = self.active.iter().map(|it| it.run).find(|run| run.job == newest.blocked_by);
        if newest.skip_reason().is_some() && (newest.outcome == Outcome::Waiting || blocker.is_some()) {
            let cause = blocker.and_then(|run| run.cause.as_ref()).map(|cause| format!(". {cause}"));
            let health = if lasts { Health::Blocked } else { Health::Waiting };
            let concern = Concern::about(health, message + &cause.unwrap_or_default(), blocker.unwrap_or(newest));
            return Some(Concern { at, request: None, ..concern });
        }
        // Our controller would have recorded a skip.
        let is_overdue = self.pending.is_some() && (newest.outcome == Outcome::Waiting || self.is_ours);
        let message = format!("A run was due {}, and none has started", text::relative(since, self.now));
        (lasts && is_overdue).then(|| Concern::new(Health::Overdue, message, at))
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

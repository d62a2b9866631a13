//! Suspensions and pauses. They acknowledge what has happened before them, and stop the clocks of later runs.

use chrono::SubsecRound;

use super::{Concern, Facts, Run, Timer, text};
use crate::model::{Health, Reason, Suspension, WallTime};

/// How users have stopped the scheduled runs, now or in the past.
pub(super) struct Stop {
    /// `None` unless they are stopped now.
    pub(super) concern: Option<Concern>,
    /// The current or the last one.
    pub(super) suspension: Option<Suspension>,
    /// The stored one, if `suspension` has just replaced it.
    pub(super) previous: Option<Suspension>,
    /// When `suspension` ended; now if it goes on. Delays count from then.
    pub(super) resumed: Option<WallTime>,
    acknowledged_through: Option<WallTime>,
}

impl Stop {
    pub(super) fn is_in_effect(&self) -> bool {
        self.concern.is_some()
    }

    pub(super) fn acknowledges(&self, concern: &Concern) -> bool {
        let Some(stopped) = &self.concern else { return false };
        match concern.health {
            // A pause ends by itself, and the runs after it would not start.
            Health::Invalid => stopped.health == Health::Suspended,
            // Its clock stands still, so it began earlier.
            Health::Behind => true,
            _ => Some(concern.began) <= self.acknowledged_through,
        }
    }
}

impl Facts<'_> {
    pub(super) fn stop(&self, timer: &mut Timer) -> Stop {
        let pause = self.pause(timer);
        match self.suspension().or(pause) {
            Some(concern) => self.current_stop(concern),
            None => self.past_stop(),
        }
    }

    fn current_stop(&self, concern: Concern) -> Stop {
        let (since, previous) = match self.history().suspension {
            Some(Suspension { since, until: None }) => (since.min(self.now), None),
            ended => (self.suspended_at.unwrap_or(self.now).min(self.now), ended),
        };
        let since = since.trunc_subsecs(0);
        Stop {
            concern: Some(concern),
            suspension: Some(Suspension { since, until: None }),
            previous,
            resumed: Some(self.now),
            acknowledged_through: Some(if self.cronjob.deleting { WallTime::MAX_UTC } else { since }),
        }
    }

    fn past_stop(&self) -> Stop {
        let mut stop =
            Stop { concern: None, suspension: None, previous: None, resumed: None, acknowledged_through: None };
        let Some(Suspension { since, until }) = self.history().suspension else { return stop };
        stop.suspension = Some(Suspension { since, until: until.or(Some(self.now.trunc_subsecs(0))) });
        // The end may not be stored yet.
        let resumed = until.or_else(|| self.first_start_after(since)).unwrap_or(self.now);
        stop.resumed = Some(resumed.min(self.now));
        stop
    }

    fn first_start_after(&self, time: WallTime) -> Option<WallTime> {
        let started = self.scheduled().filter(|run| run.job.is_some());
        started.map(Run::created).filter(|created| *created > time).min()
    }

    fn suspension(&self) -> Option<Concern> {
        let message = match self.suspended_by {
            _ if self.cronjob.deleting => "It is being deleted".to_owned(),
            Some(manager) => format!("spec.suspend was set by {manager}"),
            None => self.cronjob.spec.suspend.then(|| "spec.suspend is true".to_owned())?,
        };
        Some(self.general(Health::Suspended, message))
    }

    fn pause(&self, timer: &mut Timer) -> Option<Concern> {
        let (reason, until) = self.agenda.ok()?.bound(self.now)?;
        let message = match reason {
            Reason::NotAfter => "The time in the annotation not-after has passed".to_owned(),
            _ if timer.has_passed(until) => return None,
            _ => format!("No run before {}", text::time(until, self.zone)),
        };
        Some(self.general(Health::Paused, message))
    }

    /// See [`Assessment::suspended_run`](super::Assessment::suspended_run).
    pub(super) fn suspended_run(&self) -> Option<(WallTime, WallTime)> {
        let newest = self.pending.or(self.scheduled().next())?;
        if !self.cronjob.spec.suspend || newest.skip_reason() != Some(Reason::Suspended) {
            return None;
        }
        Some((newest.last_time(), self.agenda.ok()?.start_time(newest.last_time())))
    }
}

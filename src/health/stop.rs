//! How suspensions and pauses affect health.
//!
//! A *stop* is `spec.suspend`, the deletion of the CronJob, or one of the annotations `pause-until`, `not-before` and
//! `not-after`. It *acknowledges* the problems that began before it, so that their alerts resolve. Its duration does
//! not count as a delay of later runs.

use chrono::SubsecRound;

use super::{Facts, HealthReason, Run, Timer, text};
use crate::model::{Health, Reason, Suspension, WallTime};

/// The current or the most recent stop of a CronJob's scheduled runs.
pub(super) struct RunsStopped {
    /// `Suspended` or `Paused`, or `None` if the runs are not stopped now.
    pub(super) reason: Option<HealthReason>,
    /// The period of the current or the most recent stop.
    pub(super) suspension: Option<Suspension>,
    /// The period that the history stores, if `suspension` has just replaced it.
    pub(super) previous: Option<Suspension>,
    /// When `suspension` ended, or the current time if it continues. Delays count from then.
    pub(super) resumed: Option<WallTime>,
    /// Problems that began up to this time are acknowledged.
    acknowledged_through: Option<WallTime>,
}

impl RunsStopped {
    pub(super) fn is_in_effect(&self) -> bool {
        self.reason.is_some()
    }

    pub(super) fn acknowledges(&self, reason: &HealthReason) -> bool {
        let Some(stopped) = &self.reason else { return false };
        if reason.is_about_configuration() {
            // A pause ends by itself, and the runs after it would not start, so only a suspension acknowledges this.
            return stopped.health == Health::Suspended;
        }
        match reason.health {
            // The clock of `succeed-within` stands still during a stop, so this problem began before it.
            Health::Behind => true,
            _ => Some(reason.began) <= self.acknowledged_through,
        }
    }
}

impl Facts<'_> {
    pub(super) fn stop(&self, timer: &mut Timer) -> RunsStopped {
        // This sets the timer for the end of a pause even if the CronJob is also suspended.
        let pause = self.pause(timer);
        match self.suspension().or(pause) {
            Some(reason) => self.current_stop(reason),
            None => self.past_stop(),
        }
    }

    fn current_stop(&self, reason: HealthReason) -> RunsStopped {
        let (since, previous) = match self.history().reports.suspension {
            Some(Suspension { since, until: None }) => (since.min(self.now), None),
            ended => (self.suspended_at.unwrap_or(self.now).min(self.now), ended),
        };
        let since = since.trunc_subsecs(0);
        RunsStopped {
            reason: Some(reason),
            suspension: Some(Suspension { since, until: None }),
            previous,
            resumed: Some(self.now),
            acknowledged_through: Some(if self.cronjob.deleting { WallTime::MAX_UTC } else { since }),
        }
    }

    fn past_stop(&self) -> RunsStopped {
        let mut stop =
            RunsStopped { reason: None, suspension: None, previous: None, resumed: None, acknowledged_through: None };
        let Some(Suspension { since, until }) = self.history().reports.suspension else { return stop };
        stop.suspension = Some(Suspension { since, until: until.or(Some(self.now.trunc_subsecs(0))) });
        // The history may not have the end yet. The first Job after the suspension then stands for it.
        let resumed = until.or_else(|| self.first_start_after(since)).unwrap_or(self.now);
        stop.resumed = Some(resumed.min(self.now));
        stop
    }

    fn first_start_after(&self, time: WallTime) -> Option<WallTime> {
        let started = self.scheduled().filter(|run| run.job_name.is_some());
        started.map(Run::created).filter(|created| *created > time).min()
    }

    fn suspension(&self) -> Option<HealthReason> {
        let message = if self.cronjob.deleting {
            "It is being deleted".to_owned()
        } else if let Some(manager) = self.suspended_by {
            format!("spec.suspend was set by {manager}")
        } else if self.cronjob.spec.suspend {
            "spec.suspend is true".to_owned()
        } else {
            return None;
        };
        Some(self.general(Health::Suspended, message))
    }

    fn pause(&self, timer: &mut Timer) -> Option<HealthReason> {
        let (reason, until) = self.pending_runs.ok()?.bound(self.now)?;
        let message = match reason {
            Reason::NotAfter => "The time in the annotation not-after has passed".to_owned(),
            _ if timer.has_passed(until) => return None,
            _ => format!("No run before {}", text::time(until, self.zone)),
        };
        Some(self.general(Health::Paused, message))
    }

    /// See [`Assessment::suspended_run`](super::Assessment::suspended_run).
    pub(super) fn suspended_run(&self) -> Option<(WallTime, WallTime)> {
        let newest = self.unrecorded.or(self.scheduled().next())?;
        if !self.cronjob.spec.suspend || newest.skip_reason() != Some(Reason::Suspended) {
            return None;
        }
        Some((newest.last_time(), self.pending_runs.ok()?.start_time(newest.last_time())))
    }
}
